/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/stats shows the usage history: conclave stats, and conclave why --at. This header fetches the
 * history from the agents, through any master, and adds it up. Everything lives in the client's arena. */
#ifndef CONCLAVE_CLI_STATS_USAGE_H
#define CONCLAVE_CLI_STATS_USAGE_H

#include "cli/service/client.h"
#include "wire/resources/usage_metrics.h"

typedef Conclave__Admin__Agent AgentRow;

struct time_range {
    uint64_t since_ms, step_ms;
    size_t steps;
};

static inline uint64_t step_start(const struct time_range *range, size_t step) {
    return range->since_ms + step * range->step_ms;
}

struct usage_series {
    const char *kind, *role, *name; /* as in history.proto; "" if absent */
    size_t steps;
    const double *measured_s;         /* for each step, by the machine that has measured most of it */
    double *totals[USAGE_METRICS];    /* for each step, the mean times the seconds; NULL: all are 0 */
    double *covered_s[USAGE_METRICS]; /* like measured_s, but only by the machines that have the metric */
};

struct usage_machine {
    const AgentRow *agent;
    const Conclave__History__History *history; /* NULL: it has not answered */
    const char *error;                         /* why not */
};

struct usage {
    struct time_range range;
    struct usage_machine *machines;
    size_t machine_count;
};

struct usage_request {
    struct time_range range;
    const char *service;   /* NULL: all series */
    const AgentRow *agent; /* NULL: all */
};

/* Whether the machine has not left the cluster. */
bool agent_is_member(const AgentRow *agent);

/* Returns zeroed memory. The command ends if there is none. */
void *usage_alloc(struct service_client *c, size_t count, size_t size);
const char *usage_text(struct service_client *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* A machine that does not answer is no error. */
int usage_fetch(struct service_client *c, const struct usage_request *request, struct usage *ret);
/* Returns the error for a result that has nothing from any machine, or 0. */
int usage_require_answer(struct service_client *c, const struct usage *usage);

/* Adds up equal series of all machines, or of one. */
struct usage_series *usage_merge(struct service_client *c, const struct usage *usage, const struct usage_machine *only,
                                 size_t *ret_count);
/* Adds up one kind of series in the same way. `role` and `name` may be NULL for any. */
struct usage_series usage_sum(struct service_client *c, const struct usage *usage, const struct usage_machine *only,
                              const char *kind, const char *role, const char *name);
/* Returns the total of the steps from `from` up to `to`, which is excluded. */
double series_total(const struct usage_series *series, enum usage_metric metric, size_t from, size_t to);
/* Returns for how many seconds of those steps the metric is known. Another machine's samples do not fill a gap. */
double series_covered_s(const struct usage_series *series, enum usage_metric metric, size_t from, size_t to);
bool series_is_empty(const struct usage_series *series);
const char *series_label(struct service_client *c, const struct usage_series *series);

#endif
