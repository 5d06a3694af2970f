/* SPDX-License-Identifier: Apache-2.0
 * Volumes become replicated and plain again, and their sides change (state/volumes/replicas.h). */
#include <stdio.h>

#include "base/check.h"
#include "scheduler/apply/volumes/apply_volumes.h"
#include "scheduler/state/incidents/history.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/services/service_change.h"
#include "scheduler/state/volumes/activities.h"

#define REPLICA_WANTED_LEVEL 5

/* Records the primary of the epoch that ends. A full list loses its oldest entry. */
static void primary_remember(const struct state *state, struct volume *v) {
    uint8_t list[PRIMARY_LIST_MAX * PRIMARY_ENTRY_BYTES];
    const size_t len = v->primaries.len, room = sizeof list - PRIMARY_ENTRY_BYTES, kept = len < room ? len : room;
    if (state_config(state)->level < PRIMARY_LIST_LEVEL || !volume_replicated(v)) return;
    if (len >= PRIMARY_ENTRY_BYTES && uuid_same(v->primaries.data + len - sizeof v->home, v->home)) return;
    if (kept) memcpy(list, v->primaries.data + len - kept, kept);
    store_u64(list + kept, v->epoch);
    memcpy(list + kept + 8, v->home, sizeof v->home);
    bytes_set(&v->primaries, list, kept + PRIMARY_ENTRY_BYTES);
}

/* Returns the record, touched, at its next epoch. */
static struct volume *epoch_raise(struct apply *a, const struct volume *found) {
    struct volume *v = volume_change(a->state, found);
    uint64_t first = (uint64_t)a->state->incarnation << EPOCH_BITS;
    primary_remember(a->state, v);
    v->epoch = (v->epoch > first ? v->epoch : first) + 1;
    v->unusable = 0;
    volume_tell(a, v);
    return v;
}

static void stale_set(const struct apply *a, struct volume *v) {
    if (v->secondary_current) v->stale_ms = a->state->cluster_ms;
    v->secondary_current = v->waits = false;
    v->verify = v->verified;
}

static void previous_forget(struct volume *v) {
    memset(v->previous, 0, sizeof v->previous);
    v->previous_wall_ms = 0;
}

/* Call this before `next` replaces the secondary. A secondary that never caught up does not displace the one before. */
static void previous_keep(const struct apply *a, struct volume *v, const struct agent *next) {
    if (!state_cares_for_replicas(a->state)) return;
    if (!uuid_is_set(v->previous) && uuid_is_set(v->secondary)) {
        uint64_t age_ms = v->secondary_current ? 0 : a->state->cluster_ms - v->stale_ms;
        memcpy(v->previous, v->secondary, sizeof v->previous);
        v->previous_wall_ms = a->wall_ms > age_ms ? a->wall_ms - age_ms : 0;
    }
    if (next && uuid_same(next->uuid, v->previous)) previous_forget(v);
}

/* ---- to replicated, and back ---- */

static void plain_set(struct apply *a, struct volume *v) {
    stale_set(a, v);
    volume_stage_set(a->state, v, STAGE_PLAIN, 0, 0);
    memset(v->secondary, 0, sizeof v->secondary);
    v->stale_ms = v->chosen = v->restored = v->verify = v->verified = v->differing = v->synced_percent = 0;
    v->unconfirmed = v->syncing = v->initial_sync = false;
    v->failover_ms = v->verified_ms = v->repair = v->repaired = v->verify_mode = 0;
    v->usable_size = v->converted_bytes = v->growth_wait = 0;
    v->primary_image = v->secondary_image = v->unusable = 0;
    text_set(&v->repair_error, "");
    memset(v->rolled_back, 0, sizeof v->rolled_back);
    bytes_set(&v->primaries, NULL, 0);
    previous_forget(v);
}

void replication_supersede(struct apply *a, const struct volume *old, const struct volume *successor) {
    if (state_config(a->state)->level < REPLICA_ADOPT_LEVEL || !volume_replicated(old) || volume_replicated(successor))
        return;
    volume_tell(a, old);
    plain_set(a, volume_change(a->state, old));
    if (successor->epoch < old->epoch) volume_change(a->state, successor)->epoch = old->epoch;
}

