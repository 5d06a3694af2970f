/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/unchecked.h"

#include <string.h>

#include "scheduler/state/services/port_report.h"
#include "scheduler/state/services/status_labels.h"
#include "wire/container_request.h"
#include "wire/task_labels.h"

#define SLOTS_MAX 8 /* Only the last copies of a larger service are examined. */

static bool may_lack_check(const Conclave__Services__Spec *spec) {
    return !spec->schedule && !spec->readiness && (!spec->health || spec->health->of_image);
}

bool spec_reports_unopened(const Conclave__Services__Spec *spec) {
    return spec->stack && may_lack_check(spec) &&
           (!spec->network_mode || strcmp(spec->network_mode, NETWORK_NONE) != 0);
}

bool copy_passes_image_check(const struct state *state, const struct version *version, const struct task *copy) {
    const Conclave__Services__Health *health = version->parsed->health;
    return copy && copy->healthy && health && health->of_image && flag_reported(state, copy, LABEL_IMAGE_CHECK);
}

struct unchecked unchecked_find(const struct state *state, const struct version *version,
                                const Conclave__Services__Dependency *dependency) {
    struct unchecked ret = {0};
    const struct service *other = order_target(state, version, dependency);
    if (!other || dependency_condition(dependency) != CONDITION_HEALTHY) return ret;
    const struct version *wanted = state_version(state, other->version);
    if (!may_lack_check(wanted->parsed)) return ret;
    const struct slot *slot = NULL;
    for (unsigned n = 0; n < SLOTS_MAX && (slot = service_slot_before(other, slot)); n++) {
        const struct task *copy = state_task(state, slot->task);
        if (!copy || slot->version != wanted->number || !slot_copy_ready(state, slot, false)) continue;
        if (!ret.applies && copy_passes_image_check(state, wanted, copy)) return ret;
        ret.applies = true;
        uint16_t port = copy_port_report(state, copy).numbers[PORT_UNOPENED];
        if (port && copy->started_wall_ms >= ret.started_wall_ms)
            ret = (struct unchecked){true, port, copy->started_wall_ms};
    }
    return ret;
}

struct order_wait order_wait_with_ports(const struct state *state, const struct version *version) {
    struct order_wait ret = order_wait(state, version);
    uint64_t newest_ms = 0;
    if (ret.dependency || !version_held(version)) return ret;
    for (size_t i = 0; i < version->parsed->n_depends_on; i++) {
        const struct unchecked found = unchecked_find(state, version, version->parsed->depends_on[i]);
        if (!found.unopened_port || found.started_wall_ms < newest_ms) continue;
        newest_ms = found.started_wall_ms;
        ret = (struct order_wait){ORDER_PENDING, version->parsed->depends_on[i]};
    }
    return ret;
}
