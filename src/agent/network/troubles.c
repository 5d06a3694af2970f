/* SPDX-License-Identifier: Apache-2.0
 * What is wrong with this machine's networks and cannot be repaired from here. docs/ALARMS.md explains each code. */
#include <stdio.h>
#include <string.h>

#include "agent/network/private.h"
#include "base/alarm_table/table.h"
#include "base/check.h"
#include "base/log.h"

struct alarm_list {
    struct fabric_alarm items[FABRIC_ALARMS_MAX];
    size_t count;
};

static struct fabric_alarm *alarm_add(struct alarm_list *list, const char *code) {
    CHECK(list->count < FABRIC_ALARMS_MAX);
    list->items[list->count].code = code;
    return &list->items[list->count++];
}
#define SAY(field, ...) (void)snprintf(field, sizeof(field), __VA_ARGS__)

static void host_judge(const struct fabric *f, struct alarm_list *list) {
    const struct err *failure = f->failure.code ? &f->failure : &f->tunnel_failure;
    if (!failure->code && !topology_is_empty(&f->topology)) failure = &f->forwarding.failure;
    if (!failure->code && f->paths.forwarding_blocked && *f->paths.text) failure = &f->docker.failure;
    if (!failure->code) failure = &f->ipv6.failure;
    if (!failure->code) failure = &f->proxy.failure;
    struct fabric_alarm *a;
    if (failure->code) {
        a = alarm_add(list, ALARM_NETWORK_FAILED);
        SAY(a->text, "%.159s", failure->text);
        SAY(a->next, "fix the error, or drain the machine; the agent retries every second");
    }
    if (f->tunnel.overlap.found) {
        const struct ipv4_range range = f->tunnel.overlap.range;
        a = alarm_add(list, ALARM_NETWORK_OVERLAP);
        SAY(a->text,
            "host network " IPV4_FORMAT
            "/%u%s%.15s overlaps %s; addresses assigned to stacks become unreachable on that network",
            IPV4_PARTS(range.base), (unsigned)range.bits, *f->tunnel.overlap.interface ? " on " : "",
            f->tunnel.overlap.interface,
            ipv4_ranges_overlap(range, f->topology.settings.pool) ? "network_pool" : "service_pool");
        SAY(a->next, "take the stacks down, set the pool to an unused range with conclave config set, and bring the "
                     "stacks back up");
    }
}

static void roles_judge(const struct fabric *f, struct alarm_list *list) {
    const struct mark_groups *marks = f->options.marks;
    if (topology_is_empty(&f->topology) || !f->topology.settings.roles_apart || !marks || marks->parent_fd) return;
    struct fabric_alarm *a = alarm_add(list, ALARM_NETWORK_ROLES_NOT_APART);
    SAY(a->text, "tasks can reach the networks of all roles because socket marking failed: %.80s", marks->failure.text);
    SAY(a->next, "allow the agent to use bpf(2) and cgroup v2, or drain the machine");
}

/* Commands that are cut short could do harm, so older masters get a pointer to them. */
static void firewall_judge(const struct fabric *f, struct alarm_list *list) {
    const struct paths *paths = &f->paths;
    if (!*paths->text) return;
    struct fabric_alarm *a =
        alarm_add(list, paths->forwarding_blocked ? ALARM_NETWORK_FORWARD_DROPPED : ALARM_NETWORK_HOST_CLOSED);
    bool fits = strlen(paths->advice) < sizeof a->next;
    SAY(a->text, "%s", paths->text);
    SAY(a->next, "%.159s",
        fits ? paths->advice
             : "on the host, run the commands from the agent log: journalctl -u conclave-agent -g network_advice");
    SAY(a->long_next, "%s", fits ? "" : paths->advice);
}

static void peers_judge(const struct fabric *f, struct alarm_list *list) {
    const struct probe_findings *found = &f->findings;
    struct fabric_alarm *a;
    if (found->silent) {
        a = alarm_add(list, ALARM_NETWORK_PEER_SILENT);
        SAY(a->text, IPV4_FORMAT "%s not respond through the tunnel, so load balancing skips the affected copies",
            IPV4_PARTS(found->silent_host), found->silent > 1 ? " and others do" : " does");
        SAY(a->next,
            "if the peer is up, open UDP port %u between the two machines, and allow pings on " INTERFACE_TUNNEL,
            (unsigned)f->topology.settings.tunnel_port);
    }
    if (found->narrow) {
        a = alarm_add(list, ALARM_NETWORK_MTU);
        SAY(a->text, "packets of %u bytes to or from " IPV4_FORMAT " are dropped, but smaller packets are delivered",
            (unsigned)(f->tunnel.mtu + f->tunnel.overhead), IPV4_PARTS(found->narrow_host));
        SAY(a->next, "set the interface MTU on both machines to a value that the network path supports; the tunnel "
                     "adjusts automatically");
    }
}

static void ports_judge(const struct fabric *f, struct alarm_list *list) {
    uint64_t key;
    bool on_ipv4 = slab_next(&f->topology.ports_taken, 0, &key) != NULL;
    if (!on_ipv4 && !f->ipv6.port_taken) return;
    if (!on_ipv4) key = (uint64_t)f->ipv6.port_taken << 1;
    struct fabric_alarm *a = alarm_add(list, ALARM_PUBLIC_PORT_TAKEN);
    SAY(a->text, "cannot publish public port %u/%s%s on this host%s: already in use by another process",
        (unsigned)(key >> 1), key & 1 ? "udp" : "tcp",
        slab_count(&f->topology.ports_taken) > 1 ? " and other ports" : "", on_ipv4 ? "" : " over IPv6");
    SAY(a->next, "stop the process (find it with ss -lntup), or publish a different port");
}

static bool has_alarm(const struct fabric *f, const struct fabric_alarm *a) {
    for (const struct fabric_alarm *had = f->alarms; had < f->alarms + f->alarm_count; had++)
        if (had->code == a->code && !strcmp(had->text, a->text) && !strcmp(had->next, a->next) &&
            !strcmp(had->long_next, a->long_next))
            return true;
    return false;
}

void troubles_judge(struct fabric *f) {
    struct alarm_list list = {0};
    host_judge(f, &list);
    roles_judge(f, &list);
    firewall_judge(f, &list);
    peers_judge(f, &list);
    ports_judge(f, &list);
    bool changed = list.count != f->alarm_count;
    for (size_t i = 0; i < list.count; i++) {
        if (has_alarm(f, &list.items[i])) continue;
        log_event(LOG_WARN, "network_alarm", "code=%s %s", list.items[i].code, list.items[i].text);
        if (*list.items[i].long_next) log_event(LOG_WARN, "network_advice", "%s", list.items[i].long_next);
        changed = true;
    }
    memcpy(f->alarms, list.items, sizeof f->alarms);
    f->alarm_count = list.count;
    if (changed) f->options.on_alarms_changed(f->options.ctx);
}

const struct fabric_alarm *fabric_alarms(const struct fabric *f, size_t *ret_count) {
    *ret_count = f->alarm_count;
    return f->alarms;
}
