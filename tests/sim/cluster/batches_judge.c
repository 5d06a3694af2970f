/* SPDX-License-Identifier: Apache-2.0
 * What must hold of batches. A red seed names the rule that it broke:
 *
 *   one_attempt_per_index   No index runs beside itself or after its success, unless its batch names a lost attempt.
 *   success-invented        An index has succeeded only if its command has.
 *   too-early               Nothing is launched before what it waits for, before its last line, or while it is held.
 *   too-many                No more tasks are launched than the batch allows at once.
 *   gang_is_whole           One command launches all members, and none runs on when another has not succeeded.
 *   eviction_is_no_failure  An evicted attempt uses up no retry.
 *   only_elastic_yields     A task that is evicted for a fair share belongs to an elastic batch.
 *   requeued                With no_requeue, an index that has started is launched again only at its owner's request.
 *   unfinished              After healing every batch ends (batches_owner.c). */
#include <string.h>

#include "base/check.h"
#include "batches.h"

#define LONG_RUN_MS 15000

#define EACH_OF(name, c, number)                                                                                       \
    for (struct attempt *name = (c)->world->attempts->items;                                                           \
         name < (c)->world->attempts->items + (c)->world->attempts->count; name++)                                     \
        if (name->batch == (number))

struct attempt *attempt_find(struct world *w, const char *task_id) {
    for (unsigned i = w->attempts == NULL ? 0 : w->attempts->count; i-- > 0;)
        if (strcmp(w->attempts->items[i].id, task_id) == 0) return &w->attempts->items[i];
    return NULL;
}

/* ---- on the hosts ---- */

uint64_t attempt_start(struct machine *m, struct attempt *attempt) {
    struct cluster *c = m->h->c;
    cluster_say(c, m->h, "attempt %s runs", attempt->id);
    if (attempt->started) cluster_red(c, "started-twice", "%s starts again, on %s", attempt->id, m->h->name);
    EACH_OF(other, c, attempt->batch) {
        bool done = other->well && !other->killed && !other->of_gang;
        if (other->place == attempt->place && (other->runs || done) && !other->named && !attempt->named)
            cluster_red(c, "one_attempt_per_index", "%s starts, and %s %s", attempt->id, other->id,
                        other->runs ? "runs" : "has succeeded");
    }
    attempt->started = attempt->runs = true;
    world_step(c, STEP_LAUNCH, m->h);
    if (has_elastic_batches(c) && attempt->nth == 1 && attempt->place % 2 == 0) return LONG_RUN_MS;
    return rng_between(&c->rng, 1, rng_below(&c->rng, 3) == 0 ? 4000 : 200);
}

/* ---- launches ---- */

static bool has_finished(struct cluster *c, uint64_t batch, uint32_t place) {
    bool found = false;
    EACH_OF(a, c, batch) {
        found |= a->place == place && a->finished;
    }
    return found;
}

/* An attempt on an unreachable machine has left its place, and is lost with the launch of the next one. */
static unsigned live_count(struct cluster *c, const struct state *state, uint64_t batch) {
    unsigned count = 0;
    EACH_OF(a, c, batch) {
        const struct task *task = a->over ? NULL : state_task(state, a->task);
        count += task != NULL && task->state != TASK_UNREACHABLE && task->state != TASK_LOST;
    }
    return count;
}

static bool is_met(struct cluster *c, const struct state *state, const Conclave__Batches__After *after,
                   uint32_t place) {
    const struct batch *earlier = state_batch(state, after->batch);
    if (after->condition == AFTER(SAME_INDEX)) return has_finished(c, after->batch, place);
    if (after->condition == AFTER(ENDED))
        return live_count(c, state, after->batch) == 0 && (earlier == NULL || earlier->ended_wall_ms > 0);
    for (uint32_t i = 0; i < (earlier == NULL ? 1 : earlier->count); i++)
        if (!has_finished(c, after->batch, i)) return false;
    return true;
}

