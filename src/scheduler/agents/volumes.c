/* SPDX-License-Identifier: Apache-2.0
 * Keeps the state and an agent's disk in step. The agent reports all of its volumes, and the leader proposes what is
 * news. The leader sends all that it wants of them, and the agent does what is not done yet. Both lists replace the
 * ones before, so nothing is lost with a link or a leader. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"
#include "scheduler/agents/master_host.h"
#include "scheduler/agents/points.h"
#include "scheduler/agents/private.h"
#include "scheduler/agents/volume_orders.h"
#include "scheduler/planner/replica_verdict.h"
#include "scheduler/state/volumes/inventory.h"
#include "scheduler/state/volumes/replicas.h"
#include "wire/protobuf.h"

#define END_AGAIN_MS 500

/* ---- reports ---- */

/* Returns NULL if it is not valid. */
static Conclave__Link__Volumes *report_parse(const struct agent_link *l, struct arena *arena) {
    ProtobufCMessage *message = NULL;
    int rc = protobuf_parse(&conclave__link__volumes__descriptor, l->volumes.report.data, l->volumes.report.len, 0,
                            arena, &message, NULL);
    Conclave__Link__Volumes *report = (Conclave__Link__Volumes *)message;
    return rc == 0 && report->n_volumes <= AGENT_VOLUMES_MAX ? report : NULL;
}

void agents_volumes_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len) {
    struct arena arena;
    buf_clear(&l->volumes.report);
    arena_init(&arena, AGENTS_ARENA_MAX);
    bool fits = buf_append(&l->volumes.report, payload, len) == 0;
    const Conclave__Link__Volumes *list = fits ? report_parse(l, &arena) : NULL;
    l->volumes.reported = list && agents_replicas_take(a, l, list);
    arena_done(&arena);
    if (l->volumes.reported)
        agents_volumes_serve(a, l); /* now, so that it is in the log before the task reports that follow it */
    else
        agents_refuse(a, l, fits ? "invalid volume list" : "the list of volumes is too long", false);
}

static void inventory_done(void *ctx, int status, const struct outcome *outcome) {
    struct agent_link *l = ctx;
    CHECK_MAGIC(l, AGENT_LINK_MAGIC);
    l->uses--;
    l->volumes.proposing = false;
    l->volumes.again = true; /* with the next ping at the latest */
    if (status == 0 && outcome->code == OUTCOME_OK) agents_link_due(l->owner, l, DUE_VOLUMES);
    agents_link_drop(l);
}

