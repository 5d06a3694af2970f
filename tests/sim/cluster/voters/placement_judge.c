/* SPDX-License-Identifier: Apache-2.0 */
#include "../operations/upkeep.h"
#include "placement.h"

#define NOTICE_MS 6000u /* the masters may take this long to notice a failure or a recovery */

static uint32_t set_of(const struct raft_configuration *configuration, bool only_voters) {
    uint32_t set = 0;
    for (unsigned i = 0; i < configuration->n; i++)
        if (!only_voters || configuration->servers[i].role == RAFT_VOTER)
            set |= 1u << (configuration->servers[i].id - 1);
    return set;
}

uint32_t placement_members(const struct cluster *c) {
    return c->members.n > 0 ? set_of(&c->members, false) : (1u << c->cfg.voters) - 1;
}

uint32_t placement_voters(const struct cluster *c) {
    return c->members.n > 0 ? set_of(&c->members, true) : placement_members(c);
}

/* Returns how many more voters may fail. It is negative without a quorum. */
static int margin(uint32_t voters, uint32_t lost) {
    return (int)hosts_count(voters & ~lost) - (int)(hosts_count(voters) / 2 + 1);
}

/* Bit z of `zones` stands for zone z. */
static uint32_t hosts_in(uint32_t zones) {
    uint32_t set = 0;
    for (unsigned i = 0; i < HOSTS_MAX; i++)
        if (zones >> placement.zones[i] & 1) set |= 1u << i;
    return set;
}

static bool zones_known(uint32_t set) {
    return !(set & hosts_in(1));
}

static unsigned fewest_fatal_zones(uint32_t voters) {
    unsigned fewest = PLACEMENT_ZONES_MAX + 1;
    for (uint32_t zones = 2; zones < 2u << PLACEMENT_ZONES_MAX; zones += 2)
        if (hosts_count(zones) < fewest && margin(voters, hosts_in(zones)) < 0) fewest = hosts_count(zones);
    return fewest;
}

bool placement_has_quorum(const struct cluster *c) {
    return margin(placement_voters(c), placement.faulty) >= 0;
}

bool placement_has_fatal_zone(const struct cluster *c) {
    return fewest_fatal_zones(placement_voters(c)) == 1;
}

bool placement_is_spread(const struct cluster *c) {
    return zones_known(placement_voters(c)) && !placement_has_fatal_zone(c);
}

bool placement_is_best(struct cluster *c) {
    const uint32_t voters = placement_voters(c), eligible = placement_members(c) & ~placement.demoted;
    bool zones_count = placement.level >= 5 && !placement.faulty && zones_known(eligible);
    if (hosts_count(voters) != placement.voters) return false;
    for (uint32_t set = eligible; set != 0 && placement.replaces; set = (set - 1) & eligible) {
        if (hosts_count(set) != placement.voters) continue;
        if (margin(set, placement.faulty) > margin(voters, placement.faulty)) return false;
        bool obeys = !(placement.promoted & voters & ~set);
        if (zones_count && obeys && fewest_fatal_zones(set) > fewest_fatal_zones(voters)) return false;
    }
    return true;
}

/* ---- automatic changes ---- */

static uint64_t unchanged_ms(const struct host *h) {
    return cluster_ms(h->c) - placement.changed_ms[host_place(h)];
}

static void promotion_judge(const struct host *h, uint32_t voters, uint32_t eligible) {
    struct cluster *c = h->c;
    bool is_swap = hosts_count(voters) % 2 && hosts_count(eligible & ~voters) == 1;
    if (placement.demoted & host_bit(h)) cluster_red(c, "change-forbidden", "the operator has demoted %s", h->name);
    if (!is_swap) return;
    c->struck[STRIKE_VOTE_MOVED] = true;
    if (!placement.replaces || placement.level < 5 || !zones_known(eligible))
        cluster_red(c, "change-forbidden", "%s is promoted although no vote may move between zones", h->name);
    if (!(placement.faulty & host_bit(h)) && unchanged_ms(h) < PLACEMENT_REPLACE_MS)
        cluster_red(c, "change-early", "%s is promoted %u ms after it returned", h->name, (unsigned)unchanged_ms(h));
}

static void demotion_judge(const struct host *h, uint32_t voters, bool seems_faulty) {
    struct cluster *c = h->c;
    if (!placement.replaces) cluster_red(c, "change-forbidden", "%s is demoted with voter_replace_ms at 0", h->name);
    if ((placement.promoted & host_bit(h)) && !seems_faulty)
        cluster_red(c, "change-forbidden", "the operator has promoted %s", h->name);
    if (hosts_count(voters) % 2 == 0) return;
    c->struck[STRIKE_VOTER_REPLACED] = true;
    if (cluster_ms(c) - placement.calm_ms < PLACEMENT_REPLACE_MS)
        cluster_red(c, "change-early", "%s is demoted before voter_replace_ms has passed", h->name);
}

static void change_judge(const struct host *leader, const struct host *h, bool promotes) {
    struct cluster *c = leader->c;
    const struct raft_configuration *configuration = &leader->replica->local.core.configuration;
    const uint32_t voters = set_of(configuration, true);
    uint32_t lost = placement.faulty;
    if (unchanged_ms(h) < NOTICE_MS) lost = promotes ? lost & ~host_bit(h) : lost | host_bit(h);
    int before = margin(voters, lost), after = margin(voters ^ host_bit(h), lost);
    cluster_say(c, leader, "AUTOMATIC %s of %s", promotes ? "promotion" : "demotion", h->name);
    placement.changes++;
    if (after < before)
        cluster_red(c, "tolerance-lowered", "the change of %s lowers the tolerance from %d to %d", h->name, before,
                    after);
    if (promotes) {
        placement.promoted &= ~host_bit(h); /* an operator's promotion ends when the master loses its vote */
        promotion_judge(h, voters, set_of(configuration, false) & ~placement.demoted);
    } else {
        demotion_judge(h, voters, (lost & host_bit(h)) != 0);
    }
}

__typeof__(replica_change) __real_replica_change, __wrap_replica_change;

int __wrap_replica_change(struct replica *replica, const struct replica_change *change,
                          void (*done)(void *ctx, int status, const char *why), void *ctx, struct err *err) {
    int rc = __real_replica_change(replica, change, done, ctx, err);
    if (rc == 0 && shim_host->c->upkeep != NULL) upkeep_change_judge(shim_host->c, change);
    if (rc != 0 || placement.voters == 0) return rc;
    struct cluster *c = shim_host->c;
    if (change->cause == ELECTION_VOTER_PLACEMENT) c->struck[STRIKE_LEADER_YIELDED] = true;
    if ((change->type == REPLICA_PROMOTE || change->type == REPLICA_DEMOTE) && change->id != placement.operator_id)
        change_judge(shim_host, &c->hosts[change->id - 1], change->type == REPLICA_PROMOTE);
    return 0;
}
