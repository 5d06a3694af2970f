/* SPDX-License-Identifier: Apache-2.0
 * A moment in the history of the cluster, as people write it: a position of the log, or a time.
 *
 *   4711, 4711.2                              a position
 *   2026-12-18, 2026-12-18T10:30:15.250       a time in UTC, unless an offset such as +01:00 follows
 *   now, 90m, 7d                              so long ago
 *
 * A time is looked up by the wall clocks of the leaders, so it is only as exact as they were. A lookup that meets
 * entries of a wrong clock prints a warning. */
#ifndef CONCLAVE_CLI_LOG_MOMENT_H
#define CONCLAVE_CLI_LOG_MOMENT_H

#include "cli/log/source.h"

struct moment {
    bool is_time;
    uint64_t wall_ms;             /* of a time; UINT64_MAX is "now", whatever the clocks say */
    struct log_position position; /* of a time only after it was looked up */
};

/* Pure. ERR_INVALID says what a moment looks like. */
int moment_parse(const char *text, uint64_t now_wall_ms, struct moment *ret, struct err *err);
/* Looks up the last entry at or before a time. ERR_NOT_FOUND: the source begins later, and the text says when. */
int moment_find_end(struct log_source *source, struct moment *moment, struct err *err);
/* Looks up the first entry at or after a time. It may be behind the end of the log. */
int moment_find_begin(struct log_source *source, struct moment *moment, struct err *err);

#endif
