/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/batches/writes.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"
#include "scheduler/api/batches/identity.h"
#include "scheduler/agents/agents.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/changes/response_formats.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/job_access.h"
#include "services/body/batch.h"
#include "conclave/batch_api.pb-c.h"
#include "scheduler/api/confinement.h"
#include "scheduler/node/keyring.h"
#include "scheduler/reader/batches/answers.h"
#include "scheduler/state/batches/environment.h"
#include "wire/json.h"
#include "wire/secrets/environment.h"

static void put_submit(const struct call *call, Conclave__Log__BatchPut *put) {
    struct hash128 terms = batch_terms_hash(put->terms);
    call_propose_with(call, COMMAND_OF(batch_put, put),
                      (struct proposal_options){.raw_draft = {sizeof terms, (uint8_t *)&terms}});
}

static int rights_check(const struct caller *user, const char *role, const Conclave__Services__Spec *spec,
                        struct err *err) {
    return caller_may(user, RIGHT_ADMIN) ? 0 : run_rights_spec(user, role, spec, err);
}

struct author {              /* of a request */
    struct caller user;      /* whose permissions count */
    const struct batch *job; /* that acts for the user, or NULL */
    char *task;              /* its attempt, or NULL */
};

static void author_find(const struct call *call, struct author *ret) {
    *ret = (struct author){.user = *call->caller};
    if (!caller_is_job(call->caller)) return;
    job_submitter_find(call->lead->state, call->caller->job.batch, &ret->user);
    ret->job = state_batch(call->lead->state, call->caller->job.batch);
    ret->task = (char *)call->caller->job.task;
}

/* ---- a new batch ---- */

/* Fills in what follows from the role and from the author. */
static int put_complete(const struct call *call, const struct author *author, struct compose_batch *b,
                        struct arena *arena, struct err *err) {
    if (author->task && !author->job) return err_set(err, ERR_FORBIDDEN, "The submitting job has ended");
    if (author->job) child_defaults_set(call->lead->state, author->job, b);
    if (!b->role) b->role = "*";
    b->identity = identity_choose(call->lead->state, b);
    return b->identity ? identity_key_add(b, arena, err) : 0;
}

static int put_check(const struct call *call, const struct author *author, const struct compose_batch *b,
                     struct err *err) {
    struct policy policy;
    int rc =
        confinement_of_spec(&author->user, b->role, author->job ? author->job->parsed->spec : NULL, b->terms.spec, err);
    if (rc == 0) rc = rights_check(&author->user, b->role, b->terms.spec, err);
    if (rc == 0) rc = batch_terms_read(&b->terms, &policy, err);
    if (rc) return rc;
    policy_done(&policy);
    if (author->job && child_check(call->lead->state, author->job, b, err)) return ERR_FORBIDDEN;
    /* Apply judges these two as well, but an environment is sealed under them before that. */
    if (b->environment.len && (strlen(b->role) > STATE_ID_MAX || (b->key && !batch_text_valid(b->key))))
        return err_set(err, ERR_INVALID, "The batch role or key is too long or contains a control character");
    const char *fault = environment_fault(b->environment.data, b->environment.len);
    if (fault) return err_set(err, ERR_INVALID, "inherited_environment: %s", fault);
    for (size_t i = 0; i < b->terms.n_after; i++)
        if (!batch_in_sight(call->lead->state, call->caller, b->terms.after[i]->batch))
            return err_set(err, ERR_NOT_FOUND, "Dependency batch %" PRIu64 " not found: see conclave batch ls",
                           b->terms.after[i]->batch);
    return 0;
}

struct waiting_put { /* for the key of secrets to reach a majority */
    struct key_waiter waiter;
    struct call call;
};

static void put_serve(const struct call *call, bool may_wait);

static void on_client_gone(void *ctx) {
    struct waiting_put *w = ctx;
    queue_remove(&w->waiter.in_ring);
    free(w);
}

static void on_key_settled(struct key_waiter *waiter) {
    struct waiting_put *w = (struct waiting_put *)waiter;
    http_exchange_on_closed(w->call.x, NULL, NULL);
    put_serve(&w->call, false);
    free(w);
}

/* Returns NULL if the call is answered, or will be served again. */
static const struct key *sealer_get(const struct call *call, bool may_wait) {
    const struct key *key = NULL;
    struct err err;
    int rc = keyring_sealer(call->lead->keyring, &key, &err);
    if (rc == ERR_BUSY && may_wait) {
        struct waiting_put *w = malloc(sizeof *w);
        CHECK(w);
        *w = (struct waiting_put){.waiter.done = on_key_settled, .call = *call};
        w->call.arena = NULL;
        keyring_await(call->lead->keyring, &w->waiter);
        http_exchange_on_closed(call->x, on_client_gone, w);
    } else if (rc == ERR_BUSY) {
        reply_unavailable(call->x, err.text);
    } else if (rc) {
        call_reply_text(call, 409, err.text);
    }
    return rc ? NULL : key;
}

