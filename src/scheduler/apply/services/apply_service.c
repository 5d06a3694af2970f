/* SPDX-License-Identifier: Apache-2.0
 * What operators want of services and jobs. These commands only change what is wanted, so each is short whatever the
 * number of copies. The planner's steps then bring the slots there. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/name_set.h"
#include "scheduler/apply/apply_role.h"
#include "scheduler/apply/services/apply_services.h"
#include "scheduler/apply/services/apply_stacks.h"
#include "scheduler/apply/volumes/apply_written_files.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/images.h"
#include "scheduler/state/services/deployments.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/services/order.h"
#include "scheduler/state/services/rollback.h"
#include "scheduler/state/silence.h"
#include "services/spec/spec_sockets.h"
#include "services/spec/stored_spec.h"
#include "wire/container_values.h"
#include "wire/task_labels.h"

#define RUN_ONCE_LEVEL        4
#define ACCEPT_ROLLBACK_LEVEL 4

#define EXPECTED(c) ((c)->has_if_revision ? &(c)->if_revision : NULL)

static enum outcome_code revision_check(struct apply *a, const struct service *service, const uint64_t *expected) {
    uint64_t revision = service ? service->revision : 0;
    if (!expected || *expected == revision) return OUTCOME_OK;
    (void)apply_refuse(
        a, "Service revision mismatch (current %" PRIu64 ", expected %" PRIu64 "): review the changes and try again",
        revision, *expected);
    return OUTCOME_CONFLICT;
}

/* Returns the service that a command names; or NULL, and *ret_code says why. */
static const struct service *service_named(struct apply *a, const char *name, const uint64_t *expected,
                                           enum outcome_code *ret_code) {
    const struct service *service = state_service_by_name(a->state, name);
    if (!service || service->removed) {
        (void)apply_refuse(a, "Service or job '%.63s' not found: see conclave ps", name);
        *ret_code = OUTCOME_NOT_FOUND;
        return NULL;
    }
    *ret_code = revision_check(a, service, expected);
    return *ret_code == OUTCOME_OK ? service : NULL;
}

/* ---- versions ---- */

static bool text_equal(const char *a, const char *b) {
    return strcmp(a ? a : "", b ? b : "") == 0;
}

static void versions_trim(struct state *state, const struct service *service, bool failed_only) {
    const struct version *next = service_version_after(service, NULL);
    uint32_t limit = SERVICE_VERSIONS;
    for (const struct version *version; (version = next) && service->version_count > limit;) {
        next = service_version_after(service, version);
        if (failed_only && !*version->failure && !version->same_build) continue;
        if (version->revisions) limit++; /* it stays for its stack, and must not displace a newer one */
        /* Dropping a touched record aborts in tally_forget, also in every release, so skipping it needs no level. */
        if (version->revisions || version->tally.touched) continue;
        bool wanted = version->number == service->version || version->number == service->previous;
        if (!wanted && version->slots == 0 && version->old_slots == 0) version_drop(state, version->number);
    }
}

/* Makes a version the wanted one. Copies that run are replaced in `phase`. */
static void version_want(struct apply *a, struct service *service, const struct version *version,
                         enum service_phase phase) {
    const struct version *before = state_version(a->state, service->version);
    if (service->job && before) {
        const Conclave__Services__Schedule *from = before->parsed->schedule, *to = version->parsed->schedule;
        if (!text_equal(from->cron, to->cron) || !text_equal(from->zone, to->zone)) service->next_due = 0;
    }
    if (!service->previous) service->previous = service->version; /* an unfinished update keeps its fallback */
    service_version_set(a->state, service, version->number);
    service_phase_set(a, service,
                      service->job || service->stopped || service->slot_count == 0 ? SERVICE_STEADY : phase);
}

/* Release 0.2.0 never reran a finished `restart: "no"` service, and its clients still send the same put at every `up`.
 * Exactly the versions from below level 3 lack `replaces_early`. */
