/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/compose/image_policy.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "cli/compose/image_choice.h"
#include "cli/image/build_job.h"

static enum pull_policy policy_of(const struct image_builds *how, const struct image_choice *choice) {
    if (how->rebuild && choice->image.build) return PULL_POLICY_BUILD;
    return how->pull_policy ? how->pull_policy : choice->image.service->pull_policy;
}

static bool wants_refresh(const struct image_builds *how, const struct image_choice *choice) {
    enum pull_policy policy = policy_of(how, choice);
    return policy == PULL_POLICY_ALWAYS || (policy == PULL_POLICY_PERIODIC && image_is_stale(choice));
}

/* Agents evict unused images, so a remembered digest is checked before a service changes to it. */
static void pull_decide(const struct image_builds *how, struct image_choice *choice) {
    enum pull_policy policy = policy_of(how, choice);
    if (!image_is_pullable(choice) || policy == PULL_POLICY_NEVER || policy == PULL_POLICY_BUILD) return;
    if (!choice->is_present || wants_refresh(how, choice))
        choice->pull = PULL_WANTED;
    else if (!choice->reference && !choice->is_deployed)
        choice->pull = PULL_CACHED;
}

/* A dry run assumes that a pull succeeds. If no agent can pull in advance, the image is built if that is possible. */
static bool expects_pull(const struct image_builds *how, const struct image_choice *choice) {
    struct err ignored;
    if (how->plan_only) return choice->pull == PULL_WANTED;
    return choice->pull == PULL_SKIPPED && build_files_check(choice->image.build, &ignored) != 0;
}

/* Services that share a build all get the new image. */
static bool needs_build(const struct image_builds *how, const struct image_choice *all, size_t count,
                        const struct stack_build *build) {
    for (const struct image_choice *choice = all; build && !how->no_build && choice < all + count; choice++)
        if (choice->image.build == build &&
            ((!choice->is_present && !expects_pull(how, choice)) || policy_of(how, choice) == PULL_POLICY_BUILD))
            return true;
    return false;
}

/* If no agent can pull in advance, the copies pull the image when they start. */
static int presence_check(const struct image_choice *choice, struct err *err) {
    const struct stack_build *build = choice->image.build;
    if (choice->pull == PULL_FAILED && !(build && choice->is_present))
        return err_set(err, ERR_IO, "%s", choice->failure);
    if (choice->is_present || choice->pull != PULL_NONE) return 0;
    if (build)
        return err_set(err, ERR_NOT_FOUND, "image %.100s has not been built; run conclave compose build", build->name);
    if (!choice->name || (choice->obstacle && image_is_pullable(choice))) return 0;
    if (image_is_pushed(choice->name))
        return err_set(err, ERR_NOT_FOUND, "image %.100s not found; fix the name, or run conclave image push",
                       choice->name);
    return err_set(err, ERR_NOT_FOUND,
                   "this stack has not pulled image %.100s, and the pull policy forbids it; pass --pull missing",
                   choice->name);
}

static void choice_apply(const struct image_builds *how, const struct image_choice *choice) {
    struct compose_service *service = choice->image.service;
    const char *running = choice->image.deployed ? choice->image.deployed->services[0]->digest : NULL;
    if (choice->reference) service->spec->image = (char *)choice->reference;
    if (choice->reference || !choice->name || !image_name_moves(choice->name)) return;
    bool is_unresolved = choice->pull == PULL_SKIPPED && wants_refresh(how, choice);
    service->pull = is_unresolved || (choice->digest && running && strcmp(choice->digest, running) != 0);
    if (!is_unresolved && !choice->obstacle) service->digest = choice->digest;
}

/* Whether the service takes the image that the cluster remembers, and none that this command has built or pulled. */
static bool is_kept(const struct image_choice *choice) {
    if (choice->image.build && choice->image.build->wanted) return false;
    return choice->reference || choice->pull == PULL_NONE || (choice->pull == PULL_DONE && !choice->is_refreshed);
}

