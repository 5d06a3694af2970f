/* SPDX-License-Identifier: Apache-2.0
 * GET /conclave/v1/masters: what `conclave status` and `conclave hash` say, gathered by this master.
 *
 * It asks all members in three rounds: for their status, their newest hash, and their hash at the newest common
 * position. A member that fails one round is left out of the next. Requests that arrive meanwhile share the result. */
#include "scheduler/api/api_masters.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "net/http_client.h"
#include "wire/health/cluster.h"
#include "scheduler/api/handlers.h"
#include "wire/json.h"
#include "wire/json_write.h"

#define ROUND_MS     1500
#define ANSWER_BYTES (256u << 10)
#define ARENA_BYTES  (4u << 20)

enum round { ROUND_STATUS, ROUND_NEWEST, ROUND_COMMON, ROUNDS };

struct asked {
    struct survey *survey;
    struct http_client *client; /* NULL: nothing is under way */
    struct err err;
    Conclave__Admin__MemberHash row;
};

struct surveys {
    struct survey *current; /* NULL: none is under way */
    struct survey *poll;    /* the same for surveys_poll */
};

struct survey {
    struct master_parts *parts;
    struct survey **owner;
    void (*done)(void *ctx, const struct views *views); /* of a poll */
    void *ctx;
    struct queue waiters;
    struct arena arena;
    struct member_view members[REPLICA_MEMBERS_MAX];
    struct asked asked[REPLICA_MEMBERS_MAX];
    unsigned count, pending;
    enum round round;
    struct views views;
    uint64_t position;
};

struct waiter {
    struct queue on_list;
    struct survey *survey;
    struct http_exchange *x;
    bool sees_alarms;
};

struct surveys *surveys_new(void) {
    return calloc(1, sizeof(struct surveys));
}

void surveys_free(struct surveys *surveys) {
    free(surveys);
}

static void survey_free(struct survey *c) {
    for (unsigned i = 0; i < c->count; i++)
        if (c->asked[i].client) http_client_stop(c->asked[i].client);
    *c->owner = NULL;
    arena_done(&c->arena);
    free(c);
}

static void result_write(struct survey *c, const Conclave__Admin__Status *status, struct buf *ret) {
    Conclave__Admin__HashReport report = CONCLAVE__ADMIN__HASH_REPORT__INIT;
    Conclave__Admin__MemberHash *rows[REPLICA_MEMBERS_MAX];
    struct json_writer w;
    for (unsigned i = 0; i < c->count; i++) {
        rows[i] = &c->asked[i].row;
        if (c->asked[i].err.code) rows[i]->error = c->asked[i].err.text;
    }
    report.members = rows;
    report.n_members = c->count;
    report.has_position = c->position != 0;
    report.position = c->position;
    hashes_judge(&report);
    json_writer_init(&w, ret);
    json_begin_object(&w);
    json_key(&w, "status");
    json_message(&w, &status->base, JSON_LISTS);
    json_key(&w, "hash");
    json_message(&w, &report.base, JSON_LISTS);
    json_end_object(&w);
}

static void survey_reply(struct survey *c) {
    Conclave__Admin__Status *status = views_merge(&c->views, &c->arena);
    struct buf body, without_alarms;
    buf_init(&body, ANSWER_BYTES);
    buf_init(&without_alarms, ANSWER_BYTES);
    if (status) {
        result_write(c, status, &body);
        status->n_alarms = status->n_warnings = 0;
        result_write(c, status, &without_alarms);
    }
    for (struct queue *at = c->waiters.next; at != &c->waiters;) {
        struct waiter *waiter = QUEUE_ENTRY(at, struct waiter, on_list);
        at = at->next;
        if (status)
            call_reply_json(&(struct call){.x = waiter->x}, waiter->sees_alarms ? &body : &without_alarms);
        else
            reply_unavailable(waiter->x, "No master is responding at its advertised address");
        free(waiter);
    }
    buf_done(&body);
    buf_done(&without_alarms);
}

/* Anything may listen at a member's address, and views_merge relies on these fields. */
static bool status_usable(const Conclave__Admin__Status *s, uint64_t id) {
    for (size_t i = 0; i < s->n_members; i++)
        if (!s->members[i]->role || (s->members[i]->id == id && !s->members[i]->state)) return false;
    return s->node == id && s->n_members <= VIEWS_MAX;
}

