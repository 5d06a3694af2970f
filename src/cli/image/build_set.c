/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/image/build_set.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "base/files/tree.h"
#include "cli/image/build_job.h"
#include "cli/image/short_names.h"
#include "cli/image/words.h"
#include "cli/term/program.h"

struct build_result {
    struct build_result *next;
    struct build_job job; /* without an image while it is in progress */
};

static bool texts_equal(const char *a, const char *b) {
    return a && b ? !strcmp(a, b) : a == b;
}

static bool lists_equal(const char *const *a, size_t a_count, const char *const *b, size_t b_count) {
    bool same = a_count == b_count;
    for (size_t i = 0; same && i < a_count; i++)
        same = !strcmp(a[i], b[i]);
    return same;
}

bool builds_equal(const struct stack_build *a, const struct stack_build *b) {
    bool same = !strcmp(a->context, b->context) && texts_equal(a->dockerfile, b->dockerfile) && a->pull == b->pull &&
                texts_equal(a->dockerfile_inline, b->dockerfile_inline) && a->n_secrets == b->n_secrets &&
                a->n_links == b->n_links && lists_equal(a->options, a->n_options, b->options, b->n_options) &&
                lists_equal(a->engine_options, a->n_engine_options, b->engine_options, b->n_engine_options);
    for (size_t i = 0; same && i < a->n_secrets; i++)
        same = !strcmp(a->secrets[i]->id, b->secrets[i]->id) && texts_equal(a->secrets[i]->file, b->secrets[i]->file) &&
               texts_equal(a->secrets[i]->value, b->secrets[i]->value);
    for (size_t i = 0; same && i < a->n_links; i++)
        same = !strcmp(a->links[i]->name, b->links[i]->name) && !strcmp(a->links[i]->key, b->links[i]->key);
    return same;
}

/* Returns the length without the default tag. */
static size_t name_shorten(const char **name) {
    for (const char *const *prefix = WORDS("index.docker.io/", "docker.io/", "library/"); *prefix; prefix++)
        if (word_after(*name, *prefix)) *name += strlen(*prefix);
    const char *tag = strrchr(*name, ':');
    return tag && !strcmp(tag, ":latest") ? (size_t)(tag - *name) : strlen(*name);
}

bool image_names_equal(const char *a, const char *b) {
    size_t a_len = name_shorten(&a), b_len = name_shorten(&b);
    return a_len == b_len && !memcmp(a, b, a_len);
}

int build_set_open(struct build_set *set, struct err *err) {
    int rc = builder_scratch_make(set->directory, err);
    if (rc) return rc;
    arena_init(&set->arena, SIZE_MAX / 2);
    if (!set->builder->has_engine)
        rc = short_names_enable(word_format(&set->arena, "%s/registries.conf", set->directory), err);
    if (rc) build_set_close(set);
    return rc;
}

void build_set_close(struct build_set *set) {
    for (const struct build_result *r = set->results; r && set->builder->has_engine; r = r->next)
        if (r->job.image) (void)program_succeeds(WORDS(set->builder->name, "rmi", "--no-prune", r->job.image));
    short_names_restore();
    (void)tree_remove(AT_FDCWD, set->directory, NULL);
    arena_done(&set->arena);
}

static int image_get(struct build_set *set, const struct stack_build *build, const char *architecture, const char **ret,
                     struct err *err);

/* A linked service is built even if the command does not name it. */
static int link_resolve(struct build_set *set, struct build_job *job, const char *key, const char **ret,
                        struct err *err) {
    for (size_t i = 0; i < set->stack->count; i++) {
        const struct compose_service *service = &set->stack->services[i];
        const struct stack_build *build = service->build;
        if (strcmp(service->spec->stack_service, key) != 0) continue;
        if (!build || !(build->wanted || set->as_compose))
            return err_set(err, ERR_PARSE, "the context service:%.64s is not built; %s", key,
                           build ? "pass --build" : "add a build key to that service");
        int rc = image_get(set, build, job->architecture, ret, err);
        return rc || *ret
                   ? rc
                   : err_set(err, ERR_PARSE, "the context service:%.64s depends on this build; remove the cycle", key);
    }
    return err_set(err, ERR_NOT_FOUND, "the context service:%.64s is not enabled; pass --profile", key);
}

