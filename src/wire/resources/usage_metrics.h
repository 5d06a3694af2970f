/* SPDX-License-Identifier: Apache-2.0
 * The metrics of the usage history (history.proto). Pure.
 *
 * Every stored value is a total over an interval: a gauge is stored as its integral, such as KiB times seconds. Copies,
 * intervals and machines therefore all combine by addition, and a mean is a total divided by the measured time. */
#ifndef CONCLAVE_WIRE_RESOURCES_USAGE_METRICS_H
#define CONCLAVE_WIRE_RESOURCES_USAGE_METRICS_H

#define USAGE_INTERVAL_MS 10000 /* between two samples */
#define USAGE_STEPS_MAX   1000  /* in one response */

/* X(ID, name in the API, factor from the stored unit to the API's). The position is stored, so only append. */
#define USAGE_METRIC_LIST(X)                                                                                           \
    X(CPU, "cpus_used", 0.001)                                                                                         \
    X(MEMORY, "memory_bytes", 1024)                                                                                    \
    X(COPIES, "copies", 0.001)                                                                                         \
    X(DISK_READ, "disk_read_bytes", 1024)                                                                              \
    X(DISK_WRITTEN, "disk_written_bytes", 1024)                                                                        \
    X(NETWORK_RECEIVED, "network_received_bytes", 1024)                                                                \
    X(NETWORK_SENT, "network_sent_bytes", 1024)                                                                        \
    X(THROTTLED, "throttled_copies", 0.001)                                                                            \
    X(PAUSED, "paused_copies", 0.001)                                                                                  \
    X(VOLUMES, "volume_bytes", 1024)                                                                                   \
    X(STARTS, "starts", 1)                                                                                             \
    X(REQUESTS, "requests", 1)                                                                                         \
    X(ERRORS, "errors", 1)                                                                                             \
    X(REQUEST_TIME, "request_seconds", 0.001)                                                                          \
    X(OVER_5_MS, "requests_over_5ms", 1)                                                                               \
    X(OVER_25_MS, "requests_over_25ms", 1)                                                                             \
    X(OVER_100_MS, "requests_over_100ms", 1)                                                                           \
    X(OVER_250_MS, "requests_over_250ms", 1)                                                                           \
    X(OVER_500_MS, "requests_over_500ms", 1)                                                                           \
    X(OVER_1000_MS, "requests_over_1000ms", 1)                                                                         \
    X(OVER_2500_MS, "requests_over_2500ms", 1)                                                                         \
    X(OVER_10000_MS, "requests_over_10000ms", 1)                                                                       \
    X(CPU_TOTAL, "cpus_total", 0.001)                                                                                  \
    X(MEMORY_TOTAL, "memory_total_bytes", 1024)                                                                        \
    X(CPU_PRESSURE, "cpu_pressure", 0.001)                                                                             \
    X(IO_PRESSURE, "io_pressure", 0.001)                                                                               \
    X(DISK_USED, "disk_used_bytes", 1048576)                                                                           \
    X(DISK_TOTAL, "disk_total_bytes", 1048576)                                                                         \
    X(MEASURED, "measured", 0.001)

#define USAGE_METRIC_ID(id, name, factor)     USAGE_##id,
#define USAGE_METRIC_NAME(id, name, factor)   name,
#define USAGE_METRIC_FACTOR(id, name, factor) factor,

enum usage_metric { USAGE_METRIC_LIST(USAGE_METRIC_ID) USAGE_METRICS };

/* The bounds of the latency histogram, from USAGE_OVER_5_MS on. examples/proxy gives Traefik the same ones. */
#define USAGE_BOUNDS    8
#define USAGE_BOUNDS_MS 5, 25, 100, 250, 500, 1000, 2500, 10000

#endif
