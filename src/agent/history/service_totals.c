/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/history/service_totals.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "wire/prometheus.h"

#define NAME_BYTES  64
#define IDLE_ROUNDS (HISTORY_HOUR_S / HISTORY_INTERVAL_S)

struct service_total {
    char name[NAME_BYTES], framework_id[ID_BYTES_MAX + 1], role[ID_BYTES_MAX + 1];
    uint64_t cpu_ms, memory_kb;
    uint64_t last_round; /* in which it had a copy */
};

/* Returns where the service is, or would be. */
static size_t position_of(const struct service_totals *totals, const char *name) {
    size_t low = 0, high = totals->count;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (strcmp(totals->items[middle]->name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void idle_drop(struct service_totals *totals, uint64_t rounds) {
    size_t kept = 0;
    for (size_t i = 0; i < totals->count; i++) {
        if (totals->rounds - totals->items[i]->last_round < rounds)
            totals->items[kept++] = totals->items[i];
        else
            free(totals->items[i]);
    }
    totals->count = kept;
}

static struct service_total *total_get(struct service_totals *totals, const struct round_task *copy) {
    const size_t at = position_of(totals, copy->key.name);
    if (at == totals->count || strcmp(totals->items[at]->name, copy->key.name) != 0) {
        struct service_total *added = totals->count < SERVICE_TOTALS_MAX ? calloc(1, sizeof *added) : NULL;
        if (!added) return NULL;
        memmove(totals->items + at + 1, totals->items + at, (totals->count++ - at) * sizeof(struct service_total *));
        totals->items[at] = added;
    }
    struct service_total *total = totals->items[at];
    if (strcmp(total->framework_id, copy->framework_id) != 0) { /* It is new, or another role has the name now. */
        *total = (struct service_total){0};
        (void)snprintf(total->name, sizeof total->name, "%s", copy->key.name);
        (void)snprintf(total->framework_id, sizeof total->framework_id, "%s", copy->framework_id);
        (void)snprintf(total->role, sizeof total->role, "%s", copy->key.role);
    }
    return total;
}

void service_totals_add(struct service_totals *totals, const struct round *round) {
    totals->rounds++;
    idle_drop(totals, totals->count < SERVICE_TOTALS_MAX ? IDLE_ROUNDS : 2);
    for (size_t i = 0; i < totals->count; i++)
        totals->items[i]->memory_kb = 0;
    for (const struct round_task *t = round->tasks; t < round->tasks + round->task_count; t++) {
        struct service_total *total = t->key.kind == SERIES_SERVICE ? total_get(totals, t) : NULL;
        if (!total) continue;
        total->last_round = totals->rounds;
        total->cpu_ms += t->cpu_ms;
        total->memory_kb += t->memory_kb;
    }
}

void service_totals_write(const struct service_totals *totals, struct buf *out) {
    char name[64 + NAME_BYTES];
    for (size_t i = 0; i < totals->count; i++) {
        const struct service_total *total = totals->items[i];
        (void)snprintf(name, sizeof name, "conclave_service_cpu_seconds_total{service=\"%s\"}", total->name);
        prometheus_put(out, name, i ? NULL : "counter", "CPU time used by the service on this machine",
                       (double)total->cpu_ms / 1000);
    }
    for (size_t i = 0; i < totals->count; i++) {
        const struct service_total *total = totals->items[i];
        (void)snprintf(name, sizeof name, "conclave_service_memory_bytes{service=\"%s\"}", total->name);
        prometheus_put(out, name, i ? NULL : "gauge",
                       "memory used by the service on this machine, excluding the page cache",
                       (double)total->memory_kb * 1024);
    }
}

const char *service_totals_role(const struct service_totals *totals, const char *framework_id, const char *service) {
    const size_t at = position_of(totals, service);
    const struct service_total *total = at < totals->count ? totals->items[at] : NULL;
    if (!total || strcmp(total->name, service) != 0 || strcmp(total->framework_id, framework_id) != 0) return NULL;
    return total->role;
}

void service_totals_done(struct service_totals *totals) {
    idle_drop(totals, 0);
}
