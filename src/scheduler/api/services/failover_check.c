/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/failover_check.h"

#include <stdio.h>
#include <string.h>

#include "scheduler/api/volumes/volume_users.h"
#include "scheduler/planner/placement.h"
#include "scheduler/planner/weight.h"
#include "scheduler/state/volumes/replicas.h"
#include "services/spec/spec_failover.h"
#include "services/spec/spec_files.h"
#include "services/spec/spec_paths.h"
#include "services/spec/spec_replicas.h"

#define SEARCH_WEIGHT  65536      /* shared by the puts of a request; an unfinished search rejects nothing */
#define OVERHEAD_BYTES (32 << 20) /* of an empty file system */

#define OR_EXEMPT ", or set x-failover: false on the service"

enum obstacle_to_failover { FAILOVER_POSSIBLE, FAILOVER_HOST_PATH, FAILOVER_CONSTRAINTS, FAILOVER_NO_DRBD };

struct candidate {
    const struct state *state;
    const Conclave__Services__Spec *spec;
    const struct version *stored; /* or NULL */
    int64_t *budget;
};

struct machines {
    unsigned allowed;     /* by the constraints */
    unsigned replicating; /* of those */
    bool share_kernel;
};

static struct machines machines_count(const struct candidate *c, bool replicates) {
    struct machines ret = {0};
    for (const struct agent *a = NULL; (a = state_agent_next(c->state, a ? a->number : 0));) {
        *c->budget -= (int64_t)judgement_weight(c->spec);
        if (*c->budget < 0) return (struct machines){.allowed = 2, .replicating = 2};
        if (agent_given_up(a) || placement_spec_unmet(c->spec, a)) continue;
        ret.allowed++;
        ret.replicating += agent_replicates(a) && !a->ephemeral;
        ret.share_kernel |= (a->capabilities & CAPABILITY_SHARES_KERNEL) != 0;
        if ((replicates ? ret.replicating : ret.allowed) == 2) break;
    }
    return ret;
}

bool put_policy_predict(const struct state *state, const Conclave__Log__ServicePut *put, struct policy *ret) {
    const struct service *known = state_service_by_name(state, put->name);
    const struct version *stored = known ? state_version(state, known->version) : NULL;
    const Conclave__Services__Spec *spec = put->spec;
    uint32_t count = known ? known->count : 1;
    if (put->has_count) count = put->count;
    if (spec_read(spec, ret, NULL)) return false;
    if (stored && spec->image && !spec->global && !spec->schedule) {
        policy_written_files_add(ret, spec, stored->written_files);
        if (stored->parsed->image && !strcmp(stored->parsed->image, spec->image))
            policy_image_volumes_add(ret, spec, stored->image_volumes);
    }
    policy_paths_add(ret, spec, count <= 1, stored ? stored->remote_paths : "");
    return true;
}

static const struct spec_mount *written_path(const struct policy *policy) {
    for (uint32_t i = 0; i < policy->mount_count; i++)
        if (policy->mounts[i].writes && is_host_path(policy->mounts[i].name)) return &policy->mounts[i];
    return NULL;
}

static enum obstacle_to_failover obstacle_find(const struct candidate *c, const struct policy *policy,
                                               struct machines *ret) {
    const struct spec_mount *replicated = policy_replicated_mount(policy);
    bool runs_once = c->spec->schedule && !c->spec->schedule->cron;
    *ret = machines_count(c, replicated != NULL);
    if (c->spec->global) return FAILOVER_POSSIBLE;
    if (!runs_once && written_path(policy)) return FAILOVER_HOST_PATH;
    if (!runs_once && c->spec->n_constraints && ret->allowed < 2) return FAILOVER_CONSTRAINTS;
    if (replicated && ret->replicating < 2 && !ret->share_kernel) return FAILOVER_NO_DRBD;
    return FAILOVER_POSSIBLE;
}

static bool stored_has_obstacle(const struct candidate *c, enum obstacle_to_failover obstacle) {
    struct machines unused;
    if (!c->stored || !spec_has_failover(c->stored->parsed)) return false;
    struct candidate old = *c;
    old.spec = c->stored->parsed;
    return obstacle_find(&old, &c->stored->policy, &unused) == obstacle;
}

