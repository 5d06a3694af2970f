/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/stats/figures.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"

#define MIB 1048576.0

const struct figure figures[FIGURES] = {
    [FIGURE_REQUESTS] = {"requests", "Requests", UNIT_RATE, USAGE_REQUESTS, USAGE_MEASURED, 1},
    [FIGURE_ERRORS] = {"errors", "Errors (5xx)", UNIT_SHARE, USAGE_ERRORS, USAGE_REQUESTS, 0.01},
    [FIGURE_LATENCY] = {"latency", "Latency", UNIT_SECONDS, USAGE_REQUEST_TIME, USAGE_REQUESTS, 0.02},
    [FIGURE_LATENCY_P95] = {"latency_p95", "Latency p95", UNIT_SECONDS, USAGE_OVER_5_MS, USAGE_REQUESTS, 0.05},
    [FIGURE_CPU] = {"cpus_used", "CPUs", UNIT_NUMBER, USAGE_CPU, USAGE_MEASURED, 0.05},
    [FIGURE_CPU_BUSY] = {"cpu_busy", "CPU busy", UNIT_SHARE, USAGE_CPU, USAGE_CPU_TOTAL, 0.2},
    [FIGURE_CPU_PRESSURE] = {"cpu_pressure", "CPU pressure", UNIT_SHARE, USAGE_CPU_PRESSURE, USAGE_MEASURED, 0.1},
    [FIGURE_THROTTLED] = {"throttled", "CPU throttled", UNIT_SHARE, USAGE_THROTTLED, USAGE_COPIES, 0.05},
    [FIGURE_PAUSED] = {"paused", "Paused", UNIT_SHARE, USAGE_PAUSED, USAGE_COPIES, 0.01},
    [FIGURE_MEMORY] = {"memory_bytes", "Memory", UNIT_BYTES, USAGE_MEMORY, USAGE_MEASURED, 32 * MIB},
    [FIGURE_MEMORY_FULL] = {"memory_full", "Memory full", UNIT_SHARE, USAGE_MEMORY, USAGE_MEMORY_TOTAL, 0.2},
    [FIGURE_VOLUMES] = {"volume_bytes", "Volumes", UNIT_BYTES, USAGE_VOLUMES, USAGE_MEASURED, 64 * MIB},
    [FIGURE_DISK_FULL] = {"disk_full", "Disk full", UNIT_SHARE, USAGE_DISK_USED, USAGE_DISK_TOTAL, 0.2},
    [FIGURE_DISK_READ] = {"disk_read_bytes", "Disk read", UNIT_BYTE_RATE, USAGE_DISK_READ, USAGE_MEASURED, MIB},
    [FIGURE_DISK_WRITTEN] = {"disk_written_bytes", "Disk write", UNIT_BYTE_RATE, USAGE_DISK_WRITTEN, USAGE_MEASURED,
                             MIB},
    [FIGURE_IO_PRESSURE] = {"io_pressure", "I/O pressure", UNIT_SHARE, USAGE_IO_PRESSURE, USAGE_MEASURED, 0.1},
    [FIGURE_RECEIVED] = {"network_received_bytes", "Network in", UNIT_BYTE_RATE, USAGE_NETWORK_RECEIVED, USAGE_MEASURED,
                         MIB / 4},
    [FIGURE_SENT] = {"network_sent_bytes", "Network out", UNIT_BYTE_RATE, USAGE_NETWORK_SENT, USAGE_MEASURED, MIB / 4},
    [FIGURE_COPIES] = {"copies", "Copies", UNIT_NUMBER, USAGE_COPIES, USAGE_MEASURED, 0.4},
};

bool figure_applies(const struct figure *figure, const struct usage_series *series) {
    if (figure->per == USAGE_REQUESTS) return series->totals[USAGE_REQUESTS] != NULL;
    if (figure->per != USAGE_MEASURED && !series->totals[figure->per]) return false;
    if (figure == &figures[FIGURE_CPU] && series->totals[USAGE_COPIES]) return true;
    return series->totals[figure->metric] != NULL;
}

