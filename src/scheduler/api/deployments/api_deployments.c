/* SPDX-License-Identifier: Apache-2.0
 * Submits, shows and cancels deployments. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/name_set.h"
#include "scheduler/api/aside.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/deployments/intent.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/run_rights.h"
#include "scheduler/api/volumes/volume_rights.h"
#include "scheduler/reader/volumes/point_rows.h"
#include "scheduler/state/services/deployments.h"
#include "scheduler/state/services/stacks.h"
#include "scheduler/state/sight.h"
#include "wire/names.h"

typedef Conclave__Deployments__Deployment Row;

static void *memory(const struct call *call, size_t size) {
    void *ret = arena_alloc(call->arena, size);
    CHECK(ret); /* An intent is far smaller than the arena of a call. */
    return ret;
}

/* ---- submitting ---- */

struct submitting {
    struct aside aside;
    struct submission submission;
    int rc;
    struct err err;
};

/* The steps check the permissions for each service. This keeps a user from storing a deployment in a foreign role or
 * watching a foreign service, and checks what has no dry run. Returns false after an error response. */
static bool submission_admit(const struct call *call, const struct submission *s, const char *role) {
    const struct state *state = call->lead->state;
    const Intent *intent = s->intent;
    struct err err;
    for (size_t i = 0; i < intent->n_services; i++) {
        const struct service *service = state_service_by_name(state, intent->services[i]->name);
        if (!service || caller_sees_role(call->caller, service_role(state, service))) continue;
        if (run_rights_service(call->caller, state, service, false, &err) == 0) continue;
        call_reply_text(call, 403, err.text);
        return false;
    }
    if (role && (strlen(role) > STATE_ID_MAX || !role_valid(role))) {
        call_reply_text(call, 400, "Invalid role name: " ROLE_RULE);
        return false;
    }
    if (role && !caller_runs(call->caller, role, NULL)) {
        call_reply_format(call, 403, "User '%s' lacks the 'run %.100s' permission", call->principal, role);
        return false;
    }
    for (size_t i = 0; i < intent->n_delete_volumes; i++) {
        const struct volume *volume = state_volume(state, intent->delete_volumes[i]);
        if (volume && !call_may_change_volume(call, volume->role, volume->name)) return false;
    }
    return true;
}

/* A service that is to be removed may be gone already, so the first one that has a role counts. If the request has
 * none, the caller's stack of that name does. Returns NULL if there is no such stack. */
static const char *role_of(const struct call *call, const struct submission *s) {
    const struct state *state = call->lead->state;
    const char *source = s->intent->source;
    for (size_t i = 0; i < s->intent->n_services; i++)
        if (s->definitions[i].spec || state_service_by_name(state, s->definitions[i].name))
            return submission_role(state, s, i);
    for (const struct service *other = NULL; source && (other = state_service_next(state, other ? other->number : 0));)
        if (!strcmp(other->source, source) && caller_runs(call->caller, service_role(state, other), NULL))
            return service_role(state, other);
    return NULL;
}

/* Without a role, the deployment belongs to no stack. */
static void submission_propose(const struct call *call, const struct submission *s, const char *role) {
    const Intent *intent = s->intent;
    Conclave__Deployments__Started draft = CONCLAVE__DEPLOYMENTS__STARTED__INIT;
    ProtobufCBinaryData packed = {conclave__deployments__intent__get_packed_size(intent), NULL};
    packed.data = arena_alloc(call->arena, packed.len);
    if (!packed.data) {
        call_reply_not_proposed(call, ERR_LIMIT);
        return;
    }
    (void)conclave__deployments__intent__pack(intent, packed.data);
    call_propose(call,
                 COMMAND(deployment_submit, .has_number = intent->has_number, .number = intent->number,
                         .has_ticket = intent->ticket != 0, .ticket = intent->ticket,
                         .role = (char *)(role ? role : "*"), .source = role ? intent->source : NULL, .intent = packed,
                         .services = (uint32_t)intent->n_services, .has_definitions = s->texts.len > 0,
                         .definitions = {s->texts.len, s->texts.data}, .has_more = intent->more, .more = intent->more),
                 &draft.base);
}

