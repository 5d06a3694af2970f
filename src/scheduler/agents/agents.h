/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/agents has the links to agents, and what a leader knows of them in its term.
 *
 * The masters' side of the agents' link (proto/conclave/link.proto).
 *
 * Every master accepts agents. A follower answers a Hello with the leader's address. It keeps the link as a standby, so
 * that the agent hears of a new leader at once. The leader registers or recognises the agent and answers Welcome with
 * its fence. Then it merges the agent's tasks with the log (obligations.h), and sends orders on that link only. A Hello
 * that arrives before the leader is current waits on its link. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_AGENTS_H
#define CONCLAVE_SCHEDULER_AGENTS_AGENTS_H

#include <uv.h>

#include "base/alarms.h"
#include "base/buf.h"
#include "base/host_use.h"
#include "conclave/link.pb-c.h"
#include "net/link.h"
#include "net/net.h"
#include "scheduler/agents/floating_ips.h"
#include "scheduler/node/issuer.h"
#include "scheduler/node/leader.h"
#include "wire/health/agents.h"
#include "scheduler/planner/volumes/volume_space.h"

#define AGENTS_PING_MS    1000 /* in a small cluster; see pings.c */
#define AGENTS_LISTED_MAX 16   /* agents whose alarms are listed one by one */

struct agents; /* opaque */

struct agents_options {
    const struct issuer *issuer; /* may be NULL */
    uv_loop_t *loop;
    struct net *net;
    struct tls *tls; /* NULL: none */
    const struct address *listen;
    unsigned links_max;
};

int agents_new(struct leader *lead, const struct agents_options *options, struct agents **ret, struct err *err);
/* Closes the server and every link. closed(ctx) is called once, later. */
void agents_close(struct agents *a, void (*closed)(void *ctx), void *ctx);

/* The role, the term or the leader changed. Links of an old term lose their welcome, and every agent hears who
 * leads. */
void agents_leader_changed(struct agents *a);
/* The members have changed: every welcomed agent gets the new list. */
void agents_members_changed(struct agents *a);
/* The configuration's http_names or feature level may have changed: welcomed agents that know others get them. */
void agents_names_changed(struct agents *a);
/* The agent may need other orders for its volumes. */
void agents_volumes_changed(struct agents *a, uint32_t agent);
/* Call it when the proxy has changed or gone (master_host.h). */
void agents_former_masters_review(struct agents *a);
/* A command was applied while this master is current. The views of networks follow it. */
void agents_applied(struct agents *a, const struct effects *effects);
/* The agent has got a block of addresses, or its blocks have changed. */
void agents_blocks_changed(struct agents *a, uint32_t agent);
/* How much of those views this master has sent since its start. */
uint64_t agents_network_bytes_sent(const struct agents *a);
/* Whether a reachable agent may have volumes that the state lacks: after a restore, or when the level was raised. */
bool agents_volumes_unknown(struct agents *a);
/* Whether the masters were just rolled back, and an absent agent may have volumes from after the snapshot. */
bool agents_may_have_lost_volumes(struct agents *a);
/* What the leader knows about the sides of replicated volumes (planner/replica_plan.h). */
struct replica_scene agents_replica_scene(struct agents *a);
/* The images that agents are to pull in advance (planner/prepulls.h). The table is emptied for each term. */
struct prepulls *agents_prepulls(struct agents *a);
/* Whether the agent's program keeps volumes, although it may not have reported them yet. */
bool agents_keep_volumes(struct agents *a, const struct agent *agent);
/* Whether the agent has reported that its file system can clone files, which keeps snapshot pauses short. */
bool agents_have_reflinks(struct agents *a, const struct agent *agent);
/* The disk space that new volumes may take on a connected agent, rounded down; UINT64_MAX if it is not known. */
uint64_t agents_free_bytes(const struct agents *a, const struct agent *agent);
/* Lets the job read a backup from before a key rotation. Only this leader's memory has the password, until the job has
 * ended. Returns false if too many such restores are running. */
