/* SPDX-License-Identifier: Apache-2.0 */
#include "base/alarms.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"

static unsigned count_of(const struct alarms *alarms, const char *code, bool only_warns) {
    unsigned count = 0;
    for (const struct alarm *a = alarms->items; a < alarms->items + alarms->n; a++)
        count += a->only_warns == only_warns && !strcmp(a->code, code);
    return count;
}

/* Removes the newest alarm of the most frequent code, if that code has more than `count` alarms. */
static bool evict_above(struct alarms *alarms, unsigned count) {
    struct alarm *victim = NULL;
    for (unsigned i = alarms->n; i > count; i--) {
        struct alarm *a = &alarms->items[i - 1];
        unsigned same = count_of(alarms, a->code, a->only_warns);
        if (same <= count) continue;
        count = same;
        victim = a;
    }
    if (!victim) return false;
    alarms->n--;
    memmove(victim, victim + 1, (size_t)(alarms->items + alarms->n - victim) * sizeof *victim);
    return true;
}

/* Returns the position of a new alarm, from 1, or 0 if it is left out. A full list ends with ALARMS_MORE. */
static unsigned position_take(struct alarms *alarms, const char *code) {
    if (alarms->n < ALARMS_MAX) return ++alarms->n;
    if (alarms->left_out == 0) alarms->left_out = evict_above(alarms, 0);
    alarms->n = ALARMS_MAX - 1;
    bool has_room = evict_above(alarms, count_of(alarms, code, false) + 1);
    alarms->n = ALARMS_MAX;
    alarms->left_out++;
    struct alarm *more = &alarms->items[ALARMS_MAX - 1];
    *more = (struct alarm){
        .code = ALARM_ALARMS_MORE, .next = "resolve the listed alarms, then check again", .of_cluster = true};
    (void)snprintf(more->text, sizeof more->text, "%u more alarms are active but not listed", alarms->left_out);
    return has_room ? ALARMS_MAX - 1 : 0;
}

void alarms_add(struct alarms *alarms, const char *code, uint64_t begun_ms, const char *next, const char *fmt, ...) {
    alarms->last = position_take(alarms, code);
    if (!alarms->last) return;
    struct alarm *alarm = &alarms->items[alarms->last - 1];
    *alarm = (struct alarm){.code = code, .only_warns = alarm_only_warns(code, 0), .of_cluster = alarms->of_cluster};
    alarm->since_ms = begun_ms ? (int64_t)(clock_mono_ms() - begun_ms) : 0;
    (void)snprintf(alarm->next, sizeof alarm->next, "%s", next);
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(alarm->text, sizeof alarm->text, fmt, ap);
    va_end(ap);
}

void alarms_last_only_warns(struct alarms *alarms) {
    if (alarms->last) alarms->items[alarms->last - 1].only_warns = true;
}

void alarms_last_about(struct alarms *alarms, uint64_t subject) {
    if (alarms->last) alarms->items[alarms->last - 1].subject = subject;
}

void alarms_last_on_agent(struct alarms *alarms, uint32_t agent) {
    if (alarms->last) alarms->items[alarms->last - 1].agent = agent;
}
