/* SPDX-License-Identifier: Apache-2.0
 * What the files of the agents' side share. A file calls only those below it:
 *
 *   agents.c            links, their frames, time
 *   welcome.c    a Hello until its agent is welcome and its tasks are merged
 *   alarms.c     what operators should know
 *   fence.c      agents that have obeyed newer masters than these
 *   rollback.c   agents that have seen log entries which these masters have lost
 *   twins.c      two processes that claim to be one agent
 *   identity.c   the names in agents' certificates, and their renewal
 *   condition.c  what an agent lacks
 *   lookup.c     where the copies of a service are, for DNS
 *   permit.c     whether an agent may answer an HTTP request
 *   volumes.c    what an agent reports of its volumes, and what it is told to do with them
 *   points.c     the same for restore points, and the steps of volume jobs
 *   backup_frames.c  the frames of scheduler/backups
 *   drill_frames.c   the frames of scheduler/drills
 *   host_frames.c    the frames of scheduler/operations
 *   replicas.c   the same for the sides of replicated volumes
 *   unknown_replicas.c   replicas that the log does not account for
 *   image_copies.c  which agents have a pushed image, and are to keep it
 *   pull_requests.c  images that agents pull in advance
 *   networks.c   the views of networks that an agent holds, and is sent
 *   leases.c     the leases of exclusive copies are granted, and found to have ended
 *   restart_policies.c  the policies by which agents restart copies without a leader
 *   time_limits.c  the time limits that change while their tasks run
 *   census.c     what alarms and metrics count over all agents
 *   absent.c     what time does to agents: those that stay away, and drained ones
 *   machine_probes.c  whether the machine of a silent agent is down
 *   successors.c  machines that return with an empty work directory
 *   brake.c      when no agent is marked, because too many are silent
 *   vouch.c      agents that only followers hear
 *   leaderless.c  which agents this master hears while there is no leader
 *   standbys.c   followers that agents cannot reach
 *   relay.c      links that a follower passes on to the leader
 *   leader_report.c  the timers that a new leader takes over
 *   orders.c     refusals, orders, who leads
 *   health.c     agents that answer but do no work
 *   image_limits.c  image storage per role: limits, usage, alarm and metrics
 *   image_expiry.c  which pushed images nothing names
 *   pings.c      when an agent is pinged, and when it is silent
 *   links.c      which agent is on which link
 *
 * Each connection has one struct agent_link:
 *
 *   accepted -> (Hello) -> waiting      until this master is current
 *                       -> standby      a follower answered with the leader's address
 *                       -> relayed      a follower passes all frames on, both ways
 *                       -> registering  AgentRegister is in the log
 *                       -> welcome      the agent's one link in this term; orders go here
 *
 * A newer Hello of the same agent replaces its older link. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_PRIVATE_H
#define CONCLAVE_SCHEDULER_AGENTS_PRIVATE_H

#include "base/map.h"
#include "base/slab.h"
#include "conclave/link.pb-c.h"
#include "scheduler/agents/agents.h"
#include "scheduler/agents/backup_frames.h"
#include "scheduler/agents/drill_frames.h"
#include "scheduler/agents/host_frames.h"
#include "scheduler/agents/images.h"
#include "scheduler/agents/leader_report.h"
#include "scheduler/agents/lease_book.h"
#include "scheduler/agents/machine_probes.h"
#include "scheduler/agents/standbys.h"
#include "scheduler/agents/proxy_frames.h"
#include "scheduler/agents/route_receipts.h"
#include "scheduler/agents/storage_list.h"
#include "scheduler/planner/mount_groups.h"
#include "scheduler/node/members.h"
#include "scheduler/planner/prepulls.h"
#include "wire/arena.h"

#define AGENT_LINK_MAGIC      0x41474c4bu
#define AGENTS_ARENA_MAX      (16u << 20)
#define AGENTS_LIST_MAX       100000 /* tasks in one complete list */
#define AGENTS_LIST_ARENA_MAX (128u << 20)
#define AGENTS_SILENT_PINGS   5
#define AGENTS_PIECE          1000 /* agents that one tick looks at in each of its walks; the next one goes on */
#define AGENTS_SLOT_MS        50   /* of the wheel of pings */
#define AGENTS_SLOTS          2048
#define AGENTS_SPARE_WAITING  4096
#define AGENTS_OUTSIDERS_MAX  64
#define AGENTS_LOOKUP_CURSORS 1024
#define AGENTS_VOUCHED_MAX    1024
#define AGENTS_ASKS           4096
#define AGENTS_STALLS_LISTED  4
#define AGENTS_PREDECESSORS   4096
#define AGENTS_SEARCH_PINGS   6     /* within so many intervals, an agent without its leader has turned to a follower */
#define AGENTS_INDIRECT_MS    10000 /* so long an agent must be heard only by followers; and a vouch counts so long */
#define AGENTS_TWINS_MAX      16
#define AGENTS_TWIN_MS        90000 /* a twin that is silent for so long has gone: it retries within 30 s */

