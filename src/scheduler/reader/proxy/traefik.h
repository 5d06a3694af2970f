/* SPDX-License-Identifier: Apache-2.0
 * The labels traefik.* of all services, as the configuration that Traefik's HTTP provider reads. Each server in it is a
 * virtual address, so it changes only when labels do. */
#ifndef CONCLAVE_SCHEDULER_READER_PROXY_TRAEFIK_H
#define CONCLAVE_SCHEDULER_READER_PROXY_TRAEFIK_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"
#include "wire/json_write.h"

/* Writes the members of the answer's object. */
void traefik_write(struct json_writer *w, const struct question *q, const struct view *view);

#endif
