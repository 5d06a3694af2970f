/* SPDX-License-Identifier: Apache-2.0
 * Answers a call with what the leader or an agent answers, so that a client needs to reach only one master.
 *
 * A master shows its certificate and names the principal that it has checked. It never hands a secret on.
 *
 * Each kind has its own bound, so slow downloads cannot hold up a change. The bound is shares_relays, but at most
 * RELAYS_MAX. A call beyond it gets 503. */
#ifndef CONCLAVE_SCHEDULER_API_RELAY_H
#define CONCLAVE_SCHEDULER_API_RELAY_H

#include "scheduler/api/call.h"

struct relays *relays_new(void); /* Returns NULL without memory. */
void relays_free(struct relays *relays);

/* Whether another master has handed this request on. */
bool relay_brought(const struct http_request *request);
/* Hands a change to the leader. It is 503 if the leader does not answer, and the text says whether it may have
 * happened. A request is handed on at most once. */
void relay_change(const struct call *call, const char *leader);
/* Gives up the changes that wait for a former leader, with an unknown outcome. One that is frozen or cut off would keep
 * their clients waiting long after `leader_id` has taken over. */
void relays_tick(struct relays *relays, uint64_t leader_id, uint64_t now_ms);
/* Hands a read to the leader. Calls `here` instead, now or later, if this master leads or no leader answers. */
void relay_read(struct call *call, void (*here)(struct call *call));
/* Gets `target` from another master in this master's own name, which has the right to view; or answers 502. */
void relay_member(const struct call *call, const char *member, const char *target);
/* Hands any request of the admin socket to another master, and its answer back unchanged, also a stream. */
void relay_local(const struct call *call, const char *member);
/* Does the same for a request with MASTER_TARGET_HEADER. Responds with 502 unless both of the following hold. */
void relay_targeted(const struct call *call, const char *target);
/* Returns whether a current member advertises this HOST:PORT. */
bool relay_is_member(const struct leader *lead, const char *address);
/* Returns whether this master can relay the caller's requests to other members now. */
bool relay_is_available(const struct call *call);
/* Gets `target` from an agent, or answers 502. With a file name the answer is a download of any length. */
void relay_agent(const struct call *call, const struct agent *agent, const char *target, const char *file_name);
/* Hands a packed call of wire/nested_call.h to an agent, with the rights of the caller, or of a job's submitter. The
 * answer is in JSON. */
void relay_exec(const struct call *call, const struct agent *agent, const struct buf *body, bool streams);
/* Hands a save or a piece of a load to an agent, at full speed. With a file name the answer is a download. */
void relay_volume(const struct call *call, const struct agent *agent, const char *target, const char *file_name);
/* Hands a change with an empty or JSON body to an agent. */
void relay_agent_change(const struct call *call, const struct agent *agent, const char *target);
/* Hands a request of a push to an agent in the same way. */
void relay_image(const struct call *call, const struct agent *agent, const char *target);

#endif
