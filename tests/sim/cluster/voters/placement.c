/* SPDX-License-Identifier: Apache-2.0
 * One seed of mode o: a few outages and operator's changes, each followed by healing, and a final power cut. */
#include "placement.h"

#include <string.h>

#include "base/check.h"
#include "net/join_token.h"
#include "rot.h"
#include "scheduler/master.h"
#include "scheduler/state/command.h"

#define EPISODES    3
#define STEP_MS     100u
#define PATIENCE_MS 90000u
#define RECORDS_MS  1000u /* for the leader's records after a role change */

struct placement_run placement;

void placement_configure(const struct host *h, struct master_config *config) {
    unsigned zone = placement.zones[host_place(h)];
    config->level = placement.level;
    config->replica.scrub_interval_ms = ROT_SCRUB_INTERVAL_MS;
    if (zone == 0) return;
    snprintf(config->domain.region, sizeof config->domain.region, "%s", DOMAIN_UNNAMED);
    snprintf(config->domain.zone, sizeof config->domain.zone, "z%u", zone);
}

static struct host *host_pick(struct cluster *c, uint32_t set) {
    CHECK(set != 0);
    for (uint64_t skip = nemesis_pick(c, 0, hosts_count(set) - 1); skip > 0; skip--)
        set &= set - 1;
    return &c->hosts[__builtin_ctz(set)];
}

static uint32_t eligible(const struct cluster *c) {
    return placement_members(c) & ~placement.demoted;
}

/* ---- faults ---- */

static void faulty_set(struct host *h, bool faulty) {
    cluster_say(h->c, h, faulty ? "FAILS" : "RECOVERS");
    placement.faulty = faulty ? placement.faulty | host_bit(h) : placement.faulty & ~host_bit(h);
    placement.changed_ms[host_place(h)] = cluster_ms(h->c);
}

static void fail(struct cluster *c, uint32_t victims, enum strike kind) {
    c->struck[kind] = true;
    for (unsigned i = 0; i < c->host_count; i++) {
        struct host *h = &c->hosts[i];
        if (!(victims & host_bit(h))) continue;
        faulty_set(h, true);
        if (kind == STRIKE_POWER_OFF) health_power_off(h);
        if (kind == STRIKE_FROZEN) h->paused_until_us = PARKED_US;
        if (kind == STRIKE_DISK_HUNG) h->disk_hung = true;
        for (unsigned k = 0; k < c->host_count && kind == STRIKE_LASTING_CUT; k++)
            c->cut[i][k] = c->cut[k][i] = k != i;
    }
}

static void heal(struct cluster *c) {
    memset(c->cut, 0, sizeof c->cut);
    for (unsigned i = 0; i < c->host_count; i++) {
        struct host *h = &c->hosts[i];
        if (!(placement.faulty & host_bit(h))) continue;
        faulty_set(h, false);
        h->disk_hung = false;
        h->paused_until_us = h->blocked_until_us = 0;
        if (h->dark && members_has(c, h->id)) health_power_on(h);
    }
    cluster_unpark(c);
}

static void ambush(struct cluster *c) {
    placement.ambush_at = 0;
    cluster_run(c, nemesis_pick(c, 0, 500));
    struct host *leader = nemesis_leader(c);
    if (leader == NULL || rot_pending(leader) || (placement.faulty & host_bit(leader))) return;
    if (!nemesis_may(c, "%s loses power while it changes the voters", leader->name)) return;
    c->struck[STRIKE_AMBUSH] = true;
    fail(c, host_bit(leader), STRIKE_POWER_OFF);
    cluster_run(c, nemesis_pick(c, 100, 3000));
    faulty_set(leader, false);
    health_power_on(leader);
}

static void rot(struct cluster *c, unsigned one_in) {
    for (unsigned i = 0; i < c->host_count; i++) {
        struct host *h = &c->hosts[i];
        if (!h->up || h->disk_hung || h->paused_until_us >= PARKED_US || !nemesis_one_in(c, one_in)) continue;
        if (nemesis_may(c, "bit rot on %s", h->name) && rot_strike(h)) c->struck[STRIKE_BIT_ROT] = true;
    }
}

/* ---- waiting ---- */

static bool ambush_is_due(struct cluster *c) {
    (void)c;
    return placement.ambush_at > 0 && placement.changes >= placement.ambush_at;
}

static void run_for(struct cluster *c, uint64_t ms) {
    for (uint64_t end_ms = cluster_ms(c) + ms; !c->red && cluster_ms(c) < end_ms;) {
        struct host *leader = nemesis_leader(c);
        if (leader != NULL && leader->tickets < 4 && cluster_chance(c, 200)) host_propose(leader, 1, 100);
        if (cluster_until(c, ambush_is_due, STEP_MS)) ambush(c);
    }
}

