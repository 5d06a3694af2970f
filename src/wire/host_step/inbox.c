/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/host_step/inbox.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/text_file.h"
#include "base/whole_file.h"
#include "wire/host_step/runner.h"

#define START_MS        30000 /* for the runner to record that it has started */
#define PACKAGE_KEEP_MS 3600000
#define HELPER_LINK     "/etc/systemd/system/paths.target.wants/" HOST_HELPER_UNIT

void inbox_init(struct inbox *inbox, enum inbox_owner owner, const char *parent) {
    *inbox = (struct inbox){.owner = owner, .used_ms = clock_mono_ms()};
    (void)snprintf(inbox->dir, sizeof inbox->dir, "%s/host-step", parent);
}

const char *inbox_refusal(enum inbox_owner owner) {
    if (access(HOST_OPT_OUT_FILE, F_OK) == 0) return "the host has opted out of operations with " HOST_OPT_OUT_FILE;
    if (access("/run/systemd/system", F_OK) != 0) return "the host does not run systemd";
    if (owner == INBOX_OF_AGENT) return geteuid() == 0 ? NULL : "its agent does not run as root";
    return access(HELPER_LINK, F_OK) == 0 ? NULL
                                          : "the host has no agent that runs as root; to let its master perform steps, "
                                            "run systemctl enable --now " HOST_HELPER_UNIT " there";
}

/* ---- starting a step ---- */

static int file_put(const struct inbox *inbox, const char *name, const char *text, struct err *err) {
    char path[PATH_MAX];
    if (mkdir(inbox->dir, 0700) != 0 && errno != EEXIST) return err_sys(err, errno, "cannot create %.100s", inbox->dir);
    (void)snprintf(path, sizeof path, "%s/%s", inbox->dir, name);
    return whole_file_write(path, 0600, text, err);
}

/* A package that was installed since this process started has replaced its program at the same path. */
static int unit_start(struct inbox *inbox, struct err *err) {
    char program[PATH_MAX] = "", *deleted;
    if (readlink("/proc/self/exe", program, sizeof program - 1) < 0)
        return err_sys(err, errno, "cannot find the agent's program");
    if ((deleted = strstr(program, " (deleted)"))) *deleted = '\0';
    char *argv[] = {"systemd-run",
                    "--quiet",
                    "--collect",
                    "--description=Conclave host step",
                    "--property=SyslogIdentifier=conclave-host-step",
                    program,
                    HOST_STEP_COMMAND,
                    inbox->dir,
                    NULL};
    if (inbox->launcher && waitpid(inbox->launcher, NULL, WNOHANG) == 0)
        return err_set(err, ERR_BUSY, "systemd is not responding");
    const int sys = posix_spawnp(&inbox->launcher, argv[0], NULL, NULL, argv, environ);
    if (sys) inbox->launcher = 0;
    return sys ? err_sys(err, sys, "cannot run systemd-run") : 0;
}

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
    int rc = order->work == HOST_WORK(RUN) ? file_put(inbox, "command", order->command, err) : 0;
    if (rc == 0) rc = file_put(inbox, "order", line, err);
    if (rc == 0) rc = inbox->owner == INBOX_OF_AGENT ? unit_start(inbox, err) : file_put(inbox, "trigger", "", err);
    if (rc) return rc;
    log_event(LOG_INFO, "host_step", "id=%s work=%s", order->id, names[order->work]);
    (void)snprintf(inbox->started_id, sizeof inbox->started_id, "%s", order->id);
    inbox->started_ms = clock_mono_ms();
    return 0;
}

/* ---- reporting on it ---- */

static bool runner_is_alive(void) {
    const int fd = open(HOST_STEP_STATE_DIR "/lock", O_RDONLY | O_CLOEXEC);
    const bool is_locked = fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0;
    if (fd >= 0) (void)close(fd);
    return is_locked;
}

static bool is_this_boot(const char *boot_id) {
    char current[64];
    (void)text_file_read(AT_FDCWD, "/proc/sys/kernel/random/boot_id", current, sizeof current);
    current[strcspn(current, "\n")] = '\0';
    return !strcmp(boot_id, current);
}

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
    return file_put(inbox, "verdict", line, &inbox->error);
}

/* The lock is tested before the result is read. Otherwise a step that ends in between would look interrupted. */
static int step_follow(struct inbox *inbox, const HostOrder *order, HostStatus *ret) {
    const bool is_alive = runner_is_alive();
    struct step_result result;
    (void)text_file_read(AT_FDCWD, HOST_STEP_STATE_DIR "/result", inbox->result, sizeof inbox->result);
    if (!step_result_parse(inbox->result, &result) || strcmp(result.id, order->id) != 0)
        return step_ensure(inbox, order, is_alive, ret);
    ret->state = result.state;
    ret->error = result.state == HOST_STATE(FAILED) ? result.message : NULL;
    ret->version = *result.version ? result.version : NULL;
    ret->has_needs_reboot = ret->needs_reboot = result.needs_reboot;
    if (result.state >= HOST_STATE(SUCCEEDED)) return 0;
    if (order->work == HOST_WORK(REBOOT)) {
        if (!is_this_boot(result.boot_id)) ret->state = HOST_STATE(SUCCEEDED);
        return 0;
    }
    if (is_alive || runner_is_alive()) return order->has_verdict ? verdict_put(inbox, order) : 0;
    if (order->work == HOST_WORK(RUN))
        return err_set(&inbox->error, ERR_IO, "the command was interrupted%s",
                       is_this_boot(result.boot_id) ? ""
                                                    : " by a reboot; use --reboot instead of rebooting in the command");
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
    (void)text_file_read(AT_FDCWD, HOST_STEP_STATE_DIR "/result", inbox->result, sizeof inbox->result);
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
