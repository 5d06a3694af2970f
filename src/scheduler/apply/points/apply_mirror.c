/* SPDX-License-Identifier: Apache-2.0
 * Changes which machines store a restore point (state/points/mirrors.h). The leader orders an agent to delete a
 * usable point only if the log records another machine that stores it. */
#include <stdio.h>
#include <string.h>

#include "scheduler/apply/points/apply_points.h"
#include "wire/replica.h"

static void agent_notify(struct apply *a, const uint8_t uuid[16]) {
    const struct agent *agent = state_agent_by_uuid(a->state, uuid);
    if (agent) effect_agent(a, EFFECT_VOLUMES_CHANGED, agent);
}

static void machines_notify(struct apply *a, const struct point *point) {
    agent_notify(a, point->home);
    for (const struct mirror *m = NULL; (m = point_mirror_after(a->state, point, m));)
        agent_notify(a, m->home);
}

static bool is_given_up(const struct state *state, const uint8_t uuid[16]) {
    const struct agent *agent = state_agent_by_uuid(state, uuid);
    return !agent || agent_given_up(agent);
}

static void phase_set(struct state *state, const struct mirror *found, enum mirror_phase phase) {
    struct mirror *mirror = mirror_change(state, found);
    mirror->phase = phase;
    text_set(&mirror->error, "");
}

static void mirror_remove(struct state *state, const struct mirror *mirror) {
    if (mirror_is_pending(mirror) || is_given_up(state, mirror->home))
        mirror_drop(state, mirror);
    else
        phase_set(state, mirror, MIRROR_REMOVING);
}

/* The previous home gets a mirror in the phase `previous`, unless that is 0. */
static void promote(struct apply *a, const struct point *found, const struct agent *agent, enum mirror_phase previous) {
    const struct mirror *mirror = point_mirror_at(a->state, found, agent->uuid);
    struct point *point = point_change(a->state, found);
    uint8_t home[sizeof point->home];
    char machine[256];
    memcpy(home, point->home, sizeof home);
    (void)snprintf(machine, sizeof machine, "%s", point->machine);
    machines_notify(a, point);
    if (mirror) mirror_drop(a->state, mirror);
    point_rehome(a->state, point, agent->uuid, agent->hostname);
    point->leaving = point->damaged = false;
    if (previous) (void)mirror_add(a->state, point, home, machine, previous);
}

/* ---- the loss of a home ---- */

/* Data that is still waiting for its deletion is better than none. */
static const struct mirror *successor_find(const struct state *state, const struct point *point) {
    const struct mirror *best = NULL;
    for (const struct mirror *m = NULL; (m = point_mirror_after(state, point, m));) {
        if (mirror_is_pending(m) || is_given_up(state, m->home)) continue;
        if (!best || m->phase < best->phase) best = m;
    }
    return best;
}

void point_home_lose(struct apply *a, const struct point *point) {
    const struct mirror *mirror = successor_find(a->state, point);
    if (mirror) {
        promote(a, point, mirror_agent(a->state, mirror), 0);
        return;
    }
    while ((mirror = point_mirror_after(a->state, point, NULL))) {
        agent_notify(a, mirror->home);
        mirror_drop(a->state, mirror);
    }
    point_drop(a->state, point);
}

bool point_damage_repair(struct apply *a, const struct point *point) {
    const struct mirror *mirror = successor_find(a->state, point);
    if (!mirror || mirror->phase != MIRROR_STORED) return false;
    promote(a, point, mirror_agent(a->state, mirror), MIRROR_REMOVING);
    return true;
}

void point_mirrors_remove(struct apply *a, const struct point *point) {
    for (const struct mirror *m = point_mirror_after(a->state, point, NULL), *next; m; m = next) {
        next = point_mirror_after(a->state, point, m);
        agent_notify(a, m->home);
        mirror_remove(a->state, m);
    }
}

/* ---- reports ---- */

static void move_finish(struct apply *a, const struct point *found, const struct agent *target) {
    struct point *point = point_change(a->state, found);
    if (!uuid_is_set(point->moved_from)) memcpy(point->moved_from, point->home, sizeof point->moved_from);
    promote(a, point, target, MIRROR_REMOVING);
    for (const struct mirror *m = point_mirror_after(a->state, point, NULL), *next; m; m = next) {
        next = point_mirror_after(a->state, point, m);
        if (m->phase == MIRROR_MOVING) mirror_drop(a->state, m);
    }
}

