/* SPDX-License-Identifier: Apache-2.0
 * What the masters predict of a lost machine (scheduler/reader/survival), beside what the planner then does.
 *
 * The rig has no links, leases or DRBD. So machine_lose proposes what a leader would, at the times that it would. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "base/array.h"
#include "base/lease.h"
#include "batch_rig.h"
#include "conclave/catalog.pb-c.h"
#include "scheduler/reader/answer.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/services/locks.h"
#include "scheduler/state/silence.h"
#include "scheduler/state/volumes/replicas.h"
#include "wire/json.h"

#define AGENTS     3
#define LINK_MS    5000
#define SWAP_MS    10000
#define HORIZON_MS 210000
#define SLACK_MS   3000 /* the start of a copy, and a moment for reports after its dependency is back */
#define NEVER      UINT64_MAX
#define ONE_EACH   ",'max_per_machine':1"
#define ROWS       ",'volumes':['rows:/data']"
#define REPLICATED ROWS ",'replicated':['rows:1G']"
#define NETWORK    ",'image':'i','networks':['shop_default']"
#define AWAITS(x)  ",'depends_on':[{'service':'" x "'}]"

typedef Conclave__Catalog__Survival Survival;
typedef Conclave__Catalog__MachineLoss Loss;
typedef Conclave__Catalog__Outage Outage;

static const struct make_amount machine = {.cpus = 4, .mem = 4000, .port_begin = 31000, .port_end = 31099};
static struct rig rig;
static struct soft soft;
static struct arena arena;

static const struct agent *agent(uint32_t number) {
    return state_agent(rig.w.state, number);
}

static const struct service *service(const char *name) {
    return state_service_by_name(rig.w.state, name);
}

static int set_up(void **unused) {
    (void)unused;
    rig_open(&rig, AGENTS, machine);
    arena_init(&arena, 256u << 20);
    soft = (struct soft){0};
    for (uint32_t i = 1; i <= AGENTS; i++)
        (void)RIG_DO(&rig, agent_inventory, .agent = i, .registered = agent(i)->registered,
                     .capabilities = CAPABILITY_KEEPS_VOLUMES | CAPABILITY_RUNS_STACKS | CAPABILITY_HOLDS_LEASES |
                                     CAPABILITY_JOINS_NETWORKS | CAPABILITY_REPLICATES);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    arena_done(&arena);
    rig_close(&rig);
    return 0;
}

static void put(const char *name, uint32_t count, const char *more) {
    char json[600];
    (void)snprintf(json, sizeof json, "{'stack':'shop','stack_service':'%s','command':'run'%s}", name, more);
    if (rig_put(&rig, name, count, json) != OUTCOME_OK) fail_msg("%s: %s", name, rig.w.outcome->reason);
    rig_run(&rig, 1000);
}

/* The other agents can start nothing meanwhile, so no constraint is needed. */
static void put_on(uint32_t number, const char *name, uint32_t count, const char *more) {
    rig.silent = number % AGENTS + 1;
    rig.full = rig.silent % AGENTS + 1;
    put(name, count, more);
    rig.silent = rig.full = 0;
    rig_run(&rig, 100);
    assert_int_equal(service_copies_on(service(name), number), count);
}

/* ---- predictions ---- */

static const Survival *ask_of(const struct state *state, struct question q) {
    ProtobufCMessage *message = NULL;
    struct buf text;
    q.kind = QUESTION_SURVIVAL;
    soft.cluster_ms = rig.now_ms;
    buf_init(&text, 64u << 20);
    answer_write(&q, &(struct view){.state = state, .soft = &soft}, &text);
    if (json_parse_exact(&conclave__catalog__survival__descriptor, text.data, text.len, &arena, &message, &rig.w.err))
        fail_msg("%s", rig.w.err.text);
    buf_done(&text);
    return (const Survival *)message;
}

static const Survival *ask(struct question q) {
    return ask_of(rig.w.state, q);
}

static const Loss *predict(uint32_t number) {
    struct question q = {.by_agent = true, .limit = 10};
    (void)snprintf(q.agent, sizeof q.agent, "%s", agent(number)->id);
    const Survival *survival = ask(q);
    assert_int_equal(survival->n_machines, 1);
    return survival->machines[0];
}

/* Returns the outage of the service, or of the masters, whose cause or remedy has these words. */
static const Outage *assert_says(const Loss *loss, const char *name, const char *words) {
    for (size_t i = 0; i < loss->n_outages; i++) {
        const Outage *o = loss->outages[i];
        if (strcmp(o->service ? o->service : "", name) != 0) continue;
        if (strstr(o->why, words) || (o->remedy && strstr(o->remedy, words))) return o;
        print_message("%s: %s\n", name, o->why);
    }
    fail_msg("no outage of '%s' says '%s'", name, words);
    return NULL;
}

