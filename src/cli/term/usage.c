/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/term/usage.h"

#include <ctype.h>
#include <string.h>

#include "base/check.h"
#include "base/exit_status.h"
#include "cli/term/print.h"

#define HELP_COLUMN 30 /* where the text of a flag begins on a terminal */

static const struct verb *running;
static struct { /* gets the flags instead of the help, during verb_flags_visit */
    void (*visit)(const struct flag *flags, void *ctx);
    void *ctx;
} visitor;

void verb_name(const struct verb *c, char ret[VERB_NAME_MAX]) {
    (void)snprintf(ret, VERB_NAME_MAX, "%s%s%s", c->noun, c->verb ? " " : "", c->verb ? c->verb : "");
}

bool verbs_noun_begins(const struct verbs *all, const struct verb *row) {
    for (const struct verb *c = all->rows; c < row; c++)
        if (c->help && !strcmp(c->noun, row->noun)) return false;
    return row->help != NULL;
}

void verbs_of_noun(const struct verbs *all, const char *noun, char ret[VERB_LIST_MAX]) {
    size_t at = 0;
    ret[0] = '\0';
    for (const struct verb *c = all->rows; c < all->rows + all->count && at < VERB_LIST_MAX; c++)
        if (c->help && c->verb && !strcmp(c->noun, noun))
            at += (size_t)snprintf(ret + at, VERB_LIST_MAX - at, "%s%s", at ? ", " : "", c->verb);
}

static const char *operands_text(void) {
    return running->operands ? running->operands : "";
}

/* Finds the operand number `i` in their text. */
static const char *operand_at(const char *text, int i, int *ret_len) {
    for (; i > 0 && *text; i--) {
        text += strcspn(text, " ");
        text += strspn(text, " ");
    }
    *ret_len = (int)strcspn(text, " ");
    return text;
}

bool verb_operand(const struct verb *c, int i, char ret[VERB_NAME_MAX]) {
    int len;
    if (!c->operands) return false;
    const char *at = operand_at(c->operands, i, &len);
    while (len == 0 && strstr(c->operands, "...")) /* the last one may be repeated */
        at = operand_at(c->operands, --i, &len);
    at += strspn(at, "[");
    (void)snprintf(ret, VERB_NAME_MAX, "%.*s", (int)strcspn(at, " []."), at);
    return len > 0;
}

int verb_command_at(const struct verb *c) {
    const char *command = c->operands ? strstr(c->operands, "COMMAND") : NULL;
    int before = 0;
    for (const char *at = c->operands; command && at < command; at++)
        before += *at == ' ';
    return command ? before : -1;
}

/* Only a part of [LOCAL:]PORT may be left out. */
static bool is_optional(const char *operand, int len) {
    const char *close = memchr(operand, ']', (size_t)len);
    return *operand == '[' && !(close && isupper((unsigned char)close[1]));
}

static int operands_check(int count, char **operands, struct err *err) {
    const char *text = operands_text();
    int len, most = 0;
    for (const char *at; (at = operand_at(text, most, &len)) && len; most++)
        if (most >= count && !is_optional(at, len)) return err_set(err, ERR_INVALID, "%.*s is missing", len, at);
    if (count <= most || strstr(text, "...")) return 0;
    return err_set(err, ERR_INVALID, "unexpected argument '%.60s'%s", operands[most],
                   running->surplus ? running->surplus : "");
}

/* Copies a flag table, and adds --replicas after the --count of a service. Both flags append to the same list, so
 * the last value wins. Other --count flags, such as the number of events to show, are not lists and get no alias. */
static void aliases_add(const struct flag *declared, struct flag ret[FLAGS_MAX + 1]) {
    size_t n = 0;
    for (const struct flag *f = declared; f->name; f++) {
        CHECK(n < FLAGS_MAX);
        ret[n++] = *f;
        if (f->type != FLAG_LIST || strcmp(f->name, "count") != 0) continue;
        struct flag alias = *f;
        alias.name = "replicas";
        alias.help = "alias for --count";
        CHECK(n < FLAGS_MAX);
        ret[n++] = alias;
    }
    ret[n] = (struct flag){0};
}

