/* SPDX-License-Identifier: Apache-2.0
 * The state thread's side of long reads: who asks, when the copy is loaded and fed, and what becomes of its answers.
 *
 * Everything happens in reader_turn, which a timer calls: every STEP_MS while there is something to slice (the walk,
 * the copy of soft state), seldom otherwise. */
#include "scheduler/reader/reader.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/queue.h"
#include "base/user_share.h"
#include "scheduler/reader/copy.h"

#define SLICE_US    500u /* of the state thread, each STEP_MS at most: a quarter of its time, as snapshots take */
#define STEP_MS     2u   /* while there is something to slice */
#define WAIT_MS     10u  /* while requests wait for something else */
#define TICK_MS     100u /* while a copy is there */
#define WALK_BYTES  (16u << 10)  /* of the state, between two looks at the clock */
#define HAND_BYTES  (256u << 10) /* handed to the copy at a time */
#define AHEAD_BYTES (4u << 20)   /* of the walk, that the copy has not taken; then it pauses */
#define ROOM_BYTES  (1u << 20)   /* an answer is not begun with less room */

struct reader_request {
    struct queue on_list; /* reader.waiting or reader.asked */
    struct reader *reader;
    struct question question;
    uint64_t since_ms;
    uint64_t caller, round; /* each caller has one request in each round */
    size_t room_least;      /* its answer is not begun with less room */
    reader_done done;
    void *ctx;
};

struct shared_answer {
    struct reader_answer face; /* first */
    struct buf body;
    struct reader *reader;
    unsigned holders;
};

enum stage { STAGE_NONE, STAGE_WALK, STAGE_LOADS, STAGE_READY, STAGE_ENDS }; /* of the copy */

const struct reader_limits reader_limits_default = {.answers_bytes = 256u << 20,
                                                    .feed_bytes = 64u << 20,
                                                    .spare_bytes = 128u << 20,
                                                    .wait_ms = 60000,
                                                    .idle_ms = 600000,
                                                    .pause_ms = 5000};

struct reader {
    uv_loop_t *loop;
    struct soft_sources from;
    struct state *state; /* whose copy it is */
    uint64_t entry;      /* the last one that was applied as a whole */
    const struct reader_limits *limits;
    uv_timer_t timer;
    bool closing;

    struct queue waiting;  /* requests, the oldest first */
    uint64_t round;        /* of the latest job */
    struct queue asked;    /* those that `job` answers */
    struct copy_job *job;  /* NULL: none is under way */
    bool job_given;        /* the copy has it; else its soft state is being copied */
    size_t held;           /* bytes of answers */
    struct buf spare;      /* of an answer that was sent: new memory costs page by page */
    struct soft last_soft; /* of the last job that had agents, for soft_inherit */
    uint64_t used_ms;      /* last answer */

    reader_listener listener;
    void *listener_ctx;

    struct copy *copy;
    enum stage stage;
    struct buf bits;        /* of the walk */
    struct buf commands;    /* applied, and not handed over yet */
    uint64_t begun_ms;      /* when the copy's loading began */
    uint64_t not_before_ms; /* the next copy */
    struct err short_of;    /* why there can be none until then; code 0: nothing is short */
    uint64_t differed_ms;   /* when the two states were last found to differ; 0 never */
    char difference[160];
};

static void reader_turn(uv_timer_t *timer);

static void reader_wake(struct reader *r) {
    if (!r->closing) (void)uv_timer_start(&r->timer, reader_turn, 0, 0);
}

/* ---- requests ---- */

static void request_end(struct reader_request *request, int rc, const char *why, struct reader_answer *answer) {
    reader_done done = request->done;
    void *ctx = request->ctx;
    queue_remove(&request->on_list);
    free(request);
    done(ctx, rc, why, answer);
}

static void requests_end(struct queue *list, int rc, const char *why) {
    while (!queue_empty(list))
        request_end(QUEUE_ENTRY(list->next, struct reader_request, on_list), rc, why, NULL);
}

/* What kept a request for so long. */
static const char *waited_for(const struct reader *r) {
    if (r->stage != STAGE_READY) return "This master is still loading its query cache";
    if (reader_wants_room(r)) return "Not enough memory for this response while other large responses are being sent";
    return "Too many large queries in progress";
}

