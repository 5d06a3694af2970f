/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/backups/backup_dependencies.h"

#include <string.h>

#include "base/bits.h"
#include "base/hash.h"
#include "scheduler/state/backups/saved_images.h"
#include "scheduler/state/services/services.h"
#include "services/spec/spec_paths.h"
#include "services/spec/spec_storage.h"
#include "wire/pushed_image.h"
#include "wire/system_paths.h"

#define LISTED_MAX 200

struct listing {
    struct json_writer *w;
    struct bits seen; /* hashes of the role and the name */
    uint64_t count;
};

static void dependency_add(struct listing *l, const char *kind, const char *name, const char *role,
                           const struct service *service) {
    const uint64_t hashes[] = {hash64_of(role, strlen(role)), hash64_of(name, strlen(name))};
    if (!bits_add(&l->seen, hash64_of(hashes, sizeof hashes) | 1) || l->count++ >= LISTED_MAX) return;
    json_begin_object(l->w);
    member_string(l->w, "kind", kind);
    member_string(l->w, "name", name);
    member_string(l->w, "role", role);
    member_string(l->w, "service", service->name);
    json_end_object(l->w);
}

/* The list of volumes has the host paths that are written. */
static void service_add(struct listing *l, const struct state *state, const struct service *service, const char *role) {
    const struct version *version = state_version(state, service->version);
    const Conclave__Services__Spec *spec = version->parsed;
    char path[HOST_PATH_BYTES];
    if (spec->image && !image_is_pushed(spec->image) && !version_image_is_backed_up(state, version))
        dependency_add(l, "image", spec->image, role, service);
    for (size_t i = 0; i < spec->n_volumes; i++)
        if (!spec_mount_writes(spec, i) && spec_host_path(spec, i, path) && !host_path_is_system(path))
            dependency_add(l, "host_path", path, role, service);
}

void backup_dependencies_write(struct json_writer *w, const struct question *q, const struct view *view) {
    const struct state *state = view->state;
    struct listing l = {.w = w};
    member_array(w, "dependencies");
    for (const struct service *s = NULL; view_goes_on(view, w) && (s = state_service_next(state, s ? s->number : 0));) {
        const char *role = service_role(state, s);
        if ((*q->role && strcmp(q->role, role) != 0) || !caller_sees_role(view->caller, role)) continue;
        service_add(&l, state, s, role);
    }
    json_end_array(w);
    if (l.count > LISTED_MAX) member_u64(w, "dependencies_left_out", l.count - LISTED_MAX);
    bits_clear(&l.seen);
}
