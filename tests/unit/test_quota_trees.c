/* SPDX-License-Identifier: Apache-2.0
 * The pool against an independent model, over random trees of roles with weights, guarantees and limits.
 *
 * The model (quota_model.h) knows only what this test has set, launched and ended. It judges:
 *
 *   limits, guarantees   of each offer
 *   shares               whenever one offer is out: nobody who could have had it was poorer by its weight
 *   starvation           whenever none is out: no task that is wanted and allowed fits an agent
 *   the promise          in trees with tasks of one size: a role that comes last gets all of its guarantee
 *
 * QUOTA_TREES sets the number of trees, and QUOTA_SEED the first one. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/rng.h"
#include "planner_rig.h"
#include "quota_model.h"

#define ROLES     50
#define AGENTS    12
#define CPUS      16 /* of an agent, each with MB_EACH */
#define MB_EACH   1000
#define TASKS_MAX (AGENTS * CPUS * 2)
#define CHURN     40 /* tasks that end, one by one */

enum { CPU, MEM };

struct team { /* a role, with at most one framework, which wants any number of equal tasks */
    char name[48];
    uint32_t weight_milli, framework;
    bool has_framework;
    struct model_amount task;
};

static struct {
    struct rig rig;
    struct rng rng;
    struct model model;
    struct team teams[ROLES];
    struct model_amount free[AGENTS + 1], used[ROLES]; /* `used` has no offers */
    struct {
        uint64_t number;
        int role;
    } tasks[TASKS_MAX];
    unsigned task_count;
    uint64_t seed, ids, next_offer;
    bool uniform;
} t;

static struct { uint64_t offers, cut, ordered, contested, over_limit, kept, promises; } seen;

#define WRONG(format, ...) fail_msg("tree %llu: " format, (unsigned long long)t.seed, __VA_ARGS__)

static int64_t pick(int64_t least, int64_t most) {
    return least + (int64_t)rng_below(&t.rng, (uint64_t)(most - least + 1));
}

static bool fits(struct model_amount part, struct model_amount whole) {
    return part.of[CPU] <= whole.of[CPU] && part.of[MEM] <= whole.of[MEM];
}

static struct model_amount amount_of(const struct resources *r) {
    return (struct model_amount){{resources_amount(r, "cpus"), resources_amount(r, "mem")}};
}

static void add(struct model_amount *sum, struct model_amount more, int sign) {
    for (int kind = CPU; kind <= MEM; kind++)
        sum->of[kind] += sign * more.of[kind];
}

static void take(int role, uint32_t agent, struct model_amount amount, int sign) {
    add(&t.model.roles[role].own, amount, sign);
    add(&t.free[agent], amount, -sign);
    t.model.free = (struct model_amount){{0}};
    for (int a = 1; a <= AGENTS; a++)
        if (fits((struct model_amount){{10, 32000}}, t.free[a])) add(&t.model.free, t.free[a], 1);
}

/* ---- the tree ---- */

static void amount_text(struct model_amount amount, int64_t none, char ret[64]) {
    int len = 0;
    *ret = '\0';
    for (int kind = CPU; kind <= MEM; kind++)
        if (amount.of[kind] != none)
            len += snprintf(ret + len, 32, "%s:%lld;", model_kinds[kind], (long long)amount.of[kind] / 1000);
}

static void terms_set(int first, int count) {
    static char texts[ROLES][2][64];
    Conclave__Log__RoleTerms terms[ROLES], *list[ROLES];
    for (int i = 0, r = first; i < count; i++, r++) {
        conclave__log__role_terms__init(list[i] = &terms[i]);
        amount_text(t.model.roles[r].guarantee, 0, terms[i].guarantee = texts[i][0]);
        amount_text(t.model.roles[r].limit, MODEL_NONE, terms[i].limit = texts[i][1]);
        terms[i].role = t.teams[r].name;
        terms[i].has_weight_milli = true;
        terms[i].weight_milli = t.teams[r].weight_milli;
    }
    if (RIG_DO(&t.rig, role_set, .n_roles = (size_t)count, .roles = list, .has_force = count == 1,
               .force = count == 1) > OUTCOME_NO_CHANGE)
        WRONG("%s", t.rig.w.outcome->reason);
}

