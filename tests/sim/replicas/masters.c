/* SPDX-License-Identifier: Apache-2.0
 * The masters as one state and one log. An entry of an old leader may commit after a new one has begun. */
#include "model.h"

#include "scheduler/planner/replica_secondary.h"
#include "scheduler/state/volumes/volume_change.h"

#define CAPABILITIES (CAPABILITY_KEEPS_VOLUMES | CAPABILITY_REPLICATES)
#define SILENCE_MS   3000 /* then a link is closed */

__typeof__(replica_step_is_timely) __real_replica_step_is_timely, __wrap_replica_step_is_timely;
__typeof__(volume_swap_hindrance) __real_volume_swap_hindrance, __wrap_volume_swap_hindrance;
__typeof__(secondary_change_find) __real_secondary_change_find, __wrap_secondary_change_find;

/* The model has one volume, so this stands for a mount group whose other secondaries are on the third host. */
struct secondary_change __wrap_secondary_change_find(const struct volume_status *vs, uint32_t *cursor) {
    bool regroups = vs->v->epoch == model.regroup_epoch && vs->v->secondary_current && vs->v->phase == VOLUME_KEPT;
    for (const struct host *h = model.hosts; regroups && h < model.hosts + HOSTS; h++) {
        const struct agent *agent = state_agent(vs->state, h->index + 1);
        if (volume_has_side_on(vs->v, agent) || !h->reported || h->has_report) continue;
        model.regroups++;
        return (struct secondary_change){agent, "its group is there"};
    }
    return __real_secondary_change_find(vs, cursor);
}

bool __wrap_replica_step_is_timely(const struct volume *volume, const Conclave__Log__ReplicaStep *step) {
    return model.bug == BUG_EPOCH_IGNORED || __real_replica_step_is_timely(volume, step);
}

const struct volume *__wrap_volume_swap_hindrance(const struct state *state, const struct volume *volume) {
    bool overlooked = model.bug == BUG_STALE_PROMOTED && volume_secondary(state, volume);
    return overlooked ? NULL : __real_volume_swap_hindrance(state, volume);
}

static const struct state *state(void) {
    return model.rig.w.state;
}

static const struct agent *agent_of(const struct host *h) {
    return state_agent(state(), h->index + 1);
}

const struct volume *the_volume(void) {
    return state_replicated_after(state(), NULL);
}

/* ---- the log ---- */

void masters_propose(const struct command *command, bool of_plan) {
    if (model.entry_count == IN_FLIGHT) return;
    struct entry *e = &model.entries[model.entry_count++];
    uint64_t due_ms = lasts(model.slow_ms) || chance(10) ? after_ms(0, 5000) : model.now_ms;
    *e = (struct entry){.due_ms = due_ms, .term = model.term, .of_plan = of_plan};
    assert_true(conclave__log__command__get_packed_size(command->message) <= sizeof e->bytes);
    e->len = conclave__log__command__pack(command->message, e->bytes);
}

static void entry_apply(const struct entry *e) {
    Conclave__Log__Command *message = conclave__log__command__unpack(NULL, e->len, e->bytes);
    const Conclave__Log__ReplicaStep *step = message->replica_step;
    make_time(model.now_ms, model.now_ms);
    bool changed = world_apply(&model.rig.w, make_packed(message)) == OUTCOME_OK;
    const struct volume *v = the_volume();
    if (step && changed) model.steps[step->what]++;
    if (step && changed) rollbacks_follow_step(step->what);
    if (v && changed && !(step && step->what == REPLICA_STEP(PROGRESS)))
        SAY("the log takes step %d: epoch %" PRIx64 ", primary h%u, %s", step ? (int)step->what : 0, v->epoch,
            volume_agent(state(), v)->number - 1, replication_state_name(v));
    conclave__log__command__free_unpacked(message, NULL);
}

/* A proposal that was delayed on its way may be overtaken. */
static void entries_commit(void) {
    unsigned kept = 0;
    for (unsigned i = 0; i < model.entry_count; i++)
        if (lasts(model.entries[i].due_ms))
            model.entries[kept++] = model.entries[i];
        else
            entry_apply(&model.entries[i]);
    model.entry_count = kept;
}

static bool is_proposing(bool of_plan) {
    for (unsigned i = 0; i < model.entry_count; i++)
        if (model.entries[i].term == model.term && model.entries[i].of_plan == of_plan) return true;
    return false;
}

