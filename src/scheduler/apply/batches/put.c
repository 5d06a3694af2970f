/* SPDX-License-Identifier: Apache-2.0
 * Makes a batch, and takes its lines. A role with a limit gets a tenth of each bound, so that one team cannot use up
 * one of the cluster. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/apply/batches/batches.h"
#include "scheduler/state/batches/environment.h"
#include "scheduler/state/batches/identity.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/keys/seal_keys.h"
#include "scheduler/state/quota.h"

#define ROLE_PART 10

static const char *text_or(const char *text, const char *otherwise) {
    return text ? text : otherwise;
}

/* ---- bounds ---- */

struct load { /* of the batches in a role and below it */
    uint64_t batches, succeeded, input_bytes;
    const struct batch *spare; /* the oldest that has succeeded, and that no other needs */
};

/* A NULL role is the whole cluster. */
static struct load load_of(const struct state *state, const struct role *role) {
    struct load ret = {0};
    for (const struct batch *b = NULL; (b = state_batch_next(state, b ? b->number : 0));) {
        if (b->removed || (role && !role_within(batch_role(state, b), role->name))) continue;
        ret.batches++;
        ret.input_bytes += b->input_bytes + b->environment.len;
        if (b->succeeded < b->count) continue;
        ret.succeeded++;
        if (!ret.spare && !batch_open_dependent(state, b)) ret.spare = b;
    }
    return ret;
}

/* Returns the role if it has a limit, or else the next one above it that has. NULL: there is none. */
static const struct role *role_limited(const struct state *state, const struct role *role) {
    while (role && !*role->limit)
        role = state_role(state, role->above);
    return role;
}

/* *ret_spare is a batch that has to make space, or NULL. One of the lowest full role makes space in all above it. */
static enum outcome_code count_check(struct apply *a, const Conclave__Log__BatchPut *c,
                                     const struct batch **ret_spare) {
    const struct state *state = a->state;
    const struct role *role = role_limited(state, role_nearest(state, text_or(c->role, "*")));
    for (;; role = role_limited(state, state_role(state, role->above))) {
        const struct load load = load_of(state, role);
        bool full = load.batches >= (role ? STATE_BATCHES_MAX / ROLE_PART : STATE_BATCHES_MAX);
        if (full && !load.spare)
            return apply_refuse(a,
                                "The %s%.40s has reached its limit of %" PRIu64
                                " batches: use arrays, or remove batches with conclave batch rm",
                                role ? "role " : "cluster", role ? role->name : "", load.batches);
        *ret_spare = full || load.succeeded >= BATCHES_SUCCEEDED_KEPT ? load.spare : NULL;
        if (!role || *ret_spare) return OUTCOME_OK;
    }
}

static enum outcome_code input_bounds_check(struct apply *a, const struct role *own, const char *what, uint64_t bytes) {
    const struct state *state = a->state;
    const struct role *role = role_limited(state, own);
    const char *full = growth_refusal(state, NULL, bytes);
    if (full) return apply_refuse(a, "%s", full);
    for (;; role = role_limited(state, state_role(state, role->above))) {
        uint64_t most = state->config.state_bytes / BATCH_INPUTS_SHARE / (role ? ROLE_PART : 1);
        if (load_of(state, role).input_bytes + bytes > most)
            return apply_refuse(a,
                                "Batch %s in the %s%.30s are limited to %" PRIu64
                                " KiB: free space with conclave batch rm, or raise state_bytes",
                                what, role ? "role " : "cluster", role ? role->name : "", most >> 10);
        if (!role) return OUTCOME_OK;
    }
}

/* ---- put ---- */

static enum outcome_code after_check(struct apply *a, Conclave__Batches__Terms *terms) {
    uint32_t places[BATCH_RANGES_MAX];
    batch_range_places(terms, places);
    const struct batch like = {.parsed = terms, .count = batch_terms_count(terms), .range_places = places};
    for (size_t i = 0; i < terms->n_after; i++) {
        const struct batch *earlier = apply_batch_named(a, terms->after[i]->batch);
        if (!earlier) return OUTCOME_REFUSED;
        if (earlier->received < earlier->parsed->lines)
            return apply_refuse(a, "Cannot depend on batch %" PRIu64 " because its input is incomplete",
                                earlier->number);
        if (terms->after[i]->condition == AFTER(SAME_INDEX) && !batch_indices_equal(&like, earlier))
            return apply_refuse(a,
                                "Task indices do not match those of batch %" PRIu64
                                ": use the same indices, or depend on the whole batch",
                                earlier->number);
    }
    return OUTCOME_OK;
}

