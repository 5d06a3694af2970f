/* SPDX-License-Identifier: Apache-2.0
 * Finds places for the copies of a lost machine, on paper. It asks placement.h, as the leader does, and notes what
 * each copy takes. What could be evicted counts as free, and a copy that follows a replicated volume displaces others
 * as planner/displacement.h says. */
#ifndef CONCLAVE_SCHEDULER_READER_SURVIVAL_ROOM_H
#define CONCLAVE_SCHEDULER_READER_SURVIVAL_ROOM_H

#include "base/bits.h"
#include "base/slab.h"
#include "scheduler/reader/misfits.h"

#define ROOM_PROBES 32 /* machines that any search may judge; a thorough one goes on while the budget lasts */

struct rooms {
    const struct view *view;
    struct slab_table of_agent;
    const struct agent *lost;
    const char *lost_zone; /* all its agents are lost too; "": none */
    uint32_t cursor;       /* the next search begins behind this agent */
    int64_t budget;        /* of judgements, for the whole answer */
    struct bits displaced; /* slots whose copies have made room after this loss */
    struct bits standbys;  /* agents to which the volumes of the lost one fail over */
};

struct place {
    enum {
        PLACE_FOUND,
        PLACE_NONE,
        PLACE_UNKNOWN,  /* the search was cut short */
        PLACE_CONTESTED /* other lost copies may take the room first (contention.h) */
    } result;
    const struct agent *agent; /* the one that was found, or else an example of a misfit; NULL: there is no other */
    struct placement why;      /* of that example */
    uint64_t wait_ms;          /* at most, for other copies to leave the agent that was found */
};

void rooms_init(struct rooms *rooms, const struct view *view, const char *lost_zone);
void rooms_done(struct rooms *rooms);
/* Forgets what was taken, and turns to the loss of this agent. */
void rooms_lose(struct rooms *rooms, const struct agent *lost);
bool rooms_in_lost_zone(const struct rooms *rooms, const struct agent *agent);
/* Takes room on that very agent. `volume` is NULL, or one that the copy follows to its secondary there. With
 * `follows_host`, the copy whose network it shares has been placed there. */
struct place room_at(struct rooms *rooms, const struct version *version, const struct agent *agent,
                     const struct volume *volume, bool follows_host);
/* Sets the room that the agent has for the version before any lost copy takes some. False: no copy would fit. */
bool room_before_loss(struct rooms *rooms, const struct version *version, const struct agent *agent,
                      struct resources *ret);
struct place room_search(struct rooms *rooms, const struct version *version, bool thorough);

#endif
