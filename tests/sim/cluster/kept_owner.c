/* SPDX-License-Identifier: Apache-2.0
 * The owner of services with volumes, and the operator who moves these. Each request is a fault (nemesis.c). */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "kept.h"
#include "wire/json.h"

#define SETTLE_MS 400000u /* more than the longest delay before a restart */
#define STEP_MS   500u
#define STRAY_MS  30000u /* after so long, a stray copy will not be confirmed any more */

#define REQUEST(c, ...) host_command(nemesis_leader(c), COMMAND(__VA_ARGS__)->message)
#define EACH_VOLUME(v, state)                                                                                          \
    for (const struct volume *v = NULL; (state) != NULL && (v = state_volume_next(state, v == NULL ? 0 : v->number));)

void kept_new(struct cluster *c) {
    struct keeping *kept = c->world->kept = calloc(1, sizeof *kept); /* left to the end of the run */
    CHECK(kept != NULL);
    kept->batch = command_batch_new();
    if (c->cfg.seed % 2 == 0) restore_plan(c);
}

/* As the leader has it; NULL without one. */
static const struct state *state_of(const struct cluster *c) {
    return nemesis_leader(c) == NULL ? NULL : nemesis_leader(c)->state;
}

static const struct service *service_of(const struct cluster *c, enum app app) {
    return state_of(c) == NULL ? NULL : state_service_by_name(state_of(c), app_names[app]);
}

static struct machine *machine_at(struct cluster *c, uint64_t n) {
    return &c->world->machines[n % c->world->machine_count];
}

/* No order of updates is written, so each has the default: start-first, unless its volumes forbid that. */
static void put(struct cluster *c, enum app app, const char *command, unsigned deadline_ms) {
    static const char *const volumes[] = {"\"data:/data\"", "\"part:/part\"", "\"data:/data:ro\"", "\"dump:/dump\""};
    static const char *const overlaps[] = {"skip", "queue", "replace"};
    char text[512], own[128] = "";
    struct arena arena;
    ProtobufCMessage *spec = NULL;
    if (app == APP_JOB)
        snprintf(own, sizeof own, ",\"schedule\":{\"cron\":\"*/2 * * * * *\",\"keep\":3,\"overlap\":\"%s\"}",
                 overlaps[c->proposals % 3]);
    int len = snprintf(text, sizeof text,
                       "{\"command\":\"%s\",\"user\":\"root\",\"labels\":[{\"key\":\"at\",\"value\":\"%" PRIu64 "\"}],"
                       "\"resources\":\"cpus:0.1;mem:32\",\"drain_ms\":100,\"stop_grace_ms\":1000,\"volumes\":[%s%s],"
                       "\"restart\":{\"delay_ms\":200},\"update\":{\"monitor_ms\":200,\"deadline_ms\":%u}%s}",
                       command, cluster_ms(c), volumes[app],
                       app == APP_DB && c->proposals % 4 > 0 ? ",\"wal:/wal\"" : "", deadline_ms, own);
    arena_init(&arena, 1u << 20);
    CHECK(json_parse_exact(&conclave__services__spec__descriptor, (uint8_t *)text, (size_t)len, &arena, &spec, NULL) ==
          0);
    REQUEST(c, service_put, .name = (char *)app_names[app], .spec = (Conclave__Services__Spec *)spec,
            .has_count = app == APP_SHARD, .count = 2);
    arena_done(&arena);
}

/* ---- requests ---- */

static void service_request(struct cluster *c, enum app app) {
    static const char *const requests[] = {"good", "good", "exit", "scale", "restart", "rollback", "stop", "remove"};
    const char *what = requests[nemesis_pick(c, 0, sizeof requests / sizeof *requests - 1)];
    uint32_t count = (uint32_t)nemesis_pick(c, 1, app == APP_SHARD ? KEPT_SLOTS - 1 : 1);
    char *name = (char *)app_names[app];
    if (!nemesis_may(c, "the owner of %s wants: %s", name, what)) return;
    if (strcmp(what, "scale") == 0)
        REQUEST(c, service_scale, .name = name, .count = count);
    else if (strcmp(what, "restart") == 0)
        REQUEST(c, service_restart, .name = name);
    else if (strcmp(what, "rollback") == 0)
        REQUEST(c, service_rollback, .name = name);
    else if (strcmp(what, "stop") == 0)
        REQUEST(c, service_stop, .name = name);
    else if (strcmp(what, "remove") == 0)
        REQUEST(c, service_remove, .name = name);
    else
        put(c, app, what, 3000);
}