static void limit_draw(int r, const int64_t guaranteed[]) {
    for (int kind = CPU; kind <= MEM; kind++) {
        int64_t unit = kind == CPU ? 1000 : MB_EACH * 1000;
        t.model.roles[r].limit.of[kind] = pick(0, 3) ? MODEL_NONE : (guaranteed[r] + pick(0, 12)) * unit;
    }
    t.model.roles[r].limit.of[2] = MODEL_NONE;
}

/* `guaranteed` is in processors, each with MB_EACH. It has the roles below. */
static void tree_draw(int64_t guaranteed[ROLES]) {
    static const uint32_t weights[] = {1000, 1000, 500, 2000, 3500, 10000};
    int64_t left = pick(0, AGENTS * CPUS * 3 / 4);
    t.model = (struct model){.count = ROLES};
    for (int r = 0; r < ROLES; r++) {
        int parent = r == 0 || pick(0, 4) == 0 ? MODEL_NONE : (int)pick(0, r - 1);
        if (parent != MODEL_NONE && strlen(t.teams[parent].name) > 12) parent = MODEL_NONE;
        t.model.roles[r].parent = parent;
        struct team team = {.weight_milli = weights[pick(0, 5)], .has_framework = pick(0, 2) > 0};
        snprintf(team.name, sizeof team.name, "%.16s%sr%d", parent < 0 ? "" : t.teams[parent].name,
                 parent < 0 ? "" : "/", r);
        team.task.of[CPU] = t.uniform ? 1000 : 500 * pick(1, 6);
        team.task.of[MEM] = MB_EACH * (t.uniform ? 1000 : 500 * pick(1, 6));
        t.teams[r] = team;
        guaranteed[r] = 0;
    }
    for (int r = ROLES - 1; r >= 0; r--) {
        int64_t own = pick(0, 3) || left == 0 ? 0 : pick(1, left < 12 ? left : 12);
        left -= own;
        guaranteed[r] += own;
        if (own)
            t.model.roles[r].guarantee = (struct model_amount){{guaranteed[r] * 1000, guaranteed[r] * MB_EACH * 1000}};
        if (t.model.roles[r].parent != MODEL_NONE) guaranteed[t.model.roles[r].parent] += guaranteed[r];
        limit_draw(r, guaranteed);
    }
}

static int role_of(uint32_t framework) {
    int r = 0;
    while (t.teams[r].framework != framework)
        r++;
    return r;
}

static bool wants(uint32_t framework, const struct resources *free_now) {
    return fits(t.teams[role_of(framework)].task, amount_of(free_now));
}

/* ---- the verdicts ---- */

static bool could_take(int r, uint32_t agent) {
    return t.teams[r].framework && fits(t.teams[r].task, t.free[agent]) &&
           model_judge(&t.model, r, t.teams[r].task) == MODEL_ALLOWED;
}

static bool is_within(int r, int above) {
    while (r != MODEL_NONE && r != above)
        r = t.model.roles[r].parent;
    return r == above;
}

/* Of a role with those below it; or of its own framework, which competes with them at a weight of 1. */
static double weighted_share(int role, bool own) {
    struct model_amount sum = {{0}};
    for (int r = role; r < ROLES; r++)
        if (own ? r == role : is_within(r, role)) add(&sum, t.used[r], 1);
    double cpus = (double)sum.of[CPU], mem = (double)sum.of[MEM] / MB_EACH;
    return (cpus > mem ? cpus : mem) / (AGENTS * CPUS * 1000) / (own ? 1 : t.teams[role].weight_milli / 1000.0);
}

/* Of the side on which `r` stands below `common`. */
static double side_share(int r, int common) {
    if (r == common) return weighted_share(r, true);
    while (t.model.roles[r].parent != common)
        r = t.model.roles[r].parent;
    return weighted_share(r, false);
}

