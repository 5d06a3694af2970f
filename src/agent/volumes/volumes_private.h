/* SPDX-License-Identifier: Apache-2.0
 * What the files of agent/volumes share. */
#ifndef CONCLAVE_AGENT_VOLUMES_VOLUMES_PRIVATE_H
#define CONCLAVE_AGENT_VOLUMES_VOLUMES_PRIVATE_H

#include "agent/replicas/replicas.h"
#include "agent/task/slot_pool.h"
#include "agent/volumes/disk/place.h"
#include "agent/volumes/volumes.h"

#define ORDER(what) CONCLAVE__LINK__VOLUME_ORDER__WHAT__##what

#define VOLUME_TOKEN_HEADER "Conclave-Volume-Token"
#define TRANSFERS_MAX       8  /* moves; each has a process, and a few descriptors */
#define ARCHIVES_MAX        11 /* saves and loads, of which one role gets 8 */
#define LOAD_ID_BYTES       65

struct stored_point;

struct arrival { /* a replica that is being fetched, as the leader is to see it */
    bool listed; /* in the place of what is on the disk */
    struct volume_mark mark;
    uint64_t bytes;
    char error[201]; /* not "": it has failed */
};

struct volume {
    struct volumes *owner;
    struct volume_place place;
    const char *name;                 /* lies in `place` */
    char role[ID_BYTES_MAX + 1];      /* "": neither its directory's name nor a mark tells it */
    struct volume_state state;        /* as last seen */
    bool seen;                        /* `state` is valid */
    unsigned users, writers;          /* mounts of live tasks: all, and the writable ones */
    unsigned refs;                    /* orders, transfers and background work that point here */
    unsigned senders, write_blockers; /* streams of it, and those that no task may write meanwhile */
    struct fetch *fetch;              /* as long as its order stands */
    struct arrival arrival;
    struct load *load;
    char *subpaths; /* owned; VolumeLayout.subpaths, or NULL */
    uint64_t bytes;
    bool is_scheduled;       /* a scheduled snapshot has been ordered since the agent started */
    uint64_t growth;         /* of `bytes` in the last measurements, of which the earlier ones count less */
    bool has_grown;          /* the last measurement exceeded `bytes` */
    bool capturing, pausing; /* a snapshot is being taken; and its writers are held (writers.h) */
    bool measured;
    bool uncounted;          /* only inside volumes_service_bytes */
    uint64_t measure_ms;     /* when it is due */
    bool restore_unfinished; /* a recorded restore could not be completed; each scan retries */
};

struct order {
    const Conclave__Link__VolumeOrder *is;
    struct volume *volume;
    bool done, failure_logged;
};

struct volumes {
    struct volumes_options options;
    struct volume **table; /* sorted by directory */
    size_t n, cap;
    bool incomplete;
    uint32_t level;          /* that a leader has said last; 0: none has */
    bool reporting;          /* there is a leader, and it keeps volumes */
    struct hash128 reported; /* of the list that it has */
    uv_timer_t timer;
    uint64_t scan_ms;    /* when the disk is scanned next */
    struct queue claims; /* in the order of their launches */
    struct arena *order_arena;
    struct order *orders;
    size_t order_n;
    struct queue senders;
    struct snapshot_job *snapshots; /* a list, oldest first */
    unsigned transfers;             /* moves that the leader has ordered */
    struct slot_pool archives;      /* saves and loads, which must not delay those */
    struct background *background;
    struct replicas *replicas;
    struct points *points;
    struct trash_watch *trash_watch;
    void (*on_writer)(struct volume *volume, const struct instance *writer); /* it has started or ended */
    unsigned unfinished_restores;                                            /* volumes with `restore_unfinished` */
    bool deletion_waits;                                                     /* a discarded directory may exist */
    bool recovered; /* all tasks of an earlier agent have their claims */
    bool has_trash_reserve;
    bool closing;
};

static inline bool volume_arrives(const struct volume *volume) {
    return volume->arrival.listed && !*volume->arrival.error;
}

/* Scans all that is on the disk. Only a starting agent may `recover`. */
void volumes_scan(struct volumes *v, bool recover);
/* Finds or adds the entry. It lasts until the next tick, and while it has users or references. NULL without memory. */
struct volume *volume_get(struct volumes *v, const char *role, const char *name);
/* Reads its state from the disk. */
int volume_refresh(struct volume *volume, struct err *err);
/* Completes a local restore that has begun (disk/restore_intent.h). */
int volume_restore_replay(struct volume *volume, struct err *err);
/* Whether a task has it, or a container that the agent does not know. */
bool volume_in_use(const struct volume *volume);
/* Judges the precondition by the state as last seen, and writes the mark if that follows. Sets *ret_verdict in any
 * case. */
int volume_adopt(struct volume *volume, const struct volume_precondition *expected, enum volume_verdict *ret_verdict,
                 struct err *err);
struct volume_mark volume_mark_of(const struct volume *volume, enum mark_phase phase, const uint8_t id[16],
                                  uint64_t generation);
void volume_refusal_of(const struct volumes *v, const struct volume *volume, enum volume_verdict verdict, char *ret,
                       size_t size);
