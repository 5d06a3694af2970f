/* SPDX-License-Identifier: Apache-2.0
 * Alarms: what an operator should know and do something about.
 *
 * A module that can be unhappy has a function that adds its alarms to a list. `conclave status` shows the list, so an
 * alarm lives exactly as long as its cause. The list is bounded: its last alarm tells how many more there are.
 * In a full list the most frequent code makes room, so that no code hides another. */
#ifndef CONCLAVE_BASE_ALARMS_H
#define CONCLAVE_BASE_ALARMS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/alarm_table/table.h"

#define ALARMS_MAX 64

struct alarm {
    const char *code; /* static, such as ALARM_DISK_SOFT */
    int64_t since_ms; /* how long it has stood; 0: not known */
    char text[224];   /* what happened, and to what */
    char next[1024];  /* what to do about it */
    bool only_warns;  /* it leaves the cluster healthy */
    bool of_cluster;  /* any leader would raise it; otherwise it is about this master */
    uint64_t subject; /* tells alarms of one code apart: alarms_last_about; 0: not set */
    uint32_t agent;   /* the number of the agent whose machine is at fault; 0: none */
};

struct alarms { /* begins as all zero */
    struct alarm items[ALARMS_MAX];
    unsigned n;
    unsigned left_out;  /* alarms that found no place; the last item tells their number */
    unsigned last;      /* position of the alarm that was just added, from 1; 0: it was left out */
    bool of_cluster;    /* copied to each alarm that is added */
    bool sites_unknown; /* some sites have not been checked yet, so a missing alarm does not mean that it has ended */
};

/* Adds one. `begun_ms` is the monotonic time at which its cause appeared; 0: not known. `next` is copied. */
void alarms_add(struct alarms *alarms, const char *code, uint64_t begun_ms, const char *next, const char *fmt, ...)
    __attribute__((format(printf, 5, 6)));
/* Makes a warning of the alarm that was just added, whose severity in the table is VARIES. */
void alarms_last_only_warns(struct alarms *alarms);
/* Sets the number of the agent, volume or other record that the alarm just added is about. The webhook gets one message
 * for each code and subject. */
void alarms_last_about(struct alarms *alarms, uint64_t subject);
/* Sets the agent whose machine is at fault for the alarm just added, for the incident history. */
void alarms_last_on_agent(struct alarms *alarms, uint32_t agent);

#endif
