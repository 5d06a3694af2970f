/* SPDX-License-Identifier: Apache-2.0
 * Limits how fast a server computes TLS handshakes, which strangers can ask for at no cost. Pure. Inside src/net only.
 *
 * A step is one piece of input before the handshake is complete, and an honest client needs two. Steps beyond the rate
 * wait. Source addresses take turns, so that a flood from one host hardly delays the others. */
#ifndef CONCLAVE_NET_HANDSHAKE_GATE_H
#define CONCLAVE_NET_HANDSHAKE_GATE_H

#include <stdint.h>

#include "base/queue.h"

#define HANDSHAKE_STEPS_PER_S 800u
#define HANDSHAKE_STEPS_BURST 16u
#define HANDSHAKE_LANES       64u

struct handshake_gate { /* private */
    struct queue lanes[HANDSHAKE_LANES];
    unsigned turn;
    uint64_t credit, credit_ms; /* thousandths of a step, and when they were counted */
};

void handshake_gate_init(struct handshake_gate *gate);
/* Queues a step. A handshake that has `begun` goes first in its lane. queue_remove cancels the step. */
void handshake_gate_wait(struct handshake_gate *gate, struct queue *step, const char *host, bool begun);
/* Takes the next step out of its queue. Returns NULL if none waits, or if the rate allows none now. */
struct queue *handshake_gate_next(struct handshake_gate *gate, uint64_t now_ms);
bool handshake_gate_empty(const struct handshake_gate *gate);

#endif
