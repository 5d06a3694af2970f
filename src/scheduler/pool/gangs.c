/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/gangs.h"

#include "scheduler/pool/private.h"
#include "scheduler/pool/victims.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/services/services.h"
#include "scheduler/state/stock.h"
#include "wire/resources_many.h"

#define SCAN_MS 200 /* the least time between two scans for one gang */
/* The pause is 1 ms longer for so many machines, and for each pending demand of a batch. */
#define MACHINES_PER_MS 10
#define EVICTING_MS     600000 /* A turn lasts so much longer while its victims are terminating. */
#define SCORED_MIN      64     /* So many full machines are scored, plus two for each member. */

enum placement_class {
    PLACEMENT_FREE,
    PLACEMENT_SOON, /* Offers or terminating tasks are in the way. */
    PLACEMENT_PREEMPTIBLE,
    PLACEMENT_BUSY, /* Tasks have to end by themselves. */
    PLACEMENT_STUCK /* The same, and none has ended there for a long time. */
};

/* From the highest bits down, the cost of a placement has its class, how much is missing for it, whether the machine
 * ranks badly, how many members are placed there before it, and whether it would need a new nomination. */
#define COST_CLASS 60
#define COST_LACK  12
#define COST_RANK  11
#define COST_CROWD 1
#define LACK_ONE   1024 /* stands for all that one member needs */

static enum placement_class class_of(const struct gang_placement *placement) {
    return (enum placement_class)(placement->cost >> COST_CLASS);
}

static struct nomination *nomination_on(const struct machine *m, const struct demand *gang) {
    for (struct nomination *nomination = NULL; (nomination = nomination_on_machine(&m->nominations, nomination));)
        if (nomination->request == &gang->request) return nomination;
    return NULL;
}

void gangs_init(struct pool *pool) {
    queue_init(&pool->gangs.scan_queue);
    queue_init(&pool->gangs.waiting_gangs);
}

void gang_scan_set(struct pool *pool, struct demand *gang, bool wanted) {
    if (!wanted) queue_remove(&gang->gang.in_scan_queue);
    if (wanted && queue_empty(&gang->gang.in_scan_queue))
        queue_push(&pool->gangs.scan_queue, &gang->gang.in_scan_queue);
}

void gang_withdraw(struct pool *pool, struct demand *gang) {
    struct gangs *all = &pool->gangs;
    bool first = all->accumulating == gang || all->waiting_gangs.next == &gang->gang.in_waiting_gangs;
    nominations_trim(pool, &gang->request, 0);
    queue_remove(&gang->gang.in_waiting_gangs);
    if (all->scanned == gang) all->scanned = NULL;
    if (all->accumulating == gang) all->accumulating = NULL;
    if (first && !all->accumulating && !queue_empty(&all->waiting_gangs))
        gang_scan_set(pool, QUEUE_ENTRY(all->waiting_gangs.next, struct demand, gang.in_waiting_gangs), true);
}

/* ---- quotas ---- */

static struct resources amounts_of(const struct demand *gang) {
    struct resources all = {0};
    for (uint32_t i = 0; i < gang->batch.gang; i++)
        resources_sum_add(&all, &gang->request.need->amounts);
    return all;
}

static bool limits_allow(struct pool *pool, const struct demand *gang, enum headroom_mode headroom_mode,
                         const struct resources *all) {
    struct headroom headroom;
    nominations_suppose(pool, &gang->request, true);
    ledger_headroom(&pool->ledger, gang->request.leaf->account, headroom_mode, &headroom);
    nominations_suppose(pool, &gang->request, false);
    return headroom_exceeded(&pool->ledger, &headroom, all) == 0;
}

/* ---- the start ---- */

/* Returns how many members fit, and takes them out of `available`. `sum`, unless NULL, gets their unreserved part. */
static uint32_t members_fit(struct pool *pool, const struct demand *gang, struct resources *available, int64_t most,
                            struct resources *sum) {
    struct resources taken;
    uint32_t count = 0;
    for (; count < most && resources_need_take(gang->request.need, available, &taken); count++) {
        resources_remain(available, &taken);
        if (sum) resources_keep_for(&taken, "*");
        if (sum) resources_sum_add(sum, &taken);
        resources_done(&taken);
        pool->work -= 2 * WORK_SUM;
    }
    return count;
}

