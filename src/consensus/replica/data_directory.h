/* SPDX-License-Identifier: Apache-2.0
 * Whether our data directory is still there. A directory that is deleted while the master runs is not missed at once:
 * open files can be written on, and the state is in memory. But the process ends at the next file that it must open: a
 * segment, a snapshot, or the vote file unless it has that open. No start finds anything again. Until then there is
 * time to save the cluster. So we look once a second and report it: operators get an alarm, the other masters a status
 * with each PING. */
#ifndef CONCLAVE_CONSENSUS_DATA_DIRECTORY_H
#define CONCLAVE_CONSENSUS_DATA_DIRECTORY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/alarms.h"
#include "consensus/log/disk.h"
#include "consensus/replica/local.h"

struct data_directory {
    struct local *local;
    struct disk *disk; /* the owner's */
    uint64_t looked_ms;
    uint64_t gone_ms; /* since when it is gone; 0: it is there */
    char why[160];    /* valid if `gone_ms` is set */
};

void data_directory_init(struct data_directory *d, struct local *local);
void data_directory_tick(struct data_directory *d, uint64_t now_ms);
/* The first returns the result of the last check. The second checks again. */
bool data_directory_gone(const struct data_directory *d);
bool data_directory_gone_now(struct data_directory *d);
void data_directory_alarms(const struct data_directory *d, struct alarms *ret);

#endif
