/* SPDX-License-Identifier: Apache-2.0
 * The agent has one link to each master: main, and standby links on which the others say at once who leads. This module
 * finds the leader, sends the Hello, judges fences and answers pings. It starts over when the leader is gone.
 *
 *   main:  IDLE -> DIALING -> ASKED -> WELCOME      the leader: orders count on this link only
 *                               \-> REDIRECTED       a follower, or a leader that is not current yet: it sends LEADER
 *   standby: its Hello has watch_only, and it is never WELCOME (standby.h)
 *
 * To ask a master, the agent promotes the standby link to it with a whole Hello, and dials only if there is none. A
 * main link that is left for another master stays as a standby. So a change of leader costs no handshake.
 *
 * A LEADER frame of a newer term, on any link, moves main to the leader that it names. A leader that is lost, or
 * silent for 5 pings, is left at once. Then masters are tried in turn, after 0, 20, 40 .. 500 ms with jitter. Each has
 * 1 s to answer, and after timeouts 2 s and 4 s. A refusal that is not permanent is waited out, 0.5 s at first, 30 s at
 * most, or until there is a newer leader. Tasks notice nothing of this.
 *
 * A follower that is asked again and again relays main to the leader. A standby link then tries the leader itself, and
 * main returns there when it answers.
 *
 * Thousands of agents that came at once would delay the election, and those that have something to report. So where the
 * leader has slowed its pings, each agent first waits for a random part of a quarter of their interval. */
#ifndef CONCLAVE_AGENT_LINK_MASTER_LINK_H
#define CONCLAVE_AGENT_LINK_MASTER_LINK_H

#include <protobuf-c/protobuf-c.h>

#include "agent/store/store.h"
#include "conclave/link.pb-c.h"
#include "base/host_use.h"
#include "net/address.h"
#include "net/link.h"
#include "net/net.h"
#include "net/ports.h"

struct master_link;

enum lost_reports { /* that the masters have acknowledged, and may no longer have */
                    LOST_NONE,
                    LOST_HEALTH, /* they know an unhealthy copy; a rollback of a few seconds leaves no other sign */
                    LOST_ANY     /* they have lost entries that this agent has seen */
};

struct master_link_options {
    struct net *net;
    struct store *store;           /* fence and agent id are read and written there */
    const struct address *masters; /* These link addresses are borrowed until the close. */
    size_t master_n;
    struct tls *tls;           /* NULL: none; borrowed */
    const char *bind_host;     /* numeric local address, or NULL; borrowed */
    const uint8_t *cluster_id; /* 16 bytes that the agent is pinned to, or NULL; borrowed */
    /* `net` is on the link loop (agent/stall/link_loop.h). Then only the callbacks up to on_urgent run there. The
     * others, and all writes to the store, wait for master_link_deliver. */
    bool queued;
    /* Appends a packed Hello. */
    int (*make_hello)(void *ctx, bool watch_only, struct buf *ret);
    /* Appends a packed Condition, which follows each Hello of the main link. */
    int (*make_condition)(void *ctx, struct buf *ret);
    /* Measures the host for each Pong. NULL: the leader is not told. */
    bool (*measure)(void *ctx, struct host_meter *meter, struct host_use *ret);
    /* The leader's link has begun or ended. May be NULL. */
    void (*on_linked)(void *ctx, bool linked);
    /* Sees each frame before on_order. Returns true if nothing is left to do for on_order. May be NULL. */
    bool (*on_urgent)(void *ctx, uint16_t type, const uint8_t *payload, size_t len);
    void (*on_welcome)(void *ctx, enum lost_reports lost); /* a leader has us; its fence is on disk */
    void (*on_lost)(void *ctx);                            /* The link to that leader has ended. */
    /* A leader has accepted the agent on a link to this numeric address. It precedes on_level. May be NULL. */
    void (*on_accepted)(void *ctx, const struct address *master);
    /* Another process has this agent's identity. `is_clone`: the leader says that it is on another machine, which
     * leaders before 0.4.0 never do. May be NULL. */
    void (*on_duplicate)(void *ctx, bool is_clone);
    /* The cluster's feature level, before on_welcome and when it is raised. NULL: nobody wants to know. */
    void (*on_level)(void *ctx, uint32_t level);
    /* Each ping: the free disk space that some master lacks, or 0. May be NULL. */
    void (*on_master_disk)(void *ctx, uint64_t bytes);
    /* The leader says where all masters serve HTTP. NULL: nobody wants to know. */
    void (*on_http_masters)(void *ctx, char *const *masters, size_t n);
    /* A frame from the leader that is none of this module's. The link may be closed from inside. */
    void (*on_order)(void *ctx, uint16_t type, const uint8_t *payload, size_t len);
    void (*on_writable)(void *ctx);
    /* A leader whom the agent obeys has marked it gone: the agent must kill its tasks and end. */
    void (*on_gone)(void *ctx, const char *why);
    /* Refused for good (`permanent`): the agent must end; its tasks are left alone. Or the disk failed. */
    void (*on_fatal)(void *ctx, int code, const char *why);
    void *ctx;
};