/* Copies go on running while a service that they depend on is down. */
static uint64_t predicted_ms(const Loss *loss, const char *name) {
    for (size_t i = 0; i < loss->n_outages; i++) {
        const Outage *o = loss->outages[i];
        if (o->service && !strcmp(o->service, name) && !strstr(o->why, "The service depends") &&
            !strstr(o->why, "would keep running,"))
            return o->has_ms ? o->ms : NEVER;
    }
    return 0;
}

/* ---- what happens ---- */

static void step(const struct volume *v, Conclave__Log__ReplicaStep__What what, uint32_t number) {
    (void)RIG_DO(&rig, replica_step, .volume = v->number, .epoch = v->epoch, .what = what, .has_agent = number != 0,
                 .agent = number);
}

static const struct volume *replicate(const char *name, uint32_t secondary, bool current) {
    const struct volume *v = family_after(state_family(rig.w.state, "*", name), NULL);
    step(v, REPLICA_STEP(TURNED), 0);
    step(v, REPLICA_STEP(SECONDARY), secondary);
    if (current) step(v, REPLICA_STEP(CURRENT), 0);
    rig_run(&rig, 1000);
    return v;
}

static void leader_act(uint32_t number, uint64_t ms) {
    const struct state *state = rig.w.state;
    for (const struct volume *v = NULL; ms == SWAP_MS && (v = state_replicated_after(state, v));)
        if (volume_agent(state, v) == agent(number)) step(v, REPLICA_STEP(SWAP), 0);
    for (uint64_t task = 0; state_lock_next(state, task);) {
        const struct lock *lock = state_lock_next(state, task);
        task = lock->number;
        if (state_task(state, task)->agent != number) continue;
        rig.deaf = task; /* or its dead agent would report its end */
        if (ms >= lease_wait_ms(lock->lease_ms)) (void)RIG_DO(&rig, lease_end, .task = task);
    }
    if (ms <= LINK_MS || agent(number)->status != AGENT_ACTIVE) return;
    (void)rig_apply(&rig, ms >= LINK_MS + state_config(state)->agent_timeout_ms
                              ? make_unreachable(number, agent(number)->since)
                              : make_silent(number, agent(number)->since, ms - LINK_MS));
}

static bool serves_elsewhere(const struct service *s, uint32_t number) {
    for (const struct slot *slot = NULL; (slot = service_slot_after(s, slot));) {
        const struct task *copy = slot_endpoint(rig.w.state, slot);
        if (copy && copy->agent != number) return true;
    }
    return false;
}

/* Each service must be back when that was predicted, and not before. Returns the prediction. */
static const Loss *machine_lose(uint32_t number) {
    const Loss *loss = predict(number);
    uint64_t back_ms[32];
    bool survives = true;
    memset(back_ms, 0xff, sizeof back_ms);
    rig.silent = number;
    for (uint64_t ms = 0; ms < HORIZON_MS; ms += 500) {
        for (const struct service *s = NULL; (s = state_service_next(rig.w.state, s ? s->number : 0));)
            if (back_ms[s->number] == NEVER && serves_elsewhere(s, number)) back_ms[s->number] = ms;
        leader_act(number, ms);
        rig_run(&rig, 500);
    }
    for (const struct service *s = NULL; (s = state_service_next(rig.w.state, s ? s->number : 0));) {
        if (s->job) continue; /* It has no copy that could be back. */
        uint64_t said = predicted_ms(loss, s->name), seen = back_ms[s->number];
        if (seen < said || (seen - said > SLACK_MS))
            fail_msg("%s: %lld ms were predicted, and %lld seen", s->name, (long long)said, (long long)seen);
        survives &= seen != NEVER;
    }
    assert_int_equal(loss->survives, survives);
    return loss;
}

/* ---- tests ---- */

