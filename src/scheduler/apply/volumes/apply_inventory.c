/* SPDX-License-Identifier: Apache-2.0
 * What agents find on their disks becomes part of the state. That gives older directories their records, completes
 * moves and removals, and repairs a state that was restored from before a move. */
#include "scheduler/state/volumes/inventory.h"

#include <stdio.h>
#include <string.h>

#include "scheduler/apply/volumes/apply_volumes.h"
#include "scheduler/apply/volumes/apply_written_files.h"
#include "scheduler/state/backups/cache_volumes.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/points/points.h"

#define SIZE_NEWS 32 /* a size is news when it has changed by this part */

typedef Conclave__Log__VolumeFound Found;

bool found_valid(const Found *f) {
    return f->condition >= FOUND(PLAIN) && f->condition <= FOUND(MOVED) && volume_name_valid(f->name) &&
           role_valid(f->role) && f->mark.len == (f->condition == FOUND(PLAIN) ? 0 : 16);
}

static bool has_mark(const struct volume *volume, const uint8_t mark[16]) {
    return memcmp(volume->mark, mark, sizeof volume->mark) == 0;
}

/* Of a copy that is missing or replaced, the report does not tell whether it was ever put into use. */
static bool shows_use(uint32_t condition) {
    return condition == FOUND(KEPT) || condition == FOUND(MOVED);
}

/* ---- a copy that is being fetched ---- */

static bool is_transfer(const Found *f) {
    return f->condition == FOUND(ARRIVING) || f->condition == FOUND(FAILED);
}

/* Returns the volume that is moving to the agent, if the entry is about its copy. */
static const struct volume *source_of(const struct state *state, const struct agent *agent, const Found *f) {
    if (f->condition == FOUND(PLAIN) || shows_use(f->condition)) return NULL;
    for (const struct volume *v = NULL; (v = state_moving_after(state, v));)
        if (v->move == f->generation && !volume_replicated(v) && has_mark(v, f->mark.data) &&
            !strcmp(v->name, f->name) && !strcmp(v->role, f->role) &&
            memcmp(v->target, agent->uuid, sizeof v->target) == 0)
            return v;
    return NULL;
}

static bool move_is_whole(const struct state *state, uint64_t move) {
    for (const struct volume *v = NULL; (v = state_moving_after(state, v));)
        if (v->move == move && (!(v->arrived || volume_replicated(v)) || volume_task_after(state, v, NULL)))
            return false;
    return move_is_due(state, move);
}

static bool transfer_is_news(const struct state *state, const struct volume *source, const Found *f) {
    if (f->condition == FOUND(ARRIVING)) return source->arrived || f->bytes != source->copied;
    return f->condition != FOUND(ARRIVED) || !source->arrived || move_is_whole(state, source->move);
}

/* The copy takes the place of its source, with all claims. */
static void home_change(struct apply *a, const struct volume *source, const struct agent *target) {
    struct volume *copy = volume_add(a, source->role, source->name, target);
    memcpy(copy->mark, source->mark, sizeof copy->mark);
    copy->generation = source->move;
    copy->made = VOLUME_MARKED;
    copy->found = FOUND(ARRIVED);
    copy->bytes = source->bytes;
    copy->created_wall_ms = source->created_wall_ms;
    copy->predecessor = source->number;
    copy->epoch = source->epoch;
    text_set(&copy->subpaths, source->subpaths);
    copy->restored_from = source->restored_from;
    copy->inherited_backup = source->inherited_backup;
    copy->inherited_at = source->inherited_at;
    claims_transfer(a->state, source, copy);
    volume_retire(a, source, VOLUME_MOVED);
    volume_tell(a, source);
}

static void move_complete(struct apply *a, uint64_t move, const struct agent *target) {
    for (const struct volume *v = NULL; (v = state_moving_after(a->state, v));)
        if (v->move == move && state_volume_at(a->state, v->role, v->name, target->uuid)) {
            move_end(a, move, "the other machine has got a volume of that name meanwhile");
            return;
        }
    for (const struct volume *v = NULL; (v = state_moving_after(a->state, v));)
        if (v->move == move && volume_replicated(v))
            sides_swap(a, v);
        else if (v->move == move)
            home_change(a, v, target);
}

