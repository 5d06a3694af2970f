/* SPDX-License-Identifier: Apache-2.0 */
/* An LD_PRELOAD library that gives a master a clock that only the replay advances. Timers then fire between the same
 * requests in every run, and waiting takes no real time. stepped_cluster.py writes the file $REPLAY_CLOCK.
 * The master's random IDs are also the same in every run. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

static const volatile struct { int64_t monotonic_ms, wall_ms; } * now;

__attribute__((constructor)) static void start(void) {
    const char *path = getenv("REPLAY_CLOCK");
    int fd = path ? open(path, O_RDONLY) : -1;
    now = mmap(NULL, sizeof *now, PROT_READ, MAP_SHARED, fd, 0);
    if (now == MAP_FAILED) abort();
    close(fd);
}

int clock_gettime(clockid_t clock, struct timespec *ret) {
    if (!now) start(); /* Constructors of other libraries may run first. */
    int64_t ms = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE ? now->wall_ms : now->monotonic_ms;
    *ret = (struct timespec){.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};
    return 0;
}

time_t time(time_t *ret) {
    struct timespec wall;
    clock_gettime(CLOCK_REALTIME, &wall);
    if (ret) *ret = wall.tv_sec;
    return wall.tv_sec;
}

/* Each length has its own sequence, so that a new use of randomness changes few of the other values. */
ssize_t getrandom(void *ret, size_t len, unsigned flags) {
    static _Thread_local unsigned calls[256];
    const char *node = getenv("REPLAY_SEED");
    unsigned seed = (calls[len % 256]++ * 256 + (unsigned)len) * 256 + (unsigned char)(node ? node[0] : 0);
    (void)flags;
    for (size_t i = 0; i < len; i++)
        ((uint8_t *)ret)[i] = (uint8_t)rand_r(&seed);
    return (ssize_t)len;
}