#define FRAME(name) CONCLAVE__LINK__FRAME_TYPE__##name

enum link_state { LINK_NEW, LINK_WAITING, LINK_STANDBY, LINK_RELAYED, LINK_REGISTERING, LINK_WELCOME };

enum tick_step { TICK_CENSUS, TICK_PINGS, TICK_ABSENT, TICK_VOLUMES, TICK_IMAGES, TICK_NETWORKS };

/* What must be sent on a link. With many links that takes several turns of the loop (agents.c). */
enum due {
    DUE_HELLO = 1,   /* an answer to the Hello that waits */
    DUE_LEADER = 2,  /* who leads */
    DUE_MEMBERS = 4, /* who the masters are */
    DUE_NAMES = 8,   /* the configuration's http_names */
    DUE_PING = 16,
    DUE_TIME_LIMITS = 2048, /* the updated time limits of its tasks: agents_time_limits_serve */
    DUE_NETWORKS = 1024,    /* what the state should say of its blocks: agents_networks_serve */
    DUE_IMAGES = 64,        /* which pushed images it keeps: agents_images_serve */
    DUE_VOLUMES = 32        /* what follows from its volumes: agents_volumes_serve */
};

struct link_volumes {  /* of volumes.c, for one Welcome */
    struct buf report; /* its last VOLUMES frame */
    bool reported;     /* there is one */
    bool proposing;    /* an AgentInventory is under way */
    bool again;        /* they are to be served once more */
    uint64_t orders;   /* hash of the last VOLUME_ORDERS; 0: none were sent */
    uint64_t drained;  /* the volume that a drain has last tried to move */
    uint32_t target;   /* the agent at which its search for a machine has ended */
};

struct link_points {              /* of points.c, for one Welcome */
    struct points_report *report; /* its last POINTS frame; NULL: none yet */
    bool proposing;
    bool logged;     /* the state has everything in `report` */
    uint64_t orders; /* hash of the last POINT_ORDERS; 0: none were sent */
};

struct link_replicas { /* of replicas.c: the sides in its last VOLUMES frame */
    bool taken;
    struct replica_report *reports;
    size_t count;
    uint64_t changed_ms; /* listening time */
    uint64_t room;
    bool has_room;
    uint8_t discarded[16]; /* as in struct agent_sides; zeros: none */
};

struct agents_rollback { /* of rollback.c, for one term: the most recent detection */
    uint64_t until_ms;   /* monotonic time at which it expires; 0: there is none */
    char host[64];
    uint32_t reported_to; /* the agents up to this number have reported their volumes */
};

struct agents_replicas { /* of replicas.c, for one term */
    struct slab_table volumes;
    struct mount_groups groups;
    uint64_t looked; /* the volume behind which the look at all goes on */
};

struct link_images {         /* of image_copies.c: its last IMAGES_HELD */
    struct held_image *held; /* sorted; NULL: there was none */
    size_t count;
    char architecture[16];
    uint64_t store_bytes; /* 0: the agent is too old to report it */
    bool full;
    bool keeps;                /* its orders may name an image */
    struct image_usage *usage; /* owned */
    size_t usage_count;
};

struct image_soft { /* what the leader of this term knows of an image besides the log */
    uint32_t keepers[IMAGE_KEEPERS_MAX];
    unsigned count;
    bool named;                /* by something, since image_expiry.c has last judged it */
    uint64_t task_until_round; /* a framework's task counts as a user until this many expiry rounds are complete */
    bool safe;                 /* three agents stored it at the last check */
    bool tended;               /* there has been such a check */
    bool restore_failed;
};

struct agents_images {      /* for one term */
    struct slab_table soft; /* struct image_soft by the image's number */
    uint64_t tended;        /* the image behind which the round of image_copies.c goes on; 0: it is over */
    uint64_t round_ms;
    unsigned walk;   /* which walk of image_expiry.c is under way, */
    uint64_t walked; /* and behind which record it goes on */
    uint64_t walk_due_ms;
    uint64_t expiry_rounds;
    bool surplus_changed;        /* agents that hold images need new orders */
    bool usage_changed;          /* an agent has reported since `limits` was computed */
    struct image_limits *limits; /* image_limits.c; NULL until first used */
};

struct link_key { /* of network_keys.c: its last NETWORK_KEY_HELD */
    bool reported;
    uint8_t bytes[32];   /* zeros: it has none */
    uint32_t generation; /* of that key, or of the one that has been ordered since */
    char lack[120];      /* why it cannot encrypt */
};

struct link_networks { /* of networks.c, for one Welcome */
    bool reported;     /* its NETWORKS_HELD has come */
    bool ingress;      /* these two are of that frame */
    uint32_t host;
    struct link_key key;
    struct link_proxy_file proxy;
    struct link_route_receipts receipts;
    bool proposing;         /* an AgentNetwork is under way */
    struct queue held;      /* struct held_view: what it has once it has read all that was sent */
    struct map index;       /* of the same, by name */
    struct queue in_review; /* some of its views may be out of date */
};

