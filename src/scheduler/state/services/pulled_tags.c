/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/pulled_tags.h"

#include <string.h>

#include "scheduler/state/state_private.h"
#include "wire/names.h"

static struct pulled_tag *tag_after(const struct state *state, const struct pulled_tag *tag) {
    uint64_t number;
    return slab_next(&state->pulled_tags, tag ? tag->number + 1 : 0, &number);
}

const struct pulled_tag *state_pulled_tag(const struct state *state, const char *role, const char *stack,
                                          const char *image) {
    for (const struct pulled_tag *tag = NULL; (tag = tag_after(state, tag));)
        if (!strcmp(tag->stack, stack) && !strcmp(tag->image, image) && !strcmp(tag->role, role)) return tag;
    return NULL;
}

bool pulled_tag_valid(const char *role, const char *stack, const char *image, const char *digest) {
    return strlen(role) <= STATE_ID_MAX && role_valid(role) && *stack && strlen(stack) <= STATE_ID_MAX &&
           !image_name_fault(image) && image_digest_valid(digest);
}

/* A NULL `role` means all roles. */
static void oldest_evict(struct state *state, const char *role, size_t limit) {
    const struct pulled_tag *oldest = NULL;
    size_t count = 0;
    for (const struct pulled_tag *tag = NULL; (tag = tag_after(state, tag));) {
        if (role && strcmp(tag->role, role) != 0) continue;
        count++;
        if (!oldest || tag->pulled_wall_ms < oldest->pulled_wall_ms) oldest = tag;
    }
    if (oldest && count >= limit) record_drop(state, RECORD_PULLED_TAG, oldest->number);
}

const struct pulled_tag *pulled_tag_add(struct state *state, const char *role, const char *stack, const char *image) {
    oldest_evict(state, role, PULLED_TAGS_OF_ROLE_MAX);
    oldest_evict(state, NULL, PULLED_TAGS_MAX);
    struct pulled_tag *tag = record_put(state, RECORD_PULLED_TAG, ++state->pulled_tag_last);
    text_set(&tag->role, role);
    text_set(&tag->stack, stack);
    text_set(&tag->image, image);
    return tag;
}

void pulled_tag_move(struct state *state, const struct pulled_tag *known, const char *digest, uint64_t wall_ms) {
    struct pulled_tag *tag = tally_touch(state, RECORD_PULLED_TAG, known->number);
    text_set(&tag->digest, digest);
    tag->pulled_wall_ms = wall_ms;
}

void pulled_tags_forget(struct state *state, const char *role, const char *stack) {
    const struct pulled_tag *tag;
    for (uint64_t number = 0; (tag = slab_next(&state->pulled_tags, number, &number)); number++)
        if (!strcmp(tag->stack, stack) && !strcmp(tag->role, role)) record_drop(state, RECORD_PULLED_TAG, number);
}

const char *pulled_tags_fault(const struct state *state) {
    if (slab_count(&state->pulled_tags) > PULLED_TAGS_MAX) return "there are too many pulled tags";
    for (const struct pulled_tag *tag = NULL; (tag = tag_after(state, tag));)
        if (!pulled_tag_valid(tag->role, tag->stack, tag->image, *tag->digest ? tag->digest : tag->staged) ||
            (*tag->staged && !image_digest_valid(tag->staged)))
            return "a pulled tag is malformed";
    return NULL;
}
