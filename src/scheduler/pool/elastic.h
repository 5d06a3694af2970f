/* SPDX-License-Identifier: Apache-2.0
 * The right of a batch or a framework to evict the tasks of elastic batches for its role's fair share.
 *
 * The two roles are compared where their paths through the tree part, by dominant share over weight. The *claim* of a
 * request is its role's share with one more task, and with all that is already promised to the role. A task yields if
 *
 *   - its role exceeds its fair share, at each level up to that parting,
 *   - its role's share is above the claim, and is not below it without the task, and
 *   - its role does not fall below a guarantee without the task.
 *
 * The second condition prevents thrashing: the loser ends with at least as much as the winner, so it has no claim
 * against the winner. It also divides what other roles leave unused by weight, without knowing their demand.
 *
 * A nomination by this right yields to a poorer role on the second condition alone. So a role that has asked first
 * does not start tasks which the next one would evict. */
#ifndef CONCLAVE_SCHEDULER_POOL_ELASTIC_H
#define CONCLAVE_SCHEDULER_POOL_ELASTIC_H

#include <stdbool.h>

#include "base/slab.h"
#include "scheduler/pool/pool.h"

/* A request evicts only after it has waited so long. Short tasks end by themselves meanwhile, and a new leader hears
 * from its agents. Until then it may only be nominated for what terminating tasks will free. */
#define ELASTIC_WAIT_MS 5000

struct nomination;
struct pending_request;
struct preemptible;

struct request_elastic { /* private */
    uint64_t evicts_from_ms;
    uint64_t next_claim_ms;
    uint32_t failed_claims; /* in a row */
};

struct elastic {                      /* private */
    struct slab_table chosen_members; /* uint32_t, by batch: of each elastic gang, the members that a plan has chosen */
};

/* The request begins to wait. */
static inline void request_elastic_begin(struct request_elastic *elastic, uint64_t now_ms) {
    *elastic = (struct request_elastic){.evicts_from_ms = now_ms + ELASTIC_WAIT_MS};
}

void elastic_init(struct pool *pool);
/* Computes the request's claim for `amounts`. Returns whether a search for victims could succeed by it. */
bool elastic_claim(struct pool *pool, struct pending_request *request, const struct resources *amounts);
/* That search has ended. After a failure, the request makes no claim for a few seconds. */
void elastic_search_ended(const struct pool *pool, struct pending_request *request, bool found);
/* A nomination of the request has become a launch. */
void elastic_launched(const struct pool *pool, struct pending_request *request);

/* These two are about the last claim, which must be that of the request. */
bool elastic_task_yields(struct pool *pool, const struct pending_request *request, const struct preemptible *b);
bool elastic_nomination_yields(struct pool *pool, const struct pending_request *request,
                               const struct nomination *nomination);
/* As fair_shares_follow, for a member of an elastic gang that a plan chooses or releases. The whole gang counts from
 * its first chosen member on, because all its members would end. */
void elastic_gang_choose(struct pool *pool, const struct preemptible *member, bool chosen);

#endif