/* A nomination that is not ready moves to the front, so that the next call ends at once. */
static bool all_are_ready(struct pool *pool, struct demand *gang) {
    struct resources available = {0}, all = {0};
    bool ready = request_nominated_tasks(&gang->request.nominations) == gang->batch.gang;
    for (struct nomination *nomination = NULL;
         ready && (nomination = nomination_of_request(&gang->request.nominations, nomination));) {
        const struct agent *agent = machine_agent(pool, nomination->machine);
        ready = agent && agent->status == AGENT_ACTIVE && !agent_drains(agent) &&
                nomination_is_ready(pool, nomination, &available) &&
                members_fit(pool, gang, &available, nomination->tasks, &all) == nomination->tasks;
        if (!ready) nomination_put_first(nomination);
    }
    ready = ready && limits_allow(pool, gang, HEADROOM_PREEMPTIBLE, &all);
    resources_done(&available);
    resources_done(&all);
    return ready;
}

bool gang_start(struct pool *pool, struct demand *gang) {
    struct machine *machines[BATCH_GANG_MAX];
    struct resources available = {0};
    uint32_t count = 0;
    if (!all_are_ready(pool, gang)) return false;
    for (const struct nomination *nomination = NULL;
         (nomination = nomination_of_request(&gang->request.nominations, nomination));) {
        for (uint32_t i = 0; i < nomination->tasks; i++)
            machines[count++] = nomination->machine;
    }
    gang_withdraw(pool, gang);
    for (uint32_t i = 0; i < count; i++) {
        agent_free_resources(machine_agent(pool, machines[i]), &available);
        deductions_apply(pool, machines[i], &(struct deductions){.demand = gang, .nominations = NOMINATIONS_NONE},
                         &available);
        if (demand_grant(pool, gang, machines[i], &available) != ANSWER_YES) break;
    }
    resources_done(&available);
    demand_retry(gang);
    return true;
}

/* ---- the scan ---- */

struct scan {
    struct pool *pool;
    struct demand *gang;
    struct resources amounts; /* of all members */
    struct preemptor preemptor;
    bool may_accumulate; /* It is not backing off, and its limits could allow it. */
};

static uint64_t highest_cost(const struct scan *s) {
    const struct gangs *all = &s->pool->gangs;
    return all->placement_count < s->gang->batch.gang ? UINT64_MAX : all->placements[all->placement_count - 1].cost;
}

static void placement_consider(const struct scan *s, struct gang_placement placement) {
    struct gangs *all = &s->pool->gangs;
    if (placement.cost >= highest_cost(s)) return;
    all->placement_count += all->placement_count < s->gang->batch.gang;
    uint32_t at = all->placement_count - 1;
    for (; at > 0 && all->placements[at - 1].cost > placement.cost; at--)
        all->placements[at] = all->placements[at - 1];
    all->placements[at] = placement;
}

static bool will_end(const struct scan *s, const struct task *task) {
    const struct state *state = s->pool->view.state;
    if (!task->holds || task->kill_wanted || task->framework == s->gang->request.leaf->framework) return true;
    const struct slot *slot = task->in_slot ? state_slot_of_task(state, task->number) : NULL;
    return !s->gang->gang.over_fair_share && (!slot || state_service(state, slot->service)->job);
}

/* Computes what is available after all tasks have gone that will end, and returns how many tasks the agent can take
 * then. */
static int64_t available_eventually(const struct scan *s, const struct machine *m, struct resources *ret) {
    const struct agent *agent = machine_agent(s->pool, m);
    int64_t tasks_left = s->pool->view.max_tasks(s->pool->view.ctx, m->number);
    resources_copy(ret, agent_stock(agent));
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        s->pool->work -= WORK_VISIT;
        if (will_end(s, task)) continue;
        struct resources taken = task_resources(task);
        resources_remain(ret, &taken);
        resources_done(&taken);
        s->pool->work -= 2 * WORK_SUM;
        tasks_left--;
    }
    for (const struct slot_reservation *reservation = NULL;
         (reservation = slot_reservation_on_machine(&m->slot_reservations, reservation));)
        resources_remain(ret, &reservation->need.amounts);
    resources_keep_for(ret, leaf_role(s->pool, s->gang->request.leaf));
    return tasks_left;
}

