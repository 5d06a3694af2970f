/* SPDX-License-Identifier: Apache-2.0
 * The owner of a stack with data. Each random command is numbered as a fault (nemesis.c). */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/points/rollback_data.h"
#include "undo.h"
#include "wire/json.h"

#define SETTLE_MS    400000u
#define STEP_MS      250u
#define ATTEMPTS_MAX 30
#define SHARDS       2
#define SHOP         .stack = (char *)"shop", .role = (char *)"*"

__typeof__(state_new) __real_state_new; /* the wrapper would give the state to a master */

struct contents { /* of the database's two volumes, and of each shard's */
    uint32_t of[2 + SHARDS];
};

static struct undo *undo_of(const struct cluster *c) {
    return c->world->kept->undo;
}

void undo_new(struct cluster *c) {
    kept_new(c);
    c->world->no_launches = true;
    c->world->framework_count = 1;
    c->world->kept->undo = calloc(1, sizeof(struct undo)); /* left to the end of the run */
    CHECK(undo_of(c) != NULL);
}

void undo_request(struct cluster *c, Conclave__Log__Command *command) {
    command->principal = (char *)"";
    host_command(nemesis_leader(c), command);
}

/* Without a leader, the owner sees an empty state. */
const struct state *undo_state(const struct cluster *c) {
    static const struct state *empty;
    if (empty == NULL) empty = __real_state_new();
    return nemesis_leader(c) == NULL ? empty : nemesis_leader(c)->state;
}

static const struct stack_record *shop(const struct cluster *c) {
    return state_stack(undo_state(c), "*", "shop");
}

static const struct volume *volume_after(const struct cluster *c, const struct volume *v) {
    return state_volume_next(undo_state(c), v == NULL ? 0 : v->number);
}

void undo_time_pass(struct cluster *c, uint64_t ms) {
    cluster_run(c, ms);
    if (c->world->calm) nemesis_restart(c, true);
}

/* ---- faults at each phase ---- */

static void leader_strike(void *ctx) {
    if (nemesis_leader(ctx) != NULL) host_crash(nemesis_leader(ctx));
}

static void agent_strike(void *ctx) {
    struct machine *m = ctx;
    uint64_t ms = rng_between(&m->h->c->rng, 10, 2000);
    if (cluster_chance(m->h->c, 400)) {
        machine_power_cut(m, ms);
    } else if (m->h->up) {
        agent_crash(m);
        agent_restart(m, ms * MS);
    }
}

void undo_ambush(struct cluster *c, const struct volume *volume, enum strike at) {
    if (!undo_of(c)->ambushes || !cluster_chance(c, 150)) return;
    uint64_t us = rng_below(&c->rng, cluster_chance(c, 500) ? 5 * MS : 300 * MS);
    c->struck[at] = true;
    if (volume == NULL || cluster_chance(c, 200)) {
        world_at(c->world->machines[0].h, us, leader_strike, c);
    } else {
        struct host *h = shelf_of_volume(c->world->kept, volume)->machine->h;
        world_at(h, us, agent_strike, world_machine(h));
    }
}

/* ---- commands ---- */

/* The database and the shards never change. Each release has a new migration, and a reader that waits for it. */
Conclave__Services__Spec *undo_spec(enum app app, uint64_t release, bool exits, struct arena *arena) {
    static const char *const keys[APP_COUNT] = {
        "\"volumes\":[\"data:/data\",\"wal:/wal\"]", "\"volumes\":[\"part:/part\"]",
        ("\"volumes\":[\"data:/"
         "data:ro\"],\"depends_on\":[{\"service\":\"job\",\"condition\":\"service_completed_successfully\"}]"),
        ("\"volumes\":[\"data:/data\"],\"schedule\":{\"awaited\":true},\"depends_on\":[{\"service\":\"db\"}]")};
    ProtobufCMessage *spec = NULL;
    char text[700];
    int len = snprintf(
        text, sizeof text,
        "{\"command\":\"%" PRIu64 " %s\",\"user\":\"root\",\"resources\":\"cpus:0.1;mem:32\",\"stop_grace_ms\":300,"
        "\"drain_ms\":100,\"stack\":\"shop\",\"stack_service\":\"%s\",\"rollback\":{\"monitor_ms\":100},"
        "\"restart\":{\"delay_ms\":100},\"update\":{\"monitor_ms\":400,\"deadline_ms\":20000},%s}",
        app >= APP_READER ? release + 1 : 1, exits && app == APP_READER ? "exit" : "good", app_names[app], keys[app]);
    CHECK(json_parse_exact(&conclave__services__spec__descriptor, (uint8_t *)text, (size_t)len, arena, &spec, NULL) ==
          0);
    return (Conclave__Services__Spec *)spec;
}

