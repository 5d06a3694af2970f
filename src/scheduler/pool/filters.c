/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/filters.h"

#include <stdlib.h>

#include "base/check.h"
#include "scheduler/pool/private.h"
#include "wire/resources_reserved.h"

#define FILTER_ROWS    4 /* rows of a machine, plus one for each part of the stock of its agent */
#define GROUPS_MAX     16
#define GROUP_SLACK    8     /* A filter may last longer by one part in so many, to share a group with later ones. */
#define FAILURES_MAX   64    /* on one machine */
#define FAILED_KEPT_MS 60000 /* A failure this long after the last one counts as the first. */

static const uint64_t failed_ms[] = {1000, 2000, 4000, 5000}; /* A Mesos master offers once a second. */
#define FAILED_STEPS (sizeof failed_ms / sizeof *failed_ms)

struct filter_row { /* The clients that have declined the same amount of a machine. */
    struct resources amount;
    struct bits clients;
    uint64_t until_ms; /* when the longest of their filters expires */
    bool covers;       /* Everything that is free on the machine lies within `amount`. */
};

struct filter_group { /* The filters of one client that expire together. */
    struct timer end;
    struct client *client;
    struct bits agents;
    uint64_t latest_ms; /* Its end may be put off until then. */
    struct queue in_groups;
};

struct failure {
    struct timer end; /* It first ends the filter, and later frees this record. */
    struct machine *machine;
    uint32_t framework, role, count;
    uint64_t until_ms;
    struct resources resources;
    struct queue in_failures;
};

/* ---- the client's half of a filter ---- */

static void group_end(struct pool *pool, struct timer *timer) {
    struct filter_group *group = QUEUE_ENTRY(timer, struct filter_group, end);
    client_wake(pool, group->client, &group->agents);
    timer_stop(pool, &group->end);
    queue_remove(&group->in_groups);
    bits_clear(&group->agents);
    free(group);
}

static struct filter_group *group_with(const struct client *client, uint32_t agent) {
    for (const struct queue *q = client->filters.groups.prev; q != &client->filters.groups; q = q->prev)
        if (bits_has(&QUEUE_ENTRY(q, struct filter_group, in_groups)->agents, agent))
            return QUEUE_ENTRY(q, struct filter_group, in_groups);
    return NULL;
}

static struct filter_group *group_for(struct pool *pool, struct client *client, uint64_t refuse_ms) {
    uint64_t until_ms = time_add(pool->now_ms, refuse_ms), slack_ms = refuse_ms / GROUP_SLACK;
    struct filter_group *soonest = NULL;
    unsigned count = 0;
    for (struct queue *q = client->filters.groups.next; q != &client->filters.groups; q = q->next, count++) {
        struct filter_group *group = QUEUE_ENTRY(q, struct filter_group, in_groups);
        if (!soonest || timer_due_ms(&group->end) < timer_due_ms(&soonest->end)) soonest = group;
        if (until_ms > group->latest_ms || timer_due_ms(&group->end) > time_add(until_ms, slack_ms)) continue;
        if (until_ms > timer_due_ms(&group->end)) timer_set(pool, &group->end, until_ms, group_end);
        if (time_add(until_ms, slack_ms) < group->latest_ms) group->latest_ms = time_add(until_ms, slack_ms);
        return group;
    }
    if (count == GROUPS_MAX) group_end(pool, &soonest->end);
    struct filter_group *made = pool_alloc(sizeof *made);
    made->client = client;
    made->latest_ms = time_add(until_ms, slack_ms);
    queue_push(&client->filters.groups, &made->in_groups);
    timer_set(pool, &made->end, until_ms, group_end);
    return made;
}

void filters_revive(struct pool *pool, struct client *client) {
    bits_clear(&client->filters.capped_agents);
    client->filters.capped_at.lines = 0;
    for (struct queue *q = client->filters.groups.next, *next; q != &client->filters.groups; q = next) {
        next = q->next;
        group_end(pool, &QUEUE_ENTRY(q, struct filter_group, in_groups)->end);
    }
}

uint64_t filters_count(const struct client *client) {
    uint64_t count = 0;
    for (const struct queue *q = client->filters.groups.next; q != &client->filters.groups; q = q->next)
        count += QUEUE_ENTRY(q, struct filter_group, in_groups)->agents.count;
    return count;
}

/* ---- the machine's half ---- */

static void row_drop(struct machine *m, struct filter_row *row) {
    resources_done(&row->amount);
    bits_clear(&row->clients);
    *row = m->filters.rows[--m->filters.row_count];
}