bool agents_restore_password_set(struct agents *a, uint64_t job, const char *password);
struct free_space agents_free_space(const struct agents *a); /* the same for the planner; `a` may be NULL */
/* As snapshot_space_fn in reader/backups/backup_alarms.h. */
uint64_t agents_snapshot_space(void *agents, const struct volume *volume);
/* Appends the VolumeLayout.subpaths that the agent has reported for a volume, if any. */
void agents_volume_layout(struct agents *a, const struct agent *agent, const char *role, const char *name,
                          struct buf *ret);
/* This master is current now: it serves the Hellos that waited. */
void agents_current(struct agents *a);
/* Pings agents, closes silent links, and marks agents that stay away. Each call does a short step of one tick, and
 * returns whether another follows. All of them get the same time. */
bool agents_tick_step(struct agents *a, uint64_t now_ms);

/* Takes a note of another master. Returns false if it is not about agents. */
bool agents_note_take(struct agents *a, uint64_t master, const uint8_t *data, size_t len);
/* Lets the agents that are silent now become unreachable although the brake holds. Returns how many they are. */
uint32_t agents_brake_release(struct agents *a);
/* An operator forgets the agent, and so knows that it is lost. If only the brake keeps it active, this proposes the
 * mark that must come before. */
void agents_mark_if_overdue(struct agents *a, const char *agent_id);

struct batch;
/* A batch has a new time limit, which the agents of its running tasks must get. */
void agents_time_limits_changed(struct agents *a);
/* Returns a connected agent that runs a task of the batch and is too old to change its time limit, or NULL. */
const struct agent *agents_with_fixed_time_limit(struct agents *a, const struct batch *batch);
/* Returns a disconnected agent that runs a task of the batch, or NULL. */
const struct agent *agents_absent_from_batch(struct agents *a, const struct batch *batch);

/* Each sends one order. Without a welcomed link it is dropped: the state still owes it, and the next Hello settles
 * that. */
void agents_send_launch(struct agents *a, const struct task *task);
void agents_send_kill(struct agents *a, const struct task *task);
void agents_send_ack(struct agents *a, uint32_t agent, const char *framework_id, const char *task_id,
                     struct launch_id launch, const uint8_t uuid[16]);
/* The operator marked the agent gone: it is refused, and its link ends. */
void agents_gone(struct agents *a, uint32_t agent);

/* The state has forgotten the agent: everything else about it is freed, and its link ends. It may come back. */
void agents_forgotten(struct agents *a, uint32_t agent);

/* Whether the agent was welcomed in this term and its link is open. */
bool agents_here(const struct agents *a, uint32_t agent);
enum agent_trust {
    AGENT_TRUST_UNKNOWN, /* it is not here, or does not renew its certificate */
    AGENT_TRUST_BEHIND,
    AGENT_TRUST_CURRENT /* it trusts the same CAs as this master, and the same one has signed both certificates */
};
enum agent_trust agents_trust(const struct agents *a, uint32_t agent);
/* For how long no master has heard the active agent. This master must be current. */
uint64_t agents_silence_ms(struct agents *a, uint32_t agent);
/* Why the agent does no work although it answers; AGENT_STALL_NONE if it works or is just silent. */
enum agent_stall agents_stall(const struct agents *a, uint32_t agent);
/* Whether the agent has recently fallen back to a relay more than once. The relay hides the outages of its direct
 * path from agents_stall, but the agent is silent each time that path fails. */
