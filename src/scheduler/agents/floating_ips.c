/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/floating_ips.h"

#include "base/ipv4.h"
#include "scheduler/agents/agent_condition.h"
#include "scheduler/state/state.h"

#define CONFLICT_MS   10000 /* Two hosts have the address for a few seconds while it moves. */
#define UNASSIGNED_MS 30000 /* Without VRRP, no host has it while the proxy fails over. */

/* Returns ips->count if the address is not listed. */
static size_t index_of(const struct floating_ips *ips, uint32_t address) {
    size_t i = 0;
    while (i < ips->count && ips->items[i].address != address)
        i++;
    return i;
}

void floating_ips_count(struct floating_ips *ips, uint32_t agent, const struct agent_condition *condition) {
    for (size_t i = 0; i < condition->floating_ip_count; i++) {
        uint32_t address = condition->floating_ips[i].address;
        size_t index = index_of(ips, address);
        if (index == FLOATING_IPS_MAX) continue;
        struct floating_ip *ip = &ips->items[index];
        if (index == ips->count) ips->items[ips->count++] = (struct floating_ip){.address = address};
        if (condition->floating_ips[i].held && ip->holder_count < FLOATING_HOLDERS_MAX)
            ip->holders[ip->holder_count++] = agent;
        if (!condition->floating_ips[i].has_problem || ip->problem_agent) continue;
        ip->problem_agent = agent;
        printable_copy(ip->problem, sizeof ip->problem, condition->floating_ip_problem);
    }
}

void floating_ips_finish(struct floating_ips *ips, const struct floating_ips *previous, uint64_t now_ms) {
    for (struct floating_ip *ip = ips->items; ip < ips->items + ips->count; ip++) {
        if (ip->holder_count == 1) continue;
        size_t index = index_of(previous, ip->address);
        bool continues = index < previous->count && previous->items[index].unsettled_ms &&
                         !previous->items[index].holder_count == !ip->holder_count;
        ip->unsettled_ms = continues ? previous->items[index].unsettled_ms : now_ms;
    }
}

static const char *host_name(const struct state *state, uint32_t number, char ret[48]) {
    const struct agent *agent = state_agent(state, number);
    printable_copy(ret, 48, agent ? agent->hostname : "a removed agent");
    return ret;
}

void floating_ips_alarms(const struct floating_ips *ips, const struct state *state, uint64_t now_ms,
                         struct alarms *ret) {
    char first[48], second[48];
    for (const struct floating_ip *ip = ips->items; ip < ips->items + ips->count; ip++) {
        if (ip->problem_agent) {
            alarms_add(ret, ALARM_FLOATING_IP_FAILED, 0,
                       "see conclave logs floating-ip-keepalived; to replace a cloud credential, export the new one "
                       "and run conclave proxy up with --cloud",
                       "floating IP " IPV4_FORMAT " on %s: %s", IPV4_PARTS(ip->address),
                       host_name(state, ip->problem_agent, first), ip->problem);
            alarms_last_about(ret, ip->address);
        }
        if (ip->holder_count == 0 && now_ms >= ip->unsettled_ms + UNASSIGNED_MS) {
            alarms_add(ret, ALARM_FLOATING_IP_UNASSIGNED, ip->unsettled_ms,
                       "check that the proxy is running and that the peer list has the hosts' addresses; see "
                       "conclave logs floating-ip-keepalived",
                       "no connected host holds floating IP " IPV4_FORMAT, IPV4_PARTS(ip->address));
            alarms_last_about(ret, ip->address);
        } else if (ip->holder_count > 1 && now_ms >= ip->unsettled_ms + CONFLICT_MS) {
            alarms_add(ret, ALARM_FLOATING_IP_CONFLICT, ip->unsettled_ms,
                       "allow VRRP (IP protocol 112) between the hosts, or run conclave proxy up with --cloud or "
                       "--hook, which needs no VRRP; with a proxy on every host, those need TCP port 112",
                       "several hosts hold floating IP " IPV4_FORMAT ", including %s and %s", IPV4_PARTS(ip->address),
                       host_name(state, ip->holders[0], first), host_name(state, ip->holders[1], second));
            alarms_last_about(ret, ip->address);
        }
    }
}
