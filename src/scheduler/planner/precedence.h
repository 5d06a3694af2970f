/* SPDX-License-Identifier: Apache-2.0
 * Places the most constrained services of a role first. Pure.
 *
 * A copy's rivals are the services of its role that lack copies and can run on fewer machines. The launch of the copy
 * is delayed briefly if it would take resources that a rival could use. Sorting the pool's demands would not be enough,
 * because a rival may not have its slots yet. A rival in the same stack may even depend on the copy, so the copy also
 * prefers the machines on which it leaves enough for such rivals. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_PRECEDENCE_H
#define CONCLAVE_SCHEDULER_PLANNER_PRECEDENCE_H

#include "scheduler/planner/planner.h"

#define RIVALS_MAX 8

struct service_note;

struct precedence { /* of one service; private */
    uint64_t sampled_version, sampled_ms;
    uint32_t eligible_permille;
    uint32_t delays; /* of its launches, in a row */
    uint64_t delayed_ms;
};

struct rivals { /* all zeros: none. Private */
    struct rival {
        uint64_t version;
        uint32_t missing; /* copies */
        bool same_stack;
    } items[RIVALS_MAX];
    unsigned count;
};

/* Call it when the service or one of its slots has changed. */
void precedence_follow(struct planner *p, const struct service *service);
/* Whether the version's placement rules or its size exclude some machines. Large clusters are sampled. */
bool version_is_constrained(struct planner *p, struct service_note *note, const struct version *version);
/* Looks at a bounded number of services, beginning with those that were created at about the same time. */
void rivals_find(struct planner *p, struct service_note *note, const struct version *version, struct rivals *ret);
/* Whether a copy of the version on the agent would leave too little for the rivals in its stack. */
bool rivals_need_agent(const struct planner *p, const struct rivals *rivals, const struct version *version,
                       const struct agent *agent);
/* Whether the launch of a copy on the agent should be retried later. A rival that never starts cannot block it. */
bool rivals_go_first(struct planner *p, struct service_note *note, const struct rivals *rivals,
                     const struct version *version, const struct agent *agent);

#endif
