/* SPDX-License-Identifier: Apache-2.0
 * Mode q: a roll, an upgrade or a host removal, with faults at its steps. It runs on the cluster of mode l
 * (failover.h). The API, the drivers, apply, the orders and the hosts' inboxes are the production code.
 *
 *   upkeep.c               the cluster, its services, and the operator
 *   runner.c               a model of step.sh, below the real inbox
 *   forecast.c             the forecast of a roll, without the reader's thread
 *   faults.c               the faults, and the steps of a faulty leader that apply must reject
 *   oracle.c               the rules
 *   mutants_*.c            the planted bugs
 *
 * The oracle judges by the machines, whatever the masters believe. A fault counts once the leader can have noticed it.
 *
 *   quorum-risked    No step begins on a voter, and no voter is removed, unless a majority works without it.
 *   replica-risked   No step of a roll begins on, and no removal ends, the last complete replica of a volume.
 *   service-risked   A roll does not stop every copy of a service that could keep one, unless the operator accepts
 *                    that. It stops no copy with its own volume while another one is missing.
 *   step-repeated    A step begins at most once on a host, except after a resume if it has not succeeded.
 *   step-unordered   Steps begin only on held hosts. No further host is taken after a failure, a pause or a cancel.
 *   wave-wrong       A wave has one master, or at most --parallel workers of one zone. The first has one host.
 *   leader-stepped   The leadership moves before a step begins on its host.
 *   released-early   A wave ends only after its hosts and their local services have returned.
 *   broken-kept      No host keeps a version whose master does not work.
 *   forgery-applied  Apply rejects each unsafe step of a faulty leader.
 *   voters-changed   No other voter can be demoted while a voter's host is held.
 *   op-stuck         The operation ends once the faults have stopped, and leaves no host drained.
 *   op-incomplete    A successful operation has done its work on every host. */
#ifndef CONCLAVE_TESTS_CLUSTER_OPERATIONS_UPKEEP_H
#define CONCLAVE_TESTS_CLUSTER_OPERATIONS_UPKEEP_H

#include <stdbool.h>

#include "../failover.h"
#include "conclave/roll.pb-c.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "wire/host_step/inbox.h"

#define SERVERS_MAX   (ALL_AGENTS_MAX + 5)
#define PACKAGE_BYTES 3000
#define POLL_MS       100
#define PHASE(name)   CONCLAVE__ROLL__PROGRESS__PHASE__##name

enum step_kind { WORK_CHECK, WORK_RUN, WORK_REBOOT, WORK_INSTALL, WORK_KINDS };

enum upkeep_service {
    SERVICE_WEB,    /* one or two stateless copies */
    SERVICE_SHARDS, /* two or three copies, each with its own volume */
    SERVICE_LOCAL,  /* one copy with a local volume */
    SERVICE_DB,     /* these two have a replicated volume each */
    SERVICE_QUEUE,
    SERVICE_COUNT
};

struct step_runner { /* the files and the process of step.sh */
    char order[160], verdict[80];
    char id[HOST_STEP_ID_BYTES];
    enum step_kind work;
    const char *state; /* of the result; NULL: there is none */
    unsigned result_boot;
    enum runner_stage { RUNNER_IDLE, RUNNER_WORKS, RUNNER_RESTARTS, RUNNER_AWAITS_VERDICT } stage;
    uint64_t due_ms;    /* the end of the stage */
    uint64_t launch_ms; /* when a process reads the order; 0: none is starting */
    uint64_t package_bytes;
};

struct server { /* a physical host, with a master, an agent or both */
    struct host *master;
    struct machine *machine;
    char name[16];
    unsigned zone, boot;
    bool is_dark, is_removed, is_upgraded;
    uint64_t back_ms; /* when its power and its processes return; 0: they run */
    struct step_runner runner;

    /* what the oracle has seen */
    uint64_t master_up_ms, powered_ms, up_ms, follower_ms, served_ms[SERVICE_COUNT]; /* when each was last true */
    bool is_held, had_local, has_succeeded[WORK_KINDS], has_settled;
    unsigned starts[WORK_KINDS]; /* since the last resume */
};

struct upkeep {
    enum op_kind kind;
    unsigned agent_count, server_count, parallel;
    bool names_workers, runs_command, reboots, has_broken_package;
    struct server servers[SERVERS_MAX];
    struct server *leaving; /* in a host removal */
    unsigned copies[SERVICE_COUNT];

    /* faults.c */
    unsigned faults_left, fault_one_in;
    bool is_calm;

    /* the latest operation, as of the newest applied command */
    struct position position;
    uint64_t number, step, changed_ms;
    uint64_t commit_ms; /* how long its last step took to be applied */
    enum op_status status;
    enum op_hold hold;
    unsigned phase, waves;

    bool may_take_hosts;             /* false after a failure, a pause or a cancel, until a resume */
    uint64_t canceled_ms;            /* when the operator got the response; 0: it has not */
    bool may_go_down[SERVICE_COUNT]; /* a halt has named the service, so a resume accepts its downtime */
};

extern const char *const upkeep_service_names[SERVICE_COUNT];

#define SERVERS_EACH(s, c)                                                                                             \
    for (struct server *s = (c)->upkeep->servers; s < (c)->upkeep->servers + (c)->upkeep->server_count; s++)

/* ---- upkeep.c ---- */

void upkeep_seed(struct cluster *c);
struct server *server_of(const struct host *h);
/* Returns NULL if the server has no agent, or the state does not know it. */
const struct agent *server_agent(const struct state *state, const struct server *s);
void upkeep_agent_configure(const struct machine *m, struct agent_profile *profile);
/* The agent is about to exit. Returns true if that is expected, because its host was removed. */
bool upkeep_agent_retire(struct machine *m);

/* ---- runner.c ---- */

int upkeep_order_take(void *agent, uint16_t type, const uint8_t *payload, size_t len, struct err *err);
/* Changes the program's version text if the host has been upgraded. */
void upkeep_version_mark(const struct host *h, char *version);
void server_power_off(struct cluster *c, struct server *s, uint64_t ms);
/* Ends the process, which is restarted after that time. */
void server_process_kill(struct host *h, uint64_t ms);
void server_tick(struct cluster *c, struct server *s);

/* ---- faults.c ---- */

/* The operation has entered a new phase. */
void upkeep_fault_plan(struct cluster *c);
/* Fails a host, and runs the cluster until the masters have noticed that. */
void upkeep_outage_await(struct cluster *c);
/* Proposes a command that apply must reject. */
void upkeep_forge(struct cluster *c);

/* ---- oracle.c ---- */

bool has_complete_replica(const struct server *s, const char *name);
void upkeep_observe(struct cluster *c);
void upkeep_command_judge(struct host *h, struct position at);
void upkeep_step_judge(struct cluster *c, struct server *s, enum step_kind work);
/* The leader has begun a membership change. */
void upkeep_change_judge(struct cluster *c, const struct replica_change *change);
void upkeep_end_judge(struct cluster *c);

#endif
