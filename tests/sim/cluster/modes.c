/* SPDX-License-Identifier: Apache-2.0
 * The modes of the simulator, and a whole seed from start to verdict.
 *
 *   a islands   append, cut the leader (and perhaps a follower with it) off within 0-30 ms, heal or cut again; one way
 *   b mix       islands, and everything else: crashes of one, many, all; weather on the network; disks that fail, fill
 *               up and drag; clocks that drift; pauses, transfers, changes of the membership
 *   c hammer    one append, then a cut at once, over and over (Raft, figure 8), with phases of traffic in between
 *   d tasks     agents and frameworks around whole masters (world.h), and all of them are struck
 *   e services  the same with services and a job, which their owner keeps changing (copies.h)
 *   f volumes   the same with services that keep data, moves of their volumes, and restores of the masters (kept.h)
 *   g batches   the same with arrays, lines and gangs, which evict and wait for each other (batches.h)
 *   h leases    the same with exclusive copies, under clocks whose rates differ by up to 10% (exclusive.h)
 *   i health    lasting partial faults, under which the cluster's claims about its health are tested (health.h)
 *   j overload  limited bandwidth and a flooding client, under which the cluster must make progress (overload.h)
 *   k revisions mode d with a stack that is deployed, rolled back and removed (revisions.h)
 *   l failover  random stacks with x-failover, which must survive any machine while their alarm is off (failover.h)
 *   m undo      mode d with a stack whose data is snapshotted, restored, removed and rolled back (undo.h)
 *   n backups   mode d with volumes that are backed up, pruned, lost and recovered (backups/offsite.h)
 *   o voters    masters that are lost and return, while the leader chooses the voters
 *   p damage    islands, and disks that lose or damage durable writes on any number of masters (damage/disasters.c)
 *   q operations rolls, upgrades and host removals, with a fault at each step (operations/upkeep.h)
 *
 * In modes a to h masters crash, disks fail, clocks drift, and the membership changes: in a and c rarely, so that what
 * they are made for stays what they mostly do. */
#include "copies.h"

#include <string.h>

#include "../../lib/child_run.h"
#include "../../mutants/mutant.h"
#include "backups/offsite.h"
#include "batches.h"
#include "conditions.h"
#include "exclusive.h"
#include "failover.h"
#include "health.h"
#include "kept.h"
#include "operations/upkeep.h"
#include "overload.h"
#include "revisions.h"

#define RUN_MS      31000u
#define UNDO_RUN_MS 15000u /* mode m has its own faults afterward */

static bool has_leader(struct cluster *c) {
    return nemesis_leader(c) != NULL;
}

static void island_round(struct cluster *c) {
    nemesis_traffic(c, nemesis_pick(c, 20, 400));
    uint64_t last = nemesis_pick(c, 1, 3), wait = nemesis_pick(c, 0, 30), after = nemesis_pick(c, 50, 1200);
    struct host *leader = nemesis_leader(c);
    if (leader != NULL) host_propose(leader, (unsigned)last, 0);
    cluster_run(c, wait);
    nemesis_island(c);
    nemesis_traffic(c, after);
    for (uint64_t n = nemesis_pick(c, 0, 3); n > 0; n--) { /* cut again, or differently */
        if (nemesis_one_in(c, 2)) wire_heal(c);
        if (nemesis_one_in(c, 3))
            nemesis_one_way(c);
        else
            nemesis_island(c);
        nemesis_traffic(c, nemesis_pick(c, 5, 700));
    }
    wire_heal(c);
    nemesis_traffic(c, nemesis_pick(c, 1, 500));
}

/* What a and c have a little of; the first of a run always has a crash. */
static void rare_round(struct cluster *c, bool first) {
    nemesis_disks(c);
    if (nemesis_one_in(c, 4)) nemesis_clocks(c);
    if (nemesis_one_in(c, 4) || first) nemesis_crash(c);
    if (nemesis_one_in(c, 6)) nemesis_pause(c);
    if (nemesis_one_in(c, 4)) nemesis_transfer(c);
    if (nemesis_one_in(c, 2)) members_step(c);
    nemesis_traffic(c, nemesis_pick(c, 50, 400));
    if (nemesis_one_in(c, 2)) members_step(c);
    members_retire(c, false);
    nemesis_restart(c, true);
}

