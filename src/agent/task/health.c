/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/task/health.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "wire/task_labels.h"

struct health *health_new(const Mesos__V1__TaskInfo *task, enum task_health told) {
    struct health_check check;
    if (!task->health_check || health_check_read(task->health_check, &check, NULL) != 0) return NULL;
    size_t path = check.path ? strlen(check.path) + 1 : 0;
    struct health *h = calloc(1, sizeof *h + path);
    if (!h) return NULL;
    h->check = check;
    h->check.command = NULL;
    if (path) h->check.path = memcpy(h + 1, check.path, path);
    struct task_labels labels;
    bool labelled = task_labels_read(task, &labels, NULL) == 0;
    h->advertised = labelled && labels.check_advertised;
    h->spared = labelled && labels.spared;
    h->now = told;
    return h;
}

uint64_t health_first_ms(const struct health *h, uint64_t up_ms, uint64_t now_ms, uint32_t random) {
    uint64_t first = up_ms + h->check.delay_ms;
    uint64_t spread = h->check.interval_ms < HEALTH_SPREAD_MS ? h->check.interval_ms : HEALTH_SPREAD_MS;
    if (first >= now_ms) return first;
    if (spread > now_ms - first) spread = now_ms - first;
    return now_ms + random % spread;
}

/* Failures are ignored until a check has passed or the grace period is over. No health is reported before that, so
 * HEALTH_UNKNOWN means the same after a restart of the agent. */
static bool in_grace(const struct health *h, uint64_t up_ms, uint64_t now_ms) {
    return h->now == HEALTH_UNKNOWN && h->check.grace_ms > 0 && now_ms <= up_ms + h->check.grace_ms;
}

bool health_spent(const struct health *h) {
    return h && h->spared && h->failed >= h->check.failures_max;
}

uint64_t health_pause_ms(const struct health *h) {
    return health_spent(h) && h->check.interval_ms > HEALTH_RECHECK_MS ? HEALTH_RECHECK_MS : h->check.interval_ms;
}

enum health_news health_take(struct health *h, uint64_t up_ms, uint64_t now_ms, const char *why) {
    enum task_health before = h->now;
    if (!why) {
        h->now = HEALTH_GOOD;
        h->failed = 0;
        h->untold = false;
        h->why[0] = '\0';
        return before == HEALTH_GOOD ? HEALTH_NO_NEWS : HEALTH_CHANGED;
    }
    if (in_grace(h, up_ms, now_ms)) return HEALTH_NO_NEWS;
    h->now = HEALTH_BAD;
    h->failed++;
    (void)snprintf(h->why, sizeof h->why, "%u health check%s failed: %s", h->failed, h->failed == 1 ? "" : "s in a row",
                   why);
    if (h->failed >= h->check.failures_max && !h->spared) return HEALTH_OVER;
    h->untold |= health_spent(h) && (h->failed - h->check.failures_max) % HEALTH_REMIND_CHECKS == 0;
    return before == HEALTH_BAD && !h->untold ? HEALTH_NO_NEWS : HEALTH_CHANGED;
}
