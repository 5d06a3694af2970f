/* SPDX-License-Identifier: Apache-2.0
 * Keeps what agents report of replicated volumes, and proposes and orders what planner/replica_plan.h makes of it. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "scheduler/agents/agent_condition.h"
#include "scheduler/agents/points.h"
#include "scheduler/agents/private.h"
#include "scheduler/planner/replica_status.h"
#include "scheduler/planner/replica_verdict.h"
#include "scheduler/state/networks.h"

#define VOLUMES_A_TICK 100
#define ROUTINE_MS     1000
#define AGAIN_MS       200 /* after a proposal that has changed nothing */
#define LISTED_MAX     8   /* alarms of one kind */
#define IMAGES_MAX     8

struct replica_soft { /* of one volume, in this term */
    bool proposing;
    uint64_t urgent_ms, routine_ms; /* listening time of the next looks */
    uint32_t cursor;
    struct replica_witnesses witnesses;
    uint64_t asked_epoch, asked_ms; /* at which its primary last asked to write alone, and the monotonic time */
};

struct proposal {
    struct agents *a;
    uint64_t volume;
};

void agents_replicas_init(struct agents *a) {
    slab_init(&a->replicas.volumes, sizeof(struct replica_soft));
    mount_groups_init(&a->replicas.groups);
}

void agents_replicas_clear(struct agents *a) {
    slab_done(&a->replicas.volumes);
    mount_groups_clear(&a->replicas.groups);
    a->replicas.looked = 0;
}

/* ---- what the leader knows ---- */

/* With encryption a side has the gateway of its machine's oldest block, which only the tunnel leads to. */
static uint32_t address_of(const struct state *state, const struct agent *agent, const struct agent_link *l) {
    if (!state_config(state)->encryption) return l->networks.host;
    uint32_t gateway = 0;
    for (const struct address_block *b = NULL; (b = agent_block_after(state, agent, b));)
        gateway = gateway_of(b->base);
    return l->capabilities & CAPABILITY_ENCRYPTS ? gateway : 0;
}

static struct agent_sides sides_of(void *ctx, const struct agent *agent) {
    struct agents *a = ctx;
    const struct agent_soft *soft = agents_soft(a, agent->number);
    const struct agent_link *l = soft->here;
    if (!l)
        return (struct agent_sides){.unheard_ms = a->listening.now_ms - agents_away_since(a, soft),
                                    .timed_out = soft->timed_out,
                                    .machine_suspect = machine_is_suspect(a, agent->number)};
    /* A blocked agent answers pings, but its reports are stale and it follows no order. */
    const struct agent_condition *c = l->condition;
    if (c && c->blocked_ms)
        return (struct agent_sides){.unheard_ms = c->blocked_ms + a->listening.now_ms - c->arrived_ms,
                                    .timed_out = true};
    if (!l->volumes.reported || !l->replicas.taken) return (struct agent_sides){0};
    return (struct agent_sides){.reported = true,
                                .steady_ms = a->listening.now_ms - l->replicas.changed_ms,
                                .reports = l->replicas.reports,
                                .count = l->replicas.count,
                                .discarded = uuid_is_set(l->replicas.discarded) ? l->replicas.discarded : NULL,
                                .room = l->replicas.room,
                                .address = address_of(a->lead->state, agent, l)};
}

static struct replica_soft *soft_of(struct agents *a, const struct volume *v) {
    struct replica_soft *soft = slab_get(&a->replicas.volumes, v->number);
    return soft ? soft : slab_put(&a->replicas.volumes, v->number);
}

static struct replica_witnesses *witnesses_of(void *ctx, const struct volume *v) {
    return &soft_of(ctx, v)->witnesses;
}

struct replica_scene agents_replica_scene(struct agents *a) {
    return (struct replica_scene){.state = a->lead->state,
                                  .cluster_ms = leader_cluster_ms(a->lead),
                                  .all_reported = a->volumes_known,
                                  .rolled_back = agents_rollback_left_ms(a) > 0,
                                  .sides_of = sides_of,
                                  .witnesses_of = witnesses_of,
                                  .ctx = a,
                                  .groups = &a->replicas.groups};
}

/* ---- proposals ---- */

