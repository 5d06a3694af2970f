/* SPDX-License-Identifier: Apache-2.0
 * Warns if the loss of one zone would cost the quorum. A cluster with fewer than two declared zones is not meant to
 * survive that, so it gets no finding. */
#include "base/domain_name.h"
#include "cli/cluster/doctor.h"
#include "net/address.h"
#include "scheduler/state/voter_goal.h"

static bool is_declared(const char *zone) {
    return zone && *zone && strcmp(zone, DOMAIN_UNNAMED) != 0;
}

static bool is_on_host(const Conclave__Admin__Agent *agent, const char *host) {
    struct address address;
    if (!strcmp(agent->hostname, host)) return true;
    return agent->http && address_parse(agent->http, 0, 0, &address, NULL) == 0 && !strcmp(address.host, host);
}

/* A master that declares no zone is in that of the agent on its machine. Returns NULL if neither has one. */
static const char *zone_of(const struct survey *s, const Conclave__Admin__Member *master) {
    struct address address;
    if (is_declared(master->zone)) return master->zone;
    if (!s->agents || !master->http || address_parse(master->http, 0, 0, &address, NULL) != 0) return NULL;
    for (size_t i = 0; i < s->agents->n_agents; i++) {
        const Conclave__Admin__Agent *agent = s->agents->agents[i];
        if (is_declared(agent->zone) && is_on_host(agent, address.host)) return agent->zone;
    }
    return NULL;
}

static bool has_other_zone(const struct survey *s, const char *zone) {
    for (size_t i = 0; i < s->masters; i++)
        if (is_declared(s->nodes[i].member->zone) && strcmp(s->nodes[i].member->zone, zone) != 0) return true;
    for (size_t i = 0; s->agents && i < s->agents->n_agents; i++)
        if (is_declared(s->agents->agents[i]->zone) && strcmp(s->agents->agents[i]->zone, zone) != 0) return true;
    return false;
}

static size_t count_of(const char *const *zones, size_t count, const char *zone) {
    size_t found = 0;
    for (size_t i = 0; i < count; i++)
        found += !strcmp(zones[i], zone);
    return found;
}

static const char *spread_advice(const struct survey *s) {
    bool is_automatic = s->status->level >= VOTER_GOAL_LEVEL && s->config && s->config->voter_replace_ms > 0;
    for (size_t i = 0; i < s->masters; i++)
        is_automatic = is_automatic && is_declared(s->nodes[i].member->zone) && !s->nodes[i].member->pinned;
    if (is_automatic)
        return "spread the voters across three zones: restore a master in another zone, or add one with conclave join; "
               "it gets a vote after it has been healthy for voter_replace_ms";
    return "spread the voters across three zones: add a master in another zone with conclave join, then demote a "
           "master in this zone with conclave members demote";
}

void doctor_zones(const struct survey *s, struct findings *f) {
    const char *zones[MASTERS_MAX];
    size_t voters = 0, known = 0;
    for (size_t i = 0; i < s->masters; i++) {
        const Conclave__Admin__Member *master = s->nodes[i].member;
        if (!master->role || strcmp(master->role, "voter") != 0) continue;
        const char *zone = zone_of(s, master);
        voters++;
        if (zone) zones[known++] = zone;
    }
    if (known == 0 || !has_other_zone(s, zones[0])) return;
    for (size_t i = 0; i < known; i++) {
        size_t count = count_of(zones, known, zones[i]);
        if (count_of(zones, i, zones[i]) > 0 || voters - count > voters / 2) continue;
        findings_add(f, VERDICT_NOTE, spread_advice(s),
                     "zone %s has %zu of the %zu voting masters, so the cluster would lose quorum if the zone failed",
                     zones[i], count, voters);
    }
    if (known < voters)
        findings_add(f, VERDICT_NOTE, "set zone in conclave.conf on these masters, and restart them one at a time",
                     "no zone information for %zu of %zu voting masters", voters - known, voters);
    findings_add(f, VERDICT_OK, NULL, "every zone has fewer than half of the voting masters");
}