static void launch_note(struct cluster *c, const struct state *state, const struct task *task) {
    struct attempts *all = c->world->attempts;
    const struct batch_attempt of = batch_attempt_of(state, task);
    const Conclave__Batches__Terms *terms = of.batch->parsed;
    bool due = !of.batch->held && !of.batch->cancelled && of.batch->received == terms->lines;
    for (size_t i = 0; i < terms->n_after; i++)
        due = due && is_met(c, state, terms->after[i], of.place);
    if (!due) cluster_red(c, "too-early", "%s is launched, and has to wait", task->id);
    if (terms->max_running > 0 && live_count(c, state, of.batch->number) >= terms->max_running)
        cluster_red(c, "too-many", "%s is one task too many", task->id);
    EACH_OF(earlier, c, of.batch->number) {
        if (terms->no_requeue && of.batch->revision == 1 && earlier->place == of.place && earlier->started)
            cluster_red(c, "requeued", "%s is launched, although %s has started", task->id, earlier->id);
    }
    CHECK(all->count < ATTEMPTS_MAX);
    struct attempt *a = &all->items[all->count++];
    *a = (struct attempt){.batch = of.batch->number,
                          .task = task->number,
                          .place = of.place,
                          .nth = of.attempt,
                          .failures = batch_cell(of.batch, of.place).failures,
                          .of_gang = terms->gang > 0};
    snprintf(a->id, sizeof a->id, "%s", task->id);
}

static void launches_note(struct cluster *c, const struct state *state, const struct batch *batch) {
    const struct attempts *all = c->world->attempts;
    unsigned launched = 0;
    uint64_t number = all->count > 0 ? all->items[all->count - 1].task : 0;
    for (; batch != NULL && (number = bits_next(&batch->tasks, number)) != 0; launched++)
        launch_note(c, state, state_task(state, number));
    if (launched == 0 || batch->parsed->gang == 0) return;
    c->struck[STRIKE_GANG] = true;
    if (launched != batch->parsed->gang)
        cluster_red(c, "gang_is_whole", "%u members of a gang of %u are launched", launched, batch->parsed->gang);
}

/* ---- ends ---- */

static void judge_peers(struct cluster *c, const struct state *state, const struct attempt *fallen) {
    EACH_OF(a, c, fallen->batch) {
        const struct task *task = a->over ? NULL : state_task(state, a->task);
        if (task != NULL && !task->kill_wanted && !task_state_terminal(task->latest_state))
            cluster_red(c, "gang_is_whole", "%s runs on without %s", a->id, fallen->id);
    }
}

static void judge_over(struct cluster *c, const struct state *state, struct attempt *a, const struct task *task) {
    const struct batch *batch = state_batch(state, a->batch);
    const struct batch_cell cell = batch_cell(batch, a->place);
    a->over = true;
    a->finished = task->state == TASK_FINISHED;
    for (const struct batch_note *note = NULL; (note = batch_note_after(state, batch, note)) != NULL;)
        a->named |= note->cause == CAUSE_NONE && note->place == a->place && note->attempt == a->nth;
    if (a->named) c->struck[STRIKE_ATTEMPT_LOST] = true;
    if (cell.state == PLACE_SUCCEEDED && !a->well)
        cluster_red(c, "success-invented", "%s counts as a success, and its command had none", a->id);
    if (a->evicted && cell.failures > a->failures)
        cluster_red(c, "eviction_is_no_failure", "%s was evicted, and counts as a failure", a->id);
    if (a->of_gang && !a->finished) judge_peers(c, state, a);
}

static void judge_yield(struct cluster *c, const struct state *state, uint64_t number) {
    const struct task *task = state_task(state, number);
    const struct batch *batch = task != NULL && task->in_batch ? batch_of_task(state, task) : NULL;
    if (batch == NULL) return;
    cluster_say(c, NULL, "attempt %s yields to a fair share", task->id);
    if (!batch->parsed->elastic)
        cluster_red(c, "only_elastic_yields", "%s is evicted for a fair share, and is not elastic", task->id);
}

void batches_judge(struct host *h, struct position at, const uint8_t *command, size_t len) {
    struct cluster *c = h->c;
    struct attempts *all = c->world->attempts;
    const struct command *decoded = NULL;
    if (all == NULL || at.index < all->judged.index || (at.index == all->judged.index && at.n <= all->judged.n)) return;
    all->judged = at;
    command_batch_clear(all->decoded);
    CHECK(command_batch_add(all->decoded, command, len, &decoded, NULL) == 0);
    if (decoded->type == COMMAND_batch_launch)
        launches_note(c, h->state, state_batch(h->state, decoded->message->batch_launch->batch));
    for (size_t i = 0; decoded->type == COMMAND_task_evict && i < decoded->message->task_evict->n_for_share; i++)
        judge_yield(c, h->state, decoded->message->task_evict->for_share[i]);
    for (struct attempt *a = all->items; a < all->items + all->count; a++) {
        if (a->over) continue;
        const struct task *task = state_task(h->state, a->task);
        if (task->kill_wanted && !a->killed && decoded->type == COMMAND_task_evict)
            a->evicted = c->struck[STRIKE_EVICTION] = true;
        a->killed |= task->kill_wanted;
        if (task_state_terminal(task->state)) judge_over(c, h->state, a, task);
    }
}
