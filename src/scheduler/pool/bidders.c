/* SPDX-License-Identifier: Apache-2.0
 * A bidder is a subscribed framework in one of its roles. Only hungry ones stand in the tree.
 *
 * Fair order alone never gets past frameworks that run nothing, because they have the smallest share. So one that
 * declines is sated until it launches, revives or subscribes, and the sated take turns in a line of their own. One that
 * lets an offer run out is silent, and stands in a last line until it answers. */
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/domains.h"
#include "scheduler/state/holdings.h"
#include "wire/resources_reserved.h"

#define BUSY_MS 30000 /* after a launch, in which declining an offer that is too small does not make it sated */

struct subscriber *subscriber_get(const struct pool *pool, uint32_t framework) {
    struct subscriber **found = slab_get(&pool->subscribers, framework);
    return found ? *found : NULL;
}

struct bidder *bidder_in_role(const struct pool *pool, uint32_t framework, uint32_t role_number) {
    const struct subscriber *s = subscriber_get(pool, framework);
    for (uint32_t i = 0; s && i < s->role_count; i++)
        if (s->roles[i]->node.role == role_number) return s->roles[i];
    return NULL;
}

static struct bidder *bidder_at(const struct pool *pool, uint32_t framework, uint32_t index) {
    const struct subscriber *s = subscriber_get(pool, framework);
    return s && index < s->role_count ? s->roles[index] : NULL;
}

/* ---- moods ---- */

static void wish_follow(struct pool *pool, struct bidder *b) {
    const struct resources_need *need = resources_empty(&b->requested.amounts) ? &b->least : &b->requested;
    bool wishes = b->mood == MOOD_HUNGRY && !resources_empty(&need->amounts);
    b->wish.need = wishes ? need : NULL;
    b->wish.size = resources_size(&need->amounts);
    wish_count(pool, &b->wish, wishes);
}

static void mood_follow(struct pool *pool, struct bidder *b) {
    enum mood before = b->mood;
    b->mood = b->suppressed           ? MOOD_SUPPRESSED
              : !b->subscriber->ready ? MOOD_BEHIND
              : b->subscriber->silent ? MOOD_SILENT
              : b->sated              ? MOOD_SATED
                                      : MOOD_HUNGRY;
    if (b->mood == before) return;
    pool->moods[before]--;
    pool->moods[b->mood]++;
    queue_remove(&b->in_line);
    if (b->mood == MOOD_SATED) queue_push(&pool->sated, &b->in_line);
    if (b->mood == MOOD_SILENT) queue_push(&pool->silent, &b->in_line);
    leaf_want(&b->node, b->mood == MOOD_HUNGRY);
    queue_remove(&b->wish.in_wishing);
    if (b->mood == MOOD_HUNGRY) queue_push(&pool->wishing, &b->wish.in_wishing);
    berths_trim(pool, &b->wish, 0);
    wish_follow(pool, b);
    if (b->mood == MOOD_HUNGRY && !queue_empty(&b->in_sweepers)) { /* its sweep need not wait for tokens any more */
        queue_remove(&b->in_sweepers);
        queue_push(&pool->sweepers, &b->in_sweepers);
    }
    if (before > MOOD_SILENT)
        bidder_wake(pool, b, &pool->open);
    else if (b->mood == MOOD_HUNGRY) /* it need not wait for the turn of the sated any more */
        bidder_wake(pool, b, &pool->idle);
}

static void moods_follow(struct pool *pool, struct subscriber *s) {
    for (uint32_t i = 0; i < s->role_count; i++)
        mood_follow(pool, s->roles[i]);
}

void bidder_launched(struct pool *pool, struct bidder *bidder, const struct task *task) {
    struct resources taken = task_resources(task);
    resources_raise(&bidder->largest, &taken);
    bidder->last_task = resources_size(&taken);
    resources_done(&taken);
    bidder->launched_ms = pool->now_ms;
    bidder->used_up += bidder->recalled;
    if (bidder->recalled) bidder->wish.calm_ms = bidder->spurned = 0;
    bidder->recalled = false;
    bidder->sated = false;
    mood_follow(pool, bidder);
}

