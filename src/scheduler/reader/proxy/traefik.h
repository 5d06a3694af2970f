/* SPDX-License-Identifier: Apache-2.0
 * The labels traefik.* of all services, as the configuration that Traefik's HTTP provider reads. Each server in it is a
 * virtual address, so it changes only when labels do. */
#ifndef CONCLAVE_SCHEDULER_READER_PROXY_TRAEFIK_H
#define CONCLAVE_SCHEDULER_READER_PROXY_TRAEFIK_H

#include "scheduler/reader/proxy/aliases.h"
#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"
#include "wire/json_write.h"

/* Writes the members of the answer's object. */
void traefik_write(struct json_writer *w, const struct question *q, const struct view *view);

struct traefik_file {
    struct aliases *aliases; /* has only its profile so far */
    /* Is called for each router of the configuration. `reading` is NULL for a UDP router. */
    void (*on_router)(void *ctx, const struct service *service, const struct proxy_object *router,
                      const struct router_reading *reading);
    void *ctx;
    uint64_t *ret_marker; /* the ID of the twin that only a proxy with all current twins has, or 0 */
};

/* Appends the routes of the cluster's own proxy (wire/overlay/proxy_file.h), which are empty if it polls. */
void traefik_file_write(const struct question *q, const struct view *view, const struct traefik_file *file,
                        struct buf *ret);

#endif
