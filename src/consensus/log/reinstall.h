/* SPDX-License-Identifier: Apache-2.0
 * Reinstalls a node whose data cannot be trusted. The node keeps its id and gets its data again from the leader.
 *
 * What is set aside (aside.h): the log, and all snapshots or only the damaged ones. What is kept: identity, known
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
 * member less; with three masters, the other two must be there. If the rest are no majority, replica/repair.h applies.
 *
 * Without the vote file none of this is possible: such a node must come back under a new id. */
#ifndef CONCLAVE_CONSENSUS_REINSTALL_H
#define CONCLAVE_CONSENSUS_REINSTALL_H

#include <stdbool.h>

#include "consensus/log/disk.h"
#include "consensus/log/identity.h"

/* Called at each start, before the store is opened, on a directory with an identity.
 *
 * `wanted` says that the operator gave --reinstall. The data is then set aside if it is marked as diverged or replaced
 * (vote.h). Other data stays, even if it is damaged, because a repair may need the rest. Without `wanted` the call
 * refuses diverged data, and finishes a reinstall that a crash has interrupted.
 *
 * Returns 0 and *ret_done (whether anything was set aside); ERR_CORRUPT: diverged and not wanted, or the vote file is
 * damaged, which the text tells apart; ERR_IO, ERR_NOMEM. A crash at any moment leaves a directory in which the next
 * call goes on, with or without the flag. */
int reinstall_check(struct disk *disk, const struct identity *identity, bool wanted, bool *ret_done, struct err *err);

/* Reinstalls a directory that has failed to load, if that is the remedy for its damage; *ret_done tells. The intact
 * snapshots stay, and the vote file records how far the log reached. The files of an earlier automatic reinstall that
 * has ended are deleted, so that repeated damage does not fill the disk. reinstall_check finishes an interrupted call.
 *
 * ERR_CORRUPT: no other master can have the lost entries, and no operator has accepted their loss (loss.h). The
 * directory is then unchanged. */
int reinstall_damaged(struct disk *disk, const char *data_dir, const struct identity *identity, bool *ret_done,
                      struct err *err);

#endif
