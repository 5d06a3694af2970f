/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/clients.h"

#include <stdlib.h>

#include "base/check.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/domains.h"
#include "scheduler/state/holdings.h"
#include "wire/resources_reserved.h"

#define BUSY_MS 30000 /* For so long after a launch, a client that declines too small an offer stays active. */

void clients_init(struct pool *pool) {
    slab_init(&pool->clients.subscribers, sizeof(struct subscriber *));
    queue_init(&pool->clients.queues[CLIENT_DECLINING]);
    queue_init(&pool->clients.queues[CLIENT_UNRESPONSIVE]);
}

void clients_forget(struct pool *pool) {
    for (uint64_t number = 0; slab_next(&pool->clients.subscribers, number, &number);)
        pool_unsubscribed(pool, (uint32_t)number);
}

void clients_done(struct pool *pool) {
    slab_done(&pool->clients.subscribers);
}

struct subscriber *subscriber_get(const struct pool *pool, uint32_t framework) {
    struct subscriber **found = slab_get(&pool->clients.subscribers, framework);
    return found ? *found : NULL;
}

struct client *client_in_role(const struct pool *pool, uint32_t framework, uint32_t role_number) {
    const struct subscriber *s = subscriber_get(pool, framework);
    for (uint32_t i = 0; s && i < s->role_count; i++)
        if (s->roles[i]->node.role == role_number) return s->roles[i];
    return NULL;
}

static struct client *client_at(const struct pool *pool, uint32_t framework, uint32_t index) {
    const struct subscriber *s = subscriber_get(pool, framework);
    return s && index < s->role_count ? s->roles[index] : NULL;
}

/* ---- states ---- */

static void request_follow(struct pool *pool, struct client *c) {
    const struct resources_need *need = resources_empty(&c->requested.amounts) ? &c->min_offer : &c->requested;
    bool pending = c->state == CLIENT_ACTIVE && !resources_empty(&need->amounts);
    c->request.need = pending ? need : NULL;
    c->request.size = resources_size(&need->amounts);
    request_set_count(pool, &c->request, pending);
}

static void client_state_update(struct pool *pool, struct client *c) {
    enum client_state before = c->state;
    c->state = c->suppressed                                   ? CLIENT_SUPPRESSED
               : !c->subscriber->ready                         ? CLIENT_BACKLOGGED
               : c->subscriber->responsiveness == UNRESPONSIVE ? CLIENT_UNRESPONSIVE
               : c->has_declined                               ? CLIENT_DECLINING
                                                               : CLIENT_ACTIVE;
    if (c->state == before) return;
    pool->clients.count_by_state[before]--;
    pool->clients.count_by_state[c->state]++;
    queue_remove(&c->in_queue);
    if (c->state == CLIENT_DECLINING || c->state == CLIENT_UNRESPONSIVE)
        queue_push(&pool->clients.queues[c->state], &c->in_queue);
    leaf_set_active(&c->node, c->state == CLIENT_ACTIVE);
    preemption_enlist(pool, &c->request, c->state == CLIENT_ACTIVE);
    nominations_trim(pool, &c->request, 0);
    request_follow(pool, c);
    if (c->state == CLIENT_ACTIVE) quota_client_activated(pool, c);
    if (before > CLIENT_UNRESPONSIVE)
        client_wake(pool, c, machines_offerable(&pool->machines));
    else if (c->state == CLIENT_ACTIVE) /* It need not wait for offer tokens any more. */
        client_wake_deferred(pool, c);
}

static void client_states_update(struct pool *pool, struct subscriber *s) {
    for (uint32_t i = 0; i < s->role_count; i++)
        client_state_update(pool, s->roles[i]);
}

void client_launched(struct pool *pool, struct client *client, const struct task *task) {
    struct resources taken = task_resources(task);
    resources_raise(&client->largest, &taken);
    client->last_task = resources_size(&taken);
    resources_done(&taken);
    client->launched_ms = pool->now_ms;
    preemption_client_launched(client);
    client->has_declined = false;
    client_state_update(pool, client);
}

