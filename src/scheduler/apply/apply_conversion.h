/* SPDX-License-Identifier: Apache-2.0
 * What other apply functions need of apply_conversion.c. */
#ifndef CONCLAVE_SCHEDULER_APPLY_CONVERSION_H
#define CONCLAVE_SCHEDULER_APPLY_CONVERSION_H

#include "scheduler/apply/apply.h"

/* Decides and applies one operation of an ACCEPT whose type is a conversion. `role` is that of the offers, or 0 if they
 * are not valid. Returns NULL, or why it has failed and has changed nothing. */
const char *conversion_decide(struct apply *a, const Conclave__Log__Accept *accept, uint32_t role,
                              const Conclave__Log__Operation *operation);
/* Destroys a persistent volume that no task holds, as an operator's DESTROY does. Its agent has a record. */
void persistent_destroy(struct apply *a, const struct volume *volume);

#endif