/* Interpolates within a bucket, as Prometheus does. A result in the open last bucket is that bucket's lower bound. */
static double latency_p95(const struct usage_series *series, size_t from, size_t to, double requests) {
    static const double bounds_ms[USAGE_BOUNDS] = {USAGE_BOUNDS_MS};
    const double tail = requests * 0.05;
    double lower_ms = 0, over_lower = requests;
    for (size_t i = 0; i < USAGE_BOUNDS; i++) {
        const double over = series_total(series, USAGE_OVER_5_MS + i, from, to);
        if (over <= tail)
            return (lower_ms + (bounds_ms[i] - lower_ms) * (over_lower - tail) / (over_lower - over)) / 1000;
        lower_ms = bounds_ms[i];
        over_lower = over;
    }
    return lower_ms / 1000;
}

double figure_value(const struct figure *figure, const struct usage_series *series, size_t from, size_t to) {
    const double divisor = figure->per == USAGE_MEASURED ? series_covered_s(series, figure->metric, from, to)
                                                         : series_total(series, figure->per, from, to);
    if (divisor <= 0) return NAN;
    if (figure->metric == USAGE_OVER_5_MS) return latency_p95(series, from, to, divisor);
    const double value = series_total(series, figure->metric, from, to) / divisor;
    return figure->unit == UNIT_SHARE && value > 1 ? 1 : value;
}

static int value_order(const void *a, const void *b) {
    const double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

/* Steps in which the series did not exist say nothing about what is usual for it. */
double figure_median(const struct figure *figure, const struct usage_series *series, size_t from, size_t to) {
    double values[USAGE_STEPS_MAX];
    size_t count = 0;
    CHECK(to <= USAGE_STEPS_MAX);
    for (size_t step = from; step < to; step++) {
        const double value = figure_value(figure, series, step, step + 1);
        const bool exists = series_total(series, USAGE_MEMORY, step, step + 1) > 0 ||
                            series_total(series, USAGE_COPIES, step, step + 1) > 0 ||
                            series_total(series, USAGE_REQUESTS, step, step + 1) > 0;
        if (exists && !isnan(value)) values[count++] = value;
    }
    if (count == 0) return NAN;
    qsort(values, count, sizeof *values, value_order);
    return values[(count - 1) / 2];
}

size_t figure_peak(const struct figure *figure, const struct usage_series *series) {
    size_t peak = series->steps;
    double highest = -1;
    for (size_t step = 0; step < series->steps; step++) {
        const double value = figure_value(figure, series, step, step + 1);
        if (isnan(value) || value <= highest) continue;
        highest = value;
        peak = step;
    }
    return peak;
}

bool figure_is_unusual(const struct figure *figure, double value, double usual) {
    return (value >= 2 * usual && value - usual > figure->noise) ||
           (2 * value <= usual && usual - value > figure->noise);
}

const char *figure_text(const struct figure *figure, double value, char ret[32]) {
    char size[24];
    if (isnan(value)) return "-";
    switch (figure->unit) {
    case UNIT_NUMBER:
        (void)snprintf(ret, 32, "%.2f", value);
        break;
    case UNIT_RATE:
        (void)snprintf(ret, 32, "%.*f/s", value < 100 ? 1 : 0, value);
        break;
    case UNIT_SHARE:
        (void)snprintf(ret, 32, "%.*f%%", value > 0 && value < 0.1 ? 1 : 0, value * 100);
        break;
    case UNIT_SECONDS:
        if (value < 1)
            (void)snprintf(ret, 32, "%.*f ms", value < 0.01 ? 1 : 0, value * 1000);
        else
            (void)snprintf(ret, 32, "%.1f s", value);
        break;
    case UNIT_BYTES:
    case UNIT_BYTE_RATE:
        (void)size_text(value >= 0 && value < 0x1p63 ? (uint64_t)value : 0, size);
        (void)snprintf(ret, 32, "%s%s", size, figure->unit == UNIT_BYTE_RATE ? "/s" : "");
        break;
    }
    return ret;
}
