/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/host/strays.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/common/preparer.h"
#include "agent/store/container_dir.h"
#include "agent/store/container_launch.h"
#include "base/text_file.h"

#define MARK_BYTES_MAX 32768 /* 1,024 ranges of ports, and the rest */
#define LOCK_TRIES     50    /* of 10 ms: a shim that has just been started takes its lock soon */

int stray_mark_print(const char *endpoint, const struct resources *taken, struct buf *ret) {
    (void)buf_printf(ret, STRAY_MARK "%s ", endpoint);
    int rc = resources_print_text(taken, ret);
    return rc ? rc : buf_append_byte(ret, 0);
}

void stray_network_print(const char *pid, char ret[STRAY_NETWORK_MAX]) {
    char path[300];
    struct stat st;
    (void)snprintf(path, sizeof path, "/proc/%s/ns/net", pid);
    (void)snprintf(ret, STRAY_NETWORK_MAX, STRAY_NETWORK "%ju", stat(path, &st) == 0 ? (uintmax_t)st.st_ino : 0);
}

bool stray_mark_read(const char *text, const char *endpoint, struct resources *ret) {
    size_t len = strlen(endpoint);
    return strncmp(text, endpoint, len) == 0 && text[len] == ' ' &&
           resources_parse_text(text + len + 1, ret, NULL) == 0;
}

/* A file of a process, with a NUL behind it; false when it ended or is not ours to read. */
static bool proc_load(int proc_fd, const char *pid, const char *file, char *ret, size_t size) {
    char name[300];
    (void)snprintf(name, sizeof name, "%s/%s", pid, file);
    return text_file_read(proc_fd, name, ret, size) > 0;
}

/* The directory of the shim that this process is, or NULL. `line` is its command line: words, each with a NUL. */
static const char *shim_directory(const char *line, size_t size) {
    static const char begin[] = "conclave\0shim\0--dir";
    return size > sizeof begin && memcmp(line, begin, sizeof begin) == 0 ? line + sizeof begin : NULL;
}

/* The last three parts of the directory, containers/FRAMEWORK/LAUNCH: where a work directory keeps that container. */
static const char *container_path(const char *directory) {
    const char *at = directory + strlen(directory);
    for (int parts = 0; at > directory; at--)
        if (at[-1] == '/' && ++parts == 3) return strncmp(at, "containers/", 11) == 0 ? at : NULL;
    return NULL;
}

enum whose { OURS, NOT_OURS, COPIED, UNLOCKED, ENDED };

/* Returns whether this agent controls the container. It does not if the launch file is unreadable, or if it has already
 * reported the container's end. */
static bool container_known(const struct store *s, const char *path) {
    struct launch *launch;
    struct err err;
    if (container_launch_load(s->work_fd, path, &launch, &err) != 0) return false;
    const struct journal_entry *entry = journal_find(s->journal, &launch->tasks[0].key);
    bool over = entry && entry->settled;
    launch_free(launch);
    return !over;
}

/* A shim holds the lock in the directory that it runs in. */
static enum whose shim_whose(const struct store *s, int proc_fd, const char *pid, const char *path) {
    char lock[CONTAINER_PATH_MAX + 8], line[64];
    if (strlen(path) >= CONTAINER_PATH_MAX) return NOT_OURS;
    (void)snprintf(lock, sizeof lock, "%s/lock", path);
    for (int i = 0; i < LOCK_TRIES; i++) {
        if (!container_known(s, path)) return NOT_OURS;
        if (container_dir_shim(s->work_fd, path) > 0) return OURS;
        if (!proc_load(proc_fd, pid, "cmdline", line, sizeof line)) return ENDED;
        (void)nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    }
    return faccessat(s->work_fd, lock, F_OK, AT_SYMLINK_NOFOLLOW) == 0 ? COPIED : UNLOCKED;
}

/* `variable` is the shim's second. A shim of e321a4b has none, and is judged by the network that it is in. If that
 * cannot be seen, or may be the container's own, it counts: to offer too little is the smaller harm. */
static bool is_of_our_network(int proc_fd, const char *pid, const char *variable) {
    char ours[STRAY_NETWORK_MAX], its[STRAY_NETWORK_MAX], record[320];
    stray_network_print("self", ours);
    if (strncmp(variable, STRAY_NETWORK, sizeof STRAY_NETWORK - 1) == 0) return strcmp(variable, ours) == 0;
    stray_network_print(pid, its);
    (void)snprintf(record, sizeof record, "%s/cwd/" PREPARER_ORDER, pid);
    return !strcmp(its, ours) || !strcmp(its, STRAY_NETWORK "0") || faccessat(proc_fd, record, F_OK, 0) == 0;
}