/* Returns one of the volumes in this phase, or NULL. */
static const struct volume *volume_pick(struct cluster *c, enum volume_phase phase) {
    uint64_t n = nemesis_pick(c, 0, 1000), count = 0;
    EACH_VOLUME(v, state_of(c)) {
        count += v->phase == phase;
    }
    EACH_VOLUME(v, state_of(c)) {
        if (v->phase == phase && n-- % count == 0) return v;
    }
    return NULL;
}

static void move(struct cluster *c) {
    const struct volume *v = volume_pick(c, VOLUME_KEPT);
    uint64_t n = nemesis_pick(c, 0, 1000);
    if (!nemesis_may(c, "volume %" PRIu64 " is to move", v == NULL ? 0 : v->number) || v == NULL) return;
    if (machine_at(c, n) == shelf_of_volume(c->world->kept, v)->machine) n++;
    REQUEST(c, volume_move, .volume = v->number, .agent_id = (char *)work_agent_id(machine_at(c, n)->work));
}

static void volume_precondition(struct cluster *c, const char *what, enum volume_phase phase) {
    const struct volume *v = volume_pick(c, phase);
    if (!nemesis_may(c, "the operator wants: %s volume %" PRIu64, what, v == NULL ? 0 : v->number) || v == NULL) return;
    if (strcmp(what, "cancel") == 0) REQUEST(c, volume_stay, .volume = v->number, .move = v->move, .why = "cancelled");
    if (strcmp(what, "abandon") == 0) REQUEST(c, volume_abandon, .volume = v->number);
    if (strcmp(what, "rm") == 0) REQUEST(c, volume_remove, .volume = v->number);
}

static void drain_with_volumes(struct cluster *c) {
    const struct machine *m = machine_at(c, nemesis_pick(c, 0, 1000));
    if (!nemesis_may(c, "agent %s is drained with its volumes", m->h->name)) return;
    REQUEST(c, agent_drain, .agent_id = (char *)work_agent_id(m->work), .has_move_volumes = 1, .move_volumes = 1);
}

static void mount_again(void *ctx) {
    ((struct directory *)ctx)->unmounted = false;
}

static void unmount(struct cluster *c) {
    struct machine *m = machine_at(c, nemesis_pick(c, 0, 1000));
    enum name name = (enum name)nemesis_pick(c, 0, NAME_COUNT - 1);
    uint64_t ms = nemesis_pick(c, 100, 5000);
    struct directory *d = &shelf_of(m)->directories[name];
    if (!nemesis_may(c, "%s is missing on %s for %u ms", kept_names[name], m->h->name, (unsigned)ms)) return;
    if (!d->state.marked || directory_in_use(c->world->kept, shelf_of(m), name)) return;
    d->unmounted = c->struck[STRIKE_UNMOUNTED] = true;
    world_at(m->h, ms * MS, mount_again, d);
}

static void agent_struck(void *ctx) {
    struct machine *m = ctx;
    agent_crash(m);
    agent_restart(m, rng_between(&m->h->c->rng, 100, 6000) * MS);
}

void kept_sees_arrival(struct cluster *c, const struct volume *source) {
    struct keeping *kept = c->world->kept;
    const struct host *h = shelf_of_volume(kept, source)->machine->h;
    if (kept->strikes_source) world_at(world_machine(h)->h, rng_below(&c->rng, 1000), agent_struck, world_machine(h));
    kept->strikes_source = false;
}

static void volumes_round(struct cluster *c) {
    if (nemesis_one_in(c, 5) && nemesis_may(c, "the source of the next move crashes before it is sealed"))
        c->world->kept->strikes_source = true;
    if (nemesis_one_in(c, 2)) move(c);
    if (nemesis_one_in(c, 6)) volume_precondition(c, "cancel", VOLUME_MOVING);
    if (nemesis_one_in(c, 3)) volume_precondition(c, "rm", VOLUME_MOVED);
    if (nemesis_one_in(c, 3)) volume_precondition(c, "rm", VOLUME_ASIDE);
    if (nemesis_one_in(c, 20)) volume_precondition(c, nemesis_one_in(c, 2) ? "abandon" : "rm", VOLUME_KEPT);
    if (nemesis_one_in(c, 4)) unmount(c);
}

static void backup_round(struct cluster *c, unsigned backup_one_in, unsigned restore_one_in) {
    const struct restore *restore = &c->world->restore;
    bool backs_up = nemesis_one_in(c, backup_one_in), restores = nemesis_one_in(c, restore_one_in);
    bool open = restore->planned && !restore->due && restore->index == 0;
    if (backs_up && nemesis_may(c, "a back-up is due") && open && restore->backup_index == 0)
        restore_backup(c);
    else if (restores && nemesis_may(c, "a restore is due") && open && restore->backup_index != 0)
        restore_begin(c);
}

