/* SPDX-License-Identifier: Apache-2.0 */
#include "net/read_set.h"

#include <errno.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"

#define EVENTS_MAX 64
#define BEHIND_US  1000000 /* without a further turn, after which nothing can have been left */

struct read_set {
    uv_poll_t poll; /* of `fd` */
    int fd;
    void (*ready)(void *member);
    unsigned turn_us;
    uint64_t cut_us; /* when the last turn ran out of time; 0: it has read all */
    /* What the kernel has named, from `next` on. It has put them behind all others, so they are kept for the next turn
     * if this one ends first. A member that has left is NULL. */
    struct epoll_event events[EVENTS_MAX];
    int next, count;
};

static void on_ready(uv_poll_t *poll, int status, int events) {
    struct read_set *set = poll->data;
    uint64_t until_us = clock_mono_us() + set->turn_us;
    bool more = true; /* the kernel may know of others */
    (void)status, (void)events;
    set->cut_us = 0;
    do {
        if (set->next == set->count) {
            if (!more) return;
            int n = epoll_wait(set->fd, set->events, EVENTS_MAX, 0);
            if (n <= 0) return;
            set->next = 0;
            set->count = n;
            more = n == EVENTS_MAX;
        }
        void *member = set->events[set->next++].data.ptr;
        if (member) set->ready(member);
    } while (clock_mono_us() < until_us);
    if (more || set->next < set->count) set->cut_us = until_us;
}

bool read_set_behind(const struct read_set *set) {
    return set->cut_us && clock_mono_us() < set->cut_us + BEHIND_US;
}

int read_set_open(uv_loop_t *loop, void (*ready)(void *member), struct read_set **ret) {
    struct read_set *set = calloc(1, sizeof *set);
    if (!set) return UV_ENOMEM;
    set->ready = ready;
    set->fd = epoll_create1(EPOLL_CLOEXEC);
    int rc = set->fd < 0 ? uv_translate_sys_error(errno) : uv_poll_init(loop, &set->poll, set->fd);
    if (rc) {
        if (set->fd >= 0) (void)close(set->fd);
        free(set);
        return rc;
    }
    set->poll.data = set;
    CHECK(uv_poll_start(&set->poll, UV_READABLE, on_ready) == 0);
    *ret = set;
    return 0;
}

static void on_closed(uv_handle_t *handle) {
    struct read_set *set = handle->data;
    (void)close(set->fd);
    free(set);
}

void read_set_close(struct read_set *set) {
    uv_close((uv_handle_t *)&set->poll, on_closed);
}

void read_set_time(struct read_set *set, unsigned turn_us) {
    set->turn_us = turn_us;
}

int read_set_add(struct read_set *set, int fd, void *member) {
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = member};
    return epoll_ctl(set->fd, EPOLL_CTL_ADD, fd, &event) ? uv_translate_sys_error(errno) : 0;
}

void read_set_remove(struct read_set *set, int fd, const void *member) {
    (void)epoll_ctl(set->fd, EPOLL_CTL_DEL, fd, NULL); /* it fails only for one that could not be added */
    for (int i = set->next; i < set->count; i++)
        if (set->events[i].data.ptr == member) set->events[i].data.ptr = NULL;
}
