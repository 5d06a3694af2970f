/* SPDX-License-Identifier: Apache-2.0
 * The input is read as the body of a new batch, with its array, and as a file of lines. What is taken must arrive
 * unchanged when the CLI sends it. */
#include "base/check.h"
#include "cli/batch/lines.h"
#include "services/body/batch.h"
#include "conclave/batch_api.pb-c.h"
#include "scheduler/state/batches/batches.h"
#include "wire/json.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool body_reprint(const uint8_t *data, size_t size, struct arena *arena, struct buf *ret) {
    struct compose_batch batch;
    struct json_writer w;
    struct policy policy;
    struct err err;
    if (compose_batch_read(data, size, arena, &batch, &err) || batch_terms_read(&batch.terms, &policy, &err))
        return false;
    policy_done(&policy);
    json_writer_init(&w, ret);
    compose_batch_print(&w, &batch);
    return json_writer_finish(&w) == 0;
}

static void body_check(const uint8_t *data, size_t size, struct arena *arena) {
    struct buf once, twice;
    buf_init(&once, COMPOSE_BODY_MAX);
    buf_init(&twice, COMPOSE_BODY_MAX);
    if (body_reprint(data, size, arena, &once)) {
        CHECK(body_reprint(once.data, once.len, arena, &twice));
        CHECK(once.len == twice.len && !memcmp(once.data, twice.data, once.len));
    }
    buf_done(&once);
    buf_done(&twice);
}

static void parts_check(const struct lines *lines, struct arena *arena) {
    struct lines_cursor sent = {0}, got = {0};
    struct buf body;
    for (buf_init(&body, BATCH_INPUT_MAX); lines_part_next(lines, &sent, &body); buf_clear(&body)) {
        ProtobufCMessage *message = NULL;
        CHECK(!body.failed && !json_parse_exact(&conclave__batch_api__lines__descriptor, body.data, body.len - 1, arena,
                                                &message, NULL));
        const Conclave__BatchApi__Lines *part = (const Conclave__BatchApi__Lines *)message;
        CHECK(part->first == got.line);
        for (size_t i = 0; i < part->n_lines; i++, got.line++) {
            size_t len = strlen(part->lines[i]);
            CHECK(len > 0 && len <= BATCH_LINE_MAX && !memcmp(part->lines[i], lines->text.data + got.offset, len));
            got.offset += len + 1;
        }
    }
    CHECK(got.line == lines->count && got.offset == lines->text.len);
    buf_done(&body);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct lines lines = {0};
    struct arena arena;
    arena_init(&arena, COMPOSE_FILE_ARENA);
    body_check(data, size, &arena);
    buf_init(&lines.text, LINES_BYTES_MAX);
    CHECK(buf_append(&lines.text, data, size) == 0);
    int refused = lines_watch(&(struct lines_watch){0}, &lines.text, NULL);
    if (!lines_clean(&lines, NULL)) {
        CHECK(!refused);
        parts_check(&lines, &arena);
    }
    buf_done(&lines.text);
    arena_done(&arena);
    return 0;
}
