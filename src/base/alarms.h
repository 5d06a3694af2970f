/* SPDX-License-Identifier: Apache-2.0
 * Alarms: what an operator should know and do something about.
 *
 * A module that can be unhappy has a function that adds its alarms to a list. `conclave status` shows the list, so an
 * alarm lives exactly as long as its cause. The list is bounded: its last alarm tells how many more there are. */
#ifndef CONCLAVE_BASE_ALARMS_H
#define CONCLAVE_BASE_ALARMS_H

#include <stdbool.h>
#include <stdint.h>

#define ALARMS_MAX 64

struct alarm {
    const char *code; /* static and stable, for programs: "DISK_SOFT" */
    int64_t since_ms; /* how long it has stood; 0: not known */
    char text[224];   /* what happened, and to what */
    char next[1024];  /* what to do about it */
    bool only_warns;  /* it leaves the cluster healthy: wire/alarm_levels.h */
};

struct alarms { /* begins as all zero */
    struct alarm items[ALARMS_MAX];
    unsigned n;
    unsigned left_out; /* alarms that found no place; the last item tells their number */
};

/* Adds one. `begun_ms` is the monotonic time at which its cause appeared; 0: not known. `next` is copied. */
void alarms_add(struct alarms *alarms, const char *code, uint64_t begun_ms, const char *next, const char *fmt, ...)
    __attribute__((format(printf, 5, 6)));
/* Makes a warning of the alarm that was just added. */
void alarms_last_only_warns(struct alarms *alarms);

#endif
