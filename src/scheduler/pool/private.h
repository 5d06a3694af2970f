/* SPDX-License-Identifier: Apache-2.0
 * The tables of the pool, for the files of this directory and for the oracle of the tests. */
#ifndef CONCLAVE_SCHEDULER_POOL_PRIVATE_H
#define CONCLAVE_SCHEDULER_POOL_PRIVATE_H

#include "base/bits.h"
#include "base/map.h"
#include "base/ranking.h"
#include "base/slab.h"
#include "scheduler/pool/demand.h"
#include "scheduler/pool/ledger.h"
#include "scheduler/state/batches/terms.h"
#include "wire/resources_use.h"

/* Work is counted and not timed, so that it is the same in the simulator. One unit is some 50 ns. */
#define WORK_LOOK    1  /* at a leaf or an agent */
#define WORK_REFRESH 12 /* of a machine or a node */
#define WORK_JUDGE   40 /* an agent by constraints */
#define WORK_OFFER   40
#define WORK_GRANT   300
#define WORK_START   10 /* the same for a task of a batch */
#define WORK_SUM     4  /* of two sets of resources */

#define SHARE_ONE       (UINT64_C(1) << 40) /* the whole cluster */
#define RECLAIM_PASS_MS 200

struct timer {
    struct ranked due;
    void (*fire)(struct pool *pool, struct timer *timer);
};

/* Of some lines of the ledger, the least amount at which something has happened. */
struct mark {
    uint32_t lines; /* bits */
    int64_t milli[QUOTA_NAMES_MAX];
};

static inline void mark_lower(struct mark *mark, uint32_t line, int64_t milli) {
    if (!(mark->lines >> line & 1) || milli < mark->milli[line]) mark->milli[line] = milli;
    mark->lines |= UINT32_C(1) << line;
}

/* ---- the tree ---- */

enum node_kind {
    NODE_ROLE,    /* a role with the roles below it; the root is role 0 */
    NODE_OWN,     /* the leaves of that very role. As a/. in Mesos, they compete with a/b as one */
    NODE_BIDDER,  /* a framework in one role */
    NODE_SERVICES /* the services and jobs of a role, or its batches */
};

struct node {
    enum node_kind kind;
    uint32_t role, framework; /* numbers; HOLDERS_ALL unless it is a leaf */
    struct node *parent;
    uint32_t children;
    bool dry;         /* of a bidder: it was allowed less than any offer has, and sweeps when that changes (capped.c) */
    uint32_t lively;  /* the leaves here and below that want something, and are not dry */
    uint64_t lineage; /* role_lineage_mask */
    struct ranking wanting;     /* the children below which a leaf wants something, the poorest first */
    struct ranked in_parent;    /* its key is `weighted` */
    struct resources_size lent; /* what its offers and reservations count for */
    uint64_t share;             /* dominant, of SHARE_ONE */
    uint64_t weighted;          /* that over its weight */
    uint32_t weight;            /* only a NODE_ROLE has another than WEIGHT_ONE */
    uint64_t wanting_weight;    /* of the children in `wanting` */
    struct account *account;    /* of its role, or the nearest above; NULL: none */
    struct queue in_stale, in_all;
};

/* A leaf's claim that it waits for something large. */
struct wish {
    const struct resources_need *need; /* NULL: it has none */
    struct resources_size size;
    struct node *leaf;
    uint64_t since_ms;
    uint32_t count, held;              /* tasks, and the machines that are held for them */
    struct queue holds;                /* struct machine.in_holds, the one with the oldest progress first */
    struct queue on_account, on_spare; /* accounts.c */

    struct queue berths; /* struct berth.of_wish, the oldest first */
    uint32_t berthed;    /* tasks that those are for */
    /* reclaim.c */
    struct queue in_wishing;
    uint64_t calm_ms;  /* it evicts nothing before then */
    uint32_t setbacks; /* in a row */
    uint32_t searched; /* machines since it last found victims */
    uint64_t cursor;   /* the last of them */
};

struct berth { /* berths.c */
    struct wish *wish;
    struct machine *machine;
    struct resources_need need; /* of all its tasks */
    uint32_t tasks;
    bool evicts; /* false: a gang waits until tasks end by themselves */
    bool yields; /* to the plan that is being tried */
    struct timer review;
    struct queue on_machine, of_wish, in_all;
};

struct borrower {         /* a task that can be evicted */
    uint64_t task, batch; /* 0: it is a revocable one of a framework */
    uint64_t ends_ms;     /* by its time limit; UINT64_MAX: it has none */
    struct resources_size size;
    uint32_t role;
    int32_t priority;
    bool in_gang;
    bool filler;  /* backfill.c */
    bool chosen;  /* by the plan that is being tried */
    bool covered; /* by its warrant, before anybody was chosen */
    bool leaving; /* its kill is wanted, or will be */
};

/* ---- agents ---- */

