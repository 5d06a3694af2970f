/* SPDX-License-Identifier: Apache-2.0
 * http_client.h for the simulator, over pipe.h. Masters use it to poll each other, and the operator to query them. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "exchange.h"
#include "net/http_client.h"
#include "world.h"

struct http_client {
    struct pipe *pipe;
    http_client_done done; /* NULL: it was called, or the request was stopped */
    void *ctx;
};

void http_client_stop(struct http_client *client) {
    client->done = NULL;
    pipe_close(client->pipe);
}

static void finish(struct http_client *client, const struct http_client_answer *answer) {
    http_client_done done = client->done;
    http_client_stop(client);
    if (done != NULL) done(client->ctx, answer);
}

static void on_message(void *ctx, uint16_t type, const uint8_t *data, size_t len) {
    struct exchange_head head;
    CHECK(type == EXCHANGE_ANSWER && len >= sizeof head);
    memcpy(&head, data, sizeof head);
    const struct http_client_answer answer = {
        .sent = true, .status = head.status, .body = data + sizeof head, .body_len = len - sizeof head};
    finish(ctx, &answer);
}

static void on_failure(void *ctx) {
    struct http_client_answer answer = {.sent = true, .body = (const uint8_t *)""};
    (void)err_set(&answer.err, ERR_IO, "no response");
    finish(ctx, &answer);
}

static void on_end(void *ctx, enum pipe_end why) {
    (void)why;
    on_failure(ctx);
    free(ctx);
}

/* Masters send requests only under the health checker. Otherwise they take the NULL for a lack of memory. */
struct http_client *http_client_start(struct net *net, const struct http_client_request *request, http_client_done done,
                                      void *ctx) {
    static const struct pipe_callbacks callbacks = {.on_message = on_message, .on_timer = on_failure, .on_end = on_end};
    struct exchange_request head = {0};
    (void)net;
    if (shim_host->c->health == NULL && shim_host->runs != RUNS_FRAMEWORK) return NULL;
    struct host *server = world_host(shim_host->c, request->address);
    struct http_client *client = malloc(sizeof *client);
    CHECK(server != NULL && client != NULL);
    *client = (struct http_client){pipe_connect(server, PORT_HTTP, &callbacks, client), done, ctx};
    snprintf(head.method, sizeof head.method, "%s", request->method != NULL ? request->method : "GET");
    snprintf(head.path, sizeof head.path, "%s", request->target);
    pipe_send(client->pipe, false, EXCHANGE_REQUEST, &head, sizeof head, request->body, request->body_len);
    pipe_after(client->pipe, (uint64_t)request->timeout_ms * MS);
    return client;
}
