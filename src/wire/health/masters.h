/* SPDX-License-Identifier: Apache-2.0
 * Decides which masters work, and how many more can be lost. Pure.
 *
 * A master works when it exchanges large messages with the leader, stores what the leader sends, and can vote. The
 * consensus layer collects these facts (consensus/replica/health_monitor.h). Every command, guard, metric and alert
 * uses the verdicts of this module. */
#ifndef CONCLAVE_WIRE_HEALTH_MASTERS_H
#define CONCLAVE_WIRE_HEALTH_MASTERS_H

#include <stdbool.h>
#include <stdint.h>

#define HEALTH_MASTERS_MAX 7

/* The state of the connections between two masters. Higher values are worse. Masters send these values to peers. */
enum master_link_state {
    MASTER_LINK_UNREPORTED = 0,
    MASTER_LINK_WORKS = 1,
    MASTER_LINK_RECOVERING = 2, /* it works, but has not been stable for long enough */
    MASTER_LINK_DOWN = 3,
    MASTER_LINK_BLOCKED = 4, /* connections open, but large messages do not arrive */
};

/* Why a master does not work. Higher values are worse. */
enum master_fault {
    MASTER_FAULT_NONE,
    MASTER_FAULT_RECOVERING,
    MASTER_FAULT_LAGGING,
    MASTER_FAULT_NO_DIRECTORY,
    MASTER_FAULT_NOT_VOTING,
    MASTER_FAULT_DISK_FULL,
    MASTER_FAULT_DISK_STALLED,
    MASTER_FAULT_PARTITIONED, /* only masters other than the observer reach it */
    MASTER_FAULT_BLOCKED,
    MASTER_FAULT_DOWN,
    MASTER_FAULTS
};

struct master_facts {
    uint64_t id;
    bool voter;
    enum master_fault fault;                          /* what is wrong with it, apart from its links */
    enum master_link_state links[HEALTH_MASTERS_MAX]; /* its own recent report about each other master */
};

struct master_health {
    uint64_t id;
    bool voter;
    bool works;
    enum master_fault fault;
    uint64_t failing_ms;                              /* how long it has not worked; 0 if it works */
    uint64_t working_ms;                              /* how long it has worked without interruption */
    enum master_link_state links[HEALTH_MASTERS_MAX]; /* the worse of the reports from both ends */
};

struct masters_health {
    struct master_health masters[HEALTH_MASTERS_MAX];
    unsigned count;
    unsigned observer;  /* the index of the master whose view this is; only a leader knows who lags */
    unsigned tolerance; /* how many voters can be lost, whichever they are */
};

/* Sets everything except `failing_ms` and `working_ms`, which need the caller's history. */
void masters_health_judge(const struct master_facts *facts, unsigned count, unsigned observer,
                          struct masters_health *ret);
/* Returns whether the other voters can elect a leader and commit without the masters in `lost_mask` (bit i is
 * masters[i]). */
bool masters_health_survives(const struct masters_health *health, uint32_t lost_mask);
/* Like masters_health_survives, but masters with a fault up to `tolerated` count as working. */
bool masters_health_has_quorum(const struct masters_health *health, uint32_t lost_mask, enum master_fault tolerated);
/* Returns the index of a master, or `health->count` if it is not a member. */
unsigned masters_health_index(const struct masters_health *health, uint64_t id);

/* The name of a fault in the API, such as "disk-stalled". */
const char *master_fault_name(enum master_fault fault);
/* A name from a later version is parsed as MASTER_FAULT_NOT_VOTING, so that the master does not count. */
enum master_fault master_fault_parse(const char *name);
/* Completes a sentence that begins with the master: "is not responding". */
const char *master_fault_text(enum master_fault fault);

#endif
