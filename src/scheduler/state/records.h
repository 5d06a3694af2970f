/* SPDX-License-Identifier: Apache-2.0
 * The records of the state, a table each: X(number, name, kind).
 *
 * A row defines the member of the C struct, the field's bytes in a snapshot, and its part in the state hash. It also
 * defines what `conclave state show`, `state diff` and `task history` print. So a new field is one row here, and its
 * meaning in apply. What a kind is, in memory and in bytes, stands in record.c; how people see it in
 * src/cli/log/records.c.
 *
 * The bytes of a record are a protobuf message in one canonical form: the fields in the order of their rows, and none
 * that is 0 or empty. A number is never used again. A field of a later feature level stays 0 below that level. */
#ifndef CONCLAVE_SCHEDULER_RECORDS_H
#define CONCLAVE_SCHEDULER_RECORDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "scheduler/state/services/stack_records.h"

/* X(number, name, fields, type). A snapshot begins with the first three and all masters; the rest have no order. */
#define RECORDS(X)                                                                                                     \
    X(1, globals, GLOBALS, struct state)                                                                               \
    X(2, leader, LEADER, struct leader_record)                                                                         \
    X(3, config, CONFIG, struct config_record)                                                                         \
    X(4, member, MEMBER, struct member_record)                                                                         \
    X(5, agent, AGENT, struct agent)                                                                                   \
    X(6, framework, FRAMEWORK, struct framework)                                                                       \
    X(7, role, ROLE, struct role)                                                                                      \
    X(8, task, TASK, struct task)                                                                                      \
    X(9, service, SERVICE, struct service)                                                                             \
    X(10, version, VERSION, struct version)                                                                            \
    X(11, slot, SLOT, struct slot)                                                                                     \
    X(12, principal, PRINCIPAL, struct principal)                                                                      \
    X(13, audit, AUDIT, struct audit)                                                                                  \
    X(14, join_token, JOIN_TOKEN, struct join_token)                                                                   \
    X(15, end, END, struct end_record)                                                                                 \
    X(16, volume, VOLUME, struct volume)                                                                               \
    X(17, claim, CLAIM, struct claim)                                                                                  \
    X(18, maintenance, MAINTENANCE, struct maintenance)                                                                \
    X(19, block, BLOCK, struct address_block)                                                                          \
    X(20, lease, LEASE, struct lease)                                                                                  \
    X(21, secret, SECRET, struct secret)                                                                               \
    X(22, operation, OPERATION, struct operation_record)                                                               \
    X(23, batch, BATCH, struct batch)                                                                                  \
    X(24, batch_part, BATCH_PART, struct batch_part)                                                                   \
    X(25, batch_input, BATCH_INPUT, struct batch_input)                                                                \
    X(26, batch_note, BATCH_NOTE, struct batch_note)                                                                   \
    X(27, lock, LOCK, struct lock)                                                                                     \
    X(28, image, IMAGE, struct image)                                                                                  \
    X(29, notice, NOTICE, struct notice)                                                                               \
    X(30, stack, STACK, struct stack_record)                                                                           \
    X(31, revision, REVISION, struct revision)                                                                         \
    X(32, saved_version, SAVED_VERSION, struct version)                                                                \
    X(33, pulled_tag, PULLED_TAG, struct pulled_tag)

#define GLOBALS_RECORD(X)                                                                                              \
    X(1, applied_index, U64) /* position of the last command */                                                        \
    X(2, applied_n, U32)                                                                                               \
    X(3, cluster_ms, U64)                                                                                              \
    X(4, incarnation, U32)                                                                                             \
    X(5, cluster_set, FLAG) /* there has been a leader */                                                              \
    X(6, cluster_id, BYTES16)                                                                                          \
    X(7, agent_next, U32) /* numbers that the next records get */                                                      \
    X(8, framework_next, U32)                                                                                          \
    X(9, task_next, U64)                                                                                               \
    X(10, sequence_next, U64)  /* of completions and removals together */                                              \
    X(11, completed_last, U32) /* tasks that the last command put into the history */                                  \
    X(12, removed_last, U32)   /* frameworks likewise */                                                               \
    X(13, tasks_ever, COUNTS)  /* transitions into each state since the cluster began */                               \
    X(14, member_last, U64)    /* highest id ever given to a master, or known of one that was removed */               \
    X(15, role_next, U32)                                                                                              \
    X(16, began_ms, U64)     /* wall time of the first leader: two clusters may have been begun under one id */        \
    X(17, service_last, U64) /* numbers that the newest records got */                                                 \
    X(18, version_last, U64)                                                                                           \
    X(19, slot_last, U64)                                                                                              \
    X(30, principal_last, U64)                                                                                         \
    X(31, audit_last, U64)                                                                                             \
    X(32, principals_unconfirmed, FLAG) /* since a restore */                                                          \
    X(40, join_token_last, U64)                                                                                        \
    X(41, volume_last, U64)                                                                                            \
    X(42, claim_last, U64)                                                                                             \
    X(43, volumes_since, U64) /* index of the entry that raised the level to 2; 0 if the cluster began there */        \
    X(210, operation_last, U64)                                                                                        \
    X(230, maintenance_last, U64)                                                                                      \
    X(280, secret_last, U64)                                                                                           \
    X(300, block_last, U64)                                                                                            \
    X(301, lease_last, U64)                                                                                            \
    X(302, block_turn, U32)           /* places in their pools, where the search for the next block */                 \
    X(303, service_address_turn, U32) /* and for the next virtual address begins */                                    \
    X(360, batch_last, U64)                                                                                            \
    X(361, batch_part_last, U64)                                                                                       \
    X(362, batch_input_last, U64)                                                                                      \
    X(363, batch_note_last, U64)                                                                                       \
    X(600, image_last, U64)                                                                                            \
    X(530, locks_from_ms, U64) /* cluster time before which no lock is taken, because of a restore */                  \
    X(620, message_last, U64)  /* notices.h */                                                                         \
    X(700, stack_last, U64)                                                                                            \
    X(701, revision_last, U64)                                                                                         \
    X(702, ticket_last, U64) /* services/stacks.h */                                                                   \
    X(713, pulled_tag_last, U64)

