/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/lookout.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "scheduler/notify/debounce.h"
#include "scheduler/reader/answer.h"
#include "scheduler/reader/reader.h"
#include "scheduler/reader/troubles.h"
#include "wire/json.h"
#include "wire/utf8.h"

#define LOOK_MS          2000
#define MASTER_SILENT_MS 3000
#define LOOK_BYTES_MAX   (4u << 20)

_Static_assert(TROUBLES_MAX + 1 + ALARMS_MAX + REPLICA_MEMBERS_MAX <= DEBOUNCE_SEEN_MAX, "all fit into one look");

struct lookout {
    struct master_parts *parts;
    void (*collect)(void *ctx, struct alarms *ret);
    void *ctx;
    struct reader_request *request; /* under way, or NULL */
    uint64_t due_ms;
    struct debounce debounce;
};

struct look {
    struct arena arena;
    Conclave__Log__Trouble *seen[DEBOUNCE_SEEN_MAX];
    size_t count;
};

/* The cut may split a character, and the log takes only UTF-8. */
static char *text_keep(struct look *look, const char *text, size_t max) {
    char *ret = arena_strndup(&look->arena, text, strnlen(text, max));
    CHECK(ret);
    return utf8_repair(ret);
}

static void trouble_add(struct look *look, const char *kind, const char *name, const char *text) {
    if (look->count == DEBOUNCE_SEEN_MAX) return;
    Conclave__Log__Trouble *t = ARENA_MESSAGE(&look->arena, Conclave__Log__Trouble, CONCLAVE__LOG__TROUBLE__INIT);
    CHECK(t);
    t->kind = (char *)kind;
    t->name = text_keep(look, name, NOTICE_NAME_MAX);
    t->text = text_keep(look, text, NOTICE_TEXT_MAX);
    look->seen[look->count++] = t;
}

static void masters_add(struct look *look, const struct leader *lead) {
    struct replica_status r;
    char name[24], text[REPLICA_ADDRESS_MAX + 40];
    replica_status(lead->replica, &r);
    for (const struct replica_peer_status *p = r.peers; p < r.peers + r.peer_count; p++) {
        if (p->id == r.node_id || (p->connected && p->contact_ms >= 0 && p->contact_ms < MASTER_SILENT_MS)) continue;
        (void)snprintf(name, sizeof name, "%" PRIu64, p->id);
        (void)snprintf(text, sizeof text, "the leader does not hear it at %s", p->address);
        trouble_add(look, "master", name, text);
    }
}

static void alarms_take(struct look *look, const struct lookout *l) {
    struct alarms alarms = {0};
    char text[sizeof alarms.items->text + sizeof alarms.items->next + 8];
    l->collect(l->ctx, &alarms);
    for (const struct alarm *a = alarms.items; a < alarms.items + alarms.n; a++) {
        (void)snprintf(text, sizeof text, "%s. Next: %s", a->text, a->next);
        if (!a->only_warns) trouble_add(look, "alarm", a->code, text);
    }
}

/* A proposal that fails is made again after the next look. */
static void changes_propose(struct lookout *l, const struct look *look) {
    struct leader *lead = l->parts->lead;
    struct debounced d;
    debounce_look(&l->debounce, lead->state, look->seen, look->count, leader_awake_ms(lead, clock_mono_ms()), &d);
    if (d.begun_count == 0 && d.ended_count == 0) return;
    (void)leader_propose(
        lead, NULL,
        COMMAND(notice_change, .n_begun = d.begun_count, .begun = d.begun, .n_ended = d.ended_count, .ended = d.ended),
        NULL, NULL);
}

static void look_finish(struct lookout *l, const uint8_t *answer, size_t len) {
    struct look look = {.count = 0};
    ProtobufCMessage *message;
    arena_init(&look.arena, LOOK_BYTES_MAX);
    if (json_parse(&conclave__log__notice_change__descriptor, answer, len, &look.arena, &message, NULL) == 0) {
        const Conclave__Log__NoticeChange *listed = (const Conclave__Log__NoticeChange *)message;
        masters_add(&look, l->parts->lead);
        for (size_t i = 0; i < listed->n_begun; i++)
            trouble_add(&look, listed->begun[i]->kind, listed->begun[i]->name, listed->begun[i]->text);
        alarms_take(&look, l);
        changes_propose(l, &look);
    }
    arena_done(&look.arena);
}

static void on_answer(void *ctx, int rc, const char *why, struct reader_answer *answer) {
    struct lookout *l = ctx;
    (void)why; /* the next look asks again */
    l->request = NULL;
    l->due_ms = clock_mono_ms() + LOOK_MS;
    if (rc) return;
    look_finish(l, answer->data, answer->len);
    reader_answer_release(answer);
}

static void look_now(struct lookout *l, const struct question *q) {
    const struct master_parts *p = l->parts;
    const struct soft_sources sources = {
        .lead = p->lead, .sessions = p->sessions, .agents = p->agents, .offers = p->offers, .planning = p->planning};
    struct soft soft;
    struct buf answer;
    if (soft_begin(&soft, &sources, answer_parts(q))) return;
    (void)soft_more(&soft, &sources, UINT64_MAX);
    buf_init(&answer, LOOK_BYTES_MAX);
    answer_write(q, &(struct view){.state = p->lead->state, .soft = &soft}, &answer);
    if (!answer.failed) look_finish(l, answer.data, answer.len);
    buf_done(&answer);
    soft_done(&soft);
}

void lookout_tick(struct lookout *l, uint64_t now_ms) {
    if (l->request || now_ms < l->due_ms) return;
    const struct question q = {.kind = QUESTION_TROUBLES, .encoding = ENCODING_JSON, .limit = UINT64_MAX};
    l->due_ms = now_ms + LOOK_MS;
    if (question_is_short(&q, l->parts->lead->state))
        look_now(l, &q);
    else
        l->request = reader_ask(l->parts->reader, &q, on_answer, l);
}

void lookout_reset(struct lookout *l) {
    if (l->request) reader_forget(l->request);
    l->request = NULL;
    l->debounce.count = 0;
}

struct lookout *lookout_new(struct master_parts *parts, void (*collect)(void *ctx, struct alarms *ret), void *ctx) {
    struct lookout *l = calloc(1, sizeof *l);
    CHECK(l);
    l->parts = parts;
    l->collect = collect;
    l->ctx = ctx;
    return l;
}

void lookout_free(struct lookout *l) {
    free(l);
}
