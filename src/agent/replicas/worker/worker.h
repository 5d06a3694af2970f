/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/replicas/worker is the program that carries out one action on a side (../worker_protocol.h). It
 * is short-lived, and leaves memory and descriptors to its exit. Its parts:
 *
 *   backing.c   the metadata, the two files and their loop devices
 *   device.c    DRBD's minor, its disk and its role
 *   link.c      the connection, and who may make one
 *   drbd.h      the commands and options of DRBD 8.4
 *   helper.c    the program that the kernel calls
 *   users.c     killing those who have the file system mounted
 *   files.c     the file system, and the plain directory
 *   flushes.c   the settings that keep cache flushes away from DRBD
 *   fsck.c      checking and repairing that file system
 *   tools.c     running other programs */
#ifndef CONCLAVE_AGENT_REPLICAS_WORKER_WORKER_H
#define CONCLAVE_AGENT_REPLICAS_WORKER_WORKER_H

#include "agent/prepare/job.h"
#include "agent/prepare/tool.h"
#include "agent/replicas/worker_protocol.h"

#define BLOCK_BYTES   4096
#define RUN_CONFIG    "drbd.conf"
#define RUN_ENDPOINTS "endpoints"

struct worker {
    struct worker_job job;
    struct replica_place place;
    int work_fd, run_fd;
    uint32_t number;      /* of the minor that the side has taken; 0: none */
    const char *minor;    /* as a text */
    const char *resource; /* DRBD's name for the side */
};

struct backing_device {
    const char *path; /* of the loop device */
    bool synchronous; /* every completed write is durable, so it needs no flushes */
};

/* An error has all that the program has printed, in one line. With `seconds` 0, the limit is TOOL_SECONDS. */
int program_run(const char *const *argv, unsigned seconds, struct err *err);

int metadata_write(struct worker *w, struct err *err);
int heartbeat_write(struct worker *w, struct err *err);
/* Makes the files if it may, and gives each a loop device. These go when this process and DRBD have closed them. */
int backing_open(const struct worker *w, struct backing_device *ret_image, struct backing_device *ret_meta,
                 struct err *err);
/* Whether every completed write to the image is durable. */
int backing_is_synchronous(const struct worker *w, bool *ret, struct err *err);
/* Removes the restore point that still shares the primary's image. Call it before the first write. */
int backing_claim(const struct worker *w, struct err *err);
int backing_grow(const struct worker *w, struct err *err);
int backing_delete(const struct worker *w, bool metadata_too, struct err *err);

int device_attach(struct worker *w, struct err *err);
int device_promote(struct worker *w, struct err *err);
int device_promote_alone(struct worker *w, struct err *err);
int device_resume(struct worker *w, struct err *err);
int device_open(struct worker *w, struct err *err);
int device_demote(struct worker *w, struct err *err);
int device_resize(struct worker *w, struct err *err);
int device_verify(struct worker *w, struct err *err);
int device_invalidate(struct worker *w, struct err *err);
int device_down(struct worker *w, struct err *err);

int link_connect(struct worker *w, struct err *err);
int link_disconnect(struct worker *w, struct err *err);
void link_filter_remove(const struct worker *w);

/* Makes the kernel's helper do nothing for this side, and checks that it does. */
int helper_register(const struct worker *w, struct err *err);
void helper_unregister(const struct worker *w);

/* When it returns 0, no process that has the volume mounted will run its program again. */
int users_kill(const struct worker *w, struct err *err);

/* Both require a synchronous image, which only flushes_disable checks. They block while DRBD holds back new I/O. */
int write_cache_disable(const struct worker *w, struct err *err);
int flushes_disable(struct worker *w, struct err *err);

int fsck_check(struct worker *w, struct err *err);
int fsck_repair(struct worker *w, struct err *err);

int files_fill(struct worker *w, struct err *err);
int files_empty(struct worker *w, struct err *err);
int files_grow(struct worker *w, struct err *err);
int files_measure(struct worker *w, struct err *err);
/* Moves the plain directory to the trash, or discards it, if it has the volume's mark. */
int plain_discard(const struct worker *w, struct err *err);

#endif
