/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/retention.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#define DAY_MS         UINT64_C(86400000)
#define EPOCH_WEEKDAY  3 /* 1 January 1970 was three days after a Monday. */
#define NO_PERIOD      UINT64_MAX
#define DOUBTFUL_STEPS 2  /* a jump itself, and a boundary that the wrong clock may cross */
#define EXTRAS_MAX     32 /* for each rule, so that the state can list all kept backups */

struct rule {
    uint32_t remaining; /* periods */
    uint32_t extras;    /* periods that can still be kept without being counted */
    uint64_t period;    /* of the previous entry */
    unsigned doubts;    /* the next steps that do not count */
    unsigned overruns;  /* steps since the last period was used */
    size_t seen_count;
    uint64_t seen[RETENTION_COUNT_MAX + EXTRAS_MAX];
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

/* The clock jumps twice for each error: when it begins, and when it ends. */
static void rule_init(struct rule *rule, uint32_t count) {
    rule->remaining = MIN(count, RETENTION_COUNT_MAX);
    rule->extras = MIN(2 * DOUBTFUL_STEPS * rule->remaining, EXTRAS_MAX);
    rule->period = NO_PERIOD;
    rule->doubts = rule->overruns = 0;
    rule->seen_count = 0;
}

static bool rule_has_seen(const struct rule *rule, uint64_t period) {
    for (size_t i = 0; i < rule->seen_count; i++)
        if (rule->seen[i] == period) return true;
    return false;
}

/* A rule may have used its last period for a wrong date. A jump within that period shows this, and so does an older
 * backup with a later date. The rule then gets the period back. */
static void rule_reopen(struct rule *rule, uint64_t period, bool jumped) {
    if (rule->extras == 0 || rule->overruns == DOUBTFUL_STEPS) return;
    if ((jumped && rule->overruns == 0) || (period > rule->period && period <= rule->seen[0])) {
        rule->extras--;
        rule->remaining = 1;
        rule->overruns = 0;
    } else if (period != rule->period) {
        rule->period = period;
        rule->overruns++;
    }
}

/* Only the step from one period to the one before it shows that time has passed. Any other step is an outage or a
 * clock error, and the dates cannot tell which, so it does not count. */
static bool rule_keeps(struct rule *rule, uint64_t period, bool jumped) {
    if (jumped) rule->doubts = DOUBTFUL_STEPS;
    if (rule->remaining == 0) rule_reopen(rule, period, jumped);
    if (rule->remaining == 0 || rule->period == period) return false;
    const bool is_new = !rule_has_seen(rule, period);
    if (rule->period != NO_PERIOD && (!is_new || period + 1 != rule->period)) rule->doubts = DOUBTFUL_STEPS;
    const bool is_doubtful = rule->doubts > 0;
    rule->doubts -= is_doubtful;
    rule->period = period;
    if (is_doubtful && rule->extras > 0)
        rule->extras--;
    else if (is_new)
        rule->remaining--;
    else
        return false;
    rule->seen[rule->seen_count++] = period;
    return true;
}

/* The first backups of a cluster can precede its first uploads. */
static size_t oldest_with_data(Conclave__Backup__Entry *const *entries, size_t count) {
    for (size_t i = count; i-- > 0;)
        if (entries[i]->volumes > 0) return i;
    return count - 1;
}

size_t backup_retention_select(const Conclave__Backup__Retention *retention, Conclave__Backup__Entry **entries,
                               size_t count) {
    struct rule daily, weekly, monthly;
    rule_init(&daily, retention->daily);
    rule_init(&weekly, retention->weekly);
    rule_init(&monthly, retention->monthly);
    const size_t oldest = oldest_with_data(entries, count);
    uint64_t later_incarnation = 0, later_day = 0;
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        Conclave__Backup__Entry *entry = entries[i];
        const uint64_t day = entry->wall_ms / DAY_MS;
        /* Among older backups, a gap is the result of earlier pruning. */
        const bool is_recent = i < retention->last || daily.remaining > 0;
        const bool jumped = i > 0 && is_recent && day != later_day && day + 1 != later_day;
        bool keep = i == 0 || i < retention->last;
        if (entry->incarnation < later_incarnation && daily.remaining > 0) keep = true;
        if (i == oldest && (weekly.remaining > 0 || monthly.remaining > 0)) keep = true;
        if (rule_keeps(&daily, day, jumped)) keep = true;
        if (rule_keeps(&weekly, (day + EPOCH_WEEKDAY) / 7, jumped)) keep = true;
        if (rule_keeps(&monthly, month_of(entry->wall_ms), jumped)) keep = true;
        later_incarnation = entry->incarnation;
        later_day = day;
        if (!keep) continue;
        entries[i] = entries[kept];
        entries[kept++] = entry;
    }
    return kept;
}
