/* SPDX-License-Identifier: Apache-2.0
 * The keys that say what a copy runs: command, variables, labels and health check. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "services/body/duration.h"
#include "services/body/words.h"
#include "services/compose/key_rows.h"
#include "services/compose/load.h"
#include "wire/container_values.h"

#define DIGITS         "0123456789"
#define UNSET_NAME_MAX 64

/* An empty value, as an unset variable leaves it, counts as none. */
/* Releases ignore false. Sending it would get a tenant's file rejected, or let that file end the confinement when an
 * administrator deploys it. */
void stack_confined_read(struct stack_reader *r, const struct tree_item *item) {
    bool on;
    if (!stack_switch(r, item, &on)) return;
    if (on)
        (void)stack_set(r, item, r->path, "true");
    else
        stack_note(r, item,
                   "x-confined: false has no effect in a stack; to end confinement, run conclave update %s "
                   "--set x-confined=false",
                   r->service->name);
}

/* Earlier releases accepted any value for tty and stdin_open, so an invalid one is not an error. */
void stack_stdio_read(struct stack_reader *r, const struct tree_item *item) {
    const char *text = item->value->kind == TREE_TEXT ? item->value->text : "";
    if (!*text || stack_is_among(text, NO)) return;
    if (!stack_is_among(text, YES))
        stack_note(r, item, "ignoring the value '%.40s'; use true or false", text);
    else if (!stack_has_image(r))
        stack_note(r, item, "this has no effect without an image");
    else if (!stack_cluster(r))
        stack_note(r, item, "this has no effect below feature level 4; see conclave upgrade check");
    else if (stack_corrects(r))
        (void)stack_set(r, item, r->path, "true");
}

/* Earlier releases ignored this key, so an invalid value is not an error. It leaves the safeguard in place. */
void stack_run_write_read(struct stack_reader *r, const struct tree_item *item) {
    const char *text = item->value->kind == TREE_TEXT ? item->value->text : NULL;
    r->service->run_write = text && stack_is_among(text, YES);
    if (!text || (*text && !r->service->run_write && !stack_is_among(text, NO)))
        stack_note(r, item, "ignoring this value; use true or false");
}

/* ---- commands ---- */

/* Returns the words of a list or of a line. */
static size_t words_of(struct stack_reader *r, const struct tree_item *item, char ***ret) {
    const char *rest = "";
    size_t count = 0;
    struct err err;
    if (item->value->kind != TREE_TEXT) {
        *ret = stack_alloc(r, item->value->count * sizeof **ret);
        for (const struct tree_item *word = stack_list(r, item); word; word = word->next)
            if (stack_text(r, word)) (*ret)[count++] = (char *)word->value->text;
    } else if (stack_spend(r, item, sizeof **ret * strlen(item->value->text)) &&
               words_read_quoted(item->value->text, r->arena, ret, &count, &rest, &err)) {
        stack_mistake(r, item, "%s", err.text);
    }
    if (*rest)
        stack_note(r, item,
                   "as in Compose, the command is not run by a shell and is truncated at '%c'; use sh -c 'LINE'",
                   *rest);
    return count;
}

void stack_socket_families_read(struct stack_reader *r, const struct tree_item *item) {
    r->spec->n_socket_families = words_of(r, item, &r->spec->socket_families);
}

/* One empty word clears the image's entrypoint. */
void stack_entrypoint_read(struct stack_reader *r, const struct tree_item *item) {
    r->spec->n_entrypoint = words_of(r, item, &r->spec->entrypoint);
    if (r->spec->n_entrypoint == 0) STACK_APPEND(r, r->spec, entrypoint, (char *)"");
}

/* Without an image there is no entrypoint, and a line is for the shell. */
void stack_command_read(struct stack_reader *r, const struct tree_item *item) {
    if (!r->spec->image && item->value->kind == TREE_TEXT)
        r->spec->command = (char *)item->value->text;
    else
        r->spec->n_arguments = words_of(r, item, &r->spec->arguments);
}

/* ---- variables and labels ---- */

/* Writes a number with the fewest digits that tell it from its neighbours, as Go does. */
static const char *float_text(struct stack_reader *r, double value) {
    char text[40];
    int decimals = 0;
    for (; decimals < 17; decimals++) {
        (void)snprintf(text, sizeof text, "%.*e", decimals, value);
        if (strtod(text, NULL) == value) break;
    }
    int exponent = (int)strtol(strchr(text, 'e') + 1, NULL, 10);
    if (exponent < -4 || exponent >= 6) return stack_format(r, "%s", text);
    return stack_format(r, "%.*f", decimals > exponent ? decimals - exponent : 0, value);
}