static void on_applied(void *ctx, int status, const struct outcome *outcome) {
    const struct proposal p = *(struct proposal *)ctx;
    struct replica_soft *soft = slab_get(&p.a->replicas.volumes, p.volume);
    free(ctx);
    if (!soft) return;
    soft->proposing = false;
    if (status || outcome->code != OUTCOME_OK) soft->urgent_ms = p.a->listening.now_ms + AGAIN_MS;
}

static void step_log(const struct state *state, const struct volume *v, const Conclave__Log__ReplicaStep *step) {
    const struct agent *secondary = step->has_agent ? state_agent(state, step->agent) : volume_secondary(state, v);
    const char *what =
        protobuf_c_enum_descriptor_get_value(&conclave__log__replica_step__what__descriptor, (int)step->what)->name;
    if (step->what == REPLICA_STEP(PROGRESS)) return;
    log_event(step->what == REPLICA_STEP(SWAP) ? LOG_WARN : LOG_INFO, "replica_step",
              "volume=%s what=%s epoch=%" PRIu64 " primary=%s secondary=%s why=\"%s\"", v->name, what, step->epoch,
              v->machine, secondary ? secondary->hostname : "", step->why ? step->why : "");
}

static void plan_propose(struct agents *a, const struct volume *v, struct replica_plan *plan) {
    const struct state *state = a->lead->state;
    struct replica_soft *soft = slab_get(&a->replicas.volumes, v->number);
    struct proposal *p = malloc(sizeof *p);
    if (!p) return;
    *p = (struct proposal){a, v->number};
    if (!plan->hands_over) step_log(state, v, &plan->step);
    const struct command *command =
        plan->hands_over ? COMMAND(volume_move, .volume = v->number, .agent_id = volume_secondary(state, v)->id)
                         : COMMAND_OF(replica_step, &plan->step);
    soft->proposing = leader_propose(a->lead, NULL, command, on_applied, p) == 0;
    if (soft->proposing) return;
    soft->urgent_ms = a->listening.now_ms + AGAIN_MS;
    free(p);
}

/* A primary that only sends would never learn that it may write alone, and its secondary could no longer take over.
 * So it must first answer a ping that is younger than its request. */
static bool primary_hears(struct agents *a, const struct volume *v, struct replica_soft *soft) {
    struct agent_link *l = agents_link_here(a, volume_agent(a->lead->state, v)->number);
    if (!l) return false;
    if (soft->asked_epoch != v->epoch) {
        soft->asked_epoch = v->epoch;
        soft->asked_ms = clock_mono_ms();
        agents_ping(a, l, soft->asked_ms);
    }
    return l->answered_ms >= soft->asked_ms;
}

static void volume_reconcile(struct agents *a, const struct volume *v) {
    struct replica_soft *soft = soft_of(a, v);
    uint64_t now_ms = a->listening.now_ms;
    struct replica_plan plan;
    if (soft->proposing || now_ms < soft->urgent_ms) return;
    if (v->unconfirmed) (void)agents_volumes_unknown(a);
    const struct replica_scene scene = agents_replica_scene(a);
    bool planned = replica_plan_urgent(&scene, v, &plan);
    bool outdates = planned && plan.step.what == REPLICA_STEP(ALONE) && v->secondary_current;
    if (outdates && !primary_hears(a, v, soft)) return;
    if (!planned && now_ms >= soft->routine_ms) {
        soft->routine_ms = now_ms + ROUTINE_MS;
        mount_groups_refresh(&a->replicas.groups, scene.state, now_ms);
        planned = replica_plan_routine(&scene, v, &soft->cursor, &plan);
    }
    if (planned) plan_propose(a, v, &plan);
}

void agents_replicas_tick(struct agents *a) {
    const struct state *state = a->lead->state;
    const struct volume *v = NULL;
    uint64_t from = a->replicas.looked;
    for (unsigned n = 0; n < VOLUMES_A_TICK && (v = state_replicated_next(state, a->replicas.looked)); n++) {
        a->replicas.looked = v->number;
        volume_reconcile(a, v);
    }
    for (uint64_t to = v ? v->number : UINT64_MAX; slab_next(&a->replicas.volumes, from + 1, &from) && from <= to;)
        if (!state_volume(state, from)) slab_drop(&a->replicas.volumes, from);
    if (!v) a->replicas.looked = 0;
}

/* ---- reports ---- */