struct agents_networks {             /* of networks.c */
    struct distributor *distributor; /* NULL unless this master is current */
    struct queue reviews;
    bool reviews_first;
    int64_t budget; /* of the piece of work under way */
    uint64_t gathered_ms, worked_ms;
    uint64_t bytes_sent;
    uint32_t key_generation; /* the setting, as of the last command */
};

struct link_pings {        /* of pings.c, for one Welcome */
    struct queue on_wheel; /* in the slot of look_ms */
    uint64_t look_ms;      /* when the link is looked at next */
    uint64_t next_ms;      /* when its next regular ping is due */
    uint64_t sent_ms;      /* of the last ping */
    uint64_t heard_ms;     /* of the last frame */
    uint64_t awaited_ms;   /* when the oldest ping without a Pong was sent; 0: there is none */
    uint64_t probed_ms;    /* when the last probe was sent */
    uint32_t round_trip_ms;
    uint32_t awaited_looks; /* since `awaited_ms` */
    bool probing;           /* that probe is not confirmed yet */
    uint32_t known_ms;      /* the longest interval that its agent is sure to accept */
    uint8_t strikes;        /* looks while `unanswered` */
    bool unanswered;        /* nothing has come since a ping */
    bool expects;           /* nothing has come since a launch */
};

struct link_origin { /* what a follower says of the agent whose link it relays */
    uint64_t master;
    struct address peer;
    struct tls_identity identity; /* TLS_NOBODY: the agent's link has no TLS */
};

struct agent_link {
    uint32_t magic;
    struct agents *owner;
    struct link *link; /* NULL once it has closed */
    enum link_state state;
    unsigned uses; /* proposals that will come back to us */
    bool watch_only;
    bool called;                /* by this leader, and its Hello has not come since */
    bool ephemeral;             /* of its Hello */
    bool has_zone;              /* likewise */
    bool confirming;            /* its LEASES_WANTED waits for a majority of masters */
    bool confirming_exit;       /* the same for its conclave.restart_link.Request */
    bool reports_dropped;       /* during a probation; a new Hello makes the agent repeat them */
    bool path_probed;           /* the leader is announced on this standby link only after a Pong */
    bool saw_lost_entries;      /* by its Hello; the next Welcome tells it */
    bool merging;               /* its complete list is awaited: no launch or kill goes out before that is merged */
    uint32_t agent;             /* number; 0 until known */
    uint64_t term;              /* of its welcome, or of the Hello that waits */
    struct relay *relay;        /* on a follower, while it is LINK_RELAYED */
    struct link_origin *origin; /* on the leader; NULL: the agent itself is at the other end */
    struct link_pings pings;
    uint64_t names_sent;   /* hash of the http_names and the feature level in its last Welcome */
    uint64_t storage_sent; /* hash of the last STORAGE_SERVERS since that Welcome; 0: none was sent */
    uint64_t capabilities; /* of its Hello */
    struct link_volumes volumes;
    struct link_points points;
    struct link_replicas replicas;
    struct link_images images;
    struct link_networks networks;
    struct agent_condition *condition; /* what it said last (condition.c); NULL: nothing */
    uint64_t condition_ms;             /* when it became full, or ceased to be */
    uint64_t answered_ms;              /* when we sent the last ping that it answered */
    uint64_t process;                  /* random number of the agent's process; 0: not known */
    uint64_t trust;                    /* of its last CertificateHeld; 0: it does not renew its certificate */
    uint64_t signed_ms;                /* when it last asked for a certificate */
    char containment[48];              /* of its Hello; "" if it said none */
    struct buf hello;                  /* its Hello, kept while it waits */
    struct buf list;                   /* TASK_LIST frames gathered so far */
    struct queue on_list;              /* owner->links, or owner->unswept */
    unsigned due;                      /* enum due bits */
    struct queue on_due;               /* of owner->due, while there are any */
};

/* What the leader of this term knows of an agent besides the log. It is dropped with the agent's record. */
struct agent_soft {
    struct agent_link *here; /* welcome in this term */
    uint64_t away_since_ms;  /* listening time, as the next two: no master has heard it since; 0 while here */
    uint64_t indirect_ms;    /* only followers have heard it since; 0: none has, or the leader has since */
    uint64_t refused_ms;     /* of the last refusal by this leader; 0: none */
    uint64_t voucher;        /* the follower that has heard it last, while there is an `indirect_ms` */
    uint64_t asked_ms;       /* when the process here was pinged because another one wants its place; 0: none does */
    uint64_t asked_for;      /* the process number of that other one */
    uint64_t failed_process; /* the process that has reported a failed task since it last registered; or 0 */
    uint64_t peer_hash;      /* of the address from which it was last accepted in this term; 0: it was not */
    uint64_t copies_seen_ms; /* listening time at which absent.c has found `early_ms`; 0: it has not */
    uint64_t early_ms;       /* the silence after which the first of its copies is replaced */
    uint64_t probing_due_ms; /* listening time at which machine_probes.c next looks at its copies */
    struct host_use use;     /* while it is here */
    bool timed_out;          /* its last link ended for unanswered pings, and not because the process had exited */
    bool proposing;          /* one of the commands of absent.c is in the log */

