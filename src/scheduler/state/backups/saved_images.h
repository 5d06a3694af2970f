/* SPDX-License-Identifier: Apache-2.0
 * Registry images that the leader has saved in the image store, so that they are backed up like pushed ones
 * (docs/internals/DESIGN-BACKUPS.md). Pure.
 *
 * A saved image has the digest that its registry gave it. It belongs to one role, and has no tag. */
#ifndef CONCLAVE_SCHEDULER_STATE_BACKUPS_SAVED_IMAGES_H
#define CONCLAVE_SCHEDULER_STATE_BACKUPS_SAVED_IMAGES_H

#include "scheduler/state/images.h"

/* Returns the digest that a saved image for the specification must have: "" for any, or NULL if it may have none.
 * `pin` is as in Launch.image_digest. */
const char *spec_saved_digest(const struct state *state, const Conclave__Services__Spec *spec, const char *pin);
/* Returns the saved image that can replace the specification's registry image, or NULL. */
const struct image *spec_saved_image(const struct state *state, const char *role, const Conclave__Services__Spec *spec,
                                     const char *pin);
const struct image *version_saved_image(const struct state *state, const struct version *version);
/* Whether the latest complete backup has such an image. */
bool version_image_is_backed_up(const struct state *state, const struct version *version);

static inline const char *version_pin(const struct version *version) {
    return version->pins ? version->digest : NULL;
}

/* Returns the value for Launch.saved_image. Accepts NULL. */
static inline char *saved_image_reference(const struct image *image, char ret[PUSHED_REFERENCE_BYTES]) {
    return image && pushed_reference_text(image->name, image->digest, ret) ? ret : NULL;
}

#endif
