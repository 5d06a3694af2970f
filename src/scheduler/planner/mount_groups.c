/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/mount_groups.h"

#define REFRESH_MS 1000

void mount_groups_init(struct mount_groups *groups) {
    *groups = (struct mount_groups){0};
    slab_init(&groups->parents, sizeof(uint64_t));
}

void mount_groups_clear(struct mount_groups *groups) {
    slab_done(&groups->parents);
    mount_groups_init(groups);
}

/* Returns 0 if the name is in no group. */
static uint64_t root_find(const struct mount_groups *groups, const struct volume_list *family) {
    uint64_t number = family_after(family, NULL)->number;
    for (uint64_t *parent; (parent = slab_get(&groups->parents, number)); number = *parent) {
        if (*parent == number) return number;
        *parent = *(const uint64_t *)slab_get(&groups->parents, *parent);
    }
    return 0;
}

static uint64_t root_make(struct mount_groups *groups, const struct volume_list *family) {
    uint64_t root = root_find(groups, family);
    if (root) return root;
    root = family_after(family, NULL)->number;
    *(uint64_t *)slab_put(&groups->parents, root) = root;
    return root;
}

/* Joins the volumes of the service with `*first`, which the first of them sets. */
static void mounts_join(struct mount_groups *groups, const struct state *state, const struct service *service,
                        const struct volume_list **first) {
    const struct policy *policy = &state_version(state, service->version)->policy;
    for (uint32_t i = 0; i < policy->mount_count; i++) {
        const struct volume_list *family = state_family(state, service_role(state, service), policy->mounts[i].name);
        if (!family || !(family->replicated || groups->has_local_volumes)) continue;
        if (!*first) *first = family;
        if (family == *first) continue;
        uint64_t root = root_make(groups, *first);
        *(uint64_t *)slab_get(&groups->parents, root_make(groups, family)) = root;
    }
}

static void service_join(struct mount_groups *groups, const struct state *state, const struct service *service) {
    const struct version *version = state_version(state, service->version);
    const Conclave__Services__Spec *spec = version->parsed;
    const struct volume_list *first = NULL;
    if (service->removed || (version->policy.mount_count < 2 && !spec->network_of)) return;
    /* A command that runs once is not worth a resync. A stack's setup job runs again with later deployments. */
    if (spec->one_off || (spec->schedule && !spec->schedule->cron && !spec->stack)) return;
    mounts_join(groups, state, service, &first);
    const struct service *host = first && spec->network_of ? state_service_by_name(state, spec->network_of) : NULL;
    if (host && host->framework == service->framework) mounts_join(groups, state, host, &first);
}

void mount_groups_refresh(struct mount_groups *groups, const struct state *state, uint64_t now_ms) {
    if (groups->index == state_applied_index(state)) return;
    if (now_ms < groups->due_ms && groups->replicated == state_replicated_count(state)) return;
    mount_groups_clear(groups);
    groups->index = state_applied_index(state);
    groups->replicated = state_replicated_count(state);
    groups->due_ms = now_ms + REFRESH_MS;
    for (const struct service *s = NULL; groups->replicated > 1 && (s = state_service_next(state, s ? s->number : 0));)
        service_join(groups, state, s);
}

void mount_groups_read_all(struct mount_groups *groups, const struct state *state) {
    mount_groups_clear(groups);
    groups->has_local_volumes = true;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        service_join(groups, state, s);
}

const struct volume_list *mount_groups_next(const struct mount_groups *groups, const struct state *state,
                                            const struct volume *volume, uint64_t *cursor) {
    const uint64_t root = root_find(groups, volume->family);
    while (root && slab_next(&groups->parents, *cursor + 1, cursor)) {
        const struct volume_list *family = state_volume(state, *cursor)->family;
        if (root_find(groups, family) == root) return family;
    }
    return NULL;
}

bool mount_groups_join(const struct mount_groups *groups, const struct volume *a, const struct volume *b) {
    uint64_t root = groups ? root_find(groups, a->family) : 0;
    return root && root == root_find(groups, b->family);
}