static int number_order(const void *a, const void *b) {
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

/* Leaves only the news in `report`, and writes the volumes whose absence is news. Returns their number. */
static size_t news_find(const struct state *state, const struct agent *agent, Conclave__Link__Volumes *report,
                        uint64_t ret_absent[AGENT_VOLUMES_MAX]) {
    uint64_t listed[AGENT_VOLUMES_MAX + REPLICA_PORTS];
    size_t listed_count = 0, news = 0, absent = 0;
    for (size_t i = 0; i < report->n_replicas && i < REPLICA_PORTS; i++) {
        const Conclave__Log__ReplicaView *view = report->replicas[i]->view;
        const struct volume *volume = state_volume_at(state, view->role, view->name, agent->uuid);
        /* A replica of another volume with the same name must not keep this one from being removed. */
        if (volume && volume_replicated(volume) && view->mark.len == sizeof volume->mark &&
            uuid_same(view->mark.data, volume->mark))
            listed[listed_count++] = volume->number;
    }
    for (size_t i = 0; i < report->n_volumes; i++) {
        Conclave__Log__VolumeFound *found = report->volumes[i];
        if (!found_valid(found)) continue;
        const struct volume *volume = state_volume_at(state, found->role, found->name, agent->uuid);
        if (volume) listed[listed_count++] = volume->number;
        if (found_is_news(state, agent, found)) report->volumes[news++] = found;
    }
    report->n_volumes = news;
    qsort(listed, listed_count, sizeof *listed, number_order);
    const struct volume_list *known = report->incomplete ? NULL : state_volumes_of(state, agent);
    for (const struct volume *v = NULL; absent < AGENT_VOLUMES_MAX && (v = neighbour_after(known, v));)
        if (absence_is_news(v) && !bsearch(&v->number, listed, listed_count, sizeof *listed, number_order))
            ret_absent[absent++] = v->number;
    return absent;
}

/* Writes the views of the agent's sides that are news, and returns their number. */
static size_t views_find(const struct state *state, const struct link_replicas *sides, struct arena *arena,
                         Conclave__Log__ReplicaView *ret[REPLICA_PORTS]) {
    size_t count = 0;
    for (size_t i = 0; i < sides->count; i++)
        if (view_is_news(state, &sides->reports[i].view) && (ret[count] = arena_alloc(arena, sizeof **ret)))
            replica_view_write(&sides->reports[i].view, ret[count++]);
    return count;
}

static size_t adoptions_find(struct agents *a, const struct agent *agent, struct arena *arena,
                             Conclave__Log__ReplicaView *ret[AGENT_REPLICAS_MAX]) {
    const struct replica_scene scene = agents_replica_scene(a);
    struct replica_view found[AGENT_REPLICAS_MAX];
    size_t count = replica_adoptions_find(&scene, agent, found);
    for (size_t i = 0; i < count; i++) {
        struct replica_view *view = arena_alloc(arena, sizeof *view); /* the message borrows from it */
        ret[i] = arena_alloc(arena, sizeof **ret);
        if (!view || !ret[i]) return i;
        *view = found[i];
        replica_view_write(view, ret[i]);
    }
    return count;
}

/* True: the state has all that the agent has reported. */
static bool report_follow(struct agents *a, struct agent_link *l, const struct agent *agent, struct arena *arena) {
    uint64_t absent[AGENT_VOLUMES_MAX];
    Conclave__Log__ReplicaView *views[REPLICA_PORTS], *adopted[AGENT_REPLICAS_MAX];
    Conclave__Link__Volumes *report = report_parse(l, arena);
    l->volumes.again = !report; /* for want of memory */
    if (!report) return false;
    /* A removed volume keeps its record until its trash entry has one, so that a rollback always finds one of them. */
    if (link_points_are_pending(a, l)) report->incomplete = true;
    link_master_host_update(a, l, agent);
    size_t absent_count = news_find(a->lead->state, agent, report, absent);
    size_t view_count = views_find(a->lead->state, &l->replicas, arena, views);
    size_t adopted_count = adoptions_find(a, agent, arena, adopted);
    if (!report->n_volumes && !absent_count && !view_count && !adopted_count && agent->capabilities == l->capabilities)
        return true;
    for (size_t i = 0; i < report->n_volumes; i++)
        report->volumes[i]->base.n_unknown_fields = 0; /* of a newer agent; the log takes none */
    const struct command *command = COMMAND(
        agent_inventory, .agent = agent->number, .registered = agent->registered, .capabilities = l->capabilities,
        .found = report->volumes, .n_found = report->n_volumes, .absent = absent, .n_absent = absent_count,
        .replicas = views, .n_replicas = view_count, .adopted = adopted, .n_adopted = adopted_count);
    l->volumes.proposing = leader_propose(a->lead, NULL, command, inventory_done, l) == 0;
    l->volumes.again = !l->volumes.proposing;
    l->uses += l->volumes.proposing;
    return false;
}

/* ---- orders ---- */

static void orders_send(struct agents *a, struct agent_link *l, const struct agent *agent, struct arena *arena) {
    Conclave__Link__VolumeOrders orders = CONCLAVE__LINK__VOLUME_ORDERS__INIT;
    Conclave__Link__Fence fence = agents_fence(a->lead);
    orders.fence = &fence;
    bool ready = volume_orders_make(a->lead->state, agent, a->volume_secret, arena, &orders) &&
                 agents_replicas_order(a, l, arena, &orders) && link_points_order(a, l, &orders, arena);
    buf_clear(&a->out);
    if (!ready || protobuf_print(&orders.base, &a->out)) {
        l->volumes.again = true;
        return;
    }
    uint64_t hash = orders.n_orders || orders.n_replicas ? hash64_of(a->out.data, a->out.len) | 1 : 0;
    if (hash == l->volumes.orders) return;
    l->volumes.orders = hash;
    (void)agents_send(a, l->link, LINK_BULK, FRAME(VOLUME_ORDERS), &orders.base);
}

/* Orders wait for the news, because a restored state may want something of a volume that is no longer there. */
void agents_volumes_serve(struct agents *a, struct agent_link *l) {
    const struct agent *agent = state_agent(a->lead->state, l->agent);
    struct arena arena;
    if (!agent || !l->link || !l->volumes.reported || l->volumes.proposing || !state_keeps_volumes(a->lead->state))
        return;
    l->volumes.again = false;
    arena_init(&arena, AGENTS_ARENA_MAX);
    bool points_known = link_points_follow(a, l, agent, &arena);
    if (report_follow(a, l, agent, &arena) && points_known) orders_send(a, l, agent, &arena);
    l->volumes.again |= !points_known;
    arena_done(&arena);
}

bool agents_volumes_unknown(struct agents *a) {
    const struct state *state = a->lead->state;
    if (a->volumes_known || !state_keeps_volumes(state)) return false;
    for (const struct agent *agent; (agent = state_agent_next(state, a->volumes_known_to));
         a->volumes_known_to = agent->number) {
        if (agent->status != AGENT_ACTIVE || agent_keeps_volumes(agent)) continue;
        const struct agent_link *l = agents_link_here(a, agent->number);
        if (!l || (l->capabilities & CAPABILITY_KEEPS_VOLUMES)) return true;
    }
    a->volumes_known = true;
    return false;
}

bool agents_keep_volumes(struct agents *a, const struct agent *agent) {
    const struct agent_link *l = agents_link_of(a, agent->number);
    return l ? (l->capabilities & CAPABILITY_KEEPS_VOLUMES) != 0 : agent_keeps_volumes(agent);
}

void agents_volume_layout(struct agents *a, const struct agent *agent, const char *role, const char *name,
                          struct buf *ret) {
    const struct agent_link *l = agents_link_of(a, agent->number);
    struct arena arena;
    if (!l || !l->volumes.reported) return;
    arena_init(&arena, AGENTS_ARENA_MAX);
    const Conclave__Link__Volumes *report = report_parse(l, &arena);
    for (size_t i = 0; report && i < report->n_layouts; i++) {
        const Conclave__Link__VolumeLayout *layout = report->layouts[i];
        if (!strcmp(layout->role, role) && !strcmp(layout->name, name)) (void)buf_append_str(ret, layout->subpaths);
    }
    arena_done(&arena);
}

/* ---- moves ---- */

static void link_wake(struct agents *a, const struct agent *agent) {
    struct agent_link *l = agent ? agents_link_of(a, agent->number) : NULL;
    if (l) agents_link_due(a, l, DUE_VOLUMES);
}

/* The end of a copy has no effect that names its volumes, so the agents of a move are served at every tick. */
void agents_moves_watch(struct agents *a, uint64_t now_ms) {
    const struct state *state = a->lead->state;
    for (const struct volume *v = NULL; (v = state_moving_after(state, v));) {
        const char *why = volume_move_hopeless(state, v);
        if (!why && volume_on_device(v)) {
            const struct replica_scene scene = agents_replica_scene(a);
            why = replica_move_obstacle(&scene, v);
        }
        link_wake(a, volume_agent(state, v));
        link_wake(a, state_agent_by_uuid(state, v->target));
        if (!why || now_ms < a->move_ended_ms + END_AGAIN_MS) continue;
        a->move_ended_ms = now_ms;
        (void)leader_propose(
            a->lead, NULL, COMMAND(volume_stay, .volume = v->number, .move = v->move, .why = (char *)why), NULL, NULL);
    }
}

void agents_former_masters_review(struct agents *a) {
    for (const struct agent *agent = NULL; (agent = state_agent_next(a->lead->state, agent ? agent->number : 0));)
        if (agent_is_on_former_master_host(agent)) agents_volumes_changed(a, agent->number);
}
