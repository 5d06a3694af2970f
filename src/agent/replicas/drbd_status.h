/* SPDX-License-Identifier: Apache-2.0
 * Reads the text of /proc/drbd, as DRBD 8.4 writes it. Pure. */
#ifndef CONCLAVE_AGENT_REPLICAS_DRBD_STATUS_H
#define CONCLAVE_AGENT_REPLICAS_DRBD_STATUS_H

#include "agent/replicas/resync_rate.h"
#include "agent/replicas/side.h"

#define DRBD_STATUS_PATH  "/proc/drbd"
#define DRBD_STATUS_BYTES (256u << 10)

/* Whether the text is of version 8.4. That of version 9 names no devices. */
bool drbd_status_is_known(const char *text);
/* Returns the module's version as 100 * major + minor, or 0 if the text has none. */
unsigned drbd_status_version(const char *text);
/* DRBD 9 can present itself as 8.4, and then names its real version after "core:". Returns that one, or 0. */
unsigned drbd_status_core_version(const char *text);
/* Sets the facts that the text has of the minor, and zeroes the others. Returns false if its entry is cut or cannot be
 * understood; nothing is then known but that it exists. */
bool drbd_status_read(const char *text, uint32_t minor, struct side_facts *ret);
/* Adds up the reads, writes and discards in the text of /sys/block/drbdN/stat. Returns false if it is malformed. */
bool drbd_completed_requests(const char *text, uint64_t *ret);
bool drbd_write_totals(const char *text, struct write_totals *ret);

#endif