const char *stack_bare_text(struct stack_reader *r, const char *text) {
    char digits[64], *end = digits;
    if (!strcmp(text, "True") || !strcmp(text, "TRUE")) return "true";
    if (!strcmp(text, "False") || !strcmp(text, "FALSE")) return "false";
    if (!*text || strlen(text) >= sizeof digits || !strchr(DIGITS "+-.", *text)) return text;
    for (const char *at = text + (*text == '+' || *text == '-'); *at; at++)
        if (*at != '_') *end++ = *at;
    *end = '\0';
    const char *prefix = digits[0] == '0' && digits[1] ? strchr("xXoObB", digits[1]) : NULL,
               *own = digits + (prefix ? 2 : 0);
    int base = !prefix ? (*digits == '0' ? 8 : 10) : strchr("xX", *prefix) ? 16 : strchr("oO", *prefix) ? 8 : 2;
    uint64_t whole = strtoull(own, &end, base);
    if (*own && !*end && whole < UINT64_MAX && !own[strspn(own, DIGITS "abcdefABCDEF")])
        return stack_format(r, "%s%" PRIu64, *text == '-' && whole ? "-" : "", whole);
    double value = strtod(digits, &end);
    if (!*digits || *end || !strchr(DIGITS ".", *digits) || digits[strspn(digits, DIGITS ".eE+-")] || value > 1e308)
        return text;
    return float_text(r, *text == '-' ? -value : value);
}

const char *stack_pair_value(struct stack_reader *r, const struct tree_item *pair) {
    const char *text = stack_text(r, pair), *meant = text && pair->value->bare ? stack_bare_text(r, text) : text;
    if (text && strcmp(text, meant) != 0 && !stack_is_among(text, "|true|false|"))
        stack_note(
            r, pair,
            "as in Compose, the value of %.60s is parsed as a number and reformatted; quote the value to preserve it",
            pair->key);
    return meant;
}

const struct tree_item *stack_pairs_first(struct stack_reader *r, const struct tree_item *item) {
    if (item->value->kind != TREE_TEXT) return stack_pairs_of(r, item)->first;
    stack_mistake(r, item, "expected a mapping or a list of KEY=VALUE entries");
    return NULL;
}

static void pair_set(struct stack_reader *r, const char *path, const struct tree_item *pair, const char *value) {
    if (strchr(pair->key, '='))
        stack_mistake(r, pair, "the name %.60s contains '='", pair->key);
    else if (value && stack_spend(r, pair, strlen(value)))
        (void)stack_set(r, pair, path, stack_format(r, "%s=%s", pair->key, value));
}

void stack_pairs_read(struct stack_reader *r, const struct tree_item *item) {
    for (const struct tree_item *pair = stack_pairs_first(r, item); pair; pair = pair->next)
        if (pair->value->tag != TAG_RESET)
            pair_set(r, r->path, pair, pair->value->kind == TREE_NULL ? "" : stack_pair_value(r, pair));
}

/* The list is sorted, so that the order in the file does not matter. */
void stack_parameter_add(struct stack_reader *r, char *option) {
    Conclave__Services__Spec *spec = r->spec;
    if (!stack_has_image(r)) return;
    if (spec->n_parameters == CONTAINER_LIST_MAX || !stack_cluster(r) || !stack_corrects(r)) return;
    STACK_APPEND(r, spec, parameters, option);
    for (size_t i = spec->n_parameters - 1; i > 0 && strcmp(spec->parameters[i - 1], option) > 0; i--) {
        spec->parameters[i] = spec->parameters[i - 1];
        spec->parameters[i - 1] = option;
    }
}

/* The option env=NAME hides the image's value. */
static void variable_unset(struct stack_reader *r, const char *name) {
    (void)compose_set(r->service, stack_format(r, "environment.%s", name), NULL, 0, r->arena, NULL);
    if (container_name_valid(name + (*name == '_'), "._-", UNSET_NAME_MAX))
        stack_parameter_add(r, stack_format(r, "env=%s", name));
}

/* A name alone takes the caller's variable. If that is not set, the copy has none, even from an env_file or image. */
void stack_environment_read(struct stack_reader *r, const struct tree_item *item) {
    for (const struct tree_item *pair = stack_pairs_first(r, item); pair; pair = pair->next) {
        if (pair->value->tag == TAG_RESET) continue;
        bool alone = pair->value->kind == TREE_NULL;
        const char *value = alone ? stack_variable(r, pair->origin->variables, pair->key) : stack_pair_value(r, pair);
        if (value)
            pair_set(r, "environment", pair, value);
        else
            variable_unset(r, pair->key);
    }
}

