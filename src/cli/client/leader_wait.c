/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/client/leader_wait.h"

#include "base/clock.h"
#include "cli/term/interrupt.h"

#define PAUSE_MS 200

int leader_wait_run(struct leader_wait *wait, int (*attempt)(void *ctx, struct err *err), void *ctx, struct err *err) {
    const uint64_t end_ms = clock_mono_ms() + wait->limit_ms;
    for (;;) {
        int rc = attempt(ctx, err);
        wait->unsure |= rc == ERR_UNKNOWN_OUTCOME;
        bool again = rc == ERR_NO_QUORUM || (rc == ERR_UNKNOWN_OUTCOME && wait->repeatable);
        if (!again || clock_mono_ms() >= end_ms || interrupted()) return rc;
        if (wait->on_pause) wait->on_pause(wait->ctx, err);
        interrupt_sleep_ms(wait->pause_ms ? wait->pause_ms : PAUSE_MS);
    }
}
