/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/one_off.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "conclave/catalog.pb-c.h"
#include "scheduler/api/run_rights.h"
#include "scheduler/api/services/service_writes.h"
#include "scheduler/state/drain.h"
#include "services/body/compose.h"
#include "services/spec/spec_networks.h"
#include "services/marathon/app.h"
#include "services/spec/spec_one_off.h"
#include "wire/json.h"

#define BODY_BYTES_MAX (SPEC_PACKED_MAX + 2 * COMPOSE_BODY_MAX) /* with an escaped definition */

typedef Conclave__Catalog__OneOff Asked;
typedef Conclave__Services__Spec Spec;

static void *memory(const struct call *call, size_t size) {
    void *ret = arena_alloc(call->arena, size);
    CHECK(ret);
    return ret;
}

static int asked_check(const Asked *a, struct err *err) {
    if (strlen(a->id) != ONE_OFF_ID_DIGITS || strspn(a->id, "0123456789abcdef") != ONE_OFF_ID_DIGITS)
        return err_set(err, ERR_INVALID, "id: must be %d lowercase hexadecimal digits", ONE_OFF_ID_DIGITS);
    if (a->name && !stack_key_valid(a->name))
        return err_set(err, ERR_INVALID, "name: must consist of 1 to %d letters, digits and ._-", STACK_KEY_MAX);
    if (a->n_labels > SPEC_LIST_MAX)
        return err_set(err, ERR_INVALID, "labels: too many entries (max %d)", SPEC_LIST_MAX);
    if (a->n_environment > SPEC_LIST_MAX)
        return err_set(err, ERR_INVALID, "environment: too many entries (max %d)", SPEC_LIST_MAX);
    for (size_t i = 0; i < a->n_environment; i++)
        if (!strchr(a->environment[i], '='))
            return err_set(err, ERR_INVALID, "environment: each entry must be NAME=VALUE");
    return 0;
}

static int too_large(struct err *err) {
    return err_set(err, ERR_LIMIT, "The command and its environment variables exceed 24 KiB");
}

/* Returns NULL for a body that is wrong. */
static const Asked *asked_read(const struct call *call, struct err *err) {
    const struct http_request *r = call->request;
    ProtobufCMessage *message = NULL;
    if (r->body_len > BODY_BYTES_MAX)
        (void)too_large(err);
    else if (json_parse_exact(&conclave__catalog__one_off__descriptor, r->body, r->body_len, call->arena, &message,
                              err))
        err->code = ERR_INVALID;
    else if (!((const Asked *)message)->definition && r->body_len > SPEC_PACKED_MAX)
        (void)too_large(err);
    else if (asked_check((const Asked *)message, err) == 0)
        return (const Asked *)message;
    return NULL;
}

/* Whether a copy or a run is there, or may start at any moment. `s` may be NULL. */
static bool is_active(const struct service *s) {
    if (!s) return false;
    for (const struct slot *slot = NULL; (slot = service_slot_after(s, slot));)
        if (slot->task || slot->old_task) return true;
    return !s->stopped && (s->open > 0 || (!s->job && s->slot_count < s->count));
}

/* `volume` is SOURCE:/PATH[:MODE]. The version that an update replaces counts too. */
static bool writes_volume(const struct service *s, const char *volume) {
    size_t len = strcspn(volume, ":") + 1;
    for (const struct version *v = NULL; (v = service_version_after(s, v));)
        for (size_t i = 0; (v->number == s->version || v->slots || v->old_slots) && i < v->parsed->n_volumes; i++)
            if (!strncmp(v->parsed->volumes[i], volume, len) && spec_volume_writes(v->parsed->volumes[i])) return true;
    return false;
}

