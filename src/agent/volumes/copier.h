/* SPDX-License-Identifier: Apache-2.0
 * The copier is a program of its own (copier/), carried inside the binary, that turns a directory into a stream of
 * wire/volume_stream.h or back. So the agent never waits for a disk, and never parses a tar. It ends with the agent.
 * copier/protocol.h has its modes and exit statuses. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/common/disk_room.h"
#include "agent/volumes/copier/protocol.h"
#include "base/err.h"

struct copier;
struct uv_loop_s;

struct copier_events { /* With both `data` and `written`, the stream is bidirectional. */
    void (*data)(void *ctx, const uint8_t *data, size_t len); /* of a packer; NULL: it unpacks */
    void (*written)(void *ctx);                               /* copier_backlog has shrunk */
    /* It has ended, and a packer's data are all delivered. The handle is dead. `why` is "" for COPIER_DONE. */
    void (*ended)(void *ctx, enum copier_status status, const char *why);
};

/* `events` is borrowed. No event comes from inside a call. If the copier needs disk space, it asks as `requester`. */
int copier_start(struct uv_loop_s *loop, int work_fd, struct disk_requester requester, const char *mode,
                 int directory_fd, const struct copier_events *events, void *ctx, struct copier **ret, struct err *err);
/* Kills it. No event follows. */
void copier_stop(struct copier *c);
/* Stops or resumes `data`. */
void copier_pause(struct copier *c, bool paused);
/* Copies the bytes. After a failure the copier sees a stream that was cut. */
void copier_write(struct copier *c, const uint8_t *data, size_t len);
size_t copier_backlog(const struct copier *c);
/* Ends its input behind what was written. */
void copier_finish(struct copier *c);

/* Returns a close-on-exec descriptor of the copier's program, or -1 with errno. */
int copier_program_open(void);

#endif
