/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/authors.h"

#include <string.h>

#include "scheduler/state/principals.h"
#include "scheduler/state/state_private.h"
#include "services/spec/authority.h"
#include "services/spec/service_history.h"

bool author_is_privileged(const struct state *state, const char *author, const char *role) {
    if (author_has_full_access(author)) return true;
    const struct principal *user = state_principal(state, author);
    return user && rights_are_privileged(user->rights, role);
}

bool service_is_trusted(const struct state *state, const struct service *service) {
    const struct version *v = state_version(state, service->version);
    if (!state_access_on(state) || spec_is_privileged(v->parsed)) return true;
    return *v->author ? author_is_privileged(state, v->author, service_role(state, service)) : !v->parsed->confined;
}

static bool has_cluster_wide_writer(const struct state *state, const struct volume *volume) {
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));) {
        const struct service *writer = state_service_by_name(state, claim->service);
        if (!writer || strcmp(service_role(state, writer), volume->role) != 0) continue;
        if (state_version(state, writer->version)->parsed->all_networks) return true;
    }
    return false;
}

bool volume_is_cluster_wide(const struct state *state, const char *role, const char *name) {
    if (state->has_had_proxy && !strcmp(role, "*") && !strcmp(name, PROXY_VOLUME)) return true;
    const struct volume_list *family = state_family(state, role, name);
    for (const struct volume *volume = NULL; (volume = family_after(family, volume));)
        if (has_cluster_wide_writer(state, volume)) return true;
    return false;
}

bool author_record(const struct apply *a, const char *role, char **field) {
    const char *author = command_user(a->outcome->command->message);
    if (state_config(a->state)->level < AUTHORS_LEVEL) return false;
    text_set(field, author ? author : "");
    return author && author_is_privileged(a->state, author, role);
}

void proxy_record(struct apply *a) {
    struct state *state = a->state;
    if (state->has_had_proxy || state_config(state)->level < AUTHORS_LEVEL) return;
    for (size_t i = 0; i < state->touched_count; i++) {
        if (state->touched[i].kind != RECORD_SERVICE) continue;
        const struct service *service = state->touched[i].record;
        const struct version *wanted = state_version(state, service->version);
        if (spec_is_cluster_proxy(wanted->parsed) && !strcmp(service_role(state, service), "*"))
            state->has_had_proxy = true;
    }
}

void tenant_departure_record(struct apply *a, const char *rights) {
    if (state_config(a->state)->level >= AUTHORS_LEVEL && rights_make_tenant(rights, "*"))
        a->state->tenant_left_wall_ms = a->wall_ms;
}
