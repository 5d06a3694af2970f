/* SPDX-License-Identifier: Apache-2.0
 * Checks the terms of a batch (batches.proto) by themselves. Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_BATCHES_TERMS_H
#define CONCLAVE_SCHEDULER_STATE_BATCHES_TERMS_H

#include "conclave/batches.pb-c.h"
#include "services/spec/spec.h"

#define BATCH_TASKS_MAX      10000000
#define BATCH_TEXT_MAX       128 /* bytes of a name, a key or an owner */
#define BATCH_RANGES_MAX     1000
#define BATCH_GANG_MAX       256
#define BATCH_RETRIES_MAX    100
#define BATCH_PRIORITY_MAX   1000000 /* and as far below 0 */
#define BATCH_TIME_MAX_MS    UINT64_C(31536000000)
#define BATCH_AFTER_MAX      256
#define BATCH_SAME_INDEX_MAX 4 /* among those */

#define EVICTION_GRACE_MAX_MS 300000 /* so long a borrower can keep a guarantee from its owner */

#define AFTER(name) CONCLAVE__BATCHES__AFTER__CONDITION__##name

/* ERR_INVALID with a sentence for the user. The specification may have nothing that only a service can use, such as a
 * health check or a kept volume. That of a gang must have a port. The caller frees *ret by policy_done. */
int batch_terms_read(const Conclave__Batches__Terms *terms, struct policy *ret, struct err *err);
/* These two are for valid terms. */
uint32_t batch_terms_count(const Conclave__Batches__Terms *terms);
uint32_t batch_indices_count(const Conclave__Batches__Indices *range);
static inline uint32_t batch_indices_step(const Conclave__Batches__Indices *range) {
    return range->step ? range->step : 1;
}
/* Whether this may be the name, the key or the owner of a batch. */
bool batch_text_valid(const char *text);

#endif