static void mix_round(struct cluster *c) {
    nemesis_weather(c);
    nemesis_disks(c);
    if (nemesis_one_in(c, 4)) nemesis_clocks(c);
    if (nemesis_one_in(c, 3)) nemesis_crash(c);
    if (nemesis_one_in(c, 5)) nemesis_pause(c);
    if (nemesis_one_in(c, 3)) members_step(c);
    island_round(c);
    nemesis_restart(c, false);
    if (nemesis_one_in(c, 3)) nemesis_transfer(c);
    nemesis_traffic(c, nemesis_pick(c, 1, 300));
    if (nemesis_one_in(c, 3)) members_step(c);
    members_retire(c, false);
    harm_mend(c);
    if (nemesis_one_in(c, 10)) harm_step(c);
    nemesis_restart(c, !nemesis_one_in(c, 3));
}

/* Everything at once, and the agents and frameworks besides. */
static void tasks_round(struct cluster *c) {
    world_harm(c);
    if (nemesis_one_in(c, 3)) {
        mix_round(c);
        return;
    }
    nemesis_weather(c);
    if (nemesis_one_in(c, 4)) nemesis_disks(c);
    if (nemesis_one_in(c, 6)) nemesis_pause(c);
    nemesis_traffic(c, nemesis_pick(c, 50, 900));
    world_harm(c);
    if (nemesis_one_in(c, 6)) nemesis_transfer(c);
    nemesis_traffic(c, nemesis_pick(c, 50, 900));
    if (nemesis_one_in(c, 2)) wire_heal(c);
    nemesis_restart(c, !nemesis_one_in(c, 3));
}

static void hammer_round(struct cluster *c) {
    uint64_t wait = nemesis_pick(c, 0, 2), apart = nemesis_pick(c, 300, 900), after = nemesis_pick(c, 0, 60);
    bool island = !nemesis_one_in(c, 4), heal = !nemesis_one_in(c, 3);
    cluster_until(c, has_leader, 1500);
    struct host *leader = nemesis_leader(c);
    if (leader == NULL) {
        wire_heal(c);
    } else {
        host_propose(leader, 1, 0);
        cluster_run(c, wait);
    }
    if (island) {
        nemesis_island(c);
    } else if (nemesis_may(c, "the leader alone") && leader != NULL) {
        wire_isolate(c, (unsigned)leader->id - 1);
        c->struck[STRIKE_ISOLATED] = true;
    }
    cluster_run(c, apart);
    if (heal) wire_heal(c);
    cluster_run(c, after);
}

static void hammer_phase(struct cluster *c, bool first) {
    for (unsigned i = 0; i < 6 && !c->red; i++)
        hammer_round(c);
    wire_heal(c);
    rare_round(c, first);
    cluster_until(c, has_leader, 1500);
    nemesis_traffic(c, nemesis_pick(c, 200, 500));
}

static void knobs(struct cluster *c) {
    static const uint64_t delays_us[] = {1000, 1000, 5000, 20000}, calls_us[] = {0, 0, 30, 900};
    static const uint64_t snapshots[] = {6u << 10, 20u << 10, 60u << 10, 1u << 30};
    c->snapshot_bytes = snapshots[nemesis_pick(c, 0, 3)];
    c->delay_max_us = delays_us[nemesis_pick(c, 0, 3)]; /* a slow network has more on its way when a cut comes */
    c->call_us = calls_us[nemesis_pick(c, 0, 3)];       /* a slow machine applies in slices */
    if (nemesis_one_in(c, 10)) {                        /* so large that whoever falls behind needs chunks */
        c->payload_max = 150u << 10;
        c->segment_bytes = 1u << 20;
        if (c->snapshot_bytes < 1u << 20) c->snapshot_bytes = 4u << 20;
    } else if (nemesis_one_in(c, 8)) {
        c->burst_max = nemesis_one_in(c, 4) ? 40 : 10;
    }
    if (nemesis_one_in(c, 8)) c->queue_max = 64u << 10;
}

static void nemesis_run(struct cluster *c) {
    knobs(c);
    conditions_draw(c);
    if (c->cfg.mode == MODE_DAMAGE) { /* A repair may need every link. */
        c->lasting.breaks = false;
        c->lasting.broken[0] = c->lasting.broken[1] = 0;
        wire_heal(c);
    }
    if (c->cfg.mode >= MODE_TASKS && c->cfg.mode != MODE_DAMAGE) world_new(c);
    if (c->cfg.mode == MODE_SERVICES) owner_new(c);
    if (c->cfg.mode == MODE_BATCHES) batches_new(c);
    if (c->cfg.mode == MODE_LEASES) exclusive_new(c);
    if (c->cfg.mode == MODE_REVISIONS) revisions_new(c);
    for (unsigned i = 0; i < c->host_count && !c->red; i++)
        host_start(&c->hosts[i]);
    if (nemesis_one_in(c, 3)) nemesis_clocks(c);
    if (c->cfg.mode == MODE_TASKS && c->cfg.seed % 4 == 0) world_opening(c);
    if (c->cfg.mode == MODE_BACKUPS) offsite_opening(c);
    uint64_t end_ms = cluster_ms(c) + (c->cfg.mode == MODE_UNDO ? UNDO_RUN_MS : RUN_MS);
    for (unsigned round = 0; !c->red && cluster_ms(c) < end_ms; round++) {
        switch (c->cfg.mode) {
        case MODE_ISLANDS:
            island_round(c);
            if (round % 4 == 3) rare_round(c, round == 3);
            break;
        case MODE_MIX:
            mix_round(c);
            break;
        case MODE_DAMAGE:
            island_round(c);
            disaster_strike(c);
            break;
        case MODE_TASKS:
        case MODE_SERVICES:
        case MODE_VOLUMES:
        case MODE_BATCHES:
        case MODE_LEASES:
        case MODE_REVISIONS:
        case MODE_UNDO:
        case MODE_BACKUPS:
            tasks_round(c);
            break;
        default:
            hammer_phase(c, round == 0);
            break;
        }
    }
}