static bool await(struct cluster *c, bool (*done)(struct cluster *c)) {
    for (uint64_t end_ms = cluster_ms(c) + PATIENCE_MS; !c->red && cluster_ms(c) < end_ms; run_for(c, STEP_MS))
        if (done(c)) return true;
    return false;
}

static bool has_leader(struct cluster *c) {
    const struct host *leader = nemesis_leader(c);
    return leader != NULL && !(placement.faulty & host_bit(leader)) &&
           state_leader(leader->state)->term == leader->replica->local.core.current_term;
}

static struct host *leader_await(struct cluster *c) {
    if (await(c, has_leader)) return nemesis_leader(c);
    cluster_red(c, "voters-setup", "there is no leader");
    longjmp(c->escape, 1);
}

static bool is_repaired(struct cluster *c) {
    for (unsigned i = 0; i < c->host_count; i++)
        if (c->hosts[i].up && rot_pending(&c->hosts[i])) return false;
    return true;
}

/* Every master sees every other one as stable, so no timer of an earlier fault is still running. */
static bool is_calm(struct cluster *c) {
    for (unsigned i = 0; i < c->host_count; i++) {
        if (!c->hosts[i].up) continue;
        const struct health_monitor *monitor = &c->hosts[i].replica->monitor;
        for (unsigned k = 0; k < REPLICA_MEMBERS_MAX; k++)
            if (members_has(c, monitor->members[k].id) && monitor->members[k].failing_since_ms != 0) return false;
    }
    return true;
}

static bool has_zone_alarm(struct cluster *c) {
    const Conclave__Admin__Status *status =
        operator_get(leader_await(c), "status", &conclave__admin__status__descriptor);
    for (size_t i = 0; status != NULL && i < status->n_alarms; i++)
        if (!strcmp(status->alarms[i]->code, "VOTERS_NOT_SPREAD")) return true;
    return false;
}

static void best_await(struct cluster *c) {
    uint64_t end_ms = cluster_ms(c) + PATIENCE_MS;
    while (cluster_ms(c) < end_ms && await(c, placement_is_best)) {
        unsigned changes = placement.changes;
        run_for(c, RECORDS_MS);
        if (changes == placement.changes && placement_is_best(c)) return;
    }
    cluster_red(c, "not-best", "the voters are %#x of %#x, %#x are faulty, and %u voters are expected",
                placement_voters(c), placement_members(c), placement.faulty, placement.voters);
}

static void settle(struct cluster *c) {
    heal(c);
    best_await(c);
    placement.ambush_at = 0;
    if (!await(c, is_calm)) cluster_red(c, "voters-setup", "a master does not become stable");
    best_await(c);
    if (!await(c, is_repaired)) rot_judge(c);
    if (!placement_has_fatal_zone(c) && has_zone_alarm(c)) cluster_red(c, "zone-alarm", "no zone is fatal");
    placement.calm_ms = cluster_ms(c);
}

/* ---- the operator ---- */

static void post(struct cluster *c, const char *path, const char *body) {
    for (uint64_t end_ms = cluster_ms(c) + PATIENCE_MS; cluster_ms(c) < end_ms; run_for(c, STEP_MS))
        if (operator_send(leader_await(c), "POST", path, body) == 200) return;
    cluster_red(c, "voters-setup", "POST %s %s does not succeed", path, body);
}

static void config_set(struct cluster *c, const char *key, unsigned value) {
    char body[64];
    snprintf(body, sizeof body, "{\"%s\":%u}", key, value);
    post(c, "config", body);
}

static void member_post(struct host *h, const char *verb) {
    char body[64];
    if (leader_await(h->c) == h) post(h->c, "members", "{\"verb\":\"transfer\"}");
    snprintf(body, sizeof body, "{\"verb\":\"%s\",\"id\":%u}", verb, (unsigned)h->id);
    post(h->c, "members", body);
}

static void role_set(struct host *h, bool voter) {
    placement.operator_id = h->id;
    member_post(h, voter ? "promote" : "demote");
    placement.operator_id = 0;
    placement.promoted = voter ? placement.promoted | host_bit(h) : placement.promoted & ~host_bit(h);
    placement.demoted = voter ? placement.demoted & ~host_bit(h) : placement.demoted | host_bit(h);
    h->c->struck[voter ? STRIKE_PROMOTE : STRIKE_DEMOTE] = true;
}

