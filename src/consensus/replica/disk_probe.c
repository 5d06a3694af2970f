/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/disk_probe.h"

#define INTERVAL_MS 2000u
#define TIMEOUT_MS  5000u

static void probe_start(struct disk_prober *probe, const struct store_stats *store) {
    probe->elapsed_ms = 0;
    /* A missing directory has its own alarm, and the probe must not create a file in an emptied one. */
    if (data_directory_gone_now(probe->directory)) return;
    probe->running = true;
    probe->finished = store->probes;
    history_probe_disk(probe->history);
}

void disk_probe_step(struct disk_prober *probe, const struct store_stats *store, bool log_works, uint64_t step_ms) {
    probe->elapsed_ms += step_ms;
    if (probe->failing_ms != 0) probe->failing_ms += step_ms;
    if (log_works) probe->elapsed_ms = probe->failing_ms = 0;
    if (!probe->running) {
        if (probe->elapsed_ms >= INTERVAL_MS) probe_start(probe, store);
        return;
    }
    bool finished = store->probes != probe->finished;
    bool failed = probe->elapsed_ms >= TIMEOUT_MS || (finished && store->probe_failed);
    if (failed && probe->failing_ms == 0) probe->failing_ms = probe->elapsed_ms;
    if (!finished) return;
    if (!failed) probe->failing_ms = 0;
    probe->running = false;
    probe->elapsed_ms = 0;
}