    bool unconfirmed, disk_stalled; /* as in struct agent_facts; they outlive its links */
    bool mark_inherited;            /* an earlier leader has marked it, and it has made no progress since */
    bool superseded, is_successor;  /* see successors.c */
    struct agent_history history;   /* in listening time, as the next */
    uint64_t handover_until_ms;     /* until then, its return from a stall waits for the replacements of its copies */
    uint64_t relayed_ms[2];         /* when its last two relayed links began, the newest first; 0: never */
    uint64_t inherited_since_ms;    /* the start of a silence from earlier terms, in listening time; 0: none */
};

/* An agent that has obeyed newer masters than these. */
struct outsider {
    uint8_t uuid[16];
    char host[64];
    uint32_t incarnation;       /* the highest that it has obeyed */
    bool told;                  /* it was refused with the reason */
    uint64_t begun_ms, last_ms; /* monotonic: its first and its last try; last_ms 0: a free place */
};

/* A process that was refused because another one has its agent's work directory and answers. */
struct twin {
    uint32_t agent; /* 0: a free place */
    char host[64], address[64];
    uint64_t boot_hash;
    uint64_t begun_ms, last_ms; /* monotonic: its first and its last try */
};

/* The last Hello that was refused because its certificate is another agent's. */
struct impostor {
    uint32_t agent;
    char name[TLS_NAME_MAX + 1], from[48];
    uint64_t last_ms; /* monotonic; 0: there was none */
};

/* How the active agents are heard. Each check for absent agents counts that anew. */
struct agents_hearing {
    uint32_t counted, silent, braked; /* of brake.c; without machines that are known to be off */
    uint32_t lasting;                 /* of the silent ones: stalled, or silent for more than a moment */
    uint32_t unreleased;              /* of the silent ones */
    uint32_t marked;                  /* by AgentSilent */
    uint32_t missing, first_missing;  /* so marked, or silent for longer than a restart takes */
    uint32_t stalled, first_stalled[AGENTS_STALLS_LISTED]; /* of health.c */
    uint64_t silent_zone;      /* hash of the one zone of all silent agents; 0: they have none, or several */
    uint64_t heard_zones[3];   /* the first zones in which an agent is heard */
    uint32_t direct, indirect; /* of vouch.c */
    uint32_t first_indirect;
    struct {
        uint64_t master;
        uint32_t agents;
    } vouchers[REPLICA_MEMBERS_MAX];
};

/* The listening time runs only while this process could hear an agent. Silence is measured in it. */
struct agents_listening {
    uint64_t now_ms;
    uint64_t ticked_ms, deaf_ms;        /* monotonic: the last tick, and the last one that came late */
    uint64_t window_ms, window_late_ms; /* monotonic: when the window began; and how much of it did not count */
    uint64_t answered_ms;               /* monotonic: when the latest ping that any agent has answered was sent */
    uint64_t handshakes_failed, retries_until_ms;
    bool starved; /* most of the last window did not */
};

struct agents_masters { /* of welcome.c: their addresses, as agents are told them */
    bool known;
    struct member_view views[REPLICA_MEMBERS_MAX];
    char *links[REPLICA_MEMBERS_MAX], *https[REPLICA_MEMBERS_MAX];
    size_t link_count, http_count;
};

struct ask { /* an agent's process that a follower has sent to the leader */
    uint64_t key, term, first_ms, last_ms;
    uint32_t count;
};