/* One pass over the role's services, however many volumes there are. */
static void volumes_protect(const struct call *call, const struct service *own, const char *role, Spec *spec,
                            struct volume_notes *ret) {
    const struct state *state = call->lead->state;
    uint32_t framework = state_services_framework(state, role);
    for (const struct service *s = NULL; spec->n_volumes && (s = state_service_next(state, s ? s->number : 0));)
        for (size_t i = 0; s->framework == framework && i < spec->n_volumes; i++) {
            const char *volume = spec->volumes[i];
            if (!spec_volume_writes(volume) || !writes_volume(s, volume) || !is_active(s)) continue;
            spec_volume_protect(spec, i, call->arena);
            VOLUME_NOTE(ret, "%.*s is mounted read-only because %s writes to it; pass --write to mount it read-write",
                        (int)strcspn(volume, ":"), volume, s->name);
        }
    /* A file that a copy writes may be a volume too: written_files.h. */
    for (size_t i = 0; i < spec->n_configs && is_active(own); i++)
        spec->configs[i]->has_writable = spec->configs[i]->writable = false;
}

/* Each copy may have volumes of its own, so only the machine of one has what the service sees. */
static void machine_choose(const struct call *call, const struct service *own, Spec *spec) {
    const struct state *state = call->lead->state;
    for (const struct slot *slot = NULL; spec->n_volumes && (slot = service_slot_after(own, slot));) {
        const struct task *task = state_task(state, slot->task);
        const struct agent *agent = task ? state_agent(state, task->agent) : NULL;
        if (!agent || agent->status != AGENT_ACTIVE || agent->silent || agent_drains(agent)) continue;
        size_t size = sizeof "node.id == " + strlen(agent->id);
        spec->constraints = memory(call, sizeof *spec->constraints);
        (void)snprintf(*spec->constraints = memory(call, size), size, "node.id == %s", agent->id);
        spec->n_constraints = 1;
        return;
    }
}

/* As in Compose, another entrypoint drops the service's command. */
static void process_set(const struct call *call, const Asked *a, Spec *spec) {
    if (a->n_entrypoint) spec->entrypoint = a->entrypoint, spec->n_entrypoint = a->n_entrypoint;
    if (a->n_entrypoint || a->n_command) {
        spec->command = NULL;
        spec->arguments = a->command, spec->n_arguments = a->n_command;
    }
    if (a->user) spec->user = a->user;
    if (a->working_dir) spec->working_dir = a->working_dir;
    for (size_t i = 0; i < a->n_environment; i++)
        spec_variable_set(spec, a->environment[i], call->arena);
}

/* Unless the request chooses a build, the job runs that of the service, provided that the image is the same. */
static char *digest_of(const struct call *call, const struct service *own, const Asked *a, const Spec *spec) {
    const struct version *version = own ? state_version(call->lead->state, own->version) : NULL;
    if (a->definition && (a->digest || a->pull)) return a->digest;
    if (!version || !*version->digest || !spec->image || !version->parsed->image) return NULL;
    return strcmp(spec->image, version->parsed->image) ? NULL : version->digest;
}

static Conclave__Services__OneOff *one_off_of(const struct call *call, const char *service, const Asked *a,
                                              char *digest) {
    Conclave__Services__OneOff *ret = memory(call, sizeof *ret);
    conclave__services__one_off__init(ret);
    ret->service = memcpy(memory(call, strlen(service) + 1), service, strlen(service) + 1);
    ret->digest = digest;
    ret->name = a->name;
    ret->has_detached = ret->detached = a->detached;
    ret->has_kept = ret->kept = a->kept;
    ret->has_rows = ret->has_columns = a->has_rows;
    ret->rows = a->rows, ret->columns = a->columns;
    ret->has_shares_volumes = ret->shares_volumes = a->write;
    return ret;
}

