/* SPDX-License-Identifier: Apache-2.0
 * The replica reads libraft's `struct raft` through this file. The guard also reads and writes some fields directly.
 * The library has no accessors for most of what the replica and the guard must know, so these functions read its
 * fields, and another version of the library is noticed in one place. Pure: nothing here changes anything. */
#ifndef CONCLAVE_CONSENSUS_CORE_H
#define CONCLAVE_CONSENSUS_CORE_H

#include <raft.h>
#include <stdbool.h>
#include <stdint.h>

/* Where this node is. Index 0 means that there is none. */
bool core_leads(const struct raft *core);
uint64_t core_term(const struct raft *core);
uint64_t core_commit_index(const struct raft *core);
uint64_t core_applied_index(const struct raft *core);  /* last entry that was given to fsm.apply */
uint64_t core_stored_index(const struct raft *core);   /* last entry that is durable here */
uint64_t core_snapshot_index(const struct raft *core); /* last entry of the newest snapshot */

/* The log in memory: entries core_first_index to core_last_index. */
uint64_t core_first_index(const struct raft *core);
uint64_t core_last_index(const struct raft *core);
const struct raft_entry *core_entry(const struct raft *core, uint64_t index); /* NULL: not in memory */
/* Also knows the last entry of the newest snapshot. Returns 0 when the term is not known (any more). */
uint64_t core_term_at(const struct raft *core, uint64_t index);

/* The configuration that this node goes by: the newest of its log, committed or not. */
const struct raft_configuration *core_members(const struct raft *core);
const struct raft_server *core_member(const struct raft *core, uint64_t id); /* NULL: not a member */
bool core_is_voter(const struct raft *core, uint64_t id);
unsigned core_voters(const struct raft *core);
/* Index of the newest configuration that is taken for committed. After a restart that is the last one of the log. */
uint64_t core_members_index(const struct raft *core);
uint64_t core_members_uncommitted_index(const struct raft *core); /* of the change under way; 0: there is none */

/* What a leader knows of a member's log. NULL: this node does not lead, or `id` is no member. */
struct raft_progress *core_progress(const struct raft *core, uint64_t id);

#endif
