/* SPDX-License-Identifier: Apache-2.0
 * An agent's named volumes in memory: agent/volumes/volumes.h. The verdicts are those of the shipped rules.h. A move
 * copies the rows that its source has when an attempt begins. It takes time, and it may fail. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "agent/host/container_order.h"
#include "base/check.h"
#include "failover.h"
#include "undo.h"
#include "wire/container_request.h"
#include "wire/protobuf.h"

#define TICK_US     (100 * MS)
#define ARENA_BYTES (1u << 20)
#define ROLE        "*"

#define ORDER(what) CONCLAVE__LINK__VOLUME_ORDER__WHAT__##what

typedef Conclave__Link__VolumeOrder Order;

const char *const app_names[APP_COUNT] = {"db", "shard", "reader", "job"};
const char *const kept_names[NAME_COUNT] = {"data", "wal", "part", "dump"};

struct fetch {
    enum { FETCH_NONE, FETCH_WAITS, FETCH_COPIES, FETCH_FAILED, FETCH_DONE } phase;
    uint8_t token[16];
    const struct volumes *source; /* the process that serves this attempt */
    struct rows rows;
    uint32_t content;
    uint64_t end_us, bytes;
};

struct volumes {
    struct volumes_options options;
    struct machine *machine;
    struct shelf *shelf;
    bool reporting;
    struct hash128 reported;
    unsigned users[NAME_COUNT];
    struct arena arena;
    const Conclave__Link__VolumeOrders *orders; /* NULL: none */
    struct fetch fetches[NAME_COUNT];
};

struct volume_claim {
    struct volumes *owner;
    struct tenant *tenant;
};

/* ---- the disk ---- */

static unsigned place_in(const char *const *names, unsigned count, const char *text) {
    unsigned i = 0;
    while (i < count && strncmp(names[i], text, strlen(names[i])) != 0)
        i++;
    CHECK(i < count);
    return i;
}

enum name kept_name(const char *name) {
    return (enum name)place_in(kept_names, NAME_COUNT, name);
}

struct shelf *shelf_of(struct machine *m) {
    struct keeping *kept = m->h->c->world->kept;
    for (struct shelf *shelf = kept->shelves; shelf != NULL; shelf = shelf->next)
        if (shelf->work == m->work) return shelf;
    struct shelf *shelf = malloc(sizeof *shelf); /* left to the end of the run */
    CHECK(shelf != NULL);
    *shelf = (struct shelf){.next = kept->shelves, .machine = m, .work = m->work};
    return kept->shelves = shelf;
}

bool shelf_lost(const struct shelf *shelf) {
    return shelf->machine->work != shelf->work;
}

bool directory_in_use(const struct keeping *kept, const struct shelf *shelf, enum name name) {
    const struct sim_agent *a = shelf->machine->process;
    for (const struct tenant *t = kept->tenants; t != NULL; t = t->next)
        if (t->runs && t->shelf == shelf && (t->mounts >> name & 1) != 0) return true;
    return a != NULL && a->volumes->users[name] > 0;
}

bool directory_lives(const struct directory *d, const uint8_t mark[16]) {
    int condition = volume_condition(&d->state);
    return (condition == FOUND(KEPT) || condition == FOUND(ARRIVED)) && memcmp(d->state.mark.id, mark, 16) == 0;
}

static struct cluster *cluster_of(const struct volumes *v) {
    return v->machine->h->c;
}

static struct volume_state look(const struct volumes *v, enum name name) {
    struct volume_state s = v->shelf->directories[name].state;
    if (v->shelf->directories[name].unmounted) s.entry = ENTRY_NONE;
    return s;
}

static void mark_give(struct volumes *v, enum name name, enum mark_phase phase, const uint8_t id[16],
                      uint64_t generation) {
    static const char *const phases[] = {[MARK_KEPT] = "kept", [MARK_ARRIVED] = "arrived", [MARK_MOVED] = "moved"};
    struct volume_state *s = &v->shelf->directories[name].state;
    cluster_say(cluster_of(v), v->machine->h, "volume %s is marked as %s: %02x%02x, generation %" PRIu64,
                kept_names[name], phases[phase], id[0], id[1], generation);
    s->marked = true;
    s->mark = (struct volume_mark){.phase = phase, .generation = generation, .directory = s->directory, .role = ROLE};
    memcpy(s->mark.id, id, 16);
}

