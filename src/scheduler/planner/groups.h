/* SPDX-License-Identifier: Apache-2.0
 * Follows the rules of placement (services/spec/spec_rules.h). Pure.
 *
 * A rule counts only the copies of one version, as in Marathon, so the copies that an update replaces are not in the
 * way of their successors. The planner keeps its counts as slots change, and a reader takes them from the state. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_GROUPS_H
#define CONCLAVE_SCHEDULER_PLANNER_GROUPS_H

#include "scheduler/planner/headcount.h"
#include "scheduler/state/services/services.h"
#include "services/spec/spec_rules.h"

struct group_keys {
    uint64_t of_rule[SPEC_RULES_MAX]; /* 0: the machine is in no group, or the rule does not count */
};

struct groups { /* the copies of one version; all zeros is empty */
    struct headcount of_rule[SPEC_RULES_MAX];
};

/* Returns the first rule that keeps every copy from the agent, or NULL. */
const char *rules_unmet(const Conclave__Services__Spec *spec, const struct agent *agent);

struct group_keys group_keys_of(const struct version *version, const struct agent *agent);
void groups_add(struct groups *groups, const struct group_keys *keys);
void groups_drop(struct groups *groups, const struct group_keys *keys);
void groups_done(struct groups *groups);
/* Returns the slot's copy, or its old one, if it counts; or NULL. One that is about to be replaced in its own version
 * does not, and neither does one that is unreachable. */
const struct task *groups_copy(const struct state *state, const struct slot *slot, bool old);
void groups_count(const struct state *state, const struct version *version, struct groups *ret);

/* Returns the rule that refuses one more copy on the agent, or NULL. *ret_crowding is how many copies its groups have
 * under the rules that spread. */
const char *groups_refuse(struct groups *groups, const struct version *version, const struct agent *agent,
                          uint32_t *ret_crowding);

#endif
