/* SPDX-License-Identifier: Apache-2.0
 * One replicated volume on three hosts. The state, the leader's plans and the rules of a side are the shipped ones:
 *
 *   drbd.c      a model of DRBD 8.4 with protocol C and fencing, and a writer on it
 *   agents.c    carries out what side.h asks for, late, and not always to the end
 *   masters.c   a log whose entries commit late or never, with changes of leader, back-ups and restores
 *   faults.c    what goes wrong, and when
 *   restores.c  snapshots, restored disks and clones, and the limits within which no write may be lost
 *   rollbacks.c all masters restart from earlier disks without being told
 *   scenes.c    directed schedules for what random faults seldom find
 *
 * The invariants are synced_writes_stay, one_primary, last_copy_stays and file_system_fits. When all has healed, the
 * volume must become current. */
#ifndef CONCLAVE_TESTS_REPLICAS_MODEL_H
#define CONCLAVE_TESTS_REPLICAS_MODEL_H

#include "../../lib/cmocka_all.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/replicas/side.h"
#include "base/rng.h"
#include "planner_rig.h"
#include "scheduler/planner/replica_verdict.h"

#define HOSTS     3
#define TICK_MS   100
#define ROWS      8192
#define SIZE      (UINT64_C(64) << 20)
#define HISTORY   256
#define IN_FLIGHT 64
#define BUGS(X)                                                                                                        \
    X(RESUMES_UNASKED, "rule 1: a primary resumes writes without the log")                                             \
    X(RESTART_FORGETS, "rule 1: a restarted agent takes the last entry for its own")                                   \
    X(STALE_PROMOTED, "rule 2: a secondary is promoted although the log calls it stale")                               \
    X(EPOCH_IGNORED, "rule 3: apply takes a step of an earlier epoch")                                                 \
    X(DISK_BELIEVED, "rule 2: a disk that was attached anew counts as complete")                                       \
    X(CLAIM_UNSPENT, "rule 3: a primary goes on alone after it has reported its secondary as current")                 \
    X(RESUMES_BEFORE_KILL, "an old primary resumes writes before it kills its writer")                                 \
    X(RESTORE_BELIEVED, "restored masters act on their own record")                                                    \
    X(KEY_KEPT, "rule 4: a side keeps its key, and so its proof, when it boots")                                       \
    X(CRASH_IS_CLEAN, "rule 4: a crash counts as a clean stop")                                                        \
    X(CLEAN_STOP_REPLAYED, "rule 4: a clean stop counts although the peer has moved on")                               \
    X(ABORTED_VERIFY_COUNTS, "rule 4: an aborted verify proves the session")                                           \
    X(DIFFERENCES_KEPT, "rule 4: the differences that a verify finds are not resynced")                                \
    X(DIRECTION_UNSETTLED, "rule 5: a rebooted primary connects to a complete secondary")                              \
    X(SOLE_SOURCE_KEPT, "rule 5: a restored primary believes that it has not connected since")                         \
    X(ECHO_IGNORED, "a side that is behind a witness is trusted")                                                      \
    X(CHOICE_REPLAYED, "a restored side consumes an old choice again")                                                 \
    X(AHEAD_IGNORED, "a restored side is overwritten from a disk that had failed")                                     \
    X(HANG_UNSEEN, "a hung disk is not reported")                                                                      \
    X(BLOCKED_UNSEEN, "an agent that its disk has blocked is taken for one that was stopped")                          \
    X(STALLED_GOES_ALONE, "a primary with an overdue heartbeat may write alone")                                       \
    X(SMALL_PEER_CONNECTS, "a secondary that has missed a resize connects before it is enlarged")                      \
    X(MISSING_RECORD_DELETES, "a replica without a record is deleted")                                                 \
    X(OUTDATED_RECORD_ORDERS, "masters that were rolled back give orders by their outdated record")                    \
    X(POSITION_IGNORED, "a view from a lost history passes for an old one")

enum bug {
    BUG_NONE,
#define BUG_ENUM(name, text) BUG_##name,
    BUGS(BUG_ENUM)
#undef BUG_ENUM
        BUG_COUNT
};

struct rows {
    uint64_t bits[ROWS / 64];
};

