/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/memory_use.h"

#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "cli/client/api.h"
#include "cli/client/lookup.h"
#include "mesos/v1/mesos.pb-c.h"

#define COPIES_MAX 50
#define ASK_MS     1000
#define ALL_MS     2000
#define MEGABYTE   (UINT64_C(1) << 20)

/* An agent of the second release knows neither the anonymous memory nor the soft limit. */
static void statistics_take(CopyRow *copy, const Mesos__V1__ResourceStatistics *s) {
    copy->has_memory_used_bytes = copy->has_memory_reserved_bytes = s->has_mem_rss_bytes;
    copy->memory_used_bytes = s->has_mem_anon_bytes ? s->mem_anon_bytes : s->mem_rss_bytes;
    copy->memory_reserved_bytes = s->has_mem_soft_limit_bytes ? s->mem_soft_limit_bytes : s->mem_limit_bytes;
}

int task_statistics_ask(const struct options *o, const char *task, unsigned timeout_ms, struct arena *arena,
                        const Mesos__V1__ResourceStatistics **ret, struct err *err) {
    return api_read(o, API_AS(get_task_statistics, mesos__v1__resource_statistics, ret, .task = task), timeout_ms,
                    arena, err);
}

static void copy_ask(struct service_client *c, const struct options *leader, CopyRow *copy) {
    const Mesos__V1__ResourceStatistics *statistics;
    if (task_statistics_ask(leader, copy->task, ASK_MS, &c->arena, &statistics, &(struct err){0}) == 0)
        statistics_take(copy, statistics);
}

static bool can_answer(const CopyRow *copy) {
    return copy->task && copy->state && !copy->silent &&
           (!strcmp(copy->state, "TASK_RUNNING") || !strcmp(copy->state, "TASK_KILLING"));
}

void memory_use_ask(struct service_client *c, ServiceView *view) {
    struct options leader = c->o;
    uint64_t end_ms = clock_mono_ms() + ALL_MS;
    struct err err = {0};
    leader.master_count = 1;
    for (size_t i = 0, asked = 0; !c->stale && i < view->n_copies && asked < COPIES_MAX; i++) {
        if (!can_answer(view->copies[i])) continue;
        if (asked++ == 0 && client_leader(&c->o, ASK_MS, leader.masters[0], &err)) break;
        copy_ask(c, &leader, view->copies[i]);
        if (clock_mono_ms() >= end_ms) break;
    }
}

static uint64_t megabytes(uint64_t bytes) {
    return (bytes + MEGABYTE - 1) / MEGABYTE;
}

const char *memory_use_cell(const void *row, char ret[CELL_BYTES]) {
    const CopyRow *copy = row;
    if (!copy->has_memory_used_bytes) return NULL;
    return cell_printf(ret, "%" PRIu64 "M/%" PRIu64 "M", megabytes(copy->memory_used_bytes),
                       megabytes(copy->memory_reserved_bytes));
}

void memory_use_report(const struct service_client *c, const ServiceView *view) {
    bool above = false;
    for (size_t i = 0; i < view->n_copies; i++) {
        const CopyRow *copy = view->copies[i];
        if (!copy->has_memory_used_bytes) continue;
        service_say(c, "%s is using %" PRIu64 " MB of memory and has reserved %" PRIu64 " MB.", copy->task,
                    megabytes(copy->memory_used_bytes), megabytes(copy->memory_reserved_bytes));
        above |= copy->memory_used_bytes > copy->memory_reserved_bytes;
    }
    if (above)
        service_say(c, "Copies that exceed their reservation are killed first when a machine runs low on memory. Use "
                       "conclave update --mem to reserve more.");
}