bool agents_link_flaps(const struct agents *a, uint32_t agent);
struct agent_outage {
    const char *cause, *text; /* static; NULL if the agent works, or if its absence is expected */
    bool diagnosed;           /* the cause says more than that the agent does not respond */
    uint64_t age_ms;          /* includes the time that it took to notice */
    uint64_t grace_ms;        /* an agent may need this long to find a new leader */
};
/* Describes why the agent makes no progress right now. This master must be current. */
struct agent_outage agents_outage(struct agents *a, const struct agent *agent);
/* Whether it is here, and has sent anything since that time. If not, it is pinged within a second. */
bool agents_heard_since(struct agents *a, uint32_t agent, uint64_t mono_ms);
/* Whether its resources may be offered: it is here, is not stalled, and says that it can start tasks. */
bool agents_offerable(struct agents *a, uint32_t agent);
/* Returns whether the agent cannot start tasks, and reports that stopping this copy would free what it lacks. */
bool agents_relieved_by(struct agents *a, uint32_t agent, const char *task_id);
/* Returns how many bytes must be freed on a full disk before the agent starts tasks again, or 0 if it is not full. */
uint64_t agents_disk_relief_bytes(struct agents *a, uint32_t agent);
/* Whether the agent reports AGENT_DISK_FULL, for a lack of either bytes or inodes. */
bool agents_disk_is_full(struct agents *a, uint32_t agent);
/* How many tasks it can hold, with ended ones that nobody has acknowledged. 0: not known. */
uint32_t agents_tasks_max(struct agents *a, uint32_t agent);
/* What contains the tasks of an agent (link.proto, Hello). NULL: not known. */
const char *agents_containment(const struct agents *a, uint32_t agent);
/* What an agent has measured on its host, and the sum over all that are here. */
struct host_use agents_use(const struct agents *a, uint32_t agent);
struct host_use agents_use_sum(const struct agents *a);
uint32_t agents_here_count(const struct agents *a);
uint32_t agents_links_count(const struct agents *a);

struct agents_reach {  /* how the active agents are heard; all 0 unless this master is current */
    uint32_t indirect; /* only by followers, which relay their links or vouch for them */
    uint32_t braked;   /* by no master, and the brake keeps them from being marked */
    uint32_t stalled;  /* they answer but do no work; includes those that are unreachable for that reason */
};
struct agents_reach agents_reach(const struct agents *a);

struct agents_leases { /* by this master, since its start */
    uint64_t granted;
    uint64_t ended; /* by LeaseEnd, and not by a report of the task's end */
};
struct agents_leases agents_leases(const struct agents *a);

struct agents_census {
    uint32_t shut_down;           /* their hosts shut down, or have and are not back */
    uint32_t sharing_certificate; /* active agents; the counts below are 0 unless this master is current */
    uint32_t here, taking_tasks;  /* active ones; the second are neither drained nor full */
    uint32_t behind_the_ca;
    uint32_t overcommitted, first_overcommitted;
    uint32_t cannot_encrypt, first_cannot_encrypt;
    uint32_t unknown_replicas, first_with_unknown_replica;
    uint32_t alarmed;                                      /* they report alarms of their own */
    uint32_t listed, first_alarmed[2 * AGENTS_LISTED_MAX]; /* the first ones, and later ones with another code */
    uint64_t listed_codes[4 * AGENTS_LISTED_MAX];          /* hashes; 0: unused */
    bool unlisted_alarm;                                   /* one of those beyond the first has more than warnings */
    struct floating_ips floating_ips;
};

/* Returns exact counts for up to 1,000 agents. Beyond that they are a second old, or one for each 20,000 agents. */
const struct agents_census *agents_census(struct agents *a);
/* Adds the alarms about agents; only a current leader has any. Their codes are valid until the next frame of an
 * agent. */
void agents_alarms(struct agents *a, struct alarms *ret);

/* Drops the message if the agent is away or its link is behind, so that messages never crowd out orders. */
void agents_send_message(struct agents *a, uint32_t agent, const Conclave__Link__ExecutorMessage *message);
typedef void (*agents_message_take)(void *ctx, uint32_t agent, const Conclave__Link__ExecutorMessage *message);
/* Sets who gets the messages of executors. */
void agents_on_message(struct agents *a, agents_message_take take, void *ctx);

#endif
