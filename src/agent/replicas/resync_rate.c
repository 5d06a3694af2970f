/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/replicas/resync_rate.h"

#include <sys/param.h>

#define IDLE_MS    5000
#define RELEARN_MS 120000 /* A workload that has become a little slower would otherwise keep the rate low. */
#define NOISE_US   10000  /* The kernel measures latencies in timer ticks, which can be this long. */

struct sample {
    uint64_t writes, total_us;
};

static bool is_slower(const struct resync_rate *rate, struct sample sample, unsigned percent) {
    return sample.total_us > rate->usual_us * sample.writes * percent / 100 + NOISE_US;
}

static void usual_learn(struct resync_rate *rate, struct sample sample, unsigned weight) {
    const uint64_t mean_us = MAX(sample.total_us / sample.writes, 1);
    rate->usual_us = rate->usual_us ? (rate->usual_us * (weight - 1) + mean_us) / weight : mean_us;
}

/* Writes that are slow even at the lowest rate show that the workload has changed. */
static void rate_adjust(struct resync_rate *rate, struct sample sample) {
    if (!rate->usual_us || rate->kb == RESYNC_RATE_MIN_KB)
        usual_learn(rate, sample, 2);
    else if (sample.total_us < rate->usual_us * sample.writes)
        usual_learn(rate, sample, 4);

    if (is_slower(rate, sample, 200)) {
        rate->kb /= is_slower(rate, sample, 800) ? 8 : 2;
        rate->was_lowered = true;
    } else if (!is_slower(rate, sample, 150)) {
        rate->kb += rate->was_lowered ? rate->kb / 5 : rate->kb;
    }
    rate->kb = MIN(MAX(rate->kb, RESYNC_RATE_MIN_KB), RESYNC_RATE_FULL_KB);
}

/* The totals start again when the device is recreated. */
static struct sample sample_take(struct resync_rate *rate, struct write_totals totals, uint64_t now_ms) {
    struct sample sample = {0};
    if (rate->sampled_ms && totals.count > rate->totals.count)
        sample = (struct sample){totals.count - rate->totals.count, UINT64_C(1000) * (totals.ms - rate->totals.ms)};
    rate->totals = totals;
    rate->sampled_ms = now_ms;
    return sample;
}

void resync_rate_update(struct resync_rate *rate, enum resync_phase phase, struct write_totals totals,
                        uint64_t now_ms) {
    const bool phase_changed = (phase == RESYNC_RUNNING) != (rate->kb != 0);
    if (!phase_changed && now_ms < rate->sampled_ms + RESYNC_SAMPLE_MS) return;
    const struct sample sample = sample_take(rate, totals, now_ms);
    const bool was_idle = now_ms >= rate->active_until_ms;
    if (sample.writes) rate->active_until_ms = now_ms + IDLE_MS;

    if (phase != RESYNC_RUNNING) {
        /* A write that waited for a dead peer is not usual. */
        const bool is_outlier = rate->usual_us && is_slower(rate, sample, 800);
        if (phase == RESYNC_COMPLETE && !phase_changed && sample.writes && !is_outlier) usual_learn(rate, sample, 8);
        rate->kb = 0;
        rate->was_lowered = false;
    } else if (now_ms >= rate->active_until_ms) {
        rate->kb = RESYNC_RATE_FULL_KB;
        rate->relearn_ms = now_ms + RELEARN_MS;
    } else if (phase_changed || (was_idle && (!rate->usual_us || is_slower(rate, sample, 200)))) {
        rate->kb = rate->usual_us ? RESYNC_RATE_START_KB : RESYNC_RATE_MIN_KB;
        rate->was_lowered = false;
        rate->relearn_ms = now_ms + RELEARN_MS;
    } else if (rate->kb < RESYNC_RATE_FULL_KB && now_ms >= rate->relearn_ms) {
        rate->kb = RESYNC_RATE_MIN_KB;
        rate->usual_us = 0;
        rate->was_lowered = false;
        rate->relearn_ms = now_ms + RELEARN_MS;
    } else if (sample.writes) {
        rate_adjust(rate, sample);
    }
}
