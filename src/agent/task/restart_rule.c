/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/task/restart_rule.h"

#include "wire/restart/backoff.h"

#define USEFUL_RUN_MS   500  /* REAL_RUN_MS of the masters: a copy that exits with 0 any sooner has done no work */
#define FAILED_START_MS 3000 /* until the next attempt */

struct restart_decision restart_rule_decide(const struct restart_policy *policy, const struct exit_record *end,
                                            uint64_t ran_ms, uint32_t failures) {
    bool succeeded = end->kind == EXIT_STATUS && end->code == 0;
    bool did_work = succeeded && ran_ms >= USEFUL_RUN_MS;
    if (did_work || ran_ms >= policy->window_ms) failures = 0;
    struct restart_decision ret = {.failures_before = failures, .failures_after = failures};
    if (end->stopped || end->lapsed) return ret;
    if (end->kind == EXIT_NOT_RUN) {
        ret.restarts = true;
        ret.delay_ms = FAILED_START_MS;
        return ret;
    }
    if (succeeded && !policy->after_success) return ret;
    if (policy->max_attempts && failures >= policy->max_attempts) return ret;
    ret.restarts = true;
    ret.delay_ms = backoff_delay_ms(policy->delay_ms, policy->growth_percent, policy->max_delay_ms, failures);
    if (!did_work && failures < UINT32_MAX) ret.failures_after++;
    return ret;
}
