/* SPDX-License-Identifier: Apache-2.0
 * The arithmetic of limits and guarantees. The pool keeps one ledger, and `why` makes one of its own. Pure.
 *
 * Each role with a limit or a guarantee has an account, with one line for each resource that any of them names. A role
 * holds what it consumes, what is lent to it, and what its rooms keep. Its unmet guarantee is what it lacks of its own,
 * or what the roles below it lack together if that is more. The part of it that no role below claims is its slack.
 *
 * A role may take the slack of itself and of the roles above it. Beyond that it may take only what is free after all
 * unmet guarantees (invariant guarantees_stay_free). A limit is divided in the same way, so a role cannot take what its
 * sibling is guaranteed of their parent's limit.
 *
 * Work that can be evicted counts against limits like any other. For guarantees it counts as free: it may take what
 * others are guaranteed, and all other work, which is called firm, is judged as if it were not there. */
#ifndef CONCLAVE_SCHEDULER_POOL_LEDGER_H
#define CONCLAVE_SCHEDULER_POOL_LEDGER_H

#include "base/slab.h"
#include "scheduler/state/quota.h"

#define UNLIMITED INT64_MAX

typedef __int128 ledger_sum; /* of thousandths; the amounts of ten agents could overflow 64 bits */

struct ledger_line {
    int64_t guarantee, limit, consumed;
    ledger_sum lent, kept;
    ledger_sum below, unmet;
    ledger_sum evictable, leaving;     /* of what it holds; and of that, the tasks that are being ended */
    ledger_sum firm_below, firm_unmet; /* without what is evictable */
};

struct account {
    uint32_t role;
    struct account *above; /* of the nearest role that has one */
    struct queue watchers; /* for the pool: struct wish.on_account */
    struct ledger_line lines[];
};

struct ledger {
    uint32_t count; /* of names, and of the lines of each account */
    bool guarantees;
    char names[QUOTA_NAMES_MAX][RESOURCES_NAME_MAX + 1];
    int64_t least[QUOTA_NAMES_MAX];                                                  /* of an offer */
    ledger_sum free[QUOTA_NAMES_MAX], unmet[QUOTA_NAMES_MAX], lent[QUOTA_NAMES_MAX]; /* in the whole cluster */
    struct slab_table accounts;                                                      /* struct account *, by role */
};

/* Makes the accounts of the state as it is. Nothing is free, lent or kept at first. */
void ledger_open(struct ledger *ledger, const struct state *state);
void ledger_done(struct ledger *ledger);
/* Returns the account of the role, or else the nearest above it. NULL: there is none, which every function takes.
 * That of a role which consumes nothing and has no guarantee is made only here, because there may be 10,000. */
struct account *ledger_account(struct ledger *ledger, const struct state *state, uint32_t role);

/* Reads anew what the account and those above it consume. Returns whether any of it has become less. */
bool ledger_follow(struct ledger *ledger, const struct state *state, struct account *account);
/* Each adds with a sign of 1, and takes back with -1. */
void ledger_lend(struct ledger *ledger, struct account *account, const struct resources *resources, int sign);
void ledger_keep(struct ledger *ledger, struct account *account, const struct resources *resources, int sign);
void ledger_free(struct ledger *ledger, const struct resources *resources, int sign);
/* These two say of something that the account holds already that it is evictable, and that it is being ended. */
void ledger_evictable(struct ledger *ledger, struct account *account, const struct resources *resources, int sign);
void ledger_leaving(const struct ledger *ledger, struct account *account, const struct resources *resources, int sign);
/* Returns what is free of one resource after all unmet guarantees. */
int64_t ledger_spare(const struct ledger *ledger, uint32_t line);

enum asking {
    ASKING_NEW,
    ASKING_LATER,  /* the same, once all that is lent has come back */
    ASKING_AGAIN,  /* a copy starts in the room of the one before, and needs no more: only the limits count */
    ASKING_GROWN,  /* it needs more, which its room has taken already: that must have left the guarantees whole */
    ASKING_BORROW, /* for evictable work: only the limits count */
    ASKING_SOON,   /* the same, once the tasks have ended that are leaving */
    ASKING_ALONE,  /* the same, once all evictable work has ended */
    ASKING_INSTEAD /* a copy would start elsewhere after the one before has ended: only the guarantees count */
};

struct allowance { /* what a role may still take */
    int64_t milli[QUOTA_NAMES_MAX];
    uint32_t by_others; /* bit i: the guarantees of other roles decide milli[i], and not a limit */
};
void ledger_allowance(const struct ledger *ledger, const struct account *account, enum asking asking,
                      struct allowance *ret);
/* Returns the lines, as bits, of which the resources have more than is allowed. */
uint32_t allowance_passed(const struct ledger *ledger, const struct allowance *allowance,
                          const struct resources *resources);

/* Returns the lowest account, from this one up, whose guarantee has room for the resources; or NULL. */
const struct account *ledger_title(const struct ledger *ledger, const struct account *account, bool firm,
                                   const struct resources *resources);
/* Computes the slack that firm work has from this account up; UNLIMITED where nothing is guaranteed. Returns whether
 * anything is guaranteed, and enough for an offer is left of it. */
bool ledger_owed(const struct ledger *ledger, const struct account *account, struct allowance *ret);
/* Whether a guarantee that `rival` has no part in covers all that the account holds, apart from what is leaving. */
bool ledger_shelters(const struct ledger *ledger, const struct account *account, const struct account *rival);
bool account_within(const struct account *account, const struct account *above);

#endif
