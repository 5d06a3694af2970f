/* SPDX-License-Identifier: Apache-2.0
 * Collects the facts from which wire/health/masters.h judges the members.
 *
 * Each connection begins with a probe that is larger than any packet, and carries another one every few seconds. PINGs
 * follow in the same TCP stream, so an answered PING proves that large packets arrive. Each PING reports the sender's
 * disk and links. Therefore the leader also knows the links between its followers. */
#ifndef CONCLAVE_CONSENSUS_HEALTH_MONITOR_H
#define CONCLAVE_CONSENSUS_HEALTH_MONITOR_H

#include "consensus/replica/pace.h"
#include "wire/health/master_timers.h"
#include "wire/health/masters.h"

struct monitored_member {
    uint64_t id;       /* 0: the slot is free */
    uint64_t process;  /* the nonce of its latest hello */
    unsigned hellos;   /* since the link last worked */
    uint64_t hello_ms; /* when the latest one arrived */
    uint64_t ping_ms;  /* when the latest PING of this process arrived; 0: none has */
    uint64_t failing_since_ms, working_since_ms;
    enum master_link_state link; /* as seen from this end */
    struct stability link_stability, disk_stability;
    struct catch_up catch_up;
};

struct health_monitor {
    const struct local *local;
    const struct peer_healths *healths;
    const struct pace *pace;
    struct monitored_member members[REPLICA_MEMBERS_MAX];
    enum master_fault own_fault;
    uint64_t judged_ms, probed_ms;
};

void health_monitor_init(struct health_monitor *m, const struct local *local, const struct peer_healths *healths,
                         const struct pace *pace);
/* `status` and `space` are those of this master, as in struct peer_health. */
void health_monitor_tick(struct health_monitor *m, uint32_t status, uint32_t space, uint64_t now_ms);
void health_monitor_on_hello(struct health_monitor *m, const struct peer_hello *hello);
void health_monitor_on_ping(struct health_monitor *m, uint64_t id);

void health_monitor_probe(const struct health_monitor *m, uint64_t id);
void health_monitor_probe_all(struct health_monitor *m);
/* Returns whether a NOTE is a probe, which is not meant for the application. */
bool health_monitor_is_probe(const uint8_t *data, size_t len);

/* Judges the members now, in the order of the configuration. */
void health_monitor_judge(struct health_monitor *m, struct masters_health *ret);
/* Fills in the link reports of the next PING. */
void health_monitor_report(struct health_monitor *m, struct peer_link_report ret[PEER_LINKS]);
void health_monitor_alarms(struct health_monitor *m, struct alarms *ret);

#endif
