/* SPDX-License-Identifier: Apache-2.0
 * Five in twelve seeds of mode d, one of them with quotas: frameworks have roles, and they and an operator reserve,
 * release and change persistent volumes. stock.c has what they do, and stock_judge.c the invariants. The agents have no
 * directories for these volumes and admit every launch, so it is the masters that are judged. */
#ifndef CONCLAVE_TESTS_CLUSTER_STOCK_H
#define CONCLAVE_TESTS_CLUSTER_STOCK_H

#include "mesos/v1/mesos.pb-c.h"
#include "scheduler/state/command.h"
#include "scheduler/state/stock.h"
#include "world.h"

#define DEEDS_MAX       2048u
#define DEEDS_A_CALL    2u
#define LEDGER_ROWS_MAX 512u

struct deed { /* an operation of a framework; its id is its place */
    unsigned framework, generation;
    char id[16], agent_id[128];
    struct resources from, to;
    bool applied, told, excused; /* excused: its framework was removed */
    uint8_t uuid[16];
    uint64_t owed_us;     /* when to acknowledge it; 0: not before it is told again */
    uint64_t answered_us; /* when that was answered; 0: not yet */
};

struct ledger_row {
    uint32_t agent;
    char what[96];
    int64_t milli;
};

struct stock {
    struct deed deeds[DEEDS_MAX];
    unsigned deed_count;
    /* stock_judge.c */
    struct position judged;
    struct command_batch *batch;
    uint64_t operation; /* the number of the last record that was seen */
    struct ledger_row ledger[LEDGER_ROWS_MAX];
    unsigned row_count;
};

/* ---- stock.c. Without a stock in the world, each does nothing. ---- */

void stock_new(struct cluster *c);
char *stock_role(const struct world *w, unsigned framework); /* NULL: it has none */
/* Draws operations on an offer, and returns how many. */
size_t stock_operations(struct world *w, const struct deed *like, const struct resources *offered, struct arena *arena,
                        Mesos__V1__Offer__Operation *ret[DEEDS_A_CALL]);
/* May put a part of the offer in the place of what a task takes. */
void stock_task(struct world *w, unsigned framework, const struct resources *offered, struct resources *taken);
/* Returns an operation that the framework should acknowledge now, or NULL. */
struct deed *stock_owed(struct world *w, unsigned framework);
void stock_excuse(struct world *w, unsigned framework);
void stock_round(struct cluster *c);
/* When no task runs any more, the operator destroys and releases all. */
void stock_end(struct cluster *c);

/* ---- stock_judge.c ---- */

void stock_judge_offer(struct world *w, unsigned framework, const struct resources *offered);
void stock_judge_status(struct world *w, const Mesos__V1__OperationStatus *status, uint64_t sent_us);
/* The master has just applied this command. */
void stock_judge(struct host *h, struct position at, const uint8_t *command, size_t len);
void stock_judge_end(struct cluster *c);

#endif