static void each_wait_is_that_of_the_planner(void **unused) {
    (void)unused;
    put("spread", 3, ONE_EACH);
    put_on(1, "single", 1, "");
    put_on(1, "crowded", 2, "");
    put_on(1, "soon", 1, ",'restart':{'unreachable_after_ms':7000}");
    put_on(1, "late", 1, ",'restart':{'unreachable_after_ms':100000}");
    put_on(1, "delayed", 1, ",'restart':{'unreachable_ms':9000}");
    put_on(1, "locked", 1, ",'exclusive':true,'lease_ms':30000,'restart':{'unreachable_kept':true}");
    assert_int_equal(predict(2)->n_outages, 0);
    const Loss *loss = machine_lose(1);
    assert_true(loss->survives);
    assert_int_equal(loss->n_outages, 6);
    assert_string_equal(loss->outages[0]->service, "late");
    assert_int_equal(assert_says(loss, "single", "deploy: {replicas: 2}")->ms, 80000);
    assert_int_equal(assert_says(loss, "crowded", "conclave rebalance crowded")->ms, 20000);
    assert_says(loss, "locked", "x-exclusive-lease");
}

static void what_stays_down_is_named_with_its_remedy(void **unused) {
    (void)unused;
    char pin[100], global[120];
    (void)snprintf(pin, sizeof pin, ",'constraints':['node.id == %s']", agent(1)->id);
    (void)snprintf(global, sizeof global, ",'global':true%s", pin);
    put_on(1, "once", 1, ",'restart':{'condition':'none'}");
    put_on(1, "kept", 1, ",'restart':{'unreachable_kept':true}");
    put_on(1, "db", 1, ROWS ",'exclusive':true");
    put_on(1, "report", 1, ",'volumes':['rows:/data:ro']");
    put_on(1, "files", 1, ",'volumes':['/srv/files:/data']");
    put_on(1, "media", 1, ",'volumes':['/mnt/media:/data'],'shared_paths':['/mnt/media']");
    put("pinned", 1, pin);
    put("daemon", 1, global);
    const Loss *loss = machine_lose(1);
    assert_says(loss, "once", "condition: any");
    assert_says(loss, "kept", "x-unreachable-kept");
    assert_says(loss, "db", "x-replicated");
    assert_says(loss, "report", "volume rows");
    assert_says(loss, "files", "x-shared-paths");
    assert_true(assert_says(loss, "media", "only copy")->has_ms);
    assert_says(loss, "pinned", "does not meet node.id");
    assert_says(loss, "daemon", "global");
}

static void copies_that_are_replaced_earlier_take_the_room(void **unused) {
    (void)unused;
    put_on(3, "ballast", 1, ",'resources':'cpus:4;mem:1'");
    put_on(1, "single", 1, ",'resources':'cpus:2;mem:1'");
    assert_true(predict(1)->survives);
    put("pair", 2, ",'resources':'cpus:1.5;mem:1'");
    assert_int_equal(service_copies_on(service("pair"), 1), 1);
    assert_says(machine_lose(1), "single", "does not have enough free cpus");
}

static void a_batch_gives_way(void **unused) {
    (void)unused;
    struct batch_rig b;
    batch_rig_open(&b, 2, 4);
    assert_int_equal(rig_put(&b.rig, "single", 1, "{'command':'run','resources':'cpus:3;mem:1'}"), OUTCOME_OK);
    batch_rig_run(&b, SECOND);
    assert_non_null(batch_rig_put(&b, "*", RUNS(ever, 1) TIMES(100)));
    batch_rig_run(&b, SECOND);
    const struct state *state = b.rig.w.state;
    const struct service *single = state_service_by_name(state, "single");
    const struct agent *lost = state_agent(state, service_copies_on(single, 1) ? 1 : 2);
    assert_int_equal(state_agent(state, 3 - lost->number)->task_count, 4);
    const Loss *loss = ask_of(state, (struct question){.limit = 1})->machines[0];
    assert_true(loss->survives && loss->n_outages == 1);
    b.rig.silent = lost->number;
    assert_int_equal(rig_apply(&b.rig, make_unreachable(lost->number, lost->since)), OUTCOME_OK);
    batch_rig_run(&b, 5 * SECOND);
    assert_int_equal(single->counts.serving, 1);
    batch_rig_close(&b);
}

static void a_guest_waits_for_its_host(void **unused) {
    (void)unused;
    put_on(1, "vpn", 1, NETWORK);
    put_on(1, "guest", 1, ",'image':'i','network_of':'vpn','restart':{'unreachable_after_ms':7000}");
    put_on(1, "db", 1, NETWORK ROWS);
    put_on(1, "exporter", 1, ",'image':'i','network_of':'db'");
    const Loss *loss = machine_lose(1);
    assert_int_equal(assert_says(loss, "guest", "shares a network with vpn")->ms, 80000);
    assert_false(assert_says(loss, "exporter", "shares a network with db")->has_ms);
}