/* The image has no DRBD metadata, so its side needs a choice to become the source of the first sync. */
void replication_resume(struct apply *a, const struct volume *found, const struct point *image) {
    CHECK(!volume_replicated(found) && found->made == VOLUME_UNMADE);
    struct volume *v = epoch_raise(a, found);
    volume_stage_set(a->state, v, STAGE_READY, image->replicated_bytes, 0);
    v->made = VOLUME_MARKED;
    v->chosen = v->epoch;
    v->stale_ms = a->state->cluster_ms;
    v->initial_sync = true;
    v->primary_image = v->secondary_image = image->id;
}

static bool is_wanted_replicated(const struct state *state, const struct volume *volume) {
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));) {
        const struct slot *slot = state_slot(state, claim->slot);
        const struct service *service = slot ? state_service(state, slot->service) : NULL;
        const struct spec_mount *mount =
            service ? policy_mount(&state_version(state, service->version)->policy, volume->name) : NULL;
        if (mount && mount->replicated_bytes) return true;
    }
    return false;
}

static void user_lose(struct apply *a, const struct task *found, const char *why) {
    struct task *task = slab_get(&a->state->tasks, found->number);
    if (task_state_terminal(task->state) || task_state_terminal(task->latest_state)) return;
    task_set_generated(a->state, task, TASK_LOST, MESOS_REASON_AGENT_REMOVED, why, a->wall_ms);
    task->kill_wanted = true;
    effect_task(a, EFFECT_KILL, task);
}

/* Tasks that were launched during a conversion wait for its end. The planner replaces those of services, but it never
 * interrupts a job. */
static void waiting_runs_end(struct apply *a, const struct volume *v, const struct task *launched) {
    for (const struct task *task = volume_task_after(a->state, v, NULL), *next; task; task = next) {
        const struct slot *slot = state_slot_of_task(a->state, task->number);
        next = volume_task_after(a->state, v, task);
        if (task != launched && task->number >= v->turned && slot && state_service(a->state, slot->service)->job)
            user_lose(a, task, "The conversion of its volume was canceled");
    }
}

/* A conversion that is under way has changed nothing yet, so it can be called off. So can a growth before its GROW.
 *
 * From REPLICA_WANTED_LEVEL, only the wanted versions decide. Otherwise an old copy that a conversion restarts would
 * cancel it, and a rollback would wait for the conversion that it is meant to undo. */
void replication_follow(struct apply *a, const struct volume *found, const struct spec_mount *mount,
                        const struct task *task) {
    if (found->phase != VOLUME_KEPT || volume_broken(found) || volume_blockers(found, VOLUME_TO_CONVERT)) return;
    if (!uuid_is_set(found->home)) return; /* as a secondary, such an agent would stand for none */
    enum replica_stage stage = (enum replica_stage)found->stage;
    uint64_t size = found->size, growth = found->growth;
    bool follows_wanted = state_config(a->state)->level >= REPLICA_WANTED_LEVEL;
    bool replicates = mount->replicated_bytes && (!follows_wanted || is_wanted_replicated(a->state, found));
    bool ends = mount->unreplicated || (follows_wanted && stage == STAGE_FILLING);
    if (replicates && agent_replicates(state_agent(a->state, task->agent))) {
        stage = volume_on_device(found) ? STAGE_READY : STAGE_FILLING;
        if (stage == STAGE_FILLING && mount->replicated_bytes > size) size = mount->replicated_bytes;
        growth = mount->replicated_bytes > size ? mount->replicated_bytes - size : 0;
    } else if (ends && !is_wanted_replicated(a->state, found)) {
        stage = volume_on_device(found) ? STAGE_EMPTYING : STAGE_PLAIN;
        growth = 0;
    }
    if (stage == found->stage && size == found->size && growth == found->growth) return;
    bool converts = found->stage == STAGE_FILLING || found->stage == STAGE_EMPTYING;
    if (follows_wanted && converts && stage != found->stage) waiting_runs_end(a, found, task);
    struct volume *v = epoch_raise(a, found);
    if (stage != v->stage) v->turned = task->number;
    if (stage == STAGE_PLAIN)
        plain_set(a, v);
    else
        volume_stage_set(a->state, v, stage, size, growth);
}

/* The time that a conversion takes is no fault of the new version, so each advance restarts the update deadline. */
static void deadlines_restart(struct apply *a, const struct volume *v) {
    if (state_config(a->state)->level < REPLICA_SIZES_LEVEL) return;
    for (const struct task *task = NULL; (task = volume_task_after(a->state, v, task));) {
        const struct slot *found = state_slot_of_task(a->state, task->number);
        if (!found || !found->replace_ms || found->ready_ms) continue;
        struct slot *slot = slot_change(a->state, found->number);
        slot->replace_ms = slot_time(a->state->cluster_ms);
        slot_changed(a->state, slot);
    }
}

