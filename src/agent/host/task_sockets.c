/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/host/task_sockets.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/task/socket_tables.h"
#include "base/array.h"
#include "base/text_file.h"

#define PROCESSES_MAX   128
#define SOCKETS_MAX     256
#define ENTRIES_MAX     4096 /* threads and descriptors of all processes */
#define TABLE_LINES_MAX 8192
#define SOCKET_LINK     "socket:["

struct scan {
    pid_t processes[PROCESSES_MAX];
    uint64_t sockets[SOCKETS_MAX];
    size_t process_count, socket_count, entry_count;
    bool has_descriptors, incomplete;
};

/* A process that exits during the scan has no sockets. Any other error may hide one. */
static void error_note(struct scan *s) {
    s->incomplete |= errno != ENOENT && errno != ESRCH;
}

static void children_add(struct scan *s, int threads_fd, const char *thread) {
    char path[NAME_MAX + sizeof "/children"], text[16 * PROCESSES_MAX], *at = text;
    (void)snprintf(path, sizeof path, "%s/children", thread);
    (void)text_file_read(threads_fd, path, text, sizeof text);
    for (long pid; (pid = strtol(at, &at, 10)) > 0;) {
        s->incomplete |= s->process_count == PROCESSES_MAX;
        if (!s->incomplete) s->processes[s->process_count++] = (pid_t)pid;
    }
}

static void socket_add(struct scan *s, int descriptors_fd, const char *descriptor) {
    char link[40] = "";
    ssize_t len = readlinkat(descriptors_fd, descriptor, link, sizeof link - 1);
    /* A process that is reaped during the call also causes EACCES, but only once. */
    if (len < 0 && errno == EACCES) len = readlinkat(descriptors_fd, descriptor, link, sizeof link - 1);
    if (len < 0) error_note(s);
    s->has_descriptors |= *link != '\0';
    if (strncmp(link, SOCKET_LINK, strlen(SOCKET_LINK)) != 0) return;
    s->incomplete |= s->socket_count == SOCKETS_MAX;
    if (!s->incomplete) s->sockets[s->socket_count++] = strtoull(link + strlen(SOCKET_LINK), NULL, 10);
}

static void entries_visit(struct scan *s, pid_t pid, const char *name,
                          void (*visit)(struct scan *s, int dir_fd, const char *entry)) {
    char path[64];
    (void)snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
    DIR *dir = opendir(path);
    if (!dir) {
        error_note(s);
        return;
    }
    for (const struct dirent *e; !s->incomplete && (e = readdir(dir));) {
        if (*e->d_name != '.') visit(s, dirfd(dir), e->d_name);
        s->incomplete |= ++s->entry_count > ENTRIES_MAX;
    }
    (void)closedir(dir);
}

static bool table_has_listener(struct scan *s, const char *name, enum socket_table kind) {
    char path[64], line[256];
    bool found = false;
    (void)snprintf(path, sizeof path, "/proc/%d/net/%s", (int)s->processes[0], name);
    FILE *table = fopen(path, "re");
    if (!table) {
        error_note(s);
        return false;
    }
    for (unsigned lines = 0; !found && !s->incomplete && fgets(line, sizeof line, table); lines++) {
        uint64_t inode = socket_table_listener(kind, line);
        if (kind == SOCKETS_TCP && lines > 0 && !inode) break; /* Listening sockets follow the header. */
        for (size_t i = 0; i < s->socket_count; i++)
            found |= s->sockets[i] == inode;
        s->incomplete |= lines == TABLE_LINES_MAX;
    }
    (void)fclose(table);
    return found;
}

/* The shim's helpers are forks of it, and listen on sockets for exec and attach. */
static bool is_helper(pid_t shim, pid_t pid) {
    char path[64], programs[2][PATH_MAX] = {"", ""};
    for (int i = 0; i < 2; i++) {
        (void)snprintf(path, sizeof path, "/proc/%d/exe", (int)(i ? pid : shim));
        if (readlink(path, programs[i], PATH_MAX - 1) < 0) return false;
    }
    return !strcmp(programs[0], programs[1]);
}

enum task_sockets task_sockets_examine(pid_t shim) {
    static const struct {
        const char *name;
        enum socket_table kind;
    } tables[] = {{"unix", SOCKETS_UNIX},
                  {"tcp", SOCKETS_TCP},
                  {"tcp6", SOCKETS_TCP},
                  {"udp", SOCKETS_UDP},
                  {"udp6", SOCKETS_UDP}};
    struct scan s = {.processes = {shim}, .process_count = 1};
    if (access("/proc/thread-self/children", R_OK) != 0) return SOCKETS_MAY_LISTEN; /* an optional kernel feature */
    for (size_t i = 0; i < s.process_count && !s.incomplete; i++) {
        entries_visit(&s, s.processes[i], "task", children_add);
        if (i > 0 && !is_helper(shim, s.processes[i])) entries_visit(&s, s.processes[i], "fd", socket_add);
    }
    for (size_t i = 0; i < ARRAY_SIZE(tables) && s.socket_count; i++)
        if (table_has_listener(&s, tables[i].name, tables[i].kind)) return SOCKETS_MAY_LISTEN;
    if (s.incomplete) return SOCKETS_MAY_LISTEN;
    return s.has_descriptors ? SOCKETS_NOT_LISTENING : SOCKETS_NO_PROCESS;
}
