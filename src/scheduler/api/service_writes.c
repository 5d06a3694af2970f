/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/service_writes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "conclave/catalog.pb-c.h"
#include "scheduler/api/run_rights.h"
#include "scheduler/api/volume_advice.h"
#include "scheduler/state/builds.h"
#include "scheduler/state/services.h"
#include "services/compose.h"
#include "services/spec_defaults.h"
#include "services/zones.h"
#include "wire/json.h"

#define CHANGE_BYTES 1024 /* of the body of a verb */

struct change {
    const struct leader *lead;
    struct http_exchange *x;
    char name[SERVICE_NAME_MAX + 1];
    uint64_t if_revision, dry_run, pull;
    bool conditional; /* it has if_revision */
    bool runs;        /* it may start a run of a job */
    struct volume_notes notes;
};

/* The fields that all these commands have. */
#define OF(c) .name = (c)->name, .has_if_revision = (c)->conditional, .if_revision = (c)->if_revision

static void changed_reply(struct change *c, bool changed) {
    const struct state *state = c->lead->state;
    const struct service *service = state_service_by_name(state, c->name);
    Conclave__Catalog__Changed out = CONCLAVE__CATALOG__CHANGED__INIT;
    char *notes[VOLUME_NOTES_MAX];
    for (out.notes = notes; out.n_notes < c->notes.count; out.n_notes++)
        notes[out.n_notes] = c->notes.texts[out.n_notes];
    out.name = c->name;
    out.changed = changed;
    out.applied = state_applied_index(state);
    if (service) {
        out.has_revision = out.has_version = 1;
        out.revision = service->revision;
        out.version = state_version(state, service->version)->ordinal;
        if (changed && c->runs && service->slot_count) out.run = service_slot_last(service)->label;
    }
    reply_message(c->x, &out.base);
}

static void on_applied(void *ctx, int status, const struct outcome *outcome) {
    struct change *c = ctx;
    if (status)
        reply_outcome_unknown(c->x);
    else if (outcome->code == OUTCOME_OK || outcome->code == OUTCOME_NO_CHANGE)
        changed_reply(c, outcome->code == OUTCOME_OK);
    else
        http_reply_text(c->x,
                        outcome->code == OUTCOME_NOT_FOUND  ? 404
                        : outcome->code == OUTCOME_CONFLICT ? 412
                                                            : 409,
                        outcome->reason);
    free(c);
}

/* Checks the caller's rights. A put then names the role that was checked, so apply refuses it if somebody else has
 * taken the name meanwhile. */
static int rights_check(const struct call *call, const char *name, const struct command *command, struct err *err) {
    const struct state *state = call->lead->state;
    const struct service *known = state_service_by_name(state, name);
    Conclave__Log__ServicePut *put = command->message->service_put;
    if (caller_may(call->caller, RIGHT_ADMIN)) return 0;
    if (!known && !put)
        return err_set(err, ERR_NOT_FOUND, "There is no service or job '%s': conclave ps lists them", name);
    int rc = known ? run_rights_service(call->caller, state, known, command->type == COMMAND_service_rollback, err) : 0;
    if (rc || !put) return rc;
    if (!put->role) put->role = (char *)(known ? service_role(state, known) : "*");
    return run_rights_spec(call->caller, put->role, put->spec, err);
}

/* Tells a new version that its maker may run as root. That matters only beside an image and a user of the agents. */
static void root_right_note(const struct call *call, const char *name, Conclave__Log__Command *command) {
    const struct state *state = call->lead->state;
    const struct service *known = state_service_by_name(state, name);
    Conclave__Log__ServicePut *put = command->service_put;
    Conclave__Log__ServiceRestart *restart = command->service_restart;
    if (!state_pins_images(state) || (!put && !(restart && known))) return;
    const Conclave__Services__Spec *spec = put ? put->spec : state_version(state, known->version)->parsed;
    const char *role = known ? service_role(state, known) : put->role ? put->role : "*";
    if (!spec->image || !spec->user || !caller_runs(call->caller, role, "root")) return;
    if (put) put->has_root_right = put->root_right = true;
    if (restart) restart->has_root_right = restart->root_right = true;
}

static void propose(const struct call *call, struct change *c, const struct command *command) {
    const Conclave__Log__ServicePut *put = command->message->service_put;
    struct err err;
    if (rights_check(call, c->name, command, &err) ||
        (put && volume_put_check(call->lead->state, put, &c->notes, &err))) {
        call_reply_text(call, err_http_status(err.code), err.text);
        return;
    }
    root_right_note(call, c->name, command->message);
    if (command->type == COMMAND_service_scale)
        volume_scale_notes(call->lead->state, command->message->service_scale, &c->notes);
    if (c->dry_run) {
        changed_reply(c, false);
        return;
    }
    struct change *kept = malloc(sizeof *kept);
    if (kept) *kept = *c;
    int rc = kept ? leader_propose(call->lead, call->principal, command, on_applied, kept) : ERR_NOMEM;
    if (rc == 0) return;
    free(kept);
    call_reply_not_proposed(call, rc);
}

static void defaults_settle(const struct state *state, const char *name, Conclave__Services__Spec *spec) {
    const struct service *known = state_service_by_name(state, name);
    spec_defaults_settle(spec, known ? state_version(state, known->version)->parsed : NULL, state_config(state)->level);
}

