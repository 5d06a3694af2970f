/* SPDX-License-Identifier: Apache-2.0
 * The invariants of restore points, judged by the agents' disks:
 *
 *   restores_are_whole       No task starts on half-restored data. A restore that succeeds has installed all of its
 *                            points, and one that fails before its point of no return has installed none.
 *   data_is_recoverable      An agent deletes data only after a purge, when the trash has expired, or if it is an
 *                            automatic snapshot with newer ones.
 *   rollbacks_restore_data   The release that a rollback undoes never starts on the restored data, no migration runs,
 *                            and every copy gets its own data back (undo_owner.c). */
#include <string.h>

#include "backups/offsite.h"
#include "base/check.h"
#include "undo.h"

#define CLOCK_RATE_MAX 3 /* a master's clock may be this much too fast */

bool content_includes(const struct undo *undo, uint32_t content, uint32_t earlier) {
    while (content > earlier)
        content = undo->parents[content];
    return content == earlier;
}

/* ---- on the hosts ---- */

void undo_tenant_write(struct undo *undo, const struct tenant *t) {
    for (enum name name = 0; name < NAME_COUNT; name++) {
        struct directory *d = &t->shelf->directories[name];
        if ((t->writes >> name & 1) == 0) continue;
        CHECK(++undo->content_last < CONTENTS_MAX);
        undo->parents[undo->content_last] = d->content;
        d->content = undo->content_last;
        d->state.entry = ENTRY_FILLED;
    }
}

uint64_t undo_tenant_start(struct cluster *c, struct tenant *t) {
    struct undo *undo = c->world->kept->undo;
    for (enum name name = 0; name < NAME_COUNT; name++) {
        const struct directory *d = &t->shelf->directories[name];
        if ((t->mounts >> name & 1) == 0) continue;
        if (d->torn) cluster_red(c, "restores_are_whole", "%s starts on half-restored %s", t->id, kept_names[name]);
        if (t->release == undo->undone_release && d->installed_by == undo->undoing_job)
            cluster_red(c, "rollbacks_restore_data", "%s of the undone release starts on the restored data", t->id);
    }
    if (undo->offsite != NULL) offsite_judge_start(c, t);
    t->runs = true;
    undo_tenant_write(undo, t);
    undo->migrations += t->app == APP_JOB;
    return t->app == APP_JOB || t->exits ? rng_between(&c->rng, 1, 300) : 0;
}

static bool was_purged(const struct undo *undo, const uint8_t mark[16]) {
    for (unsigned i = 0; i < undo->purged_count; i++)
        if (memcmp(undo->purged_marks[i], mark, 16) == 0) return true;
    return false;
}

/* The target of a cancelled move was never used, and its source still has the data. */
void undo_judge_directory_deletion(struct cluster *c, const struct directory *d) {
    if (d->content == 0 || d->state.mark.phase == MARK_ARRIVED || was_purged(c->world->kept->undo, d->state.mark.id))
        return;
    cluster_red(c, "data_is_recoverable", "a volume is deleted without a purge");
}

void undo_judge_point_deletion(struct cluster *c, const struct stored_point *point) {
    const struct undo *undo = c->world->kept->undo;
    const Conclave__Points__Point *m = point->message;
    unsigned newer = 0;
    if (point->purged || was_purged(undo, m->mark.data)) return;
    for (const struct stored_point *p = point + 1; p < undo->points + undo->point_count; p++)
        newer += p->message->cause == m->cause && strcmp(p->message->volume, m->volume) == 0;
    bool is_old = undo->short_trash && c->now_us - point->created_us >= (uint64_t)SHORT_TRASH_MS * MS / CLOCK_RATE_MAX;
    c->struck[STRIKE_POINT_EXPIRED] = true;
    if (m->cause == POINT_CAUSE(MANUAL) || !(is_old || (m->kind == POINT_KIND(SNAPSHOT) && newer >= SNAPSHOTS_KEPT)))
        cluster_red(c, "data_is_recoverable", "point " POINT_ID_FORMAT " of %s is deleted too early", m->id, m->volume);
}

