/* SPDX-License-Identifier: Apache-2.0
 * The master: the shell around the pure core. It turns HTTP calls, agents' frames and timeouts into commands, proposes
 * them, and applies those that are committed. Then it sends the resulting events and offers to frameworks, and orders
 * to agents.
 *
 *   api/ ------------\                        /---- frameworks/sessions.c  events to frameworks
 *   agents/agents.c --+--> leader_propose --> state_apply --+---- agents/agents.c    orders to agents
 *   timers ----------/      (the log)                        \--- offers/offers.c    who is offered what
 *
 * Only the leader acts, and only once its own first command is applied (node/leader.h). All soft state (streams,
 * offers, filters, links' welcomes) belongs to one term and is dropped with it; everything that matters is in the
 * state. Everything runs on one thread, the loop's.
 *
 * Signals, the loop, limits and the exit are in master_run.c, so a test can run several masters in one process. */
#ifndef CONCLAVE_SCHEDULER_MASTER_H
#define CONCLAVE_SCHEDULER_MASTER_H

#include <uv.h>

#include "scheduler/node/leader.h"
#include "scheduler/node/shares.h"

#define MASTER_TICK_MS 50 /* the owner calls master_tick this often */

struct master; /* opaque */

struct master_process { /* what a master needs of its process */
    void *ctx;
    struct shares shares; /* of file descriptors and memory */
    /* Ends the process with this status at once. It must not write, answer or vote any more. */
    void (*on_fatal)(void *ctx, int exit_status);
    /* Kills the process for a drill. NULL: nothing would restart it. */
    void (*kill)(void);
};

/* Opens a master on `loop`; `config` is borrowed. After an error the process must end, because some parts stay open. */
int master_open(const struct master_config *config, const struct master_process *process, uv_loop_t *loop,
                struct master **ret, struct err *err);
/* Returns true if the tick is too long for one turn of the loop. It is then to be called again in the next. */
bool master_tick(struct master *m, uint64_t now_ms);
/* Reads the certificates again. With the CA's key, the master first makes itself a new one. */
void master_reload(struct master *m);
/* Writes the HTTP addresses of all masters, this one first: "HOST:PORT,...". */
void master_addresses(const struct master *m, char *ret, size_t size);
/* What this master knows of the leader. */
const struct leader *master_leader(const struct master *m);
/* Opens the admin socket. Whoever may open it has every right. */
int master_listen_local(struct master *m, const char *path, struct err *err);
/* Answers HTTP on a second port too. */
int master_listen_also(struct master *m, const struct address *address, struct err *err);
/* Whether a request without credentials would be refused now. */
bool master_checks_access(const struct master *m);

/* Prepares the end of the process. A leader hands over first. A second call ends that wait. */
void master_stop(struct master *m);
/* Whether the process may end now. The owner asks after master_stop and after each tick. */
bool master_may_end(const struct master *m);

/* Closes all parts, then calls closed(ctx) once. master_free may follow when the loop has ended. */
void master_close(struct master *m, void (*closed)(void *ctx), void *ctx);
void master_free(struct master *m);

#endif
