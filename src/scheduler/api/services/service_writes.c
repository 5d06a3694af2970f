/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/service_writes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/lease.h"
#include "conclave/catalog.pb-c.h"
#include "scheduler/api/aside.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/changes/response.h"
#include "scheduler/api/confinement.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/services/copy_kills.h"
#include "scheduler/api/services/deployment_query.h"
#include "scheduler/api/services/failover_check.h"
#include "scheduler/api/services/replica_space.h"
#include "scheduler/api/services/host_ports.h"
#include "scheduler/api/services/client_rule_warnings.h"
#include "scheduler/api/services/label_rights.h"
#include "scheduler/api/services/one_off.h"
#include "scheduler/api/services/port_claims.h"
#include "scheduler/api/services/put_links.h"
#include "scheduler/api/services/relaunch.h"
#include "scheduler/api/services/certificate_names.h"
#include "scheduler/api/services/proxy_inputs.h"
#include "scheduler/api/services/proxy_key.h"
#include "scheduler/api/services/route_claims.h"
#include "scheduler/api/services/stack_overlaps.h"
#include "scheduler/api/services/storage_rights.h"
#include "scheduler/api/services/unchanged_puts.h"
#include "scheduler/api/services/volume_quota.h"
#include "scheduler/api/volumes/left_volumes.h"
#include "scheduler/api/volumes/lost_volumes.h"
#include "scheduler/api/volumes/nested_layouts.h"
#include "scheduler/api/volumes/volume_advice.h"
#include "scheduler/planner/constraint_advice.h"
#include "scheduler/planner/global.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/services/prepared_puts.h"
#include "scheduler/state/services/rollback.h"
#include "scheduler/state/services/services.h"
#include "scheduler/state/services/setup_steps.h"
#include "services/body/compose.h"
#include "services/marathon/app.h"
#include "services/spec/spec_container.h"
#include "services/spec/spec_defaults.h"
#include "services/spec/spec_replicas.h"
#include "services/spec/spec_paths.h"
#include "services/spec/spec_subpaths.h"
#include "services/spec/zones.h"
#include "wire/json.h"
#include "wire/utf8.h"

#define ENVELOPE_BYTES 1024 /* that leader_propose may add to a command */
_Static_assert(COMPOSE_FILE_SERVICES <= SERVICE_PUTS_MAX, "a file is one command");

bool call_service_name(const struct call *call, char ret[SERVICE_NAME_MAX + 1]) {
    char name[SERVICE_NAME_MAX + 2]; /* a longer name stays too long */
    struct err err;
    (void)snprintf(name, sizeof name, "%s", call->args->name);
    if (service_name_check(name, &err)) {
        call_reply_text(call, 400, err.text);
        return false;
    }
    memcpy(ret, name, strlen(name) + 1);
    return true;
}

/* False: the call is answered. */
static bool shown_notes_check(const struct call *call) {
    const char *notes = call->args->shown_notes;
    if (!notes[strspn(notes, "0123456789abcdef")]) return true;
    call_reply_text(call, 400, "shown_notes: must consist of lowercase hexadecimal digits");
    return false;
}

struct change {
    char name[SERVICE_NAME_MAX + 1];
    uint64_t if_revision;
    bool dry_run;
    bool conditional; /* it has if_revision */
    bool runs;        /* it may start a run of a job */
    bool port_unoffered;
    bool kills_replaced;
    bool reverts_secrets;
    enum relaunch relaunch; /* replaces the restart command */
    struct volume_notes notes, warnings;
};

/* The fields that all these commands have. */
#define OF(c) .name = (c)->name, .has_if_revision = (c)->conditional, .if_revision = (c)->if_revision

struct draft {
    Conclave__Catalog__Changed message;
    char *notes[VOLUME_NOTES_MAX], *warnings[VOLUME_NOTES_MAX];
};

