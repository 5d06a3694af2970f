/* SPDX-License-Identifier: Apache-2.0
 * What a changed record means to the person who wrote its definition: the keys of a service, job or batch that differ,
 * and who has changed a service. Variables and credentials are hidden, as in conclave history. */
#ifndef CONCLAVE_CLI_LOG_RECORD_KEYS_H
#define CONCLAVE_CLI_LOG_RECORD_KEYS_H

#include "base/slab.h"
#include "cli/log/records.h"
#include "conclave/tools.pb-c.h"
#include "wire/arena.h"

/* The definitions that the records of two states refer to. */
struct definitions { /* private */
    struct slab_table versions;
};

void definitions_init(struct definitions *d);
void definitions_done(struct definitions *d);
/* Give it the records of the earlier state, and then those of the later one. It borrows their bytes. */
void definitions_add(struct definitions *d, const struct record *record);
/* Call it for the services of the later state, after definitions_add. */
void definitions_want(struct definitions *d, const struct record *service);

/* Sets `keys` and `changes`, in the arena. One of the records may be missing. */
void record_keys_fill(const struct definitions *d, const struct record *before, const struct record *after,
                      struct arena *arena, Conclave__Tools__StateChange *ret);

#endif