static int obstacle_report(enum obstacle_to_failover obstacle, const struct policy *policy, struct machines machines,
                           struct err *err) {
    if (obstacle == FAILOVER_HOST_PATH)
        return err_set(
            err, ERR_EXISTS,
            "x-failover: host path %.60s cannot fail over; use a named volume, :ro or x-shared-paths" OR_EXEMPT,
            written_path(policy)->name);
    if (obstacle == FAILOVER_CONSTRAINTS)
        return err_set(err, ERR_EXISTS,
                       "x-failover: deploy.placement.constraints match %s; relax them to match two" OR_EXEMPT,
                       machines.allowed ? "only one machine" : "no machine");
    return err_set(err, ERR_EXISTS,
                   "x-failover: volume %.40s requires DRBD on two machines, but %s; install drbd-utils, e2fsprogs and "
                   "the drbd kernel module",
                   policy_replicated_mount(policy)->name, machines.replicating ? "only one has it" : "none has it");
}

/* A conversion that runs out of space fails only after the service has been stopped. */
static int data_check(const struct state *state, const char *role, const struct policy *policy, struct err *err) {
    char used[REPLICA_SIZE_TEXT], size[REPLICA_SIZE_TEXT], advised[REPLICA_SIZE_TEXT];
    for (const struct spec_mount *mount = policy->mounts; mount < policy->mounts + policy->mount_count; mount++) {
        if (!mount->writes || !mount->replicated_bytes) continue;
        const struct volume_list *family = state_family(state, role, mount->name);
        for (const struct volume *v = NULL; (v = family_after(family, v));) {
            uint64_t needed = v->bytes + v->bytes / 4 + OVERHEAD_BYTES, gibibytes = (2 * v->bytes >> 30) + 1;
            if (!volume_current(v) || volume_replicated(v) || needed <= mount->replicated_bytes) continue;
            return err_set(err, ERR_EXISTS,
                           "x-failover: volume %.40s contains %s, which is too much for a size of %s; set x-failover: "
                           "{volume-size: %s}, or raise its x-size",
                           v->name, replica_size_text(v->bytes, used), replica_size_text(mount->replicated_bytes, size),
                           replica_size_text(gibibytes << 30, advised));
        }
    }
    return 0;
}

static int put_check(const struct state *state, const Conclave__Log__ServicePut *put, int64_t *budget,
                     struct volume_notes *notes, struct err *err) {
    const struct service *known = state_service_by_name(state, put->name);
    if (!spec_has_failover(put->spec)) {
        if (notes && known && spec_has_failover(state_version(state, known->version)->parsed))
            VOLUME_NOTE(notes, "%s", "x-failover is turned off, so the service is no longer protected or monitored");
        return 0;
    }
    if (state_config(state)->level < FAILOVER_LEVEL)
        return err_set(err, ERR_EXISTS, "x-failover requires feature level %d; see conclave upgrade check",
                       FAILOVER_LEVEL);
    struct candidate c = {.state = state, .spec = put->spec, .budget = budget};
    struct policy policy;
    struct machines machines;
    if (known) c.stored = state_version(state, known->version);
    if (!put_policy_predict(state, put, &policy)) return 0; /* apply reports what is wrong */
    enum obstacle_to_failover obstacle = obstacle_find(&c, &policy, &machines);
    int rc = 0;
    if (obstacle != FAILOVER_POSSIBLE && !stored_has_obstacle(&c, obstacle))
        rc = obstacle_report(obstacle, &policy, machines, err);
    else if (!machines.share_kernel)
        rc = data_check(state, volume_role_of(state, put), &policy, err);
    else if (notes)
        VOLUME_NOTE(notes, "%s", "the agents share one machine, so x-failover does not replace copies early");
    policy_done(&policy);
    return rc;
}

int failover_check(const struct state *state, const Conclave__Log__ServicePut *put, struct volume_notes *notes,
                   struct err *err) {
    int64_t budget = SEARCH_WEIGHT;
    return put_check(state, put, &budget, notes, err);
}

int failover_check_puts(const struct state *state, Conclave__Log__ServicePut *const *puts, size_t count,
                        struct err *err) {
    int64_t budget = SEARCH_WEIGHT;
    for (size_t i = 0; i < count; i++)
        if (put_check(state, puts[i], &budget, NULL, err)) return err_wrap(err, "%s", puts[i]->name);
    return 0;
}