static uint64_t lack_of(const struct resources_size *each, uint32_t members, const struct resources_size *available) {
    __int128 most = 0;
    for (unsigned axis = 0; axis < AXES; axis++) {
        __int128 missing = (__int128)each->milli[axis] * members - available->milli[axis];
        if (each->milli[axis] && missing * LACK_ONE / each->milli[axis] > most)
            most = missing * LACK_ONE / each->milli[axis];
    }
    return (uint64_t)most;
}

/* Considers the placements on the machine, in each class up to `last`. */
static void placements_consider(const struct scan *s, const struct machine *m, enum placement_class last,
                                uint64_t rank) {
    struct pool *pool = s->pool;
    const struct demand *gang = s->gang;
    const struct nomination *own = nomination_on(m, gang);
    struct plan plan = {.preemptor = &s->preemptor,
                        .deductions = {.demand = gang, .nominations = NOMINATIONS_BEFORE, .nomination = own}};
    struct resources available = {0};
    struct resources_size before = {{0}}; /* what was available in the class before */
    uint32_t placed = 0, each = gang->batch.per_machine;
    int64_t most = each && each < gang->batch.gang ? each : gang->batch.gang;
    bool stuck = !machine_progress_ms(&m->serving) ||
                 pool->now_ms > machine_progress_ms(&m->serving) + machine_reservation_timeout_ms(pool, &gang->request);
    for (unsigned class = PLACEMENT_FREE; class <= last && placed < most; class += 1) {
        int64_t tasks_left = machine_tasks_left(pool, m);
        plan.deductions.with_offers = class != PLACEMENT_FREE;
        /* So it would be in its turn. */
        if (class == PLACEMENT_PREEMPTIBLE && !own) plan.deductions.nominations = NOMINATIONS_EVICTING;
        if (class == PLACEMENT_FREE) {
            agent_free_resources(machine_agent(pool, m), &available);
            deductions_apply(pool, m, &plan.deductions, &available);
        } else if (class == PLACEMENT_BUSY) {
            tasks_left = available_eventually(s, m, &available);
        } else {
            tasks_left += victims_available(pool, m, &plan, class == PLACEMENT_PREEMPTIBLE, &available);
        }
        const struct resources_size size = resources_size(&available);
        for (uint32_t fit = members_fit(pool, gang, &available, tasks_left < most ? tasks_left : most, NULL);
             placed < fit; placed++) {
            uint64_t cost = (uint64_t)(class == PLACEMENT_BUSY && stuck ? PLACEMENT_STUCK : class) << COST_CLASS;
            if (class >= PLACEMENT_PREEMPTIBLE) cost |= lack_of(&gang->request.size, placed + 1, &before) << COST_LACK;
            cost |= (uint64_t)(rank != 0) << COST_RANK | (uint64_t)(gang->packed ? 0 : placed) << COST_CROWD;
            placement_consider(s, (struct gang_placement){m->number, cost | (!own || placed >= own->tasks)});
        }
        before = size;
    }
    resources_done(&available);
}

/* Returns the first demand of the gang's role, if that outranks the gang and waits for the machine. Otherwise NULL. */
static const struct demand *rival_find(const struct scan *s, struct machine *m) {
    struct demand *first = batch_order_first(s->pool, s->gang->shape->leaf, m);
    struct resources available = {0};
    if (!first || !batch_order_outranks(first, s->gang)) return NULL;
    if (demand_rank(s->pool, first, m, &(uint64_t){0}) == ANSWER_NO) return NULL;
    (void)available_eventually(s, m, &available);
    bool fits = !resources_need_short(first->request.need, &available);
    resources_done(&available);
    return fits && limits_allow(s->pool, s->gang, HEADROOM_AFTER_PREEMPTIBLE, &first->request.need->amounts) ? first
                                                                                                             : NULL;
}

