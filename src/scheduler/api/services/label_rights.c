/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/label_rights.h"

#include <stdio.h>

#include "scheduler/api/services/proxy_references.h"
#include "scheduler/reader/proxy/aliases.h"
#include "scheduler/sites/sites.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/services/rollback.h"
#include "services/proxy/reach.h"
#include "services/proxy/route_loss.h"
#include "wire/utf8.h"

/* A service that is being removed has no labels that could stay. */
static struct proxy_reach new_reach(const struct state *state, const char *name, const Conclave__Services__Spec *spec) {
    const struct service *known = state_service_by_name(state, name);
    return proxy_reach_find(spec, known && !known->removed ? state_version(state, known->version)->parsed : NULL,
                            network_settings_of(state_config(state)).service_pool);
}

int label_rights_check(const struct caller *caller, const struct state *state, const Conclave__Log__Command *command,
                       struct err *err) {
    const Conclave__Log__ServicePut *put = command->service_put;
    const Conclave__Log__ServiceRollback *rollback = command->service_rollback;
    const struct service *known = rollback ? state_service_by_name(state, rollback->name) : NULL;
    const struct version *target = known ? service_rollback_target(state, known, rollback) : NULL;
    if (caller_may(caller, RIGHT_ADMIN) || (!put && !target)) return 0;
    const struct proxy_reach reach =
        put ? new_reach(state, put->name, put->spec) : new_reach(state, known->name, target->parsed);
    if (!reach.key) return 0;
    return err_set(err, ERR_FORBIDDEN,
                   "The label %.90s %s: remove the label, or ask an administrator to make this change", reach.key,
                   reach.how);
}

/* Returns NULL unless the service has a copy that serves, and labels for a proxy. */
static const Conclave__Services__Spec *running_site(const struct state *state, const char *name) {
    const struct service *known = state_service_by_name(state, name);
    if (!known || known->removed || known->stopped || !known->counts.ready) return NULL;
    const Conclave__Services__Spec *spec = state_version(state, known->version)->parsed;
    return spec_is_proxied(spec) ? spec : NULL;
}

int label_mistakes_check(const struct leader *lead, Conclave__Log__ServicePut *const *puts, size_t count,
                         struct err *err) {
    const struct state *state = lead->state;
    char mistake[PROXY_NOTE_BYTES], entry_points[ENTRY_POINT_NAMES_BYTES];
    struct proxy_profile profile;
    size_t i = 0;
    while (i < count && !running_site(state, puts[i]->name))
        i++;
    const struct service *proxy = i < count ? state_cluster_proxy(state) : NULL;
    if (!proxy) return 0;
    proxy_profile_read(state_version(state, proxy->version)->parsed, &profile);
    entry_point_names_write(&profile, entry_points);
    const bool is_known = profile.entry_point_count > 0;
    const struct proxy_traits traits = {is_known && !profile.has_v2_default, is_known ? entry_points : NULL};
    bool changes_proxy = false;
    for (size_t k = 0; k < count; k++)
        changes_proxy |= spec_is_cluster_proxy(puts[k]->spec);
    for (; i < count; i++) {
        const Conclave__Services__Spec *current = running_site(state, puts[i]->name);
        if (!current) continue;
        if (!proxy_route_loss_find(current, puts[i]->spec, &traits, mistake) &&
            (changes_proxy || !proxy_reference_find_missing(lead, puts[i]->spec, current, mistake)))
            continue;
        (void)err_set(err, ERR_INVALID, "This update would take a site of %.30s offline, because %.170s", puts[i]->name,
                      mistake);
        (void)utf8_repair(err->text);
        return err->code;
    }
    return 0;
}

void label_references_try(const struct leader *lead, struct sites *sites, const Conclave__Log__ServicePut *put) {
    const Conclave__Services__Spec *current = running_site(lead->state, put->name);
    struct reference_trials trials = {0};
    if (current) proxy_references_list_unknown(lead, put->name, put->spec, current, &trials);
    sites_try_references(sites, put->name, &trials);
}

void label_notes_add(const struct leader *lead, const Conclave__Log__ServicePut *put, struct volume_notes *ret) {
    const struct state *state = lead->state;
    char missing[PROXY_NOTE_BYTES];
    if (!put->spec->n_networks || !put->spec->stack || !put->spec->stack_service) return;
    const struct service *known = state_service_by_name(state, put->name);
    const char *role = put->role ? put->role : known ? service_role(state, known) : "*";
    struct routing routing = {.state = state};
    const struct site *site = routing_plan(&routing, put->name, role, put->spec);
    for (unsigned i = 0; i < site->set.note_count && ret->count < VOLUME_NOTES_MAX; i++) {
        const struct proxy_note *note = &site->set.notes[i];
        bool costs_all = i == 0 && note->cost > COSTS_NOTHING && !site_has_routes(site);
        (void)snprintf(ret->texts[ret->count++], VOLUME_NOTE_BYTES, "%s%.350s",
                       costs_all ? "no routes are sent to Traefik, because " : "", note->text);
    }
    if (proxy_reference_find_missing(lead, put->spec, NULL, missing)) VOLUME_NOTE(ret, "%.390s", missing);
    const struct proxy_reach reach = new_reach(state, put->name, put->spec);
    if (reach.key && ret->count < VOLUME_NOTES_MAX && routing_is_shared(&routing))
        (void)snprintf(ret->texts[ret->count++], VOLUME_NOTE_BYTES,
                       "the label %.130s %s; this change allows role %.60s to use the label", reach.key, reach.how,
                       role);
    routing_done(&routing);
}
