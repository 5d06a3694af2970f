/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/host_step/inbox.h"

#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "base/clock.h"
#include "base/log.h"
#include "wire/host_step/system.h"

#define START_MS        30000 /* for the runner to record that it has started */
#define PACKAGE_KEEP_MS 3600000

void inbox_init(struct inbox *inbox, enum inbox_owner owner, const char *parent) {
    *inbox = (struct inbox){.owner = owner, .used_ms = clock_mono_ms()};
    (void)snprintf(inbox->dir, sizeof inbox->dir, "%s/host-step", parent);
}

/* ---- starting a step ---- */

static int step_start(struct inbox *inbox, const HostOrder *order, struct err *err) {
    static const char names[][8] = {[HOST_WORK(CHECK)] = "check",
                                    [HOST_WORK(RUN)] = "run",
                                    [HOST_WORK(REBOOT)] = "reboot",
                                    [HOST_WORK(INSTALL)] = "install"};
    const char *refusal = inbox_refusal(inbox->owner);
    char line[256];
    if (refusal) return err_set(err, ERR_FORBIDDEN, "%s", refusal);
    (void)snprintf(line, sizeof line, "%s %s %u %s\n", order->id, names[order->work], order->timeout_s,
                   order->package ? order->package->sha256 : "");
    int rc = order->work == HOST_WORK(RUN) ? inbox_file_put(inbox, "command", order->command, err) : 0;
    if (rc == 0) rc = inbox_file_put(inbox, "order", line, err);
    if (rc == 0)
        rc = inbox->owner == INBOX_OF_AGENT ? step_unit_start(inbox, err) : inbox_file_put(inbox, "trigger", "", err);
    if (rc) return rc;
    log_event(LOG_INFO, "host_step", "id=%s work=%s", order->id, names[order->work]);
    (void)snprintf(inbox->started_id, sizeof inbox->started_id, "%s", order->id);
    inbox->started_ms = clock_mono_ms();
    return 0;
}

/* ---- reporting on it ---- */

static int step_ensure(struct inbox *inbox, const HostOrder *order, bool is_alive, HostStatus *ret) {
    const bool has_started = !strcmp(inbox->started_id, order->id);
    ret->state = has_started || !order->report_only ? HOST_STATE(RUNNING) : HOST_STATE(IDLE);
    if (!has_started) return order->report_only ? 0 : step_start(inbox, order, &inbox->error);
    if (is_alive || clock_mono_ms() - inbox->started_ms < START_MS) return 0;
    return err_set(&inbox->error, ERR_IO,
                   "the step has not started or was killed; check the host's disk space, and see journalctl -t "
                   "conclave-host-step there");
}

static int verdict_put(struct inbox *inbox, const HostOrder *order) {
    char line[HOST_STEP_ID_BYTES + 16];
    (void)snprintf(line, sizeof line, "%s %s\n", order->id,
                   order->verdict == HOST_VERDICT(CONFIRM) ? "confirm" : "abort");
    return inbox_file_put(inbox, "verdict", line, &inbox->error);
}

/* The lock is tested before the result is read. Otherwise a step that ends in between would look interrupted. */
static int step_follow(struct inbox *inbox, const HostOrder *order, HostStatus *ret) {
    const bool is_alive = step_runner_is_alive();
    struct step_result result;
    step_result_read(inbox->result, sizeof inbox->result);
    if (!step_result_parse(inbox->result, &result) || strcmp(result.id, order->id) != 0)
        return step_ensure(inbox, order, is_alive, ret);
    ret->state = result.state;
    ret->error = result.state == HOST_STATE(FAILED) ? result.message : NULL;
    ret->version = *result.version ? result.version : NULL;
    ret->has_needs_reboot = ret->needs_reboot = result.needs_reboot;
    if (result.state >= HOST_STATE(SUCCEEDED)) return 0;
    if (order->work == HOST_WORK(REBOOT)) {
        if (!boot_id_is_current(result.boot_id)) ret->state = HOST_STATE(SUCCEEDED);
        return 0;
    }
    if (is_alive || step_runner_is_alive()) return order->has_verdict ? verdict_put(inbox, order) : 0;
    if (order->work == HOST_WORK(RUN))
        return err_set(
            &inbox->error, ERR_IO, "the command was interrupted%s",
            boot_id_is_current(result.boot_id) ? "" : " by a reboot; use --reboot instead of rebooting in the command");
    HostOrder again = *order; /* A check is harmless, and an installation must be finished or undone. */
    again.report_only = false;
    return step_ensure(inbox, &again, false, ret);
}

static bool order_is_valid(const HostOrder *order) {
    const size_t len = strlen(order->id);
    if (len == 0 || len >= HOST_STEP_ID_BYTES || strspn(order->id, "0123456789-") != len) return false;
    if (order->work < HOST_WORK(STORE) || order->work > HOST_WORK(INSTALL)) return false;
    if (order->work == HOST_WORK(RUN) && (!order->command || strlen(order->command) > HOST_STEP_COMMAND_MAX))
        return false;
    if (order->package) return package_is_valid(order->package->sha256, order->package->size);
    return order->work != HOST_WORK(STORE) && order->work != HOST_WORK(INSTALL);
}

/* A step that has started has its own copy of the package, or has found this one damaged and deleted it. */
static bool step_has_result(struct inbox *inbox, const HostOrder *order) {
    struct step_result result;
    step_result_read(inbox->result, sizeof inbox->result);
    return step_result_parse(inbox->result, &result) && !strcmp(result.id, order->id);
}

static int order_take(struct inbox *inbox, const HostOrder *order, HostStatus *ret) {
    if (!order_is_valid(order)) return err_set(&inbox->error, ERR_INVALID, "the order is malformed");
    if (order->package && (order->work == HOST_WORK(STORE) || !step_has_result(inbox, order))) {
        inbox->used_ms = clock_mono_ms();
        inbox->is_clean = false;
        int rc = order->has_chunk
                     ? package_append(inbox->dir, order->package, order->offset, order->chunk, &inbox->error)
                     : 0;
        if (rc) return rc;
        ret->has_received = true;
        ret->received = package_received(inbox->dir, order->package);
        if (ret->received < order->package->size) {
            ret->state = order->report_only ? HOST_STATE(IDLE) : HOST_STATE(RECEIVING);
            return 0;
        }
    }
    ret->state = HOST_STATE(SUCCEEDED);
    return order->work == HOST_WORK(STORE) ? 0 : step_follow(inbox, order, ret);
}

HostStatus inbox_take(struct inbox *inbox, const HostOrder *order) {
    HostStatus status = CONCLAVE__HOST_STEP__STATUS__INIT;
    status.id = order->id;
    if (order_take(inbox, order, &status) != 0) {
        status.state = HOST_STATE(FAILED);
        status.error = inbox->error.text;
    }
    return status;
}

void inbox_tick(struct inbox *inbox, bool keeps_package, uint64_t now_ms) {
    if (inbox->launcher && waitpid(inbox->launcher, NULL, WNOHANG) != 0) inbox->launcher = 0;
    if (keeps_package) inbox->used_ms = now_ms;
    if (inbox->is_clean || now_ms < inbox->used_ms + PACKAGE_KEEP_MS) return;
    packages_remove(inbox->dir);
    inbox->is_clean = true;
}
