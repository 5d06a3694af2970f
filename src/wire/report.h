/* SPDX-License-Identifier: Apache-2.0
 * The master reads Report and writes Committed (proto/conclave/link.proto) by hand (wire/canonical.h).
 * The agent packs its reports with protobuf-c, and never asks for Committed. */
#ifndef CONCLAVE_WIRE_REPORT_H
#define CONCLAVE_WIRE_REPORT_H

#include "base/buf.h"
#include "conclave/link.pb-c.h"
#include "wire/canonical.h"

#define REPORT_COMMITTED_BYTES 18u

/* Memory for one decoded report. */
struct report_room {
    Conclave__Link__Report report;
    Conclave__Log__LaunchId launch;
    char framework_id[CANONICAL_TEXT_MAX + 1], task_id[CANONICAL_TEXT_MAX + 1];
};

/* Returns the report, which points into *room and `data`. NULL: it is not canonical, so protobuf_parse must judge. */
const Conclave__Link__Report *report_decode(struct report_room *room, const uint8_t *data, size_t len);
/* Appends what protobuf_print would. Returns what buf_append says. */
int report_encode(const Conclave__Link__Report *report, struct buf *ret);

/* Writes the Committed frame that answers a report. */
void report_committed_encode(const uint8_t uuid[16], uint8_t ret[REPORT_COMMITTED_BYTES]);

#endif