static void conversion_end(struct apply *a, struct volume *v, bool done, const char *why) {
    if (done) deadlines_restart(a, v);
    v->converted_bytes = 0;
    if (!done) v->turned = a->state->task_next;
    text_set(&v->trouble, done ? "" : why);
    if ((v->stage == STAGE_FILLING) != done) {
        plain_set(a, v);
        return;
    }
    if (v->stage == STAGE_FILLING) {
        v->stale_ms = a->state->cluster_ms;
        v->initial_sync = state_cares_for_replicas(a->state);
    }
    volume_stage_set(a->state, v, STAGE_READY, v->size, 0);
    v->made = VOLUME_MARKED;
    v->found = 0;
}

/* ---- roles ---- */

/* Their agent kills them when it hears of the change. Until then they can acknowledge no write. */
static void users_lose(struct apply *a, const struct volume *v) {
    for (const struct task *task = volume_task_after(a->state, v, NULL), *next; task; task = next) {
        next = volume_task_after(a->state, v, task);
        user_lose(a, task, "Its volume has failed over to another machine");
    }
}

void sides_swap(struct apply *a, const struct volume *found) {
    uint8_t old[16];
    CHECK(uuid_is_set(found->secondary) && !uuid_same(found->secondary, found->home));
    if (found->phase == VOLUME_MOVING && !uuid_same(found->target, found->secondary))
        move_end(a, found->move, "it has failed over");
    users_lose(a, found);
    struct volume *v = epoch_raise(a, found);
    if (v->phase == VOLUME_MOVING) {
        v->generation = v->move;
        volume_phase_set(a->state, v, VOLUME_KEPT);
    }
    memcpy(old, v->home, sizeof old);
    volume_home_set(a->state, v, v->secondary);
    memcpy(v->secondary, old, sizeof old);
    v->waits = false;
    v->chosen = v->failover_ms = v->primary_image = 0;
    v->verify = v->verified;
}

/* The handover before a reboot or a drain counts as a failover. An operator's move is meant to last. */
static bool is_failover(const struct state *state, const struct volume *v) {
    const struct agent *from = volume_agent(state, v);
    if (v->phase != VOLUME_MOVING || !uuid_same(v->target, v->secondary)) return true;
    return !from || from->shutdown_wall_ms || agent_sheds_copies(from, false);
}

/* Call this before the sides are swapped. */
static void failover_record(struct apply *a, const struct volume *v) {
    const struct agent *secondary = volume_secondary(a->state, v);
    char text[INCIDENT_TEXT_MAX + 1];
    (void)snprintf(text, sizeof text, "Volume %.128s failed over from %.100s to %.100s", v->name, v->machine,
                   secondary ? secondary->hostname : "its secondary");
    const struct incident_facts facts = {INCIDENT_VOLUME,       v->name,        .cause = "failover", .text = text,
                                         .machine = v->machine, .role = v->role};
    incident_entry_end(a->state, incident_entry_add(a->state, &facts, a->wall_ms), a->wall_ms);
}

/* Rule 2. The plain companions of a move that is not whole hinder it too. */
static enum outcome_code companions_swap(struct apply *a, const struct volume *volume) {
    const struct volume *all[VOLUMES_MOVING_MAX];
    if (volume_swap_hindrance(a->state, volume)) return OUTCOME_NO_CHANGE;
    for (uint32_t i = 0, count = volume_companions(a->state, volume, all); i < count; i++) {
        bool fails_over = state_cares_for_replicas(a->state) && is_failover(a->state, all[i]);
        if (fails_over) failover_record(a, all[i]);
        sides_swap(a, all[i]);
        if (fails_over) volume_change(a->state, all[i])->failover_ms = slot_time(a->state->cluster_ms);
    }
    return OUTCOME_OK;
}

static enum outcome_code secondary_set(struct apply *a, const struct volume *found, uint32_t number) {
    const struct agent *agent = state_agent(a->state, number);
    if (found->stage != STAGE_READY || (number ? !agent : !uuid_is_set(found->secondary))) return OUTCOME_NO_CHANGE;
    if (agent && (state_volume_at(a->state, found->role, found->name, agent->uuid) ||
                  volume_standing_by(a->state, found->role, found->name, agent)))
        return OUTCOME_NO_CHANGE;
    struct volume *v = epoch_raise(a, found);
    previous_keep(a, v, agent);
    stale_set(a, v);
    v->stale_ms = a->state->cluster_ms;
    memset(v->secondary, 0, sizeof v->secondary);
    if (agent) memcpy(v->secondary, agent->uuid, sizeof v->secondary);
    volume_tell(a, v);
    return OUTCOME_OK;
}

