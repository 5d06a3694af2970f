/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/events/backup_news.h"

#include "scheduler/state/backups/backups.h"

static bool end_news_find(const struct state *state, const Conclave__Log__BackupEnd *c, struct point_news *ret) {
    const struct backup_repository *r = state_backup_repository(state, c->role);
    if (r->revoked) return false;
    ret->agent = state_agent(state, r->agent);
    if (r->work == BACKUP_WORK(UPLOAD_VOLUME)) ret->volume = state_volume(state, r->subject);
    if (c->error && ret->volume)
        return point_news_set(ret, EVENT_backup_failed, "volume %.60s %s", ret->volume->name, c->error);
    if (c->error) return point_news_set(ret, EVENT_backup_failed, "%s", c->error);
    if (c->has_failure || r->work != BACKUP_WORK(WRITE)) return false;
    return point_news_set(ret, EVENT_backup_created, "%.12s of the cluster", c->backups[0]->snapshot);
}

bool backup_news_find(const struct state *state, const Conclave__Log__Command *c, struct point_news *ret) {
    const Conclave__Log__BackupTested *test = c->backup_tested;
    ret->volume = NULL;
    ret->agent = NULL;
    if (c->backup_end) return end_news_find(state, c->backup_end, ret);
    if (c->backup_target_set) return point_news_set(ret, EVENT_backup_configured, "%s", c->backup_target_set->url);
    if (c->backup_target_remove) return point_news_set(ret, EVENT_backup_disabled, "%s", "");
    if (c->backup_resume && !state_is_rehearsal(state)) return point_news_set(ret, EVENT_backup_resumed, "%s", "");
    if (!test) return false;
    if (test->error) return point_news_set(ret, EVENT_backup_test_failed, "%.60s failed: %s", test->stack, test->error);
    return point_news_set(ret, EVENT_backup_test_passed, "%s", test->stack);
}