void kept_round(struct cluster *c) {
    for (enum app app = 0; app < APP_COUNT; app++)
        if (service_of(c, app) == NULL) put(c, app, "good", 3000);
    if (nemesis_one_in(c, 2)) service_request(c, (enum app)nemesis_pick(c, 0, APP_COUNT - 1));
    if (nemesis_one_in(c, 15)) drain_with_volumes(c);
    volumes_round(c);
    backup_round(c, 15, 30);
}

/* ---- after healing ---- */

static unsigned directories_of(const struct keeping *kept, const struct volume *v) {
    unsigned count = 0;
    for (const struct shelf *shelf = kept->shelves; shelf != NULL; shelf = shelf->next)
        count += !shelf_lost(shelf) && directory_lives(&shelf->directories[kept_name(v->name)], v->mark);
    return count;
}

/* The operator gives up only what no machine has any more, and deletes old directories. */
static void volume_mend(struct cluster *c, const struct volume *v, bool strays) {
    const struct keeping *kept = c->world->kept;
    bool home_lost = shelf_lost(shelf_of_volume(kept, v));
    if (v->phase == VOLUME_MOVING && home_lost)
        REQUEST(c, volume_stay, .volume = v->number, .move = v->move, .why = "cancelled");
    else if (volume_current(v) && directories_of(kept, v) == 0 && (home_lost || v->made != VOLUME_UNMADE))
        REQUEST(c, volume_abandon, .volume = v->number);
    else if ((v->phase == VOLUME_STRAY || (v->phase == VOLUME_KEPT && v->found == FOUND(REPLACED))) && strays &&
             !home_lost && directories_of(kept, v) == 1)
        REQUEST(c, volume_choose, .volume = v->number);
    else if (v->phase == VOLUME_MOVED || v->phase == VOLUME_ASIDE || (v->phase == VOLUME_STRAY && strays) ||
             (v->phase == VOLUME_REMOVING && home_lost))
        REQUEST(c, volume_remove, .volume = v->number);
}

/* The operator decides where the masters must not. */
static void slot_mend(struct cluster *c, const struct service *service, const struct slot *slot) {
    const struct home home = slot_home(state_of(c), slot);
    if (home.kind == HOME_CHOICE) REQUEST(c, volume_choose, .volume = home.volume->number, .service = service->name);
    if (home.kind != HOME_APART) return;
    const struct agent *agent = volume_agent(state_of(c), home.volume);
    const struct volume *in_way = state_volume_at(state_of(c), "*", home.other->name, home.volume->home);
    if (home.other->made == VOLUME_UNMADE) in_way = home.other; /* there is nothing to move */
    if (in_way != NULL && volume_current(in_way)) REQUEST(c, volume_abandon, .volume = in_way->number);
    if (agent != NULL) REQUEST(c, volume_move, .volume = home.other->number, .agent_id = agent->id);
}

void kept_agents_mend(struct cluster *c) {
    const struct state *state = state_of(c);
    for (const struct agent *a = NULL; state != NULL && (a = state_agent_next(state, a == NULL ? 0 : a->number));) {
        if (a->drained) REQUEST(c, agent_undrain, .agent_id = a->id);
        for (const struct shelf *shelf = c->world->kept->shelves; shelf != NULL; shelf = shelf->next)
            if (shelf_lost(shelf) && memcmp(work_uuid(shelf->work), a->uuid, 16) == 0 && !agent_given_up(a))
                REQUEST(c, agent_gone, .agent_id = a->id);
    }
}

/* A service has its number of processes, and the job has one that was launched after the index `since`. */
static bool app_runs(struct cluster *c, enum app app, uint64_t since) {
    const struct service *service = service_of(c, app);
    unsigned running = 0;
    if (service == NULL || service->stopped ||
        (service->phase != SERVICE_UPDATING &&
         strcmp(state_version(state_of(c), service->version)->parsed->command, "good") != 0)) {
        put(c, app, "good", 60000);
        return false;
    }
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot)) != NULL;)
        if (slot->result == SLOT_OPEN) slot_mend(c, service, slot);
    for (const struct tenant *t = c->world->kept->tenants; t != NULL; t = t->next)
        running += t->app == app && t->runs && (app != APP_JOB || t->launch > since);
    return app == APP_JOB ? running > 0 : service->phase == SERVICE_STEADY && running == service->count;
}

