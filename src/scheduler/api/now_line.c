/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/now_line.h"

#include "net/http_client.h"
#include "scheduler/api/status.h"
#include "wire/json.h"

#define EVERY_MS     1000
#define ANSWER_MS    2000
#define STATUS_BYTES (128u << 10)
#define ARENA_BYTES  (1u << 20)

void now_line_init(struct now_line *line, struct master_parts *parts, struct http_server *server) {
    *line = (struct now_line){.parts = parts, .server = server};
    buf_init(&line->text, STATUS_BYTES);
    buf_init(&line->without_alarms, STATUS_BYTES);
}

void now_line_done(struct now_line *line) {
    if (line->asking) http_client_stop(line->asking);
    buf_done(&line->text);
    buf_done(&line->without_alarms);
}

static void line_write(struct buf *text, const ProtobufCMessage *status, bool from_leader) {
    buf_clear(text);
    (void)buf_printf(text, "{\"type\":\"now\",\"from_leader\":%s,\"status\":", from_leader ? "true" : "false");
    if (json_print(status, 0, text) || buf_append_str(text, "}\n")) buf_clear(text);
}

static void publish(struct now_line *line, const ProtobufCMessage *status, bool from_leader) {
    Conclave__Admin__Status reduced = *(const Conclave__Admin__Status *)status;
    reduced.n_alarms = reduced.n_warnings = 0;
    line_write(&line->text, status, from_leader);
    line_write(&line->without_alarms, &reduced.base, from_leader);
    line->number++;
}

static void publish_own(struct now_line *line) {
    struct arena arena;
    const struct call call = {.parts = line->parts, .lead = line->parts->lead, .server = line->server, .arena = &arena};
    Conclave__Admin__Status status;
    arena_init(&arena, ARENA_BYTES);
    if (admin_status_make(&call, &status) == 0) publish(line, &status.base, call.lead->current);
    arena_done(&arena);
}

/* The answer is parsed and written again, so that no answer can break the lines of the stream. */
static void on_answer(void *ctx, const struct http_client_answer *answer) {
    struct now_line *line = ctx;
    struct arena arena;
    ProtobufCMessage *status = NULL;
    line->asking = NULL;
    arena_init(&arena, ARENA_BYTES);
    if (answer->status == 200 &&
        json_parse(&conclave__admin__status__descriptor, answer->body, answer->body_len, &arena, &status, NULL) == 0 &&
        ((const Conclave__Admin__Status *)status)->has_offers) /* only a leader tells its offers */
        publish(line, status, true);
    else
        publish_own(line);
    arena_done(&arena);
}

void now_line_refresh(struct now_line *line, uint64_t now_ms) {
    const struct leader *lead = line->parts->lead;
    struct http_client_request request = {.target = "/conclave/v1/status",
                                          .tls = line->parts->tls,
                                          .answer_bytes_max = STATUS_BYTES,
                                          .timeout_ms = ANSWER_MS};
    if (line->asking || now_ms < line->due_ms) return;
    line->due_ms = now_ms + EVERY_MS;
    if (!lead->current && leader_known(lead, &request.address, NULL))
        line->asking = http_client_start(line->parts->net, &request, on_answer, line);
    if (!line->asking) publish_own(line);
}
