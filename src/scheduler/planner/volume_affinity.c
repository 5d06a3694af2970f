/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/volume_affinity.h"

#include <string.h>

#include "scheduler/planner/placement.h"
#include "scheduler/planner/private.h"
#include "scheduler/planner/serving_path.h"
#include "scheduler/planner/sharing.h"
#include "scheduler/state/volumes/host_paths.h"
#include "scheduler/state/volumes/ties.h"
#include "wire/pushed_image.h"

#define PEERS_MAX 64 /* other services of the stack that are considered */

struct survey {
    const struct planner *planner;
    const struct state *state;
    struct ties ties; /* The first `found` services must run with the copy. The others are its peers. */
    const struct agent *peer_agents[PEERS_MAX];
    const struct version *unplaced_twins[AFFINITY_TWINS_MAX]; /* only those with constraints */
    unsigned peer_count, unplaced_twin_count;
    struct bits auxiliary; /* services that the application does not need in order to serve */
    bool is_needed;        /* the copy, or a service that must run with it */
    struct volume_affinity affinity;
};

static bool is_local_write(const struct service *service, const struct spec_mount *mount) {
    return mount->writes && !mount->replicated_bytes && (mount->shared || service_single(service));
}

bool version_writes_local_volume(const struct state *state, const struct version *version) {
    if (!version->parsed->stack || version->parsed->global || !state_keeps_volumes(state)) return false;
    for (uint32_t i = 0; i < version->policy.mount_count; i++)
        if (is_local_write(state_service(state, version->service), &version->policy.mounts[i])) return true;
    return false;
}

static bool has_placement_rules(const struct version *version) {
    return version->parsed->n_constraints || version->parsed->n_rules;
}

/* Services that are built from the same directory get different image names, but the same digest. */
static bool same_image(const struct version *a, const struct version *b) {
    const char *first = a->parsed->image, *second = b->parsed->image;
    if (!first || !second) return first == second;
    if (!strcmp(first, second)) return true;
    if (!image_is_pushed(first) || !image_is_pushed(second)) return false;
    const char *first_digest = strchr(first, '@'), *second_digest = strchr(second, '@');
    return first_digest && second_digest && !strcmp(first_digest, second_digest);
}

static void ties_find_all(struct ties *ties, const struct state *state, const struct slot *slot) {
    ties_init(ties, state, state_service(state, slot->service));
    while (ties_next(ties))
        continue;
}

/* A volume that only jobs use, such as one for database dumps, is not needed to keep the application available. */
static bool group_may_follow(const struct survey *s) {
    bool has_service = false;
    for (size_t i = 0; i < s->ties.found; i++) {
        if (has_placement_rules(state_version(s->state, s->ties.services[i]->version))) return false;
        has_service |= !s->ties.services[i]->job;
    }
    return has_service;
}

static bool group_is_needed(const struct survey *s) {
    for (size_t i = 0; i < s->ties.found; i++)
        if (!s->ties.services[i]->job && !bits_has(&s->auxiliary, s->ties.services[i]->number)) return true;
    return false;
}

static bool is_twin(const struct survey *s, const struct version *peer) {
    for (size_t i = 0; i < s->ties.found; i++) {
        const struct service *member = s->ties.services[i];
        if (!member->job && same_image(state_version(s->state, member->version), peer)) return true;
    }
    return false;
}

/* Returns the machine that stores the service's local volumes, or is about to; or NULL. */
static const struct agent *storing_agent(const struct survey *s, const struct service *service) {
    const struct policy *policy = &state_version(s->state, service->version)->policy;
    const char *role = service_role(s->state, service);
    for (const struct spec_mount *mount = policy->mounts; mount < policy->mounts + policy->mount_count; mount++) {
        if (!is_local_write(service, mount)) continue;
        const struct claim *claim = state_claim(s->state, role, mount->name, service->name, 1);
        if (claim) return volume_agent(s->state, state_volume(s->state, claim->volume));
        const struct volume *volume = is_host_path(mount->name)
                                          ? path_home_after(s->state, role, service->source, mount->name, NULL)
                                          : sharing_only_volume(state_family(s->state, role, mount->name));
        if (volume) return volume_agent(s->state, volume);
    }
    const struct service_note *note = slab_get(&s->planner->services, service->number);
    if (!note) return NULL;
    const struct volume_launch *launch = &note->volume_launch;
    const struct service_note *launcher = slab_get(&s->planner->services, launch->service);
    return launcher && bits_has(&launcher->launching, launch->slot) ? state_agent(s->state, launch->agent) : NULL;
}

static void size_add(struct survey *s, const struct service *service) {
    const struct resources_size size = resources_size(&state_version(s->state, service->version)->policy.need.amounts);
    for (unsigned axis = 0; axis < AXES; axis++) {
        int64_t *sum = &s->affinity.size.milli[axis], copies;
        if (__builtin_mul_overflow(size.milli[axis], service->count, &copies) ||
            __builtin_add_overflow(*sum, copies, sum))
            *sum = INT64_MAX;
    }
}