struct agents {
    struct leader *lead;
    struct net *net;
    struct tls *tls;
    struct link_server *server;
    agents_message_take message_take;
    void *message_ctx;
    agents_backup_report_take backup_report_take;
    void *backup_ctx;
    agents_drill_status_take drill_status_take;
    void *drill_ctx;
    agents_host_status_take host_status_take;
    void *host_ctx;
    unsigned links_max;
    struct queue links, due; /* struct agent_link: all but `unswept`, and those that are due something */
    struct queue unswept;    /* links that have still to get `sweep_due`, which is for all */
    unsigned sweep_due;
    unsigned calls_open; /* LEADER frames of the sweep that no Hello has answered, */
    uint64_t calls_ms;   /* as of then */
    struct agents_masters masters;
    struct agents_standbys standbys;
    struct slab_table leaderless_hellos; /* of leaderless.c; it outlives terms */
    uint64_t leader_known_ms;
    enum tick_step tick_step;
    struct queue looking;                  /* links that have left the wheel, and are looked at next */
    struct queue wheel[AGENTS_SLOTS];      /* welcome links, by when pings.c looks at them */
    uint64_t wheel_slot;                   /* the last one that was served, counted from the clock's beginning */
    struct agents_census census, counting; /* the last complete one, and the one under way */
    uint32_t counted_last;                 /* the agent behind which that goes on; 0: none is under way */
    uint64_t counting_ms;                  /* when it began */
    uv_timer_t turn;
    uv_timer_cb on_turn; /* serves the links that are due something */
    bool turn_planned;
    uint32_t link_count;
    uint64_t full_logged_ms; /* of a link that was refused for want of descriptors, at most one line a second */
    struct slab_table soft;  /* struct agent_soft by the agent's number */
    uint32_t here_count;
    uint64_t crowd_until_ms; /* no agent is marked unreachable before: see return_note */
    struct host_use use_sum;
    struct outsider outsiders[AGENTS_OUTSIDERS_MAX]; /* the newest */
    struct twin twins[AGENTS_TWINS_MAX];             /* the newest */
    uint64_t absent_check_ms;                        /* when the last check for absent agents began */
    uint32_t absent_next;                            /* it goes on behind this agent; 0: it is over */
    uint64_t soft_since_ms;                          /* this term's watch over absent agents began */
    uint64_t cut_off_ms;                             /* when most agents were last seen unreachable */
    struct agents_listening listening;
    struct agents_hearing hearing, hearing_next; /* the last complete count, and the one under way */
    uint64_t braked_ms, released_ms, marked_ms;  /* when the brake last held, was released, and let a mark pass */
    uint64_t hand_over_ms;                       /* monotonic: leadership is not handed over for agents before */
    uint32_t vouched[AGENTS_VOUCHED_MAX];        /* on a follower: for its next note */
    uint32_t vouched_count, relay_count;
    uint64_t relays_accepted;
    struct leader_report report;
    struct machine_probes machine_probes;
    uint32_t predecessors[AGENTS_PREDECESSORS]; /* of successors.c: silent agents, by name and address */
    struct ask asks[AGENTS_ASKS];
    const struct issuer *issuer;
    uint64_t signing_paid_ms; /* when the certificates signed so far are within their rate again */
    struct impostor impostor;
    bool volumes_known;        /* in this term, every agent has reported them that can */
    uint32_t volumes_known_to; /* or at least those up to this one */
    uint8_t volume_secret[16]; /* from which the tokens of this term's moves follow */
    uint64_t move_ended_ms;    /* when a VolumeStay was last proposed */
    struct agents_replicas replicas;
    struct agents_points *points; /* of points.c, for one term; may be NULL */
    struct agents_rollback rollback;
    struct agents_images images;
    struct prepulls prepulls;
    size_t prepull_cursor;
    struct agents_networks networks;
    struct storage_list storage;
    struct lease_book lease_book; /* of this term */
    struct agents_leases leases;
    uint64_t lease_looked; /* the task behind which the look at all locks goes on */
    struct buf out;
    struct batch_template *batch_template;
    struct report_waiting *spare_waiting; /* kept for re-use */
    unsigned spare_count;
    uint64_t failure_logged_ms; /* of a handshake, at most one line a second */
    uint64_t lookups_paid_us;   /* when the time that lookups have taken is within their share again */
    uint64_t lookup_cursors[AGENTS_LOOKUP_CURSORS]; /* by service: the slot at which its last answer was full */
    void (*closed)(void *ctx);
    void *closed_ctx;
};

/* ---- links.c ---- */

/* Returns the record of an agent, and makes it when there is none yet. */
struct agent_soft *agents_soft(struct agents *a, uint32_t number);
struct image_soft *agents_image_soft(struct agents *a, uint64_t image); /* likewise of an image */
/* Returns the agent's welcomed link in this term, or NULL. */
struct agent_link *agents_link_here(const struct agents *a, uint32_t agent);
/* The same, but NULL while we are not current. */
struct agent_link *agents_link_of(struct agents *a, uint32_t agent);
/* Since when an agent without a link counts as silent, including the silence that earlier leaders have measured. */
uint64_t agents_away_since(const struct agents *a, const struct agent_soft *soft);
/* Since when an agent has done no work: its silence, or its lasting stall. The present if there is neither. */
uint64_t agents_failing_since(const struct agents *a, const struct agent_soft *soft);
/* Whether only followers have heard the agent for a while, and still do. */
bool agents_heard_indirectly(const struct agents *a, const struct agent_soft *soft);
/* Advances the listening time. `now_ms` is monotonic. */
void agents_listening_tick(struct agents *a, uint64_t now_ms);
/* Who the agent is by its certificate (NULL without TLS), and where it has connected from; also through a relay. */
const struct tls_identity *agents_link_identity(const struct agent_link *l);
const struct address *agents_link_peer(const struct agent_link *l);
/* Makes the link its agent's one in this term, or ends that. */
void agents_here_set(struct agents *a, struct agent_link *l);
void agents_here_end(struct agents *a, struct agent_link *l);
/* Notes what the agent has measured, if this is its link. */
void agents_use_set(struct agents *a, const struct agent_link *l, struct host_use use);
/* Notes what must be sent on the link, and plans the turn that does it. */
void agents_link_due(struct agents *a, struct agent_link *l, enum due due);
/* Plans the turn that serves the links that are due something. */
void agents_turn_plan(struct agents *a);
/* Moves all links of `from` to the end of `to`. */
void agents_list_join(struct queue *to, struct queue *from);
/* Frees the link once its connection is closed and no proposal of it is under way. */
void agents_link_drop(struct agent_link *l);

