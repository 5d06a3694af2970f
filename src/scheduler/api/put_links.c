/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/put_links.h"

#include "scheduler/state/order.h"
#include "scheduler/state/secrets.h"

static void uses_settle(const struct state *state, const char *role, Conclave__Services__SecretUse **uses,
                        size_t *count, bool dry_run) {
    size_t kept = 0;
    for (size_t i = 0; i < *count; i++) {
        const struct secret *newest = state_secret(state, role, uses[i]->name, 0);
        if (newest && !uses[i]->has_version) uses[i]->version = (uint32_t)newest->version;
        if (newest) uses[i]->has_version = true;
        if (!dry_run || uses[i]->version != (newest ? newest->version : 0) + 1) uses[kept++] = uses[i];
    }
    *count = kept;
}

void put_secrets_settle(const struct state *state, Conclave__Log__ServicePut *put, bool dry_run) {
    const struct service *known = state_service_by_name(state, put->name);
    const char *role = known ? service_role(state, known) : put->role ? put->role : "*";
    Conclave__Services__Spec *spec = put->spec;
    uses_settle(state, role, spec->secrets, &spec->n_secrets, dry_run);
    uses_settle(state, role, spec->configs, &spec->n_configs, dry_run);
    if (dry_run) spec->pull_secret = NULL;
}

int puts_order_check(const struct state *state, Conclave__Log__ServicePut *const *puts, size_t count, struct err *err) {
    const char *name = order_cycle(state, puts, count);
    return name ? err_set(err, ERR_EXISTS, "depends_on: %s would wait for itself, if only through others", name) : 0;
}
