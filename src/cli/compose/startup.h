/* SPDX-License-Identifier: Apache-2.0
 * Starts services in dependency order, and decides when a Compose command has succeeded.
 *
 * As in Docker, a service only has to start, and may exit afterward. It must become healthy or complete only if another
 * service depends on that, or with --wait. Rolling updates are followed to their end by cli/service/wait.c. */
#ifndef CONCLAVE_CLI_COMPOSE_STARTUP_H
#define CONCLAVE_CLI_COMPOSE_STARTUP_H

#include "cli/compose/compose.h"
#include "cli/service/intent.h"
#include "cli/service/wait.h"

enum startup_action { STARTUP_NONE, STARTUP_START, STARTUP_RESTART };

struct startup_member {
    const char *name;
    const Conclave__Services__Spec *spec;
    enum startup_action action; /* taken once its dependencies have settled */
    bool was_active;            /* before the command */
    uint64_t known_end_ms;      /* Copies that ended until then belong to an earlier run. */
    uint64_t port_wait_ms;      /* private: when the wait for its port began */
    bool has_settled, has_failed;
};

struct startup {
    struct compose *compose;
    struct intent *intent;                     /* with which the leader takes the actions; NULL: this client does */
    bool wait;                                 /* --wait */
    bool unordered;                            /* only migrations and restart: true follow depends_on */
    uint64_t wait_timeout_s, timeout_s;        /* --wait-timeout or 0; --timeout or NO_TIMEOUT */
    const Conclave__Services__Spec *dependent; /* a further service whose conditions must be met, or NULL */
    struct startup_member members[COMPOSE_FILE_SERVICES];
    size_t count;
    uint64_t begun_ms; /* private */
};

#define STARTUP_WAIT_FLAGS(s)                                                                                          \
    COMPOSE_SWITCH("wait", (s).wait, "wait until the services are running and healthy"), {                             \
        "wait-timeout", FLAG_U64, &(s).wait_timeout_s, 0, INT32_MAX, false, "S", "maximum time to wait, in seconds"    \
    }

/* Adds the actions and the conditions to the intent, which has all members. */
void startup_describe(const struct startup *s, struct intent *intent);
/* Returns the options with which service_wait starts and awaits the members. */
struct waiting startup_waiting(struct startup *s);
/* Whether the file states a restart policy, as opposed to one that the cluster implies. */
bool startup_has_restart_policy(const struct startup *s, const struct startup_member *m);
/* Whether the service's depends_on entry for the other one has restart: true. Both are names in the file. */
bool startup_restarts_with(const struct compose *c, const char *key, const char *dependency);

#endif
