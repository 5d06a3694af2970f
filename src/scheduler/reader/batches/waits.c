/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/batches/waits.h"

#include <inttypes.h>

#include "scheduler/reader/batches/answers.h"
#include "scheduler/reader/services/diagnosis.h"
#include "scheduler/reader/quota_reasons.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/holdings.h"

/* Appends to the reason, and is the kind. */
#define SAY(kind, ...) ((void)buf_printf(ret, __VA_ARGS__), BATCH_WAIT_##kind)

/* ---- what the batch itself says ---- */

static enum batch_wait end_say(const struct batch *b, struct buf *ret) {
    if (batch_phase(b) == BATCH_SUCCEEDED) return SAY(NONE, "All tasks succeeded.");
    if (b->cancelled)
        return SAY(NONE, "The batch was cancelled. Use conclave batch retry %" PRIu64 " to run the remaining tasks.",
                   b->number);
    if (b->broken_by)
        return SAY(NONE,
                   "The batch depends on batch %" PRIu64 ", which did not succeed. Use conclave batch retry %" PRIu64
                   " %" PRIu64 " to run the remaining tasks of both batches.",
                   b->broken_by, b->broken_by, b->number);
    return SAY(NONE, "The batch finished with failures. Run conclave batch show %" PRIu64 " for details.", b->number);
}

static enum batch_wait indices_say(const struct batch *b, struct buf *ret) {
    const char *joint = "Each remaining task is waiting for the task with the same index to succeed in";
    for (size_t i = 0; i < b->parsed->n_after; i++) {
        if (b->parsed->after[i]->condition != AFTER(SAME_INDEX)) continue;
        (void)buf_printf(ret, "%s batch %" PRIu64, joint, b->parsed->after[i]->batch);
        joint = " and in";
    }
    return SAY(DEPENDENCY, ".");
}

/* Says nothing, and returns BATCH_WAIT_STARTING, if the batch would let a task start. */
static enum batch_wait terms_say(const struct view *view, const struct batch *b, struct buf *ret) {
    const enum batch_phase phase = batch_phase(b);
    if (phase >= BATCH_CANCELLING) return end_say(b, ret);
    if (phase == BATCH_RECEIVING)
        return SAY(INPUT,
                   "Received %" PRIu32 " of %" PRIu32 " input lines. The batch starts when the input is complete, or "
                   "is removed if no input arrives for %d minutes.",
                   b->received, b->count, BATCH_INPUT_WAIT_MS / 60000);
    if (phase == BATCH_HELD)
        return SAY(HELD, "The batch is on hold. Run conclave batch release %" PRIu64 " to resume it.", b->number);
    if (b->breaking) return SAY(NONE, "A task in the gang did not succeed, so the remaining tasks are being stopped.");
    if (batch_waiting(b) == 0) return SAY(NONE, "No tasks are waiting.");
    const struct batch *awaited = batch_awaited(view->state, b);
    if (awaited && batch_in_sight(view->state, view->caller, awaited->number))
        return SAY(DEPENDENCY, "Waiting for batch %" PRIu64 " (%s).", awaited->number,
                   batch_phase_name(batch_phase(awaited)));
    if (awaited) return SAY(DEPENDENCY, "Waiting for batch %" PRIu64 ".", awaited->number);
    if (batch_startable(view->state, b) == 0)
        return b->parsed->gang ? SAY(NONE, "The gang will restart after all of its members have exited.")
                               : SAY(MAX_RUNNING, "The batch has reached its limit of %" PRIu32 " concurrent tasks.",
                                     batch_max_running(b));
    const struct secret *lost =
        spec_secret_lost(view->state, batch_role(view->state, b), b->parsed->spec, &view->soft->keys);
    if (lost)
        return SAY(SECRET, "The encryption key for secret %s is missing: restore the key or set the secret again.",
                   lost->name);
    if (batch_environment_lost(b, &view->soft->keys))
        return SAY(SECRET,
                   "The encryption key for the batch's environment is missing: restore the key or resubmit the batch.");
    return batch_ready_next(view->state, b, 0) == BATCH_NO_PLACE ? indices_say(b, ret) : BATCH_WAIT_STARTING;
}

/* ---- capacity ---- */

static const struct role *role_of(const struct state *state, const struct batch *b) {
    return state_role_by_name(state, batch_role(state, b));
}

static uint32_t together(const struct batch *b) {
    return b->parsed->gang ? b->parsed->gang : 1;
}

/* Returns how many tasks, up to `most`, the machine has capacity for: now, or if it were `empty`. */
static uint32_t tasks_fitting(const struct state *state, const struct batch *b, const struct agent *agent, bool empty,
                              uint32_t most) {
    struct resources left = {0}, taken = {0};
    uint32_t count = 0;
    if (b->policy.max_per_machine && most > b->policy.max_per_machine) most = b->policy.max_per_machine;
    if (most <= 1) return most; /* the caller has judged the first */
    if (empty)
        resources_copy(&left, resources_empty(&agent->stock) ? &agent->total : &agent->stock);
    else
        agent_free_resources(agent, &left);
    resources_keep_for(&left, batch_role(state, b));
    for (; count < most && resources_need_take(&b->policy.need, &left, &taken); count++) {
        resources_remain(&left, &taken);
        resources_done(&taken);
    }
    resources_done(&left);
    return count;
}