static struct filter_row *row_with(const struct machine *m, const struct client *client) {
    for (uint32_t i = 0; i < m->filters.row_count; i++)
        if (bits_has(&m->filters.rows[i].clients, client->filters.filter_id)) return &m->filters.rows[i];
    return NULL;
}

/* If all rows are taken, the one with the fewest clients goes, and of those the one that expires first. Each role with
 * a reservation declines another amount. Without a row for each, they would push each other out and get offers for
 * ever. */
static struct filter_row *row_for(const struct pool *pool, struct machine *m, const struct resources *amount) {
    struct filter_row *least = NULL;
    for (uint32_t i = 0; i < m->filters.row_count; i++) {
        struct filter_row *row = &m->filters.rows[i];
        if (resources_equal(&row->amount, amount)) return row;
        if (!least || row->clients.count < least->clients.count ||
            (row->clients.count == least->clients.count && row->until_ms < least->until_ms))
            least = row;
    }
    const struct agent *agent = machine_agent(pool, m);
    if (least && m->filters.row_count >= FILTER_ROWS + (agent ? resources_count(&agent->stock) : 0)) row_drop(m, least);
    if (m->filters.row_count % FILTER_ROWS == 0)
        m->filters.rows = realloc(m->filters.rows, (m->filters.row_count + FILTER_ROWS) * sizeof *m->filters.rows);
    CHECK(m->filters.rows);
    struct filter_row *made = &m->filters.rows[m->filters.row_count++];
    *made = (struct filter_row){0};
    resources_copy(&made->amount, amount);
    return made;
}

void filter_add(struct pool *pool, struct client *client, struct machine *m, const struct resources *declined,
                uint64_t refuse_ms) {
    if (refuse_ms == 0 || !resources_worth_offering(declined)) return;
    (void)bits_drop(&client->filters.capped_agents, m->number);
    struct filter_row *row = row_with(m, client);
    struct filter_group *group = group_with(client, m->number);
    if (row && group && timer_due_ms(&group->end) > time_add(pool->now_ms, refuse_ms) &&
        resources_contains(&row->amount, declined))
        return; /* A longer filter for more resources stays. */
    if (group) (void)bits_drop(&group->agents, m->number);
    if (row) (void)bits_drop(&row->clients, client->filters.filter_id);
    group = group_for(pool, client, refuse_ms);
    row = row_for(pool, m, declined);
    (void)bits_add(&group->agents, m->number);
    (void)bits_add(&row->clients, client->filters.filter_id);
    if (row->until_ms < group->latest_ms) row->until_ms = group->latest_ms;
    machine_wake(pool, m);
}

/* A client that declines revocable resources may want the same ones once they are regular. */
static void regular_headroom_await(const struct pool *pool, struct client *client, const struct resources *declined) {
    struct headroom regular;
    ledger_headroom(&pool->ledger, client->node.account, HEADROOM_NEW, &regular);
    uint32_t lines = headroom_exceeded(&pool->ledger, &regular, declined) & regular.by_others;
    for (uint32_t i = 0; lines >> i; i++)
        if (lines >> i & 1) threshold_lower(&client->filters.capped_at, i, regular.milli[i]);
}

void filter_add_capped(struct pool *pool, const struct allocation *allocation, const struct resources *declined,
                       uint64_t refuse_ms) {
    struct client *client = client_of(allocation->leaf);
    const struct agent *agent = machine_agent(pool, allocation->machine);
    struct resources whole = {0};
    if (refuse_ms == 0 || !agent || !resources_worth_offering(declined)) return;
    agent_free_resources(agent, &whole);
    reserved_replace(&whole, declined); /* What it has just reserved is not filtered. */
    filter_add(pool, client, allocation->machine, &whole, refuse_ms);
    resources_done(&whole);
    (void)bits_add(&client->filters.capped_agents, agent->number);
    for (uint32_t i = 0; allocation->capped >> i; i++)
        if (allocation->capped >> i & 1)
            threshold_lower(&client->filters.capped_at, i, resources_unreserved(declined, pool->ledger.names[i]));
    if (allocation->offer.revocable) regular_headroom_await(pool, client, declined);
    quota_recheck(pool, &client->request); /* That makes it watch its account. */
}

void filters_end_capped(struct pool *pool, struct client *client) {
    for (uint64_t agent = 0; (agent = bits_next(&client->filters.capped_agents, agent)); pool->work -= WORK_VISIT) {
        struct filter_group *group = group_with(client, (uint32_t)agent);
        if (group) (void)bits_drop(&group->agents, agent);
    }
    client_wake(pool, client, &client->filters.capped_agents);
    bits_clear(&client->filters.capped_agents);
    client->filters.capped_at.lines = 0;
}

