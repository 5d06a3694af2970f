/* SPDX-License-Identifier: Apache-2.0 */
#include "history_judge.h"

#include <string.h>

#include "base/clock.h"
#include "conclave/incident_api.pb-c.h"

#define TOLERANCE_MS      5000
#define VISIBLE_OUTAGE_MS 4000
#define END_MS            120000u
#define ENTRIES_MAX       256

typedef Conclave__IncidentApi__Entry Entry;

struct verdict_input {
    struct cluster *c;
    const struct partial_fault *faults;
    unsigned fault_count;
    uint64_t epoch_ms;                 /* the wall time at which the simulation began */
    const Entry *entries[ENTRIES_MAX]; /* since the faults began */
    size_t count, incidents;
};

struct span {
    uint64_t begin_ms, end_ms;
    unsigned entries;
};

static bool has_word(const char *list, const char *word) {
    size_t len = strlen(word);
    for (const char *at = list; len > 0 && (at = strstr(at, word)) != NULL; at++)
        if ((at == list || at[-1] == ' ') && (at[len] == ' ' || at[len] == '\0')) return true;
    return false;
}

static const struct host *peer_of(const struct partial_fault *f) {
    return health_is_network_fault(f->kind) ? f->peer : NULL;
}

static bool names(const Entry *e, const struct host *h) {
    char text[32];
    if (h == NULL) return false;
    if (h->runs == RUNS_AGENT) return e->machine != NULL && strcmp(e->machine, h->name) == 0;
    snprintf(text, sizeof text, "master %u ", (unsigned)h->id);
    if (strcmp(e->cause, "MASTER_LINK_BROKEN") == 0) return strstr(e->text, text) != NULL;
    snprintf(text, sizeof text, "%.*s", (int)strcspn(h->address, ":"), h->address);
    return e->master == h->id && e->machine != NULL && strcmp(e->machine, text) == 0;
}

/* Nobody can tell which end of a broken connection between two masters is at fault. */
static bool is_about(const Entry *e, const struct partial_fault *f) {
    return names(e, f->host) || (f->host->runs == RUNS_MASTER && names(e, peer_of(f)));
}

static const char *causes_of(const struct partial_fault *f) {
    bool master = f->host->runs == RUNS_MASTER, pair = peer_of(f) != NULL;
    switch (f->kind) {
    case STRIKE_DISK_HUNG:
        return master ? "disk-stalled" : "hung-disk";
    case STRIKE_DISK_FULL:
        return master ? "disk-full" : "AGENT_DISK_FULL WORK_FAILS";
    case STRIKE_EMPTIED:
        /* A master exits at its first rejection, which may come from a follower. */
        return master ? "data-lost down" : "unresponsive";
    case STRIKE_FROZEN:
    case STRIKE_POWER_OFF:
        return master ? "down" : "unresponsive";
    case STRIKE_LARGE_PACKETS:
        if (master) return pair ? "dropping-packets MASTER_LINK_BROKEN" : "dropping-packets";
        return pair ? "probes no-link LINK_BROKEN AGENT_STALLED" : "probes";
    default:
        if (master) return pair ? "partitioned MASTER_LINK_BROKEN" : "down";
        return pair ? "unresponsive outages no-link LINK_BROKEN" : "unresponsive outages";
    }
}

/* Agents open all their connections, and send their work only to the leader. A learner needs only the leader too. */
static bool may_have_no_effect(const struct verdict_input *in, const struct partial_fault *f) {
    const struct host *peer = peer_of(f);
    bool has_leader = f->host == in->c->health->steady_leader || peer == in->c->health->steady_leader;
    if (f->host->runs == RUNS_MASTER)
        return peer != NULL && !has_leader && (f->host->id > in->c->cfg.voters || peer->id > in->c->cfg.voters);
    return (f->kind == STRIKE_FIREWALL && !f->outbound) || (peer != NULL && !has_leader);
}

static uint64_t fault_end_ms(const struct cluster *c, const struct partial_fault *f) {
    uint64_t phase_ms = (c->healed_ms - f->start_ms) % (f->down_ms + f->up_ms);
    return f->kind == STRIKE_PERIODIC && phase_ms > f->down_ms ? c->healed_ms - phase_ms + f->down_ms : c->healed_ms;
}

/* A fault shows from its first dropped message on. An outage between two pings may not show at all. */
static uint64_t visible_ms(const struct cluster *c, const struct partial_fault *f) {
    if (f->kind == STRIKE_LARGE_PACKETS && f->first_drop_ms) return c->healed_ms - f->first_drop_ms;
    uint64_t whole_ms = fault_end_ms(c, f) - f->start_ms, phase_ms = whole_ms % (f->down_ms + f->up_ms);
    if (f->kind != STRIKE_PERIODIC) return whole_ms;
    if (f->down_ms < VISIBLE_OUTAGE_MS) return 0;
    return phase_ms < VISIBLE_OUTAGE_MS ? whole_ms - phase_ms - f->up_ms : whole_ms;
}

