/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/term/transfer_progress.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/term/print.h"

#define SHOW_MS 200
#define BAR     "===================="

void progress_show(struct progress *p, uint64_t bytes) {
    char text[24];
    uint64_t now = clock_mono_ms();
    if (now < p->shown_ms + SHOW_MS || !isatty(STDERR_FILENO)) return;
    p->shown_ms = now;
    fprintf(stderr, "\r\033[K%s: ", p->name);
    if (p->exact && p->total >= bytes && bytes)
        fprintf(stderr, "[%-*.*s] ", (int)strlen(BAR), (int)(bytes * strlen(BAR) / p->total), BAR);
    fputs(size_text(bytes, text), stderr);
    if (p->total)
        fprintf(stderr, " of %s%s", p->exact ? "" : "about ", size_text(p->total > bytes ? p->total : bytes, text));
    fprintf(stderr, " %s", p->verb);
    if (now > p->begun_ms + 1000) fprintf(stderr, ", %s/s", size_text(bytes * 1000 / (now - p->begun_ms), text));
}

void progress_clear(struct progress *p) {
    if (p->shown_ms) fputs("\r\033[K", stderr);
    p->shown_ms = 0;
}
