/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/sharing.h"

#include <string.h>

#include "scheduler/planner/placement.h"

bool sharing_names_machine(const Conclave__Services__Spec *spec) {
    struct constraint c;
    for (size_t i = 0; i < spec->n_constraints; i++)
        if (constraint_read(spec->constraints[i], &c, NULL) == 0 && c.equal) return true;
    return false;
}

static bool claimed_from(const struct volume *volume, const char *source) {
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));)
        if (strcmp(claim->source, source) == 0) return true;
    return false;
}

const struct volume *sharing_own_volume(const struct state *state, const struct sharer *who, const char *name) {
    const struct claim *claim = state_claim(state, who->role, name, who->service, who->index);
    if (claim && strcmp(claim->source, who->source) == 0) return state_volume(state, claim->volume);
    const struct volume_list *family = who->follows && *who->source ? state_family(state, who->role, name) : NULL;
    for (const struct volume *v = NULL; (v = family_after(family, v));)
        if (claimed_from(v, who->source)) return v;
    return NULL;
}

const struct volume *sharing_only_volume(const struct volume_list *family) {
    const struct volume *only = NULL;
    for (const struct volume *v = NULL; (v = family_after(family, v));) {
        if (!volume_current(v)) continue;
        if (only) return NULL;
        only = v;
    }
    return only;
}

const struct service *sharing_rival(const struct state *state, const struct volume *volume, const char *source,
                                    bool dormant) {
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));) {
        const struct service *other = claim->slot || dormant ? state_service_by_name(state, claim->service) : NULL;
        if (!other || other->removed || !*other->source || strcmp(other->source, source) == 0) continue;
        const struct version *version = state_version(state, other->version);
        const struct spec_mount *mount = policy_mount(&version->policy, volume->name);
        if (mount && mount->writes && strcmp(service_role(state, other), volume->role) == 0 &&
            !sharing_names_machine(version->parsed))
            return other;
    }
    return NULL;
}

/* Returns the volume that the slot is to write although apply passes it over for another file's writer, or NULL. */
static const struct volume *joined_volume(const struct state *state, const struct sharer *who,
                                          const struct version *version, const char *name) {
    const struct claim *claim = state_claim(state, who->role, name, who->service, who->index);
    if (claim && (claim->slot || !volume_foreign_writer(state, state_volume(state, claim->volume), who->source)))
        return NULL;
    const struct volume *own = sharing_own_volume(state, who, name), *v = own;
    if (!own && !*who->source && who->follows) v = sharing_only_volume(state_family(state, who->role, name));
    if (!v || !volume_foreign_writer(state, v, who->source)) return NULL;
    if (*who->source && sharing_rival(state, v, who->source, false)) return NULL;
    if (!sharing_names_machine(version->parsed)) return v;
    const struct agent *agent = volume_agent(state, v);
    return own && agent && !placement_unmet(version, agent) ? v : NULL;
}

struct home sharing_home(const struct state *state, const struct slot *slot) {
    struct home home = slot_home(state, slot);
    const struct version *version = state_version(state, slot->version);
    const struct policy *policy = &version->policy;
    if (!policy->writes || !state_keeps_volumes(state)) return home;
    const struct service *service = state_service(state, slot->service);
    struct sharer who = {service_role(state, service), service->name, service->source, claim_index(service, slot),
                         false};
    for (uint32_t i = 0; i < policy->mount_count && home.kind <= HOME_AT; i++) {
        const struct spec_mount *mount = &policy->mounts[i];
        who.follows = service_single(service) || mount->shared;
        const struct volume *v =
            mount->writes && !is_host_path(mount->name) ? joined_volume(state, &who, version, mount->name) : NULL;
        if (v && !home.volume)
            home = (struct home){.kind = HOME_AT, .volume = v, .agent = volume_agent(state, v)};
        else if (v && memcmp(v->home, home.volume->home, sizeof v->home) != 0) /* apply permits only the other one */
            home = (struct home){
                .kind = v->family == home.volume->family ? HOME_CHOICE : HOME_APART, .volume = home.volume, .other = v};
    }
    return home;
}
