/* SPDX-License-Identifier: Apache-2.0
 * The codes of alarms, and what is known about each (alarms.def). Pure.
 *
 * A code is a string, because a master or agent of a later release can report one that this table lacks. */
#ifndef CONCLAVE_BASE_ALARM_TABLE_TABLE_H
#define CONCLAVE_BASE_ALARM_TABLE_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum alarm_severity {
    ALARM_SEVERITY_DEGRADES, /* the cluster is degraded */
    ALARM_SEVERITY_VARIES,   /* the same, unless the code that raises it calls alarms_last_only_warns */
    ALARM_SEVERITY_WARNS,    /* the cluster stays healthy */
};

enum alarm_traits {
    TRAIT_ALERTS = 1 << 0,     /* the webhook gets it even as a warning, because it precedes an outage or a loss */
    TRAIT_SITE_CHECK = 1 << 1, /* a new leader knows of it only after it has checked the sites */

    /* A symptom joins the incident of a fault. Any other alarm forms its own incident, so that no fault can hide it. */
    TRAIT_HOST_SYMPTOM = 1 << 2,   /* of a fault of the same host */
    TRAIT_AGENT_SYMPTOM = 1 << 3,  /* of any agent's fault */
    TRAIT_MASTER_SYMPTOM = 1 << 4, /* of any master's fault */
    TRAIT_ANY_SYMPTOM = 1 << 5,

    /* These are expected while an operation has taken a host out of service. */
    TRAIT_OWN_ABSENCE = 1 << 6, /* if the alarm is about that host */
    TRAIT_ANY_ABSENCE = 1 << 7, /* always, because it does not say which host it misses */
};

struct alarm_kind {
    const char *code;
    uint32_t level;
    enum alarm_severity severity;
    unsigned traits;
};

#define ALARM(code, ...) extern const char ALARM_##code[];
#include "base/alarm_table/alarms.def"

/* Iterates over the table. Begin with NULL, which also marks the end. */
const struct alarm_kind *alarm_kind_after(const struct alarm_kind *kind);
/* An unknown code degrades the cluster from the latest feature level, and has no traits. */
const struct alarm_kind *alarm_kind_of(const char *code);
bool alarm_has_trait(const char *code, enum alarm_traits trait);
/* Whether the code is only a warning in a cluster at this feature level. 0: the level is not known. */
bool alarm_only_warns(const char *code, uint32_t level);

#endif