/* ---- image_copies.c and image_expiry.c ---- */

void agents_images_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len,
                        struct arena *arena);
/* Sends the agent all that it is to keep. */
void agents_images_serve(struct agents *a, struct agent_link *l);
/* Answers an IMAGE_WANTED. */
void agents_image_find(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len, struct arena *arena);
void agents_images_tick(struct agents *a, uint64_t now_ms);
/* Forgets all that is known of images, and holds no memory afterwards. */
void agents_images_clear(struct agents *a);
void agents_image_expiry_tick(struct agents *a, uint64_t now_ms);
/* Notes the image that a task names, because a short task may be over before the next round. Returns the work. */
unsigned agents_image_task_note(struct agents *a, const struct task *task);

/* ---- pings.c ---- */

/* Returns the interval that suits the cluster's size. */
uint32_t agents_ping_ms(const struct agents *a);
/* The link is about to get its Welcome, which must name l->pings.known_ms. */
void agents_pings_begin(struct agents *a, struct agent_link *l);
/* Makes pings due, and closes silent links. Returns whether more is due than it has done. */
bool agents_pings_tick(struct agents *a, uint64_t now_ms);
/* Pings one agent now. */
void agents_ping(struct agents *a, struct agent_link *l, uint64_t now_ms);
/* Probes the standby link of a relayed agent, which must not leave its relay for a path that drops large packets. */
void agents_path_probe(struct agents *a, struct agent_link *l);
void agents_pong_take(struct agents *a, struct agent_link *l, const Conclave__Link__Pong *pong);
/* Any frame has come. */
void agents_heard(struct agent_link *l, uint64_t now_ms);
/* An order went out that a living agent answers soon. */
void agents_expect(struct agents *a, struct agent_link *l);

/* ---- health.c ---- */

/* Updates the agent's verdict, and counts it into `hearing_next`. */
void agents_health_sample(struct agents *a, const struct agent *agent, struct agent_soft *soft);
/* Call it for each Hello of a known agent, before the next function. */
void agents_mark_inherit(struct agents *a, const struct agent *agent);
/* Whether the agent stays marked as silent or unreachable even while it is connected. */
bool agents_on_probation(struct agents *a, const struct agent *agent);
/* Whether the task is a copy that was given up, and still serves because its replacement is not ready. */
bool agents_copy_awaits_replacement(const struct state *state, const struct task *task);
/* Whether an exclusive copy on a stalled agent must lose its lease, so that it can start elsewhere. */
bool agents_lease_withheld(struct agents *a, const struct task *task);
void agents_health_alarms(const struct agents *a, struct alarms *ret);

/* ---- successors.c ---- */

/* Call it for all active agents, in the order of their numbers. */
void agents_successor_find(struct agents *a, const struct agent *agent, struct agent_soft *soft);

/* ---- census.c ---- */

void agents_census_tick(struct agents *a, uint64_t now_ms);
void agents_census_restart(struct agents *a);

/* ---- relay.c ---- */

/* A follower has got the Hello in l->hello. Returns true if it passes the link on, instead of naming the leader. */
bool agents_relay_begin(struct agents *a, struct agent_link *l, const Conclave__Link__Hello *hello);
void agents_relay_pass(struct agent_link *l, uint16_t type, const uint8_t *payload, size_t len);
/* Ends a relay to a master that does not lead any more, and tells the agent. */
void agents_relay_check(struct agents *a, struct agent_link *l);
/* The agent's link has closed. */
void agents_relay_end(struct agents *a, struct agent_link *l);
/* The leader takes a RELAY frame. */
void agents_relay_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len, struct arena *arena);

/* ---- vouch.c ---- */

/* Takes a Hello as a sign of life. With `vouch`, this follower also tells the leader. */
void agents_hello_heard(struct agents *a, const struct agent_link *l, const Conclave__Link__Hello *hello, bool vouch);
void agents_vouch_tick(struct agents *a);
/* Counts an active agent into `hearing_next`. */
void agents_vouch_count(struct agents *a, const struct agent *agent, const struct agent_soft *soft);
/* `hearing` is new: hands leadership over if a follower hears more agents. */
void agents_vouch_follow(struct agents *a);
void agents_vouch_alarms(const struct agents *a, struct alarms *ret);

/* ---- brake.c ---- */

/* The same two for the brake. */
void agents_brake_count(struct agents *a, const struct agent *agent, const struct agent_soft *soft);
void agents_brake_follow(struct agents *a);
bool agents_brake_holds(const struct agents *a);
/* Whether the brake holds back a mark of the agent that is due after `wait_ms`. */
bool agents_brake_delays(struct agents *a, const struct agent *agent, uint64_t wait_ms);
/* Whether an agent may be marked now for a silence or stall of `wait_ms`. If so, the mark counts as made. */
bool agents_brake_passes(struct agents *a, const struct agent *agent, uint64_t wait_ms);
void agents_brake_alarms(const struct agents *a, struct alarms *ret);

