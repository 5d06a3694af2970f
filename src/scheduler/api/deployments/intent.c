/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/deployments/intent.h"

#include <string.h>

#include "base/array.h"
#include "base/bits.h"
#include "base/name_set.h"
#include "scheduler/api/services/service_writes.h"
#include "scheduler/state/points/protections.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/services/deployments.h"
#include "scheduler/state/services/stacks.h"
#include "scheduler/state/volumes/volumes.h"
#include "services/spec/spec_defaults.h"
#include "services/spec/spec_options.h"
#include "wire/container_values.h"
#include "wire/json.h"

#define TOO_LARGE "The request body is too large: send the services in several requests, with `more`"

typedef Conclave__Services__Spec Spec;
typedef Conclave__Deployments__Snapshot Snapshot;

enum intent_action intent_action(const IntentService *service) {
    static const char *const names[] = {[ACTION_START] = "start",
                                        [ACTION_RECREATE] = "recreate",
                                        [ACTION_RESTART] = "restart",
                                        [ACTION_RERUN] = "rerun",
                                        [ACTION_RETRY] = "retry"};
    for (size_t i = ACTION_START; service->action && i < ARRAY_SIZE(names); i++)
        if (!strcmp(service->action, names[i])) return (enum intent_action)i;
    return ACTION_NONE;
}

enum condition intent_condition(const IntentService *service) {
    enum condition condition = CONDITION_STARTED;
    while (service->condition && condition < CONDITION_UNKNOWN && strcmp(service->condition, condition_name(condition)))
        condition++;
    return condition;
}

/* ---- reading ---- */

static bool has_text(const IntentService *service) {
    return service->definition != conclave__deployments__service__definition__default_value;
}

static const char *service_fault(const IntentService *s) {
    bool leaves = s->remove || s->replace;
    if (s->action && intent_action(s) == ACTION_NONE) return "action: must be start, recreate, restart, rerun or retry";
    if (intent_condition(s) == CONDITION_UNKNOWN) return "condition: must be one of those of depends_on";
    if (leaves && (has_text(s) || s->action)) return "a service that is removed cannot have a definition or an action";
    if (s->replace && (s->remove || s->stop)) return "replace cannot be combined with remove or stop";
    if (s->digest && !image_digest_valid(s->digest)) return "digest: must be sha256: and 64 hex digits";
    if (s->has_count && intent_action(s) != ACTION_RETRY) return "count: set deploy.replicas in the definition instead";
    return NULL;
}

static int service_read(struct submission *s, size_t index, struct arena *arena, struct err *err) {
    IntentService *service = s->intent->services[index];
    struct compose_service *definition = &s->definitions[index];
    const char *fault = service_fault(service);
    struct json_writer w;
    *definition = (struct compose_service){0};
    if (fault) return err_set(err, ERR_INVALID, "%s", fault);
    if (has_text(service)) {
        if (compose_body_read(service->definition, strlen(service->definition), arena, definition, err))
            return err->code;
        json_writer_init(&w, &s->texts);
        compose_print(&w, definition); /* It may have been YAML. */
    }
    if (buf_append_byte(&s->texts, '\0') || s->texts.failed) return err_set(err, ERR_LIMIT, TOO_LARGE);
    definition->name = service->name;
    service->definition = conclave__deployments__service__definition__default_value;
    service->facts = NULL;
    return 0;
}

static int options_check(const Intent *intent, struct err *err) {
    const char *texts[] = {intent->source, intent->message, intent->commit, intent->repository, intent->directory};
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        if (texts[i] && strlen(texts[i]) > REVISION_TEXT_MAX)
            return err_set(err, ERR_INVALID,
                           "source, message, commit, repository and directory must be at most %d bytes each",
                           REVISION_TEXT_MAX);
    if (intent->n_services > DEPLOYMENT_SERVICES_MAX)
        return err_set(err, ERR_LIMIT, "A deployment can change at most %d services", DEPLOYMENT_SERVICES_MAX);
    if (!intent->n_services && !intent->n_delete_volumes && !intent->more && !intent->has_number)
        return err_set(err, ERR_INVALID, "services: the deployment must name at least one service");
    return 0;
}