/* The last leader_started. */
#define LEADER_RECORD(X)                                                                                               \
    X(1, index, U64)                                                                                                   \
    X(2, term, U64)                                                                                                    \
    X(3, node, U64)                                                                                                    \
    X(4, cluster_ms, U64)                                                                                              \
    X(5, wall_ms, U64)                                                                                                 \
    X(6, http, TEXT)                                                                                                   \
    X(7, link, TEXT)                                                                                                   \
    X(8, version, TEXT)                                                                                                \
    X(9, incarnation, U32)      /* less than the state's: no master has led since the restore */                       \
    X(900, earlier_terms, BLOB) /* timeline.h explains both lists */                                                   \
    X(901, removed_volumes, BLOB)

/* X(number, key, kind, default, smallest, largest, what it is): the keys of conclave.log.Config that are numbers, as
 * `conclave config` shows them. A key that nobody has set has the value of the first leader's flag, or else the
 * default. */
#define CONFIG_KEYS(X)                                                                                                 \
    X(1, framework_reregister_timeout_ms, U64, 600000, 1000, 604800000,                                                \
      "time allowed for frameworks to reconnect after a leader change")                                                \
    X(2, agent_timeout_ms, U64, 75000, 1000, 86400000,                                                                 \
      "time without a response before an agent is marked as unreachable")                                              \
    X(3, agent_forget_ms, U64, 604800000, 1000, 31536000000,                                                           \
      "time before an unreachable agent is removed and its tasks' resources are released")                             \
    X(4, history_tasks, U32, 10000, 0, STATE_HISTORY_MAX, "number of completed tasks retained cluster-wide")           \
    X(5, history_frameworks, U32, 50, 0, STATE_HISTORY_MAX, "number of removed frameworks retained")                   \
    X(6, offer_timeout_ms, U64, 30000, 0, 86400000,                                                                    \
      "time before an unanswered offer is rescinded for others to use; 0 means never")                                 \
    X(7, framework_bytes, U64, 536870912, 1048576, 1099511627776,                                                      \
      "state size limit in bytes for one framework and its live tasks")                                                \
    X(8, state_bytes, U64, 1073741824, 16777216, 1099511627776, "total size limit in bytes for the cluster state")     \
    X(9, history_bytes, U64, 33554432, 0, 1099511627776, "state size limit in bytes for completed tasks")              \
    X(40, open, U32, 0, 0, 1, "if 1, masters without TLS and users accept requests from anyone")                       \
    X(45, require_agent_domain, U32, 0, 0, 1, "if 1, agents must have a zone to register")                             \
    X(600, image_keep_ms, U64, 0, 0, 31536000000,                                                                      \
      "time before an unreferenced pushed image is deleted; 0 means 24 hours")                                         \
    X(660, volume_verify_ms, U64, 0, 0, 3153600000000,                                                                 \
      "verification interval for replicated volumes; 0 means 30 days")                                                 \
    X(677, voter_replace_ms, U64, 0, 0, 31536000000,                                                                   \
      "time before a standby master replaces a failed voter (600000 in new clusters); 0 means never")                  \
    X(305, encryption, U32, 0, 0, 1, "if 1, stack traffic between machines is encrypted with WireGuard")               \
    X(306, key_generation, U32, 0, 0, 4294967295, "change this number to rotate the WireGuard keys of all agents")

/* X(number, key, kind, default, its check, what it must be, what it is): the keys of networks, which are texts. The
 * record has "" for a default. */
#define CONFIG_TEXTS(X)                                                                                                \
    X(300, network_pool, SETTING, "10.192.0.0/12", config_pool_valid,                                                  \
      "an IPv4 network of /8 to /24, such as 10.192.0.0/12", "address range for copies in stacks")                     \
    X(301, service_pool, SETTING, "10.208.0.0/16", config_pool_valid,                                                  \
      "an IPv4 network of /8 to /24, such as 10.208.0.0/16", "virtual address range for services in stacks")           \
    X(302, tunnel_port, SETTING, "4789", config_port_valid, "a port from 1 to 65535",                                  \
      "UDP port of the tunnels between machines")                                                                      \
    X(303, public_ports, SETTING, "80,443,1024-65535", config_ports_valid, "a list such as 80,443,1024-65535",         \
      "ports that stacks may publish")                                                                                 \
    X(304, public_addresses, SETTING, "0.0.0.0/0", config_addresses_valid,                                             \
      "up to 16 IPv4 addresses or networks, such as 192.0.2.7,10.0.0.0/8",                                             \
      "addresses on which public ports accept traffic")                                                                \
    X(726, public_ipv6_addresses, NETWORKS, "", config_ipv6_addresses_valid,                                           \
      "IPv6 addresses or networks (255 bytes at most), such as 2001:db8::7, or ::/0 for all",                          \
      "IPv6 addresses on which public TCP ports accept connections")
#define CONFIG_TEXT_BYTES 256

#define CONFIG_RECORD(X)                                                                                               \
    CONFIG_KEYS(X)                                                                                                     \
    X(100, set, FLAG)          /* there has been a leader */                                                           \
    X(101, level, U32)         /* feature level; only grows */                                                         \
    X(102, changed_index, U64) /* position of the last change */                                                       \
    X(103, changed_n, U32)                                                                                             \
    X(104, http_names, HTTP_NAMES) /* between commas */                                                                \
    X(120, plain_http, NETWORKS)                                                                                       \
    X(230, region, REGION) /* domains.h */                                                                             \
    CONFIG_TEXTS(X)                                                                                                    \
    X(400, agent_timeout_chosen, FLAG) /* an operator has set agent_timeout_ms: silence.h */

/* A master that was added; those that the cluster began with have no record until the leader replaces them. */
#define MEMBER_RECORD(X)                                                                                               \
    X(1, id, U64) /* never given twice */                                                                              \
    X(2, peer, TEXT)                                                                                                   \
    X(3, http, TEXT)                                                                                                   \
    X(4, link, TEXT)                                                                                                   \
    X(5, awaits_vote, FLAG) /* the leader may promote it: it joined with a token, or the leader demoted it */          \
    X(677, demoting, FLAG)  /* the leader has decided to replace this voter */

#define JOIN_TOKEN_RECORD(X)                                                                                           \
    X(1, number, U64)                                                                                                  \
    X(2, secret_hash, BYTES16)                                                                                         \
    X(3, agent, FLAG) /* for any number of agents; else for one master */                                              \
    X(4, expires_wall_ms, U64)                                                                                         \
    X(5, member, U64)       /* the master that has used it; 0: none */                                                 \
    X(6, host, BYTES16)     /* hash of the secret of that master's host */                                             \
    X(7, warn_wall_ms, U64) /* of a token in user data: an alarm stands from then on; 0: it is no such token */

