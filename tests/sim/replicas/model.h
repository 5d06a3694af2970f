/* SPDX-License-Identifier: Apache-2.0
 * One replicated volume on three hosts. The state, the leader's plans and the rules of a side are the shipped ones:
 *
 *   drbd.c      a model of DRBD 8.4 with protocol C and fencing, and a writer on it
 *   agents.c    carries out what side.h asks for, late, and not always to the end
 *   masters.c   a log whose entries commit late or never, with changes of leader, back-ups and restores
 *   faults.c    what goes wrong, and when
 *
 * The invariants are synced_writes_stay and one_primary. When all has healed, the volume must become current. */
#ifndef CONCLAVE_TESTS_REPLICAS_MODEL_H
#define CONCLAVE_TESTS_REPLICAS_MODEL_H

#include "../../lib/cmocka_all.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/replicas/side.h"
#include "base/rng.h"
#include "planner_rig.h"
#include "scheduler/planner/replica_plan.h"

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
    X(RESTORE_BELIEVED, "restored masters act on their own record")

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
    struct rows rows;
};

struct device { /* the kernel's state */
    bool exists, primary, suspended, open, discards;
    enum side_link link;
    enum replica_disk disk, peer_disk;
    unsigned peer;
    uint8_t secret[16];
    uint64_t session, exposed;
    uint64_t notice_ms; /* when it finds out that its session is broken; 0: that is not */
    uint64_t synced_ms; /* when the resync ends of which it is the target; 0: none runs */
    bool writer;
    unsigned pending; /* the row that the writer waits for; 0: none */
};

struct job {
    enum side_action action;
    struct side_note note;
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
    uint64_t off_ms, frozen_ms, failing_ms, killed_ms, cut_ms, unheard_ms;
    bool halts;
    struct disk disk;
    struct device device;
    bool has_note, has_plain;
    struct side_note note;
    /* the agent */
    bool runs, has_side;
    struct side side;
    struct replica_report report;
    struct job jobs[2];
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
    /* the masters */
    struct rig rig;
    uint64_t term, down_ms, slow_ms;
    uint32_t cursor;
    struct entry entries[IN_FLIGHT];
    unsigned entry_count;
    struct buf backup;
    unsigned steps[REPLICA_STEP(PROGRESS) + 1], restores;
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
const char *drbd_attach(struct host *h, bool may_be_blank);
const char *drbd_connect(struct host *h, unsigned peer, const uint8_t secret[16], bool discards);
void drbd_disconnect(struct host *h);
const char *drbd_promote(struct host *h, bool fenced, bool forced);
void drbd_resume(struct host *h);
void drbd_demote(struct host *h);
void drbd_down(struct host *h);
struct side_facts drbd_facts(const struct host *h);

/* ---- agents.c ---- */

void agent_tick(struct host *h);
void agent_kill(struct host *h);
void host_power_cut(struct host *h, uint64_t until_ms);
void channel_send(struct channel *channel, struct message *message);
const struct message *channel_receive(struct channel *channel);

/* ---- masters.c ---- */

void masters_open(void);
void masters_close(void);
void masters_tick(void);
const struct volume *the_volume(void); /* NULL: restored masters do not know it yet */
void link_drop(struct host *h);
void leader_change(uint64_t down_ms);
void masters_back_up(void);
void masters_restore(void);
void masters_propose(const struct command *command, bool of_plan);

/* ---- faults.c ---- */

void faults_tick(void);
void faults_heal(void);

#endif
