/* SPDX-License-Identifier: Apache-2.0
 * The first byte chooses schema and encoding. The rest is a call of the operator API, a Referer, a query and an Accept,
 * and also the data of an answer, which must be read back as it was written. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "mesos/v1/agent.pb-c.h"
#include "mesos/v1/master.pb-c.h"
#include "net/http_accept.h"
#include "net/http_conn.h"
#include "net/http_guard.h"
#include "net/operator/call.h"
#include "wire/json.h"
#include "wire/protobuf.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A refused call that is not answered shows as a leak of its exchange. */
static void call_read(unsigned choice, const uint8_t *data, size_t size, struct arena *arena) {
    static const struct operator_schema schemas[] = {{&mesos__v1__master__call__descriptor, NULL},
                                                     {&mesos__v1__agent__call__descriptor, NULL}};
    const char *type = encoding_type(choice & 1);
    const struct http_field fields[] = {{"Content-Type", choice & 4 ? "application/recordio" : type},
                                        {"Message-Content-Type", type}};
    struct http_exchange *x = calloc(1, sizeof *x);
    struct operator_call call;
    CHECK(x);
    x->magic = HTTP_EXCHANGE_MAGIC;
    queue_init(&x->task.queue);
    const struct http_request r = {
        .exchange = x, .method = "POST", .fields = fields, .field_n = 2, .body = data, .body_len = size};
    if (!operator_call_read(&r, &schemas[choice >> 1 & 1], arena, &call)) return;
    if (!(choice & 2) && !strcmp(call.type, "DRAIN_AGENT"))
        CHECK(((const Mesos__V1__Master__Call *)call.message)->drain_agent->agent_id);
    operator_reply_unbuilt(x, call.type);
}

static void ours_fill(void *ctx, struct http_guard_ours *ret) {
    (void)ctx;
    http_guard_add(&ret->servers, "m1:5050");
}

static void headers_judge(const char *text) {
    const struct http_field fields[] = {{"Referer", text}, {"Accept", text}};
    struct http_request r = {.method = "GET", .query = "jsonp=f", .fields = fields, .field_n = 2};
    char why[HTTP_GUARD_WHY_BYTES];
    enum encoding encoding;
    if (http_guard_judge(&r, ours_fill, NULL, why) == 0) CHECK(strcasestr(text, "m1") && strstr(text, "5050"));
    r.query = text;
    (void)http_guard_judge(&r, ours_fill, NULL, why);
    (void)http_accepts(&r, &encoding);
}

static void answer_write(enum encoding encoding, size_t max, const uint8_t *data, size_t size, struct arena *arena) {
    const ProtobufCMessageDescriptor *type = &mesos__v1__master__response__descriptor;
    ProtobufCMessage *back = NULL;
    struct message_writer w;
    struct buf out;
    buf_init(&out, max);
    message_begin(&w, type, encoding, &out);
    message_open_type(&w, "READ_FILE");
    field_bytes(&w, "data", data, size);
    field_number(&w, "size", size);
    message_end(&w);
    if (!out.failed) {
        if (encoding == ENCODING_JSON)
            (void)json_parse_exact(type, out.data, out.len, arena, &back, NULL);
        else
            back = protobuf_load(type, out.data, out.len, arena);
        CHECK(back);
        const Mesos__V1__Master__Response__ReadFile *file = ((Mesos__V1__Master__Response *)back)->read_file;
        CHECK(file->size == size && file->data.len == size && (size == 0 || !memcmp(file->data.data, data, size)));
    }
    buf_done(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct arena arena;
    if (size == 0) return 0;
    arena_init(&arena, 64u << 20);
    headers_judge(arena_strndup(&arena, (const char *)data + 1, size - 1));
    answer_write(data[0] & 1, data[0] & 8 ? data[0] : 1u << 20, data + 1, size - 1, &arena);
    call_read(data[0], data + 1, size - 1, &arena);
    arena_done(&arena);
    return 0;
}