static void span_add(struct span *s, const struct verdict_input *in, const Entry *e) {
    uint64_t begin_ms = e->begun_wall_ms - in->epoch_ms, end_ms = begin_ms + e->duration_ms;
    if (s->entries++ == 0 || begin_ms < s->begin_ms) s->begin_ms = begin_ms;
    /* A relayed agent retries the direct path only after a backoff, so nobody sees when that path is repaired. */
    if (has_word("LINK_BROKEN AGENT_STALLED", e->cause) && end_ms > in->c->healed_ms) end_ms = in->c->healed_ms;
    if (end_ms > s->end_ms) s->end_ms = end_ms;
}

static void duration_check(struct cluster *c, const char *what, const char *where, uint64_t recorded_ms,
                           uint64_t least_ms, uint64_t true_ms) {
    cluster_say(c, NULL, "HISTORY %s on %s lasted %u ms, recorded %u ms", what, where, (unsigned)true_ms,
                (unsigned)recorded_ms);
    if (recorded_ms + TOLERANCE_MS < least_ms || recorded_ms > true_ms + TOLERANCE_MS)
        cluster_red(c, "incident-duration", "%s on %s lasted %u ms, but the history has %u ms", what, where,
                    (unsigned)true_ms, (unsigned)recorded_ms);
}

/* Of two faults on one machine, either can hide the other. */
static const struct partial_fault *masking_fault(const struct verdict_input *in, const struct partial_fault *f) {
    if (in->fault_count < 2) return NULL;
    const struct partial_fault *other = &in->faults[f == in->faults];
    bool share = other->host == f->host || other->host == peer_of(f);
    if (f->host->runs == RUNS_MASTER && other->host->runs == RUNS_MASTER && peer_of(other) != NULL)
        share |= peer_of(other) == f->host || peer_of(other) == peer_of(f);
    return share && !may_have_no_effect(in, other) ? other : NULL;
}

static void fault_judge(const struct verdict_input *in, const struct partial_fault *f) {
    const struct partial_fault *other = masking_fault(in, f);
    struct span span = {0};
    bool has_cause = false;
    unsigned own_entries = 0;
    if (may_have_no_effect(in, f)) return;
    for (size_t i = 0; i < in->count; i++) {
        const Entry *e = in->entries[i];
        bool is_fault = has_word("machine master", e->kind);
        bool matches =
            has_word(causes_of(f), e->cause) || (other != NULL && (is_fault || has_word(causes_of(other), e->cause)));
        if (!is_about(e, f) || (!matches && !is_fault)) continue;
        has_cause |= matches;
        own_entries += is_fault && names(e, f->host);
        span_add(&span, in, e);
    }
    uint64_t end_ms = fault_end_ms(in->c, f);
    uint64_t least_ms = visible_ms(in->c, f);
    if (other != NULL && fault_end_ms(in->c, other) > end_ms) end_ms = fault_end_ms(in->c, other);
    if (least_ms == 0 && span.entries == 0) return;
    if (!has_cause)
        cluster_red(in->c, "incident-missing", "%s on %s has no entry with a cause of: %s", strike_names[f->kind],
                    f->host->name, causes_of(f));
    else if (own_entries > 1 && in->fault_count == 1)
        cluster_red(in->c, "incident-repeats", "%s on %s has %u entries", strike_names[f->kind], f->host->name,
                    own_entries);
    else
        duration_check(in->c, strike_names[f->kind], f->host->name, span.end_ms - span.begin_ms, least_ms,
                       end_ms - f->start_ms);
}

/* Without a quorum, a master with a faulty network cannot be told from the masters that it does not reach. */
static bool is_unreachable_from(const struct verdict_input *in, const Entry *e, const struct partial_fault *f) {
    char observer[48];
    snprintf(observer, sizeof observer, "as seen from master %u", (unsigned)f->host->id);
    return in->fault_count > 1 && f->host->runs == RUNS_MASTER && health_is_network_fault(f->kind) &&
           strcmp(e->kind, "master") == 0 &&
           (strstr(e->text, observer) != NULL || strcmp(e->cause, "partitioned") == 0);
}

static void blame_judge(const struct verdict_input *in) {
    for (size_t i = 0; i < in->count; i++) {
        const Entry *e = in->entries[i];
        bool justified = !has_word("machine master", e->kind) && (strcmp(e->kind, "service") != 0 || !e->machine);
        for (unsigned k = 0; k < in->fault_count; k++)
            justified |= is_about(e, &in->faults[k]) || is_unreachable_from(in, e, &in->faults[k]);
        if (!justified) cluster_red(in->c, "incident-blames", "%s %s has no fault, but %s", e->kind, e->name, e->text);
    }
}