void client_declined(struct pool *pool, struct client *client, const struct allocation *allocation) {
    const struct resources_size size = resources_size(&allocation->offer.resources);
    bool busy = client->launched_ms && pool->now_ms < client->launched_ms + BUSY_MS;
    bool too_small = (busy && !resources_size_within(&client->last_task, &size)) ||
                     !resources_contains(&allocation->offer.resources, &client->requested.amounts);
    client->next_offer_whole |= allocation->trimmed;
    client->declined.lines = 0;
    for (uint32_t i = 0; !allocation->offer.revocable && allocation->capped >> i; i++)
        if (allocation->capped >> i & 1)
            threshold_lower(&client->declined, i,
                            resources_unreserved(&allocation->offer.resources, pool->ledger.names[i]));
    if (allocation->cause == OFFER_AFTER_PREEMPTION) preemption_client_declined(client);
    client->has_declined |= !too_small && !allocation->trimmed;
    quota_client_declined(pool, client);
    client_state_update(pool, client);
}

void client_offered(struct pool *pool, struct client *client, const struct resources *offered) {
    client->offered_ms = pool->now_ms;
    if (!resources_contains(offered, &client->requested.amounts)) return;
    client->request.since_ms = pool->now_ms;
    request_set_count(pool, &client->request, 0);
    resources_need_done(&client->requested);
    request_follow(pool, client);
}

void subscriber_timed_out(struct pool *pool, struct subscriber *s) {
    s->responsiveness = UNRESPONSIVE;
    client_states_update(pool, s);
}

/* ---- which offers it takes ---- */

static bool has_too_many_unacknowledged(const struct pool *pool, const struct agent *agent, uint32_t framework) {
    uint32_t ended = agent_ended_tasks(agent, framework);
    if (ended == 0) return false;
    uint32_t tenth = pool->view.max_tasks(pool->view.ctx, agent->number) / 10;
    return ended >= (tenth < OFFER_ENDED_MAX ? tenth : OFFER_ENDED_MAX);
}

/* It is offered revocable resources only when the guarantees of others leave it too little for a task. */
enum headroom_mode client_headroom_mode(const struct pool *pool, const struct client *client) {
    const struct ledger *ledger = &pool->ledger;
    struct headroom regular;
    if (!client->subscriber->revocable || !ledger->guarantees) return HEADROOM_NEW;
    ledger_headroom(ledger, client->node.account, HEADROOM_NEW, &regular);
    uint32_t lines = headroom_exceeded(ledger, &regular, &client->largest) |
                     headroom_exceeded(ledger, &regular, &client->min_offer.amounts);
    for (uint32_t i = 0; i < ledger->count; i++)
        lines |= (uint32_t)(regular.milli[i] < ledger->least[i] ||
                            (client->declined.lines >> i & 1 && regular.milli[i] <= client->declined.milli[i]))
                 << i;
    if (lines & regular.by_others) return HEADROOM_PREEMPTIBLE;
    return HEADROOM_NEW;
}

/* It also computes the headroom. */
static bool quota_is_exhausted(struct pool *pool, struct client *client, struct headroom *ret) {
    uint32_t lines = 0;
    ledger_headroom(&pool->ledger, client->node.account, client_headroom_mode(pool, client), ret);
    for (uint32_t i = 0; i < pool->ledger.count; i++)
        lines |= (uint32_t)(ret->milli[i] < pool->ledger.least[i]) << i;
    quota_client_blocked(pool, client, ret, lines);
    if (lines) leaf_set_at_quota(&client->node, true);
    return lines != 0;
}

bool client_is_at_quota(struct pool *pool, struct client *client) {
    struct headroom headroom;
    return quota_is_exhausted(pool, client, &headroom);
}

/* Asks the framework's offer constraints about the part that lies within its role's headroom. */
static enum answer part_wanted(struct pool *pool, struct client *client, const struct agent *agent,
                               const struct headroom *headroom, const struct resources *free_now) {
    struct resources part = {0};
    resources_copy(&part, free_now);
    uint32_t lines = headroom_cap(pool, headroom, &part);
    enum answer answer = pool->view.wanted(pool->view.ctx, client->node.framework, client->index, agent, &part);
    resources_done(&part);
    if (answer == ANSWER_NO) quota_client_blocked(pool, client, headroom, lines);
    return answer;
}