static void draft_make(const struct state *state, struct change *c, struct draft *ret) {
    Conclave__Catalog__Changed out = CONCLAVE__CATALOG__CHANGED__INIT;
    for (out.notes = ret->notes; out.n_notes < c->notes.count; out.n_notes++)
        out.notes[out.n_notes] = c->notes.texts[out.n_notes];
    for (out.warnings = ret->warnings; out.n_warnings < c->warnings.count; out.n_warnings++) {
        out.warnings[out.n_warnings] = c->warnings.texts[out.n_warnings];
        (void)utf8_repair(out.warnings[out.n_warnings]);
    }
    out.has_keeps_notes = out.keeps_notes = c->dry_run && state_config(state)->level >= SHOWN_NOTES_LEVEL;
    out.name = c->name;
    out.has_reverts_secrets = out.reverts_secrets = c->reverts_secrets;
    out.has_port_unoffered = out.port_unoffered = c->port_unoffered;
    out.run = c->runs ? (char *)"" : NULL; /* a placeholder that asks for the label */
    ret->message = out;
}

/* Asks all that could refuse these puts after the checks of this file. `prepared` may be NULL. False: the call is
 * answered. */
static bool puts_would_pass(const struct call *call, Conclave__Log__ServicePut **puts, size_t count,
                            struct prepared_puts *prepared) {
    int rc = 0;
    for (size_t i = 0; i < count && rc == 0; i++)
        rc = leader_would_propose(call->lead, COMMAND_OF(service_put, puts[i]));
    if (rc) {
        call_reply_not_proposed(call, rc);
        return false;
    }
    struct outcome *outcome = malloc(sizeof *outcome);
    CHECK(outcome);
    bool passes = (prepared ? prepared_puts_judge(call->lead->state, prepared, outcome)
                            : service_puts_judge(call->lead->state, puts, count, outcome)) == OUTCOME_OK;
    if (!passes) reply_refusal(call, outcome->code, outcome->reason);
    free(outcome);
    return passes;
}

/* Checks the caller's rights. A put then names the role that was checked, so apply refuses it if somebody else has
 * taken the name meanwhile. */
static int rights_check(const struct call *call, const char *name, const struct command *command, struct err *err) {
    const struct state *state = call->lead->state;
    const struct service *known = state_service_by_name(state, name);
    Conclave__Log__ServicePut *put = command->message->service_put;
    const char *role = !put ? NULL : put->role ? put->role : known ? service_role(state, known) : "*";
    const Conclave__Services__Spec *stored = known ? state_version(state, known->version)->parsed : NULL;
    if (caller_may(call->caller, RIGHT_ADMIN)) {
        int rc = put ? proxy_key_restore(stored, put->spec, err) : 0;
        if (rc == 0) rc = storage_change_check(call->caller, state, command->message, err);
        if (rc == 0 && put) rc = confinement_of_spec(call->caller, role, stored, put->spec, err);
        return rc || !put ? rc : proxy_inputs_check(call, put, err);
    }
    if (!known && !put) return err_set(err, ERR_NOT_FOUND, "Service or job '%s' not found: see conclave ps", name);
    int rc = known ? run_rights_service(call->caller, state, known, command->type == COMMAND_service_rollback, err) : 0;
    if (rc == 0) rc = label_rights_check(call->caller, state, command->message, err);
    if (rc == 0) rc = storage_change_check(call->caller, state, command->message, err);
    if (rc == 0 && put) rc = certificate_names_check(call, role, put->spec, err);
    if (rc || !put) return rc;
    put->role = (char *)role;
    if (known && confinement_awaits(call->caller, state, known)) {
        put_secrets_settle(state, put, false);
        if (confinement_spares(state, known, put)) return 0;
    }
    rc = confinement_of_spec(call->caller, role, stored, put->spec, err);
    if (rc == 0) rc = run_rights_spec(call->caller, role, put->spec, err);
    return rc ? rc : proxy_inputs_check(call, put, err);
}

