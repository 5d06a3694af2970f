/* SPDX-License-Identifier: Apache-2.0
 * What all code that acts for the leader needs: proposals, who leads, cluster time, ids.
 *
 * A leader is `current` once it has applied its own first command of the term, and acts only then. Sessions, offers and
 * links belong to one term and are dropped with it; what must survive is in the state. All of it runs on the loop's
 * thread. */
#ifndef CONCLAVE_SCHEDULER_NODE_LEADER_H
#define CONCLAVE_SCHEDULER_NODE_LEADER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/alarms.h"
#include "base/buf.h"
#include "base/domain_name.h"
#include "consensus/replica.h"
#include "net/detected_address.h"
#include "net/address.h"
#include "net/tls.h"
#include "scheduler/node/launching.h"
#include "scheduler/state/command.h"
#include "scheduler/state/state.h"

/* Of a FrameworkInfo or an AgentInfo. Every master keeps each of them in its memory, its log and its snapshots, and all
 * frameworks and agents are listed in one answer. */
#define LEADER_INFO_BYTES_MAX 65536
#define LEADER_GAP_MS         1000 /* between two ticks; beyond it the process counts as paused */

struct keyring;
struct ticket;
struct write_window;

struct master_config { /* of the process, for its life */
    struct replica_config replica;
    struct address http_listen, link_listen;
    struct address zk_listen; /* port 0: ZooKeeper clients are not served */
    const char *zk_path;
    struct address marathon_listen;           /* a second port for HTTP; port 0: none */
    char http_advertise[REPLICA_ADDRESS_MAX]; /* HOST:PORT that clients use */
    char link_advertise[REPLICA_ADDRESS_MAX];
    char hostname[256];
    struct detected_address address; /* all zero unless this is the only master */
    struct fault_domain domain;
    const char *webui_dir; /* NULL: none */
    struct webui *webui;   /* its files: api/webui.h */
    struct tls_files tls;  /* none: links without TLS */
    const char *ca_key;    /* path; NULL: the operator renews certificates (issuer.h) */
    int64_t certificate_s; /* lifetime of the certificates that this master signs */
    struct {               /* of the marks on silent agents: agents/brake.c */
        uint64_t percent, hold_ms, interval_ms;
    } brake;
    uint64_t agent_timeout_ms; /* seeds of the configuration record; this one is 0 unless an operator gave it */
    uint64_t framework_reregister_timeout_ms;
    uint64_t history_tasks;
    bool open;
    bool exposed;                            /* it listens beyond loopback (exposure.h) */
    uint64_t archive_keep_ms, archive_bytes; /* bounds of the archive; 0 bytes: it is never touched */
    uint64_t level;                          /* feature level of a new cluster; 0: the newest that this program knows */
    bool chaos;                              /* fault commands allowed */
    bool shared_links;                       /* many agents may use one connection */
    const char *run_dir;                     /* for master_run.c: net/host_file.h */
};

/* Sessions and agents report here what offers must know. They call this table because offers.h is a layer above them.
 * master.c fills it in. */
struct leader_listener {
    void *ctx;
    void (*on_framework_ready)(void *ctx,
                               uint32_t framework);           /* its stream takes offers, for the first time or again */
    void (*on_framework_gone)(void *ctx, uint32_t framework); /* its stream has ended */
    void (*on_agent_ready)(void *ctx, uint32_t agent);        /* it is welcome, or has room for tasks again */
    void (*on_agent_away)(void *ctx, uint32_t agent);         /* its link has ended, or it can start no task now */
    void (*on_agent_measured)(void *ctx, uint32_t agent);     /* agents_use has news of it; may be NULL */
};

/* All code may read these fields. Only leader.c changes them, except for those that master.c sets at the start. */
struct leader {
    const struct master_config *config;
    struct replica *replica;         /* set by master.c */
    struct state *state;             /* set by master.c */
    struct keyring *keyring;         /* set by master.c */
    struct master_zones *zones;      /* set by master.c */
    struct repair_reports *repairs;  /* set by master.c */
    struct leader_listener listener; /* set by master.c */
    size_t stream_bytes;      /* of events that may wait for readers, all together; 0: no bound. Set by master.c */
    size_t history_bytes;     /* seeds the configuration; 0: the default. Set by master.c */
    struct launches launches; /* of ACCEPTs that are not applied yet: launching.h */