/* The texts that /conclave/v1/agents shows as they are, in fields of the same names (admin.proto). */
#define AGENT_SHOWN(X)                                                                                                 \
    X(3, id, TEXT) /* <cluster>-<incarnation>-S<number> */                                                             \
    X(4, hostname, TEXT)                                                                                               \
    X(5, http, TEXT) /* HOST:PORT of its HTTP server */                                                                \
    X(6, version, TEXT)

/* X(name): the texts that an agent tells of itself. Hello, AgentRegister and struct agent have a field of that name,
 * and all that stands between them follows from the row. */
#define AGENT_TOLD(X)                                                                                                  \
    X(hostname)                                                                                                        \
    X(http)                                                                                                            \
    X(version)                                                                                                         \
    X(boot_id)                                                                                                         \
    X(machine_id)

#define AGENT_RECORD(X)                                                                                                \
    X(1, number, U32) /* dense, from 1, never re-used */                                                               \
    X(2, status, AGENT_STATUS)                                                                                         \
    AGENT_SHOWN(X)                                                                                                     \
    X(7, boot_id, TEXT) /* may be "" */                                                                                \
    X(8, uuid, BYTES16) /* of its work directory */                                                                    \
    X(9, total, RESOURCES)                                                                                             \
    X(10, info, AGENT_INFO)                                                                                            \
    X(11, registered_wall_ms, U64)                                                                                     \
    X(12, since, U64)           /* index of the last registration, return, unreachable or gone mark */                 \
    X(13, registered, U64)      /* index of the last registration */                                                   \
    X(14, away_cluster_ms, U64) /* cluster time of the mark as silent, unreachable or gone; 0: none */                 \
    X(15, certificate, TEXT)    /* the identity in its certificate; "": its link has none */                           \
    X(16, machine_id, TEXT)     /* of its host; may be "" */                                                           \
    X(17, capabilities, U64)    /* of its last AgentInventory; 0 after a registration or a restore */                  \
    X(18, drained, U64)         /* index of its AgentDrain; 0: it is not being drained (drain.h) */                    \
    X(19, drained_wall_ms, U64) /* when that was */                                                                    \
    X(20, evict_ms, U64)        /* cluster time from which its tasks are killed; 0: they run until they end */         \
    X(21, evicted, FLAG)        /* that was done */                                                                    \
    X(22, keep_copies, FLAG)    /* these four are the options of its AgentDrain */                                     \
    X(23, mark_gone, FLAG)                                                                                             \
    X(24, has_max_grace, FLAG)                                                                                         \
    X(25, max_grace_ms, U64)                                                                                           \
    X(26, move_volumes, FLAG)    /* another option of its AgentDrain */                                                \
    X(30, back_cluster_ms, U64)  /* cluster time of its last return from being unreachable; 0: never */                \
    X(40, revoked, FLAG)         /* its certificate is refused (agent_identity.h) */                                   \
    X(45, shutdown_wall_ms, U64) /* since when its host shuts down, or is off (shutdown.h); 0: it is not known to */   \
    X(46, reboots, FLAG)         /* that shutdown is the first half of a reboot */                                     \
    X(50, ephemeral, FLAG)       /* ephemeral.h */                                                                     \
    X(210, reserved, RESOURCES)  /* its dynamic reservations, with the disk of its volumes (stock.h) */                \
    X(230, region, TEXT)         /* domains.h explains these two */                                                    \
    X(231, zone, TEXT)                                                                                                 \
    X(232, scheduled, FLAG) /* maintenance.h explains the rest. All but the last are copies from the schedule */       \
    X(233, start_ns, U64)                                                                                              \
    X(234, has_duration, FLAG)                                                                                         \
    X(235, duration_ns, U64)                                                                                           \
    X(236, lead_ms, U64)                                                                                               \
    X(237, down, FLAG)                                                                                                 \
    X(238, vacating, FLAG)                                                                                             \
    X(400, silent, FLAG) /* it is active, but some of its copies are unreachable: silence.h */

#define FRAMEWORK_RECORD(X)                                                                                            \
    X(1, number, U32) /* dense, from 1, never re-used */                                                               \
    X(2, status, FRAMEWORK_STATUS)                                                                                     \
    X(3, id, TEXT) /* <cluster>-<incarnation>-<number, 4 digits> or the id it brought along */                         \
    X(4, name, TEXT)                                                                                                   \
    X(5, user, TEXT)                                                                                                   \
    X(6, principal, TEXT)   /* may be "" */                                                                            \
    X(7, roles, ROLES)      /* role_count of them */                                                                   \
    X(8, suppressed, U32)   /* bit i: roles[i] is suppressed */                                                        \
    X(9, capabilities, U32) /* CAP_* */                                                                                \
    X(10, failover_timeout_ms, U64)                                                                                    \
    X(11, info, FRAMEWORK_INFO)                                                                                        \
    X(12, subscribed, U64)       /* index of its last subscription */                                                  \
    X(13, since, U64)            /* index of the last change of status */                                              \
    X(14, since_cluster_ms, U64) /* cluster time of that */                                                            \
    X(15, registered_wall_ms, U64)                                                                                     \
    X(16, changed_wall_ms, U64)                                                                                        \
    X(17, removed_seq, U64)         /* place in the order of removals; 0: not removed */                               \
    X(18, sweep_next, U64)          /* its removal has not touched its tasks from this number */                       \
    X(19, sweep_last, U64)          /* to this one yet (framework_sweep does); 0: none are left */                     \
    X(20, constraints, CONSTRAINTS) /* for readers; the leader has them compiled (offers/offer_rules.h) */             \
    X(360, of_batches, FLAG)        /* an inner one whose tasks are those of batches, and not copies */

/* The role above it follows from its name. quota.h explains all that an operator sets; 0 and "" mean that it is not. */
#define ROLE_RECORD(X)                                                                                                 \
    X(1, number, U32) /* from 1, never re-used */                                                                      \
    X(2, name, TEXT)                                                                                                   \
    X(3, weight_milli, U32)                                                                                            \
    X(4, guarantee, TEXT) /* as resources_amounts_text writes it */                                                    \
    X(5, limit, TEXT)                                                                                                  \
    X(200, max_services, U32)                                                                                          \
    X(201, max_copies, U32)                                                                                            \
    X(202, max_volumes, U32)                                                                                           \
    X(540, mounts, TEXT)                                                                                               \
    X(693, max_image_mb, U32)

