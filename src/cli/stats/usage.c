/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/stats/usage.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/check.h"

#define PARALLEL   8
#define TIMEOUT_MS 15000 /* longer than a master waits for an agent */

void *usage_alloc(struct service_client *c, size_t count, size_t size) {
    void *memory = arena_alloc(&c->arena, count * size);
    if (!memory) {
        (void)fprintf(stderr, "conclave: the usage history is too large; select one machine, or fewer steps\n");
        exit(EXIT_FAILURE);
    }
    return memset(memory, 0, count * size);
}

const char *usage_text(struct service_client *c, const char *fmt, ...) {
    char text[1024];
    va_list arguments;
    va_start(arguments, fmt);
    (void)vsnprintf(text, sizeof text, fmt, arguments);
    va_end(arguments);
    const size_t size = strlen(text) + 1;
    return memcpy(usage_alloc(c, size, 1), text, size);
}

/* ---- fetching ---- */

bool agent_is_member(const AgentRow *agent) {
    return strcmp(agent->status, "active") == 0 || strcmp(agent->status, "unreachable") == 0;
}

static struct api_call call_for(const struct usage_request *request, struct usage_machine *machine) {
    const struct time_range *range = &request->range;
    return *API(get_usage_history, &machine->history, .agent = machine->agent->id, .since_wall_ms = range->since_ms,
                .until_wall_ms = step_start(range, range->steps), .step_ms = range->step_ms,
                .service = request->service);
}

static bool history_fits(const Conclave__History__History *history, size_t steps) {
    bool fits = history->n_covered_ms == steps;
    for (size_t i = 0; i < history->n_series; i++)
        for (size_t k = 0; k < history->series[i]->n_columns; k++)
            fits &= history->series[i]->columns[k]->n_values == steps;
    return fits;
}

/* A request that this master could not forward is repeated by itself, with the usual retries. */
static void answer_take(struct service_client *c, const struct usage_request *request, struct usage_machine *machine,
                        const struct answer *answer) {
    const struct api_call call = call_for(request, machine);
    struct err err = {0};
    if (answer->status == 502)
        machine->error = "its agent is not responding";
    else if (answer->status == 404)
        machine->error = "its agent or the master runs an older version";
    else if (answer->status == 200 ? api_parse(&call, answer, &c->arena, &err)
                                   : api_read(&c->o, &call, TIMEOUT_MS, &c->arena, &err))
        machine->error = usage_text(c, "%s", err.text);
    else if (!history_fits(machine->history, request->range.steps))
        machine->error = "its agent sent an invalid response";
    if (machine->error) machine->history = NULL;
}

static void batch_fetch(struct service_client *c, const struct usage_request *request, struct usage_machine **machines,
                        size_t count) {
    const struct request how = {.timeout_ms = TIMEOUT_MS};
    struct api_encoded encoded[PARALLEL];
    struct request requests[PARALLEL] = {0};
    struct answer answers[PARALLEL] = {0};
    for (size_t i = 0; i < count; i++) {
        const struct api_call call = call_for(request, machines[i]);
        encoded[i] = api_encode(&call, &how);
        requests[i] = encoded[i].request;
    }
    client_request_batch(c->o.masters[0], requests, count, answers);
    for (size_t i = 0; i < count; i++) {
        answer_take(c, request, machines[i], &answers[i]);
        answer_done(&answers[i]);
        api_encoded_done(&encoded[i]);
    }
}

int usage_fetch(struct service_client *c, const struct usage_request *request, struct usage *ret) {
    const Conclave__Admin__Agents *agents = NULL;
    struct usage_machine *batch[PARALLEL];
    size_t count = 0;
    const int rc = request->agent ? 0 : service_get(c, API(list_agents, &agents));
    if (rc) return rc;
    CHECK(agents || request->agent);
    *ret = (struct usage){.range = request->range, .machine_count = agents ? agents->n_agents : 1};
    ret->machines = usage_alloc(c, ret->machine_count, sizeof *ret->machines);
    (void)client_leader_first(&c->o);
    for (size_t i = 0; i < ret->machine_count; i++) {
        struct usage_machine *machine = &ret->machines[i];
        machine->agent = agents ? agents->agents[i] : request->agent;
        if (strcmp(machine->agent->status, "active") == 0)
            batch[count++] = machine;
        else
            machine->error = usage_text(c, "it is %s", machine->agent->status);
        if (count == PARALLEL || (count > 0 && i + 1 == ret->machine_count)) {
            batch_fetch(c, request, batch, count);
            count = 0;
        }
    }
    return 0;
}

int usage_require_answer(struct service_client *c, const struct usage *usage) {
    for (size_t i = 0; i < usage->machine_count; i++)
        if (usage->machines[i].history) return 0;
    if (usage->machine_count == 0)
        return err_set(&c->err, ERR_NOT_FOUND, "the cluster has no machines, so it has no usage history");
    return err_set(&c->err, ERR_IO, "cannot read the usage history of %.60s: %.140s; see conclave status",
                   usage->machines[0].agent->hostname, usage->machines[0].error);
}

/* ---- adding up ---- */

struct part {
    const Conclave__History__Series *series;
    const uint32_t *covered_ms;
};

static const char *or_empty(const char *text) {
    return text ? text : "";
}

static int part_order(const void *a, const void *b) {
    const Conclave__History__Series *x = ((const struct part *)a)->series, *y = ((const struct part *)b)->series;
    int order = strcmp(x->kind, y->kind);
    if (order == 0) order = strcmp(or_empty(x->name), or_empty(y->name));
    return order ? order : strcmp(or_empty(x->role), or_empty(y->role));
}

