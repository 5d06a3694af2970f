/* SPDX-License-Identifier: Apache-2.0
 * Merges the uptimes of a service's copies, and judges the last two interruptions.
 *
 * A running copy does not serve while its program initializes, or before the proxy has learned its address. The masters
 * see neither, so short uptimes are a problem even if the gaps between them look small. */
#include <stdlib.h>

#include "wire/health/services.h"

#define RECENT_MS 600000 /* a longer uptime is never part of a loop */

static uint64_t elapsed(uint64_t from_ms, uint64_t until_ms) {
    return until_ms > from_ms ? until_ms - from_ms : 0;
}

static int by_start(const void *left, const void *right) {
    const struct uptime *a = left, *b = right;
    return (a->from_ms > b->from_ms) - (a->from_ms < b->from_ms);
}

/* A copy prevents an interruption if it is warm when the others have ended. Copies that overlap for most of their
 * uptime belong together in any case, so that they count as one interruption. */
static bool continues(const struct uptime *service, const struct uptime *copy, uint64_t warmup_ms) {
    uint64_t overlap_ms = elapsed(copy->from_ms, service->until_ms);
    if (!overlap_ms) return false;
    return overlap_ms >= warmup_ms || overlap_ms > elapsed(service->from_ms, copy->from_ms);
}

/* Returns the uptime of the service that begins with the copy at *next, and advances *next beyond it. */
static struct uptime uptime_merge(const struct exit_history *history, size_t *next) {
    struct uptime service = history->copies[(*next)++];
    for (; *next < history->count && continues(&service, &history->copies[*next], history->warmup_ms); (*next)++) {
        const struct uptime *copy = &history->copies[*next];
        if (copy->until_ms <= service.until_ms) continue;
        service.until_ms = copy->until_ms;
        service.exited = copy->exited;
    }
    return service;
}

struct exit_loop service_exit_loop(const struct exit_history *history) {
    struct uptime earlier = {0}, later = {0};
    uint64_t current_ms = 0;
    qsort(history->copies, history->count, sizeof *history->copies, by_start);
    for (size_t next = 0; next < history->count;) {
        const struct uptime uptime = uptime_merge(history, &next);
        if (uptime.until_ms == STILL_RUNNING) {
            current_ms = elapsed(uptime.from_ms, history->now_ms);
        } else {
            earlier = later;
            later = uptime;
        }
    }
    if (!earlier.exited || !later.exited || earlier.until_ms < history->since_ms) return (struct exit_loop){0};
    uint64_t earlier_ms = elapsed(earlier.from_ms, earlier.until_ms), later_ms = elapsed(later.from_ms, later.until_ms);
    struct exit_loop loop = {.uptime_ms = earlier_ms > later_ms ? earlier_ms : later_ms};
    loop.steady_ms = 2 * loop.uptime_ms > SERVICE_SETTLED_MS ? 2 * loop.uptime_ms : SERVICE_SETTLED_MS;
    bool mostly_down = loop.uptime_ms < RECENT_MS && elapsed(earlier.until_ms, later.from_ms) > loop.uptime_ms;
    loop.found = (loop.uptime_ms < SERVICE_SETTLED_MS || mostly_down) && current_ms < loop.steady_ms;
    return loop;
}
