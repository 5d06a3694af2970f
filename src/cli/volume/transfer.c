/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/volume/transfer.h"

#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"

#define PATH_BYTES 4096
#define SHOW_MS    200

void transfer_path(const char *agent_id, const char *role, const char *name, struct buf *ret) {
    buf_init(ret, PATH_BYTES);
    (void)buf_append_str(ret, VOLUMES_PATH "/archive?agent=");
    url_component(agent_id, ret);
    (void)buf_append_str(ret, "&role=");
    url_component(role, ret);
    (void)buf_append_str(ret, "&name=");
    url_component(name, ret);
}

void progress_show(struct progress *p, uint64_t bytes) {
    char text[24];
    uint64_t now = clock_mono_ms();
    if (now < p->shown_ms + SHOW_MS || !isatty(STDERR_FILENO)) return;
    p->shown_ms = now;
    fprintf(stderr, "\r\033[K%s: %s", p->name, size_text(bytes, text));
    if (p->total) fprintf(stderr, " of about %s", size_text(p->total > bytes ? p->total : bytes, text));
    fprintf(stderr, " %s", p->verb);
    if (now > p->begun_ms + 1000) fprintf(stderr, ", %s/s", size_text(bytes * 1000 / (now - p->begun_ms), text));
}

void progress_clear(struct progress *p) {
    if (p->shown_ms) fputs("\r\033[K", stderr);
    p->shown_ms = 0;
}