static void confirm(struct volume *v) {
    if (v->unconfirmed) v->restored = v->epoch;
    if (volume_on_device(v)) v->found = 0;
    v->unconfirmed = false;
}

static bool is_responsive(const struct agent *agent) {
    return agent && agent->status == AGENT_ACTIVE && !agent->silent;
}

static enum outcome_code takeover_check(struct apply *a, const struct volume *found, enum replica_choice choice,
                                        uint64_t failed_epoch) {
    const uint8_t *side = choice == CHOICE_PREVIOUS ? found->previous : found->secondary;
    if (!volume_on_device(found) || !uuid_is_set(side))
        return apply_refuse(a, "%.60s has no %ssecondary: see conclave volume show", found->name,
                            choice == CHOICE_PREVIOUS ? "previous " : "");
    bool has_failed = failed_epoch == found->epoch || !is_responsive(volume_agent(a->state, found));
    if (!volume_is_in_doubt(found) && !*found->trouble && !has_failed)
        return apply_refuse(a, "The primary of %.40s on %.40s is healthy: switch over safely with conclave volume move",
                            found->name, found->machine);
    if (state_volume_at(a->state, found->role, found->name, side))
        return apply_refuse(a, "The machine also has a local volume named %.60s: delete it with conclave volume rm",
                            found->name);
    return OUTCOME_OK;
}

enum outcome_code replica_choose(struct apply *a, const struct volume *found, enum replica_choice choice,
                                 uint64_t failed_epoch) {
    if (choice == CHOICE_PRIMARY && !volume_is_in_doubt(found)) return OUTCOME_NO_CHANGE;
    if (choice != CHOICE_PRIMARY && takeover_check(a, found, choice, failed_epoch) != OUTCOME_OK)
        return OUTCOME_REFUSED;
    if (choice == CHOICE_PREVIOUS) {
        const struct agent *previous = volume_side_agent(a->state, found, choice);
        if (!previous || secondary_set(a, found, previous->number) != OUTCOME_OK)
            return apply_refuse(a, "The previous secondary of %.60s is no longer available: see conclave volume show",
                                found->name);
    }
    confirm(volume_change(a->state, found));
    if (choice != CHOICE_PRIMARY) sides_swap(a, found);
    if (found->phase == VOLUME_MOVING) move_end(a, found->move, "a side was chosen");
    struct volume *v = epoch_raise(a, found);
    stale_set(a, v);
    v->chosen = v->epoch;
    if (state_keeps_replica_images(a->state)) v->discard_epoch = v->epoch;
    return OUTCOME_OK;
}

/* ---- what agents have from other masters ---- */

static void view_take(struct apply *a, const struct replica_view *view) {
    const struct volume *found = volume_of_view(a->state, view);
    struct volume *v = found ? volume_change(a->state, found) : volume_add_at(a, view->role, view->name, view->primary);
    if (!uuid_same(v->home, view->primary)) users_lose(a, v);
    volume_home_set(a->state, v, view->primary);
    volume_stage_set(a->state, v, view->stage, view->size, 0);
    memcpy(v->mark, view->mark, sizeof v->mark);
    memcpy(v->secondary, view->secondary, sizeof v->secondary);
    previous_forget(v);
    v->generation = view->generation;
    v->epoch = view->epoch;
    bytes_set(&v->primaries, NULL, 0); /* The epochs up to the view's belong to another history. */
    v->primary_image = v->secondary_image = v->unusable = 0;
    v->secondary_current = view->current;
    v->usable_size = v->converted_bytes = v->growth_wait = 0;
    v->initial_sync = false;
    v->stale_ms = a->state->cluster_ms;
    v->made = VOLUME_MARKED;
    v->found = 0;
    v->unconfirmed = true;
    if (!found && state_config(a->state)->level >= REPLICA_ADOPT_LEVEL) lineage_settle(a, v);
    volume_tell(a, v);
}

bool view_follow(struct apply *a, const Conclave__Log__ReplicaView *message) {
    struct replica_view view;
    if (!replica_view_read(message, &view) || !view_is_news(a->state, &view)) return false;
    view_take(a, &view);
    return true;
}

