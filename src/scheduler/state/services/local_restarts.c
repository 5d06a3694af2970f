/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/local_restarts.h"

#include <string.h>

#include "base/number.h"
#include "scheduler/state/services/status_labels.h"
#include "services/spec/spec_failover.h"
#include "services/spec/spec_paths.h"
#include "services/spec/spec_storage.h"
#include "wire/restart/labels.h"

#define COUNT_BYTES sizeof "4294967295"

static bool writes_shared_storage(const struct version *version) {
    const Conclave__Services__Spec *spec = version->parsed;
    char path[HOST_PATH_BYTES];
    for (size_t i = 0; i < spec->n_volumes; i++) {
        if (!spec_mount_writes(spec, i)) continue;
        if (spec_storage(spec, spec->volumes[i])) return true;
        if (!spec_host_path(spec, i, path)) continue;
        if (spec_path_is_shared(spec, path)) return true;
        if (host_paths_have(version->remote_paths, path) && !host_path_is_system(path)) return true;
    }
    return false;
}

bool version_restarts_locally(const struct version *version) {
    const struct policy *policy = &version->policy;
    if (version->parsed->schedule || policy->restart.condition == RESTART_NONE) return false;
    if (policy->lease_ms || spec_has_failover(version->parsed)) return false;
    for (uint32_t i = 0; i < policy->mount_count; i++)
        if (policy->mounts[i].replicated_bytes) return false;
    return !writes_shared_storage(version);
}

bool slot_exit_fails_update(const struct state *state, const struct slot *slot) {
    const struct service *service = state_service(state, slot->service);
    return service->phase == SERVICE_UPDATING && slot->version == service->version &&
           !state_version(state, slot->version)->policy.update.retries;
}

static bool is_short(const char *value) {
    return strlen(value) < COUNT_BYTES;
}

static uint32_t count_reported(const struct state *state, const struct task *copy, const char *key) {
    char text[COUNT_BYTES];
    uint64_t count;
    if (!label_reported(state, copy, key, is_short, text)) return 0;
    return number_parse(text, strlen(text), UINT32_MAX, &count) ? (uint32_t)count : 0;
}

struct local_restarts_report local_restarts_reported(const struct state *state, const struct task *copy) {
    struct local_restarts_report ret = {0};
    if (state_config(state)->level < LOCAL_RESTARTS_LEVEL || !copy->unacked) return ret;
    ret.count = count_reported(state, copy, LABEL_LOCAL_RESTARTS);
    if (ret.count) ret.failures = count_reported(state, copy, LABEL_LOCAL_FAILURES);
    return ret;
}
