/* SPDX-License-Identifier: Apache-2.0
 * A machine on which tasks fail at once always has free resources, and would use up a whole array in seconds. So after
 * a few failures in a row it gets no tasks of that batch for a time, and then one. The time doubles until one succeeds.
 *
 * That holds only while the batch works elsewhere: it has lately succeeded, or still runs, on a machine where it has
 * not failed. So a batch that fails everywhere ends as fast as any other. */
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/queue/private.h"

#define FAILURES_BARRED 5
#define EXCLUSION_MS    1000
#define PROBATION_MS    60000 /* without another failure; long tasks would take hours to succeed */
#define DOUBLINGS_MAX   10
#define SUCCESS_MS      30000  /* for which a success shows that the batch works */
#define WITNESS_TASKS   64     /* so many of its oldest tasks are checked */
#define BLAMES_MAX      200000 /* of all batches; further machines are not noted */

struct blame {
    struct ranked by_agent;
    uint64_t registered; /* of the agent: one that was restarted may have been fixed */
    uint32_t failures, bars;
    uint64_t until_ms;
};

static struct blame *blame_of(const struct entry *e, uint32_t agent) {
    struct ranked *at = ranking_from(&e->blamed, agent);
    return at && at->key == agent ? RANKED_ENTRY(at, struct blame, by_agent) : NULL;
}

static void blame_drop(struct batch_queue *q, struct entry *e, struct blame *blame) {
    ranking_remove(&e->blamed, &blame->by_agent);
    free(blame);
    q->blames--;
}

void blame_forget(struct batch_queue *q, struct entry *e) {
    for (struct ranked *first; (first = ranking_from(&e->blamed, 0));)
        blame_drop(q, e, RANKED_ENTRY(first, struct blame, by_agent));
}

void blame_note(struct batch_queue *q, struct entry *e, uint32_t agent, bool failed) {
    struct blame *blame = blame_of(e, agent);
    if (!failed) {
        e->good_agent = agent;
        e->good_ms = q->now_ms;
        if (blame) blame_drop(q, e, blame);
        return;
    }
    const struct agent *record = state_agent(q->view.state, agent);
    if (!record || (!blame && q->blames == BLAMES_MAX)) return;
    if (!blame) {
        blame = calloc(1, sizeof *blame);
        CHECK(blame);
        ranking_put(&e->blamed, &blame->by_agent, agent);
        q->blames++;
    }
    if (blame->registered != record->registered) blame->until_ms = blame->failures = blame->bars = 0;
    blame->registered = record->registered;
    if (++blame->failures < FAILURES_BARRED || q->now_ms < blame->until_ms) return;
    blame->until_ms = q->now_ms + ((uint64_t)EXCLUSION_MS << blame->bars);
    blame->bars += blame->bars < DOUBLINGS_MAX && e->works_elsewhere;
}

bool blame_review(const struct batch_queue *q, struct entry *e, const struct batch *batch) {
    bool before = e->works_elsewhere;
    uint64_t task = 0;
    e->works_elsewhere = e->good_agent && q->now_ms < e->good_ms + SUCCESS_MS && !blame_of(e, e->good_agent);
    for (unsigned i = 0; !e->works_elsewhere && i < WITNESS_TASKS && (task = bits_next(&batch->tasks, task)); i++)
        e->works_elsewhere = !blame_of(e, state_task(q->view.state, task)->agent);
    if (q->now_ms < e->review_ms) return before && !e->works_elsewhere;
    e->review_ms = q->now_ms + EXCLUSION_MS;
    return before;
}

enum trust blame_trust(const struct entry *e, const struct agent *agent) {
    const struct blame *blame = blame_of(e, agent->number);
    if (!blame || blame->registered != agent->registered) return TRUST_FULL;
    if (blame->failures < FAILURES_BARRED || !e->works_elsewhere) return TRUST_REDUCED;
    /* An exclusion ends with a review, which makes the pool search again. */
    if (e->review_ms < blame->until_ms + EXCLUSION_MS) return TRUST_EXCLUDED;
    return e->review_ms < blame->until_ms + PROBATION_MS ? TRUST_PROBATION : TRUST_REDUCED;
}

uint32_t batch_queue_excluded(const struct batch_queue *q, uint64_t batch, uint32_t after) {
    const struct entry *e = slab_get(&q->entries, batch);
    for (const struct ranked *at = e ? ranking_from(&e->blamed, (uint64_t)after + 1) : NULL; at; at = ranked_next(at)) {
        const struct agent *agent = state_agent(q->view.state, (uint32_t)at->key);
        if (agent && blame_trust(e, agent) >= TRUST_PROBATION) return agent->number;
    }
    return 0;
}