#define REFUSAL_ROWS 4 /* of a machine, and as many more as its agent's stock has parts */

struct refusal_row { /* the bidders that have refused one amount of a machine */
    struct resources amount;
    struct bits bidders;
    uint64_t until_ms; /* of the longest */
    bool covers;       /* no more than that is free */
};

struct machine {
    uint32_t number;
    uint64_t registered;      /* of the agent, when its constraints were judged */
    struct resources counted; /* its part of pool.total */
    bool drained;             /* and of pool.drained */
    struct resources_size total;
    struct queue in_stale;

    /* These follow from the rest. They are empty unless it is linked. */
    bool linked, takes;          /* it can start tasks; it is not drained either */
    bool open, open_to_all;      /* `free` with `reserved` is worth an offer; `free` alone is */
    bool devices;                /* `free` is only for frameworks with GPU_RESOURCES */
    struct resources free;       /* neither reserved, nor used, nor kept, nor lent */
    struct resources reserved;   /* what is reserved for any role, and neither used nor lent */
    uint64_t reserved_for;       /* resources_roles_mask of its stock */
    struct resources_size size;  /* of `free` */
    struct resources_size spare; /* the same with `reserved`, and the offers that could be rescinded */
    uint32_t bucket;             /* in the index, by `spare`; 0: none */

    uint32_t owner; /* the role in whose list of owned.c it stands; 0: none */
    struct queue in_owned;

    struct queue loans;     /* struct loan.on_machine */
    struct queue rooms;     /* struct room.on_machine */
    struct queue claimants; /* struct demand.on_machine */
    uint32_t claims;        /* demands that point to it, waiting or not */
    uint32_t reservations;  /* tasks that its loans reserve for */
    uint32_t freed_by;      /* the framework of the last task that has ended here */
    bool freed;             /* a task has ended here since it was last served */
    bool sated_asked;       /* since then */
    bool owed;              /* its last offer got no answer, so the next goes to somebody who answers */
    bool passed_over;       /* for a reason that ends with a task's record, and not with its resources */

    struct refusal_row *rows;
    uint32_t row_count;
    struct queue failures; /* filters.c */

    struct wish *holder;
    bool reserved_only; /* for the moment: it is held, so only its reservations are given out */
    struct queue in_holds;
    struct timer lapse;

    struct borrower *borrowers; /* the last is the first to go */
    uint32_t borrower_count, borrower_room;
    bool listed;            /* they are kept, because it takes tasks */
    bool in_ledger;         /* `free` counts there */
    bool recalled;          /* for the moment: it serves a guarantee, whatever the shares are */
    bool backfilled;        /* the tasks of batches that start now are fillers */
    uint64_t fill_until_ms; /* a filler must end by then; 0: it takes none */
    bool progressed;        /* as `freed`, for a task that is no filler */
    uint64_t freed_ms;      /* when a task that is no filler has last ended */
    struct queue berths;    /* struct berth.on_machine, the oldest first */
    uint32_t berthed;       /* tasks that those are for */

    uint32_t busy_milli, memory_milli; /* measured, of 1,000; the first is smoothed */
    uint32_t young;                    /* copies that the measurement hardly knows yet */
    uint64_t young_ms;
};

struct room {
    uint64_t number, service;
    uint32_t role;
    struct account *account;
    struct machine *machine;
    struct resources_need need;
    struct queue on_machine;
};

/* ---- frameworks ---- */

struct subscriber {
    uint32_t number;
    uint64_t subscribed;            /* as in its record */
    bool ready;                     /* its stream takes offers */
    bool answers;                   /* it has answered an offer, and has let none run out since */
    bool silent;                    /* it has let one run out, and has not answered since */
    bool devices;                   /* GPU_RESOURCES */
    bool borrows;                   /* REVOCABLE_RESOURCES */
    bool regions;                   /* REGION_AWARE */
    uint64_t answered, answered_ms; /* the number of the offer that it answered last, and when */
    uint32_t role_count;
    struct bidder *roles[STATE_ROLES_MAX];
};

struct bidder {
    struct node node;
    struct subscriber *subscriber;
    uint32_t id;    /* small and dense: its bit in the rows of machines */
    uint32_t index; /* in the framework's roles */
    enum mood mood;
    bool suppressed, sated;
    bool uncut;               /* it has declined a cut offer, so the next is whole */
    struct queue in_line;     /* pool.sated or pool.silent */
    struct queue loans;       /* struct loan.of_bidder */
    struct queue batches;     /* filters.c */
    struct resources largest; /* of each scalar, the most that one of its tasks took */
    struct resources_size last_task;
    uint64_t launched_ms, asked_ms;
    struct resources_need least, requested;
    struct wish wish;

    struct mark declined; /* the little that was last left for a firm offer, if it did not want that */

