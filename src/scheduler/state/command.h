/* SPDX-License-Identifier: Apache-2.0
 * One replicated command, and the table of all of them.
 *
 * A command is checked once where it is made (leader_propose), and once on every replica. state_admit decodes the
 * commands of an entry into a batch, and state_apply takes them one by one. Nobody looks at the bytes again.
 *
 * Decoding is total: any bytes give a command, ERR_INCOMPATIBLE (a field or command this program does not know: the
 * replica must stop) or ERR_CORRUPT. The commands of one entry never take more than COMMAND_ARENA_MAX bytes of memory.
 *
 * A new command needs its message and field in log.proto, and a line in COMMANDS with its feature level. It also needs
 * an apply function in apply_*.c, or the build does not link. To add a field to a command that is there: a line in
 * LEVEL_FIELDS. level.h says who checks the levels. */
#ifndef CONCLAVE_SCHEDULER_COMMAND_H
#define CONCLAVE_SCHEDULER_COMMAND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "conclave/log.pb-c.h"
#include "scheduler/state/level.h"

#define COMMAND_BYTES_MAX (1u << 20)
#define COMMAND_ARENA_MAX (64u << 20)

#define MEMBER_REPLACE_LEVEL      4
#define MEMBER_REPLACE_STEP(step) CONCLAVE__LOG__MEMBER_REPLACE__STEP__##step

