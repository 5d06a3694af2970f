/* SPDX-License-Identifier: Apache-2.0
 * A gang starts whole or not at all. A survey of the machines finds the cheapest seat for each member. If all seats are
 * free, the gang starts. If there are too few, even with all tasks gone that will end, it keeps nothing.
 *
 * Otherwise it collects: it gets berths for its seats, and further surveys move them to better ones. Only one gang
 * collects at a time, so no two can each keep what the other needs. Its turn lapses when it has come no closer for as
 * long as a hold would wait. It evicts only if that frees all its seats. */
#include "scheduler/pool/private.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/services/services.h"
#include "scheduler/state/stock.h"

#define SURVEY_MS       200    /* between two of one gang, at least */
#define MACHINES_PER_MS 10     /* and longer in a large cluster, or among many batches */
#define EVICTING_MS     600000 /* by which a turn is longer while its victims are leaving */
#define WEIGHED_LEAST   64     /* full machines that are compared, beside two for each member */

enum seat_class {
    SEAT_FREE,
    SEAT_COMING, /* offers, or tasks that are leaving, stand in the way */
    SEAT_EVICTABLE,
    SEAT_BUSY, /* tasks have to end by themselves */
    SEAT_STUCK /* and none has ended there for long */
};

/* From the highest bits down, a seat's cost has its class, what is missing for it, whether the machine ranks badly,
 * how many members are there before it, and whether it would be a new berth. */
#define COST_CLASS 60
#define COST_LACK  12
#define COST_RANK  11
#define COST_CROWD 1
#define LACK_ONE   1024 /* all that a member needs */

static enum seat_class class_of(const struct seat *seat) {
    return (enum seat_class)(seat->cost >> COST_CLASS);
}

static struct berth *berth_on(const struct machine *m, const struct demand *gang) {
    for (const struct queue *q = m->berths.next; q != &m->berths; q = q->next)
        if (QUEUE_ENTRY(q, struct berth, on_machine)->wish == &gang->wish)
            return QUEUE_ENTRY(q, struct berth, on_machine);
    return NULL;
}

/* ---- quotas ---- */

static struct resources amounts_of(const struct demand *gang) {
    struct resources all = {0};
    for (uint32_t i = 0; i < gang->batch.gang; i++)
        resources_sum_add(&all, &gang->wish.need->amounts);
    return all;
}

static bool limits_allow(struct pool *pool, const struct demand *gang, enum asking asking,
                         const struct resources *all) {
    struct allowance allowance;
    berths_suppose(pool, &gang->wish, true);
    ledger_allowance(&pool->ledger, gang->wish.leaf->account, asking, &allowance);
    berths_suppose(pool, &gang->wish, false);
    return allowance_passed(&pool->ledger, &allowance, all) == 0;
}

/* ---- the start ---- */

/* Returns how many members fit, and takes them out of the room. `sum`, unless NULL, gets their unreserved part. */
static uint32_t members_fit(struct pool *pool, const struct demand *gang, struct resources *room, int64_t most,
                            struct resources *sum) {
    struct resources taken;
    uint32_t count = 0;
    for (; count < most && resources_need_take(gang->wish.need, room, &taken); count++) {
        resources_remain(room, &taken);
        if (sum) resources_keep_for(&taken, "*");
        if (sum) resources_sum_add(sum, &taken);
        resources_done(&taken);
        pool->work -= 2 * WORK_SUM;
    }
    return count;
}

/* A berth that is not ready goes to the front, where the next look ends at once. */
static bool all_are_ready(struct pool *pool, struct demand *gang) {
    struct queue *berths = &gang->wish.berths;
    struct resources room = {0}, all = {0};
    bool ready = gang->wish.berthed == gang->batch.gang;
    for (struct queue *q = berths->next; ready && q != berths; q = q->next) {
        const struct berth *berth = QUEUE_ENTRY(q, struct berth, of_wish);
        const struct agent *agent = machine_agent(pool, berth->machine);
        ready = agent && agent->status == AGENT_ACTIVE && !agent_drains(agent) && berth_is_ready(pool, berth, &room) &&
                members_fit(pool, gang, &room, berth->tasks, &all) == berth->tasks;
        if (ready) continue;
        queue_remove(q);
        queue_push(berths->next, q);
    }
    ready = ready && limits_allow(pool, gang, ASKING_BORROW, &all);
    resources_done(&room);
    resources_done(&all);
    return ready;
}

