/* SPDX-License-Identifier: Apache-2.0
 * Takes and releases the leases of repositories, and records the results (invariant one_backup_writer). */
#include <string.h>

#include "scheduler/apply/backups/apply_backup_holds.h"
#include "scheduler/apply/points/apply_points.h"
#include "scheduler/apply/volumes/apply_volumes.h"
#include "scheduler/state/backups/backup_change.h"
#include "scheduler/state/backups/backup_groups.h"
#include "scheduler/state/backups/backup_lineage.h"
#include "scheduler/state/backups/backup_status.h"
#include "scheduler/state/volumes/volume_change.h"

#define UPLOAD_VERIFY_INTERVAL_MS 3600000

typedef Conclave__Log__BackupBegin Begin;
typedef Conclave__Log__BackupEnd End;

/* ---- taking a lease ---- */

static bool may_upload(const struct state *state, const Begin *c, const struct agent *agent) {
    if (state_backup_target(state)->unclaimed || backup_limit_fault(state, c->role)) return false;
    if (c->work == BACKUP_WORK(UPLOAD_IMAGE)) {
        const struct image *image = state_image(state, c->subject);
        return image && !strcmp(image->role, c->role) && image_needs_backup(state, image);
    }
    const struct volume *volume = state_volume(state, c->subject);
    const struct point *point = volume ? volume_upload_point(state, volume) : NULL;
    return point && !strcmp(point->role, c->role) && point_agent(state, point) == agent;
}

static bool may_begin(const struct state *state, const Begin *c) {
    const struct backup_repository *r = state_backup_repository(state, c->role);
    const struct agent *agent = state_agent(state, c->agent);
    if (backups_suspension(state) || (r && r->lease)) return false;
    switch (c->work) {
    case BACKUP_WORK(UPLOAD_VOLUME):
    case BACKUP_WORK(UPLOAD_IMAGE):
        return agent && may_upload(state, c, agent);
    case BACKUP_WORK(MAINTAIN):
        if (backup_target_is_shared(state_backup_target(state), state->cluster_ms)) return false;
        return agent && r && *c->role && backups_are_reconciled(state) && !backups_are_in_use(state, c->role);
    case BACKUP_WORK(WRITE):
    case BACKUP_WORK(RETAIN):
        return !c->agent && !*c->role && c->run <= state_backup_target(state)->run;
    default:
        return false;
    }
}

enum outcome_code apply_backup_begin(struct apply *a, const Begin *c) {
    struct state *state = a->state;
    if (!c->lease || (c->run_error && strlen(c->run_error) > BACKUP_ERROR_MAX))
        return apply_refuse(a, "The backup lease is malformed");
    if (!may_begin(state, c)) return OUTCOME_NO_CHANGE;
    struct backup_repository *r = backup_repository_use(a, c->role);
    r->lease = c->lease;
    r->work = c->work;
    r->agent = c->agent;
    r->term = state->leader.term;
    r->revoked = false;
    r->subject = c->subject;
    r->point = 0;
    text_set(&r->slowness, "");
    r->run = state->backup_run_last;
    r->verifies = r->verified_run < state->backup_run_last || state->cluster_ms >= r->verify_ms;
    text_set(&r->machine, c->agent ? state_agent(state, c->agent)->hostname : "");
    text_set(&r->run_error, c->run_error ? c->run_error : "");
    if (c->work == BACKUP_WORK(UPLOAD_VOLUME)) {
        r->point = state_volume(state, c->subject)->upload_point;
        r->run = state_volume(state, c->subject)->upload_run;
    } else if (c->work == BACKUP_WORK(WRITE)) {
        backup_groups_settle(state);
        r->subject = state_backup_target(state)->uploads;
        r->run = c->run;
    } else if (c->work == BACKUP_WORK(RETAIN)) {
        backup_target_change(state)->reconciled = false;
    }
    return OUTCOME_OK;
}

/* ---- uploads ---- */

static const char *upload_fault(const struct state *state, const struct backup_repository *r, const End *c) {
    if (c->has_failure) return c->error;
    uint64_t id = c->snapshot ? backup_point_id(c->snapshot) : 0;
    if (!id || state_point(state, id) || c->bytes > POINT_BYTES_MAX)
        return "the agent reported an invalid result: check its log";
    return backup_limit_fault(state, r->role);
}

/* Returns the ordinal of the upload. */
static uint64_t upload_count(struct state *state, struct backup_repository *r, const End *c) {
    struct backup_target *target = backup_target_change(state);
    r->failures = 0;
    target->added_bytes += c->added_bytes;
    return ++target->uploads;
}

