/* SPDX-License-Identifier: Apache-2.0
 * The leader's current run. operations.c owns it, and run.c lets the drivers find it. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_PRIVATE_H
#define CONCLAVE_SCHEDULER_OPERATIONS_PRIVATE_H

#include "scheduler/operations/operations.h"

struct operations {
    struct op_run run;
    const struct op_driver *driver; /* NULL: there is no run */
    uint64_t number;
    enum op_kind kind;
    uint64_t schedules_ms;
};

#endif