static void directory_make(struct volumes *v, enum name name) {
    struct directory *d = &v->shelf->directories[name];
    *d = (struct directory){.state.entry = ENTRY_EMPTY};
    random_bytes(d->state.directory.stamp, sizeof d->state.directory.stamp);
}

static enum volume_verdict keep(struct volumes *v, enum name name, const struct volume_precondition *expected) {
    const struct volume_state s = look(v, name);
    enum volume_verdict verdict = volume_judge(&s, expected);
    if (verdict == VOLUME_MARK) mark_give(v, name, MARK_KEPT, expected->id, expected->generation);
    return verdict;
}

/* ---- the list for the leader ---- */

static const Order *order_find(const struct volumes *v, enum name name, int what) {
    for (size_t i = 0; v->orders != NULL && i < v->orders->n_orders; i++) {
        const Order *o = v->orders->orders[i];
        if ((int)o->what == what && kept_name(o->name) == name) return o;
    }
    return NULL;
}

static bool describe(struct volumes *v, enum name name, Conclave__Log__VolumeFound *ret) {
    const struct volume_state s = look(v, name);
    const struct fetch *f = &v->fetches[name];
    const Order *o = f->phase == FETCH_NONE || f->phase == FETCH_DONE ? NULL : order_find(v, name, ORDER(FETCH));
    int condition = o == NULL ? volume_condition(&s) : f->phase == FETCH_FAILED ? FOUND(FAILED) : FOUND(ARRIVING);
    conclave__log__volume_found__init(ret);
    ret->role = ROLE;
    ret->name = (char *)kept_names[name];
    ret->condition = (Conclave__Log__VolumeFound__Condition)condition;
    ret->has_mark = ret->has_generation = o != NULL || s.marked;
    ret->mark = o != NULL ? o->mark : (ProtobufCBinaryData){16, v->shelf->directories[name].state.mark.id};
    ret->generation = o != NULL ? o->move : s.mark.generation;
    ret->has_moved_to = condition == FOUND(MOVED);
    ret->moved_to = s.mark.moved_to;
    ret->has_bytes = condition == FOUND(ARRIVING);
    ret->bytes = f->bytes;
    ret->error = condition == FOUND(FAILED) ? "no space left on device" : NULL;
    return condition != 0 && (condition != FOUND(PLAIN) || s.entry == ENTRY_FILLED);
}

static void tell(struct volumes *v) {
    Conclave__Log__VolumeFound rows[NAME_COUNT], *pointers[NAME_COUNT];
    Conclave__Link__Volumes list = CONCLAVE__LINK__VOLUMES__INIT;
    struct volume_rows replica_rows;
    uint8_t packed[8192];
    if (!v->reporting || !point_keeper_report(v->shelf->keeper)) return;
    list.volumes = pointers;
    for (enum name name = 0; name < NAME_COUNT; name++)
        if (describe(v, name, &rows[name])) pointers[list.n_volumes++] = &rows[name];
    if (cluster_of(v)->failover != NULL) failover_volumes_describe(v->machine, &replica_rows, &list);
    CHECK(conclave__link__volumes__get_packed_size(&list) <= sizeof packed);
    struct hash128 hash = hash128_of(packed, conclave__link__volumes__pack(&list, packed));
    if (!hash128_equal(hash, v->reported) && v->options.send(v->options.ctx, &list) == 0) v->reported = hash;
}

/* ---- a move ---- */

static struct volume_precondition wish_of_order(const Order *o) {
    return (struct volume_precondition){o->has_expect ? (int)o->expect : EXPECT(MARK), o->mark.data, o->generation};
}

static bool in_use(const struct volumes *v, enum name name) {
    return directory_in_use(cluster_of(v)->world->kept, v->shelf, name);
}

static bool in_transfer(const struct volumes *v, enum name name) {
    return order_find(v, name, ORDER(SERVE)) != NULL || v->fetches[name].phase == FETCH_WAITS ||
           v->fetches[name].phase == FETCH_COPIES;
}

