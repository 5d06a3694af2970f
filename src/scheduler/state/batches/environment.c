/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/batches/environment.h"

#include "wire/secrets/environment.h"

#define ADDED_BYTES (ENVIRONMENT_KEY_BYTES + SECRET_SEAL_BYTES)

bool batch_environment_fits(size_t len) {
    return len > ADDED_BYTES && len <= ADDED_BYTES + ENVIRONMENT_BYTES_MAX;
}

bool batch_environment(const struct state *state, const struct batch *batch, struct secret *ret) {
    const struct bytes kept = batch->environment;
    if (kept.len == 0) return false;
    *ret = (struct secret){.role = (char *)batch_role(state, batch),
                           .name = batch->key,
                           .kind = (char *)ENVIRONMENT_KIND,
                           .sealed = {kept.data + ENVIRONMENT_KEY_BYTES, kept.len - ENVIRONMENT_KEY_BYTES}};
    memcpy(ret->key_id, kept.data, ENVIRONMENT_KEY_BYTES);
    return true;
}

uint64_t state_environment_count(const struct state *state) {
    uint64_t count = 0;
    for (const struct batch *b = NULL; (b = state_batch_next(state, b ? b->number : 0));)
        count += b->environment.len > 0;
    return count;
}
