/* SPDX-License-Identifier: Apache-2.0
 * Calls the batch operations. Every request outlasts an election, so each must be harmless when it is repeated. */
#ifndef CONCLAVE_CLI_BATCH_CLIENT_H
#define CONCLAVE_CLI_BATCH_CLIENT_H

#include "cli/client/api.h"

typedef Conclave__BatchApi__Batch Batch;
typedef Conclave__BatchApi__Task BatchTask;
typedef Conclave__BatchApi__Changed BatchChanged;

struct batch_client {
    struct options o;
    struct arena arena; /* has the answers; a loop empties it by arena_done */
    struct err err;
    enum { PATIENCE_USUAL, PATIENCE_LONG, PATIENCE_NONE } patience; /* for a leader: 30 s, an hour, none */
    bool unsure;      /* the last change may have been carried out by an attempt before the one that was answered */
    const char *word; /* for an action of batches_each: what has named its batch */
    /* private */
    bool reached, noted;
    uint64_t asked_ms;
};

/* As options_parse. */
int batch_client_begin(struct batch_client *c, const struct flag *table, int argc, char **argv, int *ret_rest,
                       int *ret_exit);
/* Returns the exit status for `rc`. A negative one is the client's error, which is printed. */
int batch_client_end(struct batch_client *c, int rc);

/* Reads the response into the client's arena. An error is also stored in the client. */
int batch_call(struct batch_client *c, const struct api_call *call);

/* These return NULL with the client's error set. */

Batch *batch_get(struct batch_client *c, uint64_t number, bool brief);
/* Returns in brief the batch of that number, or the newest of that name. */
Batch *batch_find(struct batch_client *c, const char *text);
/* Holds, releases, cancels, retries or deletes a whole batch. */
BatchChanged *batch_send(struct batch_client *c, enum api_id action, const Batch *batch);

typedef int (*batch_action)(struct batch_client *c, const Batch *batch, const void *ctx);
/* Calls `each` for every batch that the words name, also after an error, which it prints. Returns the exit status of
 * the first that has not returned 0. */
int batches_each(struct batch_client *c, char *const *words, int count, batch_action each, const void *ctx);
/* A whole command that does this, and has no flags of its own. */
int batches_main(int argc, char **argv, batch_action each, const void *ctx);
/* Calls `each` for the tasks in this state, or "all", until it returns anything but 0. It empties the arena. */
int batch_tasks_each(struct batch_client *c, uint64_t number, const char *state,
                     int (*each)(const BatchTask *task, void *ctx), void *ctx);

#endif
