/* SPDX-License-Identifier: Apache-2.0
 * Reads the masters' addresses from a ZooKeeper server, in one short session. It sets no watch, because the event
 * stream shows a change of leader sooner. */
#ifndef CONCLAVE_JAVA_ZK_LOOKUP_H
#define CONCLAVE_JAVA_ZK_LOOKUP_H

#include "channel.h"
#include "master_string.h"

/* Returns the masters that the nodes below `where->path` name, the lowest sequence number first.
 * ERR_INCOMPATIBLE means that the server speaks HTTP. */
int zk_lookup(struct channel *channel, const struct master_string *where, uint64_t deadline_ms, struct master_list *ret,
              struct err *err);

#endif
