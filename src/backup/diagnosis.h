/* SPDX-License-Identifier: Apache-2.0
 * Classifies a failure from restic's standard error.
 *
 * The exit status is not enough. restic 0.14 exits with 1 for every cause. All versions exit with 0 after skipping a
 * snapshot that they cannot read, and recent ones retry a rejected credential for 15 minutes. */
#ifndef CONCLAVE_BACKUP_DIAGNOSIS_H
#define CONCLAVE_BACKUP_DIAGNOSIS_H

#include <stdbool.h>
#include <stddef.h>

#include "backup/target.h"

#define FAILURE(name)        CONCLAVE__BACKUP__FAILURE__##name
#define DIAGNOSIS_LINE_BYTES 16384

/* Start with a zeroed struct, and set `secrets`. */
struct diagnosis {
    const char *const *secrets; /* NULL-terminated; they never appear in `detail` */

    Conclave__Backup__Failure failure; /* 0 until a line is recognized */
    char detail[256];                  /* the end of the line that explains it, in printable ASCII */
    bool give_up;                      /* restic is retrying a request that is not going to succeed */
    bool lost_packs;                   /* restic check has found a missing or truncated pack file */
    bool skipped;                      /* restic left out part of its work, whatever its exit status */

    char line[DIAGNOSIS_LINE_BYTES]; /* private */
    size_t len;
};

void diagnosis_feed(struct diagnosis *d, const char *data, size_t len);
/* Returns the cause and the next step, for a failure that diagnosis_feed reports. */
const char *diagnosis_advice(Conclave__Backup__Failure failure, enum backup_backend backend);

#endif
