/* SPDX-License-Identifier: Apache-2.0
 * Inverse offers ask frameworks to leave an agent before its maintenance (state/maintenance.h). An answer changes
 * nothing, and is only shown to operators. Like offers, they and their answers end with the leader's term.
 *
 * A framework has at most one open inverse offer for an agent, and gets the next when the filter of its answer is over.
 * No event drives this. While the schedule has machines, the leader goes round their agents a few times a second, so
 * whatever a full stream has not taken is sent in a later round. */
#ifndef CONCLAVE_SCHEDULER_FRAMEWORKS_INVERSE_OFFERS_H
#define CONCLAVE_SCHEDULER_FRAMEWORKS_INVERSE_OFFERS_H

#include "scheduler/frameworks/sessions.h"

enum inverse_answer { INVERSE_NONE, INVERSE_ACCEPT, INVERSE_DECLINE };

struct inverse_status {
    uint32_t framework;
    enum inverse_answer answer; /* the last one about this window */
    uint64_t answered_wall_ms;
};

struct inverse_offers; /* opaque */

struct inverse_offers *inverse_offers_new(const struct leader *lead, struct sessions *sessions); /* never NULL */
void inverse_offers_free(struct inverse_offers *o);
/* Forgets everything, because the term has ended. */
void inverse_offers_reset(struct inverse_offers *o);
/* On a current leader, every tick. */
void inverse_offers_tick(struct inverse_offers *o, uint64_t now_ms);

/* Takes the framework's answer. An id that is not that of one of its open inverse offers is passed over. */
void inverse_offers_answer(struct inverse_offers *o, uint32_t framework, const char *id, enum inverse_answer answer,
                           uint64_t refuse_ms);
/* Ends the filters of the framework's answers. */
void inverse_offers_revive(struct inverse_offers *o, uint32_t framework);

/* Walks the frameworks that were asked about the agent's window. *at is 0 at first, and NULL is the end. */
const struct inverse_status *inverse_offers_status(const struct inverse_offers *o, const struct agent *agent,
                                                   uint32_t *at);

#endif