/* ---- absent.c ---- */

/* Proposes what is due: to mark agents unreachable that have no link, to take them back, to forget them, or to end the
 * tasks of drained ones. */
void agents_absent_tick(struct agents *a);
/* Proposes an AgentShutdown if the link's condition and its agent's record disagree. Returns whether it has. */
bool agents_shutdown_follow(struct agents *a, const struct agent_link *l);

/* ---- welcome.c ---- */

/* Answers the Hello in l->hello as far as is possible now. `registered`: the log has just taken it over. Then a
 * difference to the record is apply's doing (sorted ports, for example), and no reason to register the agent again. */
void agents_hello_serve(struct agents *a, struct agent_link *l, bool registered);
/* The same for a caller that has parsed it. */
void agents_hello_answer(struct agents *a, struct agent_link *l, const Conclave__Link__Hello *hello, bool registered);
/* Sends the list of masters. */
void agents_send_members(struct agents *a, struct agent_link *l);
/* Sends the configuration's http_names and feature level, if the agent knows others. */
void agents_send_names(struct agents *a, struct agent_link *l);
/* Follows the verdicts of obligations.h on the agent's complete list of `n` tasks, which are borrowed. */
void agents_merge(struct agents *a, struct agent_link *l, Conclave__Link__TaskKey *const *keys, size_t n);

/* ---- condition.c ---- */

/* A CONDITION frame, in any state of the link behind its Hello. */
void agents_condition_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len);
/* Adds the alarms that agents report of themselves. */
void agents_condition_alarms(struct agents *a, const struct agents_census *census, struct alarms *ret);

/* ---- volumes.c ---- */

/* Keeps a VOLUMES frame for agents_volumes_serve. */
void agents_volumes_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len);
/* Proposes what is news in the agent's report, and sends its orders if they have changed. */
void agents_volumes_serve(struct agents *a, struct agent_link *l);
/* Begins the next move of a drain that takes its volumes along. */
void agents_volumes_drain(struct agents *a, struct agent_link *l);
/* Ends the moves that cannot be completed. */
void agents_moves_watch(struct agents *a, uint64_t now_ms);

/* ---- replicas.c ---- */

/* Keeps the sides and the capabilities of a VOLUMES frame. False: they are not valid. */
bool agents_replicas_take(struct agents *a, struct agent_link *l, const Conclave__Link__Volumes *list);
/* Adds the orders for the agent's sides. False: they cannot be made now. */
bool agents_replicas_order(struct agents *a, const struct agent_link *l, struct arena *arena,
                           Conclave__Link__VolumeOrders *ret);
/* Proposes the steps that are due. */
void agents_replicas_alarms(struct agents *a, struct alarms *ret);
void agents_replicas_tick(struct agents *a);
void agents_replicas_init(struct agents *a);
/* Forgets what this term knows. It stays usable. */
void agents_replicas_clear(struct agents *a);

/* ---- networks.c ---- */

void agents_networks_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len,
                          struct arena *arena);
/* Forgets what the link's agent holds. */
void agents_networks_reset(struct agent_link *l);
/* Has all views of the agent brought up to date soon. */
void agents_networks_review(struct agents *a, struct agent_link *l);
/* Proposes an AgentNetwork if the agent's blocks lack its address, or if it is to begin or stop publishing. */
void agents_networks_serve(struct agents *a, struct agent_link *l);
/* These three are in network_keys.c. The second orders a new key if the agent's is of another generation. */
void agents_key_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len, struct arena *arena);
void agents_key_serve(struct agents *a, struct agent_link *l);
bool agents_cannot_encrypt(const struct agent_link *l);
void agents_key_alarms(const struct agents *a, const struct agents_census *census, struct alarms *ret);
/* Call it after each command. Returns true if that has published the cluster's first port, or asks for new keys. */
bool agents_networks_follow(struct agents *a, const struct effects *effects);
void agents_networks_tick(struct agents *a, uint64_t now_ms);
/* Does a piece of the work. Returns whether more is left. */
bool agents_networks_turn(struct agents *a);
/* Drops all views. A master that is current derives them anew. */
void agents_networks_restart(struct agents *a, bool current);
void agents_networks_alarms(const struct agents *a, const struct agents_census *census, struct alarms *ret);

/* ---- pull_requests.c ---- */

void agents_pulls_tick(struct agents *a, uint64_t now_ms);
void agents_pull_status_take(struct agents *a, const struct agent_link *l, const uint8_t *payload, size_t len,
                             struct arena *arena);

/* ---- leases.c ---- */

void agents_leases_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len);
/* Proposes a LeaseEnd for the locks whose leases have certainly ended. */
void agents_leases_tick(struct agents *a);

/* ---- restart_policies.c ---- */

void agents_restart_request_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len,
                                 struct arena *arena);

/* ---- lookup.c ---- */

