/* SPDX-License-Identifier: Apache-2.0
 * Calls for nested containers, from the bytes of HTTP to the frames. The first byte is the size of each read. */
#include "agent/api/nested_frames.h"
#include "base/check.h"
#include "net/http_conn.h"
#include "net/operator/call.h"

struct rig {
    struct http_exchange *x; /* of an upload that is not answered yet */
    struct recordio_decoder decoder;
    enum encoding encoding;
    bool begun;
    struct buf frame;
};

static void on_piece(void *ctx, const uint8_t *data, size_t len) {
    struct rig *rig = ctx;
    struct recordio_record record;
    int rc = 0;
    while (rc == 0 && len && (rc = recordio_decode(&rig->decoder, &data, &len, &record, NULL)) == 1) {
        buf_clear(&rig->frame);
        rc = nested_input_frame(record, rig->encoding, !rig->begun, &rig->frame, NULL);
        rig->begun = true;
        CHECK(!rig->frame.len || *rig->frame.data == FRAME_STDIN ||
              (*rig->frame.data == FRAME_SIZE && rig->frame.len == 5));
    }
    if (rc == 0 && http_upload_more(rig->x, on_piece, rig)) return;
    http_reply_text(rig->x, rc ? 400 : 200, NULL);
    rig->x = NULL;
}

/* A keeper must understand every launch that the agent accepts, and find nothing in it that chooses a user. */
static void launch_check(const struct buf *frame) {
    static struct spec spec;
    const size_t head = 1 + NESTED_NAME_LEN;
    memset(&spec, 0, sizeof spec);
    CHECK(spec_decode((char *)frame->data + head, frame->len - head, &spec, NULL) == 0 && !spec.switch_user);
}

static void call_take(struct rig *rig, const struct http_request *r, const struct operator_call *call) {
    const struct nested_call nested = nested_call_of(call->message);
    buf_clear(&rig->frame);
    int rc = nested_request_frame(&nested, &rig->frame, NULL);
    if (rc == 0 && nested_launches(nested.verb)) launch_check(&rig->frame);
    if (rc || nested.verb != NESTED_INPUT) {
        http_reply_text(call->x, rc ? 400 : 200, NULL);
        return;
    }
    rig->x = call->x;
    rig->encoding = call->encoding;
    on_piece(rig, r->body, r->body_len);
}

static void on_request(void *ctx, const struct http_request *r) {
    static const struct operator_schema schema = {&mesos__v1__agent__call__descriptor,
                                                  &mesos__v1__agent__response__descriptor};
    struct operator_call call;
    struct arena arena;
    arena_init(&arena, 16u << 20);
    if (operator_call_read(r, &schema, &arena, &call)) call_take(ctx, r, &call);
    arena_done(&arena);
}

static void on_wake(void *ctx) {
    (void)ctx;
}

static size_t no_bytes(void *ctx) {
    (void)ctx;
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    static const struct http_conn_hooks hooks = {on_request, on_wake, on_wake, no_bytes};
    struct http_shared shared = {.upload_type = "application/recordio", .upload_ready = nested_input_begun};
    struct http_conn conn;
    struct rig rig = {0};
    http_limits_default(&shared.limits);
    http_conn_init(&conn, &shared, &hooks, &rig, "fuzz");
    buf_init(&rig.frame, SWITCHBOARD_FRAME_MAX);
    recordio_decoder_init(&rig.decoder, NESTED_RECORD_MAX);
    for (size_t at = 1; at < len && http_conn_takes_input(&conn);)
        at += http_conn_in(&conn, data + at, len - at <= *data ? len - at : *data + 1u);
    http_conn_done(&conn);
    if (rig.x) http_abort(rig.x);
    CHECK(shared.body_bytes == 0);
    recordio_decoder_done(&rig.decoder);
    buf_done(&rig.frame);
    return 0;
}