void bidder_declined(struct pool *pool, struct bidder *bidder, const struct loan *loan) {
    const struct resources_size size = resources_size(&loan->offer.resources);
    bool busy = bidder->launched_ms && pool->now_ms < bidder->launched_ms + BUSY_MS;
    bool too_small = (busy && !resources_size_within(&bidder->last_task, &size)) ||
                     !resources_contains(&loan->offer.resources, &bidder->requested.amounts);
    bidder->uncut |= loan->cut;
    bidder->declined.lines = 0;
    for (uint32_t i = 0; !loan->offer.revocable && loan->capped >> i; i++)
        if (loan->capped >> i & 1)
            mark_lower(&bidder->declined, i, resources_unreserved(&loan->offer.resources, pool->ledger.names[i]));
    if (loan->recalled) bidder->used_up = 0;
    bidder->sated |= !too_small && !loan->cut;
    if (bidder->hindered.lines) {
        queue_remove(&bidder->wish.on_account);
        queue_push(&pool->decliners, &bidder->wish.on_account);
    }
    mood_follow(pool, bidder);
}

void bidder_asked(struct pool *pool, struct bidder *bidder, const struct resources *offered) {
    bidder->asked_ms = pool->now_ms;
    if (!resources_contains(offered, &bidder->requested.amounts)) return;
    bidder->wish.since_ms = pool->now_ms;
    wish_count(pool, &bidder->wish, 0);
    resources_need_done(&bidder->requested);
    wish_follow(pool, bidder);
}

void subscriber_lapsed(struct pool *pool, struct subscriber *s) {
    s->answers = false;
    s->silent = true;
    moods_follow(pool, s);
}

/* ---- which agents it takes ---- */

static bool hoards_ends(const struct pool *pool, const struct agent *agent, uint32_t framework) {
    uint32_t ended = agent_ended_tasks(agent, framework);
    if (ended == 0) return false;
    uint32_t tenth = pool->view.places(pool->view.ctx, agent->number) / 10;
    return ended >= (tenth < OFFER_ENDED_MAX ? tenth : OFFER_ENDED_MAX);
}

static void bidder_hindered(struct pool *pool, struct bidder *bidder, const struct allowance *allowance,
                            uint32_t lines) {
    for (uint32_t i = 0; lines >> i; i++)
        if (lines >> i & 1) mark_lower(&bidder->hindered, i, allowance->milli[i]);
    wish_watch(pool, &bidder->wish, allowance, lines);
}

/* It borrows only when the guarantees of others leave it too little for a task. */
enum asking bidder_asking(const struct pool *pool, const struct bidder *bidder) {
    const struct ledger *ledger = &pool->ledger;
    struct allowance firm;
    if (!bidder->subscriber->borrows || !ledger->guarantees) return ASKING_NEW;
    ledger_allowance(ledger, bidder->node.account, ASKING_NEW, &firm);
    uint32_t lines =
        allowance_passed(ledger, &firm, &bidder->largest) | allowance_passed(ledger, &firm, &bidder->least.amounts);
    for (uint32_t i = 0; i < ledger->count; i++)
        lines |= (uint32_t)(firm.milli[i] < ledger->least[i] ||
                            (bidder->declined.lines >> i & 1 && firm.milli[i] <= bidder->declined.milli[i]))
                 << i;
    if (lines & firm.by_others) return ASKING_BORROW;
    return ASKING_NEW;
}

/* Also computes the allowance. */
static bool runs_dry(struct pool *pool, struct bidder *bidder, struct allowance *ret) {
    uint32_t lines = 0;
    ledger_allowance(&pool->ledger, bidder->node.account, bidder_asking(pool, bidder), ret);
    for (uint32_t i = 0; i < pool->ledger.count; i++)
        lines |= (uint32_t)(ret->milli[i] < pool->ledger.least[i]) << i;
    bidder_hindered(pool, bidder, ret, lines);
    if (lines) leaf_dry(&bidder->node, true);
    return lines != 0;
}

bool bidder_is_dry(struct pool *pool, struct bidder *bidder) {
    struct allowance allowance;
    return runs_dry(pool, bidder, &allowance);
}

