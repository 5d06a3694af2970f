/* SPDX-License-Identifier: Apache-2.0
 * The definition of a working agent. Pure; scheduler/agents/health.c collects the facts and acts on the verdict.
 *
 * An agent makes progress while it is connected, confirms the leader's probes, and reports no hung disk. A single
 * outage is plain silence, and ends with the next connection. An agent is stalled if it keeps answering or reconnecting
 * but has made no progress for most of the recent past. Only a stable period ends a stall. */
#ifndef CONCLAVE_WIRE_HEALTH_AGENTS_H
#define CONCLAVE_WIRE_HEALTH_AGENTS_H

#include <stdbool.h>
#include <stdint.h>

#define AGENT_GRACE_MS  10000 /* without progress, before an alarm fires */
#define AGENT_STABLE_MS 10000 /* of uninterrupted progress, before a stall ends */

/* The causes of an outage in the incident history, besides the names of stalls. */
#define AGENT_OUTAGE_UNRESPONSIVE "unresponsive"
#define AGENT_OUTAGE_SHUTDOWN     "shutdown"

/* The likely cause of a stall. The log stores these numbers. */
enum agent_stall {
    AGENT_STALL_NONE = 0,
    AGENT_STALL_PROBES = 1,
    AGENT_STALL_OUTAGES = 2,
    AGENT_STALL_DISK = 3,
    AGENT_STALL_NO_LINK = 4,
};

struct agent_facts {
    bool connected;
    bool unconfirmed;    /* an answer was overdue, and no probe has been confirmed since, on any connection */
    bool disk_stalled;   /* according to its last report */
    bool asks_followers; /* only followers hear it, and orders are waiting for it */
};

struct agent_history { /* starts as all zero */
    uint64_t sampled_ms;
    uint64_t failing_since_ms; /* the start of the current series of outages; 0: there is none */
    uint64_t changed_ms;       /* when `failing` last changed */
    uint64_t answered_ms;      /* the last sign of life */
    uint32_t deficit_ms;       /* time without progress minus time with progress; the series ends at 0 */
    uint32_t relapse_ms;       /* time without progress, not counting the first plain silence */
    enum agent_stall stall;
    bool failing;     /* it made no progress at the last sample */
    bool absent;      /* it was not connected at the last sample */
    bool reconnected; /* during this series */
    bool progressed;  /* during this series */
};

/* Adds a sample, and updates `stall`. `timeout_ms` is the setting agent_timeout_ms. */
void agent_history_add(struct agent_history *h, struct agent_facts facts, uint64_t now_ms, uint64_t timeout_ms);
/* Whether the agent is stalled, still fails, and has done so for long enough that its work may be moved. */
bool agent_stall_lasts(const struct agent_history *h);

/* A stable word for programs, and a clause for people. Both are static, and NULL for NONE or an unknown number. */
const char *agent_stall_name(uint32_t stall);
const char *agent_stall_text(uint32_t stall);

#endif
