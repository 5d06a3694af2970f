/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/rollback.h"

#include <string.h>

static bool repeats(const struct version *version, const struct version *wanted) {
    return version->spec.len == wanted->spec.len && !memcmp(version->spec.data, wanted->spec.data, wanted->spec.len) &&
           (!*version->digest || !strcmp(version->digest, wanted->digest));
}

const struct version *service_rollback_target(const struct state *state, const struct service *service,
                                              const Conclave__Log__ServiceRollback *c) {
    const struct version *wanted = state_version(state, service->version), *target = wanted;
    if (c->has_version) {
        for (target = NULL; (target = service_version_after(service, target));)
            if (target->ordinal == c->version) break;
        return target;
    }
    if (service->previous) return state_version(state, service->previous);
    while (target && repeats(target, wanted))
        target = state_version(state, target->from);
    return target;
}
