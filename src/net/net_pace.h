/* SPDX-License-Identifier: Apache-2.0
 * Paced connections get only a part of each turn of the loop, however many of them are ready. A master paces those of
 * agents and clients. Its links to other masters are not paced, so heartbeats and votes are read and written in the
 * next turn even while 50,000 agents come back at once.
 *
 * The loop would read every socket that is ready. So paced sockets are in an epoll set of their own, and the loop
 * watches only that. Those that a turn has no time for wait in the kernel, and are read in the order in which they
 * became ready. Their output waits likewise, behind that of all other connections. While output waits, less is read, so
 * that work is finished before more is taken. */
#ifndef CONCLAVE_NET_NET_PACE_H
#define CONCLAVE_NET_NET_PACE_H

#include <stdbool.h>

#include "base/err.h"
#include "net/net.h"

#define NET_PACE_READ_US    1000  /* a turn, for input and the application's work on it; one read is never cut short */
#define NET_PACE_READ_BYTES 16384 /* of one read */
#define NET_PACE_WRITE_US   500   /* each flush */
#define NET_PACE_ACCEPTS    32    /* connections that a server takes in one turn */

/* From now on the connections of HTTP servers are paced, and those of link servers with the option `paced`. Call it
 * before any server is opened. ERR_IO, ERR_NOMEM. */
int net_pace(struct net *net, struct err *err);
/* Whether the last turn had no time for the input of some paced connections. */
bool net_input_waits(const struct net *net);

struct link;
/* Whether bytes have arrived for an open link that were not read yet: then it is this process that is silent. */
bool link_input_waits(const struct link *link);

#endif