static void dependents_are_listed_with_the_longest_outage_behind_them(void **unused) {
    (void)unused;
    put_on(1, "db", 1, ROWS);
    put_on(1, "cache", 1, "");
    put_on(1, "api", 1, AWAITS("db"));
    put_on(1, "warmer", 2, AWAITS("cache"));
    put("web", 3, ONE_EACH ",'depends_on':[{'service':'cache'},{'service':'api'}]");
    put("feed", 3, ONE_EACH AWAITS("cache"));
    const Loss *loss = machine_lose(1);
    assert_false(assert_says(loss, "api", "depends on db")->has_ms);
    assert_int_equal(assert_says(loss, "api", "wait for db")->ms, 200000);
    assert_int_equal(assert_says(loss, "warmer", "wait for cache")->ms, 80000);
    assert_false(assert_says(loss, "web", "depends on api")->has_ms);
    assert_int_equal(assert_says(loss, "feed", "depends on cache")->ms, 80000);
    assert_int_equal(loss->n_outages, 7);
}

static void a_dependency_counts_through_a_job(void **unused) {
    (void)unused;
    put_on(1, "db", 1, ROWS);
    put("migrate", 0, ",'schedule':{'awaited':true,'off':true}" AWAITS("db"));
    put_on(1, "worker", 1, AWAITS("migrate"));
    const Loss *loss = machine_lose(1);
    assert_int_equal(assert_says(loss, "worker", "wait for db")->ms, 200000);
    assert_false(assert_says(loss, "worker", "depends on db")->has_ms);
}

static void a_replicated_volume_fails_over_with_its_copies(void **unused) {
    (void)unused;
    put_on(1, "db", 1, REPLICATED);
    put_on(1, "report", 1, ",'volumes':['rows:/data:ro']");
    put_on(1, "queue", 1, ",'volumes':['mail:/data'],'replicated':['mail:1G'],'exclusive':true");
    assert_says(predict(1), "db", "has no secondary");
    replicate("rows", 2, true);
    replicate("mail", 2, true);
    assert_int_equal(predict(3)->n_outages, 0);
    assert_int_equal(assert_says(predict(2), "db", "writes would block")->ms, 5000);
    const Loss *loss = machine_lose(1);
    assert_true(loss->survives);
    assert_int_equal(assert_says(loss, "db", "would fail over")->ms, 10000);
    assert_says(loss, "queue", "lease");
}

#define CPUS(n) ",'stop_grace_ms':0,'resources':'cpus:" #n ";mem:1'"

static const char *watched;   /* a service */
static uint32_t least_served; /* the fewest copies that clients were sent to */

static void endpoints_watch(struct rig *unused) {
    (void)unused;
    uint32_t count = 0;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service(watched), slot));)
        count += slot_endpoint(rig.w.state, slot) != NULL;
    if (count < least_served) least_served = count;
}

static void full_secondary_make(const char *filler, uint32_t count) {
    put_on(2, watched = "filler", least_served = count, filler);
    put_on(1, "db", 1, REPLICATED CPUS(3));
    replicate("rows", 2, true);
    rig.watch = endpoints_watch;
}

static void only_as_many_copies_make_room_as_needed(void **unused) {
    (void)unused;
    full_secondary_make(CPUS(1), 4);
    const Loss *loss = machine_lose(1);
    assert_true(loss->survives);
    assert_says(loss, "db", "would first have to move away");
    assert_int_equal(service_copies_on(service("filler"), 2), 1);
    assert_int_equal(service_copies_on(service("filler"), 3), 3);
    assert_int_equal(least_served, 4);
}

static void no_copy_moves_unless_that_makes_enough_room(void **unused) {
    (void)unused;
    put_on(3, "ballast", 1, CPUS(2));
    full_secondary_make(CPUS(1), 4);
    assert_says(machine_lose(1), "db", "does not have enough free cpus");
    assert_int_equal(service_copies_on(service("filler"), 2), 4);
}

static void a_copy_that_must_not_overlap_stays(void **unused) {
    (void)unused;
    full_secondary_make(CPUS(2) ",'update':{'order':'stop-first'}", 1);
    assert_false(machine_lose(1)->survives);
    assert_int_equal(service_copies_on(service("filler"), 2), 1);
}

static void a_copy_with_a_volume_stays(void **unused) {
    (void)unused;
    full_secondary_make(CPUS(2) ",'volumes':['files:/data']", 1);
    assert_false(machine_lose(1)->survives);
}

