/* SPDX-License-Identifier: Apache-2.0
 * What the files of agent/volumes share. */
#ifndef CONCLAVE_AGENT_VOLUMES_VOLUMES_PRIVATE_H
#define CONCLAVE_AGENT_VOLUMES_VOLUMES_PRIVATE_H

#include "agent/volumes/place.h"
#include "agent/volumes/volumes.h"

#define ORDER(what) CONCLAVE__LINK__VOLUME_ORDER__WHAT__##what

struct volume {
    struct volume_place place;
    const char *name;            /* lies in `place` */
    char role[ID_BYTES_MAX + 1]; /* "": neither its directory's name nor a mark tells it */
    struct volume_state state;   /* as last seen */
    bool seen;                   /* `state` is valid */
    unsigned users, writers;     /* mounts of live tasks */
    unsigned holds;              /* orders, transfers and chores that point here */
    uint64_t bytes;
    bool measured;
    uint64_t measure_ms; /* when it is due */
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
    uint32_t level;      /* that a leader has said last; 0: none has */
    bool reporting;      /* there is a leader, and it keeps volumes */
    struct hash128 told; /* of the list that it has */
    uv_timer_t timer;
    uint64_t scan_ms;    /* when the disk is looked at next */
    struct queue claims; /* in the order of their launches */
    struct arena *order_arena;
    struct order *orders;
    size_t order_n;
    struct chores *chores;
    bool recovered; /* all tasks of an earlier agent have their claims */
    bool closing;
};

/* Finds or adds the entry. It lasts until the next tick, and while it has users or holds. NULL without memory. */
struct volume *volume_get(struct volumes *v, const char *role, const char *name);
/* Reads its state from the disk. */
int volume_refresh(struct volume *volume, struct err *err);
/* Whether a task has it, or a container that the agent does not know. */
bool volume_in_use(const struct volume *volume);
/* Judges the wish by the state as last seen, and writes the mark if that follows. Sets *ret_verdict in any case. */
int volume_keep(struct volume *volume, const struct volume_wish *wish, enum volume_verdict *ret_verdict,
                struct err *err);
struct volume_mark volume_mark_of(const struct volume *volume, enum mark_phase phase, const uint8_t id[16],
                                  uint64_t generation);
void volume_refusal_of(const struct volumes *v, const struct volume *volume, enum volume_verdict verdict, char *ret,
                       size_t size);
/* Sends the list if the leader has another one. */
void volumes_tell(struct volumes *v);

/* Lets the writers go on whose turn it is. */
void claims_grant(struct volumes *v);
void claims_free(struct volumes *v);

/* Carries out what can be done now. */
void orders_run(struct volumes *v);
void orders_drop(struct volumes *v);
/* Whether no task may take the volume, because it is being copied. */
bool volume_in_transfer(const struct volumes *v, const struct volume *volume);

struct chores *chores_new(struct volumes *v);
void chores_close(struct chores *c);
void chores_free(struct chores *c);
/* Something may lie in the trash. */
void chores_trash(struct chores *c);
/* Begins what is due. */
void chores_run(struct chores *c);

#endif
