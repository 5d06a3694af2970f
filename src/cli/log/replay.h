/* SPDX-License-Identifier: Apache-2.0
 * Rebuilds the state of the cluster at a position of its log. It takes a snapshot and applies the commands after it,
 * with the code that masters run.
 *
 * It works on a data directory, on an export, and on running masters. A master only sends a snapshot file and pages of
 * its log, so that its state thread is not held up. */
#ifndef CONCLAVE_CLI_LOG_REPLAY_H
#define CONCLAVE_CLI_LOG_REPLAY_H

#include "cli/log/source.h"
#include "cli/log/moment.h"
#include "consensus/log/archive.h"
#include "scheduler/events/watch.h"
#include "scheduler/state/state.h"

struct replay {
    struct log_source *source; /* borrowed */
    struct state *state;
    uint64_t index, term;      /* of the last entry that is in the state; 0 when there is none */
    struct archive before;     /* its members and conf_index are those at `index`; its state is empty */
    struct event_watch *watch; /* the caller may set it, to get the events of the commands */
    /* The caller may set it, to get membership changes along with the commands of a replay_cb, and with its ctx. */
    void (*on_members)(void *ctx, const struct replay *r, const struct archive *previous);
    uint64_t last_wall_ms; /* of the last command that was applied; 0 if the snapshot had everything */
    /* private */
    uint32_t next_command; /* the first command of entry `index` that is not in the state; 0: all are */
    struct command_batch *batch;
    struct outcome *outcome;
    struct effects effects;
};

/* Called after each command that was applied. Everything is borrowed. */
typedef void (*replay_cb)(void *ctx, const struct replay *r, const struct log_item *item,
                          const struct outcome *outcome);

/* Begins at the newest snapshot at or before entry `at`, or with an empty state if the log begins with entry 1. With
 * `oldest` it begins as early as possible. *ret is empty on failure. ERR_NOT_FOUND: the state at `at` cannot be
 * rebuilt, and the text says which can. ERR_CORRUPT: the log is damaged before `at`, or a directory has no state. */
int replay_open(struct log_source *source, uint64_t at, bool oldest, struct replay *ret, struct err *err);
/* Applies the next commands, up to the position. `cb` may be NULL. ERR_NOT_FOUND: the log ends earlier.
 * ERR_CORRUPT and ERR_INCOMPATIBLE name the command that cannot be applied. */
int replay_to(struct replay *r, const struct log_position *to, replay_cb cb, void *ctx, struct err *err);
/* The same, but stops with ERR_CORRUPT before a command that would crash the program. It takes twice as long. */
int replay_to_guarded(struct replay *r, const struct log_position *to, replay_cb cb, void *ctx, struct err *err);
void replay_done(struct replay *r);

/* Opens the source and goes to `at`, or to the end of the log if it is NULL. */
int replay_at(struct log_source *source, const struct log_position *at, struct replay *ret, struct err *err);

/* Opens the log with its archive, and goes to a moment. The caller closes *ret_source, also after a failure. */
int replay_at_moment(const struct options *o, struct moment *at, struct log_source **ret_source, struct replay *ret,
                     struct err *err);

/* Goes to just before the entry of `from`. If that is NULL or too early, it goes to the oldest state that can be
 * rebuilt. */
int replay_before(struct log_source *source, struct moment *from, struct replay *ret, struct err *err);

/* Lists the snapshots of a directory, or of the first master that answers, newest first. An export has none.
 * *ret_master is the master's number in the options. */
int replay_snapshots(struct log_source *source, struct archive_row ret[ARCHIVE_DIRECTORY_FILES], size_t *ret_n,
                     size_t *ret_master, struct err *err);

#endif
