/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/pause_guard.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/common/freezer.h"
#include "base/clock.h"
#include "base/text_file.h"

#define FREEZE_POLL_US 250
#define THAW_MARGIN_US 20000 /* the thaw starts this long before the limit, or a tenth of the limit if that is less */

enum { FD_COPIER, FD_AGENT, FD_COUNT }; /* the guard's descriptors */

bool message_send(int fd, const void *data, size_t len) {
    for (size_t done = 0; done < len;) {
        ssize_t n = send(fd, (const char *)data + done, len - done, MSG_NOSIGNAL);
        if (n <= 0) return false;
        done += (size_t)n;
    }
    return true;
}

bool message_receive(int fd, void *ret, size_t len) {
    for (size_t done = 0; done < len;) {
        ssize_t n = recv(fd, (char *)ret + done, len - done, 0);
        if (n <= 0) return false;
        done += (size_t)n;
    }
    return true;
}

bool group_list_receive(int fd, struct group_list *ret) {
    return message_receive(fd, &ret->count, sizeof ret->count) && ret->count <= CAPTURE_GROUPS_MAX &&
           message_receive(fd, ret->groups, ret->count * sizeof *ret->groups);
}

static void groups_thaw(const struct group_list *list) {
    for (uint32_t i = 0; i < list->count; i++)
        (void)freezer_set(list->groups[i].path, false);
}

/* ---- the guard ---- */

/* Returns whether the copier has sent something, or either peer has gone. */
static bool peers_await(uint64_t us) {
    struct pollfd fds[] = {{.fd = FD_COPIER, .events = POLLIN}, {.fd = FD_AGENT, .events = POLLRDHUP}};
    const struct timespec timeout = {(time_t)(us / 1000000), (long)(us % 1000000 * 1000)};
    return ppoll(fds, FD_COUNT, &timeout, NULL) != 0;
}

/* Drops the groups of tasks that have ended. */
static struct pause_result groups_freeze(struct group_list *list, uint64_t deadline_us) {
    for (uint32_t i = list->count; i-- > 0;) {
        int sys = freezer_set(list->groups[i].path, true);
        if (sys && sys != ENOENT && sys != ENODEV) return (struct pause_result){.state = PAUSE_REFUSED, .sys = sys};
        if (sys) list->groups[i] = list->groups[--list->count];
    }
    for (uint32_t i = 0; i < list->count; i++) {
        for (enum freezer_state state; (state = freezer_get(list->groups[i].path)) != FREEZER_FROZEN;) {
            if (clock_mono_us() >= deadline_us) return (struct pause_result){.state = PAUSE_EXPIRED};
            if (state == FREEZER_THAWED || peers_await(FREEZE_POLL_US))
                return (struct pause_result){.state = PAUSE_BROKEN};
            /* Version 1 can miss a process that goes to sleep in vfork, unless the request is repeated. */
            (void)freezer_set(list->groups[i].path, true);
        }
    }
    return (struct pause_result){.state = PAUSE_HELD};
}

/* Only the guard freezes, so a group that is not thawed now was never thawed. It is FREEZING again for a moment when a
 * process joins it, but that process stops before it runs any code of the task. */
static enum pause_state groups_hold(const struct group_list *list, uint64_t deadline_us) {
    char finished;
    uint64_t now_us = clock_mono_us();
    if (now_us >= deadline_us || !peers_await(deadline_us - now_us)) return PAUSE_EXPIRED;
    if (recv(FD_COPIER, &finished, 1, MSG_PEEK | MSG_DONTWAIT) != 1) return PAUSE_BROKEN;
    for (uint32_t i = 0; i < list->count; i++)
        if (freezer_get(list->groups[i].path) == FREEZER_THAWED) return PAUSE_BROKEN;
    return PAUSE_HELD;
}

static bool pause_serve(void) {
    static struct group_list list;
    uint64_t limit_us;
    char finished;
    if (!message_receive(FD_COPIER, &limit_us, sizeof limit_us) || !group_list_receive(FD_COPIER, &list)) return false;
    uint64_t began_us = clock_mono_us();
    uint64_t deadline_us = began_us + limit_us - (limit_us / 10 < THAW_MARGIN_US ? limit_us / 10 : THAW_MARGIN_US);
    struct pause_result result = groups_freeze(&list, deadline_us);
    bool frozen = result.state == PAUSE_HELD;
    if (frozen && message_send(FD_COPIER, &result, sizeof result)) result.state = groups_hold(&list, deadline_us);
    groups_thaw(&list);
    result.pause_us = clock_mono_us() - began_us;
    if (frozen && !message_receive(FD_COPIER, &finished, 1)) return false;
    return message_send(FD_COPIER, &result, sizeof result);
}

static _Noreturn void guard_run(const struct group_list *homes, int copier_fd, int agent_fd) {
    char path[CGROUP_PATH_MAX + sizeof "/cgroup.procs"];
    sigset_t all;
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, NULL);
    (void)setsid();
    (void)prctl(PR_SET_NAME, "conclave-pause");
    if (dup2(copier_fd, FD_COPIER) < 0 || dup2(agent_fd, FD_AGENT) < 0) _exit(1);
    (void)close_range(FD_COUNT, ~0U, 0);
    for (uint32_t i = 0; i < homes->count; i++) {
        (void)snprintf(path, sizeof path, "%.*s/cgroup.procs", CGROUP_PATH_MAX - 1, homes->groups[i].path);
        (void)text_file_write(path, "0");
    }
    (void)mlockall(MCL_CURRENT | MCL_ONFAULT);
    while (pause_serve()) {
    }
    _exit(0);
}

/* ---- the copier ---- */

int pause_guard_start(const struct group_list *homes, int agent_fd, struct pause_guard *ret, struct err *err) {
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return err_sys(err, errno, "creating a socket");
    *ret = (struct pause_guard){.pid = fork(), .fd = ends[0]};
    if (ret->pid == 0) guard_run(homes, ends[1], agent_fd < 0 ? ends[1] : agent_fd);
    int rc = ret->pid < 0 ? err_sys(err, errno, "starting the pause guard") : 0;
    (void)close(ends[1]);
    if (rc) (void)close(ends[0]);
    return rc;
}

static struct pause_result result_await(const struct pause_guard *guard, const struct group_list *writers, bool sent) {
    struct pause_result result;
    if (sent && message_receive(guard->fd, &result, sizeof result)) return result;
    groups_thaw(writers);
    return (struct pause_result){.state = PAUSE_BROKEN};
}

struct pause_result pause_begin(const struct pause_guard *guard, const struct group_list *writers, uint64_t limit_ms) {
    uint64_t limit_us = limit_ms * 1000;
    if (!writers->count) return (struct pause_result){.state = PAUSE_HELD};
    bool sent = message_send(guard->fd, &limit_us, sizeof limit_us) &&
                message_send(guard->fd, &writers->count, sizeof writers->count) &&
                message_send(guard->fd, writers->groups, writers->count * sizeof *writers->groups);
    return result_await(guard, writers, sent);
}

struct pause_result pause_end(const struct pause_guard *guard, const struct group_list *writers) {
    if (!writers->count) return (struct pause_result){.state = PAUSE_HELD};
    return result_await(guard, writers, message_send(guard->fd, "", 1));
}

void pause_guard_stop(const struct pause_guard *guard) {
    (void)close(guard->fd);
    (void)waitpid(guard->pid, NULL, 0);
}
