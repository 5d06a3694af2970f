/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/spec_files.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "services/spec/spec_failover.h"
#include "wire/task_labels.h"

bool spec_file_is_keepable(const Conclave__Services__Spec *spec, const Conclave__Services__SecretUse *use) {
    if (!use->writable || use->seed || use->variable || !spec->stack || !spec->image || spec->global) return false;
    size_t len = strlen(spec->stack);
    return !strncmp(use->name, spec->stack, len) && !strncmp(use->name + len, LOCAL_NAME_PART, strlen(LOCAL_NAME_PART));
}

bool spec_has_keepable_file(const Conclave__Services__Spec *spec, const char *name) {
    for (size_t i = 0; i < spec->n_configs; i++)
        if (spec_file_is_keepable(spec, spec->configs[i]) && (!name || !strcmp(spec->configs[i]->name, name)))
            return true;
    return false;
}

void policy_written_files_add(struct policy *policy, const Conclave__Services__Spec *spec, const char *list) {
    for (size_t i = 0; i < spec->n_configs; i++) {
        const char *name = spec->configs[i]->name;
        if (!label_list_has(list, name) || policy_mount(policy, name)) continue;
        struct spec_mount *mounts = realloc(policy->mounts, (policy->mount_count + 1) * sizeof *mounts);
        CHECK(mounts);
        policy->mounts = mounts;
        mounts += policy->mount_count++;
        *mounts = (struct spec_mount){.name = calloc(1, strlen(name) + 1), .writes = true, .shared = true};
        CHECK(mounts->name);
        mounts->replicated_bytes = spec_failover_volume_bytes(spec);
        memcpy(mounts->name, name, strlen(name) + 1);
        policy->writes = true;
    }
}
