/* SPDX-License-Identifier: Apache-2.0
 * What many equal tasks need. Pure. */
#ifndef CONCLAVE_WIRE_RESOURCES_MANY_H
#define CONCLAVE_WIRE_RESOURCES_MANY_H

#include "wire/resources_need.h"

/* Whether a task takes just its amounts, with no ranges among them. So it takes the same of every unreserved offer. */
static inline bool resources_need_is_plain(const struct resources_need *need) {
    return need->ports == 0 && resources_range_count(&need->amounts) == 0;
}

/* Adds one more task. It fails as resources_add does. */
static inline int resources_need_add(struct resources_need *sum, const struct resources_need *need) {
    int rc = resources_add(&sum->amounts, &need->amounts);
    if (rc == 0) sum->ports += need->ports;
    return rc;
}

#endif
