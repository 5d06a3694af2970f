/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs of leases and locks, and the moments that the scenes of exclusive_scenes.c wait for. The linker puts
 * these functions in front of the real ones (mutants.c). LEASE_WITH_GRACE is in tasks.c. */
#include <stdlib.h>
#include <string.h>

#include "../../mutants/mutant.h"
#include "base/check.h"
#include "base/lease.h"
#include "exclusive.h"
#include "scheduler/agents/private.h"
#include "scheduler/apply/apply.h"
#include "scheduler/state/services/service_change.h"

#define WRAPPED(name) __typeof__(name) __real_##name, __wrap_##name
WRAPPED(lease_until_ms);
WRAPPED(lease_wait_ms);
WRAPPED(lease_book_grant);
WRAPPED(lease_book_ends);
WRAPPED(agents_leases_take);
WRAPPED(replica_read);
WRAPPED(slot_locked);
WRAPPED(apply_agent_forget);
WRAPPED(service_drop);
WRAPPED(locks_begin_incarnation);

/* ---- the arithmetic ---- */

uint64_t __wrap_lease_until_ms(uint64_t asked_ms, uint64_t now_ms, uint64_t lease_ms) {
    return __real_lease_until_ms(MUTANT(LEASE_FROM_ANSWER) ? now_ms : asked_ms, now_ms, lease_ms);
}

uint64_t __wrap_lease_wait_ms(uint64_t lease_ms) {
    return MUTANT(LEASE_SAME_RATES) ? lease_ms + LEASE_KILL_MS : __real_lease_wait_ms(lease_ms);
}

/* ---- the leader ---- */

static bool taking; /* a request for leases */

static struct withheld { /* the last request */
    struct host *h;
    unsigned life;
    struct agents *agents;
    uint32_t agent;
    uint8_t payload[1024];
    size_t len;
} withheld;

void __wrap_agents_leases_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len) {
    if (shim_host->c->world->exclusive->withholds) {
        CHECK(len <= sizeof withheld.payload);
        withheld =
            (struct withheld){.h = shim_host, .life = shim_host->life, .agents = a, .agent = l->agent, .len = len};
        memcpy(withheld.payload, payload, len);
        return;
    }
    taking = true;
    __real_agents_leases_take(a, l, payload, len);
    taking = false;
}

static void withheld_deliver(struct exclusive *all) {
    bool here = withheld.h == shim_host && withheld.life == shim_host->life;
    struct agent_link *l = here ? agents_link_of(withheld.agents, withheld.agent) : NULL;
    all->withholds = false;
    if (l != NULL) __wrap_agents_leases_take(withheld.agents, l, withheld.payload, withheld.len);
}

struct unasked {
    void (*cb)(void *ctx, int status);
    void *ctx;
};

static void unasked_answer(void *ctx) {
    const struct unasked read = *(struct unasked *)ctx;
    free(ctx);
    read.cb(read.ctx, 0);
}

void __wrap_replica_read(struct replica *replica, void (*cb)(void *ctx, int status), void *ctx) {
    if (!taking || !MUTANT(LEASE_UNCONFIRMED)) {
        __real_replica_read(replica, cb, ctx);
        return;
    }
    struct unasked *read = malloc(sizeof *read);
    CHECK(read != NULL);
    *read = (struct unasked){cb, ctx};
    world_soon(shim_host, 1, unasked_answer, read);
}

bool __wrap_lease_book_grant(struct lease_book *book, const struct lock *lock, uint64_t now_ms) {
    struct exclusive *all = shim_host->c->world->exclusive;
    void (*on_grant)(struct cluster * c) = all->on_grant;
    all->on_grant = NULL;
    if (on_grant != NULL) on_grant(shim_host->c);
    return __real_lease_book_grant(book, lock, now_ms) || MUTANT(LEASE_AFTER_END);
}

bool __wrap_lease_book_ends(struct lease_book *book, const struct lock *lock, uint64_t now_ms) {
    struct cluster *c = shim_host->c;
    const struct task *task = state_task(shim_host->state, lock->number);
    bool inherited = task != NULL && task->launch.index < state_leader(shim_host->state)->index;
    if (MUTANT(LEASE_FORGOTTEN) && inherited && slab_get(&book->entries, lock->number) == NULL)
        (void)__real_lease_book_grant(book, lock, now_ms - lease_wait_ms(lock->lease_ms));
    if (!__real_lease_book_ends(book, lock, now_ms)) return false;
    c->struck[STRIKE_LEASE_ENDED] = true;
    if (c->world->exclusive->withholds) withheld_deliver(c->world->exclusive);
    return true;
}

/* ---- the state ---- */

bool __wrap_slot_locked(const struct state *state, const struct slot *slot, uint64_t cluster_ms) {
    return !MUTANT(LOCK_IGNORED) && __real_slot_locked(state, slot, cluster_ms);
}

static void locks_drop(struct state *state, const char *machine, const char *service) {
    const struct lock *lock;
    for (uint64_t task = 0; (lock = state_lock_next(state, task)) != NULL;) {
        task = lock->number;
        if (machine ? strcmp(lock->machine, machine) == 0 : strncmp(lock->name, service, strlen(service)) == 0)
            lock_drop(state, task);
    }
}

enum outcome_code __wrap_apply_agent_forget(struct apply *a, const Conclave__Log__AgentForget *c) {
    enum outcome_code code = __real_apply_agent_forget(a, c);
    if (MUTANT(LOCK_WITH_AGENT) && code == OUTCOME_OK)
        locks_drop(a->state, state_agent_by_id(a->state, c->agent_id)->hostname, NULL);
    return code;
}

void __wrap_service_drop(struct state *state, uint64_t number) {
    if (MUTANT(LOCK_WITH_SERVICE)) locks_drop(state, NULL, state_service(state, number)->name);
    __real_service_drop(state, number);
}

void __wrap_locks_begin_incarnation(struct state *state) {
    if (!MUTANT(RESTORE_UNAWAITED)) __real_locks_begin_incarnation(state);
}
