/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/volumes/written_files.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/volumes/homes.h"
#include "wire/task_labels.h"

bool state_keeps_files_of(const struct state *state, const Conclave__Services__Spec *spec) {
    return state_config(state)->level >= 3 && spec_has_keepable_file(spec, NULL);
}

bool version_has_kept_files(const struct state *state, const struct version *version) {
    return version->keeps_files && (*version->written_files || service_single(state_service(state, version->service)));
}

const char *version_kept_files(const struct state *state, const struct version *version, struct arena *arena) {
    const Conclave__Services__Spec *spec = version->parsed;
    size_t size = 1;
    if (!version_has_kept_files(state, version)) return NULL;
    if (!service_single(state_service(state, version->service))) return version->written_files;
    for (size_t i = 0; i < spec->n_configs; i++)
        size += strlen(spec->configs[i]->name) + 1;
    char *list = arena_alloc(arena, size), *end = list;
    CHECK(list);
    for (size_t i = 0; i < spec->n_configs; i++)
        if (spec_file_is_keepable(spec, spec->configs[i]))
            end = stpcpy(stpcpy(end, end == list ? "" : ":"), spec->configs[i]->name);
    return list;
}

/* Whether a volume of this name exists, and if `beside` is given, on its machine. */
static bool is_current(const struct state *state, const char *role, const char *name, const struct volume *beside) {
    const struct volume_list *family = state_family(state, role, name);
    for (const struct volume *v = NULL; (v = family_after(family, v));)
        if (volume_current(v) && (!beside || memcmp(v->home, beside->home, sizeof v->home) == 0)) return true;
    return false;
}

/* Another service may have written the file. One whose own volumes lie elsewhere could never start with it. */
static bool is_within_reach(const struct state *state, const struct policy *policy, const struct volume *file) {
    for (const struct spec_mount *m = policy->mounts; m && m < policy->mounts + policy->mount_count; m++)
        if (is_current(state, file->role, m->name, NULL) && !is_current(state, file->role, m->name, file)) return false;
    return true;
}

bool version_lacks_written_file(const struct state *state, const struct version *version, const char *name) {
    if (!version->keeps_files || label_list_has(version->written_files, name) ||
        !spec_has_keepable_file(version->parsed, name))
        return false;
    const struct service *service = state_service(state, version->service);
    const struct volume_list *family = state_family(state, service_role(state, service), name);
    bool had = false; /* then it stays, however many copies there are now */
    for (const struct version *other = NULL; (other = service_version_after(service, other));)
        had |= label_list_has(other->written_files, name);
    for (const struct volume *v = NULL; (v = family_after(family, v));)
        if (volume_current(v) && (had || (service_single(service) && is_within_reach(state, &version->policy, v))))
            return true;
    return false;
}
