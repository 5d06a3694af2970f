/* SPDX-License-Identifier: Apache-2.0
 * Notes whom a quota has blocked, and tries them again when their role has more headroom.
 *
 * A blocked request watches the highest account above its role. If the guarantees of others were the cause, it also
 * watches the cluster's surplus. When either grows, the request is released.
 *
 * A released demand simply searches again. A released client scans the offerable machines until it has no headroom
 * left, and goes on behind the last of them the next time. So an event costs one machine and not all of them, and a
 * framework that declines most offers still sees each machine in turn. */
#ifndef CONCLAVE_SCHEDULER_POOL_QUOTA_WAITERS_H
#define CONCLAVE_SCHEDULER_POOL_QUOTA_WAITERS_H

#include "scheduler/pool/ledger.h"
#include "scheduler/pool/pool.h"

struct client;
struct pending_request;

struct threshold {  /* For some lines of the ledger, the lowest amount at which something has happened. */
    uint32_t lines; /* as bits */
    int64_t milli[QUOTA_NAMES_MAX];
};

struct quota_watch {         /* private */
    struct queue on_account; /* in account.watchers, or in one of the two lists of released requests */
    struct queue on_surplus;
};

struct client_quota {            /* private */
    struct threshold blocked_at; /* its headroom when it had to go without a machine */
    struct queue in_scanners;
    uint32_t agent_cursor, last_agent; /* the last agent that its scan has visited, and where that ends */
    bool has_wrapped;
};

struct quota_waiters { /* private */
    struct queue surplus_watchers;
    struct threshold surplus_seen;             /* by those watchers */
    struct queue released, just_declined;      /* requests; the clients of the second have just declined an offer */
    struct queue scanners, declining_scanners; /* clients; the second need offer tokens */
};

static inline void threshold_lower(struct threshold *threshold, uint32_t line, int64_t milli) {
    if (!(threshold->lines >> line & 1) || milli < threshold->milli[line]) threshold->milli[line] = milli;
    threshold->lines |= UINT32_C(1) << line;
}

static inline void quota_watch_init(struct quota_watch *watch) {
    queue_init(&watch->on_account);
    queue_init(&watch->on_surplus);
}

static inline void client_quota_init(struct client_quota *quota) {
    queue_init(&quota->in_scanners);
}

/* Whether the scan of a declining client waits for offer tokens. */
static inline bool quota_scans_wait(const struct quota_waiters *all) {
    return !queue_empty(&all->declining_scanners);
}

void quota_waiters_init(struct pool *pool);

/* The request lacks headroom in these lines, which are bits. */
void quota_watch_begin(struct pool *pool, struct pending_request *request, const struct headroom *headroom,
                       uint32_t lines);
void quota_watch_end(struct pending_request *request);
/* Releases one request, whatever it watches. */
void quota_recheck(struct pool *pool, struct pending_request *request);
/* Releases those who watch the account, which may be NULL. */
void quota_waiters_release(struct pool *pool, struct account *account);
void quota_waiters_release_all(struct pool *pool);
/* Releases those who watch the surplus, if that has grown. */
void quota_waiters_follow_surplus(struct pool *pool);

/* ---- events of a client ---- */

void quota_client_blocked(struct pool *pool, struct client *client, const struct headroom *headroom, uint32_t lines);
void quota_client_declined(struct pool *pool, struct client *client);
/* It has become active, so its scan need not wait for offer tokens any more. */
void quota_client_activated(struct pool *pool, struct client *client);
void quota_client_leave(struct client *client);

/* ---- one cycle ---- */

/* Whether a quota may allow more than before, so that node.at_quota can be out of date. */
bool quota_may_have_grown(const struct pool *pool);
bool quota_waiters_due(const struct pool *pool);
/* Follows a change of quotas, and runs the scans. Call it before the freed machines are served, so that a client that
 * has declined one machine sees another. */
void quota_waiters_scan(struct pool *pool);
/* Tries the released requests. Call it after the freed machines are served, so that what is freed goes to the lowest
 * share, and wakes nobody else. */
void quota_waiters_retry(struct pool *pool);

#endif
