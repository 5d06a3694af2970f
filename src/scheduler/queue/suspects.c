/* SPDX-License-Identifier: Apache-2.0
 * Follows the tasks of each batch for the rule of planner/suspicion.h. The clock of a batch is the cluster's.
 *
 * A batch works elsewhere if it has lately succeeded, or still runs, on a machine where it has not failed. Its tasks
 * may take hours, so a trial has also succeeded when it has run for well longer than the last failure took.
 *
 * The suspects outlive the batch's entry. So its summary can name them, and a retry does not begin on them. */
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/planner/suspicion.h"
#include "scheduler/queue/private.h"

#define REVIEW_MS     1000
#define PROOF_MS      5000   /* for which a trial must run, beside twice the time of the last failure */
#define SUCCESS_MS    30000  /* for which a success shows that the batch works */
#define WITNESS_TASKS 512    /* so many of its oldest tasks are checked */
#define SUSPECTS_MAX  200000 /* of all batches; further machines are not noted */
#define ENDED_MAX     1000   /* batches whose suspects are kept; the oldest goes first */

static const suspicion_pauses pause_ms = {0, 5000, 120000};

struct batch_suspect {
    struct ranked by_agent;
    struct suspicion suspicion;
    uint64_t failed_after_ms;
    uint64_t trial;     /* the task; 0: none is under way */
    uint64_t proven_ms; /* when that will have run for long enough; 0: it does not run yet */
};

struct batch_suspects {
    struct ranking machines; /* struct batch_suspect.by_agent */
    struct work_record work;
    struct bits good;    /* the agents on which it has ever succeeded */
    uint32_t good_agent; /* the last of them */
    uint64_t good_ms, review_ms, revision;
    bool works_elsewhere;
    bool may_have_eased; /* since the last review, for some machine */
};

static struct batch_suspect *suspect_at(struct ranked *at) {
    return at ? RANKED_ENTRY(at, struct batch_suspect, by_agent) : NULL;
}

static struct batch_suspect *suspect_of(const struct batch_suspects *all, uint32_t agent) {
    struct ranked *at = all ? ranking_from(&all->machines, agent) : NULL;
    return at && at->key == agent ? suspect_at(at) : NULL;
}

static void suspect_drop(struct batch_queue *q, struct batch_suspects *all, struct batch_suspect *s) {
    ranking_remove(&all->machines, &s->by_agent);
    free(s);
    q->suspect_count--;
}

/* ---- coming and going ---- */

static void suspects_drop(struct batch_queue *q, uint64_t batch) {
    struct batch_suspects *all = slab_get(&q->suspects, batch);
    for (struct batch_suspect *first; (first = suspect_at(ranking_from(&all->machines, 0)));)
        suspect_drop(q, all, first);
    bits_clear(&all->good);
    (void)bits_drop(&q->ended_suspects, batch);
    slab_drop(&q->suspects, batch);
}

void batch_suspects_init(struct batch_queue *q) {
    slab_init(&q->suspects, sizeof(struct batch_suspects));
}

void batch_suspects_forget(struct batch_queue *q) {
    for (uint64_t number = 0; slab_next(&q->suspects, number, &number);)
        suspects_drop(q, number);
    bits_clear(&q->ended_suspects);
}

void batch_suspects_attach(struct batch_queue *q, struct entry *e) {
    e->suspects = slab_get(&q->suspects, e->number);
    (void)bits_drop(&q->ended_suspects, e->number);
}

void batch_suspects_detach(struct batch_queue *q, const struct entry *e) {
    if (entry_has_suspects(e) && q->suspect_count < SUSPECTS_MAX / 2)
        (void)bits_add(&q->ended_suspects, e->number);
    else if (e->suspects)
        suspects_drop(q, e->number);
    if (q->ended_suspects.count > ENDED_MAX) suspects_drop(q, bits_next(&q->ended_suspects, 0));
}

