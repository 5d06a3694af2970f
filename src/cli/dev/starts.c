/* SPDX-License-Identifier: Apache-2.0
 * Counts how often tasks were started, by the markers in the agents' directories (agent/store/container_dir.h). */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/dev/dev.h"

struct starts {
    char **names; /* FRAMEWORK/TASK of each container that has started */
    size_t n, capacity;
    const char *framework;
};

typedef int (*visit_fn)(struct starts *s, int dir_fd, const char *name);

/* Returns 0 or an errno. A directory that an agent removes meanwhile is empty. */
static int entries_visit(struct starts *s, int dir_fd, const char *path, visit_fn visit) {
    int fd = openat(dir_fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), sys = 0;
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (!dir) {
        sys = errno;
        if (fd >= 0) (void)close(fd);
        return sys == ENOENT ? 0 : sys;
    }
    for (const struct dirent *e; sys == 0 && (e = readdir(dir)) != NULL;)
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0) sys = visit(s, fd, e->d_name);
    (void)closedir(dir);
    return sys;
}

static int task_visit(struct starts *s, int dir_fd, const char *name) {
    (void)dir_fd;
    if (s->n == s->capacity) {
        char **names = reallocarray(s->names, 2 * s->capacity + 64, sizeof *names);
        if (!names) return ENOMEM;
        s->names = names;
        s->capacity = 2 * s->capacity + 64;
    }
    if (asprintf(&s->names[s->n], "%s/%s", s->framework, name) < 0) return ENOMEM;
    s->n++;
    return 0;
}

static int container_visit(struct starts *s, int dir_fd, const char *name) {
    char path[300];
    (void)snprintf(path, sizeof path, "%s/started", name);
    if (faccessat(dir_fd, path, F_OK, 0) != 0) return errno == ENOENT ? 0 : errno;
    (void)snprintf(path, sizeof path, "%s/tasks", name);
    return entries_visit(s, dir_fd, path, task_visit);
}

static int framework_visit(struct starts *s, int dir_fd, const char *name) {
    s->framework = name;
    return entries_visit(s, dir_fd, name, container_visit);
}

/* Without its directory, nothing is known of an agent's tasks. */
static int agent_visit(struct starts *s, const struct dev_node *agent, struct err *err) {
    int fd = open(agent->dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int sys = fd < 0 ? errno : entries_visit(s, fd, "containers", framework_visit);
    if (fd >= 0) (void)close(fd);
    return sys ? err_sys(err, sys, "reading the containers of %s in %.150s", agent->name, agent->dir) : 0;
}

static int by_name(const void *a, const void *b) {
    return strcmp(*(char *const *)a, *(char *const *)b);
}

int64_t dev_starts_repeated(const struct dev_cluster *c, struct err *err) {
    struct starts s = {0};
    int64_t repeated = 0;
    int rc = 0;
    for (unsigned i = DEV_MASTERS; rc == 0 && i < DEV_NODES; i++)
        rc = agent_visit(&s, &c->nodes[i], err);
    if (s.n) qsort(s.names, s.n, sizeof *s.names, by_name);
    for (size_t i = 1; i < s.n; i++)
        repeated += strcmp(s.names[i - 1], s.names[i]) == 0;
    for (size_t i = 0; i < s.n; i++)
        free(s.names[i]);
    free(s.names);
    return rc ? rc : repeated;
}
