/* SPDX-License-Identifier: Apache-2.0
 * Mode d: agents and frameworks around the masters. What runs is what is shipped: of the masters also master.c with
 * sessions, offers, the agents' links and the scheduler's API; of the agents everything from their links to the engine.
 * What is simulated:
 *
 *   pipe.c       connections; links.c (link.h) and exchange.c (http.h) over them
 *   master.c     a master's process, and what the judges see of it
 *   agent.c      an agent's process
 *   work.c       its work directory: store.h, journal.h, container_dir.h, task_dir.h
 *   tasks.c      its host: runner.h, strays.h, shims and the tasks that they run
 *   client.c  frameworks: they accept, launch, kill, acknowledge, reconcile and fail over, late or not at all
 *   quotas.c     an operator who changes the weights, guarantees and limits of their roles
 *   fates.c      the invariants: what a task has lived, and what its framework was told
 *   harm_agents.c  what is done to agents and frameworks, and how all ends */
#ifndef CONCLAVE_TESTS_CLUSTER_WORLD_H
#define CONCLAVE_TESTS_CLUSTER_WORLD_H

#include "agent/config.h"
#include "agent/host/strays.h"
#include "agent/link/uplink.h"
#include "cluster.h"
#include "pipe.h"

struct work;   /* a work directory */
struct client; /* client.c */
struct fate;   /* fates.c */

struct sim_agent { /* an agent's process: the shipped parts, without HTTP, DNS and TLS */
    struct agent_config config;
    struct agent_profile profile;
    struct store store;
    struct tasks_scope scope;
    struct containment containment;
    struct strays strays;
    struct resources offered;
    uv_timer_t strays_timer;
    uv_timer_t stall_timer; /* these three are used only in mode i */
    struct stall_facts disk;
    struct stall_verdict stall;
    struct uplink *uplink;
    struct volumes *volumes; /* NULL but in modes f and l, and with reservations */
    struct fabric *fabric;   /* NULL but in mode l and some seeds of mode e */
    struct engine *engine;
    struct agent_backups *backups; /* NULL except in mode n */
    struct agent_steps *steps;     /* NULL except in mode q */
    bool stopping;
};

struct machine { /* of an agent: what outlives its process */
    struct host *h;
    struct resources total;
    struct work *work;
    struct buf views; /* its file meta/networks */
    struct queue shims;
    uint32_t pids;
    unsigned boot;
    struct sim_agent *process; /* NULL: it does not run */
    uint64_t whole_us;         /* when all that it has was last in one offer */
};

/* Steps of a task's life in whose middle the leader may be struck. */
enum step { STEP_NONE, STEP_LAUNCH, STEP_REPORT, STEP_ACKNOWLEDGE, STEP_KILL, STEP_COUNT };

struct restore {  /* restore.c */
    bool planned; /* this seed has one */
    bool due;
    struct buf backup;
    uint64_t backup_index, index; /* 0: not yet */
    uint64_t seen;                /* the highest index that a master has applied */
};

struct world {
    struct cluster *c;
    struct machine machines[ALL_AGENTS_MAX];
    unsigned machine_count;
    struct client *frameworks[FRAMEWORKS_MAX];
    unsigned framework_count;
    struct copies *copies;       /* copies.h; NULL in mode d */
    struct keeping *kept;        /* kept.h; NULL except in modes f, m and n */
    struct stock *stock;         /* stock.h; NULL: this seed has no reservations */
    struct attempts *attempts;   /* batches.h; NULL but in mode g */
    struct exclusive *exclusive; /* exclusive.h; NULL but in mode h */
    struct revisions *revisions; /* revisions.h; NULL except in mode k */
    struct restore restore;
    struct fate **fates;
    size_t fate_count, fate_cap;
    bool strays;                       /* a work directory was lost: an agent may offer less than before */
    bool no_launches;                  /* frameworks decline every offer */
    bool closing;                      /* all is healed: frameworks launch nothing more */
    uint64_t link_bytes, stream_bytes; /* what a connection holds back; 0: as much as the real one */
    uint64_t launched, told;
    enum step ambush; /* the leader is struck so long after the next of these */
    uint64_t ambush_us;
    bool ambush_cuts, ambush_agent; /* the leader is cut off, not ended; or it is the agent that loses power */
    unsigned ambush_place;          /* of that agent */
    bool calm;                      /* no leader is struck any more */
    uint64_t rest_us;               /* when all tasks had ended */
};

