/* SPDX-License-Identifier: Apache-2.0
 * It follows service_pace and stops_first of the masters. */
#include "cli/service/downtime.h"

static bool replaces_all(const struct rollout *update, uint32_t count) {
    return update->by_share ? count == 1 || update->min_healthy_percent == 0 : update->parallelism >= count;
}

const char *downtime_cause(const struct policy *policy, uint32_t count) {
    const struct rollout *update = &policy->update;
    bool writes_alone = policy->writes && !update->overlaps;
    bool stops_first = update->by_share ? update->min_healthy_percent == 0 : update->stop_first;
    if (!replaces_all(update, count) || !(stops_first || writes_alone || policy->lease_ms)) return NULL;
    if (count > 1)
        return update->by_share ? "all its copies stop at once; raise deploy.update_config.x-min-healthy-percent"
                                : "all its copies stop at once; deploy.update_config.parallelism: 1 avoids that";
    if (policy->lease_ms) return "x-exclusive lets no copy run beside its successor";
    for (uint32_t i = 0; i < policy->mount_count; i++)
        if (policy->mounts[i].writes && policy->mounts[i].replicated_bytes && writes_alone)
            return "its only copy writes a replicated volume, and so stops first";
    if (writes_alone)
        return "its only copy writes a volume, and so stops first; deploy.update_config.order: start-first avoids "
               "that, "
               "but only for a program that may run twice on the same files, which a database may not";
    return update->by_share ? "its only copy stops first; raise deploy.update_config.x-min-healthy-percent"
                            : "its only copy stops first; deploy.update_config.order: start-first avoids that";
}