struct disk { /* It outlives a power cut. */
    bool exists, inconsistent, outdated, crashed;
    uint64_t current, bitmap, history[HISTORY]; /* DRBD's generation identifiers */
    unsigned history_count;
    uint64_t backing_bytes, device_bytes; /* the image, and the size that DRBD last agreed on */
    uint64_t file_system_bytes;           /* part of the data, so a resync copies it */
    struct rows rows;                     /* each is one block */
    struct rows marks;                    /* DRBD's bitmap. A resync copies only what either side has marked */
    unsigned last_row;                    /* its extent is in the activity log */
};

struct snapshot { /* of all that a host has on its disk */
    bool taken, has_metadata, has_heartbeat, has_plain;
    struct disk disk;
    struct replica_metadata metadata;
    struct heartbeat_record heartbeat;
};

enum restore_state {
    RESTORE_NONE,
    RESTORE_HIDDEN, /* no witness has shown the side a later heartbeat */
    RESTORE_WITNESSED
};

struct device { /* the kernel's state */
    bool exists, primary, suspended, open, discards, checksums;
    enum side_link link;
    enum replica_disk disk, peer_disk;
    unsigned peer;
    uint8_t secret[16];
    uint64_t session, exposed;
    uint64_t notice_ms;   /* when it finds out that its session is broken; 0: that is not */
    uint64_t synced_ms;   /* when the resync ends of which it is the target; 0: none runs */
    uint64_t verified_ms; /* when the verify ends that it has started; 0: none runs */
    uint64_t waiting_ms;  /* for how long a write has waited for a hung peer */
    uint32_t read_sectors;
    bool writer;
    unsigned pending; /* the row that the writer waits for; 0: none */
};

enum { LANE_DEVICE, LANE_FILES, LANE_HEARTBEAT, LANES };

struct job {
    enum side_action action;
    struct replica_metadata metadata;
    struct heartbeat_record heartbeat;
    uint64_t effect_ms, end_ms;
    bool performed, orphan;
    const char *error;
};

struct message {
    uint64_t due_ms;
    bool has_report;
    union {
        struct replica_report report;
        struct replica_order order;
    };
};

struct channel {
    struct message items[IN_FLIGHT], last;
    unsigned first, count;
    bool has_last;
};

struct host {
    unsigned index;
    uint8_t uuid[16];
    /* Each fault lasts until that time. */
    uint64_t off_ms, frozen_ms, failing_ms, hung_ms, killed_ms, cut_ms, unheard_ms, full_ms;
    bool halts;
    struct disk disk;
    struct device device;
    bool has_metadata, has_plain;
    struct replica_metadata metadata;
    bool has_heartbeat, rebooted; /* the latter: since the metadata were written */
    struct heartbeat_record heartbeat;
    struct snapshot snapshots[2]; /* a recent one and an old one */
    enum restore_state restore;
    struct heartbeat_record restored_heartbeat;
    bool uncovered, asked_alone; /* since that restore */
    /* the agent */
    bool runs, has_side;
    struct side side;
    struct replica_report report;
    struct job jobs[LANES];
    /* the leader's end of its link */
    bool linked, reported, has_report;
    uint64_t heard_ms, changed_ms;
    struct replica_report seen;
    struct channel up, down;
};

struct entry {
    uint64_t due_ms, term;
    bool of_plan;
    uint8_t bytes[1024];
    size_t len;
};

struct model {
    struct rng rng;
    enum bug bug;
    bool traces;
    uint64_t now_ms, serial;
    const char *broken; /* the invariant; NULL: none is */
    struct host hosts[HOSTS];
    unsigned row, acknowledged_count;
    struct rows acknowledged;
    uint64_t acknowledged_ms;
    struct host clone;   /* of one of them. The leader rejects it, so it never gets an order */
    bool restores_disks; /* in this seed */
    bool beyond_limit;   /* the faults since the volume was last whole may lose writes: restores.c */
    unsigned rollbacks, clones, excused_losses, choices, verifies, wipes;
    /* the masters */
    struct replica_witnesses witnesses;
    struct rig rig;
    uint64_t term, down_ms, slow_ms;
    uint32_t cursor;
    struct entry entries[IN_FLIGHT];
    unsigned entry_count;
    struct buf backup;
    unsigned steps[REPLICA_STEP(GROW) + 1], restores;
    bool reshapes;          /* in this seed, the volume grows and its secondary is moved */
    uint64_t regroup_epoch; /* at this epoch, its mount group wants the secondary on the third host */
    unsigned lone_resizes, size_refusals, regroups;
    struct {
        bool enabled; /* in this seed, in place of restored backups and restored agents */
        unsigned count, forks;
        uint64_t lost_epoch;          /* the highest that a side had at a rollback, until the masters have adopted it */
        bool forked;                  /* the masters acted on an outdated record before any side could contradict it */
        struct rows written;          /* every acknowledged row of every history that no operator has discarded */
        const struct host *discarded; /* the side that an operator chose against, until it has stopped writing */
        bool with_memory;             /* so the log positions of the lost history prove nothing */
    } master_rollbacks;
};

