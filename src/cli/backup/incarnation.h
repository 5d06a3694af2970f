/* SPDX-License-Identifier: Apache-2.0
 * A new incarnation of a cluster. It continues the state of a back-up, or of the survivors of a lost majority, with new
 * masters. Their logs begin after one snapshot, which this module makes.
 *
 * Agents, clients and old masters may still know the lost incarnation. Nothing that it gave out may be mistaken for
 * something of the new one:
 *  - The number grows, so that agents obey no older leader and new ids differ from old ones. It comes from the clock
 *    (state_incarnation_after), so that a second restore of the same file gets a higher number than the first.
 *  - The first index grows with the number, because launches are named by their position in the log.
 *  - The first term grows with the number, so that an old master wins no election against new ones.
 *  - Data directories get new numbers (consensus/log/known_nodes.h), so that an old master that still runs takes no
 *    part. It ends if it is no member now. If it is a member, it refuses the new masters, which end with 4 until its
 *    directory is replaced too.
 *  - Masters that are added later get ids that are more than STATE_INCARNATION_MEMBERS higher.
 *
 * The same file and number give the same bytes on every host, so that each host can make its own master's directory. */
#ifndef CONCLAVE_CLI_BACKUP_INCARNATION_H
#define CONCLAVE_CLI_BACKUP_INCARNATION_H

#include <stdint.h>

#include "base/err.h"
#include "consensus/log/archive.h"
#include "scheduler/state/state.h"

/* An incarnation begins at its number times these. No log gets as many entries or terms in a second. */
#define INCARNATION_INDEX_STEP UINT64_C(10000000)
#define INCARNATION_TERM_STEP  UINT64_C(1000000)
/* The highest index or term to begin at. Positions stay below 2^53, because browsers need that. */
#define INCARNATION_POSITION_MAX UINT64_C(9000000000000000)

struct incarnation {
    uint32_t number;
    uint64_t index, term; /* of the snapshot that it begins with */
};

/* Decides where incarnation `number` begins, for a state that is at entry `index` and `term`. ERR_INVALID: the state
 * has this number or a higher one; ERR_LIMIT: no index or term is left. */
int incarnation_next(const struct state *state, uint64_t index, uint64_t term, uint32_t number, struct incarnation *ret,
                     struct err *err);
/* Moves the state to the new incarnation and makes its first snapshot, in which all given members are voters. */
int incarnation_begin(struct state *state, const struct incarnation *next, const struct archive_member *members,
                      unsigned count, struct archive *ret, struct err *err);

#endif
