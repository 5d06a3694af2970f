/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim/lease.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "agent/common/freezer.h"
#include "agent/common/lease_file.h"
#include "base/clock.h"

#define WATCHDOG_MS 100 /* behind the shim, and between two of its kills; far less than LEASE_KILL_MS */
#define READS_MAX   3   /* A read that meets a write finds no time. */

static struct timespec time_of(uint64_t ms) {
    return (struct timespec){.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000 * 1000000)};
}

/* Reads the files only when the known time has come. The clock is read first, so no renewal is missed. */
static bool renewed(struct shim_lease *lease) {
    uint64_t now_ms = clock_boot_ms();
    for (int i = 0; i < READS_MAX && lease->until_ms <= now_ms; i++)
        lease->until_ms = lease_file_read(lease->memory_fd);
    for (int i = 0; i < READS_MAX && lease->until_ms <= now_ms; i++)
        lease->until_ms = lease_file_read(lease->file_fd);
    return clock_boot_ms() < lease->until_ms;
}

/* It goes on killing, because the shim may wake up and start something. It ends with the namespace. */
static _Noreturn void watchdog_run(struct shim_lease lease, const char *freezer, char *title) {
    sigset_t all;
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, NULL);
    (void)prctl(PR_SET_NAME, "conclave-lease");
    (void)snprintf(title, strlen(title) + 1, "lease"); /* so that its command line does not look like a shim's */
    lease.file_fd = dup2(lease.file_fd, 0);
    lease.memory_fd = dup2(lease.memory_fd, 1);
    (void)close_range(2, ~0U, 0);
    while (renewed(&lease)) {
        const struct timespec at = time_of(lease.until_ms + WATCHDOG_MS);
        (void)clock_nanosleep(CLOCK_BOOTTIME, TIMER_ABSTIME, &at, NULL);
    }
    for (;; (void)poll(NULL, 0, WATCHDOG_MS)) {
        (void)kill(-1, SIGKILL);
        if (freezer) (void)freezer_set(freezer, false);
    }
}

int shim_lease_open(struct shim_lease *lease, const char *freezer, char *title) {
    if (getpid() != 1) return errno = ENOTSUP, -1; /* kill(-1) would end the host */
    lease->file_fd = open(LEASE_FILE, O_RDONLY | O_NOATIME | O_CLOEXEC);
    if (lease->file_fd < 0) return -1;
    /* Keeps the file cached, so that reading it at the end of the lease does not wait for a stalled disk. */
    (void)mmap(NULL, 1, PROT_READ, MAP_SHARED | MAP_LOCKED, lease->file_fd, 0);
    lease->memory_fd = lease_memory_create();
    lease->timer_fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
    long pid = lease->timer_fd < 0 ? -1 : syscall(SYS_clone, 0, 0, 0, 0, 0);
    if (pid == 0) watchdog_run(*lease, freezer, title);
    return pid < 0 ? -1 : 0;
}

bool shim_lease_holds(struct shim_lease *lease) {
    if (lease->timer_fd < 0 || lease->ended) return !lease->ended;
    uint64_t before_ms = lease->until_ms;
    lease->ended = !renewed(lease);
    if (!lease->ended && lease->until_ms == before_ms) return true;
    /* A new time also takes back the expiry that has made the descriptor readable, and 0 stops the timer. */
    const struct itimerspec at = {.it_value = time_of(lease->ended ? 0 : lease->until_ms)};
    lease->ended |= timerfd_settime(lease->timer_fd, TFD_TIMER_ABSTIME, &at, NULL) != 0;
    return !lease->ended;
}
