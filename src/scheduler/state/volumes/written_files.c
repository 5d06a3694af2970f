/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/volumes/written_files.h"

#include <string.h>

#include "base/bits.h"
#include "base/check.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/volumes/homes.h"
#include "wire/task_labels.h"

bool state_keeps_files_of(const struct state *state, const Conclave__Services__Spec *spec) {
    return state_config(state)->level >= 3 && spec_has_keepable_file(spec, NULL);
}

bool version_repeat_keeps_files(const struct state *state, const struct version *before) {
    return state_config(state)->level >= 4 ? before->keeps_files : state_keeps_files_of(state, before->parsed);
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

const struct agent *unwritten_file_agent(const struct state *state, const char *role, const char *name) {
    uint32_t framework = strstr(name, LOCAL_NAME_PART) ? state_services_framework(state, role) : 0;
    for (const struct service *s = NULL; framework && (s = state_service_next(state, s ? s->number : 0));) {
        const struct slot *slot = s->framework == framework && service_single(s) ? service_slot_last(s) : NULL;
        const struct task *task = slot && !s->stopped ? state_task(state, slot->task) : NULL;
        const struct version *version = task ? state_version(state, slot->version) : NULL;
        if (version && version->keeps_files && spec_has_keepable_file(version->parsed, name) &&
            !label_list_has(version->written_files, name))
            return state_agent(state, task->agent);
    }
    return NULL;
}

/* ---- the limit on volumes ---- */

const char *version_first_volume(const struct version *version) {
    const Conclave__Services__Spec *spec = version->parsed;
    if (version->policy.mount_count) return version->policy.mounts->name;
    for (size_t i = 0; i < spec->n_configs; i++)
        if (spec_file_is_keepable(spec, spec->configs[i])) return spec->configs[i]->name;
    return NULL;
}

/* Adds the version's files that are no volumes yet, by the numbers of their configs. Returns how many are new. */
static uint32_t unwritten_add(const struct state *state, const struct version *version, struct bits *files) {
    if (!version || !version->keeps_files) return 0;
    const struct service *service = state_service(state, version->service);
    const Conclave__Services__Spec *spec = version->parsed;
    const char *role = service_role(state, service);
    uint32_t added = 0;
    for (size_t i = 0; service_single(service) && i < spec->n_configs; i++) {
        const char *name = spec->configs[i]->name;
        if (!spec_file_is_keepable(spec, spec->configs[i]) || label_list_has(version->written_files, name)) continue;
        const struct secret *config = is_current(state, role, name, NULL) ? NULL : state_secret(state, role, name, 0);
        added += config && bits_add(files, config->number);
    }
    return added;
}

/* A service keeps its places between two copies, or it could lose them to another by a crash or an update. */
size_t service_reserving_versions(const struct state *state, const struct service *service,
                                  const struct version *ret[RESERVING_VERSIONS_MAX]) {
    const struct slot *slot = service->job ? service_slot_last(service) : service_slot_after(service, NULL);
    size_t count = 0;
    if (!slot) return 0;
    if (slot->task) ret[count++] = state_version(state, slot->version);
    if (slot->old_task) ret[count++] = state_version(state, slot->old_version);
    if (!service->stopped && !service->job && slot_end(state, slot, 0))
        ret[count++] = state_version(state, service->previous ? service->previous : service->version);
    return count;
}

static uint32_t held_add(const struct state *state, const struct service *service, struct bits *files) {
    const struct version *versions[RESERVING_VERSIONS_MAX];
    size_t count = service_reserving_versions(state, service, versions);
    uint32_t added = 0;
    for (size_t i = 0; i < count; i++)
        added += unwritten_add(state, versions[i], files);
    return added;
}

const struct role *version_volumes_full(const struct state *state, const struct version *version, uint32_t volumes,
                                        uint32_t *ret_taken) {
    if (!state_quota_roles(state) || (!volumes && !version->keeps_files)) return NULL;
    const char *name = service_role(state, state_service(state, version->service));
    /* Each file is a config, so most roles are far enough from their limit to need no search. */
    if (!quota_volumes_full(state, name, volumes + (uint32_t)state_secret_count(state))) return NULL;
    for (const struct role *r = role_nearest(state, name); r; r = state_role(state, r->above)) {
        uint32_t most = role_count_max(r, COUNT_VOLUMES), taken = most ? r->quota->volumes : 0;
        struct bits files = {0};
        for (const struct service *s = NULL; most && (s = state_service_next(state, s ? s->number : 0));)
            if (role_within(service_role(state, s), r->name)) taken += held_add(state, s, &files);
        uint32_t more = volumes + unwritten_add(state, version, &files);
        bits_clear(&files);
        if (!most || !more || taken + more <= most) continue;
        if (ret_taken) *ret_taken = taken;
        return r;
    }
    return NULL;
}