/* Returns the agent that would answer the order's token now, or NULL. */
static const struct volumes *server_of(const struct volumes *v, enum name name, const Order *fetch) {
    const struct machine *m = world_machine(world_host(cluster_of(v), fetch->source));
    const Order *serve = m->process == NULL ? NULL : order_find(m->process->volumes, name, ORDER(SERVE));
    return serve != NULL && memcmp(serve->token.data, fetch->token.data, 16) == 0 ? m->process->volumes : NULL;
}

static void fetch_begin(struct volumes *v, enum name name, const struct volumes *source) {
    struct cluster *c = cluster_of(v);
    struct fetch *f = &v->fetches[name];
    const struct volume_state s = look(source, name);
    const struct volume_precondition expected = wish_of_order(order_find(source, name, ORDER(SERVE)));
    f->phase = volume_judge(&s, &expected) == VOLUME_USE ? FETCH_COPIES : FETCH_FAILED;
    f->source = source;
    f->rows = source->shelf->directories[name].rows;
    f->content = source->shelf->directories[name].content;
    f->bytes = 0;
    f->end_us = c->now_us + rng_between(&c->rng, 10, cluster_chance(c, 250) ? 3000 : 400) * MS;
}

static void fetch_step(struct volumes *v, enum name name, const Order *o) {
    struct cluster *c = cluster_of(v);
    struct fetch *f = &v->fetches[name];
    const struct volume_state s = look(v, name);
    if (f->phase == FETCH_NONE) {
        f->phase = volume_has_mark(&s, o->mark.data, o->move) ? FETCH_DONE : FETCH_WAITS;
        memcpy(f->token, o->token.data, 16);
    }
    if (f->phase == FETCH_FAILED || f->phase == FETCH_DONE) return;
    const struct volumes *source = server_of(v, name, o);
    if (!volume_is_replaceable(&s, o->mark.data) || in_use(v, name) || v->shelf->directories[name].unmounted) {
        f->phase = FETCH_FAILED;
    } else if (f->phase == FETCH_WAITS) {
        if (source != NULL && !in_use(source, name)) fetch_begin(v, name, source);
    } else if (source != f->source) {
        f->phase = FETCH_WAITS;
    } else if (c->now_us < f->end_us) {
        f->bytes += cluster_chance(c, 200);
    } else if (cluster_chance(c, 125)) {
        f->phase = FETCH_FAILED;
        c->struck[STRIKE_MOVE_FAILED] = true;
    } else {
        directory_make(v, name);
        v->shelf->directories[name].state.entry = ENTRY_FILLED;
        v->shelf->directories[name].rows = f->rows;
        v->shelf->directories[name].content = f->content;
        mark_give(v, name, MARK_ARRIVED, o->mark.data, o->move);
        f->phase = FETCH_DONE;
    }
}

/* ---- orders ---- */

static void seal(struct volumes *v, enum name name, const Order *o) {
    struct volume_state *s = &v->shelf->directories[name].state;
    if (!volume_needs_seal(s, o->mark.data, o->move)) return;
    mark_give(v, name, MARK_MOVED, o->mark.data, s->marked ? s->mark.generation : o->generation);
    s->mark.moved_to = o->move;
}

static void discard(struct volumes *v, enum name name, const Order *o) {
    struct directory *d = &v->shelf->directories[name];
    if (!volume_needs_removal(&d->state, o->mark.data, o->generation)) return;
    if (in_use(v, name) || in_transfer(v, name)) return;
    if (v->shelf->keeper != NULL && cluster_chance(cluster_of(v), 600)) return; /* so that rollbacks overtake it */
    cluster_say(cluster_of(v), v->machine->h, "volume %s is deleted", kept_names[name]);
    if (v->shelf->keeper != NULL) point_keeper_discard(v->shelf->keeper, name);
    kept_judge_removal(cluster_of(v), v->shelf, name);
    *d = (struct directory){0};
}

static void orders_run(struct volumes *v) {
    point_keeper_run(v->shelf->keeper);
    for (size_t i = 0; v->orders != NULL && i < v->orders->n_orders; i++) {
        const Order *o = v->orders->orders[i];
        const struct volume_precondition expected = wish_of_order(o);
        enum name name = kept_name(o->name);
        if (o->what == ORDER(KEEP) || o->what == ORDER(SERVE)) (void)keep(v, name, &expected);
        if (o->what == ORDER(FETCH)) fetch_step(v, name, o);
        if (o->what == ORDER(SEAL)) seal(v, name, o);
        if (o->what == ORDER(REMOVE) || (o->what == ORDER(FORGET) && look(v, name).entry == ENTRY_NONE))
            discard(v, name, o);
    }
    tell(v);
}

