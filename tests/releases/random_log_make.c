/* SPDX-License-Identifier: Apache-2.0
 * Writes a random log (random_log.h) to the standard output. keep_random_log.sh compiles it with a release's source. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/rng.h"
#include "random_log.h"
#include "scheduler/state/services.h"
#include "service_random.h"

#define HISTORIES      4
#define COMMANDS_EACH  15000
#define HASH_EVERY     20
#define SNAPSHOT_EVERY 5000

static uint32_t below(void *ctx, uint32_t n) {
    return (uint32_t)rng_below(ctx, n);
}

static void item_begin(enum log_item_kind kind, size_t len) {
    uint8_t header[ITEM_HEADER_BYTES] = {(uint8_t)kind};
    store_u32(header + 1, (uint32_t)len);
    CHECK(fwrite(header, sizeof header, 1, stdout) == 1);
}

static void item_put(enum log_item_kind kind, const void *data, size_t len) {
    item_begin(kind, len);
    CHECK(fwrite(data, 1, len, stdout) == len);
}

/* Gives most definitions of services and jobs named volumes, which some of them share. */
static struct made with_volumes(struct rng *rng, struct made made) {
    static char *volumes[] = {(char *)"data:/mnt", (char *)"shared:/srv", (char *)"data:/opt:ro"};
    Conclave__Log__Command *command = conclave__log__command__unpack(NULL, made.len, made.data);
    Conclave__Services__Spec *spec = command && command->service_put ? command->service_put->spec : NULL;
    if (spec && below(rng, 4)) {
        size_t first = below(rng, 3);
        spec->volumes = volumes + first;
        spec->n_volumes = first < 2 ? 1 + below(rng, 2) : 1;
        made = make_packed(command);
        spec->volumes = NULL;
        spec->n_volumes = 0;
    }
    if (command) conclave__log__command__free_unpacked(command, NULL);
    return made;
}

static void snapshot_put(const struct state *state) {
    struct buf bytes;
    buf_init(&bytes, 64u << 20);
    CHECK(state_snapshot(state, &bytes) == 0);
    item_put(ITEM_SNAPSHOT, bytes.data, bytes.len);
    buf_done(&bytes);
}

static void history_put(uint64_t seed) {
    static struct outcome outcome;
    struct rng rng;
    struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
    struct effects effects = {0};
    struct state *state = state_new();
    struct err err;
    char hash[33];
    rng_seed(&rng, seed);
    item_begin(ITEM_BEGIN, 0);
    for (uint64_t index = 1; index <= COMMANDS_EACH; index++) {
        struct made made = with_volumes(&rng, service_random(&draw, state));
        CHECK(made_apply(state, index, 0, made, &outcome, &effects, &err) == 0);
        item_begin(ITEM_COMMAND, 1 + made.len);
        CHECK(putchar((int)outcome.code) != EOF && fwrite(made.data, 1, made.len, stdout) == made.len);
        hash128_hex(state_hash(state), hash);
        if (index % HASH_EVERY == 0) item_put(ITEM_HASH, hash, 32);
        if (index % SNAPSHOT_EVERY == 0) snapshot_put(state);
    }
    effects_done(&effects);
    state_free(state);
}

int main(void) {
    for (uint64_t seed = 1; seed <= HISTORIES; seed++)
        history_put(seed);
    make_done();
    return fflush(stdout) != 0;
}