static void variables_file_read(struct stack_reader *r, const struct tree_item *entry, struct scope *to) {
    const struct tree_item *path = entry->value->kind == TREE_TEXT ? entry : stack_find(entry, "path");
    const struct tree_item *required = stack_find(entry, "required"), *format = stack_find(entry, "format");
    bool needed = true;
    if ((path != entry && !stack_keys_read(r, stack_env_file_keys, entry)) ||
        (required && !stack_switch(r, required, &needed)))
        return;
    if (!path) stack_mistake(r, entry, "the path key is required");
    if (!path || !stack_text(r, path) || (format && !stack_text(r, format))) return;
    if (format && strcmp(format->value->text, "raw") != 0) stack_mistake(r, format, "only the raw format is supported");
    const char *whole = stack_path(r, path, path->value->text), *text = stack_file_text(r, path, whole, needed);
    if (text) stack_dotenv_read(r, whole, text, format != NULL, to);
}

/* `known` has the variables that the files may use beside their own. */
static void variables_files_read(struct stack_reader *r, const struct tree_item *item, const struct scope *known,
                                 const char *path) {
    struct scope found = {.outer = known, .own.kind = TREE_MAP};
    for (const struct tree_item *entry = stack_list(r, item); entry; entry = entry->next)
        variables_file_read(r, entry, &found);
    for (const struct tree_item *pair = found.own.first; pair; pair = pair->next)
        pair_set(r, path, pair, pair->value->text);
}

void stack_env_file_read(struct stack_reader *r, const struct tree_item *item) {
    const struct tree_item *environment = stack_find(r->definition, "environment");
    struct scope known = {.outer = item->origin->variables};
    size_t entered = strlen(r->path);
    r->path[0] = '\0'; /* so a mistake of that key is worded as its own reader will, and is named once */
    (void)stack_enter(r, "environment");
    if (environment) known.own = *stack_pairs_of(r, environment);
    (void)snprintf(r->path, entered + 1, "%s", item->key);
    variables_files_read(r, item, &known, "environment");
}

void stack_label_file_read(struct stack_reader *r, const struct tree_item *item) {
    variables_files_read(r, item, item->origin->variables, "labels");
}

/* ---- the health check ---- */

void stack_test_read(struct stack_reader *r, const struct tree_item *item) {
    char **words = NULL;
    struct err err;
    if (item->value->kind == TREE_TEXT) {
        stack_same_read(r, item);
        return;
    }
    size_t count = words_of(r, item, &words);
    if (count == 0 || !strcmp(words[0], "NONE")) return;
    if (count > 2 && !strcmp(words[0], "CMD-SHELL")) { /* Docker hands the others to the shell as $0, $1 and so on */
        char **longer = stack_alloc(r, (count + 2) * sizeof *longer);
        memcpy(longer, (const char *[]){"CMD", "/bin/sh", "-c"}, 3 * sizeof *longer);
        memcpy(longer + 3, words + 1, (count - 1) * sizeof *longer);
        words = longer, count += 2;
    }
    if (count == 1 || !stack_is_among(words[0], "|CMD|CMD-SHELL|"))
        stack_mistake(r, item, "the list must have the form [CMD, PROGRAM, ARG...], [CMD-SHELL, LINE] or [NONE]");
    else if (compose_set(r->service, r->path, (const char *const *)words, count, r->arena, &err))
        stack_mistake(r, item, "%s", err.text);
}

/* In Docker, 0 asks for the default. */
void stack_timing_read(struct stack_reader *r, const struct tree_item *item) {
    uint64_t ms;
    if (item->value->kind != TREE_TEXT || !compose_time_read(item->value->text, &ms) || ms > 0)
        stack_same_read(r, item);
}

static bool health_is_off(const struct tree_item *health) {
    const struct tree_item *disable = stack_find(health, "disable"), *test = stack_find(health, "test");
    const struct tree *first =
        test && test->value->kind == TREE_LIST && test->value->first ? test->value->first->value : NULL;
    return (first && first->kind == TREE_TEXT && !strcmp(first->text, "NONE")) ||
           (disable && disable->value->kind == TREE_TEXT && stack_is_among(disable->value->text, "|true|yes|y|on|"));
}

void stack_health_read(struct stack_reader *r, const struct tree_item *item) {
    const struct tree_item *disable = stack_find(item, "disable");
    bool off;
    if (disable) (void)stack_switch(r, disable, &off);
}

/* Without a check of its own, a service has its image's. */
void stack_health_step(struct stack_reader *r) {
    for (size_t i = 0; i < r->stack->file.count; i++) {
        stack_service_enter(r, &r->stack->file.services[i]);
        const Conclave__Services__Health *own = r->spec->health;
        if (health_is_off(stack_find(r->definition, "healthcheck")))
            r->spec->health = NULL;
        else if (r->spec->image && (!own || (!own->command && !own->n_arguments && !own->http && !own->tcp)))
            (void)stack_set(r, r->definition, "healthcheck.x-image", "true");
    }
}
