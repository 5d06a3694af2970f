/* SPDX-License-Identifier: Apache-2.0
 * How a task, pull, download, push or volume gets disk space. It sends a request to the agent, which
 * deletes cached data (agent/engine/reclaim.h). A request states its size whenever that is known, so that the agent can
 * reject it without deleting anything.
 *
 * Requests and responses are read locks on bytes of CACHE_DIRECTORY, because locks need no space and end with their
 * process. `cache_fd` is any descriptor of that directory, and `disk_fd` is one on the file system that needs space. */
#ifndef CONCLAVE_AGENT_COMMON_DISK_ROOM_H
#define CONCLAVE_AGENT_COMMON_DISK_ROOM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

#define DISK_NEARLY_FULL  "the agent's disk is nearly full"
#define DISK_NOTICE_BYTES 144

enum disk_signal {
    DISK_WANTED,   /* by an operation: it needs an unknown amount of space */
    DISK_EXHAUSTED /* by the agent: nothing is left to drop */
};

struct disk_room {
    uint64_t bytes, inodes; /* free */
    uint64_t reserve;       /* the bytes that a pull leaves to the agent and its tasks */
    uint64_t low;           /* Below this, writes displace restore points. A snapshot that just fits stays above it. */
    uint64_t floor;         /* the bytes that the agent needs for its own records, and to keep accepting tasks */
    uint64_t total_bytes, total_inodes;
    bool few_inodes;
};

/* If that cannot be measured, there seems to be plenty. */
struct disk_room disk_room_of(int disk_fd);
/* Whether the difference is worth another attempt. */
bool disk_room_is_more(struct disk_room now, struct disk_room before);
/* Returns a descriptor that gives the signal until it is closed, or -1. */
int disk_signal_give(int cache_fd, enum disk_signal signal);
bool disk_signal_stands(int cache_fd, enum disk_signal signal);

enum disk_need {
    DISK_REQUIRED, /* a rejection follows a short wait for deletions in progress, and raises an alarm */
    DISK_OPTIONAL  /* a rejection is immediate and raises no alarm */
};

enum disk_purpose { /* decides which restore points a request may evict (agent/volumes/point_rank.h) */
                    DISK_FOR_OTHER,
                    DISK_FOR_SNAPSHOT, /* manual or scheduled */
                    DISK_FOR_RESTORE,  /* also the snapshot before a deployment */
                    DISK_FOR_NEW_DATA, /* a load, a move, a push, or a restore that the user has permitted to evict */
                    DISK_FOR_TASK,     /* what a task writes, or needs in order to start */
};

struct disk_requester {
    const char *role; /* may be NULL */
    enum disk_purpose purpose;
};

struct disk_request {
    int fd; /* closing it withdraws the request */
    uint64_t id;
};

/* Asks the agent to make `bytes` free in total. Returns false if the request cannot be sent. */
bool disk_request_open(int cache_fd, uint64_t bytes, enum disk_need need, struct disk_request *ret);
bool disk_request_is_rejected(const struct disk_request *request);
void disk_request_set_requester(const struct disk_request *request, struct disk_requester requester);
/* Sets the requester for all later waits of this helper process. The role is borrowed. */
void disk_requester_set(struct disk_requester requester);
/* Returns `ret`: "", or a clause for the end of an error message, about space that the agent may not free. */
const char *disk_notice_get(int cache_fd, char ret[DISK_NOTICE_BYTES]);

/* The agent's side. `fd` is CACHE_DIRECTORY, open for reading. The list has the smallest requests first. */
size_t disk_requests_list(int fd, uint64_t *ret_ids, size_t max);
uint64_t disk_request_bytes(uint64_t id);
enum disk_need disk_request_need(uint64_t id);
void disk_request_set_rejected(int fd, uint64_t id, bool rejected);
/* For these two, ID 0 stands for DISK_WANTED. Several operations share that one, so the least purpose is returned. */
bool disk_request_has_role(int fd, uint64_t id, const char *role);
enum disk_purpose disk_request_purpose(int fd, uint64_t id);
bool disk_notice_set(int cache_fd, const char *text);

bool disk_is_same(int a_fd, int b_fd);
/* Blocks until `bytes` are free in total, or the agent rejects the request. Returns whether they are free. */
bool disk_space_await(int cache_fd, int disk_fd, uint64_t bytes, enum disk_need need);
/* After a failure for lack of room, waits for about twice what is free now. Returns whether there is more, so that
 * another attempt makes sense. */
bool disk_room_grow(int cache_fd, int disk_fd);
/* Whether an error is for lack of room. That of another program is only known by its text. */
bool disk_room_lacked(const struct err *err);

#endif