/* X(field of Command, message type, feature level) */
#define COMMANDS(X)                                                                                                    \
    X(leader_started, LeaderStarted, 1)                                                                                \
    X(config_set, ConfigSet, 1)                                                                                        \
    X(framework_subscribe, FrameworkSubscribe, 1)                                                                      \
    X(framework_disconnected, FrameworkDisconnected, 1)                                                                \
    X(framework_expire, FrameworkExpire, 1)                                                                            \
    X(framework_teardown, FrameworkTeardown, 1)                                                                        \
    X(framework_suppress, FrameworkSuppress, 1)                                                                        \
    X(accept, Accept, 1)                                                                                               \
    X(task_kill, TaskKill, 1)                                                                                          \
    X(task_report, TaskReport, 1)                                                                                      \
    X(task_acknowledge, TaskAcknowledge, 1)                                                                            \
    X(task_vanished, TaskVanished, 1)                                                                                  \
    X(agent_register, AgentRegister, 1)                                                                                \
    X(agent_returned, AgentReturned, 1)                                                                                \
    X(agent_unreachable, AgentUnreachable, 1)                                                                          \
    X(agent_gone, AgentGone, 1)                                                                                        \
    X(framework_sweep, FrameworkSweep, 1)                                                                              \
    X(member_add, MemberAdd, 1)                                                                                        \
    X(join_token_add, JoinTokenAdd, 1)                                                                                 \
    X(join_token_revoke, JoinTokenRevoke, 1)                                                                           \
    X(member_join, MemberJoin, 1)                                                                                      \
    X(member_promoted, MemberPromoted, 1)                                                                              \
    X(member_remove, MemberRemove, 1)                                                                                  \
    X(member_request, MemberRequest, 1)                                                                                \
    X(principal_add, PrincipalAdd, 1)                                                                                  \
    X(principal_rights, PrincipalRights, 1)                                                                            \
    X(principal_secret, PrincipalSecret, 1)                                                                            \
    X(principal_remove, PrincipalRemove, 1)                                                                            \
    X(principals_confirm, PrincipalsConfirm, 1)                                                                        \
    X(agent_expire, AgentExpire, 1)                                                                                    \
    X(agent_forget, AgentForget, 1)                                                                                    \
    X(agent_revoke, AgentRevoke, 1)                                                                                    \
    X(agent_drain, AgentDrain, 1)                                                                                      \
    X(agent_undrain, AgentUndrain, 1)                                                                                  \
    X(agent_evict, AgentEvict, 1)                                                                                      \
    X(service_put, ServicePut, 1)                                                                                      \
    X(service_scale, ServiceScale, 1)                                                                                  \
    X(service_restart, ServiceRestart, 1)                                                                              \
    X(service_rollback, ServiceRollback, 1)                                                                            \
    X(service_stop, ServiceStop, 1)                                                                                    \
    X(service_remove, ServiceRemove, 1)                                                                                \
    X(service_step, ServiceStep, 1)                                                                                    \
    X(job_run, JobRun, 1)                                                                                              \
    X(job_trigger, JobTrigger, 1)                                                                                      \
    X(secret_set, SecretSet, 2)                                                                                        \
    X(secret_remove, SecretRemove, 2)                                                                                  \
    X(agent_shutdown, AgentShutdown, 2)                                                                                \
    X(agent_network, AgentNetwork, 2)                                                                                  \
    X(agent_inventory, AgentInventory, 2)                                                                              \
    X(agent_leave, AgentLeave, 2)                                                                                      \
    X(agent_vacate, AgentVacate, 2)                                                                                    \
    X(maintenance_schedule, MaintenanceSchedule, 2)                                                                    \
    X(maintenance_down, MaintenanceDown, 2)                                                                            \
    X(maintenance_up, MaintenanceUp, 2)                                                                                \
    X(maintenance_cancel, MaintenanceCancel, 2)                                                                        \
    X(service_put_all, ServicePutAll, 2)                                                                               \
    X(role_set, RoleSet, 2)                                                                                            \
    X(volume_move, VolumeMove, 2)                                                                                      \
    X(volume_stay, VolumeStay, 2)                                                                                      \
    X(volume_choose, VolumeChoose, 2)                                                                                  \
    X(volume_abandon, VolumeAbandon, 2)                                                                                \
    X(agent_operate, AgentOperate, 2)                                                                                  \
    X(operation_acknowledge, OperationAcknowledge, 2)                                                                  \
    X(batch_put, BatchPut, 2)                                                                                          \
    X(batch_input, BatchInput, 2)                                                                                      \
    X(batch_change, BatchChange, 2)                                                                                    \
    X(batch_launch, BatchLaunch, 2)                                                                                    \
    X(batch_sweep, BatchSweep, 2)                                                                                      \
    X(task_evict, TaskEvict, 2)                                                                                        \
    X(agent_silent, AgentSilent, 3)                                                                                    \
    X(replica_step, ReplicaStep, 3)                                                                                    \
    X(lease_end, LeaseEnd, 3)                                                                                          \
    X(image_put, ImagePut, 3)                                                                                          \
    X(image_use, ImageUse, 3)                                                                                          \
    X(image_remove, ImageRemove, 3)                                                                                    \
    X(notice_change, NoticeChange, 3)                                                                                  \
    X(notice_sent, NoticeSent, 3)                                                                                      \
    X(member_replace, MemberReplace, 4)                                                                                \
    X(deployment_begin, DeploymentBegin, 4)                                                                            \
    X(stack_rollback, StackRollback, 4)                                                                                \
    X(stack_verdict, StackVerdict, 4)                                                                                  \
    X(stack_purge, StackPurge, 4)                                                                                      \
    X(tag_pulled, TagPulled, 4)                                                                                        \
    X(voter_goal, VoterGoal, 5)                                                                                        \
    X(member_pin, MemberPin, 5)                                                                                        \
    X(request_record, RequestRecord, 5)                                                                                \
    X(point_inventory, PointInventory, 5)                                                                              \
    X(point_remove, PointRemove, 5)                                                                                    \
    X(protection_set, ProtectionSet, 5)                                                                                \
    X(volume_snapshot, VolumeSnapshot, 5)                                                                              \
    X(volume_restore, VolumeRestore, 5)                                                                                \
    X(volume_job_step, VolumeJobStep, 5)                                                                               \
    X(volume_job_cancel, VolumeJobCancel, 5)                                                                           \
    X(volume_recover, VolumeRecover, 5)                                                                                \
    X(backup_target_set, BackupTargetSet, 5)                                                                           \
    X(backup_target_remove, BackupTargetRemove, 5)                                                                     \
    X(backup_run, BackupRun, 5)                                                                                        \
    X(backup_resume, BackupResume, 5)                                                                                  \
    X(recovery_begin, RecoveryBegin, 6)                                                                                \
    X(recovery_step, RecoveryStep, 6)                                                                                  \
    X(backup_pin, BackupPin, 6)                                                                                        \
    X(point_mirror, PointMirror, 6)                                                                                    \
    X(backup_unpin, BackupUnpin, 6)                                                                                    \
    X(job_rewind, JobRewind, 5)                                                                                        \
    X(backup_cancel, BackupCancel, 6)                                                                                  \
    X(backup_slow, BackupSlow, 6)                                                                                      \
    X(backup_key_reserve, BackupKeyReserve, 5)                                                                         \
    X(backup_key_reveal, BackupKeyReveal, 5)                                                                           \
    X(incident_change, IncidentChange, 5)                                                                              \
    X(backup_tested, BackupTested, 5)                                                                                  \
    X(backup_begin, BackupBegin, 5)                                                                                    \
    X(backup_end, BackupEnd, 5)                                                                                        \
    X(backup_inventory, BackupInventory, 5)                                                                            \
    X(drill_begin, DrillBegin, 5)                                                                                      \
    X(drill_step, DrillStep, 5)                                                                                        \
    X(deployment_submit, DeploymentSubmit, 6)                                                                          \
    X(deployment_step, DeploymentStep, 6)                                                                              \
    X(deployment_cancel, DeploymentCancel, 6)                                                                          \
    X(acme_set, AcmeSet, 6)                                                                                            \
    X(certificate_set, CertificateSet, 6)                                                                              \
    X(certificate_fail, CertificateFail, 6)                                                                            \
    X(certificate_request, CertificateRequest, 6)                                                                      \
    X(certificate_remove, CertificateRemove, 6)                                                                        \
    X(cluster_op_begin, ClusterOpBegin, 6)                                                                             \
    X(cluster_op_step, ClusterOpStep, 6)                                                                               \
    X(cluster_op_control, ClusterOpControl, 6)                                                                         \
    X(key_stage, KeyStage, 6)                                                                                          \
    X(key_activate, KeyActivate, 6)                                                                                    \
    X(key_reseal, KeyReseal, 6)                                                                                        \
    X(key_retire, KeyRetire, 6)                                                                                        \
    X(earlier_backups_end, EarlierBackupsEnd, 6)                                                                       \
    X(volume_remove, VolumeRemove, 2)