/* ---- links ---- */

void link_drop(struct host *h) {
    h->linked = h->reported = h->has_report = false;
    h->up.count = h->down.count = 0;
    h->up.has_last = h->down.has_last = false;
}

void leader_change(uint64_t down_ms) {
    unsigned kept = 0;
    for (unsigned i = 0; i < model.entry_count; i++)
        if (chance(50)) model.entries[kept++] = model.entries[i];
    model.entry_count = kept;
    model.term++;
    make_time(model.now_ms, model.now_ms);
    assert_int_equal(world_apply(&model.rig.w, make_leader(state_leader(state())->term + 1, WORLD_CLUSTER)),
                     OUTCOME_OK);
    model.witnesses = (struct replica_witnesses){0};
    model.down_ms = down_ms;
    for (struct host *h = model.hosts; h < model.hosts + HOSTS; h++) {
        link_drop(h);
        h->heard_ms = down_ms;
    }
}

static void link_tick(struct host *h) {
    if (!h->runs || !host_computes(h) || lasts(h->unheard_ms)) {
        if (h->linked && (lasts(h->unheard_ms) || !lasts(h->heard_ms + SILENCE_MS))) link_drop(h);
        return;
    }
    h->linked |= chance(30);
    if (h->linked) h->heard_ms = model.now_ms;
    for (const struct message *m; (m = channel_receive(&h->up));) {
        h->reported = true;
        h->has_report = m->has_report;
        if (replica_reports_differ(&h->seen, &m->report)) h->changed_ms = model.now_ms;
        memcpy(&h->seen, &m->report, sizeof h->seen);
    }
}

/* ---- the leader ---- */

static struct agent_sides sides_of(void *ctx, const struct agent *agent) {
    const struct host *h = &model.hosts[agent->number - 1];
    (void)ctx;
    if (!h->linked)
        return (struct agent_sides){.unheard_ms = model.now_ms - h->heard_ms,
                                    .timed_out = h->runs && model.bug != BUG_BLOCKED_UNSEEN};
    return (struct agent_sides){.reported = h->reported,
                                .steady_ms = model.now_ms - h->changed_ms,
                                .reports = &h->seen,
                                .count = h->has_report,
                                .room = lasts(h->full_ms) ? 0 : REPLICA_BYTES_MOST,
                                .address = h->index + 1};
}

static struct replica_witnesses *witnesses_of(void *ctx, const struct volume *volume) {
    (void)ctx;
    (void)volume;
    return &model.witnesses;
}

static void host_serve(const struct replica_scene *scene, struct host *h) {
    static struct replica_order orders[2 * AGENT_REPLICAS_MAX];
    static struct replica_view adopted[AGENT_REPLICAS_MAX];
    Conclave__Log__ReplicaView view, *list = &view;
    struct message m;
    if (!h->reported) return;
    bool has_news = h->has_report && view_is_news(state(), &h->seen.view) && model.bug != BUG_RESTORE_BELIEVED;
    size_t adopts = replica_adoptions_find(scene, agent_of(h), adopted);
    if (has_news || adopts || agent_of(h)->capabilities != CAPABILITIES) {
        replica_view_write(adopts ? adopted : &h->seen.view, &view);
        if (!is_proposing(false))
            masters_propose(COMMAND(agent_inventory, .agent = h->index + 1, .registered = agent_of(h)->registered,
                                    .capabilities = CAPABILITIES, .replicas = &list, .n_replicas = has_news,
                                    .adopted = &list, .n_adopted = adopts),
                            false);
    } else if (replica_orders_make(scene, agent_of(h), orders)) {
        memset(&m, 0, sizeof m);
        memcpy(&m.order, &orders[0], sizeof m.order);
        channel_send(&h->down, &m);
    }
}

static void step_propose(const struct volume *v, Conclave__Log__ReplicaStep__What what) {
    masters_propose(COMMAND(replica_step, .volume = v->number, .epoch = v->epoch, .what = what), true);
}

