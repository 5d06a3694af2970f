/* SPDX-License-Identifier: Apache-2.0
 * The field lists of records: X(number, name, kind). The tables in tables.h have theirs in their modules.
 *
 * A row defines the member of the C struct, the field's bytes in a snapshot, and its part in the state hash. It also
 * defines what `conclave state show`, `state diff` and `task history` print. So a new field is one row, and its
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

#include "scheduler/state/tables.h"

/* X(number, name, fields, type, size, summary, ...): all record kinds. tables.h explains the columns. A snapshot begins
 * with the first three and all masters; the rest have no order. */
#define RECORDS(X)                                                                                                     \
    X(1, globals, GLOBALS, struct state, LARGE, "incarnation applied_index applied_n", NO_HOOKS)                       \
    X(2, leader, LEADER, struct leader_record, LARGE, "node term http version", NO_HOOKS)                              \
    X(3, config, CONFIG, struct config_record, LARGE, "level changed_index", NO_HOOKS)                                 \
    X(4, member, MEMBER, struct member_record, LARGE, "peer http", NO_HOOKS)                                           \
    X(5, agent, AGENT, struct agent, LARGE, "status hostname http since", NO_HOOKS)                                    \
    X(6, framework, FRAMEWORK, struct framework, LARGE, "status name subscribed since", NO_HOOKS)                      \
    X(7, role, ROLE, struct role, LARGE, "name", NO_HOOKS)                                                             \
    X(8, task, TASK, struct task, SMALL, "state framework agent launch completed_seq", NO_HOOKS)                       \
    X(15, end, END, struct end_record, LARGE, "", NO_HOOKS)                                                            \
    TABLES(X)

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
    X(702, ticket_last, U64)  /* services/stacks.h */                                                                  \
    X(1130, goal_voters, U32) /* these four are described in voter_goal.h */                                           \
    X(1131, goal_masters, U32)                                                                                         \
    X(1132, goal_spread, U32)                                                                                          \
    X(1133, goal_standby, U64)                                                                                         \
    X(1400, tenant_left_wall_ms, U64) /* authors.h */                                                                  \
    X(1401, has_had_proxy, FLAG)      /* in the default role; see authors.h */                                         \
    TABLE_COUNTERS(X)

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
    X(940, trash_keep_ms, U64, 0, 0, 31536000000,                                                                      \
      "time that removed volumes stay in the trash (604800000 from level 5); 0 turns the trash off")                   \
    X(1150, webhook_grouping, U32, 0, 0, 1,                                                                            \
      "if 1, the webhook gets one alert for each cause (1 for new webhooks from level 5)")                             \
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
    X(1151, webhook_grouping_chosen, FLAG) /* an operator has set webhook_grouping */                                  \
    X(400, agent_timeout_chosen, FLAG)     /* an operator has set agent_timeout_ms: silence.h */

/* A master that was added; those that the cluster began with have no record until the leader replaces them. */
#define MEMBER_RECORD(X)                                                                                               \
    X(1, id, U64) /* never given twice */                                                                              \
    X(2, peer, TEXT)                                                                                                   \
    X(3, http, TEXT)                                                                                                   \
    X(4, link, TEXT)                                                                                                   \
    X(5, awaits_vote, FLAG) /* the leader may promote it: it joined with a token, or the leader demoted it */          \
    X(677, demoting, FLAG)  /* the leader has decided to demote this voter */                                          \
    X(1130, pinned, FLAG)   /* an operator has promoted it */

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
    X(400, silent, FLAG)         /* it is active, but some of its copies are unreachable: silence.h */                 \
    X(1700, held, FLAG)          /* the running operation is working on its host: operations/cluster_ops.h */          \
    X(1701, drained_by_op, FLAG) /* that operation has drained it, and ends the drain */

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
    X(693, max_image_mb, U32)                                                                                          \
    X(1240, cpu_binding, FLAG)                                                                                         \
    X(1340, multi_node, FLAG)                                                                                          \
    X(1810, elastic, FLAG)                                                                                             \
    X(1900, identity, U32) /* enum job_identity */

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
#define RECORD_ENUM(number, name, fields, ...) RECORD_##fields = (number),
    RECORDS(RECORD_ENUM)
#undef RECORD_ENUM
};

/* Kinds are numbered from 1 without gaps, so their count is the highest number. */
#define RECORD_POSITION(number, name, fields, ...) RECORD_POSITION_##fields,
enum { RECORDS(RECORD_POSITION) RECORD_KIND_COUNT };
#undef RECORD_POSITION
#define RECORD_LAST ((enum record_kind)RECORD_KIND_COUNT)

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
