/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/authors.h"

#include <string.h>

#include "scheduler/state/principals.h"
#include "scheduler/state/state_private.h"
#include "scheduler/state/volumes/volume_change.h"
#include "services/spec/authority.h"
#include "services/spec/service_history.h"

bool author_is_privileged(const struct state *state, const char *author, const char *role) {
    if (author_has_full_access(author)) return true;
    const struct principal *user = state_principal(state, author);
    return user && rights_are_privileged(user->rights, role);
}

static bool service_is_cluster_wide(const struct state *state, const struct service *service) {
    return state_version(state, service->version)->parsed->all_networks;
}

bool volume_is_cluster_wide(const struct state *state, const struct volume *volume) {
    if (volume->cluster_wide && !volume->holders) return true;
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));) {
        const struct service *writer = state_service_by_name(state, claim->service);
        if (writer && service_is_cluster_wide(state, writer) && !strcmp(service_role(state, writer), volume->role))
            return true;
    }
    return false;
}

bool author_record(const struct apply *a, const char *role, char **field) {
    const char *author = command_user(a->outcome->command->message);
    if (state_config(a->state)->level < AUTHORS_LEVEL) return false;
    text_set(field, author ? author : "");
    return author && author_is_privileged(a->state, author, role);
}

static bool is_claimed_by(const struct volume *volume, const struct service *service) {
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));)
        if (!strcmp(claim->service, service->name)) return true;
    return false;
}

void last_writer_record(struct apply *a, const struct service *service) {
    struct state *state = a->state;
    if (state_config(state)->level < AUTHORS_LEVEL) return;
    const struct policy *policy = &state_version(state, service->version)->policy;
    const bool is_cluster_wide = service_is_cluster_wide(state, service);
    for (uint32_t i = 0; i < policy->mount_count; i++) {
        if (!policy->mounts[i].writes || is_host_path(policy->mounts[i].name)) continue;
        const struct volume_list *family = state_family(state, service_role(state, service), policy->mounts[i].name);
        for (const struct volume *volume = NULL; (volume = family_after(family, volume));)
            if (volume->cluster_wide != is_cluster_wide && is_claimed_by(volume, service))
                volume_change(state, volume)->cluster_wide = is_cluster_wide;
    }
}

void tenant_departure_record(struct apply *a, const char *rights) {
    if (state_config(a->state)->level >= AUTHORS_LEVEL && rights_make_tenant(rights, "*"))
        a->state->tenant_left_wall_ms = a->wall_ms;
}
