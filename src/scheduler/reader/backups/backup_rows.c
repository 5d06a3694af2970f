/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/backups/backup_rows.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "scheduler/reader/backups/backup_alarms.h"
#include "scheduler/reader/backups/backup_dependencies.h"
#include "scheduler/reader/volumes/point_rows.h"
#include "scheduler/reader/volumes/volume_reasons.h"
#include "scheduler/state/backups/backup_holds.h"
#include "scheduler/state/backups/backup_status.h"
#include "scheduler/state/backups/earlier_backups.h"
#include "scheduler/state/backups/restore_tests.h"
#include "scheduler/state/points/data_plan.h"
#include "scheduler/state/points/point_origin.h"
#include "scheduler/state/points/protections.h"
#include "services/spec/spec_storage.h"

#define CONTENTS_ARENA_BYTES (16u << 20)

static void backup_write(struct json_writer *w, const struct cluster_backup *backup) {
    json_begin_object(w);
    member_string(w, "id", backup->snapshot);
    member_u64(w, "created_wall_ms", backup->wall_ms);
    member_u64(w, "volumes", backup->volumes);
    member_u64(w, "images", backup->images);
    member_u64(w, "bytes", backup->bytes);
    member_u64(w, "incarnation", backup->incarnation);
    member_u64(w, "index", backup->index);
    json_end_object(w);
}

/* `room` counts down the backups that may still be listed. */
static void earlier_write(struct json_writer *w, const struct view *view, const struct earlier_backups *earlier,
                          size_t *room) {
    const struct backup_target *target = state_backup_target(view->state);
    const char *obstacle = earlier_backups_obstacle(view->state, earlier, state_cluster_ms(view->state));
    struct arena arena;
    arena_init(&arena, CONTENTS_ARENA_BYTES);
    const Conclave__Log__EarlierContents *contents = *room ? earlier_backups_contents(earlier, &arena) : NULL;
    json_begin_object(w);
    member_string(w, "generation", earlier->generation);
    member_string(w, "url", target ? target->url : "");
    member_u64(w, "replaced_wall_ms", earlier->replaced_wall_ms);
    if (!earlier_backups_are_kept(view->state, earlier))
        member_u64(w, "expires_wall_ms", clock_wall_ms() + view_ms_until(view, earlier->expires_ms));
    if (obstacle || *earlier->error) member_string(w, "note", obstacle ? obstacle : earlier->error);
    member_array(w, "backups");
    for (size_t i = contents ? contents->n_backups : 0; i-- > 0 && *room; --*room) {
        const Conclave__Log__ClusterBackup *b = contents->backups[i];
        backup_write(w, &(struct cluster_backup){.snapshot = b->snapshot,
                                                 .incarnation = b->incarnation,
                                                 .index = b->index,
                                                 .wall_ms = b->wall_ms,
                                                 .volumes = b->volumes,
                                                 .images = b->images,
                                                 .bytes = b->bytes});
    }
    json_end_array(w);
    json_end_object(w);
    arena_done(&arena);
}

static void earlier_list_write(struct json_writer *w, const struct view *view) {
    const struct earlier_backups *all[EARLIER_BACKUPS_MAX], *earlier = NULL;
    size_t count = 0, room = CLUSTER_BACKUPS_MAX;
    while (count < EARLIER_BACKUPS_MAX && (earlier = earlier_backups_after(view->state, earlier)))
        all[count++] = earlier;
    if (count == 0) return;
    member_array(w, "earlier");
    while (count > 0)
        earlier_write(w, view, all[--count], &room);
    json_end_array(w);
}

void backups_write(struct json_writer *w, const struct question *q, const struct view *view) {
    const struct cluster_backup *all[CLUSTER_BACKUPS_MAX], *backup = NULL;
    size_t count = 0;
    (void)q;
    while (count < CLUSTER_BACKUPS_MAX && (backup = cluster_backup_after(view->state, backup)))
        all[count++] = backup;
    member_array(w, "backups");
    while (count > 0)
        backup_write(w, all[--count]);
    json_end_array(w);
    earlier_list_write(w, view);
}

/* ---- volumes ---- */

struct listing {
    struct json_writer *w;
    const struct question *q;
    const struct view *view;
    struct page page;
    uint64_t wall_ms;
    uint64_t protected_count, backed_up_count, unprotected_count, remaining_count, oldest_wall_ms;
};

