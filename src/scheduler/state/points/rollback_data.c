/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/points/rollback_data.h"

#include <string.h>

#include "scheduler/state/points/point_origin.h"
#include "scheduler/state/volumes/replicas.h"
#include "services/spec/spec_order.h"

struct point_list { /* one more than a job takes, so that data_plan_add reports the limit */
    const struct point *items[VOLUME_JOB_ITEMS_MAX + 1];
    uint32_t count;
};

/* --force does not skip data that only needs another attempt. */
static void obstacle_report(struct data_plan *plan, bool force, const struct data_obstacle *o) {
    if (!strcmp(o->code, "pending") || !strcmp(o->code, "busy"))
        (void)data_obstacle_set(&plan->obstacle, o->code, "%s", o->text);
    else if (!force)
        (void)data_obstacle_set(&plan->obstacle, o->code, "%s; to roll back without this data, add --force", o->text);
}

static bool list_has(const void *ctx, const uint8_t home[16]) {
    const struct bytes *list = ctx;
    for (size_t at = 0; at + 16 <= list->len; at += 16)
        if (uuid_same(list->data + at, home)) return true;
    return false;
}

struct machine_filter machine_filter_of(const struct bytes *list) {
    return (struct machine_filter){list_has, list};
}

/* Returns whether the plan skips this data. Data beyond the limit is planned as usual. */
static bool data_skip(struct data_plan *plan, struct skipped_data data) {
    if (!plan->skips.has || !plan->skips.has(plan->skips.ctx, data.home)) return false;
    for (const struct skipped_data *other = plan->skipped; other < plan->skipped + plan->skipped_count; other++)
        if (!strcmp(other->name, data.name) && uuid_same(other->home, data.home)) return true;
    if (plan->skipped_count == VOLUME_JOB_ITEMS_MAX) return false;
    plan->skipped[plan->skipped_count++] = data;
    return true;
}

static void item_add(const struct state *state, const struct point *point, bool force, struct data_plan *plan) {
    struct data_obstacle obstacle = {0};
    if (!point_is_backup(point) &&
        data_skip(plan, (struct skipped_data){point->name, point->machine, point->home, point}))
        return;
    const struct data_item item = {.point = point, .volume = point_volume(state, point), .name = point->name};
    if (!data_plan_add(state, plan, item, &obstacle)) obstacle_report(plan, force, &obstacle);
}

/* ---- the data from before a change ---- */

const struct revision *stack_data_rollback_default(const struct stack_record *stack) {
    const struct revision *latest = stack_latest(stack);
    if (stack->removed_wall_ms || !latest->restored) return stack_rollback_default(stack);
    return stack_revision(stack, latest->data_restored ? latest->ordinal - 1 : latest->restored);
}

/* Restored masters issue tickets again, so only the newest point of each volume counts. */
static void ticket_points_find(const struct state *state, const struct stack_record *stack, uint64_t ticket,
                               struct point_list *ret) {
    ret->count = 0;
    for (const struct point *p = NULL; ticket && (p = state_point_next(state, p ? p->number : 0));) {
        if (p->ticket != ticket || p->removing || strcmp(p->role, stack->role) != 0) continue;
        if (*p->stack && strcmp(p->stack, stack->name) != 0) continue;
        uint32_t i = 0;
        while (i < ret->count && !(uuid_same(ret->items[i]->mark, p->mark) && !strcmp(ret->items[i]->name, p->name)))
            i++;
        if (i < ret->count && point_is_newer(p, ret->items[i])) ret->items[i] = p;
        if (i == ret->count && i <= VOLUME_JOB_ITEMS_MAX) ret->items[ret->count++] = p;
    }
}

uint32_t ticket_point_count(const struct state *state, const struct stack_record *stack, uint64_t ticket) {
    struct point_list points;
    ticket_points_find(state, stack, ticket, &points);
    return points.count;
}