/* The service that is pinned to the first machine is down whenever that is recorded as unresponsive. */
static void service_judge(const struct verdict_input *in) {
    const struct host *home = in->c->world->machines[0].h;
    bool was_down = false, is_named = false;
    for (size_t i = 0; i < in->count; i++) {
        const Entry *e = in->entries[i];
        if (!names(e, home)) continue;
        was_down |= !strcmp(e->kind, "machine") && !strcmp(e->cause, "unresponsive") && e->count == 1 &&
                    e->duration_ms >= 3 * TOLERANCE_MS;
        is_named |= !strcmp(e->name, health_service_names[HEALTH_PINNED]);
    }
    if (was_down && !is_named) cluster_red(in->c, "incident-missing", "the service on %s has no entry", home->name);
}

/* Causes and durations are uncertain without a quorum, but the names are not. */
static void name_judge(const struct verdict_input *in, const struct partial_fault *f) {
    if (may_have_no_effect(in, f) || visible_ms(in->c, f) == 0) return;
    for (size_t i = 0; i < in->count; i++)
        if (is_about(in->entries[i], f) && strcmp(in->entries[i]->kind, "election") != 0) return;
    cluster_red(in->c, "incident-missing", "%s on %s has no entry after a quorum loss", strike_names[f->kind],
                f->host->name);
}

/* Returns whether the faults have cost the quorum. */
static bool quorum_judge(const struct verdict_input *in, unsigned faulty_masters) {
    uint64_t recorded_ms = 0, true_ms = in->c->health->longest_outage_ms;
    for (size_t i = 0; i < in->count; i++)
        if (strcmp(in->entries[i]->kind, "quorum") == 0 && in->entries[i]->duration_ms > recorded_ms)
            recorded_ms = in->entries[i]->duration_ms;
    if (recorded_ms == 0 && true_ms < 2 * TOLERANCE_MS) return false;
    duration_check(in->c, "the quorum loss", "the masters", recorded_ms, true_ms, true_ms);
    return faulty_masters > 1;
}

static bool history_load(struct verdict_input *in) {
    struct cluster *c = in->c;
    struct host *leader = nemesis_leader(c);
    const Conclave__IncidentApi__Incidents *list =
        leader ? operator_get(leader, "incidents", &conclave__incident_api__incidents__descriptor) : NULL;
    if (list == NULL || (list->n_incidents > 0 && !list->incidents[0]->has_ended_wall_ms)) return false;
    struct host *before = shim_enter(leader);
    in->epoch_ms = clock_wall_ms() - cluster_ms(c);
    shim_enter(before);
    for (size_t i = 0; i < list->n_incidents; i++) {
        const Conclave__IncidentApi__Incident *incident = list->incidents[i];
        if (incident->ended_wall_ms < in->epoch_ms + in->faults[0].start_ms) continue;
        in->incidents++;
        for (size_t k = 0; k < incident->n_timeline && in->count < ENTRIES_MAX; k++) {
            const Entry *e = in->entries[in->count++] = incident->timeline[k];
            cluster_say(c, NULL, "ENTRY of %u: %s %s %s on %s from %d to %d, %u times", (unsigned)incident->id, e->kind,
                        e->name, e->cause, e->machine ? e->machine : "-", (int)(e->begun_wall_ms - in->epoch_ms),
                        (int)(e->ended_wall_ms - in->epoch_ms), e->count);
        }
    }
    return true;
}

void history_judge(struct cluster *c, unsigned fault_count) {
    struct verdict_input in = {.c = c, .faults = c->health->faults, .fault_count = fault_count};
    unsigned faulty_masters = 0;
    for (uint64_t end_ms = cluster_ms(c) + END_MS; !c->red && !history_load(&in); cluster_run(c, 4000))
        if (cluster_ms(c) > end_ms) cluster_red(c, "incident-stays", "an incident is active in a healthy cluster");
    for (unsigned i = 0; i < fault_count; i++)
        faulty_masters += in.faults[i].host->runs == RUNS_MASTER;
    if (c->red) return;
    const bool lost_quorum = quorum_judge(&in, faulty_masters);
    blame_judge(&in);
    service_judge(&in);
    for (unsigned i = 0; i < fault_count && !c->red; i++)
        (lost_quorum ? name_judge : fault_judge)(&in, &in.faults[i]);
    bool one_dead_machine = fault_count == 1 && in.faults[0].kind == STRIKE_POWER_OFF;
    if (one_dead_machine && (in.incidents != 1 || (c->health->grouped && c->health->alerts_fired != 1)))
        cluster_red(c, "incident-repeats", "one dead machine has caused %zu incidents and %u alerts", in.incidents,
                    c->health->alerts_fired);
}