/* Ordered by size, for there may be millions. The last six rows have no member of their own: they share the compact
 * ones of struct task, and are read by task_role, task_resources, task_info, task_status, task_kill_grace_ms and
 * task_completed_seq. */
#define TASK_RECORD(X)                                                                                                 \
    X(1, number, U64)     /* dense, from 1, never re-used */                                                           \
    X(2, id, TASK_ID)     /* id and name are in one piece with parts of its resources: */                              \
    X(3, name, TASK_NAME) /* task_launch_set */                                                                        \
    X(4, framework, U32)                                                                                               \
    X(5, agent, U32) /* 0: refused before it had one; in the history it may be forgotten */                            \
    X(6, launch, LAUNCH)                                                                                               \
    X(7, created_wall_ms, U64)                                                                                         \
    X(8, changed_wall_ms, U64)                                                                                         \
    X(9, started_wall_ms, U64)  /* first RUNNING; 0 not yet */                                                         \
    X(10, message, REASON_TEXT) /* text to a state that apply made; NULL: none */                                      \
    X(11, view, TASK_VIEW)      /* read it with task_view */                                                           \
    X(12, uuid, BYTES16)                                                                                               \
    X(13, mesos_reason, REASON)     /* why apply made the state; MESOS_REASON_NONE if the agent reported it */         \
    X(14, state, TASK_STATE)        /* of the last committed update that the framework was or will be told */          \
    X(15, latest_state, TASK_STATE) /* at the agent; terminal frees the resources */                                   \
    X(16, confirmed, FLAG)          /* the agent has reported it at least once */                                      \
    X(17, holds, FLAG)              /* its resources count against agent and framework */                              \
    X(18, kill_wanted, FLAG)                                                                                           \
    X(19, unacked, FLAG)     /* uuid and status await the framework's ACKNOWLEDGE */                                   \
    X(20, has_uuid, FLAG)    /* uuid is of the unacked or last acknowledged update, not of a replaced one */           \
    X(21, has_healthy, FLAG) /* a health check has said something */                                                   \
    X(22, healthy, FLAG)                                                                                               \
    X(29, revocable, FLAG) /* as in its TaskLaunch */                                                                  \
    X(30, evicted, FLAG)   /* its kill is wanted through no fault of its own: TaskEvict */                             \
    X(23, role, TASK_ROLE)                                                                                             \
    X(24, resources, TASK_RESOURCES)                                                                                   \
    X(25, kill_grace_ms, KILL_GRACE)                                                                                   \
    X(26, completed_seq, COMPLETED_SEQ)                                                                                \
    X(27, info, TASK_INFO)                                                                                             \
    X(28, status, TASK_STATUS) /* last: it is kept without what stands in the fields before */

/* services.h explains these three. Their times are cluster time unless they say otherwise. */
#define SERVICE_RECORD(X)                                                                                              \
    X(1, number, U64)                                                                                                  \
    X(2, name, TEXT)                                                                                                   \
    X(3, framework, U32) /* the inner one of its role */                                                               \
    X(4, revision, U64)  /* counts the changes of what is wanted */                                                    \
    X(5, count, U32)     /* copies that are wanted; 0 for a job */                                                     \
    X(6, version, U64)   /* that is wanted */                                                                          \
    X(7, previous, U64)  /* the version that a failed update returns to; 0: no update */                               \
    X(8, phase, U32)     /* enum service_phase */                                                                      \
    X(9, proven, FLAG)   /* the wanted version is not on trial: empty slots take it at once */                         \
    X(10, stopped, FLAG)                                                                                               \
    X(11, removed, FLAG)      /* it is stopped too, and its record goes with its last copy */                          \
    X(12, progress_ms, U64)   /* when the last replacement or run ended; 0: none has in this phase */                  \
    X(13, attempt_floor, U64) /* new slots count on from the attempts of dropped ones */                               \
    X(14, created_wall_ms, U64)                                                                                        \
    X(15, changed_wall_ms, U64) /* of the revision or the phase */                                                     \
    X(16, job, FLAG)                                                                                                   \
    X(17, due_after, U64)       /* all due times up to this one are dealt with; seconds since 1970 */                  \
    X(18, next_due, U64)        /* the first one after it; 0: the leader has still to say */                           \
    X(19, source, TEXT)         /* names the Compose file that last applied it; "": none did */                        \
    X(20, success_wall_ms, U64) /* when a run last finished; 0: none has */                                            \
    X(21, unknown_from, U64)    /* the first due time after the back-up of the last restore; 0: none */                \
    X(22, unknown_until, U64)   /* when the job was scheduled again; 0: not yet */                                     \
    X(70, route_ranks, TEXT)    /* route_owners.h explains these two */                                                \
    X(71, takes_routes, FLAG)                                                                                          \
    X(72, shown_notes, TEXT) /* fingerprints of the notes that `up` has printed; opaque to the masters */              \
    X(160, turn, U64)        /* the slot whose unhealthy copy was last ended; 0: none */                               \
    X(161, calm_ms, U64)     /* no unhealthy copy is ended before, because others have just recovered */               \
    X(162, cycles, FLAG)     /* a proven copy has exited with 0 after a real run, and was started again */             \
    X(330, wish, U64)        /* desired.h explains these three */                                                      \
    X(331, wishes, TEXT)                                                                                               \
    X(332, pending, FLAG)                                                                                              \
    X(400, changes, TEXT)           /* service_history.h */                                                            \
    X(570, restarts, U64)           /* copies and runs that ended unasked and got another attempt; from level 3 on */  \
    X(700, ticket, U64)             /* of the latest deployment that changed it: stacks.h */                           \
    X(701, replaced, FLAG)          /* the latest revision of its stack removes it */                                  \
    X(694, restricts_sockets, FLAG) /* it was created at level 4 or later: services/spec/spec_sockets.h */

