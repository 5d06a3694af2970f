/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/health/services.h"

#include <string.h>

bool service_has_quit(const struct service_facts *facts) {
    return facts->is_public && !facts->may_finish && facts->finished && facts->finished >= facts->wanted;
}

/* A worker may rest between two runs, but a public service loses requests in that time. */
static uint32_t working_copies(const struct service_facts *facts) {
    bool must_run = facts->needed || service_has_quit(facts);
    return facts->confirmed + (facts->is_public ? 0 : facts->resting) + (must_run ? 0 : facts->finished);
}

static struct service_health copies_health(const struct service_facts *facts) {
    uint32_t working = working_copies(facts);
    if (working >= facts->wanted) return (struct service_health){.severity = SEVERITY_NONE};
    if (working > 0) return (struct service_health){.severity = SEVERITY_DEGRADED};
    if (facts->unconfirmed || facts->failing || facts->finished >= facts->wanted)
        return (struct service_health){.severity = SEVERITY_DOWN, .outage = true};
    if (!facts->has_run)
        return (struct service_health){.severity = SEVERITY_NOT_STARTED,
                                       .outage = !facts->held && facts->starting_ms >= facts->deadline_ms};
    uint64_t grace_ms = facts->deploying ? facts->deadline_ms : SERVICE_RESTART_GRACE_MS;
    return (struct service_health){.severity = SEVERITY_DOWN, .outage = facts->starting_ms >= grace_ms};
}

bool service_is_in_transition(const struct service_facts *facts) {
    return facts->updating || facts->starting;
}

bool service_is_complete(const struct service_facts *facts) {
    return facts->confirmed && working_copies(facts) >= facts->wanted && !facts->updating;
}

static bool needs_attention(const struct service_facts *facts) {
    if (facts->has_fault || facts->keeps_exiting || facts->run_blocks_next || facts->dependency_down) return true;
    if (facts->rolled_back && facts->update_age_ms < SERVICE_ROLLED_BACK_MS) return true;
    if (facts->route_closed && facts->all_ready && !facts->updating) return true;
    return (facts->invalid_labels || facts->failover_at_risk) && !service_is_in_transition(facts);
}

struct service_health service_health_of(const struct service_facts *facts) {
    struct service_health health = copies_health(facts);
    health.trouble = health.outage || needs_attention(facts);
    /* A restart loop keeps its severity while its copies are briefly ready, so that it fires only one alert. */
    if (facts->confirmed && facts->unstable)
        health.severity = facts->unstable < facts->confirmed ? SEVERITY_DEGRADED : SEVERITY_DOWN;
    if (facts->keeps_exiting) health.severity = SEVERITY_DOWN;
    if (facts->dependency_down && health.severity < SEVERITY_DEGRADED) health.severity = SEVERITY_DEGRADED;
    if ((health.trouble || facts->failover_pending) && health.severity == SEVERITY_NONE)
        health.severity = SEVERITY_WARNING;
    return health;
}

enum copy_contact copy_contact_of(const char *task_state, bool agent_silent) {
    if (!task_state) return CONTACT_CONFIRMED;
    if (!strcmp(task_state, "TASK_UNREACHABLE")) return CONTACT_UNREACHABLE;
    bool was_running = !strcmp(task_state, "TASK_RUNNING") || !strcmp(task_state, "TASK_KILLING");
    return was_running && agent_silent ? CONTACT_UNCONFIRMED : CONTACT_CONFIRMED;
}