int submission_read(const struct http_request *request, struct arena *arena, struct submission *ret, struct err *err) {
    struct map names = {0};
    bool has_texts = false;
    buf_init(&ret->texts, COMMAND_BYTES_MAX);
    int rc = json_parse_exact(&conclave__deployments__intent__descriptor, request->body, request->body_len, arena,
                              (ProtobufCMessage **)&ret->intent, err);
    if (rc || options_check(ret->intent, err)) return err->code;
    ret->definitions = arena_alloc(arena, ret->intent->n_services * sizeof *ret->definitions);
    if (!ret->definitions) return err_set(err, ERR_LIMIT, TOO_LARGE);
    for (size_t i = 0; rc == 0 && i < ret->intent->n_services; i++) {
        const char *name = ret->intent->services[i]->name;
        has_texts |= has_text(ret->intent->services[i]);
        rc = service_name_check(name, err);
        if (rc == 0 && !name_set_add(&names, name)) rc = err_set(err, ERR_INVALID, "the service is listed twice");
        if (rc == 0) rc = service_read(ret, i, arena, err);
        if (rc) rc = err_wrap(err, "%.63s", name);
    }
    map_done(&names);
    if (!has_texts) buf_clear(&ret->texts);
    return rc;
}

/* ---- completing ---- */

const char *submission_role(const struct state *state, const struct submission *s, size_t index) {
    const struct service *known = state_service_by_name(state, s->definitions[index].name);
    if (s->definitions[index].role) return s->definitions[index].role;
    return known ? service_role(state, known) : "*";
}

/* The CLI says which services are unchanged. For other clients, the definition is compared with the stored one. */
static int change_find(const struct call *call, const struct submission *s, size_t index, bool *ret, struct err *err) {
    const struct state *state = call->lead->state;
    const IntentService *service = s->intent->services[index];
    const struct service *known = state_service_by_name(state, service->name);
    Spec *spec = s->definitions[index].spec;
    *ret = !known || !service->unchanged;
    if (!known || service->has_unchanged || service->pull) return 0;
    int rc = service_defaults_settle(state, service->name, spec, call->arena, err);
    const Spec *stored = state_version(state, known->version)->parsed;
    if (rc == 0) spec_names_settle(spec, stored, state_config(state)->level);
    *ret = !specs_equal(spec, stored);
    return rc;
}

static bool starts_copy(const struct compose_service *definition) {
    const Spec *spec = definition->spec;
    if (spec->schedule) return spec->image && !spec->schedule->cron && !spec_is_off(spec);
    return spec->image && (!definition->has_count || definition->count);
}

/* Returns the setting that applies after the deployment has stored its own, or NULL if there is no snapshot. */
static const struct protection *setting_find(const struct state *state, const Intent *intent, const struct volume *v,
                                             struct protection *own) {
    const Conclave__PointApi__Protection *given = NULL;
    for (size_t i = 0; i < intent->n_settings; i++)
        for (size_t k = 0; !strcmp(intent->settings[i]->role, v->role) && k < intent->settings[i]->n_protections; k++) {
            const Conclave__PointApi__Protection *p = intent->settings[i]->protections[k];
            bool is_default = !*p->volume && !given && !state_protection(state, v->role, v->name);
            if (p->has_enabled && (is_default || !strcmp(p->volume, v->name))) given = p;
        }
    if (!given) return volume_protection(state, v);
    *own =
        (struct protection){.stack = intent->source ? intent->source : (char *)"", .max_pause_ms = given->max_pause_ms};
    return given->enabled ? own : NULL;
}

/* Volumes in one role share a snapshot, so that those on one machine are captured at the same instant. */
static Snapshot *snapshot_find(const struct call *call, Intent *intent, const struct volume *v) {
    for (size_t i = 0; i < intent->n_snapshots; i++)
        if (intent->snapshots[i]->n_volumes < VOLUME_JOB_ITEMS_MAX &&
            !strcmp(state_volume(call->lead->state, intent->snapshots[i]->volumes[0])->role, v->role))
            return intent->snapshots[i];
    size_t size = intent->n_snapshots * sizeof(Snapshot *);
    Snapshot *added = ARENA_MESSAGE(call->arena, Snapshot, CONCLAVE__DEPLOYMENTS__SNAPSHOT__INIT);
    Snapshot **all = arena_grow(call->arena, intent->snapshots, size, size + sizeof(Snapshot *));
    if (!added || !all || !(added->volumes = arena_alloc(call->arena, VOLUME_JOB_ITEMS_MAX * sizeof *added->volumes)))
        return NULL;
    intent->snapshots = all;
    return intent->snapshots[intent->n_snapshots++] = added;
}