static void requests_expire(struct reader *r, uint64_t now_ms) {
    while (!queue_empty(&r->waiting)) {
        struct reader_request *oldest = QUEUE_ENTRY(r->waiting.next, struct reader_request, on_list);
        if (now_ms < oldest->since_ms + r->limits->wait_ms) return;
        request_end(oldest, ERR_BUSY, waited_for(r), NULL);
    }
}

/* Callers take turns, so a request goes into the round after the caller's previous one. */
static void round_assign(const struct reader *r, struct reader_request *request) {
    const struct caller *caller = question_caller(&request->question);
    const char *identity = *caller->name ? caller->name : caller->rights;
    request->caller = hash64_of(identity, strlen(identity));
    request->round = r->round + 1;
    for (const struct queue *q = r->waiting.prev; q != &r->waiting; q = q->prev) {
        const struct reader_request *earlier = QUEUE_ENTRY(q, struct reader_request, on_list);
        if (earlier->caller != request->caller) continue;
        if (earlier->round >= request->round) request->round = earlier->round + 1;
        return;
    }
}

struct reader_request *reader_ask(struct reader *r, const struct question *question, reader_done done, void *ctx) {
    struct reader_request *request = r->closing ? NULL : malloc(sizeof *request);
    if (!request) return NULL;
    *request = (struct reader_request){.reader = r,
                                       .question = *question,
                                       .since_ms = clock_mono_ms(),
                                       .room_least = ROOM_BYTES,
                                       .done = done,
                                       .ctx = ctx};
    round_assign(r, request);
    queue_push(&r->waiting, &request->on_list);
    reader_wake(r);
    return request;
}

void reader_forget(struct reader_request *request) {
    queue_remove(&request->on_list);
    free(request);
}

/* ---- answers ---- */

/* Returns the next request among those that have room for their answer, or among those that have none; or NULL. */
static const struct reader_request *next_waiting(const struct reader *r, bool with_room) {
    const struct reader_request *next = NULL;
    for (const struct queue *q = r->waiting.next; q != &r->waiting; q = q->next) {
        const struct reader_request *request = QUEUE_ENTRY(q, struct reader_request, on_list);
        if ((request->room_least <= reader_room(r)) != with_room) continue;
        if (!next || request->round < next->round) next = request;
    }
    return next;
}

size_t reader_room(const struct reader *r) {
    return r->limits->answers_bytes - r->held;
}

bool reader_is_crowded(const struct reader *r) {
    return !user_share_allows(r->held, 0, reader_room(r));
}

bool reader_wants_room(const struct reader *r) {
    return next_waiting(r, false) != NULL;
}

struct waste {
    uv_work_t work;
    struct buf memory;
};

static void waste_free(uv_work_t *work) {
    buf_done(&((struct waste *)work->data)->memory);
}

static void on_waste_freed(uv_work_t *work, int status) {
    (void)status; /* nobody cancels it */
    free(work->data);
}

/* Frees an answer on libuv's pool: giving back a hundred megabytes takes some milliseconds. */
static void body_free(struct reader *r, struct buf *body) {
    struct waste *waste = body->cap > ROOM_BYTES ? malloc(sizeof *waste) : NULL;
    if (waste) {
        *waste = (struct waste){.work.data = waste, .memory = *body};
        if (uv_queue_work(r->loop, &waste->work, waste_free, on_waste_freed) == 0) *body = (struct buf){0};
    }
    if (waste && body->data) free(waste);
    buf_done(body);
}

void reader_answer_release(struct reader_answer *answer) {
    struct shared_answer *shared = (struct shared_answer *)answer;
    CHECK(shared->holders > 0);
    if (--shared->holders > 0) return;
    struct reader *r = shared->reader;
    r->held -= answer->len;
    if (shared->body.cap > r->spare.cap && r->stage == STAGE_READY) {
        struct buf smaller = r->spare;
        r->spare = shared->body;
        shared->body = smaller;
    }
    body_free(r, &shared->body);
    free(shared);
    reader_wake(r);
}

