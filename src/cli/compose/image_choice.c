/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/compose/image_choice.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/exit_status.h"
#include "base/rng.h"
#include "cli/image/build_set.h"
#include "cli/image/push.h"
#include "cli/image/words.h"
#include "cli/term/interrupt.h"
#include "cli/term/plain.h"

#define PROGRESS_MS    3000
#define PARALLEL_PULLS 4
#define PAUSE_FIRST_MS 30
#define PAUSE_MAX_MS   1000

#define STATUS(name) CONCLAVE__IMAGES__PULL_STATUS__STATE__##name

static const char *pull_body(struct service_client *c, const struct compose_service *of, const char *image,
                             const char *role) {
    struct compose_service service = *of;
    Conclave__Services__Spec spec = *service.spec;
    spec.image = (char *)image;
    service.spec = &spec;
    service.role = role;
    return service_json(c, &service);
}

/* The request and the response are freed, because a pull may be polled for hours. */
static int pull_request(struct service_client *c, const struct image_choice *choice, uint32_t attempt, bool dry_run,
                        Conclave__Images__Pull *ret) {
    const struct compose_service *service = choice->image.service;
    const Conclave__Images__Pull *pull = NULL;
    struct arena lasting = c->arena;
    arena_init(&c->arena, CLIENT_ANSWER_MAX);
    const struct api_call *call = API_JSON(pull_service_image, pull_body(c, service, choice->name, choice->image.role),
                                           &pull, .name = service->name, .attempt = attempt, .ticket = c->ticket,
                                           .dry_run = dry_run, .cached = dry_run || choice->pull == PULL_CACHED);
    int rc = service_post(c, call, NULL);
    if (rc == 0) {
        *ret = *pull;
        ret->digest = ret->digest && image_digest_valid(ret->digest) ? word_format(&lasting, "%s", ret->digest) : NULL;
        ret->message = word_format(&lasting, "%s", ret->message ? ret->message : "");
        text_plain(ret->message);
    }
    arena_done(&c->arena);
    c->arena = lasting;
    return rc;
}

/* ---- what is present ---- */

/* The deployment reports an invalid service or a missing permission in context, and works with older masters. */
static int last_pull_find(struct service_client *c, struct image_choice *choice) {
    const ServiceView *deployed = choice->image.deployed;
    const char *old = deployed ? service_wanted(deployed).spec->image : NULL;
    const char *running = old && !strcmp(old, choice->name) ? deployed->services[0]->digest : NULL;
    Conclave__Images__Pull last = CONCLAVE__IMAGES__PULL__INIT;
    int rc = pull_request(c, choice, 0, true, &last);
    bool is_rejected =
        rc == ERR_INVALID || rc == ERR_NOT_FOUND || rc == ERR_EXISTS || rc == ERR_FORBIDDEN || rc == ERR_LEVEL;
    if (rc && !is_rejected) return rc;
    if (rc)
        choice->obstacle = word_format(
            &c->arena, "%s%s", rc == ERR_INVALID ? "the masters may be too old, see conclave upgrade check: " : "",
            c->err.text);
    choice->digest = last.digest ? last.digest : running;
    choice->wall_ms = last.pulled_wall_ms;
    if (running && !last.digest)
        choice->wall_ms = service_version(deployed, deployed->services[0]->version)->created_wall_ms;
    choice->is_deployed =
        running ? !strcmp(running, choice->digest) : old && !strcmp(old, choice->name) && !image_name_moves(old);
    choice->is_present = choice->digest || choice->is_deployed;
    return 0;
}

/* A build that no machine stores is missing, unless the service runs it: agents report late to a new leader. */
static int last_push_find(struct service_client *c, struct image_choice *choice,
                          const struct pushed_reference *wanted) {
    const struct service_image *image = &choice->image;
    const char *name = *wanted->digest ? NULL : wanted->name;
    const Conclave__Images__Images *list = NULL;
    const Conclave__Images__Image *last = NULL;
    int rc = images_ask(&c->o, API(list_images, &list, .role = image->role, .name = name), &c->arena, &c->err);
    if (rc) return rc == ERR_LEVEL ? 0 : rc;
    for (size_t i = 0; i < list->n_images; i++) {
        const Conclave__Images__Image *row = list->images[i];
        if (*wanted->digest && strcmp(row->digest, wanted->digest) != 0) continue;
        if (!last || row->pushed_wall_ms >= last->pushed_wall_ms) last = row;
    }
    if (!last || last->pushed_wall_ms < choice->wall_ms) return 0;
    bool is_running = image->running && image->deployed->services[0]->ready;
    if (image->build && !last->n_machines && !is_running) return 0;
    choice->reference = image->build ? last->reference : NULL;
    choice->digest = image->build ? NULL : last->digest;
    choice->wall_ms = last->pushed_wall_ms;
    choice->is_present = true;
    return 0;
}

static int choice_begin(struct service_client *c, struct compose_service *service, struct image_choice *ret) {
    const struct stack_build *build = service->build;
    const char *name = build ? build->instead_of : service->spec->image;
    for (size_t i = 0; !build && name && i < service->stack->count; i++) {
        const struct stack_build *other = service->stack->services[i].build;
        if (other && image_names_equal(other->local_name, name)) build = other;
    }
    *ret = (struct image_choice){.image = {.service = service, .build = build},
                                 .name = build && !build->instead_of ? NULL : name};
    return build || name ? service_image_find(c, &ret->image, false) : 0;
}