static void transfer_follow(struct apply *a, const struct volume *source, const struct agent *target, const Found *f) {
    if (f->condition == FOUND(MISSING) || f->condition == FOUND(REPLACED)) { /* while it waited for a companion */
        move_end(a, source->move, "its copy went missing, or was replaced");
        return;
    }
    if (f->condition == FOUND(FAILED)) {
        char why[VOLUME_FAILURE_MAX + 1];
        snprintf(why, sizeof why, "%.64s could not take it: %.200s", target->hostname, f->error ? f->error : "");
        move_end(a, source->move, why);
        return;
    }
    struct volume *changed = volume_change(a->state, source);
    changed->copied = f->bytes;
    changed->arrived = f->condition == FOUND(ARRIVED);
    if (move_is_whole(a->state, source->move)) move_complete(a, source->move, target);
}

/* ---- a directory ---- */

struct facts { /* the fields of a volume that follow its agent's report */
    uint8_t mark[16];
    uint64_t generation, move, bytes;
    uint32_t phase, made, found;
};

/* Returns the phase of a directory that the state has not known. */
static enum volume_phase phase_of(const Found *f) {
    return f->condition == FOUND(ARRIVED) || (f->generation && !shows_use(f->condition)) ? VOLUME_STRAY : VOLUME_KEPT;
}

/* The state takes the agent's word for which volume lies there, unless a slot relies on another one. A later copy that
 * nothing has used may lack data, so it takes the place of a claimed directory only by volume_choose. */
static bool identity_learn(const struct volume *v, const Found *f, struct facts *ret) {
    bool same = has_mark(v, f->mark.data);
    if (same && f->generation == v->generation) return true;
    if (same ? f->generation < v->generation : v->made == VOLUME_MARKED && volume_relied_on(v)) return false;
    bool chosen = same && v->phase == VOLUME_KEPT && v->found == FOUND(REPLACED) && v->made == VOLUME_UNMARKED;
    if (v->phase == VOLUME_MOVING || (volume_relied_on(v) && phase_of(f) == VOLUME_STRAY && !chosen)) return false;
    memcpy(ret->mark, f->mark.data, sizeof ret->mark);
    ret->generation = f->generation;
    bool dropped = v->phase == VOLUME_REMOVING || v->phase == VOLUME_ASIDE;
    ret->phase = dropped && !f->generation ? VOLUME_ASIDE : phase_of(f); /* what a move has brought was not dropped */
    if (chosen) ret->phase = VOLUME_KEPT;
    if (chosen || v->made == VOLUME_UNMADE || !volume_relied_on(v)) ret->made = VOLUME_MARKED;
    return true;
}

static struct facts facts_learn(const struct volume *v, const Found *f) {
    struct facts ret = {.generation = v->generation,
                        .move = v->move,
                        .bytes = v->bytes,
                        .phase = v->phase,
                        .made = v->made,
                        .found = f->condition};
    uint64_t change = f->bytes > v->bytes ? f->bytes - v->bytes : v->bytes - f->bytes;
    memcpy(ret.mark, v->mark, sizeof ret.mark);
    if (f->has_bytes && change > v->bytes / SIZE_NEWS) ret.bytes = f->bytes;
    if (f->condition == FOUND(PLAIN)) {
        if (v->made == VOLUME_MARKED) ret.found = FOUND(REPLACED);
        if (v->made == VOLUME_UNMADE) ret.made = VOLUME_UNMARKED;
        return ret;
    }
    if (!identity_learn(v, f, &ret)) {
        if (has_mark(v, f->mark.data) && v->found != FOUND(REPLACED)) ret.made = VOLUME_MARKED; /* nobody chose it */
        ret.found = FOUND(REPLACED);
        return ret;
    }
    if (f->condition == FOUND(KEPT) || ret.made == VOLUME_UNMADE) ret.made = VOLUME_MARKED;
    if (f->condition == FOUND(KEPT) && ret.phase == VOLUME_STRAY) ret.phase = VOLUME_KEPT;
    if (f->condition == FOUND(MOVED) && ret.phase != VOLUME_MOVED && ret.phase != VOLUME_REMOVING) {
        ret.phase = ret.phase == VOLUME_ASIDE ? VOLUME_MOVED : VOLUME_LEFT;
        ret.move = f->moved_to;
    }
    return ret;
}

static bool facts_differ(const struct volume *v, const struct facts *f) {
    return !has_mark(v, f->mark) || v->generation != f->generation || v->move != f->move || v->bytes != f->bytes ||
           v->phase != f->phase || v->made != f->made || v->found != f->found;
}

