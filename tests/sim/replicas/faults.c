/* SPDX-License-Identifier: Apache-2.0
 * Faults come at random, and more often at the moments in which the sides or the log are about to change. */
#include "model.h"

static uint64_t until_ms(void) {
    return after_ms(200, chance(50) ? 3000 : 15000);
}

static struct host *victim_draw(void) {
    const struct volume *v = the_volume();
    const struct agent *agent = !v || chance(10) ? NULL
                                : chance(60)     ? volume_agent(model.rig.w.state, v)
                                                 : volume_secondary(model.rig.w.state, v);
    return &model.hosts[agent ? agent->number - 1 : rng_below(&model.rng, HOSTS)];
}

static const char *host_strike(struct host *h) {
    switch (rng_below(&model.rng, model.restores_disks ? 14 : 12)) {
    case 0:
    case 1:
        host_power_cut(h, until_ms());
        return "loses power";
    case 2:
        h->cut_ms = h->unheard_ms = until_ms();
        return "is cut off";
    case 3:
    case 4:
        h->cut_ms = until_ms();
        return "cannot reach its peer";
    case 5:
        h->unheard_ms = until_ms();
        return "cannot reach the masters";
    case 6:
        h->frozen_ms = until_ms();
        return "is frozen";
    case 7:
        h->killed_ms = after_ms(0, chance(70) ? 300 : 10000);
        agent_kill(h);
        return "loses its agent";
    case 8:
        if (!model.acknowledged_count) return "is spared"; /* The conversion would be called off. */
        h->failing_ms = until_ms();
        return "has a failing disk";
    case 9:
        h->halts = !lasts(h->off_ms);
        return "shuts down";
    case 10:
        h->hung_ms = after_ms(200, chance(50) ? 8000 : 40000);
        return "has a hung disk";
    case 11:
        host_clone(h);
        return "is cloned";
    default:
        host_restore(h, &h->snapshots[chance(50)], until_ms());
        return "boots from a snapshot";
    }
}

static void masters_strike(void) {
    const struct volume *v = the_volume();
    uint64_t kind = rng_below(&model.rng, 10);
    SAY("the masters are struck by fault %" PRIu64, kind);
    if (kind < 2) leader_change(after_ms(0, 1000));
    if (kind == 2) leader_change(until_ms());
    if (kind == 3 || kind == 4) model.slow_ms = until_ms();
    if ((kind == 5 || kind == 6) && v && volume_on_device(v)) masters_back_up();
    if (kind == 7 && model.acknowledged_count) (model.master_rollbacks.enabled ? masters_roll_back : masters_restore)();
    if (kind > 7 && v)
        masters_propose(COMMAND(volume_move, .volume = v->number,
                                .agent_id = state_agent(model.rig.w.state, victim_draw()->index + 1)->id),
                        false);
}

static bool is_delicate(void) {
    for (const struct host *h = model.hosts; h < model.hosts + HOSTS; h++)
        if (h->runs && h->has_side && (h->report.ask == ASK_CURRENT || h->device.disk == DISK_DISKLESS)) return true;
    return false;
}

static void reshape_tick(void) {
    uint64_t kind = rng_below(&model.rng, 300);
    if (kind < 2) masters_ask_growth();
    if (kind == 2) victim_draw()->full_ms = until_ms();
    if (kind == 3 && the_volume()) model.regroup_epoch = the_volume()->epoch;
}

void faults_tick(void) {
    if (model.reshapes) reshape_tick();
    for (struct host *h = model.hosts; model.restores_disks && model.acknowledged_count && h < model.hosts + HOSTS;
         h++) {
        if (chance(5)) snapshot_take(h, &h->snapshots[0]);
        if (rng_below(&model.rng, 400) == 0) snapshot_take(h, &h->snapshots[1]);
    }
    /* Half of the time, a restored disk gets the chance to recover before the next fault. */
    if (model.restores_disks && model.rollbacks % 2 && !volume_is_whole() && chance(80)) return;
    if (rng_below(&model.rng, 1000) >= (is_delicate() ? 60 : 15)) return;
    do {
        if (chance(30)) {
            masters_strike();
        } else {
            struct host *h = victim_draw();
            const char *what = host_strike(h);
            SAY("h%u %s", h->index, what);
        }
    } while (chance(35));
}

void faults_heal(void) {
    SAY("all is healed");
    model.slow_ms = model.regroup_epoch = 0;
    for (struct host *h = model.hosts; h < model.hosts + HOSTS; h++)
        h->off_ms = h->frozen_ms = h->failing_ms = h->hung_ms = h->killed_ms = h->cut_ms = h->unheard_ms = h->full_ms =
            0;
}