    /* reclaim.c */
    bool recalled;    /* tasks were evicted for an offer, and it has not answered yet */
    uint32_t used_up; /* such answers in a row that launched something */
    uint32_t spurned; /* and that did not */

    /* capped.c */
    struct mark hindered, refused; /* its allowance when it went without an agent, and when it refused a capped offer */
    struct bits refused_capped;    /* the agents of those refusals */
    struct queue in_sweepers;
    uint32_t swept, sweep_last; /* agents: the last that it has seen, and where the sweep ends */
    bool sweep_wrapped;
};

struct loan {
    struct offer offer;
    struct machine *machine;
    struct node *leaf;             /* NULL: that is gone */
    struct resources_size counted; /* in leaf->lent */
    uint64_t service;              /* of a reservation; 0: it is an offer */
    uint32_t role;
    struct account *account;
    uint32_t capped; /* lines of the ledger, as bits, to which it was cut */
    uint32_t tasks;  /* of a reservation */
    bool recalled;   /* tasks were evicted for it */
    bool cut;
    struct ranked by_number;
    struct queue on_machine, of_bidder;
};

/* ---- services ---- */

#define SHORTCUTS 8

struct shortcut { /* no demand before this key fits into this size */
    struct resources_size size;
    uint64_t key;
};

struct services_leaf {
    struct node node;
    uint32_t uses;        /* shapes and reservations */
    struct queue shapes;  /* struct shape.in_turn: those with a demand that waits, the next one first */
    struct queue seekers; /* struct demand.in_seekers */
    struct queue in_seeking;

    bool of_batches;                 /* precedence.c has the rest */
    struct ranking waiting, seeking; /* struct demand.in_waiting and in_seeking; no gangs */
    struct shortcut shortcuts[SHORTCUTS];
    uint32_t shortcut_next;
};

struct shape {
    struct services_leaf *leaf;
    uint64_t hash, constraints;
    struct resources_need need;
    struct resources_size size;
    struct bits met, unmet; /* agents, by the constraints */
    uint32_t uses, weight;
    struct queue demands; /* struct demand.in_turn: those that wait, the next one first */
    struct queue in_turn, in_constrained;
};

struct demand {
    struct pool *pool;
    struct shape *shape;
    const struct demand_owner *owner;
    void *ctx;
    struct machine *claim;
    uint64_t room;
    bool packed, pinned;
    enum asking asking;
    struct wish wish;    /* has the count */
    struct bits seen;    /* agents that the sweep over the index has passed */
    bool seen_unfit;     /* none of them takes a copy */
    bool beyond_quota;   /* during a search: only reservations can take the copy */
    bool outbid;         /* but one would, if a poorer framework had no offer of it */
    bool crowded;        /* the last search found no machine without a copy of the service */
    struct timer awaits; /* the end of an offer */
    uint64_t awaited_ms; /* since when */
    struct queue in_turn, in_seekers, on_machine;
    uint64_t service;

    struct batch_demand batch;
    uint64_t key; /* precedence.c */
    struct ranked in_waiting, in_seeking;
    struct queue in_surveys, in_contenders; /* gangs.c */
    bool rich; /* its leaf had more than its fair share when its turn began, so it waits only for tasks of its own */
};

struct seat { /* for one member of a gang */
    uint32_t agent;
    uint64_t cost;
};

struct gangs {
    struct queue surveys;          /* struct demand.in_surveys; the first is being surveyed */
    struct queue contenders;       /* struct demand.in_contenders: they wait for the turn to collect */
    struct demand *collector;      /* the one that may have berths */
    uint64_t least_lack, lapse_ms; /* of the collector */
    /* the survey */
    struct demand *surveyed;
    uint64_t cursor, last, rover; /* agents: the last that it has seen, where it ends, and where the next begins */
    uint64_t weighed;
    bool wrapped;
    uint32_t seat_count;
    struct seat seats[BATCH_GANG_MAX]; /* the cheapest first */
};

/* ---- all of it ---- */

#define BUCKETS 481 /* machines.c */

struct pool {
    struct pool_view view;
    uint64_t now_ms;
    int64_t work;    /* left in this part of the piece */
    int64_t judging; /* left for constraints in the whole piece */
    struct ranking timers;

    struct node root;
    struct slab_table roles;       /* struct role_nodes *, by number */
    struct slab_table subscribers; /* struct subscriber *, by number */
    struct slab_table services;    /* struct services_leaf *, by number of the inner framework */
    struct queue nodes, stale_nodes;
    struct resources total;   /* of the active agents */
    struct resources drained; /* of those that are drained */
    struct resources divisor; /* of all shares: the total when it last moved by 1 % */
    struct resources_size divisor_size;
    bool total_changed;

    struct slab_table machines; /* struct machine, by number */
    struct slab_table rooms;    /* struct room, by number */
    struct queue stale_machines;
    bool loading; /* the agents behind `loaded` have no machine yet */
    uint32_t loaded;
    struct bits linked, open;
    ledger_sum open_milli[AXES];                   /* `size` of the machines that are open to all */
    struct bits buckets[BUCKETS], filled, indexed; /* agents; numbers of buckets; the agents of all buckets */

