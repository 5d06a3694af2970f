/* SPDX-License-Identifier: Apache-2.0
 * Tells a machine that is down from an agent that has crashed or has lost one link, so that copies with x-failover can
 * be replaced long before agent_timeout_ms.
 *
 * While such a copy's agent is silent, every master opens a TCP connection to the agent's HTTP port once a second. A
 * kernel that runs either accepts or refuses it, whatever its agent does. The machine is down when no master has had
 * either answer for MACHINE_DOWN_MS. Nothing is in the log, so a new leader begins that time again. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_MACHINE_PROBES_H
#define CONCLAVE_SCHEDULER_AGENTS_MACHINE_PROBES_H

#include "base/queue.h"
#include "scheduler/state/state.h"

#define MACHINE_PROBE_MARK 5    /* the first byte of a MachineProbe note; no protobuf message starts with it */
#define MACHINE_DOWN_MS    5000 /* longer than a switch takes to recover from a short outage */
#define MACHINE_SUSPECT_MS 4000 /* the fourth probe, which a network outage of 3 s cannot reach, has had its time */
#define MACHINE_NOTICE_MS  2000 /* at most, from a power cut to the first probe, in a cluster of up to 2,000 agents */
#define MACHINES_PROBED    256  /* at a time; the copies of other machines wait for the usual timers */

struct agents;

struct machine_probes { /* private */
    struct queue watches;
    unsigned count;
};

/* Whether the agent's address can show that its machine is down. A name or a loopback address cannot. */
bool machine_can_be_probed(const struct agent *agent);

void machine_probes_init(struct agents *a);
/* Cancels all probes. */
void machine_probes_clear(struct agents *a);
/* The leader calls this for each active agent in turn. It starts and ends the probing. */
void machine_probes_follow(struct agents *a, const struct agent *agent);
void machine_probes_tick(struct agents *a);
/* Restarts the time after which the machine is down. */
void machine_probes_restart(struct agents *a, uint32_t agent);
bool machine_is_down(const struct agents *a, uint32_t agent);
/* The same after MACHINE_SUSPECT_MS. That is enough only if another machine has lost contact with this one too. */
bool machine_is_suspect(const struct agents *a, uint32_t agent);
/* Takes a MachineProbe note without its first byte. */
void machine_probes_note_take(struct agents *a, uint64_t master, const uint8_t *data, size_t len);

#endif