static void order_judge(int chosen, uint32_t agent) {
    bool contested = false;
    for (int other = 0; other < ROLES; other++) {
        if (other == chosen || !could_take(other, agent)) continue;
        int common = chosen;
        while (!is_within(other, common))
            common = t.model.roles[common].parent;
        if (side_share(other, common) + 1e-9 < side_share(chosen, common))
            WRONG("%s is offered agent %u, but %s is poorer", t.teams[chosen].name, agent, t.teams[other].name);
        contested = true;
    }
    seen.ordered++;
    seen.contested += contested;
}

static void rest_judge(void) {
    for (int r = 0; r < ROLES; r++) {
        uint32_t agent = 1;
        while (agent <= AGENTS && !fits(t.teams[r].task, t.free[agent]))
            agent++;
        if (!t.teams[r].framework || agent > AGENTS) continue;
        enum model_verdict verdict = model_judge(&t.model, r, t.teams[r].task);
        if (verdict == MODEL_ALLOWED) WRONG("%s starves, although agent %u has room", t.teams[r].name, agent);
        seen.over_limit += verdict == MODEL_OVER_LIMIT;
        seen.kept += verdict == MODEL_GUARANTEED;
    }
}

static void promises_judge(void) {
    struct model_sums sums;
    model_sum(&t.model, CPU, &sums);
    for (int r = 0; r < ROLES; r++) {
        if (!t.teams[r].framework || t.model.roles[r].guarantee.of[CPU] == 0) continue;
        if (sums.unmet[r] > sums.unmet_below[r]) WRONG("%s has not got its guarantee", t.teams[r].name);
        seen.promises++;
    }
}

/* ---- the frameworks ---- */

static void offer_use(struct offer *offer) {
    int r = role_of(offer->framework);
    const struct model_amount task = t.teams[r].task;
    struct model_amount rest = amount_of(&offer->resources);
    char id[24];
    take(r, offer->agent, rest, -1);
    make_role(t.teams[r].name);
    for (int64_t most = pick(1, 8); most > 0 && fits(task, rest); most--) {
        snprintf(id, sizeof id, "t%llu", (unsigned long long)t.ids++);
        const struct make_amount amount = {.cpus = (double)task.of[CPU] / 1000, .mem = (double)task.of[MEM] / 1000};
        assert_int_equal(world_apply(&t.rig.w, make_accept(offer->framework, offer->agent, id, amount)), OUTCOME_OK);
        if (!t.rig.w.outcome->tasks[0].launched) WRONG("%s: %s", t.teams[r].name, t.rig.w.outcome->tasks[0].reason);
        t.tasks[t.task_count].number = t.rig.w.outcome->tasks[0].task;
        t.tasks[t.task_count++].role = r;
        take(r, offer->agent, task, 1);
        add(&t.used[r], task, 1);
        add(&rest, task, -1);
    }
    make_role("*");
    pool_answered(t.rig.pool, offer->framework);
    pool_accepting(t.rig.pool, offer);
    pool_accepted(t.rig.pool, offer, true);
}

/* Runs until no offer comes any more. The pool's clock hardly moves, so nothing is reserved for large tasks. */
static void settle(void) {
    for (bool any = true; any;) {
        t.rig.now_ms++;
        rig_tick(&t.rig);
        any = false;
        for (struct offer *o; (o = pool_offer_from(t.rig.pool, t.next_offer)); t.next_offer = o->number + 1) {
            int r = role_of(o->framework);
            const struct model_amount offered = amount_of(&o->resources);
            enum model_verdict verdict = model_judge(&t.model, r, offered);
            if (verdict != MODEL_ALLOWED)
                WRONG("the offer to %s passes %s", t.teams[r].name,
                      verdict == MODEL_OVER_LIMIT ? "a limit" : "a guarantee");
            if (!fits(t.teams[r].task, offered)) WRONG("the offer to %s is too small", t.teams[r].name);
            if (!any) order_judge(r, o->agent);
            seen.offers++;
            seen.cut += !fits(t.free[o->agent], offered);
            take(r, o->agent, offered, 1);
            any = true;
        }
        for (struct offer *offer; (offer = pool_offer_from(t.rig.pool, 0));)
            offer_use(offer);
    }
    rest_judge();
}

