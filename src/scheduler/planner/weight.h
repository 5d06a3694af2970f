/* SPDX-License-Identifier: Apache-2.0
 * What it costs to judge a machine for a specification, for the budgets of those who judge many. Pure. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_WEIGHT_H
#define CONCLAVE_SCHEDULER_PLANNER_WEIGHT_H

#include <stdint.h>

#include "conclave/services.pb-c.h"

/* Returns how many plain judgements one is worth: 1, and up to 640 more for the patterns of its rules. */
uint32_t judgement_weight(const Conclave__Services__Spec *spec);

#endif
