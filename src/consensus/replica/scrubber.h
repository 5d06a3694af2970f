/* SPDX-License-Identifier: Apache-2.0
 * Schedules the store's scrub passes, repairs and purges (consensus/log/store_scrub.h).
 *
 * The first pass begins within a minute of the start and takes minutes, so a master that restarts often is covered
 * without any stored progress. A pass runs at full speed if it was requested, or as soon as it has found damage.
 * A failed repair is retried until it succeeds. Nothing runs while the data directory itself is missing. */
#ifndef CONCLAVE_CONSENSUS_SCRUBBER_H
#define CONCLAVE_CONSENSUS_SCRUBBER_H

#include "base/alarms.h"
#include "consensus/log/known_nodes.h"
#include "consensus/replica/data_directory.h"
#include "consensus/replica/local.h"

struct scrubber {
    struct local *local;
    const struct data_directory *directory;
    const struct known_nodes *known_nodes;
    enum { SCRUBBER_IDLE, SCRUBBER_READING, SCRUBBER_REPAIRING, SCRUBBER_RETRYING, SCRUBBER_PURGING } state;
    bool requested;       /* a request waits for the next pass */
    bool serves_request;  /* the current pass began after a request */
    bool suspects_damage; /* the current pass began because a file is missing or could not be used */
    uint64_t passes;
    uint64_t pass_began_ms, next_pass_ms, next_step_ms;
    uint64_t paced_bytes;      /* read so far, and already followed by a pause */
    uint64_t marked_snapshots; /* how many the store considered damaged after the last pass */
    uint64_t repair_began_ms, next_repair_ms;
    uint64_t damaged_ms; /* when the unrepaired damage was found; 0 if there is none */
    struct err failure;  /* of the last repair attempt */
    struct err obstacle; /* why the directory cannot be scrubbed */
    struct {
        bool requested, finished;
        uint64_t index;
        struct err failure;
    } purge;
};

void scrubber_init(struct scrubber *s, struct local *local, const struct data_directory *directory,
                   const struct known_nodes *known_nodes);
void scrubber_tick(struct scrubber *s, uint64_t now_ms);
void scrubber_request(struct scrubber *s);
/* See replica_purge. */
int scrubber_purge(struct scrubber *s, uint64_t *ret_index, struct err *err);
void scrubber_status(const struct scrubber *s, struct replica_scrub_status *ret);
void scrubber_alarms(const struct scrubber *s, struct alarms *ret);

#endif
