/* SPDX-License-Identifier: Apache-2.0
 * Records deployments and their progress (state/services/deployments.h). */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/apply/services/apply_stacks.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/requests/change_result.h"
#include "scheduler/state/services/deployments.h"
#include "wire/names.h"

/* A full state must still accept a deployment that adds nothing to it, such as one that scales a service down. */
#define UNCOUNTED_PART_BYTES (4u << 20)
#define PARTS_MAX            4096 /* A lookup of one deployment's parts passes those of the others. */

#define TOO_MANY "Too many deployments are in progress: try again when some have finished"

static const char *user_of(const struct apply *a) {
    const char *user = a->outcome->command->message->principal;
    return user ? user : "";
}

static struct deployment_record *deployment_change(struct state *state, uint64_t number) {
    return tally_touch(state, RECORD_DEPLOYMENT, number);
}

/* `data` may be NULL for zeros. */
static void bytes_append(struct bytes *to, const uint8_t *data, size_t len) {
    if (!len) return;
    uint8_t *all = calloc(1, to->len + len);
    CHECK(all);
    if (to->len) memcpy(all, to->data, to->len);
    if (data) memcpy(all + to->len, data, len);
    bytes_set(to, all, to->len + len);
    free(all);
}

/* ---- submission ---- */

static uint64_t deployment_bytes(const struct deployment_record *d) {
    return d->intent.len + d->entries.len + d->report.len;
}

struct usage {
    uint64_t count, bytes;
};

/* Drops the oldest ended deployments of a user, or of everyone if `user` is NULL, until the rest is below a limit. */
static void ended_deployments_drop(struct state *state, const char *user, struct usage limit) {
    struct usage used = {0};
    const struct deployment_record *d;
    for (uint64_t number = 0; (d = state_deployment_next(state, number)); number = d->number)
        if (!user || !strcmp(d->user, user)) used = (struct usage){used.count + 1, used.bytes + deployment_bytes(d)};
    for (uint64_t number = 0; (d = state_deployment_next(state, number));) {
        bool is_needless = used.count >= limit.count || used.bytes > limit.bytes ||
                           state->cluster_ms >= time_add(d->ended_ms, DEPLOYMENT_KEEP_MS);
        number = d->number;
        if (deployment_is_active(d) || !is_needless || (user && strcmp(d->user, user) != 0)) continue;
        used = (struct usage){used.count - 1, used.bytes - deployment_bytes(d)};
        record_drop(state, RECORD_DEPLOYMENT, number);
    }
}

/* A user can take a quarter of what the other users have left, so that several greedy users still leave some for the
 * rest. Without users, everything belongs to the user "". */
static bool exceeds_share(const struct apply *a, uint64_t own, uint64_t others, uint64_t limit) {
    uint64_t left = limit > others ? limit - others : 0;
    return own > (*user_of(a) ? (left + 3) / 4 : left);
}

static void usage_add(struct usage *usage, uint64_t bytes) {
    usage->count++;
    usage->bytes += bytes;
}

/* Role quotas apply only at the switch, so staged definitions get a share of the state for each user instead. */
static enum outcome_code parts_check(struct apply *a, uint64_t added) {
    const struct state *state = a->state;
    const struct deployment_part *part;
    struct usage own = {1, added}, others = {0};
    for (uint64_t number = 0; (part = slab_next(&state->deployment_parts, number, &number)); number++)
        usage_add(strcmp(state_deployment(state, part->deployment)->user, user_of(a)) ? &others : &own,
                  part->definitions.len);
    if (exceeds_share(a, own.count, others.count, PARTS_MAX)) return apply_refuse(a, TOO_MANY);
    if (own.bytes > UNCOUNTED_PART_BYTES && exceeds_share(a, own.bytes, others.bytes, state->config.state_bytes))
        return apply_refuse(a, "Your deployments in progress exceed your share of state_bytes: wait until some have "
                               "finished, or raise it (conclave config set)");
    const char *full = own.bytes + others.bytes > UNCOUNTED_PART_BYTES
                           ? growth_refusal(state, NULL, bounds_count(RECORD_DEPLOYMENT_PART, added))
                           : NULL;
    return full ? apply_refuse(a, "%s", full) : OUTCOME_OK;
}

static enum outcome_code limits_check(struct apply *a, const Conclave__Log__DeploymentSubmit *c, uint64_t added) {
    struct usage own = {!c->has_number, added}, others = {0};
    for (const struct deployment_record *d = NULL; (d = state_deployment_next(a->state, d ? d->number : 0));)
        if (deployment_is_active(d)) usage_add(strcmp(d->user, user_of(a)) ? &others : &own, deployment_bytes(d));
    if ((!c->has_number && exceeds_share(a, own.count, others.count, DEPLOYMENTS_ACTIVE_MAX)) ||
        exceeds_share(a, own.bytes, others.bytes, DEPLOYMENTS_BYTES_MAX))
        return apply_refuse(a, TOO_MANY);
    return c->definitions.len ? parts_check(a, c->definitions.len) : OUTCOME_OK;
}