void root_right_note(const struct call *call, const char *name, Conclave__Log__Command *command) {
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

/* A copy would wait for such a port for ever. */
static void fixed_port_note(const struct state *state, const Conclave__Services__Spec *spec, struct volume_notes *ret) {
    if (ret->count == VOLUME_NOTES_MAX) return;
    (void)snprintf(ret->texts[ret->count++], VOLUME_NOTE_BYTES,
                   "no agent offers the %s %u, so no copy can start; add it to the ports in the agents' --resources%s",
                   spec->n_port_names > 1 ? "ports starting at" : "port", spec_port(spec, 0).host,
                   host_ports_advice(state, spec));
}

static void constraints_note(const struct state *state, const Conclave__Services__Spec *spec,
                             struct volume_notes *ret) {
    int64_t budget = CONSTRAINT_ADVICE_AGENTS;
    struct constraint_advice advice;
    for (size_t i = 0; i < spec->n_constraints && ret->count < VOLUME_NOTES_MAX; i++)
        if (constraint_advise(state, spec->constraints[i], &budget, &advice))
            (void)snprintf(ret->texts[ret->count++], VOLUME_NOTE_BYTES,
                           "no machine has %.100s, so '%.80s' %s; %s%.120s%s", advice.lacks, spec->constraints[i],
                           advice.equal ? "matches no machines" : "excludes no machines",
                           *advice.meant ? "did you mean " : "list attributes with conclave agent ls -o wide",
                           advice.meant, *advice.meant ? "?" : "");
}

/* `notes` may be NULL. */
static void names_settle(const struct state *state, Conclave__Log__ServicePut *put, struct volume_notes *notes) {
    const struct service *known = state_service_by_name(state, put->name);
    uint32_t level = state_config(state)->level;
    spec_names_settle(put->spec, known ? state_version(state, known->version)->parsed : NULL, level);
    const char *lack = notes && level < SPEC_DOCKER_NAMES_LEVEL ? spec_names_lack(put->spec) : NULL;
    if (lack && notes->count < VOLUME_NOTES_MAX)
        (void)snprintf(notes->texts[notes->count++], VOLUME_NOTE_BYTES,
                       "%s below feature level %d; see conclave upgrade check", lack, SPEC_DOCKER_NAMES_LEVEL);
}

static void confinement_note(const struct state *state, const Conclave__Log__ServicePut *put,
                             struct volume_notes *ret) {
    const struct service *known = state_service_by_name(state, put->name);
    if (!known || !put->spec->confined || state_version(state, known->version)->parsed->confined ||
        ret->count == VOLUME_NOTES_MAX)
        return;
    (void)snprintf(ret->texts[ret->count++], VOLUME_NOTE_BYTES,
                   "starting with this version, the service is confined and has no access to its host%s",
                   spec_network(state_version(state, known->version)->parsed)
                       ? ""
                       : "; it moves from the host network to the bridge network");
}

static void exclusive_note(const Conclave__Services__Spec *spec, struct volume_notes *ret) {
    uint64_t lease_ms = spec->has_lease_ms ? spec->lease_ms : LEASE_USUAL_MS;
    bool starts_first = spec->update && spec->update->order && !strcmp(spec->update->order, "start-first");
    if (!spec->exclusive || ret->count == VOLUME_NOTES_MAX) return;
    (void)snprintf(
        ret->texts[ret->count++], VOLUME_NOTE_BYTES,
        "exclusive mode is enabled, so a %s is killed if its agent cannot reach a quorum of masters for %g s%s",
        spec->schedule ? "run" : "copy", (double)lease_ms / 1000,
        spec->schedule ? ""
        : starts_first ? ", and an update stops the old copy first despite start-first"
                       : ", and an update stops the old copy first");
}

/* At feature level 3, a restart makes the writable files of an older version count as volumes. If the role has no room
 * for them, the copy is restarted with the version that it has. */
static bool restart_in_place(const struct state *state, struct change *c) {
    const struct service *known = state_service_by_name(state, c->name);
    const struct version *version = relaunch_version(state, known);
    if (!specs_equal(version->parsed, state_version(state, known->version)->parsed) ||
        !volume_quota_allows(state, version))
        return false;
    c->relaunch = RELAUNCH_ALL;
    VOLUME_NOTE(&c->notes, "%s",
                "the service is restarted with the same version and image build, because a new version would count its "
                "writable file mounts as volumes and exceed the role's --max-volumes");
    return true;
}

static int quota_check(const struct state *state, struct change *c, const struct command *command, struct err *err) {
    int rc = c->relaunch ? 0 : volume_quota_check(state, c->name, command->message, c->dry_run, err);
    return rc && command->type == COMMAND_service_restart && restart_in_place(state, c) ? 0 : rc;
}

/* A relaunch consists of several commands, so apply cannot check these conditions. False: the call is answered. */
static bool relaunch_may_begin(const struct call *call, const struct change *c) {
    const struct service *known = state_service_by_name(call->lead->state, c->name);
    if (!known) return true; /* apply reports that */
    if (c->conditional && c->if_revision != known->revision)
        call_reply_text(
            call, 412,
            "The service has been modified since the specified revision: fetch the current revision and try again");
    else if (c->relaunch == RELAUNCH_UNSUCCESSFUL && (known->job || known->stopped || known->phase != SERVICE_STEADY))
        call_reply_text(call, 409,
                        "Retry is not supported for jobs or for stopped or updating services: use run or restart");
    else
        return true;
    return false;
}

static void submit(const struct call *call, struct change *c, const struct command *command) {
    const struct service *known = state_service_by_name(call->lead->state, c->name);
    Conclave__Log__ServicePut *put = command->message->service_put;
    struct draft draft = {0};
    ProtobufCMessage *response = &draft.message.base;
    if (c->relaunch && !relaunch_may_begin(call, c)) return;
    draft_make(call->lead->state, c, &draft);
    if (c->dry_run) {
        if (!put || puts_would_pass(call, &put, 1, NULL)) call_succeed_without(call, command, response);
    } else if (known && c->kills_replaced) {
        copy_kills_propose(call, known, call->args->grace_ms, true);
        call_succeed_without(call, command, response);
    } else if (known && c->relaunch) {
        relaunch_propose(call, known, c->relaunch, response);
    } else {
        /* The kills share a turn with the stop, so the planner neither replaces the copies nor kills them first. */
        bool kills = known && call->args->has_grace_ms && (!c->conditional || c->if_revision == known->revision);
        if (call_propose(call, command, response) && kills)
            copy_kills_propose(call, known, call->args->grace_ms, false);
    }
}

static int routes_check(const struct call *call, struct change *c, const struct command *command, struct err *err) {
    Conclave__Log__ServicePut *put = command->message->service_put;
    if (put && label_mistakes_check(call->lead, &put, 1, err)) return err->code;
    if (put) return route_claims_check_puts(call, &put, 1, call->args->take_route, &c->warnings, err);
    return route_claims_check_change(call, c->name, command->message, &c->warnings, err);
}

static void reverted_secrets_warn(const struct state *state, const Conclave__Log__ServiceRollback *rollback,
                                  struct change *c) {
    const struct service *known = state_service_by_name(state, c->name);
    const struct version *target =
        known && !rollback->keep_secrets ? service_rollback_target(state, known, rollback) : NULL;
    if (!target) return;
    const struct secret_rollback r = {state, service_role(state, known), known, target->parsed};
    char text[SECRET_WARNING_BYTES];
    for (size_t i = 0; i < r.target->n_secrets; i++) {
        if (!rollback_reverts_secret(&r, i, text)) continue;
        VOLUME_NOTE(&c->warnings, "%s", text);
        c->reverts_secrets = true;
    }
}

static void propose(const struct call *call, struct change *c, const struct command *command) {
    Conclave__Log__ServicePut *put = command->message->service_put;
    Conclave__Log__ServiceRemove *removal = command->message->service_remove;
    struct err err;
    if ((put && deployment_query_attach(call, call->arena, &put, 1, &err)) ||
        (removal && deployment_query_read(call, call->arena, &removal->deployment, &err)) ||
        rights_check(call, c->name, command, &err) || quota_check(call->lead->state, c, command, &err) ||
        routes_check(call, c, command, &err) ||
        (put && (volume_put_check(call->lead->state, put, &c->notes, &err) ||
                 lost_volumes_check(call->parts->agents, &put, 1, &err) ||
                 failover_check(call->lead->state, put, &c->notes, &err) ||
                 replica_space_check(agents_replica_scene(call->parts->agents), &put, 1, &c->notes, &err) ||
                 port_claims_check(call->lead, &put, 1, &err)))) {
        call_reply_text(call, err_http_status(err.code), err.text);
        return;
    }
    root_right_note(call, c->name, command->message);
    if (put) put_secrets_settle(call->lead->state, put, c->dry_run);
    if (put) puts_ports_settle(call->lead->state, &put, 1);
    if (put) stored_defaults_keep(call, call->arena, put);
    if (put) names_settle(call->lead->state, put, &c->notes);
    if (put) protections_settle(call, &put, 1);
    if (put && !c->dry_run && puts_order_check(call->lead->state, &put, 1, &err)) { /* a file may reverse an order */
        call_reply_text(call, 409, err.text);
        return;
    }
    if (command->type == COMMAND_service_scale)
        volume_scale_notes(call->lead->state, command->message->service_scale, &c->notes);
    if (command->type == COMMAND_service_rollback)
        reverted_secrets_warn(call->lead->state, command->message->service_rollback, c);
    if (put) exclusive_note(put->spec, &c->notes);
    c->port_unoffered = put && host_ports_unoffered(call->lead->state, put->spec);
    if (c->port_unoffered) fixed_port_note(call->lead->state, put->spec, &c->notes);
    if (put) confinement_note(call->lead->state, put, &c->notes);
    if (put && c->dry_run) label_references_try(call->lead, call->parts->sites, put);
    if (put) label_notes_add(call->lead, put, &c->notes);
    if (put) client_rules_warn(call->lead->state, put->spec, &c->warnings);
    if (put) left_volumes_warn(call, put, &c->warnings);
    if (put) stack_overlaps_warn(call->lead->state, put, &c->warnings);
    if (put) constraints_note(call->lead->state, put->spec, &c->notes);
    submit(call, c, command);
}

int service_defaults_settle(const struct state *state, const char *name, Conclave__Services__Spec *spec,
                            struct arena *arena, struct err *err) {
    const struct service *known = state_service_by_name(state, name);
    if (spec_subpaths_settle(spec, known ? state_version(state, known->version)->parsed : NULL, err)) return err->code;
    if (!spec_replicas_settle(spec, known ? state_version(state, known->version)->parsed : NULL, arena))
        return err_set(err, ERR_LIMIT, "The request body is too large");
    if (known && !spec->has_confined && state_version(state, known->version)->parsed->confined)
        spec->has_confined = spec->confined = true; /* or it would differ from what is stored */
    if (known && setup_step_needs_condition(state, known, spec)) spec->restart->condition = (char *)"on-failure";
    spec_exclusive_settle(spec, known ? state_version(state, known->version)->parsed : NULL);
    host_ports_settle(state, name, spec);
    if (spec->schedule && state_config(state)->level < STACK_ORDER_LEVEL)
        spec->schedule->has_off = spec->schedule->off = false;
    /* Below that level no path has a home, and none is made. */
    if (state_config(state)->level < HOST_PATHS_LEVEL) spec->n_shared_paths = spec->n_existing_paths = 0;
    spec_defaults_settle(spec, known ? state_version(state, known->version)->parsed : NULL, state_config(state)->level);
    return 0;
}

/* False: the call is answered. */
static bool change_begin(const struct call *call, struct change *ret) {
    const struct api_args *args = call->args;
    *ret = (struct change){
        .if_revision = args->if_revision, .conditional = args->has_if_revision, .dry_run = args->dry_run};
    return call_service_name(call, ret->name);
}

void serve_put_service(struct call *call) {
    const struct api_args *args = call->args;
    char *role = (char *)args->role, *source = (char *)args->source, *digest = (char *)args->digest;
    struct change change, *c = &change;
    struct compose_service s = {0};
    struct arena arena;
    struct err err = {0};
    if (!change_begin(call, c) || !shown_notes_check(call)) return;
    arena_init(&arena, COMPOSE_BODY_ARENA);
    int rc = compose_body_read(call->request->body, call->request->body_len, &arena, &s, &err);
    if (rc == 0 && *role && s.role && strcmp(role, s.role) != 0)
        rc =
            err_set(&err, ERR_INVALID, "The role= query parameter conflicts with x-role in the body: specify only one");
    if (rc == 0 && s.spec->schedule && zones_check(call->parts->zones, s.spec->schedule, &err)) rc = ERR_INVALID;
    s.name = c->name;
    if (*role) s.role = role;
    if (rc == 0) rc = nested_layouts_restore(call, source, &s, 1, &arena, &c->notes, &err);
    if (rc == 0) rc = service_defaults_settle(call->lead->state, c->name, s.spec, &arena, &err);
    if (rc) {
        call_reply_text(call, err_http_status(rc), err.text);
    } else {
        c->runs = s.spec->schedule && !s.spec->schedule->cron;
        propose(call, c,
                COMMAND(service_put, OF(c), .spec = s.spec, .source = *source ? source : NULL, .has_count = s.has_count,
                        .count = s.count, .has_pull = call->args->pull, .pull = call->args->pull,
                        .role = (char *)s.role, .digest = *digest ? digest : NULL,
                        .shown_notes = args->has_shown_notes ? (char *)args->shown_notes : NULL));
    }
    arena_done(&arena);
}

static int one_off_definition_check(const struct call *call, Conclave__Log__ServicePut *job, struct err *err) {
    const struct state *state = call->lead->state;
    if (volume_puts_check(state, &job, 1, err) || lost_volumes_check(call->parts->agents, &job, 1, err) ||
        port_claims_check(call->lead, &job, 1, err) || route_claims_check_puts(call, &job, 1, false, NULL, err))
        return err->code;
    put_secrets_settle(state, job, false);
    names_settle(state, job, NULL);
    return 0;
}

/* The notes of a put are about a service that stays, so a one-off job has its own. */
void serve_create_one_off(struct call *call) {
    struct change change, *c = &change;
    Conclave__Log__ServicePut job;
    const struct command *command = COMMAND_OF(service_put, &job);
    struct err err = {0};
    bool is_defined = false;
    if (!change_begin(call, c)) return;
    if (one_off_put_make(call, c->name, &job, &is_defined, &c->notes, &err) ||
        rights_check(call, job.name, command, &err) || quota_check(call->lead->state, c, command, &err) ||
        (is_defined && one_off_definition_check(call, &job, &err))) {
        call_reply_text(call, err.code == ERR_EXISTS ? 409 : err_http_status(err.code), err.text);
        return;
    }
    (void)snprintf(c->name, sizeof c->name, "%s", job.name);
    root_right_note(call, c->name, command->message);
    submit(call, c, command);
}

static int action_read(const struct call *call, Conclave__Catalog__Change *ret, struct err *err) {
    enum api_id id = call->operation->id;
    if (id == API_kill_replaced_copies && !call->args->has_grace_ms)
        return err_set(err, ERR_INVALID,
                       "grace_ms: required for kill-replaced, optional for stop, and not allowed elsewhere");
    const Conclave__Catalog__Change *body = call->request->body_len ? call_body(call, err) : ret;
    if (!body) return err->code;
    *ret = *body;
    if (ret->has_count != (id == API_scale_service))
        return err_set(err, ERR_INVALID,
                       "count: this field is required for the scale action and not allowed for other actions");
    if (ret->has_keep_secrets && id != API_roll_back_service)
        return err_set(err, ERR_INVALID, "keep_secrets: this field is only valid for the rollback action");
    if (ret->has_ticket && id != API_roll_back_service && id != API_delete_service)
        return err_set(err, ERR_INVALID, "ticket: this field is only valid for a rollback or a removal");
    if (ret->has_version && id != API_roll_back_service)
        return err_set(err, ERR_INVALID, "version: this field is only valid for the rollback action");
    return 0;
}

/* A build that the caller brings in must be confined, and only a put can do that. A put would also run a job, so that
 * keeps its build. A setup step may need a put too (setup_steps.h). */
static void restart_serve(const struct call *call, struct change *c, const struct service *known) {
    const struct state *state = call->lead->state;
    bool confines = call->args->pull && known && !known->removed && confinement_awaits(call->caller, state, known);
    bool is_step = known && !known->stopped &&
                   setup_step_needs_condition(state, known, state_version(state, known->version)->parsed);
    if (!is_step && (!confines || known->job)) {
        bool keeps = !call->args->pull || confines;
        propose(call, c,
                COMMAND(service_restart, OF(c), .has_keep_build = keeps, .keep_build = keeps,
                        .has_rebalance = call->args->rebalance, .rebalance = call->args->rebalance));
        return;
    }
    Conclave__Services__Spec *spec = app_spec_copy(state_version(state, known->version)->parsed, call->arena);
    CHECK(spec);
    if (confines) spec->has_confined = spec->confined = true;
    if (is_step) spec->restart->condition = (char *)"on-failure";
    if (!c->conditional) c->if_revision = known->revision;
    c->conditional = true;
    propose(call, c, COMMAND(service_put, OF(c), .spec = spec, .has_pull = call->args->pull, .pull = call->args->pull));
}

void serve_service_action(struct call *call) {
    enum api_id id = call->operation->id;
    struct change change, *c = &change;
    Conclave__Catalog__Change body = CONCLAVE__CATALOG__CHANGE__INIT;
    struct err err = {0};
    if (!change_begin(call, c)) return;
    int rc = action_read(call, &body, &err);
    c->kills_replaced = id == API_kill_replaced_copies;
    if (body.has_if_revision) c->if_revision = body.if_revision;
    c->conditional |= body.has_if_revision;
    c->runs = id == API_run_job;
    if (id == API_retry_service) c->relaunch = RELAUNCH_UNSUCCESSFUL;
    const struct service *known = state_service_by_name(call->lead->state, c->name);
    if (rc == 0 && body.has_count && known && service_is_global(call->lead->state, known))
        rc = err_set(&err, ERR_EXISTS,
                     "%s is a global service and runs one copy per machine: use constraints to select the machines",
                     c->name);
    if (rc)
        call_reply_text(call, err_http_status(rc), err.text);
    else if (id == API_delete_service)
        propose(call, c, COMMAND(service_remove, OF(c), .has_ticket = body.ticket != 0, .ticket = body.ticket));
    else if (id == API_scale_service)
        propose(call, c, COMMAND(service_scale, OF(c), .count = body.count));
    else if (id == API_restart_service)
        restart_serve(call, c, known);
    else if (c->relaunch)
        propose(call, c, COMMAND(service_restart, OF(c)));
    else if (id == API_roll_back_service)
        propose(call, c,
                COMMAND(service_rollback, OF(c), .has_version = body.has_version, .version = body.version,
                        .has_ticket = body.ticket != 0, .ticket = body.ticket, .has_keep_secrets = body.keep_secrets,
                        .keep_secrets = body.keep_secrets));
    else if (c->kills_replaced && !known)
        call_reply_text(call, 404, "Service not found: see conclave ps");
    else if (id == API_stop_service || c->kills_replaced) /* both need the same permissions */
        propose(call, c, COMMAND(service_stop, OF(c)));
    else if (c->runs)
        propose(call, c, COMMAND(job_trigger, OF(c)));
    else
        CHECK(false); /* Every operation with this handler has a branch above. */
}

/* ---- several services in one command ---- */

/* With `dry_run` it only says what would happen. */
static void batch_propose(const struct call *call, Conclave__Log__ServicePut **puts, size_t count,
                          struct prepared_puts *dry_run) {
    const struct command *command = COMMAND(service_put_all, .n_puts = count, .puts = puts);
    Conclave__Catalog__ChangedAll draft = CONCLAVE__CATALOG__CHANGED_ALL__INIT;
    draft.together = true;
    if (!dry_run) {
        call_propose(call, command, &draft.base);
    } else if (puts_would_pass(call, puts, count, dry_run)) {
        bool fits = conclave__log__command__get_packed_size(command->message) + ENVELOPE_BYTES <= COMMAND_BYTES_MAX;
        draft.together = fits && leader_would_propose(call->lead, command) == 0;
        call_succeed_without(call, command, &draft.base);
    }
}

int service_put_make(const struct call *call, const struct compose_service *s, char *source,
                     Conclave__Log__ServicePut *ret, struct err *err) {
    if (service_defaults_settle(call->lead->state, s->name, s->spec, call->arena, err)) return err->code;
    conclave__log__service_put__init(ret);
    ret->name = (char *)s->name;
    ret->spec = s->spec;
    ret->role = (char *)s->role;
    ret->source = *source ? source : NULL;
    ret->has_count = s->has_count;
    ret->count = s->count;
    ret->has_if_revision = s->has_revision;
    ret->if_revision = s->revision;
    ret->has_pull = ret->pull = s->pull != 0;
    ret->digest = (char *)s->digest;
    root_right_note(call, s->name, COMMAND_OF(service_put, ret)->message);
    if (s->spec->schedule && zones_check(call->parts->zones, s->spec->schedule, err))
        err->code = ERR_INVALID;
    else if (!rights_check(call, s->name, COMMAND_OF(service_put, ret), err))
        return 0;
    return err_wrap(err, "%s", s->name);
}

struct bodies {
    struct aside aside;
    struct compose_file file;
    Conclave__Log__ServicePut *puts[SERVICE_PUTS_MAX];
    struct prepared_puts *prepared; /* of a dry run */
    int rc;
    struct err err;
};

static void bodies_read(struct aside *aside) {
    struct bodies *b = (struct bodies *)aside;
    const struct http_request *r = aside->call.request;
    b->rc = compose_bodies_read(r->body, r->body_len, &aside->arena, &b->file, &b->err);
}

static void bodies_prepare(struct aside *aside) {
    while (prepared_puts_step(((struct bodies *)aside)->prepared))
        continue;
}

static void bodies_judge(struct aside *aside) {
    struct bodies *b = (struct bodies *)aside;
    batch_propose(&aside->call, b->puts, b->file.count, b->prepared);
}

static void bodies_release(struct aside *aside) {
    prepared_puts_free(((struct bodies *)aside)->prepared);
}

/* rights_check may have named a role by the state's own text, which does not outlast the turn. */
static int roles_keep(struct bodies *b) {
    for (size_t i = 0; i < b->file.count; i++) {
        char **role = &b->puts[i]->role;
        if (*role && !(*role = arena_strndup(&b->aside.arena, *role, strlen(*role))))
            return err_set(&b->err, ERR_LIMIT, "The request body is too large");
    }
    return 0;
}

static void bodies_propose(struct aside *aside) {
    struct bodies *b = (struct bodies *)aside;
    const struct call *call = &aside->call;
    const struct api_args *args = call->args;
    Conclave__Log__ServicePut **puts = b->puts;
    size_t count = b->file.count;
    int rc = b->rc;
    if (rc == 0) rc = nested_layouts_restore(call, args->source, b->file.services, count, &aside->arena, NULL, &b->err);
    for (size_t i = 0; i < count && rc == 0; i++) {
        puts[i] = arena_alloc(call->arena, sizeof **puts);
        rc = puts[i] ? service_put_make(call, &b->file.services[i], (char *)args->source, puts[i], &b->err)
                     : err_set(&b->err, ERR_LIMIT, "The request body is too large");
    }
    if (rc == 0) rc = deployment_query_attach(call, &aside->arena, puts, count, &b->err);
    if (rc == 0) rc = volume_puts_check(call->lead->state, puts, count, &b->err);
    if (rc == 0) rc = lost_volumes_check(call->parts->agents, puts, count, &b->err);
    if (rc == 0) rc = failover_check_puts(call->lead->state, puts, count, &b->err);
    if (rc == 0) rc = replica_space_check(agents_replica_scene(call->parts->agents), puts, count, NULL, &b->err);
    if (rc == 0) rc = volume_quota_check_puts(call->lead->state, puts, count, args->dry_run, &b->err);
    for (size_t i = 0; i < count && rc == 0; i++)
        put_secrets_settle(call->lead->state, puts[i], args->dry_run);
    if (rc == 0) rc = port_claims_check(call->lead, puts, count, &b->err);
    if (rc == 0) rc = label_mistakes_check(call->lead, puts, count, &b->err);
    if (rc == 0) rc = route_claims_check_puts(call, puts, count, args->take_route, NULL, &b->err);
    for (size_t i = 0; i < count && rc == 0 && args->has_shown_notes; i++) /* one service stores them for all */
        puts[i]->shown_notes = (char *)(i ? "" : args->shown_notes);
    if (rc == 0) puts_ports_settle(call->lead->state, puts, count);
    for (size_t i = 0; i < count && rc == 0; i++) {
        stored_defaults_keep(call, &aside->arena, puts[i]);
        names_settle(call->lead->state, puts[i], NULL);
    }
    if (rc == 0) protections_settle(call, puts, count);
    if (rc == 0) rc = puts_order_check(call->lead->state, puts, count, &b->err);
    if (rc == 0 && args->dry_run) rc = roles_keep(b);
    if (rc) {
        call_reply_text(call, err_http_status(rc), b->err.text);
    } else if (args->dry_run) {
        b->prepared = prepared_puts_new(puts, count);
        aside->release = bodies_release;
        aside_run(aside, true, bodies_prepare, bodies_judge);
    } else {
        batch_propose(call, puts, count, NULL);
    }
}

/* Even a short body is read aside, because its aliases may stand for much. */
void serve_put_services(struct call *call) {
    struct bodies *b = shown_notes_check(call) ? aside_new(call, sizeof *b, COMPOSE_FILE_ARENA) : NULL;
    if (b) aside_run(&b->aside, true, bodies_read, bodies_propose);
}
