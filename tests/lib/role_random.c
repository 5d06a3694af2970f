/* SPDX-License-Identifier: Apache-2.0 */
#include "role_random.h"

#include "scheduler/state/batches/identity.h"
#include "scheduler/state/command.h"
#include "scheduler/state/quota.h"

#define ONE_OF(list) ((char *)(list)[below(draw, sizeof(list) / sizeof *(list))])

static uint32_t below(struct draw *draw, uint32_t n) {
    return draw->below(draw->ctx, n);
}

static void terms_draw(struct draw *draw, Conclave__Log__RoleTerms *ret) {
    static const char *const roles[] = {"*",   "*",     "a", "a",   "a/b",   "a/b", "a/f",
                                        "c/d", "c/d/e", "x", "x/y", "x/y/z", "a//"};
    static const char *const guarantees[] = {NULL, NULL, NULL, "", "cpus:1", "cpus:2;mem:100", "gpus:0", "cpus:1000"};
    static const char *const limits[] = {NULL, NULL, "", "cpus:2", "cpus:4;gpus:0", "mem:1G; cpus:9.5", "ports:[1-2]"};
    static const char *const mounts[] = {NULL, NULL, NULL, NULL, "", "nfs:files", "nfs:files,ceph:10.0.0.5", "ext4:"};
    conclave__log__role_terms__init(ret);
    ret->role = ONE_OF(roles);
    if (below(draw, 3) == 0) { /* conclave role reset */
        ret->guarantee = ret->limit = (char *)"";
        ret->has_weight_milli = ret->has_max_services = ret->has_max_copies = ret->has_max_volumes = true;
        ret->mounts = below(draw, 2) ? (char *)"" : NULL; /* An older client sends none. */
        return;
    }
    ret->guarantee = ONE_OF(guarantees);
    ret->limit = ONE_OF(limits);
    ret->mounts = ONE_OF(mounts);
    ret->weight_milli = below(draw, 3) * 1500;
    ret->max_services = below(draw, 4) ? 0 : 2;
    ret->max_copies = below(draw, 4) ? 0 : 4;
    ret->max_volumes = below(draw, 4) ? 0 : 1;
    ret->has_weight_milli = ret->weight_milli != 0;
    ret->has_max_services = ret->max_services != 0;
    ret->has_max_copies = ret->max_copies != 0;
    ret->has_max_volumes = ret->max_volumes != 0;
}

struct made role_random(struct draw *draw, const struct state *state) {
    Conclave__Log__RoleTerms terms[3], *list[] = {&terms[0], &terms[1], &terms[2]};
    if (below(draw, 16) != 0) return volume_random(draw, state);
    size_t count = 1 + below(draw, 3);
    for (size_t i = 0; i < count; i++)
        terms_draw(draw, &terms[i]);
    if (state_config(state)->level >= JOB_IDENTITY_LEVEL && count == 2)
        terms[0].identity = (char *)job_identity_name(terms[0].weight_milli ? JOB_IDENTITY_SUBMIT : JOB_IDENTITY_UNSET);
    if (state_config(state)->level >= MULTI_NODE_LEVEL && count == 3) {
        terms[0].has_multi_node = true;
        terms[0].multi_node = terms[0].weight_milli != 0;
    }
    bool force = below(draw, 2);
    return make_packed(COMMAND(role_set, .n_roles = count, .roles = list, .has_force = force, .force = force)->message);
}
