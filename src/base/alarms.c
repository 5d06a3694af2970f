/* SPDX-License-Identifier: Apache-2.0 */
#include "base/alarms.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/clock.h"

/* Counts an alarm that found no place, and has the last item say how many there are. */
static void left_out(struct alarms *alarms) {
    struct alarm *last = &alarms->items[ALARMS_MAX - 1];
    alarms->left_out += alarms->left_out == 0 ? 2 : 1;
    *last = (struct alarm){.code = "ALARMS_MORE", .next = "end the causes of the others, then look again"};
    (void)snprintf(last->text, sizeof last->text, "%u more alarms stand than can be listed", alarms->left_out);
}

void alarms_add(struct alarms *alarms, const char *code, uint64_t begun_ms, const char *next, const char *fmt, ...) {
    if (alarms->n == ALARMS_MAX) {
        left_out(alarms);
        return;
    }
    struct alarm *alarm = &alarms->items[alarms->n++];
    alarm->code = code;
    alarm->only_warns = false;
    alarm->since_ms = begun_ms ? (int64_t)(clock_mono_ms() - begun_ms) : 0;
    (void)snprintf(alarm->next, sizeof alarm->next, "%s", next);
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(alarm->text, sizeof alarm->text, fmt, ap);
    va_end(ap);
}

void alarms_last_only_warns(struct alarms *alarms) {
    if (alarms->n > 0 && alarms->left_out == 0) alarms->items[alarms->n - 1].only_warns = true;
}
