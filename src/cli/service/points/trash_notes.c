/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/points/trash_notes.h"

#include "base/name_set.h"
#include "cli/service/points/client.h"
#include "cli/service/stack_client.h"

/* Whether a service that may need new volumes mounts this one. NULL stands for any volume. */
static bool is_newly_mounted(struct planned_services services, const char *name) {
    for (size_t i = 0; i < services.count; i++) {
        const Conclave__Services__Spec *spec = services.changes[i].put->spec;
        if (services.keeps_version[i] && services.changes[i].before->services[0]->running) continue;
        for (size_t k = 0; k < spec->n_volumes; k++)
            if (!name || (!strncmp(spec->volumes[k], name, strlen(name)) && spec->volumes[k][strlen(name)] == ':'))
                return true;
    }
    return false;
}

/* A deployment overtakes a rollback that is still preparing a new volume, which then never gets its data. */
static bool supplies_data(const VolumeRow *volume) {
    return volume->current && !(volume->restore_job && !strcmp(volume->state, "new"));
}

int trash_notes_print(struct service_client *c, struct planned_services services, const char *role) {
    const struct volume_query query = {.role = role};
    PointList *points = NULL;
    VolumeList *volumes = NULL;
    struct map skipped = {0};
    if (!is_newly_mounted(services, NULL)) return 0;
    int rc = points_get(c, &query, &c->arena, &points);
    if (rc || points->n_points == 0) return rc;
    rc = volumes_get(c, &query, &c->arena, &volumes);
    if (rc) return rc;
    for (size_t i = 0; i < volumes->n_volumes; i++)
        if (supplies_data(volumes->volumes[i])) (void)name_set_add(&skipped, volumes->volumes[i]->name);
    for (size_t i = 0; i < points->n_points; i++) {
        const PointRow *point = points->points[i];
        if (strcmp(point->cause, "removal") != 0 || !strcmp(point->state, "removing")) continue;
        if (!name_set_add(&skipped, point->volume) || !is_newly_mounted(services, point->volume)) continue;
        stack_report("note: volume %s starts without its earlier data, which is in the trash; to restore it, run: "
                     "conclave volume restore %s%s --from %s",
                     point->volume, point->volume, role_argument(c, role), point->id);
        if (point->disk_tight)
            stack_report(
                "warning: %s has no space for both versions of %s; unless another machine can take the earlier "
                "data, it is deleted as soon as the new volume needs the space",
                point->machine, point->volume);
    }
    map_done(&skipped);
    return 0;
}
