/* SPDX-License-Identifier: Apache-2.0
 * The handlers that routes.c names. Each answers its call's exchange, now or later. */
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
void admin_maintenance(struct call *call); /* api_maintenance.c */

void api_weights(struct call *call); /* api_quota.c */
void api_quota(struct call *call);
void roles_change(struct call *call); /* for admin_roles */

void api_page(struct call *call);  /* api_page.c */
void api_index(struct call *call); /* api_index.c */
void api_health(struct call *call);
void api_ready(struct call *call);

void api_metrics(struct call *call); /* metrics.c */
void api_metrics_snapshot(struct call *call);

void admin_services(struct call *call); /* api_services.c */
void admin_overview(struct call *call);
void admin_http_sd(struct call *call);
void admin_traefik(struct call *call);
void admin_stacks(struct call *call);
void admin_deployments(struct call *call);
void api_metrics_services(struct call *call);

void admin_secrets(struct call *call); /* api_secrets.c */
void admin_config_url(struct call *call);
void admin_volumes(struct call *call); /* api_volumes.c */
void admin_unknown_replicas(struct call *call);

void admin_images(struct call *call);       /* api_images.c */
void admin_image_upload(struct call *call); /* api_image_upload.c */

void api_reserve(struct call *call); /* api_reservations.c */
void api_unreserve(struct call *call);
void api_create_volumes(struct call *call);
void api_destroy_volumes(struct call *call);
void admin_reservations(struct call *call);
void operator_convert(struct call *call, const struct operator_call *op); /* the same as calls of the operator API */

void admin_status(struct call *call); /* api_admin.c: /conclave/v1, like the following */
void admin_hash(struct call *call);
void admin_log(struct call *call);
void admin_agents(struct call *call);
void admin_frameworks(struct call *call);
void admin_tasks(struct call *call);
void admin_machines(struct call *call);
void admin_survival(struct call *call);
void admin_demand(struct call *call);
void admin_roles(struct call *call);
void admin_framework_why(struct call *call);
void admin_masters(struct call *call); /* api_masters.c */
void admin_series(struct call *call);  /* series.c */
void admin_diff(struct call *call);    /* api_diff.c */
void sandbox_read(struct call *call);  /* api_sandbox.c */
void sandbox_browse(struct call *call);
void sandbox_download(struct call *call);
void sandbox_times(struct call *call);
void sandbox_tasks(struct call *call);
void sandbox_usage(struct call *call);
void sandbox_exec(struct call *call);
void admin_volume_files(struct call *call); /* api_volume_files.c */
void sandbox_stats(struct call *call);
void admin_config(struct call *call);      /* api_config.c */
void admin_ca(struct call *call);          /* api_join.c */
void admin_join(struct call *call);        /* api_join.c */
void admin_join_tokens(struct call *call); /* api_join_tokens.c */
void admin_members(struct call *call);     /* api_members.c */
void admin_command(struct call *call);     /* api_operate.c */
void admin_brake(struct call *call);       /* api_operate.c */
void admin_users(struct call *call);       /* api_users.c */
void admin_whoami(struct call *call);
void admin_audit(struct call *call);
void admin_events(struct call *call); /* event_streams.c */
void admin_read(struct call *call);   /* api_files.c: what back-ups need */
void admin_snapshots(struct call *call);
void admin_snapshot(struct call *call);
void admin_archive(struct call *call); /* api_archive.c */

/* Proposes the request's body as a command of this type, and answers with its outcome. In api_operate.c. */
void command_serve(struct call *call, enum command_type type);

/* batches/routes.c */
void admin_batches(struct call *call);

#endif