/* A copy that nothing has used counts only if its source was sealed for it. */
static bool is_confirmed(const struct volume *copy) {
    bool dropped = copy->phase == VOLUME_ASIDE || copy->phase == VOLUME_REMOVING; /* it may have been a stray one */
    if (copy->phase != VOLUME_STRAY && (!dropped || shows_use(copy->found))) return true;
    for (const struct volume *v = NULL; (v = family_after(copy->family, v));)
        if (has_mark(v, copy->mark) && v->found == FOUND(MOVED) && v->move == copy->generation) return true;
    return false;
}

/* Whether the move that made this copy was called off. */
static bool is_void(const struct volume *copy) {
    for (const struct volume *v = NULL; (v = family_after(copy->family, v));)
        if (has_mark(v, copy->mark) && v->phase <= VOLUME_MOVING && v->generation < copy->generation &&
            v->move >= copy->generation)
            return true;
    return false;
}

static const struct volume *newest_of_mark(const struct volume *volume) {
    const struct volume *newest = NULL;
    for (const struct volume *v = NULL; (v = family_after(volume->family, v));)
        if (has_mark(v, volume->mark) && (!newest || v->generation > newest->generation) && is_confirmed(v)) newest = v;
    return newest;
}

const struct volume *lineage_newer(const struct volume *volume) {
    const struct volume *newest = newest_of_mark(volume);
    return newest && newest->generation > volume->generation ? newest : NULL;
}

void lineage_settle(struct apply *a, const struct volume *volume) {
    if (volume->phase == VOLUME_STRAY && !volume_persistent(volume) && is_void(volume)) {
        volume_phase_set(a->state, volume, VOLUME_REMOVING);
        if (state_keeps_points(a->state)) volume_change(a->state, volume)->disposal = DISPOSAL_DELETE;
    }
    const struct volume *newest = newest_of_mark(volume);
    if (!newest) return;
    if (newest->phase == VOLUME_STRAY) volume_phase_set(a->state, newest, VOLUME_KEPT);
    for (const struct volume *v = NULL; (v = family_after(volume->family, v));) {
        if (!has_mark(v, volume->mark) || v->generation >= newest->generation || !volume_current(v)) continue;
        if (v->phase == VOLUME_MOVING) move_end(a, v->move, "another machine has a newer copy of it");
        replication_supersede(a, v, newest);
        if (v->phase != VOLUME_LEFT) volume_change(a->state, v)->move = newest->generation;
        if (volume_current(newest) && !volume_persistent(newest)) claims_transfer(a->state, v, newest);
        volume_phase_set(a->state, v, v->claim_count ? VOLUME_LEFT : VOLUME_MOVED);
        volume_tell(a, v);
    }
    volume_tell(a, newest);
}

/* The copy of a move waits until its source is sealed or deleted. */
static void successor_tell(struct apply *a, const struct volume *source) {
    for (const struct volume *v = NULL; (v = family_after(source->family, v));)
        if (v->predecessor == source->number) volume_tell(a, v);
}

static void directory_follow(struct apply *a, const struct volume *found, const Found *f) {
    const struct facts facts = facts_learn(found, f);
    bool other = !has_mark(found, facts.mark) || found->generation != facts.generation || found->phase != facts.phase;
    if (found->phase == VOLUME_MOVING && facts.phase != VOLUME_MOVING)
        move_end(a, found->move, "its agent says that it was moved before");
    struct volume *volume = volume_change(a->state, found);
    memcpy(volume->mark, facts.mark, sizeof volume->mark);
    volume->generation = facts.generation;
    volume->move = facts.move;
    volume->bytes = facts.bytes;
    volume->made = facts.made;
    volume->found = facts.found;
    if (volume->phase != facts.phase) volume_phase_set(a->state, volume, facts.phase);
    if (other) lineage_settle(a, volume);
    if (f->condition == FOUND(MOVED)) successor_tell(a, volume);
}

static bool may_add_volume(const struct state *state, const struct agent *agent) {
    const struct volume_list *neighbours = state_volumes_of(state, agent);
    return (!neighbours || neighbours->count < AGENT_VOLUMES_MAX) && state_volume_count(state) < STATE_VOLUMES_MAX &&
           !growth_refusal(state, NULL, bounds_count(RECORD_VOLUME, 1));
}

