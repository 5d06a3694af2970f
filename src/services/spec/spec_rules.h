/* SPDX-License-Identifier: Apache-2.0
 * The rules of placement that a constraint cannot express. Each is SUBJECT OPERATOR [VALUE]. Pure.
 *
 * The machines on which the subject has one value are a *group*. A machine without the attribute meets only `unlike`.
 * Only the planner follows these rules (scheduler/planner/groups.h), so `apply` compiles no pattern. */
#ifndef CONCLAVE_SERVICES_SPEC_SPEC_RULES_H
#define CONCLAVE_SERVICES_SPEC_SPEC_RULES_H

#include "services/spec/spec.h"

#define SPEC_RULES_MAX    8
#define RULE_PATTERN_COST 2000 /* as wire/pattern.h counts */

enum rule_operator {
    RULE_LIKE,    /* PATTERN matches the whole value */
    RULE_UNLIKE,  /* PATTERN does not */
    RULE_UNIQUE,  /* a group has one copy */
    RULE_MAX_PER, /* N copies */
    RULE_SPREAD,  /* [N]: the groups have equal numbers, and there are at least N before one gets its second copy */
    RULE_SAME     /* all copies are in one group */
};

struct placement_rule {
    struct constraint of; /* its subject and key, and the pattern as its value */
    enum rule_operator kind;
    uint32_t number; /* 1 for `unique`, and 0 if it is left out */
};

int placement_rule_read(const char *text, struct placement_rule *ret, struct err *err);

static inline bool placement_rule_counts(const struct placement_rule *rule) {
    return rule->kind >= RULE_UNIQUE;
}

#endif
