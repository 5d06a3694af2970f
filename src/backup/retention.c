/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/retention.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define DAY_MS        UINT64_C(86400000)
#define EPOCH_WEEKDAY 3 /* 1 January 1970 was three days after a Monday. */

struct rule {
    uint32_t remaining;
    uint64_t period; /* of the last backup that the rule kept */
};

static int entry_compare(const void *left, const void *right) {
    const Conclave__Backup__Entry *a = *(Conclave__Backup__Entry *const *)left;
    const Conclave__Backup__Entry *b = *(Conclave__Backup__Entry *const *)right;
    if (a->incarnation != b->incarnation) return a->incarnation > b->incarnation ? -1 : 1;
    if (a->index != b->index) return a->index > b->index ? -1 : 1;
    if (a->wall_ms != b->wall_ms) return a->wall_ms > b->wall_ms ? -1 : 1;
    return strcmp(a->snapshot, b->snapshot);
}

void backup_entries_sort(Conclave__Backup__Entry **entries, size_t count) {
    if (count > 1) qsort(entries, count, sizeof(void *), entry_compare);
}

static uint64_t month_of(uint64_t wall_ms) {
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm date = {0};
    (void)gmtime_r(&seconds, &date);
    return (uint64_t)date.tm_year * 12 + (uint64_t)date.tm_mon;
}

static bool rule_keeps(struct rule *rule, uint64_t period) {
    if (rule->remaining == 0 || rule->period == period) return false;
    rule->remaining--;
    rule->period = period;
    return true;
}

size_t backup_retention_select(const Conclave__Backup__Retention *retention, Conclave__Backup__Entry **entries,
                               size_t count) {
    struct rule daily = {retention->daily, UINT64_MAX};
    struct rule weekly = {retention->weekly, UINT64_MAX};
    struct rule monthly = {retention->monthly, UINT64_MAX};
    uint64_t later_incarnation = 0;
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        Conclave__Backup__Entry *entry = entries[i];
        uint64_t day = entry->wall_ms / DAY_MS;
        bool keep = i == 0 || i < retention->last;
        if (entry->incarnation < later_incarnation && daily.remaining > 0) keep = true;
        if (rule_keeps(&daily, day)) keep = true;
        if (rule_keeps(&weekly, (day + EPOCH_WEEKDAY) / 7)) keep = true;
        if (rule_keeps(&monthly, month_of(entry->wall_ms))) keep = true;
        later_incarnation = entry->incarnation;
        if (!keep) continue;
        entries[i] = entries[kept];
        entries[kept++] = entry;
    }
    return kept;
}
