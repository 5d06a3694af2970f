/* SPDX-License-Identifier: Apache-2.0
 * The floating IP addresses that connected agents report, and their alarms. The leader only observes them. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_FLOATING_IPS_H
#define CONCLAVE_SCHEDULER_AGENTS_FLOATING_IPS_H

#include <stddef.h>

#include "base/alarms.h"

#define FLOATING_IPS_MAX       16
#define FLOATING_HOLDERS_MAX   4
#define FLOATING_PROBLEM_BYTES 128

struct agent_condition;
struct state;

struct floating_ips {
    size_t count;
    struct floating_ip {
        uint32_t address;
        uint32_t holder_count, holders[FLOATING_HOLDERS_MAX]; /* agent numbers; further holders are not counted */
        uint32_t problem_agent;                               /* the first that reports a problem, or 0 */
        char problem[FLOATING_PROBLEM_BYTES];
        uint64_t unsettled_ms; /* monotonic time since which it has not had exactly one holder, or 0 */
    } items[FLOATING_IPS_MAX];
};

void floating_ips_count(struct floating_ips *ips, uint32_t agent, const struct agent_condition *condition);
/* Completes a count, and continues the timers of the previous one. */
void floating_ips_finish(struct floating_ips *ips, const struct floating_ips *previous, uint64_t now_ms);
void floating_ips_alarms(const struct floating_ips *ips, const struct state *state, uint64_t now_ms,
                         struct alarms *ret);

#endif
