/* SPDX-License-Identifier: Apache-2.0
 * Writes the two orders that an agent gets for every task, by hand (canonical.h). The bytes are those of protobuf-c,
 * which test_order_bytes checks. Each function appends, and returns 0, ERR_LIMIT or ERR_NOMEM. */
#ifndef CONCLAVE_WIRE_ORDER_H
#define CONCLAVE_WIRE_ORDER_H

#include "base/buf.h"
#include "conclave/link.pb-c.h"
#include "wire/resources.h"

/* `resources` stand for that field of the launch, and of its one task. */
int order_launch_encode(const Conclave__Link__Launch *launch, const struct resources *resources, struct buf *ret);
int order_ack_encode(const Conclave__Link__Ack *ack, struct buf *ret);

#endif
