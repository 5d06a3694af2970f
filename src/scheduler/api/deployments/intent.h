/* SPDX-License-Identifier: Apache-2.0
 * Checks and completes one request of a deployment, before it enters the log. */
#ifndef CONCLAVE_SCHEDULER_API_DEPLOYMENTS_INTENT_H
#define CONCLAVE_SCHEDULER_API_DEPLOYMENTS_INTENT_H

#include "conclave/deployments.pb-c.h"
#include "scheduler/api/call.h"
#include "services/body/compose.h"
#include "services/spec/spec_order.h"
#include "wire/health/service_start.h"

typedef Conclave__Deployments__Intent Intent;
typedef Conclave__Deployments__Service IntentService;
typedef Conclave__Deployments__Report Report;

enum intent_action { ACTION_NONE, ACTION_START, ACTION_RECREATE, ACTION_RESTART, ACTION_RERUN, ACTION_RETRY };

struct submission {
    Intent *intent;
    struct compose_service *definitions; /* for each service; `spec` is NULL if it has none */
    struct buf texts;                    /* DeploymentSubmit.definitions */
};

/* Parses a request, and moves its definitions out of the intent. It reads no state. The caller frees `texts`. */
int submission_read(const struct http_request *request, struct arena *arena, struct submission *ret, struct err *err);
/* Returns the role in which a service of the request is, or will be. */
const char *submission_role(const struct state *state, const struct submission *s, size_t index);
/* Adds the facts of the definitions, and the snapshots that the x-backup settings require. */
int submission_complete(const struct call *call, struct submission *s, struct err *err);

enum intent_action intent_action(const IntentService *service);
enum condition intent_condition(const IntentService *service);

static inline bool intent_defines(const IntentService *service) {
    return service->facts != NULL;
}

#endif