/* X(field of Command, noun, verb, what it does): the commands that operators give. From a row follow the route
 * POST /conclave/v1/commands/FIELD (api/api_operate.c), `conclave NOUN VERB NAME` (cli/cluster/operate.c) and random
 * tests. The message names what the command is about by its id, such as agent_id; a task needs its framework_id
 * besides. */
#define OPERATOR_COMMANDS(X)                                                                                           \
    X(agent_drain, agent, drain, "stop scheduling tasks on an agent so that it can be removed")                        \
    X(agent_undrain, agent, undrain, "resume scheduling tasks on a drained agent")                                     \
    X(agent_forget, agent, forget, "remove an unreachable agent; it can rejoin as a new agent")                        \
    X(agent_gone, agent, gone, "permanently mark an agent and its tasks as gone")                                      \
    X(agent_revoke, agent, revoke, "permanently remove an agent and revoke its certificate")                           \
    X(task_kill, task, kill, "kill a task, bypassing its framework")                                                   \
    X(framework_teardown, framework, teardown, "remove a framework and kill its tasks")

/* X(field of Command, name, what it is): durations that operators may add to a command. From a row follows the flag
 * --NAME. The message has it in milliseconds, in an optional field such as within_ms. */
#define OPERATOR_TIMES(X)                                                                                              \
    X(agent_drain, within, "kill remaining tasks after this time; if omitted, tasks run until they exit")              \
    X(task_kill, grace, "time between SIGTERM and SIGKILL; overrides the task's grace period")

/* Fields that came later than their message: X(package, message in lower case, number of the field, level). The
 * first row is above the newest level. Only tests have a program that knows it, so that the change to the next level is
 * tried before there is one. A row for TaskReport or TaskAcknowledge also needs level_check in leader.c to stop
 * skipping them. */