static void a_copy_that_was_lost_earlier_takes_the_room_of_the_displaced(void **unused) {
    (void)unused;
    full_secondary_make(CPUS(4), 1);
    assert_true(predict(1)->survives);
    put_on(1, "early", 1, CPUS(1) ",'restart':{'unreachable_after_ms':5000}");
    assert_says(machine_lose(1), "db", "does not have enough free cpus");
}

static void nobody_else_takes_the_room_that_is_being_made(void **unused) {
    (void)unused;
    char pinned[160];
    put_on(2, "slow", 1, CPUS(2) ",'update':{'monitor_ms':20000}");
    full_secondary_make(CPUS(2), 1);
    (void)snprintf(pinned, sizeof pinned, CPUS(2) ",'constraints':['node.id == %s']", agent(2)->id);
    put("greedy", 1, pinned);
    rig.silent = 1;
    step(state_replicated_after(rig.w.state, NULL), REPLICA_STEP(SWAP), 0);
    rig_run(&rig, 30000);
    assert_int_equal(service_copies_on(service("db"), 2), 1);
}

static void a_dependent_copy_moves_but_is_not_counted_on(void **unused) {
    (void)unused;
    put_on(1, "db", 1, REPLICATED CPUS(3));
    put_on(2, "web", 1, CPUS(2) AWAITS("db"));
    const struct volume *rows = replicate("rows", 2, true);
    assert_false(predict(1)->survives);
    rig.silent = 1;
    step(rows, REPLICA_STEP(SWAP), 0);
    rig_run(&rig, 10000);
    assert_int_equal(service_copies_on(service("db"), 2), 1);
}

static void a_promise_does_not_count_on_a_move_that_needs_a_pull(void **unused) {
    (void)unused;
    put_on(2, "filler", 1, CPUS(2) ",'image':'i'");
    put_on(1, "db", 1, REPLICATED CPUS(3) ",'failover':{}");
    replicate("rows", 2, true);
    assert_false(predict(1)->survives);
    assert_int_equal(RIG_DO(&rig, service_scale, .name = (char *)"filler", .count = 2), OUTCOME_OK);
    rig_run(&rig, 1000);
    assert_int_equal(service_copies_on(service("filler"), 3), 1);
    assert_true(predict(1)->survives);
}

static void placement_leaves_room_beside_a_secondary(void **unused) {
    (void)unused;
    put_on(2, "ballast", 1, CPUS(1)); /* Packing prefers the fuller machine. */
    put_on(1, "db", 1, REPLICATED CPUS(3));
    replicate("rows", 2, true);
    put("web", 1, CPUS(2));
    assert_int_equal(service_copies_on(service("web"), 3), 1);
    put("last", 1, CPUS(3));
    assert_int_equal(service_copies_on(service("last"), 2), 1);
}

/* The batch is below its fair share, so an ordinary copy could not evict it. */
static void a_failover_evicts_any_batch_without_a_guarantee(void **unused) {
    (void)unused;
    for (int guaranteed = 0; guaranteed < 2; guaranteed++) {
        struct batch_rig b;
        batch_rig_open(&b, 2, 4);
        const struct state *state = b.rig.w.state;
        for (uint32_t i = 1; i <= 2; i++)
            (void)RIG_DO(&b.rig, agent_inventory, .agent = i, .registered = state_agent(state, i)->registered,
                         .capabilities = CAPABILITY_KEEPS_VOLUMES | CAPABILITY_REPLICATES);
        assert_int_equal(rig_put(&b.rig, "db", 1, "{'command':'run'" REPLICATED CPUS(3) "}"), OUTCOME_OK);
        batch_rig_run(&b, SECOND);
        if (guaranteed) batch_rig_quota(&b, "science", "cpus:2", NULL);
        assert_non_null(batch_rig_put(&b, "science", RUNS(ever, 2)));
        batch_rig_run(&b, SECOND);
        const struct volume *v = state_replicated_after(state, NULL);
        const uint32_t other = 3 - volume_agent(state, v)->number;
        const int steps[] = {REPLICA_STEP(TURNED), REPLICA_STEP(SECONDARY), REPLICA_STEP(CURRENT), REPLICA_STEP(SWAP)};
        for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
            if (steps[i] == REPLICA_STEP(SWAP))
                assert_int_equal(ask_of(state, (struct question){.limit = 1})->machines[0]->survives, !guaranteed);
            assert_int_equal(RIG_DO(&b.rig, replica_step, .volume = v->number, .epoch = v->epoch, .what = steps[i],
                                    .has_agent = steps[i] == REPLICA_STEP(SECONDARY), .agent = other),
                             OUTCOME_OK);
        }
        b.rig.silent = 3 - other;
        batch_rig_run(&b, 5 * SECOND);
        assert_int_equal(service_copies_on(state_service_by_name(state, "db"), other), !guaranteed);
        batch_rig_close(&b);
    }
}