static void answer_share(struct reader *r, struct copy_job *job) {
    struct shared_answer *shared = calloc(1, sizeof *shared);
    if (!shared) {
        requests_end(&r->asked, ERR_NOMEM, "Out of memory");
        return;
    }
    shared->body = job->body;
    job->body = (struct buf){0};
    shared->face = (struct reader_answer){.data = shared->body.data, .len = shared->body.len, .index = job->index};
    shared->reader = r;
    shared->holders = 1; /* ourselves, until everybody has it */
    r->held += shared->face.len;
    while (!queue_empty(&r->asked)) {
        shared->holders++;
        request_end(QUEUE_ENTRY(r->asked.next, struct reader_request, on_list), 0, NULL, &shared->face);
    }
    reader_answer_release(&shared->face);
}

/* Back to the front of those who wait. */
static void asked_again(struct reader *r) {
    while (!queue_empty(&r->asked)) {
        struct queue *last = r->asked.prev;
        queue_remove(last);
        queue_push(r->waiting.next, last);
    }
}

static void job_free(struct reader *r) {
    if (r->job->soft.agent_count && r->stage == STAGE_READY) {
        soft_done(&r->last_soft);
        r->last_soft = r->job->soft;
    } else {
        soft_done(&r->job->soft);
    }
    buf_done(&r->job->body);
    free(r->job);
    r->job = NULL;
    r->job_given = false;
}

static void on_answered(void *ctx, struct copy_job *job) {
    struct reader *r = ctx;
    CHECK(job == r->job && r->job_given);
    r->used_ms = clock_mono_ms();
    for (struct queue *q = r->asked.next; job->rc == ERR_LIMIT && q != &r->asked; q = q->next)
        QUEUE_ENTRY(q, struct reader_request, on_list)->room_least = job->bytes_max + 1;
    if (job->rc == 0) {
        log_event(LOG_DEBUG, "long_read", "index=%" PRIu64 " bytes=%zu us=%" PRIu64, job->index, job->body.len,
                  job->us);
        answer_share(r, job);
    } else if (job->rc == ERR_LIMIT && job->bytes_max == r->limits->answers_bytes) {
        requests_end(&r->asked, ERR_LIMIT, "The response is too large: narrow the query");
    } else if (job->rc == ERR_NOMEM) {
        requests_end(&r->asked, ERR_NOMEM,
                     "This master does not have enough memory for the response: narrow the query");
    }
    asked_again(r);
    job_free(r);
    reader_wake(r);
}

/* A request that waits for room lets others pass, so slow readers hold up no small answer. */
static void job_begin(struct reader *r) {
    const struct reader_request *next = next_waiting(r, true);
    if (!next) return;
    if (next->round > r->round) r->round = next->round;
    r->job = calloc(1, sizeof *r->job);
    if (!r->job) return; /* tried again in the next turn */
    r->job->question = next->question;
    if (soft_begin(&r->job->soft, &r->from, answer_parts(&next->question)))
        job_free(r);
    else
        soft_inherit(&r->job->soft, &r->last_soft);
}

/* Whoever asks the same at this moment shares the answer. */
static void job_give(struct reader *r) {
    for (struct queue *q = r->waiting.next, *next; q != &r->waiting; q = next) {
        next = q->next;
        if (!question_same(&QUEUE_ENTRY(q, struct reader_request, on_list)->question, &r->job->question)) continue;
        queue_remove(q);
        queue_push(&r->asked, q);
    }
    if (queue_empty(&r->asked)) { /* its clients have gone */
        job_free(r);
        return;
    }
    r->job->bytes_max = reader_room(r);
    if (r->spare.cap > r->job->bytes_max) body_free(r, &r->spare);
    r->job->body = r->spare;
    r->spare = (struct buf){0};
    r->job->index = r->entry;
    r->job_given = true;
    copy_commands(r->copy, &r->commands);
    copy_job(r->copy, r->job);
}

static void job_prepare(struct reader *r) {
    struct soft *soft = &r->job->soft;
    if (soft->term != r->from.lead->term ||
        soft->current != r->from.lead->current) { /* nothing of the old term is shown */
        soft_done(soft);
        if (soft_begin(soft, &r->from, answer_parts(&r->job->question))) return;
    }
    if (soft_more(soft, &r->from, clock_mono_us() + SLICE_US)) job_give(r);
}

