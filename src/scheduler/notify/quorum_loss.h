/* SPDX-License-Identifier: Apache-2.0
 * Works out which masters, machines and services had failed during a loss of quorum, when nothing could be recorded.
 * The leader whose election has ended the loss does this from the masters' views (gap_view.h). Pure.
 *
 * A master knows for certain that it was stopped, and a new boot ID proves that a host was restarted. Everything else
 * is hearsay from a master that may have been cut off itself, so only the masters that have heard the agents best are
 * believed. */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_QUORUM_LOSS_H
#define CONCLAVE_SCHEDULER_NOTIFY_QUORUM_LOSS_H

#include "scheduler/notify/gap_view.h"
#include "scheduler/notify/tracker.h"

#define QUORUM_LOSS_VIEWS_MS 2000 /* after its end, the views have arrived */

enum absence_evidence {                        /* the strongest last */
                        EVIDENCE_STILL_ABSENT, /* the agent has not come back after the loss */
                        EVIDENCE_SILENT,
                        EVIDENCE_REBOOTED,
                        EVIDENCE_SHUTDOWN,
};

struct absent_master {
    uint64_t id;
    uint64_t observer; /* 0: the master was not running */
    enum master_fault fault;
    uint64_t begun_ago_ms, ended_ago_ms;
};

/* Call it before the new leader has changed the state. Never NULL. */
struct quorum_loss *quorum_loss_new(const struct state *state, uint64_t duration_ms, uint64_t now_ms);
void quorum_loss_free(struct quorum_loss *loss); /* NULL is harmless */
uint64_t quorum_loss_begun_ago_ms(const struct quorum_loss *loss, uint64_t now_ms);
uint64_t quorum_loss_ended_ago_ms(const struct quorum_loss *loss, uint64_t now_ms);
/* Whether a master has observed the loss for at least this long. Otherwise, whoever is still absent afterwards counts
 * as absent from its start. */
bool quorum_loss_was_observed(const struct quorum_loss *loss, uint64_t for_ms);

void quorum_loss_view_add(struct quorum_loss *loss, uint64_t sender, const struct gap_view *view);
/* These two say that the master or agent was absent from the start of the loss until now. */
void quorum_loss_master_add(struct quorum_loss *loss, uint64_t id, uint64_t now_ms);
void quorum_loss_agent_add(struct quorum_loss *loss, uint32_t agent, enum absence_evidence evidence, uint64_t now_ms);

/* Call the rest only after QUORUM_LOSS_VIEWS_MS. They return or record each finding once. */
bool quorum_loss_next_master(struct quorum_loss *loss, uint64_t now_ms, struct absent_master *ret);
void quorum_loss_machines_record(struct quorum_loss *loss, const struct state *state, struct tracker *tracker,
                                 uint64_t now_ms);

#endif
