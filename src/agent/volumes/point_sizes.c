/* SPDX-License-Identifier: Apache-2.0
 * Measures one restore point at a time: a new one that was not copied, or a snapshot whose predecessor is gone. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/volumes/copier.h"
#include "agent/volumes/copier/point_protocol.h"
#include "agent/volumes/points_private.h"
#include "base/log.h"

static void measurement_end(struct points *p) {
    p->measuring->pins--;
    p->measuring = NULL;
    p->measurer = NULL;
    buf_done(&p->sizes);
}

void point_sizes_stop(struct volumes *v) {
    struct points *p = v->points;
    if (!p->measurer) return;
    copier_stop(p->measurer);
    p->measuring->measured = false;
    measurement_end(p);
}

static void on_data(void *ctx, const uint8_t *data, size_t len) {
    const struct volumes *v = ctx;
    (void)buf_append(&v->points->sizes, data, len);
}

static void on_ended(void *ctx, enum copier_status status, const char *why) {
    struct volumes *v = ctx;
    struct points *p = v->points;
    Conclave__Points__Point *m = p->measuring->metadata;
    struct point_sizes sizes;
    if (status == COPIER_DONE && p->sizes.len == sizeof sizes) {
        memcpy(&sizes, p->sizes.data, sizeof sizes);
        if (!m->has_bytes) m->bytes = sizes.bytes;
        m->own_bytes = p->measuring->is_image || sizes.own_bytes < m->bytes ? sizes.own_bytes : m->bytes;
        m->has_bytes = m->has_own_bytes = true;
        points_metadata_save(v, p->measuring);
    } else if (status == COPIER_DAMAGED) {
        points_mark_damaged(v, p->measuring, why);
    } else {
        log_event(LOG_WARN, "point_not_measured", "directory=%s %s", p->measuring->path, why);
    }
    measurement_end(p);
    point_sizes_run(v);
    volumes_report(v);
}

static void measurement_start(struct volumes *v, struct stored_point *point) {
    static const struct copier_events events = {.data = on_data, .ended = on_ended};
    struct points *p = v->points;
    const struct stored_point *previous = points_neighbor(p, point, false);
    char mode[sizeof COPIER_POINT_MEASURE + 16];
    (void)snprintf(mode, sizeof mode, COPIER_POINT_MEASURE POINT_NAME_FORMAT, previous ? previous->metadata->id : 0);
    int fd = points_entry_open(v, point, NULL);
    if (fd < 0) return;
    int rc = copier_start(v->options.loop, v->options.store->work_fd, (struct disk_requester){0}, mode, fd, &events, v,
                          &p->measurer, NULL);
    (void)close(fd);
    if (rc) return;
    buf_init(&p->sizes, sizeof(struct point_sizes));
    p->measuring = point;
    point->measured = true; /* A deletion during the measurement resets this. */
    point->pins++;
}

void point_sizes_run(struct volumes *v) {
    const struct points *p = v->points;
    for (size_t i = 0; !p->measurer && i < p->count; i++)
        if (!p->table[i]->measured) measurement_start(v, p->table[i]);
}