/* Whether placements that are not free are still worth a visit to each task of the machine. */
static bool is_worth_scoring(const struct scan *s, const struct machine *m) {
    const struct nomination *first = nomination_on_machine(&m->nominations, NULL);
    uint64_t highest = highest_cost(s) >> COST_CLASS;
    if (first && first->request == &s->gang->request) return true;
    if (!s->may_accumulate || highest == PLACEMENT_FREE || (first && first->evicts)) return false;
    if (highest > PLACEMENT_STUCK || s->pool->gangs.scored < SCORED_MIN + 2 * (uint64_t)s->gang->batch.gang)
        return true;
    return highest > PLACEMENT_PREEMPTIBLE && preemptible_count(&m->preemptibles) > 0 &&
           (s->preemptor.guarantee || s->preemptor.by_priority || s->preemptor.by_share);
}

/* This function and the next return false if they have to go on in the next cycle. */
static bool machine_scan(const struct scan *s, struct machine *m) {
    const struct resources_size *size = &s->gang->request.size;
    uint64_t rank;
    s->pool->work -= WORK_VISIT;
    machine_refresh(s->pool, m);
    if (!machine_is_schedulable(m) || machine_reserver(&m->reservation) || !resources_size_within(size, &m->total))
        return true;
    bool scores = is_worth_scoring(s, m);
    if (!scores && !resources_size_within(size, &m->obtainable)) return true;
    enum answer ranked_ok = demand_rank(s->pool, s->gang, m, &rank);
    if (ranked_ok != ANSWER_YES) return ranked_ok != ANSWER_LATER;
    /* A higher priority would evict the gang at once. A user with a lower share only keeps it from taking a turn. */
    const struct demand *rival = rival_find(s, m);
    if (rival && rival->batch.priority > s->gang->batch.priority) return true;
    if (rival && s->pool->gangs.accumulating != s->gang) scores = false;
    s->pool->work -= WORK_REFRESH;
    s->pool->gangs.scored += scores;
    placements_consider(s, m, scores ? PLACEMENT_BUSY : PLACEMENT_FREE, rank);
    return true;
}

/* It goes once round all machines, and begins behind the last one that an earlier scan has scored. */
static bool machines_scan(const struct scan *s) {
    struct pool *pool = s->pool;
    struct gangs *all = &pool->gangs;
    while (highest_cost(s) > 1) {
        uint64_t number = bits_next(machines_connected(&pool->machines), all->scan_cursor), scored = all->scored;
        if (!number && !all->wrapped) {
            all->wrapped = true;
            number = bits_next(machines_connected(&pool->machines), all->scan_cursor = 0);
        }
        if (!number || (all->wrapped && number > all->scan_last)) break;
        struct machine *m = machine_get(pool, number);
        if (pool->work <= 0 || !machine_scan(s, m)) return false;
        all->scan_cursor = number;
        if (all->scored > scored && !machine_nominated_tasks(&m->nominations)) all->next_start = number;
    }
    return true;
}

/* ---- accumulating ---- */

static uint32_t placements_on(const struct gangs *all, uint32_t agent) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < all->placement_count; i++)
        count += all->placements[i].agent == agent;
    return count;
}

/* A machine may have gone since the scan has passed it. The gang then has too few nominations until the next scan. */
static void nominations_move(struct pool *pool, struct demand *gang) {
    const struct gangs *all = &pool->gangs;
    for (uint32_t i = 0; i < all->placement_count; i++)
        if (machine_get(pool, all->placements[i].agent))
            machine_refresh(pool, machine_get(pool, all->placements[i].agent));
    for (struct nomination *nomination = nomination_of_request(&gang->request.nominations, NULL), *next; nomination;
         nomination = next) {
        next = nomination_of_request(&gang->request.nominations, nomination);
        if (nomination->tasks != placements_on(all, nomination->machine->number)) nomination_release(pool, nomination);
    }
    for (uint32_t i = 0; i < all->placement_count; i++) {
        struct machine *m = machine_get(pool, all->placements[i].agent);
        if (m && machine_is_schedulable(m) && !machine_reserver(&m->reservation) && !nomination_on(m, gang))
            (void)nomination_new(pool, &gang->request, m, gang->request.need, placements_on(all, m->number));
    }
}

