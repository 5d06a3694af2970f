/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/compose/containers.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "cli/compose/listing.h"
#include "services/body/tree.h"
#include "wire/health/services.h"
#include "wire/pushed_image.h"

static const struct tree *defined_value(const struct compose *c, const char *service, const char *key) {
    return compose_value(c, (const char *[]){service, key, NULL});
}

static const char *without_stack(const ServiceRow *s, const char *name) {
    size_t len = s->stack ? strlen(s->stack) : 0;
    return len < strlen(name) && name[len] == '-' ? name + len + 1 : name;
}

static const char *key_of(const struct compose *c, const ServiceRow *s) {
    const struct tree *defined = c->has_file ? c->project.stack.defined : NULL;
    char name[SERVICE_NAME_MAX + 1];
    if (!s->one_off_of) return s->stack_service ? s->stack_service : s->name;
    for (const struct tree_item *item = defined ? defined->first : NULL; item; item = item->next) {
        stack_service_name(s->stack, item->key, name);
        if (!strcmp(name, s->one_off_of)) return item->key;
    }
    return without_stack(s, s->one_off_of);
}

const char *container_name(struct compose *c, const ServiceView *view, uint64_t slot, bool whole) {
    const ServiceRow *s = view->services[0];
    const Conclave__Services__OneOff *one_off = service_wanted(view).spec->one_off;
    const struct tree *given = defined_value(c, key_of(c, s), "container_name");
    struct arena *arena = &c->client.arena;
    if (one_off && one_off->name) return listing_text(arena, "%s", one_off->name);
    if (one_off) return listing_text(arena, "%s", whole ? s->name : without_stack(s, s->name));
    if (given && given->text && s->count <= 1) return listing_text(arena, "%s", given->text);
    return listing_text(arena, "%s%s%s-%" PRIu64, whole ? c->client.stack : "", whole ? "-" : "", key_of(c, s),
                        s->job ? 1 : slot);
}

const char *container_image_name(struct compose *c, const struct container *container) {
    const char *image = container->spec->image;
    const struct tree *given = defined_value(c, container->key, "image");
    if (!image) return "";
    if (!image_is_pushed(image) || !defined_value(c, container->key, "build")) return image;
    return given && given->text ? given->text
                                : listing_text(&c->client.arena, "%s-%s", c->client.stack, container->key);
}

static const char *container_state(const ServiceRow *service, const CopyRow *copy) {
    if (!copy->state) return "created";
    if (copy_contact_of(copy->state, copy->silent) == CONTACT_UNREACHABLE) return "dead";
    if (!strcmp(copy->state, "TASK_RUNNING") || !strcmp(copy->state, "TASK_KILLING")) return "running";
    if (!service_copy_ended(copy) || copy->ends[0]->never_ran) return "created";
    return !service->stopped && !strcmp(copy->status, "restarting") ? "restarting" : "exited";
}

/* During an update a slot has two rows. The new copy represents it once that runs. */
static void copy_add(struct compose *c, const ServiceView *view, const CopyRow *copy, struct containers *to) {
    const ServiceRow *s = view->services[0];
    const VersionRow *version = service_version(view, copy->version);
    const char *state = container_state(s, copy);
    const struct container made = {container_name(c, view, copy->slot, true),
                                   key_of(c, s),
                                   state,
                                   s->job ? 1 : copy->slot,
                                   !strcmp(state, "running"),
                                   s,
                                   copy,
                                   version ? version->stored : service_wanted(view).spec};
    struct container *last = to->count ? &to->items[to->count - 1] : NULL;
    if (!last || last->service != s || last->index != made.index)
        to->items[to->count++] = made;
    else if (made.is_running && (!last->is_running || last->copy->old))
        *last = made;
}

static void service_add(struct compose *c, const ServiceView *view, struct containers *to) {
    const ServiceRow *s = view->services[0];
    for (size_t i = 0; i < view->n_copies; i++)
        copy_add(c, view, view->copies[i], to);
    /* A service that has never been started has no slots yet. */
    for (uint32_t slot = 1; !view->n_copies && slot <= s->count; slot++) {
        const CopyRow empty = {.slot = slot, .version = s->version};
        const CopyRow *copy = arena_message(&c->client.arena, sizeof empty, &empty);
        CHECK(copy);
        copy_add(c, view, copy, to);
    }
}

static int by_name(const void *left, const void *right) {
    return strverscmp(((const struct container *)left)->name, ((const struct container *)right)->name);
}

void containers_of(struct compose *c, const struct deployed_services *services, struct containers *ret) {
    size_t most = 0;
    for (size_t i = 0; i < services->count; i++) {
        const ServiceView *view = services->items[i].view;
        if (view) most += view->n_copies + view->services[0]->count;
    }
    *ret = (struct containers){.items = arena_alloc(&c->client.arena, most * sizeof *ret->items)};
    CHECK(ret->items);
    for (size_t i = 0; i < services->count; i++)
        if (services->items[i].view) service_add(c, services->items[i].view, ret);
    qsort(ret->items, ret->count, sizeof *ret->items, by_name);
}

int containers_find(struct compose *c, struct stack_texts services, unsigned also, struct containers *ret) {
    struct deployed_services found;
    int rc = compose_deployed(c, services, also, &found);
    if (rc == 0) containers_of(c, &found, ret);
    return rc;
}

static int one_offs_last(const void *left, const void *right) {
    const struct container *a = left, *b = right;
    int order = (a->spec->one_off != NULL) - (b->spec->one_off != NULL);
    return order ? order : by_name(a, b);
}

int containers_running(struct compose *c, const char *key, uint64_t index, unsigned also, struct containers *ret) {
    size_t kept = 0;
    int rc = containers_find(c, (struct stack_texts){&key, 1}, also, ret);
    if (rc) return rc;
    for (size_t i = 0; i < ret->count; i++)
        if (ret->items[i].is_running && (!index || ret->items[i].index == index)) ret->items[kept++] = ret->items[i];
    ret->count = kept;
    qsort(ret->items, ret->count, sizeof *ret->items, one_offs_last);
    if (kept) return 0;
    return err_set(&c->client.err, ERR_NOT_FOUND, "service \"%.64s\" is not running%s; see conclave compose ps --all",
                   key, index ? " a copy with this index" : "");
}