/* Asks the framework's own rules about the part that its role may have. */
static enum answer part_wanted(struct pool *pool, struct bidder *bidder, const struct agent *agent,
                               const struct allowance *allowance, const struct resources *free_now) {
    struct resources part = {0};
    resources_copy(&part, free_now);
    uint32_t lines = allowance_cap(pool, allowance, &part);
    enum answer answer = pool->view.wanted(pool->view.ctx, bidder->node.framework, bidder->index, agent, &part);
    resources_done(&part);
    if (answer == ANSWER_NO) bidder_hindered(pool, bidder, allowance, lines);
    return answer;
}

static enum answer view_judge(struct pool *pool, struct bidder *bidder, struct machine *m,
                              const struct resources *free_now) {
    bool as_it_is = free_now == &m->free, bound = leaf_is_bound(pool, &bidder->node);
    struct allowance allowance;
    pool->work -= WORK_LOOK;
    if (!(as_it_is ? m->open_to_all : resources_worth_offering(free_now))) return ANSWER_NO;
    if (!bidder->subscriber->devices && (as_it_is ? m->devices : resources_need_gpu_framework(free_now)))
        return ANSWER_NO;
    if (filter_holds(pool, bidder, m, free_now)) return ANSWER_NO;
    if (bound && runs_dry(pool, bidder, &allowance) && (as_it_is || !resources_reserved_worth_offering(free_now)))
        return ANSWER_NO;
    const struct agent *agent = machine_agent(pool, m);
    if (!bidder->subscriber->regions && agent_is_remote(pool->view.state, agent)) return ANSWER_NO;
    if (hoards_ends(pool, agent, bidder->node.framework)) {
        m->passed_over = true;
        return ANSWER_NO;
    }
    if (!pool->view.wanted) return ANSWER_YES;
    if (bound) return part_wanted(pool, bidder, agent, &allowance, free_now);
    return pool->view.wanted(pool->view.ctx, bidder->node.framework, bidder->index, agent, free_now);
}

enum answer bidder_takes(struct pool *pool, struct bidder *bidder, struct machine *m,
                         const struct resources *free_now) {
    if (!m->reserved_for) return view_judge(pool, bidder, m, free_now);
    struct resources room = {0};
    enum answer answer = view_judge(pool, bidder, m, leaf_view(pool, &bidder->node, m, free_now, &room));
    resources_done(&room);
    return answer;
}

/* ---- coming and going ---- */

static struct bidder *bidder_new(struct pool *pool, struct subscriber *s, uint32_t role) {
    struct bidder *b = pool_alloc(sizeof *b);
    uint64_t first = 0;
    leaf_join(pool, &b->node, NODE_BIDDER, s->number, role);
    b->subscriber = s;
    b->id = pool->spare_ids.count ? (uint32_t)bits_take(&pool->spare_ids, &first) : ++pool->last_id;
    b->mood = MOOD_SUPPRESSED;
    pool->moods[b->mood]++;
    queue_init(&b->in_line);
    queue_init(&b->loans);
    queue_init(&b->batches);
    queue_init(&b->in_sweepers);
    wish_init(&b->wish, &b->node);
    return b;
}

static void bidder_free(struct pool *pool, struct bidder *b, bool tell) {
    b->suppressed = true;
    mood_follow(pool, b);
    pool->moods[b->mood]--;
    book_leave(pool, b, tell);
    filters_revive(pool, b);
    wish_unwatch(&b->wish);
    queue_remove(&b->in_sweepers);
    leaf_leave(pool, &b->node);
    (void)bits_add(&pool->spare_ids, b->id);
    resources_done(&b->largest);
    resources_need_done(&b->least);
    resources_need_done(&b->requested);
    free(b);
}

static void index_set(struct bidder *b, uint32_t index) {
    for (struct queue *q = b->loans.next; b->index != index && q != &b->loans; q = q->next)
        QUEUE_ENTRY(q, struct loan, of_bidder)->offer.role = index;
    b->index = index;
}

