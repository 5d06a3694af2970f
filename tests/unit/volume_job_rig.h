/* SPDX-License-Identifier: Apache-2.0
 * The leader, the agents and the user of test_volume_jobs.c. Include cmocka_all.h first. */
#ifndef CONCLAVE_TESTS_VOLUME_JOB_RIG_H
#define CONCLAVE_TESTS_VOLUME_JOB_RIG_H

#include <stdio.h>
#include <stdlib.h>

#include "planner_rig.h"
#include "scheduler/agents/point_orders.h"
#include "scheduler/planner/point_policy.h"
#include "scheduler/planner/stack_watch.h"
#include "scheduler/state/points/protections.h"
#include "scheduler/state/points/rollback_data.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/volumes/replicas.h"
#include "wire/json.h"

#define AGENTS       2
#define DAY_MS       UINT64_C(86400000)
#define POINT_BYTES  (50u << 20)
#define CAPABILITIES (CAPABILITY_KEEPS_VOLUMES | CAPABILITY_KEEPS_POINTS | CAPABILITY_REPLICATES)
#define LOCAL        "'volumes':['data:/data']"

#define DO(...) user_apply(COMMAND(__VA_ARGS__)->message)
#define APPLY(...)                                                                                                     \
    do {                                                                                                               \
        if (DO(__VA_ARGS__) != OUTCOME_OK) fail_msg("not applied: %s", rig.w.outcome->reason);                         \
    } while (0)
#define REPLICA(step) .volume = data()->number, .epoch = data()->epoch, .what = REPLICA_STEP(step)

static struct rig rig;
static struct arena arena;
static struct stack_watch watch;
static struct volume_job_timer timers[32];                 /* by job number */
static Conclave__PointLink__Progress progress[AGENTS + 1]; /* each agent works on one order */
static const struct agent *dead;
static uint64_t job_last;
static bool failing, skips_snapshot;
static uint64_t agent_clock_ms; /* at the start of the test */
static char *role;

static const struct state *state(void) {
    return rig.w.state;
}

static enum outcome_code user_apply(Conclave__Log__Command *command) {
    command->principal = (char *)"ada";
    return rig_apply(&rig, make_packed(command));
}

static const struct volume *data(void) {
    return family_after(state_family(state(), role, "data"), NULL);
}

static const struct agent *home(void) {
    return volume_agent(state(), data());
}

static const struct agent *other(void) {
    return state_agent(state(), AGENTS + 1 - home()->number);
}

static const struct stack_record *shop(void) {
    return state_stack(state(), role, "shop");
}

static const struct service *service(const char *name) {
    return state_service_by_name(state(), name);
}

static const struct task *copy_of(const char *name) {
    const struct slot *slot = service_slot_last(service(name));
    return slot ? state_task(state(), slot->task) : NULL;
}

static const char *release_of(const char *name) {
    assert_non_null(copy_of(name));
    return state_version(state(), service_slot_last(service(name))->version)->parsed->labels[0]->value;
}

/* ---- the leader ---- */

static struct point_reporter reporter_of(void *ctx, const struct agent *agent) {
    static Conclave__PointLink__Progress *list;
    static Conclave__PointLink__Report report = {.n_jobs = 1, .jobs = &list};
    (void)ctx;
    list = &progress[agent->number];
    return (struct point_reporter){agent != dead, &report};
}

static struct volume_job_scene scene_now(void) {
    return (struct volume_job_scene){state(), rig.now_ms, reporter_of, NULL};
}

static void propose(void *ctx, const struct command *command) {
    (void)ctx;
    (void)rig_apply(&rig, make_packed(command->message));
}

static void lead(unsigned ms) {
    for (unsigned passed = 0; passed < ms; passed += 250) {
        struct volume_job_plan plan;
        rig_run(&rig, 250);
        const struct volume_job_scene scene = scene_now();
        const struct volume_job *job = active_volume_job_after(state(), NULL);
        if (job && volume_job_plan(&scene, job, &timers[job->number], &plan))
            propose(NULL, COMMAND_OF(volume_job_step, &plan.step));
        stack_watch_run(&watch, state(), rig.now_ms, RIG_WALL_S * UINT64_C(1000) + rig.now_ms);
    }
}

static enum outcome_code advance(const struct volume_job *job, uint64_t epoch) {
    return DO(volume_job_step, .job = job->id, .phase = job->phase, .what = VOLUME_JOB_STEP(ADVANCE), .epochs = &epoch,
              .n_epochs = 1);
}

static uint64_t job_id(void *ctx) {
    (void)ctx;
    return ++job_last;
}

static bool is_connected(void *ctx, const struct agent *agent) {
    return reporter_of(ctx, agent).connected;
}

