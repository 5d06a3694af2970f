/* SPDX-License-Identifier: Apache-2.0
 * Records the restore points that agents report, and logs their deletion. */
#include <string.h>

#include "scheduler/apply/points/apply_points.h"
#include "scheduler/state/backups/backup_lineage.h"
#include "scheduler/state/points/evicted_points.h"
#include "scheduler/state/points/point_origin.h"
#include "scheduler/state/points/trashed_replicas.h"
#include "scheduler/state/timeline.h"
#include "scheduler/state/volumes/volume_change.h"

/* Turning the trash off affects only later removals, so any other point gets the default time. */
static void expiry_start(const struct state *state, struct point *point) {
    point->since_ms = state->cluster_ms;
    point->keep_ms = state->config.trash_keep_ms ? state->config.trash_keep_ms : TRASH_KEEP_DEFAULT_MS;
}

static void point_delete(struct apply *a, const struct point *point) {
    const struct agent *agent = point_agent(a->state, point);
    point_change(a->state, point)->removing = true;
    if (agent) effect_agent(a, EFFECT_VOLUMES_CHANGED, agent);
    point_mirrors_remove(a, point);
}

/* ---- removed volumes ---- */

/* The directory that a move left behind has the mark of the live volume, but does not own its points. */
static bool goes_with(const struct state *state, const struct point *point, const struct volume *volume) {
    const struct volume *owner = point_volume(state, point);
    if (owner && owner != volume) return false;
    return uuid_same(point->mark, volume->mark) || (owner && uuid_same(point_birthplace(point), volume->home));
}

static bool is_automatic(const struct point *point) {
    return point->cause == POINT_CAUSE(SCHEDULE) || point->cause == POINT_CAUSE(DEPLOYMENT);
}

void removal_points_follow(struct apply *a, const struct volume *volume, bool purge) {
    if (purge && volume_replicated(volume)) timeline_add_purge(a->state, volume->mark);
    for (const struct point *p = NULL; (p = point_of_name_after(a->state, volume->role, volume->name, p));) {
        if (p->removing || point_is_backup(p)) continue;
        if (purge && goes_with(a->state, p, volume) && !point_is_in_use(a->state, p)) {
            point_delete(a, p);
        } else if (is_automatic(p) && point_volume(a->state, p) == volume) {
            struct point *orphan = point_change(a->state, p);
            orphan->orphaned = true;
            expiry_start(a->state, orphan);
        }
    }
}

void removal_origin_keep(struct apply *a, const struct volume *found, bool purge) {
    struct volume *volume = volume_change(a->state, found);
    struct point_origin origin;
    volume->disposal = a->state->config.trash_keep_ms ? DISPOSAL_TRASH : DISPOSAL_DELETE;
    if (purge) volume->disposal = DISPOSAL_PURGE;
    if (volume->phase != VOLUME_KEPT || volume->incomplete) return;
    volume_origin(a->state, volume, &origin);
    volume->was_current = true;
    volume->last_revision = origin.revision;
    text_set(&volume->last_stack, origin.stack);
    text_set(&volume->last_writers, origin.writers);
}

/* ---- reports ---- */

void point_origin_set(struct point *point, const Conclave__Points__Origin *origin) {
    char writers[ORIGIN_WRITERS_BYTES] = "";
    for (size_t i = 0; i < origin->n_writers; i++)
        point_writer_append(writers, origin->writers[i]->service, origin->writers[i]->index);
    point->has_origin = true;
    point->revision = origin->revision;
    point->ticket = origin->ticket;
    point->replicated_bytes = origin->replicated_bytes;
    text_set(&point->stack, origin->stack ? origin->stack : "");
    text_set(&point->writers, writers);
}

static struct point *point_add(struct apply *a, const struct agent *agent, const Conclave__Points__Point *f) {
    const struct volume *volume = state_volume_at(a->state, f->role, f->volume, agent->uuid);
    struct point *point = record_put(a->state, RECORD_POINT, ++a->state->point_last);
    point->is_new = true;
    point->id = f->id;
    point->kind = f->kind;
    point->cause = f->cause;
    point->wall_ms = f->wall_ms;
    point->pause_us = f->pause_us;
    point->job = f->job;
    text_set(&point->role, f->role);
    text_set(&point->name, f->volume);
    text_set(&point->machine, agent->hostname);
    memcpy(point->home, agent->uuid, sizeof point->home);
    if (f->mark.len) memcpy(point->mark, f->mark.data, sizeof point->mark);
    if (f->origin) point_origin_set(point, f->origin);
    if (is_automatic(point)) point->keep = snapshot_keep(a->state, point);
    expiry_start(a->state, point);
    point_join(a->state, point);
    if (!volume || volume->phase != VOLUME_REMOVING || !goes_with(a->state, point, volume)) return point;
    if (point->kind == POINT_KIND(TRASH)) point->volume_backup = trashed_volume_backup(a->state, volume);
    if (point->kind == POINT_KIND(TRASH) && volume->was_current && state_keeps_mirrors(a->state))
        point_dates_correct(a, volume, point);
    /* The agent created the point before it learned of the removal. */
    point->orphaned = is_automatic(point);
    point->removing = volume->disposal == DISPOSAL_PURGE;
    return point;
}

