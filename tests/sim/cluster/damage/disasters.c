/* SPDX-License-Identifier: Apache-2.0
 * Mode p: masters lose power, and their disks lose or damage what was durable. The rules of judge.c show that no
 * committed entry is lost. These are added:
 *
 *   loss-unnoticed  A loss is noticed if it hits a group that was durable for QUIET_MS.
 *   not-repaired    If every entry has an intact copy, all masters recover without help. They may instead name missing
 *                   entries if a majority was damaged in the middle of traffic, because a proof may then cover entries
 *                   that were never committed.
 *   loss-silent     If a committed entry has no copy, nobody leads before the operator has accepted that. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "consensus/log/loss.h"
#include "faults.h"
#include "sim_disk.h"

#define QUIET_MS  1200u
#define REPAIR_MS 30000u

static bool is_healed(struct cluster *c) {
    for (const struct host *h = c->hosts; h < c->hosts + c->host_count; h++)
        if (!h->up || h->replica->admission.non_voting != 0 || h->applied < c->acked_max) return false;
    return nemesis_leader(c) != NULL;
}

static bool reports_missing_entries(struct cluster *c) {
    static struct alarms alarms;
    memset(&alarms, 0, sizeof alarms);
    for (struct host *h = c->hosts; h < c->hosts + c->host_count; h++) {
        struct host *before = shim_enter(h);
        if (h->up) repair_alarms(&h->replica->repair, &alarms);
        shim_enter(before);
    }
    return alarms.n > 0;
}

/* Runs the cluster until `done`, which is too slow to be asked after every step. */
static bool await(struct cluster *c, bool (*done)(struct cluster *c), uint64_t ms) {
    for (const uint64_t end = cluster_ms(c) + ms; !c->red && !done(c) && cluster_ms(c) < end;) {
        for (struct host *h = c->hosts; h < c->hosts + c->host_count; h++)
            if (h->up && sim_disk_dead(h->disk)) host_crash(h);
        nemesis_restart(c, true);
        cluster_run(c, 50);
    }
    return !c->red && done(c);
}

static bool has_outcome(struct cluster *c) {
    return is_healed(c) || reports_missing_entries(c);
}

static void healing_require(struct cluster *c) {
    if (!await(c, is_healed, REPAIR_MS) && !c->red)
        cluster_red(c, "not-repaired", "the masters have not recovered within %u ms", REPAIR_MS);
}

/* The operator runs the command on one damaged master. */
static void loss_accept(struct cluster *c) {
    char name[DISK_NAME_MAX];
    struct host *h = c->hosts;
    while (!h->up || h->replica->admission.non_voting == 0)
        h++;
    loss_acceptance_name(h->replica->admission.non_voting, 1, name);
    sim_disk_fault_after(h->disk, 0, SIM_DISK_NONE);
    CHECK(disk_replace(sim_disk_face(h->disk), name, "", 0, NULL) == 0);
    c->struck[STRIKE_LOSS_ACCEPTED] = true;
}

/* ---- damage ---- */

static void fault_commit(struct host *h, const struct disk_fault *fault) {
    struct cluster *c = h->c;
    cluster_say(c, h, "is damaged: %s at group %zu", strike_names[fault->kind], fault->group);
    disk_fault_apply(h->disk, fault);
    c->struck[fault->kind] = true;
    h->harm = HARM_DAMAGED;
    if (rng_below(&c->rng, 3) > 0) return;
    sim_disk_fault_after(h->disk, rng_between(&c->rng, 1, 40), SIM_DISK_DIE);
    h->sick = c->struck[STRIKE_REPAIR_CUT] = true;
}

static struct log_place disk_end(struct sim_disk *disk) {
    static struct verify_report r;
    CHECK(verify_run(sim_disk_face(disk), false, &r, NULL) == 0);
    return log_place_max((struct log_place){r.last, r.last_term},
                         (struct log_place){r.snapshot_index, r.snapshot_term});
}

