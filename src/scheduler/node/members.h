/* SPDX-License-Identifier: Apache-2.0
 * The masters and their addresses. The log's configuration names the members and their peer addresses. Each member
 * tells its HTTP and link addresses when it connects. Until then, the state has those of the leader and of members that
 * were added and have not moved. The others are guessed: the host of the peer address with this master's own ports. */
#ifndef CONCLAVE_SCHEDULER_NODE_MEMBERS_H
#define CONCLAVE_SCHEDULER_NODE_MEMBERS_H

#include "scheduler/node/leader.h"

struct member_view {
    uint64_t id;
    char http[REPLICA_ADDRESS_MAX], link[REPLICA_ADDRESS_MAX]; /* HOST:PORT; "": not known */
    bool voter;
    bool standby, pinned;         /* see voter_policy.h */
    char zone[DOMAIN_NAME_BYTES]; /* "": none, or not known */
};

/* Fills in the members in the order of `status`, and returns how many there are. */
unsigned members_view(const struct leader *lead, const struct replica_status *status,
                      struct member_view ret[REPLICA_MEMBERS_MAX]);

/* Each returns how many addresses of masters are known, for agents or for clients. The texts are in `views`. */
size_t members_links(const struct leader *lead, struct member_view views[REPLICA_MEMBERS_MAX],
                     char *ret[REPLICA_MEMBERS_MAX]);
size_t members_https(const struct leader *lead, struct member_view views[REPLICA_MEMBERS_MAX],
                     char *ret[REPLICA_MEMBERS_MAX]);

#define MEMBERS_TEXT_MAX ((REPLICA_MEMBERS_MAX + 1) * REPLICA_ADDRESS_MAX)
/* Writes the addresses for clients with commas between, this master's first, and returns `out`. */
const char *members_http_text(const struct leader *lead, char out[MEMBERS_TEXT_MAX]);

struct members; /* opaque */

int members_new(struct leader *lead, struct members **ret);
void members_free(struct members *members);

/* Reserves the one change of members that may be under way. False: another one is. */
bool members_change_begin(struct members *members);
void members_change_end(struct members *members);
bool members_changing(const struct members *members);

/* A current leader calls this every tick. It calls voters_tick, and removes the records of
 * masters that never joined. True: the members have changed since the last tick, and agents must hear of it. */
bool members_tick(struct members *members, uint64_t now_ms);

#endif