/* ---- the copy ---- */

/* Drops the copy, and cancels the reader's walk over the state if one is under way. Requests wait for the next copy. */
static void copy_drop(struct reader *r, uint64_t pause_ms) {
    if (r->stage == STAGE_NONE || r->stage == STAGE_ENDS) return;
    if (r->stage == STAGE_WALK) state_snapshot_end(r->state);
    r->stage = STAGE_ENDS;
    r->not_before_ms = clock_mono_ms() + pause_ms;
    buf_done(&r->commands);
    buf_done(&r->bits);
    body_free(r, &r->spare);
    copy_stop(r->copy);
    if (r->job && !r->job_given) job_free(r);
}

static void on_loaded(void *ctx) {
    struct reader *r = ctx;
    if (r->stage != STAGE_LOADS) return;
    r->stage = STAGE_READY;
    r->used_ms = clock_mono_ms();
    log_event(LOG_INFO, "reader_loaded", "ms=%" PRIu64, r->used_ms - r->begun_ms);
    reader_wake(r);
}

static void on_happened(void *ctx, struct buf *events) {
    const struct reader *r = ctx;
    if (r->listener) r->listener(r->listener_ctx, events && !events->failed ? events : NULL);
}

void reader_listen(struct reader *r, reader_listener listener, void *ctx) {
    r->listener = listener;
    r->listener_ctx = ctx;
    if (!listener && r->stage == STAGE_READY) copy_quiet(r->copy);
}

static void on_ended(void *ctx, const struct err *err) {
    struct reader *r = ctx;
    uint64_t now = clock_mono_ms();
    if (r->stage == STAGE_WALK) state_snapshot_end(r->state);
    buf_done(&r->commands);
    buf_done(&r->bits);
    body_free(r, &r->spare);
    r->copy = NULL;
    r->stage = STAGE_NONE;
    soft_done(&r->last_soft);
    on_happened(r, NULL);
    if (err->code) {
        log_event(err->code == ERR_NOMEM ? LOG_WARN : LOG_ERROR, "reader_failed", "why=\"%s\"", err->text);
        r->not_before_ms = now + r->limits->pause_ms;
    }
    if (err->code == ERR_NOMEM) {
        r->short_of = *err;
        (void)err_wrap(&r->short_of, "This master does not have enough memory to cache the state for large queries");
    } else if (err->code) {
        r->differed_ms = now;
        (void)snprintf(r->difference, sizeof r->difference, "%.159s", err->text);
    }
    reader_wake(r);
}

static void copy_begin(struct reader *r, uint64_t now_ms) {
    if (now_ms < r->not_before_ms) {
        if (r->short_of.code) requests_end(&r->waiting, ERR_NOMEM, r->short_of.text);
        return;
    }
    const struct copy_events events = {
        .loaded = on_loaded, .answered = on_answered, .happened = on_happened, .ended = on_ended, .ctx = r};
    if (state_snapshot_active(r->state)) return; /* the replica's goes first */
    r->short_of = (struct err){0};
    if (copy_open(r->loop, &events, r->limits->spare_bytes, &r->copy)) {
        (void)err_set(&r->short_of, ERR_NOMEM, "cannot start a thread");
        r->not_before_ms = now_ms + r->limits->pause_ms;
        return;
    }
    r->begun_ms = now_ms;
    r->stage = STAGE_WALK;
    state_snapshot_begin(r->state);
}

static void walk_slice(struct reader *r) {
    uint64_t until = clock_mono_us() + SLICE_US;
    bool end = false;
    int rc = 0;
    while (!end && rc == 0 && copy_snapshot_behind(r->copy) < AHEAD_BYTES) {
        rc = state_snapshot_more(r->state, WALK_BYTES, &r->bits, &end);
        if (r->bits.len >= HAND_BYTES || end) copy_snapshot(r->copy, &r->bits, end);
        if (clock_mono_us() >= until) break;
    }
    if (rc) copy_drop(r, r->limits->pause_ms);
    if (end) r->stage = STAGE_LOADS;
}