static void what_hinders_a_failover_is_named(void **unused) {
    (void)unused;
    put_on(2, "ballast", 1, ",'resources':'cpus:3;mem:1','update':{'order':'stop-first'}");
    put_on(1, "large", 1, REPLICATED ",'resources':'cpus:2;mem:1'");
    put_on(1, "stale", 1, ",'volumes':['old:/data'],'replicated':['old:1G']");
    put_on(1, "mixed", 1, ",'volumes':['main:/data','logs:/logs'],'replicated':['main:1G']");
    put_on(1, "reader", 1, ",'volumes':['own:/data','logs:/logs:ro'],'replicated':['own:1G']");
    replicate("rows", 2, true);
    replicate("old", 3, false);
    replicate("main", 3, true);
    replicate("own", 3, true);
    const Loss *loss = machine_lose(1);
    assert_says(loss, "large", "must run on the same machine as volume rows");
    assert_says(loss, "stale", "is not up to date");
    assert_says(loss, "mixed", "volume logs, which is stored only on this machine");
    assert_says(loss, "reader", "volume logs, which is stored only on this machine");
}

static void a_job_stays_with_its_volume(void **unused) {
    (void)unused;
    assert_int_equal(rig_put(&rig, "nightly", 1, "{'command':'true','schedule':{'cron':'* * * * *'}" ROWS "}"), 0);
    rig_run(&rig, 62000);
    const struct volume *rows = family_after(state_family(rig.w.state, "*", "rows"), NULL);
    assert_false(assert_says(predict(volume_agent(rig.w.state, rows)->number), "nightly", "volume rows")->has_ms);
    assert_true(ask((struct question){.limit = 9})->machines[1]->survives);
}

static void masters_judge(enum master_fault of_third, unsigned second_to_third) {
    struct master_facts facts[HEALTH_MASTERS_MAX] = {0};
    for (unsigned i = 0; i < soft.member_count; i++) {
        facts[i] = (struct master_facts){.id = soft.members[i].id, .voter = soft.members[i].voter};
        for (unsigned k = 0; k < soft.member_count; k++)
            facts[i].links[k] = MASTER_LINK_WORKS;
    }
    facts[2].fault = of_third;
    facts[1].links[2] = second_to_third;
    masters_health_judge(facts, soft.member_count, 0, &soft.health);
}

/* All agents of the rig have the address of master 1. */
static void without_a_majority_nothing_is_replaced_or_renewed(void **unused) {
    (void)unused;
    put_on(1, "single", 1, "");
    put_on(2, "locked", 1, ",'exclusive':true");
    put_on(2, "db", 1, REPLICATED);
    replicate("rows", 1, true);
    for (; soft.member_count < 4; soft.member_count++) {
        struct member_view *m = &soft.members[soft.member_count];
        *m = (struct member_view){.id = soft.member_count + 1, .voter = soft.member_count < 3};
        (void)snprintf(m->http, sizeof m->http, "10.0.0.%u:5050", soft.member_count + 2);
    }
    masters_judge(MASTER_FAULT_NONE, MASTER_LINK_DOWN);
    assert_says(predict(1), "", "Repair the connections");
    masters_judge(MASTER_FAULT_NONE, MASTER_LINK_WORKS);
    assert_true(predict(1)->survives && predict(1)->master == 1);
    masters_judge(MASTER_FAULT_DISK_STALLED, MASTER_LINK_WORKS);
    const Loss *loss = predict(1);
    assert_false(loss->survives || assert_says(loss, "", "Only 1 of the 3")->has_ms);
    assert_false(assert_says(loss, "single", "cannot replace it")->has_ms);
    assert_false(assert_says(loss, "locked", "cannot renew")->has_ms);
    assert_false(assert_says(loss, "db", "needs a quorum")->has_ms);
    const Survival *all = ask((struct question){.limit = 9, .search = "10.0.0."});
    assert_int_equal(all->n_machines, AGENTS + 3);
    for (size_t i = 0; i < all->n_machines; i++)
        assert_int_equal(all->machines[i]->survives, all->machines[i]->master > 2);
}

