/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/replicated_keys.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cli/service/notes/note_filter.h"
#include "cli/service/volume_find.h"
#include "services/spec/spec_replicas.h"

typedef Conclave__Services__Spec Spec;

static bool is_replicated(struct service_client *c, const char *role, const char *entry) {
    const struct volume_query q = {.name = arena_strndup(&c->arena, entry, strcspn(entry, ":")), .role = role};
    VolumeList *list = NULL;
    CHECK(q.name);
    int rc = volumes_get(c, &q, &c->arena, &list);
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
