/* SPDX-License-Identifier: Apache-2.0
 * Writes metrics in the text format of Prometheus. Pure.
 *
 * A name may have labels: conclave_agents{status="active"}. Their values have neither quotes nor backslashes. Samples
 * of one name stand together, and only the first of them has type and help. Names follow the rules that `promtool check
 * metrics` knows: base units (seconds, bytes), and _total behind counters only. */
#ifndef CONCLAVE_WIRE_PROMETHEUS_H
#define CONCLAVE_WIRE_PROMETHEUS_H

#include "base/buf.h"
#include "base/latency.h"
#include "base/process_usage.h"

#define PROMETHEUS_CONTENT_TYPE "text/plain; version=0.0.4"

/* `type` is "gauge" or "counter"; NULL for all but the first sample of a name, like `help`. */
void prometheus_put(struct buf *out, const char *name, const char *type, const char *help, double value);
/* Type and help alone, for a name that has no sample now. */
void prometheus_put_head(struct buf *out, const char *name, const char *type, const char *help);
/* A histogram in seconds, with a bound at each power of two from 64 microseconds to 34 seconds. */
void prometheus_put_latency(struct buf *out, const char *name, const char *help, const struct latency *latency);
/* What every program tells of itself, under the names that dashboards know. */
void prometheus_put_process(struct buf *out, const struct process_usage *usage, uint64_t started_wall_ms);

/* Reads the sample of exactly this name from such a text. False: there is none, or its value is no finite number. */
bool prometheus_get(const char *text, const char *name, double *ret);

#endif
