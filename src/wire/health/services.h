/* SPDX-License-Identifier: Apache-2.0
 * The verdicts on a service: whether it has a problem, and whether its deployment has succeeded. Pure.
 *
 * Callers only collect facts and word the result. The masters take the facts from the state, and the CLI takes them
 * from API responses, including those of older masters.
 *
 *   services.c            problems, for `status`, `ps`, `why`, the web UI, the metrics and the webhook
 *   service_exits.c       recent availability, which is one of the facts for a problem
 *   service_deployment.c  deployments, for the commands that wait and for stack revisions */
#ifndef CONCLAVE_WIRE_HEALTH_SERVICES_H
#define CONCLAVE_WIRE_HEALTH_SERVICES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SERVICE_RESTART_GRACE_MS 30000   /* a service may be down for this long while its copies are replaced */
#define SERVICE_SETTLED_MS       60000   /* a restart loop is over when a copy has stayed up for this long */
#define SERVICE_ROLLED_BACK_MS   3600000 /* a failed update is a problem for this long */

/* ---- problems ---- */

/* Open alerts store these numbers, so they must not change. */
enum severity {
    SEVERITY_NONE = 0,
    SEVERITY_WARNING = 1,     /* all copies serve, but something needs attention, such as a failed update */
    SEVERITY_DEGRADED = 2,    /* some copies do not serve, or a dependency is down */
    SEVERITY_NOT_STARTED = 3, /* no copy has run yet */
    SEVERITY_DOWN = 4,        /* no copy serves any more */
};

struct service_facts {
    uint32_t wanted;      /* copies; 0 for a job and for a stopped service */
    uint32_t confirmed;   /* ready, on a working agent */
    uint32_t unconfirmed; /* last reported as ready by an agent that is not working now */
    uint32_t unstable;    /* ready, but still in a crash loop */
    uint32_t finished;    /* exited with 0, and will not be restarted */
    uint32_t resting;     /* exited with 0, and wait for the restart delay */
    bool is_public;       /* it has a public port or a route */
    bool may_finish;      /* it is a setup step, is awaited, or is never to be restarted */
    bool needed;          /* an active service depends on it, directly or transitively */
    bool has_run;         /* a copy has ended, was lost, or has failed a health check */
    bool failing;         /* a copy fails repeatedly, or has no attempts left */
    bool held;            /* its version waits for a dependency before it may start */
    bool deploying;       /* the copies are starting because a user asked for it */
    uint64_t starting_ms; /* time since the last copy ended, or since that request */
    uint64_t deadline_ms; /* the time that a deployment may take to start a copy */

    /* The rest comes from a full diagnosis. `outage` does not depend on it. */
    bool updating;          /* an update or rollback is in progress or paused */
    bool starting;          /* its status is "starting" or "waiting" */
    bool all_ready;         /* every wanted copy receives traffic */
    bool has_fault;         /* a copy, run or update fails or is blocked */
    bool keeps_exiting;     /* see service_exit_loop */
    bool run_blocks_next;   /* a run is still active, and the latest one was skipped */
    bool invalid_labels;    /* the proxy ignores some of its labels */
    bool route_closed;      /* nothing listens on a port that the proxy connects to */
    bool dependency_down;   /* directly or transitively */
    bool failover_pending;  /* its x-failover protection is not complete */
    bool failover_at_risk;  /* that protection will not recover without help */
    bool rolled_back;       /* its last update has failed, and the previous version runs */
    uint64_t update_age_ms; /* time since that update began */
};

struct service_health {
    enum severity severity; /* Without `trouble`, it keeps an open alert open and fires no new one at once. */
    bool outage;            /* no copy serves, and a normal start does not explain it */
    bool trouble;           /* the service needs attention */
};

struct service_health service_health_of(const struct service_facts *facts);
/* Whether every copy of a public service has finished, although nothing suggests that it was meant to. */
bool service_has_quit(const struct service_facts *facts);
/* Whether it is starting or being updated. Its configuration is not judged then, or `up` would stop waiting for it. */
bool service_is_in_transition(const struct service_facts *facts);
/* Whether its own copies all work. Only then is it worth reporting that a dependency is down. */
bool service_is_complete(const struct service_facts *facts);

/* How far the last reported state of a copy can be trusted. */
enum copy_contact {
    CONTACT_CONFIRMED,
    CONTACT_UNCONFIRMED, /* it was running, but its agent is unresponsive or stalled */
    CONTACT_UNREACHABLE, /* the masters have stopped waiting for its agent */
};

/* `task_state` is a name such as "TASK_RUNNING", or NULL if the slot has never had a task. */
enum copy_contact copy_contact_of(const char *task_state, bool agent_silent);

/* ---- recent availability ---- */

#define STILL_RUNNING UINT64_MAX

