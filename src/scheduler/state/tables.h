/* SPDX-License-Identifier: Apache-2.0
 * Declares the tables of the replicated state. A new table needs an entry here and its own module, such as
 * services/pulled_tags.h. Storage, cleanup, snapshots, the hash, size accounting, `state show` and `state diff` follow
 * from the entry. Agents, frameworks, roles and tasks have their own code, which is tuned for launching tasks.
 *
 * TABLE(number, name, FIELDS, type, size, summary, member, last, hooks...)
 *   number   the record kind in snapshots; use the next free number
 *   FIELDS   the name in uppercase: LOCK declares RECORD_LOCK, and uses the module's field list LOCK_RECORD
 *   type     a struct that starts with those fields, of which the first is `number`, and has a `tally`
 *   size     how a record counts against the limits: SMALL, LARGE, PARSED or EXEMPT (bounds.c)
 *   summary  the fields that `conclave state show` prints in a list
 *   member   the name of the table in struct state
 *   last     the member of struct state that holds the highest record number in use so far
 *   hooks    initializers of struct table_hooks (table_hooks.c), or NO_HOOKS
 * INDEX(name) adds a struct map to struct state. The module fills the map, and the state frees it.
 * COUNTER(number, name, U64) appends a field to GLOBALS_RECORD, which also lists the counters of older tables.
 *
 * Append new entries. The loader links the tables in this order, and the order of counters is part of the format. */
#ifndef CONCLAVE_SCHEDULER_STATE_TABLES_H
#define CONCLAVE_SCHEDULER_STATE_TABLES_H