static void a_caller_sees_its_roles_and_the_worst_come_first(void **unused) {
    (void)unused;
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    spec.command = (char *)"run";
    rig.silent = 1;
    rig.full = 3;
    assert_int_equal(RIG_DO(&rig, service_put, .name = (char *)"single", .spec = &spec, .role = (char *)"team"), 0);
    rig_run(&rig, 1000);
    put_on(3, "db", 1, ROWS);
    const Survival *page = ask((struct question){.limit = 2});
    assert_string_equal(page->machines[0]->agent_id, agent(3)->id);
    assert_string_equal(page->machines[1]->agent_id, agent(2)->id);
    assert_int_equal(page->left_out, 1);
    struct question q = {.limit = 9, .restricted = true};
    caller_init(&q.caller, "ann", "view team");
    page = ask(q);
    assert_says(page->machines[0], "single", "only copy");
    assert_true(page->machines[0]->survives && page->machines[1]->n_outages == 0);
}

static void a_search_that_is_cut_short_promises_nothing(void **unused) {
    (void)unused;
    char name[20], json[120];
    const uint32_t count = 500;
    rig_close(&rig);
    rig_open(&rig, count, machine);
    for (uint32_t i = 1; i <= count; i++) {
        (void)snprintf(name, sizeof name, "s%u", i);
        (void)snprintf(json, sizeof json, "{'command':'run','constraints':['node.id == %s']}", agent(i)->id);
        assert_int_equal(rig_put(&rig, name, 1, json), OUTCOME_OK);
    }
    rig_run(&rig, 2000);
    const Survival *all = ask((struct question){.limit = count});
    assert_says(all->machines[0], "s1", "does not meet");
    assert_false(assert_says(all->machines[count - 1], name, "the search did not cover all machines")->has_ms);
    assert_says(predict(count), name, "does not meet");
}

/* ---- the promise of x-failover ---- */

#define PROMISED ",'failover':{}"

static const Conclave__Catalog__Service *row_of(const char *name) {
    struct question q = {.kind = QUESTION_SERVICE, .limit = 1};
    ProtobufCMessage *message = NULL;
    struct buf text;
    (void)snprintf(q.service, sizeof q.service, "%s", name);
    soft.cluster_ms = rig.now_ms;
    soft.wall_ms = service(name)->changed_wall_ms + rig.now_ms;
    buf_init(&text, 1u << 20);
    answer_write(&q, &(struct view){.state = rig.w.state, .soft = &soft}, &text);
    assert_int_equal(json_parse(&conclave__catalog__services__descriptor, text.data, text.len, &arena, &message, NULL),
                     0);
    buf_done(&text);
    return ((const Conclave__Catalog__Services *)message)->services[0];
}

static void assert_no_reason(const char *name) {
    assert_string_equal(row_of(name)->reason, "");
    assert_false(row_of(name)->trouble);
}

static void assert_at_risk(const char *name, const char *words) {
    const Conclave__Catalog__Service *row = row_of(name);
    if (!strstr(row->reason, words)) fail_msg("%s: '%s' lacks '%s'", name, row->reason, words);
    assert_string_equal(row->reason_code, "FAILOVER_AT_RISK");
    assert_true(row->trouble);
}

static void assert_not_ready(const char *name) {
    assert_string_equal(row_of(name)->reason_code, "FAILOVER_NOT_READY");
    assert_false(row_of(name)->trouble);
}

static void a_risk_is_reported_once_for_each_cause(void **unused) {
    (void)unused;
    put_on(1, "db", 1, PROMISED ROWS);
    put_on(2, "web", 1, PROMISED AWAITS("db"));
    put_on(1, "exempt", 1, ",'volumes':['logs:/logs']");
    put_on(2, "reporter", 1, PROMISED AWAITS("exempt"));
    assert_at_risk("db", "set x-replicated: true and x-size: 5G");
    assert_no_reason("web");
    assert_no_reason("exempt");
    assert_at_risk("reporter", "depends on exempt");
}

