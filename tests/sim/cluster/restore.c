/* SPDX-License-Identifier: Apache-2.0
 * Masters that go back to a back-up. The log goes on, so that its judges need not forget anything: before the first
 * command of one leader, every master puts the back-up in the place of its state and begins a new incarnation in it, as
 * `snapshot restore` does. Such a seed takes no snapshots, because none may be under way at that moment. */
#include <inttypes.h>

#include "base/check.h"
#include "kept.h"
#include "scheduler/planner/planner.h"

#define BACKUP_BYTES_MAX (64u << 20)

void restore_plan(struct cluster *c) {
    c->world->restore.planned = true;
    c->snapshot_bytes = 1u << 30;
    c->world->no_launches = true; /* what frameworks are told after a restore is not judged here */
}

void restore_save(struct state *state, struct buf *ret) {
    buf_init(ret, BACKUP_BYTES_MAX);
    state_snapshot_begin(state);
    for (bool end = false; !end;)
        CHECK(state_snapshot_more(state, 1u << 20, ret, &end) == 0);
    state_snapshot_end(state);
}

void restore_backup(struct cluster *c) {
    struct restore *restore = &c->world->restore;
    struct host *leader = nemesis_leader(c);
    if (leader == NULL || leader->applied == 0 || leader->applied != leader->entry_index) return;
    struct host *before = shim_enter(leader);
    restore->backup_index = leader->applied;
    restore_save(leader->state, &restore->backup);
    shim_enter(before);
}

void restore_begin(struct cluster *c) {
    c->world->restore.due = true;
    if (nemesis_leader(c) != NULL) host_crash(nemesis_leader(c));
}

static bool begins_term(const uint8_t *command, size_t len) {
    const struct command *decoded = NULL;
    struct command_batch *batch = command_batch_new();
    CHECK(command_batch_add(batch, command, len, &decoded, NULL) == 0);
    bool begins = decoded->message->leader_started != NULL;
    command_batch_free(batch);
    return begins;
}

void restore_apply(struct host *h, struct position at, const uint8_t *command, size_t len) {
    struct restore *restore = &h->c->world->restore;
    if (!restore->planned || at.n != 0) return;
    bool first = restore->due && at.index > restore->seen && begins_term(command, len);
    if (at.index > restore->seen) restore->seen = at.index;
    if (first) restore->index = at.index;
    if (at.index != restore->index) return;
    struct state_loader *loader = state_loader_new();
    CHECK(state_loader_data(loader, restore->backup.data, restore->backup.len, NULL) == 0);
    CHECK(state_loader_end(loader, NULL) == 0);
    state_loader_swap(loader, h->state);
    state_begin_incarnation(h->state, state_incarnation(h->state) + 1, at.index - 1);
    pool_state_replaced(h->pool); /* a real master would have been restarted */
    planner_state_replaced(h->planner);
    if (!first) return;
    restore->due = false;
    h->c->struck[STRIKE_RESTORE] = true;
    cluster_say(h->c, h, "goes back from entry %" PRIu64 " to %" PRIu64, at.index, restore->backup_index);
    if (h->c->world->kept != NULL) kept_judge_restore(h->c, h->state);
}

bool restore_forgot(const struct world *w, uint64_t launch) {
    return launch > w->restore.backup_index && launch < w->restore.index;
}