bool gang_start(struct pool *pool, struct demand *gang) {
    struct machine *machines[BATCH_GANG_MAX];
    struct resources room = {0};
    uint32_t count = 0;
    if (!all_are_ready(pool, gang)) return false;
    for (const struct queue *q = gang->wish.berths.next; q != &gang->wish.berths; q = q->next) {
        const struct berth *berth = QUEUE_ENTRY(q, struct berth, of_wish);
        for (uint32_t i = 0; i < berth->tasks; i++)
            machines[count++] = berth->machine;
    }
    gang_withdraw(pool, gang);
    for (uint32_t i = 0; i < count; i++) {
        agent_free_resources(machine_agent(pool, machines[i]), &room);
        promises_subtract(pool, machines[i], &(struct outlook){.demand = gang, .berths = BERTHS_NONE}, &room);
        if (demand_grant(pool, gang, machines[i], &room) != ANSWER_YES) break;
    }
    resources_done(&room);
    demand_retry(gang);
    return true;
}

/* ---- the survey ---- */

struct survey {
    struct pool *pool;
    struct demand *gang;
    struct resources amounts; /* of all members */
    struct warrant warrant;
    bool may_collect; /* its limits could have room for it */
};

static uint64_t dearest_cost(const struct survey *s) {
    const struct gangs *all = &s->pool->gangs;
    return all->seat_count < s->gang->batch.gang ? UINT64_MAX : all->seats[all->seat_count - 1].cost;
}

static void seat_offer(const struct survey *s, struct seat seat) {
    struct gangs *all = &s->pool->gangs;
    if (seat.cost >= dearest_cost(s)) return;
    all->seat_count += all->seat_count < s->gang->batch.gang;
    uint32_t at = all->seat_count - 1;
    for (; at > 0 && all->seats[at - 1].cost > seat.cost; at--)
        all->seats[at] = all->seats[at - 1];
    all->seats[at] = seat;
}

static bool will_end(const struct survey *s, const struct task *task) {
    const struct state *state = s->pool->view.state;
    if (!task->holds || task->kill_wanted || task->framework == s->gang->wish.leaf->framework) return true;
    const struct slot *slot = task->in_slot ? state_slot_of_task(state, task->number) : NULL;
    return !s->gang->rich && (!slot || state_service(state, slot->service)->job);
}

/* Computes the room when all tasks have gone that will end, and returns how many places the agent has then. */
static int64_t room_at_last(const struct survey *s, const struct machine *m, struct resources *ret) {
    const struct agent *agent = machine_agent(s->pool, m);
    int64_t places = s->pool->view.places(s->pool->view.ctx, m->number);
    resources_copy(ret, agent_stock(agent));
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        s->pool->work -= WORK_LOOK;
        if (will_end(s, task)) continue;
        struct resources taken = task_resources(task);
        resources_remain(ret, &taken);
        resources_done(&taken);
        s->pool->work -= 2 * WORK_SUM;
        places--;
    }
    for (const struct queue *q = m->rooms.next; q != &m->rooms; q = q->next)
        resources_remain(ret, &QUEUE_ENTRY(q, struct room, on_machine)->need.amounts);
    resources_keep_for(ret, leaf_role(s->pool, s->gang->wish.leaf));
    return places;
}

static uint64_t lack_of(const struct resources_size *each, uint32_t members, const struct resources_size *room) {
    __int128 most = 0;
    for (unsigned axis = 0; axis < AXES; axis++) {
        __int128 missing = (__int128)each->milli[axis] * members - room->milli[axis];
        if (each->milli[axis] && missing * LACK_ONE / each->milli[axis] > most)
            most = missing * LACK_ONE / each->milli[axis];
    }
    return (uint64_t)most;
}