static void release_put(struct cluster *c, uint64_t ticket, bool exits, bool atomic) {
    Conclave__Log__Deployment d = CONCLAVE__LOG__DEPLOYMENT__INIT;
    Conclave__Log__ServicePut items[APP_COUNT], *puts[APP_COUNT];
    struct arena arena;
    d.ticket = ticket;
    d.has_atomic = d.atomic = atomic;
    arena_init(&arena, 1u << 20);
    for (enum app app = 0; app < APP_COUNT; app++) {
        Conclave__Log__ServicePut *put = puts[app] = &items[app];
        conclave__log__service_put__init(put);
        put->name = (char *)app_names[app];
        put->source = (char *)"shop";
        put->spec = undo_spec(app, ticket, exits, &arena);
        put->has_count = app == APP_SHARD;
        put->count = SHARDS;
        put->deployment = &d;
    }
    UNDO_REQUEST(c, service_put_all, .n_puts = APP_COUNT, .puts = puts);
    arena_done(&arena);
}

static void protect(struct cluster *c) {
    Conclave__Log__Protection all = CONCLAVE__LOG__PROTECTION__INIT, *list = &all;
    all.volume = (char *)"";
    all.enabled = all.has_keep = true;
    all.keep = SNAPSHOTS_KEPT;
    all.schedule = (char *)"*/10 * * * * *";
    UNDO_REQUEST(c, protection_set, SHOP, .protections = &list, .n_protections = 1);
}

static void trash_set(struct cluster *c, uint64_t ms) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_trash_keep_ms = true;
    config.trash_keep_ms = ms;
    undo_of(c)->short_trash |= ms == SHORT_TRASH_MS;
    UNDO_REQUEST(c, config_set, .config = &config);
}

static void snapshot(struct cluster *c, uint64_t ticket) {
    uint64_t volumes[VOLUME_JOB_ITEMS_MAX];
    size_t count = 0;
    for (const struct volume *v = NULL; (v = volume_after(c, v)) != NULL;)
        if (volume_has_data(v)) volumes[count++] = v->number;
    UNDO_REQUEST(c, volume_snapshot, .job = ++undo_of(c)->job_last, .volumes = volumes, .n_volumes = count,
                 .cause = ticket ? POINT_CAUSE(DEPLOYMENT) : POINT_CAUSE(MANUAL), .has_ticket = true, .ticket = ticket);
}

static void roll_back(struct cluster *c, const struct revision *target, bool with_data) {
    uint64_t id = ++undo_of(c)->job_last;
    if (target == NULL) return;
    UNDO_REQUEST(c, stack_rollback, SHOP, .to = target->ordinal, .latest = stack_latest(shop(c))->number,
                 .has_job = true, .job = id, .has_with_data = true, .with_data = with_data);
}

/* One pass of `down -v`. Returns whether every removal is already in the log. */
static bool down(struct cluster *c, bool purge) {
    bool done = nemesis_leader(c) != NULL && state_service_count(undo_state(c)) == 0;
    for (enum app app = 0; app < APP_COUNT && !done; app++)
        UNDO_REQUEST(c, service_remove, .name = (char *)app_names[app]);
    if (!done) return false;
    for (const struct volume *v = NULL; (v = volume_after(c, v)) != NULL;) {
        if (v->phase == VOLUME_MOVING)
            UNDO_REQUEST(c, volume_stay, .volume = v->number, .move = v->move, .why = "cancelled");
        UNDO_REQUEST(c, volume_remove, .volume = v->number, .has_purge = true, .purge = purge);
        done &= v->phase == VOLUME_REMOVING;
    }
    return done;
}

