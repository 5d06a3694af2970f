/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm_step/claims.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define STEPS_PER_MEMBER 1000000 /* Each member has its own range of step IDs. */
#define PAUSE_US         100000

/* The file has the number of the next step, and then these records. A lock on the number protects the whole file. */
struct claim {
    unsigned processors[STEP_NODES_MAX]; /* by member */
};

static struct flock lock_at(off_t offset, short type) {
    return (struct flock){.l_type = type, .l_whence = SEEK_SET, .l_start = offset, .l_len = 1};
}

static bool lock_set(int fd, off_t offset, short type) {
    struct flock lock = lock_at(offset, type);
    return fcntl(fd, F_SETLKW, &lock) == 0;
}

/* Adds up the live records, and returns the offset of an unused one. */
static off_t claims_sum(int fd, struct claim *ret) {
    struct claim record;
    off_t offset = sizeof(unsigned), unused = 0;
    *ret = (struct claim){{0}};
    for (; pread(fd, &record, sizeof record, offset) == (ssize_t)sizeof record; offset += (off_t)sizeof record) {
        struct flock lock = lock_at(offset, F_WRLCK);
        if (fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type == F_UNLCK) {
            unused = offset;
            continue;
        }
        for (unsigned member = 0; member < STEP_NODES_MAX; member++)
            ret->processors[member] += record.processors[member];
    }
    return unused ? unused : offset;
}

static bool claim_write(int fd, off_t offset, const struct step_layout *layout, unsigned *ret_step) {
    struct claim own = {{0}};
    for (unsigned node = 0; node < layout->nodes; node++)
        own.processors[layout->members[node]] = step_layout_count(layout, node) * layout->cpus_per_task;
    if (pread(fd, ret_step, sizeof *ret_step, 0) != (ssize_t)sizeof *ret_step) *ret_step = 0;
    const unsigned next = *ret_step + 1;
    return pwrite(fd, &next, sizeof next, 0) == (ssize_t)sizeof next &&
           pwrite(fd, &own, sizeof own, offset) == (ssize_t)sizeof own && lock_set(fd, offset, F_WRLCK);
}

int step_claim(const struct step_job *job, const struct step_allocation *allocation, bool waits,
               struct step_layout *layout, unsigned *ret_step, struct err *err) {
    const int fd = openat(job->directory_fd, STEP_CLAIMS_FILE, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    while (fd >= 0 && lock_set(fd, 0, F_WRLCK)) {
        struct claim used;
        const off_t offset = claims_sum(fd, &used);
        const bool starts = step_layout_place(layout, allocation, used.processors) || !waits;
        if ((starts && !claim_write(fd, offset, layout, ret_step)) || !lock_set(fd, 0, F_UNLCK)) break;
        if (starts) {
            *ret_step += job->rank * STEPS_PER_MEMBER;
            return 0; /* The descriptor stays open, because it holds the lock. */
        }
        (void)usleep(PAUSE_US);
    }
    return err_sys(err, errno, "cannot record the step in the job's sandbox");
}