static const char *secret_missing(const struct state *state, const char *role, const Conclave__Services__Spec *spec) {
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; (use = spec_secret(spec, i)); i++)
        if (!state_secret(state, role, use->name, 0)) return use->name;
    return spec->pull_secret && !state_secret(state, role, spec->pull_secret, 0) ? spec->pull_secret : NULL;
}

static enum outcome_code put_check(struct apply *a, const Conclave__Log__BatchPut *c, const char *role) {
    struct policy policy;
    struct err err;
    if (!role_valid(role)) return apply_refuse(a, "Invalid role name '%.60s'", role);
    if (!batch_text_valid(text_or(c->name, "")) || !batch_text_valid(text_or(c->key, "")) ||
        !batch_text_valid(text_or(c->owner, "")))
        return apply_refuse(a,
                            "The batch name, key and owner must each be at most %d bytes, with no control characters",
                            BATCH_TEXT_MAX);
    if (batch_terms_read(c->terms, &policy, &err)) return apply_refuse(a, "%s", err.text);
    bool stated = spec_states_memory(c->terms->spec, &policy);
    policy_done(&policy);
    if (!stated && quota_limits_memory(a->state, role_nearest(a->state, role)))
        return apply_refuse(a, "Role %.40s has a memory limit, so the batch must reserve memory: specify --mem", role);
    const char *missing = secret_missing(a->state, role, c->terms->spec);
    if (missing)
        return apply_refuse(a, "Role %.40s has no secret %.60s: create it with conclave secret set", role, missing);
    const char *full =
        growth_refusal(a->state, NULL, bounds_count(RECORD_BATCH, conclave__batches__terms__get_packed_size(c->terms)));
    return full ? apply_refuse(a, "%s", full) : after_check(a, c->terms);
}

/* Environments share the bound of lines. */
static enum outcome_code environment_check(struct apply *a, const Conclave__Log__BatchPut *c, const char *role) {
    if (!c->has_environment) return OUTCOME_OK;
    if (!batch_environment_fits(c->environment.len))
        return apply_refuse(a, "The batch environment must be encrypted and at most 256 KiB");
    if (!seal_key_is_usable(a->state, c->environment.data)) return apply_refuse(a, SEAL_KEY_OUTDATED);
    return input_bounds_check(a, role_nearest(a->state, role), "lines and environments", c->environment.len);
}

/* The leader has checked the submitting job too, but its attempt may have ended before this command was committed. */
static enum outcome_code identity_check(struct apply *a, const Conclave__Log__BatchPut *c, const char *role,
                                        const struct task *submitter) {
    if (c->identity && (job_identity_parse(c->identity) < JOB_IDENTITY_JOB || !c->has_environment))
        return apply_refuse(a, "The batch identity must be job or submit, and needs an encrypted key");
    if (!c->by_job) return OUTCOME_OK;
    if (job_identity_now(a->state, submitter) != JOB_IDENTITY_SUBMIT)
        return apply_refuse(a, "Task %.48s can no longer submit batches", c->by_job);
    const struct batch *parent = batch_of_task(a->state, submitter);
    if (strcmp(role, batch_role(a->state, parent)) != 0 || strcmp(text_or(c->owner, ""), parent->owner) != 0)
        return apply_refuse(a, "A job can submit batches only for its own role and owner");
    return OUTCOME_OK;
}

/* Returns the inner framework of the role's batches, or 0. Sets the outcome's batch if one of them has the key. */
static uint32_t siblings_search(const struct apply *a, const char *role, const char *key) {
    uint32_t framework = 0;
    for (const struct batch *b = NULL; (b = state_batch_next(a->state, b ? b->number : 0));) {
        if (!framework && !strcmp(batch_role(a->state, b), role)) framework = b->framework;
        if (b->framework == framework && *key && !b->removed && !strcmp(b->key, key)) a->outcome->batch = b->number;
    }
    return framework;
}

