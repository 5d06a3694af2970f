/* SPDX-License-Identifier: Apache-2.0 */
#include "maintenance_random.h"

#include "scheduler/state/command.h"
#include "scheduler/state/maintenance.h"

#define MAKE(...)       make_packed(COMMAND(__VA_ARGS__)->message)
#define ONE_OF(choices) ((char *)(choices)[below(draw, sizeof(choices) / sizeof *(choices))])

typedef Conclave__Log__MachineName MachineName;

static const char *const hostnames[] = {"one", "One", "two", "two", NULL}, *const regions[] = {"eu", "us", ""};

static uint32_t below(struct draw *draw, uint32_t n) {
    return draw->below(draw->ctx, n);
}

/* A name without a host name would fit all agents, so its address is nobody's. */
static void name_draw(struct draw *draw, MachineName *ret) {
    static const char *const ips[] = {NULL, NULL, "10.0.0.9", "10.0.0.2", "ten"};
    conclave__log__machine_name__init(ret);
    ret->hostname = ONE_OF(hostnames);
    ret->ip = (char *)ips[below(draw, ret->hostname ? 5 : 3)];
}

static struct made random_schedule(struct draw *draw) {
    MachineName names[2], *list[] = {&names[0], &names[1]};
    Conclave__Log__MaintenanceWindow window = CONCLAVE__LOG__MAINTENANCE_WINDOW__INIT, *windows = &window;
    name_draw(draw, &names[0]);
    name_draw(draw, &names[1]);
    window.machines = list;
    window.n_machines = 1 + below(draw, 2);
    window.start_ns = below(draw, 4) ? below(draw, 3) - INT64_C(1) : INT64_MAX;
    window.has_duration_ns = window.has_lead_ms = below(draw, 2) != 0;
    window.duration_ns = below(draw, 8) - INT64_C(1);
    window.lead_ms = below(draw, 3);
    bool replace = below(draw, 4) == 0;
    return MAKE(maintenance_schedule, .windows = &windows, .n_windows = below(draw, 8) != 0, .has_replace = true,
                .replace = replace);
}

static struct made random_register(struct draw *draw, const struct agent *agent) {
    char *region = ONE_OF(regions), *hostname = (char *)hostnames[below(draw, 4)];
    Conclave__Log__Resources *resources = resources_to_log(&agent->total, NULL);
    struct made made =
        MAKE(agent_register, .uuid = {sizeof agent->uuid, (uint8_t *)(uintptr_t)agent->uuid}, .hostname = hostname,
             .http = agent->http, .resources = resources, .info = {agent->info.len, agent->info.data},
             .version = agent->version, .region = *region ? region : NULL, .zone = *region ? (char *)"a" : NULL);
    conclave__log__resources__free_unpacked(resources, NULL);
    return made;
}

struct made maintenance_random(struct draw *draw, const struct state *state, const struct agent *agent) {
    const struct maintenance *known = state_maintenance_after(state, NULL);
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    MachineName name, *names = &name;
    uint32_t kind = below(draw, 16);
    name_draw(draw, &name);
    if (known && below(draw, 8)) name.hostname = known->hostname, name.ip = known->ip;
    if (kind < 4) return random_schedule(draw);
    if (kind < 6) return random_register(draw, agent);
    if (kind < 9) return MAKE(agent_vacate, .agent = agent->number);
    if (kind < 11) return MAKE(maintenance_down, .machines = &names, .n_machines = 1);
    if (kind < 14) return MAKE(maintenance_up, .machines = &names, .n_machines = 1);
    if (kind < 15) return MAKE(maintenance_cancel, .machines = &names, .n_machines = 1);
    config.region = ONE_OF(regions);
    config.has_require_agent_domain = true;
    config.require_agent_domain = below(draw, 2);
    return make_config(&config);
}
