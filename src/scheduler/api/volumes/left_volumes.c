/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/volumes/left_volumes.h"

#include <stdio.h>
#include <string.h>

#include "scheduler/api/volumes/volume_users.h"
#include "scheduler/state/volumes/volumes.h"
#include "services/spec/authority.h"

#define PATH_SHOWN 80

typedef Conclave__Services__Spec Spec;

struct mount { /* an entry NAME:/PATH[:MODE] */
    char name[256];
    const char *path;
    size_t path_len;
};

/* False: the entry is not a named volume that the service writes. */
static bool mount_read(const Spec *spec, size_t i, struct mount *ret) {
    const char *entry = spec->volumes[i];
    size_t len = strcspn(entry, ":");
    if (*entry == '/' || !entry[len] || len >= sizeof ret->name || !spec_mount_writes(spec, i)) return false;
    (void)snprintf(ret->name, sizeof ret->name, "%.*s", (int)len, entry);
    ret->path = entry + len + 1;
    ret->path_len = strcspn(ret->path, ":");
    return true;
}

/* Returns the path of the volume's first mount, up to a colon; or NULL. With `at`, only that path counts. */
static const char *path_of(const Spec *spec, const char *volume, const struct mount *at) {
    size_t len = strlen(volume);
    for (size_t i = 0; i < spec->n_volumes; i++) {
        if (strncmp(spec->volumes[i], volume, len) != 0 || spec->volumes[i][len] != ':') continue;
        const char *path = spec->volumes[i] + len + 1;
        if (!at || (strcspn(path, ":") == at->path_len && !memcmp(path, at->path, at->path_len))) return path;
    }
    return NULL;
}

static bool role_has(const struct state *state, const char *role, const char *name) {
    const struct volume_list *family = state_family(state, role, name);
    for (const struct volume *v = NULL; (v = family_after(family, v));)
        if (volume_current(v)) return true;
    return false;
}

/* Finds a volume that the put would create. With `at`, it must be mounted at that path. */
static bool new_volume_find(const struct state *state, const Conclave__Log__ServicePut *put, const struct mount *at,
                            struct mount *ret) {
    for (size_t i = 0; i < put->spec->n_volumes; i++) {
        if (!mount_read(put->spec, i, ret)) continue;
        if (at && (at->path_len != ret->path_len || memcmp(at->path, ret->path, at->path_len) != 0)) continue;
        if (!role_has(state, volume_role_of(state, put), ret->name)) return true;
    }
    return false;
}

static void renamed_warn(const char *new_name, const char *old_name, struct volume_notes *ret) {
    if (strstr(new_name, "_local_") && strstr(old_name, "_local")) { /* Relative mounts have no `name` key. */
        VOLUME_NOTE(ret,
                    "volume %.80s is new, while the service's data is in %.80s; to use that data, mount the previous "
                    "source again",
                    new_name, old_name);
        return;
    }
    VOLUME_NOTE(ret,
                "volume %.80s is new and starts empty, while the service's data is in %.80s; if this is a rename, "
                "set name: %.80s on the volume",
                new_name, old_name, old_name);
}

static int shown_len(const char *path) {
    size_t len = strcspn(path, ":");
    return len < PATH_SHOWN ? (int)len : PATH_SHOWN;
}

static bool mounts_path(const Spec *spec, const struct mount *at) {
    for (size_t i = 0; i < spec->n_volumes; i++) {
        const char *colon = strchr(spec->volumes[i], ':');
        if (colon && strcspn(colon + 1, ":") == at->path_len && !memcmp(colon + 1, at->path, at->path_len)) return true;
    }
    return false;
}

static void mounts_compare(const struct state *state, const Conclave__Log__ServicePut *put, const Spec *stored,
                           struct volume_notes *ret) {
    struct mount old, fresh;
    for (size_t i = 0; i < stored->n_volumes && ret->count < VOLUME_NOTES_MAX; i++) {
        if (!mount_read(stored, i, &old) || path_of(put->spec, old.name, &old)) continue;
        if (!role_has(state, volume_role_of(state, put), old.name)) continue;
        /* The conversion has imported that volume's certificates into the state. */
        if (spec_proxy_delivery(put->spec) == PROXY_GETS_CERTIFICATES && !strcmp(old.name, PROXY_VOLUME)) continue;
        const char *path = path_of(put->spec, old.name, NULL);
        if (path)
            VOLUME_NOTE(ret, "volume %.80s moves from %.*s to %.*s, so its data is no longer at the old path", old.name,
                        shown_len(old.path), old.path, shown_len(path), path);
        else if (put->spec->stack && new_volume_find(state, put, &old, &fresh))
            renamed_warn(fresh.name, old.name, ret);
        else if (put->spec->stack && !mounts_path(put->spec, &old))
            VOLUME_NOTE(ret, "volume %.80s is removed from %.*s, so the service starts without that data", old.name,
                        shown_len(old.path), old.path);
    }
}

/* With `service` NULL, any service of the source counts. */
static bool was_written_by(const struct volume *v, const char *source, const char *service) {
    for (const struct claim *claim = NULL; (claim = volume_claim_after(v, claim));)
        if (!strcmp(claim->source, source) && (!service || !strcmp(claim->service, service))) return true;
    return false;
}

/* A CI user cannot view the default role, from which stacks are usually moved. It learns only the names of the volumes
 * that its stack has left there. Other roles stay hidden. */
static void role_warn(const struct call *call, const struct volume *v, const char *role, struct volume_notes *ret) {
    if (strcmp(v->role, "*") != 0 && !caller_sees_role(call->caller, v->role)) return;
    if (role_has(call->lead->state, role, v->name)) return;
    VOLUME_NOTE(ret,
                "the existing volume %.60s belongs to role %.20s, so the service starts with an empty one; to keep the "
                "data, an administrator must first run: conclave volume give %.80s '%.30s' --role '%.30s'",
                v->name, v->role, v->name, role, v->role);
}

/* Claims outlive their service, so they show what it wrote before it was removed. */
static void claims_compare(const struct call *call, const Conclave__Log__ServicePut *put, struct volume_notes *ret) {
    const struct state *state = call->lead->state;
    const char *role = volume_role_of(state, put);
    struct mount fresh;
    bool creates = put->spec->stack && new_volume_find(state, put, NULL, &fresh);
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));) {
        if (v->holders || !was_written_by(v, put->source, NULL) || volume_is_path(v)) continue;
        bool mounted = path_of(put->spec, v->name, NULL) != NULL;
        if (!mounted && !was_written_by(v, put->source, put->name)) continue;
        if (strcmp(v->role, role) != 0)
            role_warn(call, v, role, ret);
        else if (creates && !mounted)
            renamed_warn(fresh.name, v->name, ret);
    }
}

void left_volumes_warn(const struct call *call, const Conclave__Log__ServicePut *put, struct volume_notes *ret) {
    const struct state *state = call->lead->state;
    const struct service *known = state_service_by_name(state, put->name);
    if (known && !known->removed)
        mounts_compare(state, put, state_version(state, known->version)->parsed, ret);
    else if (put->source && (put->spec->image || put->spec->n_volumes))
        claims_compare(call, put, ret);
}