static int answer_take(struct asked *a, const struct http_client_answer *answer) {
    struct survey *c = a->survey;
    ProtobufCMessage *message = NULL;
    if (answer->status != 200)
        return err_set(&a->err, ERR_IO, "%.*s", (int)answer->body_len, (const char *)answer->body);
    int rc =
        json_parse(c->round == ROUND_STATUS ? &conclave__admin__status__descriptor : &conclave__admin__hash__descriptor,
                   answer->body, answer->body_len, &c->arena, &message, &a->err);
    if (rc) return rc;
    if (c->round == ROUND_STATUS) {
        Conclave__Admin__Status *status = (Conclave__Admin__Status *)message;
        if (!status_usable(status, a->row.id))
            return err_set(&a->err, ERR_PARSE, "another server is using its address");
        c->views.items[c->views.count++] = status;
        return 0;
    }
    const Conclave__Admin__Hash *hash = (const Conclave__Admin__Hash *)message;
    if (c->round == ROUND_COMMON)
        a->row.hash = hash->hash;
    else if (c->position == 0 || hash->index < c->position)
        c->position = hash->index;
    return 0;
}

static void round_begin(struct survey *c);

static void on_answer(void *ctx, const struct http_client_answer *answer) {
    struct asked *a = ctx;
    struct survey *c = a->survey;
    a->client = NULL;
    a->err = answer->err;
    if (!a->err.code) (void)answer_take(a, answer);
    if (--c->pending) return;
    c->round = c->done ? ROUNDS : c->round + 1;
    round_begin(c);
}

static void round_begin(struct survey *c) {
    char common[64];
    const char *const targets[ROUNDS] = {"/conclave/v1/status", "/conclave/v1/hash", common};
    (void)snprintf(common, sizeof common, "/conclave/v1/hash?index=%" PRIu64, c->position);
    for (unsigned i = 0; c->round < ROUNDS && i < c->count; i++) {
        struct asked *a = &c->asked[i];
        const struct http_client_request request = {.address = a->row.http,
                                                    .tls = c->parts->tls,
                                                    .target = targets[c->round],
                                                    .timeout_ms = ROUND_MS,
                                                    .answer_bytes_max = ANSWER_BYTES};
        if (!a->err.code) a->client = http_client_start(c->parts->net, &request, on_answer, a);
        c->pending += a->client != NULL;
    }
    if (c->pending) return;
    if (c->done)
        c->done(c->ctx, &c->views);
    else
        survey_reply(c);
    survey_free(c);
}

static struct survey *survey_new(struct master_parts *parts, struct survey **owner) {
    struct replica_status status;
    struct survey *c = calloc(1, sizeof *c);
    if (!c) return NULL;
    c->parts = parts;
    c->owner = owner;
    queue_init(&c->waiters);
    arena_init(&c->arena, ARENA_BYTES);
    replica_status(parts->lead->replica, &status);
    c->count = members_view(parts->lead, &status, c->members);
    for (unsigned i = 0; i < c->count; i++) {
        c->asked[i] = (struct asked){.survey = c, .row = CONCLAVE__ADMIN__MEMBER_HASH__INIT};
        c->asked[i].row.id = c->members[i].id;
        c->asked[i].row.http = c->members[i].http;
    }
    return c;
}

void surveys_poll(struct surveys *surveys, struct master_parts *parts,
                  void (*done)(void *ctx, const struct views *views), void *ctx) {
    if (surveys->poll) return;
    surveys->poll = survey_new(parts, &surveys->poll);
    if (!surveys->poll) return;
    surveys->poll->done = done;
    surveys->poll->ctx = ctx;
    round_begin(surveys->poll);
}

void surveys_stop(struct surveys *surveys) {
    if (surveys->poll) survey_free(surveys->poll);
}

static void on_closed(void *ctx) {
    struct waiter *waiter = ctx;
    queue_remove(&waiter->on_list);
    if (queue_empty(&waiter->survey->waiters)) survey_free(waiter->survey);
    free(waiter);
}

void serve_check_masters(struct call *call) {
    struct surveys *surveys = call->modules->surveys;
    struct waiter *waiter = malloc(sizeof *waiter);
    if (waiter && !surveys->current) surveys->current = survey_new(call->parts, &surveys->current);
    if (!waiter || !surveys->current) {
        free(waiter);
        reply_unavailable(call->x, "Out of memory");
        return;
    }
    *waiter =
        (struct waiter){.survey = surveys->current, .x = call->x, .sees_alarms = caller_may(call->caller, RIGHT_VIEW)};
    queue_push(&surveys->current->waiters, &waiter->on_list);
    http_exchange_on_closed(call->x, on_closed, waiter);
    if (surveys->current->pending == 0) round_begin(surveys->current);
}