static void on_read(struct aside *aside) {
    struct submitting *s = (struct submitting *)aside;
    s->rc = submission_read(aside->call.request, &aside->arena, &s->submission, &s->err);
}

static void on_ready(struct aside *aside) {
    struct submitting *s = (struct submitting *)aside;
    const struct call *call = &aside->call;
    const char *role = s->rc ? NULL : role_of(call, &s->submission);
    if (s->rc == 0 && !submission_admit(call, &s->submission, role)) return;
    if (s->rc || submission_complete(call, &s->submission, &s->err))
        call_reply_text(call, err_http_status(s->err.code), s->err.text);
    else
        submission_propose(call, &s->submission, role);
}

static void on_released(struct aside *aside) {
    buf_done(&((struct submitting *)aside)->submission.texts);
}

void serve_submit_deployment(struct call *call) {
    struct submitting *s = aside_new(call, sizeof *s, COMPOSE_FILE_ARENA);
    if (!s) return;
    s->aside.release = on_released;
    aside_run(&s->aside, true, on_read, on_ready);
}

/* ---- one deployment ---- */

static bool is_own(const struct call *call, const struct deployment_record *d) {
    return !strcmp(d->user, call->principal) || caller_may(call->caller, RIGHT_ADMIN);
}

/* It may span roles, so the permission to view one of them is not enough. Returns NULL after an error response. */
static const struct deployment_record *deployment_find(const struct call *call) {
    const struct deployment_record *d =
        call->args->has_number ? state_deployment(call->lead->state, call->args->number) : NULL;
    if (d && (is_own(call, d) || caller_may(call->caller, RIGHT_VIEW))) return d;
    call_reply_text(call, 404, "Deployment not found: it is kept for 10 minutes; see conclave stack history");
    return NULL;
}

static const Intent *intent_of(const struct call *call, const struct deployment_record *d) {
    static const Intent empty = CONCLAVE__DEPLOYMENTS__INTENT__INIT;
    const Intent *intent =
        conclave__deployments__intent__unpack(&call->arena->allocator, d->intent.len, d->intent.data);
    return intent && intent->n_services == deployment_size(d) ? intent : &empty;
}

static void services_fill(const struct call *call, const struct deployment_record *d, Row *row) {
    const Intent *intent = intent_of(call, d);
    Conclave__Deployments__Progress *all = memory(call, intent->n_services * sizeof *all);
    row->services = memory(call, intent->n_services * sizeof(Conclave__Deployments__Progress *));
    for (uint32_t i = 0; i < intent->n_services; i++) {
        const struct deployment_entry entry = deployment_entry(d, i);
        Conclave__Deployments__Progress *p = row->services[row->n_services++] = &all[i];
        conclave__deployments__progress__init(p);
        p->name = intent->services[i]->name;
        p->has_version = entry.version != 0;
        p->version = entry.version;
        p->has_stopped = p->stopped = (entry.marks & MARK_STOPPED) != 0;
        p->has_switched = p->switched = (entry.marks & MARK_SWITCHED) != 0;
        p->has_acted = p->acted = (entry.marks & MARK_ACTED) != 0;
        p->has_skipped = p->skipped =
            intent->services[i]->action && !p->acted && ((entry.marks & MARK_SKIPPED) || d->failed_phase);
    }
}

static const struct revision *revision_of(const struct state *state, const struct deployment_record *d) {
    const struct stack_record *stack = d->switched ? state_stack(state, d->role, d->source) : NULL;
    for (uint32_t i = stack ? stack->revision_count : 0; i-- > 0;)
        if (stack->revisions[i]->ticket == d->ticket && stack->revisions[i]->action == REVISION_UP)
            return stack->revisions[i];
    return NULL;
}

