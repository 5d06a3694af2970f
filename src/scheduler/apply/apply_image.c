/* SPDX-License-Identifier: Apache-2.0
 * Pushed images come, fall out of use, and go (state/images.h). */
#include <inttypes.h>
#include <string.h>

#include "scheduler/apply/services/apply_stacks.h"
#include "scheduler/state/authors.h"
#include "scheduler/state/backups/saved_images.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/images.h"
#include "scheduler/state/services/stacks.h"

/* Pushing a build again moves the tag to it, and restarts its one-day retention period. With a ticket, the tag moves
 * later (apply_staging.c). */
enum outcome_code apply_image_put(struct apply *a, const Conclave__Log__ImagePut *c) {
    struct state *state = a->state;
    const char *fault = image_fields_fault(c->role, c->name, c->digest);
    const char *source = c->source ? c->source : "";
    uint64_t known = 0, of_role = 0;
    if (!fault && *source && (c->ticket || image_name_fault(source))) fault = "The source of the image is not valid";
    if (fault) return apply_refuse(a, "%s", fault);
    for (const struct image *i = NULL; (i = state_image_next(state, i ? i->number : 0));) {
        if (strcmp(i->role, c->role) != 0) continue;
        of_role++;
        if (!strcmp(i->digest, c->digest) && !strcmp(i->name, c->name) && !strcmp(i->source, source)) known = i->number;
    }
    if (!known && (of_role >= IMAGES_OF_ROLE_MAX || slab_count(&state->images) >= PUSHED_IMAGES_MAX))
        return apply_refuse(a,
                            "Image limit reached (%d per role, %d per cluster): remove images with conclave image rm",
                            IMAGES_OF_ROLE_MAX, PUSHED_IMAGES_MAX);
    fault = known ? NULL : growth_refusal(state, NULL, bounds_count(RECORD_IMAGE, PUSHED_NAME_MAX + strlen(source)));
    if (fault) return apply_refuse(a, "%s", fault);
    if (ticket_issued_check(a, c->ticket) != OUTCOME_OK) return OUTCOME_REFUSED;
    uint64_t push = ++state->image_last;
    struct image *image = known ? tally_touch(state, RECORD_IMAGE, known) : record_put(state, RECORD_IMAGE, push);
    text_set(&image->role, c->role);
    text_set(&image->name, c->name);
    text_set(&image->digest, c->digest);
    text_set(&image->source, source);
    image->bytes = c->bytes;
    image->unused_wall_ms = 0;
    image->privileged = author_record(a, c->role, &image->author);
    if (c->ticket > image->ticket) image->ticket = c->ticket;
    if (known && c->ticket) return OUTCOME_OK;
    image->untagged = c->ticket != 0 || *source;
    image->push = push;
    image->pushed_wall_ms = a->wall_ms;
    return OUTCOME_OK;
}

enum outcome_code apply_image_use(struct apply *a, const Conclave__Log__ImageUse *c) {
    const struct image *known = state_image(a->state, c->image);
    if (!known || c->used == !known->unused_wall_ms) return OUTCOME_NO_CHANGE;
    struct image *image = tally_touch(a->state, RECORD_IMAGE, c->image);
    image->unused_wall_ms = c->used ? 0 : a->wall_ms ? a->wall_ms : 1;
    return OUTCOME_OK;
}

/* A reference without a digest means only the newest build of its name. */
static bool is_named(const struct image *image, bool newest, const char *role, const Conclave__Services__Spec *spec,
                     const char *pin) {
    struct pushed_reference reference;
    return spec_names_image(spec, pin, &reference) && (newest || *reference.digest) &&
           image_matches(image, role, &reference);
}

static bool is_saved_for(const struct state *state, const struct image *image, const struct version *v) {
    const char *name = v->parsed->image;
    return *image->source && name && !strcmp(name, image->source) && version_saved_image(state, v) == image;
}

/* An old version has no copies, and only a user's rollback can make it run again. */
static bool is_old(const struct state *state, const struct service *service, const struct version *v) {
    return v->number != service->version && v->number != service->previous && !v->slots && !v->old_slots &&
           !version_backs_atomic(state, v);
}

