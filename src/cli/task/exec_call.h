/* SPDX-License-Identifier: Apache-2.0
 * One exec_in_task request to a master. Several are under way at once, and they reuse their connections.
 * A 503 means that nothing was done, so the call is repeated for some seconds. */
#ifndef CONCLAVE_CLI_TASK_EXEC_CALL_H
#define CONCLAVE_CLI_TASK_EXEC_CALL_H

#include "cli/client/connection.h"
#include "wire/message_write.h"

struct exec_route {
    CURLM *multi;
    struct curl_slist *headers;
    const char *master, *path;
    const char *container; /* the id of the nested container, or "" for the task itself */
};

struct exec_call { /* It begins all zero, but for `route`, `stream` and `ctx`. */
    const struct exec_route *route;
    bool (*stream)(void *ctx, const uint8_t *data, size_t len); /* takes the body of a 200, or is NULL */
    void *ctx;
    bool busy;
    long status;       /* of HTTP; 0: no whole answer has come */
    struct buf answer; /* or why there is none */
    /* private */
    CURL *easy;
    struct buf body;
    struct message_writer writer;
    unsigned repeats;
    uint64_t repeat_ms;
};

/* Begins an agent's Call of this type with its container_id. The caller may add fields before exec_call_send. */
struct message_writer *exec_call_begin(struct exec_call *c, const char *type);
void exec_call_send(struct exec_call *c);
/* Lets the calls of one route go on without waiting. Those that have ended are no longer busy. */
void exec_calls_advance(struct exec_call *calls, size_t n);
/* Sets the error that a call without status 200 has met. */
int exec_call_error(const struct exec_call *c, struct err *err);
void exec_call_done(struct exec_call *c);

#endif
