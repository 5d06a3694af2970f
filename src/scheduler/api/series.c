/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/series.h"

#include <stdlib.h>

#include "base/clock.h"
#include "net/http_client.h"
#include "scheduler/api/handlers.h"
#include "scheduler/reader/machines.h"
#include "wire/json.h"
#include "wire/resources_use.h"

#define STEP_MS      5000
#define POINTS       1440
#define POINT_BYTES  512
#define STATUS_BYTES (256u << 10)

struct point { /* it is kept as JSON, so that an answer costs the state thread only a copy */
    uint64_t wall_ms;
    struct buf text;
};

struct series {
    struct master_parts *parts;
    uint64_t next_ms;
    struct http_client *client; /* asks the leader; NULL: not now */
    uint64_t count;             /* of all points so far */
    struct point points[POINTS];
};

static void amounts_write(struct json_writer *w, const char *cpu_key, const char *memory_key,
                          const struct resources *r) {
    const struct resources_limits amounts = resources_limits(r);
    json_key(w, cpu_key);
    json_milli(w, (int64_t)amounts.cpu_milli);
    member_u64(w, memory_key, amounts.mem_bytes >> 20);
}

static void point_add(struct series *s, const Conclave__Admin__Use *use) {
    struct point *p = &s->points[s->count++ % POINTS];
    struct replica_status r;
    struct state_counts counts;
    struct json_writer w;
    replica_status(s->parts->lead->replica, &r);
    state_counts(s->parts->lead->state, &counts);
    p->wall_ms = clock_wall_ms();
    buf_done(&p->text);
    buf_init(&p->text, POINT_BYTES);
    json_writer_init(&w, &p->text);
    json_begin_object(&w);
    member_u64(&w, "wall_ms", p->wall_ms);
    member_u64(&w, "commit", r.commit_index);
    member_u64(&w, "term", state_leader(s->parts->lead->state)->term);
    member_u64(&w, "leader", r.leader_id);
    member_u64(&w, "fsync_p99_us", r.fsync_p99_us);
    member_u64(&w, "tasks", counts.tasks_live);
    member_u64(&w, "running", counts.tasks_now[TASK_RUNNING]);
    member_u64(&w, "failed", counts.tasks_ever[TASK_FAILED]);
    member_u64(&w, "machines", counts.agents_active);
    amounts_write(&w, "cpus_total", "mem_total", &s->parts->capacity.total);
    amounts_write(&w, "cpus_allocated", "mem_allocated", &s->parts->capacity.used);
    if (use) member_message(&w, "use", &use->base);
    json_end_object(&w);
}

static void on_status(void *ctx, const struct http_client_answer *answer) {
    struct series *s = ctx;
    ProtobufCMessage *status = NULL;
    struct arena arena;
    s->client = NULL;
    arena_init(&arena, STATUS_BYTES);
    int rc = json_parse(&conclave__admin__status__descriptor, answer->body, answer->body_len, &arena, &status, NULL);
    point_add(s, rc ? NULL : ((const Conclave__Admin__Status *)status)->use);
    arena_done(&arena);
}

void series_tick(struct series *s, uint64_t now_ms) {
    struct master_parts *parts = s->parts;
    struct http_client_request request = {.target = "/conclave/v1/status",
                                          .tls = parts->tls,
                                          .timeout_ms = STEP_MS / 2,
                                          .answer_bytes_max = STATUS_BYTES};
    Conclave__Admin__Use use;
    if (now_ms < s->next_ms || s->client || !parts->freshness.ever) return;
    s->next_ms = now_ms + STEP_MS;
    capacity_refresh(&parts->capacity, parts->lead->state, CAPACITY_PIECE);
    if (!parts->lead->current && leader_known(parts->lead, &request.address, NULL))
        s->client = http_client_start(parts->net, &request, on_status, s);
    if (!s->client) point_add(s, use_message(agents_use_sum(parts->agents), &use));
}

void serve_get_series(struct call *call) {
    const struct series *s = call->modules->series;
    uint64_t since = call->args->since_wall_ms;
    struct buf body;
    struct json_writer w;
    buf_init(&body, CALL_ANSWER_MAX);
    json_writer_init(&w, &body);
    json_begin_object(&w);
    member_u64(&w, "step_ms", STEP_MS);
    member_array(&w, "points");
    for (uint64_t i = s && s->count > POINTS ? s->count - POINTS : 0; s && i < s->count; i++) {
        const struct point *p = &s->points[i % POINTS];
        if (p->wall_ms > since && !p->text.failed) json_raw(&w, p->text.data, p->text.len);
    }
    json_end_array(&w);
    json_end_object(&w);
    call_reply_json(call, &body);
    buf_done(&body);
}

struct series *series_new(struct master_parts *parts) {
    struct series *s = calloc(1, sizeof *s);
    if (s) s->parts = parts;
    return s;
}

void series_free(struct series *s) {
    if (s->client) http_client_stop(s->client);
    for (size_t i = 0; i < POINTS; i++)
        buf_done(&s->points[i].text);
    free(s);
}
