/* SPDX-License-Identifier: Apache-2.0 */
#include "conditions.h"

#include <inttypes.h>

#define SLOW_SYNC_MS 100u /* from here on a seed gets more time, for as much work as others do */

static const uint64_t slow_syncs_ms[] = {30, 100, 250, 500, 1000};

void conditions_set_syncs(struct cluster *c, uint64_t ms) {
    for (unsigned i = 0; i < HOSTS_MAX; i++)
        c->lasting.sync_us[i] = ms * MS;
}

void conditions_set_distance(struct cluster *c, uint64_t round_trip_ms, unsigned loss_permille) {
    for (unsigned i = 0; i < HOSTS_MAX; i++)
        for (unsigned k = 0; k < HOSTS_MAX; k++)
            c->lasting.way_us[i][k] = round_trip_ms * MS / 2;
    c->lasting.loss_permille = loss_permille;
}

/* All alike, or each its own, or some at the maximum and the others at nothing. */
static uint64_t draw_one(struct cluster *c, uint64_t pattern, uint64_t max_us) {
    if (pattern == 0) return max_us;
    return pattern == 1 ? nemesis_pick(c, 0, max_us) : nemesis_one_in(c, 3) ? 0 : max_us;
}

static void draw_syncs(struct cluster *c, uint64_t max_ms) {
    uint64_t pattern = nemesis_pick(c, 0, 2);
    for (unsigned i = 0; i < HOSTS_MAX; i++)
        c->lasting.sync_us[i] = draw_one(c, pattern, max_ms * MS);
}

static void draw_distances(struct cluster *c, uint64_t round_trip_max_ms) {
    uint64_t pattern = nemesis_pick(c, 0, 2);
    for (unsigned i = 0; i < HOSTS_MAX; i++)
        for (unsigned k = 0; k < i; k++)
            c->lasting.way_us[i][k] = c->lasting.way_us[k][i] = draw_one(c, pattern, round_trip_max_ms * MS / 2);
}

/* Most seeds are fast enough for hundreds of commands between two faults. Agents and frameworks have timeouts of a
 * few seconds here, so only the modes without them get the worst. */
void conditions_draw(struct cluster *c) {
    uint64_t kind = nemesis_pick(c, 0, 15), slow_ms = slow_syncs_ms[nemesis_pick(c, 0, 4)];
    uint64_t far_ms = nemesis_one_in(c, 2) ? 160 : 300, mild_ms = kind < 10 ? 1 : kind < 14 ? 5 : 30;
    bool worst = c->cfg.mode < MODE_TASKS, slow = worst && kind < 2, far = worst && (kind == 1 || kind == 2);
    draw_syncs(c, slow ? slow_ms : mild_ms);
    draw_distances(c, far ? far_ms : mild_ms);
    c->lasting.loss_permille = far ? 10 : 0;
    c->lasting.breaks = nemesis_one_in(c, 4);
    uint64_t first = nemesis_pick(c, 0, c->cfg.voters - 1), other = nemesis_pick(c, 1, c->cfg.voters - 1);
    if (!c->lasting.breaks) return;
    c->lasting.broken[0] = (unsigned)first;
    c->lasting.broken[1] = (unsigned)((first + other) % c->cfg.voters);
}

/* A new cluster begins only when its masters have met, so the link breaks after the first commit. */
void conditions_keep_broken(struct cluster *c) {
    const unsigned *ends = c->lasting.broken;
    if (ends[0] != ends[1] && c->acked > 0) c->cut[ends[0]][ends[1]] = c->cut[ends[1]][ends[0]] = true;
}

/* ---- what they allow ---- */

static uint64_t sync_max_ms(const struct cluster *c) {
    uint64_t us = 0;
    for (unsigned i = 0; i < c->host_count; i++)
        if (c->lasting.sync_us[i] > us) us = c->lasting.sync_us[i];
    return us / MS;
}

static uint64_t round_trip_max_ms(const struct cluster *c) {
    uint64_t us = 0;
    for (unsigned i = 0; i < c->host_count; i++)
        for (unsigned k = 0; k < i; k++)
            if (c->lasting.way_us[i][k] > us) us = c->lasting.way_us[i][k];
    return 2 * us / MS;
}

uint64_t conditions_election_ms(const struct cluster *c) {
    uint64_t ms = ELECTION_MS / 2 + 3 * (sync_max_ms(c) + round_trip_max_ms(c));
    return ms > ELECTION_MS ? ms : ELECTION_MS;
}

/* ---- progress ---- */

void conditions_await_write(struct cluster *c, const struct host *away, const char *after) {
    uint64_t sync_ms = sync_max_ms(c), round_trip_ms = round_trip_max_ms(c);
    uint64_t bound_ms = 2000 + 12 * sync_ms + 10 * round_trip_ms, began_ms = cluster_ms(c), before = c->acked;
    while (!c->red && c->acked == before && cluster_ms(c) - began_ms < bound_ms) {
        for (struct host *h = c->hosts; h < c->hosts + c->host_count; h++)
            if (h != away && h->tickets == 0) host_propose(h, 1, 0);
        cluster_run(c, 10);
    }
    cluster_say(c, NULL, "%" PRIu64 " of %" PRIu64 " ms have passed after %s", cluster_ms(c) - began_ms, bound_ms,
                after);
    if (c->acked == before)
        cluster_red(c, "slow-failover",
                    "no write within %" PRIu64 " ms after %s, with syncs of %" PRIu64 " ms and round trips of %" PRIu64
                    " ms",
                    bound_ms, after, sync_ms, round_trip_ms);
}

