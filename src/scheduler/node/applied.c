/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/applied.h"

#include <stdlib.h>
#include <string.h>

#include "base/err.h"

struct applied_hash {
    uint64_t index; /* 0: none */
    struct hash128 hash;
};

int applied_init(struct applied *applied) {
    *applied = (struct applied){.hashes = calloc(APPLIED_HASHES, sizeof(struct applied_hash))};
    return applied->hashes ? 0 : ERR_NOMEM;
}

void applied_done(struct applied *applied) {
    free(applied->hashes);
    applied->hashes = NULL;
}

void applied_forget(struct applied *applied) {
    memset(applied->hashes, 0, APPLIED_HASHES * sizeof *applied->hashes);
}

void applied_hash_note(struct applied *applied, uint64_t index, struct hash128 hash) {
    applied->entry = index;
    applied->hashes[index % APPLIED_HASHES] = (struct applied_hash){.index = index, .hash = hash};
}

bool applied_hash_at(const struct applied *applied, uint64_t index, struct hash128 *ret) {
    const struct applied_hash *at = &applied->hashes[index % APPLIED_HASHES];
    if (index == 0 || at->index != index) return false;
    *ret = at->hash;
    return true;
}
