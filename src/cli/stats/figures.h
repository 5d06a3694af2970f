/* SPDX-License-Identifier: Apache-2.0
 * The figures that people read, such as a latency or a share, and how they follow from the metrics. Pure. */
#ifndef CONCLAVE_CLI_STATS_FIGURES_H
#define CONCLAVE_CLI_STATS_FIGURES_H

#include "cli/stats/usage.h"

enum figure_unit { UNIT_NUMBER, UNIT_RATE, UNIT_SHARE, UNIT_SECONDS, UNIT_BYTES, UNIT_BYTE_RATE };

struct figure {
    const char *key, *title; /* for JSON and for people */
    enum figure_unit unit;
    enum usage_metric metric, per; /* It is the ratio of their totals, unless `metric` is the first latency bucket. */
    double noise;                  /* A smaller change is never unusual, and a chart's scale is at least this. */
};

enum figure_id {
    FIGURE_REQUESTS,
    FIGURE_ERRORS,
    FIGURE_LATENCY,
    FIGURE_LATENCY_P95,
    FIGURE_CPU,
    FIGURE_CPU_BUSY,
    FIGURE_CPU_PRESSURE,
    FIGURE_THROTTLED,
    FIGURE_PAUSED,
    FIGURE_MEMORY,
    FIGURE_MEMORY_FULL,
    FIGURE_VOLUMES,
    FIGURE_DISK_FULL,
    FIGURE_DISK_READ,
    FIGURE_DISK_WRITTEN,
    FIGURE_IO_PRESSURE,
    FIGURE_RECEIVED,
    FIGURE_SENT,
    FIGURE_COPIES,
    FIGURES
};

extern const struct figure figures[FIGURES];

/* Whether the series has the metrics of the figure. A site without errors has the figure, with the value 0. */
bool figure_applies(const struct figure *figure, const struct usage_series *series);
/* These cover the steps from `from` up to `to`, and return NAN if those have no value. */
double figure_value(const struct figure *figure, const struct usage_series *series, size_t from, size_t to);
double figure_median(const struct figure *figure, const struct usage_series *series, size_t from, size_t to);
/* Returns the step with the highest value, or series->steps if none has a value. */
size_t figure_peak(const struct figure *figure, const struct usage_series *series);
/* Whether the value is at least twice or at most half the usual one, and the difference is more than noise. */
bool figure_is_unusual(const struct figure *figure, double value, double usual);
const char *figure_text(const struct figure *figure, double value, char ret[32]);

#endif