    enum replica_role role;
    uint64_t term, leader_id;        /* leader_id 0: no leader is known */
    bool current;                    /* we lead, and our first command of the term is applied */
    int64_t first_commit_ms;         /* from our election to `current`; -1: not yet */
    struct election_reason election; /* of the last election that this master has won */
    uint64_t proposals, proposals_dropped;
    char refusal[200]; /* the text of the last ERR_LEVEL or ERR_SHARE */

    struct leader_private *own; /* of leader.c */
};

void leader_alarms(const struct leader *lead, struct alarms *ret); /* MEMORY_SHORT, STATE_FULL */
int leader_init(struct leader *lead, const struct master_config *config);
void leader_done(struct leader *lead);

/* Status 0: the command is applied, and `outcome` is what apply decided (borrowed). ERR_UNKNOWN_OUTCOME: leadership was
 * lost, and the command may still commit. */
typedef void (*proposal_done)(void *ctx, int status, const struct outcome *outcome);

/* Completes the envelope of a COMMAND (command.h), checks it and proposes it. `principal` is that of the call which
 * caused it: "" while nobody is authenticated, NULL when the master itself or an agent's message did. On 0, done
 * (may be NULL) is called once, later. Otherwise done is never called, and the answer is
 *   ERR_NOT_LEADER  we do not lead, or are not current yet
 *   ERR_LEVEL       the cluster's feature level does not have it yet; lead->refusal says what to do
 *   ERR_FULL        it would make the state grow, and the masters' disks are nearly full
 *   ERR_MEMORY      likewise, and a majority of masters has no memory for a larger state
 *   ERR_SHARE       it would exceed the user's share of the state (state_share.h); lead->refusal says what to do
 *   ERR_BUSY, ERR_LIMIT */
int leader_propose(struct leader *lead, const char *principal, const struct command *command, proposal_done done,
                   void *ctx);
/* Returns 0, or the first of those errors but the last three. It proposes nothing. */
int leader_would_propose(struct leader *lead, const struct command *command);
/* Whether a command with this idempotency key was proposed, and is neither applied nor dropped yet. */
bool leader_is_proposing(const struct leader *lead, const uint8_t key_id[16]);
/* Ends a proposal that was applied, or dropped (status), and calls its `done`. The replica gives `ticket` back. */
void leader_proposed(struct leader *lead, struct ticket *ticket, int status, const struct outcome *outcome);
/* Returns the window that counts every command with a principal until it is applied (write_window.h). */
struct write_window *leader_write_window(const struct leader *lead);
/* Packs the first command of a term. */
void leader_first_command(struct leader *lead, uint64_t term, struct buf *ret);
/* Whether a command that was applied is the one that leader_first_command packed last. */
bool leader_is_first_command(const struct leader *lead, const struct command *command);

/* Takes over the replica's role, term and known leader. True: this master was current until now, and everything that
 * belongs to the old term must go. */
bool leader_role_changed(struct leader *lead, enum replica_role role, uint64_t term, uint64_t leader_id);
/* Stops acting as leader. False: this master was not current. */
bool leader_step_down(struct leader *lead);
/* Begins to act as leader, because its first command is applied. Cluster time continues from the state's. */
void leader_become_current(struct leader *lead);
/* Returns how long this master has been current in this term. */
uint64_t leader_current_for_ms(const struct leader *lead);

/* A master that is stopped or starved hears nobody, so it must not hold that time against frameworks or copies.
 * Its awake time is the monotonic time without those pauses, which leader_tick finds. `now_ms` is the monotonic time of
 * now. */
void leader_tick(struct leader *lead, uint64_t now_ms);
uint64_t leader_awake_ms(const struct leader *lead, uint64_t now_ms);

/* Returns cluster time, which runs with the leader's awake time. Only a current leader may ask. */
uint64_t leader_cluster_ms(const struct leader *lead);
/* Records a cluster time that the leader of `term` has reached, so that the next term can continue from it. */
void leader_note_cluster_ms(struct leader *lead, uint64_t term, uint64_t cluster_ms);

/* Returns the leader's addresses (HOST:PORT). False: no leader is known whose first entry is applied here. */
bool leader_known(const struct leader *lead, const char **ret_http, const char **ret_link);

/* "<cluster>-<incarnation>-<term>": the id in MasterInfo and the prefix of offer ids. */
void leader_master_id(const struct leader *lead, char *ret, size_t size);

#endif
