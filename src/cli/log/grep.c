/* SPDX-License-Identifier: Apache-2.0
 * conclave log grep finds commands by their JSON, as conclave log show prints it. */
#include <stdio.h>
#include <string.h>

#include "cli/log/bounded_regex.h"
#include "cli/term/interrupt.h"
#include "cli/log/lookup.h"
#include "cli/log/rows.h"
#include "cli/log/source.h"

#define LINE_MAX_BYTES (64u << 20)

struct grep {
    struct log_rows rows;
    const char *text;
    bool is_regex, ignore_case;
    regex_t regex;
    struct buf line;
    uint64_t left;
};

static bool on_item(void *ctx, const struct log_item *item) {
    struct grep *g = ctx;
    buf_clear(&g->line);
    if (log_item_text(item, &g->line) || buf_append_byte(&g->line, '\0')) return true;
    const char *line = (const char *)g->line.data;
    bool match = g->is_regex      ? bounded_regex_matches(&g->regex, line)
                 : g->ignore_case ? strcasestr(line, g->text) != NULL
                                  : strstr(line, g->text) != NULL;
    if (!match) return true;
    log_rows_item(&g->rows, item);
    if (g->is_regex) (void)fflush(stdout);
    return --g->left > 0;
}

/* POSIX has no such class, and glibc takes it for the letter. */
static void digit_escape_tell(const char *pattern) {
    for (const char *at = strchr(pattern, '\\'); at && at[1]; at = strchr(at + 2, '\\')) {
        if (at[1] != 'd' && at[1] != 'D') continue;
        fprintf(
            stderr,
            "conclave: note: \\%c is not a character class in POSIX regular expressions. Use [0-9] to match a digit.\n",
            at[1]);
        return;
    }
}

CLI_COMMAND("log", "grep", log_grep_main, "PATTERN", .help = "search the replicated log for a pattern",
            .about = "Exits with 1 if nothing matches.");
int log_grep_main(int argc, char **argv) {
    struct options o = {0};
    struct log_filter filter = {0};
    struct grep g = {.left = UINT64_MAX};
    bool describe = false;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        LOG_SOURCE_FLAGS(o),
        LOG_FILTER_FLAGS(filter),
        LOG_DESCRIBE_FLAG(describe),
        {"regex", FLAG_BOOL, &g.is_regex, 0, 0, false, NULL, "interpret PATTERN as an extended regular expression"},
        {"ignore-case", FLAG_BOOL, &g.ignore_case, 0, 0, false, NULL, "ignore case when matching"},
        {"limit", FLAG_U64, &g.left, 1, UINT64_MAX, false, "N", "show at most N rows"},
        {0}};
    struct err err = {0};
    struct log_source *source = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    g.text = argv[rest];
    if (g.is_regex && bounded_regex_compile(&g.regex, g.text, g.ignore_case, &err) != 0) {
        fprintf(stderr, "conclave: %s\n", err.text);
        return EXIT_USAGE;
    }
    if (g.is_regex) digit_escape_tell(g.text);
    interrupt_catch();
    int rc = log_open(&o, &filter, &source, &err);
    if (rc == 0) {
        buf_init(&g.line, LINE_MAX_BYTES);
        log_rows_begin(&g.rows, o.output, true, describe, filter.context);
        rc = log_source_walk(source, &filter, on_item, &g, &err);
        log_rows_end(&g.rows);
        buf_done(&g.line);
        log_close(source, &filter);
    }
    if (g.is_regex) bounded_regex_free(&g.regex);
    if (rc) return fail(&err);
    if (interrupted()) return EXIT_INTERRUPTED;
    return g.rows.shown ? 0 : 1;
}
