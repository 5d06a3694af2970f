/* SPDX-License-Identifier: Apache-2.0
 * Mode m: a stack whose data is snapshotted, restored, removed and rolled back. It uses the volumes of mode f (kept.h).
 *
 *   undo_agent.c     an agent's restore points in memory, and its orders
 *   undo_judge.c     the checks
 *   undo_owner.c     the user's commands, the faults at each phase of a job, and the final scenes
 *   mutants_undo.c   the planted bugs
 *
 * Each write gives a directory new content, whose parent is the content before. These agents replace data in place and
 * admit tasks meanwhile, so the masters alone must keep tasks away from half-restored data. */
#ifndef CONCLAVE_TESTS_SIM_CLUSTER_UNDO_H
#define CONCLAVE_TESTS_SIM_CLUSTER_UNDO_H

#include "conclave/point_link.pb-c.h"
#include "kept.h"
#include "scheduler/state/points/volume_jobs.h"

#define CONTENTS_MAX      65536
#define STORED_POINTS_MAX 4096
#define SHORT_TRASH_MS    20000
#define SNAPSHOTS_KEPT    2

struct stored_point {
    Conclave__Points__Point *message;
    const struct shelf *shelf;
    uint32_t content;
    uint64_t created_us;
    bool deleted, purged;
};

struct undo {
    struct stored_point points[STORED_POINTS_MAX]; /* of all agents, including deleted ones */
    unsigned point_count;
    uint32_t parents[CONTENTS_MAX], content_last; /* 0 is an empty directory */
    uint8_t purged_marks[KEPT_RECORDS][16];
    unsigned purged_count;
    bool short_trash;        /* the trash has been set to SHORT_TRASH_MS */
    uint64_t undone_release; /* must not start on the data that `undoing_job` has installed */
    uint64_t undoing_job;
    unsigned migrations;     /* runs that have started */
    bool ambushes;           /* the phases of jobs and removals are followed by faults */
    uint64_t job_last;       /* the owner numbers its jobs */
    uint64_t abandoned_last; /* the last job before the masters were restored */
    uint64_t release;        /* that the reader is expected to run */
    struct offsite *offsite; /* backups/offsite.h; NULL except in mode n, which has its own owner */
};

/* ---- undo_agent.c; link, run and report accept NULL ---- */

struct volumes_options;
struct stored_point *stored_point_find(struct undo *undo, uint64_t id);
struct point_keeper *point_keeper_open(struct shelf *shelf, const struct volumes_options *options);
void point_keeper_link(struct point_keeper *k, bool is_up);
void point_keeper_take(struct point_keeper *k, const uint8_t *payload, size_t len);
void point_keeper_run(struct point_keeper *k);
bool point_keeper_report(struct point_keeper *k);                  /* false: it could not be sent */
void point_keeper_discard(struct point_keeper *k, enum name name); /* the directory is about to be removed */

/* ---- undo_judge.c ---- */

bool content_includes(const struct undo *undo, uint32_t content, uint32_t earlier);
uint64_t undo_tenant_start(struct cluster *c, struct tenant *t); /* as tenant_start */
void undo_tenant_write(struct undo *undo, const struct tenant *t);
void undo_judge_directory_deletion(struct cluster *c, const struct directory *d);
void undo_judge_point_deletion(struct cluster *c, const struct stored_point *point);
void undo_judge(struct host *h, const Conclave__Log__Command *command); /* once for each applied command */

/* ---- undo_owner.c ---- */

void undo_new(struct cluster *c);
void undo_round(struct cluster *c);
void undo_ambush(struct cluster *c, const struct volume *volume, enum strike at);
void undo_end(struct cluster *c);

#define UNDO_REQUEST(c, ...) undo_request((c), COMMAND(__VA_ARGS__)->message)
void undo_request(struct cluster *c, Conclave__Log__Command *command);
const struct state *undo_state(const struct cluster *c);
Conclave__Services__Spec *undo_spec(enum app app, uint64_t release, bool exits, struct arena *arena);
void undo_time_pass(struct cluster *c, uint64_t ms);
/* Runs until the condition holds twice in a row under a current leader. Returns false if the seed has failed. */
bool undo_await(struct cluster *c, bool (*is_done)(struct cluster *c), const char *what);

#endif
