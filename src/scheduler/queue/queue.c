/* SPDX-License-Identifier: Apache-2.0
 * A command only marks the batches that it has changed. A visit then derives anew what is due for one of them, so its
 * cost is shared by all tasks that have ended since the last. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/queue/private.h"

#define PIECE_VISITS   256
#define SWEEPS_MAX     4    /* under way, because each may hold the thread for a millisecond or two */
#define POLL_MS        1000 /* for what no command announces: a key that is back, input that does not come */
#define EVICT_TASKS    500  /* in one command */
#define EVICT_AGAIN_MS 200
#define RETURN_MS      15000 /* for which machines may follow the first one that is back from an outage */
#define RETURNS_MS     60000 /* between two such waits */

/* ---- entries ---- */

static struct entry *entry_make(struct batch_queue *q, uint64_t number) {
    struct entry *e = slab_get(&q->entries, number);
    if (e) return e;
    e = slab_put(&q->entries, number);
    e->number = number;
    batch_suspects_attach(q, e);
    return e;
}

static void entry_drop(struct batch_queue *q, struct entry *e) {
    kind_leave(q, e);
    queue_user_leave(q, e);
    batch_suspects_detach(q, e);
    ranking_remove(&q->reminders, &e->reminder);
    bits_clear(&e->granted);
    bits_clear(&e->followers);
    slab_drop(&q->entries, e->number);
}

struct batch_queue *batch_queue_new(const struct batch_queue_view *view) {
    struct batch_queue *q = calloc(1, sizeof *q);
    CHECK(q);
    q->view = *view;
    slab_init(&q->entries, sizeof(struct entry));
    batch_suspects_init(q);
    queue_init(&q->gathered);
    return q;
}

void batch_queue_lead(struct batch_queue *q, bool leads) {
    struct entry *e;
    for (struct ranked *first; (first = ranking_from(&q->proposals, 0));)
        proposal_free(q, RANKED_ENTRY(first, struct proposal, by_ticket));
    for (uint64_t number = 0; (e = slab_next(&q->entries, number, &number));)
        entry_drop(q, e);
    batch_suspects_forget(q);
    bits_clear(&q->due);
    bits_clear(&q->unswept);
    bits_clear(&q->victims);
    q->leads = leads;
    q->loading = leads && state_batch_count(q->view.state) > 0;
    q->loaded = q->evict_ms = q->sweeps = 0;
}

void batch_queue_free(struct batch_queue *q) {
    if (!q) return;
    batch_queue_lead(q, false);
    slab_done(&q->entries);
    slab_done(&q->suspects);
    map_done(&q->kinds);
    map_done(&q->users);
    free(q);
}

/* ---- following the state ---- */

/* One that has ended leaves its kind at once, because its record may be gone before the next visit. */
static void batch_follow(struct batch_queue *q, const struct batch *batch) {
    (void)bits_add(&q->due, batch->number);
    if (batch_phase(batch) == batch->phase_before && !batch->removed) return;
    struct entry *e = slab_get(&q->entries, batch->number);
    if (e && (batch->removed || batch_has_ended(batch))) kind_leave(q, e);
    for (uint64_t number = 0; (number = batch_dependent_after(batch, number));)
        (void)bits_add(&q->due, number);
}

static void task_follow(struct batch_queue *q, const struct task *task, struct task_before before) {
    if (task->state == before.state || (task->state != TASK_RUNNING && !task_state_terminal(task->state))) return;
    const struct batch *batch = batch_of_task(q->view.state, task);
    struct entry *e = batch ? slab_get(&q->entries, batch->number) : NULL;
    if (e) batch_suspects_follow(q, e, task, before.kill_wanted || task->evicted);
}

static void agent_follow(struct batch_queue *q, const struct agent *agent) {
    uint64_t back_ms = agent->back_cluster_ms;
    if (!back_ms || back_ms != state_cluster_ms(q->view.state)) return;
    if (q->back_ms && back_ms < q->back_ms + RETURNS_MS) return;
    q->back_ms = back_ms;
    q->loading = true;
    q->loaded = 0;
}

void batch_queue_follow(struct batch_queue *q) {
    size_t count;
    if (!q->leads || state_batch_count(q->view.state) == 0) return;
    for (const struct touched_record *t = state_changed(q->view.state, &count); count > 0; t++, count--) {
        if (t->kind == RECORD_BATCH) batch_follow(q, t->record);
        if (t->kind == RECORD_AGENT) agent_follow(q, t->record);
        if (t->kind == RECORD_TASK) task_follow(q, t->record, t->before.task);
    }
}

void batch_queue_time(struct batch_queue *q, uint64_t cluster_ms, uint64_t wall_ms) {
    q->now_ms = cluster_ms;
    q->wall_ms = wall_ms;
}