void mirror_found(struct apply *a, const struct point *point, const struct agent *agent, bool is_damaged) {
    const struct mirror *mirror = point_mirror_at(a->state, point, agent->uuid);
    const enum mirror_phase phase = is_damaged || point->removing ? MIRROR_REMOVING : MIRROR_STORED;
    if (phase == MIRROR_STORED && mirror && mirror->phase == MIRROR_MOVING)
        move_finish(a, point, agent);
    else if (phase == MIRROR_STORED && point->damaged)
        promote(a, point, agent, MIRROR_REMOVING);
    else if (mirror)
        phase_set(a->state, mirror, phase);
    else
        (void)mirror_add(a->state, point, agent->uuid, agent->hostname, phase);
    machines_notify(a, point);
}

bool mirror_absent(struct apply *a, const struct point *point, const struct agent *agent) {
    const struct mirror *mirror = point_mirror_at(a->state, point, agent->uuid);
    if (!mirror || mirror_is_pending(mirror)) return false;
    mirror_drop(a->state, mirror);
    return true;
}

static bool leaving_set(struct state *state, const struct agent *agent, uint64_t id, bool leaving) {
    const struct point *point = state_point(state, id);
    if (!point || point_agent(state, point) != agent || point->leaving == leaving) return false;
    point_change(state, point)->leaving = leaving;
    return true;
}

static bool failure_record(struct state *state, const struct agent *agent, const Conclave__Log__MirrorFailure *f) {
    const struct point *point = state_point(state, f->point);
    const struct mirror *mirror = point ? point_mirror_at(state, point, agent->uuid) : NULL;
    if (!mirror || !mirror_is_pending(mirror) || *mirror->error || !*f->error || strlen(f->error) > MIRROR_ERROR_MAX)
        return false;
    text_set(&mirror_change(state, mirror)->error, f->error);
    return true;
}

bool mirror_news_follow(struct apply *a, const struct agent *agent, const Conclave__Log__PointInventory *c) {
    bool changed = false;
    for (size_t i = 0; i < c->n_leaving; i++)
        changed |= leaving_set(a->state, agent, c->leaving[i], true);
    for (size_t i = 0; i < c->n_staying; i++)
        changed |= leaving_set(a->state, agent, c->staying[i], false);
    for (size_t i = 0; i < c->n_failures; i++)
        changed |= failure_record(a->state, agent, c->failures[i]);
    return changed;
}

/* ---- the leader's decisions ---- */

static bool fetch_begin(struct apply *a, const struct point *point, const uint8_t uuid[16], enum mirror_phase phase) {
    const struct mirror *mirror = point_mirror_at(a->state, point, uuid);
    if (!point_is_usable(point) || uuid_same(point->home, uuid) || is_given_up(a->state, uuid)) return false;
    if (mirror ? phase != MIRROR_MOVING || mirror->phase != MIRROR_STORED
               : point_mirror_count(a->state, point) == POINT_MIRRORS_MAX)
        return false;
    if (mirror)
        phase_set(a->state, mirror, phase);
    else
        (void)mirror_add(a->state, point, uuid, state_agent_by_uuid(a->state, uuid)->hostname, phase);
    machines_notify(a, point);
    return true;
}

static bool step_take(struct apply *a, const struct point *point, const Conclave__Log__PointMirror *c) {
    const struct mirror *mirror = point_mirror_at(a->state, point, c->machine.data);
    if (c->what == MIRROR_STEP(ADD)) return fetch_begin(a, point, c->machine.data, MIRROR_FETCHING);
    if (c->what == MIRROR_STEP(MOVE)) return fetch_begin(a, point, c->machine.data, MIRROR_MOVING);
    if (!mirror) return false;
    const bool has_data = mirror_has_data(a->state, mirror);
    if (c->what == MIRROR_STEP(PROMOTE)) {
        const enum mirror_phase previous = point->damaged ? MIRROR_REMOVING : MIRROR_STORED;
        if (has_data) promote(a, point, mirror_agent(a->state, mirror), previous);
        return has_data;
    }
    if (has_data && (point->damaged || is_given_up(a->state, point->home))) return false;
    if (mirror->phase == MIRROR_REMOVING && !is_given_up(a->state, mirror->home)) return false;
    machines_notify(a, point);
    mirror_remove(a->state, mirror);
    return true;
}

enum outcome_code apply_point_mirror(struct apply *a, const Conclave__Log__PointMirror *c) {
    const struct point *point = state_point(a->state, c->point);
    if (c->machine.len != sizeof point->home || c->what < MIRROR_STEP(ADD) || c->what > MIRROR_STEP(DROP))
        return apply_refuse(a, "Invalid machine or step for the mirror of a restore point");
    return point && !point_is_backup(point) && step_take(a, point, c) ? OUTCOME_OK : OUTCOME_NO_CHANGE;
}