/* Whoever may enter a copy may do this, and so needs the rights that the copies run with. */
static int service_check(const struct call *call, const struct service *own, struct err *err) {
    const struct state *state = call->lead->state;
    const Spec *spec = state_version(state, own->version)->parsed;
    if (!caller_may(call->caller, RIGHT_ADMIN) && run_rights_spec(call->caller, service_role(state, own), spec, err))
        return ERR_FORBIDDEN;
    if (spec->app || spec->one_off)
        return err_set(err, ERR_EXISTS, "%s is %s: to run a command in it, use conclave task exec", own->name,
                       spec->app ? "a Marathon app" : "already a one-off job");
    return 0;
}

/* While the service is down, the job holds the lock of its first copy. */
static int exclusive_settle(const struct service *own, const Asked *a, Spec *spec, struct err *err) {
    if (!spec->exclusive || !own || !is_active(own)) return 0;
    if (!a->beside_exclusive)
        return err_set(err, ERR_EXISTS,
                       "Exclusive service %s is running: stop it first, use conclave task exec, or pass "
                       "--beside-exclusive if this command can safely run alongside it",
                       own->name);
    spec->has_exclusive = spec->exclusive = spec->has_lease_ms = false;
    return 0;
}

static int level_check(const struct state *state, const Asked *a, struct err *err) {
    uint32_t needed = a->detached || a->kept || a->name ? ONE_OFF_DETACH_LEVEL : ONE_OFF_LEVEL;
    if (state_config(state)->level >= needed) return 0;
    return err_set(err, ERR_EXISTS, "%s commands require feature level %u: see conclave upgrade check",
                   needed == ONE_OFF_LEVEL ? "One-off" : "Detached or named one-off", needed);
}

static bool has_text(char *const *texts, size_t count, const char *text) {
    for (size_t i = 0; i < count; i++)
        if (!strcmp(texts[i], text)) return true;
    return false;
}

static void aliases_restore(const struct call *call, const Spec *service, Spec *job) {
    job->aliases = memory(call, (service->n_aliases + service->n_networks) * sizeof *job->aliases);
    for (size_t i = 0; i < service->n_aliases; i++)
        job->aliases[job->n_aliases++] = service->aliases[i];
    for (size_t i = 0; service->stack_service && i < service->n_networks; i++) {
        size_t size = strlen(service->networks[i]) + strlen(service->stack_service) + sizeof ":";
        char *alias = memory(call, size);
        (void)snprintf(alias, size, "%s:%s", service->networks[i], service->stack_service);
        if (!has_text(job->aliases, job->n_aliases, alias)) job->aliases[job->n_aliases++] = alias;
    }
}

/* Restores what spec_one_off_make has removed, as far as the request asks for it. */
static void server_keys_restore(const struct call *call, const Asked *a, const Spec *service, Spec *job) {
    for (size_t i = 0; i < service->n_labels; i++)
        if (has_text(a->labels, a->n_labels, service->labels[i]->key))
            job->labels[job->n_labels++] = service->labels[i];
    if (a->use_aliases) aliases_restore(call, service, job);
    if (!a->publish) return;
    job->n_port_names = service->n_port_names;
    job->n_public_ports = service->n_public_ports;
    job->has_ports_local = job->ports_local = service->ports_local;
    job->has_drain_ms = true;
    job->drain_ms = 0;
}

/* The definition is read as an update of the service would be, so it inherits confinement and exclusive mode. */
static int definition_read(const struct call *call, const char *service, const struct service *own, const Asked *a,
                           Conclave__Log__ServicePut *ret, struct err *err) {
    const struct state *state = call->lead->state;
    struct compose_service defined = {0};
    if (service_name_check(service, err) ||
        compose_body_read(a->definition, strlen(a->definition), call->arena, &defined, err) ||
        service_defaults_settle(state, service, defined.spec, call->arena, err))
        return err->code;
    if (defined.spec->app) return err_set(err, ERR_INVALID, "definition: a Marathon app cannot be a one-off job");
    if (own && defined.role && strcmp(defined.role, ret->role) != 0)
        return err_set(err, ERR_EXISTS, "%s belongs to role %.40s: use that role, or another stack name", service,
                       ret->role);
    if (own && state_version(state, own->version)->parsed->exclusive)
        defined.spec->has_exclusive = defined.spec->exclusive = true;
    if (defined.role) ret->role = (char *)defined.role;
    if (a->source) ret->source = a->source;
    ret->spec = defined.spec;
    return 0;
}