static bool runs_only_once(const struct state *state, const struct version *version) {
    return state_config(state)->level >= RUN_ONCE_LEVEL && !version->replaces_early && version->parsed->restart &&
           text_equal(version->parsed->restart->condition, "none");
}

static bool can_pin(const struct state *state, const Conclave__Services__Spec *spec) {
    return state_pins_images(state) && spec->image && image_name_moves(spec->image);
}

/* Several copies would need a machine each, so they keep these volumes only if the service has some already. */
static bool keeps_image_volumes(const struct service *service, const Conclave__Services__Spec *spec) {
    bool has_some = false;
    for (const struct version *other = NULL; (other = service_version_after(service, other));)
        has_some |= *other->image_volumes != '\0';
    return spec->stack && spec->image && !service->job && !spec->global && (service->count <= 1 || has_some);
}

/* Makes a version that has only its bytes, which it takes over. The caller derives `parsed`, `policy` and `ingress`,
 * and then adds it. */
static struct version *version_begin(struct apply *a, struct bytes spec) {
    struct version *version = record_put(a->state, RECORD_VERSION, ++a->state->version_last);
    bytes_done(&version->spec);
    version->spec = spec;
    return version;
}

/* Unless `pull` is set, it keeps the build of the wanted version if the image has the same name. */
static void version_add(struct apply *a, struct service *service, struct version *version, bool pull) {
    const struct version *before = state_version(a->state, service->version);
    version->service = service->number;
    version->from = service->previous ? service->previous : service->version;
    version->ordinal = 1;
    for (const struct version *other = NULL; (other = service_version_after(service, other));)
        version->ordinal = other->ordinal + 1;
    version->created_wall_ms = a->wall_ms;
    version->keeps_image_volumes = keeps_image_volumes(service, version->parsed);
    const struct version *repeated = before && spec_equal(before->spec, version->spec) ? before : NULL;
    written_files_begin(a, version, repeated);
    version->replaces_early = state_knows_silence(a->state) && !service->job;
    if (repeated && runs_only_once(a->state, repeated)) version->replaces_early = false;
    version->pins = can_pin(a->state, version->parsed);
    if (version->pins && !pull && before && text_equal(before->parsed->image, version->parsed->image))
        text_set(&version->digest, before->digest);
    if (version->pins && version->parsed->one_off && version->parsed->one_off->digest)
        text_set(&version->digest, version->parsed->one_off->digest);
    version_paths_inherit(version, before);
    version_join(a->state, version);
    version_want(a, service, version, SERVICE_UPDATING);
    versions_trim(a->state, service, true); /* failed versions go first, because a rollback needs the others */
    versions_trim(a->state, service, false);
}

void service_respecify(struct apply *a, const struct service *known, Conclave__Services__Spec *parsed,
                       struct bytes spec) {
    const struct version *before = state_version(a->state, known->version);
    bool root_right = before->root_right;
    struct service *service = service_revise(a, known->number);
    struct version *version = version_begin(a, spec);
    version->parsed = parsed;
    ingress_copy(&version->ingress, &before->ingress);
    if (*before->image_volumes || *before->written_files)
        CHECK(spec_read(parsed, &version->policy, NULL) == 0);
    else
        policy_copy(&version->policy, &before->policy);
    version_add(a, service, version, false);
    version->root_right = root_right;
    if (spec_is_awaited(version->parsed) && !spec_is_off(version->parsed) && !service->stopped) job_run_now(a, service);
}

static enum outcome_code growth_check(struct apply *a, struct bytes spec) {
    const char *full = growth_refusal(a->state, NULL, bounds_count(RECORD_VERSION, spec.len));
    return full ? apply_refuse(a, "%s", full) : OUTCOME_OK;
}

/* ---- put ---- */

static enum outcome_code count_check(struct apply *a, bool job, uint32_t count) {
    if (job) return apply_refuse(a, "Cannot set the number of copies for a job: each run has one task");
    return count > SERVICE_COUNT_MAX ? apply_refuse(a, "A service can have at most %d copies", SERVICE_COUNT_MAX)
                                     : OUTCOME_OK;
}