/* Offers and filters follow a role to its new index. The offers to a role that the framework has left are rescinded. */
void subscriber_follow(struct pool *pool, uint32_t framework) {
    const struct framework *f = state_framework(pool->view.state, framework);
    struct subscriber *s = subscriber_get(pool, framework);
    struct bidder *roles[STATE_ROLES_MAX];
    if (!s) return;
    if (!f || f->status == FRAMEWORK_REMOVED || f->subscribed != s->subscribed) { /* or a new stream takes over */
        pool_unsubscribed(pool, framework);
        return;
    }
    for (uint32_t i = 0; i < f->role_count; i++) {
        uint32_t role = state_role_by_name(pool->view.state, f->roles[i])->number, at = 0;
        while (at < s->role_count && s->roles[at]->node.role != role)
            at++;
        roles[i] = at < s->role_count ? s->roles[at] : bidder_new(pool, s, role);
        if (at < s->role_count) s->roles[at] = s->roles[--s->role_count];
    }
    while (s->role_count > 0)
        bidder_free(pool, s->roles[--s->role_count], true);
    s->devices = framework_can(f, CAP_GPU_RESOURCES);
    s->borrows = framework_can(f, CAP_REVOCABLE_RESOURCES);
    s->regions = framework_can(f, CAP_REGION_AWARE);
    for (; s->role_count < f->role_count; s->role_count++) {
        struct bidder *b = s->roles[s->role_count] = roles[s->role_count];
        index_set(b, s->role_count);
        if (s->borrows) leaf_dry(&b->node, false); /* it may have got the capability just now */
        b->suppressed = f->suppressed >> b->index & 1;
    }
    moods_follow(pool, s);
}

void pool_subscribed(struct pool *pool, uint32_t framework) {
    if (!subscriber_get(pool, framework)) {
        struct subscriber *made = pool_alloc(sizeof *made);
        *made = (struct subscriber){
            .number = framework, .subscribed = state_framework(pool->view.state, framework)->subscribed, .ready = true};
        *(struct subscriber **)slab_put(&pool->subscribers, framework) = made;
    }
    subscriber_follow(pool, framework);
    struct subscriber *s = subscriber_get(pool, framework);
    for (uint32_t i = 0; s && i < s->role_count; i++) {
        s->roles[i]->sated = false;
        mood_follow(pool, s->roles[i]);
        bidder_wake(pool, s->roles[i], &pool->open);
    }
}

void pool_unsubscribed(struct pool *pool, uint32_t framework) {
    struct subscriber *s = subscriber_get(pool, framework);
    if (!s) return;
    while (s->role_count > 0)
        bidder_free(pool, s->roles[--s->role_count], false);
    slab_drop(&pool->subscribers, framework);
    free(s);
}

/* ---- calls ---- */

void pool_stream_ready(struct pool *pool, uint32_t framework, bool ready) {
    struct subscriber *s = subscriber_get(pool, framework);
    if (!s) return;
    s->ready = ready;
    moods_follow(pool, s);
}

void pool_answered(struct pool *pool, uint32_t framework) {
    struct subscriber *s = subscriber_get(pool, framework);
    if (!s || s->answers) return;
    s->answers = true;
    s->silent = false;
    moods_follow(pool, s);
}

void pool_revive(struct pool *pool, uint32_t framework, uint32_t roles) {
    pool_answered(pool, framework);
    struct bidder *b;
    for (uint32_t i = 0; (b = bidder_at(pool, framework, i)); i++) {
        if (!(roles >> i & 1)) continue;
        b->sated = false;
        mood_follow(pool, b);
        filters_revive(pool, b);
    }
}

void pool_least_offer(struct pool *pool, uint32_t framework, uint32_t role, const struct resources *least, bool once) {
    struct bidder *b = bidder_at(pool, framework, role);
    if (!b) return;
    struct resources *kept = once ? &b->requested.amounts : &b->least.amounts;
    if (!resources_equal(kept, least)) wish_count(pool, &b->wish, 0);
    resources_copy(kept, least);
    if (!resources_empty(least)) b->sated = false;
    mood_follow(pool, b);
    wish_follow(pool, b);
}

bool pool_bidder_read(const struct pool *pool, uint32_t framework, uint32_t role, struct pool_bidder *ret) {
    const struct bidder *b = bidder_at(pool, framework, role);
    if (b)
        *ret = (struct pool_bidder){b->mood,
                                    filters_count(b),
                                    b->wish.held,
                                    b->asked_ms != 0,
                                    !resources_empty(&b->least.amounts),
                                    pool->now_ms - b->asked_ms};
    return b != NULL;
}