/* Invariant images_outlive_their_users. Only specifications that may mean the image are read to their end. */
static enum outcome_code users_check(struct apply *a, const struct image *image, bool force) {
    const struct state *state = a->state;
    const struct version *old = NULL;
    struct pushed_reference tag = {0};
    size_t host = strlen(PUSHED_HOST), len = strcspn(image->name, ":");
    (void)pushed_reference_read(image->name, &tag);
    bool newest = state_image_meant(state, image->role, &tag) == image;
    for (const struct version *v = NULL; (v = state_version_next(state, v ? v->number : 0));) {
        const bool is_saved = is_saved_for(state, image, v);
        const bool is_similar =
            image_is_pushed(v->parsed->image) && !strncmp(v->parsed->image + host, image->name, len);
        if (!is_saved && !is_similar) continue;
        const struct service *service = state_service(state, v->service);
        if (!is_saved && !is_named(image, newest, service_role(state, service), v->parsed, v->digest)) continue;
        if (state_config(state)->level < IMAGE_LIMITS_LEVEL || !is_old(state, service, v))
            return apply_refuse(a, "Cannot remove the image while version %" PRIu64 " of %.64s references it",
                                v->ordinal, service->name);
        if (!old) old = v;
    }
    for (const struct version *v = NULL; (v = state_saved_version_next(state, v ? v->number : 0));)
        if ((is_saved_for(state, image, v) || is_named(image, newest, version_role(state, v), v->parsed, v->digest)) &&
            version_backs_atomic(state, v))
            return apply_refuse(a, "Cannot remove the image while an atomic deployment may restore %.64s",
                                version_service_name(state, v));
    for (const struct batch *b = NULL; (b = state_batch_next(state, b ? b->number : 0));)
        if (!b->removed && is_named(image, newest, batch_role(state, b), b->parsed->spec, ""))
            return apply_refuse(a, "Batch %" PRIu64 " uses this image: remove the batch first with conclave batch rm",
                                b->number);
    if (!old || force) return OUTCOME_OK;
    return apply_refuse(a,
                        "Cannot remove the image while version %" PRIu64
                        " of %.50s references it: add --force to give up that rollback",
                        old->ordinal, state_service(state, old->service)->name);
}

enum outcome_code apply_image_remove(struct apply *a, const Conclave__Log__ImageRemove *c) {
    const struct image *image = state_image(a->state, c->image);
    if (!image) {
        (void)apply_refuse(a, "Image not found: see conclave image ls");
        return OUTCOME_NOT_FOUND;
    }
    if (c->has_if_unused_wall_ms && c->if_unused_wall_ms != image->unused_wall_ms) return OUTCOME_NO_CHANGE;
    enum outcome_code code = users_check(a, image, c->force);
    if (code == OUTCOME_OK) record_drop(a->state, RECORD_IMAGE, c->image);
    return code;
}

enum outcome_code apply_tag_pulled(struct apply *a, const Conclave__Log__TagPulled *c) {
    if (!pulled_tag_valid(c->role, c->stack, c->image, c->digest))
        return apply_refuse(a, "Cannot record the pull: invalid role, stack, image or digest");
    const struct pulled_tag *tag = state_pulled_tag(a->state, c->role, c->stack, c->image);
    const char *fault = tag ? NULL : growth_refusal(a->state, NULL, bounds_count(RECORD_PULLED_TAG, strlen(c->image)));
    if (fault) return apply_refuse(a, "%s", fault);
    if (ticket_issued_check(a, c->ticket) != OUTCOME_OK) return OUTCOME_REFUSED;
    if (tag && c->ticket && c->ticket < tag->ticket) return OUTCOME_NO_CHANGE;
    if (!tag) tag = pulled_tag_add(a->state, c->role, c->stack, c->image);
    if (c->ticket) {
        struct pulled_tag *changed = tally_touch(a->state, RECORD_PULLED_TAG, tag->number);
        changed->ticket = c->ticket;
        text_set(&changed->staged, c->digest);
        if (!*tag->digest) changed->pulled_wall_ms = a->wall_ms; /* or it would be evicted first */
    } else {
        pulled_tag_move(a->state, tag, c->digest, a->wall_ms);
    }
    return OUTCOME_OK;
}
