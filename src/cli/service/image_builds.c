/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/image_builds.h"

#include <signal.h>
#include <stdio.h>

#include "base/check.h"
#include "base/exit_status.h"
#include "cli/image/build_job.h"
#include "cli/image/build_set.h"
#include "cli/image/push.h"
#include "cli/service/notes/note_filter.h"
#include "cli/term/interrupt.h"

static bool texts_equal(const char *a, const char *b) {
    return a && b ? !strcmp(a, b) : a == b;
}

/* As in Compose, a service may name the image that another one builds. */
static const struct stack_build *build_of(const struct compose_service *service) {
    const struct compose_file *all = service->stack;
    for (size_t i = 0; !service->build && service->spec->image && all && i < all->count; i++)
        if (all->services[i].build && texts_equal(all->services[i].build->instead_of, service->spec->image))
            return all->services[i].build;
    return service->build;
}

bool image_is_built(const struct compose_service *service) {
    const struct stack_build *build = build_of(service);
    return build && build->wanted;
}

/* The wanted version of a paused update is the one that has failed, so --no-build goes by the version before it. */
static const char *running_image(const ServiceView *view, bool no_build) {
    const ServiceRow *s = view->services[0];
    bool paused = no_build && s->deployment && !strcmp(s->phase, "paused");
    const VersionRow *previous = paused ? service_version(view, s->deployment->from) : NULL;
    return previous ? previous->stored->image : service_wanted(view).spec->image;
}

int service_image_find(struct service_client *c, struct service_image *b, bool no_build) {
    struct pushed_reference reference;
    ServiceView *view = NULL;
    int rc = service_look(c, b->service->name, &c->arena, &view);
    if (rc) return rc;
    const char *role = view ? view->services[0]->role : NULL, *image = view ? running_image(view, no_build) : NULL;
    b->deployed = view;
    b->running = NULL;
    b->role = b->service->role ? b->service->role : role && service_role_meant(c, role) ? role : "*";
    if (b->build && image_is_pushed(image) && pushed_reference_read(image, &reference) &&
        !strcmp(reference.name, b->build->name))
        b->running = image;
    return 0;
}

/* A plan shows the name alone for a first build. */
static void unbuilt_keep(struct service_client *c, const struct image_builds *how, const struct service_image *b) {
    char *name = arena_alloc(&c->arena, PUSHED_REFERENCE_BYTES);
    CHECK(name);
    if (b->build->wanted) {
        b->service->spec->image = (char *)(b->running ? b->running : pushed_reference_text(b->build->name, "", name));
        if (!how->no_build)
            service_note(c, "%s: --plan does not build images, so image changes are not shown%s", b->service->name,
                         b->running ? "; pass --no-build to keep the running build" : "");
    } else if (b->running && !how->pull && !b->service->pull) {
        b->service->spec->image = (char *)b->running;
        service_note(c,
                     "%s is using the previously built image; pass --build to rebuild, or --pull to use "
                     "%.200s",
                     b->service->name, b->build->instead_of);
    }
}

static int image_make(struct service_client *c, struct build_set *set, const struct service_image *b,
                      struct local_image *image) {
    const struct push push = {.o = &c->o, .arena = &c->arena, .role = b->role, .name = b->build->name};
    const Conclave__Images__Images *target = NULL;
    int rc = push_target(&push, &target, &c->err);
    for (size_t i = 0; rc == 0 && i < target->n_architectures && i < LOCAL_BUILDS_MAX; i++) {
        service_say(c, "%s: build with %s for %s", b->service->name, set->builder->name, target->architectures[i]);
        rc = build_set_export(set, b->build, target->architectures[i], image, &c->err);
    }
    if (rc == 0 && !image->build_count)
        rc = err_set(&c->err, ERR_IO, "cannot get the agents' CPU architectures from the leader");
    return rc ? rc : local_image_finish(image, &c->err);
}