static void nemesis_seed(struct cluster *c) {
    nemesis_run(c);
    c->healed_ms = cluster_ms(c);
    if (c->world != NULL) world_calm(c);
    if (!c->red) nemesis_heal(c);
    if (!c->red && c->world != NULL) world_heal(c);
    if (!c->red) conditions_judge(c);
}

/* A seed that did not do enough proves nothing. */
static bool enough(const struct cluster *c) {
    if (c->cfg.mode == MODE_OVERLOAD) return true; /* it fails if its flood did nothing */
    if (c->cfg.mode == MODE_FAILOVER) return true; /* its figures show how often each answer was given */
    if (c->cfg.mode == MODE_VOTERS || c->cfg.mode == MODE_OPERATIONS) return true;
    if (c->health != NULL) return cluster_ms(c) >= HEALTH_ASK_MS;
    return cluster_ms(c) >= 30000 && c->leader_changes >= 3 && c->acked >= 200 && c->crashes >= 1;
}

static void seed_here(const struct cluster_config *cfg, struct verdict *ret) {
    static struct cluster c; /* too large for a stack; one run at a time */
    mutant_planted = (enum mutant)cfg->mutant;
    guard_test_off = cfg->off;
    cluster_init(&c, cfg);
    c.inside = true;
    if (setjmp(c.escape) == 0) {
        if (cfg->mode == MODE_HEALTH)
            health_seed(&c);
        else if (cfg->mode == MODE_FAILOVER)
            failover_seed(&c);
        else if (cfg->mode == MODE_OVERLOAD)
            overload_seed(&c);
        else if (cfg->mode == MODE_VOTERS)
            voters_seed(&c);
        else if (cfg->mode == MODE_OPERATIONS)
            upkeep_seed(&c);
        else
            nemesis_seed(&c);
        judge_end(&c);
    }
    c.inside = false;
    memset(ret, 0, sizeof *ret);
    ret->seed = cfg->seed;
    ret->voters = cfg->voters;
    ret->trace = c.trace;
    ret->sim_ms = cluster_ms(&c);
    ret->settle_ms = cluster_ms(&c) - c.healed_ms;
    ret->leaders = c.leader_changes;
    ret->acked = c.acked;
    ret->reads = c.reads_served;
    ret->crashes = c.crashes;
    ret->faults = c.faults;
    ret->red = c.red;
    ret->valid = c.red || enough(&c);
    ret->step = c.red ? c.red_step : c.steps;
    memcpy(ret->invariant, c.invariant, sizeof ret->invariant);
    memcpy(ret->why, c.why, sizeof ret->why);
    memcpy(ret->struck, c.struck, sizeof ret->struck);
    for (unsigned i = 0; i < c.host_count; i++) {
        uint64_t *to = (uint64_t *)&ret->counters;
        const uint64_t *from = (const uint64_t *)&c.hosts[i].counters;
        for (size_t k = 0; k < sizeof ret->counters / sizeof *to; k++)
            to[k] += from[k];
    }
}

static void seed_child(const void *cfg, void *ret) {
    seed_here(cfg, ret);
}

void seed_run(const struct cluster_config *cfg, struct verdict *ret) {
    const char *why;
    int signal;
    if (child_run(seed_child, cfg, ret, sizeof *ret, &why, &signal)) return;
    *ret = (struct verdict){.seed = cfg->seed, .voters = cfg->voters, .red = true, .valid = true};
    ret->faults = FAULTS_KEPT_MAX; /* it could not say */
    snprintf(ret->invariant, sizeof ret->invariant, "%s", why);
    snprintf(ret->why, sizeof ret->why, "the process ended with signal %d", signal);
}
