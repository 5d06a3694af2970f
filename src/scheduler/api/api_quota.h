/* SPDX-License-Identifier: Apache-2.0
 * The calls of the operator API for weights and quota, and Mesos' metrics of quota (api_quota.c). */
#ifndef CONCLAVE_SCHEDULER_API_API_QUOTA_H
#define CONCLAVE_SCHEDULER_API_API_QUOTA_H

#include "net/operator/process.h"
#include "scheduler/api/call.h"

void get_weights(struct call *call, const struct operator_call *op);
void update_weights(struct call *call, const struct operator_call *op);
void get_quota(struct call *call, const struct operator_call *op);
void update_quota(struct call *call, const struct operator_call *op);
void set_quota(struct call *call, const struct operator_call *op);
void remove_quota(struct call *call, const struct operator_call *op);

void figures_quota(struct figures *figures, const struct state *state);

#endif