/* A put that would be refused anyway makes no key. */
static void seal_and_propose(const struct call *call, Conclave__Log__BatchPut *put, ProtobufCBinaryData environment,
                             bool may_wait) {
    put->has_environment = true;
    int rc = leader_would_propose(call->lead, COMMAND_OF(batch_put, put));
    if (rc) call_reply_not_proposed(call, rc);
    const struct key *key = rc ? NULL : sealer_get(call, may_wait);
    if (!key) return;
    put->environment.len = ENVIRONMENT_KEY_BYTES + environment.len + SECRET_SEAL_BYTES;
    put->environment.data = malloc(put->environment.len);
    CHECK(put->environment.data);
    memcpy(put->environment.data, key->id, ENVIRONMENT_KEY_BYTES);
    key_seal(key, &(struct seal_label){put->role, put->key ? put->key : "", ENVIRONMENT_KIND, 0}, environment.data,
             environment.len, put->environment.data + ENVIRONMENT_KEY_BYTES);
    put_submit(call, put);
    free(put->environment.data);
}

static void put_propose(const struct call *call, const struct author *author, struct compose_batch *b, bool may_wait) {
    Conclave__Log__BatchPut put = CONCLAVE__LOG__BATCH_PUT__INIT;
    put.terms = &b->terms;
    put.role = (char *)b->role;
    put.name = (char *)b->name;
    put.key = (char *)b->key;
    put.has_held = put.held = b->held;
    bool may_be_root = caller_runs(&author->user, b->role, "root") && (!author->job || author->job->root_right);
    put.has_root_right = put.root_right = b->terms.spec->image && b->terms.spec->user && may_be_root;
    const char *owner = author->job ? author->job->owner : call->principal;
    put.owner = *owner ? (char *)owner : NULL;
    put.identity = b->identity ? (char *)job_identity_name(b->identity) : NULL;
    put.by_job = author->task;
    if (b->environment.len)
        seal_and_propose(call, &put, b->environment, may_wait);
    else
        put_submit(call, &put);
}

static void put_serve(const struct call *call, bool may_wait) {
    struct compose_batch b = {0};
    struct author author;
    struct arena arena;
    struct err err = {0};
    arena_init(&arena, COMPOSE_BODY_ARENA);
    int rc = compose_batch_read(call->request->body, call->request->body_len, &arena, &b, &err);
    author_find(call, &author);
    if (rc == 0) rc = put_complete(call, &author, &b, &arena, &err);
    if (rc == 0) rc = put_check(call, &author, &b, &err);
    if (rc)
        call_reply_text(call, err_http_status(rc), err.text);
    else
        put_propose(call, &author, &b, may_wait);
    if (b.environment.len) explicit_bzero(b.environment.data, b.environment.len);
    arena_done(&arena);
}

void serve_create_batch(struct call *call) {
    put_serve(call, true);
}

/* ---- changes ---- */

/* A job cannot retry its own batch, because its tasks could then keep each other running forever. */
static int job_change_check(const struct call *call, const struct batch *batch, struct err *err) {
    uint64_t own = call->caller->job.batch;
    if (batch->parent == own || (batch->number == own && call->operation->id == API_cancel_batch)) return 0;
    return err_set(err, ERR_FORBIDDEN,
                   "A job can only cancel itself and change the batches that it submitted: change batch %" PRIu64
                   " as a user",
                   batch->number);
}

/* Only a caller that could have made the batch, if only confined, may change it. Lines are the caller's own commands,
 * so they need the rights with which the batch runs. Returns NULL if the call is answered. */
static const void *change_read(const struct call *call, const struct batch *batch) {
    struct err err = {0};
    const char *role = batch_role(call->lead->state, batch);
    struct author author;
    author_find(call, &author);
    int rc = author.task ? job_change_check(call, batch, &err) : 0;
    if (rc == 0)
        rc = call->operation->id == API_add_batch_lines
                 ? rights_check(&author.user, role, batch->parsed->spec, &err)
                 : run_rights_stored(&author.user, role, batch->parsed->spec, &err);
    const void *body = rc ? NULL : call_body(call, &err);
    if (!body) call_reply_text(call, err_http_status(rc ? rc : err.code), err.text);
    return body;
}

