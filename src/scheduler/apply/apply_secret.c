/* SPDX-License-Identifier: Apache-2.0
 * Sets and removes secrets and configs. Their values are sealed, and stay so. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/apply/apply_notice.h"
#include "scheduler/apply/services/apply_services.h"
#include "scheduler/apply/services/apply_stacks.h"
#include "scheduler/state/authors.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/keys/seal_keys.h"
#include "services/spec/stored_spec.h"

struct follower { /* a service, and its wanted specification with the new version of the secret */
    const struct service *service;
    Conclave__Services__Spec *parsed;
    struct bytes spec; /* empty if it is too large */
};

struct followers {
    size_t count;
    struct follower items[SERVICE_PUTS_MAX];
};

static struct follower follower_make(const struct state *state, const struct service *service,
                                     const Conclave__Log__SecretSet *c) {
    const struct version *before = state_version(state, service->version);
    struct follower ret = {.service = service,
                           .parsed = stored_spec_with_secret(before->parsed, c->name, (uint32_t)c->version)};
    uint8_t packed[SPEC_PACKED_MAX];
    bytes_set(&ret.spec, packed, stored_spec_repack(ret.parsed, before->spec.data, before->spec.len, packed));
    return ret;
}

static void followers_drop(struct followers *followers) {
    for (size_t i = 0; i < followers->count; i++) {
        stored_spec_free(followers->items[i].parsed);
        bytes_done(&followers->items[i].spec);
    }
}

/* Returns the size of all values that the service will have. */
static uint64_t values_bytes(const struct state *state, const struct service *service,
                             const Conclave__Log__SecretSet *c) {
    const Conclave__Services__SecretUse *use;
    uint64_t bytes = 0;
    for (size_t i = 0; (use = spec_secret(state_version(state, service->version)->parsed, i)); i++)
        bytes += !use->seed && !strcmp(use->name, c->name)
                     ? c->sealed.len - SECRET_SEAL_BYTES
                     : secret_bytes(state_secret(state, c->role, use->name, use->version));
    return bytes;
}

static const struct service *follower_after(const struct state *state, const struct service *service,
                                            const Conclave__Log__SecretSet *c) {
    while (c->update && c->version > 1 && (service = state_service_next(state, service ? service->number : 0)))
        if (service_follows_secret(state, service, c->role, c->name) &&
            (!c->again || service_lacks_secret(state, service, c->name, c->version)))
            return service;
    return NULL;
}

bool secret_follower_prepare(struct prepared_puts *p) {
    const struct service *last = p->made ? state_service(p->state, p->items[p->made - 1].service) : NULL;
    const struct service *service = p->made < p->count ? follower_after(p->state, last, p->secret) : NULL;
    if (!service) return false;
    const struct follower f = follower_make(p->state, service, p->secret);
    p->items[p->made++] = (struct prepared_put){
        .spec = f.spec, .parsed = f.parsed, .service = service->number, .version = service->version};
    return true;
}

/* *at passes over what is prepared, which is in the order of the services. */
static struct follower follower_take(const struct state *state, const struct service *service,
                                     const Conclave__Log__SecretSet *c, struct prepared_puts *p, size_t *at) {
    while (p && *at < p->made && p->items[*at].service < service->number)
        ++*at;
    if (!p || *at == p->made || p->items[*at].version != service->version) return follower_make(state, service, c);
    const struct follower ret = {service, p->items[*at].parsed, p->items[*at].spec};
    p->items[(*at)++] = (struct prepared_put){0};
    return ret;
}

static enum outcome_code growth_check(struct apply *a, const Conclave__Log__SecretSet *c,
                                      struct prepared_puts *prepared, struct followers *ret) {
    size_t at = 0;
    uint64_t bytes = bounds_count(RECORD_SECRET, c->sealed.len), jobs = 0;
    ret->count = 0;
    if (!c->again && state_secret_count(a->state) >= STATE_SECRETS_MAX)
        return apply_refuse(a,
                            "The limit of %d secret versions has been reached: remove secrets with conclave secret rm",
                            STATE_SECRETS_MAX);
    for (const struct service *service = NULL; (service = follower_after(a->state, service, c));) {
        if (ret->count == SERVICE_PUTS_MAX)
            return apply_refuse(a, "More than %d services mount this secret: pass --no-update and update them manually",
                                SERVICE_PUTS_MAX);
        ret->items[ret->count] = follower_take(a->state, service, c, prepared, &at);
        const struct bytes spec = ret->items[ret->count++].spec;
        if (spec.len == 0 || values_bytes(a->state, service, c) > SECRETS_OF_TASK_BYTES)
            return apply_refuse(a, "%s would exceed the limit of 1,500 KB of secrets and configs per copy",
                                service->name);
        bytes += bounds_count(RECORD_VERSION, spec.len);
        jobs += service->job;
    }
    const char *full = growth_refusal(a->state, NULL, bytes);
    if (!full && jobs) full = slots_growth_refusal(a->state, jobs);
    return full ? apply_refuse(a, "%s", full) : OUTCOME_OK;
}