/* ---- world.c ---- */

void world_new(struct cluster *c);
struct host *world_host(struct cluster *c, const char *address); /* with or without a port; NULL: nobody's */
struct machine *world_machine(const struct host *h);
size_t world_link_bytes(const struct cluster *c, size_t max);
size_t world_stream_bytes(const struct cluster *c, size_t max);
/* An agent's resources were offered. */
void world_offered(struct world *w, const char *agent_id, const struct resources *offered);
/* Runs in the process that is there now, unless it has died by then. */
void world_soon(struct host *h, uint64_t us, void (*run)(void *ctx), void *ctx);
/* Runs on the machine, whatever has become of its processes. */
void world_at(struct host *h, uint64_t us, void (*run)(void *ctx), void *ctx);
void world_event(void *data); /* EVENT_WORLD */

/* ---- master.c ---- */

/* As replica_open, with all that a master has above it. */
int master_start(struct host *h, const struct replica_config *config, struct err *err);

/* ---- agent.c ---- */

void agent_start(struct machine *m);
/* Ends a turn of the loop in mode i: queued orders run, unless the disk hangs. */
void agent_turn(struct machine *m);
void agent_crash(struct machine *m);
void agent_restart(struct machine *m, uint64_t us);
bool agent_stranded(const struct machine *m); /* it knows no master that is still one */
/* All its tasks have ended, and everything about them is acknowledged. */
bool agent_idle(const struct machine *m);

/* ---- work.c ---- */

struct work *work_new(struct cluster *c);
const char *work_agent_id(const struct work *w); /* "": not registered yet */
const uint8_t *work_uuid(const struct work *w);
/* What was not synced when the power failed may be lost. */
void work_power_lost(struct work *w, struct cluster *c);

/* The directory of a launch, for its shim. */
struct launch_files;
struct shim;
struct launch_files *work_launch(struct work *w, const char *path);
/* Takes the lock and writes the start marker; false: another shim has it, it has started before, or it is gone. */
bool work_launch_start(struct launch_files *f, struct shim *shim, uint32_t pid, uint64_t at_ms);
void work_launch_up(struct launch_files *f);
uint64_t work_launch_lease(const struct launch_files *f); /* until when it may run, by its host's clock */
/* Its shim has ended; NULL: without a record. */
void work_launch_end(struct launch_files *f, const struct exit_record *record);
struct shim *work_launch_shim(const struct launch_files *f);

/* ---- tasks.c ---- */

uint32_t shim_pid(const struct shim *shim);
void tasks_power_lost(struct machine *m);
void tasks_kill_strays(struct machine *m);          /* those of a work directory that was lost */
void tasks_kill_one(struct machine *m, uint64_t n); /* its shim, as the kernel does when memory is short */
unsigned tasks_running(const struct machine *m);    /* shims that have not ended */
unsigned tasks_running_named(const struct machine *m, const char *id_prefix);
bool tasks_have(const struct machine *m, const char *id); /* also while it is starting */
void tasks_unwatch(struct machine *m);                    /* the agent's process is gone */

/* ---- client.c ---- */

struct client *client_new(struct cluster *c, unsigned n);
void client_crash(struct client *f);
/* It knows the end of all its tasks, and owes no acknowledgement. */
bool client_settled(const struct client *f);

/* ---- restore.c ---- */