static struct point *volume_backup_record(struct apply *a, struct backup_repository *r, const struct point *source,
                                          const End *c) {
    struct point *point = volume_backup_add(a, r->role, c->snapshot);
    point->upload = upload_count(a->state, r, c);
    point->wall_ms = source->wall_ms;
    point->bytes = c->has_bytes ? c->bytes : source->bytes;
    point->has_origin = source->has_origin;
    point->revision = source->revision;
    point->replicated_bytes = source->replicated_bytes;
    memcpy(point->mark, source->mark, sizeof point->mark);
    text_set(&point->name, source->name);
    text_set(&point->machine, source->machine);
    text_set(&point->stack, source->stack);
    text_set(&point->writers, source->writers);
    point_join(a->state, point);
    return point;
}

static void volume_fail(struct state *state, const struct volume *found, uint64_t run, const char *error,
                        uint64_t delay_ms) {
    struct volume *volume = volume_change(state, found);
    text_set(&volume->backup_error, error);
    if (run > volume->failed_run) volume->failed_run = run;
    if (run == volume->upload_run) volume->backup_retry_ms = time_add(state->cluster_ms, delay_ms);
}

/* The machine's other uploads would fail in the same way, and each might first wait for a timeout. */
static void neighbours_fail(struct state *state, const struct volume *failed, uint64_t run, const End *c) {
    if (c->failure != BACKUP_WORK_FAILURE(UNREACHABLE) && c->failure != BACKUP_WORK_FAILURE(CREDENTIALS)) return;
    for (const struct volume *v = NULL; (v = neighbour_after(failed->neighbours, v));)
        if (v->upload_point && v->upload_run <= run && !strcmp(v->role, failed->role))
            volume_fail(state, v, v->upload_run, c->error, c->retry_ms);
}

static void volume_upload_end(struct apply *a, struct backup_repository *r, const End *c) {
    const struct volume *found = state_volume(a->state, r->subject);
    const struct point *source = state_point(a->state, r->point);
    const char *error = upload_fault(a->state, r, c);
    if (!found) return;
    volume_tell(a, found); /* Its agent may evict the snapshot again. */
    if (error) {
        r->failures++;
        volume_fail(a->state, found, r->run, error, c->retry_ms);
        if (c->has_failure) neighbours_fail(a->state, found, r->run, c);
        return;
    }
    if (!source || !point_is_usable(source)) return; /* files may have been deleted while restic read them */
    const bool is_first = !volume_backup(a->state, found);
    const struct point *previous = volume_previous_backup(a->state, found);
    struct point *backup = volume_backup_record(a, r, source, c);
    if (a->state->config.level >= BACKUP_LINEAGE_LEVEL) point_change(a->state, source)->volume_backup = backup->id;
    shrunk_backup_hold(a->state, found, previous, backup);
    struct volume *volume = volume_change(a->state, found);
    volume->backup_job = source->job;
    backup->staged = !is_first && backup_group_missing(a->state, volume);
    volume->staged_backup = backup->staged ? backup->id : 0;
    backup_group_settle(a->state, volume);
    volume->backup_run = r->run;
    text_set(&volume->backup_error, "");
    if (volume->upload_point == source->id) volume->upload_point = 0;
}

/* The next snapshot is uploaded as usual. */
enum outcome_code apply_backup_cancel(struct apply *a, const Conclave__Log__BackupCancel *c) {
    const struct volume *found = state_volume(a->state, c->volume);
    if (!found) return OUTCOME_NOT_FOUND;
    const struct backup_repository *r = state_backup_repository(a->state, found->role);
    const bool is_running = volume_is_uploading(a->state, found);
    if (!is_running && !(found->upload_point && volume_is_backed_up(a->state, found))) return OUTCOME_NO_CHANGE;
    if (is_running) backup_repository_change(a->state, r)->revoked = true;
    volume_fail(a->state, found, found->upload_run, "a user has canceled the upload", 0);
    volume_change(a->state, found)->upload_point = 0;
    volume_tell(a, found);
    return OUTCOME_OK;
}

enum outcome_code apply_backup_slow(struct apply *a, const Conclave__Log__BackupSlow *c) {
    const struct backup_repository *r = state_backup_repository(a->state, c->role);
    if (!*c->reason || strlen(c->reason) > BACKUP_ERROR_MAX) return apply_refuse(a, "The reason is malformed");
    if (!r || !c->lease || r->lease != c->lease || *r->slowness) return OUTCOME_NO_CHANGE;
    text_set(&backup_repository_change(a->state, r)->slowness, c->reason);
    return OUTCOME_OK;
}