/* ---- random commands ---- */

static void deploy_hastily(struct cluster *c, uint64_t choice) {
    protect(c);
    UNDO_REQUEST(c, deployment_begin, );
    undo_time_pass(c, 100);
    uint64_t ticket = state_last_ticket(undo_state(c));
    snapshot(c, ticket);
    undo_time_pass(c, 500);
    release_put(c, ticket, choice % 4 == 0, choice % 3 == 0);
}

static void point_command(struct cluster *c, uint64_t choice) {
    const struct point *point = state_point_next(undo_state(c), 0);
    if (point == NULL) return;
    for (uint64_t n = choice % state_point_count(undo_state(c)); n > 0; n--)
        point = state_point_next(undo_state(c), point->number);
    uint64_t id = point->id;
    if (choice % 7 == 0)
        UNDO_REQUEST(c, point_remove, .points = &id, .n_points = 1, .reason = POINT_REMOVAL(PURGE));
    else
        UNDO_REQUEST(c, volume_restore, .job = ++undo_of(c)->job_last, .point = id,
                     .new_name = choice % 7 == 1 ? (char *)kept_names[NAME_DUMP] : NULL);
}

static void volume_command(struct cluster *c, uint64_t choice) {
    const struct volume *v = volume_after(c, NULL);
    const struct machine *m = &c->world->machines[choice / 100 % c->world->machine_count];
    if (v == NULL) return;
    for (uint64_t n = choice % state_volume_count(undo_state(c)); n > 0; n--)
        v = volume_after(c, v);
    if (v->holders > 0)
        UNDO_REQUEST(c, volume_move, .volume = v->number, .agent_id = (char *)work_agent_id(m->work));
    else
        UNDO_REQUEST(c, volume_remove, .volume = v->number, .has_purge = true, .purge = choice % 5 == 0);
}

void undo_round(struct cluster *c) {
    uint64_t kind = nemesis_pick(c, 0, 15), choice = nemesis_pick(c, 0, 9999);
    if (!nemesis_may(c, "the owner of the data acts (%" PRIu64 ")", kind) || nemesis_leader(c) == NULL) return;
    const struct stack_record *stack = shop(c);
    const struct volume_job *job = active_volume_job_after(undo_state(c), NULL);
    if (stack == NULL || kind < 3) {
        deploy_hastily(c, choice);
    } else if (kind == 3 || (stack->removed_wall_ms != 0 && kind < 9)) {
        roll_back(c, stack_rollback_default(stack), false);
    } else if (kind < 7) {
        roll_back(c, stack_data_rollback_default(stack), true);
    } else if (kind < 11) {
        point_command(c, choice);
    } else if (kind < 13) {
        volume_command(c, choice);
    } else if (kind == 13) {
        for (unsigned n = 0; n < 6 && !down(c, false); n++)
            undo_time_pass(c, STEP_MS);
    } else if (kind == 14 && job != NULL) {
        UNDO_REQUEST(c, volume_job_cancel, .job = job->id);
    } else {
        snapshot(c, 0);
    }
}

/* ---- after healing ---- */

bool undo_await(struct cluster *c, bool (*is_done)(struct cluster *c), const char *what) {
    for (unsigned ms = 0, streak = 0; !c->red && streak < 2; ms += STEP_MS) {
        undo_time_pass(c, STEP_MS);
        const struct host *leader = nemesis_leader(c);
        bool is_current = leader != NULL && leader->applied == c->applied_max &&
                          state_leader(leader->state)->term == leader->seen_term;
        streak = is_current && !c->world->restore.due && is_done(c) ? streak + 1 : 0;
        if (ms > SETTLE_MS) cluster_red(c, "unsettled", "%s", what);
    }
    return !c->red;
}