/* Services of one stack may hand a public port over, but a one-off job must not take clients from a running one. */
static int ports_check(const struct state *state, const Conclave__Log__ServicePut *put, struct err *err) {
    uint64_t wanted[2][(UINT16_MAX + 1) / 64] = {0};
    uint32_t framework = state_services_framework(state, put->role);
    size_t count = spec_public_port_count(put->spec);
    for (size_t i = 0; i < count; i++) {
        const struct public_port port = spec_public_port(put->spec, i);
        wanted[port.udp][port.port / 64] |= UINT64_C(1) << port.port % 64;
    }
    for (const struct service *s = NULL; count && (s = state_service_next(state, s ? s->number : 0));) {
        const Spec *other = state_version(state, s->version)->parsed;
        if (s->framework != framework || !is_active(s)) continue;
        for (size_t i = 0; i < spec_public_port_count(other); i++) {
            const struct public_port port = spec_public_port(other, i);
            if (wanted[port.udp][port.port / 64] >> port.port % 64 & 1)
                return err_set(err, ERR_EXISTS,
                               "Port %u is already published by %s: stop that service, or use another port", port.port,
                               s->name);
        }
    }
    return 0;
}

static void job_make(const struct call *call, const char *service, const struct service *own, const Asked *a,
                     Conclave__Log__ServicePut *put) {
    const Spec original = *put->spec;
    one_off_name(service, a->id, put->name = memory(call, SERVICE_NAME_MAX + 1));
    spec_one_off_make(put->spec, one_off_of(call, service, a, digest_of(call, own, a, put->spec)), put->name,
                      call->arena);
    if (a->definition) server_keys_restore(call, a, &original, put->spec);
    process_set(call, a, put->spec);
    if (own) machine_choose(call, own, put->spec);
    put->has_if_revision = true;
}

int one_off_put_make(const struct call *call, const char *service, Conclave__Log__ServicePut *ret, bool *ret_defined,
                     struct volume_notes *ret_notes, struct err *err) {
    const struct state *state = call->lead->state;
    const struct service *own = state_service_by_name(state, service);
    struct policy policy;
    if (own && service_check(call, own, err)) return err->code;
    const Asked *a = asked_read(call, err);
    *ret_defined = a && a->definition;
    if ((!own || own->removed) && !*ret_defined)
        return err_set(err, ERR_NOT_FOUND, "Service or job '%s' not found: see conclave ps", service);
    if (!a || level_check(state, a, err)) return err->code;
    conclave__log__service_put__init(ret);
    ret->role = (char *)(own ? service_role(state, own) : "*");
    ret->source = own && *own->source ? own->source : NULL;
    if (!*ret_defined)
        ret->spec = app_spec_copy(state_version(state, own->version)->parsed, call->arena);
    else if (definition_read(call, service, own, a, ret, err))
        return err->code;
    CHECK(ret->spec);
    if (exclusive_settle(own, a, ret->spec, err)) return err->code;
    job_make(call, service, own, a, ret);
    if (a->ticket) {
        ret->deployment = ARENA_MESSAGE(call->arena, Conclave__Log__Deployment, CONCLAVE__LOG__DEPLOYMENT__INIT);
        CHECK(ret->deployment);
        ret->deployment->ticket = a->ticket;
    }
    if (!a->write) volumes_protect(call, own, ret->role, ret->spec, ret_notes);
    if (spec_read(ret->spec, &policy, err)) return err->code;
    policy_done(&policy);
    return ports_check(state, ret, err);
}