struct capacity { /* for tasks, counted up to those that must start together */
    uint32_t now, ever;
    uint32_t reserved; /* machines, for the batches of its role */
    const struct agent *like;
};

/* An agent without a link counts as ready until it is unreachable, or each failover would look like a lack of
 * capacity. */
static struct capacity capacity_count(const struct view *view, const struct batch *b, int64_t *budget) {
    struct capacity capacity = {0};
    for (const struct agent *a = NULL;
         capacity.now < together(b) && *budget > 0 && (a = state_agent_next(view->state, a ? a->number : 0));
         --*budget) {
        const struct soft_agent *soft = soft_agent(view->soft, a->number);
        enum misfit misfit = misfit_of_batch(view, b, a).misfit;
        bool fits = misfit == MISFIT_NONE || (misfit == MISFIT_NOT_READY && !soft->here);
        bool busy =
            misfit == MISFIT_FULL || misfit == MISFIT_HELD || misfit == MISFIT_KEPT || misfit == MISFIT_PER_MACHINE;
        if (fits) capacity.now += tasks_fitting(view->state, b, a, false, together(b) - capacity.now);
        if (fits || busy) capacity.ever += tasks_fitting(view->state, b, a, true, together(b) - capacity.ever);
        if (!capacity.like && (fits || busy || misfit == MISFIT_DRAINED)) capacity.like = a;
        capacity.reserved += soft->machine_reserved_for == b->framework;
    }
    return capacity;
}

/* Returns the first in the queue of its role, of those batches before it that run tasks and want more; or NULL. */
static const struct batch *batch_ahead(const struct state *state, const struct batch *b, int64_t *budget) {
    const struct batch *first = b;
    for (const struct batch *o = NULL; (o = state_batch_next(state, o ? o->number : 0)); --*budget) {
        int32_t own = o->parsed->priority, best = first->parsed->priority;
        bool before = own > best || (own == best && o->number < first->number);
        /* At equal priority, age orders only the batches of one user. */
        if (before && own == b->parsed->priority) before = !strcmp(batch_user(o), batch_user(b));
        if (o->framework == b->framework && before && o->running && batch_startable(state, o)) first = o;
    }
    return first == b ? NULL : first;
}

static enum batch_wait bounds_say(const struct state *state, const struct batch *b, struct buf *ret) {
    const struct role *role = role_of(state, b);
    const struct resources *need = &b->policy.need.amounts;
    const char *full = growth_refusal(state, state_framework(state, b->framework), 1);
    uint32_t allowed = limit_allows(state, role, need, together(b));
    if (full) return SAY(LIMIT, "%s.", full);
    if (allowed == together(b)) return BATCH_WAIT_STARTING;
    (void)buf_append_str(ret, "Limit reached: ");
    if (limit_too_low_say(state, role, need, together(b), ret)) return SAY(OVER_LIMIT, ".");
    if (limit_say(state, role, need, ret)) return SAY(LIMIT, ".");
    return SAY(LIMIT,
               "role %s can start only %" PRIu32 " of the %" PRIu32
               " tasks that must run together; raise the limit with conclave role set.",
               role->name, allowed, together(b));
}

static enum batch_wait no_machine_say(const struct view *view, const struct batch *b, struct buf *ret) {
    struct misfits misfits;
    misfits_count_batch(view, b, &misfits);
    (void)buf_append_str(ret, "The tasks cannot be placed: ");
    misfits_say(&misfits, ret);
    return SAY(NO_MACHINE, ".");
}

enum batch_wait batch_wait_say(const struct view *view, const struct batch *b, int64_t *budget, struct buf *ret) {
    enum batch_wait wait = terms_say(view, b, ret);
    if (wait == BATCH_WAIT_STARTING) wait = bounds_say(view->state, b, ret);
    if (wait != BATCH_WAIT_STARTING) return wait;
    const struct capacity capacity = capacity_count(view, b, budget);
    if (capacity.now == together(b)) return SAY(STARTING, "Capacity is available, and the tasks are queued to start.");
    if (*budget <= 0) return SAY(FULL, "Tasks are waiting. Run conclave batch why %" PRIu64 " for details.", b->number);
    if (capacity.ever == 0) return no_machine_say(view, b, ret);
    if (capacity.ever < together(b))
        return SAY(NO_MACHINE,
                   "The cluster's total capacity is enough for only %" PRIu32 " of the %" PRIu32 " gang members.",
                   capacity.ever, together(b));
    const struct batch *ahead = batch_ahead(view->state, b, budget);
    if (b->parsed->gang && (capacity.reserved || !ahead))
        return SAY(GATHERING,
                   "All tasks in a gang must start together, but the cluster has free capacity for only %" PRIu32
                   " of %" PRIu32 " tasks. Machines reserved for this role's batches: %" PRIu32 ".",
                   capacity.now, together(b), capacity.reserved);
    if (ahead)
        return SAY(BEHIND, "No machine has free capacity, and batch %" PRIu64 " is ahead in the queue because it %s.",
                   ahead->number, ahead->parsed->priority > b->parsed->priority ? "has a higher priority" : "is older");
    if (b->elastic && b->evictions)
        return SAY(
            FULL,
            "No machine has free capacity for another task. The batch is elastic, so its tasks are evicted while "
            "role %s exceeds its fair share and another role is waiting. Run conclave role ls to compare shares.",
            batch_role(view->state, b));
    return SAY(FULL,
               "No machine has free capacity for another task. The next task will start when running tasks finish.");
}

