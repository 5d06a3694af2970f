/* SPDX-License-Identifier: Apache-2.0 */
#include "net/handshake_gate.h"

#include <string.h>

#include "base/hash.h"

#define STEP UINT64_C(1000)

void handshake_gate_init(struct handshake_gate *gate) {
    *gate = (struct handshake_gate){.credit = HANDSHAKE_STEPS_BURST * STEP};
    for (unsigned i = 0; i < HANDSHAKE_LANES; i++)
        queue_init(&gate->lanes[i]);
}

void handshake_gate_wait(struct handshake_gate *gate, struct queue *step, const char *host, bool begun) {
    struct queue *lane = &gate->lanes[hash128_of(host, strlen(host)).lo % HANDSHAKE_LANES];
    queue_push(begun ? lane->next : lane, step);
}

struct queue *handshake_gate_next(struct handshake_gate *gate, uint64_t now_ms) {
    gate->credit += (now_ms - gate->credit_ms) * HANDSHAKE_STEPS_PER_S;
    gate->credit_ms = now_ms;
    if (gate->credit > HANDSHAKE_STEPS_BURST * STEP) gate->credit = HANDSHAKE_STEPS_BURST * STEP;
    for (unsigned i = 0; gate->credit >= STEP && i < HANDSHAKE_LANES; i++) {
        struct queue *lane = &gate->lanes[gate->turn++ % HANDSHAKE_LANES], *step = lane->next;
        if (queue_empty(lane)) continue;
        gate->credit -= STEP;
        queue_remove(step);
        return step;
    }
    return NULL;
}

bool handshake_gate_empty(const struct handshake_gate *gate) {
    for (unsigned i = 0; i < HANDSHAKE_LANES; i++)
        if (!queue_empty(&gate->lanes[i])) return false;
    return true;
}