static void verdict_fill(const struct state *state, const struct deployment_record *d, Row *row) {
    const struct revision *revision = revision_of(state, d);
    const char *status = d->phase == DEPLOY_DONE ? "succeeded" : d->phase == DEPLOY_FAILED ? "failed" : "running";
    uint32_t phase = d->phase;
    row->has_revision = revision != NULL;
    row->revision = revision ? revision->ordinal : 0;
    if (d->failed_phase) {
        row->failure = d->failure;
        row->failed_phase = (char *)deployment_phase_name(d->failed_phase);
        row->has_failure_status = d->failure_status != 0;
        row->failure_status = d->failure_status;
        row->failure_code = *d->failure_code ? d->failure_code : NULL;
    } else if (d->phase == DEPLOY_DONE && revision && revision_in_progress(revision)) {
        status = "running";
        phase = DEPLOY_DEPLOYING;
    } else if (d->phase == DEPLOY_DONE && revision && revision->status != REVISION_DEPLOYED) {
        status = revision_status_name(revision);
        phase = revision->status == REVISION_FAILED ? DEPLOY_FAILED : DEPLOY_DONE;
        row->failure = *revision->failure ? revision->failure : NULL;
    }
    row->status = (char *)status;
    row->phase = (char *)deployment_phase_name(phase);
}

void serve_get_deployment(struct call *call) {
    const struct deployment_record *d = deployment_find(call);
    Row row = CONCLAVE__DEPLOYMENTS__DEPLOYMENT__INIT;
    char job[POINT_ID_TEXT];
    if (!d) return;
    row.number = d->number;
    row.ticket = d->ticket;
    row.source = *d->source ? d->source : NULL;
    row.role = d->role;
    row.user = *d->user ? d->user : NULL;
    row.switched = d->switched;
    row.finished = !deployment_is_active(d);
    row.job = d->job && d->phase == DEPLOY_SNAPSHOTTING ? point_id_text(d->job, job) : NULL;
    if (d->report.len)
        row.report = conclave__deployments__report__unpack(&call->arena->allocator, d->report.len, d->report.data);
    services_fill(call, d, &row);
    verdict_fill(call->lead->state, d, &row);
    reply_message(call->x, &row.base);
}

/* Returns the first of the names that is not a service of the intent, or NULL. */
static const char *entries_find(const Intent *intent, const Conclave__Deployments__Cancel *body, uint32_t *ret,
                                size_t *ret_count) {
    struct map wanted = {0}, found = {0};
    const char *unknown = NULL;
    for (size_t i = 0; i < body->n_services; i++)
        (void)name_set_add(&wanted, body->services[i]);
    for (uint32_t i = 0; i < intent->n_services; i++)
        if (name_set_find(&wanted, intent->services[i]->name) && name_set_add(&found, intent->services[i]->name))
            ret[(*ret_count)++] = i;
    for (size_t i = 0; !unknown && i < body->n_services; i++)
        if (!name_set_find(&found, body->services[i])) unknown = body->services[i];
    map_done(&wanted);
    map_done(&found);
    return unknown;
}

void serve_cancel_deployment(struct call *call) {
    const struct deployment_record *d = deployment_find(call);
    const Conclave__Deployments__Cancel *body = d ? call_body_or_reply(call) : NULL;
    if (!body) return;
    if (!is_own(call, d)) {
        call_reply_text(call, 403, "Only its author or an administrator can cancel a deployment");
        return;
    }
    uint32_t *entries = memory(call, body->n_services * sizeof *entries);
    size_t count = 0;
    const char *unknown = entries_find(intent_of(call, d), body, entries, &count);
    if (unknown) {
        call_reply_format(call, 400, "services: %.63s is not part of deployment %" PRIu64, unknown, d->number);
        return;
    }
    Conclave__Deployments__Started draft = CONCLAVE__DEPLOYMENTS__STARTED__INIT;
    draft.number = d->number;
    call_propose(call,
                 COMMAND(deployment_cancel, .deployment = d->number, .n_entries = count, .entries = entries,
                         .has_if_unchanged = body->if_unchanged, .if_unchanged = body->if_unchanged),
                 &draft.base);
}
