/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/api/nested_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/api/nested_frames.h"

#define PATH_BYTES (CONTAINER_PATH_MAX + 64)

void nested_place_init(struct nested_place *ret, int work_fd, const char *directory, const char *id) {
    char name[NESTED_NAME_LEN + 1];
    *ret = (struct nested_place){.work_fd = work_fd, .socket = SWITCHBOARD_SOCKET, .record = "exit"};
    (void)snprintf(ret->directory, sizeof ret->directory, "%s", directory);
    if (!id) return;
    nested_file_name(id, name);
    (void)snprintf(ret->socket, sizeof ret->socket, NESTED_DIRECTORY "/%s", name);
    memcpy(ret->record, ret->socket, sizeof ret->record);
}

static const char *path_of(const struct nested_place *p, const char *file, char ret[PATH_BYTES]) {
    (void)snprintf(ret, PATH_BYTES, "%s/%.48s", p->directory, file);
    return ret;
}

/* The socket is named by a descriptor, because its path may be too long for an address. */
static int connect_at(int dir_fd, const char *path) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int file = openat(dir_fd, path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (file < 0) return -errno;
    (void)snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d", file);
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    int rc = fd >= 0 && connect(fd, (struct sockaddr *)&address, sizeof address) == 0 ? fd : -errno;
    if (rc < 0 && fd >= 0) (void)close(fd);
    (void)close(file);
    return rc;
}

int nested_connect(const struct nested_place *p) {
    char path[PATH_BYTES];
    int fd = connect_at(p->work_fd, path_of(p, p->socket, path));
    /* A task that ended at once has an exit record, but never had a socket. */
    bool is_task = strcmp(p->socket, p->record) != 0;
    return fd == -ENOENT && is_task && container_dir_has(p->work_fd, p->directory, p->record) ? -ECONNREFUSED : fd;
}

bool nested_exit_read(const struct nested_place *p, struct exit_record *ret) {
    char path[PATH_BYTES], bytes[EXIT_RECORD_MAX];
    int fd = openat(p->work_fd, path_of(p, p->record, path), O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return false;
    ssize_t n = read(fd, bytes, sizeof bytes);
    (void)close(fd);
    return n > 0 && exit_record_decode(bytes, (size_t)n, ret, NULL) == 0;
}

void nested_remove(const struct nested_place *p) {
    char path[PATH_BYTES];
    (void)unlinkat(p->work_fd, path_of(p, p->socket, path), 0);
}

static size_t files_count(DIR *dir) {
    size_t n = 0;
    for (const struct dirent *entry; (entry = readdir(dir));)
        n += *entry->d_name != '.';
    return n;
}

static bool oldest_remove(DIR *dir) {
    char oldest[NAME_MAX + 1] = "";
    int64_t oldest_ms = INT64_MAX;
    struct stat st;
    rewinddir(dir);
    for (const struct dirent *entry; (entry = readdir(dir));) {
        if (*entry->d_name == '.' || fstatat(dirfd(dir), entry->d_name, &st, AT_SYMLINK_NOFOLLOW) != 0) continue;
        int64_t ms = st.st_ctim.tv_sec * 1000 + st.st_ctim.tv_nsec / 1000000;
        if (ms >= oldest_ms) continue;
        int fd = connect_at(dirfd(dir), entry->d_name);
        if (fd >= 0) (void)close(fd);
        if (fd != -ECONNREFUSED) continue;
        oldest_ms = ms;
        (void)snprintf(oldest, sizeof oldest, "%s", entry->d_name);
    }
    return unlinkat(dirfd(dir), oldest, 0) == 0;
}

void nested_make_room(const struct nested_place *task) {
    char path[PATH_BYTES];
    int fd =
        openat(task->work_fd, path_of(task, NESTED_DIRECTORY, path), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (!dir && fd >= 0) (void)close(fd);
    if (!dir) return;
    for (size_t n = files_count(dir); n >= NESTED_FILES_MAX && oldest_remove(dir);)
        n--;
    (void)closedir(dir);
}