static enum answer view_accepts(struct pool *pool, struct client *client, struct machine *m,
                                const struct resources *free_now) {
    bool as_it_is = free_now == &m->free, under_quota = quota_applies(&pool->ledger, &client->node);
    struct headroom headroom;
    pool->work -= WORK_VISIT;
    if (!(as_it_is ? machine_is_offerable_to_all(m) : resources_worth_offering(free_now))) return ANSWER_NO;
    if (!client->subscriber->devices &&
        (as_it_is ? m->size.milli[AXIS_DEVICES] > 0 : resources_need_gpu_framework(free_now)))
        return ANSWER_NO;
    if (filter_applies(pool, client, m, free_now)) return ANSWER_NO;
    if (under_quota && quota_is_exhausted(pool, client, &headroom) &&
        (as_it_is || !resources_reserved_worth_offering(free_now)))
        return ANSWER_NO;
    const struct agent *agent = machine_agent(pool, m);
    if (!client->subscriber->regions && agent_is_remote(pool->view.state, agent)) return ANSWER_NO;
    if (has_too_many_unacknowledged(pool, agent, client->node.framework)) {
        machine_flag_set(&m->serving, SERVE_AT_TASK_LIMIT);
        return ANSWER_NO;
    }
    if (!pool->view.wanted) return ANSWER_YES;
    if (under_quota) return part_wanted(pool, client, agent, &headroom, free_now);
    return pool->view.wanted(pool->view.ctx, client->node.framework, client->index, agent, free_now);
}

enum answer client_takes(struct pool *pool, struct client *client, struct machine *m, const struct resources *free_now,
                         enum resource_scope scope) {
    if (!m->reserved_roles) return view_accepts(pool, client, m, free_now);
    struct resources scratch = {0};
    enum answer answer = view_accepts(pool, client, m, leaf_view(pool, &client->node, m, free_now, scope, &scratch));
    resources_done(&scratch);
    return answer;
}

/* ---- the queues of declining and of unresponsive clients ---- */

void client_queue_put_first(struct pool *pool, struct client *client) {
    queue_remove(&client->in_queue);
    queue_push(pool->clients.queues[client->state].next, &client->in_queue);
}

enum answer client_queue_find(struct pool *pool, enum client_state state, struct machine *m, enum resource_scope scope,
                              uint64_t visits, struct client **ret) {
    struct queue *waiting = &pool->clients.queues[state];
    for (; visits > 0 && machine_is_offerable(m) && !queue_empty(waiting); visits--) {
        *ret = QUEUE_ENTRY(waiting->next, struct client, in_queue);
        enum answer answer = client_takes(pool, *ret, m, &m->free, scope);
        if (answer == ANSWER_LATER) return answer;
        queue_remove(&(*ret)->in_queue);
        queue_push(waiting, &(*ret)->in_queue);
        if (answer == ANSWER_YES) return answer;
    }
    return ANSWER_NO;
}

enum answer client_queue_wants(struct pool *pool, enum client_state state, const struct allocation *allocation,
                               const struct resources *free_now) {
    const struct queue *waiting = &pool->clients.queues[state];
    enum answer answer = ANSWER_NO;
    for (const struct queue *q = waiting->next; q != waiting && answer == ANSWER_NO; q = q->next) {
        struct client *client = QUEUE_ENTRY(q, struct client, in_queue);
        if (client->node.framework != allocation->offer.framework)
            answer = client_takes(pool, client, allocation->machine, free_now, ALL_RESOURCES);
    }
    return answer;
}

/* ---- coming and going ---- */

static struct client *client_new(struct pool *pool, struct subscriber *s, uint32_t role) {
    struct client *c = pool_alloc(sizeof *c);
    leaf_join(pool, &c->node, NODE_CLIENT, s->number, role);
    c->subscriber = s;
    filters_join(pool, c);
    c->state = CLIENT_SUPPRESSED;
    pool->clients.count_by_state[c->state]++;
    queue_init(&c->in_queue);
    client_offers_init(&c->offers);
    client_quota_init(&c->quota);
    request_init(&c->request, &c->node);
    return c;
}

static void client_free(struct pool *pool, struct client *c, bool tell) {
    c->suppressed = true;
    client_state_update(pool, c);
    pool->clients.count_by_state[c->state]--;
    client_offers_end(pool, c, tell);
    filters_leave(pool, c);
    quota_client_leave(c);
    leaf_leave(pool, &c->node);
    resources_done(&c->largest);
    resources_need_done(&c->min_offer);
    resources_need_done(&c->requested);
    free(c);
}

