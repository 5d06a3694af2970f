/* SPDX-License-Identifier: Apache-2.0
 * The line `now` of the event stream. It tells what is not in the log: offers, links and alarms. Only the leader knows
 * them, so a follower asks the leader for its status, once for all of its readers. */
#ifndef CONCLAVE_SCHEDULER_API_NOW_LINE_H
#define CONCLAVE_SCHEDULER_API_NOW_LINE_H

#include "scheduler/api/call.h"

struct now_line {
    struct buf text;           /* the newest line */
    struct buf without_alarms; /* the same for readers that may not see the whole cluster */
    uint64_t number;           /* of that line; 0: there is none yet */
    /* private */
    struct master_parts *parts;
    struct http_server *server;
    struct http_client *asking; /* NULL: no request is under way */
    uint64_t due_ms;
};

void now_line_init(struct now_line *line, struct master_parts *parts, struct http_server *server);
void now_line_done(struct now_line *line);
/* Call it often while somebody wants the line. It begins a new one at most once a second. */
void now_line_refresh(struct now_line *line, uint64_t now_ms);

#endif
