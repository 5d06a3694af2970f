/* SPDX-License-Identifier: Apache-2.0
 * Finds what would be lost if a host were removed now, and what still has to leave it. The plan and the driver use the
 * same survey, so the driver can tell whether a loss was confirmed. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_REMOVAL_SURVEY_H
#define CONCLAVE_SCHEDULER_OPERATIONS_REMOVAL_SURVEY_H

#include "scheduler/operations/removal/removal.h"
#include "scheduler/state/volumes/volumes.h"

enum loss_kind { /* Keys depend on these values, and put the lowest first. */
                 LOSS_VOLUME = 1,
                 LOSS_HOST_PATH,
                 LOSS_UNREPLICATED_WRITES,
                 LOSS_WRITES_SINCE_BACKUP,
                 LOSS_SET_ASIDE,
                 LOSS_POINTS,
                 LOSS_IMAGE,
                 LOSS_REPLICA,
                 LOSS_TASKS,
                 LOSS_TOLERANCE
};

struct loss {
    uint64_t key; /* identifies it in every survey */
    enum loss_kind kind;
    const char *name; /* borrowed from the state */
    uint64_t value;   /* the time of a backup, or the remaining tolerance */
};

struct losses { /* in the arena, ordered by key */
    struct loss *items;
    size_t count, capacity;
};

struct host_survey {
    bool is_live;      /* its agent is connected */
    bool is_undecided; /* it has responded so recently that it is neither live nor dead */
    struct losses losses;
    struct losses movable;  /* the pending items whose move a user may give up */
    size_t movable_pending; /* how many of `pending` those are */

    size_t pending;          /* everything that has to leave first */
    size_t finishing;        /* of these, the tasks of jobs and batches, which may run for any time */
    const char *waiting_for; /* describes the most important one */
    const char *failure;     /* of a move; NULL: none has failed */
    uint64_t activity;       /* changes while data is being copied */
    bool is_copying;         /* a restore point is in transit, whose progress is unknown */
};

/* The confirmed losses of the plan and the progress are not listed or waited for, except that a live host's volumes
 * always move. `progress` may be NULL. */
struct host_survey removal_survey(const struct master_parts *parts, const RemovalPlan *plan,
                                  const RemovalProgress *progress, struct arena *arena);

/* Whether no drain moves the volume, even from a live host. */
bool volume_stays(const struct volume *volume);

/* Completes "This loses". */
char *loss_text(const struct loss *loss, struct arena *arena);
char *losses_question(const char *host, const struct losses *losses, struct arena *arena);
/* Adds the keys of the losses to an ordered list. */
void losses_confirm(const struct losses *losses, uint64_t **keys, size_t *count, struct arena *arena);

#endif
