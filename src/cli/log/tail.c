/* SPDX-License-Identifier: Apache-2.0
 * conclave log tail shows the last commands, and with --follow also new ones. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cli/term/interrupt.h"
#include "cli/log/lookup.h"
#include "cli/log/rows.h"
#include "cli/log/source.h"

#define TAIL_MAX          10000
#define POLL_LIVE_MS      100
#define POLL_DIRECTORY_MS 1000 /* a directory is read anew each time */

struct place {
    uint64_t index;
    uint32_t n;
};

/* A ring with the places of the last commands that match. */
struct last {
    struct place ring[TAIL_MAX];
    size_t wanted, n;
};

static bool on_last_item(void *ctx, const struct log_item *item) {
    struct last *l = ctx;
    l->ring[l->n++ % l->wanted] = (struct place){item->index, item->n};
    return true;
}

static bool on_item(void *ctx, const struct log_item *item) {
    log_rows_item(ctx, item);
    return true;
}

/* Sets filter->from to the first of the last `wanted` matches, where the caller begins to print. Unless the filter is
 * `narrow`, it reads only the last `wanted` entries, because each has at least one command. */
static int last_find(struct log_source *source, struct log_filter *filter, size_t wanted, bool narrow,
                     struct err *err) {
    static struct last last; /* too large for the stack */
    const struct log_range *range = log_source_range(source);
    last.wanted = wanted;
    last.n = 0;
    struct log_filter from = *filter;
    uint64_t end = from.to.index < range->last ? from.to.index : range->last;
    uint64_t near = end > wanted ? end - wanted + 1 : 0;
    if (!narrow && near > from.from.index) from.from = (struct log_position){.index = near, .whole = true};
    if (from.from.index < range->first) from.from.index = 0; /* no warning, because the user did not ask for it */
    int rc = wanted ? log_source_walk(source, &from, on_last_item, &last, err) : 0;
    if (last.n == 0) {
        filter->from = (struct log_position){.index = range->last + 1, .whole = true};
    } else {
        const struct place *first = &last.ring[last.n > wanted ? last.n % wanted : 0];
        filter->from = (struct log_position){.index = first->index, .n = first->n};
    }
    return rc;
}

static int follow(struct log_source *source, const struct log_filter *filter, struct log_rows *rows, struct err *err) {
    uint64_t next = log_source_range(source)->last + 1;
    while (!interrupted()) {
        struct err passing = {0};
        (void)fflush(stdout);
        interrupt_sleep_ms(log_source_live(source) ? POLL_LIVE_MS : POLL_DIRECTORY_MS);
        int rc = log_source_follow(source, filter, &next, on_item, rows, &passing);
        if (rc == 0 || rc == ERR_NO_QUORUM || rc == ERR_BUSY) continue; /* it tries again until a master answers */
        *err = passing;
        return rc;
    }
    return 0;
}

CLI_COMMAND("log", "tail", log_tail_main, .help = "show the latest logged commands, or follow them with -f",
            .like = "tail");
int log_tail_main(int argc, char **argv) {
    struct options o = {0};
    struct log_filter filter = {.recent = true};
    uint64_t count = 10;
    bool following = false, describe = false;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        LOG_SOURCE_FLAGS(o),
        LOG_FILTER_FLAGS(filter),
        LOG_DESCRIBE_FLAG(describe),
        {"count,n", FLAG_U64, &count, 0, TAIL_MAX, false, "N", "show the last N commands (default: 10)"},
        {"follow,f", FLAG_BOOL, &following, 0, 0, false, NULL, "stream new commands as they are logged"},
        {0}};
    struct err err = {0};
    struct log_source *source = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    int rc = 0;
    if (following && o.export_file)
        rc = err_set(&err, ERR_INVALID, "--follow and --export cannot be used together: an export is a static file");
    if (rc == 0 && following && filter.to_text)
        rc = err_set(&err, ERR_INVALID, "--follow and --to cannot be used together");
    interrupt_catch();
    if (rc == 0) rc = log_open(&o, &filter, &source, &err);
    if (rc) return fail(&err);
    struct log_rows rows;
    log_rows_begin(&rows, o.output, false, describe, filter.context);
    rc = last_find(source, &filter, (size_t)count, log_filter_narrows(&filter), &err);
    if (rc == 0) rc = log_source_walk(source, &filter, on_item, &rows, &err);
    if (rc == 0 && following) rc = follow(source, &filter, &rows, &err);
    log_rows_end(&rows);
    log_close(source, &filter);
    if (rc) return fail(&err);
    return interrupted() && !following ? EXIT_INTERRUPTED : 0;
}
