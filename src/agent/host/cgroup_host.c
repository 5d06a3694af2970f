/* SPDX-License-Identifier: Apache-2.0
 * What the host permits; runs in the agent, once. */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/cgroup.h"
#include "agent/common/cgroup_base.h"
#include "agent/common/cgroup_spares.h"
#include "agent/common/freezer.h"
#include "base/text_file.h"

#define PIDS_MAX 32768ull /* of one task, however many the host can number */

static void notice_add(struct cgroup_host *h, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void notice_add(struct cgroup_host *h, const char *fmt, ...) {
    size_t len = strlen(h->notice);
    if (len > 0 && len < sizeof h->notice - 2) {
        memcpy(h->notice + len, "; ", 3);
        len += 2;
    }
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(h->notice + len, sizeof h->notice - len, fmt, ap);
    va_end(ap);
}

static bool text_write(const char *dir, const char *name, const char *text) {
    char path[CGROUP_PATH_MAX + 64];
    int n = snprintf(path, sizeof path, "%s/%s", dir, name);
    if (n < 0 || (size_t)n >= sizeof path) return false;
    return text_file_write(path, text) == 0;
}

static void text_read(const char *dir, const char *name, char *ret, size_t size) {
    char path[CGROUP_PATH_MAX + 64];
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    (void)text_file_read(AT_FDCWD, path, ret, size);
}

static bool base_add(struct cgroup_host *h, const char *controller, const char *dir) {
    if (h->n == SPEC_CGROUPS_MAX || strlen(dir) >= sizeof h->base[0].dir) return false;
    int held = cgroup_base_hold(dir);
    if (held < 0) return false;
    h->base[h->n].held = held;
    (void)snprintf(h->base[h->n].controller, sizeof h->base[0].controller, "%s", controller);
    (void)snprintf(h->base[h->n].dir, sizeof h->base[0].dir, "%s", dir);
    h->n++;
    return true;
}

/* Whether the group can use this controller, which its parent decides. */
static bool v2_has(const char *dir, const char *controller) {
    char text[256], *rest = text;
    text_read(dir, "cgroup.controllers", text, sizeof text);
    for (const char *word; (word = strsep(&rest, " \n"));)
        if (strcmp(word, controller) == 0) return true;
    return false;
}

/* Only the root, which has no type, may hold processes and hand out controllers. So an agent that is alone in its group
 * goes to a leaf beside its tasks. The kernel's refusal cannot be awaited: an occupied group does accept cpu and pids,
 * but turns threaded by that, and then no process can enter a group below it. */
static bool v2_vacate(const char *own) {
    char leaf[CGROUP_PATH_MAX + 32], type[32], members[32], pid[24];
    text_read(own, "cgroup.type", type, sizeof type);
    text_read(own, "cgroup.procs", members, sizeof members);
    if (!*type || !*members) return true;
    (void)snprintf(pid, sizeof pid, "%d\n", (int)getpid());
    if (strcmp(members, pid) != 0) return errno = EBUSY, false;
    (void)snprintf(leaf, sizeof leaf, "%s/conclave-agent", own);
    return (mkdir(leaf, 0755) == 0 || errno == EEXIST) && text_write(leaf, "cgroup.procs", pid);
}

static void v2_enable(struct cgroup_host *h, const char *root, const char *own, enum cgroup_controller controller) {
    const char *name = cgroup_controller_names[controller];
    char word[16];
    (void)snprintf(word, sizeof word, "+%s", name);
    if (!v2_has(root, name)) {
        h->use[controller] = CGROUP_ABSENT;
        notice_add(h, "no %s controller", name);
    } else if (!v2_has(own, name)) {
        notice_add(h, "the %s controller is not delegated", name);
    } else if (text_write(own, "cgroup.subtree_control", word) &&
               text_write(h->base[0].dir, "cgroup.subtree_control", word)) {
        h->use[controller] = CGROUP_USED;
    } else {
        notice_add(h, "%s controller: %s", name, strerror(errno));
    }
}

static void v2_find(struct cgroup_host *h, const char *root, const char *self, const char *name) {
    char path[256], own[CGROUP_PATH_MAX], dir[CGROUP_PATH_MAX + 64];
    bool any = false;
    if (!cgroup_self_path(self, "", path, sizeof path)) {
        notice_add(h, "cannot determine the agent's cgroup v2 path");
        return;
    }
    if (snprintf(own, sizeof own, "%s%s", root, path) >= (int)sizeof own) return;
    (void)snprintf(dir, sizeof dir, "%s/%s", own, name);
    for (int i = 0; i < CGROUP_CONTROLLERS; i++)
        any |= v2_has(own, cgroup_controller_names[i]);
    if ((any && !v2_vacate(own)) || !base_add(h, "", dir)) {
        notice_add(h, "cannot enable cgroup v2 controllers in %.100s (%s)", own,
                   errno == EBUSY ? "it contains other processes" : strerror(errno));
        return;
    }
    h->version = 2;
    for (int i = 0; i < CGROUP_CONTROLLERS; i++)
        v2_enable(h, root, own, (enum cgroup_controller)i);
}

static bool v1_base_add(struct cgroup_host *h, const char *root, const char *self, const char *controller,
                        const char *name) {
    char path[256], dir[CGROUP_PATH_MAX + 64];
    if (!cgroup_self_path(self, controller, path, sizeof path)) path[0] = '\0';
    return snprintf(dir, sizeof dir, "%s/%s%s/%s", root, controller, path, name) < CGROUP_PATH_MAX &&
           base_add(h, controller, dir);
}

static void v1_find(struct cgroup_host *h, const char *root, const char *self, const char *name) {
    for (int i = 0; i < CGROUP_CONTROLLERS; i++) {
        const char *controller = cgroup_controller_names[i];
        char dir[CGROUP_PATH_MAX + 64];
        struct stat st;
        (void)snprintf(dir, sizeof dir, "%s/%s", root, controller);
        if (stat(dir, &st) != 0 || !S_ISDIR(st.st_mode)) {
            h->use[i] = CGROUP_ABSENT;
            notice_add(h, "no %s controller", controller);
            continue;
        }
        if (v1_base_add(h, root, self, controller, name))
            h->use[i] = CGROUP_USED;
        else
            notice_add(h, "%s controller: %s", controller, strerror(errno));
    }
    if (!h->n) return;
    h->version = 1;
    (void)v1_base_add(h, root, self, FREEZER_CONTROLLER, name);
}

/* Reads a file that holds one number. Returns UINT64_MAX for "max" or a missing file. */
static uint64_t limit_read(const char *path) {
    char text[32], *end;
    (void)text_file_read(AT_FDCWD, path, text, sizeof text);
    unsigned long long limit = strtoull(text, &end, 10);
    return end == text ? UINT64_MAX : limit;
}

/* Divides up the host's process limit, or that of our own group if it is lower. A quarter stays with the host, so that
 * an operator can still log in and stop a fork bomb. */
static void pids_share(struct cgroup_host *h, const char *dir) {
    char own[CGROUP_PATH_MAX + 16], text[24];
    const char *const limits[] = {"/proc/sys/kernel/pid_max", "/proc/sys/kernel/threads-max", own};
    uint64_t all = PIDS_MAX * 4;
    (void)snprintf(own, sizeof own, "%s/../pids.max", dir);
    for (size_t i = 0; i < sizeof limits / sizeof limits[0]; i++) {
        uint64_t limit = limit_read(limits[i]);
        if (limit < all) all = limit;
    }
    h->pids = all / 4;
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)(all - all / 4));
    if (h->use[CGROUP_PIDS] == CGROUP_USED && !text_write(dir, "pids.max", text))
        notice_add(h, "cannot limit the total number of task processes (%s)", strerror(errno));
}