static void a_risk_follows_the_free_capacity(void **unused) {
    (void)unused;
    put_on(1, "web", 1, PROMISED ",'resources':'cpus:3;mem:1'");
    put_on(2, "second", 1, ",'resources':'cpus:3;mem:1'");
    assert_no_reason("web");
    put_on(3, "third", 1, ",'resources':'cpus:3;mem:1'");
    assert_at_risk("web", "services.web.deploy.resources.reservations.cpus");
    assert_int_equal(RIG_DO(&rig, service_scale, .name = (char *)"third", .count = 0), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_no_reason("web");
}

static void a_promise_holds_in_any_order_of_the_replacements(void **unused) {
    (void)unused;
    put_on(1, "web", 1, PROMISED ",'resources':'cpus:2;mem:1'");
    put_on(1, "rival", 1, PROMISED ",'resources':'cpus:1;mem:1'");
    put_on(2, "second", 1, ",'resources':'cpus:2;mem:1'");
    put_on(3, "third", 1, ",'resources':'cpus:2;mem:1'");
    assert_no_reason("web"); /* One rival cannot fill two machines. */
    put_on(1, "another", 1, PROMISED ",'resources':'cpus:0.5;mem:1'");
    assert_at_risk("web", "could take that capacity first");
}

static void only_a_first_sync_that_makes_headway_is_expected(void **unused) {
    (void)unused;
    put_on(1, "db", 1, PROMISED REPLICATED);
    assert_not_ready("db");
    const struct volume *rows = replicate("rows", 2, false);
    assert_not_ready("db");
    rig_run(&rig, 61000);
    assert_at_risk("db", "is not up to date");
    (void)RIG_DO(&rig, replica_step, .volume = rows->number, .epoch = rows->epoch, .what = REPLICA_STEP(PROGRESS),
                 .has_synced_percent = true, .synced_percent = 10);
    assert_not_ready("db");
    step(rows, REPLICA_STEP(CURRENT), 0);
    assert_no_reason("db");
    step(rows, REPLICA_STEP(ALONE), 0);
    assert_at_risk("db", "is not up to date");
}

static void a_fragile_quorum_is_one_problem_of_the_stack(void **unused) {
    (void)unused;
    put_on(1, "first", 1, PROMISED);
    put_on(2, "second", 1, PROMISED);
    for (; soft.member_count < 3; soft.member_count++) {
        struct member_view *m = &soft.members[soft.member_count];
        *m = (struct member_view){.id = soft.member_count + 1, .voter = true};
        (void)snprintf(m->http, sizeof m->http, "10.0.0.%u:5050", soft.member_count + 2);
    }
    masters_judge(MASTER_FAULT_NONE, MASTER_LINK_WORKS);
    assert_no_reason("first");
    masters_judge(MASTER_FAULT_DISK_STALLED, MASTER_LINK_WORKS);
    assert_at_risk("first", "repair the failed masters");
    assert_no_reason("second");
}

static void a_large_cluster_is_analyzed_off_the_state_thread(void **unused) {
    (void)unused;
    rig_close(&rig);
    rig_open(&rig, 40, machine);
    put("many", 200, ",'resources':'cpus:0.1;mem:1'");
    put("plain", 1, "");
    put("promised", 1, PROMISED);
    assert_true(question_is_short(&(struct question){.kind = QUESTION_SERVICE, .service = "plain"}, rig.w.state));
    assert_false(question_is_short(&(struct question){.kind = QUESTION_SERVICE, .service = "promised"}, rig.w.state));
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(each_wait_is_that_of_the_planner),
        TEST(what_stays_down_is_named_with_its_remedy),
        TEST(copies_that_are_replaced_earlier_take_the_room),
        TEST(a_batch_gives_way),
        TEST(a_guest_waits_for_its_host),
        TEST(dependents_are_listed_with_the_longest_outage_behind_them),
        TEST(a_dependency_counts_through_a_job),
        TEST(a_replicated_volume_fails_over_with_its_copies),
        TEST(only_as_many_copies_make_room_as_needed),
        TEST(no_copy_moves_unless_that_makes_enough_room),
        TEST(a_copy_that_must_not_overlap_stays),
        TEST(a_copy_with_a_volume_stays),
        TEST(a_copy_that_was_lost_earlier_takes_the_room_of_the_displaced),
        TEST(nobody_else_takes_the_room_that_is_being_made),
        TEST(a_dependent_copy_moves_but_is_not_counted_on),
        TEST(a_promise_does_not_count_on_a_move_that_needs_a_pull),
        TEST(placement_leaves_room_beside_a_secondary),
        TEST(a_failover_evicts_any_batch_without_a_guarantee),
        TEST(what_hinders_a_failover_is_named),
        TEST(a_job_stays_with_its_volume),
        TEST(without_a_majority_nothing_is_replaced_or_renewed),
        TEST(a_caller_sees_its_roles_and_the_worst_come_first),
        TEST(a_search_that_is_cut_short_promises_nothing),
        TEST(a_risk_is_reported_once_for_each_cause),
        TEST(a_risk_follows_the_free_capacity),
        TEST(a_promise_holds_in_any_order_of_the_replacements),
        TEST(only_a_first_sync_that_makes_headway_is_expected),
        TEST(a_fragile_quorum_is_one_problem_of_the_stack),
        TEST(a_large_cluster_is_analyzed_off_the_state_thread),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
