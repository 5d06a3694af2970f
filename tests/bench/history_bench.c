/* SPDX-License-Identifier: Apache-2.0
 * Writes eight days of usage history, and measures its size and a query of one service over a week. Every service is a
 * busy site with every metric. The rounds of one minute are written as one, except in the hours that stay heads.
 *
 * Usage: history_bench DIRECTORY SERVICES */
#include <fcntl.h>
#include <stdlib.h>

#include "base/clock.h"
#include "history_samples.h"

#define HOURS (UINT64_C(8) * 24)

static void round_make(struct buf *round, uint64_t start_s, uint64_t intervals, unsigned services) {
    static const uint64_t typical[USAGE_METRICS] = {
        [USAGE_CPU] = 5000,        [USAGE_MEMORY] = 5000000,     [USAGE_COPIES] = 10000,
        [USAGE_DISK_READ] = 10000, [USAGE_DISK_WRITTEN] = 10000, [USAGE_NETWORK_SENT] = 9000,
        [USAGE_THROTTLED] = 500,   [USAGE_VOLUMES] = 20000000,   [USAGE_NETWORK_RECEIVED] = 2000,
        [USAGE_REQUESTS] = 500,    [USAGE_ERRORS] = 2,           [USAGE_REQUEST_TIME] = 20000,
        [USAGE_OVER_5_MS] = 300,   [USAGE_OVER_25_MS] = 100,     [USAGE_OVER_100_MS] = 10};
    char name[32];
    buf_clear(round);
    const struct history_sample machine = {.start_s = start_s,
                                           .totals = {[USAGE_MEASURED] = intervals * USAGE_INTERVAL_MS}};
    history_record_append(round, &(struct series_key){SERIES_MACHINE, "", ""}, HISTORY_INTERVAL_S, &machine, 1);
    for (unsigned i = 0; i < services; i++) {
        struct history_sample sample = {.start_s = start_s};
        for (size_t m = 0; m < USAGE_METRICS; m++)
            sample.totals[m] = intervals * typical[m];
        (void)snprintf(name, sizeof name, "storefront-%u", i);
        history_record_append(round, &(struct series_key){SERIES_SERVICE, "retail", name}, HISTORY_INTERVAL_S, &sample,
                              1);
    }
}

int main(int argc, char **argv) {
    const struct disk_room disk = {.bytes = UINT64_C(50) << 30, .total_bytes = UINT64_C(100) << 30};
    const uint64_t end_s = clock_wall_ms() / 1000 / HISTORY_HOUR_S * HISTORY_HOUR_S;
    const struct history_query query = {.since_s = end_s - UINT64_C(168) * HISTORY_HOUR_S,
                                        .step_s = 1800,
                                        .steps = 336,
                                        .limit = 1,
                                        .service = "storefront-7",
                                        .viewer = caller_unchecked};
    struct buf round;
    struct arena arena;
    size_t omitted = 0;
    if (argc != 3) return 64;
    const unsigned services = (unsigned)strtoul(argv[2], NULL, 10);
    struct history_store *store = history_store_new(open(argv[1], O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    buf_init(&round, 64u << 20);
    arena_init(&arena, 64u << 20);
    for (uint64_t t = end_s - HOURS * HISTORY_HOUR_S, intervals; t < end_s; t += intervals * HISTORY_INTERVAL_S) {
        intervals = t < end_s - UINT64_C(2) * HISTORY_HOUR_S ? 6 : 1;
        round_make(&round, t, intervals, services);
        CHECK(history_store_add(store, t, &round, &disk, &omitted, NULL) == 0 && omitted == 0);
    }
    const uint64_t begun_us = clock_mono_us(), begun_cpu_us = clock_cpu_us();
    const Conclave__History__History *history = history_get(store, &query, &arena);
    CHECK(history->n_series == 2 && history->series[1]->columns[0]->values[0] > 0);
    printf("{\"query_s\":%.3f,\"query_cpu_s\":%.3f}\n", (double)(clock_mono_us() - begun_us) / 1e6,
           (double)(clock_cpu_us() - begun_cpu_us) / 1e6);
    history_store_free(store);
    arena_done(&arena);
    buf_done(&round);
    return 0;
}
