/* SPDX-License-Identifier: Apache-2.0
 * A deployment pushes images, pulls tags and uploads secrets before the masters accept its services. These are staged
 * under its ticket, and the command that accepts the services also commits them. So a rejected deployment moves no tag,
 * and can withdraw its secrets.
 *
 * A record holds only the highest ticket that staged it. An earlier deployment commits it by using it. */
#include <string.h>

#include "base/name_set.h"
#include "scheduler/apply/services/apply_stacks.h"

struct commit {
    struct apply *a;
    uint64_t ticket;
    struct map roles; /* name_set.h; tickets are not secret, so a put commits nothing in other roles */
    struct map puts;  /* by role and image */
    bool changed;
};

struct image_key {
    const char *role, *image;
};

static bool has_image(const void *state, const void *key, uint64_t value) {
    const Conclave__Log__ServicePut *put = (const Conclave__Log__ServicePut *)(uintptr_t)value;
    const struct image_key *wanted = key;
    return !strcmp(put->spec->image, wanted->image) && !strcmp(put_role(state, put), wanted->role);
}

static const Conclave__Log__ServicePut *put_find(const struct commit *c, const char *role, const char *image) {
    const struct image_key key = {role, image};
    return (const Conclave__Log__ServicePut *)(uintptr_t)map_get(&c->puts, stack_key_hash(role, image), has_image,
                                                                 c->a->state, &key);
}

/* Tags the role's builds. Those of earlier deployments lose their tickets, so that they cannot move a tag back. */
static void images_commit(struct commit *c, const char *role) {
    struct state *state = c->a->state;
    char reference[PUSHED_REFERENCE_BYTES];
    struct map moved = {0};
    for (const struct image *i = NULL; (i = state_image_next(state, i ? i->number : 0));) {
        if (i->ticket < c->ticket || strcmp(i->role, role) != 0) continue;
        if (i->ticket > c->ticket && !put_find(c, role, pushed_reference_text(i->name, i->digest, reference))) continue;
        struct image *image = tally_touch(state, RECORD_IMAGE, i->number);
        image->push = ++state->image_last;
        image->pushed_wall_ms = c->a->wall_ms;
        image->untagged = false;
        if (image->ticket == c->ticket) image->ticket = 0;
        (void)name_set_add(&moved, image->name);
        c->changed = true;
    }
    for (const struct image *i = NULL; map_count(&moved) && (i = state_image_next(state, i ? i->number : 0));)
        if (i->ticket && i->ticket < c->ticket && !strcmp(i->role, role) && name_set_find(&moved, i->name))
            ((struct image *)tally_touch(state, RECORD_IMAGE, i->number))->ticket = 0;
    map_done(&moved);
}

static void builds_commit(struct commit *c) {
    struct map done = {0};
    for (const struct image *i = NULL; (i = state_image_next(c->a->state, i ? i->number : 0));)
        if (i->ticket >= c->ticket && name_set_find(&c->roles, i->role) && name_set_add(&done, i->role))
            images_commit(c, i->role);
    map_done(&done);
}

static void pulls_commit(struct commit *c) {
    struct state *state = c->a->state;
    struct pulled_tag *tag;
    for (uint64_t number = 0; (tag = slab_next(&state->pulled_tags, number, &number)); number++) {
        if (tag->ticket < c->ticket || !*tag->staged || !name_set_find(&c->roles, tag->role)) continue;
        const Conclave__Log__ServicePut *put = put_find(c, tag->role, tag->image);
        if (tag->ticket == c->ticket) {
            pulled_tag_move(state, tag, tag->staged, c->a->wall_ms);
            text_set(&tag->staged, "");
            c->changed = true;
        } else if (put && put->digest && put->spec->stack && !strcmp(put->spec->stack, tag->stack)) {
            pulled_tag_move(state, tag, put->digest, c->a->wall_ms);
            c->changed = true;
        }
    }
}

void older_secrets_release(struct state *state, const struct secret *secret, uint64_t ticket) {
    while ((secret = secret_older(secret)))
        if (secret->ticket <= ticket && !secret->tally.touched) secret_leave(state, secret->number);
}

static void secret_commit(struct commit *c, const struct secret *secret) {
    if (!secret || !secret->ticket || secret->left) return;
    ((struct secret *)tally_touch(c->a->state, RECORD_SECRET, secret->number))->ticket = 0;
    older_secrets_release(c->a->state, secret, c->ticket);
    c->changed = true;
}

static void secrets_commit(struct commit *c, const char *role, const Conclave__Services__Spec *spec) {
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; (use = spec_secret(spec, i)); i++)
        secret_commit(c, state_secret(c->a->state, role, use->name, use->version));
    if (spec->pull_secret) secret_commit(c, state_secret(c->a->state, role, spec->pull_secret, 0));
}

/* Such a one-off job still runs its own build, but the tag stays with the later deployment. */
static bool is_overtaken_one_off(const struct commit *c, const Conclave__Services__Spec *spec) {
    const struct service *service = spec->one_off ? state_service_by_name(c->a->state, spec->one_off->service) : NULL;
    return service && service->ticket > c->ticket;
}

bool staging_commit(struct apply *a, Conclave__Log__ServicePut *const *puts, size_t count, uint64_t ticket) {
    struct commit c = {a, .ticket = ticket};
    for (size_t i = 0; i < count; i++) {
        const char *role = put_role(a->state, puts[i]), *image = puts[i]->spec->image;
        if (!is_overtaken_one_off(&c, puts[i]->spec)) (void)name_set_add(&c.roles, role);
        if (image && !put_find(&c, role, image)) map_put(&c.puts, stack_key_hash(role, image), (uintptr_t)puts[i]);
        secrets_commit(&c, role, puts[i]->spec);
    }
    pulls_commit(&c);
    builds_commit(&c);
    map_done(&c.roles);
    map_done(&c.puts);
    return c.changed;
}

enum outcome_code staged_secret_withdraw(struct apply *a, const Conclave__Log__SecretRemove *c) {
    enum outcome_code code = OUTCOME_NO_CHANGE;
    const struct secret *older = state_secret(a->state, c->role, c->name, 0);
    for (const struct secret *secret; (secret = older);) {
        older = secret_older(secret);
        if (!secret->ticket || secret->ticket != c->ticket || secret->uses) continue;
        secret_drop(a->state, secret->number);
        code = OUTCOME_OK;
    }
    return code;
}