#define LEVEL_FIELDS(X)                                                                                                \
    X(log, config, 1000, STATE_LEVEL_MAX + 1)                                                                          \
    X(log, batch_put, 1900, 6)                                                                                         \
    X(log, batch_put, 1901, 6)                                                                                         \
    X(log, batch_change, 1901, 6)                                                                                      \
    X(log, role_terms, 1900, 6)                                                                                        \
    X(batches, terms, 1810, 6)                                                                                         \
    X(log, role_terms, 1810, 6)                                                                                        \
    X(log, task_evict, 1810, 6)                                                                                        \
    X(log, batch_change, 1811, 6)                                                                                      \
    X(log, batch_change, 1812, 6)                                                                                      \
    X(log, batch_change, 1813, 6)                                                                                      \
    X(log, command, 6, 6)                                                                                              \
    X(log, deployment, 1400, 6)                                                                                        \
    X(log, deployment, 1320, 6)                                                                                        \
    X(log, deployment, 1300, 6)                                                                                        \
    X(log, stack_rollback, 1300, 6)                                                                                    \
    X(log, stack_rollback, 1301, 6)                                                                                    \
    X(services, spec, 1600, 6)                                                                                         \
    X(log, volume_restore, 1500, 6)                                                                                    \
    X(log, point_inventory, 1510, 6)                                                                                   \
    X(log, point_inventory, 1511, 6)                                                                                   \
    X(log, point_inventory, 1512, 6)                                                                                   \
    X(log, backup_target_set, 1750, 6)                                                                                 \
    X(log, stack_rollback, 1550, 6)                                                                                    \
    X(log, volume_recover, 1550, 6)                                                                                    \
    X(log, backup_inventory, 1550, 6)                                                                                  \
    X(log, backup_target_set, 1590, 6)                                                                                 \
    X(log, image_put, 1590, 6)                                                                                         \
    X(log, volume_choose, 1530, 6)                                                                                     \
    X(log, replica_step, 1530, 6)                                                                                      \
    X(log, volume_job_step, 1530, 6)                                                                                   \
    X(log, role_terms, 1340, 6)                                                                                        \
    X(log, command, 5, 5)                                                                                              \
    X(log, member_replace, 1130, 5)                                                                                    \
    X(log, config, 1150, 5)                                                                                            \
    X(batches, terms, 10, 5)                                                                                           \
    X(log, role_terms, 1240, 5)                                                                                        \
    X(log, config, 940, 5)                                                                                             \
    X(log, volume_remove, 940, 5)                                                                                      \
    X(log, stack_rollback, 940, 5)                                                                                     \
    X(log, stack_rollback, 941, 5)                                                                                     \
    X(log, deployment, 920, 5)                                                                                         \
    X(log, stack_rollback, 920, 5)                                                                                     \
    X(log, service_rollback, 920, 5)                                                                                   \
    X(log, service_remove, 920, 5)                                                                                     \
    X(log, secret_set, 920, 5)                                                                                         \
    X(log, secret_remove, 920, 5)                                                                                      \
    X(log, image_put, 920, 5)                                                                                          \
    X(log, tag_pulled, 920, 5)                                                                                         \
    X(log, stack_rollback, 921, 5)                                                                                     \
    X(log, service_rollback, 921, 5)                                                                                   \
    X(log, replica_step, 930, 5)                                                                                       \
    X(log, replica_step, 931, 5)                                                                                       \
    X(log, replica_step, 932, 5)                                                                                       \
    X(log, agent_inventory, 900, 5)                                                                                    \
    X(services, spec, 780, 4)                                                                                          \
    X(services, restart, 780, 4)                                                                                       \
    X(log, agent_silent, 780, 4)                                                                                       \
    X(services, one_off, 710, 4)                                                                                       \
    X(services, one_off, 711, 4)                                                                                       \
    X(services, one_off, 712, 4)                                                                                       \
    X(services, spec, 730, 4)                                                                                          \
    X(services, spec, 731, 4)                                                                                          \
    X(services, spec, 732, 4)                                                                                          \
    X(services, spec, 694, 4)                                                                                          \
    X(log, role_terms, 693, 4)                                                                                         \
    X(log, image_remove, 693, 4)                                                                                       \
    X(log, service_put, 700, 4)                                                                                        \
    X(log, service_put, 713, 4)                                                                                        \
    X(log, service_remove, 700, 4)                                                                                     \
    X(log, config, 660, 4)                                                                                             \
    X(log, config, 726, 4)                                                                                             \
    X(log, config, 677, 4)                                                                                             \
    X(log, agent_unreachable, 670, 4)                                                                                  \
    X(log, agent_silent, 670, 4)                                                                                       \
    X(log, service_put, 70, 4)                                                                                         \
    X(log, service_put, 74, 4)                                                                                         \
    X(log, service_put, 73, 4)                                                                                         \
    X(log, service_put, 72, 4)                                                                                         \
    X(log, service_put, 71, 4)                                                                                         \
    X(log, volume_choose, 660, 4)                                                                                      \
    X(log, step, 770, 4)                                                                                               \
    X(log, replica_step, 660, 4)                                                                                       \
    X(log, replica_step, 661, 4)                                                                                       \
    X(log, replica_step, 662, 4)                                                                                       \
    X(log, replica_step, 663, 4)                                                                                       \
    X(log, service_edit, 24, 3)                                                                                        \
    X(services, schedule, 410, 3)                                                                                      \
    X(log, batch_put, 8, 3)                                                                                            \
    X(log, batch_change, 4, 3)                                                                                         \
    X(log, secret_set, 410, 3)                                                                                         \
    X(services, spec, 620, 3)                                                                                          \
    X(services, spec, 490, 3)                                                                                          \
    X(services, spec, 491, 3)                                                                                          \
    X(services, spec, 520, 3)                                                                                          \
    X(services, spec, 530, 3)                                                                                          \
    X(services, spec, 540, 3)                                                                                          \
    X(services, spec, 541, 3)                                                                                          \
    X(log, role_terms, 540, 3)                                                                                         \
    X(log, agent_inventory, 540, 3)                                                                                    \
    X(log, volume_choose, 540, 3)                                                                                      \
    X(services, spec, 531, 3)                                                                                          \
    X(services, spec, 450, 3)                                                                                          \
    X(services, spec, 308, 3)                                                                                          \
    X(services, restart, 400, 3)                                                                                       \
    X(services, spec, 320, 3)                                                                                          \
    X(log, config, 304, 3)                                                                                             \
    X(log, config, 305, 3)                                                                                             \
    X(log, config, 306, 3)                                                                                             \
    X(log, config, 600, 3)                                                                                             \
    X(log, agent_network, 4, 3)                                                                                        \
    X(log, task_launch, 360, 2)                                                                                        \
    X(log, config, 300, 2)                                                                                             \
    X(log, config, 301, 2)                                                                                             \
    X(log, config, 302, 2)                                                                                             \
    X(log, config, 303, 2)                                                                                             \
    X(services, spec, 300, 2)                                                                                          \
    X(services, spec, 301, 2)                                                                                          \
    X(services, spec, 302, 2)                                                                                          \
    X(services, spec, 303, 2)                                                                                          \
    X(services, spec, 304, 2)                                                                                          \
    X(services, spec, 305, 2)                                                                                          \
    X(services, spec, 307, 2)                                                                                          \
    X(services, spec, 306, 2)                                                                                          \
    X(log, agent_drain, 6, 2)                                                                                          \
    X(log, agent_register, 30, 2)                                                                                      \
    X(log, resource, 210, 2)                                                                                           \
    X(log, reservation, 210, 2)                                                                                        \
    X(log, operation, 210, 2)                                                                                          \
    X(log, agent_register, 230, 2)                                                                                     \
    X(log, agent_register, 231, 2)                                                                                     \
    X(log, config, 230, 2)                                                                                             \
    X(log, config, 231, 2)                                                                                             \
    X(services, spec, 230, 2)                                                                                          \
    X(log, join_token_add, 4, 2)                                                                                       \
    X(services, spec, 280, 2)                                                                                          \
    X(services, spec, 281, 2)                                                                                          \
    X(services, spec, 282, 2)                                                                                          \
    X(services, spec, 283, 2)                                                                                          \
    X(services, schedule, 280, 2)                                                                                      \
    X(services, spec, 140, 2)                                                                                          \
    X(services, spec, 141, 2)                                                                                          \
    X(services, spec, 250, 2)                                                                                          \
    X(services, spec, 251, 2)                                                                                          \
    X(services, spec, 252, 2)                                                                                          \
    X(services, spec, 253, 2)                                                                                          \
    X(services, spec, 254, 2)                                                                                          \
    X(services, spec, 255, 2)                                                                                          \
    X(services, spec, 256, 2)                                                                                          \
    X(services, spec, 257, 2)                                                                                          \
    X(services, health, 250, 2)                                                                                        \
    X(services, health, 251, 2)                                                                                        \
    X(services, spec, 142, 2)                                                                                          \
    X(services, spec, 330, 2)                                                                                          \
    X(services, spec, 331, 2)                                                                                          \
    X(services, spec, 332, 2)                                                                                          \
    X(services, spec, 333, 2)                                                                                          \
    X(services, spec, 334, 2)                                                                                          \
    X(services, health, 330, 2)                                                                                        \
    X(services, health, 331, 2)                                                                                        \
    X(services, health, 332, 2)                                                                                        \
    X(services, health, 333, 2)                                                                                        \
    X(services, health, 334, 2)                                                                                        \
    X(services, restart, 330, 2)                                                                                       \
    X(services, restart, 331, 2)                                                                                       \
    X(services, restart, 332, 2)                                                                                       \
    X(services, restart, 333, 2)                                                                                       \
    X(services, rollout, 330, 2)                                                                                       \
    X(services, rollout, 331, 2)                                                                                       \
    X(log, service_put, 130, 2)                                                                                        \
    X(log, service_put, 131, 2)                                                                                        \
    X(log, service_restart, 130, 2)                                                                                    \
    X(log, service_restart, 131, 2)                                                                                    \
    X(log, service_restart, 132, 2)                                                                                    \
    X(services, spec, 39, 2)

