/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/history/rollup.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/array.h"
#include "base/check.h"

#define SAMPLES_MAX (HISTORY_HOUR_S / HISTORY_INTERVAL_S)

struct series {
    const struct history_record *first, *end;
    size_t bytes; /* at the narrowest width */
};

struct rollup {
    const struct rollup_plan *plan;
    struct buf *out, scratch;
    size_t omitted;
    struct history_sample samples[SAMPLES_MAX];
};

static int record_order(const void *a, const void *b) {
    return series_key_compare(&((const struct history_record *)a)->key, &((const struct history_record *)b)->key);
}

/* Leaves the series in r->scratch as one record, and returns its size. */
static size_t series_encode(struct rollup *r, const struct series *series, uint32_t width_s) {
    const size_t slots = (r->plan->until_s - r->plan->since_s) / width_s;
    struct history_sample sample;
    size_t count = 0;
    CHECK(slots <= SAMPLES_MAX);
    memset(r->samples, 0, slots * sizeof *r->samples);
    for (const struct history_record *at = series->first; at < series->end; at++)
        for (struct history_record record = *at; history_sample_next(&record, &sample);) {
            if (sample.start_s < r->plan->since_s || sample.start_s >= r->plan->until_s) continue;
            struct history_sample *sum = &r->samples[(sample.start_s - r->plan->since_s) / width_s];
            sum->start_s = sample.start_s - sample.start_s % width_s;
            for (size_t m = 0; m < USAGE_METRICS; m++)
                sum->totals[m] += sample.totals[m];
        }
    for (size_t i = 0; i < slots; i++)
        if (r->samples[i].start_s) r->samples[count++] = r->samples[i];
    buf_clear(&r->scratch);
    if (count) history_record_append(&r->scratch, &series->first->key, width_s, r->samples, count);
    r->out->failed |= r->scratch.failed;
    return r->scratch.len;
}

static size_t bytes_of(const struct series *first, const struct series *end) {
    size_t bytes = 0;
    for (; first < end; first++)
        bytes += first->bytes;
    return bytes;
}

/* Writes the series at the narrowest width that fits. */
static void series_write(struct rollup *r, const struct series *first, const struct series *end, size_t budget) {
    const uint32_t *widths_s = r->plan->widths_s;
    size_t level = 0, bytes = bytes_of(first, end);
    while (bytes > budget && level + 1 < ARRAY_SIZE(r->plan->widths_s) && widths_s[level + 1]) {
        level++;
        bytes = 0;
        for (const struct series *s = first; s < end; s++)
            bytes += series_encode(r, s, widths_s[level]);
    }
    for (const struct series *s = first; s < end; s++) {
        if (series_encode(r, s, widths_s[level]) > budget) {
            r->omitted++;
        } else if (r->scratch.len) {
            budget -= r->scratch.len;
            (void)buf_append(r->out, r->scratch.data, r->scratch.len);
        }
    }
}

/* All roles of the range agree in their first `prefix` bytes. Returns the length of the next longer role that contains
 * this series, which is `prefix` for a series of the common role itself. */
static size_t group_prefix(const struct series *s, size_t prefix) {
    const char *role = s->first->key.role;
    return role[prefix] ? prefix + 1 + strcspn(role + prefix + 1, "/") : prefix;
}

static const struct series *group_end(const struct series *first, const struct series *end, size_t prefix) {
    const size_t len = group_prefix(first, prefix);
    const struct series *s = first + 1;
    while (s < end && group_prefix(s, prefix) == len && !memcmp(s->first->key.role, first->first->key.role, len))
        s++;
    return s;
}

/* Returns the largest share such that the groups fit into the budget if none gets more. */
static size_t fair_share(const struct series *first, const struct series *end, size_t prefix, size_t budget) {
    size_t low = 0, high = budget;
    while (low < high) {
        size_t share = high - (high - low) / 2, total = 0;
        for (const struct series *group = first, *next; group < end; group = next) {
            next = group_end(group, end, prefix);
            const size_t bytes = bytes_of(group, next);
            total += MIN(bytes, share);
        }
        if (total <= budget)
            low = share;
        else
            high = share - 1;
    }
    return low;
}

/* The depth of the recursion is limited by the length of a role. */
static void roles_write(struct rollup *r, const struct series *first, const struct series *end, size_t prefix,
                        size_t budget) {
    if (bytes_of(first, end) <= budget) {
        series_write(r, first, end, budget);
        return;
    }
    const size_t share = fair_share(first, end, prefix, budget);
    for (const struct series *group = first, *next; group < end; group = next) {
        next = group_end(group, end, prefix);
        if (group_prefix(group, prefix) == prefix)
            series_write(r, group, next, share);
        else
            roles_write(r, group, next, group_prefix(group, prefix), share);
    }
}

static void sorted_write(struct rollup *r, const struct history_record *records, size_t record_count,
                         struct series *series) {
    const struct series_key machine = {SERIES_MACHINE, "", ""};
    size_t count = 0, budget = r->plan->budget;
    for (const struct history_record *at = records; at < records + record_count; at++) {
        if (at == records || record_order(at - 1, at) != 0) series[count++].first = at;
        series[count - 1].end = at + 1;
    }
    for (size_t i = 0; i < count; i++)
        series[i].bytes = series_encode(r, &series[i], r->plan->widths_s[0]);
    const struct series *first = series;
    if (series_key_compare(&records->key, &machine) == 0) {
        series_write(r, first, first + 1, SIZE_MAX);
        budget -= MIN(budget, first->bytes);
        first++;
    }
    roles_write(r, first, series + count, 0, budget);
}

size_t history_rollup(const struct buf *records, const struct rollup_plan *plan, struct buf *out) {
    struct history_record record;
    struct buf list;
    size_t omitted = 0;
    buf_init(&list, SIZE_MAX / 2);
    for (size_t offset = 0; history_record_next(records->data, records->len, &offset, &record);)
        (void)buf_append(&list, &record, sizeof record);
    const size_t count = list.len / sizeof record;
    struct series *series = calloc(count + 1, sizeof *series);
    struct rollup *r = calloc(1, sizeof *r);
    if (list.failed || !series || !r) {
        out->failed = true;
    } else if (count > 0) {
        r->plan = plan;
        r->out = out;
        buf_init(&r->scratch, SIZE_MAX / 2);
        qsort(list.data, count, sizeof record, record_order);
        sorted_write(r, (const void *)list.data, count, series);
        omitted = r->omitted;
        buf_done(&r->scratch);
    }
    free(r);
    free(series);
    buf_done(&list);
    return omitted;
}
