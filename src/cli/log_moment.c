/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log_moment.h"

#include <string.h>
#include <time.h>

#include "base/number.h"
#include "cli/print.h"

#define LOOK_ENTRIES 16 /* only commands have a time, and few entries in a row have none */

int log_moment_parse(const char *text, struct log_moment *ret, struct err *err) {
    struct tm tm = {0};
    uint64_t ms = 0;
    *ret = (struct log_moment){0};
    if (!strchr(text, 'T')) return log_position_parse(text, &ret->position, err);
    const char *rest = strptime(text, "%Y-%m-%dT%H:%M:%S", &tm);
    if (rest && *rest == '.' && strlen(rest) > 4 && number_parse(rest + 1, 3, 999, &ms)) rest += 4;
    int day = tm.tm_mday;
    time_t seconds = timegm(&tm);
    if (!rest || strcmp(rest, "Z") != 0 || seconds < 0 || tm.tm_mday != day)
        return err_set(err, ERR_INVALID, "'%.60s' is not a time in UTC such as 2027-01-31T22:00:00Z", text);
    ret->wall_ms = (uint64_t)seconds * 1000 + ms;
    return 0;
}

static bool on_item(void *ctx, const struct log_item *item) {
    if (item->command) *(uint64_t *)ctx = item->command->wall_ms;
    return !item->command;
}

static bool on_entry(void *ctx, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len) {
    struct err err;
    bool go_on = true;
    return log_entry_items(index, term, type, data, len, on_item, ctx, &go_on, &err) == 0 && go_on;
}

int log_moment_resolve(struct log_source *source, struct log_moment *moment, struct err *err) {
    const struct log_range range = *log_source_range(source);
    uint64_t low = range.first, high = range.last + 1; /* the first later entry is between them */
    char text[32];
    if (moment->position.index) return 0;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2, wall_ms = UINT64_MAX;
        int rc = log_source_entries(source, middle, middle + LOOK_ENTRIES, on_entry, &wall_ms, err);
        if (rc) return rc;
        if (wall_ms <= moment->wall_ms)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == range.first && low > 1)
        return err_set(err, ERR_NOT_FOUND, "the log does not reach back to %s: choose a later time",
                       wall_text(moment->wall_ms, text));
    moment->position = (struct log_position){.index = low > 1 ? low - 1 : 1, .whole = true};
    return 0;
}
