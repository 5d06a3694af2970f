/* SPDX-License-Identifier: Apache-2.0
 * What the leader knows of the copies of pushed images (docs/internals/DESIGN-IMAGES.md). Nothing of it is in the log:
 * agents tell each leader what they have. These functions need a master that is current. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_IMAGES_H
#define CONCLAVE_SCHEDULER_AGENTS_IMAGES_H

#include "scheduler/agents/agents.h"
#include "scheduler/state/images.h"

#define IMAGE_KEEPERS_MAX (2 * PUSHED_COPIES) /* also agents that are leaving, until others have the image */
#define ARCHITECTURES_MAX 8

struct image_copies {
    const struct agent *agents[IMAGE_KEEPERS_MAX]; /* that keep it, have it, and are here */
    unsigned count;
    unsigned wanted; /* with those that are here and have still to fetch it */
};

struct image_copies agents_image_copies(struct agents *a, const struct image *image);
/* Whether no reachable agent stores the image, although all have had time to report. */
bool agents_image_is_lost(struct agents *a, const struct image *image);
/* Tasks wait for a lost image that has a backup, unless its last restore has failed. */
void agents_image_restore_note(struct agents *a, const struct image *image, bool failed);
/* Chooses the agents that keep the image now, and not only in the next round. */
void agents_image_tend(struct agents *a, const struct image *image);
/* Tells agents now, and not only in the next round, about removed images and changed limits. */
void agents_images_refresh(struct agents *a);
/* Tells whether a task that belongs to no service or batch has used the image in the last few seconds. */
bool agents_image_has_task(struct agents *a, const struct image *image);
/* Tells whether the agent has reported this image whole. */
bool agents_image_held(struct agents *a, uint32_t agent, const char *role, const char *digest, uint64_t *ret_bytes);
/* Returns the agent that is likely to have most layers of the next build of this name, or NULL if none takes one. */
const struct agent *agents_image_target(struct agents *a, const char *role, const char *name);
/* Writes those of the agents that are here, sorted, and returns their number. They are borrowed for this turn. */
size_t agents_architectures(struct agents *a, const char *ret[ARCHITECTURES_MAX]);
/* The largest --image-store-mb in bytes, or 0 if an agent has not reported its own. */
uint64_t agents_image_store_bytes(struct agents *a);

struct user_pull { /* a pull that belongs to no service version */
    uint64_t id;
    const char *role;
    const Conclave__Services__Spec *spec;
    const char *digest;            /* empty: resolve the tag */
    const struct service *service; /* whose machine is preferred, or NULL */
    const char *checked_name;      /* the service name for a start check after the pull; NULL: no check */
    bool saves;                    /* store the image like a pushed one, instead of unpacking it */
};

struct prepull;
/* Starts or continues the pull on one agent, and reports its state. A pull that is no longer requested is canceled.
 * A check fails with `machine_specific` only if it has failed on every machine that could run the service. */
void agents_user_pull(struct agents *a, const struct user_pull *wanted, struct prepull *ret);

#endif
