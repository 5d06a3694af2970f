/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/volumes/volume_users.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/name_set.h"

#define SHORT_LIST 6
#define AHEAD      4 /* mounts, whose names are fetched while this one is looked up */

static bool is_use(const void *uses, const void *key, uint64_t number) {
    const struct volume_use *a = slab_get(uses, number), *b = key;
    return a->name_len == b->name_len && !memcmp(a->name, b->name, a->name_len) && !strcmp(a->role, b->role);
}

static uint64_t use_hash(const struct volume_use *key) {
    return 31 * hash64_of(key->role, strlen(key->role)) + hash64_of(key->name, key->name_len);
}

static struct volume_use *use_find(const struct volume_users *users, const char *role, const char *name, size_t len) {
    const struct volume_use key = {.role = role, .name = name, .name_len = len};
    return slab_get(&users->uses, map_get(&users->index, use_hash(&key), is_use, &users->uses, &key));
}

static void use_add(struct volume_users *users, const char *role, const char *volume) {
    size_t len = strcspn(volume, ":");
    if (*volume == '/' || use_find(users, role, volume, len)) return;
    struct volume_use *use = slab_put(&users->uses, slab_count(&users->uses) + 1);
    *use = (struct volume_use){.role = role, .name = volume, .name_len = len};
    map_put(&users->index, use_hash(use), slab_count(&users->uses));
}

static void list_add(struct service_list *list, const struct service *service, bool whole) {
    unsigned of_source = 0;
    if (list->count && list->items[list->count - 1] == service) return;
    for (size_t i = 0; !whole && i < list->count && of_source < 2; i++)
        of_source += !strcmp(list->items[i]->source, service->source);
    if (!whole && (of_source == 2 || list->count == SHORT_LIST)) return;
    if ((list->count & (list->count - 1)) == 0) {
        list->items = realloc(list->items, (2 * list->count + 1) * sizeof(const struct service *));
        CHECK(list->items);
    }
    list->items[list->count++] = service;
}

static void service_enter(const struct state *state, struct volume_users *users, const struct service *s, bool whole) {
    const struct version *version = state_version(state, s->version);
    const char *role = service_role(state, s);
    struct volume_use *use;
    for (uint32_t i = 0; i < version->policy.mount_count; i++) {
        const struct spec_mount *mount = &version->policy.mounts[i];
        if (i + AHEAD < version->policy.mount_count) __builtin_prefetch(mount[AHEAD].name);
        if (mount->writes && (use = use_find(users, role, mount->name, strlen(mount->name))))
            list_add(&use->writers, s, whole);
    }
    for (size_t i = 0; i < version->parsed->n_caches; i++)
        if ((use = use_find(users, role, version->parsed->caches[i], strlen(version->parsed->caches[i]))))
            list_add(&use->cachers, s, whole);
}

const char *volume_role_of(const struct state *state, const Conclave__Log__ServicePut *put) {
    const struct service *known = put->role ? NULL : state_service_by_name(state, put->name);
    return put->role ? put->role : known ? service_role(state, known) : "*";
}

void volume_users_find(const struct state *state, Conclave__Log__ServicePut *const *puts, size_t count, bool whole,
                       struct volume_users *ret) {
    *ret = (struct volume_users){0};
    slab_init(&ret->uses, sizeof(struct volume_use));
    for (size_t i = 0; i < count; i++) {
        const char *role = volume_role_of(state, puts[i]);
        for (size_t k = 0; k < puts[i]->spec->n_volumes; k++)
            use_add(ret, role, puts[i]->spec->volumes[k]);
    }
    const Conclave__Log__Deployment *deployment = count ? puts[0]->deployment : NULL;
    struct map leaving = {0};
    for (size_t i = 0; deployment && i < deployment->n_removes; i++)
        (void)name_set_add(&leaving, deployment->removes[i]);
    for (const struct service *s = NULL; slab_count(&ret->uses) && (s = state_service_next(state, s ? s->number : 0));)
        if (!s->removed && !name_set_find(&leaving, s->name)) service_enter(state, ret, s, whole);
    map_done(&leaving);
}

const struct volume_use *volume_use_of(const struct volume_users *users, const char *role, const char *name) {
    const struct volume_use *use = use_find(users, role, name, strcspn(name, ":"));
    CHECK(use);
    return use;
}

void volume_users_done(struct volume_users *users) {
    struct volume_use *use;
    for (uint64_t number = 0; (use = slab_next(&users->uses, number, &number)); number++) {
        free(use->writers.items);
        free(use->cachers.items);
    }
    slab_done(&users->uses);
    map_done(&users->index);
}