/* Answers a LOOKUP frame, unless lookups have used up their share of the thread. */
void agents_lookup_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len,
                        struct arena *arena);

/* ---- permit.c ---- */

void agents_permit_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len,
                        struct arena *arena);

/* ---- unknown_replicas.c ---- */

uint32_t agents_unknown_replica_count(struct agents *a, const struct agent *agent);
void agents_unknown_replica_alarms(struct agents *a, const struct agents_census *census, struct alarms *ret);

/* ---- rollback.c ---- */

/* Whether the agent has seen a log entry of this incarnation that the masters no longer have. */
bool agents_hello_proves_rollback(const struct agents *a, const Conclave__Link__Hello *hello);
/* Call this before the agent is welcomed. */
void agents_rollback_check(struct agents *a, struct agent_link *l, const Conclave__Link__Hello *hello);
/* Returns for how much longer a detected rollback counts, or 0. */
uint64_t agents_rollback_left_ms(const struct agents *a);
void agents_rollback_alarms(const struct agents *a, struct alarms *ret);

/* ---- fence.c ---- */

/* Whether the agent may obey these masters. If not, the link was closed, or refused with the reason. */
bool agents_fence_fits(struct agents *a, struct agent_link *l, const Conclave__Link__Hello *hello);
void agents_fence_alarms(const struct agents *a, struct alarms *ret);

/* ---- identity.c ---- */

/* Whether the link's certificate may speak for the agent, which is NULL for a new one. If not, the link was refused. */
bool agents_identity_fits(struct agents *a, struct agent_link *l, const struct agent *agent);
/* Takes a CERTIFICATE_HELD frame, and signs the key in it if there is one. */
void agents_certificate_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len,
                             struct arena *arena);
/* Tells the agent to renew its certificate, if the CA has changed since it was made. */
void agents_certificate_remind(struct agents *a, struct agent_link *l);
void agents_identity_alarms(const struct agents *a, const struct agents_census *census, struct alarms *ret);

/* Whether the agent has not followed a change of the CA yet. */
bool agents_certificate_behind(const struct agents *a, const struct agent_link *l);

/* ---- time_limits.c ---- */

/* Sends the time limit of each of the agent's tasks whose batch has had an update of it. */
void agents_time_limits_serve(struct agents *a, struct agent_link *l);

/* ---- twins.c ---- */

/* Whether the process that sent this Hello may be the agent. If not, the link was refused. */
bool agents_place_free(struct agents *a, struct agent_link *l, const struct agent *agent,
                       const Conclave__Link__Hello *hello);
/* Answers an agent that has recorded its rejection as a clone, and keeps the alarm raised. */
void agents_clone_answer(struct agents *a, struct agent_link *l, const Conclave__Link__Hello *hello);
/* Call it for each Hello that is welcomed. */
void agents_twins_welcome(struct agents *a, const struct agent_link *l, const Conclave__Link__Hello *hello);
void agents_twins_alarms(const struct agents *a, struct alarms *ret);

/* ---- orders.c ---- */

/* Returns what link_send does. It closes a link whose queue is full: the next Hello settles what was missed. */
int agents_send(struct agents *a, struct link *link, enum link_lane lane, uint16_t type,
                const ProtobufCMessage *message);
/* Sends the reason and closes the link. `permanent`: the agent must not try again. */
void agents_refuse(struct agents *a, struct agent_link *l, const char *why, bool permanent);
/* The same for an agent that was marked gone. It kills its tasks, because frameworks were told of their end. */
void agents_refuse_gone(struct agents *a, struct agent_link *l);
/* The same for a clone, which records the rejection on its disk. */
void agents_refuse_clone(struct agents *a, struct agent_link *l, const char *why);
/* The same for a passing reason: the agent tries again after `wait_ms`. */
void agents_refuse_for(struct agents *a, struct agent_link *l, const char *why, uint32_t wait_ms);
/* Sends the term and the leader's address, if one is known. */
void agents_send_leader(struct agents *a, struct agent_link *l);
/* The fence's cluster id is borrowed from the configuration. */
Conclave__Link__Fence agents_fence(const struct leader *lead);
Conclave__Log__LaunchId agents_launch_id(struct launch_id id);
/* Asks for the agent's task list. Launches and kills wait until it is merged. */
void agents_list_ask(struct agents *a, struct agent_link *l);
/* Sends the frame SECRETS if the task has any. The next frame in the bulk lane must be the one that needs them. */
void agents_secrets_send(struct agents *a, struct agent_link *l, const struct task *task, Conclave__Log__LaunchId *id);
/* Sends the list of storage servers, unless the agent has the current one. */
void agents_storage_serve(struct agents *a, struct agent_link *l);
/* The same orders on a given link, also for tasks that the state does not have. */
void agents_kill_on(struct agents *a, struct agent_link *l, const char *framework_id, const char *task_id,
                    struct launch_id launch, uint64_t grace_ms);
void agents_ack_on(struct agents *a, struct agent_link *l, const char *framework_id, const char *task_id,
                   struct launch_id launch, const uint8_t uuid[16]);

#endif