static void put(const struct call *call, struct change *c) {
    char role[STATE_ID_MAX + 1] = "", source[SERVICE_SOURCE_MAX + 1] = "";
    struct compose_service s = {0};
    struct arena arena;
    struct err err = {0};
    if (!call_query_text(call, "role", role, sizeof role) || !call_query_text(call, "source", source, sizeof source))
        return;
    arena_init(&arena, COMPOSE_BODY_ARENA);
    int rc = compose_body_read(call->request->body, call->request->body_len, &arena, &s, &err);
    if (rc == 0 && *role && s.role && strcmp(role, s.role) != 0)
        rc = err_set(&err, ERR_INVALID, "role= in the query and x-role in the body differ: give one of them");
    if (rc == 0 && s.spec->schedule && zones_check(call->parts->zones, s.spec->schedule, &err)) rc = ERR_INVALID;
    if (rc) {
        call_reply_text(call, err_http_status(rc), err.text);
    } else {
        defaults_settle(call->lead->state, c->name, s.spec);
        c->runs = s.spec->schedule && !s.spec->schedule->cron;
        propose(call, c,
                COMMAND(service_put, OF(c), .spec = s.spec, .source = *source ? source : NULL, .has_count = s.has_count,
                        .count = s.count, .has_pull = c->pull != 0, .pull = c->pull != 0,
                        .role = *role ? role : (char *)s.role));
    }
    arena_done(&arena);
}

static int body_read(const struct call *call, const char *verb, Conclave__Catalog__Change *ret, struct err *err) {
    const struct http_request *r = call->request;
    ProtobufCMessage *parsed = NULL;
    if (r->body_len > CHANGE_BYTES) return err_set(err, ERR_LIMIT, "The body has more than %d bytes", CHANGE_BYTES);
    int rc = r->body_len ? json_parse_exact(ret->base.descriptor, r->body, r->body_len, call->arena, &parsed, err) : 0;
    if (rc) return rc;
    if (parsed) *ret = *(Conclave__Catalog__Change *)parsed;
    if (ret->has_count != !strcmp(verb, "scale"))
        return err_set(err, ERR_INVALID, "count: scale needs it, and nothing else takes it");
    if (ret->has_version && strcmp(verb, "rollback") != 0)
        return err_set(err, ERR_INVALID, "version: only rollback takes it");
    return 0;
}

static void verb_serve(const struct call *call, struct change *c, const char *verb) {
    Conclave__Catalog__Change body = CONCLAVE__CATALOG__CHANGE__INIT;
    struct err err = {0};
    int rc = body_read(call, verb, &body, &err);
    if (body.has_if_revision) c->if_revision = body.if_revision;
    c->conditional |= body.has_if_revision;
    c->runs = !strcmp(verb, "run");
    if (rc)
        call_reply_text(call, err_http_status(rc), err.text);
    else if (!*verb)
        propose(call, c, COMMAND(service_remove, OF(c)));
    else if (!strcmp(verb, "scale"))
        propose(call, c, COMMAND(service_scale, OF(c), .count = body.count));
    else if (!strcmp(verb, "restart"))
        propose(call, c, COMMAND(service_restart, OF(c), .has_keep_build = !c->pull, .keep_build = !c->pull));
    else if (!strcmp(verb, "rollback"))
        propose(call, c, COMMAND(service_rollback, OF(c), .has_version = body.has_version, .version = body.version));
    else if (!strcmp(verb, "stop"))
        propose(call, c, COMMAND(service_stop, OF(c)));
    else if (c->runs)
        propose(call, c, COMMAND(job_trigger, OF(c)));
    else
        call_reply_text(call, 404, "There is no such change: POST to scale, restart, rollback, stop or run");
}

/* A mistyped dry_run or if_revision must not make the change that it was to prevent. */
static bool query_known(const char *at) {
    for (; at && *at; at += strcspn(at, "&"), at += *at == '&')
        if (*at != '&' && strncmp(at, "role=", 5) != 0 && strncmp(at, "source=", 7) != 0 &&
            strncmp(at, "dry_run=", 8) != 0 && strncmp(at, "if_revision=", 12) != 0 && strncmp(at, "pull=", 5) != 0)
            return false;
    return true;
}

void service_change_serve(struct call *call, const char *name, const char *verb) {
    const char *method = call->request->method;
    struct change c = {.lead = call->lead, .x = call->x, .pull = !strcmp(verb, "restart")};
    (void)snprintf(c.name, sizeof c.name, "%s", name);
    c.conditional = http_query_get(call->request->query, "if_revision", (char[1]){0}, 1) != ERR_NOT_FOUND;
    if (!call_query_u64(call, "if_revision", &c.if_revision) || !call_query_u64(call, "dry_run", &c.dry_run) ||
        !call_query_u64(call, "pull", &c.pull))
        return;
    if (!query_known(call->request->query))
        call_reply_text(call, 400,
                        "The query has an unknown key: a change takes role=ROLE, source=FILE, pull=0|1, dry_run=1 and "
                        "if_revision=N");
    else if (!*verb && !strcmp(method, "PUT"))
        put(call, &c);
    else if (!strcmp(method, *verb ? "POST" : "DELETE"))
        verb_serve(call, &c, verb);
    else
        call_reply_text(call, 405, "PUT or DELETE services/NAME, or POST to services/NAME/VERB");
}