/* The list takes the place of the one before, and a transfer that it does not name stops. */
static void orders_set(struct volumes *v, const Conclave__Link__VolumeOrders *orders) {
    v->orders = orders;
    for (enum name name = 0; name < NAME_COUNT; name++) {
        const Order *o = order_find(v, name, ORDER(FETCH));
        if (o == NULL || memcmp(o->token.data, v->fetches[name].token, 16) != 0) v->fetches[name] = (struct fetch){0};
    }
}

int volumes_orders_take(struct volumes *v, const uint8_t *payload, size_t len, struct err *err) {
    ProtobufCMessage *message;
    int rc = protobuf_parse(&conclave__link__volume_orders__descriptor, payload, len, 0, &v->arena, &message, err);
    CHECK(rc == 0);
    const Conclave__Link__VolumeOrders *orders = (const Conclave__Link__VolumeOrders *)message;
    if (!v->options.obeys(v->options.ctx, orders->fence) || !v->reporting) return 0;
    if (cluster_of(v)->failover != NULL) failover_volume_orders_take(v->machine, orders);
    if (cluster_of(v)->world->kept == NULL) return 0;
    orders_set(v, orders);
    orders_run(v);
    return 0;
}

int volumes_point_orders_take(struct volumes *v, const uint8_t *payload, size_t len, struct err *err) {
    (void)err;
    point_keeper_take(v->shelf->keeper, payload, len);
    point_keeper_run(v->shelf->keeper);
    tell(v);
    return 0;
}

/* ---- the process and its link ---- */

static void tick(void *ctx) {
    struct volumes *v = ctx;
    orders_run(v);
    world_soon(v->machine->h, TICK_US, tick, v);
}

struct volumes *volumes_open(const struct volumes_options *options) {
    static struct shelf bare;                 /* stock.h */
    struct volumes *v = calloc(1, sizeof *v); /* left to the end of the run, with all orders that it got */
    CHECK(v != NULL);
    v->options = *options;
    v->machine = world_machine(shim_host);
    v->shelf = cluster_of(v)->world->kept != NULL ? shelf_of(v->machine) : &bare;
    if (cluster_keeps_points(cluster_of(v))) v->shelf->keeper = point_keeper_open(v->shelf, &v->options);
    arena_init(&v->arena, ARENA_BYTES);
    world_soon(shim_host, TICK_US, tick, v);
    return v;
}

void volumes_welcome(struct volumes *v, uint32_t level) {
    v->reporting = level >= VOLUMES_LEVEL;
    point_keeper_link(v->shelf->keeper, level >= POINTS_LEVEL);
    v->reported = (struct hash128){.lo = 1}; /* of no list, not even the empty one */
    tell(v);
}

void volumes_leader_lost(struct volumes *v) {
    v->reporting = false;
    point_keeper_link(v->shelf->keeper, false);
    orders_set(v, NULL);
}

/* ---- a task's life ---- */

static struct tenant tenant_read(const struct launch_task *launched) {
    struct container_request request;
    struct tenant t = {.launch = launched->key.launch.index};
    if (shim_host->c->world->kept == NULL || launched->info == NULL || launched->info->container == NULL) return t;
    CHECK(container_request_read(launched->info->container, &request, NULL) == 0);
    for (size_t i = 0; i < request.volume_n; i++) {
        t.mounts |= 1u << kept_name(request.volumes[i].source);
        t.writes |= (unsigned)!request.volumes[i].read_only << kept_name(request.volumes[i].source);
    }
    snprintf(t.id, sizeof t.id, "%s", launched->key.task_id);
    t.app = (enum app)place_in(app_names, APP_COUNT, t.id);
    t.slot = t.app == APP_JOB ? 0 : (unsigned)strtoul(strchr(t.id, '.') + 1, NULL, 10);
    t.exits = strstr(launched->info->command->value, "exit") != NULL;
    t.release = strtoull(launched->info->command->value, NULL, 10);
    CHECK(t.slot < KEPT_SLOTS);
    return t;
}