/* Whether the deployment ran a migration, or changed the image of a writer. */
static bool may_have_changed_data(const struct state *state, const struct revision *r, const struct revision *target) {
    for (size_t i = 0; r->action == REVISION_UP && i < revision_size(r); i++) {
        const struct revision_member member = revision_member(state, r, i);
        const struct version *v = member.version,
                             *old = revision_find(state, target, version_service_name(state, v)).version;
        if (!member.changed) continue;
        if (spec_is_awaited(v->parsed) && !spec_is_off(v->parsed)) return true;
        if (v->succeeded && !v->parsed->schedule) return true; /* a service that has run to completion */
        if (v->policy.writes && old && version_images_differ(old, v)) return true;
    }
    return false;
}

/* Returns the first revision after the target that saved data or should have, or NULL. */
static const struct revision *undone_revision(const struct state *state, const struct revision *target) {
    const struct stack_record *stack = revision_stack(state, target);
    const struct revision *r;
    for (uint64_t ordinal = target->ordinal + 1; (r = stack_revision(stack, ordinal)); ordinal++)
        if (r->point_count || may_have_changed_data(state, r, target)) break;
    return r;
}

static void saved_points_add(const struct state *state, const struct revision *target, bool force,
                             struct data_plan *plan) {
    const struct stack_record *stack = revision_stack(state, target);
    const struct revision *undone = undone_revision(state, target);
    struct data_obstacle obstacle = {0};
    struct point_list points = {0};
    if (!undone && stack->removed_wall_ms) return; /* the trash has its data */
    if (undone && undone->point_count)
        ticket_points_find(state, stack, undone->data_ticket ? undone->data_ticket : undone->ticket, &points);
    if (!undone || points.count == 0) {
        (void)data_obstacle_set(&plan->obstacle, "no_snapshot",
                                "there is no snapshot of the data of revision %" PRIu64
                                ": roll back without --with-data, or see conclave volume history. Set x-backup to get "
                                "a snapshot before each migration",
                                target->ordinal);
        return;
    }
    if (points.count < undone->point_count) {
        (void)data_obstacle_set(&obstacle, "no_snapshot",
                                "only %" PRIu32 " of the %" PRIu32 " restore points from before revision %" PRIu64
                                " still exist",
                                points.count, undone->point_count, undone->ordinal);
        obstacle_report(plan, force, &obstacle);
    }
    for (uint32_t i = 0; i < points.count; i++)
        item_add(state, points.items[i], force, plan);
}

/* ---- the trash ---- */

struct wanted { /* the volumes of one name that a service mounts */
    const struct state *state;
    const char *role, *name, *service;
    uint32_t count;
    bool exists; /* a current volume has this name */
};

/* Live data always wins, so beside existing volumes only a slot without one gets trashed data. */
static bool writers_are_wanted(const struct wanted *w, const char *writers) {
    struct point_writer writer;
    if (!w->exists) return true;
    while (w->count > 1 && point_writer_next(&writers, &writer))
        if (!strcmp(writer.service, w->service) && writer.index <= w->count &&
            !state_claim(w->state, w->role, w->name, writer.service, writer.index))
            return true;
    return false;
}

/* An agent without capabilities has not reported since it registered, and may have a trash. */
static bool is_going_to_trash(const struct state *state, const struct volume *v) {
    const struct agent *agent = volume_agent(state, v);
    return v->phase == VOLUME_REMOVING && v->was_current && v->disposal == DISPOSAL_TRASH && agent &&
           !agent_given_up(agent) && (!agent->capabilities || agent_keeps_points(agent));
}

/* Returns whether any wanted data has not reached the trash yet. Older entries must not be used in its place. */
static bool removals_await(const struct wanted *w, bool force, struct data_plan *plan) {
    bool pending = false;
    for (const struct volume *v = NULL; (v = family_after(state_family(w->state, w->role, w->name), v));) {
        if (!is_going_to_trash(w->state, v) || !writers_are_wanted(w, v->last_writers)) continue;
        struct data_obstacle obstacle = {0};
        if (data_skip(plan, (struct skipped_data){v->name, v->machine, v->home, NULL})) {
            pending |= w->count <= 1;
        } else if (point_agent_check(volume_agent(w->state, v), v->machine, &obstacle) ||
                   !strcmp(obstacle.code, "pending")) {
            plan->waits = pending = true;
        } else {
            obstacle_report(plan, force, &obstacle);
            pending |= w->count <= 1;
        }
    }
    return pending;
}

