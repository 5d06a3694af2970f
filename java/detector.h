/* SPDX-License-Identifier: Apache-2.0
 * Finds the leading master. A round asks each candidate once: the members that the last leader named, the hosts of the
 * master string, and whatever those point to. The question is a GET of the scheduler endpoint, which changes nothing.
 * The leader answers it with 405, and the others with 307 or 503. */
#ifndef CONCLAVE_JAVA_DETECTOR_H
#define CONCLAVE_JAVA_DETECTOR_H

#include "exchange.h"
#include "master_string.h"

#define CANDIDATES_MAX (4 * (size_t)MASTERS_MAX)

struct candidate {
    struct address address;
    bool zookeeper;
};

struct detector {
    struct master_string masters;
    const struct endpoint *endpoint;
    struct master_list members; /* the last leader comes first */
    struct candidate round[CANDIDATES_MAX];
    size_t count, next;
    uint64_t round_began_ms;
    unsigned slow_rounds; /* rounds in which a candidate ran out of time; each doubles the time limit */
    bool slow;
    bool admitted;          /* a master of this round did not refuse the client */
    struct address refuser; /* one that did; its port is 0 if there is none */
    struct err failure;     /* why the last candidate was of no use */
};

/* Asks the next candidate. Returns true if *ret is worth a SUBSCRIBE. */
bool detector_step(struct detector *d, struct address *ret);
/* Returns whether the round is over. The next step then begins another. */
bool detector_round_ended(const struct detector *d);
/* Records why a master was of no use, and follows its answer if that is a redirect. */
void detector_failed(struct detector *d, const struct address *master, const struct exchange *x, const struct err *why);
/* Ends the search, and learns the members from the answer to a SUBSCRIBE. */
void detector_succeeded(struct detector *d, const struct exchange *stream);
/* Asks the other members whether one of them leads now. */
bool detector_leader_was_replaced(const struct detector *d);

#endif