static void found_follow(struct apply *a, const struct agent *agent, const Conclave__Points__Point *f) {
    const struct point *known = state_point(a->state, f->id);
    if (known && point_agent(a->state, known) != agent) {
        mirror_found(a, known, agent, f->damaged);
        return;
    }
    if (known && f->damaged && point_damage_repair(a, known)) return;
    struct point *point = known ? point_change(a->state, known) : point_add(a, agent, f);
    point->damaged = f->damaged;
    if (f->has_bytes) {
        point->measured = true;
        point->bytes = f->bytes;
        point->own_bytes = point_report_own_bytes(f);
    }
    if (!known && point->kind == POINT_KIND(SNAPSHOT)) snapshot_found(a, point);
}

static bool absence_follow(struct apply *a, const struct agent *agent, const Conclave__Log__PointInventory *c,
                           const struct point *point) {
    if (point_agent(a->state, point) != agent) return mirror_absent(a, point, agent);
    bool was_evicted = false;
    for (size_t i = 0; i < c->n_evicted; i++)
        was_evicted |= c->evicted[i]->id == point->id;
    if (was_evicted && state_keeps_mirrors(a->state) && point_is_only_copy(a->state, point))
        evicted_point_add(a->state, point);
    point_home_lose(a, point);
    return true;
}

static enum outcome_code too_many(struct apply *a) {
    return apply_refuse(a, "A command can list at most %d restore points", COMMAND_POINTS_MAX);
}

enum outcome_code apply_point_inventory(struct apply *a, const Conclave__Log__PointInventory *c) {
    const struct agent *agent = state_agent(a->state, c->agent);
    bool changed = false;
    if (c->n_found > COMMAND_POINTS_MAX || c->n_absent > COMMAND_POINTS_MAX || c->n_evicted > c->n_absent)
        return too_many(a);
    if (c->n_leaving + c->n_staying + c->n_failures > COMMAND_POINTS_MAX) return too_many(a);
    if (!agent || agent_given_up(agent) || agent->registered != c->registered) return OUTCOME_NO_CHANGE;
    for (size_t i = 0; i < c->n_absent; i++) {
        const struct point *point = state_point(a->state, c->absent[i]);
        if (point) changed |= absence_follow(a, agent, c, point);
    }
    for (size_t i = 0; i < c->n_found; i++) {
        if (!point_report_valid(c->found[i]) || !point_report_is_news(a->state, agent, c->found[i])) continue;
        found_follow(a, agent, c->found[i]);
        changed = true;
    }
    changed |= mirror_news_follow(a, agent, c);
    return changed ? OUTCOME_OK : OUTCOME_NO_CHANGE;
}

/* ---- deletions ---- */

static bool point_remove(struct apply *a, const struct point *point, Conclave__Log__PointRemove__Reason reason) {
    const struct agent *agent = point_agent(a->state, point);
    if (reason == POINT_REMOVAL(AGENT_GONE)) {
        if (agent && !agent_given_up(agent)) return false;
        point_home_lose(a, point);
        return true;
    }
    if (point->removing || point_is_in_use(a->state, point)) return false;
    /* The other replica may be offline, and would otherwise bring the data back to the trash. */
    if (reason == POINT_REMOVAL(PURGE) && state_keeps_replica_images(a->state) && point_is_trashed_replica(point))
        timeline_add_trash_purge(a->state, point->mark);
    point_delete(a, point);
    return true;
}

enum outcome_code apply_point_remove(struct apply *a, const Conclave__Log__PointRemove *c) {
    bool changed = false;
    if (c->n_points > COMMAND_POINTS_MAX) return too_many(a);
    if (c->reason < POINT_REMOVAL(PURGE) || c->reason > POINT_REMOVAL(AGENT_GONE))
        return apply_refuse(a, "Unknown reason for the deletion");
    for (size_t i = 0; c->reason == POINT_REMOVAL(PURGE) && i < c->n_points; i++) {
        const struct point *point = state_point(a->state, c->points[i]);
        if (point && point_is_backup(point))
            return apply_refuse(a,
                                "Restore point " POINT_ID_FORMAT
                                " is a backup, which only retention deletes: see conclave backup status",
                                point->id);
        if (point && point_is_in_use(a->state, point))
            return apply_refuse(
                a, "A restore is using restore point " POINT_ID_FORMAT ": try again when it has finished", point->id);
    }
    for (size_t i = 0; i < c->n_points; i++) {
        const struct point *point = state_point(a->state, c->points[i]);
        if (point && !point_is_backup(point)) changed |= point_remove(a, point, c->reason);
    }
    return changed ? OUTCOME_OK : OUTCOME_NO_CHANGE;
}