/* Offers and filters follow a role to its new index. The offers to a role that the framework has left are rescinded. */
void subscriber_follow(struct pool *pool, uint32_t framework) {
    const struct framework *f = state_framework(pool->view.state, framework);
    struct subscriber *s = subscriber_get(pool, framework);
    struct client *roles[STATE_ROLES_MAX];
    if (!s) return;
    /* A new stream takes over in the last case. */
    if (!f || f->status == FRAMEWORK_REMOVED || f->subscribed != s->subscribed) {
        pool_unsubscribed(pool, framework);
        return;
    }
    for (uint32_t i = 0; i < f->role_count; i++) {
        uint32_t role = state_role_by_name(pool->view.state, f->roles[i])->number, at = 0;
        while (at < s->role_count && s->roles[at]->node.role != role)
            at++;
        roles[i] = at < s->role_count ? s->roles[at] : client_new(pool, s, role);
        if (at < s->role_count) s->roles[at] = s->roles[--s->role_count];
    }
    while (s->role_count > 0)
        client_free(pool, s->roles[--s->role_count], true);
    s->devices = framework_can(f, CAP_GPU_RESOURCES);
    s->revocable = framework_can(f, CAP_REVOCABLE_RESOURCES);
    s->regions = framework_can(f, CAP_REGION_AWARE);
    for (; s->role_count < f->role_count; s->role_count++) {
        struct client *c = s->roles[s->role_count] = roles[s->role_count];
        if (c->index != s->role_count) client_offers_set_role(c, s->role_count);
        c->index = s->role_count;
        if (s->revocable) leaf_set_at_quota(&c->node, false); /* It may have got the capability just now. */
        c->suppressed = f->suppressed >> c->index & 1;
    }
    client_states_update(pool, s);
}

void pool_subscribed(struct pool *pool, uint32_t framework) {
    if (!subscriber_get(pool, framework)) {
        struct subscriber *made = pool_alloc(sizeof *made);
        *made = (struct subscriber){
            .number = framework, .subscribed = state_framework(pool->view.state, framework)->subscribed, .ready = true};
        *(struct subscriber **)slab_put(&pool->clients.subscribers, framework) = made;
    }
    subscriber_follow(pool, framework);
    struct subscriber *s = subscriber_get(pool, framework);
    for (uint32_t i = 0; s && i < s->role_count; i++) {
        s->roles[i]->has_declined = false;
        client_state_update(pool, s->roles[i]);
        client_wake(pool, s->roles[i], machines_offerable(&pool->machines));
    }
}

void pool_unsubscribed(struct pool *pool, uint32_t framework) {
    struct subscriber *s = subscriber_get(pool, framework);
    if (!s) return;
    while (s->role_count > 0)
        client_free(pool, s->roles[--s->role_count], false);
    slab_drop(&pool->clients.subscribers, framework);
    free(s);
}

/* ---- calls ---- */

void pool_stream_ready(struct pool *pool, uint32_t framework, bool ready) {
    struct subscriber *s = subscriber_get(pool, framework);
    if (!s) return;
    s->ready = ready;
    client_states_update(pool, s);
}

void pool_answered(struct pool *pool, uint32_t framework) {
    struct subscriber *s = subscriber_get(pool, framework);
    if (!s || s->responsiveness == RESPONSIVE) return;
    s->responsiveness = RESPONSIVE;
    client_states_update(pool, s);
}

void pool_revive(struct pool *pool, uint32_t framework, uint32_t roles) {
    pool_answered(pool, framework);
    struct client *c;
    for (uint32_t i = 0; (c = client_at(pool, framework, i)); i++) {
        if (!(roles >> i & 1)) continue;
        c->has_declined = false;
        client_state_update(pool, c);
        filters_revive(pool, c);
    }
}

void pool_min_offer(struct pool *pool, uint32_t framework, uint32_t role, const struct resources *min_offer,
                    bool once) {
    struct client *c = client_at(pool, framework, role);
    if (!c) return;
    struct resources *kept = once ? &c->requested.amounts : &c->min_offer.amounts;
    if (!resources_equal(kept, min_offer)) request_set_count(pool, &c->request, 0);
    resources_copy(kept, min_offer);
    if (!resources_empty(min_offer)) c->has_declined = false;
    client_state_update(pool, c);
    request_follow(pool, c);
}

bool pool_client_read(const struct pool *pool, uint32_t framework, uint32_t role, struct pool_client *ret) {
    const struct client *c = client_at(pool, framework, role);
    if (c)
        *ret = (struct pool_client){c->state,
                                    filters_count(c),
                                    request_reserved_machines(&c->request.machine_reservations),
                                    c->offered_ms != 0,
                                    !resources_empty(&c->min_offer.amounts),
                                    pool->now_ms - c->offered_ms};
    return c != NULL;
}