/* Leaves *ret NULL if the builder resolves the name itself. A build that extends its own name is such a case. */
static int name_resolve(struct build_set *set, struct build_job *job, const char *name, const char **ret,
                        struct err *err) {
    for (size_t i = 0; i < job->build->n_links; i++)
        if (image_names_equal(job->build->links[i]->name, name))
            return link_resolve(set, job, job->build->links[i]->key, ret, err);
    if (image_names_equal(job->build->local_name, name)) return 0;
    const char *unqualified = job->builder->has_engine ? NULL : word_after(name, "localhost/");
    for (size_t i = 0; i < set->count; i++) {
        const char *built = set->builds[i]->local_name;
        if (image_names_equal(built, name) || (unqualified && image_names_equal(built, unqualified)))
            return image_get(set, set->builds[i], job->architecture, ret, err);
    }
    return 0;
}

/* An additional context of the form docker-image://NAME is another name for that image. */
static const char *image_name_of(const struct build_job *job, const struct dockerfile_input *input) {
    if (build_input_is_image(job, input)) return input->from;
    if (!input->from || !input->stage->is_needed) return NULL;
    const char *option = word_format(job->arena, "--build-context=%s=docker-image://", input->from), *name = NULL;
    for (size_t i = 0; !name && i < job->build->n_options; i++)
        name = word_after(job->build->options[i], option);
    return name;
}

static int bases_build(struct build_set *set, struct build_job *job, struct err *err) {
    if (!job->file.text && job->build->n_links)
        return err_set(err, ERR_PARSE, "a service: context requires a local Dockerfile; clone the repository");
    for (struct dockerfile_input *input = job->file.inputs; input; input = input->next) {
        const char *name = image_name_of(job, input), *image = NULL;
        if (name && name_resolve(set, job, name, &image, err)) return err_wrap(err, "%.60s", name);
        if (!image) continue;
        input->from = image;
        input->is_rewritten = true;
        job->has_local_base = true;
    }
    return 0;
}

/* *ret is NULL if the build is in progress, which means that the caller is part of a cycle. */
static int image_get(struct build_set *set, const struct stack_build *build, const char *architecture, const char **ret,
                     struct err *err) {
    for (const struct build_result *r = set->results; r; r = r->next) {
        if (!builds_equal(r->job.build, build) || strcmp(r->job.architecture, architecture) != 0) continue;
        *ret = r->job.image;
        return 0;
    }
    int rc = build_files_check(build, err);
    if (rc) return rc;
    char *directory = word_format(&set->arena, "%s/XXXXXX", set->directory);
    if (!mkdtemp(directory)) return err_sys(err, errno, "creating %.100s", directory);
    struct build_result *r = arena_alloc(&set->arena, sizeof *r);
    CHECK(r);
    r->job = (struct build_job){.builder = set->builder,
                                .build = build,
                                .architecture = architecture,
                                .directory = directory,
                                .arena = &set->arena,
                                .quiet = set->quiet,
                                .as_compose = set->as_compose};
    r->next = set->results;
    set->results = r;
    build_job_read(&r->job);
    rc = bases_build(set, &r->job, err);
    if (rc == 0) rc = build_job_run(&r->job, err);
    *ret = r->job.image;
    return rc;
}

int build_set_export(struct build_set *set, const struct stack_build *build, const char *architecture,
                     struct local_image *to, struct err *err) {
    const char *image = NULL;
    int rc = image_get(set, build, architecture, &image, err);
    if (rc == 0) rc = builder_save(set->builder, image, to, err);
    if (rc || local_image_runs_on(to, architecture)) return rc;
    return err_set(
        err, ERR_IO,
        "%s did not build the image for the agents' architecture (%.15s): check the FROM line in the Dockerfile",
        set->builder->name, architecture);
}

int build_set_tag(struct build_set *set, const struct stack_build *build, struct err *err) {
    const char *image = NULL;
    for (const struct build_result *r = set->results; r; r = r->next)
        if (builds_equal(r->job.build, build) && (!image || architecture_is_native(r->job.architecture)))
            image = r->job.image;
    CHECK(image);
    /* The cluster accepts some names that a builder does not. No Dockerfile can refer to those. */
    (void)program_succeeds(WORDS(set->builder->name, "tag", image, build->local_name));
    for (size_t i = 0; i < build->n_tags; i++)
        if (!program_run(WORDS(set->builder->name, "tag", "--", image, build->tags[i]), STDERR_FILENO))
            return err_set(err, ERR_IO, "%s could not tag the image as %.150s; check build.tags", set->builder->name,
                           build->tags[i]);
    return 0;
}