static void image_upload_end(struct apply *a, struct backup_repository *r, const End *c) {
    const char *error = upload_fault(a->state, r, c);
    if (!state_image(a->state, r->subject)) return;
    struct image *image = tally_touch(a->state, RECORD_IMAGE, r->subject);
    if (!error && image_backup_find(a->state, image->role, image->digest, c->snapshot))
        error = "the agent reported an earlier upload: check its log";
    text_set(&image->backup_error, error ? error : "");
    if (error) {
        r->failures++;
        image->failed_run = r->run;
        image->backup_retry_ms = time_add(a->state->cluster_ms, c->retry_ms);
        return;
    }
    struct image_backup *backup = image_backup_add(a, image->role, image->digest, c->snapshot);
    backup->bytes = image->bytes;
    backup->upload = upload_count(a->state, r, c);
}

/* ---- the cluster repository ---- */

static void cluster_backups_add(struct state *state, const End *c) {
    while (slab_count(&state->cluster_backups) + c->n_backups > CLUSTER_BACKUPS_MAX)
        record_drop(state, RECORD_CLUSTER_BACKUP, cluster_backup_after(state, NULL)->number);
    for (size_t i = c->n_backups; i-- > 0;) {
        struct cluster_backup *backup = record_put(state, RECORD_CLUSTER_BACKUP, ++state->cluster_backup_last);
        text_set(&backup->snapshot, c->backups[i]->snapshot);
        backup->incarnation = c->backups[i]->incarnation;
        backup->index = c->backups[i]->index;
        backup->wall_ms = c->backups[i]->wall_ms;
        backup->volumes = c->backups[i]->volumes;
        backup->images = c->backups[i]->images;
        backup->bytes = c->backups[i]->bytes;
    }
}

static void run_finish(struct backup_target *target, uint64_t run, const char *snapshot, const char *error) {
    if (run <= target->finished_run) return;
    target->finished_run = run;
    text_set(&target->run_snapshot, snapshot);
    text_set(&target->run_error, error);
}

static void write_end(struct apply *a, struct backup_repository *r, const End *c) {
    struct backup_target *target = backup_target_change(a->state);
    if (c->has_failure) {
        /* Uploads wait for the first manifest of an incarnation, so no run can succeed without it. */
        run_finish(target, target->unclaimed ? target->run : r->run, "", c->error);
        r->failures++;
        r->retry_ms = time_add(a->state->cluster_ms, c->retry_ms);
        text_set(&r->error, c->error);
        return;
    }
    r->failures = 0;
    r->retry_ms = 0;
    r->maintenance_retry_ms = 0;
    text_set(&r->error, "");
    target->published = r->subject;
    target->written_wall_ms = a->wall_ms;
    if (target->unclaimed) target->shared_until_ms = time_add(a->state->cluster_ms, BACKUP_TAKEOVER_MS);
    target->unclaimed = false;
    target->reconciled = false;
    cluster_backups_add(a->state, c);
    run_finish(target, r->run, c->backups[0]->snapshot, r->run_error);
}

/* ---- maintenance ---- */

static bool is_absent(const End *c, const char *snapshot) {
    for (size_t i = 0; i < c->n_absent; i++)
        if (!strcmp(c->absent[i], snapshot)) return true;
    return false;
}

/* Masters that were rolled back list backups that have since been pruned. An absence therefore proves a loss only in a
 * reconciled state. Otherwise maintenance, which follows a reconciliation, becomes due and decides. */
static void absent_mark(struct apply *a, struct backup_repository *r, const End *c) {
    struct state *state = a->state;
    const bool is_loss = r->work == BACKUP_WORK(MAINTAIN) || backups_are_reconciled(state);
    const uint64_t published = state_backup_target(state)->published;
    const char *role = r->role;
    if (c->n_absent && !is_loss) r->maintained_wall_ms = 0;
    for (size_t i = 0; is_loss && i < c->n_absent; i++) {
        const struct point *p = state_point(state, backup_point_id(c->absent[i]));
        if (!p || p->damaged || strcmp(p->snapshot, c->absent[i]) != 0 || strcmp(p->role, role) != 0) continue;
        point_change(state, p)->damaged = true;
        spares_withdraw(a, p);
        if (p->upload <= published && !p->staged) backup_damage_note(state, role);
    }
    for (const struct image_backup *b = NULL; c->n_absent && (b = state_image_backup_next(state, b ? b->number : 0));) {
        if (b->damaged || strcmp(b->role, role) != 0 || !is_absent(c, b->snapshot)) continue;
        struct image_backup *absent = tally_touch(state, RECORD_IMAGE_BACKUP, b->number);
        absent->damaged = true;
        if (is_loss && b->upload <= published) backup_damage_note(state, role);
    }
}