/* ---- in the log ---- */

static void restore_judge(struct cluster *c, const struct state *state, const struct volume_job *job) {
    const struct keeping *kept = c->world->kept;
    for (uint32_t i = 0; i < job->item_count; i++) {
        const struct volume_job_item *item = volume_job_item(state, job, i);
        const struct shelf *shelf = kept->shelves;
        while (memcmp(work_uuid(shelf->work), item->home, 16) != 0)
            shelf = shelf->next;
        const struct directory *d = &shelf->directories[kept_name(item->name)];
        if (job->phase == VOLUME_JOB_FAILED && !job->committed && !job->stale && d->installed_by == job->id)
            cluster_red(c, "restores_are_whole", "a failed restore has changed %s", item->name);
        if (job->phase != VOLUME_JOB_DONE) continue;
        if (d->torn || d->content != stored_point_find(kept->undo, item->point)->content)
            cluster_red(c, "restores_are_whole", "a restore has succeeded, but %s has other data", item->name);
        const struct stored_point *previous = stored_point_find(kept->undo, volume_job_point_id(job, i, item->home));
        if (previous != NULL && (previous->deleted || item->replaced != previous->message->id))
            cluster_red(c, "data_is_recoverable", "the restore of %s does not name the previous data", item->name);
    }
    if (job->phase == VOLUME_JOB_FAILED) c->struck[STRIKE_RESTORE_FAILED] = true;
    if (job->stale) c->struck[STRIKE_JOB_ABANDONED] = true;
}

static void job_follow(struct cluster *c, const struct state *state, const struct volume_job *job) {
    if (job->phase == job->phase_before) return;
    cluster_say(c, NULL, "job %" PRIu64 " (cause %u, to %" PRIu64 ") is %s %s", job->id, job->cause, job->to,
                volume_job_phase_name(job), job->detail);
    if (volume_job_restores(job)) restore_judge(c, state, job);
    if (!volume_job_is_active(job) || job->cause == POINT_CAUSE(SCHEDULE)) return;
    const struct volume_job_item *item = volume_job_item(state, job, (uint32_t)rng_below(&c->rng, job->item_count + 1));
    undo_ambush(c, item == NULL ? NULL : state_volume(state, item->volume),
                STRIKE_AT_CAPTURING + job->phase - VOLUME_JOB_CAPTURING);
}

static void purge_note(struct undo *undo, const struct volume *v) {
    CHECK(undo->purged_count < KEPT_RECORDS);
    if (!was_purged(undo, v->mark)) memcpy(undo->purged_marks[undo->purged_count++], v->mark, 16);
    for (struct stored_point *p = undo->points; p < undo->points + undo->point_count; p++)
        p->purged |= strcmp(p->message->volume, v->name) == 0 && memcmp(work_uuid(p->shelf->work), v->home, 16) == 0;
}

void undo_judge(struct host *h, const Conclave__Log__Command *m) {
    struct undo *undo = h->c->world->kept->undo;
    bool purges = (m->volume_remove != NULL && m->volume_remove->purge) ||
                  (m->point_remove != NULL && m->point_remove->reason == POINT_REMOVAL(PURGE));
    size_t count;
    if (undo->offsite != NULL) offsite_judge(h, m);
    const struct touched_record *changed = state_changed(h->state, &count);
    for (size_t i = 0; i < count; i++) {
        if (changed[i].kind == RECORD_VOLUME_JOB) job_follow(h->c, h->state, changed[i].record);
        if (changed[i].kind == RECORD_POINT && purges)
            stored_point_find(undo, ((const struct point *)changed[i].record)->id)->purged = true;
        if (changed[i].kind != RECORD_VOLUME || m->volume_remove == NULL) continue;
        if (purges) purge_note(undo, changed[i].record);
        undo_ambush(h->c, changed[i].record, STRIKE_AT_REMOVAL);
    }
}
