/* SPDX-License-Identifier: Apache-2.0
 * The arithmetic of limits and guarantees. The pool keeps one ledger, and `why` makes one of its own. Pure.
 *
 * Each role with a limit or a guarantee has an account, with one line for each resource that any quota names. A role
 * holds what it consumes, what is allocated to it, and what slot reservations and nominations set aside for it. Its
 * unmet guarantee is what it lacks of its own, or what the roles below it lack together if that is more. The part of
 * that which no role below lacks is its slack.
 *
 * A role's headroom is what it may still take. It may take the slack of itself and of the roles above it. Beyond that
 * it may take only the surplus, which is what is free after all unmet guarantees (invariant guarantees_stay_free). A
 * limit is divided in the same way, so a role cannot take what its sibling is guaranteed of their parent's limit.
 *
 * Preemptible work counts against limits like any other. For guarantees it counts as free: it may take what others are
 * guaranteed, and regular work, which is all other work, is judged as if it were not there. */
#ifndef CONCLAVE_SCHEDULER_POOL_LEDGER_H
#define CONCLAVE_SCHEDULER_POOL_LEDGER_H

#include "base/slab.h"
#include "scheduler/state/quota.h"

#define UNLIMITED INT64_MAX

typedef __int128 ledger_sum; /* of thousandths; the amounts of ten agents could overflow 64 bits */

struct ledger_line {
    int64_t guarantee, limit, consumed;
    ledger_sum allocated, set_aside;
    ledger_sum below, unmet;                 /* the unmet guarantee of the roles below, and that of this role */
    ledger_sum regular_below, regular_unmet; /* the same if preemptible work does not count */
    ledger_sum preemptible, terminating;     /* parts of what it holds; the second is a part of the first */
};

struct account {
    uint32_t role;
    struct account *above; /* of the nearest role above that has one */
    struct queue watchers; /* for quota_waiters.c */
    struct ledger_line lines[];
};

struct ledger {
    uint32_t count;  /* of names, and of the lines of each account */
    bool guarantees; /* Some role has a guarantee. */
    char names[QUOTA_NAMES_MAX][RESOURCES_NAME_MAX + 1];
    int64_t least[QUOTA_NAMES_MAX]; /* the least amount that is worth an offer */
    ledger_sum free[QUOTA_NAMES_MAX], unmet[QUOTA_NAMES_MAX], allocated[QUOTA_NAMES_MAX]; /* in the whole cluster */
    struct slab_table accounts; /* struct account *, by role */
};

/* Makes the accounts for the state as it is. Nothing is free, allocated or set aside at first. */
void ledger_open(struct ledger *ledger, const struct state *state);
void ledger_done(struct ledger *ledger);
/* Returns the account of the role, or else the nearest above it, or NULL. Every function here takes NULL. The account
 * of a role that consumes nothing and has no guarantee is made only by this call, because there may be 10,000. */
struct account *ledger_account(struct ledger *ledger, const struct state *state, uint32_t role);

/* Reads anew what the account and those above it consume. Returns whether any of it has become less. */
bool ledger_follow(struct ledger *ledger, const struct state *state, struct account *account);
/* Each of these adds if `sign` is 1, and subtracts if `sign` is -1. */
void ledger_add_allocated(struct ledger *ledger, struct account *account, const struct resources *resources, int sign);
void ledger_add_set_aside(struct ledger *ledger, struct account *account, const struct resources *resources, int sign);
void ledger_add_free(struct ledger *ledger, const struct resources *resources, int sign);
/* These two are about resources that the account holds already. */
void ledger_add_preemptible(struct ledger *ledger, struct account *account, const struct resources *resources,
                            int sign);
void ledger_add_terminating(const struct ledger *ledger, struct account *account, const struct resources *resources,
                            int sign);
/* Returns what is free of one resource after all unmet guarantees. */
int64_t ledger_surplus(const struct ledger *ledger, uint32_t line);

enum headroom_mode {                          /* What the headroom is asked for. */
                     HEADROOM_NEW,            /* for new regular work */
                     HEADROOM_AFTER_OFFERS,   /* the same, once all allocations have come back */
                     HEADROOM_RESTART,        /* for a copy that restarts in its slot reservation: only limits count */
                     HEADROOM_RESTART_LARGER, /* for a larger one: its reservation must leave the guarantees whole */
                     HEADROOM_PREEMPTIBLE,    /* for preemptible work: only limits count */
                     HEADROOM_AFTER_TERMINATING, /* the same, once the terminating tasks have ended */
                     HEADROOM_AFTER_PREEMPTIBLE, /* the same, once all preemptible work has ended */
                     HEADROOM_REPLACEMENT /* for a copy that would replace one elsewhere: only guarantees count */
};

struct headroom {
    int64_t milli[QUOTA_NAMES_MAX];
    uint32_t by_others; /* Bit i is set if the guarantees of other roles decide milli[i], and not a limit. */
};
void ledger_headroom(const struct ledger *ledger, const struct account *account, enum headroom_mode headroom_mode,
                     struct headroom *ret);
/* Returns the lines, as bits, in which the resources exceed the headroom. */
uint32_t headroom_exceeded(const struct ledger *ledger, const struct headroom *headroom,
                           const struct resources *resources);

/* Returns the lowest account, from this one up, whose unmet guarantee covers the resources; or NULL. */
const struct account *ledger_covering_guarantee(const struct ledger *ledger, const struct account *account,
                                                bool regular, const struct resources *resources);
/* Computes the slack for regular work from this account up, which is UNLIMITED where nothing is guaranteed. Returns
 * whether a guarantee is unmet by enough for an offer. */
bool ledger_unmet_guarantee(const struct ledger *ledger, const struct account *account, struct headroom *ret);
/* Whether a guarantee in which `rival` has no part covers all that the account holds, apart from terminating tasks. */
bool ledger_protects(const struct ledger *ledger, const struct account *account, const struct account *rival);
/* Whether the account is below such a guarantee in every resource, once its terminating tasks have ended. */
bool ledger_undercuts(const struct ledger *ledger, const struct account *account, const struct account *rival);
bool account_within(const struct account *account, const struct account *above);

#endif
