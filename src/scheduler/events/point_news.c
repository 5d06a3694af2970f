/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/events/point_news.h"

#include <stdarg.h>
#include <stdio.h>

#define POINT_OF_VOLUME POINT_ID_FORMAT " of volume %.100s"

bool point_news_set(struct point_news *ret, enum cluster_event_type type, const char *fmt, ...) {
    va_list ap;
    ret->type = type;
    va_start(ap, fmt);
    (void)vsnprintf(ret->detail, sizeof ret->detail, fmt, ap);
    va_end(ap);
    return true;
}

bool point_news_find(const struct state *state, const struct point *p, const Conclave__Log__Command *c,
                     struct point_news *ret) {
    *ret = (struct point_news){.volume = point_volume(state, p), .agent = point_agent(state, p)};
    if (p->cause == POINT_CAUSE(EXPORT)) return false;
    if (p->removing && (c->point_remove || c->volume_remove)) {
        bool expired = c->point_remove && c->point_remove->reason == POINT_REMOVAL(EXPIRY);
        return point_news_set(ret, expired ? EVENT_restore_point_expired : EVENT_restore_point_purged, POINT_OF_VOLUME,
                              p->id, p->name);
    }
    if (p->damaged && !p->was_damaged && point_is_backup(p))
        return point_news_set(ret, EVENT_backup_failed, "backup " POINT_OF_VOLUME " is missing from the target", p->id,
                              p->name);
    if (p->damaged && !p->was_damaged)
        return point_news_set(ret, EVENT_restore_point_damaged, POINT_OF_VOLUME, p->id, p->name);
    if (p->is_new && p->upload) return point_news_set(ret, EVENT_backup_created, POINT_OF_VOLUME, p->id, p->name);
    if (!p->is_new || p->removing || p->kind != POINT_KIND(TRASH)) return false;
    return point_news_set(ret, EVENT_volume_trashed,
                          "%.100s on %.64s %s in the trash as restore point " POINT_ID_FORMAT, p->name, p->machine,
                          p->cause == POINT_CAUSE(CONVERSION) ? "was converted, and its original is" : "is", p->id);
}

static bool restore_news_find(const struct volume_job *job, const struct volume_job_item *item,
                              struct point_news *ret) {
    if (job->phase == VOLUME_JOB_PREPARING)
        return point_news_set(ret, EVENT_volume_restoring, "%.100s is being restored from " POINT_ID_FORMAT, item->name,
                              item->point);
    if (job->phase == VOLUME_JOB_FAILED)
        return point_news_set(ret, EVENT_volume_restore_failed, "%.60s failed: %s", item->name, job->detail);
    if (job->phase != VOLUME_JOB_DONE) return false;
    if (!item->replaced)
        return point_news_set(ret, EVENT_volume_restored, "%.100s was restored from " POINT_ID_FORMAT, item->name,
                              item->point);
    return point_news_set(ret, EVENT_volume_restored,
                          "%.100s was restored from " POINT_ID_FORMAT "; its previous data is in " POINT_ID_FORMAT,
                          item->name, item->point, item->replaced);
}

bool job_item_news_find(const struct state *state, const struct volume_job *job, uint32_t i, struct point_news *ret) {
    const struct volume_job_item *item = volume_job_item(state, job, i);
    if (job->phase == job->phase_before) return false;
    *ret = (struct point_news){.volume = state_volume(state, item->volume),
                               .agent = state_agent_by_uuid(state, item->home)};
    if (volume_job_restores(job)) return restore_news_find(job, item, ret);
    if (volume_job_is_active(job)) return false;
    if (item->done) return point_news_set(ret, EVENT_volume_snapshot_created, POINT_OF_VOLUME, item->point, item->name);
    return point_news_set(ret, EVENT_volume_snapshot_failed, "%.60s failed: %s", item->name, item->error);
}

void eviction_news_make(const struct state *state, const Conclave__Log__PointInventory *c, size_t i,
                        struct point_news *ret) {
    const Conclave__Points__Point *p = c->evicted[i];
    ret->agent = state_agent(state, c->agent);
    ret->volume = state_volume_at(state, p->role, p->volume, ret->agent->uuid);
    (void)point_news_set(ret, EVENT_restore_point_evicted, POINT_OF_VOLUME, p->id, p->volume);
}
