/* SPDX-License-Identifier: Apache-2.0
 * The origin of a volume's data: the stack and the slots that wrote it. Pure.
 *
 * Agents store the origin with each restore point, so that a restored volume returns to the same slots. Records hold
 * the slots as one text, such as "db:1,worker:2,". */
#ifndef CONCLAVE_SCHEDULER_STATE_POINTS_POINT_ORIGIN_H
#define CONCLAVE_SCHEDULER_STATE_POINTS_POINT_ORIGIN_H

#include "scheduler/state/points/points.h"

#define ORIGIN_WRITERS_MAX   16
#define ORIGIN_WRITERS_BYTES (ORIGIN_WRITERS_MAX * (SERVICE_NAME_MAX + 23) + 1)

struct point_writer {
    char service[SERVICE_NAME_MAX + 1];
    uint64_t index;
};

struct point_origin {
    const char *stack; /* borrowed from the state; "": none */
    uint64_t revision;
    char writers[ORIGIN_WRITERS_BYTES];
};

enum writers_relation {
    WRITERS_UNRELATED,
    WRITERS_SIBLINGS, /* different slots of one service */
    WRITERS_OVERLAP
};

const char *volume_stack_name(const struct volume *volume); /* "": none */
void volume_origin(const struct state *state, const struct volume *volume, struct point_origin *ret);

/* Does nothing if the name is invalid or the text is full. */
void point_writer_append(char writers[ORIGIN_WRITERS_BYTES], const char *service, uint64_t index);
/* Reads the writer at *at and advances it. Returns false at the end. */
bool point_writer_next(const char **at, struct point_writer *ret);
enum writers_relation point_writers_compare(const char *a, const char *b);

#endif