static void policy_run(uint64_t later_ms) {
    struct point_policy policy = {.propose = propose, .job_id = job_id, .is_connected = is_connected};
    uint64_t now_ms = rig.now_ms + later_ms;
    while (point_policy_run(&policy, state(), now_ms, RIG_WALL_S * UINT64_C(1000) + now_ms))
        continue;
}

static const Conclave__PointLink__Orders *orders_of(const struct agent *agent) {
    static Conclave__PointLink__Orders orders;
    const struct volume_job_scene scene = scene_now();
    conclave__point_link__orders__init(&orders);
    assert_true(point_orders_make(&scene, agent, &(Conclave__Link__VolumeOrders){0}, agent->uuid, &arena, &orders));
    return &orders;
}

/* ---- agents ---- */

/* A condition of 0 reports the volume as absent. */
static void volume_report(const struct agent *agent, const struct volume *v, int condition, uint64_t generation) {
    Conclave__Log__VolumeFound found = CONCLAVE__LOG__VOLUME_FOUND__INIT, *list = &found;
    uint64_t number = v->number;
    found.role = v->role;
    found.name = v->name;
    found.condition = (Conclave__Log__VolumeFound__Condition)condition;
    found.has_mark = found.has_generation = true;
    found.mark = (ProtobufCBinaryData){16, (uint8_t *)(uintptr_t)v->mark};
    found.generation = generation;
    (void)DO(agent_inventory, .agent = agent->number, .registered = agent->registered, .capabilities = CAPABILITIES,
             .found = &list, .n_found = condition != 0, .absent = &number, .n_absent = condition == 0);
}

static void point_report(const struct agent *agent, Conclave__Points__Point p) {
    Conclave__Points__Point *list = &p;
    p.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&conclave__points__point__descriptor);
    p.role = role;
    p.volume = data()->name;
    p.mark = (ProtobufCBinaryData){16, (uint8_t *)(uintptr_t)data()->mark};
    p.wall_ms = agent_clock_ms + rig.now_ms;
    p.bytes = POINT_BYTES;
    p.has_mark = p.has_job = p.has_bytes = true;
    (void)DO(point_inventory, .agent = agent->number, .registered = agent->registered, .found = &list, .n_found = 1);
}

static void obey(const struct agent *agent) {
    const Conclave__PointLink__Orders *o = orders_of(agent);
    Conclave__PointLink__Progress *p = &progress[agent->number];
    *p = (Conclave__PointLink__Progress){.state = failing ? JOB_PROGRESS(FAILED) : JOB_PROGRESS(DONE)};
    if (o->n_removals) {
        if (o->trash && !o->removals[0]->purge)
            point_report(agent, (Conclave__Points__Point){.id = rig.w.index,
                                                          .kind = POINT_KIND(TRASH),
                                                          .cause = POINT_CAUSE(REMOVAL),
                                                          .origin = o->removals[0]->origin});
        volume_report(agent, data(), 0, 0);
    } else if (o->n_snapshots) {
        const Conclave__PointLink__SnapshotOrder *s = o->snapshots[0];
        p->job = s->job;
        if (failing) return;
        point_report(agent, (Conclave__Points__Point){.id = s->items[0]->point,
                                                      .kind = POINT_KIND(SNAPSHOT),
                                                      .cause = s->cause,
                                                      .job = s->job,
                                                      .origin = s->items[0]->origin});
    } else if (o->n_restores) {
        const Conclave__PointLink__RestoreOrder *r = o->restores[0];
        p->job = r->job;
        p->step = r->step;
        p->epoch = r->volume->epoch;
        if (r->step != RESTORE_STEP(INSTALL)) return;
        if (!r->creates)
            point_report(agent, (Conclave__Points__Point){.id = r->replaced,
                                                          .kind = POINT_KIND(REPLACED),
                                                          .cause = POINT_CAUSE(RESTORE),
                                                          .job = r->job,
                                                          .origin = r->origin});
        volume_report(agent, data(), FOUND(KEPT), 0);
    }
}

static void job_run_to(const struct volume_job *job, enum volume_job_phase phase) {
    assert_non_null(job);
    for (unsigned round = 0; job->phase < phase && round < 200; round++) {
        for (uint32_t n = 1; n <= AGENTS; n++)
            if (state_agent(state(), n) != dead) obey(state_agent(state(), n));
        lead(250);
    }
    if (job->phase != phase) fail_msg("the job is %s: %s", volume_job_phase_name(job), job->detail);
    if (!volume_job_is_active(job)) lead(3000);
}

static void fail_over(void) {
    dead = home();
    APPLY(replica_step, REPLICA(SWAP));
}

/* ---- the user ---- */

