/* SPDX-License-Identifier: Apache-2.0
 * Recognises a log of 5b80e55, so that `conclave log` can show its commands in their own schema
 * (proto/conclave/old_log.proto). They are never applied. Segments, entries and exports still have the same form. */
#ifndef CONCLAVE_CLI_LOG_OLD_LOG_H
#define CONCLAVE_CLI_LOG_OLD_LOG_H

#include <stdio.h>

#include "consensus/log/identity.h"

/* True if the bytes are an intact file `identity` of 5b80e55. Pure. */
bool old_identity_decode(const uint8_t *data, size_t len, struct identity *ret);
/* True if the data directory has such a file. */
bool old_identity_read(struct disk *disk, struct identity *ret);

/* True if 5b80e55 wrote the commands of this export. Its header does not say so. Commands that only one of the schemas
 * can read do, and all others mean the same in both. */
bool old_export_is(FILE *export);

#endif