bool entry_has_suspects(const struct entry *e) {
    return e->suspects && e->suspects->machines.count > 0;
}

/* ---- results ---- */

static struct batch_suspects *suspects_make(struct batch_queue *q, struct entry *e) {
    if (!e->suspects) e->suspects = slab_put(&q->suspects, e->number);
    return e->suspects;
}

static void success_note(struct batch_queue *q, struct entry *e, uint32_t agent) {
    struct batch_suspects *all = suspects_make(q, e);
    struct batch_suspect *s = suspect_of(all, agent);
    (void)bits_add(&all->good, agent);
    all->good_agent = agent;
    all->good_ms = q->now_ms;
    suspicion_clear(s ? &s->suspicion : NULL, &all->work);
    all->may_have_eased |= s != NULL;
    if (s) suspect_drop(q, all, s);
}

/* Returns NULL if it is not noted. */
static struct batch_suspect *failure_note(struct batch_queue *q, struct entry *e, uint32_t number, bool trial) {
    const struct agent *agent = state_agent(q->view.state, number);
    struct batch_suspect *s = suspect_of(e->suspects, number);
    if (!agent || (!s && q->suspect_count == SUSPECTS_MAX)) return NULL;
    if (!s) {
        s = calloc(1, sizeof *s);
        CHECK(s);
        ranking_put(&suspects_make(q, e)->machines, &s->by_agent, number);
        q->suspect_count++;
    }
    suspicion_raise(&s->suspicion, agent, trial, q->now_ms);
    return s;
}

static bool is_restricted(const struct batch_suspects *all, const struct batch_suspect *s, const struct agent *agent) {
    return s && all->works_elsewhere && suspicion_stands(&s->suspicion, &all->work, agent);
}

void batch_suspects_follow(struct batch_queue *q, struct entry *e, const struct task *task, bool killed) {
    struct batch_suspect *s = suspect_of(e->suspects, task->agent);
    bool trial = s && s->trial == task->number;
    if (!task_state_terminal(task->state)) {
        if (trial && task->state == TASK_RUNNING) s->proven_ms = q->now_ms + PROOF_MS + 2 * s->failed_after_ms;
        return;
    }
    if (trial) {
        s->trial = s->proven_ms = 0;
        e->suspects->may_have_eased = true;
    }
    if (killed) return;
    if (task->state == TASK_FINISHED) {
        success_note(q, e, task->agent);
    } else if (task_failed_at_once(task) && (s = failure_note(q, e, task->agent, trial))) {
        uint64_t begun_ms = task->created_wall_ms;
        s->failed_after_ms = task->changed_wall_ms > begun_ms ? task->changed_wall_ms - begun_ms : 0;
    }
}

void batch_suspects_launched(const struct batch_queue *q, const struct entry *e, uint32_t agent, uint64_t task) {
    struct batch_suspect *s = suspect_of(e->suspects, agent);
    if (is_restricted(e->suspects, s, state_agent(q->view.state, agent)) && !s->trial) s->trial = task;
}

void batch_suspects_refused(struct batch_queue *q, struct entry *e, uint32_t agent) {
    (void)failure_note(q, e, agent, false);
}

/* ---- judging ---- */

static bool works_elsewhere(const struct batch_queue *q, const struct batch_suspects *all, const struct batch *batch) {
    bool found = all->good_agent && q->now_ms < all->good_ms + SUCCESS_MS && !suspect_of(all, all->good_agent);
    uint64_t task = 0;
    for (unsigned i = 0; !found && i < WITNESS_TASKS && (task = bits_next(&batch->tasks, task)); i++)
        found = !suspect_of(all, state_task(q->view.state, task)->agent);
    return found;
}

