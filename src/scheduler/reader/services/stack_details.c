/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/stack_details.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "scheduler/reader/proxy/routing.h"
#include "scheduler/reader/survival/survival.h"
#include "scheduler/state/backups/backup_status.h"
#include "services/spec/spec_paths.h"
#include "services/spec/spec_storage.h"

/* A stack has the highest state of its volumes that are backed up. */
enum { STACK_BACKUP_NONE, STACK_BACKUP_OK, STACK_BACKUP_PENDING, STACK_BACKUP_FAILED, STACK_BACKUP_LATE };

struct service_outage {
    uint64_t ms;
    char machine[256];
};

static void on_outage(void *ctx, const char *machine, const struct outage *outage, const struct quorum *quorum) {
    struct service_outages *outages = ctx;
    (void)quorum;
    if (!outage->service) return;
    struct service_outage *longest = slab_get(&outages->by_service, outage->service->number);
    if (longest && longest->ms >= outage->ms) return;
    if (!longest) longest = slab_put(&outages->by_service, outage->service->number);
    longest->ms = outage->ms;
    (void)snprintf(longest->machine, sizeof longest->machine, "%s", machine);
}

bool service_outages_init(struct service_outages *outages, const struct view *view) {
    slab_init(&outages->by_service, sizeof(struct service_outage));
    entrances_init(&outages->entrances, view->state);
    return survival_visit(view, SURVIVAL_WITH_SITES, on_outage, outages);
}

void service_outages_done(struct service_outages *outages) {
    slab_done(&outages->by_service);
    entrances_done(&outages->entrances);
}

static unsigned backup_state_of(const struct volume_backup_status *status) {
    if (status->is_late) return STACK_BACKUP_LATE;
    if (*status->error) return STACK_BACKUP_FAILED;
    return status->backup ? STACK_BACKUP_OK : STACK_BACKUP_PENDING;
}

static void volume_add(struct stack_details *details, const struct state *state, const struct volume *volume) {
    struct volume_backup_status status;
    volume_backup_status(state, volume, clock_wall_ms(), &status);
    if (!status.is_protected) {
        details->has_unprotected_data |= !volume->cache;
        return;
    }
    if (backup_state_of(&status) > details->backup_state) details->backup_state = backup_state_of(&status);
    if (!status.backup)
        details->lacks_backup = true;
    else if (!details->oldest_backup_ms || status.backup->wall_ms < details->oldest_backup_ms)
        details->oldest_backup_ms = status.backup->wall_ms;
}

static void data_add(struct stack_details *details, const struct state *state, const struct service *service) {
    const struct version *version = state_version(state, service->version);
    const Conclave__Services__Spec *spec = version->parsed;
    char path[HOST_PATH_BYTES];
    for (uint32_t i = 0; i < version->policy.mount_count; i++) {
        const char *name = version->policy.mounts[i].name;
        if (is_host_path(name)) continue;
        const struct volume_list *family = state_family(state, service_role(state, service), name);
        for (const struct volume *volume = NULL; (volume = family_after(family, volume));)
            if (volume_current(volume)) volume_add(details, state, volume);
    }
    for (size_t i = 0; i < spec->n_volumes; i++) {
        bool on_host = spec_host_path(spec, i, path) && !host_path_is_system(path);
        if ((on_host || spec_storage(spec, spec->volumes[i])) && spec_mount_writes(spec, i))
            details->has_unprotected_data = true;
    }
}

void stack_details_add(struct stack_details *details, const struct view *view, struct service_outages *outages,
                       const struct diagnosis *member) {
    const struct service *service = member->service;
    const struct service_outage *outage = slab_get(&outages->by_service, service->number);
    if (outage && (!details->worst || outage->ms > details->worst->ms)) details->worst = outage;
    if (member->ready)
        details->has_ready_service = true;
    else if (member->count && !service->job && !service->stopped && strcmp(member->status, "finished") != 0)
        details->has_down_service = true;
    if (spec_is_proxied(state_version(view->state, service->version)->parsed)) {
        const struct entrance entrance = entrance_of(&outages->entrances, service, ENTRANCE_HTTPS);
        if (entrance.proxy && !entrance.is_serving) details->has_down_service = true;
        site_urls_add(routing_site(view->routing, service), &details->urls);
    }
    data_add(details, view->state, service);
}

/* The analysis predicts no outage for a service or proxy that is already down, so that proves nothing. */
static void survival_member_write(struct json_writer *w, const struct stack_details *details) {
    const struct service_outage *worst = details->worst;
    bool survives = !worst || worst->ms != OUTAGE_ENDLESS;
    if (survives && (details->has_down_service || !details->has_ready_service)) return;
    member_object(w, "survival");
    member_bool(w, "survives", survives);
    if (worst) member_string(w, "machine", worst->machine);
    if (worst && survives) member_u64(w, "ms", worst->ms);
    json_end_object(w);
}

static void backup_member_write(struct json_writer *w, const struct stack_details *details) {
    static const char *const words[] = {"unprotected", "ok", "pending", "failed", "late"};
    if (details->backup_state == STACK_BACKUP_NONE && !details->has_unprotected_data) return;
    member_object(w, "backup");
    member_string(w, "state", words[details->backup_state]);
    if (details->oldest_backup_ms && !details->lacks_backup) member_u64(w, "wall_ms", details->oldest_backup_ms);
    if (details->backup_state != STACK_BACKUP_NONE && details->has_unprotected_data) member_bool(w, "partial", true);
    json_end_object(w);
}

void stack_details_write(struct json_writer *w, const struct stack_details *details) {
    member_array(w, "urls");
    for (size_t i = 0; i < details->urls.count; i++)
        json_string(w, details->urls.items[i]);
    json_end_array(w);
    survival_member_write(w, details);
    backup_member_write(w, details);
}