static enum outcome_code secrets_check(struct apply *a, const char *role, const Conclave__Services__Spec *spec) {
    const Conclave__Services__SecretUse *use = spec_secret_missing(a->state, role, spec);
    const char *missing = use ? use->name : spec->pull_secret;
    uint64_t bytes = 0;
    if (missing && !state_secret(a->state, role, missing, 0))
        return apply_refuse(a, "Role %.40s has no secret %.100s: create it with conclave secret set", role, missing);
    if (use)
        return apply_refuse(a, "Secret %.100s has no version %" PRIu32 ": omit x-version to use the latest", use->name,
                            use->version);
    for (size_t i = 0; (use = spec_secret(spec, i)); i++)
        bytes += secret_bytes(state_secret(a->state, role, use->name, use->version));
    if (bytes <= SECRETS_OF_TASK_BYTES) return OUTCOME_OK;
    return apply_refuse(a, "Secrets and configs are limited to 1,500 KB per copy: move some files into the image");
}

/* As in Compose, the same put of a stack's service starts the copies again that its restart policy has let end. */
static bool starts_again(const struct state *state, const struct service *known) {
    return state_config(state)->level >= STACK_ORDER_LEVEL && state_version(state, known->version)->parsed->stack &&
           !known->job && known->phase == SERVICE_STEADY && known->open < known->slot_count &&
           !runs_only_once(state, state_version(state, known->version));
}

static void slots_reopen(struct state *state, const struct service *service) {
    for (const struct slot *at = NULL; service->open < service->slot_count && (at = service_slot_after(service, at));) {
        if (at->result == SLOT_OPEN) continue;
        struct slot *slot = slot_change(state, at->number);
        slot->result = SLOT_OPEN;
        slot->not_before_ms = slot->failures = 0;
        slot_changed(state, slot);
    }
}

/* Marathon lets an app be made again at once after its deletion, so one that is being removed counts as absent for a
 * put that expects none. Its copies end all the same, and those of the new version follow them. */
static bool revives(const struct state *state, const Conclave__Log__ServicePut *c, const struct service *known) {
    return known && known->removed && c->spec->app && c->has_if_revision && c->if_revision == 0 &&
           state_version(state, known->version)->parsed->app;
}

/* Checks what does not depend on other services. */
static enum outcome_code fields_check(struct apply *a, const Conclave__Log__ServicePut *c,
                                      const struct prepared_put *prepared) {
    bool job = c->spec->schedule != NULL;
    if (prepared->fault) return apply_refuse(a, "%s", prepared->fault->text);
    if (prepared->policy.update.retries && state_config(a->state)->level < 2)
        return apply_refuse(a, "deploy.update_config.failure_action: retry needs feature level 2");
    if (c->spec->stop_signal && !label_signal_released(c->spec->stop_signal) && state_config(a->state)->level < 2)
        return apply_refuse(a, "stop_signal: below feature level 2 it must be one of " LABEL_SIGNALS_RELEASED);
    if (c->source && strlen(c->source) > SERVICE_SOURCE_MAX)
        return apply_refuse(a, "The service source must be at most %d bytes", SERVICE_SOURCE_MAX);
    if (c->shown_notes && strlen(c->shown_notes) > SHOWN_NOTES_MAX)
        return apply_refuse(a, "shown_notes must be at most %d bytes", SHOWN_NOTES_MAX);
    if (c->digest && !image_digest_valid(c->digest))
        return apply_refuse(a, "The image digest must be sha256: and 64 hex digits");
    return c->has_count && c->count > 1 ? count_check(a, job, c->count) : OUTCOME_OK;
}