#define VERSION_RECORD(X)                                                                                              \
    X(1, number, U64)                                                                                                  \
    X(2, service, U64)                                                                                                 \
    X(3, ordinal, U64) /* what people call it: 1, 2, 3 in each service */                                              \
    X(4, spec, SERVICE_SPEC)                                                                                           \
    X(5, created_wall_ms, U64)                                                                                         \
    X(6, failure, TEXT)        /* why the update to it failed; "": it did not */                                       \
    X(7, failed_task, U64)     /* the copy that made it fail; 0: none. The state may have forgotten it */              \
    X(8, failed_revision, U64) /* of the service, right after that failure */                                          \
    X(9, from, U64)            /* the last version before it that was not on trial; 0: none. It may be dropped */      \
    X(130, pins, FLAG)         /* all its copies run one build of its image: builds.h explains these five */           \
    X(131, digest, TEXT)       /* of that build; "": it has still to be looked up */                                   \
    X(132, scout, U64)         /* the last copy that was launched to look it up */                                     \
    X(133, if_new, FLAG)       /* it is wanted only if that build is a new one */                                      \
    X(134, same_build, FLAG)   /* it was not, so the service has stayed with the version before */                     \
    X(135, root_right, FLAG)   /* whoever made it may run as root */                                                   \
    X(136, rebalance, FLAG)    /* it was made to spread the copies */                                                  \
    X(250, keeps_image_volumes, FLAG) /* the VOLUMEs of its image become named volumes: builds.h */                    \
    X(251, image_volumes, TEXT)       /* those that its copies have found, joined by ':' */                            \
    X(252, volumes_index, U64)        /* of the entry that last added to them */                                       \
    X(280, cleared, FLAG)             /* what it depends on was there once, so it waits no more (order.h) */           \
    X(281, succeeded, FLAG)           /* a run of it has finished */                                                   \
    X(390, knows_paths, FLAG)         /* host_paths.h explains these four */                                           \
    X(391, stays_with_paths, FLAG)                                                                                     \
    X(392, remote_paths, TEXT)                                                                                         \
    X(393, follows_guests, FLAG)                                                                                       \
    X(399, author, TEXT)         /* who made it (service_history.h); "": that is not known */                          \
    X(400, replaces_early, FLAG) /* it was made at a level that has that default: silence.h */                         \
    X(440, keeps_files, FLAG)    /* a file that its copy writes becomes a volume: written_files.h */                   \
    X(441, written_files, TEXT)  /* those that have, joined by ':' */                                                  \
    X(700, wrote_index, U64)     /* the last entry at which a copy started with a writable volume */                   \
    X(701, origin, U64)          /* the version that a stack rollback has recreated it from, or 0 */

#define SLOT_RECORD(X)                                                                                                 \
    X(1, number, U64)                                                                                                  \
    X(2, service, U64)                                                                                                 \
    X(3, index, U64)         /* from 1 in each service */                                                              \
    X(4, attempt, U64)       /* of its newest task */                                                                  \
    X(5, failures, U32)      /* in a row */                                                                            \
    X(6, not_before_ms, U64) /* of the next launch */                                                                  \
    X(7, result, U32)        /* enum slot_result */                                                                    \
    X(8, task, U64)          /* its copy; 0: none */                                                                   \
    X(9, version, U64)       /* of that copy, or of the next */                                                        \
    X(10, ready_ms, U64)     /* since when the copy is ready; 0: it is not */                                          \
    X(11, stop_ms, U64)      /* the copy has left discovery and is killed then; 0: it stays */                         \
    X(12, replace_ms, U64)   /* since when it is being replaced; 0: it is not */                                       \
    X(13, old_task, U64)     /* the copy that is being replaced; 0: none */                                            \
    X(14, old_version, U64)                                                                                            \
    X(15, old_stop_ms, U64)                                                                                            \
    X(16, end0, U64) /* its last tasks that have ended, the newest first: slot_end */                                  \
    X(17, end1, U64)                                                                                                   \
    X(18, end2, U64)                                                                                                   \
    X(19, label, TEXT) /* of a run, in the ids of its tasks: "20271031T003000Z" */                                     \
    X(20, due, U64)    /* of a run; seconds since 1970 */                                                              \
    X(21, late, FLAG)                                                                                                  \
    X(22, missed, U64)        /* due times right before this one that had no run */                                    \
    X(23, missed_from, U64)   /* the first of them */                                                                  \
    X(24, cancelled, FLAG)    /* the run is to end */                                                                  \
    X(25, last_attempt, FLAG) /* the run is from before a restore, and is not tried again */                           \
    X(26, pinned, FLAG)       /* its volumes from before level 2 have records: STEP_pin */                             \
    X(160, unhealthy, FLAG)   /* the last health check of its copy has failed */                                       \
    X(161, spent_ms, U64)     /* since when that copy has used up its retries; 0: it has not */                        \
    X(162, recovering, FLAG)  /* STEP_cure has ended a copy, and none has been ready since */                          \
    X(163, rested, FLAG)      /* its last copy had no ports, and exited with 0 after a real run */                     \
    X(164, move_for, U64)     /* the wanted version when STEP_move began its replacement; 0: no move */                \
    X(330, checked, FLAG)     /* its copy has passed its readiness check */                                            \
    X(331, old_checked, FLAG)                                                                                          \
    X(400, lost_task, U64) /* the unreachable copy that `task` replaces, while it is listed: silence.h */              \
    X(401, lost_version, U64)                                                                                          \
    X(422, position, U64) /* among the slots of its service, if that is not `index`: positions.h */                    \
    X(810, room_for, U64) /* the slot for which its move makes room (displaced.h); 0: none */

/* services/locks.h explains it. */
#define LOCK_RECORD(X)                                                                                                 \
    X(1, number, U64) /* that of the task which holds it; the record of that task may be gone */                       \
    X(2, name, TEXT)                                                                                                   \
    X(3, lease_ms, U64)                                                                                                \
    X(4, machine, TEXT) /* the host name of the task's agent */

/* notices.h explains it. */
#define NOTICE_RECORD(X)                                                                                               \
    X(1, number, U64) /* also that of the message which tells of its beginning */                                      \
    X(2, kind, TEXT)                                                                                                   \
    X(3, name, TEXT)                                                                                                   \
    X(4, text, TEXT)                                                                                                   \
    X(5, begun_wall_ms, U64)                                                                                           \
    X(6, told, FLAG) /* the webhook has taken that message */                                                          \
    X(7, end, U64)   /* the number of the message which tells of its end; 0: it lasts */                               \
    X(8, ended_wall_ms, U64)                                                                                           \
    X(9, dropped, U64) /* messages that were given up to make room for it */

