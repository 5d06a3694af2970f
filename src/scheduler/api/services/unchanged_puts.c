/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/unchanged_puts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/name_set.h"
#include "scheduler/api/volumes/volume_users.h"
#include "scheduler/state/images.h"
#include "scheduler/state/services/commits.h"
#include "scheduler/state/services/stacks.h"
#include "scheduler/state/volumes/replicas.h"
#include "services/marathon/app.h"
#include "services/spec/spec_defaults.h"
#include "services/spec/spec_replicas.h"

typedef Conclave__Services__Spec Spec;
typedef Conclave__Services__SecretUse SecretUse;

/* ---- the defaults of other releases ---- */

/* Whether this is a policy that a client derives if the file has none. Release 0.3.0 derives none. */
static bool is_implied(const Conclave__Services__Restart *restart) {
    Conclave__Services__Restart derived = CONCLAVE__SERVICES__RESTART__INIT;
    if (!restart) return true;
    derived.has_implied = derived.implied = true;
    if (restart->condition) derived.condition = (char *)"any";
    Spec own = CONCLAVE__SERVICES__SPEC__INIT, expected = own;
    own.restart = (Conclave__Services__Restart *)(uintptr_t)restart;
    expected.restart = &derived;
    return specs_equal(&own, &expected);
}

/* Later clients give an executable file a mode. */
static void modes_keep(SecretUse **uses, size_t count, SecretUse *const *stored, size_t stored_count) {
    for (size_t i = 0; i < count && count == stored_count; i++) {
        unsigned long mode = stored[i]->mode ? strtoul(stored[i]->mode, NULL, 8) : 0;
        if (!uses[i]->mode && (mode & 0544) == 0544) uses[i]->mode = stored[i]->mode;
    }
}

/* Adds what the clients before 0.4.0 do not read from a file. */
static void unread_keys_keep(Spec *spec, const Spec *stored) {
    spec->has_tty = stored->has_tty;
    spec->tty = stored->tty;
    spec->has_stdin_open = stored->has_stdin_open;
    spec->stdin_open = stored->stdin_open;
    spec->n_socket_families = stored->n_socket_families;
    spec->socket_families = stored->socket_families;
    if (!spec->n_parameters) {
        spec->n_parameters = stored->n_parameters;
        spec->parameters = stored->parameters;
    }
    modes_keep(spec->secrets, spec->n_secrets, stored->secrets, stored->n_secrets);
    modes_keep(spec->configs, spec->n_configs, stored->configs, stored->n_configs);
}

/* Every later client sends a ticket with the changes of `up`, if the feature level has tickets. */
static bool is_from_early_client(const struct call *call, const Conclave__Log__ServicePut *put) {
    return !put->deployment && !call->args->dry_run && call_is_from_cli(call) &&
           state_keeps_revisions(call->lead->state);
}

struct role_volumes {
    const struct state *state;
    const char *role;
};

static uint64_t settled_size(void *ctx, const char *entry) {
    const struct role_volumes *of = ctx;
    char name[VOLUME_NAME_MAX + 1];
    uint64_t least = 0;
    (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(entry, ":"), entry);
    for (const struct volume *v = NULL; (v = family_after(state_family(of->state, of->role, name), v));) {
        if (!volume_current(v)) continue;
        if (v->stage != STAGE_READY || v->growth) return 0;
        if (!least || v->size < least) least = v->size;
    }
    return least;
}

/* A copy that does not run yet may need a new volume, which must get the new size. */
static bool keeps_sizes(const struct state *state, const struct service *known, const Conclave__Log__ServicePut *put) {
    struct role_volumes volumes = {state, service_role(state, known)};
    return (known->job || known->counts.ready >= (put->has_count ? put->count : known->count)) &&
           spec_sizes_have_no_effect(put->spec, state_version(state, known->version)->parsed, settled_size, &volumes);
}