/* The put has passed fields_check. */
static enum outcome_code put_check(struct apply *a, const Conclave__Log__ServicePut *c,
                                   const struct prepared_put *prepared, const struct service *known) {
    bool job = c->spec->schedule != NULL;
    if (deployment_put_check(a, c, prepared->spec) != OUTCOME_OK) return OUTCOME_REFUSED;
    if (!known && state_service_count(a->state) >= STATE_SERVICES_MAX)
        return apply_refuse(a,
                            "The limit of %d services and jobs has been reached: remove some with conclave down NAME",
                            STATE_SERVICES_MAX);
    if (known && known->removed && !a->restores && !revives(a->state, c, known))
        return apply_refuse(a, "%s is being removed: try again after its copies have stopped", known->name);
    if (known && known->job != job)
        return apply_refuse(a, "%s is a %s: choose another name, or remove it first with conclave down NAME",
                            known->name, known->job ? "job" : "service");
    if (known && c->role && strcmp(c->role, service_role(a->state, known)) != 0)
        return apply_refuse(a, "Cannot change the role of %s: remove it first with conclave down NAME", known->name);
    if (network_put_check(a, c, &prepared->ingress, known) != OUTCOME_OK) return OUTCOME_REFUSED;
    if (secrets_check(a, known ? service_role(a->state, known) : c->role ? c->role : "*", c->spec) != OUTCOME_OK)
        return OUTCOME_REFUSED;
    return revision_check(a, known && known->removed ? NULL : known, EXPECTED(c));
}

static const char *role_of(const Conclave__Log__ServicePut *c) {
    return c->role ? c->role : "*";
}

/* A one-off command gets the same sockets as its service. */
static bool restricts_sockets(const struct state *state, const Conclave__Services__Spec *spec) {
    const struct service *origin = spec->one_off ? state_service_by_name(state, spec->one_off->service) : NULL;
    return origin ? origin->restricts_sockets : state_config(state)->level >= SOCKET_FAMILIES_LEVEL;
}

/* NULL: the role is refused. */
static const struct service *service_make(struct apply *a, const Conclave__Log__ServicePut *c) {
    const char *role = role_of(c);
    uint32_t framework = state_services_framework(a->state, role);
    if (!framework) framework = apply_inner_framework(a, role);
    if (!framework) return NULL;
    struct service *service = service_put(a->state, ++a->state->service_last);
    text_set(&service->name, c->name);
    service->revision = retired_revision(a->state, (struct object_name){RECORD_RETIRED_SERVICE, "", c->name});
    service->framework = framework;
    service->job = c->spec->schedule != NULL;
    service->count = service->job ? 0 : 1;
    service->restricts_sockets = restricts_sockets(a->state, c->spec);
    service->created_wall_ms = a->wall_ms;
    service_join(a->state, service);
    return service;
}

static struct version *version_of_put(struct apply *a, struct prepared_put *prepared) {
    struct version *version = version_begin(a, prepared->spec);
    version->parsed = prepared->parsed;
    version->ingress = prepared->ingress;
    version->policy = prepared->policy;
    *prepared = (struct prepared_put){0};
    return version;
}

/* A put of the running definition accepts a rollback. It makes a new revision, after which the failure is history. */
static bool accepts_rollback(const struct state *state, const struct service *known) {
    const struct version *newest = service_version_before(known, NULL);
    return state_config(state)->level >= ACCEPT_ROLLBACK_LEVEL && newest->number != known->version &&
           *newest->failure && newest->failed_revision == known->revision;
}

/* Stores the fields of a put that make no new revision. Returns whether they have changed. */
static bool annotations_set(struct state *state, const struct service *known, const Conclave__Log__ServicePut *c) {
    bool notes = c->shown_notes && !text_equal(c->shown_notes, known->shown_notes);
    bool takes = c->take_route && !known->takes_routes;
    if (notes) text_set(&service_change(state, known->number)->shown_notes, c->shown_notes);
    if (takes) service_change(state, known->number)->takes_routes = true;
    return notes || takes;
}

/* An explicit count overrides the one from before a change to a global version. */
static void count_put(struct service *service, const Conclave__Log__ServicePut *c) {
    service->count = c->count;
    if (!c->spec->global) service->former_count = 0;
}