static struct volume_precondition wish_of_launch(const struct launch_task *launched, enum name name) {
    for (size_t i = 0; i < launched->volume_n; i++) {
        const Conclave__Link__VolumeUse *use = launched->volumes[i];
        if (kept_name(use->name) == name)
            return (struct volume_precondition){(int)use->expect, use->mark.data, use->generation};
    }
    return (struct volume_precondition){0};
}

int volumes_admit(struct volumes *v, const struct launch_task *launched, char ret_why[WORKLOAD_TEXT_MAX]) {
    const struct tenant t = tenant_read(launched);
    if (t.mounts == 0) return 0;
    for (enum name name = 0; name < NAME_COUNT; name++) {
        const struct volume_state s = look(v, name);
        const struct volume_precondition expected = wish_of_launch(launched, name);
        enum volume_verdict verdict = in_transfer(v, name) ? VOLUME_IS_IN_TRANSFER : volume_judge(&s, &expected);
        if ((t.mounts >> name & 1) == 0 || verdict < VOLUME_IS_MISSING) continue;
        volume_refusal(verdict, &(struct volume_names){kept_names[name], v->options.hostname, kept_names[name]},
                       ret_why, WORKLOAD_TEXT_MAX);
        tell(v);
        return ERR_FORBIDDEN;
    }
    for (enum name name = 0; name < NAME_COUNT; name++) {
        const struct volume_precondition expected = wish_of_launch(launched, name);
        if ((t.mounts >> name & 1) == 0 || keep(v, name, &expected) != VOLUME_MAKE) continue;
        directory_make(v, name);
        if (expected.expect != 0) mark_give(v, name, MARK_KEPT, expected.id, expected.generation);
    }
    return 0;
}

static void users_count(const struct volume_claim *claim, int change) {
    for (enum name name = 0; name < NAME_COUNT; name++)
        if ((claim->tenant->mounts >> name & 1) != 0) claim->owner->users[name] += (unsigned)change;
}

int volumes_claim(struct volumes *v, struct instance *task, const struct launch_task *launched) {
    struct keeping *kept = cluster_of(v)->world->kept;
    const struct tenant t = tenant_read(launched);
    if (cluster_of(v)->failover != NULL) {
        failover_launch_note(v->machine, launched);
        tell(v);
    }
    if (t.mounts == 0) return 0;
    struct tenant *tenant = malloc(sizeof *tenant); /* left to the end of the run, for its shim */
    task->claim = malloc(sizeof *task->claim);
    CHECK(tenant != NULL && task->claim != NULL);
    *tenant = t;
    tenant->shelf = v->shelf;
    tenant->next = kept->tenants;
    kept->tenants = tenant;
    *task->claim = (struct volume_claim){v, tenant};
    users_count(task->claim, 1);
    return 0;
}

struct tenant *tenant_of(const struct instance *task) {
    return task->claim == NULL ? NULL : task->claim->tenant;
}

void volumes_halt(struct volumes *v) {
    (void)v;
}

bool volumes_halted(const struct volumes *v) {
    (void)v;
    return true;
}

void volumes_task_watched(struct instance *task) {
    if (task->claim != NULL) tell(task->claim->owner);
}

bool volumes_have_other_tenant(const struct volumes *v, uint64_t tenant_id) {
    (void)v, (void)tenant_id;
    return false;
}

void volumes_task_up(struct instance *task) {
    volumes_task_watched(task);
}

void volumes_task_ended(struct instance *task) {
    struct volume_claim *claim = task->claim;
    if (claim == NULL) return;
    task->claim = NULL;
    users_count(claim, -1);
    orders_run(claim->owner);
    free(claim);
}

/* ---- no preparer runs here, so a launch with volumes needs neither root nor files for it ---- */

int container_host_check(const struct container_options *o, const struct containment *c,
                         const struct container_request *r, char ret_runtime[PATH_MAX], struct err *err) {
    (void)o, (void)c, (void)r, (void)err;
    ret_runtime[0] = '\0';
    return 0;
}

int container_order_make(const struct container_order *order, struct spec *spec, struct arena *arena, struct buf *ret,
                         struct err *err) {
    (void)order, (void)spec, (void)arena, (void)ret, (void)err;
    return 0;
}

int container_dir_text_write(int work_fd, const char *path, const char *file, const char *text, struct err *err) {
    (void)work_fd, (void)path, (void)file, (void)text, (void)err;
    return 0;
}
