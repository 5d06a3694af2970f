/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/removal/survey.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "scheduler/agents/images.h"
#include "scheduler/backups/recovery_work.h"
#include "scheduler/operations/removal/membership.h"
#include "scheduler/planner/placement.h"
#include "scheduler/state/backups/backup_lineage.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/points/mirrors.h"
#include "scheduler/state/volumes/replicas.h"
#include "services/spec/spec_paths.h"

#define KEY_OF_LIVE_HOST (UINT64_C(1) << 55) /* the kind is above this bit, and an ID below it */

struct surveyor {
    const struct master_parts *parts;
    const struct state *state;
    const struct agent *agent;
    const RemovalPlan *plan;
    const RemovalProgress *progress;
    struct arena *arena;
    struct host_survey found;
};

/* ---- results ---- */

/* Also orders losses, whose first member is their key. */
static int key_order(const void *a, const void *b) {
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static bool keys_have(const uint64_t *keys, size_t count, uint64_t key) {
    return count && bsearch(&key, keys, count, sizeof key, key_order);
}

static struct loss loss_of(enum loss_kind kind, uint64_t id, const char *name, uint64_t value) {
    return (struct loss){(uint64_t)kind << 56 | id % KEY_OF_LIVE_HOST, kind, name, value};
}

/* Returns false if the loss is confirmed. */
static bool loss_add(struct surveyor *s, struct losses *list, struct loss loss) {
    if (keys_have(s->plan->losses, s->plan->n_losses, loss.key)) return false;
    if (s->progress && keys_have(s->progress->losses, s->progress->n_losses, loss.key)) return false;
    if (list->count == list->capacity) {
        list->capacity = 2 * list->capacity + 16;
        struct loss *grown = builder_alloc(s->arena, list->capacity * sizeof *grown);
        list->items = list->count ? memcpy(grown, list->items, list->count * sizeof *grown) : grown;
    }
    list->items[list->count++] = loss;
    return true;
}

static void lose(struct surveyor *s, struct loss loss) {
    (void)loss_add(s, &s->found.losses, loss);
}

static void losses_sort(struct losses *list) {
    size_t unique = 0;
    if (list->count) qsort(list->items, list->count, sizeof *list->items, key_order);
    for (size_t i = 0; i < list->count; i++)
        if (!unique || list->items[i].key != list->items[unique - 1].key) list->items[unique++] = list->items[i];
    list->count = unique;
}

/* Returns whether this is the first pending item, which the caller then describes. */
static bool pending_add(struct surveyor *s) {
    return s->found.pending++ == 0;
}

/* The data is moved from a live host, and lost with a dead one. The two keys differ, so that the data still moves if a
 * host returns after its loss was confirmed. */
static void move_or_lose(struct surveyor *s, struct loss loss, const char *what) {
    if (!s->found.is_live) {
        lose(s, loss);
        return;
    }
    loss.key |= KEY_OF_LIVE_HOST;
    if (!loss_add(s, &s->found.movable, loss)) return;
    s->found.movable_pending++;
    if (pending_add(s))
        s->found.waiting_for = builder_text(s->arena, "%s %.100s to reach another machine", what, loss.name);
}

static bool is_other_live_agent(const struct surveyor *s, const struct agent *agent) {
    return agent && agent != s->agent && agent->status == AGENT_ACTIVE && agents_here(s->parts->agents, agent->number);
}

/* ---- volumes ---- */

bool volume_stays(const struct volume *v) {
    return volume_is_path(v) || volume_persistent(v) || volume_broken(v);
}

static void volume_lose(struct surveyor *s, const struct volume *v) {
    const struct point *backup = volume_backup(s->state, v);
    if (volume_is_path(v))
        lose(s, loss_of(LOSS_HOST_PATH, v->number, v->name, 0));
    else if (backup && s->plan->restore)
        lose(s, loss_of(LOSS_WRITES_SINCE_BACKUP, v->number, v->name, backup->wall_ms));
    else
        lose(s, loss_of(LOSS_VOLUME, v->number, v->name, backup != NULL));
}

static void volume_await(struct surveyor *s, const struct volume *v) {
    s->found.activity += v->phase + v->copied + v->synced_percent + v->epoch;
    if (*v->failure && !s->found.failure)
        s->found.failure = builder_text(s->arena, "the move of volume %.64s has failed (%.300s)", v->name, v->failure);
    if (pending_add(s))
        s->found.waiting_for =
            builder_text(s->arena, "volume %.64s to move; see conclave volume show %.64s", v->name, v->name);
}

static bool has_machine_for_replica(const struct surveyor *s, const struct agent *remaining) {
    for (const struct agent *a = NULL; (a = state_agent_next(s->state, a ? a->number : 0));)
        if (a != remaining && is_other_live_agent(s, a) && agent_replicates(a) && !agent_drains(a)) return true;
    return false;
}

static void primary_survey(struct surveyor *s, const struct volume *v) {
    const struct agent *secondary = volume_secondary(s->state, v);
    const bool has_data = is_other_live_agent(s, secondary) && volume_on_device(v) && !v->initial_sync &&
                          !volume_side_is_unusable(v, CHOICE_SECONDARY);
    if (s->found.is_live)
        volume_await(s, v);
    else if (!has_data)
        volume_lose(s, v);
    else if (!volume_secondary_is_current(v) || v->unconfirmed)
        lose(s, loss_of(LOSS_UNREPLICATED_WRITES, v->number, v->name, 0));
    if (has_data && !has_machine_for_replica(s, secondary)) lose(s, loss_of(LOSS_REPLICA, v->number, v->name, 0));
}

/* The host has the secondary, or the previous one while its successor is still syncing. */
static void secondary_survey(struct surveyor *s, const struct volume *v) {
    const struct agent *primary = volume_agent(s->state, v);
    const struct loss replica = loss_of(LOSS_REPLICA, v->number, v->name, 0);
    const bool is_needed = !is_other_live_agent(s, primary) || volume_is_in_doubt(v);
    s->found.activity += v->synced_percent + v->epoch;
    if (is_needed && s->found.is_live)
        volume_await(s, v);
    else if (is_needed)
        lose(s, loss_of(LOSS_UNREPLICATED_WRITES, v->number, v->name, 0));
    else if (!has_machine_for_replica(s, primary))
        lose(s, replica);
    else if (s->found.is_live && v->syncing && !v->secondary_current)
        volume_await(s, v);
    else if (s->found.is_live)
        move_or_lose(s, replica, "the second replica of volume");
}

static void volume_survey(struct surveyor *s, const struct volume *v) {
    if (v->phase == VOLUME_MOVED) return;
    if (v->phase == VOLUME_REMOVING) {
        if (s->found.is_live) volume_await(s, v); /* It becomes a restore point, which then moves. */
    } else if (!volume_current(v)) {
        lose(s, loss_of(LOSS_SET_ASIDE, v->number, v->name, 0));
    } else if (volume_replicated(v)) {
        primary_survey(s, v);
    } else if (!s->found.is_live || volume_stays(v)) {
        volume_lose(s, v);
    } else {
        volume_await(s, v);
    }
}

static void volumes_survey(struct surveyor *s) {
    for (const struct volume *v = NULL; (v = neighbour_after(state_volumes_of(s->state, s->agent), v));)
        volume_survey(s, v);
    for (const struct volume *v = NULL; (v = state_replicated_after(s->state, v));) {
        const bool has_side = uuid_same(v->secondary, s->agent->uuid) || uuid_same(v->previous, s->agent->uuid);
        if (has_side && volume_current(v)) secondary_survey(s, v);
    }
}

/* ---- host paths without a record ---- */

/* Only the single copies and jobs of stacks have records of their host paths, which volume_survey covers. */
static bool path_has_record(const struct surveyor *s, const char *path) {
    for (const struct volume *v = NULL; (v = neighbour_after(state_volumes_of(s->state, s->agent), v));)
        if (volume_is_path(v) && host_path_within(path, v->name)) return true;
    return false;
}

static void version_paths_survey(struct surveyor *s, const struct version *version) {
    const Conclave__Services__Spec *spec = version ? version->parsed : NULL;
    char path[HOST_PATH_BYTES];
    for (size_t i = 0; spec && i < spec->n_volumes; i++) {
        if (!spec_host_path(spec, i, path) || !spec_mount_writes(spec, i) || host_path_is_system(path)) continue;
        if (spec_path_is_shared(spec, path) || host_paths_have(version->remote_paths, path)) continue;
        if (path_has_record(s, path)) continue;
        lose(s, loss_of(LOSS_HOST_PATH, hash64_of(path, strlen(path)), builder_text(s->arena, "%s", path), 0));
    }
}

static bool has_run_on_host(const struct surveyor *s, uint64_t number) {
    const struct task *task = state_task(s->state, number);
    return task && task->agent == s->agent->number && task->started_wall_ms;
}

/* Recent tasks count too, because a stopped service, a job, or a copy that has moved leaves its files behind. */
static void paths_survey(struct surveyor *s) {
    for (const struct service *service = NULL;
         (service = state_service_next(s->state, service ? service->number : 0));) {
        if (service->removed || !spec_has_host_paths(state_version(s->state, service->version)->parsed)) continue;
        for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
            if (has_run_on_host(s, slot->old_task)) version_paths_survey(s, state_version(s->state, slot->old_version));
            if (has_run_on_host(s, slot->task) || has_run_on_host(s, slot->end0) || has_run_on_host(s, slot->end1) ||
                has_run_on_host(s, slot->end2))
                version_paths_survey(s, state_version(s->state, slot->version));
        }
    }
}