/* ---- answers ---- */

#define READY_COUNTED 1024 /* of the places that wait for the same index of other batches */

static uint32_t ready_count(const struct state *state, const struct batch *b, int64_t *budget) {
    uint32_t most = batch_startable(state, b), count = 0;
    bool by_index = false;
    for (size_t i = 0; i < b->parsed->n_after; i++)
        by_index |= b->parsed->after[i]->condition == AFTER(SAME_INDEX);
    if (!by_index) return most;
    if (most > READY_COUNTED) most = READY_COUNTED;
    for (uint32_t at = 0; *budget > 0 && count < most && (at = batch_ready_next(state, b, at)) != BATCH_NO_PLACE;
         at++, --*budget)
        count++;
    return count;
}

uint32_t batch_demand(const struct view *view, const struct batch *b, int64_t *budget, const struct agent **ret_like) {
    uint32_t tasks = ready_count(view->state, b, budget);
    if (tasks) tasks = limit_allows(view->state, role_of(view->state, b), &b->policy.need.amounts, tasks);
    if (tasks < together(b)) return 0;
    const struct capacity capacity = capacity_count(view, b, budget);
    *ret_like = capacity.like;
    return capacity.now == together(b) ? 0 : tasks - capacity.now;
}

static enum batch_wait avoiding_say(const struct agent *agent, uint32_t machines, struct buf *ret) {
    buf_clear(ret);
    (void)buf_printf(ret, "Tasks keep failing on %.64s", agent->hostname);
    if (machines > 1) (void)buf_printf(ret, " and on %" PRIu32 " more", machines - 1);
    return SAY(AVOIDING, " but succeed elsewhere, so placement on failing machines is limited to three more tasks.");
}

static enum batch_wait reclaiming_say(const char *role, struct buf *ret) {
    buf_clear(ret);
    return SAY(RECLAIMING,
               "Elastic tasks of other roles are being evicted to give role %s its fair share. The waiting tasks "
               "start when those have exited, at the latest after their grace period.",
               role);
}

void batch_why_write(struct json_writer *w, const struct question *q, const struct view *view) {
    static const char *const kinds[] = {[BATCH_WAIT_NONE] = "none",
                                        [BATCH_WAIT_INPUT] = "input",
                                        [BATCH_WAIT_HELD] = "held",
                                        [BATCH_WAIT_DEPENDENCY] = "dependency",
                                        [BATCH_WAIT_MAX_RUNNING] = "max-running",
                                        [BATCH_WAIT_SECRET] = "secret",
                                        [BATCH_WAIT_AVOIDING] = "avoiding",
                                        [BATCH_WAIT_STARTING] = "starting",
                                        [BATCH_WAIT_LIMIT] = "limit",
                                        [BATCH_WAIT_OVER_LIMIT] = "over-limit",
                                        [BATCH_WAIT_NO_MACHINE] = "no-machine",
                                        [BATCH_WAIT_BEHIND] = "behind",
                                        [BATCH_WAIT_GATHERING] = "gathering",
                                        [BATCH_WAIT_FULL] = "full",
                                        [BATCH_WAIT_RECLAIMING] = "reclaiming"};
    const struct batch *batch = batch_in_sight(view->state, view->caller, q->batch.number);
    int64_t budget = DIAGNOSIS_BUDGET;
    struct misfits misfits;
    struct buf reason;
    if (!batch) return;
    member_object(w, "batch");
    batch_brief_write(w, view->state, batch, view->soft->wall_ms);
    json_end_object(w);
    buf_init(&reason, BATCH_REASON_BYTES);
    enum batch_wait wait = batch_wait_say(view, batch, &budget, &reason);
    const struct agent *shunned = state_agent(view->state, q->batch.shunned_agent);
    if (wait == BATCH_WAIT_STARTING && shunned) wait = avoiding_say(shunned, q->batch.shunned, &reason);
    if (wait >= BATCH_WAIT_LIMIT && q->batch.reclaims) wait = reclaiming_say(batch_role(view->state, batch), &reason);
    member_string(w, "kind", kinds[wait]);
    member_text(w, "reason", &reason);
    buf_done(&reason);
    if (wait < BATCH_WAIT_STARTING) return;
    misfits_count_batch(view, batch, &misfits);
    member_u64(w, "fit", misfits.fit);
    misfits_write(w, &misfits);
}
