/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/shares.h"

/* A master also needs some 40 files and handles, up to 64 links from other masters and 14 to them, and the connections
 * that it is refusing. */
#define KEPT_LEAST 144u
#define KEPT_MAX   512u

static uint64_t at_most(uint64_t n, uint64_t max) {
    return n < max ? n : max;
}

#define HEAD_BYTES (64u << 10) /* that a client may make each connection hold */

/* A 32nd part of the memory. */
static size_t part(uint64_t memory, size_t least, size_t most) {
    uint64_t bytes = memory / 32;
    return bytes < least ? least : (size_t)at_most(bytes, most);
}

void shares_make(uint64_t limit, uint64_t memory, struct shares *ret) {
    uint64_t kept = limit / 4 > KEPT_LEAST ? at_most(limit / 4, KEPT_MAX) : KEPT_LEAST;
    uint64_t rest = limit > kept ? limit - kept : 0;
    uint64_t http = at_most(at_most(rest / 4, SHARES_HTTP_MAX), part(memory, 8u << 20, SIZE_MAX) / HEAD_BYTES);
    *ret = (struct shares){.limit = limit,
                           .kept = (unsigned)kept,
                           .http = (unsigned)http,
                           .links = (unsigned)at_most(rest - http, SHARES_LINKS_MAX),
                           .memory = memory,
                           .bodies = part(memory, 8u << 20, 256u << 20),
                           .answers = part(memory, 8u << 20, 256u << 20),
                           .streams = part(memory, 8u << 20, 256u << 20),
                           .waiting = part(memory, 4u << 20, 64u << 20),
                           .history = part(memory, 1u << 20, 32u << 20),
                           .events = part(memory / 4, 1u << 20, 64u << 20),
                           .log = part(memory, 4u << 20, 64u << 20)};
}

unsigned shares_take_zookeeper(struct shares *shares) {
    unsigned clients = (unsigned)at_most(shares->http / 4, SHARES_ZK_MAX);
    shares->http -= clients;
    return clients;
}

bool shares_tight(unsigned used, unsigned share) {
    return used >= share - share / 5;
}

unsigned shares_relays(const struct shares *shares) {
    return 2 + (shares->kept > KEPT_LEAST ? (shares->kept - KEPT_LEAST) / 4 : 0);
}

unsigned shares_refused_at_once(unsigned share) {
    return (unsigned)at_most(share / 8 + 1, 8);
}