/* The seed will have a restore. Call it before the masters start. */
void restore_plan(struct cluster *c);
void restore_save(struct state *state, struct buf *ret);
void restore_backup(struct cluster *c);
/* The leader crashes, and the next one begins with the back-up. */
void restore_begin(struct cluster *c);
/* The master is about to apply this command. */
void restore_apply(struct host *h, struct position at, const uint8_t *command, size_t len);
/* Whether the restored masters know nothing of the launch. */
bool restore_forgot(const struct world *w, uint64_t launch);

/* ---- quotas.c ---- */

char *quotas_role(const struct cluster *c, unsigned framework); /* NULL: it names none */
void quotas_round(struct cluster *c);
void quotas_ambush(struct cluster *c, unsigned framework); /* it is about to send an ACCEPT */
void quotas_reset(struct cluster *c);

/* ---- fates.c ---- */

struct fate {                       /* of one task; ids are never used twice */
    unsigned framework, generation; /* a framework that was removed begins anew */
    char id[32], agent_id[128];
    bool asked;    /* its ACCEPT is under way: to ask about the task might overtake it */
    bool answered; /* it was answered 202 */
    bool killed;   /* its framework asked for its end */
    unsigned starts;
    bool runs, ended;
    const struct machine *on;
    bool well;                    /* it ended by itself, with status 0 */
    uint32_t told;                /* last state that its framework was told; UINT32_MAX: none */
    bool told_end, told_for_good; /* LOST may be taken back: its agent was away */
    bool excused;                 /* its framework was removed */
    struct fate_update {
        uint8_t uuid[16];
        uint32_t state;
        uint64_t answered_us; /* when its acknowledgement was answered; 0: not yet */
    } updates[12];
    unsigned update_count;
    uint8_t made[8][16]; /* updates that its agent noted */
    unsigned made_count;
    bool doubtful; /* its agent was away or lost power: some of them may be lost */
};

struct fate *fate_new(struct world *w, unsigned framework, unsigned generation);
struct fate *fate_find(struct world *w, const char *task_id); /* NULL: none of ours */
/* Its command runs now. */
void fate_start(struct machine *m, const char *task_id);
void fate_end(struct machine *m, const char *task_id, bool well);
/* An UPDATE event that was sent at `sent_us`; `uuid` NULL: it wants no acknowledgement. */
void fate_told(struct world *w, struct fate *f, uint32_t state, bool by_master, const char *text, const uint8_t *uuid,
               uint64_t sent_us);
void fate_made(struct world *w, const char *task_id, const uint8_t uuid[16]);
void fates_doubt(const struct machine *m); /* all tasks of its agent */
void fate_acknowledged(struct fate *f, const uint8_t uuid[16], uint64_t answered_us);
/* Its framework was removed, or its agent's work directory is lost: nobody is told its end. */
bool fate_excused(const struct world *w, const struct fate *f);
void fates_end(struct world *w);

/* ---- failover_workload.c ---- */

/* Returns NULL unless the agent shares its machine with a master. */
struct host *failover_master_beside(const struct machine *m);

/* ---- maintenance.c ---- */

void maintenance_round(struct cluster *c);
void maintenance_end(struct cluster *c);   /* after healing: no machine stays in the schedule */
void maintenance_clear(struct cluster *c); /* ends all windows */
/* Asks to take one machine out of the schedule. Returns whether the leader has none in it. */
bool maintenance_mend(struct cluster *c);
void maintenance_judge(struct host *h); /* the master has just applied a command */
struct slot;
void maintenance_judge_launch(struct cluster *c, const struct state *state, const struct slot *slot);

/* ---- harm_agents.c ---- */

void machine_power_cut(struct machine *m, uint64_t ms);
void world_harm(struct cluster *c);
/* Lets one leader last, and then cuts the power of an agent that has just started a task. */
void world_opening(struct cluster *c);
void world_step(struct cluster *c, enum step step, const struct host *agent); /* has begun; NULL: not at an agent */
void world_calm(struct cluster *c);                                           /* before nemesis_heal */
/* After it: all tasks end, everybody is told, all resources are free again. */
void world_heal(struct cluster *c);

#endif