enum command_type {
    COMMAND_NONE,
#define COMMAND_ENUM(field, type, level) COMMAND_##field,
    COMMANDS(COMMAND_ENUM)
#undef COMMAND_ENUM
};
const char *command_name(enum command_type type); /* "task_report"; "none" */

struct command {
    enum command_type type;
    Conclave__Log__Command *message; /* with the one body that `type` names */
    struct level_need need;          /* set by decoding */
    const uint8_t *data;             /* the packed bytes that it was decoded from, borrowed; NULL: it is being made */
    size_t len;
};

/* COMMAND(task_kill, .framework = 1, .task_id = id) makes a command that lives as long as the block around it; the
 * fields are those of its message. COMMAND_OF takes a message that is there already. leader_propose fills in the
 * envelope. */
#define COMMAND(field, ...)                                                                                            \
    COMMAND_OF(field, (&(command_body_##field){.base = PROTOBUF_C_MESSAGE_INIT(&conclave__log__##field##__descriptor), \
                                               __VA_ARGS__}))
#define COMMAND_OF(field, body)                                                                                        \
    (&(struct command){.type = COMMAND_##field,                                                                        \
                       .message = &(Conclave__Log__Command){                                                           \
                           .base = PROTOBUF_C_MESSAGE_INIT(&conclave__log__command__descriptor), .field = (body)}})
