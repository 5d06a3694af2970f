/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/storage_rights.h"

#include "scheduler/api/volumes/volume_rights.h"
#include "scheduler/api/volumes/volume_users.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/services/rollback.h"
#include "services/spec/storage_grants.h"

struct holder {
    const struct caller *caller;
    const struct state *state;
    const char *role;
    const struct service *service; /* NULL: it is new */
};

static bool is_granted(const void *ctx, const char *grant) {
    const struct holder *h = ctx;
    for (const struct role *r = role_nearest(h->state, h->role); r; r = state_role(h->state, r->above))
        if (storage_grants_have(r->mounts, grant)) return true;
    return false;
}

static int spec_check(const struct holder *holder, const Conclave__Services__Spec *spec, struct err *err) {
    for (size_t i = 0; i < spec->n_storage; i++)
        if (storage_grants_cover(spec->storage[i], holder->role, is_granted, holder, err))
            return err_wrap(err, "The volume %.40s", spec->storage[i]->name);
    const struct service *known = holder->service;
    const Conclave__Services__Spec *before =
        known && !known->removed ? state_version(holder->state, known->version)->parsed : NULL;
    return volume_mounts_check(holder->caller, holder->state, holder->role, before, spec, err);
}

/* An older client drops x-storage from what it sends back, so its absence is no decision. */
static int departure_check(const struct state *state, const Conclave__Log__ServicePut *put, struct err *err) {
    const struct service *known = state_service_by_name(state, put->name);
    const Conclave__Services__Spec *old =
        known && !known->removed ? state_version(state, known->version)->parsed : NULL;
    for (size_t i = 0; old && i < put->spec->n_volumes; i++) {
        const Conclave__Services__Storage *was = spec_storage(old, put->spec->volumes[i]);
        if (was && !spec_storage(put->spec, was->name))
            return err_set(err, ERR_EXISTS,
                           "Volume %.40s would be detached from its shared storage and start empty. Keep its "
                           "driver_opts (requires client version 0.3.0 or later), or rename the volume",
                           was->name);
    }
    return 0;
}

int storage_change_check(const struct caller *caller, const struct state *state, const Conclave__Log__Command *command,
                         struct err *err) {
    const Conclave__Log__ServicePut *put = command->service_put;
    const Conclave__Log__ServiceRollback *back = command->service_rollback;
    if (put && departure_check(state, put, err)) return ERR_EXISTS;
    if (caller_may(caller, RIGHT_ADMIN) || caller_may(caller, RIGHT_HOST)) return 0;
    if (put) {
        const struct holder holder = {caller, state, volume_role_of(state, put),
                                      state_service_by_name(state, put->name)};
        return spec_check(&holder, put->spec, err);
    }
    const struct service *service = back ? state_service_by_name(state, back->name) : NULL;
    const struct version *target = service ? service_rollback_target(state, service, back) : NULL;
    if (!target) return 0;
    return spec_check(&(struct holder){caller, state, service_role(state, service), service}, target->parsed, err);
}
