/* SPDX-License-Identifier: Apache-2.0 */
#include "net/http_internal.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "net/http_conn.h"

const struct http_request *http_internal_request(const char *method, const char *target, const struct http_field *field,
                                                 struct buf *body, http_responded responded, void *ctx) {
    struct http_exchange *x = calloc(1, sizeof *x);
    size_t size = strlen(target) + 1, path_len = strcspn(target, "?");
    CHECK(x);
    x->magic = HTTP_EXCHANGE_MAGIC;
    x->responded = responded;
    x->responded_ctx = ctx;
    queue_init(&x->task.queue);
    x->body = *body;
    buf_init(body, 0);
    buf_init(&x->head, 2 * size);
    CHECK(buf_append(&x->head, target, size) == 0 && buf_append(&x->head, target, size) == 0);
    char *copy = (char *)x->head.data, *path = copy + size;
    path[path_len] = '\0';
    x->request = (struct http_request){.exchange = x,
                                       .method = method,
                                       .target = copy,
                                       .path = path,
                                       .query = copy + path_len + (copy[path_len] == '?'),
                                       .fields = field,
                                       .field_n = field != NULL,
                                       .body = x->body.len ? x->body.data : (const uint8_t *)"",
                                       .body_len = x->body.len,
                                       .peer = "",
                                       .minor = 1};
    return &x->request;
}