/* ---- restore points and images ---- */

static bool point_is_elsewhere(const struct surveyor *s, const struct point *point) {
    if (is_other_live_agent(s, point_agent(s->state, point))) return true;
    for (const struct mirror *m = NULL; (m = point_mirror_after(s->state, point, m));)
        if (m->phase == MIRROR_STORED && is_other_live_agent(s, mirror_agent(s->state, m))) return true;
    return false;
}

static void point_survey(struct surveyor *s, const struct point *p) {
    if (!p || !point_is_usable(p) || p->cause == POINT_CAUSE(EXPORT) || point_is_spare(s->state, p)) return;
    if (point_is_elsewhere(s, p)) return;
    for (const struct mirror *m = NULL; (m = point_mirror_after(s->state, p, m));)
        if (mirror_is_pending(m) && !*m->error) s->found.is_copying = true;
    const uint64_t id = hash64_of(p->name, strlen(p->name)) + 3 * hash64_of(p->role, strlen(p->role));
    move_or_lose(s, loss_of(LOSS_POINTS, id, p->name, 0), "the restore points of volume");
}

static void points_survey(struct surveyor *s) {
    for (const struct point *p = NULL; (p = point_of_agent_after(s->state, s->agent, p));)
        point_survey(s, p);
    for (const struct mirror *m = NULL; (m = agent_mirror_after(s->state, s->agent, m));)
        if (m->phase == MIRROR_STORED) point_survey(s, state_point(s->state, m->point));
}

