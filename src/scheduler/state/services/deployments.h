/* SPDX-License-Identifier: Apache-2.0
 * The records of deployments (docs/internals/DESIGN-STACK-REVISIONS.md). Pure.
 *
 * A deployment is everything that one command does to a stack. The client submits it, and the leader carries it out
 * (api/deployments). Apply does not read the intent. It guarantees that phases only advance, that a change and its
 * progress are recorded together, and that a deployment that fails before its switch leaves nothing staged. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_DEPLOYMENTS_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_DEPLOYMENTS_H

#include "scheduler/state/secrets.h"
#include "scheduler/state/services/services.h"

#define DEPLOYMENTS_LEVEL       6
#define DEPLOYMENTS_ACTIVE_MAX  1024
#define DEPLOYMENTS_MAX         2048
#define DEPLOYMENTS_BYTES_MAX   (32u << 20) /* of all records, without their definitions */
#define DEPLOYMENT_KEEP_MS      600000      /* after its end */
#define DEPLOYMENT_SERVICES_MAX 10000
#define DEPLOYMENT_INTENT_MAX   (2u << 20)
#define DEPLOYMENT_REPORT_MAX   (256u << 10)
#define DEPLOYMENT_TEXT_MAX     1000

/* The log stores these numbers. A deployment skips the phases in which it has nothing to do. */
enum deployment_phase {
    DEPLOY_STAGING = 1, /* the client is still uploading */
    DEPLOY_CHECKING,
    DEPLOY_SNAPSHOTTING,
    DEPLOY_STOPPING,
    DEPLOY_RENEWING,  /* deletes the volumes that the new copies must not find */
    DEPLOY_PREPARING, /* starts the unchanged dependencies of changed services */
    DEPLOY_SWITCHING,
    DEPLOY_CLEANING,  /* deletes the volumes of removed services */
    DEPLOY_DEPLOYING, /* takes the actions */
    DEPLOY_RELEASING, /* after a failure, starts what was stopped for the switch */
    DEPLOY_DONE,
    DEPLOY_FAILED
};

enum deployment_mark { /* of one service; the log stores these bits */
                       MARK_STOP_SENT = 1 << 0,
                       MARK_WAS_ACTIVE = 1 << 1, /* so a failure starts it again */
                       MARK_STOPPED = 1 << 2,
                       MARK_SWITCHED = 1 << 3,
                       MARK_ACTION_BEGUN = 1 << 4,   /* it was stopped or scaled for its action */
                       MARK_ACTION_RESUMED = 1 << 5, /* the job is enabled, and its run is still to be started */
                       MARK_ACTED = 1 << 6,
                       MARK_SKIPPED = 1 << 7,
};

#define DEPLOYMENT_RECORD(X)                                                                                           \
    X(1, number, U64)                                                                                                  \
    X(2, ticket, U64)                                                                                                  \
    X(3, user, TEXT) /* the steps have this user's permissions */                                                      \
    X(4, role, TEXT) /* of its first service */                                                                        \
    X(5, source, TEXT)                                                                                                 \
    X(6, phase, U32)    /* enum deployment_phase */                                                                    \
    X(7, intent, BLOB)  /* conclave.deployments.Intent, without the definitions */                                     \
    X(8, entries, BLOB) /* a struct deployment_entry for each service of the intent */                                 \
    X(9, cursor, U32)   /* the snapshots, settings and volumes that are done, counted in that order */                 \
    X(10, job, U64)     /* the ID of the snapshot at the cursor, or 0 */                                               \
    X(11, report, BLOB) /* conclave.deployments.Report */                                                              \
    X(12, switched, FLAG)                                                                                              \
    X(13, failure, TEXT)                                                                                               \
    X(14, failed_phase, U32)                                                                                           \
    X(15, failure_status, U32) /* the HTTP status and the error code of a rejected step */                             \
    X(16, failure_code, TEXT)                                                                                          \
    X(17, created_wall_ms, U64)                                                                                        \
    X(18, ended_ms, U64) /* in cluster time */

struct deployment_record {
    DEPLOYMENT_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

/* The definitions of one request. They are separate because they are large, and are not needed after the switch. */
#define DEPLOYMENT_PART_RECORD(X)                                                                                      \
    X(1, number, U64)                                                                                                  \
    X(2, deployment, U64)                                                                                              \
    X(3, first, U32)        /* the index of its first service in the intent */                                         \
    X(4, definitions, BLOB) /* one terminated text for each service; "" if it has none */

struct deployment_part {
    DEPLOYMENT_PART_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

#define DEPLOYMENT_ENTRY_BYTES 17

struct deployment_entry {
    uint8_t marks;              /* enum deployment_mark */
    uint64_t revision, version; /* of the service after the deployment's last change to it, or 0 */
};

/* Each returns NULL if there is none. A walk begins with 0. */
const struct deployment_record *state_deployment(const struct state *state, uint64_t number);
const struct deployment_record *state_deployment_next(const struct state *state, uint64_t number);
const struct deployment_part *deployment_part_next(const struct state *state, uint64_t deployment, uint64_t number);
/* Returns the latest deployment of the stack that still has steps to take. */
const struct deployment_record *stack_active_deployment(const struct state *state, const char *role, const char *stack);
/* Whether a deployment that has not reached its switch has uploaded the secret. */
bool deployment_stages_secret(const struct state *state, const struct secret *secret);
/* Whether a stop is final, and another deployment may be about to start the service. `step` is the stop's, or NULL. */
bool stop_overtakes_deployment(const struct state *state, const struct service *service,
                               const Conclave__Log__DeploymentStep *step);
/* Returns the name of the phase that the stack's change is in, or NULL if it is not being changed. */
const char *stack_phase_name(const struct state *state, const char *role, const char *stack);

static inline bool deployment_is_active(const struct deployment_record *d) {
    return d->phase < DEPLOY_DONE;
}

/* Before its switch, only a deployment that has definitions starts what it stops. */
static inline bool deployment_awaits_switch(const struct state *state, const struct deployment_record *d) {
    return deployment_part_next(state, d->number, 0) != NULL;
}

static inline uint32_t deployment_size(const struct deployment_record *d) {
    return (uint32_t)(d->entries.len / DEPLOYMENT_ENTRY_BYTES);
}

struct deployment_entry deployment_entry(const struct deployment_record *d, uint32_t index);
/* Whether the deployment may have stopped the service for a step that has not followed yet. */
bool deployment_entry_is_held(struct deployment_entry entry);
const char *deployment_phase_name(uint32_t phase);

/* ---- for apply and tables.h ---- */

void deployment_entry_set(struct deployment_record *d, uint32_t index, struct deployment_entry entry);
/* Sets the stack that shows the deployment's phase. `source` may be NULL. */
void deployment_stack_set(struct state *state, struct deployment_record *d, const char *role, const char *source);
/* Enters a later phase, and drops the definitions once they are no longer needed. */
void deployment_phase_enter(struct state *state, struct deployment_record *d, enum deployment_phase phase);
/* Keeps the first failure, and lets the leader release what it has stopped. */
void deployment_fail(struct state *state, struct deployment_record *d, const char *failure);
/* A restored cluster must not go on with what was being deployed or removed at the time of its backup. */
void deployments_begin_incarnation(struct state *state);
const char *deployments_link(struct state *state);
const char *deployments_fault(const struct state *state);

#endif
