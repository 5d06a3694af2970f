/* SPDX-License-Identifier: Apache-2.0
 * All masters restart from earlier disks, with the same incarnation.
 *
 * If only a side that has missed the lost entries is reachable, the masters cannot notice, and may let it write. The
 * volume then has two histories, which excuses synced_writes_stay and one_primary. Nothing excuses last_copy_stays:
 * every acknowledged row remains on some disk, unless an operator has chosen the other side. */
#include "model.h"

#include "scheduler/state/timeline.h"

__typeof__(timeline_lacks) __real_timeline_lacks, __wrap_timeline_lacks;
__typeof__(timeline_removed_epoch) __real_timeline_removed_epoch, __wrap_timeline_removed_epoch;
__typeof__(volume_is_disputed) __real_volume_is_disputed, __wrap_volume_is_disputed;

bool __wrap_timeline_lacks(const struct state *state, struct timeline_position position) {
    return model.bug != BUG_POSITION_IGNORED && !model.master_rollbacks.with_memory &&
           __real_timeline_lacks(state, position);
}

uint64_t __wrap_timeline_removed_epoch(const struct state *state, const uint8_t mark[16]) {
    return model.bug == BUG_MISSING_RECORD_DELETES ? EVERY_EPOCH : __real_timeline_removed_epoch(state, mark);
}

bool __wrap_volume_is_disputed(const struct replica_scene *scene, const struct volume *v) {
    return model.bug != BUG_OUTDATED_RECORD_ORDERS && __real_volume_is_disputed(scene, v);
}

void masters_roll_back(void) {
    struct world *w = &model.rig.w;
    SAY("the masters are rolled back");
    model.entry_count = 0;
    model.master_rollbacks.count++;
    assert_int_equal(state_restore(w->state, model.backup.data, model.backup.len, NULL), 0);
    w->index = state_applied_index(w->state);
    leader_change(after_ms(0, 3000));
    for (const struct host *h = model.hosts; h < model.hosts + HOSTS; h++) {
        uint64_t epoch = h->side.wanted.order.view.epoch;
        if (epoch > model.master_rollbacks.lost_epoch && (!the_volume() || epoch > the_volume()->epoch))
            model.master_rollbacks.lost_epoch = epoch;
    }
}

void rollbacks_follow_step(Conclave__Log__ReplicaStep__What what) {
    const struct volume *v = the_volume();
    if (!v || !model.master_rollbacks.lost_epoch) return;
    if (v->restored >= model.master_rollbacks.lost_epoch) {
        model.master_rollbacks.lost_epoch = 0;
    } else if (what == REPLICA_STEP(ALONE) || what == REPLICA_STEP(TRUST)) {
        model.master_rollbacks.forks += !model.master_rollbacks.forked;
        model.master_rollbacks.forked = true;
    }
}

void rollbacks_tick(void) {
    const struct host *discarded = model.master_rollbacks.discarded;
    if (discarded && !discarded->device.primary) model.master_rollbacks.discarded = NULL;
    for (size_t i = 0; !model.rollbacks && i <= model.row / 64; i++) {
        uint64_t missing = model.master_rollbacks.written.bits[i];
        for (const struct host *h = model.hosts; h < model.hosts + HOSTS; h++)
            missing &= ~h->disk.rows.bits[i];
        if (missing) model.broken = "last_copy_stays";
    }
}

static bool is_usable(const struct host *h) {
    return h && h->disk.exists && (!h->disk.inconsistent || h->metadata.salvageable);
}

static void side_choose(const struct volume *v) {
    const struct host *primary = host_of(v->home), *secondary = host_of(v->secondary);
    bool swaps = is_usable(secondary) && (!is_usable(primary) || !has_every_row(&primary->disk));
    const struct host *winner = swaps ? secondary : primary, *loser = swaps ? primary : secondary;
    SAY("the operator chooses h%u", winner->index);
    /* Without a fork, one side must have every row, so a choice discards none. */
    for (size_t i = 0; model.master_rollbacks.forked && loser && i < ROWS / 64; i++)
        model.master_rollbacks.written.bits[i] &= winner->disk.rows.bits[i] | ~loser->disk.rows.bits[i];
    if (model.master_rollbacks.forked) model.master_rollbacks.discarded = loser;
    masters_propose(COMMAND(volume_choose, .volume = v->number, .has_secondary = swaps, .secondary = swaps), false);
    model.choices++;
}

void operator_ends_rollback(void) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_level = true;
    config.level = REPLICA_ADOPT_LEVEL;
    if (state_config(model.rig.w.state)->level < config.level)
        masters_propose(COMMAND(config_set, .config = &config), false);
    else if (the_volume() && the_volume()->unconfirmed)
        side_choose(the_volume());
}