static bool jobs_have_ended(struct cluster *c) {
    kept_agents_mend(c);
    return active_volume_job_after(undo_state(c), NULL) == NULL;
}

static bool is_stable(struct cluster *c) {
    for (const struct agent *a = NULL; (a = state_agent_next(undo_state(c), a == NULL ? 0 : a->number)) != NULL;)
        if (!agent_given_up(a) && !point_agent_check(a, "", &(struct data_obstacle){0})) return false;
    return jobs_have_ended(c) && (shop(c) == NULL || !revision_in_progress(stack_latest(shop(c))));
}

static bool stack_runs(struct cluster *c) {
    unsigned running = 0;
    for (const struct tenant *t = c->world->kept->tenants; t != NULL; t = t->next)
        running += t->runs && t->app != APP_JOB && (t->app != APP_READER || t->release == undo_of(c)->release);
    for (const struct service *s = NULL; (s = state_service_next(undo_state(c), s == NULL ? 0 : s->number)) != NULL;)
        if (s->counts.ready != s->count) return false;
    return running == 2 + SHARDS && is_stable(c);
}

static bool is_purged(struct cluster *c) {
    if (!down(c, true) || state_volume_count(undo_state(c)) > 0) return false;
    for (const struct point *p = NULL; (p = state_point_next(undo_state(c), p == NULL ? 0 : p->number)) != NULL;)
        UNDO_REQUEST(c, point_remove, .points = &(uint64_t){p->id}, .n_points = 1, .reason = POINT_REMOVAL(PURGE));
    for (const struct stored_point *p = undo_of(c)->points; p < undo_of(c)->points + undo_of(c)->point_count; p++)
        if (!p->deleted && !shelf_lost(p->shelf)) return false;
    return state_point_count(undo_state(c)) == 0;
}

static void all_purge(struct cluster *c) {
    undo_of(c)->ambushes = false;
    (void)undo_await(c, jobs_have_ended, "a volume job does not end");
    (void)undo_await(c, is_purged, "a purge leaves volumes or restore points");
}

/* Returns whether the owner's last job has succeeded, or there is no point in another attempt. */
static bool job_concludes(struct cluster *c, unsigned attempt) {
    if (attempt == ATTEMPTS_MAX) cluster_red(c, "unsettled", "job %" PRIu64 " does not succeed", undo_of(c)->job_last);
    if (!undo_await(c, is_stable, "a volume job or a revision does not end")) return true;
    const struct volume_job *job = state_volume_job_by_id(undo_state(c), undo_of(c)->job_last);
    return job != NULL && job->phase == VOLUME_JOB_DONE;
}

static struct contents contents_read(const struct cluster *c) {
    struct contents ret = {{0}};
    for (const struct tenant *t = c->world->kept->tenants; t != NULL; t = t->next) {
        if (t->runs && t->app == APP_SHARD) ret.of[1 + t->slot] = t->shelf->directories[NAME_PART].content;
        for (enum name name = NAME_DATA; t->runs && t->app == APP_DB && name <= NAME_WAL; name++)
            ret.of[name] = t->shelf->directories[name].content;
    }
    return ret;
}

struct stage { /* a deployed release and its data */
    uint64_t release, revision;
    struct contents contents;
};

static struct stage stage_deploy(struct cluster *c) {
    for (unsigned attempt = 0; !c->red; attempt++) {
        UNDO_REQUEST(c, deployment_begin, );
        if (!undo_await(c, is_stable, "the cluster does not settle")) break;
        uint64_t ticket = state_last_ticket(undo_state(c));
        protect(c);
        for (unsigned n = 0; state_volume_count(undo_state(c)) > 0; n++) {
            snapshot(c, ticket);
            if (job_concludes(c, n)) break;
        }
        release_put(c, ticket, false, false);
        undo_of(c)->release = ticket + 1;
        if (!undo_await(c, is_stable, "a revision gets no verdict")) break;
        const struct revision *latest = shop(c) == NULL ? NULL : stack_latest(shop(c));
        if (latest != NULL && latest->ticket == ticket && latest->status == REVISION_DEPLOYED) break;
        if (attempt == ATTEMPTS_MAX) cluster_red(c, "unsettled", "a good release is not deployed");
    }
    if (!undo_await(c, stack_runs, "a deployed release does not run")) return (struct stage){0};
    return (struct stage){undo_of(c)->release, stack_latest(shop(c))->ordinal, contents_read(c)};
}

