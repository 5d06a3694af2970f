/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/apps.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "services/marathon/app.h"

char *app_id(const struct state *state, const struct service *service, char ret[APP_ID_BYTES]) {
    return app_id_of(service->name, app_spec(state, service), ret);
}

const struct service *app_find(const struct state *state, const char *id) {
    char name[SERVICE_NAME_MAX + 1], own[APP_ID_BYTES];
    const struct service *service = state_service_by_name(state, app_service_name(id, name));
    return service && !service->job && !service->removed && !strcmp(app_id(state, service, own), id) ? service : NULL;
}

const struct service *app_after(const struct state *state, const struct caller *caller, const char *group,
                                const struct service *service) {
    char id[APP_ID_BYTES];
    while ((service = state_service_next(state, service ? service->number : 0)))
        if (!service->job && !service->removed && app_id_within(app_id(state, service, id), group) &&
            caller_sees_framework(caller, state_framework(state, service->framework)))
            break;
    return service;
}

/* A service that is no app has always shown the time of its version, which scaling does not change. */
struct desired_state app_desired(const struct state *state, const struct service *service) {
    const struct version *wanted = state_version(state, service->version);
    struct desired_state all[DESIRED_STATES_MAX];
    (void)service_desired_states(state, service, all);
    return (struct desired_state){wanted->parsed->app ? all->wall_ms : wanted->created_wall_ms, service->version,
                                  service->stopped ? 0 : service->count};
}

bool app_desired_at(const struct state *state, const struct service *service, uint64_t wall_ms, bool exact,
                    struct desired_state *ret) {
    struct desired_state all[DESIRED_STATES_MAX];
    size_t count = service_desired_states(state, service, all), i = 0;
    *ret = app_desired(state, service);
    if (ret->wall_ms == wall_ms) return true;
    while (i < count && all[i].wall_ms > wall_ms)
        i++;
    if (i == count || (exact && all[i].wall_ms != wall_ms)) return false;
    const struct version *version = state_version(state, all[i].version);
    *ret = all[i];
    return version && version->service == service->number;
}

struct compose_service app_stored(const struct state *state, const struct service *service,
                                  struct desired_state desired) {
    return (struct compose_service){.name = service->name,
                                    .role = service_role(state, service),
                                    .has_count = true,
                                    .count = desired.count,
                                    .spec = state_version(state, desired.version)->parsed};
}

char *deployment_id(const struct state *state, uint64_t number, char ret[DEPLOYMENT_ID_BYTES]) {
    const uint8_t *cluster = state_cluster_id(state);
    (void)snprintf(ret, DEPLOYMENT_ID_BYTES, "%08" PRIx32 "-%04x-%04x-%04x-%012" PRIx64, load_u32(cluster),
                   (unsigned)load_u16(cluster + 4), (unsigned)load_u16(cluster + 6), (unsigned)(number >> 48),
                   number & ((UINT64_C(1) << 48) - 1));
    return ret;
}

void member_app_time(struct json_writer *w, const char *key, uint64_t wall_ms) {
    char text[APP_TIME_BYTES];
    member_string(w, key, app_time_text(wall_ms, text));
}
