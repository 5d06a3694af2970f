/* SPDX-License-Identifier: Apache-2.0
 * Any bytes as the query of a reader, and as the names in the events that it reads. Every line must be JSON. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "conclave/tools.pb-c.h"
#include "net/http.h"
#include "scheduler/events/cursor.h"
#include "wire/json.h"
#include "fuzz_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void lines_check(const struct buf *lines) {
    CHECK(!lines->failed);
    for (size_t at = 0; at < lines->len;) {
        const uint8_t *line = lines->data + at, *end = memchr(line, '\n', lines->len - at);
        struct arena arena;
        ProtobufCMessage *message;
        arena_init(&arena, 1u << 20);
        CHECK(end && json_parse(&conclave__tools__event_line__descriptor, line, (size_t)(end - line), &arena, &message,
                                NULL) == 0);
        arena_done(&arena);
        at += (size_t)(end - line) + 1;
    }
}

static void read_all(const struct event_query *query, const char *name) {
    struct event_ring ring;
    struct event_cursor cursor;
    struct buf lines;
    event_ring_init(&ring, 0);
    buf_init(&lines, 1u << 22);
    for (uint32_t i = 0; i < 2 * EVENT_TYPE_COUNT; i++)
        event_ring_add(&ring, &(struct cluster_event){.id = {1 + i / 4, i / 2 % 2, i % 2},
                                                      .type = i / 2,
                                                      .texts = {name, name, name, name, name, name}});
    event_cursor_init(&cursor, query, &ring, 1, 1);
    for (unsigned steps = 0; event_cursor_step(&cursor, &ring, &lines) == EVENT_STEP_MORE; steps++)
        CHECK(steps < 2 * EVENT_TYPE_COUNT);
    event_cursor_heartbeat(&cursor, 1, &lines);
    lines_check(&lines);
    buf_done(&lines);
    event_ring_done(&ring);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    struct event_query query;
    struct err err = {0};
    char *text = fuzz_text(len ? (const char *)data : "", len);
    CHECK(text);
    if (event_query_parse(text, http_query_get, &query, &err) == 0)
        read_all(&query, text);
    else
        CHECK(err.code == ERR_INVALID && *err.text);
    free(text);
    return 0;
}