int usage_parse(const struct flag *declared, int argc, char **argv, int *ret_rest, struct err *err) {
    struct flag flags[FLAGS_MAX + 1];
    aliases_add(declared, flags);
    int own = verb_command_at(running);
    int rc = own >= 0 ? flags_parse_before(flags, own, argc, argv, ret_rest, err)
                      : flags_parse(flags, argc, argv, ret_rest, err);
    return rc ? rc : operands_check(argc - *ret_rest, argv + *ret_rest, err);
}

int usage_parse_docker(const struct flag *flags, int argc, char **argv, int *ret_rest, struct err *err) {
    int rc = flags_parse_docker(flags, verb_command_at(running) < 0, argc, argv, ret_rest, err);
    return rc ? rc : operands_check(argc - *ret_rest, argv + *ret_rest, err);
}

int usage_error(const struct err *err) {
    char name[VERB_NAME_MAX];
    verb_name(running, name);
    fprintf(stderr, "conclave %s: %s (see conclave %s --help)\n", name, err->text, name);
    return EXIT_USAGE;
}

void verb_synopsis(const struct verb *c, const struct flag *flags, char ret[VERB_SYNOPSIS_MAX]) {
    char name[VERB_NAME_MAX], required[200] = "";
    size_t at = 0;
    verb_name(c, name);
    for (const struct flag *f = flags; f->name && at < sizeof required; f++)
        if (f->required)
            at += (size_t)snprintf(required + at, sizeof required - at, " --%.*s %s", flag_name_len(f), f->name,
                                   f->value);
    (void)snprintf(ret, VERB_SYNOPSIS_MAX, "conclave %s%s%s%s%.100s", name, required, flags->name ? " [FLAGS]" : "",
                   c->operands ? " " : "", c->operands ? c->operands : "");
}

void usage_wrap(FILE *out, int used, int indent, const char *text) {
    int width = (int)print_width();
    for (bool first = true; width && *text; first = false) {
        int len = (int)strcspn(text, " \n");
        if (!first && used + 1 + len > width)
            used = fprintf(out, "\n%*s", indent, "") - 1;
        else if (!first)
            used += fprintf(out, " ");
        used += fprintf(out, "%.*s", len, text);
        text += len;
        text += strspn(text, " \n");
    }
    fprintf(out, "%s\n", text);
}

static void flags_wrap(const struct flag *flags) {
    char left[80];
    for (const struct flag *f = flags; f->name; f++) {
        flags_left(f, left, sizeof left);
        if (flag_is_shown(f)) usage_wrap(stdout, printf("  %-*s ", HELP_COLUMN - 3, left), HELP_COLUMN, f->help);
    }
}

static void examples_print(const char *examples) {
    printf("\nExamples:\n");
    for (const char *line = examples; *line; line += strspn(line, "\n")) {
        int len = (int)strcspn(line, "\n");
        printf("  %.*s\n", len, line);
        line += len;
    }
}

static void help(const struct flag *flags) {
    char synopsis[VERB_SYNOPSIS_MAX];
    if (visitor.visit) {
        visitor.visit(flags, visitor.ctx);
        return;
    }
    verb_synopsis(running, flags, synopsis);
    printf("usage: %s\n\n%c%s.\n", synopsis, toupper((unsigned char)*running->help), running->help + 1);
    if (running->about) usage_wrap(stdout, 0, 0, running->about);
    (void)putchar('\n');
    if (print_width())
        flags_wrap(flags);
    else
        flags_help(flags);
    if (running->examples) examples_print(running->examples);
}

void usage_verbs_print(const struct verbs *all) {
    if (visitor.visit) return;
    printf("\nCommands:\n");
    for (const struct verb *c = all->rows; c < all->rows + all->count; c++)
        if (c->help && c->verb && !strcmp(c->noun, running->noun))
            usage_wrap(stdout, printf("  %-8s  ", c->verb), 12, c->help);
}

void usage_begin(const struct verb *c) {
    CHECK(c->help);
    running = c;
    flags_help_by(help);
}

void verb_flags_visit(const struct verb *c, void (*visit)(const struct flag *flags, void *ctx), void *ctx) {
    const struct verb *before = running;
    const __typeof__(visitor) outer = visitor; /* The visitor of conclave compose visits the flags of its verb. */
    char *argv[] = {(char[]){"conclave"}, (char[]){"--help"}, NULL};
    visitor.visit = visit, visitor.ctx = ctx;
    usage_begin(c);
    (void)c->run(2, argv);
    visitor = outer;
    running = before;
}
