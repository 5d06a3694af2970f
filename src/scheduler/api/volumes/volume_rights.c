/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/volumes/volume_rights.h"

#include <stdio.h>
#include <string.h>

#include "scheduler/reader/proxy/profile.h"
#include "scheduler/state/authors.h"
#include "services/spec/authority.h"
#include "services/spec/spec_one_off.h"
#include "wire/container_request.h"

#define NAME_BYTES 256

static int cluster_wide_check(const struct caller *caller, const struct state *state, const char *role,
                              const char *name, struct err *err) {
    if (caller_is_privileged(caller, role) || !volume_is_cluster_wide(state, role, name)) return 0;
    return err_set(
        err, ERR_FORBIDDEN,
        "User '%.40s' cannot modify volume %.60s, because it belongs to a service that serves all roles: use "
        "another volume, or ask an administrator",
        caller->name, name);
}

/* The volume has the keys of all roles, also after a conversion. A proxy of an earlier release shares it as before. */
static int private_keys_check(const struct caller *caller, const struct state *state, const char *role,
                              const char *name, struct err *err) {
    if (strcmp(name, PROXY_VOLUME) != 0 || caller_is_privileged(caller, role) ||
        !volume_is_cluster_wide(state, role, name))
        return 0;
    const struct service *proxy = state_cluster_proxy(state);
    if (proxy && !state_version(state, proxy->version)->parsed->proxy) return 0;
    return err_set(err, ERR_FORBIDDEN,
                   "User '%.40s' cannot read volume " PROXY_VOLUME ", because it has the private keys of all sites: "
                   "ask an administrator",
                   caller->name);
}

/* `mount` has the form NAME:/PATH[:MODE]. */
static bool has_same_access(const Conclave__Services__Spec *spec, const char *mount) {
    size_t len = strcspn(mount, ":") + 1;
    for (size_t i = 0; spec && i < spec->n_volumes; i++)
        if (!strncmp(spec->volumes[i], mount, len) &&
            (spec_volume_writes(spec->volumes[i]) || !spec_volume_writes(mount)))
            return true;
    return false;
}

int volume_mounts_check(const struct caller *caller, const struct state *state, const char *role,
                        const Conclave__Services__Spec *before, const Conclave__Services__Spec *spec, struct err *err) {
    for (size_t i = 0; i < spec->n_volumes; i++) {
        const char *mount = spec->volumes[i];
        char name[NAME_BYTES];
        if (!strchr(mount, ':') || is_host_path(mount) || has_same_access(before, mount)) continue;
        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(mount, ":"), mount);
        int rc = (spec_volume_writes(mount) ? cluster_wide_check : private_keys_check)(caller, state, role, name, err);
        if (rc) return rc;
    }
    return 0;
}

int volume_container_check(const struct caller *caller, const struct state *state, const char *role,
                           const Mesos__V1__ContainerInfo *container, struct err *err) {
    struct container_request request;
    int rc = 0;
    if (!container || caller_is_privileged(caller, role) || container_request_read(container, &request, NULL)) return 0;
    for (const struct container_volume *v = request.volumes; rc == 0 && v < request.volumes + request.volume_n; v++)
        if (v->kind == VOLUME_NAMED)
            rc = (v->read_only ? private_keys_check : cluster_wide_check)(caller, state, role, v->source, err);
    return rc;
}

bool call_owns_volumes(const struct call *call, const char *role) {
    if (caller_may(call->caller, RIGHT_ADMIN) || caller_runs(call->caller, role, NULL)) return true;
    call_reply_format(call, 403, "%.64s cannot modify this volume: the 'run %s' permission is required",
                      call->principal, role);
    return false;
}

bool call_may_read_volume(const struct call *call, const char *role, const char *name) {
    struct err err;
    if (private_keys_check(call->caller, call->lead->state, role, name, &err) == 0) return true;
    call_reply_text(call, 403, err.text);
    return false;
}

bool call_may_change_volume(const struct call *call, const char *role, const char *name) {
    struct err err;
    if (!call_owns_volumes(call, role)) return false;
    if (cluster_wide_check(call->caller, call->lead->state, role, name, &err) == 0) return true;
    call_reply_text(call, 403, err.text);
    return false;
}