    /* Agents that have to be served. */
    struct bits changed; /* have more free */
    struct bits woken;   /* for a hungry framework */
    struct bits idle;    /* for a sated or silent one */
    uint64_t changed_at, woken_at, idle_at, audited, rover;
    struct slab_table owned; /* struct queue of struct machine.in_owned, by role */

    struct queue sated, silent; /* struct bidder.in_line, the next one first */
    uint64_t moods[MOOD_BEHIND + 1];
    int64_t tokens; /* offers that the sated may still get */
    struct bits spare_ids;
    uint32_t last_id;

    struct ranking loans;
    struct map loans_by_number; /* the same, for answers: a search of the ranking misses the caches at each level */
    struct queue void_loans;    /* struct loan.of_bidder: their framework is gone */
    uint64_t next_offer;
    uint64_t look_ms, look_next; /* unanswered.c */
    bool input_waits;            /* likewise */

    struct ledger ledger;
    uint64_t quota_changes; /* of the state, when the ledger was made */
    bool accounts_forgotten;
    struct queue spare_watchers;           /* struct wish.on_spare */
    struct mark spare_seen;                /* by those */
    struct queue released, decliners;      /* struct wish.on_account; the second have just declined a capped offer */
    struct queue sweepers, sated_sweepers; /* struct bidder.in_sweepers */

    struct map shapes;
    struct queue constrained;  /* struct shape.in_constrained */
    struct queue seeking;      /* struct services_leaf.in_seeking */
    struct machine *last_held; /* of the youngest hold; NULL: that has ended */
    uint64_t last_held_ms;
    uint64_t wishes; /* whose count is not 0 */
    uint64_t waiting, held, repairs;
    bool auditing;

    struct slab_table borrowings; /* borrowers.c, by role */
    struct bits borrowed;         /* agents with borrowers */
    struct bits contested;        /* those, and the agents that are held or have berths */
    struct bits vacated;          /* of those, where more may be leaving than is promised */
    struct bits victims;          /* tasks, for pool_victim_take */
    struct queue berths;          /* struct berth.in_all */
    uint64_t berth_count, batch_demands;
    struct queue wishing, wished; /* struct wish.in_wishing: for the next pass of reclaim.c, and left of this one */
    uint64_t pass_ms;
    struct slab_table standings; /* excess.c, by role */
    uint64_t standings_ms;
    struct gangs gangs;
};

static inline struct bidder *bidder_of(const struct node *leaf) {
    return leaf->kind == NODE_BIDDER ? QUEUE_ENTRY(leaf, struct bidder, node) : NULL;
}

static inline struct services_leaf *services_of(const struct node *leaf) {
    return leaf->kind == NODE_SERVICES ? QUEUE_ENTRY(leaf, struct services_leaf, node) : NULL;
}

static inline bool leaf_is_batches(const struct node *leaf) {
    return leaf->kind == NODE_SERVICES && services_of(leaf)->of_batches;
}

static inline bool leaf_is_services(const struct node *leaf) {
    return leaf->kind == NODE_SERVICES && !services_of(leaf)->of_batches;
}

static inline struct demand *demand_of(const struct wish *wish) {
    return wish->leaf->kind == NODE_SERVICES ? QUEUE_ENTRY(wish, struct demand, wish) : NULL;
}

static inline bool demands_wait(const struct pool *pool) {
    return pool->waiting > 0 || pool->batch_demands > 0;
}

/* Whether a limit or a guarantee could keep anything from the leaf. */
static inline bool leaf_is_bound(const struct pool *pool, const struct node *leaf) {
    return leaf->account || pool->ledger.guarantees;
}

/* marks.c */
void *pool_alloc(size_t size); /* zeroed; never NULL */
struct machine *machine_get(const struct pool *pool, uint64_t agent);
struct machine *machine_make(struct pool *pool, uint32_t agent);
const struct agent *machine_agent(const struct pool *pool, const struct machine *m);
const char *leaf_role(const struct pool *pool, const struct node *leaf);
/* Returns how many more tasks the agent can hold, without regard to berths. */
int64_t machine_places(const struct pool *pool, const struct machine *m);
void machine_touch(struct pool *pool, struct machine *m);
/* The same, and it has to be served. */
void machine_wake(struct pool *pool, struct machine *m);
/* Has these agents served for the bidder, if it takes offers. */
void bidder_wake(struct pool *pool, const struct bidder *bidder, const struct bits *agents);
void timer_set(struct pool *pool, struct timer *timer, uint64_t due_ms, void (*fire)(struct pool *, struct timer *));
void timer_stop(struct pool *pool, struct timer *timer);

