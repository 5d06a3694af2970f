/* SPDX-License-Identifier: Apache-2.0
 * The body of POST /conclave/v1/batches, in JSON or YAML (docs/reference/BATCHES-API.md). Below its key `task` stands
 * what compose.h reads as a service. No I/O. */
#ifndef CONCLAVE_SERVICES_BODY_BATCH_H
#define CONCLAVE_SERVICES_BODY_BATCH_H

#include "services/body/compose.h"
#include "conclave/batches.pb-c.h"
#include "wire/rights.h"

struct compose_batch {
    Conclave__Batches__Terms terms;
    const char *role, *name, *key; /* NULL: not given */
    bool held;
    enum job_identity identity;
    ProtobufCBinaryData environment; /* that its tasks inherit (wire/secrets/environment.h); it is not checked here */
};

/* The result lives as long as the arena, and its terms have still to pass batch_terms_read. It is bounded as
 * compose_body_read is. ERR_PARSE, ERR_INVALID or ERR_LIMIT, with a text that names the key. */
int compose_batch_read(const void *text, size_t len, struct arena *arena, struct compose_batch *ret, struct err *err);
/* Gives a gang that has no port the one at which its members find each other. The reader above has done it. */
int compose_batch_finish(struct compose_batch *batch, struct arena *arena, struct err *err);
/* Writes one object, from which compose_batch_read makes the same batch again. */
void compose_batch_print(struct json_writer *w, const struct compose_batch *batch);
/* Writes those of its members that answers have too: array, time_limit_ms, retries, max_running and after. */
void compose_terms_print(struct json_writer *w, const Conclave__Batches__Terms *terms);

#endif