/* A recent offer is likely to be answered, and its ACCEPT would fail. */
static void old_offers_rescind(struct pool *pool, const struct nomination *nomination) {
    struct machine *m = nomination->machine;
    struct resources available = {0};
    bool ready = !machine_has_allocations(&m->allocations) || nomination_is_ready(pool, nomination, &available);
    resources_done(&available);
    for (struct allocation *allocation = allocation_on_machine(&m->allocations, NULL), *next; !ready && allocation;
         allocation = next) {
        next = allocation_on_machine(&m->allocations, allocation);
        if (!allocation->offer.accepting && pool->now_ms >= allocation->offer.made_ms + POOL_OFFER_WAIT_MS)
            offer_rescind(pool, allocation, false);
    }
}

/* Evicts for all nominations of the gang, or else opens all their machines to backfill. */
static void nominations_advance(const struct scan *s) {
    struct pool *pool = s->pool;
    struct pending_request *request = &s->gang->request;
    bool evicts = request_nominated_tasks(&request->nominations) == s->gang->batch.gang &&
                  highest_cost(s) >> COST_CLASS <= PLACEMENT_PREEMPTIBLE;
    uint64_t due_ms = 0;
    for (const struct nomination *nomination = NULL;
         (nomination = nomination_of_request(&request->nominations, nomination));) {
        const struct resources_size size = resources_size(&nomination->need.amounts);
        struct plan plan = {.preemptor = &s->preemptor,
                            .deductions = {s->gang, true, NOMINATIONS_BEFORE, nomination},
                            .need = &nomination->need,
                            .tasks = nomination->tasks};
        uint64_t own_ms = backfill_due_ms(pool, nomination->machine, &size);
        if (own_ms > due_ms) due_ms = own_ms;
        evicts = evicts && victims_choose(pool, nomination->machine, &plan);
    }
    evicts = evicts && limits_allow(pool, s->gang, HEADROOM_AFTER_TERMINATING, &s->amounts);
    for (struct nomination *nomination = NULL;
         (nomination = nomination_of_request(&request->nominations, nomination));) {
        victims_finish(pool, nomination->machine, evicts);
        nomination->evicts = evicts;
        nomination->by_share = evicts && (nomination->by_share || preemptor_reclaims_share(&s->preemptor));
        backfill_open(pool, nomination->machine, request, evicts ? 0 : due_ms);
        old_offers_rescind(pool, nomination);
    }
}

static bool is_evicting(const struct demand *gang) {
    return request_nominated_tasks(&gang->request.nominations) &&
           nomination_of_request(&gang->request.nominations, NULL)->evicts;
}

/* The scan judges each victim by itself. A fair share may not cover all of them together, so this tries the plan. */
static bool share_covers_placements(const struct scan *s) {
    struct pool *pool = s->pool;
    const struct gangs *all = &pool->gangs;
    struct machine *planned[BATCH_GANG_MAX];
    uint32_t count = 0;
    bool covers = true;
    for (uint32_t i = 0; covers && i < all->placement_count; i++) {
        struct machine *m = machine_get(pool, all->placements[i].agent);
        uint32_t at = 0;
        while (at < count && planned[at] != m)
            at++;
        if (at < count) continue;
        struct resources_need need = {0};
        struct plan plan = {.preemptor = &s->preemptor,
                            .deductions = {s->gang, true, NOMINATIONS_EVICTING, NULL},
                            .need = &need,
                            .tasks = placements_on(all, all->placements[i].agent)};
        covers = m && machine_is_schedulable(m);
        for (uint32_t member = 0; covers && member < plan.tasks; member++)
            covers = resources_need_add(&need, s->gang->request.need) == 0;
        covers = covers && victims_choose(pool, m, &plan);
        if (covers) planned[count++] = m;
        resources_need_done(&need);
    }
    while (count > 0)
        victims_finish(pool, planned[--count], false);
    return covers;
}

/* Gangs get the turn in the order in which they came. A higher priority of the same role, and a gang that can evict,
 * take it out of order. */
static bool turn_take(const struct scan *s) {
    struct gangs *all = &s->pool->gangs;
    struct demand *gang = s->gang, *other = all->accumulating;
    if (other == gang) return true;
    if (queue_empty(&gang->gang.in_waiting_gangs)) queue_push(&all->waiting_gangs, &gang->gang.in_waiting_gangs);
    bool is_higher = other && other->request.leaf == gang->request.leaf && other->batch.priority < gang->batch.priority;
    bool evicts =
        highest_cost(s) >> COST_CLASS <= PLACEMENT_PREEMPTIBLE &&
        (s->preemptor.guarantee || s->preemptor.by_priority || (s->preemptor.by_share && share_covers_placements(s)));
    if (other ? is_evicting(other) || !(is_higher || evicts)
              : all->waiting_gangs.next != &gang->gang.in_waiting_gangs && !evicts)
        return false;
    queue_remove(&gang->gang.in_waiting_gangs);
    all->accumulating = gang;
    all->least_lack = UINT64_MAX;
    if (other) gang_withdraw(s->pool, other);
    if (other) queue_push(all->waiting_gangs.next, &other->gang.in_waiting_gangs);
    return true;
}