static bool is_webhook(const char *role, const char *name) {
    return !strcmp(role, SECRET_OF_CLUSTER) && !strcmp(name, WEBHOOK_URL);
}

static void secret_add(struct apply *a, const Conclave__Log__SecretSet *c) {
    if (is_webhook(c->role, c->name) && !state_secret(a->state, c->role, c->name, 0)) notices_default_to_grouping(a);
    struct secret *secret = secret_put(a->state, ++a->state->secret_last);
    text_set(&secret->role, c->role);
    text_set(&secret->name, c->name);
    text_set(&secret->kind, c->kind);
    memcpy(secret->key_id, c->key_id.data, sizeof secret->key_id);
    bytes_set(&secret->sealed, c->sealed.data, c->sealed.len);
    secret->version = c->version;
    secret->of_file = c->of_file;
    secret->created_wall_ms = a->wall_ms;
    secret->ticket = c->ticket;
    secret->privileged = author_record(a, c->role, &secret->author);
    secret_join(a->state, secret);
    if (secret_older(secret) && !c->ticket) secret_leave(a->state, secret_older(secret)->number);
    if (state_config(a->state)->level >= STAGING_LEVEL && !c->ticket)
        older_secrets_release(a->state, secret, UINT64_MAX);
    if (is_webhook(c->role, c->name)) notices_greet(a);
}

enum outcome_code apply_secret_set(struct apply *a, const Conclave__Log__SecretSet *c) {
    return prepared_secret_apply(a, c, NULL);
}

enum outcome_code prepared_secret_apply(struct apply *a, const Conclave__Log__SecretSet *c,
                                        struct prepared_puts *prepared) {
    const char *fault = secret_fields_fault(a->state, c->role, c->name, c->kind, c->sealed.len);
    if (fault || c->key_id.len != 16) return apply_refuse(a, "%s", fault ? fault : "The key ID must be 16 bytes");
    if (!seal_key_is_usable(a->state, c->key_id.data)) return apply_refuse(a, SEAL_KEY_OUTDATED);
    const struct secret *before = state_secret(a->state, c->role, c->name, 0);
    if (c->version != (before ? before->version : 0) + !c->again || c->version > UINT32_MAX || (c->again && !before)) {
        (void)apply_refuse(a, "%s was modified by another request: try again", c->name);
        return OUTCOME_CONFLICT;
    }
    if (before && secret_kind_differs(before, c->kind))
        return apply_refuse(a, SECRET_OTHER_KIND, c->name, before->kind);
    if (ticket_issued_check(a, c->ticket) != OUTCOME_OK) return OUTCOME_REFUSED;
    struct followers followers;
    if (growth_check(a, c, prepared, &followers) != OUTCOME_OK) {
        followers_drop(&followers);
        return OUTCOME_REFUSED;
    }
    if (!c->again) secret_add(a, c);
    for (const struct follower *f = followers.items; f < followers.items + followers.count; f++)
        service_respecify(a, f->service, f->parsed, f->spec);
    return c->again && followers.count == 0 ? OUTCOME_NO_CHANGE : OUTCOME_OK;
}

static bool version_names(const struct state *state, const struct version *version,
                          const Conclave__Log__SecretRemove *c) {
    const Conclave__Services__SecretUse *use;
    bool named = version->parsed->pull_secret && !strcmp(version->parsed->pull_secret, c->name);
    for (size_t i = 0; !named && (use = spec_secret(version->parsed, i)); i++)
        named = !strcmp(use->name, c->name);
    return named && !strcmp(version_role(state, version), c->role);
}

enum outcome_code apply_secret_remove(struct apply *a, const Conclave__Log__SecretRemove *c) {
    struct state *state = a->state;
    const struct version *version;
    const struct secret *secret;
    if (c->has_ticket) return staged_secret_withdraw(a, c);
    if (!state_secret(state, c->role, c->name, 0)) {
        (void)apply_refuse(a, "Role %.40s has no secret %.100s: see conclave secret ls", c->role, c->name);
        return OUTCOME_NOT_FOUND;
    }
    for (uint64_t number = 0; (version = slab_next(&state->versions, number, &number)); number++) {
        const struct service *service = state_service(state, version->service);
        bool in_use = number == service->version || number == service->previous || version->slots || version->old_slots;
        if (in_use && version_names(state, version, c))
            return apply_refuse(a, "Still in use by version %" PRIu64 " of %s: update or remove that %s first",
                                version->ordinal, service->name, service->job ? "job" : "service");
    }
    for (uint64_t number = 0; (version = slab_next(&state->versions, number, &number)); number++)
        if (version_names(state, version, c)) version_drop(state, number);
    for (uint64_t number = 0; (version = slab_next(&state->saved_versions, number, &number)); number++)
        if (version_names(state, version, c)) version_secrets_release(state, version);
    while ((secret = state_secret(state, c->role, c->name, 0)))
        secret_drop(state, secret->number);
    if (is_webhook(c->role, c->name)) notices_clear(a);
    return OUTCOME_OK;
}
