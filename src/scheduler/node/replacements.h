/* SPDX-License-Identifier: Apache-2.0
 * Decides which replacements of service copies may use the log while the masters' disks are nearly full. Pure.
 *
 * A master can share its disk with the service that has filled it. Restarting or updating that service frees the
 * space, so the request and the launches that follow must pass although new work is rejected. They may have to fit into
 * the log's reserved space, so each top-level role has an allowance: a quarter of what the other roles have left of
 * half a segment. No role can use up the allowance of another, and the rest of the reserve remains for ending tasks.
 *
 * This is leader policy, so it needs no feature level. */
#ifndef CONCLAVE_SCHEDULER_NODE_REPLACEMENTS_H
#define CONCLAVE_SCHEDULER_NODE_REPLACEMENTS_H

#include "scheduler/state/command.h"
#include "scheduler/state/state.h"

#define REPLACEMENT_ACCOUNTS 256 /* Roles whose names have the same hash share an account. */

struct replacements { /* initially zero; zeroing it renews all allowances */
    uint64_t total;   /* estimated bytes of log */
    uint64_t spent[REPLACEMENT_ACCOUNTS];
};

/* Returns whether the command only replaces running copies or a certificate, and fits into its role's allowance. */
bool replacements_admit(const struct replacements *r, const struct state *state, const struct command *command,
                        uint64_t segment_bytes);
/* Counts a command that was admitted and proposed. */
void replacements_charge(struct replacements *r, const struct state *state, const struct command *command);

#endif
