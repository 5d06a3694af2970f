/* SPDX-License-Identifier: Apache-2.0 */
#include "net/tls_clock.h"

#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"

#define REPEAT_S 60 /* between two lines in the log */

static const char *time_text(int64_t wall_s, char ret[32]) {
    const time_t time = (time_t)wall_s;
    struct tm utc;
    return gmtime_r(&time, &utc) && strftime(ret, 32, "%Y-%m-%dT%H:%M:%SZ", &utc) ? ret : "?";
}

static void waiting_say(struct tls_early early, const struct notify *notify) {
    char now[32], until[32], text[256];
    (void)snprintf(text, sizeof text,
                   "waiting for this host's clock: the time is %s, but %s certificate is not valid until %s",
                   time_text((int64_t)(clock_system_ms() / 1000), now), early.own ? "the host's" : "the CA's",
                   time_text(early.until_wall_s, until));
    log_event(LOG_WARN, "clock_behind", "%s. Set the clock, or replace the certificate if the clock is right", text);
    notify_status(notify, text);
}

void tls_clock_await(const struct tls_files *files, const struct tls_identity *self, bool own_too,
                     struct notify *notify) {
    struct sigaction before;
    unsigned seconds = 0;
    (void)sigaction(SIGHUP, &(struct sigaction){.sa_handler = SIG_IGN}, &before); /* a reload must not end it */
    for (;; seconds++) {
        const struct tls_early early = tls_too_early(files, self);
        if (!early.until_wall_s || (early.own && !own_too)) break;
        if (seconds % REPEAT_S == 0) waiting_say(early, notify);
        if (seconds == 0) notify_ready(notify); /* The boot must go on, because what sets the clock may come later. */
        notify_alive(notify, clock_mono_ms());
        (void)sleep(1);
    }
    (void)sigaction(SIGHUP, &before, NULL);
    if (seconds == 0) return;
    log_event(LOG_INFO, "clock_arrived", "waited_s=%u", seconds);
    notify_status(notify, "");
}
