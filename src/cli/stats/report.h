/* SPDX-License-Identifier: Apache-2.0
 * Prints the results of conclave stats and conclave why --at, as tables with charts or as JSON. */
#ifndef CONCLAVE_CLI_STATS_REPORT_H
#define CONCLAVE_CLI_STATS_REPORT_H

#include "cli/stats/figures.h"
#include "cli/stats/timeline.h"
#include "wire/json_write.h"

#define CHART_STEPS_MAX 60

struct consumers { /* what has used a machine or the cluster, by descending CPU time */
    struct usage_series *items;
    size_t count;
};

struct stats_report {
    struct subject subject;
    struct usage usage;
    struct usage_series series; /* of the subject */
    struct consumers consumers; /* none for a service */
    struct timeline timeline;
    size_t limit; /* of the consumers that are shown */
};

/* `machine` may be NULL for all. What no task accounts for is a consumer of the kind "system". */
struct consumers consumers_of(struct service_client *c, const struct usage *usage, const struct usage_machine *machine);
void consumers_print(struct service_client *c, const struct consumers *consumers, size_t limit);
void consumers_write(struct json_writer *w, const struct consumers *consumers, size_t limit);
/* Writes the members `events` and `missing`. */
void timeline_write(struct json_writer *w, const struct timeline *timeline);
/* NAN is written as null. */
void member_figure(struct json_writer *w, const char *key, double value);
void json_document_print(struct buf *document);

void stats_print(struct service_client *c, const struct stats_report *report);
void stats_print_json(const struct stats_report *report);

#endif