/* tree.c */
void tree_init(struct pool *pool);
void leaf_join(struct pool *pool, struct node *leaf, enum node_kind kind, uint32_t framework, uint32_t role);
void leaf_leave(struct pool *pool, struct node *leaf);
void leaf_want(struct node *leaf, bool wants);
void leaf_lend(struct pool *pool, struct node *leaf, const struct resources_size *size, int sign);
/* What is used has changed. The leaf may be NULL. */
void tree_touch(struct pool *pool, uint32_t role, struct node *leaf);
void tree_touch_all(struct pool *pool);
void tree_settle(struct pool *pool);
/* Renews the divisor if the total has moved away from it. */
void tree_follow_total(struct pool *pool);
uint64_t share_of(uint64_t part, int64_t whole);
/* Returns the share that the role's own limit allows. `account` is its own, or the nearest above. */
uint64_t role_limit_share(const struct pool *pool, const struct account *account, uint32_t role);
uint64_t node_share(const struct pool *pool, const struct node *node);
uint32_t node_weight(const struct pool *pool, const struct node *node);
/* Walks the leaves that want something, in the fair order. NULL begins, and NULL is the end. */
struct node *tree_next(const struct pool *pool, const struct node *leaf);
/* The first leaf in that order that is not dry, or NULL. */
struct node *tree_first_lively(const struct pool *pool);
/* The same, but it enters only the branches that pass the sieve. */
struct sieve;
struct node *tree_next_sifted(const struct pool *pool, const struct node *leaf, const struct sieve *sieve);
void leaf_dry(struct node *leaf, bool dry);
/* Whether a has the smaller share where the ways to the two part. */
bool leaf_poorer(const struct node *a, const struct node *b);
/* The share that the leaf would have if all that want something had parts by their weights at each level. */
uint64_t leaf_fair_share(const struct pool *pool, const struct node *leaf);
/* What it would get on top, if all who want something divided `free_share` by their weights, within their limits. */
uint64_t leaf_part_of_free(const struct pool *pool, const struct node *leaf, uint64_t free_share);
/* A copy takes what is on offer only from frameworks that are richer than its leaf, or that want nothing. */
bool loan_outbids(const struct loan *loan, const struct demand *demand);

/* machines.c */
/* Brings it up to date if it was touched. A machine without an agent goes only with machines_settle. */
void machine_refresh(struct pool *pool, struct machine *m);
void machines_settle(struct pool *pool);
void machines_forget(struct pool *pool);
/* Computes what could be taken of the machine, by this demand if it is not NULL, and else by anybody, reservations
 * included. `ret` is initialised. */
void machine_available(const struct pool *pool, const struct machine *m, const struct demand *demand, bool with_offers,
                       struct resources *ret);
struct outlook { /* which promises count */
    const struct demand *demand;
    bool with_offers;
    enum { BERTHS_ALL, BERTHS_NONE, BERTHS_EVICTING, BERTHS_UNYIELDING, BERTHS_BEFORE, BERTHS_BESIDE } berths;
    const struct berth *berth; /* for the last two */
};
/* Takes loans, rooms and berths out of `ret`, which has what is free by the state. */
void promises_subtract(const struct pool *pool, const struct machine *m, const struct outlook *outlook,
                       struct resources *ret);
/* Whether the berth's tasks could start now. `ret`, which is initialised, gets what they may take from. */
bool berth_is_ready(struct pool *pool, const struct berth *berth, struct resources *ret);
uint32_t bucket_of(const struct resources_size *size);
/* Whether a machine of that bucket may have as much as one of the bucket `least`. */
bool bucket_reaches(uint32_t bucket, uint32_t least);

/* reserved.c */
/* Returns what the leaf may have of the machine: what serves it of `free_now`, and of m->reserved. That is `free_now`
 * itself where no reservation has a part in it. Else it is `room`, which is initialised, and which the caller frees. */
const struct resources *leaf_view(const struct pool *pool, const struct node *leaf, const struct machine *m,
                                  const struct resources *free_now, struct resources *room);
/* Adds the leaf's shared volumes that tasks or other offers have. They go with an offer, but are no reason for one. */
void shared_volumes_add(const struct pool *pool, const struct node *leaf, const struct machine *m,
                        struct resources *offer);
/* Whether anything is reserved for its role, or for one above or beside it. */
bool leaf_has_reservations(const struct pool *pool, const struct node *leaf);
/* Gives `r` the reserved parts of `like` in the place of its own. */
void reserved_replace(struct resources *r, const struct resources *like);
/* Whether a copy fits into what leaf_view makes of `free_now`, whose size is `size`. */
bool shape_fits(const struct pool *pool, const struct shape *shape, const struct machine *m,
                const struct resources *free_now, const struct resources_size *size);

/* owned.c */
void owned_follow(struct pool *pool, struct machine *m);
void owned_leave(struct pool *pool, struct machine *m);
/* Takes a machine out of pool.woken on which the next framework in the order has a reservation; 0: none. */
uint32_t owned_take(struct pool *pool);

