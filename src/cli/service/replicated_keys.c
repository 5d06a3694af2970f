/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/replicated_keys.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cli/service/notes/note_filter.h"
#include "cli/service/volume_find.h"
#include "services/spec/spec_replicas.h"

typedef Conclave__Services__Spec Spec;

static int entry_volumes_get(struct service_client *c, const char *role, const char *entry, VolumeList **ret) {
    const struct volume_query q = {.name = arena_strndup(&c->arena, entry, strcspn(entry, ":")), .role = role};
    CHECK(q.name);
    return volumes_get(c, &q, &c->arena, ret);
}

static bool is_replicated(struct service_client *c, const char *role, const char *entry) {
    VolumeList *list = NULL;
    int rc = entry_volumes_get(c, role, entry, &list);
    for (size_t i = 0; rc == 0 && i < list->n_volumes; i++)
        if (list->volumes[i]->replication) return true;
    return rc && rc != ERR_INCOMPATIBLE; /* If the masters cannot be asked, the file counts as it is. */
}

void replicated_keys_settle(struct service_client *c, struct compose_service *service, const ServiceView *before) {
    Spec *spec = service->spec;
    const Spec *stored = before ? service_wanted(before).spec : NULL, written = *spec;
    const char *role = service->role ? service->role : before ? before->services[0]->role : NULL;
    size_t kept = 0;
    CHECK(spec_replicas_settle(spec, stored, &c->arena));
    for (size_t i = 0; i < spec->n_replicated; i++) {
        char *entry = spec->replicated[i];
        bool ends = replica_entry_is_false(entry);
        if (!ends && !spec_replica_entry(&written, entry))
            service_note(c, "%s: volume %.*s remains replicated unless you set x-replicated: false", service->name,
                         (int)strcspn(entry, ":"), entry);
        if (!ends || (stored && spec_replica_entry(stored, entry)) || is_replicated(c, role, entry))
            spec->replicated[kept++] = entry;
    }
    spec->n_replicated = kept;
}

struct role_volumes {
    struct service_client *client;
    const char *role;
};

static uint64_t settled_size(void *ctx, const char *entry) {
    const struct role_volumes *of = ctx;
    VolumeList *list = NULL;
    uint64_t least = 0;
    if (entry_volumes_get(of->client, of->role, entry, &list)) return 0;
    for (size_t i = 0; i < list->n_volumes; i++) {
        const Conclave__Catalog__Replication *r = list->volumes[i]->replication;
        if (!r || r->has_wanted_size || !strcmp(r->state, "filling") || !strcmp(r->state, "emptying")) return 0;
        if (!least || r->size < least) least = r->size;
    }
    return least;
}

void replicated_sizes_keep(struct service_client *c, struct compose_service *service, const ServiceView *before) {
    const ServiceRow *row = before->services[0];
    Spec *spec = service->spec, *stored = service_wanted(before).spec, kept = *spec;
    struct role_volumes volumes = {c, row->role};
    if (!spec->n_replicated || spec->n_replicated != stored->n_replicated) return;
    if (!row->job && row->ready < (service->has_count ? service->count : row->count)) return;
    kept.replicated = stored->replicated;
    if (specs_differ(&kept, stored) || !spec_sizes_have_no_effect(spec, stored, settled_size, &volumes)) return;
    for (size_t i = 0; i < spec->n_replicated; i++) {
        const char *entry = spec->replicated[i];
        if (strcmp(entry, stored->replicated[i]) != 0)
            service_note(c, "%s: volume %.*s keeps its size, because volumes cannot shrink", service->name,
                         (int)strcspn(entry, ":"), entry);
    }
    *spec = kept;
}