/* volumes.h explains these two. */
#define VOLUME_RECORD(X)                                                                                               \
    X(1, number, U64)                                                                                                  \
    X(2, role, TEXT)                                                                                                   \
    X(3, name, TEXT)                                                                                                   \
    X(4, home, BYTES16) /* uuid of the agent's work directory */                                                       \
    X(5, machine, TEXT) /* that agent's host name, which outlives its record */                                        \
    X(6, mark, BYTES16)                                                                                                \
    X(7, generation, U64) /* index of the move that brought it here; 0: it was made here */                            \
    X(8, phase, U32)      /* enum volume_phase */                                                                      \
    X(9, made, U32)       /* enum volume_made */                                                                       \
    X(10, found, U32)     /* VolumeFound.Condition, as its agent last reported; 0: it has not */                       \
    X(11, bytes, U64)     /* on the disk, likewise */                                                                  \
    X(12, created_wall_ms, U64)                                                                                        \
    X(13, move, U64)              /* index of its last VolumeMove; 0: none since the last restore */                   \
    X(14, target, BYTES16)        /* while it is moving: uuid of its next home */                                      \
    X(15, copied, U64)            /* likewise: bytes that are there */                                                 \
    X(16, arrived, FLAG)          /* likewise: all are */                                                              \
    X(17, failure, TEXT)          /* why its last move ended early; "": it did not */                                  \
    X(18, predecessor, U64)       /* the volume that it is a copy of; that record may be gone */                       \
    X(210, persistent, RESOURCES) /* the one part that a framework's volume is, until it is destroyed (stock.h) */     \
    X(211, wiped, RESOURCES)      /* the disk that such a volume had; it is not offered until the record goes */       \
    X(540, size, U64)             /* replicas.h explains the rest. 0: it is not replicated */                          \
    X(541, epoch, U64)                                                                                                 \
    X(542, stage, U32)         /* enum replica_stage */                                                                \
    X(543, secondary, BYTES16) /* uuid of the agent's work directory; zeros: there is none */                          \
    X(544, secondary_current, FLAG)                                                                                    \
    X(545, stale_ms, U64)     /* cluster time since when it is not, or since when it is the secondary */               \
    X(546, waits, FLAG)       /* the primary cannot tell whether it has every write */                                 \
    X(547, chosen, U64)       /* the epoch at which it was decided that it has; 0: it was not */                       \
    X(548, unconfirmed, FLAG) /* since a restore */                                                                    \
    X(549, restored, U64)     /* the newest epoch of earlier masters that these have accounted for */                  \
    X(550, turned, U64)       /* tasks with a lower number have it as it was before it became replicated, or plain */  \
    X(551, syncing, FLAG)                                                                                              \
    X(552, synced_percent, U32)                                                                                        \
    X(553, trouble, TEXT) /* what one of its agents cannot do */                                                       \
    X(554, verify, U64)   /* index of the last VERIFY, and of the last one that has ended */                           \
    X(555, verified, U64)                                                                                              \
    X(556, differing, U64)                                                                                             \
    X(557, growth, U64)           /* bytes that x-size asks for beyond `size`, until its machines have room */         \
    X(660, verify_mode, U32)      /* enum verify_mode, of the last VERIFY */                                           \
    X(661, verified_ms, U64)      /* cluster time from which the next scheduled verify is counted */                   \
    X(662, previous, BYTES16)     /* the previous secondary, until the present one is current */                       \
    X(663, previous_wall_ms, U64) /* when that was last current */                                                     \
    X(664, rolled_back, BYTES16)  /* a side whose disk was restored, until it has been resynced */                     \
    X(665, repair, U64)           /* index of the last requested repair, and of the last one that has ended */         \
    X(666, repaired, U64)                                                                                              \
    X(667, repair_error, TEXT)                                                                                         \
    X(677, initial_sync, FLAG) /* it became replicated at level 4 or later, and no secondary has been current yet */   \
    X(810, failover_ms, U64)   /* of the last failover, or of a later CURRENT (failback.h); 0: no failback is open */

#define CLAIM_RECORD(X)                                                                                                \
    X(1, number, U64)                                                                                                  \
    X(2, volume, U64)                                                                                                  \
    X(3, service, TEXT)  /* by name, because a claim outlives its service */                                           \
    X(4, index, U64)     /* of the slot; 0 for all runs of a job */                                                    \
    X(5, slot, U64)      /* that holds the claim now; 0: none, the claim is dormant */                                 \
    X(250, source, TEXT) /* of its service, when that last took the claim */

/* One machine of the schedule: maintenance.h. */
#define MAINTENANCE_RECORD(X)                                                                                          \
    X(1, number, U64)                                                                                                  \
    X(2, hostname, TEXT) /* one of these two may be "" */                                                              \
    X(3, ip, TEXT)                                                                                                     \
    X(4, window, U64)   /* the number that the first machine of its window got */                                      \
    X(5, start_ns, U64) /* since 1970; the bits of a signed number */                                                  \
    X(6, has_duration, FLAG)                                                                                           \
    X(7, duration_ns, U64)                                                                                             \
    X(8, lead_ms, U64) /* so long before the start the copies of services leave */                                     \
    X(9, down, FLAG)

/* networks.h explains these two. */
#define BLOCK_RECORD(X)                                                                                                \
    X(1, number, U64)                                                                                                  \
    X(2, agent, U32)                                                                                                   \
    X(3, base, U32)       /* its first address */                                                                      \
    X(4, turn, U32)       /* the place among its copies where the search for the next address begins */                \
    X(5, host, U32)       /* the address at which tunnels reach the agent; 0: it has still to say */                   \
    X(6, publishes, FLAG) /* the agent answers at the public ports */                                                  \
    X(7, key, BYTES32)    /* the agent's public key for WireGuard; zeros: it has none */

#define LEASE_RECORD(X)                                                                                                \
    X(1, number, U64)                                                                                                  \
    X(2, address, U32)                                                                                                 \
    X(3, task, U64)   /* 0: it is a virtual address */                                                                 \
    X(4, stack, TEXT) /* these two name its service then, which may be gone */                                         \
    X(5, service, TEXT)