/* sieve.c */
#define SIEVE_OWNERS 8
struct sieve { /* who need be asked about one machine, for as long as nothing is lent */
    enum { SIEVE_ALL, SIEVE_OWNERS_AND_WET, SIEVE_OWNERS_ONLY } passes;
    uint32_t line;                    /* of the ledger, in which nothing is spare */
    const char *owners[SIEVE_OWNERS]; /* roles that have free reservations on it */
    uint64_t lineages[SIEVE_OWNERS];  /* role_lineage_mask of each */
    uint32_t owner_count;
};
struct sieve sieve_of(const struct pool *pool, const struct machine *m);
/* False: no leaf at or below the node would take anything, and to ask them would change nothing. */
bool sieve_passes(const struct pool *pool, const struct sieve *sieve, const struct node *node);

/* serve.c */
enum line { LINE_CHANGED, LINE_WOKEN, LINE_IDLE };
/* Gives out what is free. False: it has to go on in the next piece. */
bool machine_serve(struct pool *pool, struct machine *m, enum line line);
/* Whether somebody else could use the offer, with what is free on its agent. */
enum answer loan_wanted_elsewhere(struct pool *pool, const struct loan *loan, bool by_answering);

/* book.c */
struct loan *loan_of(const struct offer *offer);
void book_lend(struct pool *pool, struct bidder *bidder, struct machine *m, const struct resources *resources,
               bool cut);
void loan_end(struct pool *pool, struct loan *loan);
void loan_rescind(struct pool *pool, struct loan *loan, bool unanswered);
void book_rescind_machine(struct pool *pool, struct machine *m);
/* The bidder goes. Its offers end soon, and those that an ACCEPT uses when that is applied. */
void book_leave(struct pool *pool, struct bidder *bidder, bool tell);
void book_sweep(struct pool *pool);

/* bidders.c */
struct subscriber *subscriber_get(const struct pool *pool, uint32_t framework);
struct bidder *bidder_in_role(const struct pool *pool, uint32_t framework, uint32_t role_number);
void subscriber_follow(struct pool *pool, uint32_t framework);
void subscriber_lapsed(struct pool *pool, struct subscriber *s);
void bidder_launched(struct pool *pool, struct bidder *bidder, const struct task *task);
void bidder_declined(struct pool *pool, struct bidder *bidder, const struct loan *loan);
void bidder_asked(struct pool *pool, struct bidder *bidder, const struct resources *offered);
/* ASKING_BORROW if its next offer would be revocable, and else ASKING_NEW. */
enum asking bidder_asking(const struct pool *pool, const struct bidder *bidder);
/* `free_now` is m->free, or what it would be without an offer. */
enum answer bidder_takes(struct pool *pool, struct bidder *bidder, struct machine *m, const struct resources *free_now);
/* Whether its role may take too little for any offer. It then watches for more. */
bool bidder_is_dry(struct pool *pool, struct bidder *bidder);

/* filters.c */
void filter_refuse(struct pool *pool, struct bidder *bidder, struct machine *m, const struct resources *refused,
                   uint64_t refuse_ms);
/* The same for an offer that was cut to a quota; `refused` is the offer, or what an ACCEPT has left of it. */
void filter_refuse_capped(struct pool *pool, const struct loan *loan, const struct resources *refused,
                          uint64_t refuse_ms);
void filters_lift(struct pool *pool, struct bidder *bidder); /* ends those */
void filter_outcome(struct pool *pool, const struct loan *loan, bool launched);
bool filter_holds(const struct pool *pool, const struct bidder *bidder, const struct machine *m,
                  const struct resources *free_now);
void filters_revive(struct pool *pool, struct bidder *bidder);
uint64_t filters_count(const struct bidder *bidder);
void filters_refresh(const struct pool *pool, struct machine *m);
void filters_forget(struct pool *pool, struct machine *m);

/* cut.c: computes the part of what is free that is offered while a rival waits. False: all of it. */
bool offer_cut(const struct pool *pool, const struct bidder *bidder, const struct machine *m, struct resources *ret);

