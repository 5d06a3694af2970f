/* SPDX-License-Identifier: Apache-2.0
 * What a disk does to the durable files of a master that is down. */
#ifndef CONCLAVE_TESTS_CLUSTER_DAMAGE_FAULTS_H
#define CONCLAVE_TESTS_CLUSTER_DAMAGE_FAULTS_H

#include "../cluster.h"

struct logged_group { /* one with records */
    char file[DISK_NAME_MAX];
    uint64_t offset, bytes;
    uint64_t lowest, highest; /* of the indexes that it writes or truncates */
    bool truncates;
};

/* Lists the groups of the log in their order. The result is valid until the next call. */
const struct logged_group *groups_list(struct sim_disk *disk, size_t *ret_n);

struct disk_fault {
    enum strike kind; /* from STRIKE_ZEROED_TAIL to STRIKE_BAD_SNAPSHOT */
    size_t group;     /* the position in groups_list of the group that is hit, or with which the lost tail begins */
    uint64_t random;
};

void disk_fault_apply(struct sim_disk *disk, const struct disk_fault *fault);

#endif