/* Offers the machine's seats of each class up to `last`. */
static void seats_offer(const struct survey *s, const struct machine *m, enum seat_class last, uint64_t rank) {
    struct pool *pool = s->pool;
    const struct demand *gang = s->gang;
    const struct berth *own = berth_on(m, gang);
    struct plan plan = {.warrant = &s->warrant, .outlook = {.demand = gang, .berths = BERTHS_BEFORE, .berth = own}};
    struct resources room = {0};
    struct resources_size before = {{0}}; /* the room of the class before */
    uint32_t seated = 0, each = gang->batch.per_machine;
    int64_t most = each && each < gang->batch.gang ? each : gang->batch.gang;
    bool stuck = !m->freed_ms || pool->now_ms > m->freed_ms + hold_patience_ms(pool, &gang->wish);
    for (unsigned class = SEAT_FREE; class <= last && seated < most; class += 1) {
        int64_t places = machine_places(pool, m);
        plan.outlook.with_offers = class != SEAT_FREE;
        if (class == SEAT_EVICTABLE && !own) plan.outlook.berths = BERTHS_EVICTING; /* as it would be in its turn */
        if (class == SEAT_FREE) {
            agent_free_resources(machine_agent(pool, m), &room);
            promises_subtract(pool, m, &plan.outlook, &room);
        } else if (class == SEAT_BUSY) {
            places = room_at_last(s, m, &room);
        } else {
            places += victims_room(pool, m, &plan, class == SEAT_EVICTABLE, &room);
        }
        const struct resources_size size = resources_size(&room);
        for (uint32_t fit = members_fit(pool, gang, &room, places < most ? places : most, NULL); seated < fit;
             seated++) {
            uint64_t cost = (uint64_t)(class == SEAT_BUSY && stuck ? SEAT_STUCK : class) << COST_CLASS;
            if (class >= SEAT_EVICTABLE) cost |= lack_of(&gang->wish.size, seated + 1, &before) << COST_LACK;
            cost |= (uint64_t)(rank != 0) << COST_RANK | (uint64_t)(gang->packed ? 0 : seated) << COST_CROWD;
            seat_offer(s, (struct seat){m->number, cost | (!own || seated >= own->tasks)});
        }
        before = size;
    }
    resources_done(&room);
}

/* A higher priority of its role that waits for the machine would evict the gang at once. */
static bool is_outranked(const struct survey *s, struct machine *m) {
    struct demand *first = precedence_first(s->pool, s->gang->shape->leaf, m);
    struct resources room = {0};
    if (!first || first->batch.priority <= s->gang->batch.priority) return false;
    if (demand_suited(s->pool, first, m, &(uint64_t){0}) == ANSWER_NO) return false;
    (void)room_at_last(s, m, &room);
    bool fits = !resources_need_short(first->wish.need, &room);
    resources_done(&room);
    return fits && limits_allow(s->pool, s->gang, ASKING_ALONE, &first->wish.need->amounts);
}

/* Whether seats that are not free are still worth the look at each task. */
static bool is_worth_weighing(const struct survey *s, const struct machine *m) {
    const struct berth *first = m->berthed ? QUEUE_ENTRY(m->berths.next, struct berth, on_machine) : NULL;
    uint64_t dearest = dearest_cost(s) >> COST_CLASS;
    if (first && first->wish == &s->gang->wish) return true;
    if (!s->may_collect || dearest == SEAT_FREE || (first && first->evicts)) return false;
    if (dearest > SEAT_STUCK || s->pool->gangs.weighed < WEIGHED_LEAST + 2 * (uint64_t)s->gang->batch.gang) return true;
    return dearest > SEAT_EVICTABLE && m->borrower_count > 0 && (s->warrant.title || s->warrant.outranks);
}

/* These two return false if they have to go on in the next piece. */
static bool machine_survey(const struct survey *s, struct machine *m) {
    const struct resources_size *size = &s->gang->wish.size;
    uint64_t rank;
    s->pool->work -= WORK_LOOK;
    machine_refresh(s->pool, m);
    if (!m->takes || m->holder || !resources_size_within(size, &m->total)) return true;
    bool weighs = is_worth_weighing(s, m);
    if (!weighs && !resources_size_within(size, &m->spare)) return true;
    enum answer suited = demand_suited(s->pool, s->gang, m, &rank);
    if (suited != ANSWER_YES || is_outranked(s, m)) return suited != ANSWER_LATER;
    s->pool->work -= WORK_REFRESH;
    s->pool->gangs.weighed += weighs;
    seats_offer(s, m, weighs ? SEAT_BUSY : SEAT_FREE, rank);
    return true;
}