/* Several volumes of one name are restored only if different copies of a service wrote them in one revision. */
static bool points_fit(const struct point *a, const struct point *b) {
    if (strcmp(a->name, b->name) != 0) return true;
    if (uuid_same(point_birthplace(a), point_birthplace(b))) return false;
    if (point_writers_compare(a->writers, b->writers) != WRITERS_SIBLINGS) return false;
    return a->kind != b->kind || a->revision == b->revision;
}

/* A skipped point counts too, so that older data does not take its place. */
static bool fits_plan(const struct data_plan *plan, const struct point *p) {
    for (uint32_t i = 0; i < plan->count; i++)
        if (!points_fit(plan->items[i].point, p)) return false;
    for (uint32_t i = 0; i < plan->skipped_count; i++)
        if (plan->skipped[i].point && !points_fit(plan->skipped[i].point, p)) return false;
    return true;
}

/* Walks the trashed volumes from the newest to the oldest. */
static const struct point *trashed_before(const struct wanted *w, const struct point *later) {
    const struct point *best = NULL;
    for (const struct point *p = NULL; (p = point_of_name_after(w->state, w->role, w->name, p));) {
        if (p->cause != POINT_CAUSE(REMOVAL) || !p->has_origin || p->removing) continue;
        if ((!later || point_is_newer(later, p)) && (!best || point_is_newer(p, best))) best = p;
    }
    return best;
}

/* Returns the newest snapshot or backup of a later volume that took the place of the trashed one, or NULL. That
 * volume's own trash entry is gone, or it would have been found first. */
static const struct point *successor_data(const struct wanted *w, const struct point *trashed) {
    const struct point *best = NULL;
    if (state_config(w->state)->level < SKIPPED_DATA_LEVEL) return NULL;
    for (const struct point *p = NULL; (p = point_of_name_after(w->state, w->role, w->name, p));) {
        if (p->kind != POINT_KIND(SNAPSHOT) && !point_is_backup(p)) continue;
        if (p->removing || p->cause == POINT_CAUSE(EXPORT) || uuid_same(p->mark, trashed->mark)) continue;
        if (p->wall_ms <= trashed->wall_ms || point_volume(w->state, p)) continue;
        if (point_writers_compare(p->writers, trashed->writers) == WRITERS_SIBLINGS) continue;
        /* A backup has the same time as the snapshot that it was made from. */
        if (!best || p->wall_ms > best->wall_ms || (p->wall_ms == best->wall_ms && point_is_backup(best))) best = p;
    }
    return best;
}

/* Returns false if the data is only in a backup, which a rollback cannot restore. */
static bool newest_data_add(const struct wanted *w, const struct point *trashed, bool force, struct data_plan *plan) {
    const struct point *newer = successor_data(w, trashed);
    struct data_obstacle obstacle = {0};
    if (!newer || !point_is_backup(newer)) {
        if (!newer || fits_plan(plan, newer)) item_add(w->state, newer ? newer : trashed, force, plan);
        return true;
    }
    (void)data_obstacle_set(&obstacle, "no_snapshot",
                            "the latest data of volume %.80s is only in a backup: first run conclave volume restore "
                            "%.80s --from " POINT_ID_FORMAT,
                            w->name, w->name, newer->id);
    obstacle_report(plan, force, &obstacle);
    return false;
}

static void trashed_add(const struct wanted *w, bool force, struct data_plan *plan) {
    const struct point *p = NULL;
    for (unsigned n = 0; n <= VOLUME_JOB_ITEMS_MAX && !plan->obstacle.code && (p = trashed_before(w, p)); n++)
        if (writers_are_wanted(w, p->writers) && fits_plan(plan, p) && !point_volume(w->state, p) &&
            !newest_data_add(w, p, force, plan) && w->count <= 1)
            return;
}