void filters_refresh(const struct pool *pool, struct machine *m) {
    for (uint32_t i = m->filters.row_count; i-- > 0;) {
        struct filter_row *row = &m->filters.rows[i];
        if (row->until_ms < pool->now_ms || row->clients.count == 0)
            row_drop(m, row);
        else
            row->covers = machine_is_offerable(m) && resources_contains(&row->amount, &m->free);
    }
}

/* ---- failure filters ---- */

static void failure_free(struct pool *pool, struct timer *timer) {
    struct failure *f = QUEUE_ENTRY(timer, struct failure, end);
    timer_stop(pool, &f->end);
    queue_remove(&f->in_failures);
    resources_done(&f->resources);
    free(f);
}

static void failure_over(struct pool *pool, struct timer *timer) {
    struct failure *f = QUEUE_ENTRY(timer, struct failure, end);
    machine_wake(pool, f->machine);
    timer_set(pool, &f->end, f->until_ms + FAILED_KEPT_MS, failure_free);
}

static struct failure *failure_find(const struct machine *m, const struct node *leaf, unsigned *ret_others) {
    *ret_others = 0;
    for (const struct queue *q = m->filters.failures.next; q != &m->filters.failures; q = q->next, ++*ret_others) {
        struct failure *f = QUEUE_ENTRY(q, struct failure, in_failures);
        if (f->framework == leaf->framework && f->role == leaf->role) return f;
    }
    return NULL;
}

void filter_outcome(struct pool *pool, const struct allocation *allocation, bool launched) {
    struct machine *m = allocation->machine;
    unsigned others;
    struct failure *f = failure_find(m, allocation->leaf, &others);
    if (launched) {
        if (f) failure_free(pool, &f->end);
        return;
    }
    if (!f) {
        if (others == FAILURES_MAX)
            failure_free(pool, &QUEUE_ENTRY(m->filters.failures.next, struct failure, in_failures)->end);
        f = pool_alloc(sizeof *f);
        *f = (struct failure){.machine = m, .framework = allocation->leaf->framework, .role = allocation->leaf->role};
        queue_push(&m->filters.failures, &f->in_failures);
    }
    /* Several offers may fail together, in one ACCEPT or in two. The filter covers their sum. */
    if (f->until_ms > pool->now_ms && resources_add(&f->resources, &allocation->offer.resources) == 0) return;
    if (allocation->capped && machine_agent(pool, m))
        agent_free_resources(machine_agent(pool, m), &f->resources); /* The capped offer stood for all of it. */
    else
        resources_copy(&f->resources, &allocation->offer.resources);
    if (f->count < FAILED_STEPS) f->count++;
    f->until_ms = pool->now_ms + failed_ms[f->count - 1];
    timer_set(pool, &f->end, f->until_ms, failure_over);
}

/* ---- both kinds ---- */

bool filter_applies(const struct pool *pool, const struct client *client, const struct machine *m,
                    const struct resources *free_now) {
    const struct filter_row *row = row_with(m, client);
    unsigned others;
    if (row && (free_now == &m->free ? row->covers : resources_contains(&row->amount, free_now)) &&
        group_with(client, m->number))
        return true;
    const struct failure *f = failure_find(m, &client->node, &others);
    return f && f->until_ms > pool->now_ms && resources_contains(&f->resources, free_now);
}

void filters_forget(struct pool *pool, struct machine *m) {
    while (m->filters.row_count > 0)
        row_drop(m, m->filters.rows);
    free(m->filters.rows);
    m->filters.rows = NULL;
    for (struct queue *q = m->filters.failures.next, *next; q != &m->filters.failures; q = next) {
        next = q->next;
        failure_free(pool, &QUEUE_ENTRY(q, struct failure, in_failures)->end);
    }
}

void filters_join(struct pool *pool, struct client *client) {
    struct filters *all = &pool->filters;
    client->filters.filter_id =
        all->free_ids.count ? (uint32_t)bits_take(&all->free_ids, &(uint64_t){0}) : ++all->last_id;
    queue_init(&client->filters.groups);
}

void filters_leave(struct pool *pool, struct client *client) {
    filters_revive(pool, client);
    (void)bits_add(&pool->filters.free_ids, client->filters.filter_id);
}

void filters_done(struct pool *pool) {
    bits_clear(&pool->filters.free_ids);
}