/* Returns false if the stack has more services with the copy's image than can be tracked. */
static bool peer_add(struct survey *s, const struct service *peer) {
    const struct version *version = state_version(s->state, peer->version);
    if (peer->job || !version_writes_local_volume(s->state, version)) return true;
    if (is_twin(s, version)) {
        if (s->affinity.twin_count + s->unplaced_twin_count == AFFINITY_TWINS_MAX) return false;
        const struct agent *agent = storing_agent(s, peer);
        if (agent)
            s->affinity.twin_agents[s->affinity.twin_count++] = agent->number;
        else if (has_placement_rules(version))
            s->unplaced_twins[s->unplaced_twin_count++] = version;
    } else if (s->peer_count < PEERS_MAX) {
        bool belongs_together = s->is_needed && !bits_has(&s->auxiliary, peer->number);
        const struct agent *agent = belongs_together ? storing_agent(s, peer) : NULL;
        s->peer_agents[s->peer_count++] = agent;
        if (!belongs_together || agent || peer->stopped) return true;
        size_add(s, peer);
        if (version->parsed->n_constraints && !version->parsed->n_rules)
            s->affinity.constrained_version = version->number;
    }
    return true;
}

static bool has_twin(const struct volume_affinity *affinity, const struct agent *agent) {
    for (unsigned i = 0; i < affinity->twin_count; i++)
        if (affinity->twin_agents[i] == agent->number) return true;
    return false;
}

static bool may_attract(const struct survey *s, const struct agent *agent, const struct version *version) {
    if (has_twin(&s->affinity, agent) || placement_judge(s->state, version, agent, true, NULL).misfit != MISFIT_NONE)
        return false;
    for (unsigned i = 0; i < s->unplaced_twin_count; i++)
        if (!placement_unmet(s->unplaced_twins[i], agent)) return false;
    return true;
}

static uint32_t best_agent(const struct survey *s, const struct version *version) {
    uint32_t best = 0;
    unsigned most = 0;
    for (unsigned i = 0; i < s->peer_count; i++) {
        const struct agent *agent = s->peer_agents[i];
        unsigned count = 0;
        for (unsigned k = i; agent && k < s->peer_count; k++)
            count += s->peer_agents[k] == agent;
        if (!agent || count <= most || !may_attract(s, agent, version)) continue;
        most = count;
        best = agent->number;
    }
    return best;
}

struct volume_affinity volume_affinity_find(const struct planner *p, const struct slot *slot) {
    const struct version *version = state_version(p->view.state, slot->version);
    if (!version_writes_local_volume(p->view.state, version)) return (struct volume_affinity){0};
    struct survey s = {.planner = p, .state = p->view.state};
    ties_find_all(&s.ties, s.state, slot);
    bool applies = s.ties.count > s.ties.found && group_may_follow(&s);
    if (applies) auxiliary_services_find(s.state, s.ties.services[0], &s.auxiliary);
    s.is_needed = applies && group_is_needed(&s);
    for (size_t i = 0; s.is_needed && i < s.ties.found; i++)
        size_add(&s, s.ties.services[i]);
    for (size_t i = s.ties.found; applies && i < s.ties.count; i++)
        applies = peer_add(&s, s.ties.services[i]);
    ties_done(&s.ties);
    bits_clear(&s.auxiliary);
    if (!applies || s.peer_count == 0) return (struct volume_affinity){0};
    s.affinity.agent = best_agent(&s, version);
    if (s.unplaced_twin_count) s.affinity.constrained_version = 0;
    return s.affinity;
}

bool volume_affinity_avoids(const struct planner *p, const struct volume_affinity *affinity,
                            const struct agent *agent) {
    if (affinity->twin_count) return has_twin(affinity, agent);
    if (affinity->agent || resources_size_within(&affinity->size, &(struct resources_size){0})) return false;
    const struct version *constrained = state_version(p->view.state, affinity->constrained_version);
    if (constrained && placement_unmet(constrained, agent)) return true;
    struct resources room = {0};
    agent_free_resources(agent, &room);
    pool_deduct_promised(p->view.pool, agent->number, &room);
    const struct resources_size available = resources_size(&room);
    resources_done(&room);
    return !resources_size_within(&affinity->size, &available);
}

void volume_affinity_note_launch(struct planner *p, const struct slot *slot, const struct agent *agent) {
    struct ties ties;
    if (!version_writes_local_volume(p->view.state, state_version(p->view.state, slot->version))) return;
    ties_find_all(&ties, p->view.state, slot);
    for (size_t i = 0; i < ties.found; i++) {
        struct service_note *note = slab_get(&p->services, ties.services[i]->number);
        if (!note) continue;
        /* If several tied copies are launched at once, apply accepts the machine of the first. */
        const struct service_note *earlier = slab_get(&p->services, note->volume_launch.service);
        if (earlier && note->volume_launch.slot != slot->number &&
            bits_has(&earlier->launching, note->volume_launch.slot))
            continue;
        note->volume_launch = (struct volume_launch){slot->service, slot->number, agent->number};
    }
    ties_done(&ties);
}