/* Damage to the latest writes looks like a torn write until their proof is durable, so it is left out. */
static bool fault_try(struct host *h, const struct disk_fault *fault, bool is_quiet) {
    struct sim_disk *copy = sim_disk_copy(h->disk, 1);
    disk_fault_apply(copy, fault);
    const bool is_noticed = medium_needs_reinstall(copy);
    const bool has_lost = !is_noticed && log_place_before(disk_end(copy), disk_end(h->disk));
    sim_disk_free(copy);
    if (is_noticed) fault_commit(h, fault);
    if (has_lost && is_quiet)
        cluster_red(h->c, "loss-unnoticed", "node %" PRIu64 ": %s", h->id, strike_names[fault->kind]);
    return is_noticed;
}

/* Prefers the last groups, and those that truncate the log. */
static struct disk_fault fault_draw(struct host *h, enum strike first, enum strike last) {
    struct rng *rng = &h->c->rng;
    size_t n;
    const struct logged_group *groups = groups_list(h->disk, &n);
    struct disk_fault fault = {(enum strike)rng_between(rng, first, last), .random = rng_next(rng)};
    if (n == 0) return (struct disk_fault){.kind = STRIKE_BAD_SNAPSHOT, .group = SIZE_MAX};
    fault.group = n - 1 - rng_below(rng, rng_below(rng, 2) && n > 3 ? 3 : n);
    if (fault.kind != STRIKE_HIDDEN_TRUNCATION) return fault;
    for (size_t i = n; i-- > 0;)
        if (groups[i].truncates) return (struct disk_fault){fault.kind, i, fault.random};
    fault.kind = STRIKE_BAD_GROUP;
    return fault;
}

static bool host_damage(struct host *h, bool is_quiet) {
    struct disk_fault fault = fault_draw(h, STRIKE_ZEROED_TAIL, STRIKE_BAD_SNAPSHOT);
    if (fault.group == SIZE_MAX) return false;
    while (!fault_try(h, &fault, is_quiet)) {
        if (fault.kind != STRIKE_ZEROED_TAIL || fault.group == 0 || h->c->red) return false;
        fault.group = fault.group > 8 ? fault.group - 8 : 0;
    }
    return true;
}

static void power_cut(struct cluster *c) {
    for (struct host *h = c->hosts; h < c->hosts + c->host_count; h++)
        host_crash(h);
}

/* Returns false if an election has written entries meanwhile. */
static bool quiet_await(struct cluster *c) {
    cluster_run(c, 300);
    const struct host *leader = nemesis_leader(c);
    const uint64_t last = leader ? core_last_index(&leader->replica->local.core) : 0;
    for (const struct host *h = c->hosts; h < c->hosts + c->host_count; h++)
        if (h->up && medium_durable(h) != last) return false;
    cluster_run(c, QUIET_MS);
    for (const struct host *h = c->hosts; h < c->hosts + c->host_count; h++)
        if (h->up && core_last_index(&h->replica->local.core) != last) return false;
    return !c->red;
}

/* ---- disasters ---- */

static void minority_damage(struct cluster *c) {
    const uint64_t first = rng_below(&c->rng, c->host_count);
    for (unsigned i = 0; i < (c->host_count - 1) / 2; i++) {
        struct host *h = &c->hosts[(first + i) % c->host_count];
        host_crash(h);
        c->struck[STRIKE_DAMAGED_MINORITY] |= host_damage(h, false);
    }
    nemesis_restart(c, true);
    nemesis_traffic(c, rng_between(&c->rng, 1, 500));
    healing_require(c);
}