/* Returns the new master, which is not running yet. */
static struct host *join(struct cluster *c) {
    struct host *h = host_new(c, true);
    char token[JOIN_TOKEN_BYTES], body[512];
    uint8_t hash[16];
    CHECK(h != NULL);
    snprintf(token, sizeof token, "cvj_master_%032d_%032u", 0, (unsigned)h->id);
    join_hash(token, hash);
    host_command(leader_await(c),
                 COMMAND(join_token_add, .hash = {sizeof hash, hash}, .expires_wall_ms = UINT64_MAX)->message);
    snprintf(body, sizeof body,
             "{\"token\":\"%s\",\"host_secret\":\"h.%032d\",\"peer\":\"%s\",\"http\":\"10.0.0.%u:5050\",\"link\":\"10."
             "0.0.%u:5061\"}",
             token, 1, h->address, (unsigned)h->id, (unsigned)h->id);
    faulty_set(h, true);
    post(c, "join", body);
    return h;
}

static void joined_start(struct host *h) {
    faulty_set(h, false);
    host_start(h);
}

/* ---- episodes ---- */

static void ambush_plan(struct cluster *c) {
    if (nemesis_one_in(c, 3)) placement.ambush_at = placement.changes + (unsigned)nemesis_pick(c, 1, 2);
}

static uint32_t victims_draw(struct cluster *c) {
    const struct host *first = host_pick(c, placement_members(c));
    uint32_t victims = host_bit(first);
    uint64_t scope = nemesis_pick(c, 0, 3);
    if (scope == 0) victims |= host_bit(host_pick(c, placement_members(c)));
    for (unsigned i = 0; i < c->host_count && scope == 1; i++)
        if (placement.zones[i] == placement.zones[host_place(first)]) victims |= 1u << i;
    return victims & placement_members(c);
}

static void outage(struct cluster *c) {
    static const enum strike kinds[] = {STRIKE_POWER_OFF,   STRIKE_POWER_OFF, STRIKE_LASTING_CUT,
                                        STRIKE_LASTING_CUT, STRIKE_FROZEN,    STRIKE_DISK_HUNG};
    const enum strike kind = kinds[nemesis_pick(c, 0, sizeof kinds / sizeof *kinds - 1)];
    const uint32_t victims = victims_draw(c), voters = placement_voters(c);
    const bool was_spread = placement_is_spread(c);
    if (!nemesis_may(c, "%s: masters %#x", strike_names[kind], victims)) return;
    fail(c, victims, kind);
    rot(c, 4);
    ambush_plan(c);
    run_for(c, nemesis_pick(c, 3000, PLACEMENT_REPLACE_MS + 4000));
    if (!placement_has_quorum(c) || nemesis_one_in(c, 5)) return;
    best_await(c);
    placement.ambush_at = 0;
    if (was_spread && placement.level >= 5 && placement_has_fatal_zone(c)) {
        c->struck[STRIKE_ALARM_ON] = true;
        if (!await(c, has_zone_alarm)) cluster_red(c, "zone-alarm", "a replacement has made a zone fatal unnoticed");
    }
    uint32_t successors = placement_voters(c) & ~voters;
    if (successors && nemesis_one_in(c, 2))
        (void)members_change(leader_await(c), REPLICA_TRANSFER, host_pick(c, successors), false);
    for (unsigned flaps = nemesis_one_in(c, 6) ? 2 : 0; flaps > 0; flaps--) {
        c->struck[STRIKE_PERIODIC] = true;
        heal(c);
        run_for(c, nemesis_pick(c, 2000, PLACEMENT_REPLACE_MS + 4000));
        fail(c, victims, STRIKE_LASTING_CUT);
        run_for(c, 3000);
    }
    ambush_plan(c);
}

/* The old master may be dead or alive, and is removed before or after the new one joins. */
static void replacement(struct cluster *c) {
    struct host *old = host_pick(c, eligible(c));
    bool joins_first = hosts_count(placement_members(c)) < REPLICA_MEMBERS_MAX && !nemesis_one_in(c, 3);
    if (!placement.replaces || placement.level < 5 || !nemesis_may(c, "%s is replaced", old->name)) return;
    c->struck[STRIKE_REPLACE] = true;
    if (nemesis_one_in(c, 3)) fail(c, host_bit(old), STRIKE_POWER_OFF);
    run_for(c, old->up ? 0 : nemesis_pick(c, 2000, PLACEMENT_REPLACE_MS + 4000));
    if (joins_first) {
        struct host *fresh = join(c);
        if (nemesis_one_in(c, 4)) run_for(c, PLACEMENT_REPLACE_MS);
        joined_start(fresh);
        run_for(c, nemesis_pick(c, 0, 4000));
    }
    member_post(old, "remove");
    fail(c, host_bit(old), STRIKE_POWER_OFF);
    if (!joins_first) joined_start(join(c));
    if (placement.voters % 2 == 0) placement.voters--;
    ambush_plan(c);
}

