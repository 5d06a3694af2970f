/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm/values.h"

#include <inttypes.h>
#include <strings.h>

#include "base/number.h"
#include "base/size.h"

static bool number_take(const char **at, uint64_t *ret) {
    size_t len = strspn(*at, "0123456789");
    *at += len;
    return number_parse(*at - len, len, UINT32_MAX, ret);
}

static bool mark_take(const char **at, char mark) {
    if (**at != mark) return false;
    ++*at;
    return true;
}

bool slurm_minutes(const char *text, uint64_t *ret) {
    uint64_t days = 0, parts[3] = {0};
    unsigned count = 0;
    if (!strcasecmp(text, "unlimited") || !strcasecmp(text, "infinite") || !strcmp(text, "-1")) text = "0";
    bool has_days = strchr(text, '-');
    if (has_days && !(number_take(&text, &days) && mark_take(&text, '-'))) return false;
    do {
        if (count == 3 || !number_take(&text, &parts[count++])) return false;
    } while (mark_take(&text, ':'));
    uint64_t seconds = parts[0] * 60 + parts[1];
    if (has_days || count == 3) seconds = days * 86400 + seconds * 60 + parts[2];
    *ret = (seconds + 59) / 60;
    return !*text;
}

bool slurm_megabytes(const char *text, uint64_t *ret) {
    struct size size;
    uint64_t bytes;
    /* As in Slurm, the number is an integer, the smallest unit is K, and the default unit is M. */
    if (!size_scan(text, SIZE_SUFFIX_B, &size) || (*size.unit && size.shift < SHIFT_KB)) return false;
    if (!decimal_scale(&size.number, *size.unit ? size.shift : SHIFT_MB, UINT64_C(16) << SHIFT_TB, &bytes))
        return false;
    *ret = (bytes + (UINT64_C(1) << SHIFT_MB) - 1) >> SHIFT_MB;
    return true;
}

bool slurm_hosts(const char *text, unsigned max, struct buf *ret) {
    unsigned count = 0;
    do {
        const char *stem = text;
        int len = (int)strcspn(text, ",[] /");
        text += len;
        if (!mark_take(&text, '[')) {
            if (!len || ++count > max) return false;
            (void)buf_printf(ret, "%.*s%c", len, stem, '\0');
            continue;
        }
        do {
            int width = (int)strspn(text, "0123456789");
            uint64_t first, last;
            if (!number_take(&text, &first)) return false;
            last = first;
            if (mark_take(&text, '-') && (!number_take(&text, &last) || last < first)) return false;
            for (; first <= last; first++) {
                if (++count > max) return false;
                (void)buf_printf(ret, "%.*s%0*" PRIu64 "%c", len, stem, width, first, '\0');
            }
        } while (mark_take(&text, ','));
        if (!mark_take(&text, ']')) return false;
    } while (mark_take(&text, ','));
    return !*text && !ret->failed;
}

void slurm_counts_append(uint64_t tasks, uint64_t nodes, struct buf *ret) {
    const uint64_t larger = tasks % nodes, runs[][2] = {{tasks / nodes + 1, larger}, {tasks / nodes, nodes - larger}};
    for (size_t i = larger ? 0 : 1; i < 2; i++) {
        (void)buf_printf(ret, "%s%" PRIu64, i && larger ? "," : "", runs[i][0]);
        if (runs[i][1] > 1) (void)buf_printf(ret, "(x%" PRIu64 ")", runs[i][1]);
    }
}
