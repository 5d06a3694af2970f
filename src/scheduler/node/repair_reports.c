/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/repair_reports.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "scheduler/state/incidents/history.h"

/* A note has a fixed size: the mark, the time, and both strings padded with zeros. */
#define NOTE_MARK     3 /* no protobuf message starts with this byte */
#define FILE_AT       9
#define TEXT_AT       (FILE_AT + REPAIR_FILE_BYTES)
#define NOTE_BYTES    (TEXT_AT + REPAIR_TEXT_BYTES)
#define RESEND_MS     1000
#define SUBJECT_BYTES 48

static void report_fill(struct repair_report *report, uint64_t wall_ms, const char *file, const char *text) {
    *report = (struct repair_report){.wall_ms = wall_ms};
    (void)incident_string_fit(file, sizeof report->file - 1, report->file);
    (void)incident_string_fit(text, sizeof report->text - 1, report->text);
}

void repair_report_add(struct leader *lead, const char *file, const char *text) {
    struct repair_reports *reports = lead->repairs;
    if (reports->count == REPAIR_REPORTS_MAX) return;
    uint64_t wall_ms = clock_wall_ms();
    if (wall_ms <= reports->last_wall_ms) wall_ms = reports->last_wall_ms + 1;
    reports->last_wall_ms = wall_ms;
    report_fill(&reports->items[reports->count++], wall_ms, file, text);
}

static bool is_recorded(const struct leader *lead, uint64_t master, const struct repair_report *report,
                        char ret_subject[SUBJECT_BYTES]) {
    (void)snprintf(ret_subject, SUBJECT_BYTES, "%" PRIu64 "-%" PRIu64, master, report->wall_ms);
    return incident_entry_find(lead->state, INCIDENT_REPAIR, report->file, ret_subject) != NULL;
}

static void report_propose(struct leader *lead, uint64_t master, const struct repair_report *report) {
    char subject[SUBJECT_BYTES], text[INCIDENT_TEXT_MAX + 1];
    uint64_t wall_ms = clock_wall_ms();
    if (is_recorded(lead, master, report, subject)) return;
    (void)snprintf(text, sizeof text, "Master %" PRIu64 " %s", master, report->text);
    const struct incident_facts facts = {INCIDENT_REPAIR, report->file, subject,
                                         "damaged-file",  text,         .master = master};
    Conclave__Log__IncidentEntry row = incident_row(&facts, wall_ms > report->wall_ms ? wall_ms - report->wall_ms : 0);
    Conclave__Log__IncidentEntry *rows[] = {&row};
    row.has_ended_ago_ms = true;
    row.ended_ago_ms = row.begun_ago_ms;
    (void)leader_propose(lead, NULL, COMMAND(incident_change, .n_entries = 1, .entries = rows), NULL, NULL);
}

static void report_send(const struct leader *lead, const struct repair_report *report) {
    uint8_t note[NOTE_BYTES] = {NOTE_MARK};
    store_u64(note + 1, report->wall_ms);
    memcpy(note + FILE_AT, report->file, sizeof report->file);
    memcpy(note + TEXT_AT, report->text, sizeof report->text);
    replica_note(lead->replica, lead->leader_id, note, sizeof note);
}

void repair_reports_tick(struct leader *lead, uint64_t now_ms) {
    struct repair_reports *reports = lead->repairs;
    uint64_t self = lead->config->replica.node_id;
    char subject[SUBJECT_BYTES];
    unsigned kept = 0;
    if (reports->count == 0 || now_ms < reports->due_ms || !state_keeps_incidents(lead->state)) return;
    reports->due_ms = now_ms + RESEND_MS;
    for (unsigned i = 0; i < reports->count; i++) {
        const struct repair_report report = reports->items[i];
        if (is_recorded(lead, self, &report, subject)) continue;
        reports->items[kept++] = report;
        if (lead->current)
            report_propose(lead, self, &report);
        else if (lead->leader_id != 0 && lead->leader_id != self)
            report_send(lead, &report);
    }
    reports->count = kept;
}

bool repair_report_receive(struct leader *lead, uint64_t master, const uint8_t *data, size_t len) {
    struct repair_report report;
    if (len != NOTE_BYTES || data[0] != NOTE_MARK || data[TEXT_AT - 1] != 0 || data[NOTE_BYTES - 1] != 0) return false;
    report_fill(&report, load_u64(data + 1), (const char *)data + FILE_AT, (const char *)data + TEXT_AT);
    if (lead->current) report_propose(lead, master, &report);
    return true;
}
