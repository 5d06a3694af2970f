/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/batch/progress.h"

#include <inttypes.h>

#include "cli/batch/client.h"

#define SAMPLE_MS  1000
#define BAR_MOST   30
#define BAR_LEAST  10
#define TEXT_WIDTH 68 /* beside the bar, which therefore keeps its length while the figures change */

/* A sample is taken only when a task has ended, and for no fewer than run at once. So the samples of long tasks, which
 * end in waves, span several waves. */
double progress_rate(struct progress *p, const Batch *batch) {
    uint32_t ended = batch->succeeded + batch->failed;
    if (p->count && (ended < p->samples[p->count - 1].ended || batch->elapsed_ms < p->samples[0].elapsed_ms))
        p->count = 0; /* after a retry, or by the clock of another master */
    if (!p->count || (ended - p->samples[p->count - 1].ended > batch->running &&
                      batch->elapsed_ms >= p->samples[p->count - 1].elapsed_ms + SAMPLE_MS)) {
        if (p->count == PROGRESS_SAMPLES) memmove(p->samples, p->samples + 1, --p->count * sizeof *p->samples);
        p->samples[p->count].elapsed_ms = batch->elapsed_ms;
        p->samples[p->count++].ended = ended;
    }
    uint64_t span_ms = batch->elapsed_ms - p->samples[0].elapsed_ms;
    return p->count > 1 && span_ms ? (ended - p->samples[0].ended) * 1000.0 / (double)span_ms : batch->rate;
}

const char *rate_text(double rate, char ret[32]) {
    const char *unit = rate >= 1 ? "s" : rate * 60 >= 1 ? "min" : "h";
    rate *= *unit == 's' ? 1 : *unit == 'm' ? 60 : 3600;
    (void)snprintf(ret, 32, "%.*f/%s", rate < 10, rate, unit);
    return ret;
}

const char *progress_text(const Batch *batch, double rate, size_t width, char ret[PROGRESS_BYTES]) {
    uint64_t ended = (uint64_t)batch->succeeded + batch->failed, count = batch->count ? batch->count : 1;
    size_t bar = width < TEXT_WIDTH + BAR_LEAST ? 0 : width < TEXT_WIDTH + BAR_MOST ? width - TEXT_WIDTH : BAR_MOST;
    char figure[32];
    struct buf text;
    buf_init(&text, PROGRESS_BYTES);
    for (size_t i = 0; i < bar; i++)
        (void)buf_printf(&text, "%s%c%s", i ? "" : "[", i < ended * bar / count ? '#' : '-', i + 1 < bar ? "" : "] ");
    (void)buf_printf(&text, "%" PRIu64 "%% %" PRIu64 "/%" PRIu64 ", %" PRIu32 " running", ended * 100 / count, ended,
                     count, batch->running);
    if (batch->failed) (void)buf_printf(&text, ", %" PRIu32 " failed", batch->failed);
    if (strcmp(batch->state, "running") != 0) {
        (void)buf_printf(&text, ", %.16s", batch->state);
    } else if (rate > 0 && ended < count) {
        double left_s = (double)(count - ended) / rate;
        (void)buf_printf(&text, ", %s", rate_text(rate, figure));
        if (left_s < 10)
            (void)buf_printf(&text, ", %d s left", (int)left_s + 1);
        else if (left_s < INT32_MAX)
            (void)buf_printf(&text, ", %s left", duration_text((int64_t)left_s * 1000, figure));
    }
    (void)snprintf(ret, width && width < PROGRESS_BYTES ? width : PROGRESS_BYTES, "%.*s", (int)text.len,
                   text.len ? (const char *)text.data : "");
    buf_done(&text);
    return ret;
}