static void peer_wake(struct agents *a, const struct agent_link *l, const struct replica_view *view) {
    const uint8_t *const sides[] = {view->primary, view->secondary};
    for (size_t i = 0; i < 2; i++) {
        const struct agent *agent = state_agent_by_uuid(a->lead->state, sides[i]);
        if (agent && agent->number != l->agent) agents_volumes_changed(a, agent->number);
    }
}

/* Nothing deletes such a side, because it may have the only copy of some writes. */
static void stranger_log(const struct state *state, const struct agent_link *l, const struct replica_view *view) {
    const struct agent *agent = state_agent(state, l->agent);
    if (!agent || replica_verdict(state, agent, view) != REPLICA_UNKNOWN) return;
    log_event(LOG_WARN, "replica_unaccounted",
              "volume=%s host=%s epoch=%" PRIu64 " keeping a replica that the log does not account for", view->name,
              agent->hostname, view->epoch);
}

/* An operator's removal ends when that replica is gone or no longer unknown, so that it cannot hit a later one. */
static void discard_follow(const struct state *state, struct agent_link *l) {
    const struct agent *agent = state_agent(state, l->agent);
    for (size_t i = 0; agent && i < l->replicas.count; i++) {
        const struct replica_view *view = &l->replicas.reports[i].view;
        if (uuid_same(view->mark, l->replicas.discarded) && replica_verdict(state, agent, view) == REPLICA_UNKNOWN)
            return;
    }
    memset(l->replicas.discarded, 0, sizeof l->replicas.discarded);
}

/* Each report has the port and the key that the other side needs. */
bool agents_replicas_take(struct agents *a, struct agent_link *l, const Conclave__Link__Volumes *list) {
    const uint64_t told = CAPABILITY_REPLICATES | CAPABILITY_SHARES_KERNEL;
    struct link_replicas *own = &l->replicas;
    size_t count = state_config(a->lead->state)->level < REPLICAS_LEVEL ? 0 : list->n_replicas;
    struct replica_report *reports = count && count <= REPLICA_PORTS ? calloc(count, sizeof *reports) : NULL;
    bool valid = !count || reports;
    for (size_t i = 0; valid && i < count; i++)
        valid = replica_report_read(list->replicas[i], &reports[i]);
    if (!valid) {
        free(reports);
        return false;
    }
    bool changed =
        !own->taken || count != own->count || (count && memcmp(reports, own->reports, count * sizeof *reports) != 0);
    bool steady = own->taken && count == own->count;
    for (size_t i = 0; steady && i < count; i++)
        steady = !replica_reports_differ(&reports[i], &own->reports[i]);
    for (size_t i = 0; !own->taken && i < count; i++)
        stranger_log(a->lead->state, l, &reports[i].view);
    free(own->reports);
    own->taken = true;
    own->reports = reports;
    own->count = count;
    own->room = list->room;
    own->has_room = list->has_room;
    if (!steady) own->changed_ms = a->listening.now_ms;
    discard_follow(a->lead->state, l);
    l->capabilities = (l->capabilities & ~told) | (list->capabilities & told);
    for (size_t i = 0; changed && i < count; i++)
        peer_wake(a, l, &reports[i].view);
    return true;
}

static bool slow_disk_warn(const struct volume_status *vs, struct alarms *ret) {
    const struct side_status *side = vs->primary.evidence.probe ? &vs->primary : &vs->secondary;
    if (side->evidence.probe == PROBE_OK || side->evidence.probe == PROBE_HUNG) return false;
    alarms_add(ret, ALARM_VOLUME_DISK_SLOW, 0, "check the load and health of the volume's disk",
               "a write to the disk of volume %.60s on %.60s took several seconds", vs->v->name, side->agent->hostname);
    return true;
}

static bool side_fault_alarm(const struct volume_status *vs, struct alarms *ret) {
    const struct side_fault fault = volume_unlogged_fault(vs);
    if (!fault.text) return false;
    alarms_add(ret, ALARM_VOLUME_ONE_COPY, 0,
               "keep the healthy replica's machine running. If the affected machine is restarting, wait; otherwise, "
               "check its log with journalctl -u conclave-agent",
               "the volume %.60s is not redundant: its %s on %.60s %s", vs->v->name,
               fault.side == &vs->primary ? "primary" : "secondary",
               fault.side->agent ? fault.side->agent->hostname : "a forgotten machine", fault.text);
    alarms_last_about(ret, vs->v->number);
    return true;
}

