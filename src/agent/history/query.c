/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/history/query.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/check.h"
#include "base/hash.h"
#include "base/map.h"
#include "wire/json_write.h"

#define CELLS_MAX 50000 /* series times steps, which bounds the memory and the response */

struct series {
    enum series_kind kind;
    char role[ID_BYTES_MAX + 1], name[ID_BYTES_MAX + 1];
    double totals[][USAGE_METRICS]; /* one row for each step */
};

struct result {
    const struct history_query *query;
    struct series *machine, *others, **series;
    size_t count, max;
    struct map index; /* to the position in `series`, plus 1 */
};

static struct series *series_new(const struct history_query *query) {
    return calloc(1, sizeof(struct series) + query->steps * USAGE_METRICS * sizeof(double));
}

static bool series_has_key(const void *result, const void *key, uint64_t value) {
    const struct series *s = ((const struct result *)result)->series[value - 1];
    const struct series_key own = {s->kind, s->role, s->name};
    return series_key_compare(&own, key) == 0;
}

static bool may_view(const struct caller *viewer, const char *role) {
    return caller_may(viewer, RIGHT_VIEW) || caller_views_role(viewer, role) || caller_runs(viewer, role, NULL);
}

static bool is_selected(const struct history_query *query, const struct series_key *key) {
    if (key->kind == SERIES_MACHINE) return true;
    if (*query->role && strcmp(query->role, key->role) != 0) return false;
    return !*query->service || (strcmp(query->service, key->name) == 0 && may_view(&query->viewer, key->role));
}

static struct series *series_of(struct result *r, const struct series_key *key) {
    if (key->kind == SERIES_MACHINE) return r->machine;
    const uint64_t hash = hash64_of(key->name, strlen(key->name)) + 31 * hash64_of(key->role, strlen(key->role));
    const uint64_t found = map_get(&r->index, hash, series_has_key, r, key);
    if (found) return r->series[found - 1];
    struct series *s = r->count < r->max && may_view(&r->query->viewer, key->role) ? series_new(r->query) : NULL;
    if (!s) return r->others;
    s->kind = key->kind;
    (void)snprintf(s->role, sizeof s->role, "%s", key->role);
    (void)snprintf(s->name, sizeof s->name, "%s", key->name);
    r->series[r->count++] = s;
    map_put(&r->index, hash, r->count);
    return s;
}

/* A sample that overlaps several steps is divided among them in proportion. */
static void record_add(void *result, struct history_record *record) {
    struct result *r = result;
    const struct history_query *q = r->query;
    const uint64_t until_s = q->since_s + q->steps * q->step_s;
    struct series *series = NULL;
    struct history_sample sample;
    if (!is_selected(q, &record->key)) return;
    while (history_sample_next(record, &sample)) {
        const uint64_t end_s = MIN(sample.start_s + record->width_s, until_s);
        for (uint64_t at_s = MAX(sample.start_s, q->since_s), next_s; at_s < end_s; at_s = next_s) {
            const size_t step = (at_s - q->since_s) / q->step_s;
            next_s = MIN(q->since_s + (step + 1) * q->step_s, end_s);
            const double part = (double)(next_s - at_s) / record->width_s;
            if (!series) series = series_of(r, &record->key);
            for (size_t m = 0; m < USAGE_METRICS; m++)
                series->totals[step][m] += part * (double)sample.totals[m];
        }
    }
}

static double mean_of(const struct result *r, const struct series *s, size_t step, enum usage_metric metric) {
    static const double factors[] = {USAGE_METRIC_LIST(USAGE_METRIC_FACTOR)};
    const double measured_s = r->machine->totals[step][USAGE_MEASURED] / 1000;
    return measured_s > 0 ? s->totals[step][metric] * factors[metric] / measured_s : 0;
}

/* The files count each request in one bucket, because most buckets are then empty. The API is cumulative. */
static void buckets_accumulate(const struct result *r, struct series *s) {
    for (size_t step = 0; step < r->query->steps; step++)
        for (size_t m = USAGE_OVER_5_MS + USAGE_BOUNDS - 1; m > USAGE_OVER_5_MS; m--)
            s->totals[step][m - 1] += s->totals[step][m];
}

static uint64_t rounded(double value) {
    return value < 0x1p63 ? (uint64_t)(value + 0.5) : INT64_MAX;
}

