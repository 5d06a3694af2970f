/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/images.h"

#include <stdlib.h>
#include <string.h>

#include "scheduler/state/state_private.h"
#include "wire/names.h"

/* ---- reading ---- */

const struct image *state_image(const struct state *state, uint64_t number) {
    return slab_get(&state->images, number);
}

const struct image *state_image_next(const struct state *state, uint64_t number) {
    return slab_next(&state->images, number + 1, &number);
}

const struct version *state_version_next(const struct state *state, uint64_t number) {
    return slab_next(&state->versions, number + 1, &number);
}

bool image_matches(const struct image *image, const char *role, const struct pushed_reference *reference) {
    bool same = *reference->digest
                    ? !strcmp(image->digest, reference->digest) && pushed_names_akin(image->name, reference->name)
                    : !image->untagged && !strcmp(image->name, reference->name);
    return same && !strcmp(image->role, role);
}

const struct image *state_image_meant(const struct state *state, const char *role,
                                      const struct pushed_reference *reference) {
    const struct image *newest = NULL;
    for (const struct image *i = NULL; (i = state_image_next(state, i ? i->number : 0));)
        if ((!newest || i->push > newest->push) && image_matches(i, role, reference)) newest = i;
    return newest;
}

bool spec_names_image(const Conclave__Services__Spec *spec, const char *pin, struct pushed_reference *ret) {
    if (!image_is_pushed(spec->image) || !pushed_reference_read(spec->image, ret)) return false;
    if (!*ret->digest && image_digest_valid(pin)) memcpy(ret->digest, pin, sizeof ret->digest);
    return true;
}

bool spec_image_is_missing(const struct state *state, const char *role, const Conclave__Services__Spec *spec,
                           const char *pin) {
    struct pushed_reference reference;
    return spec_names_image(spec, pin, &reference) && !state_image_meant(state, role, &reference);
}

const char *image_fields_fault(const char *role, const char *name, const char *digest) {
    if (strlen(role) > STATE_ID_MAX || !role_valid(role)) return "The role is not valid: " ROLE_RULE;
    if (!pushed_name_valid(name)) return "The name of an image " PUSHED_NAME_RULE;
    return image_digest_valid(digest) ? NULL : "A digest must be sha256: and 64 hex digits";
}

/* ---- changes ---- */

/* ---- invariants ---- */

const char *images_fault(const struct state *state) {
    if (slab_count(&state->images) > PUSHED_IMAGES_MAX) return "there are too many images";
    for (const struct image *i = NULL; (i = state_image_next(state, i ? i->number : 0));)
        if (image_fields_fault(i->role, i->name, i->digest) || i->push < i->number || i->push > state->image_last)
            return "an image is malformed";
    return NULL;
}