/* This does for one volume what a restore does for all: the record becomes unconfirmed, and follows the newest view. */
bool view_adopt(struct apply *a, const Conclave__Log__ReplicaView *message) {
    struct replica_view view;
    if (!replica_view_read(message, &view)) return false;
    const struct volume *found = volume_of_view(a->state, &view);
    bool unconfirms = found && volume_is_managed(found) && !found->unconfirmed;
    if (unconfirms) {
        if (found->phase == VOLUME_MOVING) move_end(a, found->move, "the masters were rolled back");
        volume_unconfirm(volume_change(a->state, found));
        volume_tell(a, found);
    }
    if (!view_fits_state(a->state, &view)) return unconfirms;
    view_take(a, &view);
    return true;
}

/* ---- steps ---- */

static enum outcome_code progress_take(struct apply *a, const struct volume *found,
                                       const Conclave__Log__ReplicaStep *c) {
    struct volume *v = volume_change(a->state, found);
    text_set(&v->trouble, c->why ? c->why : "");
    v->syncing = c->has_synced_percent;
    v->synced_percent = c->synced_percent;
    if (c->has_bytes) v->bytes = c->bytes;
    if (v->stage != STAGE_READY && c->converted_bytes > v->converted_bytes) deadlines_restart(a, v);
    v->converted_bytes = c->converted_bytes;
    v->usable_size = c->usable_size;
    v->growth_wait = c->growth_wait;
    if (c->verified && c->verified == v->verify) {
        v->verified = c->verified;
        v->differing = c->differing;
        if (state_cares_for_replicas(a->state)) v->verified_ms = a->state->cluster_ms;
        if (v->verify_mode == VERIFY_REPAIR && v->differing) stale_set(a, epoch_raise(a, v));
    }
    return OUTCOME_OK;
}

static enum outcome_code rollback_record(struct apply *a, const struct volume *found, uint32_t number) {
    const struct agent *agent = state_agent(a->state, number);
    if (agent ? uuid_same(agent->uuid, found->rolled_back) : !uuid_is_set(found->rolled_back)) return OUTCOME_NO_CHANGE;
    struct volume *v = volume_change(a->state, found);
    memset(v->rolled_back, 0, sizeof v->rolled_back);
    if (agent) memcpy(v->rolled_back, agent->uuid, sizeof v->rolled_back);
    volume_tell(a, v);
    return OUTCOME_OK;
}

static enum outcome_code unusable_record(struct apply *a, const struct volume *found, uint32_t unusable) {
    unusable &= 1u << CHOICE_PRIMARY | 1u << CHOICE_SECONDARY | 1u << CHOICE_PREVIOUS;
    if (unusable == found->unusable) return OUTCOME_NO_CHANGE;
    volume_change(a->state, found)->unusable = unusable;
    return OUTCOME_OK;
}

static enum outcome_code repair_begin(struct apply *a, const struct volume *found) {
    if (found->stage != STAGE_READY || volume_is_in_doubt(found))
        return apply_refuse(a, "Cannot repair %.60s without a working primary: see conclave volume show", found->name);
    for (const struct task *task = NULL; (task = volume_task_after(a->state, found, task));)
        if (task->state == TASK_RUNNING || task->latest_state == TASK_RUNNING)
            return apply_refuse(a, "%.40s is in use by %.60s: stop that service first, with conclave stop NAME",
                                found->name, task->id);
    if (found->differing && found->secondary_current)
        return apply_refuse(a, "The replicas differ. To keep the secondary's data, run conclave volume move. To keep "
                               "the primary's data, run conclave volume verify --repair");
    if (found->repair != found->repaired) return OUTCOME_NO_CHANGE;
    volume_change(a->state, found)->repair = a->index;
    volume_tell(a, found);
    return OUTCOME_OK;
}

static enum outcome_code repair_end(struct apply *a, const struct volume *found, const Conclave__Log__ReplicaStep *c) {
    if (c->repaired != found->repair || found->repair == found->repaired) return OUTCOME_NO_CHANGE;
    struct volume *v = volume_change(a->state, found);
    v->repaired = c->repaired;
    text_set(&v->repair_error, c->why ? c->why : "");
    volume_tell(a, v);
    return OUTCOME_OK;
}

static bool shares_machine_with_verify(const struct state *state, const struct volume *volume) {
    for (const struct volume *v = NULL; (v = state_replicated_after(state, v));) {
        if (v->verify == v->verified) continue;
        if (uuid_same(v->home, volume->home) || uuid_same(v->home, volume->secondary) ||
            uuid_same(v->secondary, volume->home) || uuid_same(v->secondary, volume->secondary))
            return true;
    }
    return false;
}