/* Every move must end by itself, and every copy must run again. */
static void settle(struct cluster *c) {
    uint64_t since = c->applied_max;
    for (unsigned ms = 0; !c->red; ms += STEP_MS) {
        const char *unsettled = c->world->restore.due ? "the restore" : NULL;
        cluster_run(c, STEP_MS);
        nemesis_restart(c, true);
        kept_agents_mend(c);
        (void)maintenance_mend(c); /* a restore may have brought windows back */
        EACH_VOLUME(v, state_of(c)) {
            volume_mend(c, v, ms > STRAY_MS);
            if (v->phase != VOLUME_KEPT) unsettled = v->name;
        }
        for (enum app app = 0; app < APP_COUNT; app++)
            if (!app_runs(c, app, since)) unsettled = app_names[app];
        if (unsettled == NULL) return;
        if (ms > SETTLE_MS) cluster_red(c, "unsettled", "%s does not come to rest", unsettled);
    }
}

/* Under the faults of the masters few moves get far. So some more follow with only an agent or the leader struck. */
static void moves_under_fire(struct cluster *c) {
    backup_round(c, 1, 1000);
    for (unsigned round = 0; round < 12 && !c->red; round++) {
        struct machine *m = machine_at(c, nemesis_pick(c, 0, 1000));
        uint64_t ms = nemesis_pick(c, 100, 2500);
        volumes_round(c);
        if (nemesis_one_in(c, 4)) service_request(c, (enum app)nemesis_pick(c, 0, APP_COUNT - 1));
        cluster_run(c, nemesis_pick(c, 0, 1500));
        if (nemesis_one_in(c, 3) && nemesis_may(c, "agent %s crashes for %u ms", m->h->name, (unsigned)ms)) {
            agent_crash(m);
            agent_restart(m, ms * MS);
        }
        if (nemesis_one_in(c, 10) && nemesis_may(c, "the leader crashes") && nemesis_leader(c) != NULL)
            host_crash(nemesis_leader(c));
        backup_round(c, 1, round < 11 ? 12 : 1);
        cluster_run(c, nemesis_pick(c, 0, 500));
        nemesis_restart(c, true);
    }
}

static void machine_cut(struct cluster *c, const struct machine *m, bool cut) {
    for (unsigned i = 0; i < HOSTS_MAX; i++)
        c->cut[i][host_place(m->h)] = c->cut[host_place(m->h)][i] = cut;
}

static bool one_unreachable(struct cluster *c) {
    struct state_counts counts = {0};
    if (state_of(c) != NULL) state_counts(state_of(c), &counts);
    return counts.agents_unreachable > 0;
}

/* The masters lose copies that go on writing, and their slots are wanted again when the machine returns. */
static void machine_away(struct cluster *c) {
    const struct machine *m = machine_at(c, nemesis_pick(c, 0, 1000));
    if (!nemesis_may(c, "%s is away beyond the timeout", m->h->name)) return;
    machine_cut(c, m, true);
    (void)cluster_until(c, one_unreachable, 20000);
    for (enum app app = 0; app < APP_COUNT; app++) {
        if (nemesis_one_in(c, 2))
            service_request(c, app);
        else
            REQUEST(c, service_remove, .name = (char *)app_names[app]);
    }
    if (nemesis_one_in(c, 4)) volume_precondition(c, "abandon", VOLUME_KEPT);
    cluster_run(c, 1000);
    for (enum app app = 0; app < APP_COUNT; app++)
        (void)app_runs(c, app, 0);
    cluster_run(c, 1000);
    machine_cut(c, m, false);
}

static void all_removed(struct cluster *c) {
    for (unsigned ms = 0; !c->red; ms += STEP_MS) {
        if (state_of(c) != NULL && state_service_count(state_of(c)) + state_volume_count(state_of(c)) == 0) return;
        for (enum app app = 0; app < APP_COUNT; app++)
            if (service_of(c, app) != NULL) REQUEST(c, service_remove, .name = (char *)app_names[app]);
        EACH_VOLUME(v, state_of(c)) {
            REQUEST(c, volume_remove, .volume = v->number);
        }
        cluster_run(c, STEP_MS);
        if (ms > SETTLE_MS) cluster_red(c, "unsettled", "a service or a volume that was removed is still there");
    }
}

void kept_end(struct cluster *c) {
    for (unsigned i = 0; i < c->world->machine_count; i++)
        tasks_kill_strays(&c->world->machines[i]);
    settle(c);
    if (nemesis_one_in(c, 2)) {
        machine_away(c);
        settle(c);
    }
    moves_under_fire(c);
    settle(c);
    all_removed(c);
}
