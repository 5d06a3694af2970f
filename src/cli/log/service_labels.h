/* SPDX-License-Identifier: Apache-2.0
 * The records of services refer to each other by inner numbers. This gives a comparison the names that people know. */
#ifndef CONCLAVE_CLI_LOG_SERVICE_LABELS_H
#define CONCLAVE_CLI_LOG_SERVICE_LABELS_H

#include "base/slab.h"
#include "cli/log/record_changes.h"
#include "cli/log/records.h"
#include "scheduler/state/services/services.h"

struct service_labels { /* private */
    struct slab_table versions, slots;
};

void service_labels_init(struct service_labels *labels);
void service_labels_done(struct service_labels *labels);
/* Notes the names of a state. Numbers are never used again, so several states may be added. */
void service_labels_add(struct service_labels *labels, const struct state *state);
/* Returns "2 of web" for a version and "web.3" for a slot; NULL for other records. */
const char *service_labels_id(const struct service_labels *labels, const struct record *record);
/* Rewrites versions as conclave history numbers them, and phases and results as words. */
void service_labels_apply(const struct service_labels *labels, enum record_kind kind, struct record_changes *changes);

#endif
