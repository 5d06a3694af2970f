/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/impact.h"

#include <inttypes.h>
#include <string.h>

#include "base/alarm_table/table.h"

#define NAMES_MAX 5 /* in each list */

struct list {
    enum incident_kind kind;
    enum severity severity;
    const char *suffix;
};

/* These mean that the cluster will not recover by itself. All other symptoms only repeat their fault. */
static bool needs_decision(const struct incident_entry *e) {
    return e->kind == INCIDENT_ALARM && (!strcmp(e->name, ALARM_AGENTS_BRAKE) || !strcmp(e->name, ALARM_VOLUME_WAITS));
}

static bool share_subject(const struct incident_entry *a, const struct incident_entry *b) {
    return a->kind == b->kind && !strcmp(a->name, b->name);
}

/* Each subject is listed once, with its worst severity. */
static bool is_listed(const struct incident *incident, const struct incident_entry *e) {
    if (e->kind == INCIDENT_ALARM && !needs_decision(e) && strcmp(e->name, ALARM_VOLUME_ONE_COPY) != 0) return false;
    for (size_t i = 0; i < incident->count; i++) {
        const struct incident_entry *other = incident->entries[i];
        if (other == e || !share_subject(other, e)) continue;
        if (entry_severity(other) > entry_severity(e)) return false;
        if (entry_severity(other) == entry_severity(e) && other->number < e->number) return false;
    }
    return true;
}

/* Returns false if the list is empty. */
static bool list_write(const struct incident *incident, const struct incident_entry *except, const struct list *list,
                       const char *prefix, struct buf *ret) {
    const char *names[NAMES_MAX];
    uint64_t named = 0, more = 0;
    for (size_t i = 0; i < incident->count; i++) {
        const struct incident_entry *e = incident->entries[i];
        if (share_subject(e, except)) continue;
        if (e->kind == INCIDENT_MACHINES && list->kind == INCIDENT_MACHINE) more += e->count;
        if (e->kind != list->kind || (list->severity && entry_severity(e) != list->severity) || !is_listed(incident, e))
            continue;
        if (named < NAMES_MAX)
            names[named++] = e->name;
        else
            more++;
    }
    if (named == 0) return false;
    (void)buf_printf(ret, "%s%s%s", prefix, incident_kind_name(list->kind), named + more > 1 ? "s" : "");
    for (size_t i = 0; i < named; i++)
        (void)buf_printf(ret, "%s %.63s", i ? "," : "", names[i]);
    if (more) (void)buf_printf(ret, " and %" PRIu64 " more", more);
    (void)buf_append_str(ret, list->suffix);
    return true;
}

void impact_write(const struct incident *incident, const struct incident_entry *except, struct buf *ret) {
    static const struct list lists[] = {
        {INCIDENT_MACHINE, SEVERITY_NONE, ""},
        {INCIDENT_MASTER, SEVERITY_NONE, ""},
        {INCIDENT_SERVICE, SEVERITY_DOWN, " (down)"},
        {INCIDENT_ALARM, SEVERITY_NONE, ""},
        {INCIDENT_SERVICE, SEVERITY_NOT_STARTED, " (not started)"},
        {INCIDENT_SERVICE, SEVERITY_DEGRADED, " (degraded)"},
        {INCIDENT_SERVICE, SEVERITY_WARNING, " (warning)"},
        {INCIDENT_JOB, SEVERITY_NONE, ""},
        {INCIDENT_VOLUME, SEVERITY_NONE, " (failed over)"},
    };
    const char *prefix = ret->len && ret->data[ret->len - 1] == '.' ? " Affected: " : ". Affected: ";
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        if (list_write(incident, except, &lists[i], prefix, ret)) prefix = "; ";
}

/* The root is the longest loss. */
static void repeated_losses_write(const struct incident *incident, struct buf *ret) {
    uint64_t total_ms = 0;
    unsigned count = 0;
    char duration[32];
    for (size_t i = 0; i < incident->count; i++) {
        if (incident->entries[i]->kind != INCIDENT_QUORUM) continue;
        total_ms += incident_entry_duration(incident->entries[i], 0);
        count++;
    }
    if (count > 1)
        (void)buf_printf(ret, ". The quorum was lost %u times, for %s in total", count,
                         incident_duration_text(total_ms, duration));
}

void incident_summary_write(const struct incident *incident, struct buf *ret) {
    const struct incident_entry *root = incident->root;
    if (incident_kind_is_problem(root->kind) && *root->name)
        (void)buf_printf(ret, "%s %s: ", incident_kind_name(root->kind), root->name);
    (void)buf_append_str(ret, root->text);
    repeated_losses_write(incident, ret);
    /* A drill's result also covers outages that were too brief for the history. */
    for (size_t i = 0; i < incident->count; i++)
        if (incident->entries[i]->kind == INCIDENT_DRILL && incident->entries[i] != root)
            (void)buf_printf(ret, ". %s", incident->entries[i]->text);
    impact_write(incident, root, ret);
}

uint64_t impact_size(const struct incident *incident) {
    uint64_t size = 0;
    for (size_t i = 0; i < incident->count; i++) {
        const struct incident_entry *e = incident->entries[i];
        bool counts = e->kind == INCIDENT_MACHINE || e->kind == INCIDENT_MASTER || needs_decision(e) ||
                      entry_severity(e) >= SEVERITY_NOT_STARTED;
        if (e->kind == INCIDENT_MACHINES) size += e->count;
        if (counts && is_listed(incident, e)) size++;
    }
    return size;
}