#define STATE_TABLES(TABLE, INDEX, COUNTER)                                                                            \
    TABLE(12, principal, PRINCIPAL, struct principal, LARGE, "kind rights", principals, principal_last,                \
          .link = principals_link)                                                                                     \
    INDEX(principal_names)                                                                                             \
    TABLE(13, audit, AUDIT, struct audit, LARGE, "principal action", audits, audit_last, NO_HOOKS)                     \
    TABLE(14, join_token, JOIN_TOKEN, struct join_token, LARGE, "agent expires_wall_ms member", join_tokens,           \
          join_token_last, NO_HOOKS)                                                                                   \
    TABLE(18, maintenance, MAINTENANCE, struct maintenance, LARGE, "hostname ip start_ns down", maintenances,          \
          maintenance_last, .link = maintenance_link, .check = maintenance_fault)                                      \
    INDEX(maintenance_names)                                                                                           \
    TABLE(21, secret, SECRET, struct secret, LARGE, "role name version kind", secrets, secret_last, .put = secret_put, \
          .link = secrets_link, .check = secrets_fault)                                                                \
    INDEX(secret_names) /* of the newest versions */                                                                   \
    TABLE(9, service, SERVICE, struct service, LARGE, "revision count version stopped", services, service_last,        \
          .put = service_put, .release = service_release, .link = services_link, .check = services_fault)              \
    INDEX(service_names)                                                                                               \
    INDEX(service_roles) /* by role name: its inner framework, and how many services that has */                       \
    TABLE(10, version, VERSION, struct version, PARSED, "service ordinal failure", versions, version_last,             \
          .release = version_release)                                                                                  \
    INDEX(app_labels) /* services/app_labels.h */                                                                      \
    TABLE(11, slot, SLOT, struct slot, SMALL, "service index attempt task version", slots, slot_last, .put = slot_put) \
    INDEX(slot_tasks)                                                                                                  \
    TABLE(30, stack, STACK, struct stack_record, LARGE, "role name removed_wall_ms", stacks, stack_last,               \
          .link = stacks_link, .check = stacks_fault)                                                                  \
    INDEX(stack_names)                                                                                                 \
    TABLE(31, revision, REVISION, struct revision, LARGE, "stack ordinal action status user", revisions,               \
          revision_last, NO_HOOKS)                                                                                     \
    TABLE(32, saved_version, SAVED_VERSION, struct version, PARSED, "role name ordinal", saved_versions, version_last, \
          .release = version_release)                                                                                  \
    TABLE(27, lock, LOCK, struct lock, SMALL, "name lease_ms machine", locks, task_next - 1, .link = locks_link,       \
          .check = locks_fault)                                                                                        \
    INDEX(lock_names)                                                                                                  \
    TABLE(29, notice, NOTICE, struct notice, LARGE, "kind name told end", notices, message_last,                       \
          .check = notices_fault)                                                                                      \
    TABLE(16, volume, VOLUME, struct volume, LARGE, "role name machine generation phase", volumes, volume_last,        \
          .put = volume_put, .release = volume_release_groups, .link = volumes_link, .check = volumes_fault)           \
    INDEX(volume_places)                                                                                               \
    INDEX(volume_families)                                                                                             \
    INDEX(volume_homes)                                                                                                \
    TABLE(17, claim, CLAIM, struct claim, SMALL, "volume service index slot", claims, claim_last, NO_HOOKS)            \
    INDEX(claim_keys)                                                                                                  \
    TABLE(19, block, BLOCK, struct address_block, SMALL, "agent base host publishes", blocks, block_last,              \
          .link = networks_link, .check = networks_fault)                                                              \
    INDEX(block_bases)                                                                                                 \
    TABLE(20, lease, LEASE, struct lease, SMALL, "address task service", leases, lease_last, NO_HOOKS)                 \
    INDEX(lease_addresses)                                                                                             \
    INDEX(lease_tasks)                                                                                                 \
    INDEX(lease_services)                                                                                              \
    TABLE(22, operation, OPERATION, struct operation_record, LARGE, "framework id agent_id type", operations,          \
          operation_last, .link = operations_link, .check = operations_fault)                                          \
    INDEX(operation_ids)                                                                                               \
    TABLE(23, batch, BATCH, struct batch, PARSED, "name framework launches held cancelled", batches, batch_last,       \
          .release = batch_release, .link = batches_link, .check = batches_fault)                                      \
    TABLE(24, batch_part, BATCH_PART, struct batch_part, LARGE, "batch first", batch_parts, batch_part_last, NO_HOOKS) \
    TABLE(25, batch_input, BATCH_INPUT, struct batch_input, LARGE, "batch first", batch_inputs, batch_input_last,      \
          .release = batch_input_release)                                                                              \
    TABLE(26, batch_note, BATCH_NOTE, struct batch_note, LARGE, "batch place attempt cause machine", batch_notes,      \
          batch_note_last, NO_HOOKS)                                                                                   \
    TABLE(28, image, IMAGE, struct image, LARGE, "role name digest bytes", images, image_last, .check = images_fault)  \
    TABLE(33, pulled_tag, PULLED_TAG, struct pulled_tag, LARGE, "role stack image digest", pulled_tags,                \
          pulled_tag_last, .check = pulled_tags_fault)                                                                 \
    COUNTER(713, pulled_tag_last, U64)                                                                                 \
    TABLE(34, idempotency_key, IDEMPOTENCY_KEY, struct idempotency_key, EXEMPT, "user created_ms", idempotency_keys,   \
          idempotency_key_last, .release = idempotency_key_release, .link = idempotency_keys_link,                     \
          .check = idempotency_keys_fault)                                                                             \
    INDEX(idempotency_ids)                                                                                             \
    INDEX(idempotency_users) /* the oldest key of each user */                                                         \
    COUNTER(910, idempotency_key_last, U64)                                                                            \
    COUNTER(911, idempotency_bytes, U64)                                                                               \
    COUNTER(912, idempotency_evictions, U64)                                                                           \
    COUNTER(913, idempotency_complete_ms, U64) /* no key from this cluster time on has expired or was ignored */       \
    TABLE(35, retired_service, RETIRED_SERVICE, struct retired_name, EXEMPT, "name revision", retired_services,        \
          retired_name_last, .link = retired_names_link)                                                               \
    TABLE(36, retired_stack, RETIRED_STACK, struct retired_name, EXEMPT, "role name revision", retired_stacks,         \
          retired_name_last, NO_HOOKS)                                                                                 \
    INDEX(retired_names)                                                                                               \
    COUNTER(914, retired_name_last, U64)                                                                               \
    COUNTER(915, service_revision_floor, U64)                                                                          \
    COUNTER(916, stack_revision_floor, U64)                                                                            \
    TABLE(37, point, POINT, struct point, SMALL, "role name machine kind cause", points, point_last,                   \
          .link = points_link, .check = points_fault)                                                                  \
    INDEX(point_ids)                                                                                                   \
    INDEX(point_names) /* the first point of each volume name */                                                       \
    INDEX(point_homes) /* the first point of each agent, and the first backup of each volume mark */                   \
    COUNTER(940, point_last, U64)                                                                                      \
    TABLE(38, protection, PROTECTION, struct protection, SMALL, "role name enabled schedule", protections,             \
          protection_last, .link = protections_link, .check = protections_fault)                                       \
    INDEX(protection_names)                                                                                            \
    COUNTER(941, protection_last, U64)                                                                                 \
    TABLE(39, volume_job, VOLUME_JOB, struct volume_job, EXEMPT, "role stack cause phase", volume_jobs,                \
          volume_job_last, .check = volume_jobs_fault)                                                                 \
    TABLE(40, volume_job_item, VOLUME_JOB_ITEM, struct volume_job_item, EXEMPT, "job name machine", volume_job_items,  \
          volume_job_item_last, NO_HOOKS)                                                                              \
    COUNTER(942, volume_job_last, U64)                                                                                 \
    COUNTER(943, volume_job_item_last, U64)                                                                            \
    COUNTER(944, volume_jobs_active, U64)                                                                              \
    TABLE(41, backup_target, BACKUP_TARGET, struct backup_target, EXEMPT, "url schedule restore_pending",              \
          backup_targets, backup_target_last, .link = backups_link, .check = backups_fault)                            \
    TABLE(42, backup_repository, BACKUP_REPOSITORY, struct backup_repository, EXEMPT, "role work machine",             \
          backup_repositories, backup_repository_last, NO_HOOKS)                                                       \
    INDEX(backup_roles)                                                                                                \
    TABLE(43, cluster_backup, CLUSTER_BACKUP, struct cluster_backup, EXEMPT, "wall_ms volumes images",                 \
          cluster_backups, cluster_backup_last, NO_HOOKS)                                                              \
    TABLE(44, image_backup, IMAGE_BACKUP, struct image_backup, SMALL, "role digest", image_backups, image_backup_last, \
          NO_HOOKS)                                                                                                    \
    INDEX(image_backup_keys)                                                                                           \
    COUNTER(960, backup_target_last, U64)                                                                              \
    COUNTER(961, backup_repository_last, U64)                                                                          \
    COUNTER(962, cluster_backup_last, U64)                                                                             \
    COUNTER(963, image_backup_last, U64)                                                                               \
    COUNTER(964, backup_run_last, U64)                                                                                 \
    COUNTER(965, rehearsal, FLAG) /* the cluster was restored as a rehearsal, and never acts as production */          \
    TABLE(45, incident_entry, INCIDENT_ENTRY, struct incident_entry, EXEMPT, "kind name cause active",                 \
          incident_entries, incident_entry_last, .check = incident_entries_fault)                                      \
    COUNTER(1150, incident_entry_last, U64)                                                                            \
    TABLE(46, drill, DRILL, struct drill, EXEMPT, "kind target phase result", drills, drill_last,                      \
          .check = drills_fault)                                                                                       \
    COUNTER(1160, drill_last, U64)                                                                                     \
    TABLE(47, deployment, DEPLOYMENT, struct deployment_record, EXEMPT, "role source user phase", deployments,         \
          deployment_last, .link = deployments_link, .check = deployments_fault)                                       \
    INDEX(deployment_stacks) /* the latest active deployment of each stack */                                          \
    TABLE(48, deployment_part, DEPLOYMENT_PART, struct deployment_part, LARGE, "deployment first", deployment_parts,   \
          deployment_part_last, NO_HOOKS)                                                                              \
    COUNTER(1410, deployment_last, U64)                                                                                \
    COUNTER(1411, deployment_part_last, U64)                                                                           \
    COUNTER(1412, deployments_active, U64)                                                                             \
    TABLE(49, mirror, MIRROR, struct mirror, SMALL, "point machine phase", mirrors, mirror_last, .link = mirrors_link, \
          .check = mirrors_fault)                                                                                      \
    INDEX(mirror_homes) /* the first mirror of each agent */                                                           \
    COUNTER(1510, mirror_last, U64)                                                                                    \
    TABLE(50, evicted_point, EVICTED_POINT, struct evicted_point, EXEMPT, "role name machine", evicted_points,         \
          evicted_point_last, NO_HOOKS)                                                                                \
    COUNTER(1511, evicted_point_last, U64)                                                                             \
    TABLE(51, certificate, CERTIFICATE, struct certificate, LARGE, "name role source expires_wall_ms", certificates,   \
          certificate_last, .link = certificates_link, .check = certificates_fault)                                    \
    INDEX(certificate_names)                                                                                           \
    COUNTER(1600, certificate_last, U64)                                                                               \
    COUNTER(1601, certificate_revision, U64)                                                                           \
    TABLE(52, acme_account, ACME_ACCOUNT, struct acme_account, EXEMPT, "server email", acme_accounts,                  \
          acme_account_last, NO_HOOKS)                                                                                 \
    COUNTER(1602, acme_account_last, U64)                                                                              \
    TABLE(53, cluster_op, CLUSTER_OP, struct cluster_op, EXEMPT, "kind target status message", cluster_ops,            \
          cluster_op_last, .check = cluster_ops_fault)                                                                 \
    COUNTER(1700, cluster_op_last, U64)                                                                                \
    COUNTER(1701, cluster_op_running, U64) /* the operation that the leader drives; 0: none */                         \
    TABLE(54, seal_key, SEAL_KEY, struct seal_key, EXEMPT, "id phase", seal_keys, seal_key_last,                       \
          .check = seal_keys_fault)                                                                                    \
    COUNTER(1750, seal_key_last, U64)                                                                                  \
    TABLE(55, earlier_backups, EARLIER_BACKUPS, struct earlier_backups, EXEMPT, "generation replaced_wall_ms",         \
          earlier_backups, earlier_backups_last, NO_HOOKS)                                                             \
    COUNTER(1751, earlier_backups_last, U64)

