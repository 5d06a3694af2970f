/* SPDX-License-Identifier: Apache-2.0 */
#include "blackouts.h"

#include <string.h>

#include "base/array.h"
#include "conclave/incident_api.pb-c.h"

#define BLACKOUTS      2
#define RECOVERY_MS    35000u
#define TOLERANCE_MS   7000u  /* a leader needs 5 s to notice that it has lost its quorum */
#define CLONE_CHECK_MS 10000u /* a new leader may wait so long before it accepts an agent that has booted */

typedef Conclave__IncidentApi__Entry Entry;
typedef Conclave__IncidentApi__Incident Incident;

struct blackout {
    struct partial_fault faults[HEALTH_FAULTS_MAX]; /* the agent's is the first */
    unsigned fault_count;
    uint64_t duration_ms;
    unsigned copies[HEALTH_SERVICES]; /* on that agent */
    bool has_all_copies[HEALTH_SERVICES];
};

static void run_for(struct cluster *c, uint64_t ms) {
    for (uint64_t end_ms = cluster_ms(c) + ms; !c->red && cluster_ms(c) < end_ms;)
        health_step(c);
}

static void fault_add(struct cluster *c, struct host *h) {
    static const enum strike kinds[] = {STRIKE_POWER_OFF, STRIKE_POWER_OFF, STRIKE_FROZEN, STRIKE_LASTING_CUT};
    const enum strike kind = kinds[nemesis_pick(c, 0, ARRAY_SIZE(kinds) - 1)];
    health_fault_add(c, (struct partial_fault){kind, h, .inbound = true, .outbound = true, .start_ms = cluster_ms(c)});
}

static void blackout_run(struct cluster *c, struct blackout *b) {
    struct machine *m = &c->world->machines[nemesis_pick(c, 0, c->world->machine_count - 1)];
    const uint64_t first = nemesis_pick(c, 0, c->cfg.voters - 1);
    for (unsigned i = 0; i < HEALTH_SERVICES; i++) {
        b->copies[i] = tasks_running_named(m, health_service_names[i]);
        b->has_all_copies[i] = b->copies[i] == health_copies(c, health_service_names[i]);
    }
    fault_add(c, m->h);
    for (unsigned i = 0; i <= c->cfg.voters / 2; i++)
        fault_add(c, &c->hosts[(first + i) % c->cfg.voters]);
    b->fault_count = c->health->fault_count;
    memcpy(b->faults, c->health->faults, sizeof b->faults);
    b->duration_ms = nemesis_pick(c, 26000, 45000);
    run_for(c, b->duration_ms);
    health_faults_heal(c);
    run_for(c, RECOVERY_MS);
}

static bool is_entry_of(const Entry *e, const struct host *h) {
    if (h->runs == RUNS_MASTER) return !strcmp(e->kind, "master") && e->master == h->id;
    return !strcmp(e->kind, "machine") && !strcmp(e->name, h->name);
}

static void machines_judge(struct cluster *c, const struct blackout *b, const Incident *incident) {
    bool named[HEALTH_FAULTS_MAX] = {0};
    for (size_t i = 0; i < incident->n_timeline; i++) {
        const Entry *e = incident->timeline[i];
        bool justified = strcmp(e->kind, "machine") != 0 && strcmp(e->kind, "master") != 0;
        cluster_say(c, NULL, "BLACKOUT %s %s for %u ms: %s", e->kind, e->name, (unsigned)e->duration_ms, e->text);
        for (unsigned k = 0; k < b->fault_count; k++) {
            if (!is_entry_of(e, b->faults[k].host)) continue;
            const uint64_t latest_ms =
                b->duration_ms + (k == 0 && b->faults[k].kind == STRIKE_POWER_OFF ? CLONE_CHECK_MS : 0);
            justified = named[k] = true;
            if (e->duration_ms + TOLERANCE_MS < b->duration_ms || e->duration_ms > latest_ms + TOLERANCE_MS)
                cluster_red(c, "incident-duration", "%s %s was out for %u ms, but the history has %u ms", e->kind,
                            e->name, (unsigned)b->duration_ms, (unsigned)e->duration_ms);
        }
        if (!justified) cluster_red(c, "incident-blames", "%s %s has no fault, but %s", e->kind, e->name, e->text);
    }
    for (unsigned k = 0; k < b->fault_count; k++)
        if (!named[k])
            cluster_red(c, "incident-missing", "the quorum loss does not name %s: %s", b->faults[k].host->name,
                        incident->summary);
}

static void services_judge(struct cluster *c, const struct blackout *b, const Incident *incident) {
    for (unsigned k = 0; k < HEALTH_SERVICES; k++) {
        bool named = false, down = false;
        for (size_t i = 0; i < incident->n_timeline; i++) {
            const Entry *e = incident->timeline[i];
            if (!e->severity || strcmp(e->name, health_service_names[k]) != 0) continue;
            named = true;
            down |= !strcmp(e->severity, "down");
        }
        if (named != (b->copies[k] > 0) || (named && down != b->has_all_copies[k]))
            cluster_red(c, named ? "incident-blames" : "incident-missing", "%s has lost %u copies, but: %s",
                        health_service_names[k], b->copies[k], incident->summary);
    }
}

/* Returns the incident of the newest quorum loss that is as long as the blackout, or NULL. */
static const Incident *incident_find(struct cluster *c, const struct blackout *b) {
    struct host *leader = nemesis_leader(c);
    const Conclave__IncidentApi__Incidents *list =
        leader ? operator_get(leader, "incidents?search=quorum", &conclave__incident_api__incidents__descriptor) : NULL;
    const Incident *found = NULL;
    uint64_t found_wall_ms = 0;
    for (size_t i = 0; list && i < list->n_incidents; i++) {
        for (size_t k = 0; k < list->incidents[i]->n_timeline; k++) {
            const Entry *e = list->incidents[i]->timeline[k];
            if (strcmp(e->kind, "quorum") != 0 || e->begun_wall_ms < found_wall_ms) continue;
            if (e->duration_ms + TOLERANCE_MS < b->duration_ms) continue;
            found = list->incidents[i];
            found_wall_ms = e->begun_wall_ms;
        }
    }
    return found;
}

void blackouts_check(struct cluster *c) {
    uint64_t previous_id = 0;
    run_for(c, RECOVERY_MS);
    for (unsigned i = 0; i < BLACKOUTS && !c->red; i++) {
        struct blackout b = {0};
        blackout_run(c, &b);
        if (c->red || b.fault_count < c->cfg.voters / 2 + 2) return; /* The shrinker has left out a fault. */
        const Incident *incident = incident_find(c, &b);
        if (incident == NULL) {
            cluster_red(c, "incident-missing", "a quorum loss of %u ms has no entry", (unsigned)b.duration_ms);
        } else if (incident->id == previous_id) {
            cluster_red(c, "incident-merges", "two unrelated quorum losses are one incident: %s", incident->summary);
        } else {
            previous_id = incident->id;
            machines_judge(c, &b, incident);
            services_judge(c, &b, incident);
        }
    }
}
