/* SPDX-License-Identifier: Apache-2.0
 * The copier's program (protocol.h). */
#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "agent/volumes/copier/capture.h"
#include "agent/volumes/copier/cp.h"
#include "agent/common/disk_room.h"
#include "agent/volumes/copier/point_modes.h"
#include "agent/volumes/copier/protocol.h"
#include "agent/volumes/copier/tar.h"
#include "agent/volumes/disk/replica_place.h"

#define MEMORY_BYTES_MAX (1u << 30) /* A compressed archive chooses how much its reader needs. */
#define SOCKET_BYTES     (1 << 20)

/* Only the working directory follows the process into a new namespace. A preparer that was killed may have left the
 * image's files half moved. */
static int side_pack(bool live, struct err *err) {
    struct volume_place place;
    int rc =
        fchdir(COPIER_FD_DIRECTORY) == 0 ? replica_namespace_enter(err) : err_sys(err, errno, "finding the device");
    if (rc == 0) rc = replica_mount_open(".", &place, err);
    if (rc == 0) rc = volume_whole_check(&place, err);
    if (rc) return rc;
    int fd = volume_directory_open(&place), notes = fd < 0 ? -1 : volume_notes_open(&place);
    if (notes < 0) return err_sys(err, errno, "opening the directory");
    if (flock(notes, LOCK_EX | LOCK_NB) == 0) rc = volume_seed_finish(notes, fd, err);
    (void)close(notes);
    return rc ? rc : tar_pack(fd, live, err);
}

/* Keeps only what root in an ordinary container may do to files. */
static bool capabilities_drop(void) {
    const uint32_t kept = 1u << CAP_CHOWN | 1u << CAP_DAC_OVERRIDE | 1u << CAP_FOWNER | 1u << CAP_FSETID;
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    const struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {{kept, kept, 0}};
    return syscall(SYS_capset, &header, sets) == 0 && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0;
}

static int cp_run(char **argv, struct err *err) {
    struct cp_request request = {AT_FDCWD, argv[3], argv[4], .follow = !strcmp(argv[5], COPIER_CP_FOLLOW)};
    struct stat user;
    if (strcmp(argv[1], COPIER_CP_LOCAL) != 0) {
        request.root_fd = COPIER_FD_DIRECTORY;
        (void)close_range(COPIER_FD_DIRECTORY + 1, ~0U, 0);
        if (stat(".", &user) != 0 || chdir("/") != 0 || !capabilities_drop())
            return err_sys(err, errno, "dropping privileges");
        if (!strcmp(argv[5], COPIER_CP_CHOWN) && user.st_uid) request.owner = &user;
    }
    return strcmp(argv[2], COPIER_CP_SEND) ? cp_receive(&request, STDIN_FILENO, err) : cp_send(&request, err);
}

/* The user sees this error directly. If the other end went away, that end reports why. */
static enum copier_status cp_main(char **argv) {
    struct err err = {0};
    int rc = cp_run(argv, &err);
    if (rc == 0) return COPIER_DONE;
    if (rc == ERR_CLOSED) return COPIER_CUT;
    for (char *at = err.text; *at; at++)
        if (*at < ' ' || *at > '~') *at = '?';
    (void)dprintf(STDERR_FILENO, "conclave: %s\n", err.text);
    return COPIER_FAILED;
}

static enum copier_status status_of(const char *mode, int rc, const struct err *err) {
    bool of_point = strncmp(mode, COPIER_POINT_PREFIX, strlen(COPIER_POINT_PREFIX)) == 0;
    if (rc == 0) return COPIER_DONE;
    if (of_point && rc == ERR_CORRUPT) return COPIER_DAMAGED;
    if (of_point && disk_room_lacked(err)) return COPIER_NO_SPACE;
    return rc == ERR_CLOSED || rc == ERR_CORRUPT ? COPIER_CUT : COPIER_FAILED;
}

static void requester_take(void) {
    const char *digit = getenv(COPIER_PURPOSE_VARIABLE);
    const bool is_valid = digit && *digit >= '0' && *digit <= '0' + DISK_FOR_TASK;
    const enum disk_purpose purpose = is_valid ? (enum disk_purpose)(*digit - '0') : DISK_FOR_OTHER;
    disk_requester_set((struct disk_requester){getenv(COPIER_ROLE_VARIABLE), purpose});
}

int main(int argc, char **argv) {
    struct err err = {0};
    const char *mode = argc == 2 ? argv[1] : "";
    int rc;
    (void)prctl(PR_SET_NAME, "conclave-copy");
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    requester_take();
    (void)signal(SIGPIPE, SIG_IGN);
    (void)setsockopt(STDOUT_FILENO, SOL_SOCKET, SO_SNDBUF, &(int){SOCKET_BYTES}, sizeof(int));
#ifndef CONCLAVE_SANITIZED
    (void)setrlimit(RLIMIT_DATA, &(struct rlimit){MEMORY_BYTES_MAX, MEMORY_BYTES_MAX});
#endif
    if (argc == COPIER_CP_ARGS) _exit(cp_main(argv));
    if (strcmp(mode, COPIER_PACK) == 0 || strcmp(mode, COPIER_PACK_LIVE) == 0)
        rc = tar_pack(COPIER_FD_DIRECTORY, strcmp(mode, COPIER_PACK_LIVE) == 0, &err);
    else if (strcmp(mode, COPIER_CAPTURE) == 0)
        rc = capture_run(COPIER_FD_DIRECTORY, STDOUT_FILENO, &err);
    else if (strcmp(mode, COPIER_PACK_SIDE) == 0 || strcmp(mode, COPIER_PACK_SIDE_LIVE) == 0)
        rc = side_pack(strcmp(mode, COPIER_PACK_SIDE_LIVE) == 0, &err);
    else if (strcmp(mode, COPIER_UNPACK) == 0 || strcmp(mode, COPIER_UNPACK_UNPRIVILEGED) == 0)
        rc = tar_unpack(COPIER_FD_DIRECTORY, strcmp(mode, COPIER_UNPACK) == 0, &err);
    else if (strcmp(mode, COPIER_POINT_SAVE) == 0 || strcmp(mode, COPIER_POINT_SEND) == 0)
        rc = point_pack(strcmp(mode, COPIER_POINT_SEND) == 0, &err);
    else if (strncmp(mode, COPIER_POINT_MEASURE, strlen(COPIER_POINT_MEASURE)) == 0)
        rc = point_measure(mode + strlen(COPIER_POINT_MEASURE), &err);
    else if (strcmp(mode, COPIER_POINT_RESTORE) == 0)
        rc = point_restore(&err);
    else
        rc = err_set(&err, ERR_INVALID, "this is an internal agent helper; do not run it directly");
    for (char *at = err.text; (at = strchr(at, '\n')) != NULL;) /* A file's name may have anything. */
        *at = '?';
    if (rc) (void)dprintf(STDERR_FILENO, "%s\n", err.text);
    _exit(status_of(mode, rc, &err));
}