/* ---- visits ---- */

static void sweep_propose(struct batch_queue *q, struct entry *e) {
    if (e->sweeping || q->now_ms < e->backoff_ms) return;
    if (q->sweeps == SWEEPS_MAX) {
        (void)bits_add(&q->unswept, e->number);
        return;
    }
    uint64_t ticket = proposal_new(q, (struct proposal){.type = PROPOSAL_SWEEP, .batch = e->number})->by_ticket.key;
    e->sweeping = true;
    q->sweeps++;
    if (q->view.propose(q->view.ctx, COMMAND(batch_sweep, .batch = e->number), ticket))
        batch_queue_settle(q, ticket, NULL);
}

static void indices_follow(struct batch_queue *q, struct entry *e, const struct batch *batch) {
    if (e->succeeded != batch->succeeded) bits_add_all(&q->due, &e->followers);
    e->succeeded = batch->succeeded;
    for (size_t i = 0; i < batch->parsed->n_after; i++) {
        const Conclave__Batches__After *after = batch->parsed->after[i];
        const struct batch *earlier =
            after->condition == AFTER(SAME_INDEX) ? state_batch(q->view.state, after->batch) : NULL;
        if (earlier && !batch_has_ended(earlier)) (void)bits_add(&entry_make(q, after->batch)->followers, e->number);
    }
}

static void reminder_set(struct batch_queue *q, struct entry *e, const struct batch *batch) {
    uint64_t due_ms = e->backoff_ms > q->now_ms               ? e->backoff_ms
                      : batch_phase(batch) == BATCH_RECEIVING ? q->now_ms + POLL_MS
                      : e->wanted > 0                         ? batch_suspects_review_ms(e)
                                                              : 0;
    if (due_ms)
        ranking_put(&q->reminders, &e->reminder, due_ms);
    else
        ranking_remove(&q->reminders, &e->reminder);
}

/* Else the first machine that is back from an outage would begin anew what the others are about to bring back. */
static bool awaits_return(const struct batch_queue *q, const struct entry *e, const struct batch *batch) {
    if (!batch->losses || !q->back_ms || q->now_ms >= q->back_ms + RETURN_MS) return false;
    uint32_t place = place_next(q, e, batch, 0);
    const struct task *last = place == BATCH_NO_PLACE ? NULL : batch_task_at(q->view.state, batch, place);
    return last && last->state == TASK_UNREACHABLE &&
           state_agent(q->view.state, last->agent)->away_cluster_ms <= q->back_ms;
}

static void visit(struct batch_queue *q, uint64_t number) {
    const struct batch *batch = state_batch(q->view.state, number);
    struct entry *e = slab_get(&q->entries, number);
    bool sweeps = batch && batch_sweep_due(q->view.state, batch, q->now_ms);
    if (!batch || (batch_has_ended(batch) && !sweeps)) {
        if (e && !e->sweeping && e->granted.count == 0) entry_drop(q, e);
        return;
    }
    e = entry_make(q, number);
    queue_user_follow(q, e, batch);
    if (sweeps) sweep_propose(q, e);
    indices_follow(q, e, batch);
    uint64_t returns = batch->failures + batch->evictions + batch->losses + batch->revision;
    if (returns != e->returns) e->cursor = 0;
    e->returns = returns;
    uint32_t wanted = entry_wants(q, e, batch);
    if (wanted > 0 && (!q->view.opens(q->view.ctx, batch) || awaits_return(q, e, batch))) {
        e->backoff_ms = q->now_ms + POLL_MS;
        wanted = 0;
    }
    kind_follow(q, e, batch, wanted);
    if (batch_suspects_review(q, e, batch)) kind_retry(e);
    reminder_set(q, e, batch);
}

static struct ranked *reminder_due(const struct batch_queue *q) {
    struct ranked *first = ranking_from(&q->reminders, 0);
    return first && first->key <= q->now_ms ? first : NULL;
}

static bool sweep_may_go(const struct batch_queue *q) {
    return q->unswept.count > 0 && q->sweeps < SWEEPS_MAX;
}

static bool evictions_may_go(const struct batch_queue *q) {
    return q->victims.count > 0 && q->now_ms >= q->evict_ms;
}

bool batch_queue_busy(const struct batch_queue *q) {
    return q->loading || q->due.count > 0 || reminder_due(q) || sweep_may_go(q) || evictions_may_go(q);
}