/* Its agent discards it when its side is next the primary. One of a later generation is the volume itself. */
static bool is_left_by_conversion(const struct state *state, const struct agent *agent, const Found *f) {
    const struct volume *volume = volume_standing_by(state, f->role, f->name, agent);
    if (volume && f->generation > volume->generation && state_config(state)->level >= REPLICA_ADOPT_LEVEL) return false;
    return volume && !volume->unconfirmed && f->mark.len && has_mark(volume, f->mark.data);
}

bool found_is_news(const struct state *state, const struct agent *agent, const Found *f) {
    const struct volume *source = source_of(state, agent, f);
    if (source) return transfer_is_news(state, source, f);
    if (is_transfer(f)) return false;
    const struct volume *volume = state_volume_at(state, f->role, f->name, agent->uuid);
    if (!volume) return may_add_volume(state, agent) && !is_left_by_conversion(state, agent, f);
    if (volume_on_device(volume) && !volume->unconfirmed) return false;
    const struct facts facts = facts_learn(volume, f);
    return facts_differ(volume, &facts);
}

static void found_follow(struct apply *a, const struct agent *agent, const Found *f) {
    const struct volume *source = source_of(a->state, agent, f);
    const struct volume *volume = state_volume_at(a->state, f->role, f->name, agent->uuid);
    if (source)
        transfer_follow(a, source, agent, f);
    else
        directory_follow(a, volume ? volume : volume_add(a, f->role, f->name, agent), f);
    if (!source && !volume) written_files_follow(a, state_volume_at(a->state, f->role, f->name, agent->uuid));
}

/* ---- no directory ---- */

static bool absence_ends(const struct volume *v) {
    if (v->restore_job) return false;
    return !volume_relied_on(v) && v->phase != VOLUME_MOVING && (v->phase != VOLUME_KEPT || v->made != VOLUME_MARKED);
}

bool absence_is_news(const struct volume *v) {
    if (volume_is_path(v)) return false; /* no agent lists those */
    if (volume_on_device(v) && v->phase != VOLUME_REMOVING) return false;
    return absence_ends(v) || (v->made == VOLUME_MARKED && v->found != FOUND(MISSING));
}

static bool absence_follow(struct apply *a, const struct agent *agent, uint64_t number, bool *restock) {
    const struct volume *volume = state_volume(a->state, number);
    if (!volume || volume->tally.touched || volume_agent(a->state, volume) != agent || !absence_is_news(volume))
        return false;
    successor_tell(a, volume);
    if (!resources_empty(&volume->wiped)) volume_tell(a, volume);                          /* its disk is free */
    if (volume_replicated(volume) && state_keeps_points(a->state)) volume_tell(a, volume); /* its secondary can go */
    if (!absence_ends(volume))
        volume_change(a->state, volume)->found = FOUND(MISSING);
    else if (volume_persistent(volume))
        volume_drop(a->state, volume);
    else
        *restock |= volume_drop_from_stock(a->state, volume);
    return true;
}

enum outcome_code apply_agent_inventory(struct apply *a, const Conclave__Log__AgentInventory *c) {
    struct agent *agent = agent_get(a->state, c->agent);
    if (c->n_found > AGENT_VOLUMES_MAX || c->n_absent > AGENT_VOLUMES_MAX ||
        c->n_replicas + c->n_adopted > AGENT_VOLUMES_MAX)
        return apply_refuse(a, "An inventory can list at most %d volumes", AGENT_VOLUMES_MAX);
    if (!agent || agent_given_up(agent) || agent->registered != c->registered) return OUTCOME_NO_CHANGE;
    bool changed = agent->capabilities != c->capabilities;
    for (size_t i = 0; i < c->n_replicas; i++)
        changed |= view_follow(a, c->replicas[i]);
    for (size_t i = 0; i < c->n_adopted; i++)
        changed |= view_adopt(a, c->adopted[i]);
    if (agent->capabilities != c->capabilities) {
        agent_touch(a->state, agent);
        agent->capabilities = c->capabilities;
    }
    bool restock = false;
    for (size_t i = 0; i < c->n_absent; i++)
        changed |= absence_follow(a, agent, c->absent[i], &restock);
    if (restock) agent_restock(a->state, agent);
    const uint64_t known = state_volume_count(a->state);
    for (size_t i = 0; i < c->n_found; i++) {
        if (!found_valid(c->found[i]) || !found_is_news(a->state, agent, c->found[i])) continue;
        found_follow(a, agent, c->found[i]);
        changed = true;
    }
    if (state_volume_count(a->state) > known) cache_volumes_flag(a->state);
    return changed ? OUTCOME_OK : OUTCOME_NO_CHANGE;
}