struct master_link_stats {
    uint64_t dials, welcomes, losses, leader_frames;
    uint64_t fence_refused;         /* welcomes and orders below our fence */
    uint64_t other_cluster_refused; /* of another cluster */
};

int master_link_open(const struct master_link_options *options, struct master_link **ret, struct err *err);
/* Closes all links; the memory is gone when `closed` fires. */
void master_link_close(struct master_link *m, void (*closed)(void *ctx), void *ctx);

/* Runs queued callbacks. Returns false if there were none. */
bool master_link_deliver(struct master_link *m);
/* Sets for how long a file call has kept master_link_deliver from running; 0: it does not. */
void master_link_set_blocked(struct master_link *m, uint32_t blocked_ms);

/* True while a leader has us, and its fence is on disk. */
bool master_link_is_welcome(const struct master_link *m);
/* The agent_timeout_ms of the last Welcome. */
uint64_t master_link_agent_timeout_ms(const struct master_link *m);
/* An update waits for a leader, so the agent does not wait for its turn among thousands. */
void master_link_hurry(struct master_link *m);
/* "HOST:PORT" of the leader that has us, or "". */
const char *master_link_leader(const struct master_link *m);
/* Writes the IPv4 address of a master that answers the agent now, the leader if possible. If none does, it writes those
 * of all that it knows. Returns their count. */
size_t master_link_living(const struct master_link *m, uint32_t ret[MASTERS_MAX]);
/* The configuration's http_names as a leader sent them last, between commas; "" before the first Welcome. */
const char *master_link_http_names(const struct master_link *m);
/* Sends to the leader. ERR_CLOSED without one; ERR_BUSY, ERR_LIMIT as link_send. */
int master_link_send(struct master_link *m, enum link_lane lane, uint16_t type, const ProtobufCMessage *message);
/* The same in the control lane, for a question that need not wait until the leader's fence is on disk. */
int master_link_ask(struct master_link *m, uint16_t type, const ProtobufCMessage *message);
/* Whether this is the fence of the last Welcome, and no higher one is known. It does not use the disk. */
bool master_link_is_current(const struct master_link *m, const Conclave__Link__Fence *fence);
/* Sends the leader, if there is one, what keeps the agent from work now. */
void master_link_condition(struct master_link *m);
/* Whether an order may be obeyed: it carries the fence of the last Welcome, or a higher one, which is then on disk. */
bool master_link_obeys(struct master_link *m, const Conclave__Link__Fence *fence);
/* Ends the leader's link and connects anew, as after an order that cannot be read. */
void master_link_drop(struct master_link *m, const char *why);
const struct master_link_stats *master_link_stats(const struct master_link *m);

/* Returns how many bytes wait to be sent to the leader. */
size_t master_link_backlog(const struct master_link *m);

#endif