/* It goes once round all machines, from where the last one has weighed its last. */
static bool machines_survey(const struct survey *s) {
    struct pool *pool = s->pool;
    struct gangs *all = &pool->gangs;
    while (dearest_cost(s) > 1) {
        uint64_t number = bits_next(&pool->linked, all->cursor), weighed = all->weighed;
        if (!number && !all->wrapped) {
            all->wrapped = true;
            number = bits_next(&pool->linked, all->cursor = 0);
        }
        if (!number || (all->wrapped && number > all->last)) break;
        struct machine *m = machine_get(pool, number);
        if (pool->work <= 0 || !machine_survey(s, m)) return false;
        all->cursor = number;
        if (all->weighed > weighed && !m->berthed) all->rover = number;
    }
    return true;
}

/* ---- collecting ---- */

static uint32_t seats_on(const struct gangs *all, uint32_t agent) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < all->seat_count; i++)
        count += all->seats[i].agent == agent;
    return count;
}

/* A machine may have gone since the survey has passed it. The gang then has too few berths until the next. */
static void berths_move(struct pool *pool, struct demand *gang) {
    const struct gangs *all = &pool->gangs;
    for (uint32_t i = 0; i < all->seat_count; i++)
        if (machine_get(pool, all->seats[i].agent)) machine_refresh(pool, machine_get(pool, all->seats[i].agent));
    for (struct queue *q = gang->wish.berths.next, *next; q != &gang->wish.berths; q = next) {
        struct berth *berth = QUEUE_ENTRY(q, struct berth, of_wish);
        next = q->next;
        if (berth->tasks != seats_on(all, berth->machine->number)) berth_release(pool, berth);
    }
    for (uint32_t i = 0; i < all->seat_count; i++) {
        struct machine *m = machine_get(pool, all->seats[i].agent);
        if (m && m->takes && !m->holder && !berth_on(m, gang))
            (void)berth_make(pool, &gang->wish, m, gang->wish.need, seats_on(all, m->number));
    }
}

/* A young offer is likely to be answered, and its ACCEPT would fail. */
static void old_offers_rescind(struct pool *pool, const struct berth *berth) {
    struct machine *m = berth->machine;
    struct resources room = {0};
    bool ready = queue_empty(&m->loans) || berth_is_ready(pool, berth, &room);
    resources_done(&room);
    for (struct queue *q = m->loans.next, *next; !ready && q != &m->loans; q = next) {
        struct loan *loan = QUEUE_ENTRY(q, struct loan, on_machine);
        next = q->next;
        if (!loan->offer.accepting && pool->now_ms >= loan->offer.made_ms + POOL_PATIENCE_MS)
            loan_rescind(pool, loan, false);
    }
}

/* Evicts for all berths, or else opens all to fillers. */
static void berths_tend(const struct survey *s) {
    struct pool *pool = s->pool;
    struct wish *wish = &s->gang->wish;
    bool evicts = wish->berthed == s->gang->batch.gang && dearest_cost(s) >> COST_CLASS <= SEAT_EVICTABLE;
    uint64_t due_ms = 0;
    for (const struct queue *q = wish->berths.next; q != &wish->berths; q = q->next) {
        const struct berth *berth = QUEUE_ENTRY(q, struct berth, of_wish);
        const struct resources_size size = resources_size(&berth->need.amounts);
        struct plan plan = {.warrant = &s->warrant,
                            .outlook = {s->gang, true, BERTHS_BEFORE, berth},
                            .need = &berth->need,
                            .tasks = berth->tasks};
        uint64_t own_ms = backfill_due_ms(pool, berth->machine, &size);
        if (own_ms > due_ms) due_ms = own_ms;
        evicts = evicts && victims_choose(pool, berth->machine, &plan);
    }
    evicts = evicts && limits_allow(pool, s->gang, ASKING_SOON, &s->amounts);
    for (const struct queue *q = wish->berths.next; q != &wish->berths; q = q->next) {
        struct berth *berth = QUEUE_ENTRY(q, struct berth, of_wish);
        victims_settle(pool, berth->machine, evicts);
        berth->evicts = evicts;
        backfill_open(pool, berth->machine, wish, evicts ? 0 : due_ms);
        old_offers_rescind(pool, berth);
    }
}

static bool is_evicting(const struct demand *gang) {
    return gang->wish.berthed && QUEUE_ENTRY(gang->wish.berths.next, struct berth, of_wish)->evicts;
}