#define TABLES_SKIP(...)
#define TABLES(X)         STATE_TABLES(X, TABLES_SKIP, TABLES_SKIP)
#define TABLE_INDEXES(X)  STATE_TABLES(TABLES_SKIP, X, TABLES_SKIP)
#define TABLE_COUNTERS(X) STATE_TABLES(TABLES_SKIP, TABLES_SKIP, X)

#endif

/* The modules depend on the list above, so state_private.h includes this file a second time to get them. */
#ifdef TABLES_WITH_MODULES
#include "scheduler/state/backups/backup_records.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/drills.h"
#include "scheduler/state/images.h"
#include "scheduler/state/incidents/history.h"
#include "scheduler/state/join_tokens.h"
#include "scheduler/state/keys/seal_keys.h"
#include "scheduler/state/maintenance.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/notices.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "scheduler/state/points/point_records.h"
#include "scheduler/state/principals.h"
#include "scheduler/state/requests/idempotency.h"
#include "scheduler/state/requests/retired_names.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/services/deployments.h"
#include "scheduler/state/services/locks.h"
#include "scheduler/state/services/pulled_tags.h"
#include "scheduler/state/services/services.h"
#include "scheduler/state/services/stacks.h"
#include "scheduler/state/sites/certificates.h"
#include "scheduler/state/stock.h"
#include "scheduler/state/volumes/volumes.h"
#endif