static void subscribe(bool guaranteed) {
    for (int r = 0; r < ROLES; r++) {
        struct team *team = &t.teams[r];
        if (!team->has_framework || (t.model.roles[r].guarantee.of[CPU] > 0) != guaranteed) continue;
        char *name = team->name;
        assert_int_equal(world_apply(&t.rig.w, make_subscribe_roles(NULL, &name, 1)), OUTCOME_OK);
        team->framework = t.rig.w.outcome->framework;
        pool_subscribed(t.rig.pool, team->framework);
        struct resources least;
        char text[64];
        snprintf(text, sizeof text, "cpus:%g;mem:%g", (double)team->task.of[CPU] / 1000,
                 (double)team->task.of[MEM] / 1000);
        assert_int_equal(resources_parse_text(text, &least, NULL), 0);
        pool_min_offer(t.rig.pool, team->framework, 0, &least, false);
        resources_done(&least);
    }
    settle();
}

static void task_end(void) {
    if (t.task_count == 0) return;
    unsigned at = (unsigned)pick(0, t.task_count - 1);
    const struct task *task = state_task(t.rig.w.state, t.tasks[at].number);
    int r = t.tasks[at].role;
    take(r, task->agent, t.teams[r].task, -1);
    add(&t.used[r], t.teams[r].task, -1);
    t.tasks[at] = t.tasks[--t.task_count];
    assert_int_equal(world_report(&t.rig.w, task, TASK_FINISHED, TASK_FINISHED, 1), OUTCOME_OK);
    assert_int_equal(world_ack(&t.rig.w, task, 1), OUTCOME_OK);
}

static void tree_run(uint64_t seed) {
    int64_t guaranteed[ROLES];
    memset(&t, 0, sizeof t);
    rng_seed(&t.rng, t.seed = seed);
    t.uniform = seed % 2;
    rig_open(&t.rig, AGENTS, (struct make_amount){.cpus = CPUS, .mem = CPUS * MB_EACH});
    t.rig.wants = wants;
    tree_draw(guaranteed);
    for (uint32_t agent = 1; agent <= AGENTS; agent++)
        t.free[agent] = (struct model_amount){{CPUS * INT64_C(1000), CPUS * INT64_C(1000) * MB_EACH}};
    take(0, 1, (struct model_amount){{0}}, 1);
    terms_set(0, ROLES);
    subscribe(false);
    subscribe(true);
    if (t.uniform) promises_judge();
    for (unsigned n = 0; n < CHURN; n++) {
        if (n % 8 == 7) {
            int r = (int)pick(0, ROLES - 1);
            t.teams[r].weight_milli = (uint32_t)pick(1, 40) * 250;
            limit_draw(r, guaranteed);
            terms_set(r, 1);
        }
        task_end();
        settle();
    }
    if (pool_check(t.rig.pool, &t.rig.w.err)) WRONG("%s", t.rig.w.err.text);
    rig_close(&t.rig);
}

static uint64_t number_of(const char *variable, uint64_t usual) {
    const char *text = getenv(variable);
    return text ? strtoull(text, NULL, 10) : usual;
}

static void the_model_agrees_on_shares_limits_guarantees_and_starvation(void **unused) {
    (void)unused;
    uint64_t first = number_of("QUOTA_SEED", 1), trees = number_of("QUOTA_TREES", 1000);
    for (uint64_t seed = first; seed < first + trees; seed++)
        tree_run(seed);
    print_message("%llu trees: %llu offers, %llu of them cut; the order of %llu, %llu of them contested; at rest %llu "
                  "times a limit and %llu times a guarantee held a role back; %llu late roles got their guarantee\n",
                  (unsigned long long)trees, (unsigned long long)seen.offers, (unsigned long long)seen.cut,
                  (unsigned long long)seen.ordered, (unsigned long long)seen.contested,
                  (unsigned long long)seen.over_limit, (unsigned long long)seen.kept,
                  (unsigned long long)seen.promises);
    if (trees < 10) return; /* a single tree is being looked into */
    assert_true(seen.cut > trees && seen.contested > trees && seen.over_limit > trees && seen.kept > trees);
    assert_true(seen.promises > trees);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_model_agrees_on_shares_limits_guarantees_and_starvation)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