enum outcome_code put_apply(struct apply *a, const Conclave__Log__ServicePut *c, struct prepared_put *prepared) {
    const struct service *known = state_service_by_name(a->state, c->name);
    enum outcome_code code = put_check(a, c, prepared, known);
    if (code != OUTCOME_OK) return code;
    const struct bytes spec = prepared->spec;
    bool revived = revives(a->state, c, known);
    bool same = known && !revived && spec_equal(spec, state_version(a->state, known->version)->spec);
    bool differs = !same || (c->pull && can_pin(a->state, c->spec));
    bool counts = c->has_count && !c->spec->schedule, reopens = same && starts_again(a->state, known);
    bool runs = differs && c->spec->schedule && !c->spec->schedule->cron && !spec_is_off(c->spec);
    runs |= same && job_lacks_run(a->state, known);
    bool stays_stopped = c->no_start && (!known || known->stopped);
    bool releases = c->no_deps && known && version_held(state_version(a->state, known->version));
    if (c->no_start) runs = reopens = false;
    if (!differs && !runs && !reopens && !releases && known->stopped == stays_stopped &&
        !(counts && c->count != known->count) && (!c->source || text_equal(c->source, known->source)) &&
        !accepts_rollback(a->state, known)) {
        bool annotated = annotations_set(a->state, known, c);
        return service_paths_settle(a, known, false) || annotated ? OUTCOME_OK : OUTCOME_NO_CHANGE;
    }
    if (differs && growth_check(a, spec) != OUTCOME_OK) return OUTCOME_REFUSED;
    if (runs && slot_growth_refusal(a->state)) return apply_refuse(a, "%s", slot_growth_refusal(a->state));
    if (!known) known = service_make(a, c);
    if (!known) return OUTCOME_REFUSED;
    struct service *service = service_revise(a, known->number);
    if (counts) count_put(service, c);
    if (differs) {
        struct version *version = version_of_put(a, prepared);
        version_add(a, service, version, c->pull || revived);
        version->if_new = same;
        if (c->digest && version->pins) text_set(&version->digest, c->digest);
        version->root_right = c->root_right;
    }
    service_address_give(a, c);
    (void)annotations_set(a->state, service, c);
    if (c->source) text_set(&service->source, c->source);
    (void)service_paths_settle(a, service, differs);
    if (revived) service->created_wall_ms = a->wall_ms;
    if (c->no_deps && c->spec->n_depends_on) version_change(a->state, service->version)->cleared = true;
    if (c->no_fallback && service->stopped && !service->job) idle_slots_retarget(a, service);
    service->stopped = stays_stopped;
    service->removed = false;
    if (runs) job_run_now(a, service);
    if (reopens) slots_reopen(a->state, service);
    return OUTCOME_OK;
}

enum outcome_code apply_service_put(struct apply *a, const Conclave__Log__ServicePut *c) {
    struct prepared_put prepared;
    prepared_put_make(c, &prepared);
    bool passes = role_put_check(a, c) == OUTCOME_OK && fields_check(a, c, &prepared) == OUTCOME_OK;
    enum outcome_code code = passes ? put_apply(a, c, &prepared) : OUTCOME_REFUSED;
    prepared_put_done(&prepared);
    return code;
}

/* ---- several puts ---- */

struct put_load { /* what the puts so far would add to the state */
    uint64_t services, roles, runs, bytes, addresses;
    struct map names, role_names; /* name_set.h */
};

