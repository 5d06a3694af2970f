/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/batch/cancel.h"

#include "base/check.h"
#include "scheduler/state/batches/batches.h"
#include "services/body/batch_array.h"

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
    uint32_t indices[BATCH_CANCEL_MAX];
    uint32_t count;
    BatchChanged *answer;
};

static bool part_send(struct cancel *k) {
    bool changed = k->answer && k->answer->changed;
    Conclave__BatchApi__Change body = CONCLAVE__BATCH_API__CHANGE__INIT;
    body.indices = k->indices;
    body.n_indices = k->count;
    (void)batch_call(k->c, API_BODY(cancel_batch, &body, &k->answer, .number = k->number));
    if (k->answer) k->answer->changed |= changed;
    k->count = 0;
    return k->answer != NULL;
}

BatchChanged *batch_indices_cancel(struct batch_client *c, uint64_t number, const char *text) {
    struct cancel k = {.c = c, .number = number};
    Conclave__Batches__Terms asked;
    bool good = batch_indices_read(text, &c->arena, &asked, &c->err) == 0;
    for (size_t i = 0; good && i < asked.n_array; i++) {
        const Conclave__Batches__Indices *range = asked.array[i];
        for (uint64_t index = range->first; good && index <= range->last; index += batch_indices_step(range)) {
            k.indices[k.count++] = (uint32_t)index;
            if (k.count == BATCH_CANCEL_MAX) good = part_send(&k);
        }
    }
    if (good && k.count) good = part_send(&k);
    return good ? k.answer : NULL;
}
