/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/quorum_loss.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bits.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/reason_codes.h"
#include "scheduler/notify/outage_text.h"
#include "scheduler/state/services/services.h"
#include "scheduler/state/silence.h"
#include "wire/health/agents.h"
#include "wire/health/services.h"

#define COPIES_BYTES_MAX (64u << 20)
#define SILENCE_MARGIN   10 /* percentage points */

struct span {
    int64_t from_ms, until_ms;
};

struct placed_copy {
    uint64_t service;
    uint32_t agent;
};

struct quorum_loss {
    struct span span;
    struct buf copies; /* struct placed_copy: those that served before the loss, grouped by service */
    struct sent_view {
        uint64_t sender;
        struct gap_view view;
    } views[HEALTH_MASTERS_MAX];
    struct lost_master {
        uint64_t id, observer;
        enum master_fault fault;
        struct span span;
    } masters[HEALTH_MASTERS_MAX];
    struct lost_machine {
        uint32_t agent;
        enum absence_evidence evidence;
        uint64_t observer;
        struct span span;
    } machines[TRACKED_MACHINES];
    size_t view_count, master_count, machine_count;
    size_t masters_done, machines_done;
    bool views_weighed;
};

static uint64_t ago_ms(int64_t at_ms, uint64_t now_ms) {
    return at_ms < (int64_t)now_ms ? (uint64_t)((int64_t)now_ms - at_ms) : 0;
}

static struct span overlap(struct span a, struct span b) {
    return (struct span){a.from_ms > b.from_ms ? a.from_ms : b.from_ms,
                         a.until_ms < b.until_ms ? a.until_ms : b.until_ms};
}

static struct span row_span(const struct quorum_loss *loss, const struct gap_row *row) {
    return overlap(loss->span, (struct span){row->from_ms, row->until_ms});
}

static int64_t length_ms(struct span span) {
    return span.until_ms - span.from_ms;
}

/* ---- findings ---- */

/* An observer may know more than that a master was not running, for example that its disk hung. */
static void master_add(struct quorum_loss *loss, struct lost_master found) {
    if (length_ms(found.span) <= 0) return;
    for (struct lost_master *known = loss->masters; known < loss->masters + loss->master_count; known++) {
        if (known->id != found.id) continue;
        if (found.fault < MASTER_FAULT_PARTITIONED && found.fault < known->fault) *known = found;
        return;
    }
    if (loss->master_count < HEALTH_MASTERS_MAX) loss->masters[loss->master_count++] = found;
}

static struct lost_machine *machine_find(struct quorum_loss *loss, uint32_t agent) {
    for (struct lost_machine *known = loss->machines; known < loss->machines + loss->machine_count; known++)
        if (known->agent == agent) return known;
    return NULL;
}

/* Only an observer knows when a machine has failed. */
static void machine_add(struct quorum_loss *loss, struct lost_machine found) {
    struct lost_machine *known = machine_find(loss, found.agent);
    if (length_ms(found.span) <= 0) return;
    if (!known) {
        if (loss->machine_count < TRACKED_MACHINES) loss->machines[loss->machine_count++] = found;
        return;
    }
    if (found.observer) known->span = found.span;
    if (found.evidence <= known->evidence) return;
    known->evidence = found.evidence;
    known->observer = found.observer;
}

void quorum_loss_master_add(struct quorum_loss *loss, uint64_t id, uint64_t now_ms) {
    master_add(loss, (struct lost_master){id, 0, MASTER_FAULT_DOWN, {loss->span.from_ms, (int64_t)now_ms}});
}

void quorum_loss_agent_add(struct quorum_loss *loss, uint32_t agent, enum absence_evidence evidence, uint64_t now_ms) {
    machine_add(loss, (struct lost_machine){agent, evidence, 0, {loss->span.from_ms, (int64_t)now_ms}});
}

/* ---- views ---- */

void quorum_loss_view_add(struct quorum_loss *loss, uint64_t sender, const struct gap_view *view) {
    const struct gap_row *stopped = gap_view_find(view, GAP_STOPPED);
    for (size_t i = 0; i < loss->view_count; i++)
        if (loss->views[i].sender == sender) return;
    if (stopped) master_add(loss, (struct lost_master){sender, 0, MASTER_FAULT_DOWN, row_span(loss, stopped)});
    if (!loss->views_weighed && loss->view_count < HEALTH_MASTERS_MAX)
        loss->views[loss->view_count++] = (struct sent_view){sender, *view};
}

