/* SPDX-License-Identifier: Apache-2.0
 * The images that the leader wants ready on agents, and what those agents have reported. Pure.
 *
 * A caller repeats prepulls_want for as long as it needs the image of a service version on an agent. An entry that
 * nobody repeats expires, and the agent then cancels the pull or releases the image. scheduler/agents/pull_requests.c
 * talks to the agents. Nothing is in the log: a new leader asks again, and the agent reports how far it has got. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_PREPULLS_H
#define CONCLAVE_SCHEDULER_PLANNER_PREPULLS_H

#include "scheduler/state/services/services.h"
#include "wire/container_values.h"

#define PREPULLS_MAX          16384
#define STANDBY_PULLS_MAX     8192 /* Updates must find room in the table, */
#define AGENT_STANDBY_MAX     128  /* and among the requests that an agent accepts. */
#define PREPULLS_LISTED       20   /* per service, in API responses */
#define PREPULL_MESSAGE_BYTES 400
#define PREPULL_CHECK_BIT     (UINT64_C(1) << 62)

enum prepull_state {
    PREPULL_PULLING,
    PREPULL_READY,
    PREPULL_FAILED,
    PREPULL_SKIPPED /* The agent cannot pull in advance, which says nothing about the image. */
};

struct prepull {
    uint64_t service, version;
    uint32_t agent;
    enum prepull_state state;
    bool blocking;                  /* A running copy is not stopped until this pull has ended. */
    bool canceled;                  /* The result has been acted on, so the next request starts a new pull. */
    bool machine_specific;          /* A failed start check may pass later, or on another machine. */
    bool provisional;               /* Such a failure may predate a setup step. */
    bool saves;                     /* The agent stores the image like a pushed one. */
    uint64_t wanted_ms, sent_ms;    /* monotonic; sent_ms is 0 before the first request */
    uint64_t created_ms, kept_ms;   /* monotonic, of prepulls_keep; 0: the agent is no standby */
    char digest[IMAGE_DIGEST_TEXT]; /* empty if unknown */
    char message[PREPULL_MESSAGE_BYTES];
};

struct prepulls {           /* all zeros is empty */
    struct prepull **items; /* sorted by version and agent */
    size_t count;
};

static inline bool prepull_is_check(const struct prepull *pull) {
    return pull->service && (pull->version & PREPULL_CHECK_BIT);
}

static inline uint64_t prepull_version(const struct prepull *pull) {
    return pull->version & ~PREPULL_CHECK_BIT;
}

/* The version must have an image. Call this at least once a second. Returns NULL if the table is full. */
struct prepull *prepulls_want(struct prepulls *table, const struct version *version, uint32_t agent, uint64_t now_ms);
/* The same for a standby machine (standby_images.h), which delays no step. Call this at least every 10 seconds. */
struct prepull *prepulls_keep(struct prepulls *table, const struct version *version, uint32_t agent, uint64_t now_ms);
/* The same for a start check (start_checks.h). Its entry has PREPULL_CHECK_BIT in `version`, and `created_ms`. */
struct prepull *prepulls_check(struct prepulls *table, const struct version *version, uint32_t agent, uint64_t now_ms);
/* Returns the version's entry after `pull`, or NULL. NULL begins. */
const struct prepull *prepulls_next(const struct prepulls *table, uint64_t version, const struct prepull *pull);
struct prepull *prepulls_find(const struct prepulls *table, uint64_t version, uint32_t agent);
/* A user's pull has no service, and a `version` that is derived from `id`. The second function returns NULL if there
 * are too many such pulls. */
struct prepull *prepulls_find_user(const struct prepulls *table, uint64_t id);
struct prepull *prepulls_add_user(struct prepulls *table, uint64_t id, uint32_t agent);
/* Removes up to `max` expired or canceled entries, and calls `release` for each of them first. */
void prepulls_expire(struct prepulls *table, uint64_t now_ms, size_t max,
                     void (*release)(void *ctx, const struct prepull *pull), void *ctx);
void prepulls_clear(struct prepulls *table);

#endif