static void lacks_note(struct cgroup_host *h) {
    static const char *const limited[CGROUP_CONTROLLERS] = {"memory", "cpu", "processes"};
    const char *words[CGROUP_CONTROLLERS];
    size_t n = 0;
    for (int i = 0; i < CGROUP_CONTROLLERS; i++)
        if (h->use[i] != CGROUP_USED) words[n++] = limited[i];
    if (n == 1) notice_add(h, "tasks run without limits on %s", words[0]);
    if (n == 2) notice_add(h, "tasks run without limits on %s and %s", words[0], words[1]);
    if (n == 3) notice_add(h, "tasks run without limits on %s, %s and %s", words[0], words[1], words[2]);
}

void cgroup_host_find(const char *root, const char *self, const char *name, struct cgroup_host *ret) {
    *ret = (struct cgroup_host){0};
    char unified[CGROUP_PATH_MAX];
    struct stat st;
    (void)snprintf(unified, sizeof unified, "%s/cgroup.controllers", root);
    if (stat(unified, &st) == 0)
        v2_find(ret, root, self, name);
    else
        v1_find(ret, root, self, name);
    for (size_t i = 0; i < ret->n; i++)
        if (ret->version == 2 || strcmp(ret->base[i].controller, "pids") == 0) pids_share(ret, ret->base[i].dir);
    lacks_note(ret);
}

void cgroup_host_release(struct cgroup_host *h) {
    while (h->n)
        (void)close(h->base[--h->n].held);
}

void cgroup_host_leave(struct cgroup_host *h) {
    for (size_t i = 0; i < h->n; i++) {
        cgroup_spares_remove(h->base[i].dir);
        (void)rmdir(h->base[i].dir); /* refused by the kernel while it has children */
    }
    cgroup_host_release(h);
}