/* A client that goes on with an upload must have the lines with which that began. */
static int line_check(const struct batch *batch, uint64_t place, const char *line, struct err *err) {
    size_t len = strlen(line);
    if (len > BATCH_LINE_MAX || strchr(line, '\n'))
        return err_set(err, ERR_INVALID, "Line %" PRIu64 " contains a newline or exceeds %d bytes", place + 1,
                       BATCH_LINE_MAX);
    const struct bytes known = place < batch->received ? batch_line(batch, (uint32_t)place) : (struct bytes){0};
    if (!known.data || (known.len == len && !memcmp(known.data, line, len))) return 0;
    return err_set(err, ERR_EXISTS,
                   "Batch %" PRIu64 " already has different content for line %" PRIu64
                   ": create a new batch to change the input",
                   batch->number, place + 1);
}

void batch_lines_serve(const struct call *call, const struct batch *batch) {
    const Conclave__BatchApi__Lines *body = change_read(call, batch);
    struct err err = {0};
    struct buf text;
    if (!body) return;
    int rc = body->n_lines && body->n_lines <= CONCLAVE__BATCH_API__LINES__LIMIT__MOST
                 ? 0
                 : err_set(&err, ERR_INVALID, "lines: a request must contain 1 to %d lines",
                           CONCLAVE__BATCH_API__LINES__LIMIT__MOST);
    /* Apply takes only a part that is all new or all known. */
    uint32_t known = batch->received > body->first && batch->received - body->first < body->n_lines
                         ? batch->received - body->first
                         : 0;
    buf_init(&text, BATCH_INPUT_MAX);
    for (size_t i = 0; i < body->n_lines && rc == 0; i++) {
        rc = line_check(batch, body->first + i, body->lines[i], &err);
        if (i < known) continue;
        (void)buf_append_str(&text, body->lines[i]);
        if (buf_append_byte(&text, '\n')) rc = err_set(&err, ERR_NOMEM, "Out of memory");
    }
    if (rc)
        call_reply_text(call, err_http_status(rc), err.text);
    else
        call_propose(
            call,
            COMMAND(batch_input, .batch = batch->number, .first = body->first + known, .lines = {text.len, text.data}),
            NULL);
    buf_done(&text);
}

void batch_change_serve(const struct call *call, const struct batch *batch, const char *what) {
    const Conclave__BatchApi__Change *body = change_read(call, batch);
    if (body)
        call_propose(call,
                     COMMAND(batch_change, .batch = batch->number, .what = (char *)what,
                             .by_job = caller_is_job(call->caller) ? (char *)call->caller->job.task : NULL,
                             .has_if_revision = body->has_if_revision, .if_revision = body->if_revision,
                             .n_indices = body->n_indices, .indices = body->indices),
                     NULL);
}

/* As in Slurm, whoever may change a batch may lower its time limit, but only an operator may raise it. Apply checks
 * that again, because another update may be ahead in the log. */
void batch_update_serve(const struct call *call, const struct batch *batch) {
    const Conclave__BatchApi__Update *body = change_read(call, batch);
    if (!body) return;
    const bool may_extend = !caller_is_job(call->caller) && caller_may(call->caller, RIGHT_OPERATE);
    const bool sets_time = body->has_time_limit_ms && body->time_limit_ms != batch_time_limit_ms(batch);
    const struct agent *outdated = sets_time ? agents_with_fixed_time_limit(call->parts->agents, batch) : NULL;
    const bool extends = sets_time && batch_time_limit_grows(batch, body->time_limit_ms);
    const struct agent *absent =
        extends && call->lead->current ? agents_absent_from_batch(call->parts->agents, batch) : NULL;
    if (!body->has_time_limit_ms && !body->has_max_running)
        call_reply_text(call, 400, "Nothing to update: specify time_limit_ms, max_running or both");
    else if (body->time_limit_ms > BATCH_TIME_MAX_MS)
        call_reply_text(call, 400, "time_limit_ms: the time limit must not exceed 365 days; use 0 for no limit");
    else if (extends && !may_extend)
        call_reply_text(call, 403, "Raising or removing a time limit requires the operate permission: ask an operator");
    else if (outdated)
        call_reply_format(call, 409,
                          "The agent on %.64s is too old to change the time limit of its running task: upgrade it",
                          outdated->hostname);
    else if (absent)
        call_reply_format(call, 409,
                          "The agent on %.64s is not connected, so its task would end at the old time limit: start the "
                          "agent, or try again when it is unreachable",
                          absent->hostname);
    else
        call_propose(call,
                     COMMAND(batch_change, .batch = batch->number, .what = (char *)"update",
                             .by_job = caller_is_job(call->caller) ? (char *)call->caller->job.task : NULL,
                             .has_if_revision = body->has_if_revision, .if_revision = body->if_revision,
                             .has_time_limit_ms = body->has_time_limit_ms, .time_limit_ms = body->time_limit_ms,
                             .has_max_running = body->has_max_running, .max_running = body->max_running,
                             .has_may_extend = may_extend, .may_extend = may_extend),
                     NULL);
}
