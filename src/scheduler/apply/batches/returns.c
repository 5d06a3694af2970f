/* SPDX-License-Identifier: Apache-2.0
 * An attempt on an unreachable machine leaves its batch as a lost one does, so its place waits for another. But it is
 * not given up before that other one begins. If its machine returns first, it runs on and was no loss. */
#include "scheduler/apply/batches/batches.h"

static void attempt_give_up(struct apply *a, struct task *task) {
    task_set_generated(a->state, task, TASK_LOST, MESOS_REASON_AGENT_REMOVED, "Agent is unreachable", a->wall_ms);
    task->kill_wanted = true;
    effect_task(a, EFFECT_UPDATE, task);
}

void batch_attempt_overtake(struct apply *a, const struct batch *batch, uint32_t place) {
    const struct task *last = batch->losses ? batch_task_at(a->state, batch, place) : NULL;
    if (last && batch_task_away(a->state, last)) attempt_give_up(a, slab_get(&a->state->tasks, last->number));
}

static bool is_awaited(const struct batch_attempt *of) {
    if (!of->batch || of->batch->removed || batch_phase(of->batch) >= BATCH_CANCELLING) return false;
    const struct batch_cell cell = batch_cell(of->batch, of->place);
    uint32_t most = batch_max_running(of->batch);
    return cell.state == PLACE_WAITING && cell.attempts == of->attempt && (!most || of->batch->running < most);
}

static void attempt_take_back(struct apply *a, struct task *task, const struct batch_attempt *of) {
    struct batch *batch = batch_change(a->state, of->batch->number);
    struct batch_cell cell = batch_cell(batch, of->place);
    cell.state = PLACE_RUNNING;
    batch_cell_set(a->state, batch, of->place, cell);
    task_touch(a->state, task);
    batch_task_join(batch, task);
    batch->losses--;
}

/* Drops the notes that call a running attempt lost. */
static void notes_withdraw(struct state *state, struct batch *batch) {
    for (const struct batch_note *note = batch_note_after(state, batch, NULL), *next; note; note = next) {
        const struct batch_cell cell = batch_cell(batch, note->place);
        next = batch_note_after(state, batch, note);
        if (!note->cause && cell.state == PLACE_RUNNING && cell.attempts == note->attempt)
            batch_note_drop(state, batch, note->number);
    }
}

void batch_attempts_return(struct apply *a, const struct agent *agent) {
    struct bits changed = {0};
    for (struct queue *at = agent->tasks.next; at != &agent->tasks; at = at->next) {
        struct task *task = QUEUE_ENTRY(at, struct task, on_agent);
        if (task->state != TASK_UNREACHABLE || task->in_batch) continue;
        if (!framework_get(a->state, task->framework)->of_batches) continue;
        const struct batch_attempt of = batch_attempt_of(a->state, task);
        if (task->kill_wanted || !is_awaited(&of)) {
            attempt_give_up(a, task);
            continue;
        }
        attempt_take_back(a, task, &of);
        (void)bits_add(&changed, of.batch->number);
    }
    for (uint64_t number = 0; (number = bits_next(&changed, number));)
        notes_withdraw(a->state, batch_change(a->state, number));
    bits_clear(&changed);
}
