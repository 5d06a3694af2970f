/* SPDX-License-Identifier: Apache-2.0
 * The parts of a master. master.c owns them, and they outlive its API, which reads them.
 *
 * The directory scheduler/node has what every master keeps, whether it leads or not: its view of the leader and the
 * members, its certificate, its archive, and its budgets. */
#ifndef CONCLAVE_SCHEDULER_NODE_PARTS_H
#define CONCLAVE_SCHEDULER_NODE_PARTS_H

#include <uv.h>

#include "net/net.h"
#include "scheduler/events/ring.h"
#include "scheduler/node/applied.h"
#include "scheduler/node/archiver.h"
#include "scheduler/node/capacity.h"
#include "scheduler/node/freshness.h"
#include "scheduler/node/issuer.h"
#include "scheduler/node/kept_snapshot.h"
#include "scheduler/node/leader.h"
#include "scheduler/node/leader_gap.h"
#include "scheduler/node/members.h"
#include "scheduler/node/shares.h"

#define TALLIED_CALLS 32

/* Counters of this process, for its metrics. Events and calls count only while it leads. */
struct tallies {
    uint64_t events[EVENT_TYPE_COUNT];
    uint64_t calls[TALLIED_CALLS];             /* of subscribed frameworks, by mesos.v1.scheduler.Call.Type */
    uint64_t subscribes_new, subscribes_again; /* without and with the id of a framework */
    uint64_t reports, reports_invalid;         /* status updates that were applied, and those of them in vain */
    uint64_t requests_refused;                 /* with 401 or 403, before their handler */
    uint64_t responses_repeated;               /* to resent changes */
};

struct master_parts {
    uv_loop_t *loop;
    struct net *net;
    struct tls *tls;      /* NULL: none */
    struct shares shares; /* of file descriptors and memory */
    uint64_t started_wall_ms;
    struct leader *lead;
    struct members *members;
    struct issuer issuer;
    struct applied applied;
    struct capacity capacity;
    struct kept_snapshot kept;
    struct archiver archiver;
    struct event_ring events;
    struct tallies tallies;
    struct freshness freshness;
    struct leader_gap gap;
    struct zones *zones;
    struct scrub *scrub;

    /* These stand above this directory, and are opaque to it. */
    struct sessions *sessions;
    struct inverse_offers *inverse_offers;
    struct agents *agents;
    struct offers *offers;
    struct planning *planning;
    struct reader *reader;
    struct notifier *notifier;
    struct backups *backups;
    struct drills *drills;
    struct operations *operations;
    struct host_channel *hosts;
    struct sites *sites;
};

#endif
