/* SPDX-License-Identifier: Apache-2.0
 * A time zone, read from the bytes of its file (TZif, RFC 8536). Pure.
 *
 * The C library knows one zone for the whole process, and each job has its own. So we read the files ourselves. */
#ifndef CONCLAVE_SERVICES_SPEC_ZONE_H
#define CONCLAVE_SERVICES_SPEC_ZONE_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

#define ZONE_BYTES_MAX    65536
#define ZONE_OFFSET_MAX_S (26 * 3600)

struct zone; /* opaque; NULL is UTC */

/* ERR_PARSE: the bytes are no zone file, or one that counts leap seconds. */
int zone_read(const uint8_t *data, size_t len, struct zone **ret, struct err *err);
void zone_free(struct zone *zone);
/* Returns how many seconds the zone's clocks are ahead of UTC at a moment. */
int32_t zone_offset(const struct zone *zone, int64_t utc_s);

#endif
