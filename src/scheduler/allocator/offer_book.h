/* SPDX-License-Identifier: Apache-2.0
 * Records all outstanding offers, and the filters that keep agents from frameworks for a while. Pure: the caller gives
 * the time.
 *
 * Everything here belongs to one term of a leader. Only book_revive, book_drop_framework, book_clear and book_done
 * visit every agent. The others look at one, at a bounded number, or at the list of offers.
 *
 * Two kinds of filter keep an agent from a framework's role, as long as no more is free there than the filter says:
 *  - refused: the framework declined it. REVIVE ends that.
 *  - failed: the framework's last ACCEPT launched nothing there. The same resources come again after 1 s, then after 2,
 *    4 and 5 s, because each attempt costs an entry of the log. A launch ends this filter, but REVIVE does not.
 *    The delays begin anew a minute after the filter has run out. */
#ifndef CONCLAVE_SCHEDULER_OFFER_BOOK_H
#define CONCLAVE_SCHEDULER_OFFER_BOOK_H

#include "base/slab.h"
#include "wire/resources.h"

#define OFFERS_MAX         20000  /* outstanding, whole cluster */
#define OFFERS_FILTERS_MAX 500000 /* filters at once; what does not fit is offered again at once */

struct offer {
    uint64_t number; /* of "<master id>-O<number>" */
    uint32_t framework, role, agent;
    bool accepting; /* an ACCEPT that uses it is in the log; it cannot be used again */
    uint64_t made_ms;
    struct resources resources;
};

struct offer_book {       /* zeroed: see book_init */
    struct offer **items; /* in order of number */
    size_t count, cap;
    uint64_t next_number;      /* never used twice, not even in another term, so a late answer finds nothing */
    struct slab_table agents;  /* private: by number of the agent */
    struct slab_table answers; /* private: by number of the framework, of those that answered or let an offer run out */
    size_t filter_count;
    size_t gap;         /* private: free places in front of `items` */
    uint64_t tick_next; /* private: the agent that book_tick goes on with */

    /* Of offer_round.c. */
    uint64_t look_ms, look_next;    /* when, and from which number, it looks for unanswered offers */
    uint32_t next_agent;            /* the pass over the agents goes on behind this one; 0: a new one begins */
    uint32_t summed_to;             /* the last agent that is in `summed` */
    struct resources summed, total; /* of the agents: in this pass so far, and in the last whole one */
};

void book_init(struct offer_book *b);
/* Forgets everything but the next number. */
void book_clear(struct offer_book *b);
void book_done(struct offer_book *b);

/* ---- offers ---- */

/* Makes an offer, with a copy of the resources. NULL: there are OFFERS_MAX offers, or too many ranges of ports. */
struct offer *book_lend(struct offer_book *b, uint32_t framework, uint32_t role, uint32_t agent,
                        const struct resources *resources, uint64_t now_ms);
/* Makes an offer that is accepted at once, for a copy of a service. OFFERS_MAX does not hold it back, because the
 * planner has a bound of its own. */
struct offer *book_reserve(struct offer_book *b, uint32_t framework, uint32_t agent, const struct resources *resources,
                           uint64_t now_ms);
/* The offer of this number, or NULL. */
struct offer *book_offer(const struct offer_book *b, uint64_t number);
/* Its place in `items`, or that of the next higher number. */
size_t book_place(const struct offer_book *b, uint64_t number);
/* Frees an offer that has ended, for whatever reason. */
void book_end(struct offer_book *b, struct offer *offer);
/* Ends the offers of a framework that has no stream any more, except those that an ACCEPT in the log uses. The book
 * forgets what the framework declined and whether it answered. It keeps the filters of failed launches. */
void book_drop_framework(struct offer_book *b, uint32_t framework, uint64_t now_ms);
/* What is offered of the agent now: NULL for nothing; *ret_unsure: the sum is not exact, and nothing may be lent. */
const struct resources *book_offered(const struct offer_book *b, uint32_t agent, bool *ret_unsure);

/* ---- filters ---- */

void book_refuse(struct offer_book *b, uint32_t framework, uint32_t role, uint32_t agent,
                 const struct resources *refused, uint64_t refuse_ms, uint64_t now_ms);
/* An ACCEPT that names this offer was applied; `launched`: at least one task of it. */
void book_accepted(struct offer_book *b, const struct offer *offer, bool launched, uint64_t now_ms);
/* Forgets what the framework refused for the roles in `roles` (bits). */
void book_revive(struct offer_book *b, uint32_t framework, uint32_t roles);
/* Forgets filters that ran out, on some agents at each call. */
void book_tick(struct offer_book *b, uint64_t now_ms);
/* True if a filter keeps the agent from the framework's role while `free_now` is free on it. */
bool book_filtered(const struct offer_book *b, uint32_t framework, uint32_t role, uint32_t agent,
                   const struct resources *free_now, uint64_t now_ms);

/* ---- frameworks that do not answer ---- */

/* The offer is to be taken back unanswered. */
void book_unanswered(struct offer_book *b, const struct offer *offer, uint64_t now_ms);
/* The framework has answered an offer, however late. */
void book_answered(struct offer_book *b, uint32_t framework);
/* Returns when the framework last let an offer run out, if it has not answered any since; otherwise 0. */
uint64_t book_unanswered_since(const struct offer_book *b, uint32_t framework);
/* It has answered an offer since it subscribed, and has let none run out since then. */
bool book_answers(const struct offer_book *b, uint32_t framework);
/* Whether the agent's last offer ended without an answer. Then its next one goes to a framework that answers. */
bool book_owed(const struct offer_book *b, uint32_t agent);

#endif
