/* SPDX-License-Identifier: Apache-2.0
 * The images that users have pushed (docs/internals/DESIGN-IMAGES.md). Pure.
 *
 * A record promises that the role has this build under this name. Which agents have its bytes is not in the state: they
 * tell each leader (agents/image_copies.c). A record stays while a version or a batch names it, unless a user gives up
 * the images of old versions. */
#ifndef CONCLAVE_SCHEDULER_STATE_IMAGES_H
#define CONCLAVE_SCHEDULER_STATE_IMAGES_H

#include "scheduler/state/services/services.h"
#include "wire/pushed_image.h"

#define CAPABILITY_KEEPS_IMAGES 4194304 /* as in link.proto */
#define IMAGE_LIMITS_LEVEL      4       /* --max-image-mb, and removing the images of old versions */
#define IMAGES_OF_ROLE_MAX      500
#define IMAGE_KEEP_MS           86400000 /* what an image_keep_ms of 0 stands for */

#define IMAGE_RECORD(X)                                                                                                \
    X(1, number, U64)                                                                                                  \
    X(2, role, TEXT)                                                                                                   \
    X(3, name, TEXT) /* NAME:TAG */                                                                                    \
    X(4, digest, TEXT)                                                                                                 \
    X(5, bytes, U64)                                                                                                   \
    X(6, push, U64) /* orders the pushes */                                                                            \
    X(7, pushed_wall_ms, U64)                                                                                          \
    X(8, unused_wall_ms, U64)    /* since when nothing names it; 0: something does, or it has just been pushed */      \
    X(920, ticket, U64)          /* of the deployment whose acceptance moves the tag to it, or 0 */                    \
    X(921, untagged, FLAG)       /* only its digest selects it */                                                      \
    X(960, backup_error, TEXT)   /* why its last upload to the backup target failed */                                 \
    X(961, backup_retry_ms, U64) /* cluster time */                                                                    \
    X(962, failed_run, U64)      /* the latest backup run when that upload began */                                    \
    X(1400, author, TEXT)        /* of the last push; see authors.h */                                                 \
    X(1401, privileged, FLAG)                                                                                          \
    X(1590, source, TEXT) /* the registry image that it was saved from; "": a user has pushed it */

struct image {
    IMAGE_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

const struct image *state_image(const struct state *state, uint64_t number);
const struct image *state_image_next(const struct state *state, uint64_t number); /* 0 begins */
/* Tells whether the reference may mean this image. Beside a digest the tag does not count, as in a registry. */
bool image_matches(const struct image *image, const char *role, const struct pushed_reference *reference);
/* Returns the last pushed of the images that match, or NULL. */
const struct image *state_image_meant(const struct state *state, const char *role,
                                      const struct pushed_reference *reference);
/* Says which pushed image a specification names, if any. `pin` is the digest of its version, or "". */
bool spec_names_image(const Conclave__Services__Spec *spec, const char *pin, struct pushed_reference *ret);
/* Tells whether the specification references a pushed image that the role does not have, so that it cannot start. */
bool spec_image_is_missing(const struct state *state, const char *role, const Conclave__Services__Spec *spec,
                           const char *pin);
const struct version *state_version_next(const struct state *state, uint64_t number); /* 0 begins */

static inline uint64_t state_image_keep_ms(const struct state *state) {
    return state_config(state)->image_keep_ms ? state_config(state)->image_keep_ms : IMAGE_KEEP_MS;
}

/* Returns what is wrong with the fields of a record, or NULL. */
const char *image_fields_fault(const char *role, const char *name, const char *digest);

const char *images_fault(const struct state *state); /* tables.h */

#endif