static int volume_save(const struct call *call, Intent *intent, const struct volume *v, struct err *err) {
    struct protection own;
    bool has_data = volume_current(v) && !volume_is_path(v) && v->made != VOLUME_UNMADE && !volume_broken(v);
    const struct protection *setting = has_data ? setting_find(call->lead->state, intent, v, &own) : NULL;
    if (!setting) return 0;
    Snapshot *snapshot = snapshot_find(call, intent, v);
    if (!snapshot) return err_set(err, ERR_LIMIT, TOO_LARGE);
    snapshot->volumes[snapshot->n_volumes++] = v->number;
    snapshot->has_required = snapshot->required |= setting->stack && !strcmp(setting->stack, intent->source);
    return 0;
}

static bool changes_image(const struct state *state, const IntentService *service, const Spec *spec) {
    const struct service *known = state_service_by_name(state, service->name);
    const char *old = known ? state_version(state, known->version)->parsed->image : NULL;
    return service->pull || service->digest || strcmp(old ? old : "", spec->image ? spec->image : "") != 0;
}

/* A migration puts every volume of its stack at risk, and a new image those that its service writes. */
static int snapshots_plan(const struct call *call, Intent *intent, bool migrates, const struct map *new_images,
                          struct err *err) {
    const struct state *state = call->lead->state;
    struct bits seen = {0};
    int rc = 0;
    for (const struct service *s = NULL; rc == 0 && (s = state_service_next(state, s ? s->number : 0));) {
        const struct policy *policy = &state_version(state, s->version)->policy;
        if (s->removed || strcmp(s->source, intent->source) != 0) continue;
        if (!migrates && !name_set_find(new_images, s->name)) continue;
        if (!caller_runs(call->caller, service_role(state, s), NULL)) continue; /* another team's stack of that name */
        for (const struct spec_mount *m = policy->mounts; rc == 0 && m < policy->mounts + policy->mount_count; m++) {
            const struct volume_list *family = m->writes ? state_family(state, service_role(state, s), m->name) : NULL;
            for (const struct volume *v = NULL; rc == 0 && family && (v = family_after(family, v));)
                if (bits_add(&seen, v->number)) rc = volume_save(call, intent, v, err);
        }
    }
    bits_clear(&seen);
    return rc;
}

int submission_complete(const struct call *call, struct submission *s, struct err *err) {
    Intent *intent = s->intent;
    struct map new_images = {0};
    bool migrates = false;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < intent->n_services; i++) {
        const struct compose_service *definition = &s->definitions[i];
        IntentService *service = intent->services[i];
        bool changes = false;
        if (!definition->spec) continue;
        service->facts = ARENA_MESSAGE(call->arena, Conclave__Deployments__Facts, CONCLAVE__DEPLOYMENTS__FACTS__INIT);
        rc = service->facts ? change_find(call, s, i, &changes, err) : err_set(err, ERR_LIMIT, TOO_LARGE);
        if (rc) break;
        service->facts->starts = changes && starts_copy(definition);
        service->facts->changes_host = spec_may_change_host(definition->spec);
        if (intent->no_snapshot || !changes) continue;
        migrates |= spec_is_migration(definition->spec, definition->has_count && !definition->count);
        if (changes_image(call->lead->state, service, definition->spec)) (void)name_set_add(&new_images, service->name);
    }
    if (rc == 0 && intent->source && !intent->n_snapshots && (migrates || map_count(&new_images)))
        rc = snapshots_plan(call, intent, migrates, &new_images, err);
    map_done(&new_images);
    intent->has_from_cli = true;
    intent->from_cli = call_is_from_cli(call);
    return rc;
}