/* Returns the view's GAP_OBSERVED row if it covers at least half of the loss, and otherwise NULL. */
static const struct gap_row *observation_of(const struct quorum_loss *loss, const struct sent_view *sent) {
    const struct gap_row *row = gap_view_find(&sent->view, GAP_OBSERVED);
    return row && 2 * length_ms(row_span(loss, row)) >= length_ms(loss->span) ? row : NULL;
}

bool quorum_loss_was_observed(const struct quorum_loss *loss, uint64_t for_ms) {
    for (const struct sent_view *sent = loss->views; sent < loss->views + loss->view_count; sent++) {
        const struct gap_row *row = observation_of(loss, sent);
        if (row && length_ms(row_span(loss, row)) >= (int64_t)for_ms) return true;
    }
    return false;
}

/* Observers that are about equally credible are all believed about masters, so both ends of a broken link are named. */
static void views_weigh(struct quorum_loss *loss) {
    const struct sent_view *end = loss->views + loss->view_count, *best = NULL;
    uint64_t least_silence = 0;
    if (loss->views_weighed) return;
    loss->views_weighed = true;
    for (const struct sent_view *sent = loss->views; sent < end; sent++) {
        const struct gap_row *observed = observation_of(loss, sent);
        if (!observed || (best && observed->id >= least_silence)) continue;
        best = sent;
        least_silence = observed->id;
    }
    for (const struct sent_view *sent = loss->views; sent < end; sent++) {
        const struct gap_row *observed = observation_of(loss, sent);
        if (!observed || observed->id - least_silence > SILENCE_MARGIN) continue;
        for (const struct gap_row *row = sent->view.rows; row < sent->view.rows + sent->view.count; row++) {
            const struct span span = row_span(loss, row);
            if (row->kind == GAP_MASTER)
                master_add(loss, (struct lost_master){row->id, sent->sender, row->fault, span});
            if (row->kind == GAP_AGENT && sent == best)
                machine_add(loss, (struct lost_machine){(uint32_t)row->id, EVIDENCE_SILENT, sent->sender, span});
        }
    }
}

/* ---- recording ---- */

bool quorum_loss_next_master(struct quorum_loss *loss, uint64_t now_ms, struct absent_master *ret) {
    views_weigh(loss);
    if (loss->masters_done == loss->master_count) return false;
    const struct lost_master *m = &loss->masters[loss->masters_done++];
    *ret = (struct absent_master){m->id, m->observer, m->fault, ago_ms(m->span.from_ms, now_ms),
                                  ago_ms(m->span.until_ms, now_ms)};
    return true;
}

/* Returns false if the absence was expected, or has its entry already. */
static bool machine_record(const struct lost_machine *m, const struct state *state, struct tracker *tracker,
                           uint64_t now_ms) {
    const struct agent *agent = state_agent(state, m->agent);
    char silence[INCIDENT_TEXT_MAX];
    if (!agent || agent_given_up(agent) || agent->down || agent->held || agent->ephemeral) return false;
    (void)snprintf(silence, sizeof silence, "its agent did not reach master %" PRIu64 " while there was no leader",
                   m->observer);
    const char *const texts[] = {[EVIDENCE_STILL_ABSENT] = "its agent is not responding to the leader",
                                 [EVIDENCE_SILENT] = silence,
                                 [EVIDENCE_REBOOTED] = "its host lost power or was restarted",
                                 [EVIDENCE_SHUTDOWN] = "its host has shut down"};
    const char *cause = m->evidence == EVIDENCE_SHUTDOWN ? AGENT_OUTAGE_SHUTDOWN : AGENT_OUTAGE_UNRESPONSIVE;
    const struct incident_facts facts = {INCIDENT_MACHINE,   agent->hostname,           agent->id, cause,
                                         texts[m->evidence], .machine = agent->hostname};
    return tracker_infer(tracker, &facts, ago_ms(m->span.from_ms, now_ms), ago_ms(m->span.until_ms, now_ms), now_ms);
}

