/* SPDX-License-Identifier: Apache-2.0
 * The numbers of a stored format that this program reads, and what it says about any other.
 *
 * What a release has stored must stay readable (docs/UPGRADING.md). So a change of a format raises `newest` and leaves
 * `oldest` where it is. A file with another number is intact, and nobody may call it damaged. */
#ifndef CONCLAVE_BASE_FORMAT_H
#define CONCLAVE_BASE_FORMAT_H

#include <stdint.h>

#include "base/err.h"

struct format {
    const char *holder;      /* what has the number: "the directory" */
    const char *word;        /* what the number is called there: "format" or "version" */
    uint32_t oldest, newest; /* the range that this program reads */
    uint32_t converted;      /* the number in release 5b80e55, if conclave upgrade convert is needed for it; else 0 */
};

/* ERR_INCOMPATIBLE unless this program reads `found`. The text has both numbers and the next step. */
int format_check(const struct format *format, uint32_t found, struct err *err);

#endif