struct uptime { /* of one copy, or of a service without interruption */
    uint64_t from_ms, until_ms;
    bool exited; /* by itself, with any status */
};

struct exit_history {
    struct uptime *copies; /* the current and the last ended ones, in any order */
    size_t count;
    uint64_t now_ms;
    uint64_t since_ms;  /* earlier exits do not count: the service has changed, or the history is incomplete */
    uint64_t warmup_ms; /* the time from the start of a copy until it can take over from another */
};

struct exit_loop {
    bool found;
    uint64_t uptime_ms; /* the longer of the last two */
    uint64_t steady_ms; /* the uptime that ends the loop */
};

/* Finds out whether exits keep leaving the service without a copy. Sorts the history. */
struct exit_loop service_exit_loop(const struct exit_history *history);

/* ---- deployments ---- */

enum copy_condition { /* A copy or run may have several. */
                      COPY_IS_RUNNING = 1 << 0,
                      COPY_IS_READY = 1 << 1,
                      COPY_IS_RESTING = 1 << 2,    /* a worker between two pieces of work */
                      COPY_IS_SPARE = 1 << 3,      /* a slot of a global service that needs no copy */
                      COPY_HAS_ENDED = 1 << 4,     /* in this deployment; it may be restarted */
                      COPY_STAYS_ENDED = 1 << 5,   /* it is not restarted, for any reason */
                      COPY_HAS_FINISHED = 1 << 6,  /* it has succeeded, and is not restarted */
                      COPY_HAS_FAILED = 1 << 7,    /* it has not succeeded, and is not restarted */
                      COPY_NEVER_STARTED = 1 << 8, /* it has ended before its command started */
};

struct copy_facts {
    unsigned conditions;
    uint32_t failures; /* in a row */
    uint64_t ready_ms; /* how long it has been ready */
};

/* What a command waits for. Scripts depend on these conditions, so the differences between commands must stay. */
struct deployment_rules {
    unsigned accepted, fatal; /* enum copy_condition */
    uint32_t failures_max;    /* so many are fatal when the copy has ended; 0: no limit */
    uint64_t ready_ms;        /* how long each copy must have been ready */
    uint64_t stable_ms;       /* how long the same copies must have been accepted together */
    uint64_t port_ms;         /* how long it then waits for a pending port */
};

/* For `up`, `run`, `update`, `scale`, `restart` and `rollback`. */
struct deployment_rules deployment_rules_command(bool awaits_port);
/* For the Compose commands, one for each depends_on condition. If these rules leave a deployment incomplete, those of
 * deployment_rules_command apply. */
struct deployment_rules deployment_rules_started(void);
struct deployment_rules deployment_rules_healthy(bool has_restart_policy, bool must_stay_up);
struct deployment_rules deployment_rules_completed(void);
/* For the leader's verdict on a stack revision. */
struct deployment_rules deployment_rules_revision(bool atomic, bool is_public, uint64_t monitor_ms);
/* For the leader's verdict on the temporary stack of `backup test`. */
struct deployment_rules deployment_rules_restored(bool must_stay_up);
/* Returns how long a copy must stay up at most, after a failure, under any of these rules. */
uint64_t deployment_settle_ms_max(uint64_t monitor_ms);

struct deployment_facts {
    uint32_t wanted, accepted, failed; /* copies */
    bool has_restarted;                /* a copy has failed at least once */
    bool has_surplus;                  /* a copy that was scaled away still serves */
    bool port_pending;                 /* a new copy does not listen on its port yet */
    bool needed_server_exited;         /* with status 0, although another service needs it to run */
    uint64_t stable_ms;
};

enum deployment_verdict {
    DEPLOYMENT_INCOMPLETE,
    DEPLOYMENT_SETTLING, /* it succeeds if nothing changes */
    DEPLOYMENT_SUCCEEDED,
    DEPLOYMENT_FAILED,
};

/* Judges one copy, or the run of a job. */
enum deployment_verdict copy_verdict_of(const struct deployment_rules *rules, const struct copy_facts *copy);
/* The same, and counts the copy in `facts`. */
enum deployment_verdict deployment_count(const struct deployment_rules *rules, const struct copy_facts *copy,
                                         struct deployment_facts *facts);
enum deployment_verdict deployment_verdict_of(const struct deployment_rules *rules,
                                              const struct deployment_facts *facts);

enum update_verdict { UPDATE_IS_WANTED, UPDATE_IS_PAUSED, UPDATE_WAS_ROLLED_BACK, UPDATE_WAS_SUPERSEDED };

/* Says what has become of the update to a version. `is_replaced`: the service now wants another version. */
enum update_verdict update_verdict_of(bool is_paused, bool is_replaced, bool has_failure);
/* Whether a problem with this reason code keeps copies from starting, so that a command gives them no extra time. */
bool problem_blocks_start(const char *reason_code);

#endif