/* One version of a secret or a config: secrets.h. */
#define SECRET_RECORD(X)                                                                                               \
    X(1, number, U64)                                                                                                  \
    X(2, role, TEXT)                                                                                                   \
    X(3, name, TEXT)                                                                                                   \
    X(4, version, U64) /* 1, 2, 3 for each name */                                                                     \
    X(5, kind, TEXT)                                                                                                   \
    X(6, key_id, BYTES16)                                                                                              \
    X(7, sealed, SEALED)                                                                                               \
    X(8, of_file, FLAG) /* it goes with the last version of a service that mounts it */                                \
    X(9, created_wall_ms, U64)

/* images.h explains it. */
#define IMAGE_RECORD(X)                                                                                                \
    X(1, number, U64)                                                                                                  \
    X(2, role, TEXT)                                                                                                   \
    X(3, name, TEXT) /* NAME:TAG */                                                                                    \
    X(4, digest, TEXT)                                                                                                 \
    X(5, bytes, U64)                                                                                                   \
    X(6, push, U64) /* orders the pushes */                                                                            \
    X(7, pushed_wall_ms, U64)                                                                                          \
    X(8, unused_wall_ms, U64) /* since when nothing names it; 0: something does, or it has just been pushed */

/* services/pulled_tags.h explains it. */
#define PULLED_TAG_RECORD(X)                                                                                           \
    X(1, number, U64)                                                                                                  \
    X(2, role, TEXT)                                                                                                   \
    X(3, stack, TEXT)                                                                                                  \
    X(4, image, TEXT)                                                                                                  \
    X(5, digest, TEXT)                                                                                                 \
    X(6, pulled_wall_ms, U64)

/* An operation with an id that is done, until its framework has acknowledged that (stock.h). */
#define OPERATION_RECORD(X)                                                                                            \
    X(1, number, U64)                                                                                                  \
    X(2, framework, U32)                                                                                               \
    X(3, id, TEXT)                                                                                                     \
    X(4, agent_id, TEXT) /* the agent's record may be gone */                                                          \
    X(5, role, TEXT)                                                                                                   \
    X(6, type, U32) /* enum conversion */                                                                              \
    X(7, uuid, BYTES16)                                                                                                \
    X(8, from, RESOURCES)                                                                                              \
    X(9, to, RESOURCES)

/* batches/batches.h explains these four. */
#define BATCH_RECORD(X)                                                                                                \
    X(1, number, U64)                                                                                                  \
    X(2, name, TEXT) /* these three are as in its BatchPut, and may be "" */                                           \
    X(3, key, TEXT)                                                                                                    \
    X(4, owner, TEXT)                                                                                                  \
    X(5, framework, U32) /* the inner one for the batches of its role */                                               \
    X(6, terms, BATCH_TERMS)                                                                                           \
    X(7, root_right, FLAG)                                                                                             \
    X(8, revision, U64) /* counts what BatchChange has done */                                                         \
    X(9, held, FLAG)                                                                                                   \
    X(10, cancelled, FLAG)                                                                                             \
    X(11, removed, FLAG)   /* its records go in sweeps */                                                              \
    X(12, broken_by, U64)  /* the earlier batch whose failure has ended it; 0: none has */                             \
    X(13, received, U32)   /* lines of input */                                                                        \
    X(14, retry_next, U32) /* a retry has still to pass the parts from this one on, counted from 1; 0: none */         \
    X(15, since_ms, U64)   /* cluster time of its last input, launch or change; its wait counts from then */           \
    X(16, created_wall_ms, U64)                                                                                        \
    X(17, started_wall_ms, U64) /* of its first launch; 0: there was none */                                           \
    X(18, ended_wall_ms, U64)   /* 0: it has not ended */                                                              \
    X(19, launches, U64)        /* these four count attempts: all, and those that failed, were evicted, were lost */   \
    X(20, failures, U64)                                                                                               \
    X(21, evictions, U64)                                                                                              \
    X(22, losses, U64)                                                                                                 \
    X(23, attempts_most, U32) /* of any one place */                                                                   \
    X(24, measured, U64)      /* attempts that succeeded or failed, and whose agents told the next four */             \
    X(25, run_ms_sum, U64)                                                                                             \
    X(26, run_ms_most, U64)                                                                                            \
    X(27, peak_kib_sum, U64)                                                                                           \
    X(28, peak_kib_most, U64)                                                                                          \
    X(29, peers, TEXT)         /* of a gang: HOST:PORT of each member of its last attempt, between commas */           \
    X(30, breaking, FLAG)      /* of a gang: a member has not succeeded, so the others are being ended */              \
    X(31, environment, SEALED) /* as in its BatchPut, until it has succeeded or is removed */

#define BATCH_PART_RECORD(X)                                                                                           \
    X(1, number, U64)                                                                                                  \
    X(2, batch, U64)                                                                                                   \
    X(3, first, U32)  /* its first place, a multiple of BATCH_PART_PLACES */                                           \
    X(4, cells, BLOB) /* four bytes for each place; none: all have succeeded */

#define BATCH_INPUT_RECORD(X)                                                                                          \
    X(1, number, U64)                                                                                                  \
    X(2, batch, U64)                                                                                                   \
    X(3, first, U32) /* the place of its first line */                                                                 \
    X(4, lines, BLOB)

#define BATCH_NOTE_RECORD(X)                                                                                           \
    X(1, number, U64)                                                                                                  \
    X(2, batch, U64)                                                                                                   \
    X(3, place, U32)                                                                                                   \
    X(4, attempt, U32)                                                                                                 \
    X(5, cause, U32) /* of a failure (enum batch_cause); 0: the attempt was lost, so its index may have run twice */   \
    X(6, machine, TEXT)                                                                                                \
    X(7, wall_ms, U64)                                                                                                 \
    X(8, message, TEXT)                                                                                                \
    X(9, output, BLOB)

/* principals.h explains these two. */
#define PRINCIPAL_RECORD(X)                                                                                            \
    X(1, number, U64)                                                                                                  \
    X(2, name, TEXT)                                                                                                   \
    X(3, kind, TEXT)                                                                                                   \
    X(4, rights, TEXT)                                                                                                 \
    X(5, created_wall_ms, U64)                                                                                         \
    X(6, secret_hash, BYTES16)                                                                                         \
    X(7, expires_wall_ms, U64) /* of the secret; 0: never */                                                           \
    X(8, old_secret_hash, BYTES16)                                                                                     \
    X(9, old_expires_wall_ms, U64) /* 0: there is no old secret */