static uint32_t framework_make(struct apply *a, const char *role) {
    struct framework *framework = framework_get(a->state, apply_inner_framework(a, role));
    if (!framework) return 0;
    text_set(&framework->name, "batches");
    framework->of_batches = true;
    return framework->number;
}

enum outcome_code apply_batch_put(struct apply *a, const Conclave__Log__BatchPut *c) {
    const char *role = text_or(c->role, "*");
    const struct task *submitter = c->by_job ? job_attempt_find(a->state, c->by_job) : NULL;
    const struct batch *spare = NULL;
    uint32_t framework = siblings_search(a, role, text_or(c->key, ""));
    if (a->outcome->batch) return OUTCOME_NO_CHANGE;
    if (put_check(a, c, role) != OUTCOME_OK || environment_check(a, c, role) != OUTCOME_OK ||
        identity_check(a, c, role, submitter) != OUTCOME_OK || count_check(a, c, &spare) != OUTCOME_OK)
        return OUTCOME_REFUSED;
    if (!framework) framework = framework_make(a, role);
    if (!framework) return OUTCOME_REFUSED;
    if (spare) batch_change(a->state, spare->number)->removed = true;
    struct batch *batch = record_put(a->state, RECORD_BATCH, ++a->state->batch_last);
    text_set(&batch->name, text_or(c->name, ""));
    text_set(&batch->key, text_or(c->key, ""));
    text_set(&batch->owner, text_or(c->owner, ""));
    batch->framework = framework;
    uint8_t *packed = scratch_reserve(a->state->scratch, conclave__batches__terms__get_packed_size(c->terms));
    bytes_set(&batch->terms, packed, conclave__batches__terms__pack(c->terms, packed));
    if (c->has_environment) bytes_set(&batch->environment, c->environment.data, c->environment.len);
    batch->root_right = c->root_right;
    batch->identity = job_identity_parse(c->identity);
    batch->parent = submitter ? batch_number_in(submitter->id) : 0;
    batch->parent_task = submitter ? submitter->number : 0;
    batch->held = c->held;
    batch->elastic =
        c->terms->has_elastic ? c->terms->elastic : !c->terms->no_requeue && role_is_elastic(a->state, role);
    batch->revision = 1;
    batch->since_ms = a->state->cluster_ms;
    batch->created_wall_ms = a->wall_ms;
    CHECK(batch_join(a->state, batch));
    a->outcome->batch = batch->number;
    return OUTCOME_OK;
}

/* ---- lines ---- */

enum outcome_code apply_batch_input(struct apply *a, const Conclave__Log__BatchInput *c) {
    const struct batch *known = apply_batch_named(a, c->batch);
    const struct bytes lines = {c->lines.data, c->lines.len};
    if (!known) return OUTCOME_NOT_FOUND;
    uint32_t count = batch_lines_count(lines);
    if (count == 0)
        return apply_refuse(a,
                            "Input chunks are limited to %d bytes. Each line must be newline-terminated UTF-8 of at "
                            "most %d bytes, with no NUL characters",
                            BATCH_INPUT_MAX, BATCH_LINE_MAX);
    if ((uint64_t)c->first + count <= known->received) return OUTCOME_NO_CHANGE;
    if (known->cancelled) return apply_refuse(a, "Batch %" PRIu64 " was cancelled: submit it again", known->number);
    if (c->first != known->received || count > known->parsed->lines - known->received)
        return apply_refuse(
            a, "Batch %" PRIu64 " has received %" PRIu32 " of %" PRIu32 " lines: send only the remaining lines",
            known->number, known->received, known->parsed->lines);
    const struct role *role = role_find(a->state, batch_role(a->state, known));
    if (input_bounds_check(a, role, "lines", bounds_count(RECORD_BATCH_INPUT, lines.len)) != OUTCOME_OK)
        return OUTCOME_REFUSED;
    struct batch *batch = batch_change(a->state, known->number);
    struct batch_input *input = record_put(a->state, RECORD_BATCH_INPUT, ++a->state->batch_input_last);
    input->batch = batch->number;
    input->first = c->first;
    bytes_set(&input->lines, lines.data, lines.len);
    batch_input_join(batch, input, count);
    batch->received += count;
    batch->since_ms = a->state->cluster_ms;
    return OUTCOME_OK;
}