static int image_send(struct service_client *c, struct service_image *b, const struct local_image *image) {
    struct push push = {.o = &c->o, .arena = &c->arena, .role = b->role, .name = b->build->name};
    char summary[200];
    push.ticket = c->ticket;
    int rc = push_run(&push, image, &c->err);
    if (rc) return rc;
    service_say(c, "%s: %s", b->service->name, push_summary(&push, summary));
    if (push.row->n_machines < push.row->copies_wanted)
        fprintf(stderr, "conclave: note: %s: the image is not fully replicated yet; see conclave image ls\n",
                b->service->name);
    b->service->spec->image = push.row->reference;
    b->is_pushed = true;
    return 0;
}

/* Services that are built alike share one run of the builder. */
static int build_run(struct service_client *c, struct build_set *set, struct service_image *first,
                     const struct service_image *end) {
    struct local_image *image = local_image_new();
    int rc = image_make(c, set, first, image);
    for (struct service_image *b = first; rc == 0 && b < end; b++) {
        if (b->is_pushed || !builds_equal(first->build, b->build)) continue;
        if (set->as_compose) rc = build_set_tag(set, b->build, &c->err);
        if (rc == 0) rc = image_send(c, b, image);
    }
    local_image_free(image);
    return rc ? err_wrap(&c->err, "%s", first->service->name) : 0;
}

/* Ctrl-C is caught only while there are files to remove. */
int service_images_build(struct service_client *c, const struct image_builds *how, struct service_image *all,
                         size_t count) {
    const struct stack_build *builds[COMPOSE_FILE_SERVICES];
    const Conclave__Images__Images *target = NULL;
    if (count == 0) return 0;
    struct build_set set = {.stack = all->service->stack,
                            .builds = builds,
                            .count = count,
                            .quiet = how->quiet,
                            .as_compose = how->policy != NULL};
    for (size_t i = 0; i < count; i++)
        builds[i] = all[i].build;
    /* An obstacle in the cluster is reported before a missing builder. */
    int rc = push_target(&(struct push){.o = &c->o, .arena = &c->arena, .role = all->role, .name = all->build->name},
                         &target, &c->err);
    if (rc == 0) rc = builder_find(how->builder, NULL, &set.builder, &c->err);
    if (rc == 0) rc = build_set_open(&set, &c->err);
    if (rc) return err_wrap(&c->err, "%s", all->service->name);
    interrupt_catch();
    for (struct service_image *b = all; rc == 0 && b < all + count && !interrupted(); b++)
        if (!b->is_pushed) rc = build_run(c, &set, b, all + count);
    build_set_close(&set);
    (void)signal(SIGINT, SIG_DFL);
    (void)signal(SIGTERM, SIG_DFL);
    return interrupted() ? EXIT_INTERRUPTED : rc;
}

int image_builds_run(struct service_client *c, const struct image_builds *how, struct compose_service *const *services,
                     size_t count) {
    if (how->policy) return how->policy(c, how, services, count);
    struct service_image *all = arena_alloc(&c->arena, (count + 1) * sizeof *all);
    struct service_image *kept = arena_alloc(&c->arena, (count + 1) * sizeof *kept);
    size_t wanted = 0;
    CHECK(all && kept);
    for (size_t i = 0; i < count; i++) {
        struct service_image b = {.service = services[i], .build = build_of(services[i])};
        if (b.build && b.build->wanted && !how->no_build && build_files_check(b.build, &c->err))
            return err_wrap(&c->err, "%s", services[i]->name);
        int rc = b.build ? service_image_find(c, &b, how->no_build) : 0;
        if (rc) return rc;
        if (b.build && b.build->wanted && how->no_build && !b.running)
            return err_set(&c->err, ERR_NOT_FOUND, "%s has no running build to keep; deploy it once without --no-build",
                           services[i]->name);
        bool is_built = b.build && b.build->wanted && !how->plan_only && !how->no_build;
        kept[i] = (struct service_image){0};
        if (is_built)
            all[wanted++] = b;
        else
            kept[i] = b;
    }
    int rc = service_images_build(c, how, all, wanted);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        if (!kept[i].build) continue;
        if (wanted && service_image_find(c, &kept[i], how->no_build)) return c->err.code;
        unbuilt_keep(c, how, &kept[i]);
        if (how->kept_from) how->kept_from[i] = kept[i].deployed;
    }
    return rc;
}
