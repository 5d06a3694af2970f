/* SPDX-License-Identifier: Apache-2.0
 * x-failover: the promise that a stack survives the loss of any one machine. Pure.
 *
 * A stack has no record, so each of its services carries the key. The Compose reader expands it into x-replicated for
 * the volumes that the file names. The masters derive the rest from the specification. */
#ifndef CONCLAVE_SERVICES_SPEC_SPEC_FAILOVER_H
#define CONCLAVE_SERVICES_SPEC_SPEC_FAILOVER_H

#include <stdbool.h>

#include "conclave/services.pb-c.h"

#define FAILOVER_LEVEL 4

static inline bool spec_has_failover(const Conclave__Services__Spec *spec) {
    return spec->failover != NULL;
}

#endif
