/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/volumes/host_paths.h"

#include <stdio.h>
#include <string.h>

static bool claim_counts(const struct state *state, const struct claim *claim, const char *path, const char *source) {
    if (strcmp(claim->source, source) != 0) return false;
    const struct service *service = state_service_by_name(state, claim->service);
    const struct version *version = service ? state_version(state, service->version) : NULL;
    return !version || !(spec_path_is_shared(version->parsed, path) || host_paths_have(version->remote_paths, path));
}

const struct volume *path_home_after(const struct state *state, const char *role, const char *source, const char *path,
                                     const struct volume *v) {
    while ((v = state_path_after(state, v))) {
        if (!host_paths_overlap(v->name, path) || strcmp(v->role, role) != 0) continue;
        for (const struct claim *claim = NULL; (claim = volume_claim_after(v, claim));)
            if (claim_counts(state, claim, v->name, source)) return v;
    }
    return NULL;
}

/* Returns the deepest directory at or above the path that has had data on the agent, in any role; or NULL. */
static const char *used_above(const struct state *state, const struct agent *agent, const char *path) {
    const char *deepest = NULL;
    for (const struct volume *v = NULL; (v = neighbour_after(state_volumes_of(state, agent), v));)
        if (volume_is_path(v) && v->made != VOLUME_UNMADE && host_path_within(path, v->name) &&
            (!deepest || strlen(v->name) > strlen(deepest)))
            deepest = v->name;
    return deepest;
}

bool version_unmade_paths(const struct state *state, const struct version *version, const struct agent *agent,
                          char ret[HOST_PATHS_BYTES]) {
    const Conclave__Services__Spec *spec = version->parsed;
    char path[HOST_PATH_BYTES];
    size_t len = 0;
    if (!version->knows_paths || !spec_has_host_paths(spec)) return false;
    *ret = '\0';
    for (size_t i = 0; i < spec->n_volumes && len < HOST_PATHS_BYTES; i++) {
        if (!spec_host_path(spec, i, path)) continue;
        bool may_be_made = spec_path_may_be_made(spec, path, host_paths_have(version->remote_paths, path));
        const char *unmade = may_be_made ? used_above(state, agent, path) : path;
        if (unmade) len += (size_t)snprintf(ret + len, HOST_PATHS_BYTES - len, "%s%s", len ? ":" : "", unmade);
    }
    if (len >= HOST_PATHS_BYTES) memcpy(ret, LABEL_NONE, sizeof LABEL_NONE);
    return true;
}
