/* SPDX-License-Identifier: Apache-2.0
 * Mode f: services and a job that keep their data in named volumes. Its parts:
 *
 *   kept_agent.c   agent/volumes/volumes.h over directories in memory, by the shipped rules.h
 *   kept_judge.c   the invariants data_stays and one_writer, judged by the rows that copies write
 *   kept_owner.c   what the owner and the operator want, and how all ends
 *   restore.c      masters that go back to a back-up
 *
 * These agents have no lock for writers, so the masters alone must keep two of them apart. */
#ifndef CONCLAVE_TESTS_CLUSTER_KEPT_H
#define CONCLAVE_TESTS_CLUSTER_KEPT_H

#include "agent/volumes/disk/rules.h"
#include "scheduler/state/command.h"
#include "scheduler/state/volumes/homes.h"
#include "world.h"

#define KEPT_SLOTS    4 /* indexes of a service's slots; 0 stands for all runs of the job */
#define KEPT_RECORDS  1024
#define KEPT_RELEASES 256

enum app { APP_DB, APP_SHARD, APP_READER, APP_JOB, APP_COUNT };
enum name { NAME_DATA, NAME_WAL, NAME_PART, NAME_DUMP, NAME_COUNT };
extern const char *const app_names[APP_COUNT], *const kept_names[NAME_COUNT];

struct rows { /* the last row of each slot; a row's number is never used twice */
    uint64_t of[APP_COUNT][KEPT_SLOTS];
};

struct directory {
    struct volume_state state;
    struct rows rows;
    bool unmounted; /* the agent finds the mark, and no directory */
    /* mode m (undo.h) */
    uint32_t content;
    uint64_t installed_by; /* the last job that began to restore it */
    bool torn;             /* that job has not finished */
};

struct shelf { /* the volumes of one work directory; they outlive crashes and power cuts */
    struct shelf *next;
    const struct machine *machine;
    const struct work *work;
    struct directory directories[NAME_COUNT];
    struct point_keeper *keeper; /* of its latest agent process; NULL except in modes m and n */
};

struct tenant { /* a launch of a copy or a run */
    struct tenant *next;
    char id[64];
    uint64_t launch; /* its index in the log */
    enum app app;
    unsigned slot;
    unsigned mounts, writes; /* one bit for each name */
    bool exits;              /* it is of a bad version */
    uint64_t release;        /* the number that its command begins with, in mode m */
    struct shelf *shelf;
    bool runs;
    bool forgotten; /* with its agent, in mode n */
};

struct written {  /* what a slot must find in a volume */
    uint64_t row; /* 0: nothing */
    uint8_t mark[16];
    uint64_t since; /* launches up to this index do not count, because a restore has forgotten them */
};

struct keeping {
    struct shelf *shelves; /* also those that were lost */
    struct tenant *tenants;
    struct undo *undo; /* NULL except in modes m and n, which have their own judge and owner */
    /* kept_judge.c */
    struct position judged;
    struct command_batch *batch;
    uint64_t row;
    struct written written[NAME_COUNT][APP_COUNT][KEPT_SLOTS];
    struct record_seen {
        bool there, current;
        uint8_t mark[16];
    } records[KEPT_RECORDS]; /* by number, as of the last command */
    struct release {         /* the operator has given a volume up */
        uint8_t mark[16];
        uint64_t index;
    } releases[KEPT_RELEASES];
    unsigned release_count;
    /* kept_owner.c */
    bool strikes_source; /* of the next move, when the home changes */
};

/* ---- kept_agent.c ---- */

enum name kept_name(const char *name);
struct shelf *shelf_of(struct machine *m);
bool shelf_lost(const struct shelf *shelf);
bool directory_in_use(const struct keeping *kept, const struct shelf *shelf, enum name name);
/* Whether a launch with this mark could use it, once it is mounted. */
bool directory_lives(const struct directory *d, const uint8_t mark[16]);
struct tenant *tenant_of(const struct instance *task); /* NULL: it has no named volume */

/* ---- kept_judge.c ---- */

/* Its command runs now. Returns after how many milliseconds it exits by itself; 0: never. */
uint64_t tenant_start(struct cluster *c, struct tenant *t);
void tenant_end(struct cluster *c, struct tenant *t);
/* An agent is about to delete it. */
void kept_judge_removal(struct cluster *c, const struct shelf *shelf, enum name name);
/* The master has just applied this command. */
void kept_judge(struct host *h, struct position at, const uint8_t *command, size_t len);
/* The state has just gone back to the back-up. */
void kept_judge_restore(struct cluster *c, const struct state *state);
const struct shelf *shelf_of_volume(const struct keeping *kept, const struct volume *volume);

/* ---- kept_owner.c ---- */

void kept_new(struct cluster *c);
void kept_round(struct cluster *c);
void kept_agents_mend(struct cluster *c); /* ends drains, and gives up the agents whose work directory is lost */
void kept_sees_arrival(struct cluster *c, const struct volume *source);
/* After healing: every move must end, and every copy must run. Then all services and volumes are removed. */
void kept_end(struct cluster *c);

#endif
