/* SPDX-License-Identifier: Apache-2.0
 * The handlers that routes.c and net/api/operations.def name. Each answers its call's exchange, now or later. */
#ifndef CONCLAVE_SCHEDULER_API_HANDLERS_H
#define CONCLAVE_SCHEDULER_API_HANDLERS_H

#include "net/operator/call.h"
#include "scheduler/api/call.h"

void api_scheduler(struct call *call); /* api_scheduler.c: the calls of frameworks */

void api_state(struct call *call); /* api_legacy.c: what tools of Mesos read */
void api_state_summary(struct call *call);
void api_slaves(struct call *call);
void api_frameworks(struct call *call);
void api_tasks(struct call *call);
void api_version(struct call *call);
void api_redirect(struct call *call);
void api_roles(struct call *call);
void api_flags(struct call *call);
void api_files_read(struct call *call);
void api_files_browse(struct call *call);
void api_files_download(struct call *call);
void api_files_debug(struct call *call);
void api_unbuilt(struct call *call);

void api_operator(struct call *call); /* api_operator.c */
void api_teardown(struct call *call);

void api_maintenance_schedule(struct call *call); /* api_maintenance_mesos.c */
void api_maintenance_status(struct call *call);
void api_machine_down(struct call *call);
void api_machine_up(struct call *call);

void api_weights(struct call *call); /* api_quota.c */
void api_quota(struct call *call);

void api_page(struct call *call);  /* api_page.c */
void api_index(struct call *call); /* api_index.c */
void api_health(struct call *call);
void api_ready(struct call *call);

void api_metrics(struct call *call); /* metrics.c */
void api_metrics_snapshot(struct call *call);

void api_metrics_services(struct call *call);

void api_reserve(struct call *call); /* api_reservations.c */
void api_unreserve(struct call *call);
void api_create_volumes(struct call *call);
void api_destroy_volumes(struct call *call);
void operator_convert(struct call *call, const struct operator_call *op); /* the same as calls of the operator API */

#define OPERATION(id, method, path, permission, level, resend, handler, ...) void handler(struct call *call);
#include "net/api/operations.def"

#endif