/* accounts.c */
/* What the role consumes may have changed. */
void accounts_follow(struct pool *pool, uint32_t role);
void loan_charge(struct pool *pool, const struct loan *loan, int sign);
void room_charge(struct pool *pool, const struct room *room, int sign);
void berth_charge(struct ledger *ledger, struct account *account, const struct berth *berth, int sign);
void account_eased(struct pool *pool, struct account *account); /* releases those who watch it */
/* Makes the ledger as it would be if the loan had ended, or takes that back. */
void loan_suppose(struct pool *pool, const struct loan *loan, bool ended);
bool accounts_are_stale(const struct pool *pool);
/* Ends all accounts. No node, loan or room may use its own before accounts_renew. */
void accounts_forget(struct pool *pool);
void accounts_derive(const struct pool *pool, struct ledger *ret);
void accounts_renew(struct pool *pool);
/* Cuts resources to the allowance, and returns the lines that it has cut. */
uint32_t allowance_cap(const struct pool *pool, const struct allowance *allowance, struct resources *resources);
/* Whether one task of the wish may start. If not, a wish that waits then watches for more. */
bool wish_is_allowed(struct pool *pool, struct wish *wish, enum asking asking);
bool loan_is_allowed(struct pool *pool, const struct loan *loan);
void wish_watch(struct pool *pool, struct wish *wish, const struct allowance *allowance, uint32_t lines);
void wish_unwatch(struct wish *wish);
bool spare_has_grown(const struct pool *pool);
void spare_release(struct pool *pool);

/* capped.c */
/* Whether a quota may allow more than before, so that node.dry can be out of date. */
bool capped_eased(const struct pool *pool);
bool capped_due(const struct pool *pool);
/* The first comes before the agents that have changed are served, so that a bidder that has declined one sees another.
 * The second comes after that, so that what is freed goes to the poorest, and wakes nobody else. */
void capped_begin(struct pool *pool);
void capped_release(struct pool *pool);

/* unanswered.c */
bool unanswered_due(const struct pool *pool);
void unanswered_take_back(struct pool *pool);

/* shapes.c */
struct services_leaf *services_get(const struct pool *pool, uint32_t framework);
void services_release(struct pool *pool, struct services_leaf *leaf);
void shapes_forget_agent(struct pool *pool, uint32_t agent);
struct shape *shape_use(struct pool *pool, const struct demand_terms *terms);
void shape_release(struct pool *pool, struct shape *shape);
/* Whether the machine would take a copy if it had the resources. */
enum answer demand_admitted(struct pool *pool, const struct demand *demand, struct machine *m, uint64_t *ret_rank);
/* The same, if it also had a place. */
enum answer demand_suited(struct pool *pool, const struct demand *demand, struct machine *m, uint64_t *ret_rank);

/* demands.c */
/* Places one copy, on the best machine. `seed` is one that takes it, or NULL. With `at_once` it does not wait for a
 * better one that is on offer. NO: the demand waits. */
enum answer demand_place(struct pool *pool, struct demand *demand, struct machine *seed, bool at_once);
/* Gives one copy its part of `free_now`. */
enum answer demand_grant(struct pool *pool, struct demand *demand, struct machine *m, const struct resources *free_now);
/* Ends the gang's turn to collect, or its wait for that. */
void gang_withdraw(struct pool *pool, struct demand *gang);
void demands_seek(struct pool *pool);

/* packing.c */
struct choice {
    struct machine *machine; /* NULL: none fits */
    bool offered;            /* the copy fits only when its offers end */
};
/* False: it has to go on in the next piece. */
bool packing_choose(struct pool *pool, struct demand *demand, struct machine *seed, bool at_once, struct choice *ret);
/* Whether a copy fits without an offer being rescinded. */
bool demand_fits(const struct pool *pool, const struct demand *demand, const struct machine *m);
/* Whether a copy that its quota has no room for finds so much reserved on the machine that the rest is allowed. */
bool demand_lives_on_reserved(struct pool *pool, const struct demand *demand, const struct machine *m,
                              bool with_offers);

/* holds.c */
void wish_init(struct wish *wish, struct node *leaf);
/* Sets how many tasks wait, and releases the holds beyond that. */
void wish_count(struct pool *pool, struct wish *wish, uint32_t count);
/* Whether the wish, which does not fit, would hold the machine. */
bool hold_is_due(const struct pool *pool, const struct wish *wish, const struct machine *m);
bool hold_take(struct pool *pool, struct wish *wish, struct machine *m);
void hold_progress(struct pool *pool, struct machine *m);
void hold_release(struct pool *pool, struct machine *m);
/* Returns how long a hold of the wish may go without progress. */
uint64_t hold_patience_ms(const struct pool *pool, const struct wish *wish);

/* precedence.c */
void precedence_set(struct demand *demand, bool waits);
/* Walks the waiting demands whose size is within `size`, in their order. NULL begins, and NULL is the end. */
struct demand *precedence_next(struct pool *pool, struct services_leaf *leaf, const struct demand *after,
                               const struct resources_size *size);
/* Returns the first that the machine could take if it were empty, as far as its constraints were judged; or NULL. */
struct demand *precedence_first(struct pool *pool, struct services_leaf *leaf, const struct machine *m);