static enum outcome_code submit_check(struct apply *a, const Conclave__Log__DeploymentSubmit *c) {
    const struct deployment_record *known = c->has_number ? state_deployment(a->state, c->number) : NULL;
    if (c->has_number && (!known || known->phase != DEPLOY_STAGING || strcmp(known->user, user_of(a)) != 0))
        return apply_refuse(a, "Deployment %" PRIu64 " has expired, or was already submitted: run the command again",
                            c->number);
    if (strlen(c->role) > STATE_ID_MAX || !role_valid(c->role)) return apply_refuse(a, "Invalid role: " ROLE_RULE);
    if (c->source && strlen(c->source) > SERVICE_SOURCE_MAX)
        return apply_refuse(a, "The service source must be at most %d bytes", SERVICE_SOURCE_MAX);
    if (c->definitions.len && c->definitions.data[c->definitions.len - 1])
        return apply_refuse(a, "The definitions are malformed");
    if ((uint64_t)c->services + (known ? deployment_size(known) : 0) > DEPLOYMENT_SERVICES_MAX ||
        c->intent.len + (known ? known->intent.len : 0) > DEPLOYMENT_INTENT_MAX)
        return apply_refuse(a, "The deployment is too large: change at most %d services at a time", SERVICE_PUTS_MAX);
    if (ticket_issued_check(a, c->ticket) != OUTCOME_OK) return OUTCOME_REFUSED;
    return limits_check(a, c, c->intent.len + (uint64_t)c->services * DEPLOYMENT_ENTRY_BYTES);
}

static struct deployment_record *deployment_add(struct apply *a, const Conclave__Log__DeploymentSubmit *c) {
    struct state *state = a->state;
    /* A user's own records go first, so that a busy user does not take the status from the others' clients. */
    if (*user_of(a))
        ended_deployments_drop(state, user_of(a), (struct usage){DEPLOYMENTS_MAX / 4, DEPLOYMENTS_BYTES_MAX / 4});
    ended_deployments_drop(state, NULL, (struct usage){DEPLOYMENTS_MAX, DEPLOYMENTS_BYTES_MAX});
    struct deployment_record *d = record_put(state, RECORD_DEPLOYMENT, ++state->deployment_last);
    d->ticket = c->ticket ? c->ticket : ++state->ticket_last;
    d->phase = DEPLOY_STAGING;
    d->created_wall_ms = a->wall_ms;
    text_set(&d->user, user_of(a));
    state->deployments_active++;
    return d;
}

enum outcome_code apply_deployment_submit(struct apply *a, const Conclave__Log__DeploymentSubmit *c) {
    if (submit_check(a, c) != OUTCOME_OK) return OUTCOME_REFUSED;
    struct deployment_record *d = c->has_number ? deployment_change(a->state, c->number) : deployment_add(a, c);
    if (!deployment_size(d) || !*d->source) deployment_stack_set(a->state, d, c->role, c->source);
    if (c->definitions.len) {
        struct deployment_part *part = record_put(a->state, RECORD_DEPLOYMENT_PART, ++a->state->deployment_part_last);
        part->deployment = d->number;
        part->first = deployment_size(d);
        bytes_set(&part->definitions, c->definitions.data, c->definitions.len);
    }
    bytes_append(&d->intent, c->intent.data, c->intent.len); /* Concatenated messages are read as one. */
    bytes_append(&d->entries, NULL, (size_t)c->services * DEPLOYMENT_ENTRY_BYTES);
    if (!c->more) deployment_phase_enter(a->state, d, DEPLOY_CHECKING);
    return OUTCOME_OK;
}

/* ---- steps ---- */

static bool is_too_long(const char *text) {
    return text && strlen(text) > DEPLOYMENT_TEXT_MAX;
}

enum outcome_code deployment_step_check(struct apply *a, const Conclave__Log__DeploymentStep *c) {
    const struct deployment_record *d = state_deployment(a->state, c->deployment);
    if (!d || !deployment_is_active(d) || c->phase < d->phase)
        return apply_refuse(a, "Deployment %" PRIu64 " has ended, or was canceled", c->deployment);
    bool skips_failure = c->phase == DEPLOY_RELEASING && d->phase != DEPLOY_RELEASING;
    if (c->phase > DEPLOY_DONE || skips_failure || (c->failure && c->phase >= DEPLOY_RELEASING) ||
        c->marks > UINT8_MAX || is_too_long(c->failure) || is_too_long(c->failure_code))
        return apply_refuse(a, "The step of deployment %" PRIu64 " is malformed", c->deployment);
    for (size_t i = 0; i < c->n_entries; i++) {
        if (c->entries[i] >= deployment_size(d)) return apply_refuse(a, "The deployment has no such service");
        if (c->phase != DEPLOY_SWITCHING && (deployment_entry(d, c->entries[i]).marks & MARK_SKIPPED))
            return apply_refuse(a, "This step of deployment %" PRIu64 " was canceled", c->deployment);
    }
    return OUTCOME_OK;
}

