/* SPDX-License-Identifier: Apache-2.0
 * Exclusive copies take their locks, and lose them (state/services/locks.h). */
#include "base/check.h"
#include "scheduler/apply/services/apply_services.h"

void slot_lock_take(struct apply *a, const struct slot *slot, const struct task *task) {
    uint64_t lease_ms = state_version(a->state, slot->version)->policy.lease_ms;
    char name[LOCK_NAME_BYTES];
    if (!lease_ms) return;
    slot_lock_name(a->state, slot, name);
    struct lock *lock = record_put(a->state, RECORD_LOCK, task->number);
    text_set(&lock->name, name);
    text_set(&lock->machine, state_agent(a->state, task->agent)->hostname);
    lock->lease_ms = lease_ms;
    lock_join(a->state, lock);
}

/* With TASK_LOST an agent says that it does not know what has become of the task. */
void lock_report_take(struct apply *a, const struct task *task, uint32_t latest) {
    if (task_state_terminal(latest) && latest != TASK_LOST && state_lock_of(a->state, task->number))
        lock_drop(a->state, task->number);
}

/* The task keeps its resources until its agent reports the end, as every task does that the masters have lost. */
enum outcome_code apply_lease_end(struct apply *a, const Conclave__Log__LeaseEnd *c) {
    if (!state_lock_of(a->state, c->task)) return OUTCOME_NO_CHANGE;
    lock_drop(a->state, c->task);
    struct task *task = slab_get(&a->state->tasks, c->task);
    const struct slot *found = task && task->in_slot ? state_slot_of_task(a->state, c->task) : NULL;
    if (!found) return OUTCOME_OK;
    if (found->replace_ms) { /* the successor gets the whole deadline of the update */
        struct slot *slot = slot_change(a->state, found->number);
        slot->replace_ms = slot_time(a->state->cluster_ms);
        slot_changed(a->state, slot);
    }
    if (task_state_terminal(task->state) || task_state_terminal(task->latest_state)) return OUTCOME_OK;
    task_set_generated(a->state, task, TASK_LOST, MESOS_REASON_AGENT_REMOVED,
                       "Its lease has run out, because its agent did not renew it", a->wall_ms);
    task->kill_wanted = true;
    effect_task(a, EFFECT_KILL, task);
    return OUTCOME_OK;
}
