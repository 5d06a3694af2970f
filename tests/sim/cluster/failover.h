/* SPDX-License-Identifier: Apache-2.0
 * Mode l, the promise of x-failover: random stacks on machines of random sizes, beside other tenants' services and
 * batches. It runs on the cluster and the operator of mode i (health.h), with the default timers.
 *
 *   failover.c           the course of a seed, and its rules
 *   failover_workload.c  the machines, the stacks, the other tenants, and the changes to them
 *   failover_volumes.c   an agent's volumes, and a minimal DRBD; ../replicas tests the real rules of a replica
 *   failover_images.c    the registry, and each agent's image cache
 *   mutants_failover.c   the planted bugs
 *
 * A red seed names the rule that it broke:
 *
 *   promise-broken  While no service of a stack has a problem or a FAILOVER_NOT_READY note, each of them serves again
 *                   after any one machine loses power, in the time that `doctor --survives` predicts plus a margin.
 *   risk-unsent     A FAILOVER_AT_RISK problem that lasts reaches the webhook.
 *   risk-hidden     A stack that stays unprotected has a problem.
 *   risk-invented   A sound stack on large machines is deployed and updated without an alert, and becomes protected.
 *   stale-primary   A replica that has missed writes never becomes the primary. */
#ifndef CONCLAVE_TESTS_CLUSTER_FAILOVER_H
#define CONCLAVE_TESTS_CLUSTER_FAILOVER_H

#include "agent/task/launch.h"
#include "health.h"
#include "wire/replica.h"

#define FAILOVER_STACKS   2
#define STACK_SERVICES    5
#define MACHINE_VOLUMES   24
#define FAILOVER_IMAGES   (FAILOVER_STACKS * STACK_SERVICES)
#define FAILOVER_LAUNCHES 4096
#define NO_IMAGE          (-1)

struct promised_service {
    char name[16];
    char keys[400]; /* members of its specification, as JSON with single quotes */
    unsigned copies, version;
    uint64_t unsent_since_ms; /* at risk without an alert; 0: it is not so now */
};

struct promised_stack {
    const char *name; /* also its role */
    struct promised_service services[STACK_SERVICES];
    unsigned count;
    uint64_t unprotected_since_ms; /* 0: it is not so now */
};

struct local_volume {
    char role[16], name[32];
    uint8_t mark[16];
    uint64_t generation;
};

struct replica_side {
    bool exists, complete, connected;
    struct replica_view view; /* of its last order */
    uint64_t peer_seen_ms;
    uint64_t busy_until_ms; /* the end of the conversion or the resync of which it is the source; 0: none runs */
};

struct machine_disk {
    struct local_volume volumes[MACHINE_VOLUMES];
    unsigned volume_count;
    struct replica_side sides[MACHINE_VOLUMES];
    bool has_image[FAILOVER_IMAGES];
    unsigned image_holds[FAILOVER_IMAGES]; /* by finished pull requests of the running agent */
    uint64_t starts_ms;                    /* no task starts before this time */
};

struct launched_task { /* what a task needs before its command can run */
    char id[64];
    const struct machine *machine;
    int image;
    char replicated[32]; /* the name of such a volume, or "" */
    uint64_t pulled_ms;  /* when its pull ends; 0: none has begun */
};

struct failover_run {
    bool sound;     /* large machines, and stacks without defects */
    bool colocated; /* agent N shares its machine with master N */
    bool registry_down;
    struct promised_stack stacks[FAILOVER_STACKS];
    unsigned stack_count, tenant_count;
    struct machine_disk disks[ALL_AGENTS_MAX];
    struct launched_task launches[FAILOVER_LAUNCHES];
    unsigned launch_count;
};

static inline struct machine_disk *disk_of(const struct machine *m) {
    return &m->h->c->failover->disks[m - m->h->c->world->machines];
}

/* ---- failover.c ---- */

void failover_seed(struct cluster *c);
void failover_launch_note(struct machine *m, const struct launch_task *launched);

enum start_verdict { START_NOW, START_LATER, START_FAILS };
/* Whether the task's image and volume allow its command to run. */
enum start_verdict failover_task_start(struct machine *m, const char *task_id);

/* ---- failover_workload.c ---- */

void failover_machine_size(struct cluster *c, struct resources *ret);
void failover_service_put(struct cluster *c, const char *role, const struct promised_service *s);
void failover_workload_deploy(struct cluster *c);
void failover_workload_change(struct cluster *c);

/* ---- failover_volumes.c ---- */

struct volume_rows { /* memory for one list */
    Conclave__Log__VolumeFound found[MACHINE_VOLUMES], *found_pointers[MACHINE_VOLUMES];
    struct replica_report reports[MACHINE_VOLUMES];
    struct replica_report_message messages[MACHINE_VOLUMES];
    Conclave__Link__ReplicaReport *report_pointers[MACHINE_VOLUMES];
};

void failover_volume_use(struct machine *m, const char *role, const Conclave__Link__VolumeUse *use);
void failover_volume_orders_take(struct machine *m, const Conclave__Link__VolumeOrders *orders);
/* Advances the machine's replicas, and describes all its volumes. */
void failover_volumes_describe(struct machine *m, struct volume_rows *rows, Conclave__Link__Volumes *ret);
/* Whether a write to the replicated volume would complete on this machine. */
bool failover_volume_serves(const struct machine *m, const char *name);

/* ---- failover_images.c ---- */

int failover_image_number(const char *image);
enum start_verdict failover_image_prepare(struct machine *m, struct launched_task *task);
/* Evicts every image that no task uses and no pull request holds. */
void failover_images_collect(struct cluster *c);

#endif
