/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs of the replica; see consensus.c. */
#include "consensus/log/entry.h"
#include "consensus/log/known_nodes.h"
#include "consensus/log/store.h"
#include "consensus/raft/guard.h"
#include "consensus/replica/app_loader.h"
#include "consensus/replica/applier.h"
#include "consensus/replica/disk_stall.h"
#include "mutant.h"

/* ---- SNAPSHOT_EARLY, BATCH_HALF, RESTORE_SKIPPED: the applier ---- */

void __real_applier_add_step(struct applier *a, struct applier_step *step);
void __wrap_applier_add_step(struct applier *a, struct applier_step *step);
void __real_applier_turn(struct applier *a, uint64_t slice_us);
void __wrap_applier_turn(struct applier *a, uint64_t slice_us);
bool __real_entry_iter_next(struct entry_iter *it, const uint8_t **ret_command, size_t *ret_len);
bool __wrap_entry_iter_next(struct entry_iter *it, const uint8_t **ret_command, size_t *ret_len);
int __real_app_loader_restore(const struct replica_app *app, void *loader, struct err *err);
int __wrap_app_loader_restore(const struct replica_app *app, void *loader, struct err *err);

/* The snapshot is taken before the entries that wait. */
void __wrap_applier_add_step(struct applier *a, struct applier_step *step) {
    bool early = MUTANT(SNAPSHOT_EARLY) && step->run && !applier_idle(a);
    __real_applier_add_step(a, step);
    if (!early) return;
    queue_remove(&step->queue);
    queue_push(a->steps.next, &step->queue);
}

static bool turn_begins;

void __wrap_applier_turn(struct applier *a, uint64_t slice_us) {
    turn_begins = true;
    __real_applier_turn(a, slice_us);
}

/* An entry that a turn finds half applied ends there. */
bool __wrap_entry_iter_next(struct entry_iter *it, const uint8_t **ret_command, size_t *ret_len) {
    bool resumed = turn_begins && it->left < it->count;
    if (it->left > 0) turn_begins = false; /* the walk that admits the entry has ended before */
    return !(resumed && MUTANT(BATCH_HALF)) && __real_entry_iter_next(it, ret_command, ret_len);
}

int __wrap_app_loader_restore(const struct replica_app *app, void *loader, struct err *err) {
    return app->loaded && MUTANT(RESTORE_SKIPPED) ? 0 : __real_app_loader_restore(app, loader, err);
}

/* ---- READ_UNAPPLIED: no index to wait for ---- */

int __real_guard_read_index(struct guard *g, struct guard_read *read);
int __wrap_guard_read_index(struct guard *g, struct guard_read *read);
int __real_guard_read_follower(struct guard *g, struct guard_read *read);
int __wrap_guard_read_follower(struct guard *g, struct guard_read *read);

static void (*read_cb)(struct guard_read *read, int status, uint64_t index); /* all reads of a replica have the same */

static void on_read(struct guard_read *read, int status, uint64_t index) {
    (void)index;
    read_cb(read, status, 0);
}

static struct guard_read *unapplied(struct guard_read *read) {
    if (!MUTANT(READ_UNAPPLIED) || read->cb == on_read) return read;
    read_cb = read->cb;
    read->cb = on_read;
    return read;
}

int __wrap_guard_read_index(struct guard *g, struct guard_read *read) {
    return __real_guard_read_index(g, unapplied(read));
}

int __wrap_guard_read_follower(struct guard *g, struct guard_read *read) {
    return __real_guard_read_follower(g, unapplied(read));
}

/* ---- BAR_IGNORED, DIRECTORY_IGNORED: who may take part ---- */

uint64_t __real_store_non_voting(const struct store *s);
uint64_t __wrap_store_non_voting(const struct store *s);
int __real_known_nodes_meet(struct known_nodes *known_nodes, uint64_t id, uint64_t directory, const uint64_t *members,
                            unsigned n_members, struct err *err);
int __wrap_known_nodes_meet(struct known_nodes *known_nodes, uint64_t id, uint64_t directory, const uint64_t *members,
                            unsigned n_members, struct err *err);

uint64_t __wrap_store_non_voting(const struct store *s) {
    return MUTANT(BAR_IGNORED) ? 0 : __real_store_non_voting(s);
}

int __wrap_known_nodes_meet(struct known_nodes *known_nodes, uint64_t id, uint64_t directory, const uint64_t *members,
                            unsigned n_members, struct err *err) {
    int rc = __real_known_nodes_meet(known_nodes, id, directory, members, n_members, err);
    return rc == ERR_FORBIDDEN && MUTANT(DIRECTORY_IGNORED) ? 0 : rc;
}

/* ---- ONE_FAST_ENOUGH: a slow leader takes one voter for a majority ---- */

void __real_disk_stall_tick(struct disk_stall *s, uint64_t now_ms);
void __wrap_disk_stall_tick(struct disk_stall *s, uint64_t now_ms);
unsigned __real_core_voters(const struct raft *core);
unsigned __wrap_core_voters(const struct raft *core);

static bool miscounts;

void __wrap_disk_stall_tick(struct disk_stall *s, uint64_t now_ms) {
    miscounts = MUTANT(ONE_FAST_ENOUGH);
    __real_disk_stall_tick(s, now_ms);
    miscounts = false;
}

unsigned __wrap_core_voters(const struct raft *core) {
    return miscounts ? 1 : __real_core_voters(core);
}
