/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/mirror_failures.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/volumes/point_space.h"
#include "base/clock.h"
#include "base/log.h"
#include "wire/restart/backoff.h"

#define RETRY_FIRST_MS 2000
#define RETRY_MAX_MS   600000
#define ALERT_FAILURES 2 /* A single failure is usually a restart of the source. */

struct mirror_failure {
    struct mirror_failure *next;
    uint64_t point, retry_ms;
    uint32_t count;
    char error[301];
};

const Conclave__PointLink__MirrorOrder *mirror_order_find(const struct volumes *v, uint64_t id) {
    const Conclave__PointLink__Orders *orders = v->points->orders;
    for (size_t i = 0; orders && i < orders->n_mirrors; i++)
        if (orders->mirrors[i]->point->id == id) return orders->mirrors[i];
    return NULL;
}

static struct mirror_failure *failure_find(const struct volumes *v, uint64_t id) {
    struct mirror_failure *f = v->points->mirror_failures;
    while (f && f->point != id)
        f = f->next;
    return f;
}

void mirror_failure_add(struct volumes *v, uint64_t id, const char *why) {
    struct mirror_failure *f = failure_find(v, id);
    log_event(LOG_WARN, "point_not_mirrored", "point=" POINT_NAME_FORMAT " %s", id, why);
    if (!f) {
        f = malloc(sizeof *f);
        if (!f) return;
        *f = (struct mirror_failure){.next = v->points->mirror_failures, .point = id};
        v->points->mirror_failures = f;
    }
    f->retry_ms = clock_mono_ms() + backoff_delay_ms(RETRY_FIRST_MS, 200, RETRY_MAX_MS, f->count++);
    (void)snprintf(f->error, sizeof f->error, "%.300s", why);
}

void mirror_failures_prune(struct volumes *v) {
    for (struct mirror_failure **link = &v->points->mirror_failures, *f; (f = *link) != NULL;) {
        if (!v->closing && mirror_order_find(v, f->point)) {
            link = &f->next;
        } else {
            *link = f->next;
            free(f);
        }
    }
}

bool mirror_is_due(const struct volumes *v, uint64_t id) {
    const struct mirror_failure *f = failure_find(v, id);
    return !f || clock_mono_ms() >= f->retry_ms;
}

const char *mirror_error(const struct volumes *v, const Conclave__PointLink__MirrorOrder *order) {
    const struct mirror_failure *f = failure_find(v, order->point->id);
    if (points_find(v, order->point->id)) return NULL;
    if (f && (order->moves || f->count >= ALERT_FAILURES)) return f->error;
    if (v->points->fetches_mirror || point_space_fits(v, order)) return NULL;
    return "the machine does not have enough free disk space; free some, or purge older restore points";
}
