/* SPDX-License-Identifier: Apache-2.0
 * Downloads a directory tree from another agent, for a move, a restore or a mirror. It retries until the tree has
 * arrived, or until another attempt would not help. Each attempt begins with an empty directory. */
#ifndef CONCLAVE_AGENT_VOLUMES_RECEIVER_H
#define CONCLAVE_AGENT_VOLUMES_RECEIVER_H

#include "agent/common/disk_room.h"
#include "agent/volumes/copier/protocol.h"
#include "agent/volumes/volumes_private.h"

/* Responses of the source after which the receiver gives up. */
#define STREAM_GONE    410
#define STREAM_DAMAGED 422

#define SOURCE_SILENCE_MS   30000
#define VERIFY_BYTES_PER_MS 5000 /* on a slow disk */

struct receiver;

struct receiver_source {
    const char *address, *certificate; /* the latter may be NULL */
    const uint8_t *token;
    uint64_t point; /* 0: the token's volume */
    enum disk_purpose purpose;
    bool is_background;  /* it must not delay the writes of replicated volumes, which share the link */
    uint64_t verify_ms;  /* how long the source may take to verify the data before it responds */
    uint64_t give_up_ms; /* without a response; 0: never */
};

struct receiver_events {
    int (*check)(void *ctx, struct err *err); /* before each attempt; may be NULL */
    int (*stage)(void *ctx, struct err *err); /* returns the descriptor of an empty directory */
    void (*unstage)(void *ctx);               /* an attempt has failed */
    void (*progress)(void *ctx, uint64_t bytes);
    void (*ended)(void *ctx, enum copier_status status, const char *why); /* the last event */
};

/* No event comes from inside the call. Returns NULL without memory. */
struct receiver *receiver_start(struct volume *volume, const struct receiver_source *source,
                                const struct receiver_events *events, void *ctx);
bool receiver_is_for(const struct receiver *r, const char *address, const uint8_t token[16]);
/* Also required after `ended`, from which it may be called. */
void receiver_stop(struct receiver *r);

#endif
