/* SPDX-License-Identifier: Apache-2.0
 * Follows a service after a change, and says how that ends. The masters carry the change out whether or not anybody
 * waits, so Ctrl-C ends only the waiting. */
#ifndef CONCLAVE_CLI_SERVICE_WAIT_H
#define CONCLAVE_CLI_SERVICE_WAIT_H

#include "cli/service/client.h"

struct awaited;

/* WAIT_FOR_PORT is like WAIT_LONGER, and also pauses the time limits of the command's other services. */
enum wait_verdict { WAIT_AS_USUAL, WAIT_LONGER, WAIT_FOR_PORT, WAIT_SUCCEEDED, WAIT_FAILED };

struct wait_hooks {
    /* Is asked first at each poll of a service that exists. Returns an enum wait_verdict or an error. */
    int (*judge)(void *ctx, struct awaited *service, const ServiceView *view);
    /* Reports the final outcome for a service. May be NULL. */
    void (*settled)(void *ctx, const char *name, bool succeeded);
    void *ctx;
    /* Reports time that was spent waiting for a dependency's port, and counts toward no limit. May be NULL. */
    void (*paused)(void *ctx, uint64_t ms);
    /* Returns what `judge` would still have to do itself, or NULL. May be NULL. */
    const char *(*undone)(void *ctx);
};

struct waiting {
    bool detach;
    uint64_t ms;     /* 0: not given */
    bool hands_over; /* Other services are removed afterward, so new copies get time to open their public ports. */
    struct wait_hooks hooks; /* optional */
};

#define WAITING_FLAGS(w)                                                                                               \
    {"detach,d", FLAG_BOOL, &(w).detach, 0, 0, false, "", "return immediately without waiting"}, {                     \
        "wait", FLAG_TIME, &(w).ms, 1, SPEC_TIME_MAX_MS, false, "DURATION",                                            \
            "time to wait for copies to become ready; does not apply to rolling updates (default: 10s)"                \
    }

struct awaited {
    const char *name;
    uint64_t version;       /* that is to run; 0: the copies are to end */
    bool absent;            /* it did not exist when the command began */
    bool count_only;        /* its update was paused before, so only the number of copies is awaited */
    const uint32_t *count;  /* that the command has set, or NULL */
    const char *old_digest; /* of a restart that resolves the image tag again, or NULL */
};

/* Waits for all services at once. Returns 0, an error, or 1 after saying why one of them is not as it should be. */
int service_wait(struct service_client *c, const struct waiting *how, const struct awaited *services, size_t count);

/* The same in steps, for a caller that has its own loop. `how` must outlive the result. */
struct service_watch *service_watch_begin(struct service_client *c, const struct waiting *how,
                                          const struct awaited *services, size_t count);
/* Polls each unsettled service once. Returns whether the wait is over. */
bool service_watch_poll(struct service_watch *all);
/* Frees the watch. Returns 0, an error, or 1 if a service has failed. */
int service_watch_end(struct service_watch *all);

/* Warns if a service that meets a command's conditions may not be serving. */
void service_doubt_warn(const ServiceRow *s);

#endif
