/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/weight.h"

#include "services/spec/spec_rules.h"
#include "wire/pattern.h"

#define PLAIN_COST 25 /* To compile a pattern of this cost takes about as long as a judgement without one may. */

uint32_t judgement_weight(const Conclave__Services__Spec *spec) {
    struct placement_rule rule;
    uint32_t cost = 0;
    for (size_t i = 0; i < spec->n_rules; i++)
        if (placement_rule_read(spec->rules[i], &rule, NULL) == 0 && !placement_rule_counts(&rule))
            cost += pattern_source_cost(rule.of.value, RULE_PATTERN_COST);
    return 1 + cost / PLAIN_COST;
}