/* Sends the list if the leader has another one. */
void volumes_report(struct volumes *v);

/* Reads which paths in the volume tasks have mounted. */
void volume_layout_refresh(struct volume *volume);
/* Adds the layouts to the list. They borrow from the volumes and the arena. */
void layouts_describe(const struct volumes *v, struct arena *arena, Conclave__Link__Volumes *list);

/* A placeholder that is watched holds a shipped file, and becomes a volume when a copy writes that. */
int volume_watch_begin(const struct volume *volume, struct err *err);
/* Makes it a volume if that has happened. Returns whether it is watched, and is certain to be as it was shipped. */
bool volume_watch(struct volume *volume);
/* Deletes such a placeholder if no task has it. */
void volume_unwatch(struct volumes *v, struct volume *volume);
/* Answers how the volume differs from the files that were shipped into it, and how the request's Tree does. */
void shipped_answer(const struct volume *volume, const struct http_request *request);

/* Returns whether this agent has a side of a replicated volume of that name. `ret` may be NULL. */
bool volume_side(const struct volume *volume, struct replica_standing *ret);
/* Whether the data are in such a side, so that the directory, or its absence, means nothing. */
bool volume_is_superseded(const struct volume *volume);
/* Says why a side that does not serve cannot be used, and what to do. */
void side_refusal(const struct volume *volume, const struct replica_standing *side, char *ret, size_t size);
struct side_want { /* VolumeUse.replicated */
    bool given, replicated;
    uint8_t mark[16];
    bool came_late; /* The side had failed before the launch, which begins another attempt. */
};
enum side_wait { SIDE_GOES_ON, SIDE_WAITS, SIDE_FAILS };
/* Judges a task that has not mounted the volume yet. The text says why it waits or fails. */
enum side_wait side_wait_of(const struct volume *volume, struct side_want *want, char *ret, size_t size);

/* Lets each waiting task mount its volumes, if no earlier task of its writer is left, and each is replicated or plain
 * as the task wants. */
void claims_grant(struct volumes *v);
/* Whether a task has the volume that no longer waits. */
bool claims_hold(const struct volumes *v, const struct volume *volume);
void claims_free(struct volumes *v);

/* Carries out what can be done now. */
void orders_run(struct volumes *v);
void orders_drop(struct volumes *v);

const struct order *order_find(const struct volumes *v, const struct volume *volume, int what);
struct volume_precondition order_precondition(const struct order *o);
/* Returns the order to serve that has this token, or NULL. It takes the same time for every token. */
const struct order *order_of_token(const struct volumes *v, const uint8_t token[16]);
/* Whether the token lets its bearer read this restore point. */
bool order_grants_point(const struct volumes *v, const uint8_t token[16], uint64_t id);
/* Whether other agents are to fetch the point as a mirror, and no restore needs it. */
bool order_mirrors_point(const struct volumes *v, uint64_t id);
/* Whether a task that reads or `writes` must not take the volume, because it is being copied. */
bool volume_in_transfer(const struct volumes *v, const struct volume *volume, bool writes);

/* Answers the exchange with the stream, or with an error. `token` is that of its order, or NULL. */
void sender_start(struct volumes *v, struct volume *volume, struct http_exchange *x, bool live, const uint8_t *token);
/* The same for a restore point. The response begins only when the point has been verified. */
void sender_start_point(struct volumes *v, struct stored_point *point, struct http_exchange *x, const uint8_t *token);
/* Cuts the streams whose orders have ended or whose data are elsewhere now, and all when the agent stops. */
void senders_reap(struct volumes *v);
/* Releases the point's weak pins. */
void senders_cut_mirrors(struct volumes *v, const struct stored_point *point);

struct fetch *fetch_start(struct volume *volume, const Conclave__Link__VolumeOrder *order);
void fetch_stop(struct fetch *f);
bool fetch_is_for(const struct fetch *f, const Conclave__Link__VolumeOrder *order);

struct load_piece {
    char id[LOAD_ID_BYTES];
    uint64_t offset;
    bool last;
    char hash[33];   /* of all pieces; "": the client has none */
    bool privileges; /* files may be set-user-ID, and have any extended attribute */
};
void load_take(struct volumes *v, struct volume *volume, const struct load_piece *piece, const struct http_request *r);
void load_cancel(struct volume *volume, const char *id);
/* Ends the loads whose clients are silent, and all when the agent stops. */
void loads_reap(struct volumes *v);

struct background *background_new(struct volumes *v);
void background_close(struct background *c);
void background_free(struct background *c);
/* Begins what is due. */
void background_run(struct background *c);
/* Deletes the discarded directories, even if an earlier attempt has just failed. */
void background_delete_now(struct background *c);
bool background_is_deleting(const struct background *c);

struct volume_size {
    uint64_t bytes;
    bool is_exact; /* Otherwise, `bytes` is the last complete measurement, or what has been counted if that is more. */
};
/* Measures the volume while the event loop waits, for at most `limit_us`. */
struct volume_size volume_size_now(const struct volume *volume, uint64_t limit_us);

#endif