static bool is_selected(const struct listing *l, const char *role, const char *name) {
    if (*l->q->role && strcmp(l->q->role, role) != 0) return false;
    return caller_sees_role(l->view->caller, role) && question_finds(l->q, name);
}

static const char *state_word(const struct volume_backup_status *status) {
    if (!status->is_protected) return "unprotected";
    if (status->is_late) return "late";
    if (*status->error) return "failed";
    if (status->is_uploading) return "uploading";
    return status->backup ? "ok" : "pending";
}

static const char *unprotected_reason(const struct state *state, const struct volume *v) {
    if (!state_backup_target(state)) return "backups are not set up";
    const struct protection *setting = state_protection(state, v->role, v->name);
    if (!setting) setting = stack_protection(state, v->role, volume_stack_name(v));
    if (setting && !setting->enabled) return "x-backup is false";
    if (!volume_has_data(v)) return "it has no usable data; see conclave volume ls";
    return v->cache ? "it is a cache" : "no service writes to it, and its machine is ephemeral or forgotten";
}

static void volume_count(struct listing *l, const struct volume_backup_status *status) {
    if (!status->is_protected) {
        l->unprotected_count++;
        return;
    }
    l->protected_count++;
    l->remaining_count += status->progress == BACKUP_RUN_PENDING;
    if (!status->backup) return;
    if (l->backed_up_count++ == 0 || status->backup->wall_ms < l->oldest_wall_ms)
        l->oldest_wall_ms = status->backup->wall_ms;
}

static void volume_add(struct listing *l, const struct volume *v) {
    const struct state *state = l->view->state;
    struct json_writer *w = l->w;
    struct volume_backup_status status;
    char id[POINT_ID_TEXT];
    volume_backup_status(state, v, l->wall_ms, &status);
    volume_count(l, &status);
    if (!page_takes(&l->page)) return;
    const char *reason = status.is_protected ? status.error : unprotected_reason(state, v);
    json_begin_object(w);
    member_string(w, "name", v->name);
    member_string(w, "role", v->role);
    member_string(w, "state", state_word(&status));
    member_string(w, "machine", volume_machine(state, v));
    if (status.backup) {
        member_string(w, "point", point_id_text(status.backup->id, id));
        member_u64(w, "backup_wall_ms", status.backup->wall_ms);
        member_u64(w, "bytes", status.backup->bytes);
    }
    if (*reason) member_string(w, "reason", reason);
    json_end_object(w);
}

/* Shared storage and most host paths have no volume record, so they are found in the services that write to them. */
static void external_mounts_add(struct listing *l, const struct service *service) {
    const Conclave__Services__Spec *spec = state_version(l->view->state, service->version)->parsed;
    const char *role = service_role(l->view->state, service);
    char path[HOST_PATH_BYTES], reason[SERVICE_NAME_MAX + 64];
    for (size_t i = 0; i < spec->n_volumes; i++) {
        const Conclave__Services__Storage *storage = spec_storage(spec, spec->volumes[i]);
        if (!storage && (!spec_host_path(spec, i, path) || host_path_is_system(path))) continue;
        const char *name = storage ? storage->name : path;
        if (!spec_mount_writes(spec, i) || !is_selected(l, role, name)) continue;
        l->unprotected_count++;
        if (!page_takes(&l->page)) continue;
        (void)snprintf(reason, sizeof reason, "%s of %s", storage ? "shared storage" : "host path", service->name);
        json_begin_object(l->w);
        member_string(l->w, "name", name);
        member_string(l->w, "role", role);
        member_string(l->w, "state", "unprotected");
        member_string(l->w, "reason", reason);
        json_end_object(l->w);
    }
}

static void volumes_list(struct json_writer *w, const struct question *q, const struct view *view) {
    const struct state *state = view->state;
    struct listing l = {w, q, view, question_page(q), .wall_ms = clock_wall_ms()};
    member_array(w, "volumes");
    for (const struct volume *v = NULL; view_goes_on(view, w) && (v = state_volume_next(state, v ? v->number : 0));)
        if (volume_current(v) && !volume_is_path(v) && is_selected(&l, v->role, v->name)) volume_add(&l, v);
    for (const struct service *s = NULL; view_goes_on(view, w) && (s = state_service_next(state, s ? s->number : 0));)
        external_mounts_add(&l, s);
    json_end_array(w);
    member_u64(w, "left_out", l.page.left_out);
    member_u64(w, "protected_volumes", l.protected_count);
    member_u64(w, "backed_up_volumes", l.backed_up_count);
    member_u64(w, "unprotected_volumes", l.unprotected_count);
    member_u64(w, "remaining_volumes", l.remaining_count);
    if (l.backed_up_count) member_u64(w, "oldest_wall_ms", l.oldest_wall_ms);
}