static void volume_reconcile(const struct replica_scene *scene, const struct volume *v) {
    const struct agent *primary = volume_agent(state(), v), *secondary = volume_secondary(state(), v);
    struct replica_plan plan;
    if (model.bug == BUG_RESTORE_BELIEVED && v->unconfirmed) {
        step_propose(v, REPLICA_STEP(CONFIRM));
    } else if (model.bug == BUG_STALE_PROMOTED && secondary && sides_of(NULL, secondary).reported &&
               sides_of(NULL, primary).unheard_ms > REPLICA_UNHEARD_MS) {
        step_propose(v, REPLICA_STEP(SWAP));
    } else if (replica_move_obstacle(scene, v)) {
        masters_propose(COMMAND(volume_stay, .volume = v->number, .move = v->move, .why = (char *)"blocked"), true);
    } else if (replica_plan_urgent(scene, v, &plan) ||
               (model.now_ms % 1000 == 0 && replica_plan_routine(scene, v, &model.cursor, &plan))) {
        masters_propose(plan.hands_over ? COMMAND(volume_move, .volume = v->number, .agent_id = secondary->id)
                                        : COMMAND_OF(replica_step, &plan.step),
                        true);
    }
}

void masters_tick(void) {
    if (lasts(model.down_ms)) return;
    entries_commit();
    /* The worst case: nothing waits for the third host. */
    const struct replica_scene scene = {.state = state(),
                                        .cluster_ms = model.now_ms,
                                        .all_reported = true,
                                        .rolled_back = model.master_rollbacks.count > 0,
                                        .sides_of = sides_of,
                                        .witnesses_of = witnesses_of};
    for (struct host *h = model.hosts; h < model.hosts + HOSTS; h++)
        link_tick(h);
    for (struct host *h = model.hosts; h < model.hosts + HOSTS; h++)
        host_serve(&scene, h);
    if (the_volume() && !is_proposing(true)) volume_reconcile(&scene, the_volume());
}

/* This is what the launch of a version with a larger x-size records. */
void masters_ask_growth(void) {
    const struct volume *v = the_volume();
    if (!v || v->stage != STAGE_READY || v->unconfirmed) return;
    SAY("x-size is raised");
    volume_stage_set(model.rig.w.state, volume_change(model.rig.w.state, v), STAGE_READY, v->size, SIZE);
    /* Any command settles the touched record. */
    const struct command *idle = COMMAND(volume_stay, .volume = v->number, .move = UINT64_MAX, .why = (char *)"idle");
    assert_int_equal(world_apply(&model.rig.w, make_packed(idle->message)), OUTCOME_NO_CHANGE);
}

/* ---- back-ups ---- */

void masters_back_up(void) {
    buf_clear(&model.backup);
    assert_int_equal(state_snapshot(state(), &model.backup), 0);
}

void masters_restore(void) {
    uint32_t incarnation = state_incarnation(state()) + 1;
    model.entry_count = 0;
    model.restores++;
    assert_int_equal(state_restore(model.rig.w.state, model.backup.data, model.backup.len, NULL), 0);
    state_begin_incarnation(model.rig.w.state, incarnation, model.rig.w.index);
    leader_change(after_ms(0, 3000));
}

/* The first back-up is from before the volume. A real launch makes that, and its service is then stopped. */
void masters_open(uint32_t level) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_level = true;
    config.level = level;
    struct rig *rig = &model.rig;
    make_time(1000, 1000);
    rig_open_with(rig, make_leader_seeded(1, WORLD_CLUSTER, &config), HOSTS,
                  (struct make_amount){.cpus = 4, .mem = 4000});
    buf_init(&model.backup, 1u << 20);
    for (struct host *h = model.hosts; h < model.hosts + HOSTS; h++) {
        h->index = (unsigned)(h - model.hosts);
        memcpy(h->uuid, agent_of(h)->uuid, sizeof h->uuid);
        (void)RIG_DO(rig, agent_inventory, .agent = h->index + 1, .registered = agent_of(h)->registered,
                     .capabilities = CAPABILITIES);
    }
    masters_back_up();
    assert_int_equal(rig_put(rig, "db", 1, "{'command':'run','volumes':['rows:/rows'],'replicated':['rows:64M']}"),
                     OUTCOME_OK);
    rig_run(rig, 200);
    assert_int_equal(RIG_DO(rig, service_stop, .name = (char *)"db"), OUTCOME_OK);
    rig_run(rig, 300);
    model.hosts[volume_agent(state(), the_volume())->number - 1].has_plain = true;
    model.now_ms = (rig->now_ms / 1000 + 1) * 1000;
    leader_change(model.now_ms);
}

void masters_close(void) {
    buf_done(&model.backup);
    rig_close(&model.rig);
}
