/* SPDX-License-Identifier: Apache-2.0
 * Rebuilds the log without a leader, after masters have set damaged logs aside (reinstall.h).
 *
 * If a leader exists or can be elected, it refills those masters, and this module only saves it some work. Otherwise:
 *
 *  1. Each damaged master reports to all members what it has lost, and which entries it can still read. A master that
 *     gets such a report sends its own.
 *  2. Each master adopts the most up-to-date log that these entries form (chain.h).
 *  3. A master whose log provably has all that survives says so (repair_verdict.h), and damaged masters vote for it.
 *
 * If entries are missing everywhere, nobody is elected until an operator accepts that (loss.h). */
#ifndef CONCLAVE_CONSENSUS_REPAIR_H
#define CONCLAVE_CONSENSUS_REPAIR_H

#include "base/alarms.h"
#include "consensus/replica/history.h"
#include "consensus/replica/membership.h"

struct repair_work; /* exists only during a repair */

struct repair {
    struct local *local;
    const struct history *history;
    struct membership *membership;
    struct repair_work *work;
};

void repair_init(struct repair *r, struct local *local, const struct history *history, struct membership *membership);
/* Call it after the log is loaded. It reads the logs that were set aside. */
int repair_start(struct repair *r, struct err *err);
void repair_done(struct repair *r);

/* Call it only while the master takes part in the cluster. */
void repair_tick(struct repair *r, uint64_t now_ms);
/* Returns false if the note is not about a repair. */
bool repair_receive(struct repair *r, uint64_t from, const uint8_t *data, size_t len);

/* Whether this master, although it has lost entries, may stand for election and vote for anybody. */
bool repair_is_complete(const struct repair *r);
/* Whether it may vote for this candidate. */
bool repair_trusts(const struct repair *r, uint64_t candidate);

/* Returns what a master without a leader is waiting for, and what the operator can do. */
const char *repair_advice(const struct repair *r);
void repair_alarms(const struct repair *r, struct alarms *ret);

#endif
