/* SPDX-License-Identifier: Apache-2.0
 * Records the repairs of a master's files in the incident history. Any master can report one, also while there is no
 * leader. It repeats the report to the leader until the entry appears in its own state. */
#ifndef CONCLAVE_SCHEDULER_NODE_REPAIR_REPORTS_H
#define CONCLAVE_SCHEDULER_NODE_REPAIR_REPORTS_H

#include "scheduler/node/leader.h"

#define REPAIR_REPORTS_MAX 16
#define REPAIR_FILE_BYTES  64
#define REPAIR_TEXT_BYTES  256

struct repair_report {
    uint64_t wall_ms; /* unique among the reports of this master */
    char file[REPAIR_FILE_BYTES], text[REPAIR_TEXT_BYTES];
};

struct repair_reports { /* private; starts as all zero */
    struct repair_report items[REPAIR_REPORTS_MAX];
    unsigned count;
    uint64_t last_wall_ms, due_ms;
};

/* `text` completes a sentence that begins with "Master N". The report is dropped if too many are waiting. */
void repair_report_add(struct leader *lead, const char *file, const char *text);
void repair_reports_tick(struct leader *lead, uint64_t now_ms);
/* Returns false if the note is not a report. */
bool repair_report_receive(struct leader *lead, uint64_t master, const uint8_t *data, size_t len);

#endif