/* `result` has the services that the step's command has changed, in the order of the step's entries. */
static void step_record(struct apply *a, const Conclave__Log__DeploymentStep *c,
                        const Conclave__Log__ChangeResult *result) {
    struct deployment_record *d = deployment_change(a->state, c->deployment);
    for (size_t i = 0; i < c->n_entries; i++) {
        struct deployment_entry entry = deployment_entry(d, c->entries[i]);
        entry.marks |= (uint8_t)c->marks;
        if (result && i < result->n_services) {
            entry.revision = result->services[i]->revision;
            entry.version = result->services[i]->version;
        }
        deployment_entry_set(d, c->entries[i], entry);
    }
    d->switched |= (c->marks & MARK_SWITCHED) != 0;
    if (c->has_cursor) {
        d->cursor = c->cursor;
        d->job = 0;
    }
    if (d->report.len + c->report.len <= DEPLOYMENT_REPORT_MAX) bytes_append(&d->report, c->report.data, c->report.len);
    deployment_phase_enter(a->state, d, c->phase);
    if (!c->failure) return;
    d->failure_status = c->failure_status;
    text_set(&d->failure_code, c->failure_code);
    deployment_fail(a->state, d, c->failure);
}

enum outcome_code apply_deployment_step(struct apply *a, const Conclave__Log__DeploymentStep *c) {
    if (a->outcome->command->message->step) return apply_refuse(a, "A command can have only one deployment step");
    if (deployment_step_check(a, c) != OUTCOME_OK) return OUTCOME_REFUSED;
    step_record(a, c, NULL);
    return OUTCOME_OK;
}

void deployment_step_follow(struct apply *a, const Conclave__Log__Command *command) {
    enum outcome_code code = a->outcome->code;
    struct change_result result;
    if (!command->step || (code != OUTCOME_OK && code != OUTCOME_NO_CHANGE)) return;
    const struct deployment_record *d = state_deployment(a->state, command->step->deployment);
    if (!d || !deployment_is_active(d) || command->step->phase < d->phase) return; /* The command was about it. */
    change_result_of_outcome(a->state, a->outcome, &result);
    step_record(a, command->step, &result.message);
    change_result_done(&result);
    if (command->volume_snapshot) deployment_change(a->state, d->number)->job = command->volume_snapshot->job;
    a->outcome->code = OUTCOME_OK;
}

/* ---- cancellation ---- */

/* An action that has stopped its service must also start it again. */
static enum outcome_code actions_skip(struct apply *a, const struct deployment_record *d,
                                      const Conclave__Log__DeploymentCancel *c) {
    enum outcome_code code = OUTCOME_NO_CHANGE;
    for (size_t i = 0; i < c->n_entries; i++) {
        if (c->entries[i] >= deployment_size(d)) continue;
        struct deployment_entry entry = deployment_entry(d, c->entries[i]);
        if (entry.marks & (MARK_ACTION_BEGUN | MARK_ACTION_RESUMED | MARK_ACTED | MARK_SKIPPED)) continue;
        entry.marks |= MARK_SKIPPED;
        deployment_entry_set(deployment_change(a->state, d->number), c->entries[i], entry);
        code = OUTCOME_OK;
    }
    return code;
}

enum outcome_code apply_deployment_cancel(struct apply *a, const Conclave__Log__DeploymentCancel *c) {
    const struct deployment_record *d = state_deployment(a->state, c->deployment);
    if (!d || d->phase >= DEPLOY_RELEASING) return OUTCOME_NO_CHANGE;
    if (c->n_entries) return d->phase >= DEPLOY_PREPARING ? actions_skip(a, d, c) : OUTCOME_NO_CHANGE;
    if (c->if_unchanged && d->phase > DEPLOY_SNAPSHOTTING) return OUTCOME_NO_CHANGE;
    if (d->phase == DEPLOY_SWITCHING && d->switched)
        return apply_refuse(a, "The deployment is switching its services: try again in a moment");
    deployment_fail(a->state, deployment_change(a->state, d->number), "the deployment was canceled");
    return OUTCOME_OK;
}

void deployment_removals_apply(struct apply *a, const Conclave__Log__Deployment *d) {
    for (size_t i = 0; d && i < d->n_removes; i++) {
        const struct service *service = state_service_by_name(a->state, d->removes[i]);
        Conclave__Log__ServiceRemove removal = CONCLAVE__LOG__SERVICE_REMOVE__INIT;
        removal.name = d->removes[i];
        if (!service || service->removed) continue;
        sums_subject_set(a, service->name);
        (void)apply_service_remove(a, &removal);
        (void)service_claim(a->state, service, d->ticket);
    }
}
