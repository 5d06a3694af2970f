/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/batch/cancel.h"

#include <inttypes.h>

#include "base/check.h"
#include "scheduler/state/batches/batches.h"
#include "services/body/batch_array.h"

#define BODY_BYTES (BATCH_CANCEL_MAX * 11 + 32)

int batch_indices_read(const char *text, struct arena *arena, Conclave__Batches__Terms *ret, struct err *err) {
    size_t len = strlen(text), brackets = len > 1 && *text == '[' && text[len - 1] == ']';
    const char *list = arena_strndup(arena, text + brackets, len - 2 * brackets);
    CHECK(list);
    conclave__batches__terms__init(ret);
    return batch_array_read(list, arena, ret, err);
}

struct cancel {
    struct batch_client *c;
    uint64_t number;
    struct buf body;
    uint32_t count; /* of the indices in the body */
    BatchChanged *answer;
};

static bool part_send(struct cancel *k) {
    bool changed = k->answer && k->answer->changed;
    CHECK(buf_append(&k->body, "]}", sizeof "]}") == 0);
    k->answer = batch_send(k->c, k->number, "cancel", (const char *)k->body.data);
    if (k->answer) k->answer->changed |= changed;
    buf_clear(&k->body);
    k->count = 0;
    return k->answer != NULL;
}

BatchChanged *batch_indices_cancel(struct batch_client *c, uint64_t number, const char *text) {
    struct cancel k = {.c = c, .number = number};
    Conclave__Batches__Terms asked;
    bool good = batch_indices_read(text, &c->arena, &asked, &c->err) == 0;
    buf_init(&k.body, BODY_BYTES);
    for (size_t i = 0; good && i < asked.n_array; i++) {
        const Conclave__Batches__Indices *range = asked.array[i];
        for (uint64_t index = range->first; good && index <= range->last; index += batch_indices_step(range)) {
            (void)buf_printf(&k.body, "%s%" PRIu64, k.count++ ? "," : "{\"indices\":[", index);
            if (k.count == BATCH_CANCEL_MAX) good = part_send(&k);
        }
    }
    if (good && k.count) good = part_send(&k);
    buf_done(&k.body);
    return good ? k.answer : NULL;
}
