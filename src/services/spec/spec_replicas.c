/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/spec_replicas.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/size.h"
#include "services/spec/spec_storage.h"
#include "wire/replica.h"

#define UNITS "MGT"

typedef Conclave__Services__Spec Spec;

const char *replica_size_text(uint64_t bytes, char ret[REPLICA_SIZE_TEXT]) {
    uint64_t number = (bytes >> 20) + (bytes % (UINT64_C(1) << 20) != 0);
    const char *unit = UNITS;
    for (; unit[1] && number && number % 1024 == 0; unit++)
        number /= 1024;
    (void)snprintf(ret, REPLICA_SIZE_TEXT, "%" PRIu64 "%c", number, *unit);
    return ret;
}

bool replica_size_valid(uint64_t bytes) {
    return bytes >= REPLICA_BYTES_LEAST && bytes <= REPLICA_BYTES_MOST;
}

bool replica_size_read_stored(const char *text, uint64_t *ret) {
    struct size size;
    return size_scan(text, 0, &size) && strspn(size.unit, UNITS) == 1 &&
           decimal_scale(&size.number, size.shift, UINT64_MAX, ret) && replica_size_valid(*ret);
}

bool replica_entry_is_false(const char *entry) {
    return !strcmp(entry + strcspn(entry, ":"), ":false");
}

static bool names_equal(const char *a, const char *b) {
    size_t len = strcspn(a, ":");
    return strcspn(b, ":") == len && !memcmp(a, b, len);
}

/* Returns `count` if no text begins with the name. */
static size_t name_place(char *const *texts, size_t count, const char *name) {
    size_t i = 0;
    while (i < count && !names_equal(texts[i], name))
        i++;
    return i;
}

const char *spec_replica_entry(const Spec *spec, const char *name) {
    size_t at = name_place(spec->replicated, spec->n_replicated, name);
    return at < spec->n_replicated ? spec->replicated[at] : NULL;
}

/* Returns why the volume can have no entry, or NULL. */
static const char *refusal_of(const Spec *spec, const char *name) {
    if (*name == '/') return "is a host path; only a named volume can be replicated";
    if (name_place(spec->volumes, spec->n_volumes, name) == spec->n_volumes)
        return "is not a volume that the service mounts";
    if (name_place(spec->caches, spec->n_caches, name) < spec->n_caches)
        return "is a cache volume and cannot be replicated; remove one of the two keys";
    if (spec_storage(spec, name)) return "is on shared storage and cannot be replicated; remove one of the two keys";
    return spec->global ? "cannot be replicated, because copies of a global service never move between machines" : NULL;
}

bool spec_may_replicate(const Spec *spec, const char *name) {
    return !refusal_of(spec, name);
}

const struct spec_mount *policy_replicated_mount(const struct policy *policy) {
    for (uint32_t i = 0; i < policy->mount_count; i++)
        if (policy->mounts[i].replicated_bytes && policy->mounts[i].writes) return &policy->mounts[i];
    return NULL;
}

int spec_replicas_read(const Spec *spec, struct policy *policy, struct err *err) {
    if (spec->n_replicated > CONTAINER_LIST_MAX)
        return err_set(err, ERR_INVALID, "x-replicated: exceeds the maximum number of volumes per service");
    for (size_t i = 0; i < spec->n_replicated; i++) {
        const char *entry = spec->replicated[i], *colon = strchr(entry, ':'), *refusal = refusal_of(spec, entry);
        uint64_t bytes = 0;
        if (!colon || (!replica_entry_is_false(entry) && !replica_size_read_stored(colon + 1, &bytes)))
            return err_set(err, ERR_INVALID,
                           "x-replicated: '%.60s' must be VOLUME:false or VOLUME:SIZE with a size " REPLICA_SIZE_RANGE
                           ", such as rows:20G; in a file, set this key on the top-level volume",
                           entry);
        if (!refusal && name_place(spec->replicated, i, entry) < i) refusal = "is listed twice";
        if (refusal)
            return err_set(err, ERR_INVALID, "x-replicated: %.*s %s", colon - entry < 60 ? (int)(colon - entry) : 60,
                           entry, refusal);
        for (uint32_t k = 0; k < policy->mount_count; k++) {
            if (!names_equal(policy->mounts[k].name, entry)) continue;
            policy->mounts[k].replicated_bytes = bytes;
            policy->mounts[k].unreplicated = bytes == 0;
        }
    }
    return 0;
}

bool spec_replicas_settle(Spec *spec, const Spec *stored, struct arena *arena) {
    if (!spec->n_volumes || (!spec->n_replicated && !(stored && stored->n_replicated))) return true;
    char **entries = arena_alloc(arena, spec->n_volumes * sizeof *entries);
    size_t count = 0;
    if (!entries) return false;
    for (size_t i = 0; i < spec->n_volumes; i++) {
        const char *mount = spec->volumes[i], *entry = spec_replica_entry(spec, mount);
        if (!entry && stored && !refusal_of(spec, mount)) entry = spec_replica_entry(stored, mount);
        if (!entry || name_place(entries, count, mount) < count) continue;
        if (!(entries[count++] = arena_strndup(arena, entry, strlen(entry)))) return false;
    }
    spec->replicated = entries;
    spec->n_replicated = count;
    return true;
}

static bool entry_size_read(const char *entry, uint64_t *ret) {
    const char *colon = strchr(entry, ':');
    return colon && replica_size_read_stored(colon + 1, ret);
}

bool spec_sizes_have_no_effect(const Spec *spec, const Spec *stored, uint64_t (*size_of)(void *ctx, const char *entry),
                               void *ctx) {
    bool differs = false;
    for (size_t i = 0; spec->n_replicated == stored->n_replicated && i < spec->n_replicated; i++) {
        const char *entry = spec->replicated[i], *old = stored->replicated[i];
        uint64_t bytes, old_bytes;
        if (!strcmp(entry, old)) continue;
        if (!names_equal(entry, old) || !entry_size_read(entry, &bytes) || !entry_size_read(old, &old_bytes))
            return false;
        if (size_of(ctx, entry) < (bytes > old_bytes ? bytes : old_bytes)) return false;
        differs = true;
    }
    return differs;
}