static int choice_finish(struct service_client *c, struct image_choice *choice) {
    const struct stack_build *build = choice->image.build;
    struct pushed_reference pushed;
    int rc = choice->name ? last_pull_find(c, choice) : 0;
    if (rc || (!build && !image_is_pushed(choice->name))) return rc;
    return pushed_reference_read(build ? build->name : choice->name, &pushed) ? last_push_find(c, choice, &pushed) : 0;
}

static void last_pull_ahead(struct service_client *c, const struct image_choice *choice) {
    const struct compose_service *service = choice->image.service;
    service_call_ahead(c, API_JSON(pull_service_image, pull_body(c, service, choice->name, choice->image.role), NULL,
                                   .name = service->name, .ticket = c->ticket, .dry_run = true, .cached = true));
}

int image_choices_find(struct service_client *c, struct compose_service *const *services, size_t count,
                       struct image_choice **ret) {
    int rc = 0;
    *ret = arena_alloc(&c->arena, (count + 1) * sizeof **ret);
    CHECK(*ret);
    for (size_t i = 0; i < count; i++)
        service_look_ahead(c, services[i]->name);
    for (size_t i = 0; rc == 0 && i < count; i++)
        if (choice_begin(c, services[i], *ret + i)) rc = err_wrap(&c->err, "%s", services[i]->name);
    prefetch_clear(&c->prefetch);
    for (size_t i = 0; rc == 0 && i < count; i++)
        if ((*ret)[i].name) last_pull_ahead(c, *ret + i);
    for (size_t i = 0; rc == 0 && i < count; i++)
        if (choice_finish(c, *ret + i)) rc = err_wrap(&c->err, "%s", services[i]->name);
    prefetch_clear(&c->prefetch);
    return rc;
}

bool image_is_pullable(const struct image_choice *choice) {
    return choice->name && !image_is_pushed(choice->name);
}

bool image_is_stale(const struct image_choice *choice) {
    uint64_t now_ms = clock_wall_ms();
    return now_ms >= choice->wall_ms && now_ms - choice->wall_ms >= choice->image.service->pull_every_ms;
}

/* ---- pulling ---- */

static bool is_pending(const struct image_choice *choice) {
    return choice->pull == PULL_CACHED || choice->pull == PULL_WANTED;
}

static bool is_same_image(const struct image_choice *a, const struct image_choice *b) {
    return a->name && b->name && !strcmp(a->name, b->name) && !strcmp(a->image.role, b->image.role);
}

/* Services with the same image take turns, and share the first success. */
static bool must_wait(const struct image_choice *all, const struct image_choice *choice) {
    for (; all < choice; all++)
        if (is_pending(all) && is_same_image(all, choice)) return true;
    return false;
}

static void success_share(struct image_choice *all, size_t count, const struct image_choice *pulled,
                          const char *digest) {
    bool is_fresh = pulled->pull == PULL_WANTED;
    for (struct image_choice *choice = all; choice < all + count; choice++) {
        if (!is_same_image(choice, pulled) || (!is_fresh && choice->pull != PULL_CACHED)) continue;
        choice->pull = PULL_DONE;
        choice->is_refreshed |= is_fresh;
        choice->reference = NULL;
        choice->digest = digest;
        choice->is_present = true;
    }
}

/* Prints what a slow pull is doing or waiting for, such as a registry's rate limit. */
static void progress_print(struct image_choice *choice, const char *message) {
    uint64_t now_ms = clock_mono_ms();
    if (!choice->next_progress_ms) choice->next_progress_ms = now_ms + PROGRESS_MS;
    if (now_ms < choice->next_progress_ms || !message || !*message) return;
    if (choice->progress && !strcmp(choice->progress, message)) return;
    choice->progress = message;
    choice->next_progress_ms = now_ms + PROGRESS_MS;
    fprintf(stderr, "%s: %s\n", choice->image.service->name, message);
}

static int pull_poll(struct service_client *c, struct image_choice *all, size_t count, struct image_choice *choice,
                     uint32_t attempt, bool quiet) {
    Conclave__Images__Pull status = {.state = STATUS(SKIPPED), .message = (char *)choice->obstacle};
    int rc = choice->obstacle ? 0 : pull_request(c, choice, attempt, false, &status);
    if (rc) return err_wrap(&c->err, "%s", choice->image.service->name);
    choice->failure = status.message;
    if (status.state == STATUS(PULLING) && !quiet) progress_print(choice, status.message);
    if (status.state == STATUS(READY)) success_share(all, count, choice, status.digest);
    if (status.state == STATUS(SKIPPED)) choice->pull = PULL_SKIPPED;
    if (status.state == STATUS(FAILED)) choice->pull = choice->pull == PULL_CACHED ? PULL_WANTED : PULL_FAILED;
    return 0;
}

int image_choices_pull(struct service_client *c, struct image_choice *all, size_t count, bool quiet) {
    uint32_t attempt;
    random_bytes(&attempt, sizeof attempt);
    for (size_t i = 0; i < count && !quiet; i++)
        if (all[i].pull == PULL_WANTED && !all[i].obstacle)
            fprintf(stderr, "%s: pulling %s\n", all[i].image.service->name, all[i].name);
    for (unsigned pause_ms = PAUSE_FIRST_MS; !interrupted(); pause_ms += pause_ms < PAUSE_MAX_MS ? pause_ms / 8 : 0) {
        size_t running = 0;
        for (struct image_choice *choice = all; choice < all + count && running < PARALLEL_PULLS; choice++) {
            if (!is_pending(choice) || must_wait(all, choice)) continue;
            int rc = pull_poll(c, all, count, choice, attempt, quiet);
            if (rc) return rc;
            running += is_pending(choice);
        }
        if (running == 0) return 0;
        interrupt_sleep_ms(pause_ms);
    }
    return EXIT_INTERRUPTED;
}
