/* SPDX-License-Identifier: Apache-2.0
 * x-failover: the promise that a stack survives the loss of any one machine. Pure.
 *
 * A stack has no record, so each of its services carries the key. The Compose reader expands it into x-replicated for
 * the volumes that the file names. The masters derive the rest from the specification. */
#ifndef CONCLAVE_SERVICES_SPEC_SPEC_FAILOVER_H
#define CONCLAVE_SERVICES_SPEC_SPEC_FAILOVER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "conclave/services.pb-c.h"

#define FAILOVER_LEVEL       4
#define FAILOVER_VOLUME_SIZE "5G" /* Small, because it is allocated on two machines and can only grow. */

static inline bool spec_has_failover(const Conclave__Services__Spec *spec) {
    return spec->failover != NULL;
}

/* Returns ERR_INVALID with the key named. */
int spec_failover_check(const Conclave__Services__Spec *spec, struct err *err);
/* Returns the replicated size of the volumes that the masters add to a checked specification: those of its image's
 * VOLUMEs and of its written files. 0: they are local volumes. */
uint64_t spec_failover_volume_bytes(const Conclave__Services__Spec *spec);

#endif