/* Another deployment may have replaced these images while this one was building or pulling. */
static int kept_choices_renew(struct service_client *c, struct image_choice *all, size_t count) {
    struct compose_service *services[COMPOSE_FILE_SERVICES] = {0};
    struct image_choice *now = NULL;
    size_t kept = 0;
    for (size_t i = 0; i < count; i++)
        if (is_kept(&all[i])) services[kept++] = all[i].image.service;
    int rc = image_choices_find(c, services, kept, &now);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        if (!is_kept(&all[i])) continue;
        if (now->is_present) all[i] = *now;
        now++;
    }
    return rc;
}

static int images_ensure(struct service_client *c, const struct image_builds *how,
                         struct compose_service *const *services, size_t count) {
    struct service_image *builds = arena_alloc(&c->arena, (count + 1) * sizeof *builds);
    struct image_choice *all = NULL;
    size_t build_count = 0;
    bool has_pulled = false;
    CHECK(builds);
    int rc = image_choices_find(c, services, count, &all);
    for (size_t i = 0; rc == 0 && i < count; i++)
        pull_decide(how, &all[i]);
    if (rc == 0 && !how->plan_only) rc = image_choices_pull(c, all, count, how->quiet_pull);
    if (rc) return rc;
    for (size_t i = 0; i < count; i++) {
        struct stack_build *build = (struct stack_build *)(uintptr_t)all[i].image.build;
        bool is_built = needs_build(how, all, count, build);
        if (is_built ? build_files_check(build, &c->err) : presence_check(&all[i], &c->err))
            return err_wrap(&c->err, "%s", services[i]->name);
        if (all[i].pull == PULL_FAILED)
            fprintf(stderr, "conclave: note: %s uses its build: %s\n", services[i]->name, all[i].failure);
        if (build) build->wanted = is_built;
        services[i]->pull = false;
        has_pulled |= all[i].pull != PULL_NONE && !how->plan_only;
        if (is_built && !how->plan_only) builds[build_count++] = all[i].image;
    }
    rc = service_images_build(c, how, builds, build_count);
    if (rc == 0 && (build_count || has_pulled)) rc = kept_choices_renew(c, all, count);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const struct stack_build *build = all[i].image.build;
        if (how->plan_only || !build || !build->wanted) choice_apply(how, &all[i]);
        bool names_push = !build && image_is_pushed(all[i].name); /* The file has chosen that build. */
        if (how->kept_from && is_kept(&all[i]) && !names_push) how->kept_from[i] = all[i].image.deployed;
    }
    return rc;
}

int compose_image_policy(struct compose *c, bool build, bool no_build, const char *pull, bool quiet,
                         struct image_builds *ret) {
    const char *builder = getenv("CONCLAVE_BUILDER");
    if (!ret->builder && builder && *builder) ret->builder = builder;
    ret->policy = images_ensure;
    ret->rebuild = build;
    ret->no_build = no_build;
    ret->plan_only = c->dry_run;
    ret->quiet |= quiet || (c->progress && !strcmp(c->progress, "quiet"));
    ret->quiet_pull |= ret->quiet;
    c->project.docker_images = true;
    if (build && no_build) return err_set(&c->client.err, ERR_INVALID, "--build and --no-build cannot be combined");
    if (!pull || !strcmp(pull, "policy")) return 0;
    ret->pull_policy = pull_policy_named(pull);
    if (ret->pull_policy) return 0;
    return err_set(&c->client.err, ERR_INVALID, "invalid pull policy '%.40s'; must be always, missing, never or build",
                   pull);
}

int compose_services_select(struct compose *c, bool with_dependencies,
                            struct compose_service *ret[COMPOSE_FILE_SERVICES], size_t *ret_count) {
    int rc = compose_load(c, c->operands);
    if (rc == 0) rc = compose_repository_check(c);
    *ret_count = 0;
    for (size_t i = 0; rc == 0 && i < c->project.file.count; i++) {
        struct compose_service *service = &c->project.file.services[i];
        bool is_named = c->operands.count == 0 || compose_texts_have(c->operands, service->spec->stack_service);
        if (is_named || (with_dependencies && c->project.stack.chosen[i])) ret[(*ret_count)++] = service;
    }
    return rc;
}