/* Agents report their images to each new leader, so a live host may have an image that nobody has reported yet. */
static void image_survey(struct surveyor *s, const struct image *image) {
    struct agents *agents = s->parts->agents;
    const struct image_copies copies = agents_image_copies(agents, image);
    bool is_on_host =
        !copies.count && (s->found.is_live ? !agents_image_is_lost(agents, image) : !image->unused_wall_ms);
    for (unsigned i = 0; i < copies.count; i++) {
        if (copies.agents[i] != s->agent && !copies.agents[i]->ephemeral) return;
        is_on_host |= copies.agents[i] == s->agent;
    }
    if (is_on_host && (s->found.is_live || !image_backup(s->state, image)))
        move_or_lose(s, loss_of(LOSS_IMAGE, image->number, image->name, 0), "image");
}

/* ---- tasks ---- */

static void copy_survey(struct surveyor *s, const struct task *task, const struct slot *slot) {
    const struct home home = placement_home(s->state, slot);
    if (home.agent == s->agent && home.volume && volume_stays(home.volume)) return;
    if (pending_add(s))
        s->found.waiting_for = builder_text(s->arena, "copy %.200s to move; see conclave why %s", task->id,
                                            state_service(s->state, slot->service)->name);
}

static void tasks_survey(struct surveyor *s) {
    const struct task *finishing = NULL;
    for (const struct task *t = agent_task_first(s->agent); t; t = agent_task_after(s->agent, t)) {
        if (task_state_terminal(t->latest_state)) continue;
        const struct slot *slot = t->in_slot ? state_slot_of_task(s->state, t->number) : NULL;
        const struct framework *framework = state_framework(s->state, t->framework);
        if (!t->in_slot && !(framework->of_batches && s->found.is_live)) {
            const char *name = *framework->name ? framework->name : framework->id;
            lose(s, loss_of(LOSS_TASKS, framework->number, framework->of_batches ? "batches" : name, 0));
        } else if (s->found.is_live && slot && !state_service(s->state, slot->service)->job) {
            copy_survey(s, t, slot);
        } else if (s->found.is_live) {
            finishing = t;
            s->found.finishing++;
        }
    }
    if (finishing && !s->found.pending)
        s->found.waiting_for =
            builder_text(s->arena, "task %.200s to finish; conclave agent drain %.64s --within 0 stops it now",
                         finishing->id, s->agent->hostname);
    s->found.pending += s->found.finishing;
}

static void agent_survey(struct surveyor *s) {
    struct agents *agents = s->parts->agents;
    s->found.is_live = s->agent->status == AGENT_ACTIVE && agents_here(agents, s->agent->number);
    s->found.is_undecided = recovery_agent_may_reconnect(agents, s->agent);
    volumes_survey(s);
    paths_survey(s);
    tasks_survey(s);
    points_survey(s);
    for (const struct image *image = NULL; (image = state_image_next(s->state, image ? image->number : 0));)
        image_survey(s, image);
}

struct host_survey removal_survey(const struct master_parts *parts, const RemovalPlan *plan,
                                  const RemovalProgress *progress, struct arena *arena) {
    const struct state *state = parts->lead->state;
    struct surveyor s = {parts, state, state_agent(state, plan->agent), plan, progress, arena, {0}};
    const struct departure d = departure_predict(parts->lead, plan->master);
    if (s.agent) agent_survey(&s);
    if (d.tolerance_after >= 0 && d.tolerance_after < d.tolerance_before)
        lose(&s, loss_of(LOSS_TOLERANCE, (uint64_t)d.tolerance_after, "", (uint64_t)d.tolerance_after));
    losses_sort(&s.found.losses);
    losses_sort(&s.found.movable);
    return s.found;
}
