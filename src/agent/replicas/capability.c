/* SPDX-License-Identifier: Apache-2.0
 * An agent can replicate if it is root, has the tools, and has DRBD 8.4 in its kernel. It looks again and again, so
 * that installing the tools takes no restart. */
#include <unistd.h>

#include "agent/host/container_host.h"
#include "agent/replicas/drbd_status.h"
#include "agent/replicas/kernel.h"
#include "agent/replicas/replicas_private.h"
#include "base/clock.h"
#include "base/log.h"

#define PROBE_MS   3000
#define LOAD_MS    60000
#define ROOM_STEPS 64 /* The room is rounded down to fewer steps than these, so that it is seldom news. */

static bool has_tools(void) {
    static const char *const tools[] = {"drbdsetup", "drbdmeta", "mkfs.ext4"};
    char path[PATH_MAX];
    for (size_t i = 0; i < sizeof tools / sizeof *tools; i++)
        if (!container_tool_find(tools[i], path)) return false;
    return true;
}

static void on_loaded(void *ctx, bool succeeded, const char *line) {
    struct replicas *r = ctx;
    if (!succeeded && !r->load_failed)
        log_event(LOG_WARN, "no_replication", "%s; this agent cannot host replicated volumes", line);
    r->load_failed = !succeeded;
    r->loader = NULL;
    r->probe_ms = 0;
    replicas_run(r);
}

static uint64_t room_rounded(uint64_t bytes) {
    uint64_t step = UINT64_C(16) << 20;
    while (bytes / step >= ROOM_STEPS)
        step *= 2;
    return bytes / step * step;
}

unsigned replicas_unsupported_drbd(void) {
    const char *status = kernel_status();
    return status && !drbd_status_is_known(status) ? drbd_status_version(status) : 0;
}

unsigned replicas_untested_drbd(void) {
    const char *status = kernel_status();
    return status && drbd_status_is_known(status) ? drbd_status_core_version(status) : 0;
}

void capability_probe(struct replicas *r) {
    static const struct worker_job load = {.action = ACT_NOTHING};
    uint64_t now = clock_mono_ms();
    if (!r->announced || now < r->probe_ms) return;
    r->probe_ms = now + PROBE_MS;
    /* Every agent reports its free space, because the leader also needs it to place recovered volumes. */
    const struct store *store = r->options.store;
    uint64_t room = room_rounded(kernel_room(store->work_fd, store->reclaimable_bytes));
    r->changed |= room != r->room;
    r->room = room;
    if (r->options.shares_kernel) return;
    bool equipped = geteuid() == 0 && r->options.advertised && has_tools();
    const char *status = equipped ? kernel_status() : "";
    if (!status) return;
    bool capable = drbd_status_is_known(status);
    r->changed |= capable != r->capable;
    r->capable = capable;
    if (capable || !equipped || r->loader || now < r->load_ms) return;
    r->load_ms = now + LOAD_MS;
    (void)worker_start(r->options.loop, &load, -1, on_loaded, r, &r->loader, NULL);
}
