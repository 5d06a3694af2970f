/* SPDX-License-Identifier: Apache-2.0
 * What master_link.c, which keeps the connections, shares with master_frames.c, which speaks on them. */
#ifndef CONCLAVE_AGENT_LINK_MASTER_LINK_PRIVATE_H
#define CONCLAVE_AGENT_LINK_MASTER_LINK_PRIVATE_H

#include "agent/link/master_link.h"
#include "agent/link/master_list.h"
#include "agent/link/search.h"
#include "agent/link/standby.h"
#include "base/queue.h"
#include "base/rng.h"
#include "net/http_guard.h"

#define CONN_MAGIC     0x434f4e4eu
#define ASKED_MS       1000 /* a master that does not answer a Hello is left */
#define SILENT_PINGS   5
#define REFUSED_MAX_MS 30000

enum conn_state { CONN_DIALING, CONN_ASKED, CONN_REDIRECTED, CONN_WELCOME };

struct conn { /* one connection; freed in its link's on_close, also when it was abandoned */
    uint32_t magic;
    struct master_link *owner;
    struct link *link;
    struct address address;
    enum conn_state state;
    bool standby;
    bool promoted;       /* it was a standby link, so frames that its master sent unasked may cross the Hello */
    bool refused;        /* by a master that will say the same again */
    uint64_t hello_term; /* it named itself as this term's leader, and has a Hello for it: a Welcome follows */
    bool probed;         /* as a standby link, and no frame has arrived since */
    bool abandoned;      /* no longer main or standby */
};

struct inbox {
    struct queue items;
    size_t count, bytes;
    bool leader_lost; /* on_lost is due, before all items */
};

struct inbox_event {
    uint16_t type;
    const uint8_t *payload;
    size_t len;
    bool outlives_link;
};

struct master_link {
    struct master_link_options options;
    struct master_list masters;
    struct conn *main; /* NULL: none now */
    struct standbys standbys;
    uint64_t standby_due_ms; /* of their timer; UINT64_MAX: it is not set */
    uint64_t round_ms;       /* when they are probed next */
    unsigned conns;          /* links not closed yet */
    size_t next_main;
    struct address leader; /* valid if leader_known */
    bool leader_known;
    uint64_t leader_term; /* of the newest word about leadership */
    uint64_t dead_term;   /* `dead` was lost as the leader of this term, */
    uint64_t dead_ms;     /* at this time */
    struct address dead;
    bool relayed;          /* the last Welcome came through a follower */
    struct address direct; /* of the leader that sent it */
    uint64_t direct_wait_ms;
    struct fence fence; /* of the last Welcome */
    uint64_t agent_timeout_ms;
    bool welcome_saved;  /* that Welcome is on disk, and its link still stands */
    bool handles_stalls; /* as it says */
    uint32_t blocked_ms; /* master_link_set_blocked */
    struct inbox inbox;
    uint32_t ping_ms;
    unsigned backoff_ms;    /* 0: the next dial is at once */
    unsigned timeouts;      /* of main links since the last Welcome, up to TIMEOUTS_MAX */
    unsigned refused_ms;    /* how long the last refusal was waited out; 0: welcome since */
    uint64_t refused_until; /* no master is asked before; a newer term ends that */
    uint64_t turn_ms;       /* in a crowd no master is asked before, unless there is an update to report */
    struct search search;   /* logs why there is no leader */
    struct rng rng;
    struct host_meter meter;
    uv_timer_t main_timer, standby_timer;
    struct buf out;
    struct master_link_stats stats;
    bool tls_logged; /* a failure of TLS was logged since the last welcome */
    char leader_text[ADDRESS_TEXT_MAX];
    struct http_guard_list http_names; /* of the last Welcome */
    bool closing;
    unsigned timers; /* not closed yet */
    void (*closed)(void *ctx);
    void *closed_ctx;
};

/* master_link.c */
void main_after(struct master_link *m, uint64_t ms);
unsigned main_patience_ms(const struct master_link *m);
void standby_answered(const struct conn *c);
void standby_delay(struct master_link *m, const struct address *master, uint64_t ms);
void master_link_masters_take(struct master_link *m, char *const *masters, size_t n);
void main_lost(struct master_link *m);
void main_demote(struct master_link *m);
void main_restart(struct master_link *m);
void main_dial(struct master_link *m);
bool main_is_relayed(const struct master_link *m);

/* master_inbox.c */
typedef void inbox_fn(struct master_link *m, const struct inbox_event *event);
/* Returns false if the inbox is full. */
bool inbox_post(struct master_link *m, inbox_fn *handle, const struct inbox_event *event);
/* Ends the leader's link if the inbox is full. */
void inbox_post_or_drop(struct master_link *m, inbox_fn *handle, const struct inbox_event *event);
void inbox_leader_lost(struct master_link *m);
void inbox_clear(struct master_link *m);

/* master_frames.c */
int conn_send(struct conn *c, enum link_lane lane, uint16_t type, const ProtobufCMessage *message);
int conn_condition_send(struct conn *c);
void conn_hello_send(struct conn *c);
bool master_fence_take(struct master_link *m, const Conclave__Link__Fence *in, const char *what);
void conn_on_frame(void *ctx, struct link *link, uint16_t type, const uint8_t *payload, size_t len);

#endif
