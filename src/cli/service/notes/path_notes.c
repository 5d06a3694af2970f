/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/notes/path_notes.h"

#include <stdio.h>

#include "cli/service/notes/note_filter.h"
#include "cli/service/volume_find.h"
#include "services/spec/spec_paths.h"

static void writer_note(const struct service_client *c, const struct compose_service *service) {
    const Conclave__Services__Spec *spec = service->spec;
    char path[HOST_PATH_BYTES];
    for (size_t i = 0; i < spec->n_volumes && !spec->global && service->count <= 1; i++) {
        if (!spec_host_path(spec, i, path) || !spec_mount_writes(spec, i) || host_path_is_system(path) ||
            spec_path_is_shared(spec, path))
            continue;
        service_note(c,
                     "%s: the service may be rescheduled without its host path data; to prevent this, "
                     "upgrade the cluster to feature level %d and then update the service",
                     service->name, HOST_PATHS_LEVEL);
        return;
    }
}

/* Another failure of the question comes again with the put. */
static bool level_is_low(struct service_client *c, const char *name, const ServiceView *before) {
    VolumeList *list = NULL;
    if (before && before->services[0]->stack) return !before->services[0]->has_knows_paths;
    int rc = volumes_get(c, &(struct volume_query){.name = name}, &c->arena, &list);
    return rc ? rc == ERR_INCOMPATIBLE : !list->host_paths;
}

void host_paths_settle(struct service_client *c, struct compose_service *service, const ServiceView *before) {
    Conclave__Services__Spec *spec = service->spec;
    if (!spec->stack || !(spec_has_host_paths(spec) || spec->n_shared_paths)) return;
    if (!level_is_low(c, service->name, before)) return;
    writer_note(c, service);
    spec->n_shared_paths = spec->n_existing_paths = 0;
}

void host_paths_unchanged_note(const struct service_client *c, const struct compose_service *service,
                               const ServiceView *before) {
    if (before->services[0]->has_knows_paths && !before->services[0]->knows_paths) writer_note(c, service);
}
