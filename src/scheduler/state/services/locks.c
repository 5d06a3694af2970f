/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/locks.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/lease.h"
#include "scheduler/state/state_private.h"

const struct lock *state_lock_of(const struct state *state, uint64_t task) {
    return slab_get(&state->locks, task);
}

const struct lock *state_lock_next(const struct state *state, uint64_t task) {
    return slab_next(&state->locks, task + 1, &task);
}

uint64_t state_lock_count(const struct state *state) {
    return slab_count(&state->locks);
}

static uint64_t name_hash(const char *name) {
    return hash64_of(name, strlen(name));
}

static bool has_name(const void *ctx, const void *key, uint64_t value) {
    return strcmp(state_lock_of(ctx, value)->name, key) == 0;
}

const struct lock *state_lock_named(const struct state *state, const char *name) {
    return state_lock_of(state, map_get(&state->lock_names, name_hash(name), has_name, state, name));
}

uint64_t state_locks_from_ms(const struct state *state) {
    return state->locks_from_ms;
}

/* A task that is being killed needs its lease for its grace period, unless it has not started. */
bool task_may_renew(const struct state *state, const struct task *task) {
    return state_lock_of(state, task->number) && !task_state_terminal(task->state) &&
           !task_state_terminal(task->latest_state) && (task->confirmed || !task->kill_wanted);
}

/* ---- slots ---- */

void slot_lock_name(const struct state *state, const struct slot *slot, char ret[LOCK_NAME_BYTES]) {
    const struct service *service = state_service(state, slot->service);
    const Conclave__Services__Spec *spec = state_version(state, slot->version)->parsed;
    const Conclave__Services__OneOff *one_off = spec->exclusive ? spec->one_off : NULL;
    (void)snprintf(ret, LOCK_NAME_BYTES, "%s.%" PRIu64, one_off ? one_off->service : service->name,
                   service->job ? 1 : slot->index);
}

const struct lock *slot_lock(const struct state *state, const struct slot *slot) {
    char name[LOCK_NAME_BYTES];
    if (state_lock_count(state) == 0) return NULL;
    slot_lock_name(state, slot, name);
    return state_lock_named(state, name);
}

/* A successor that is not exclusive itself waits for the holder too. */
bool slot_locked(const struct state *state, const struct slot *slot, uint64_t cluster_ms) {
    return slot_lock(state, slot) ||
           (cluster_ms < state->locks_from_ms && state_version(state, slot->version)->policy.lease_ms);
}

bool slot_exclusive(const struct state *state, const struct slot *slot) {
    return state_version(state, slot->version)->policy.lease_ms ||
           (slot->old_task && state_version(state, slot->old_version)->policy.lease_ms);
}

/* ---- changes ---- */

void lock_join(struct state *state, const struct lock *lock) {
    map_put(&state->lock_names, name_hash(lock->name), lock->number);
}

void lock_drop(struct state *state, uint64_t task) {
    struct lock *lock = tally_forget(state, RECORD_LOCK, task);
    CHECK(map_drop(&state->lock_names, name_hash(lock->name), task));
    record_free(state, RECORD_LOCK, lock);
}

void locks_close(struct state *state) {
    state->locks_from_ms = time_add(state->cluster_ms, lease_wait_ms(LEASE_MOST_MS));
}

/* A holder that had not started by the back-up may have had a successor since, so it must never start. */
void locks_begin_incarnation(struct state *state) {
    if (state->config.level < LOCKS_LEVEL) return;
    locks_close(state);
    for (const struct lock *lock = NULL; (lock = state_lock_next(state, lock ? lock->number : 0));) {
        struct task *task = slab_get(&state->tasks, lock->number);
        if (!task || task->confirmed || task->completed) continue;
        task_touch(state, task);
        task->kill_wanted = true;
    }
    state_settle(state);
}

/* ---- invariants ---- */

static const char *lock_fault(const struct state *state, const struct lock *lock) {
    if (state->config.level < LOCKS_LEVEL) return "a lock below feature level 3";
    if (!*lock->name || strlen(lock->name) >= LOCK_NAME_BYTES || strlen(lock->machine) > STATE_TEXT_MAX)
        return "a text of a lock";
    return lock->lease_ms < LEASE_LEAST_MS || lock->lease_ms > LEASE_MOST_MS ? "the lease of a lock" : NULL;
}

const char *locks_link(struct state *state) {
    for (const struct lock *lock = NULL; (lock = state_lock_next(state, lock ? lock->number : 0));) {
        const char *fault = state_lock_named(state, lock->name) ? "two holders of one lock" : lock_fault(state, lock);
        if (fault) return fault;
        lock_join(state, lock);
    }
    return NULL;
}

static bool copy_lacks_lock(const struct state *state, const struct slot *slot, uint64_t number, uint64_t version) {
    const struct task *task = state_task(state, number);
    if (!task || !state_version(state, version)->policy.lease_ms || task_state_terminal(task->latest_state))
        return false;
    const struct lock *lock = slot_lock(state, slot);
    return !lock || lock->number != number;
}

const char *locks_fault(const struct state *state) {
    const struct slot *slot;
    for (const struct lock *lock = NULL; (lock = state_lock_next(state, lock ? lock->number : 0));) {
        if (lock_fault(state, lock)) return lock_fault(state, lock);
        if (state_lock_named(state, lock->name) != lock) return "two holders of one lock";
    }
    for (uint64_t number = 0; (slot = slab_next(&state->slots, number, &number)); number++)
        if (copy_lacks_lock(state, slot, slot->task, slot->version) ||
            copy_lacks_lock(state, slot, slot->old_task, slot->old_version))
            return "an exclusive copy does not hold its lock";
    return map_count(&state->lock_names) == state_lock_count(state) ? NULL : "the index names locks that are not there";
}
