/* SPDX-License-Identifier: Apache-2.0
 * Offer filters keep a machine from a client, as long as no more is free there than the filter covers.
 *
 * The filter of a DECLINE is two bits, so that every framework can decline every agent. A client has a group of agents
 * for each of a few expiry times, and a machine has a row of clients for each of a few amounts. The filter applies
 * while both bits are set. So REVIVE and expiry drop a group, and visit no machine. A filter that finds no group or row
 * replaces an older one, whose machines are then offered early.
 *
 * A failure filter follows an ACCEPT that launched nothing, because each attempt costs an entry of the log. The same
 * resources are offered again after 1 s, and then after 2, 4 and 5 s. A launch ends that filter; REVIVE and a new
 * stream do not. */
#ifndef CONCLAVE_SCHEDULER_POOL_FILTERS_H
#define CONCLAVE_SCHEDULER_POOL_FILTERS_H

#include "base/bits.h"
#include "scheduler/pool/quota_waiters.h"

struct allocation;
struct machine;

struct machine_filters { /* private */
    struct filter_row *rows;
    uint32_t row_count;
    struct queue failures;
};

struct client_filters { /* private */
    uint32_t filter_id; /* its bit in the rows of machines; small and dense */
    struct queue groups;
    struct bits capped_agents; /* where it has declined an offer that its headroom had capped */
    struct threshold capped_at;
};

struct filters { /* private */
    struct bits free_ids;
    uint32_t last_id;
};

static inline void machine_filters_init(struct machine_filters *filters) {
    queue_init(&filters->failures);
}

/* Returns the headroom at which the client has declined capped offers. Those filters end when it has more. */
static inline const struct threshold *filters_threshold(const struct client_filters *filters) {
    return &filters->capped_at;
}

void filters_done(struct pool *pool);
bool filter_applies(const struct pool *pool, const struct client *client, const struct machine *m,
                    const struct resources *free_now);
void filter_add(struct pool *pool, struct client *client, struct machine *m, const struct resources *declined,
                uint64_t refuse_ms);
/* Adds a filter for a capped or revocable offer. It covers the whole machine, because that has rows for only a few
 * amounts. `declined` is the offer, or what an ACCEPT has left of it. */
void filter_add_capped(struct pool *pool, const struct allocation *allocation, const struct resources *declined,
                       uint64_t refuse_ms);
/* Adds, extends or ends the failure filter after an ACCEPT of this offer. */
void filter_outcome(struct pool *pool, const struct allocation *allocation, bool launched);

/* ---- the filters of one client ---- */

void filters_join(struct pool *pool, struct client *client);
void filters_leave(struct pool *pool, struct client *client);
void filters_revive(struct pool *pool, struct client *client);
void filters_end_capped(struct pool *pool, struct client *client);
/* Returns how many agents it has declined. */
uint64_t filters_count(const struct client *client);

/* ---- the filters of one machine ---- */

/* Call it when m->free has been derived anew. */
void filters_refresh(const struct pool *pool, struct machine *m);
void filters_forget(struct pool *pool, struct machine *m);

#endif
