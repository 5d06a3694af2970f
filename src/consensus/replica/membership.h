/* SPDX-License-Identifier: Apache-2.0
 * Who the members are, and so whom we talk to.
 *
 * The newest configuration in our log says who they are, committed or not. Others count besides:
 *
 *  - Until that one is committed, the members of the configuration before it are heard too: the change may never
 *    commit. A leader may remove another master and fail before that is committed. The removed one may lead then, and
 *    the failed one must hear it.
 *  - When a peer has shown us a newer committed configuration, its members are heard until our log has it.
 *  - While we rebuild a damaged log, so are the members that its remains or our settings name.
 *
 * We show other masters the newest configuration that we know to be committed. */
#ifndef CONCLAVE_CONSENSUS_MEMBERSHIP_H
#define CONCLAVE_CONSENSUS_MEMBERSHIP_H

#include <raft.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "consensus/peers/peer_members.h"
#include "consensus/replica/local.h"

#define MEMBERSHIP_CONTACTS_MAX (4 * PEER_CONFIGURATION_MAX + REPLICA_MEMBERS_MAX)

struct membership {
    struct local *local;
    bool followed;                       /* at least once: the peers know whom to talk to */
    uint64_t seen, seen_uncommitted;     /* indexes of the configurations that the peers know */
    uint64_t shown;                      /* index of the committed configuration that the peers show others */
    struct peer_members introduced;      /* a newer configuration than ours, shown by a peer; index 0: none */
    struct peer_members committed;       /* the newest one of our log that is committed for certain; index 0: none */
    const struct peer_members *recalled; /* see membership_recall */
    uint64_t contacts[MEMBERSHIP_CONTACTS_MAX]; /* the ids of all whom we talk to, and our own */
    unsigned contact_count;
};

void membership_init(struct membership *m, struct local *local);
/* Looks through the loaded log and snapshot before the core gets them, because the core forgets earlier
 * configurations. */
void membership_loaded(struct membership *m, const struct raft_snapshot *snapshot, uint64_t first,
                       const struct raft_entry *entries, size_t n);
/* Borrows the latest configuration of a damaged log, which may be empty, for as long as the log is being rebuilt. NULL
 * ends that. */
void membership_recall(struct membership *m, const struct peer_members *members);
/* Tells the peers and the guard whom to talk to, if that has changed. */
void membership_follow(struct membership *m);

/* What the peers call (struct peers_config: on_introduced, on_removed). */
void membership_introduced(struct membership *m, uint64_t from, const struct peer_members *members);
void membership_removed(struct membership *m, uint64_t by, uint64_t index);

/* The highest id among the members, as far as this node knows. */
uint64_t membership_highest_id(const struct membership *m);

#endif
