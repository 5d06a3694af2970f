/* SPDX-License-Identifier: Apache-2.0
 * The records of drills. Pure.
 *
 * Apply guarantees that only one drill is active, that a cut has a bounded duration, and that a drill starts its fault
 * at most once. The plan and the measurements are leader policy, so apply stores them without reading them. */
#ifndef CONCLAVE_SCHEDULER_STATE_DRILLS_H
#define CONCLAVE_SCHEDULER_STATE_DRILLS_H

#include "scheduler/state/state.h"
#include "wire/drill_limits.h"

#define DRILLS_MAX       50 /* the oldest record is dropped beyond this */
#define DRILL_AGENTS_MAX 1000
#define DRILL_BYTES_MAX  (256u << 10) /* of the plan, and of the progress */
#define DRILL_TEXT_MAX   1000

#define DRILL_RECONNECT_MS 10000 /* the time that an agent gets to reconnect after a cut */

/* The log stores the numbers of these three. */
enum drill_kind { DRILL_LEADER = 1, DRILL_MACHINE, DRILL_ZONE };
enum drill_phase {
    DRILL_PREPARING = 1, /* the target's agents check that they can inject the fault */
    DRILL_STARTING,      /* the fault starts DRILL_LEAD_MS after this step */
    DRILL_FAULT,
    DRILL_RECOVERING,
    DRILL_FINISHED
};
enum drill_result { DRILL_UNDECIDED, DRILL_PASSED, DRILL_FAILED, DRILL_ABORTED };

#define DRILL_RECORD(X)                                                                                                \
    X(1, number, U64)                                                                                                  \
    X(2, kind, U32)    /* enum drill_kind */                                                                           \
    X(3, target, TEXT) /* the host name, the zone, or "master N" */                                                    \
    X(4, agents, BLOB) /* the numbers of the agents that are cut off, 4 bytes each, ascending */                       \
    X(5, duration_ms, U64)                                                                                             \
    X(6, user, TEXT)                                                                                                   \
    X(7, phase, U32)  /* enum drill_phase */                                                                           \
    X(8, result, U32) /* enum drill_result */                                                                          \
    X(9, summary, TEXT)                                                                                                \
    X(10, term, U64)       /* of the leader that made the plan */                                                      \
    X(11, first_task, U64) /* tasks with lower numbers existed before the drill */                                     \
    X(12, created_wall_ms, U64)                                                                                        \
    X(13, fault_wall_ms, U64) /* 0: the fault was never scheduled */                                                   \
    X(14, fault_ms, U64)      /* the same in cluster time */                                                           \
    X(15, finished_wall_ms, U64)                                                                                       \
    X(16, incident_entry, U64)                                                                                         \
    X(17, plan, BLOB)     /* conclave.drill_api.Drill */                                                               \
    X(18, progress, BLOB) /* conclave.drill.Progress */

struct drill {
    DRILL_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

/* Each returns NULL if there is none. The retained drills have consecutive numbers. */
const struct drill *state_drill(const struct state *state, uint64_t number);
const struct drill *state_drill_latest(const struct state *state);
const struct drill *state_drill_active(const struct state *state);

size_t drill_agent_count(const struct drill *drill);
uint32_t drill_agent(const struct drill *drill, size_t index);
bool drill_cuts_agent(const struct drill *drill, uint32_t agent);
/* Returns the active drill if its cut explains why the agent is, or is about to be, unreachable; otherwise NULL. */
const struct drill *state_drill_cutting(const struct state *state, uint32_t agent, uint64_t cluster_ms);

const char *drill_kind_name(uint32_t kind);
const char *drill_phase_name(uint32_t phase);
const char *drill_result_name(uint32_t result); /* "" for DRILL_UNDECIDED */
/* Writes "3 cuts off machine h2 for 60 s", or the result of a finished drill, to follow the word "Drill". */
void drill_describe(const struct drill *drill, char *ret, size_t size);

/* ---- for apply and tables.h ---- */

bool drill_fault_valid(uint32_t kind, size_t agent_count, uint64_t duration_ms);
/* A restored cluster must not continue the drill that was active at the time of its backup. */
void drills_begin_incarnation(struct state *state);
const char *drills_fault(const struct state *state);

#endif