/* The turn goes round. It is taken out of order by a higher priority of the same role, and by a gang that can evict. */
static bool turn_take(const struct survey *s) {
    struct gangs *all = &s->pool->gangs;
    struct demand *gang = s->gang, *other = all->collector;
    if (other == gang) return true;
    if (queue_empty(&gang->in_contenders)) queue_push(&all->contenders, &gang->in_contenders);
    bool outranks = other && other->wish.leaf == gang->wish.leaf && other->batch.priority < gang->batch.priority;
    bool evicts = (s->warrant.title || s->warrant.outranks) && dearest_cost(s) >> COST_CLASS <= SEAT_EVICTABLE;
    if (other ? is_evicting(other) || !(outranks || evicts) : all->contenders.next != &gang->in_contenders && !evicts)
        return false;
    queue_remove(&gang->in_contenders);
    all->collector = gang;
    all->least_lack = UINT64_MAX;
    if (other) gang_withdraw(s->pool, other);
    if (other) queue_push(all->contenders.next, &other->in_contenders);
    return true;
}

static bool turn_has_lapsed(struct pool *pool, const struct demand *gang) {
    struct gangs *all = &pool->gangs;
    uint64_t lack = 0;
    for (const struct seat *seat = all->seats; seat < all->seats + all->seat_count; seat++)
        if (class_of(seat) >= SEAT_BUSY) lack += 1 + (uint32_t)(seat->cost >> COST_LACK);
    if (lack < all->least_lack) {
        all->least_lack = lack;
        all->lapse_ms = pool->now_ms + hold_patience_ms(pool, &gang->wish);
    }
    return pool->now_ms >= all->lapse_ms + (is_evicting(gang) ? EVICTING_MS : 0);
}

static void survey_conclude(const struct survey *s) {
    struct pool *pool = s->pool;
    struct demand *gang = s->gang;
    if (dearest_cost(s) >> COST_CLASS == SEAT_FREE) {
        berths_move(pool, gang);
        if (gang_start(pool, gang)) return;
        if (pool->gangs.collector != gang) berths_trim(pool, &gang->wish, 0);
    }
    if (dearest_cost(s) == UINT64_MAX || !s->may_collect) {
        gang_withdraw(pool, gang);
    } else if (turn_take(s)) {
        if (turn_has_lapsed(pool, gang)) {
            gang->wish.calm_ms = pool->now_ms + POOL_STARVING_MS;
            gang_withdraw(pool, gang);
            return;
        }
        berths_move(pool, gang);
        berths_tend(s);
    }
}

/* ---- one piece of work ---- */

static void survey_due(struct pool *pool, struct timer *timer) {
    (void)pool;
    demand_retry(QUEUE_ENTRY(timer, struct demand, awaits));
}

static struct survey survey_resume(struct pool *pool, struct demand *gang) {
    struct gangs *all = &pool->gangs;
    struct survey s = {.pool = pool, .gang = gang, .amounts = amounts_of(gang)};
    bool collects = all->collector == gang;
    if (all->surveyed != gang) {
        all->surveyed = gang;
        all->cursor = all->last = all->rover;
        all->weighed = all->seat_count = 0;
        all->wrapped = false;
    }
    tree_settle(pool);
    berths_suppose(pool, &gang->wish, true);
    s.warrant = warrant_of(pool, &gang->wish, &s.amounts);
    berths_suppose(pool, &gang->wish, false);
    s.warrant.fillers = collects;
    s.may_collect = pool->now_ms >= gang->wish.calm_ms && limits_allow(pool, gang, ASKING_ALONE, &s.amounts);
    if (!collects) gang->rich = !s.warrant.title && gang->wish.leaf->share > leaf_fair_share(pool, gang->wish.leaf);
    pool->work -= WORK_REFRESH + (int64_t)gang->batch.gang * WORK_SUM;
    return s;
}

void gangs_run(struct pool *pool) {
    struct gangs *all = &pool->gangs;
    for (bool over = true; over && !queue_empty(&all->surveys) && pool->work > 0;) {
        struct demand *gang = QUEUE_ENTRY(all->surveys.next, struct demand, in_surveys);
        struct survey s = survey_resume(pool, gang);
        over = machines_survey(&s);
        if (over) {
            uint64_t pause_ms =
                pool->linked.count / MACHINES_PER_MS + (all->collector == gang ? 0 : pool->batch_demands);
            all->surveyed = NULL;
            queue_remove(&gang->in_surveys);
            timer_set(pool, &gang->awaits, pool->now_ms + SURVEY_MS + pause_ms, survey_due);
            survey_conclude(&s);
        }
        resources_done(&s.amounts);
    }
}