/* ---- the whole cluster ---- */

Conclave__Backup__Retention backup_target_retention(const struct backup_target *target) {
    Conclave__Backup__Retention retention = CONCLAVE__BACKUP__RETENTION__INIT;
    retention.has_last = retention.has_daily = retention.has_weekly = retention.has_monthly = true;
    retention.last = target->keep_last;
    retention.daily = target->keep_daily;
    retention.weekly = target->keep_weekly;
    retention.monthly = target->keep_monthly;
    return retention;
}

static void image_counts_write(struct json_writer *w, const struct state *state) {
    uint64_t backed_up = 0, pending = 0;
    for (const struct image *image = NULL; (image = state_image_next(state, image ? image->number : 0));) {
        backed_up += image_backup(state, image) != NULL;
        pending += image_needs_backup(state, image);
    }
    member_u64(w, "images_backed_up", backed_up);
    member_u64(w, "images_pending", pending);
}

static void alarms_write(struct json_writer *w, const char *key, const struct alarms *alarms) {
    member_array(w, key);
    for (unsigned i = 0; i < alarms->n; i++) {
        json_begin_object(w);
        member_string(w, "code", alarms->items[i].code);
        member_string(w, "text", alarms->items[i].text);
        member_string(w, "next", alarms->items[i].next);
        json_end_object(w);
    }
    json_end_array(w);
}

static void problems_write(struct json_writer *w, const struct state *state) {
    struct alarms alarms = {0};
    backup_alarms(state, clock_wall_ms(), &alarms);
    alarms_write(w, "problems", &alarms);
}

static bool role_is_listed(const void *listing, const char *role) {
    const struct listing *l = listing;
    return (!*l->q->role || !strcmp(l->q->role, role)) && caller_sees_role(l->view->caller, role);
}

static void warnings_write(struct json_writer *w, const struct question *q, const struct view *view) {
    struct alarms alarms = {0};
    backup_warnings(view->state, role_is_listed, &(struct listing){.q = q, .view = view}, &alarms);
    if (alarms.n) alarms_write(w, "warnings", &alarms);
}

static void target_write(struct json_writer *w, const struct state *state, const struct backup_target *target) {
    const Conclave__Backup__Retention retention = backup_target_retention(target);
    member_object(w, "target");
    member_string(w, "url", target->url);
    if (*target->schedule) member_string(w, "schedule", target->schedule);
    member_message(w, "retention", &retention.base);
    member_bool(w, "append_only", target->append_only);
    if (target->written_wall_ms) member_u64(w, "backup_wall_ms", target->written_wall_ms);
    image_counts_write(w, state);
    member_u64(w, "run", target->run);
    member_u64(w, "finished_run", target->finished_run);
    if (*target->run_error) member_string(w, "run_error", target->run_error);
    if (*target->run_snapshot) member_string(w, "run_backup", target->run_snapshot);
    if (backup_pins_are_pending(target)) member_bool(w, "pins_pending", true);
    problems_write(w, state);
    json_end_object(w);
}

static void test_write(struct json_writer *w, const struct view *view) {
    struct restore_test test;
    if (!restore_test_summary(view->state, view->caller, &test)) return;
    member_object(w, "last_test");
    member_u64(w, "wall_ms", test.wall_ms);
    member_string(w, "role", test.role);
    member_string(w, "stack", test.stack);
    member_u64(w, "duration_ms", test.duration_ms);
    if (*test.error) member_string(w, "error", test.error);
    json_end_object(w);
}

void backup_status_write(struct json_writer *w, const struct question *q, const struct view *view) {
    const struct backup_target *target = state_backup_target(view->state);
    member_bool(w, "enabled", target != NULL);
    if (target) {
        const char *suspension = backups_suspension(view->state);
        if (suspension) member_string(w, "suspended", suspension);
        if (caller_may(view->caller, RIGHT_VIEW)) target_write(w, view->state, target); /* It names any role's work. */
        test_write(w, view);
    }
    volumes_list(w, q, view);
    warnings_write(w, q, view);
    if (target) backup_dependencies_write(w, q, view);
    if (target && target->pulled_images) member_bool(w, "pulled_images", true);
}
