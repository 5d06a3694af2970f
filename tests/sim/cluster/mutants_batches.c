/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs of batches. The linker puts these functions in front of the real ones (mutants.c). */
#include "../../mutants/mutant.h"
#include "scheduler/apply/batches/batches.h"
#include "scheduler/pool/private.h"

__typeof__(batch_earlier) __real_batch_earlier, __wrap_batch_earlier;
__typeof__(batch_startable) __real_batch_startable, __wrap_batch_startable;
__typeof__(batch_sweep_due) __real_batch_sweep_due, __wrap_batch_sweep_due;
__typeof__(batch_cell_set) __real_batch_cell_set, __wrap_batch_cell_set;
__typeof__(apply_task_evict) __real_apply_task_evict, __wrap_apply_task_evict;
__typeof__(apply_task_report) __real_apply_task_report, __wrap_apply_task_report;
__typeof__(apply_kill) __real_apply_kill, __wrap_apply_kill;
__typeof__(preemptibles_follow) __real_preemptibles_follow, __wrap_preemptibles_follow;

const struct batch *__wrap_batch_earlier(const struct state *state, const Conclave__Batches__After *after) {
    return MUTANT(INDEX_UNAWAITED) ? NULL : __real_batch_earlier(state, after);
}

uint32_t __wrap_batch_startable(const struct state *state, const struct batch *batch) {
    struct batch seen = *batch;
    if (MUTANT(HOLD_IGNORED)) seen.held = false;
    if (MUTANT(RUNNING_UNCOUNTED) && batch_waiting(batch) > 0) seen.succeeded += seen.running, seen.running = 0;
    return __real_batch_startable(state, &seen);
}

bool __wrap_batch_sweep_due(const struct state *state, const struct batch *batch, uint64_t cluster_ms) {
    return !(MUTANT(WAITS_IN_VAIN) && batch_phase(batch) == BATCH_WAITING) &&
           __real_batch_sweep_due(state, batch, cluster_ms);
}

void __wrap_batch_cell_set(struct state *state, struct batch *batch, uint32_t place, struct batch_cell cell) {
    const struct task *task = MUTANT(LOST_SUCCEEDS) ? batch_task_at(state, batch, place) : NULL;
    if (task != NULL && task->state == TASK_LOST && cell.state == PLACE_WAITING) cell.state = PLACE_SUCCEEDED;
    __real_batch_cell_set(state, batch, place, cell);
}

enum outcome_code __wrap_apply_task_report(struct apply *a, const Conclave__Log__TaskReport *c) {
    Conclave__Log__TaskReport seen = *c;
    const struct framework *f = MUTANT(SHORT_RUN_DROPPED) ? framework_find(a->state, c->framework_id) : NULL;
    const struct task *task = f == NULL ? NULL : task_find(a->state, f->number, c->task_id);
    if (task != NULL && task->in_batch && task->state == TASK_STAGING && c->latest_state == TASK_FINISHED)
        seen.state = TASK_DROPPED;
    return __real_apply_task_report(a, &seen);
}

enum outcome_code __wrap_apply_task_evict(struct apply *a, const Conclave__Log__TaskEvict *c) {
    enum outcome_code code = __real_apply_task_evict(a, c);
    for (size_t i = 0; MUTANT(EVICTION_FAILS) && i < c->n_tasks; i++) {
        struct task *task = slab_get(&a->state->tasks, c->tasks[i]);
        if (task != NULL && task->touched) task->evicted = false;
    }
    return code;
}

bool __wrap_apply_kill(struct apply *a, struct task *task, uint64_t grace_ms) {
    if (!MUTANT(GANG_RUNS_ON) || !task->in_batch || !batch_attempt_of(a->state, task).batch->breaking)
        return __real_apply_kill(a, task, grace_ms);
    task_touch(a->state, task);
    return false;
}

void __wrap_preemptibles_follow(struct pool *pool, struct machine *m, const struct task *task) {
    const struct batch *of = MUTANT(ALL_ELASTIC) && task->in_batch ? batch_of_task(pool->view.state, task) : NULL;
    struct batch *batch = (struct batch *)(uintptr_t)of;
    const bool was_elastic = batch != NULL && batch->elastic;
    if (batch != NULL) batch->elastic = true;
    __real_preemptibles_follow(pool, m, task);
    if (batch != NULL) batch->elastic = was_elastic;
}
