/* SPDX-License-Identifier: Apache-2.0
 * The digest that an image tag had when a stack last pulled it. Pure.
 *
 * These records do for `conclave compose` what the local image list does for Docker: `pull` moves a tag, and `up`
 * deploys what the tag refers to. Versions have their own digests, so dropping a record only causes another pull. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_PULLED_TAGS_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_PULLED_TAGS_H

#include "scheduler/state/state.h"

#define PULLED_TAGS_LEVEL       4
#define PULLED_TAGS_MAX         4000
#define PULLED_TAGS_OF_ROLE_MAX 1000

#define PULLED_TAG_RECORD(X)                                                                                           \
    X(1, number, U64)                                                                                                  \
    X(2, role, TEXT)                                                                                                   \
    X(3, stack, TEXT)                                                                                                  \
    X(4, image, TEXT)                                                                                                  \
    X(5, digest, TEXT)                                                                                                 \
    X(6, pulled_wall_ms, U64)                                                                                          \
    X(920, ticket, U64)  /* of the latest deployment that pulled it */                                                 \
    X(921, staged, TEXT) /* becomes `digest` when that deployment is accepted; `digest` may be "" until then */

struct pulled_tag {
    PULLED_TAG_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

const struct pulled_tag *state_pulled_tag(const struct state *state, const char *role, const char *stack,
                                          const char *image);
bool pulled_tag_valid(const char *role, const char *stack, const char *image, const char *digest);

/* ---- for apply and tables.h ---- */

/* Adds a record without a digest. At a limit, it first drops the tag that was pulled least recently. */
const struct pulled_tag *pulled_tag_add(struct state *state, const char *role, const char *stack, const char *image);
void pulled_tag_move(struct state *state, const struct pulled_tag *known, const char *digest, uint64_t wall_ms);
void pulled_tags_forget(struct state *state, const char *role, const char *stack);
const char *pulled_tags_fault(const struct state *state);

#endif
