/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/replica_space.h"

#include <stdio.h>

#include "scheduler/api/services/failover_check.h"
#include "scheduler/api/volumes/volume_users.h"
#include "scheduler/planner/placement.h"
#include "scheduler/planner/replica_status.h"
#include "scheduler/planner/replica_verdict.h"
#include "scheduler/planner/sharing.h"
#include "scheduler/planner/volumes/volume_space.h"
#include "scheduler/planner/weight.h"
#include "scheduler/reader/volumes/replica_reasons.h"
#include "services/spec/spec_failover.h"
#include "services/spec/spec_replicas.h"

#define SEARCH_WEIGHT 65536 /* shared by the puts of a request; an unfinished search rejects nothing */
#define DEMANDS_MAX   128   /* further volumes are not checked */

#define INODE_TABLE_PARTS 64 /* ext4 has an inode of 256 bytes for every 16 KiB */

struct demand { /* a primary that the request would create */
    const Conclave__Log__ServicePut *put;
    const char *role;
    char name[VOLUME_NAME_MAX + 1];
    const struct agent *home; /* NULL: it is not decided yet */
    uint64_t size;
    uint64_t data; /* in its local directory, which the conversion frees */
};

struct check {
    const struct replica_scene *scene;
    const struct state *state;
    struct volume_notes *notes;
    struct demand demands[DEMANDS_MAX];
    size_t count;
    int64_t budget;
};

/* ---- what machines have ---- */

/* The agent's own figure includes the caches that it can delete. Volumes that are about to be deleted are added. */
static uint64_t room_of(struct check *c, const struct agent *agent) {
    const struct agent_sides sides = c->scene->sides_of(c->scene->ctx, agent);
    const struct volume_list *volumes = state_volumes_of(c->state, agent);
    uint64_t room = sides.room;
    c->budget -= (int64_t)sides.count + (volumes ? volumes->count : 0);
    if (!sides.reported || !agent_replicates(agent) || c->budget < 0) return SPACE_UNKNOWN;
    for (size_t i = 0; i < sides.count; i++) {
        const struct replica_view *view = &sides.reports[i].view;
        if (side_is_discarded(&sides, i) || replica_verdict(c->state, agent, view) == REPLICA_OBSOLETE)
            room += sides.reports[i].disk == DISK_DISKLESS ? 0 : view->size;
    }
    for (const struct volume *v = NULL; (v = neighbour_after(volumes, v));)
        if (v->phase == VOLUME_REMOVING && !volume_on_device(v)) room += v->bytes;
    return room;
}

struct machines {
    const struct agent *roomiest; /* NULL: the service can run on no machine that replicates */
    uint64_t room;                /* of that one */
    unsigned count, fitting;      /* the search ends with the second that fits */
};

static struct machines machines_find(struct check *c, const Conclave__Services__Spec *spec, uint64_t bytes) {
    struct machines ret = {0};
    for (const struct agent *a = NULL; ret.fitting < 2 && (a = state_agent_next(c->state, a ? a->number : 0));) {
        c->budget -= (int64_t)judgement_weight(spec);
        if (c->budget < 0) return (struct machines){0};
        if (agent_given_up(a) || !agent_replicates(a) || a->ephemeral || placement_spec_unmet(spec, a)) continue;
        uint64_t room = room_of(c, a);
        ret.count++;
        ret.fitting += space_may_fit(bytes, room);
        if (ret.roomiest && room <= ret.room) continue;
        ret.roomiest = a;
        ret.room = room;
    }
    return ret;
}

/* ---- what the request needs ---- */

static void growth_note(struct check *c, const struct volume *v, uint64_t wanted) {
    char from[REPLICA_SIZE_TEXT], to[REPLICA_SIZE_TEXT], why[GROWTH_TEXT_BYTES];
    if (!c->notes || !volume_on_device(v) || wanted <= volume_size_usable(v) || wanted < v->size) return;
    const struct volume_status vs = volume_status_of(c->scene, v);
    (void)replica_size_text(volume_size_usable(v), from);
    (void)replica_size_text(wanted, to);
    if (growth_wait_text(c->state, v, volume_growth_wait(&vs, wanted - v->size), why))
        VOLUME_NOTE(c->notes, "volume %.60s stays at %s for now, because %s; it grows to %s when that is resolved",
                    v->name, from, why, to);
    else if (uuid_is_set(v->secondary) && !v->secondary_current)
        VOLUME_NOTE(c->notes,
                    "volume %.60s will grow from %s to %s; this cannot be undone, and its secondary on %.64s needs the "
                    "same space before it can reconnect",
                    v->name, from, to, volume_secondary_machine(c->state, v));
    else
        VOLUME_NOTE(c->notes, "volume %.60s will grow from %s to %s; this cannot be undone", v->name, from, to);
}