static void value_write(struct json_writer *w, double value) {
    char text[32];
    if (value == 0 || value >= 10000)
        json_u64(w, rounded(value));
    else
        json_raw(w, text, (size_t)snprintf(text, sizeof text, "%.5g", value));
}

static void series_write(struct json_writer *w, const struct result *r, struct series *s, const char *kind) {
    static const char *const names[] = {USAGE_METRIC_LIST(USAGE_METRIC_NAME)};
    buckets_accumulate(r, s);
    json_begin_object(w);
    member_string(w, "kind", kind);
    if (*s->role) member_string(w, "role", s->role);
    if (*s->name) member_string(w, "name", s->name);
    member_array(w, "columns");
    for (size_t m = 0; m < USAGE_METRICS; m++) {
        bool is_used = false;
        for (size_t step = 0; step < r->query->steps; step++)
            is_used |= s->totals[step][m] > 0;
        if (!is_used || m == USAGE_MEASURED) continue;
        json_begin_object(w);
        member_string(w, "metric", names[m]);
        member_array(w, "values");
        for (size_t step = 0; step < r->query->steps; step++)
            value_write(w, mean_of(r, s, step, m));
        json_end_array(w);
        json_end_object(w);
    }
    json_end_array(w);
    json_end_object(w);
}

static void columns_write(struct json_writer *w, const struct result *r, uint64_t first_s) {
    const struct history_query *q = r->query;
    member_u64(w, "since_wall_ms", q->since_s * 1000);
    if (first_s) member_u64(w, "first_wall_ms", first_s * 1000);
    member_array(w, "covered_ms");
    for (size_t step = 0; step < q->steps; step++) /* After the clock was set back, a step is measured twice. */
        json_u64(w, MIN(rounded(r->machine->totals[step][USAGE_MEASURED]), q->step_s * 1000));
    json_end_array(w);
    member_array(w, "series");
    series_write(w, r, r->machine, "machine");
    for (size_t i = 0; i < r->count; i++)
        series_write(w, r, r->series[i], r->series[i]->kind == SERIES_SERVICE ? "service" : "tasks");
    if (!*q->service) series_write(w, r, r->others, "others");
    json_end_array(w);
}

/* A point has the time at which its interval ended. */
static void points_write(struct json_writer *w, const struct result *r) {
    member_array(w, "points");
    for (size_t step = 0; r->count > 0 && step < r->query->steps; step++) {
        const struct series *s = r->series[0];
        if (s->totals[step][USAGE_COPIES] == 0) continue;
        json_begin_object(w);
        member_u64(w, "wall_ms", (r->query->since_s + (step + 1) * r->query->step_s) * 1000);
        member_u64(w, "cpu_milli", rounded(mean_of(r, s, step, USAGE_CPU) * 1000));
        member_u64(w, "memory_bytes", rounded(mean_of(r, s, step, USAGE_MEMORY) / 1024) << 10);
        member_u64(w, "volume_bytes", rounded(mean_of(r, s, step, USAGE_VOLUMES) / 1024) >> 10 << 20);
        json_end_object(w);
    }
    json_end_array(w);
}

void history_query_run(struct history_store *store, const struct history_query *query, struct buf *out) {
    CHECK(query->steps > 0 && query->steps <= USAGE_STEPS_MAX && query->step_s > 0);
    struct result r = {.query = query, .max = MIN(query->limit, CELLS_MAX / query->steps)};
    struct json_writer w;
    r.machine = series_new(query);
    r.others = series_new(query);
    r.series = calloc(r.max + 1, sizeof(struct series *));
    if (r.machine && r.others && r.series) {
        history_store_read(store, query->since_s, query->since_s + query->steps * query->step_s, record_add, &r);
        json_writer_init(&w, out);
        json_begin_object(&w);
        member_u64(&w, "step_ms", query->step_s * 1000);
        if (query->format == HISTORY_COLUMNS)
            columns_write(&w, &r, history_store_first_s(store));
        else
            points_write(&w, &r);
        json_end_object(&w);
    } else {
        out->failed = true;
    }
    for (size_t i = 0; i < r.count; i++)
        free(r.series[i]);
    free(r.series);
    free(r.others);
    free(r.machine);
    map_done(&r.index);
}