/* `anew`: the owner has changed the batch, as by a retry, and so each machine gets its trials again. */
static void trials_review(struct batch_queue *q, struct entry *e, const struct batch *batch, bool anew) {
    for (struct batch_suspect *next, *s = suspect_at(ranking_from(&e->suspects->machines, 0)); s; s = next) {
        next = suspect_at(ranked_next(&s->by_agent));
        if (anew) s->suspicion.trials = 0;
        if (s->trial && !bits_has(&batch->tasks, s->trial)) s->trial = s->proven_ms = 0;
        if (s->proven_ms && q->now_ms >= s->proven_ms) success_note(q, e, (uint32_t)s->by_agent.key);
    }
}

bool batch_suspects_review(struct batch_queue *q, struct entry *e, const struct batch *batch) {
    struct batch_suspects *all = e->suspects;
    if (!all) return false;
    bool before = all->works_elsewhere, due = entry_has_suspects(e) && q->now_ms >= all->review_ms;
    if (due) {
        trials_review(q, e, batch, all->revision != batch->revision);
        all->revision = batch->revision;
        all->review_ms = q->now_ms + REVIEW_MS;
    }
    all->works_elsewhere = entry_has_suspects(e) && works_elsewhere(q, all, batch);
    bool eased = before && (due || all->may_have_eased || !all->works_elsewhere);
    all->may_have_eased = false;
    return eased;
}

uint64_t batch_suspects_review_ms(const struct entry *e) {
    return entry_has_suspects(e) ? e->suspects->review_ms : 0;
}

enum trust batch_suspects_trust(const struct entry *e, const struct agent *agent) {
    const struct batch_suspect *s = suspect_of(e->suspects, agent->number);
    if (!s || s->suspicion.registered != agent->registered) return TRUST_FULL;
    if (!is_restricted(e->suspects, s, agent)) return TRUST_REDUCED;
    /* A pause ends with a review, which makes the pool search again. */
    uint64_t due_ms = suspicion_trial_due(&s->suspicion, pause_ms);
    bool pauses = due_ms > s->suspicion.since && due_ms > e->suspects->review_ms - REVIEW_MS;
    return s->trial || pauses ? TRUST_NONE : TRUST_TRIAL;
}

uint32_t batch_queue_excluded(const struct batch_queue *q, uint64_t batch, uint32_t after) {
    const struct batch_suspects *all = slab_get(&q->suspects, batch);
    for (struct ranked *at = all ? ranking_from(&all->machines, (uint64_t)after + 1) : NULL; at; at = ranked_next(at))
        if (is_restricted(all, suspect_at(at), state_agent(q->view.state, (uint32_t)at->key))) return (uint32_t)at->key;
    return 0;
}

/* Unlike works_elsewhere it does not forget, so it also tells when the batch has ended. */
static bool has_sound_machine(const struct batch_queue *q, const struct batch_suspects *all, uint64_t number) {
    const struct batch *batch = state_batch(q->view.state, number);
    for (uint64_t agent = 0; (agent = bits_next(&all->good, agent));) {
        const struct batch_suspect *s = suspect_of(all, (uint32_t)agent);
        if (!s || !suspicion_is_strong(&s->suspicion, &all->work, state_agent(q->view.state, (uint32_t)agent)))
            return true;
    }
    return batch && batch->running > 0 && all->works_elsewhere;
}

/* On a machine where it has succeeded before, its last tasks may just have been bad ones. Only trials tell there. */
uint32_t batch_queue_failing(const struct batch_queue *q, uint64_t batch, uint32_t after, uint32_t *ret_failures) {
    const struct batch_suspects *all = slab_get(&q->suspects, batch);
    if (!all || !has_sound_machine(q, all, batch)) return 0;
    for (struct ranked *at = ranking_from(&all->machines, (uint64_t)after + 1); at; at = ranked_next(at)) {
        const struct suspicion *s = &suspect_at(at)->suspicion;
        if (!suspicion_is_strong(s, &all->work, state_agent(q->view.state, (uint32_t)at->key))) continue;
        *ret_failures = s->failures;
        if (!bits_has(&all->good, at->key) || s->trials > 1) return (uint32_t)at->key;
    }
    return 0;
}
