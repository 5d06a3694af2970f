/* SPDX-License-Identifier: Apache-2.0
 * Lets the caller of a blocking backup operation follow it and cancel it. */
#ifndef CONCLAVE_BACKUP_MONITOR_H
#define CONCLAVE_BACKUP_MONITOR_H

#include <stdbool.h>
#include <stdint.h>

#define BACKUP_TICK_MS 100

struct backup_monitor {
    /* Called about every BACKUP_TICK_MS with the bytes that restic has read from disk and network, which only
     * approximates the progress. Returning false kills restic, and fails the operation with EXPIRED. */
    bool (*on_tick)(void *ctx, uint64_t bytes);
    void *ctx;
};

#endif