/* Checks puts[i] as if those before it had been applied. */
static enum outcome_code put_judge(struct apply *a, const struct prepared_puts *all, size_t i, struct put_load *load) {
    const Conclave__Log__ServicePut *c = all->puts[i];
    const struct prepared_put *prepared = &all->items[i];
    const struct state *state = a->state;
    const struct service *known = state_service_by_name(state, c->name);
    bool role_made = known || name_set_find(&load->role_names, role_of(c));
    if (!name_set_add(&load->names, c->name)) return apply_refuse(a, "Duplicate service name");
    if (c->role) (void)name_set_add(&load->role_names, c->role);
    enum outcome_code code = fields_check(a, c, prepared);
    if (code == OUTCOME_OK) code = put_check(a, c, prepared, known);
    if (code == OUTCOME_OK) code = ingress_puts_check(a, all, i);
    if (code == OUTCOME_OK) code = network_address_check(a, c, &load->addresses);
    if (code != OUTCOME_OK || (known && a->restores)) return code; /* a full state must not prevent a rollback */
    const struct bytes spec = prepared->spec;
    if (known && !known->removed && !c->pull && spec_equal(spec, state_version(state, known->version)->spec) &&
        !job_lacks_run(state, known))
        return OUTCOME_OK;
    if (!known && state_service_count(state) + ++load->services > STATE_SERVICES_MAX)
        return apply_refuse(a,
                            "This would exceed the limit of %d services and jobs: remove some with conclave down NAME",
                            STATE_SERVICES_MAX);
    load->bytes += bounds_count(RECORD_VERSION, spec.len);
    const char *full = growth_refusal(state, NULL, load->bytes);
    if (!full && c->spec->schedule && !c->spec->schedule->cron) full = slots_growth_refusal(state, ++load->runs);
    if (full) return apply_refuse(a, "%s", full);
    if (role_made || state_services_framework(state, role_of(c))) return OUTCOME_OK;
    return inner_framework_check(a, role_of(c), &load->roles, &load->bytes);
}

enum outcome_code puts_judge(struct apply *a, const struct prepared_puts *prepared,
                             const struct ingress_request *requests) {
    Conclave__Log__ServicePut *const *puts = prepared->puts;
    size_t count = prepared->count;
    enum outcome_code code = OUTCOME_OK;
    struct put_load load = {0};
    char reason[sizeof a->outcome->reason];
    for (size_t i = 0; i < count && code == OUTCOME_OK; i++) {
        a->uncontested = requests[i].spec;
        code = put_judge(a, prepared, i, &load);
        if (code == OUTCOME_OK || count == 1) continue;
        memcpy(reason, a->outcome->reason, sizeof reason);
        (void)apply_refuse(a, "%.63s: %s", puts[i]->name, reason);
    }
    map_done(&load.names);
    map_done(&load.role_names);
    return code == OUTCOME_OK ? role_puts_check(a, puts, prepared->items, count) : code;
}

/* ---- the others ---- */

enum outcome_code apply_service_scale(struct apply *a, const Conclave__Log__ServiceScale *c) {
    enum outcome_code code;
    const struct service *known = service_named(a, c->name, EXPECTED(c), &code);
    if (!known) return code;
    if (count_check(a, known->job, c->count) != OUTCOME_OK) return OUTCOME_REFUSED;
    if (role_scale_check(a, known, c->count) != OUTCOME_OK) return OUTCOME_REFUSED;
    if (known->count == c->count && !known->stopped) return OUTCOME_NO_CHANGE;
    const Conclave__Services__Spec *spec = state_version(a->state, known->version)->parsed;
    if (c->count > known->count &&
        network_size_check(a, known->name, service_role(a->state, known), spec, c->count) != OUTCOME_OK)
        return OUTCOME_REFUSED;
    struct service *service = service_revise(a, known->number);
    service->count = c->count;
    service->stopped = false;
    (void)service_paths_settle(a, service, false);
    return OUTCOME_OK;
}