static bool is_included(const struct usage_machine *machine, const struct usage_machine *only) {
    return machine->history && (!only || machine == only);
}

static const double *measured_of(struct service_client *c, const struct usage *usage,
                                 const struct usage_machine *only) {
    double *measured_s = usage_alloc(c, usage->range.steps, sizeof *measured_s);
    for (const struct usage_machine *m = usage->machines; m < usage->machines + usage->machine_count; m++)
        for (size_t step = 0; is_included(m, only) && step < usage->range.steps; step++)
            measured_s[step] = MAX(measured_s[step], m->history->covered_ms[step] / 1000.0);
    return measured_s;
}

static struct part *parts_of(struct service_client *c, const struct usage *usage, const struct usage_machine *only,
                             size_t *ret_count) {
    const struct usage_machine *end = usage->machines + usage->machine_count;
    size_t count = 0;
    for (const struct usage_machine *m = usage->machines; m < end; m++)
        if (is_included(m, only)) count += m->history->n_series;
    struct part *parts = usage_alloc(c, count, sizeof *parts);
    *ret_count = 0;
    for (const struct usage_machine *m = usage->machines; m < end; m++)
        for (size_t i = 0; is_included(m, only) && i < m->history->n_series; i++)
            parts[(*ret_count)++] = (struct part){m->history->series[i], m->history->covered_ms};
    return parts;
}

static void part_add(struct service_client *c, const struct part *part, struct usage_series *sum) {
    static const char *const names[] = {USAGE_METRIC_LIST(USAGE_METRIC_NAME)};
    for (size_t i = 0; i < part->series->n_columns; i++) {
        const Conclave__History__Column *column = part->series->columns[i];
        size_t m = 0;
        while (m < USAGE_METRICS && strcmp(names[m], column->metric) != 0)
            m++;
        if (m == USAGE_METRICS) continue;
        if (!sum->totals[m]) sum->totals[m] = usage_alloc(c, sum->steps, sizeof(double));
        if (!sum->covered_s[m]) sum->covered_s[m] = usage_alloc(c, sum->steps, sizeof(double));
        for (size_t step = 0; step < sum->steps; step++) {
            const double covered_s = part->covered_ms[step] / 1000.0;
            sum->totals[m][step] += column->values[step] * covered_s;
            sum->covered_s[m][step] = MAX(sum->covered_s[m][step], covered_s);
        }
    }
}

struct usage_series *usage_merge(struct service_client *c, const struct usage *usage, const struct usage_machine *only,
                                 size_t *ret_count) {
    size_t count;
    struct part *parts = parts_of(c, usage, only, &count);
    struct usage_series *merged = usage_alloc(c, count, sizeof *merged);
    const double *measured_s = measured_of(c, usage, only);
    qsort(parts, count, sizeof *parts, part_order);
    *ret_count = 0;
    for (size_t i = 0; i < count; i++) {
        const Conclave__History__Series *s = parts[i].series;
        if (i == 0 || part_order(&parts[i - 1], &parts[i]) != 0)
            merged[(*ret_count)++] = (struct usage_series){.kind = s->kind,
                                                           .role = or_empty(s->role),
                                                           .name = or_empty(s->name),
                                                           .steps = usage->range.steps,
                                                           .measured_s = measured_s};
        part_add(c, &parts[i], &merged[*ret_count - 1]);
    }
    return merged;
}

struct usage_series usage_sum(struct service_client *c, const struct usage *usage, const struct usage_machine *only,
                              const char *kind, const char *role, const char *name) {
    struct usage_series sum = {.kind = kind,
                               .role = or_empty(role),
                               .name = or_empty(name),
                               .steps = usage->range.steps,
                               .measured_s = measured_of(c, usage, only)};
    size_t count;
    const struct part *parts = parts_of(c, usage, only, &count);
    for (size_t i = 0; i < count; i++) {
        const Conclave__History__Series *s = parts[i].series;
        if (strcmp(s->kind, kind) != 0 || (role && strcmp(or_empty(s->role), role) != 0)) continue;
        if (!name || strcmp(or_empty(s->name), name) == 0) part_add(c, &parts[i], &sum);
    }
    return sum;
}

double series_total(const struct usage_series *series, enum usage_metric metric, size_t from, size_t to) {
    const double *values = metric == USAGE_MEASURED ? series->measured_s : series->totals[metric];
    double total = 0;
    CHECK(to <= series->steps);
    for (size_t step = from; values && step < to; step++)
        total += values[step];
    return total;
}

double series_covered_s(const struct usage_series *series, enum usage_metric metric, size_t from, size_t to) {
    const double *seconds = series->covered_s[metric] ? series->covered_s[metric] : series->measured_s;
    double total = 0;
    CHECK(to <= series->steps);
    for (size_t step = from; step < to; step++)
        total += seconds[step];
    return total;
}

bool series_is_empty(const struct usage_series *series) {
    for (size_t m = 0; m < USAGE_METRICS; m++)
        if (series->totals[m]) return false;
    return true;
}

const char *series_label(struct service_client *c, const struct usage_series *series) {
    if (strcmp(series->kind, "tasks") == 0) return usage_text(c, "(batches and tasks of role %s)", series->role);
    if (strcmp(series->kind, "others") == 0) return "(other roles)";
    return series->name;
}