static void demand_add(struct check *c, struct demand demand, const char *name) {
    for (const struct demand *d = c->demands; d < c->demands + c->count; d++)
        if ((d->home == demand.home || d->put != demand.put) && !strcmp(d->name, name) && !strcmp(d->role, demand.role))
            return;
    (void)snprintf(demand.name, sizeof demand.name, "%s", name);
    if (c->count < DEMANDS_MAX) c->demands[c->count++] = demand;
}

/* Of several directories with one name, only those that the service has claimed are certain to be used. */
static bool is_used(const struct volume *v, const struct volume *only, const char *service) {
    for (const struct claim *claim = NULL; v != only && (claim = volume_claim_after(v, claim));)
        if (claim->slot && !strcmp(claim->service, service)) return true;
    return v == only;
}

/* Returns the machine to which an existing volume pins the service, or NULL. */
static const struct agent *home_find(const struct check *c, const char *role, const struct policy *policy) {
    for (uint32_t i = 0; i < policy->mount_count; i++) {
        const struct spec_mount *mount = &policy->mounts[i];
        const struct volume_list *family = state_family(c->state, role, mount->name);
        const struct volume *v = family && family->count == 1 ? sharing_only_volume(family) : NULL;
        if (v && mount->writes && v->phase == VOLUME_KEPT && !volume_is_path(v)) return volume_agent(c->state, v);
    }
    return NULL;
}

static bool is_deployed(const struct check *c, const Conclave__Log__ServicePut *put, const struct spec_mount *mount) {
    const struct service *known = state_service_by_name(c->state, put->name);
    const struct spec_mount *stored =
        known && !known->removed ? policy_mount(&state_version(c->state, known->version)->policy, mount->name) : NULL;
    return stored && stored->writes && stored->replicated_bytes == mount->replicated_bytes;
}

static void mount_collect(struct check *c, struct demand demand, const struct spec_mount *mount) {
    const struct volume_list *family = state_family(c->state, demand.role, mount->name);
    const struct volume *only = sharing_only_volume(family);
    bool deployed = is_deployed(c, demand.put, mount), exists = false, noted = false;
    demand.size = mount->replicated_bytes;
    c->budget -= 1 + (int64_t)c->count;
    for (const struct volume *v = NULL; (v = family_after(family, v)); c->budget--) {
        exists |= volume_current(v);
        if (!is_used(v, only, demand.put->name)) continue;
        if (volume_replicated(v) && !noted) growth_note(c, v, demand.size);
        noted |= volume_replicated(v);
        demand.home = volume_agent(c->state, v);
        demand.data = v->bytes;
        if (!deployed && !volume_replicated(v) && v->phase == VOLUME_KEPT && demand.home)
            demand_add(c, demand, mount->name);
    }
    /* Without x-failover, a new service may wait for a machine that has yet to join. */
    if (!deployed && !exists && (demand.home || spec_has_failover(demand.put->spec)))
        demand_add(c, demand, mount->name);
}

static void put_collect(struct check *c, const Conclave__Log__ServicePut *put) {
    struct policy policy;
    if (!put->spec->n_replicated && !spec_has_failover(put->spec)) return;
    if (put->has_count && put->count == 0 && !put->spec->schedule) return;
    if (!put_policy_predict(c->state, put, &policy)) return; /* apply reports what is wrong */
    struct demand demand = {.put = put, .role = volume_role_of(c->state, put)};
    demand.home = home_find(c, demand.role, &policy);
    for (uint32_t i = 0; c->budget >= 0 && i < policy.mount_count; i++)
        if (policy.mounts[i].writes && policy.mounts[i].replicated_bytes) mount_collect(c, demand, &policy.mounts[i]);
    policy_done(&policy);
}