enum outcome_code apply_service_restart(struct apply *a, const Conclave__Log__ServiceRestart *c) {
    enum outcome_code code;
    const struct service *known = service_named(a, c->name, EXPECTED(c), &code);
    if (!known) return code;
    const struct version *wanted = state_version(a->state, known->version);
    if (known->stopped && (c->keep_build || !can_pin(a->state, wanted->parsed))) {
        service_revise(a, known->number)->stopped = false;
        return OUTCOME_OK;
    }
    if (known->job && !known->stopped)
        return apply_refuse(a, "Job %s is not stopped: to start a run now, use conclave job run", known->name);
    if (growth_check(a, wanted->spec) != OUTCOME_OK) return OUTCOME_REFUSED;
    bool root_right = c->root_right || (c->keep_build && wanted->root_right); /* a new build is the caller's */
    struct service *service = service_revise(a, known->number);
    bool cleared = wanted->cleared; /* a restart does not wait for what the service depends on */
    struct bytes spec = {0};
    bytes_set(&spec, wanted->spec.data, wanted->spec.len);
    struct version *version = version_begin(a, spec);
    CHECK(version_parse(version));
    version_add(a, service, version, !c->keep_build);
    version->root_right = root_right;
    version->cleared = cleared;
    version->rebalance = c->rebalance;
    service->stopped = false;
    return OUTCOME_OK;
}

static void update_abandon(struct apply *a, const struct service *service, const char *why) {
    if (service->phase == SERVICE_UPDATING) text_set(&version_change(a->state, service->version)->failure, why);
}

/* Adds a version that is like `saved`, but has the put's specification. */
static void version_recreate(struct apply *a, struct service *service, const struct version *saved,
                             const Conclave__Log__ServicePut *put) {
    struct prepared_put prepared;
    prepared_put_make(put, &prepared);
    CHECK(!prepared.fault);
    struct version *version = version_of_put(a, &prepared);
    version_add(a, service, version, true);
    if (version->pins) text_set(&version->digest, saved->digest);
    version->root_right = saved->root_right;
    version->succeeded = saved->succeeded;
    version->origin = saved->origin ? saved->origin : saved->number;
    version->keeps_image_volumes = saved->keeps_image_volumes;
    text_set(&version->image_volumes, saved->image_volumes);
    if (*saved->image_volumes) version_mounts_derive(version);
}

/* `spec` is that of the target, with other secret versions. */
static enum outcome_code rollback_respecify(struct apply *a, const struct service *known, const struct version *target,
                                            Conclave__Services__Spec *spec) {
    const struct version *wanted = state_version(a->state, known->version);
    Conclave__Log__ServicePut put = CONCLAVE__LOG__SERVICE_PUT__INIT;
    struct prepared_put prepared;
    put.name = known->name;
    put.spec = spec;
    prepared_put_make(&put, &prepared);
    enum outcome_code code = fields_check(a, &put, &prepared);
    if (code == OUTCOME_OK && spec_equal(prepared.spec, wanted->spec) && !strcmp(target->digest, wanted->digest))
        code = OUTCOME_NO_CHANGE;
    if (code == OUTCOME_OK) code = secrets_check(a, service_role(a->state, known), spec);
    if (code == OUTCOME_OK) code = growth_check(a, prepared.spec);
    prepared_put_done(&prepared);
    if (code != OUTCOME_OK) return code;
    update_abandon(a, known, "an operator rolled the update back");
    struct service *service = service_revise(a, known->number);
    version_recreate(a, service, version_change(a->state, target->number), &put); /* a touched version is not trimmed */
    struct version *version = version_change(a->state, service->version);
    version->cleared = target->cleared;
    version->from = target->number; /* so that the next rollback goes further back */
    (void)service_paths_settle(a, service, true);
    return OUTCOME_OK;
}

