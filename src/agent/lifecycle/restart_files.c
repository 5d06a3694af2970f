/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/lifecycle/restart_files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/preparer.h"
#include "agent/shim/switchboard.h"
#include "base/check.h"

#define RECORD_FILE   "restart"
#define RECORD_BYTES  256
#define RECORD_FIELDS 11

#define RESERVE_FILE      "reserve"
#define RESERVE_BYTES     (1 << 20)
#define RESERVE_BYTES_MIN (64 << 10)

int restart_record_write(const struct store *store, const struct instance *task, const struct restart_record *record,
                         struct err *err) {
    const struct restart_policy *p = &record->policy;
    char text[RECORD_BYTES];
    (void)snprintf(text, sizeof text, "%s %d %" PRIu64 " %" PRIu64 " %" PRIu64 " %u %u %d %d %u %u\n",
                   record->has_policy && *store->boot_id ? store->boot_id : "-", p->after_success, p->delay_ms,
                   p->max_delay_ms, p->window_ms, p->growth_percent, p->max_attempts, record->needs_storage_rules,
                   record->is_setup_step, record->failures, record->unreported);
    return container_dir_text_write(store->work_fd, task->path, RECORD_FILE, text, err);
}

struct restart_record restart_record_read(const struct store *store, const struct instance *task) {
    struct restart_record ret = {0};
    struct restart_policy *p = &ret.policy;
    char text[RECORD_BYTES], boot_id[64];
    int after_success, needs_storage_rules, is_setup_step;
    if (container_dir_text(store->work_fd, task->path, RECORD_FILE, text, sizeof text) != 0 || !strchr(text, '\n'))
        return ret;
    if (sscanf(text, "%63s %d %" SCNu64 " %" SCNu64 " %" SCNu64 " %u %u %d %d %u %u", boot_id, &after_success,
               &p->delay_ms, &p->max_delay_ms, &p->window_ms, &p->growth_percent, &p->max_attempts,
               &needs_storage_rules, &is_setup_step, &ret.failures, &ret.unreported) != RECORD_FIELDS)
        return (struct restart_record){0};
    p->after_success = after_success != 0;
    ret.needs_storage_rules = needs_storage_rules != 0;
    ret.is_setup_step = is_setup_step != 0;
    ret.has_policy = !store->rebooted && strcmp(boot_id, store->boot_id) == 0;
    return ret;
}

bool restart_space_reserve(const struct store *store, const struct instance *task) {
    char path[TASK_PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/" RESERVE_FILE, task->path);
    int fd = openat(store->work_fd, path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0) return false;
    off_t bytes = RESERVE_BYTES;
    while (bytes >= RESERVE_BYTES_MIN && fallocate(fd, 0, 0, bytes) != 0)
        bytes /= 2;
    (void)close(fd);
    return bytes == RESERVE_BYTES;
}

static int file_remove(int work_fd, const char *directory, const char *name, struct err *err) {
    char path[TASK_PATH_MAX + 32];
    (void)snprintf(path, sizeof path, "%s/%s", directory, name);
    if (unlinkat(work_fd, path, 0) == 0 || errno == ENOENT) return 0;
    return err_sys(err, errno, "removing the file %s of the previous run", name);
}

/* The shim opens or mounts these entries of the sandbox as root. The previous run could have replaced them with links
 * or devices. */
static int sandbox_entry_check(int work_fd, const char *sandbox, const char *name, bool is_directory, struct err *err) {
    char path[TASK_PATH_MAX + 32];
    struct stat st;
    (void)snprintf(path, sizeof path, "%s/%s", sandbox, name);
    if (fstatat(work_fd, path, &st, AT_SYMLINK_NOFOLLOW) != 0)
        return errno == ENOENT ? 0 : err_sys(err, errno, "examining %s in the sandbox", name);
    bool is_intact = is_directory ? S_ISDIR(st.st_mode) : S_ISREG(st.st_mode) && st.st_nlink == 1;
    return is_intact ? 0 : file_remove(work_fd, sandbox, name, err);
}

int restart_files_reset(const struct store *store, const struct instance *task, struct err *err) {
    static const char *const of_task[] = {"hosts", "hostname", "resolv.conf"};
    static const char *const of_container[] = {
        SWITCHBOARD_SOCKET, PREPARER_JOINED, PREPARER_GATEWAY_DNS, PREPARER_GUARDED, "exit", "up", RESERVE_FILE};
    char directory[TASK_PATH_MAX], sandbox[TASK_PATH_MAX], marker[TASK_PATH_MAX], previous[TASK_PATH_MAX];
    int fd = store->work_fd;
    CHECK(task->path);
    if (container_dir_shim(fd, task->path) != 0) return err_set(err, ERR_LOCKED, "the previous shim is still running");
    task_dir_path(task->path, task->key.task_id, directory);
    task_dir_sandbox(task->path, task->key.task_id, sandbox);
    int rc = sandbox_entry_check(fd, sandbox, "stdout", false, err);
    if (rc == 0) rc = sandbox_entry_check(fd, sandbox, "stderr", false, err);
    if (rc == 0) rc = sandbox_entry_check(fd, sandbox, TASK_TMP, true, err);
    for (size_t i = 0; rc == 0 && i < sizeof of_task / sizeof *of_task; i++)
        rc = file_remove(fd, directory, of_task[i], err);
    for (size_t i = 0; rc == 0 && i < sizeof of_container / sizeof *of_container; i++)
        rc = file_remove(fd, task->path, of_container[i], err);
    if (rc) return rc;
    /* The marker goes last, because no shim starts while it exists. A rename needs no free disk space. */
    (void)snprintf(marker, sizeof marker, "%s/started", task->path);
    (void)snprintf(previous, sizeof previous, "%s/" PREPARER_RESTARTED, task->path);
    if (CRASH_POINT("restart", renameat(fd, marker, fd, previous)) == 0 || errno == ENOENT) return 0;
    return err_sys(err, errno, "renaming the start marker");
}

bool restart_files_resume(const struct store *store, const struct instance *task) {
    char marker[TASK_PATH_MAX];
    if (!container_dir_has(store->work_fd, task->path, PREPARER_RESTARTED)) return false;
    if (container_dir_shim(store->work_fd, task->path) != 0) return true;
    (void)snprintf(marker, sizeof marker, "%s/started", task->path);
    int fd = openat(store->work_fd, marker, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd >= 0) (void)close(fd);
    return true;
}