static bool should_hand_over(const struct cluster *c, const struct host *leader) {
    uint64_t own_us = c->lasting.sync_us[leader->id - 1];
    unsigned faster = 0;
    for (unsigned i = 0; i < c->host_count; i++)
        faster += members_is_voter(leader, i + 1) && c->lasting.sync_us[i] <= own_us / 2;
    return own_us >= (DISK_SLOW_WRITE_MS - 1) * MS && faster > members_voters(leader) / 2;
}

void conditions_calm(struct cluster *c, uint64_t ms) {
    const struct host *leader = nemesis_leader(c);
    if (c->red) return;
    if (leader == NULL) {
        cluster_red(c, "needless-election", "the leader has stepped down, and nothing has failed");
        return;
    }
    uint64_t term = core_term(&leader->replica->local.core);
    bool may_go = should_hand_over(c, leader) || leader->has_relayed_agents;
    nemesis_traffic(c, ms);
    if (!may_go && (nemesis_leader(c) != leader || core_term(&leader->replica->local.core) != term))
        cluster_red(c, "needless-election", "node %" PRIu64 " has not kept term %" PRIu64 ", and nothing has failed",
                    leader->id, term);
}

void conditions_slow_leader(struct cluster *c, uint64_t ms) {
    const struct host *leader = nemesis_leader(c);
    unsigned left = members_voters(leader) - members_voters(leader) / 2;
    for (unsigned i = 0; left > 0; i++) {
        unsigned place = (host_place(leader) + i) % c->host_count;
        if (!members_is_voter(leader, place + 1)) continue;
        c->lasting.sync_us[place] = ms * MS;
        left--;
    }
}

struct host *conditions_failover(struct cluster *c, bool freeze) {
    struct host *leader = nemesis_leader(c);
    if (c->red || leader == NULL) return NULL;
    cluster_say(c, leader, "is %s as the leader", freeze ? "frozen" : "killed");
    if (freeze)
        leader->paused_until_us = UINT64_MAX / 2;
    else
        host_crash(leader);
    conditions_await_write(c, leader, freeze ? "the leader froze" : "the leader was killed");
    return leader;
}

static void link_mend(struct cluster *c) {
    c->lasting.broken[0] = c->lasting.broken[1] = 0;
    wire_heal(c);
}

/* Between two of today's voters, if a majority remains that one of them reaches. */
static void link_break(struct cluster *c, const struct host *leader) {
    unsigned voters[HOSTS_MAX], n = 0;
    for (unsigned i = 0; i < c->host_count; i++)
        if (members_is_voter(leader, i + 1)) voters[n++] = i;
    if (n < 3) return;
    uint64_t first = rng_below(&c->rng, n);
    c->lasting.broken[0] = voters[first];
    c->lasting.broken[1] = voters[(first + rng_between(&c->rng, 1, n - 1)) % n];
    conditions_keep_broken(c);
}

static bool has_leader(struct cluster *c) {
    const struct host *leader = nemesis_leader(c);
    return leader != NULL && guard_can_change(leader->replica->local.guard) && !replica_handing_over(leader->replica);
}

static void settle(struct cluster *c) {
    nemesis_traffic(c, 300 + 4 * sync_max_ms(c) + 4 * round_trip_max_ms(c));
    if (!cluster_until(c, has_leader, 60 * conditions_election_ms(c))) cluster_red(c, "liveness", "there is no leader");
}

void conditions_judge(struct cluster *c) {
    bool slow = sync_max_ms(c) >= SLOW_SYNC_MS || round_trip_max_ms(c) >= SLOW_SYNC_MS;
    settle(c);
    if (c->red) return;
    if (c->lasting.breaks) link_break(c, nemesis_leader(c));
    conditions_calm(c, 700 + 16 * (sync_max_ms(c) + round_trip_max_ms(c)));
    if (!c->red && !cluster_until(c, has_leader, 60 * conditions_election_ms(c)))
        cluster_red(c, "liveness", "nobody has followed the leader that handed over");
    if (c->red) return;
    conditions_await_write(c, NULL, "a calm time");
    if (c->red || !has_leader(c)) return;
    unsigned voters = members_voters(nemesis_leader(c));
    if (voters < 3) return;
    if (voters < 5) link_mend(c); /* the survivors need every link among them */
    if (slow) {
        struct host *killed = conditions_failover(c, false);
        link_mend(c);
        if (killed != NULL && !c->red) nemesis_heal(c);
        settle(c);
    } else if (c->world == NULL && rng_below(&c->rng, 4) == 0) { /* nobody has measured these */
        conditions_set_syncs(c, slow_syncs_ms[rng_below(&c->rng, 5)]);
    } else if (c->world == NULL && rng_below(&c->rng, 12) == 0) {
        conditions_slow_leader(c, DISK_SLOW_WRITE_MS);
        conditions_calm(c, 7000);
    }
    conditions_failover(c, slow || rng_below(&c->rng, 2) == 0);
}
