/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/job.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/common/disk_room.h"
#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "base/array.h"
#include "base/check.h"
#include "base/err_cause.h"

#define WAITING_FOR_SPACE "Waiting for free space on the agent's disk"

static struct disk_room room_before; /* the current attempt */
static bool space_rejected;

char *text_of(const char *fmt, ...) {
    va_list ap;
    char *text;
    va_start(ap, fmt);
    int n = vasprintf(&text, fmt, ap);
    va_end(ap);
    CHECK(n >= 0);
    return text;
}

static void user_take(const Conclave__Prepare__User *from, struct job_user *ret) {
    *ret = (struct job_user){.uid = from ? from->uid : geteuid(), .gid = from ? from->gid : getegid()};
    for (size_t i = 0; from && i < from->n_groups && i < JOB_GROUPS_MAX; i++)
        ret->groups[ret->group_n++] = from->groups[i];
}

int job_open(struct job *ret, struct err *err) {
    struct buf file;
    (void)close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC);
    ret->step = "read the container specification";
    ret->dir_fd = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (ret->dir_fd < 0) return err_sys(err, errno, "opening the directory");
    room_before = disk_room_of(ret->dir_fd);
    buf_init(&file, ORDER_BYTES_MAX);
    int rc = file_load(ret->dir_fd, PREPARER_ORDER, &file, err);
    if (rc == 0) rc = sealed_check(file.data, file.len, ORDER_MAGIC, err);
    if (rc) return rc;
    ret->order = conclave__prepare__order__unpack(NULL, file.len - SEALED_HEAD, file.data + SEALED_HEAD);
    if (!ret->order) return err_set(err, ERR_CORRUPT, "incompatible format version");
    for (size_t i = 0; i < ret->order->n_tool_env; i++)
        (void)putenv(ret->order->tool_env[i]);
    disk_requester_set((struct disk_requester){ret->order->role, DISK_FOR_TASK});
    user_take(ret->order->user, &ret->user);
    rc = container_request_read(ret->order->container, &ret->request, err);
    const char *user = ret->order->command->user;
    if (ret->order->confined && !ret->request.user && user && *user) ret->request.user = user;
    return rc;
}

_Noreturn void job_fail(const struct job *job, int status, const struct err *err) {
    char notice[DISK_NOTICE_BYTES] = "";
    if (disk_room_lacked(err)) (void)disk_notice_get(PREPARER_FD_CACHE, notice);
    char *line = text_of("Cannot %s: %s%s", job->step, err->text, notice);
    for (char *at = line; (at = strchr(at, '\n')) != NULL;)
        *at = ' ';
    (void)dprintf(STDERR_FILENO, "%s\n", line);
    _exit(status);
}

_Noreturn void job_exit(const struct job *job, int rc, const struct err *err) {
    if (rc) job_fail(job, 1, err);
    _exit(0);
}

int job_space_require(const struct job *job, int disk_fd, uint64_t bytes, struct err *err) {
    if (disk_room_of(disk_fd).bytes >= bytes) return 0;
    job_progress(job, WAITING_FOR_SPACE);
    if (disk_space_await(PREPARER_FD_CACHE, disk_fd, bytes, job->optional ? DISK_OPTIONAL : DISK_REQUIRED)) return 0;
    space_rejected = true;
    return err_with_cause(err, ERR_CAUSE_DISK_FULL,
                          err_set(err, ERR_LIMIT, DISK_NEARLY_FULL ": %.0f MB must be free, but only %.0f MB are",
                                  (double)bytes / MEGABYTE, (double)disk_room_of(disk_fd).bytes / MEGABYTE));
}

/* This runs last, when the task's image is locked and has taken its space. */
void job_disk_provide(const struct job *job) {
    const struct disk_room room = disk_room_of(job->dir_fd);
    uint64_t own = job->order->disk_bytes;
    const uint64_t targets[] = {own + room.floor + job->order->disk_promised_bytes, own + room.floor, own};
    if (!own || room.bytes >= targets[0]) return;
    job_progress(job, WAITING_FOR_SPACE);
    for (size_t i = 0; i < ARRAY_SIZE(targets); i++)
        if (disk_space_await(PREPARER_FD_CACHE, job->dir_fd, targets[i], DISK_OPTIONAL)) return;
}

/* The agent may have dropped its last image while the attempt was failing. It then has nothing more to give, although
 * the work would fit now. So room that has come since the attempt began counts, and its first refusal is not final. */
bool job_room_made(const struct job *job, int disk_fd, const struct err *err) {
    static unsigned attempts; /* Others may take the room each time. */
    static unsigned refusals;
    if (space_rejected || !disk_room_lacked(err) || ++attempts > ROOM_ATTEMPTS_MAX) return false;
    job_progress(job, WAITING_FOR_SPACE);
    const struct disk_room room = disk_room_of(disk_fd);
    bool made = disk_room_is_more(room, room_before);
    if (!made && job->optional) /* A request without a size would raise an alarm. */
        made = disk_space_await(PREPARER_FD_CACHE, disk_fd, room.bytes + room.bytes / 2 + room.reserve, DISK_OPTIONAL);
    else if (!made)
        made = disk_room_grow(PREPARER_FD_CACHE, disk_fd);
    room_before = disk_room_of(disk_fd);
    return made || ++refusals == 1;
}

bool job_is_one_off(const struct job *job) {
    static const char prefix[] = "CONCLAVE_ONE_OFF=";
    for (size_t i = 0; i < job->order->n_env; i++)
        if (!strncmp(job->order->env[i], prefix, strlen(prefix))) return true;
    return false;
}

void job_progress(const struct job *job, const char *text) {
    int progress = openat(job->dir_fd, PREPARER_PROGRESS, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (progress < 0) return;
    (void)dprintf(progress, "%-255.255s\n", text); /* The fixed width covers the previous line. */
    (void)close(progress);
}