void stored_defaults_keep(const struct call *call, struct arena *arena, Conclave__Log__ServicePut *put) {
    const struct state *state = call->lead->state;
    const struct service *known = state_service_by_name(state, put->name);
    const Spec *stored = known && !known->removed ? state_version(state, known->version)->parsed : NULL;
    if (!stored) return;
    bool is_of_stack = put->source && put->spec->stack;
    bool keeps_restart =
        is_of_stack && stored->restart && is_implied(stored->restart) && is_implied(put->spec->restart);
    bool keeps_keys = is_of_stack && is_from_early_client(call, put), keeps_entries = keeps_sizes(state, known, put);
    if ((!keeps_restart && !keeps_keys && !keeps_entries) || specs_equal(put->spec, stored)) return;
    if (conclave__services__spec__get_packed_size(put->spec) > SPEC_PACKED_MAX) return;
    Spec *kept = app_spec_copy(put->spec, arena);
    if (!kept) return;
    if (keeps_restart) kept->restart = stored->restart;
    if (keeps_keys) unread_keys_keep(kept, stored);
    if (keeps_entries) kept->replicated = stored->replicated;
    spec_names_settle(kept, stored, state_config(state)->level);
    Spec *copy = specs_equal(kept, stored) ? app_spec_copy(stored, arena) : NULL; /* The put may outlive the version. */
    if (copy) put->spec = copy;
}

/* ---- protection from earlier deployments ---- */

static bool is_changed(const struct state *state, const Conclave__Log__ServicePut *put) {
    const struct service *known = state_service_by_name(state, put->name);
    if (!known || !specs_equal(put->spec, state_version(state, known->version)->parsed)) return true;
    return put->has_count && !known->job && !put->spec->global && put->count != known->count;
}

/* A build is staged under the deployment's ticket, even if the cluster already had that image. */
static void builds_collect(const struct state *state, uint64_t ticket, struct map *ret_digests) {
    for (const struct image *i = NULL; (i = state_image_next(state, i ? i->number : 0));)
        if (i->ticket >= ticket) (void)name_set_add(ret_digests, i->digest);
}

static bool is_built(const struct map *digests, const Spec *spec) {
    struct pushed_reference reference;
    return spec_names_image(spec, "", &reference) && name_set_find(digests, reference.digest);
}

/* Whether no other deployment in the stack's history has this commit. */
static bool commit_is_new(const struct state *state, const Conclave__Log__ServicePut *put,
                          const Conclave__Log__Deployment *d) {
    if (!d->commit || !put->spec->stack) return false;
    const struct stack_record *stack = state_stack(state, volume_role_of(state, put), put->spec->stack);
    for (uint32_t i = 0; stack && i < stack->revision_count; i++)
        if (stack->revisions[i]->ticket != d->ticket && commits_equal(stack->revisions[i]->commit, d->commit))
            return false;
    return true;
}

void protections_settle(const struct call *call, Conclave__Log__ServicePut *const *puts, size_t count) {
    const struct state *state = call->lead->state;
    Conclave__Log__Deployment *d = count ? puts[0]->deployment : NULL;
    if (!d) return;
    bool is_exact = state_config(state)->level >= DEPLOYMENT_PROTECTION_LEVEL;
    bool narrows = d->claim && call_is_from_cli(call), builds = false, protects_any = false;
    struct map needed = {0}; /* name_set.h: what the changed services depend on */
    struct map built = {0};
    if (narrows) {
        d->has_claim = d->claim = false;
        builds_collect(state, d->ticket, &built);
    }
    for (size_t i = 0; narrows && !builds && i < count; i++)
        builds = is_built(&built, puts[i]->spec);
    for (size_t i = count; i-- > 0;) { /* The CLI sends each service after its dependencies. */
        const Spec *spec = puts[i]->spec;
        bool changed = narrows && is_changed(state, puts[i]), is_needed = name_set_find(&needed, puts[i]->name);
        for (size_t k = 0; (changed || is_needed) && k < spec->n_depends_on; k++)
            (void)name_set_add(&needed, spec->depends_on[k]->service);
        int protection = 0;
        if (builds && (!is_needed || is_built(&built, puts[i]->spec)))
            protection = DEPLOYMENT_PROTECTION(ALL);
        else if (narrows && !is_needed && commit_is_new(state, puts[i], d))
            protection = DEPLOYMENT_PROTECTION(OTHER_COMMITS);
        protects_any |= protection && !changed; /* A changed service always gets the ticket. */
        if (!is_exact) continue;
        Conclave__Log__Deployment *own = puts[i]->deployment;
        own->commit = d->commit; /* apply compares it for each put */
        own->has_protection = protection != 0;
        own->protection = (Conclave__Log__Deployment__Protection)protection;
    }
    if (!is_exact && protects_any) d->has_claim = d->claim = true;
    map_done(&needed);
    map_done(&built);
}