void batch_queue_run(struct batch_queue *q) {
    for (struct ranked *first; (first = reminder_due(q)); ranking_remove(&q->reminders, first))
        (void)bits_add(&q->due, RANKED_ENTRY(first, struct entry, reminder)->number);
    for (unsigned i = 0; i < PIECE_VISITS && q->loading; i++) {
        const struct batch *batch = state_batch_next(q->view.state, q->loaded);
        q->loading = batch != NULL;
        if (batch) visit(q, q->loaded = batch->number);
    }
    for (unsigned i = 0; i < PIECE_VISITS && sweep_may_go(q); i++)
        visit(q, bits_take(&q->unswept, &(uint64_t){0}));
    for (unsigned i = 0; i < PIECE_VISITS && q->due.count > 0; i++)
        visit(q, bits_take(&q->due, &q->due_at));
    if (q->due.count == 0) q->due_at = 0;
}

void batch_queue_audit(struct batch_queue *q) {
    const struct batch *batch = q->leads ? state_batch_next(q->view.state, q->audited) : NULL;
    q->audited = batch ? batch->number : 0;
    if (batch) (void)bits_add(&q->due, batch->number);
}

/* ---- commands ---- */

static void evictions_propose(struct batch_queue *q) {
    struct proposal *proposal = proposal_new(q, (struct proposal){.type = PROPOSAL_EVICT});
    uint64_t tasks[EVICT_TASKS], for_share[EVICT_TASKS], cursor = 0;
    size_t count = 0, share_count = 0;
    for (; count < EVICT_TASKS && q->victims.count > 0; count++)
        (void)bits_add(&proposal->victims, tasks[count] = bits_take(&q->victims, &cursor));
    for (size_t i = 0; i < count; i++)
        if (pool_evicts_for_share(q->view.pool, tasks[i])) for_share[share_count++] = tasks[i];
    if (q->view.propose(
            q->view.ctx,
            COMMAND(task_evict, .n_tasks = count, .tasks = tasks, .n_for_share = share_count, .for_share = for_share),
            proposal->by_ticket.key))
        batch_queue_settle(q, proposal->by_ticket.key, NULL);
}

void batch_queue_flush(struct batch_queue *q) {
    while (!queue_empty(&q->gathered)) {
        struct proposal *launch = QUEUE_ENTRY(q->gathered.next, struct proposal, in_gathered);
        if (launch_propose(q, launch)) batch_queue_settle(q, launch->by_ticket.key, NULL);
    }
    for (uint64_t task; (task = pool_victim_take(q->view.pool));)
        (void)bits_add(&q->victims, task);
    if (evictions_may_go(q)) evictions_propose(q);
}

void batch_queue_settle(struct batch_queue *q, uint64_t ticket, const struct outcome *outcome) {
    struct ranked *at = ranking_from(&q->proposals, ticket);
    if (!at || at->key != ticket) return;
    struct proposal *proposal = RANKED_ENTRY(at, struct proposal, by_ticket);
    struct entry *e = slab_get(&q->entries, proposal->batch);
    if (proposal->type == PROPOSAL_LAUNCH) {
        entry_answered(q, e, launch_settle(q, e, proposal, outcome));
    } else if (proposal->type == PROPOSAL_SWEEP) {
        e->sweeping = false;
        q->sweeps--;
        entry_answered(q, e, outcome && outcome->code == OUTCOME_OK);
    } else if (!outcome) {
        bits_add_all(&q->victims, &proposal->victims);
        q->evict_ms = q->now_ms + EVICT_AGAIN_MS;
    }
    proposal_free(q, proposal);
}

/* ---- reading ---- */

uint64_t batch_queue_grants(const struct batch_queue *q) {
    return q->grants;
}

uint64_t batch_queue_count(const struct batch_queue *q) {
    return slab_count(&q->entries);
}

static const char *batch_fault(const struct batch_queue *q, const struct batch *batch) {
    const struct entry *e = slab_get(&q->entries, batch->number);
    bool sweeps = batch_sweep_due(q->view.state, batch, q->now_ms);
    if (!e) return sweeps || !batch_has_ended(batch) ? "it is not followed" : NULL;
    if (e->sweeping || e->granted.count > 0 || ranked_is_in(&e->reminder)) return NULL; /* a visit will come */
    if (sweeps && !bits_has(&q->unswept, batch->number)) return "its sweep is due";
    return e->wanted == entry_wants(q, e, batch) ? NULL : "another number of its tasks could start";
}

int batch_queue_check(const struct batch_queue *q, struct err *err) {
    if (!q->leads || batch_queue_busy(q)) return 0;
    for (const struct batch *b = NULL; (b = state_batch_next(q->view.state, b ? b->number : 0));) {
        const char *fault = batch_fault(q, b);
        if (fault) return err_set(err, ERR_CORRUPT, "the queue rests, but of batch %" PRIu64 ": %s", b->number, fault);
    }
    return 0;
}