#define AUDIT_RECORD(X)                                                                                                \
    X(1, number, U64)                                                                                                  \
    X(2, position, TEXT) /* of the command: INDEX.N */                                                                 \
    X(3, wall_ms, U64)                                                                                                 \
    X(4, principal, TEXT)                                                                                              \
    X(5, action, TEXT) /* the command's name */                                                                        \
    X(6, detail, TEXT)

#define END_RECORD(X)                                                                                                  \
    X(1, records, U64)   /* how many stand before this one */                                                          \
    X(2, hash, BYTES16)  /* state hash, low half first, little endian */                                               \
    X(3, hash_kind, U32) /* 0: SNAPSHOT_HASH_KIND_UNNAMED */

/* ---- members: a struct holds TASK_RECORD(RECORD_FIELD_MEMBER), for example, and then what is derived ---- */

#define RECORD_FIELD_MEMBER(number, name, kind, ...) MEMBER_##kind(name)
#define MEMBER_U64(name)                             uint64_t name;
#define MEMBER_U32(name)                             uint32_t name;
#define MEMBER_FLAG(name)                            bool name : 1;
#define MEMBER_BYTES16(name)                         uint8_t name[16];
#define MEMBER_BYTES32(name)                         uint8_t name[32];
#define MEMBER_TEXT(name)                            char *name; /* never NULL */
#define MEMBER_COUNTS(name)                          uint64_t name[TASK_STATES];
#define MEMBER_HTTP_NAMES(name)                      char name[STATE_HTTP_NAMES_MAX];
#define MEMBER_NETWORKS(name)                        char name[NETWORKS_BYTES];
#define MEMBER_REGION(name)                          char name[STATE_DOMAIN_BYTES];
#define MEMBER_SETTING(name)                         char name[CONFIG_TEXT_BYTES];
#define MEMBER_ROLES(name)                                                                                             \
    uint32_t role_count;                                                                                               \
    char *name[STATE_ROLES_MAX];
#define MEMBER_RESOURCES(name)        struct resources name;
#define MEMBER_AGENT_STATUS(name)     enum agent_status name;
#define MEMBER_AGENT_INFO(name)       struct bytes name; /* mesos.v1.AgentInfo */
#define MEMBER_FRAMEWORK_STATUS(name) enum framework_status name;
#define MEMBER_CONSTRAINTS(name)      struct bytes name; /* mesos.v1.scheduler.OfferConstraints */
#define MEMBER_FRAMEWORK_INFO(name)   struct bytes name; /* mesos.v1.FrameworkInfo */
#define MEMBER_SERVICE_SPEC(name)     struct bytes name; /* conclave.services.Spec */
#define MEMBER_SEALED(name)           struct bytes name; /* that only a master with the key can read */
#define MEMBER_BATCH_TERMS(name)      struct bytes name; /* conclave.batches.Terms */
#define MEMBER_BLOB(name)             struct bytes name;
#define MEMBER_TASK_ID(name)          char *name;
#define MEMBER_TASK_NAME(name)        char *name;
#define MEMBER_REASON_TEXT(name)      char *name;
#define MEMBER_LAUNCH(name)           struct launch_id name;
#define MEMBER_TASK_STATE(name)       uint8_t name;
#define MEMBER_TASK_VIEW(name)        uint8_t *name;
#define MEMBER_REASON(name)           int16_t name;
#define MEMBER_TASK_ROLE(name)
#define MEMBER_TASK_RESOURCES(name)
#define MEMBER_TASK_INFO(name)
#define MEMBER_TASK_STATUS(name)
#define MEMBER_KILL_GRACE(name)
#define MEMBER_COMPLETED_SEQ(name)

/* ---- the tables while the program runs (record_fields.c): for those who print records ---- */

enum record_kind {
#define RECORD_ENUM(number, name, fields, type) RECORD_##fields = (number),
    RECORDS(RECORD_ENUM)
#undef RECORD_ENUM
};
#define RECORD_LAST RECORD_PULLED_TAG

/* From RECORD_AGENT to RECORD_LAST, each kind but RECORD_END has a table by number. This returns the next such kind. */
static inline enum record_kind record_table_after(enum record_kind kind) {
    return (enum record_kind)(kind + 1 == RECORD_END ? kind + 2 : kind + 1);
}

enum field_kind {
    FIELD_U64,
    FIELD_U32,
    FIELD_FLAG,
    FIELD_BYTES16,
    FIELD_BYTES32,
    FIELD_TEXT,
    FIELD_COUNTS,
    FIELD_HTTP_NAMES,
    FIELD_NETWORKS,
    FIELD_REGION,
    FIELD_SETTING,
    FIELD_ROLES,
    FIELD_RESOURCES,
    FIELD_AGENT_STATUS,
    FIELD_AGENT_INFO,
    FIELD_FRAMEWORK_STATUS,
    FIELD_FRAMEWORK_INFO,
    FIELD_CONSTRAINTS,
    FIELD_SERVICE_SPEC,
    FIELD_SEALED,
    FIELD_BATCH_TERMS,
    FIELD_BLOB,
    FIELD_TASK_ID,
    FIELD_TASK_NAME,
    FIELD_REASON_TEXT,
    FIELD_LAUNCH,
    FIELD_TASK_STATE,
    FIELD_TASK_VIEW,
    FIELD_REASON,
    FIELD_TASK_ROLE,
    FIELD_TASK_RESOURCES,
    FIELD_TASK_INFO,
    FIELD_TASK_STATUS,
    FIELD_KILL_GRACE,
    FIELD_COMPLETED_SEQ
};

struct record_field {
    uint32_t number;
    const char *name;
    enum field_kind kind;
};

struct record_value {    /* borrows the record's bytes */
    uint64_t number;     /* of a field that is a number, else 0 */
    const uint8_t *data; /* of one that is bytes, else NULL */
    size_t len;
};

/* "task". NULL: no such kind. */
const char *record_kind_name(unsigned kind);
/* The fields of a kind, in their order; the last one has the number 0. */
const struct record_field *record_fields(enum record_kind kind);
/* Finds a field in a record's bytes; false: it is 0, empty, or the bytes are no record. */
bool record_value(const uint8_t *data, size_t len, uint32_t number, struct record_value *ret);

#endif
