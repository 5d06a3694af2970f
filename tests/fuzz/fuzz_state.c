/* SPDX-License-Identifier: Apache-2.0
 * Bytes -> a sequence of commands -> the state; every invariant is checked after each of the first commands, then after
 * each eighth. Most steps draw a command that means something to the state (command_random.h); some give bytes of the
 * input as a command, raw. At the end the snapshot must give the same state back. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "backup_random.h"
#include "certificate_random.h"
#include "cluster_op_random.h"
#include "deployment_random.h"
#include "drill_random.h"
#include "base/check.h"
#include "batch_random.h"
#include "network_random.h"
#include "point_random.h"
#include "role_random.h"
#include "stack_random.h"
#include "stock_random.h"
#include "volume_random.h"

#define STEPS_MAX   150
#define CHECKED_ALL 30

struct input {
    const uint8_t *data;
    size_t len;
};

static uint32_t input_below(void *ctx, uint32_t n) {
    struct input *in = ctx;
    if (in->len == 0) return 0;
    uint32_t byte = *in->data;
    in->data++, in->len--;
    return byte % n;
}

struct run {
    struct state *state;
    struct outcome *outcome;
    struct effects effects;
    uint64_t index;
};

static void step(struct run *r, struct made made) {
    struct err err = {.text = ""};
    struct hash128 before = state_hash(r->state);
    int rc = made_apply(r->state, ++r->index, 0, made, r->outcome, &r->effects, &err);
    CHECK(rc == 0 || rc == ERR_INCOMPATIBLE || rc == ERR_CORRUPT);
    CHECK(rc == 0 || (err.text[0] && hash128_equal(before, state_hash(r->state))));
    if (r->index <= CHECKED_ALL || r->index % 8 == 0) CHECK(state_check(r->state, &err) == 0);
    for (size_t i = 0; i < r->effects.count; i++)
        CHECK(!r->effects.items[i].task || state_task(r->state, r->effects.items[i].task));
}

static void snapshot_roundtrip(const struct state *state) {
    struct buf once, again;
    struct err err;
    struct state *copy = state_new();
    buf_init(&once, 64u << 20);
    buf_init(&again, 64u << 20);
    CHECK(state_snapshot(state, &once) == 0);
    CHECK(state_restore(copy, once.data, once.len, &err) == 0);
    CHECK(state_snapshot(copy, &again) == 0);
    CHECK(once.len == again.len && memcmp(once.data, again.data, once.len) == 0);
    buf_done(&once);
    buf_done(&again);
    state_free(copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct input in = {data, size};
    struct draw draw = {.below = input_below, .ctx = &in, .cluster_ms = 1000};
    struct run r = {.state = state_new(), .outcome = malloc(sizeof *r.outcome)};
    CHECK(r.outcome);
    for (int i = 0; i < STEPS_MAX && in.len > 0; i++) {
        uint32_t kind = input_below(&in, 16);
        if (kind != 15) {
            struct made made = (kind == 6                ? stock_random
                                : kind == 7              ? cluster_op_random
                                : kind == 4 || kind == 5 ? batch_random
                                : kind == 3              ? stack_file_random
                                : kind == 2              ? point_random
                                : kind == 1              ? backup_random
                                : kind < 8               ? command_random
                                : kind == 10             ? deployment_random
                                : kind == 12             ? drill_random
                                : kind == 11             ? certificate_random
                                : kind == 14             ? network_random
                                : kind % 2 == 0          ? service_random
                                : kind == 13             ? role_random
                                                         : volume_random)(&draw, r.state);
            step(&r, made);
            continue;
        }
        size_t len = input_below(&in, 256);
        if (len > in.len) len = in.len;
        uint8_t *exact = malloc(len ? len : 1);
        CHECK(exact);
        memcpy(exact, in.data, len);
        in.data += len, in.len -= len;
        step(&r, (struct made){exact, len});
        free(exact);
    }
    snapshot_roundtrip(r.state); /* restoring checks everything once more */
    effects_done(&r.effects);
    free(r.outcome);
    state_free(r.state);
    make_done();
    return 0;
}
