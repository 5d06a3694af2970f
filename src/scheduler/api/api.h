/* SPDX-License-Identifier: Apache-2.0
 * The master's HTTP server. A file calls only those below it:
 *
 *   api.c               requests arrive, wait for a leader, and go to their handler or to the leader
 *   dispatch.c          the rules for every operation in net/api/operations.def
 *   routes.c            which handler, and the right that it takes
 *   api_*.c, metrics.c  the handlers
 *   answer.c, call.c    their answers
 *
 * Order of checks on Mesos paths: credentials and right (401, 403), leader (307, 503), method, content type, body,
 * rules, framework, stream; docs/reference/SCHEDULER-API.md has their answers.
 * While no leader is known a request is held at most API_HOLD_MS; then 307 or 503.
 * A call whose command was proposed is never answered 307: an unknown outcome is 503. While leadership is handed over
 * calls and writes are held as if no leader were known.
 *
 * A GET of a Mesos path with the header `Conclave-Read: local` is answered by any master as it stands;
 * `Conclave-Read: linearizable` when it has applied everything that was committed before (503 if no majority answers).
 * Both answers carry Conclave-Index, the applied position. */
#ifndef CONCLAVE_SCHEDULER_API_H
#define CONCLAVE_SCHEDULER_API_H

#include "scheduler/api/call.h"

#define API_HOLD_MS  300
#define API_HELD_MAX 4096

struct api; /* opaque */

int api_open(struct master_parts *parts, struct api **ret, struct err *err);
/* Ends the event streams, and answers every new request with 503. Call it before the parts close. */
void api_stop(struct api *api);
void api_close(struct api *api, void (*closed)(void *ctx), void *ctx);
/* Call it when the loop has ended, because work on libuv's pool may end after api_close. */
void api_free(struct api *api);
int api_listen_also(struct api *api, const struct address *address, struct err *err); /* on a second port */
int api_listen_local(struct api *api, const char *path, struct err *err);
/* Call it right after each command is applied. */
void api_applied(struct api *api);
/* Ends the streams that belong to a term of leadership. */
void api_term_ended(struct api *api);
/* Samples the figures of the charts, and cuts the streams of those who may no longer read them. */
void api_tick(struct api *api, uint64_t now_ms);
/* Adds the alarms and warnings of this master. */
void api_alarms_of(const struct api *api, struct alarms *ret);
/* Asks every master for its status. `done` gets the answers, which are valid during the call. It is not called if the
 * API closes first, and nothing is started while the previous round is in progress. */
struct views;
void api_masters_poll(const struct api *api, void (*done)(void *ctx, const struct views *views), void *ctx);
/* Serves or refuses held requests, after a change of leader and at every tick. */
void api_retry_held(struct api *api, uint64_t now_ms);

#endif