/* A directory that was only moved or unmounted may return, and the agent then controls the task again. */
static bool is_obsolete(int proc_fd, const char *pid, const char variables[MARK_BYTES_MAX]) {
    char cwd[300];
    struct stat st;
    (void)snprintf(cwd, sizeof cwd, "%s/cwd", pid);
    return memmem(variables, MARK_BYTES_MAX, STRAY_REPLACEABLE "1", sizeof STRAY_REPLACEABLE "1") &&
           fstatat(proc_fd, cwd, &st, 0) == 0 && st.st_nlink == 0;
}

static void stray_count(int proc_fd, const char *pid, const char *directory, const char *endpoint, struct strays *ret) {
    char mark[MARK_BYTES_MAX] = {0};
    struct resources taken = {0};
    if (!proc_load(proc_fd, pid, "environ", mark, sizeof mark - 1)) return;
    if (strncmp(mark, STRAY_MARK, sizeof STRAY_MARK - 1) != 0 ||
        !is_of_our_network(proc_fd, pid, mark + strlen(mark) + 1) ||
        !stray_mark_read(mark + sizeof STRAY_MARK - 1, endpoint, &taken))
        return;
    (void)resources_add(&ret->used, &taken); /* ports that two of them have are counted with the first */
    resources_done(&taken);
    if (ret->obsolete_n < STRAYS_OBSOLETE_MAX && is_obsolete(proc_fd, pid, mark))
        ret->obsolete[ret->obsolete_n++] = (pid_t)strtol(pid, NULL, 10);
    if (ret->n++ > 0) return;
    ret->pid = (pid_t)strtol(pid, NULL, 10);
    (void)snprintf(ret->directory, sizeof ret->directory, "%.511s", directory);
}

/* Any process can imitate the command line of a shim. Only those of our own user are believed. The processes of tasks
 * are passed over, because reading the command line waits while one of them maps a file whose server hangs. */
static bool may_be_shim(int proc_fd, const char *pid) {
    char status[4096];
    const char *uid = proc_load(proc_fd, pid, "status", status, sizeof status) ? strstr(status, "\nUid:") : NULL;
    if (!uid || strtoul(uid + 5, NULL, 10) != getuid()) return false;
    const char *numbers = strstr(status, "\nNSpid:\t");
    if (!numbers || strstr(status, "Name:\tconclave-shim\n") == status) return true;
    numbers += strlen("\nNSpid:\t");
    const char *innermost = memrchr(numbers, '\t', strcspn(numbers, "\n"));
    return !innermost || !strncmp(innermost, "\t1\n", 3); /* A shim that has just been started has no name yet. */
}

int strays_find(const struct store *s, const char *endpoint, struct strays *ret, struct err *err) {
    *ret = (struct strays){0};
    DIR *proc = opendir("/proc");
    if (!proc) return err_sys(err, errno, "listing /proc");
    int rc = 0;
    struct dirent *e;
    while (rc == 0 && (e = readdir(proc)) != NULL) {
        char line[CONTAINER_PATH_MAX + 4200] = {0};
        if (e->d_name[0] < '1' || e->d_name[0] > '9' || !may_be_shim(dirfd(proc), e->d_name)) continue;
        if (!proc_load(dirfd(proc), e->d_name, "cmdline", line, sizeof line)) continue;
        const char *directory = shim_directory(line, sizeof line), *path = directory ? container_path(directory) : NULL;
        if (!path) continue;
        enum whose whose = shim_whose(s, dirfd(proc), e->d_name, path);
        if (whose == NOT_OURS) stray_count(dirfd(proc), e->d_name, directory, endpoint, ret);
        if (whose == COPIED)
            rc = err_set(
                err, ERR_EXISTS,
                "the work directory was copied: process %.10s is running in %.140s; use that directory or an empty one",
                e->d_name, directory);
        if (whose == UNLOCKED)
            rc =
                err_set(err, ERR_EXISTS,
                        "%.140s/lock was deleted while in use by process %.10s: run `kill %.10s`, then start the agent",
                        directory, e->d_name, e->d_name);
    }
    (void)closedir(proc);
    if (rc) strays_done(ret);
    return rc;
}

void strays_done(struct strays *strays) {
    resources_done(&strays->used);
    strays->n = 0;
}