/* From REPLICA_ADOPT_LEVEL on, a dispute lasts only until the next inventory. */
static bool dispute_alarm(const struct volume_status *vs, struct alarms *ret) {
    if (state_config(vs->state)->level >= REPLICA_ADOPT_LEVEL || !volume_is_disputed(vs->scene, vs->v)) return false;
    alarms_add(ret, ALARM_VOLUME_WAITS, 0, "run conclave config set level 5, so that the masters adopt the replicas",
               "volume %.60s cannot fail over or recover, because the masters were rolled back and its replicas are "
               "newer than its record",
               vs->v->name);
    alarms_last_about(ret, vs->v->number);
    return true;
}

void agents_replicas_alarms(struct agents *a, struct alarms *ret) {
    const struct replica_scene scene = agents_replica_scene(a);
    unsigned slow = 0, faulty = 0;
    for (const struct volume *v = NULL; (v = state_replicated_after(scene.state, v));) {
        const struct volume_status vs = volume_status_of(&scene, v);
        if (faulty < LISTED_MAX) faulty += dispute_alarm(&vs, ret) || side_fault_alarm(&vs, ret);
        if (slow < LISTED_MAX) slow += slow_disk_warn(&vs, ret);
    }
}

/* ---- orders ---- */

static void image_add(const struct version *version, struct arena *arena, Conclave__Link__ReplicaOrder *order) {
    const Conclave__Services__Spec *spec = version->parsed;
    if (!spec->image || spec->pull_secret || order->n_images == IMAGES_MAX) return;
    for (size_t i = 0; i < order->n_images; i++)
        if (!strcmp(order->images[i]->image, spec->image)) return;
    Conclave__Link__ReplicaImage *image =
        ARENA_MESSAGE(arena, Conclave__Link__ReplicaImage, CONCLAVE__LINK__REPLICA_IMAGE__INIT);
    if (!image) return;
    image->image = spec->image;
    image->digest = *version->digest ? version->digest : NULL;
    image->has_host_right = image->host_right = spec->host;
    order->images[order->n_images++] = image;
}

static void images_add(const struct state *state, const struct volume *v, struct arena *arena,
                       Conclave__Link__ReplicaOrder *order) {
    order->images = arena_alloc(arena, IMAGES_MAX * sizeof(Conclave__Link__ReplicaImage *));
    for (const struct claim *claim = NULL; order->images && (claim = volume_claim_after(v, claim));) {
        const struct slot *slot = state_slot(state, claim->slot);
        if (slot) image_add(state_version(state, slot->version), arena, order);
    }
}

/* Without the agent's address an order would end its link. That address comes just before the report. */
bool agents_replicas_order(struct agents *a, const struct agent_link *l, struct arena *arena,
                           Conclave__Link__VolumeOrders *ret) {
    const struct state *state = a->lead->state;
    const struct agent *agent = state_agent(state, l->agent);
    if (!l->replicas.count && !(agent_replicates(agent) && state_replicated_count(state))) return true;
    if (!l->networks.reported) return false;
    /* An agent of version 0.3.0 takes no pull requests, and finds the images of a secondary in its order. */
    bool pulls_itself = !(l->capabilities & CONCLAVE__LINK__CAPABILITY__PREPULLS);
    const struct replica_scene scene = agents_replica_scene(a);
    struct replica_order *orders = arena_alloc(arena, (size_t)2 * AGENT_REPLICAS_MAX * sizeof *orders);
    size_t count = orders ? replica_orders_make(&scene, agent, orders) : 0;
    struct replica_order_message *messages = arena_alloc(arena, count * sizeof *messages);
    ret->replicas = arena_alloc(arena, count * sizeof(Conclave__Link__ReplicaOrder *));
    const struct volume_job_scene points = agents_point_scene(a);
    for (size_t i = 0; !arena->error && i < count; i++) {
        if (orders[i].removes && replica_disposal(&points, agent, &orders[i].view) == REPLICA_AWAITS_PRIMARY) continue;
        Conclave__Link__ReplicaOrder *order = replica_order_write(&orders[i], &messages[i]);
        ret->replicas[ret->n_replicas++] = order;
        if (pulls_itself && !orders[i].removes && uuid_same(orders[i].view.secondary, agent->uuid))
            images_add(state, volume_of_view(state, &orders[i].view), arena, order);
    }
    return !arena->error;
}