static enum outcome_code verify_begin(struct apply *a, const struct volume *found, uint32_t mode) {
    if (mode > VERIFY_REPAIR) return apply_refuse(a, "Unknown verify mode %u", mode);
    if (!found->secondary_current || found->unconfirmed)
        return apply_refuse(a, "Cannot verify %.60s without an up-to-date secondary replica: see conclave volume show",
                            found->name);
    if (mode == VERIFY_SCHEDULED && shares_machine_with_verify(a->state, found)) return OUTCOME_NO_CHANGE;
    bool running = found->verify != found->verified;
    if (running && (mode == found->verify_mode || found->verify_mode == VERIFY_REPAIR)) return OUTCOME_NO_CHANGE;
    struct volume *v = volume_change(a->state, found);
    if (!running) v->verify = a->index;
    v->verify_mode = mode;
    volume_tell(a, found);
    return OUTCOME_OK;
}

static bool step_is_possible(const struct volume *v, Conclave__Log__ReplicaStep__What what) {
    if (what == REPLICA_STEP(CONFIRM) || what == REPLICA_STEP(PLAIN)) return v->unconfirmed;
    if (v->unconfirmed) return false;
    if (what == REPLICA_STEP(CURRENT)) return uuid_is_set(v->secondary);
    if (what == REPLICA_STEP(TRUST)) return v->waits;
    if (what == REPLICA_STEP(GROW)) return v->growth > 0;
    if (what == STEP_CONVERTED || what == STEP_CONVERSION_FAILED) return v->stage != STAGE_READY;
    return true;
}

static void current_set(const struct apply *a, struct volume *v) {
    if (state_cares_for_replicas(a->state)) {
        if (!v->secondary_current) v->differing = 0; /* the resync has copied them */
        if (v->failover_ms) v->failover_ms = slot_time(a->state->cluster_ms);
        if (!v->verified_ms) v->verified_ms = a->state->cluster_ms;
    }
    v->secondary_current = true;
    v->waits = v->syncing = v->initial_sync = false;
    v->synced_percent = 0;
    v->primary_image = v->secondary_image = 0;
    previous_forget(v);
}

static void step_take(struct apply *a, const struct volume *found, const Conclave__Log__ReplicaStep *c) {
    if (found->unconfirmed) confirm(volume_change(a->state, found));
    struct volume *v = epoch_raise(a, found);
    if (c->what == REPLICA_STEP(ALONE) || c->what == REPLICA_STEP(TRUST)) stale_set(a, v);
    /* A new device has been allocated and attached, which is progress before any byte is copied. */
    if (c->what == REPLICA_STEP(ALONE) && v->stage == STAGE_FILLING && !v->converted_bytes) deadlines_restart(a, v);
    if (c->what == REPLICA_STEP(TRUST)) v->chosen = v->epoch;
    if (c->what == REPLICA_STEP(WAIT)) v->waits = true;
    if (c->what == REPLICA_STEP(PLAIN)) plain_set(a, v);
    if (c->what == REPLICA_STEP(GROW)) volume_stage_set(a->state, v, STAGE_READY, volume_size_wanted(v), 0);
    if (c->what == STEP_CONVERTED || c->what == STEP_CONVERSION_FAILED)
        conversion_end(a, v, c->what == STEP_CONVERTED, c->why ? c->why : "");
    if (c->what == REPLICA_STEP(CURRENT)) current_set(a, v);
}

enum outcome_code replica_step_take(struct apply *a, const Conclave__Log__ReplicaStep *c) {
    const struct volume *v = state_volume(a->state, c->volume);
    if (c->what == REPLICA_STEP(VERIFY) && v) return verify_begin(a, v, c->verify_mode);
    if (c->repair && v) return repair_begin(a, v);
    if (!v || !volume_replicated(v) || !replica_step_is_timely(v, c) || !step_is_possible(v, c->what))
        return OUTCOME_NO_CHANGE;
    if (c->has_rolled_back) return rollback_record(a, v, c->rolled_back);
    if (c->has_unusable) return unusable_record(a, v, c->unusable);
    if (c->has_repaired) return repair_end(a, v, c);
    if (c->what == REPLICA_STEP(PROGRESS)) return progress_take(a, v, c);
    if (c->what == REPLICA_STEP(SWAP)) return companions_swap(a, v);
    if (c->what == REPLICA_STEP(SECONDARY)) return secondary_set(a, v, c->agent);
    step_take(a, v, c);
    return OUTCOME_OK;
}
