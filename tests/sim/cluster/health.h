/* SPDX-License-Identifier: Apache-2.0
 * Mode i, the health checker: whole masters and agents under lasting partial faults. The masters run the shipped
 * peers.h over simulated TCP connections (peers_switch.c), so their probes and reconnects are the real ones.
 *
 *   health.c           the course of a seed, its workload, and the checks for false alarms
 *   health_faults.c    the faults
 *   health_operator.c  the operator's HTTP client
 *   health_webhook.c   the webhook receiver
 *   health_claims.c    tests each answer of the cluster in a forked copy of the run, with the faults still in place
 *   incidents/         compares the incident history with the faults, under further rules
 *   mutants_health.c   the planted bugs
 *
 * A red seed names the rule that it broke:
 *
 *   false-healthy    A healthy cluster commits a large write, and starts a large task on every active agent.
 *   false-tolerance  If N masters may die, a large write commits after any N voters are killed.
 *   false-survival   If a machine can die, writes commit without it, and services return in the predicted time.
 *   unsafe-change    A large write commits after a membership change that was accepted without force.
 *   outage-unsent    The webhook has an open alert for a service that has been down for 60 s while a quorum existed.
 *   work-stuck       Work leaves a single faulty agent within the agent timeout plus 30 s.
 *   false-alarm      A cluster without faults has no alarm, and a fault lowers the tolerance by at most one.
 *   alarm-stays      After healing, all alarms clear and all alerts are resolved.
 *   health-setup     The cluster starts its services, and answers the checker's requests. */
#ifndef CONCLAVE_TESTS_CLUSTER_HEALTH_H
#define CONCLAVE_TESTS_CLUSTER_HEALTH_H

#include "conclave/admin.pb-c.h"
#include "wire/arena.h"
#include "world.h"

#define HEALTH_FAULTS_MAX 4u /* at the same time: a majority of five masters, and an agent */
#define HEALTH_ALERTS_MAX 64u
#define HEALTH_ASK_MS     60000u /* from the start of the faults to the questions */
#define HEALTH_STEP_MS    100u
#define OPERATOR_PLACE    (HOSTS_MAX + AGENTS_MAX)

enum health_service { HEALTH_WEB, HEALTH_DB, HEALTH_PINNED, HEALTH_SERVICES };
extern const char *const health_service_names[HEALTH_SERVICES];

struct partial_fault {
    enum strike kind;
    struct host *host;
    struct host *peer;       /* the other end of a network fault; NULL: all masters and agents */
    bool inbound, outbound;  /* the affected directions, as seen from `host` */
    uint64_t down_ms, up_ms; /* of a periodic outage */
    uint64_t start_ms;
    uint64_t first_drop_ms;    /* 0: it has dropped no message yet */
    const char *lost_agent_id; /* of an emptied work directory */
};

struct open_alert {
    char kind[32], name[160], reason[704];
};

struct health_run {
    bool busy;
    uint64_t agent_timeout_ms;       /* 0: the default */
    uint64_t sync_ms, round_trip_ms; /* of a slow cluster */
    struct partial_fault faults[HEALTH_FAULTS_MAX];
    unsigned fault_count;
    uint64_t down_ms[HEALTH_SERVICES]; /* how long the current outage has lasted while there was a leader */
    struct open_alert alerts[HEALTH_ALERTS_MAX];
    unsigned alert_count, alerts_fired;
    bool grouped;                     /* the webhook gets one alert for each cause */
    const struct host *steady_leader; /* NULL if the leader has changed during the faults */
    uint64_t commit_index;
    uint64_t quorum_ms, longest_outage_ms; /* when a leader last had a majority with working disks */
    struct arena answers;
};

/* ---- health.c ---- */

void health_seed(struct cluster *c);
/* Starts the masters and agents, and sets the webhook. Returns false if the seed is red. */
bool health_machines_start(struct cluster *c);
/* Starts the masters, agents and services, and waits until the cluster is healthy. */
void health_cluster_start(struct cluster *c);
/* Runs the cluster and its workload for HEALTH_STEP_MS. */
void health_step(struct cluster *c);
/* Proposes a service unless the leader has it. Its launch order needs several packets. `on` may be NULL. */
void health_deploy(struct cluster *c, const char *name, unsigned copies, const struct host *on);
/* Counts the processes of a service on all machines, whatever the masters believe. */
unsigned health_copies(const struct cluster *c, const char *name);
/* The time that a change may take, including a leader election. */
uint64_t health_patience_ms(const struct cluster *c);

/* ---- health_faults.c ---- */

void health_faults_inject(struct cluster *c);
/* Starts one more fault. */
void health_fault_add(struct cluster *c, struct partial_fault f);
bool health_is_network_fault(enum strike kind);
void health_faults_heal(struct cluster *c);
unsigned health_faults_on(const struct cluster *c, enum runs runs);
/* Whether a fault drops a message of `len` bytes now. `dialled`: the sender opened the connection. */
bool health_drops(const struct host *from, const struct host *to, bool dialled, size_t len);
/* Whether large messages would pass in both directions now. */
bool health_connects(const struct host *a, const struct host *b);
/* Cuts the power of a master's or an agent's machine. */
void health_power_off(struct host *h);
void health_power_on(struct host *h);

/* ---- health_operator.c: answers stay valid until the end of the run ---- */

/* Returns the HTTP status, or 0 after a timeout. */
int operator_send(struct host *master, const char *method, const char *path, const char *body);
/* Returns NULL unless the master answers with 200. */
void *operator_get(struct host *master, const char *path, const ProtobufCMessageDescriptor *type);
/* What `conclave status` shows. Returns NULL if no master answers. */
const Conclave__Admin__Status *operator_status(struct cluster *c);

/* ---- health_webhook.c ---- */

struct open_alert *webhook_alert(const struct cluster *c, const char *kind, const char *name); /* or NULL */
/* Whether the service has an open alert, or a grouped alert lists it as down. */
bool webhook_knows_outage(const struct cluster *c, const char *service);

/* ---- health_claims.c ---- */

typedef void trial_fn(struct cluster *c, const void *claim);
/* Runs a trial in a forked copy of the simulation. A red trial makes the seed red. */
void health_trial_run(struct cluster *c, trial_fn *run, const void *claim);
void health_claims_try(struct cluster *c, const Conclave__Admin__Status *status);

#endif