/* Some masters are off, and miss the last entries. The master with the best log keeps it, but starts last. */
static void all_but_one_damage(struct cluster *c) {
    struct host *leader = nemesis_leader(c), *keeper = c->hosts;
    const bool wants_quiet = rng_below(&c->rng, 2);
    unsigned off = 0, damaged = 0;
    for (struct host *h = c->hosts; h < c->hosts + c->host_count && off < (c->host_count - 1) / 2; h++)
        if (h != leader && rng_below(&c->rng, 2) && ++off) host_crash(h);
    nemesis_traffic(c, rng_between(&c->rng, 20, 1500));
    const bool is_quiet = wants_quiet && quiet_await(c);
    bool was_up[HOSTS_MAX];
    for (unsigned i = 0; i < c->host_count; i++)
        was_up[i] = c->hosts[i].up;
    power_cut(c);
    for (struct host *h = c->hosts + 1; h < c->hosts + c->host_count; h++)
        if (log_place_before(disk_end(keeper->disk), disk_end(h->disk))) keeper = h;
    for (struct host *h = c->hosts; h < c->hosts + c->host_count; h++)
        if (h != keeper && rng_below(&c->rng, 5) > 0) damaged += host_damage(h, is_quiet && was_up[host_place(h)]);
    c->struck[STRIKE_DAMAGED_MAJORITY] |= damaged > c->host_count / 2;
    for (struct host *h = c->hosts; h < c->hosts + c->host_count && !c->red; h++)
        if (h != keeper) host_start(h);
    nemesis_traffic(c, rng_between(&c->rng, 0, 2500));
    bool is_blocked = await(c, has_outcome, REPAIR_MS) && !is_healed(c);
    if (is_blocked && !is_quiet && damaged > c->host_count / 2) loss_accept(c);
    healing_require(c);
}

static bool are_near(const struct logged_group *a, const struct logged_group *b) {
    return a->lowest <= b->highest + 1 && b->lowest <= a->highest + 1;
}

/* Each master loses other entries. */
static void scattered_damage(struct cluster *c) {
    struct logged_group hit[HOSTS_MAX];
    unsigned damaged = 0;
    if (!quiet_await(c)) return;
    power_cut(c);
    for (struct host *h = c->hosts; h < c->hosts + c->host_count && !c->red; h++) {
        bool is_apart = false;
        for (unsigned tries = 0; tries < 8 && !is_apart; tries++) {
            const struct disk_fault fault = fault_draw(h, STRIKE_BAD_GROUP, STRIKE_BAD_SECTOR);
            size_t n;
            if (fault.group == SIZE_MAX) break;
            hit[damaged] = groups_list(h->disk, &n)[fault.group];
            is_apart = true;
            for (unsigned i = 0; i < damaged; i++)
                is_apart &= !are_near(&hit[i], &hit[damaged]);
            if (is_apart) damaged += fault_try(h, &fault, true);
        }
    }
    c->struck[STRIKE_DAMAGED_ALL] |= damaged == c->host_count;
    healing_require(c);
}

static bool is_led_or_blocked(struct cluster *c) {
    return nemesis_leader(c) != NULL || reports_missing_entries(c);
}

/* The last committed entry is lost everywhere. */
static void total_loss(struct cluster *c) {
    if (!quiet_await(c)) return;
    for (const struct host *h = c->hosts; h < c->hosts + c->host_count; h++) {
        const struct raft *core = &h->replica->local.core;
        size_t n;
        (void)groups_list(h->disk, &n);
        if (n < 2 || core_snapshot_index(core) == core_last_index(core)) return;
    }
    power_cut(c);
    for (struct host *h = c->hosts; h < c->hosts + c->host_count && !c->red; h++) {
        size_t n;
        (void)groups_list(h->disk, &n);
        (void)fault_try(h, &(struct disk_fault){STRIKE_ZEROED_TAIL, .group = n - 1}, true);
    }
    if (c->red) return;
    judge_forget_log(c);
    if (!await(c, is_led_or_blocked, REPAIR_MS) || nemesis_leader(c) != NULL) {
        if (!c->red) cluster_red(c, "loss-silent", "no master reports that the last entry is missing");
        return;
    }
    loss_accept(c);
    healing_require(c);
}

void disaster_strike(struct cluster *c) {
    static void (*const disasters[])(struct cluster * c) = {minority_damage,    all_but_one_damage, all_but_one_damage,
                                                            all_but_one_damage, scattered_damage,   scattered_damage,
                                                            total_loss};
    const uint64_t kind = nemesis_pick(c, 0, sizeof disasters / sizeof *disasters - 1);
    if (!nemesis_may(c, "disaster %" PRIu64, kind)) return;
    const struct rng nemesis = c->nemesis; /* What a disaster draws depends on the cluster. */
    healing_require(c);
    if (!c->red) disasters[kind](c);
    for (struct host *h = c->hosts; h < c->hosts + c->host_count; h++)
        sim_disk_fault_after(h->disk, 0, SIM_DISK_NONE);
    c->nemesis = nemesis;
}
