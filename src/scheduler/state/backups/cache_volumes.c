/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/backups/cache_volumes.h"

#include "scheduler/state/backups/backups.h"
#include "scheduler/state/volumes/volume_change.h"

static void family_flag(struct state *state, const struct volume_list *family) {
    for (const struct volume *v = NULL; (v = family_after(family, v));)
        if (!v->cache) volume_change(state, v)->cache = true;
}

void cache_volumes_flag(struct state *state) {
    if (!state_backup_target(state)) return;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        const Conclave__Services__Spec *spec = state_version(state, s->version)->parsed;
        for (size_t i = 0; i < spec->n_caches; i++)
            family_flag(state, state_family(state, service_role(state, s), spec->caches[i]));
    }
}