/* ---- the data that `down -v` took from a revision ---- */

static bool ended_with_removal(const struct stack_record *stack, const struct revision *revision) {
    const struct revision *next = stack_revision(stack, revision->ordinal + 1);
    return next ? next->creates : stack->removed_wall_ms != 0;
}

const struct point *revision_trash_before(const struct state *state, const struct revision *revision, const char *name,
                                          const struct point *p) {
    const struct stack_record *stack = revision_stack(state, revision);
    const struct wanted w = {.state = state, .role = stack->role, .name = name};
    if (!ended_with_removal(stack, revision)) return NULL;
    for (unsigned n = 0; n <= VOLUME_JOB_ITEMS_MAX && (p = trashed_before(&w, p)); n++)
        if (p->revision == revision->ordinal && p->number > stack->point_floor && !strcmp(p->stack, stack->name))
            return p;
    return NULL;
}

static void revision_trash_add(const struct state *state, const struct revision *target, const char *name, bool force,
                               struct data_plan *plan) {
    const struct point *p = NULL;
    for (unsigned n = 0; n <= VOLUME_JOB_ITEMS_MAX && (p = revision_trash_before(state, target, name, p)); n++)
        if (fits_plan(plan, p)) item_add(state, p, force, plan);
}

/* A snapshot from right after the target is newer than its trash. Any later one has the data of a fresh volume. */
void rollback_snapshots_add(const struct state *state, const struct revision *target, bool force,
                            struct data_plan *plan) {
    const struct revision *next = stack_revision(revision_stack(state, target), target->ordinal + 1);
    bool next_has_points = next && next->point_count;
    if (next_has_points) saved_points_add(state, target, force, plan);
    for (size_t i = 0; i < revision_size(target); i++) {
        const struct policy *policy = &revision_member(state, target, i).version->policy;
        for (uint32_t k = 0; k < policy->mount_count; k++)
            revision_trash_add(state, target, policy->mounts[k].name, force, plan);
    }
    if (!next_has_points && plan->count + plan->skipped_count == 0) saved_points_add(state, target, force, plan);
}

/* ---- volumes that would be empty ---- */

void rollback_trash_add(const struct state *state, const struct version *version, uint32_t count, bool force,
                        struct data_plan *plan) {
    for (uint32_t i = 0; i < version->policy.mount_count; i++) {
        struct wanted w = {state, version_role(state, version), version->policy.mounts[i].name,
                           version_service_name(state, version), .count = count};
        for (const struct volume *v = NULL; !w.exists && (v = family_after(state_family(state, w.role, w.name), v));)
            w.exists = volume_current(v);
        if ((!w.exists || count > 1) && !removals_await(&w, force, plan)) trashed_add(&w, force, plan);
    }
}

/* The target's versions are used, because a recreated version does not list its written files until they exist. */
void rollback_trash_plan(const struct state *state, const struct volume_job *job, struct data_plan *ret) {
    const struct stack_record *stack = state_stack(state, job->role, job->stack);
    const struct revision *target = stack ? stack_revision(stack, job->to) : NULL;
    memset(ret, 0, sizeof *ret);
    ret->skips = machine_filter_of(&job->skipped_machines);
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        if (s->held_by != job->number || s->removed) continue;
        const struct version *version = target ? revision_find(state, target, s->name).version : NULL;
        rollback_trash_add(state, version ? version : state_version(state, s->version), s->count, job->force, ret);
    }
}

bool data_plan_covers(const struct state *state, const struct data_plan *plan, const char *role, const char *name) {
    for (uint32_t i = 0; i < plan->count; i++)
        if (!strcmp(plan->items[i].name, name)) return true;
    for (const struct volume *v = NULL; plan->waits && (v = family_after(state_family(state, role, name), v));)
        if (is_going_to_trash(state, v)) return true;
    return false;
}