static bool turn_has_expired(struct pool *pool, const struct demand *gang) {
    struct gangs *all = &pool->gangs;
    uint64_t lack = 0;
    for (const struct gang_placement *placement = all->placements; placement < all->placements + all->placement_count;
         placement++)
        if (class_of(placement) >= PLACEMENT_BUSY) lack += 1 + (uint32_t)(placement->cost >> COST_LACK);
    if (lack < all->least_lack) {
        all->least_lack = lack;
        all->expiry_ms = pool->now_ms + machine_reservation_timeout_ms(pool, &gang->request);
    }
    return pool->now_ms >= all->expiry_ms + (is_evicting(gang) ? EVICTING_MS : 0);
}

static void scan_conclude(const struct scan *s) {
    struct pool *pool = s->pool;
    struct demand *gang = s->gang;
    if (highest_cost(s) >> COST_CLASS == PLACEMENT_FREE) {
        nominations_move(pool, gang);
        if (gang_start(pool, gang)) return;
        if (pool->gangs.accumulating != gang) nominations_trim(pool, &gang->request, 0);
    }
    if (highest_cost(s) == UINT64_MAX || !s->may_accumulate) {
        gang_withdraw(pool, gang);
    } else if (turn_take(s)) {
        if (turn_has_expired(pool, gang)) {
            gang->gang.gang_backoff_ms = pool->now_ms + POOL_STARVING_MS;
            gang_withdraw(pool, gang);
            return;
        }
        nominations_move(pool, gang);
        nominations_advance(s);
    }
}

/* ---- one cycle ---- */

static struct scan scan_resume(struct pool *pool, struct demand *gang) {
    struct gangs *all = &pool->gangs;
    struct scan s = {.pool = pool, .gang = gang, .amounts = amounts_of(gang)};
    bool accumulates = all->accumulating == gang;
    if (all->scanned != gang) {
        all->scanned = gang;
        all->scan_cursor = all->scan_last = all->next_start;
        all->scored = all->placement_count = 0;
        all->wrapped = false;
    }
    tree_refresh(pool);
    nominations_suppose(pool, &gang->request, true);
    s.preemptor = preemptor_of(pool, &gang->request, &s.amounts);
    nominations_suppose(pool, &gang->request, false);
    s.preemptor.of_backfill = accumulates;
    s.may_accumulate =
        pool->now_ms >= gang->gang.gang_backoff_ms && limits_allow(pool, gang, HEADROOM_AFTER_PREEMPTIBLE, &s.amounts);
    if (!accumulates)
        gang->gang.over_fair_share =
            !s.preemptor.guarantee && gang->request.leaf->share > leaf_fair_share(pool, gang->request.leaf);
    pool->work -= WORK_REFRESH + (int64_t)gang->batch.gang * WORK_SUM;
    return s;
}

void gangs_run(struct pool *pool) {
    struct gangs *all = &pool->gangs;
    for (bool over = true; over && !queue_empty(&all->scan_queue) && pool->work > 0;) {
        struct demand *gang = QUEUE_ENTRY(all->scan_queue.next, struct demand, gang.in_scan_queue);
        struct scan s = scan_resume(pool, gang);
        over = machines_scan(&s);
        if (over) {
            uint64_t pause_ms = machines_connected(&pool->machines)->count / MACHINES_PER_MS +
                                (all->accumulating == gang ? 0 : pending_batch_demands(&pool->demands));
            all->scanned = NULL;
            queue_remove(&gang->gang.in_scan_queue);
            demand_retry_at(gang, pool->now_ms + SCAN_MS + pause_ms);
            scan_conclude(&s);
        }
        resources_done(&s.amounts);
    }
}