extern struct model model;

#define SAY(...)                                                                                                       \
    (model.traces   ? (void)printf("%7.1f ", (double)model.now_ms / 1000), (void)printf(__VA_ARGS__),                  \
     (void)puts("") : (void)0)

static inline bool chance(unsigned percent) {
    return rng_below(&model.rng, 100) < percent;
}
static inline uint64_t after_ms(uint64_t least, uint64_t most) {
    return model.now_ms + rng_between(&model.rng, least, most);
}
static inline bool lasts(uint64_t until_ms) {
    return model.now_ms < until_ms;
}
static inline bool host_computes(const struct host *h) {
    return !lasts(h->off_ms) && !lasts(h->frozen_ms);
}

/* ---- drbd.c. Each command returns NULL, or why it has failed. ---- */

void drbd_tick(void);
void drbd_power_cut(struct host *h);
const char *drbd_attach(struct host *h, bool may_be_blank, uint64_t size);
/* ACT_RESIZE and ACT_GROW. */
const char *drbd_resize(struct host *h, const struct replica_metadata *metadata);
const char *drbd_file_system_grow(struct host *h);
const char *drbd_connect(struct host *h, unsigned peer, const uint8_t secret[16], bool discards, bool checksums);
void drbd_disconnect(struct host *h);
const char *drbd_promote(struct host *h, bool fenced, bool forced);
void drbd_resume(struct host *h);
void drbd_demote(struct host *h);
const char *drbd_verify(struct host *h);
void drbd_invalidate(struct host *h);
/* The disk as a power cut at this moment would leave it. */
struct disk drbd_disk_after_crash(const struct host *h);
void drbd_down(struct host *h);
struct side_facts drbd_facts(const struct host *h);

/* ---- agents.c ---- */

void agent_tick(struct host *h);
void agent_kill(struct host *h);
void host_power_cut(struct host *h, uint64_t until_ms);
void channel_send(struct channel *channel, struct message *message);
const struct message *channel_receive(struct channel *channel);

/* ---- masters.c ---- */

void masters_open(uint32_t level);
void masters_close(void);
void masters_tick(void);
const struct volume *the_volume(void); /* NULL: restored masters do not know it yet */
void link_drop(struct host *h);
void leader_change(uint64_t down_ms);
void masters_back_up(void);
void masters_ask_growth(void);
void masters_restore(void);
void masters_propose(const struct command *command, bool of_plan);

/* ---- faults.c ---- */

void faults_tick(void);
void faults_heal(void);

/* ---- restores.c ---- */

struct host *host_of(const uint8_t uuid[16]); /* NULL: there is none */
bool has_every_row(const struct disk *disk);
void snapshot_take(const struct host *h, struct snapshot *ret);
void host_restore(struct host *h, const struct snapshot *snapshot, uint64_t off_ms);
void host_clone(const struct host *h);
void restore_witness(struct host *h, const struct replica_order *order);
void restores_tick(void);
bool volume_is_whole(void);
/* Whether the manual admits that acknowledged writes are lost now. */
bool loss_is_excused(void);
/* Chooses a side if the manual says that the volume waits for that. Returns false if only a backup is left. */
bool operator_act(void);

/* ---- rollbacks.c ---- */

void masters_roll_back(void);
void rollbacks_follow_step(Conclave__Log__ReplicaStep__What what);
void rollbacks_tick(void);
/* Does what the alarms about a rollback advise. */
void operator_ends_rollback(void);

/* ---- scenes.c ---- */

void model_open(uint64_t seed, uint32_t level, enum bug bug, bool traces);
void model_tick(void);
/* Returns the first invariant that a scene breaks, or NULL. */
const char *scenes_run(enum bug bug);

#endif
