/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/store/identity_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "wire/secrets/job_identity.h"

#define NEXT_FILE      ".next" /* gets its mode and owner before a task can find it */
#define FILE_BYTES_MAX (1u << 20)

void identity_dir_path(const char *container, const char *task_id, char ret[TASK_PATH_MAX]) {
    task_dir_path(container, task_id, ret);
    size_t len = strlen(ret);
    (void)snprintf(ret + len, TASK_PATH_MAX - len, "/" TASK_IDENTITY);
}

/* Nothing is synced, because the task does not survive its host. */
static int line_write(int dir_fd, const char *name, const char *text, mode_t mode, const struct task_owner *owner,
                      struct err *err) {
    struct buf line;
    buf_init(&line, FILE_BYTES_MAX);
    (void)buf_printf(&line, "%s\n", text);
    int rc = line.failed ? err_set(err, ERR_LIMIT, "the file %s is too large", name)
                         : file_replace(dir_fd, NEXT_FILE, line.data, line.len, false, err);
    buf_done(&line);
    if (rc) return rc;
    if (fchmodat(dir_fd, NEXT_FILE, mode, 0) != 0 ||
        (owner && fchownat(dir_fd, NEXT_FILE, owner->uid, owner->gid, AT_SYMLINK_NOFOLLOW) != 0) ||
        CRASH_POINT("identity", renameat(dir_fd, NEXT_FILE, dir_fd, name)) != 0)
        return err_sys(err, errno, "writing the task's file %s", name);
    return 0;
}

static int contact_write(int dir_fd, const struct cluster_contact *contact, struct err *err) {
    int rc = line_write(dir_fd, JOB_MASTERS_FILE, contact->masters, 0444, NULL, err);
    return rc || !contact->ca ? rc : line_write(dir_fd, JOB_CA_FILE, contact->ca, 0444, NULL, err);
}

static int directory_open(int work_fd, const char *path) {
    return openat(work_fd, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

int identity_dir_create(int work_fd, const char *container, const char *task_id, const struct cluster_contact *contact,
                        const char *token, const struct task_owner *owner, struct err *err) {
    char path[TASK_PATH_MAX];
    identity_dir_path(container, task_id, path);
    /* The mode is set by chmod, because the umask would reduce mkdir's. */
    bool made = mkdirat(work_fd, path, 0700) == 0 && fchmodat(work_fd, path, 0755, 0) == 0;
    int fd = made ? directory_open(work_fd, path) : -1;
    if (fd < 0) return err_sys(err, errno, "creating the directory of the task's identity");
    int rc = contact_write(fd, contact, err);
    if (rc == 0 && token) rc = line_write(fd, JOB_TOKEN_FILE, token, 0400, owner, err);
    (void)close(fd);
    return rc;
}

int identity_dir_update(int work_fd, const char *container, const char *task_id, const struct cluster_contact *contact,
                        struct err *err) {
    char path[TASK_PATH_MAX];
    identity_dir_path(container, task_id, path);
    int fd = directory_open(work_fd, path);
    if (fd < 0) return errno == ENOENT ? 0 : err_sys(err, errno, "opening the directory of the task's identity");
    int rc = contact_write(fd, contact, err);
    (void)close(fd);
    return rc;
}