/* ---- the verdict ---- */

static bool is_listed(char *const *entries, size_t count, const char *name) {
    size_t len = strlen(name);
    for (size_t i = 0; i < count; i++)
        if (!strncmp(entries[i], name, len) && (entries[i][len] == ':' || !entries[i][len])) return true;
    return false;
}

static bool shares_machine(const struct demand *demand, const struct demand *other) {
    const Conclave__Services__Spec *spec = demand->put->spec;
    if (demand->home || other->home) return demand->home == other->home;
    if (demand->put == other->put) return true;
    return !strcmp(demand->role, other->role) && (is_listed(spec->volumes, spec->n_volumes, other->name) ||
                                                  is_listed(spec->beside, spec->n_beside, other->name));
}

/* Returns the space for all primaries that must share the demand's machine. In the best order, every conversion but
 * the smallest has deleted its local directory before the last one begins. */
static uint64_t bytes_needed(const struct check *c, const struct demand *demand, unsigned *ret_count) {
    uint64_t sum = 0, least_freed = UINT64_MAX;
    for (const struct demand *d = c->demands; d < c->demands + c->count; d++) {
        if (!shares_machine(demand, d)) continue;
        uint64_t freed = d->data < d->size ? d->data : d->size;
        sum += d->size - freed;
        if (freed < least_freed) least_freed = freed;
        ++*ret_count;
    }
    return sum + least_freed;
}

/* Only the least that ext4 takes for itself is counted, so a conversion that passes can still fail. */
static int data_check(const struct demand *d, struct err *err) {
    char data[REPLICA_SIZE_TEXT], size[REPLICA_SIZE_TEXT];
    if (!d->home || !agent_replicates(d->home) || d->data + d->size / INODE_TABLE_PARTS <= d->size) return 0;
    return err_set(err, ERR_EXISTS,
                   "volume %.60s contains %s of data, which does not fit in its x-size of %s; increase x-size", d->name,
                   replica_size_text(d->data, data), replica_size_text(d->size, size));
}

static int demand_check(struct check *c, const struct demand *d, struct err *err) {
    char needed[REPLICA_SIZE_TEXT], available[REPLICA_SIZE_TEXT], others[32] = " needs";
    unsigned count = 0;
    uint64_t bytes = bytes_needed(c, d, &count), room = d->home ? room_of(c, d->home) : 0;
    const struct machines machines = machines_find(c, d->put->spec, bytes);
    const struct agent *agent = d->home ? d->home : machines.roomiest;
    if (!d->home) room = machines.room;
    (void)replica_size_text(bytes, needed);
    if (count > 1) (void)snprintf(others, sizeof others, " and %u more need", count - 1);
    if (agent && !space_may_fit(bytes, room))
        return err_set(
            err, ERR_EXISTS,
            "replicated volume %.50s%s %s of disk space, but %.30s%s has only %s available; free up space, or lower %s",
            d->name, others, needed, agent->hostname, d->home ? "" : ", the emptiest machine,",
            replica_size_text(room, available),
            spec_has_failover(d->put->spec) ? "x-size or x-failover: {volume-size: SIZE}" : "x-size");
    if (c->notes && machines.count > 1 && machines.fitting < 2)
        VOLUME_NOTE(c->notes, "volume %.60s cannot fail over until a second machine has %s of free disk space", d->name,
                    needed);
    return 0;
}

int replica_space_check(struct replica_scene scene, Conclave__Log__ServicePut *const *puts, size_t count,
                        struct volume_notes *notes, struct err *err) {
    struct check c = {.scene = &scene, .state = scene.state, .notes = notes, .budget = SEARCH_WEIGHT};
    int rc = 0;
    for (size_t i = 0; i < count && c.budget >= 0; i++)
        put_collect(&c, puts[i]);
    for (size_t i = 0; i < c.count && rc == 0; i++)
        rc = data_check(&c.demands[i], err);
    for (size_t i = 0; i < c.count && rc == 0; i++)
        rc = demand_check(&c, &c.demands[i], err);
    return rc;
}
