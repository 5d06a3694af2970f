/* SPDX-License-Identifier: Apache-2.0
 * How a master divides its file descriptors and its memory. It must end when no descriptor is left for the next file of
 * its log. So some are reserved for the log, snapshots and other masters, and each kind of connection has its own
 * share.
 *
 * Six eighths of the memory are for the state, twice, at three times its encoded size (state/bounds.h). The rest is for
 * what clients can fill, each with its own share. Pure. */
#ifndef CONCLAVE_SCHEDULER_NODE_SHARES_H
#define CONCLAVE_SCHEDULER_NODE_SHARES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SHARES_LEAST     176u /* with fewer descriptors a master does not start */
#define SHARES_HTTP_MAX  16384u
#define SHARES_LINKS_MAX 262144u /* two links for each agent that the state can hold, and some that are ending */
#define SHARES_ZK_MAX    512u

struct shares {
    uint64_t limit;       /* on open files of the process */
    unsigned kept;        /* for files and for links between masters */
    unsigned http, links; /* connections of clients and of agents */

    uint64_t memory; /* that the process may use */
    size_t bodies;   /* bytes of requests under way */
    size_t answers;  /* that wait for their readers. Long reads look at the memory that is left (reader.h) */
    size_t streams;  /* events, likewise */
    size_t waiting;  /* commands on their way into the log */
    size_t history;  /* of completed tasks in the state: seeds the configuration */
    size_t events;   /* the ring of the newest events */
    size_t log;      /* bytes of the log between two snapshots: it is in memory */
};

void shares_make(uint64_t limit, uint64_t memory, struct shares *ret);

/* Takes the connections for ZooKeeper clients out of the share for HTTP, and returns their number. */
unsigned shares_take_zookeeper(struct shares *shares);

/* Whether `used` connections are so near to their share that an alarm should say so. */
bool shares_tight(unsigned used, unsigned share);

/* How many reads, and how many changes, a master may hand on to others at once. They take kept descriptors. */
unsigned shares_relays(const struct shares *shares);

/* How many links above their share are accepted for a moment, to send them the reason of the refusal. */
unsigned shares_refused_at_once(unsigned share);

#endif