/* The service was down while all of its copies were lost, and otherwise degraded. */
static void service_record(struct quorum_loss *loss, const struct placed_copy *copies, size_t count,
                           const struct lost_machine *blamed, const struct state *state, struct tracker *tracker,
                           uint64_t now_ms) {
    const struct service *service = state_service(state, copies->service);
    const struct agent *agent = state_agent(state, blamed->agent);
    struct span outage = blamed->span;
    char subject[8], text[INCIDENT_TEXT_MAX];
    if (!service) return;
    for (size_t i = 0; i < count && length_ms(outage) > 0; i++) {
        const struct lost_machine *m = machine_find(loss, copies[i].agent);
        outage = m ? overlap(outage, m->span) : (struct span){0};
    }
    const bool was_down = length_ms(outage) > 0;
    if (!was_down) outage = blamed->span;
    (void)snprintf(subject, sizeof subject, "%d", was_down ? SEVERITY_DOWN : SEVERITY_DEGRADED);
    service_outage_text(agent->hostname, blamed->evidence == EVIDENCE_SHUTDOWN, text);
    const struct incident_facts facts = {INCIDENT_SERVICE,
                                         service->name,
                                         subject,
                                         SERVICE_REASON_MACHINE_SILENT,
                                         text,
                                         agent->hostname,
                                         .role = service_role(state, service)};
    (void)tracker_infer(tracker, &facts, ago_ms(outage.from_ms, now_ms), ago_ms(outage.until_ms, now_ms), now_ms);
}

void quorum_loss_machines_record(struct quorum_loss *loss, const struct state *state, struct tracker *tracker,
                                 uint64_t now_ms) {
    const struct placed_copy *copies = (const void *)loss->copies.data;
    const size_t count = loss->copies.failed ? 0 : loss->copies.len / sizeof *copies;
    struct bits recorded = {0};
    views_weigh(loss);
    for (; loss->machines_done < loss->machine_count; loss->machines_done++) {
        const struct lost_machine *m = &loss->machines[loss->machines_done];
        if (machine_record(m, state, tracker, now_ms)) (void)bits_add(&recorded, m->agent);
    }
    for (size_t first = 0, end = 0; recorded.count > 0 && first < count; first = end) {
        const struct lost_machine *blamed = NULL;
        for (; end < count && copies[end].service == copies[first].service; end++)
            if (!blamed && bits_has(&recorded, copies[end].agent)) blamed = machine_find(loss, copies[end].agent);
        if (blamed) service_record(loss, copies + first, end - first, blamed, state, tracker, now_ms);
    }
    bits_clear(&recorded);
}

/* ---- the whole ---- */

struct quorum_loss *quorum_loss_new(const struct state *state, uint64_t duration_ms, uint64_t now_ms) {
    struct quorum_loss *loss = calloc(1, sizeof *loss);
    CHECK(loss);
    loss->span = (struct span){(int64_t)now_ms - (int64_t)duration_ms, (int64_t)now_ms};
    buf_init(&loss->copies, COPIES_BYTES_MAX);
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        for (const struct slot *slot = NULL; !s->job && !s->stopped && (slot = service_slot_after(s, slot));) {
            const struct task *copy = slot_listed(state, slot);
            if (!copy || listed_in_doubt(copy)) continue;
            const struct placed_copy placed = {s->number, copy->agent};
            (void)buf_append(&loss->copies, &placed, sizeof placed);
        }
    }
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));)
        if (a->shutdown_wall_ms && agent_heard(a)) quorum_loss_agent_add(loss, a->number, EVIDENCE_SHUTDOWN, now_ms);
    return loss;
}

void quorum_loss_free(struct quorum_loss *loss) {
    if (loss) buf_done(&loss->copies);
    free(loss);
}

uint64_t quorum_loss_begun_ago_ms(const struct quorum_loss *loss, uint64_t now_ms) {
    return ago_ms(loss->span.from_ms, now_ms);
}

uint64_t quorum_loss_ended_ago_ms(const struct quorum_loss *loss, uint64_t now_ms) {
    return ago_ms(loss->span.until_ms, now_ms);
}
