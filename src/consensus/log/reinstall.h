/* SPDX-License-Identifier: Apache-2.0
 * Reinstalls a node whose data cannot be trusted. The node keeps its id and gets its data again from the leader.
 *
 * What is set aside (renamed to aside-N-NAME, never deleted): log, spares, snapshots. What is kept: identity, known
 * nodes, and the term and vote, so that it cannot vote twice. What the node forgets is entries that it acknowledged.
 * Two things keep an acknowledged entry from being lost by that:
 *
 *  - Its term goes up by one. So it refuses every leader that has counted the lost entries, because those led in older
 *    terms. Every leader that it accepts starts with a match index of 0 for it.
 *  - It is *non-voting*: it neither votes nor campaigns until its log has a committed entry of a term after its old
 *    one.
 *
 * Proof: let m be a majority of the n voters. An entry that was committed with this node's help is still on m - 1 other
 * nodes. A leader that is elected without this node has m votes from the n - 1 others. These sets overlap, because
 * (m - 1) + m > n - 1. So the leader has the entry. The committed entry of the later term proves that this node has
 * that leader's log up to there. Its vote is then safe again. The proof also holds for k nodes at once, because neither
 * set counts them: (m - k) + m > n - k.
 *
 * Its acknowledgements in the new terms are true and count at once. While a node is non-voting the cluster can lose one
 * member less; with three masters, the other two must be there. The operator must not reinstall one of only two voters,
 * because nobody could be elected any more. The program does not check this.
 *
 * Without the vote file none of this is possible: such a node must come back under a new id. */
#ifndef CONCLAVE_CONSENSUS_REINSTALL_H
#define CONCLAVE_CONSENSUS_REINSTALL_H

#include <stdbool.h>

#include "consensus/log/disk.h"
#include "consensus/log/identity.h"

#define REINSTALL_ASIDE_PREFIX "aside-"

/* Called at each start, before the store is opened, on a directory with an identity.
 *
 * `wanted` says that the operator gave --reinstall. The data is then set aside if it is damaged, or marked as diverged
 * or replaced (vote.h). Other data stays. Without `wanted` the call refuses diverged data, and finishes a reinstall
 * that a crash has interrupted.
 *
 * Returns 0 and *ret_done (whether anything was set aside); ERR_CORRUPT: diverged and not wanted, or the vote file is
 * damaged, which the text tells apart; ERR_IO, ERR_NOMEM. A crash at any moment leaves a directory in which the next
 * call goes on, with or without the flag. */
int reinstall_check(struct disk *disk, const struct identity *identity, bool wanted, bool *ret_done, struct err *err);

#endif
