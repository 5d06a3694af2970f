/* SPDX-License-Identifier: Apache-2.0
 * The incident history: what has failed, why, and for how long. Pure.
 *
 * An entry is one problem from its start to its end, or one fact such as an election. The leader decides what to record
 * (scheduler/notify/recorder.h). Incidents are not stored, but derived from the entries (grouping.h).
 *
 * Each class of entries has its own limit, so that failing services or elections cannot displace the rest. A full class
 * drops its oldest entry that has ended. */
#ifndef CONCLAVE_SCHEDULER_STATE_INCIDENTS_HISTORY_H
#define CONCLAVE_SCHEDULER_STATE_INCIDENTS_HISTORY_H

#include "conclave/log.pb-c.h"
#include "scheduler/state/state.h"

#define INCIDENTS_LEVEL          5
#define INCIDENT_ROLE_ENTRIES    512 /* services, jobs and volumes */
#define INCIDENT_ELECTIONS       128
#define INCIDENT_CLUSTER_ENTRIES 384 /* all other kinds */
#define INCIDENT_ENTRIES_MAX     (INCIDENT_ROLE_ENTRIES + INCIDENT_ELECTIONS + INCIDENT_CLUSTER_ENTRIES)
#define INCIDENT_CHANGES_MAX     64  /* in one command */
#define INCIDENT_NAME_MAX        255 /* bytes of each string except `text` */
#define INCIDENT_TEXT_MAX        400

/* The log stores these numbers. The comments say what an entry's name is. */
enum incident_kind {
    INCIDENT_MACHINE = 1,  /* the host name of an agent */
    INCIDENT_MACHINES = 2, /* empty: it counts failed agents that have no entry of their own */
    INCIDENT_MASTER = 3,   /* its ID */
    INCIDENT_QUORUM = 4,   /* empty */
    INCIDENT_ELECTION = 5, /* the new term; the entry spans the time without a leader */
    INCIDENT_ALARM = 6,    /* its code */
    INCIDENT_SERVICE = 7,
    INCIDENT_JOB = 8,
    INCIDENT_VOLUME = 9,  /* the volume that has failed over */
    INCIDENT_REPAIR = 10, /* the file that a master has repaired */
    INCIDENT_DRILL = 11,  /* its ID; later entries with the same name are its steps */
    INCIDENT_KINDS
};

#define INCIDENT_ENTRY_RECORD(X)                                                                                       \
    X(1, number, U64)                                                                                                  \
    X(2, kind, U32)                                                                                                    \
    X(3, name, TEXT)                                                                                                   \
    X(4, subject, TEXT) /* tells entries with the same kind and name apart */                                          \
    X(5, cause, TEXT)   /* a stable word for programs */                                                               \
    X(6, text, TEXT)                                                                                                   \
    X(7, machine, TEXT) /* the host at fault, if it is known */                                                        \
    X(8, master, U64)   /* the master at fault, or the leader before an election; 0: none */                           \
    X(9, role, TEXT)    /* whose users may see the entry; "": it requires the view permission */                       \
    X(10, begun_wall_ms, U64)                                                                                          \
    X(11, ended_wall_ms, U64)                                                                                          \
    X(12, active, FLAG) /* it has not ended */                                                                         \
    X(13, count, U32)   /* how often the problem has occurred; for INCIDENT_MACHINES, the number of machines */

struct incident_entry {
    INCIDENT_ENTRY_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

struct incident_facts { /* The strings are borrowed, and NULL is empty. */
    enum incident_kind kind;
    const char *name, *subject, *cause, *text, *machine, *role;
    uint64_t master;
};

bool state_keeps_incidents(const struct state *state);
const char *incident_kind_name(enum incident_kind kind);
bool incident_kind_is_of_role(enum incident_kind kind);
/* Whether entries of this kind follow an observed problem. Their texts do not repeat the kind and name. */
bool incident_kind_is_problem(enum incident_kind kind);
/* Returns the duration so far, or 0 if the clock was set back. */
uint64_t incident_entry_duration(const struct incident_entry *entry, uint64_t wall_ms);
/* Copies a string as an entry would store it, and returns `ret`, which has `max` + 1 bytes. */
const char *incident_string_fit(const char *text, size_t max, char *ret);
/* Writes "400 ms", "42 s", "5 min" or "3 h". */
const char *incident_duration_text(uint64_t ms, char ret[32]);

/* Returns the row of an IncidentChange that adds an active entry. It borrows the strings. */
Conclave__Log__IncidentEntry incident_row(const struct incident_facts *facts, uint64_t begun_ago_ms);

/* Each returns NULL if there is no such entry. */
const struct incident_entry *state_incident_entry(const struct state *state, uint64_t number);
const struct incident_entry *incident_entry_after(const struct state *state, const struct incident_entry *entry);
/* Returns the newest match. A NULL subject matches any. */
const struct incident_entry *incident_entry_find(const struct state *state, enum incident_kind kind, const char *name,
                                                 const char *subject);
/* Returns the drill that was running at that time. */
const struct incident_entry *incident_drill_at(const struct state *state, uint64_t wall_ms);

/* ---- for apply and tables.h ---- */

/* Adds an active entry, and shortens its strings. Returns its number, or 0 below INCIDENTS_LEVEL or without room. */
uint64_t incident_entry_add(struct state *state, const struct incident_facts *facts, uint64_t wall_ms);
/* Replaces the cause, text and machine of an entry, and makes it active. */
struct incident_entry *incident_entry_update(struct state *state, uint64_t number, const struct incident_facts *facts);
/* Does nothing unless the entry exists and is active. */
void incident_entry_end(struct state *state, uint64_t number, uint64_t wall_ms);
const char *incident_entries_fault(const struct state *state);

#endif
