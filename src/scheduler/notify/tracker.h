/* SPDX-License-Identifier: Apache-2.0
 * Follows problems over time, and decides which changes of the incident history they cause. Pure.
 *
 * A problem is recorded after it has lasted for its delay, with the time at which it began. If it returns soon after
 * its end, the same entry becomes active again, and then ends only after a longer pause. So flapping causes one entry
 * and few commands. A loss of quorum is an event of its own, so only a brief pause continues an entry across one. The
 * failure of another machine also ends an entry, because an entry belongs to one incident.
 * Each source may have a limited number of active problems. */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_TRACKER_H
#define CONCLAVE_SCHEDULER_NOTIFY_TRACKER_H

#include "base/map.h"
#include "scheduler/state/incidents/history.h"

#define TRACKED_MASTERS      16
#define TRACKED_MACHINES     64
#define TRACKED_ALARMS       192
#define TRACKED_SERVICES     384
#define TRACKED_OF_ROLE      192
#define TRACKED_MAX          (TRACKED_MASTERS + TRACKED_MACHINES + 1 + TRACKED_ALARMS + TRACKED_SERVICES)
#define TRACKER_ROLE_BUCKETS 64
#define TRACKER_NEVER        UINT64_MAX

enum tracker_source { SOURCE_MASTERS, SOURCE_MACHINES, SOURCE_MORE_MACHINES, SOURCE_ALARMS, SOURCE_SERVICES, SOURCES };

struct observation {
    struct incident_facts facts;
    uint64_t age_ms;   /* how long it had lasted before it was observed */
    uint64_t delay_ms; /* TRACKER_NEVER: it only prolongs a known problem */
    unsigned weight;   /* how reliable its cause is; the cause with the most weight over time wins */
    uint32_t machines; /* of INCIDENT_MACHINES */
    bool from_outage;  /* the problem of an alarm or a service is blamed on a machine that has failed */
};

struct tracker { /* private; starts as all zero */
    struct tracked *items[TRACKED_MAX];
    size_t count;
    struct map by_key;
    unsigned of_source[SOURCES], of_role[TRACKER_ROLE_BUCKETS];
};

struct tracker_changes { /* borrows from the tracker */
    Conclave__Log__IncidentEntry rows[INCIDENT_CHANGES_MAX];
    size_t count;
};

/* Takes over the active entries of earlier leaders. The tracker must be empty. */
void tracker_adopt(struct tracker *t, const struct state *state, uint64_t now_ms);
/* Returns false if the source has too many problems already. */
bool tracker_observe(struct tracker *t, const struct observation *o, uint64_t now_ms);
/* Adds a problem that nobody could observe in time, or dates one back that is not recorded yet. It is recorded without
 * a delay, and continues if it is still observed. Returns false if it has an entry already, or at a limit. */
bool tracker_infer(struct tracker *t, const struct incident_facts *facts, uint64_t begun_ago_ms, uint64_t ended_ago_ms,
                   uint64_t now_ms);
/* The masters that were neither observed nor inferred since their adoption had recovered that long ago. */
void tracker_masters_worked(struct tracker *t, uint64_t ago_ms, uint64_t now_ms);
/* The source's problems that were not observed since the previous call have cleared. */
void tracker_round_end(struct tracker *t, enum tracker_source source, uint64_t now_ms);
/* Call it only when all earlier changes have been applied. */
void tracker_changes(struct tracker *t, const struct state *state, uint64_t now_ms, uint64_t wall_ms,
                     struct tracker_changes *ret);
/* Call it at once if the changes were proposed. Otherwise they are returned again. */
void tracker_proposed(struct tracker *t, uint64_t now_ms);
/* Frees its memory, and makes it empty. */
void tracker_reset(struct tracker *t);

#endif
