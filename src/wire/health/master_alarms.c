/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/health/master_alarms.h"

#include <inttypes.h>
#include <string.h>

bool master_fault_is_self_reported(enum master_fault fault) {
    return fault >= MASTER_FAULT_NO_DIRECTORY && fault <= MASTER_FAULT_DISK_STALLED;
}

const char *master_fault_advice(enum master_fault fault) {
    switch (fault) {
    case MASTER_FAULT_RECOVERING:
        return "wait up to 20 seconds; if the alarm persists, check the master's log for repeated crashes, and check "
               "its network, disk and CPU";
    case MASTER_FAULT_LAGGING:
        return "wait if the master has just started; otherwise, check its disk and its connection to the leader";
    case MASTER_FAULT_DISK_FULL:
        return "free up space on the master's data disk";
    case MASTER_FAULT_DISK_STALLED:
        return "check the master's data disk (dmesg, iostat); the master resumes when the disk recovers";
    case MASTER_FAULT_PARTITIONED:
        return "check the routes and firewalls between the masters' peer ports, in both directions";
    case MASTER_FAULT_BLOCKED:
        return "test the path between the masters with ping -M do -s 1472, then repair it or lower the MTU of the "
               "hosts' interfaces";
    case MASTER_FAULT_DOWN:
        return "start the master (systemctl start conclave-master); it catches up automatically. If it is already "
               "running, check its log, address and disk, and the firewall and MTU between the masters";
    default:
        return "read its log (journalctl -u conclave-master) before you restart it";
    }
}

bool master_alarm_has_code(const char *code) {
    return !strcmp(code, ALARM_MASTER_DOWN) || !strcmp(code, ALARM_MASTER_LAGS) || !strcmp(code, ALARM_MASTER_STALLED);
}

void master_alarm_add(const struct master_health *master, const char *address, struct alarms *ret) {
    const char *code = ALARM_MASTER_STALLED;
    if (master->fault == MASTER_FAULT_DOWN) code = ALARM_MASTER_DOWN;
    if (master->fault == MASTER_FAULT_LAGGING) code = ALARM_MASTER_LAGS;
    alarms_add(ret, code, 0, master_fault_advice(master->fault), "master %" PRIu64 " (%.64s) %s", master->id, address,
               master_fault_text(master->fault));
    alarms_last_about(ret, master->id);
    if (ret->last) ret->items[ret->last - 1].since_ms = (int64_t)master->failing_ms;
}

void master_link_alarms_add(const struct masters_health *health, const char *const *addresses, struct alarms *ret) {
    static const struct {
        const char *text;
        enum master_fault advice;
    } states[] = {
        [MASTER_LINK_RECOVERING] = {"has recovered, but is not stable yet", MASTER_FAULT_RECOVERING},
        [MASTER_LINK_DOWN] = {"is down", MASTER_FAULT_PARTITIONED},
        [MASTER_LINK_BLOCKED] = {"probably drops large packets (MTU mismatch)", MASTER_FAULT_BLOCKED},
    };
    for (unsigned i = 0; i < health->count; i++) {
        for (unsigned k = i + 1; k < health->count; k++) {
            const struct master_health *a = &health->masters[i], *b = &health->masters[k];
            enum master_link_state link = a->links[k];
            if (!a->voter || !b->voter || !a->works || !b->works || link <= MASTER_LINK_WORKS) continue;
            alarms_add(ret, ALARM_MASTER_LINK_BROKEN, 0, master_fault_advice(states[link].advice),
                       "the connection between master %" PRIu64 " (%.48s) and master %" PRIu64 " (%.48s) %s", a->id,
                       addresses[i], b->id, addresses[k], states[link].text);
            alarms_last_about(ret, a->id << 32 | b->id);
        }
    }
}