static void commands_hand_over(struct reader *r) {
    copy_commands(r->copy, &r->commands);
    if (copy_commands_behind(r->copy) <= r->limits->feed_bytes) return;
    log_event(LOG_WARN, "reader_behind", "bytes=%zu", copy_commands_behind(r->copy));
    copy_drop(r, r->limits->pause_ms);
}

/* ---- the turn ---- */

static void copy_turn(struct reader *r, uint64_t now_ms) {
    if (r->stage == STAGE_WALK) walk_slice(r);
    if (r->stage == STAGE_READY && !r->job) job_begin(r);
    if (r->stage == STAGE_READY && r->job && !r->job_given) job_prepare(r);
    if (r->stage != STAGE_ENDS) commands_hand_over(r);
    if (r->listener) r->used_ms = now_ms;
    if (r->stage != STAGE_READY || r->job || !queue_empty(&r->waiting) || now_ms < r->used_ms + r->limits->idle_ms)
        return;
    log_event(LOG_INFO, "reader_freed", "idle_ms=%" PRIu64, now_ms - r->used_ms);
    copy_drop(r, 0);
}

static void reader_turn(uv_timer_t *timer) {
    struct reader *r = timer->data;
    uint64_t now = clock_mono_ms();
    requests_expire(r, now);
    if (r->copy)
        copy_turn(r, now);
    else if (!queue_empty(&r->waiting))
        copy_begin(r, now);
    bool slices = r->stage == STAGE_WALK || (r->job && !r->job_given);
    if (slices || r->copy || !queue_empty(&r->waiting))
        (void)uv_timer_start(timer, reader_turn, slices ? STEP_MS : queue_empty(&r->waiting) ? TICK_MS : WAIT_MS, 0);
}

/* ---- what the replica's callbacks tell ---- */

static bool feeds(const struct reader *r) {
    return r->stage == STAGE_WALK || r->stage == STAGE_LOADS || r->stage == STAGE_READY;
}

void reader_applied(struct reader *r, struct position at, const uint8_t *command, size_t len) {
    if (feeds(r)) copy_command_add(&r->commands, at, command, len);
}

void reader_entry_applied(struct reader *r, uint64_t index, struct hash128 hash) {
    r->entry = index;
    if (!feeds(r)) return;
    copy_entry_add(&r->commands, index, hash);
    if (r->commands.failed)
        copy_drop(r, r->limits->pause_ms);
    else if (r->commands.len >= HAND_BYTES || r->listener)
        commands_hand_over(r);
}

void reader_walk_yield(struct reader *r) {
    if (r->stage == STAGE_WALK) copy_drop(r, 0);
}

void reader_state_replaced(struct reader *r) {
    copy_drop(r, 0);
}

void reader_alarms(const struct reader *r, struct alarms *ret) {
    if (r->differed_ms)
        alarms_add(ret, ALARM_READER_DIFFERS, r->differed_ms,
                   "compare state hashes with conclave hash, restart this master, and check its host for faulty RAM",
                   "the query cache no longer matches the cluster state: %s", r->difference);
}

/* ---- life ---- */

int reader_new(uv_loop_t *loop, const struct soft_sources *from, const struct reader_limits *limits,
               struct reader **ret) {
    struct reader *r = calloc(1, sizeof *r);
    if (!r) return ERR_NOMEM;
    r->loop = loop;
    r->from = *from;
    r->state = from->lead->state;
    r->entry = state_applied_index(r->state);
    r->limits = limits;
    queue_init(&r->waiting);
    queue_init(&r->asked);
    buf_init(&r->bits, SIZE_MAX / 2);
    buf_init(&r->commands, SIZE_MAX / 2);
    CHECK(uv_timer_init(loop, &r->timer) == 0);
    r->timer.data = r;
    *ret = r;
    return 0;
}

void reader_close(struct reader *r) {
    r->closing = true;
    uv_close((uv_handle_t *)&r->timer, NULL);
    copy_drop(r, 0);
    requests_end(&r->waiting, ERR_CLOSED, "This master is shutting down");
    requests_end(&r->asked, ERR_CLOSED, "This master is shutting down");
}

void reader_free(struct reader *r) {
    if (!r) return;
    CHECK(!r->copy && r->held == 0);
    free(r);
}
