/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/desired.h"

#include <string.h>

#include "base/number.h"
#include "scheduler/state/services/order.h"

static bool number_take(const char **at, uint64_t max, uint64_t *ret) {
    size_t len = strcspn(*at, ": ");
    bool read = number_parse(*at, len, max, ret);
    *at += len + ((*at)[len] != '\0');
    return read;
}

size_t service_desired_states(const struct state *state, const struct service *service,
                              struct desired_state ret[DESIRED_STATES_MAX]) {
    const char *at = service->wishes;
    size_t found = 0;
    for (uint64_t wall_ms = 0, version = 0, count = 0;
         found < DESIRED_STATES_MAX && number_take(&at, UINT64_MAX, &wall_ms) &&
         number_take(&at, UINT64_MAX, &version) && number_take(&at, SERVICE_COUNT_MAX, &count);)
        ret[found++] = (struct desired_state){wall_ms, version, (uint32_t)count};
    if (found == 0)
        ret[found++] = (struct desired_state){state_version(state, service->version)->created_wall_ms, service->version,
                                              service->stopped ? 0 : service->count};
    return found;
}

bool service_stopped_after(const struct state *state, const struct service *service, const struct task *last) {
    struct desired_state all[DESIRED_STATES_MAX];
    return service_desired_states(state, service, all) > 1 && all[1].count == 0 &&
           (!last || deployment_number(last->launch.index, last->launch.n) < service->wish);
}

/* A global service keeps spare slots, so its count says nothing. */
bool service_fulfilled(const struct state *state, const struct service *service) {
    const struct version *wanted = state_version(state, service->version);
    if (service->stopped) return service->removed ? service->slot_count == 0 : map_count(&service->machines) == 0;
    if (service->phase != SERVICE_STEADY || version_held(wanted)) return false;
    return wanted->parsed->global || (service->slot_count == service->count && wanted->slots == service->count &&
                                      service->counts.serving >= service->open);
}
