/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/lookout.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "scheduler/notify/admission.h"
#include "scheduler/notify/grouped_alerts.h"
#include "scheduler/notify/planned_effects.h"
#include "scheduler/reader/answer.h"
#include "scheduler/reader/reader.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "wire/health/master_alarms.h"

#define LOOK_MS           2000
#define LOOK_BYTES_MAX    (64u << 20)
#define SMALL_STATE_BYTES (32u << 20)

struct lookout {
    struct master_parts *parts;
    const struct alarm_watch *alarms;
    const struct outbox *outbox;
    struct recorder *recorder;
    enum { ALERTS_OFF, ALERTS_SEPARATE, ALERTS_GROUPED } mode; /* of the current look */
    struct reader_request *request;                            /* under way, or NULL */
    bool proposing;
    uint64_t due_ms;
    struct debounce debounce;
};

struct look {
    struct buf problems;
};

static void trouble_add(struct look *look, const char *kind, const char *name, const char *text) {
    problem_append(&look->problems, &(struct problem){kind, name, .text = text, .delay_ms = PROBLEM_DELAY_MS});
}

static void masters_add(struct look *look, const struct leader *lead) {
    struct replica_status r;
    char name[24], text[512];
    replica_status(lead->replica, &r);
    for (unsigned i = 0; i < r.health.count; i++) {
        const struct master_health *master = &r.health.masters[i];
        if (master->works || state_op_holding_master(lead->state, master->id)) continue;
        (void)snprintf(name, sizeof name, "%" PRIu64, master->id);
        (void)snprintf(text, sizeof text, "the master at %s %s. Next: %s", r.peers[i].address,
                       master_fault_text(master->fault), master_fault_advice(master->fault));
        trouble_add(look, "master", name, text);
    }
}

static void on_applied(void *ctx, int status, const struct outcome *outcome) {
    (void)status, (void)outcome; /* a proposal that fails is made again after the next look */
    ((struct lookout *)ctx)->proposing = false;
}

static void changes_propose(struct lookout *l, const struct look *look) {
    struct leader *lead = l->parts->lead;
    struct admitted a;
    debounce_look(&l->debounce, lead->state, &look->problems, leader_awake_ms(lead, clock_mono_ms()));
    if (l->proposing) return;
    admission_choose(&l->debounce, lead->state, l->outbox, &a);
    if (a.begun_count == 0 && a.ended_count == 0) return;
    const struct command *change =
        COMMAND(notice_change, .n_begun = a.begun_count, .begun = a.begun, .n_ended = a.ended_count, .ended = a.ended);
    l->proposing = leader_propose(lead, NULL, change, on_applied, l) == 0;
}

static void look_group(struct look *look, const struct state *state) {
    struct buf separate = look->problems;
    buf_init(&look->problems, LOOK_BYTES_MAX);
    alerts_group(state, &separate, clock_wall_ms(), &look->problems);
    buf_done(&separate);
}

static void look_finish(struct lookout *l, const uint8_t *answer, size_t len) {
    struct look look;
    buf_init(&look.problems, LOOK_BYTES_MAX);
    if (l->mode == ALERTS_SEPARATE) masters_add(&look, l->parts->lead);
    alarm_watch_list(l->alarms, &look.problems);
    if (len) (void)buf_append(&look.problems, answer, len);
    if (!look.problems.failed) planned_effects_mute(l->parts, &look.problems);
    if (!look.problems.failed) recorder_take_problems(l->recorder, &look.problems, clock_mono_ms());
    if (!look.problems.failed && l->mode == ALERTS_GROUPED) look_group(&look, l->parts->lead->state);
    if (!look.problems.failed && l->mode != ALERTS_OFF) changes_propose(l, &look);
    buf_done(&look.problems);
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

/* A long question makes the reader keep a copy of the state. The history alone is not worth that in a large cluster. */
static bool needs_question(const struct lookout *l, const struct state *state) {
    struct state_counts counts;
    state_counts(state, &counts);
    if (l->mode == ALERTS_SEPARATE) return true;
    return state_service_count(state) > 0 && (l->mode == ALERTS_GROUPED || counts.bytes <= SMALL_STATE_BYTES);
}

void lookout_tick(struct lookout *l, uint64_t now_ms) {
    if (l->request || now_ms < l->due_ms) return;
    const struct state *state = l->parts->lead->state;
    l->mode = state_config(state)->webhook_grouping ? ALERTS_GROUPED : ALERTS_SEPARATE;
    if (!state_secret(state, SECRET_OF_CLUSTER, WEBHOOK_URL, 0)) l->mode = ALERTS_OFF;
    if (l->mode == ALERTS_OFF) debounce_reset(&l->debounce);
    const struct question q = {.kind = QUESTION_TROUBLES,
                               .encoding = ENCODING_JSON,
                               .limit = UINT64_MAX,
                               .without_machines = l->mode != ALERTS_SEPARATE};
    l->due_ms = now_ms + LOOK_MS;
    if (!needs_question(l, state))
        look_finish(l, NULL, 0);
    else if (question_is_short(&q, state))
        look_now(l, &q);
    else
        l->request = reader_ask(l->parts->reader, &q, on_answer, l);
}

void lookout_reset(struct lookout *l) {
    if (l->request) reader_forget(l->request);
    l->request = NULL;
    debounce_reset(&l->debounce);
}

struct lookout *lookout_new(struct master_parts *parts, const struct alarm_watch *alarms, const struct outbox *outbox,
                            struct recorder *recorder) {
    struct lookout *l = calloc(1, sizeof *l);
    CHECK(l);
    l->parts = parts;
    l->alarms = alarms;
    l->outbox = outbox;
    l->recorder = recorder;
    return l;
}

void lookout_free(struct lookout *l) {
    debounce_reset(&l->debounce);
    free(l);
}
