/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/host_step/system.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/text_file.h"
#include "base/files/whole_file.h"
#include "wire/host_step/runner.h"

#define HELPER_LINK "/etc/systemd/system/paths.target.wants/" HOST_HELPER_UNIT

const char *inbox_refusal(enum inbox_owner owner) {
    if (access(HOST_OPT_OUT_FILE, F_OK) == 0) return "the host has opted out of operations with " HOST_OPT_OUT_FILE;
    if (access("/run/systemd/system", F_OK) != 0) return "the host does not run systemd";
    if (owner == INBOX_OF_AGENT) return geteuid() == 0 ? NULL : "its agent does not run as root";
    return access(HELPER_LINK, F_OK) == 0 ? NULL
                                          : "the host has no agent that runs as root; to let its master perform steps, "
                                            "run systemctl enable --now " HOST_HELPER_UNIT " there";
}

int inbox_file_put(const struct inbox *inbox, const char *name, const char *text, struct err *err) {
    char path[PATH_MAX];
    if (mkdir(inbox->dir, 0700) != 0 && errno != EEXIST) return err_sys(err, errno, "cannot create %.100s", inbox->dir);
    (void)snprintf(path, sizeof path, "%s/%s", inbox->dir, name);
    return whole_file_write(path, 0600, text, err);
}

/* A package that was installed since this process started has replaced its program at the same path. */
int step_unit_start(struct inbox *inbox, struct err *err) {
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

bool step_runner_is_alive(void) {
    const int fd = open(HOST_STEP_STATE_DIR "/lock", O_RDONLY | O_CLOEXEC);
    const bool is_locked = fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0;
    if (fd >= 0) (void)close(fd);
    return is_locked;
}

bool boot_id_is_current(const char *boot_id) {
    char current[64];
    (void)text_file_read(AT_FDCWD, "/proc/sys/kernel/random/boot_id", current, sizeof current);
    current[strcspn(current, "\n")] = '\0';
    return !strcmp(boot_id, current);
}

void step_result_read(char *ret, size_t size) {
    (void)text_file_read(AT_FDCWD, HOST_STEP_STATE_DIR "/result", ret, size);
}
