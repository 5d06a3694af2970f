/* SPDX-License-Identifier: Apache-2.0
 * A library for LD_PRELOAD that measures the turns of a process's first thread: the CPU time between two waits for
 * events. It keeps its figures in the file that TURN_METER_FILE names, where turn_meter.py reads and clears them. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define BUSY_US 1000 /* a shorter turn is what a master does anyway */

static volatile struct figures { uint64_t turns, longest_us, busy_us; } * figures;
static _Thread_local int measured;
static uint64_t begun_us;

__attribute__((constructor)) static void meter_open(void) {
    const char *path = getenv("TURN_METER_FILE");
    int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    if (fd < 0) return;
    void *memory = mmap(NULL, sizeof *figures, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    (void)close(fd);
    figures = memory;
    measured = memory != MAP_FAILED;
}

static uint64_t cpu_us(void) {
    struct timespec now;
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

int epoll_pwait(int fd, struct epoll_event *events, int count, int timeout, const sigset_t *mask) {
    if (measured) {
        uint64_t now_us = cpu_us(), us = begun_us ? now_us - begun_us : 0;
        if (us > figures->longest_us) figures->longest_us = us;
        if (us >= BUSY_US) figures->busy_us += us;
        figures->turns++;
        begun_us = now_us;
    }
    return (int)syscall(SYS_epoll_pwait, fd, events, count, timeout, mask, _NSIG / 8);
}

int epoll_wait(int fd, struct epoll_event *events, int count, int timeout) {
    return epoll_pwait(fd, events, count, timeout, NULL);
}
