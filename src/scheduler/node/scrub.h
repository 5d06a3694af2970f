/* SPDX-License-Identifier: Apache-2.0
 * Scrubbing of a whole master. The replica scrubs the log, the snapshots and the vote. After each of its passes, this
 * module checks the secrets key, the TLS files and the archive. It also reports all repairs.
 *
 * The last two passes that found damage are recorded as the modification times of two files in the data directory, so
 * that repeated damage is recognized across restarts and at every feature level. */
#ifndef CONCLAVE_SCHEDULER_NODE_SCRUB_H
#define CONCLAVE_SCHEDULER_NODE_SCRUB_H

#include "scheduler/node/parts.h"

#define SCRUB_RECENT_MAX 16

struct scrub_status { /* The texts are valid until the next tick. */
    struct replica_scrub_status log;
    bool pending; /* a requested pass has not finished */
    uint64_t passes, read_bytes, repairs;
    uint64_t last_pass_wall_ms;     /* 0 before the first pass has finished */
    char *recent[SCRUB_RECENT_MAX]; /* the latest repairs, oldest first */
    size_t recent_count;
    char *tls_problem, *key_problem; /* NULL if there is none */
};

struct scrub *scrub_new(struct master_parts *parts); /* never NULL */
/* The loop must have ended. */
void scrub_free(struct scrub *s);
void scrub_tick(struct scrub *s, uint64_t now_ms);
/* While it is paused, the scrub opens no file of the archive, so those may be replaced. Returns false while it is still
 * reading one. */
bool scrub_archive_pause(struct scrub *s, bool is_paused);
/* Starts a pass at full speed. */
void scrub_request(struct scrub *s);
/* Reports a repair that the replica has made. */
void scrub_repaired(struct scrub *s, const char *file, const char *damage);
void scrub_status(struct scrub *s, struct scrub_status *ret);
void scrub_alarms(const struct scrub *s, struct alarms *ret);

#endif