/* `undone` is NULL if the stack was removed. */
static void stage_return(struct cluster *c, const struct stage *wanted, const struct stage *undone) {
    struct undo *undo = undo_of(c);
    const unsigned migrations = undo->migrations;
    undo->release = wanted->release;
    for (unsigned attempt = 0; !c->red; attempt++) {
        roll_back(c, undone == NULL ? stack_rollback_default(shop(c)) : stack_revision(shop(c), wanted->revision),
                  undone != NULL);
        undo->undone_release = undone == NULL ? 0 : undone->release;
        undo->undoing_job = undo->job_last;
        if (job_concludes(c, attempt) || stack_runs(c)) break;
    }
    if (!undo_await(c, stack_runs, "the stack does not run after a rollback")) return;
    const struct contents now = contents_read(c);
    for (unsigned i = 0; i < 2 + SHARDS; i++)
        if (!content_includes(undo, now.of[i], wanted->contents.of[i]))
            cluster_red(c, "rollbacks_restore_data", "volume %u lacks its data after a rollback", i);
    if (undone != NULL && content_includes(undo, now.of[NAME_DATA], undone->contents.of[NAME_DATA]))
        cluster_red(c, "rollbacks_restore_data", "the rollback has kept the data that it should undo");
    if (undo->migrations != migrations) cluster_red(c, "rollbacks_restore_data", "a rollback runs a migration");
    undo->undone_release = 0;
}

/* A migration is undone, that rollback is undone, and then `down -v` is. */
static void scenes_play(struct cluster *c) {
    struct stage old = stage_deploy(c);
    undo_of(c)->ambushes = true;
    struct stage migrated = stage_deploy(c);
    stage_return(c, &old, &migrated);
    old.contents = contents_read(c);
    stage_return(c, &migrated, &old);
    migrated.contents = contents_read(c);
    for (unsigned ms = 0; !c->red && !down(c, false); ms += 20) {
        undo_time_pass(c, 20);
        if (ms > SETTLE_MS) cluster_red(c, "unsettled", "the stack is not removed");
    }
    stage_return(c, &migrated, NULL);
}

/* Under the faults of the first half few jobs get far, so more random commands follow with only ambushes. */
static void commands_under_fire(struct cluster *c) {
    const struct restore *restore = &c->world->restore;
    uint64_t backup_round = nemesis_pick(c, 2, 10), restore_round = backup_round + nemesis_pick(c, 0, 8);
    if (c->cfg.seed % 3 == 0) trash_set(c, SHORT_TRASH_MS);
    for (unsigned round = 0; round < 25 && !c->red; round++) {
        undo_round(c);
        undo_time_pass(c, nemesis_pick(c, 0, 800));
        if (restore->planned && round == backup_round) restore_backup(c);
        undo_time_pass(c, nemesis_pick(c, 0, 1500));
        if (restore->backup_index != 0 && round == restore_round) restore_begin(c);
    }
}

void undo_end(struct cluster *c) {
    struct err err;
    memset(c->cut, 0, sizeof c->cut);
    for (unsigned i = 0; i < c->world->machine_count; i++)
        tasks_kill_strays(&c->world->machines[i]);
    all_purge(c);
    scenes_play(c);
    commands_under_fire(c);
    if (!c->red && state_check(undo_state(c), &err) != 0) cluster_red(c, "state", "%s", err.text);
    all_purge(c);
    if (!c->red) nemesis_heal(c);
}