enum outcome_code apply_service_rollback(struct apply *a, const Conclave__Log__ServiceRollback *c) {
    enum outcome_code code;
    const struct service *known = service_named(a, c->name, EXPECTED(c), &code);
    if (!known) return code;
    if (order_check(a, c->name, c->ticket) != OUTCOME_OK) return OUTCOME_REFUSED;
    if (known->phase == SERVICE_ROLLING_BACK && !c->has_version) /* it could mean "cancel" or "further back" */
        return apply_refuse(a, "%s is already being rolled back: wait, or specify a version with --to", known->name);
    const struct version *target = service_rollback_target(a->state, known, c);
    if (!target)
        return apply_refuse(a, "%s has no %s version to roll back to: see conclave history", known->name,
                            c->has_version ? "such" : "earlier");
    if (target->number == known->version) return OUTCOME_NO_CHANGE;
    if (state_config(a->state)->level >= IMAGE_LIMITS_LEVEL && target->number != known->previous &&
        spec_image_is_missing(a->state, service_role(a->state, known), target->parsed, target->digest))
        return apply_refuse(a,
                            "Cannot roll back to version %" PRIu64
                            ": its image %.*s was removed; push that build again with conclave image push",
                            target->ordinal, (int)strcspn(target->parsed->image, "@"), target->parsed->image);
    if (public_ports_check(a, known->name, service_role(a->state, known), target->parsed, &target->ingress) !=
        OUTCOME_OK)
        return OUTCOME_REFUSED;
    const struct secret_rollback secrets = {a->state, service_role(a->state, known), known, target->parsed};
    Conclave__Services__Spec *kept = c->keep_secrets ? rollback_secrets_keep(&secrets) : NULL;
    if (kept) {
        code = rollback_respecify(a, known, target, kept);
        stored_spec_free(kept);
        return code;
    }
    update_abandon(a, known, "an operator rolled the update back");
    version_want(a, service_revise(a, known->number), target, SERVICE_ROLLING_BACK);
    return OUTCOME_OK;
}

void service_restore(struct apply *a, const struct restore_item *item) {
    const Conclave__Log__ServicePut *c = &item->put;
    const struct service *known = item->service ? item->service : service_make(a, c);
    CHECK(known);
    struct service *service = service_revise(a, known->number);
    if (c->has_count) count_put(service, c);
    if (service->version != item->target->number) {
        update_abandon(a, service, "the stack was rolled back");
        if (item->recreates)
            version_recreate(a, service, item->target, c);
        else
            version_want(a, service, item->target, SERVICE_ROLLING_BACK);
    }
    service_address_give(a, c);
    text_set(&service->source, c->source);
    (void)service_paths_settle(a, service, item->recreates);
    service->stopped = service->removed = service->replaced = false;
}

static enum outcome_code service_end(struct apply *a, const char *name, const uint64_t *expected, bool remove) {
    enum outcome_code code;
    const struct service *known = service_named(a, name, expected, &code);
    if (!known) return code;
    /* A deployment starts a service again only if it has the revision that the deployment has left. */
    if (known->stopped && !remove && !stop_overtakes_deployment(a->state, known, a->outcome->command->message->step))
        return OUTCOME_NO_CHANGE;
    struct service *service = service_revise(a, known->number);
    update_abandon(a, service, "the service was stopped during the update");
    if (service->previous) /* Otherwise a restart would run an untried version on all copies. */
        service_version_set(a->state, service, service->previous);
    service->stopped = true;
    service->removed = remove;
    service->next_due = 0; /* what is due while a job is stopped is not made up */
    service_phase_set(a, service, SERVICE_STEADY);
    return OUTCOME_OK;
}

enum outcome_code apply_service_stop(struct apply *a, const Conclave__Log__ServiceStop *c) {
    return service_end(a, c->name, EXPECTED(c), false);
}

enum outcome_code apply_service_remove(struct apply *a, const Conclave__Log__ServiceRemove *c) {
    if (deployment_remove_check(a, c) != OUTCOME_OK) return OUTCOME_REFUSED;
    return service_end(a, c->name, EXPECTED(c), true);
}

enum outcome_code apply_job_trigger(struct apply *a, const Conclave__Log__JobTrigger *c) {
    enum outcome_code code;
    const struct service *known = service_named(a, c->name, EXPECTED(c), &code);
    if (!known) return code;
    if (!known->job)
        return apply_refuse(a, "%s is a service, not a job: to replace its copies, use conclave restart NAME",
                            known->name);
    if (known->stopped) return apply_refuse(a, "%s is stopped: resume it with conclave restart NAME", known->name);
    if (slot_growth_refusal(a->state)) return apply_refuse(a, "%s", slot_growth_refusal(a->state));
    job_run_now(a, service_revise(a, known->number));
    return OUTCOME_OK;
}
