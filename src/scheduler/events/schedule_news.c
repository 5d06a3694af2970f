/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/events/schedule_news.h"

#include <stdio.h>

#include "scheduler/state/backups/backups.h"
#include "scheduler/state/services/services.h"
#include "scheduler/state/wall_time.h"
#include "services/spec/calendar.h"

#define TIME_TEXT_BYTES 64

static const char *time_text(uint64_t wall_s, char ret[TIME_TEXT_BYTES]) {
    if (wall_s >= (uint64_t)CALENDAR_END_S) return "no scheduled time";
    const struct date date = calendar_date((int64_t)(wall_s / DAY_S));
    const unsigned second = (unsigned)(wall_s % DAY_S);
    (void)snprintf(ret, TIME_TEXT_BYTES, "%04d-%02d-%02d %02u:%02u:%02u UTC", date.year, date.month, date.day,
                   second / HOUR_S, second / 60 % 60, second % 60);
    return ret;
}

static const struct volume *scheduled_volume(const struct state *state, const Conclave__Log__VolumeSnapshot *c) {
    return c && c->cause == POINT_CAUSE(SCHEDULE) && c->n_volumes ? state_volume(state, c->volumes[0]) : NULL;
}

static bool completes_cluster_backup(const struct state *state, const Conclave__Log__BackupEnd *c) {
    const struct backup_repository *r = c ? state_backup_repository(state, c->role) : NULL;
    return r && r->work == BACKUP_WORK(WRITE) && !r->revoked && !c->has_failure && state_backup_target(state);
}

uint64_t schedule_news_replaced_ms(const struct state *state, const Conclave__Log__Command *c) {
    const struct service *job = c->job_rewind ? state_service_by_name(state, c->job_rewind->name) : NULL;
    if (job) return job->due_after * 1000;
    const struct volume *volume = scheduled_volume(state, c->volume_snapshot);
    uint64_t last_ms = volume ? volume->scheduled_wall_ms : 0;
    if (completes_cluster_backup(state, c->backup_end)) last_ms = state_backup_target(state)->written_wall_ms;
    return wall_is_in_future(last_ms, c->wall_ms) ? last_ms : 0;
}

void schedule_news_make(const struct state *state, const Conclave__Log__Command *c, uint64_t replaced_ms,
                        struct point_news *ret) {
    char replaced_text[TIME_TEXT_BYTES], next_text[TIME_TEXT_BYTES];
    const char *replaced = time_text(replaced_ms / 1000, replaced_text);
    ret->agent = NULL;
    ret->volume = scheduled_volume(state, c->volume_snapshot);
    if (c->job_rewind)
        (void)point_news_set(ret, EVENT_job_schedule_reset,
                             "%s. Runs that were due while the clock was wrong were skipped, and runs that started "
                             "early (up to %s) are repeated when they are due",
                             time_text(c->job_rewind->next_due, next_text), replaced);
    else
        (void)point_news_set(ret, EVENT_backup_schedule_reset, "%s%.60s dated %s",
                             ret->volume ? "snapshot of volume " : "backup of the cluster",
                             ret->volume ? ret->volume->name : "", replaced);
}