static void role_change(struct cluster *c) {
    uint32_t standbys = eligible(c) & ~placement_voters(c);
    if (placement.level < 5 || !nemesis_may(c, "the operator changes a role")) return;
    if (standbys && nemesis_one_in(c, 2)) {
        role_set(host_pick(c, standbys), true);
        placement.voters++;
    } else if (standbys || placement.voters > 3) {
        role_set(host_pick(c, placement_voters(c)), false);
        placement.voters -= standbys == 0;
    }
    run_for(c, RECORDS_MS);
}

/* ---- the seed ---- */

/* Every fourth seed begins with a majority in zone 1 and a standby elsewhere, so that a vote must move at once. */
static bool starts_crowded(const struct cluster *c) {
    return c->cfg.seed % 4 == 0;
}

static void layout_draw(struct cluster *c) {
    static const unsigned zone_counts[] = {2, 3, 3, 3, 3, 4, PLACEMENT_ZONES_MAX};
    const unsigned zones = zone_counts[nemesis_pick(c, 0, sizeof zone_counts / sizeof *zone_counts - 1)];
    const bool balanced = !nemesis_one_in(c, 4);
    for (unsigned i = 0; i < HOSTS_MAX; i++)
        placement.zones[i] = balanced && i < c->cfg.voters ? 1 + i % zones : (unsigned)nemesis_pick(c, 1, zones);
    for (unsigned i = 0; i <= c->cfg.voters && starts_crowded(c); i++)
        placement.zones[i] = i <= c->cfg.voters / 2 ? 1 : 1 + i - c->cfg.voters / 2;
    if (nemesis_one_in(c, starts_crowded(c) ? 3 : 8)) placement.zones[nemesis_pick(c, 0, c->cfg.voters)] = 0;
    placement.level = nemesis_one_in(c, 8) ? 4 : 5;
    placement.replaces = !nemesis_one_in(c, 12);
    placement.voters = c->cfg.voters;
    c->snapshot_bytes = nemesis_one_in(c, 2) ? 20u << 10 : 1u << 30;
}

static void cluster_start(struct cluster *c) {
    world_new(c);
    for (unsigned i = 0; i < c->host_count; i++)
        host_start(&c->hosts[i]);
    config_set(c, "voter_replace_ms", placement.replaces ? PLACEMENT_REPLACE_MS : 0);
    uint32_t pinned = nemesis_one_in(c, 2) ? host_bit(host_pick(c, placement_voters(c))) : 0;
    if (pinned && starts_crowded(c)) pinned = (2u << c->cfg.voters / 2) - 2; /* all of zone 1 except the first master */
    for (unsigned i = 0; i < c->host_count && placement.level >= 5; i++) {
        if (!(pinned & host_bit(&c->hosts[i]))) continue;
        role_set(&c->hosts[i], false);
        role_set(&c->hosts[i], true);
    }
    if (starts_crowded(c)) (void)members_change(leader_await(c), REPLICA_TRANSFER, &c->hosts[0], false);
    if (!nemesis_one_in(c, 10)) joined_start(join(c));
    settle(c);
}

static void power_cut(struct cluster *c) {
    const unsigned changes = placement.changes;
    rot(c, 1);
    run_for(c, PLACEMENT_REPLACE_MS + RECORDS_MS);
    (void)await(c, is_repaired);
    rot_judge(c);
    if (c->red) return;
    fail(c, placement_members(c), STRIKE_POWER_OFF);
    settle(c);
    config_set(c, "history_tasks", 7);
    if (placement.changes != changes) cluster_red(c, "restless", "the best set of voters was changed");
}

void voters_seed(struct cluster *c) {
    static struct health_run run;
    c->health = &run;
    arena_init(&run.answers, 256u << 20);
    layout_draw(c);
    cluster_start(c);
    for (unsigned i = 0; i < EPISODES && !c->red; i++) {
        uint64_t kind = nemesis_pick(c, 0, 7);
        if (kind == 0)
            role_change(c);
        else if (kind <= 2)
            replacement(c);
        else
            outage(c);
        settle(c);
    }
    c->healed_ms = cluster_ms(c);
    if (placement.level < 5) {
        placement.level = 5;
        config_set(c, "level", placement.level);
        settle(c);
    }
    if (!c->red) power_cut(c);
}
