/* SPDX-License-Identifier: Apache-2.0
 * A model of agents and backup storage around the masters' state and the leader's policy.
 *
 * After every simulated second, the model checks that no repository has two running writers (invariant
 * one_backup_writer), and that the storage has all that its manifests name (invariant manifests_are_restorable). */
#ifndef CONCLAVE_TESTS_UNIT_BACKUP_MODEL_H
#define CONCLAVE_TESTS_UNIT_BACKUP_MODEL_H

#include "base/rng.h"
#include "planner_rig.h"
#include "scheduler/planner/backup_leases.h"
#include "scheduler/planner/backup_manifest.h"
#include "scheduler/planner/backup_policy.h"
#include "scheduler/planner/point_policy.h"

#define AGENTS        2
#define VOLUMES       3
#define WORKERS_MAX   16
#define MANIFESTS_MAX 256
#define KEEP          2 /* manifests */
#define DAY_MS        UINT64_C(86400000)
#define ROLE          ((char *)"*")

#define DO(...)    world_apply(&m.w, make_packed(COMMAND(__VA_ARGS__)->message))
#define APPLY(...) assert_int_equal(DO(__VA_ARGS__), OUTCOME_OK)

struct worker {
    uint64_t lease; /* 0: unused */
    uint32_t work, agent, failure;
    uint64_t deadline_ms;
    unsigned seconds_left; /* 0: it has exited */
    bool prunes;
    struct bits keep;
    char *snapshot;
    Conclave__Backup__Manifest *manifest;
};

struct model {
    struct world w;
    struct arena arena;
    struct rng rng;
    uint64_t now_ms, last_id;
    struct backup_policy policy;
    struct point_policy points;
    struct backup_leases leases;
    struct worker workers[WORKERS_MAX];
    bool cut[AGENTS + 2];  /* by agent number, with room for one spare agent */
    uint32_t failure;      /* of all work from now on */
    unsigned slowness_s;   /* the longest that work takes */
    uint64_t volume_bytes; /* in each upload from now on */
    /* the storage */
    Conclave__Backup__Manifest *manifests[MANIFESTS_MAX]; /* the oldest first */
    size_t manifest_count;
    struct bits stored;
    uint64_t last_snapshot, pruned;
};

extern struct model m;

const struct backup_target *target(void);
const struct volume *data(void);
uint64_t wall_ms(void);
const Conclave__Backup__Manifest *latest(void);
struct volume_backup_status status_after(uint64_t ms);
void agents_report(void);
Conclave__Backup__Manifest *manifest_copy(void);
struct worker *worker_find(uint64_t lease);
void leader_change(void);
uint64_t instant_of(const Conclave__Backup__Manifest *manifest, const char *volume);
void pass_seconds(unsigned seconds);
void target_set(bool append_only);
const char *run(void);
void runs_succeed(unsigned count);
struct buf state_save(const struct state *state);
void state_load(struct world *w, struct buf bytes);
void machine_lose(const struct agent *agent);
int set_up(void **unused);
int set_up_group(void **unused);
int tear_down(void **unused);

#endif
