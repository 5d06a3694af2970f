/* SPDX-License-Identifier: Apache-2.0
 * Maintenance: the schedule has a record for each machine that is to go down. Pure.
 *
 *   scheduled   MaintenanceSchedule   Its offers name the window, and its frameworks get inverse offers.
 *   vacating    AgentVacate           The leader proposes it `lead_ms` before the window. Copies of services move away
 *                                     as in a drain (drain.h). Frameworks still get offers, as in Mesos. A command
 *                                     that gives an agent a window that is near already does this itself.
 *   down        MaintenanceDown       Its tasks are lost and killed, and it gets no new ones.
 *   no record   MaintenanceUp, MaintenanceCancel, or a schedule that replaces the old one without it
 *
 * A machine is a host name, an address, or both, and need not have an agent. Each agent that it names has a copy of its
 * marks (invariant agents_follow_schedule), so that nobody else has to look into the schedule.
 *
 * Mesos removes the agents of a machine that is down. Ours keep their records, and with them ids and volumes, and only
 * the APIs of Mesos leave them out. They also keep their links. So a task holds its resources until its agent has
 * really ended it, and an agent that was away during the command ends its tasks when it is back. */
#ifndef CONCLAVE_SCHEDULER_STATE_MAINTENANCE_H
#define CONCLAVE_SCHEDULER_STATE_MAINTENANCE_H

#include "scheduler/state/services/services.h"

#define MAINTENANCE_MACHINES_MAX 2000
#define MAINTENANCE_NAME_MAX     253 /* bytes of a host name */
#define MAINTENANCE_LEAD_MS      3600000
#define MAINTENANCE_LEAD_MS_MAX  UINT64_C(31536000000)

/* One machine of the schedule. */
#define MAINTENANCE_RECORD(X)                                                                                          \
    X(1, number, U64)                                                                                                  \
    X(2, hostname, TEXT) /* one of these two may be "" */                                                              \
    X(3, ip, TEXT)                                                                                                     \
    X(4, window, U64)   /* the number that the first machine of its window got */                                      \
    X(5, start_ns, U64) /* since 1970; the bits of a signed number */                                                  \
    X(6, has_duration, FLAG)                                                                                           \
    X(7, duration_ns, U64)                                                                                             \
    X(8, lead_ms, U64) /* so long before the start the copies of services leave */                                     \
    X(9, down, FLAG)

struct maintenance {
    MAINTENANCE_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

/* Walks the schedule in its order. NULL begins, and NULL is the end. */
const struct maintenance *state_maintenance_after(const struct state *state, const struct maintenance *machine);
/* Returns the machine of exactly this name, or NULL. The case of the host name does not matter. */
const struct maintenance *state_maintenance(const struct state *state, const char *hostname, const char *ip);
/* Returns the machine that names the agent, or NULL. A part of the name that is "" fits every agent. Of several, one
 * that is down counts, and else the one whose copies leave first. */
const struct maintenance *maintenance_of_agent(const struct state *state, const struct agent *agent);
/* Returns NULL, or what is wrong with the name of a machine. */
const char *machine_name_fault(const char *hostname, const char *ip);

/* Returns the start of a window as a wall time, which is at least 1. */
uint64_t window_wall_ms(uint64_t start_ns);
/* Whether the wall time is that of `lead_ms` before the window, or later. */
bool window_is_near(uint64_t start_ns, uint64_t lead_ms, uint64_t wall_ms);
bool agent_vacate_due(const struct agent *agent, uint64_t wall_ms);
/* Counts the agents that are unreachable and down. They raise no alarm. */
uint32_t agents_away_for_maintenance(const struct state *state);
/* Returns "scheduled", "vacating", "down" or NULL. */
const char *agent_maintenance_phase(const struct agent *agent);

#endif