#define COMMAND_BODY(field, type, level) typedef Conclave__Log__##type command_body_##field;
COMMANDS(COMMAND_BODY)
#undef COMMAND_BODY

/* Appends the packed command. Returns what buf_append says. */
int command_encode(const struct command *command, struct buf *ret);

/* The tasks of an ACCEPT in the order of their K, whatever operation and container they are in; NULL behind the last.
 * The walk begins as all zeros. */
struct accept_walk {
    size_t operation, container, task;
};
const Conclave__Log__TaskLaunch *accept_next(const Conclave__Log__Accept *accept, struct accept_walk *walk);

/* The decoded commands of one log entry. */
struct command_batch *command_batch_new(void); /* never NULL */
void command_batch_free(struct command_batch *batch);
/* Decodes one more command; `data` is borrowed until the batch is cleared, and so is *ret. Nothing is added on error:
 * ERR_INCOMPATIBLE for fields that the schema does not have and for what is above level_max(), ERR_CORRUPT. */
int command_batch_add(struct command_batch *batch, const uint8_t *data, size_t len, const struct command **ret,
                      struct err *err);
/* The next in the order in which they were added. There must be one. */
const struct command *command_batch_next(struct command_batch *batch);
const struct command *command_batch_last(const struct command_batch *batch); /* the one that was added last */
/* Forgets all of them; some of the memory is kept for the next entry. */
void command_batch_clear(struct command_batch *batch);

/* Memory for decoding: blocks are kept between messages, so that the usual one allocates nothing. */
struct command_arena { /* private */
    struct command_block *blocks, *spare;
    size_t held;
    unsigned spare_count;
    ProtobufCAllocator allocator;
};
void command_arena_init(struct command_arena *arena); /* must not be moved afterwards */
void command_arena_done(struct command_arena *arena);
void command_arena_clear(struct command_arena *arena); /* forgets what was decoded */

#endif