static enum outcome_code snapshot_request(Conclave__Points__Cause cause) {
    uint64_t number = data()->number, id = ++job_last;
    return DO(volume_snapshot, .job = id, .volumes = &number, .n_volumes = 1, .cause = cause,
              .has_ticket = cause == POINT_CAUSE(DEPLOYMENT), .ticket = state_last_ticket(state()));
}

static uint64_t snapshot(Conclave__Points__Cause cause) {
    assert_int_equal(snapshot_request(cause), OUTCOME_OK);
    const struct volume_job *job = state_volume_job_by_id(state(), job_last);
    job_run_to(job, VOLUME_JOB_DONE);
    return volume_job_item(state(), job, 0)->point;
}

static const struct volume_job *restore(uint64_t point) {
    const uint64_t id = ++job_last;
    APPLY(volume_restore, .job = id, .point = point);
    return state_volume_job_by_id(state(), id);
}

static void protect(uint32_t keep) {
    Conclave__Log__Protection p = CONCLAVE__LOG__PROTECTION__INIT, *list = &p;
    p.volume = (char *)"";
    p.enabled = p.has_keep = true;
    p.keep = keep;
    APPLY(protection_set, .role = role, .stack = (char *)"shop", .protections = &list, .n_protections = 1);
}

static void put(const char *name, const char *release, const char *keys) {
    Conclave__Log__Deployment d = CONCLAVE__LOG__DEPLOYMENT__INIT;
    ProtobufCMessage *spec = NULL;
    char text[500];
    int len = snprintf(text, sizeof text,
                       "{'command':'%s','stack':'shop','stack_service':'%s','labels':[{'key':'r','value':'%s'}],%s}",
                       strcmp(name, "migrate") || !strcmp(release, "slow") ? "run" : "true", name, release, keys);
    for (char *quote = text; (quote = strchr(quote, '\''));)
        *quote = '"';
    assert_int_equal(
        json_parse_exact(&conclave__services__spec__descriptor, (uint8_t *)text, (size_t)len, &arena, &spec, NULL), 0);
    d.ticket = state_last_ticket(state());
    if (DO(service_put, .name = (char *)name, .role = role, .spec = (Conclave__Services__Spec *)spec,
           .source = (char *)"shop", .deployment = &d) > OUTCOME_NO_CHANGE)
        fail_msg("%s", rig.w.outcome->reason);
}

static void deploy(const char *volumes, const char *release) {
    APPLY(deployment_begin, );
    if (data() && !skips_snapshot) (void)snapshot(POINT_CAUSE(DEPLOYMENT));
    put("db", "1", volumes);
    put("migrate", release, "'schedule':{'awaited':true},'depends_on':[{'service':'db'}]");
    put("web", release, "'depends_on':[{'service':'migrate','condition':'service_completed_successfully'}]");
    lead(20000);
    volume_report(home(), data(), FOUND(KEPT), 0);
}

static void deploy_replicated(void) {
    deploy(LOCAL ",'replicated':['data:64M']", "1");
    APPLY(replica_step, REPLICA(TURNED));
    APPLY(replica_step, REPLICA(SECONDARY), .has_agent = true, .agent = other()->number);
    APPLY(replica_step, REPLICA(CURRENT));
}

static void down(bool purge) {
    for (const struct service *s = NULL; (s = state_service_next(state(), s ? s->number : 0));)
        APPLY(service_remove, .name = s->name);
    lead(5000);
    APPLY(volume_remove, .volume = data()->number, .has_purge = true, .purge = purge);
}

static enum outcome_code rollback_request(uint64_t to, bool with_data) {
    const uint64_t id = ++job_last;
    return DO(stack_rollback, .stack = shop()->name, .role = role, .to = to, .latest = stack_latest(shop())->number,
              .has_job = true, .job = id, .has_with_data = true, .with_data = with_data);
}

static const struct volume_job *roll_back(bool with_data) {
    const struct revision *target = with_data ? stack_data_rollback_default(shop()) : stack_rollback_default(shop());
    if (rollback_request(target->ordinal, with_data) != OUTCOME_OK) fail_msg("%s", rig.w.outcome->reason);
    return state_volume_job_by_id(state(), job_last);
}

static int set_up(void **unused) {
    (void)unused;
    dead = NULL;
    role = (char *)"*";
    failing = skips_snapshot = false;
    memset(timers, 0, sizeof timers);
    arena_init(&arena, 16u << 20);
    rig_open(&rig, AGENTS, (struct make_amount){.cpus = 4, .mem = 4000});
    stack_watch_init(&watch, propose, NULL);
    for (uint32_t n = 1; n <= AGENTS; n++)
        APPLY(agent_inventory, .agent = n, .registered = state_agent(state(), n)->registered,
              .capabilities = CAPABILITIES);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    stack_watch_reset(&watch);
    rig_close(&rig);
    arena_done(&arena);
    return 0;
}

#endif
