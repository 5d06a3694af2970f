/* SPDX-License-Identifier: Apache-2.0
 * conclave compose build stores images in the cluster for the next `up`, and changes no service. */
#include <stdlib.h>

#include "base/check.h"
#include "cli/compose/image_policy.h"
#include "cli/image/build_job.h"
#include "cli/image/words.h"

struct build_flags {
    struct flag_list arguments, ssh;
    const char *builder, *memory;
    bool no_cache, pull, quiet, with_dependencies;
};

/* The last value of an argument counts. One without a value takes it from the environment or from .env. */
static void flags_apply(struct compose *c, const struct build_flags *flags, struct stack_build *build) {
    struct arena *arena = &c->client.arena;
    struct words options = {.arena = arena, .items = build->options, .count = build->n_options};
    for (size_t i = 0; i < flags->arguments.count; i++) {
        const char *argument = flags->arguments.items[i], *value = getenv(argument);
        if (!value) value = stack_build_variable(build, argument);
        if (strchr(argument, '='))
            words_add(&options, WORDS(word_format(arena, "--build-arg=%s", argument)));
        else if (value)
            words_add(&options, WORDS(word_format(arena, "--build-arg=%s=%s", argument, value)));
    }
    for (size_t i = 0; i < flags->ssh.count; i++)
        words_add(&options,
                  WORDS(word_format(arena, "--ssh=%s", *flags->ssh.items[i] ? flags->ssh.items[i] : "default")));
    if (flags->memory) words_add(&options, WORDS(word_format(arena, "--memory=%s", flags->memory)));
    if (flags->no_cache) words_add(&options, WORDS("--no-cache=true"));
    build->options = options.items;
    build->n_options = options.count;
    build->pull |= flags->pull;
}

/* In Compose, --builder names a Buildx builder. */
static const char *builder_select(const char *name) {
    if (!name || builder_is_known(name)) return name;
    CHECK(setenv("BUILDX_BUILDER", name, 1) == 0);
    return strcmp(name, "default") ? "docker" : NULL;
}

static int build(struct compose *c, const struct build_flags *flags) {
    struct compose_service *services[COMPOSE_FILE_SERVICES];
    struct image_builds how = {.builder = builder_select(flags->builder), .quiet = flags->quiet};
    size_t count = 0, built = 0;
    int rc = compose_image_policy(c, true, false, NULL, flags->quiet, &how);
    if (rc == 0) rc = compose_services_select(c, flags->with_dependencies, services, &count);
    if (rc) return rc;
    c->client.quiet = how.quiet;
    if (c->progress && !how.quiet)
        CHECK(setenv("BUILDKIT_PROGRESS", strcmp(c->progress, "json") ? c->progress : "rawjson", 1) == 0);
    for (size_t i = 0; i < c->project.file.count; i++) {
        struct stack_build *own = (struct stack_build *)(uintptr_t)c->project.file.services[i].build;
        if (own) flags_apply(c, flags, own);
    }
    for (size_t i = 0; i < count; i++) {
        if (!services[i]->build) continue;
        if (c->dry_run) service_say(&c->client, "%s: would build %s", services[i]->name, services[i]->build->name);
        services[built++] = services[i];
    }
    return image_builds_run(&c->client, &how, services, built);
}

CLI_COMMAND("compose", "build", compose_build_main, "[SERVICE...]",
            .help = "build images and store them in the cluster");
int compose_build_main(int argc, char **argv) {
    struct compose c = {0};
    struct build_flags flags = {0};
    const struct flag table[] = {
        COMPOSE_LIST("build-arg", flags.arguments, "NAME[=VALUE]", "set a build argument"),
        COMPOSE_TEXT("builder", flags.builder, "NAME", "docker, podman, buildah, or the name of a Buildx builder"),
        COMPOSE_TEXT("memory,m", flags.memory, "BYTES", "memory limit for build steps; BuildKit ignores it"),
        COMPOSE_SWITCH("no-cache", flags.no_cache, "do not use the build cache"),
        COMPOSE_SWITCH("pull", flags.pull, "pull newer versions of base images"),
        COMPOSE_SWITCH("quiet,q", flags.quiet, "do not print progress"),
        COMPOSE_LIST("ssh", flags.ssh, "ID[=PATH]", "SSH agent or key for RUN --mount=type=ssh, such as default"),
        COMPOSE_SWITCH("with-dependencies", flags.with_dependencies, "also build the dependencies of the services"),
        COMPOSE_TEXT("progress", c.progress, "MODE", NULL),
        COMPOSE_IMPLIED("parallel", NULL),
        COMPOSE_IMPLIED("compress", NULL),
        COMPOSE_IMPLIED("force-rm", NULL),
        COMPOSE_IMPLIED("no-rm", NULL),
        COMPOSE_REJECTED("push", "builds are stored in the cluster; use your builder to push to a registry"),
        COMPOSE_REJECTED("print", "Conclave does not use Bake; run conclave compose config"),
        COMPOSE_REJECTED("check", "build checks are specific to BuildKit; run docker build --check"),
        COMPOSE_REJECTED("provenance", "the cluster does not store attestations"),
        COMPOSE_REJECTED("sbom", "the cluster does not store attestations"),
        {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, build(&c, &flags));
}