/* Records what an agent has found out about the stored data. After a loss, the next upload looks for more. */
static void findings_record(struct apply *a, struct backup_repository *r, const End *c) {
    struct state *state = a->state;
    const bool is_upload = r->work != BACKUP_WORK(MAINTAIN);
    if (is_upload && r->verifies && !c->has_failure) {
        if (r->run > r->verified_run) r->verified_run = r->run;
        r->verify_ms = time_add(state->cluster_ms, UPLOAD_VERIFY_INTERVAL_MS);
    }
    absent_mark(a, r, c);
    if (c->repaired) r->intact_upload = state_backup_target(state)->uploads + 1;
    if (c->repaired || (c->has_failure && c->failure == BACKUP_WORK_FAILURE(DAMAGED)))
        backup_damage_note(state, r->role);
}

static void maintenance_end(struct apply *a, struct backup_repository *r, const End *c) {
    r->maintained_run = r->run;
    r->maintenance_failures = c->has_failure ? r->maintenance_failures + 1 : 0;
    r->maintenance_retry_ms = time_add(a->state->cluster_ms, c->has_failure ? c->retry_ms : 0);
    text_set(&r->maintenance_error, c->has_failure ? c->error : "");
    if (c->has_failure) return;
    r->has_garbage = false;
    if (r->work == BACKUP_WORK(MAINTAIN) || c->checked) {
        r->maintained_wall_ms = a->wall_ms;
        r->checks++;
    }
    if (r->work != BACKUP_WORK(RETAIN)) return;
    /* A RETAIN that adopts pins deletes no manifest, so another one must follow before any prune. */
    struct backup_target *target = backup_target_change(a->state);
    target->reconciled = !target->adopts_pins;
    target->adopts_pins = false;
    cluster_backups_clear(a->state);
    cluster_backups_add(a->state, c);
}

/* ---- releasing a lease ---- */

static bool end_is_valid(const struct backup_repository *r, const End *c) {
    if (c->error && (!c->has_failure || !*c->error || strlen(c->error) > BACKUP_ERROR_MAX)) return false;
    if (c->n_backups > CLUSTER_BACKUPS_MAX || c->n_absent > COMMAND_POINTS_MAX) return false;
    for (size_t i = 0; i < c->n_backups; i++)
        if (!backup_point_id(c->backups[i]->snapshot)) return false;
    return c->has_failure || r->work != BACKUP_WORK(WRITE) || c->n_backups == 1;
}

static void restores_wake(struct apply *a, const char *role) {
    for (const struct volume_job *job = NULL; (job = active_volume_job_after(a->state, job));)
        if (!strcmp(job->role, role) && volume_job_reads_backups(a->state, job)) volume_job_tell(a, job);
}

enum outcome_code apply_backup_end(struct apply *a, const End *c) {
    const struct backup_repository *found = state_backup_repository(a->state, c->role);
    if (!found || !c->lease || found->lease != c->lease) return OUTCOME_NO_CHANGE;
    if (!end_is_valid(found, c)) return apply_refuse(a, "The backup result is malformed");
    struct backup_repository *r = backup_repository_change(a->state, found);
    r->lease = 0;
    /* A RETAIN that only reads does not remove the locks of earlier writers. */
    if (c->has_failure || r->work != BACKUP_WORK(RETAIN)) r->unlock = c->has_failure;
    if (r->work == BACKUP_WORK(MAINTAIN)) restores_wake(a, r->role);
    if (r->revoked || (c->has_failure && !c->error)) return OUTCOME_OK;

    if (r->agent) findings_record(a, r, c);
    if (r->work == BACKUP_WORK(UPLOAD_VOLUME))
        volume_upload_end(a, r, c);
    else if (r->work == BACKUP_WORK(UPLOAD_IMAGE))
        image_upload_end(a, r, c);
    else if (r->work == BACKUP_WORK(WRITE))
        write_end(a, r, c);
    else
        maintenance_end(a, r, c);
    if (!r->agent && c->has_failure && c->failure == BACKUP_WORK_FAILURE(SUPERSEDED)) {
        struct backup_target *target = backup_target_change(a->state);
        target->superseded = true;
        run_finish(target, target->run, "", c->error);
    }
    return OUTCOME_OK;
}
