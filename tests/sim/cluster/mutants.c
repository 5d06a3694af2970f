/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs of offers, of the agents' links and of agents: for the simulator, which has both sides. The linker puts
 * these functions in front of the real ones, as it does with those of tests/mutants. JOURNAL_UNSYNCED is in work.c. */
#include <stdlib.h>
#include <string.h>

#include "../../mutants/mutant.h"
#include "base/check.h"
#include "scheduler/agents/private.h"
#include "scheduler/offers/offers.h"
#include "world.h"

/* ---- OFFER_FREED, OFFER_KEPT: what an ACCEPT holds ---- */

void __real_offers_accept(struct offers *o, struct offer *offer);
void __wrap_offers_accept(struct offers *o, struct offer *offer);
void __real_offers_settle(struct offers *o, uint64_t number, bool launched);
void __wrap_offers_settle(struct offers *o, uint64_t number, bool launched);

void __wrap_offers_accept(struct offers *o, struct offer *offer) {
    if (MUTANT(OFFER_FREED))
        offers_return(o, offer, 0);
    else
        __real_offers_accept(o, offer);
}

void __wrap_offers_settle(struct offers *o, uint64_t number, bool launched) {
    if (launched || !MUTANT(OFFER_KEPT)) __real_offers_settle(o, number, launched);
}

/* ---- LIST_CUT: what an agent has ---- */

void __real_agents_merge(struct agents *a, struct agent_link *l, Conclave__Link__TaskKey *const *keys, size_t n);
void __wrap_agents_merge(struct agents *a, struct agent_link *l, Conclave__Link__TaskKey *const *keys, size_t n);

void __wrap_agents_merge(struct agents *a, struct agent_link *l, Conclave__Link__TaskKey *const *keys, size_t n) {
    __real_agents_merge(a, l, keys, MUTANT(LIST_CUT) ? n / 2 : n);
}

/* ---- UPDATE_DROPPED: what an agent keeps until it is acknowledged ---- */

int __real_report_send(struct master_link *masters, const struct instance *task, const struct update *update);
int __wrap_report_send(struct master_link *masters, const struct instance *task, const struct update *update);

struct dropped {
    struct engine *engine;
    struct launch_key key;
    uint8_t uuid[16];
};

static void drop(void *ctx) {
    struct dropped *d = ctx;
    engine_ack(d->engine, &d->key, d->uuid);
    launch_key_done(&d->key);
    free(d);
}

int __wrap_report_send(struct master_link *masters, const struct instance *task, const struct update *update) {
    int rc = __real_report_send(masters, task, update);
    if (rc != 0 || !MUTANT(UPDATE_DROPPED)) return rc;
    struct dropped *d = malloc(sizeof *d);
    CHECK(d != NULL && launch_key_copy(&d->key, &task->key) == 0);
    d->engine = world_machine(shim_host)->process->engine;
    memcpy(d->uuid, update->uuid, sizeof d->uuid);
    world_soon(shim_host, 1, drop, d); /* the engine still has it in its hands */
    return 0;
}