/* borrowers.c */
void borrowers_init(struct pool *pool);
bool task_is_evictable(const struct state *state, const struct task *task);
/* Lists the machine's borrowers if it takes tasks, and else forgets them. */
void borrowers_list(struct pool *pool, struct machine *m);
void borrowers_follow(struct pool *pool, struct machine *m, const struct task *task);
void borrowers_forget(struct pool *pool);
void borrowers_charge(const struct pool *pool, struct ledger *ledger, int sign);
void borrower_evict(struct pool *pool, struct borrower *borrower);
/* Whether a task of a batch of the role has a lower priority, and is not leaving. */
bool borrowers_below(const struct pool *pool, uint32_t role, int32_t priority);
bool borrowers_leaving(const struct pool *pool, uint32_t role);
/* Walks the roles with borrowers, and returns what those hold that are leaving. 0 begins, and NULL is the end. */
const struct resources *borrowers_leaving_after(const struct pool *pool, uint32_t *role);
/* Makes the ledger as it would be if all borrowers of the role were leaving, or takes that back. */
void borrowers_suppose(struct pool *pool, uint32_t role, bool leaving);
bool borrower_goes_before(const struct borrower *a, const struct borrower *b);
const char *borrowers_fault(const struct pool *pool);

/* berths.c */
struct berth *berth_make(struct pool *pool, struct wish *wish, struct machine *m, const struct resources_need *each,
                         uint32_t tasks);
void berth_release(struct pool *pool, struct berth *berth);
/* Releases the youngest, until they are for so many tasks at most. */
void berths_trim(struct pool *pool, struct wish *wish, uint32_t tasks);
/* Makes the ledger as it would be without the berths of the wish, or takes that back. */
void berths_suppose(struct pool *pool, const struct wish *wish, bool ended);
void berths_subtract(const struct pool *pool, const struct machine *m, const struct outlook *outlook,
                     struct resources *from);

/* victims.c */
struct warrant { /* whom a wish may evict */
    const struct wish *wish;
    const struct account *title; /* by this guarantee: those that have borrowed; NULL: it has none */
    bool outranks;               /* the batches of its role that have a lower priority */
    bool serves;                 /* the borrowers of its role, and of roles above their fair share */
    bool fillers;
};
/* `amounts` is what it wants to start. */
struct warrant warrant_of(struct pool *pool, const struct wish *wish, const struct resources *amounts);
/* Whether the borrowers of the role give way to a leaf of services. standings_renew comes first. */
bool role_gives_way(struct pool *pool, uint32_t role, const struct node *services);
/* Whether the wish may take what the machine has collected for a holder. It also sets berth.yields there. */
bool warrant_enters(struct pool *pool, const struct warrant *warrant, struct machine *m);
struct plan {
    const struct warrant *warrant;
    struct outlook outlook;
    const struct resources_need *need;
    uint32_t tasks;
    bool limited;              /* the role's limits must have room for the need too */
    const struct task *ending; /* one on the machine that would end first, or NULL */
    /* results */
    uint32_t victims;
    uint64_t harm;   /* of the victim that is the last to go by rights; 0: there is none */
    uint64_t oldest; /* number of a victim */
};
/* Chooses victims so that the need fits when they have gone, and none of them could stay. If it returns true,
 * victims_settle must follow. */
bool victims_choose(struct pool *pool, struct machine *m, struct plan *plan);
void victims_settle(struct pool *pool, struct machine *m, bool evict);
/* Computes what the wish could take when those have gone that are leaving or chosen, and with `all` each one that the
 * warrant covers. Returns how many tasks those are. `ret` is initialised. */
uint32_t victims_room(struct pool *pool, const struct machine *m, const struct plan *plan, bool all,
                      struct resources *ret);

/* limits.c */
/* Returns the lines, as bits, in which the limits would lack room for a task that takes so much, even after the end of
 * those that are leaving. */
uint32_t limits_lack(struct pool *pool, const struct wish *wish, const struct resources *taken);
/* Whether they lack room for one task of the wish, and would have it without the borrowers of its role. */
bool limits_need_victims(struct pool *pool, const struct wish *wish);
/* Evicts such borrowers, on any machines, until there will be room. */
void limits_relieve(struct pool *pool, struct wish *wish);

/* reclaim.c */
bool reclaim_due(const struct pool *pool);
void reclaim_run(struct pool *pool);
/* Gives a berth of the machine to its wish, if one is ready. */
enum answer reclaim_serve(struct pool *pool, struct machine *m);

/* gangs.c */
void gangs_run(struct pool *pool);
/* Starts the gang if all its berths are ready. */
bool gang_start(struct pool *pool, struct demand *gang);

/* backfill.c */
/* Returns when time limits will have made room for `size`, or UINT64_MAX. */
uint64_t backfill_due_ms(struct pool *pool, const struct machine *m, const struct resources_size *size);
/* Lets fillers onto a machine that the wish will not need before then. */
void backfill_open(struct pool *pool, struct machine *m, const struct wish *wish, uint64_t due_ms);
/* Opens a held machine, or evicts its fillers. */
void backfill_review(struct pool *pool, struct machine *m);
enum answer backfill_serve(struct pool *pool, struct machine *m);

#endif
