/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/batch/wait.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/batch/commands.h"
#include "cli/batch/progress.h"
#include "cli/batch/show.h"
#include "cli/term/interrupt.h"

#define PAUSE_LEAST_MS   20
#define PAUSE_MOST_MS    1000
#define PAUSE_SHARE      200 /* the end is noticed at most this part of the whole wait late */
#define DRAW_MS          100
#define LINE_LEAST_MS    5000 /* between two lines where there is no terminal */
#define LINE_MOST_MS     600000
#define EXPLAIN_MS       2000 /* without a task that runs, until it says why */
#define EXPLAIN_AGAIN_MS 30000

struct display {
    struct progress progress;
    uint64_t begun_ms, shown_ms, explain_ms, started;
    bool drawn;    /* the bar is on the terminal, with the cursor at its beginning */
    char kind[16]; /* of the last explanation */
};

static uint64_t within(uint64_t value, uint64_t least, uint64_t most) {
    return value < least ? least : value > most ? most : value;
}

/* Returns 0 if stderr cannot show a bar. */
static size_t terminal_width(void) {
    const char *term = getenv("TERM");
    struct winsize size;
    if (ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0 || (term && !strcmp(term, "dumb"))) return 0;
    return size.ws_col ? size.ws_col : 80;
}

static void bar_erase(struct display *d) {
    if (d->drawn) fputs("\r\033[K", stderr);
    d->drawn = false;
}

static void standstill_explain(struct batch_client *c, struct display *d, const Batch *batch, uint64_t now_ms) {
    if (batch->running || batch->attempts->started != d->started) d->explain_ms = now_ms + EXPLAIN_MS;
    d->started = batch->attempts->started;
    if (now_ms < d->explain_ms) return;
    d->explain_ms = now_ms + within(now_ms - d->begun_ms, EXPLAIN_MS, EXPLAIN_AGAIN_MS);
    const Conclave__BatchApi__Why *why = NULL;
    (void)batch_call(c, API(explain_batch, &why, .number = batch->number));
    if (!why || !strcmp(why->kind, d->kind) || !strcmp(why->kind, "none") || !strcmp(why->kind, "starting")) return;
    (void)snprintf(d->kind, sizeof d->kind, "%s", why->kind);
    bar_erase(d);
    text_plain(why->reason);
    fprintf(stderr, "batch %" PRIu64 ": %s\n", batch->number, why->reason);
}

static void progress_show(struct display *d, const Batch *batch, uint64_t now_ms) {
    char text[PROGRESS_BYTES];
    double rate = progress_rate(&d->progress, batch);
    size_t width = terminal_width();
    if (now_ms - d->shown_ms < (width ? DRAW_MS : within((now_ms - d->begun_ms) / 4, LINE_LEAST_MS, LINE_MOST_MS)))
        return;
    d->shown_ms = now_ms;
    d->drawn = width > 0;
    if (width)
        fprintf(stderr, "%s\033[K\r", progress_text(batch, rate, width, text));
    else
        fprintf(stderr, "batch %" PRIu64 ": %s\n", batch->number, progress_text(batch, rate, 0, text));
}

static int end_print(struct batch_client *c, const Batch *brief) {
    bool table = c->o.output == OUTPUT_TABLE;
    const Batch *whole = brief->failed || brief->attempts->failed || !table ? batch_get(c, brief->number, false) : NULL;
    const Batch *batch = whole && whole->revision == brief->revision ? whole : brief;
    if (table) {
        batch_summary_print(batch);
        batch_failures_print(batch);
    } else {
        print_row(&batch->base);
    }
    if (table && batch->attempts->lost && !batch->no_requeue)
        printf("Some attempts were lost, so the affected tasks may have run twice. Run conclave batch show %" PRIu64
               " for details.\n",
               batch->number);
    (void)fflush(stdout);
    return strcmp(batch->state, "succeeded") != 0;
}

int batch_wait(struct batch_client *c, uint64_t number, const struct batch_waiting *how) {
    uint64_t now_ms = clock_mono_ms();
    struct display d = {.begun_ms = now_ms, .shown_ms = now_ms, .explain_ms = now_ms + EXPLAIN_MS};
    const Batch *batch;
    if (!how->until_ms) c->patience = PATIENCE_LONG;
    for (;;) {
        arena_done(&c->arena);
        batch = batch_get(c, number, true);
        now_ms = clock_mono_ms();
        if (!batch || batch->ended || interrupted() || (how->until_ms && now_ms >= how->until_ms)) break;
        if (!how->quiet) standstill_explain(c, &d, batch, now_ms);
        if (!how->quiet) progress_show(&d, batch, now_ms);
        interrupt_sleep_ms((unsigned)within((now_ms - d.begun_ms) / PAUSE_SHARE, PAUSE_LEAST_MS, PAUSE_MOST_MS));
    }
    bar_erase(&d);
    if (batch && batch->ended) return end_print(c, batch);
    if (interrupted()) return EXIT_INTERRUPTED;
    if (!batch) return c->err.code;
    fprintf(stderr, "conclave: timed out waiting for batch %" PRIu64 " to finish: %s\n", number,
            progress_text(batch, batch->rate, 0, (char[PROGRESS_BYTES]){0}));
    return EXIT_TIMEOUT;
}

static int one_wait(struct batch_client *c, const Batch *batch, const void *ctx) {
    return batch_wait(c, batch->number, ctx);
}

CLI_COMMAND("batch", "wait", batch_wait_main, "BATCH [BATCH...]", .help = "wait for batches to finish",
            .about = A_BATCH "\nExits with 0 if all batches succeed, 124 if --timeout expires, and 1 "
                             "otherwise.\nCtrl-C stops waiting but does not cancel the batches.");
int batch_wait_main(int argc, char **argv) {
    struct batch_client c = {0};
    struct batch_waiting how = {0};
    uint64_t seconds = 0;
    const struct flag table[] = {OPTION_FLAGS(c.o),
                                 QUIET_FLAG(how),
                                 {"timeout,t", FLAG_U64, &seconds, 1, 31536000, false, "S",
                                  "stop waiting after S seconds; the batches keep running"},
                                 {0}};
    int rest, code;
    if (batch_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    if (seconds) how.until_ms = clock_mono_ms() + seconds * 1000;
    interrupt_catch();
    return batches_each(&c, argv + rest, argc - rest, one_wait, &how);
}
