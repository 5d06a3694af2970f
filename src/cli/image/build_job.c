/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/image/build_job.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "base/check.h"
#include "base/hash.h"
#include "base/rng.h"
#include "base/text_file.h"
#include "base/files/whole_file.h"
#include "cli/image/words.h"
#include "cli/term/interrupt.h"
#include "cli/term/program.h"

#define FORMAT(...) word_format(job->arena, __VA_ARGS__)

bool architecture_is_native(const char *architecture) {
    struct utsname host;
    if (uname(&host) != 0) return false;
    if (!strcmp(host.machine, "x86_64")) return !strcmp(architecture, "amd64");
    return !strcmp(architecture, !strcmp(host.machine, "aarch64") ? "arm64" : host.machine);
}

/* ---- files ---- */

static bool default_file_find(const char *context, bool as_docker, char ret[PATH_MAX]) {
    const char *const *name = WORDS("Containerfile", "Dockerfile", "dockerfile", "Containerfile");
    for (name += as_docker; *name; name++)
        if (snprintf(ret, PATH_MAX, "%s/%s", context, *name) < PATH_MAX && access(ret, F_OK) == 0) return true;
    return false;
}

int build_files_check(const struct stack_build *build, struct err *err) {
    char path[PATH_MAX];
    if (build->fault) return err_set(err, ERR_PARSE, "%s", build->fault);
    if (*build->context != '/') return 0; /* a URL */
    if (access(build->context, X_OK) != 0)
        return err_sys(err, errno, "build: opening the directory %.150s", build->context);
    if (build->dockerfile_inline) return 0;
    if (build->dockerfile)
        return access(build->dockerfile, R_OK) == 0 ? 0
                                                    : err_sys(err, errno, "build: reading %.150s", build->dockerfile);
    if (default_file_find(build->context, true, path)) return 0;
    return err_set(err, ERR_NOT_FOUND, "build: %.150s has no Dockerfile; specify its path with the dockerfile key",
                   build->context);
}

/* Returns NULL if the file cannot be read. A pipe is left for the builder. */
static const char *text_load(const struct build_job *job, const char *path) {
    static char text[DOCKERFILE_BYTES_MAX];
    struct stat st;
    bool is_regular = path && *path == '/' && stat(path, &st) == 0 && S_ISREG(st.st_mode);
    return is_regular && whole_file_read(path, text, sizeof text, NULL) == 0 ? FORMAT("%s", text) : NULL;
}

void build_job_read(struct build_job *job) {
    const struct stack_build *build = job->build;
    struct words options = {.arena = job->arena};
    char path[PATH_MAX];
    job->path = build->dockerfile;
    if (!job->path && !build->dockerfile_inline &&
        default_file_find(build->context, job->as_compose || job->builder->has_engine, path))
        job->path = FORMAT("%s", path);
    const char *text = build->dockerfile_inline ? build->dockerfile_inline : text_load(job, job->path);
    words_add(&options, WORDS(FORMAT("--build-arg=TARGETARCH=%s", job->architecture)));
    for (size_t i = 0; i < build->n_options; i++)
        words_add(&options, WORDS(build->options[i]));
    if (text) dockerfile_parse(text, options.items, job->arena, &job->file);
}

static bool has_option(const struct build_job *job, const char *prefix) {
    for (size_t i = 0; i < job->build->n_options; i++)
        if (word_after(job->build->options[i], prefix)) return true;
    return false;
}

bool build_input_is_image(const struct build_job *job, const struct dockerfile_input *input) {
    return input->stage->is_needed && input->from && !input->from_stage && strcmp(input->from, "scratch") != 0 &&
           container_name_valid(input->from, "._-/:@", 512) &&
           !has_option(job, FORMAT("--build-context=%s=", input->from));
}

/* Returns the rewritten Dockerfile up to `end`. */
static const char *text_print(const struct build_job *job, size_t end) {
    struct buf out;
    buf_init(&out, SIZE_MAX / 2);
    dockerfile_print(&job->file, end, &out);
    CHECK(buf_append_byte(&out, '\0') == 0);
    const char *text = FORMAT("%s", (const char *)out.data);
    buf_done(&out);
    return text;
}

/* An ignore file that is named after the Dockerfile must also apply to a rewritten copy. */
static int ignore_file_pass(const struct build_job *job, struct words *words, struct err *err) {
    const char *text = job->path ? text_load(job, FORMAT("%s.dockerignore", job->path)) : NULL;
    const char *copy = FORMAT("%s/Dockerfile.dockerignore", job->directory);
    if (!text && !job->builder->has_engine) {
        if (job->as_compose)
            text = text_load(job, FORMAT("%s/.dockerignore", job->build->context));
        else if (job->path)
            text = text_load(job, FORMAT("%s.containerignore", job->path));
    }
    if (!text) return 0;
    if (!job->builder->has_engine) words_add(words, WORDS("--ignorefile", copy));
    return whole_file_write(copy, 0600, text, err);
}

/* ---- the command line ---- */

/* A value gets a variable of its own, because its name in .env could also configure the builder. A file with a comma or
 * a quote in its path gets a link, because the option is parsed as CSV. */
static int secrets_pass(const struct build_job *job, struct words *words, struct err *err) {
    for (size_t i = 0; i < job->build->n_secrets; i++) {
        const struct build_secret *secret = job->build->secrets[i];
        const char *source = secret->file;
        if (!source) {
            source = FORMAT("CONCLAVE_BUILD_SECRET_%zu", i);
            CHECK(setenv(source, secret->value, 1) == 0);
        } else if (strpbrk(source, ",\"")) {
            source = FORMAT("%s/secret-%zu", job->directory, i);
            if (symlink(secret->file, source) != 0) return err_sys(err, errno, "creating %.100s", source);
        }
        words_add(words, WORDS(FORMAT("--secret=id=%s,%s=%s", secret->id, secret->file ? "src" : "env", source)));
    }
    return 0;
}

/* Podman and Buildah ask a registry for the base image whenever they are given a platform, so they get only a foreign
 * one. */
static void command_begin(const struct build_job *job, const char *verb, struct words *ret) {
    *ret = (struct words){.arena = job->arena};
    words_add(ret, WORDS(job->builder->name, verb));
    if (job->builder->has_engine || !architecture_is_native(job->architecture))
        words_add(ret, WORDS(FORMAT("--platform=linux/%.15s", job->architecture)));
    if (job->quiet) words_add(ret, WORDS("--quiet"));
}

static bool command_run(const struct build_job *job, const struct words *words) {
    int nowhere = job->quiet ? open("/dev/null", O_WRONLY | O_CLOEXEC) : -1;
    bool succeeded = !interrupted() && program_run(words->items, nowhere < 0 ? STDERR_FILENO : nowhere);
    if (nowhere >= 0) (void)close(nowhere);
    return succeeded;
}

/* The builder's --pull would also look for a local base image in a registry, so the others are pulled one by one. */
static int bases_pull(const struct build_job *job, struct words *words, struct err *err) {
    if (!job->has_local_base) {
        words_add(words, WORDS(job->builder->has_engine ? "--pull" : "--pull-always"));
        return 0;
    }
    for (const struct dockerfile_input *input = job->file.inputs; input; input = input->next) {
        struct words pull;
        if (input->is_rewritten || !build_input_is_image(job, input)) continue;
        command_begin(job, "pull", &pull);
        if (!job->builder->saves) words_add(&pull, WORDS("--policy=always"));
        words_add(&pull, WORDS(input->from));
        if (!command_run(job, &pull))
            return err_set(err, ERR_IO, "%s could not pull %.150s; see the output above", job->builder->name,
                           input->from);
    }
    return 0;
}

/* Podman and Buildah store --label in cached steps, from which later builds inherit it. An instruction avoids that, but
 * changes the digest, so `conclave up` keeps the option. Returns KEY=VALUE if the option becomes an instruction. */
static const char *label_of(const struct build_job *job, const char *option) {
    bool converts = job->as_compose && !job->builder->has_engine && job->file.escape == '\\' && !strchr(option, '\n');
    return converts ? word_after(option, "--label=") : NULL;
}

static const char *final_text(const struct build_job *job) {
    struct buf labels;
    buf_init(&labels, SIZE_MAX / 2);
    for (size_t i = 0; i < job->build->n_options; i++) {
        const char *label = label_of(job, job->build->options[i]);
        if (!label) continue;
        (void)buf_append_str(&labels, labels.len ? " \"" : "\nLABEL \"");
        for (const char *at = label, *equals = strchr(label, '='); *at; at++) {
            if (at == equals)
                (void)buf_append_str(&labels, "\"=\"");
            else
                (void)buf_printf(&labels, "%s%c", strchr("\\\"$", *at) ? "\\" : "", *at);
        }
        (void)buf_append_byte(&labels, '"');
    }
    const char *text = text_print(job, labels.len ? job->file.target_end : strlen(job->file.text));
    if (labels.len) text = FORMAT("%s%.*s\n", text, (int)labels.len, (const char *)labels.data);
    buf_done(&labels);
    return text;
}

/* Some options do not apply to the helper images of bind mounts. */
static void options_pass(const struct build_job *job, bool of_result, struct words *words) {
    for (size_t i = 0; i < job->build->n_options; i++) {
        const char *option = job->build->options[i];
        bool is_of_result =
            word_after(option, "--target=") || word_after(option, "--label=") || word_after(option, "--no-cache");
        if (is_of_result == of_result && !label_of(job, option)) words_add(words, WORDS(option));
    }
}

/* Builds `text`, or the user's file if that is NULL. With the containerd image store, --iidfile may hold a digest that
 * Docker cannot resolve, and a concurrent build may move any fixed tag. So a Docker build gets a temporary tag.
 * Docker's image format has the HEALTHCHECK, which OCI's lacks. */
static int image_build(const struct build_job *job, const char *text, struct words *words, const char **ret,
                       struct err *err) {
    const struct builder *b = job->builder;
    const char *path = text ? FORMAT("%s/Dockerfile", job->directory) : job->path,
               *id_file = FORMAT("%s/id", job->directory);
    char id[IMAGE_DIGEST_TEXT + 2] = "", tag[64];
    int rc = text ? whole_file_write(path, 0600, text, err) : 0;
    if (rc) return rc;
    random_uuid(stpcpy(tag, "localhost/conclave-build:"));
    words_add(words, b->has_engine ? WORDS("--tag", FORMAT("%s", tag))
                                   : WORDS("--iidfile", id_file, "--layers", "--format=docker"));
    if (path) words_add(words, WORDS("--file", path));
    words_add(words, WORDS(job->build->context));
    if (!command_run(job, words))
        return err_set(err, ERR_IO, "%s could not build the image%s; see the output above", b->name,
                       architecture_is_native(job->architecture)
                           ? ""
                           : " for the agents' CPU architecture, which requires QEMU on this machine");
    if (b->has_engine && !program_succeeds(WORDS(b->name, "image", "inspect", tag)))
        return err_set(err, ERR_NOT_FOUND,
                       "%s built the image but did not load it into the local image store; use a different Buildx "
                       "builder, for example BUILDX_BUILDER=default",
                       b->name);
    (void)text_file_read(AT_FDCWD, id_file, id, sizeof id);
    id[strcspn(id, "\n")] = '\0';
    if (!b->has_engine && !image_digest_valid(id))
        return err_set(err, ERR_IO, "%s did not report the ID of the built image", b->name);
    *ret = FORMAT("%s", b->has_engine ? tag : id + strlen(IMAGE_DIGEST_PREFIX));
    return 0;
}

/* ---- Podman and Buildah ---- */

/* Their cache ignores the contents of a bind mount, but not those of a COPY. So the mounted files are first copied to a
 * helper image, whose ID becomes a build argument of the step. A mount of the context uses that copy, which applies
 * .dockerignore, has root as its owner, and keeps writes away from the user's files. */
static int mount_adapt(const struct build_job *job, struct dockerfile_input *mount, unsigned number,
                       struct words *common, struct err *err) {
    struct words words = {.arena = job->arena};
    const char *source = strpbrk(mount->source, "$*?[\\\"") ? "." : mount->source, *id = NULL;
    const char *from = mount->from ? FORMAT("--from=%s ", mount->from) : "",
               *copy = FORMAT("%s/mount-%u", job->directory, number);
    const char *stages = mount->from_stage ? text_print(job, mount->stage->offset) : "";
    mount->is_rewritten = true;
    if (mount->from && has_option(job, "--no-cache")) return 0;
    words_add(&words, common->items);
    if (mount->is_writable && !mount->from) words_add(&words, WORDS(FORMAT("--output=type=local,dest=%s", copy)));
    int rc =
        image_build(job, FORMAT("%sFROM scratch\nCOPY %s[\"%s\", \"/mounted/%s\"]\n", stages, from, source, source),
                    &words, &id, err);
    if (rc && job->as_compose && !mount->from) return rc;
    uint64_t key = hash64_of(mount->mount_options, strlen(mount->mount_options));
    if (rc)
        random_bytes(&key,
                     sizeof key); /* The builder may be able to mount what it cannot copy. That is never cached. */
    mount->added_instruction = FORMAT("ARG CONCLAVE_MOUNT_%u=%.32s%016" PRIx64, number, id ? id : "", key);
    if (rc || mount->from) return 0;
    mount->source = FORMAT("/mounted/%s", mount->source); /* The root directory of an image is read-only. */
    mount->from = mount->is_writable ? FORMAT("conclave-mount-%u", number) : id;
    if (mount->is_writable) words_add(common, WORDS(FORMAT("--build-context=%s=%s", mount->from, copy)));
    return 0;
}

/* Older versions reject --link, which is an optimization, and share the cache of FROM scratch between architectures. */
static int inputs_adapt(const struct build_job *job, struct words *common, struct err *err) {
    unsigned mounts = 0;
    for (struct dockerfile_input *input = job->file.inputs; input; input = input->next) {
        if (input->kind == INPUT_LINK_FLAG) input->is_rewritten = true;
        if (input->kind == INPUT_FROM && !strcmp(input->from, "scratch") && !architecture_is_native(job->architecture))
            input->added_instruction = FORMAT("ARG CONCLAVE_FOR_%s", job->architecture);
        if (input->kind == INPUT_BIND_MOUNT && input->stage->is_needed &&
            mount_adapt(job, input, ++mounts, common, err))
            return err->code;
    }
    return 0;
}

static bool has_bind_mount(const struct build_job *job) {
    for (const struct dockerfile_input *input = job->file.inputs; input; input = input->next)
        if (input->kind == INPUT_BIND_MOUNT) return true;
    return false;
}

/* The tag only keeps the layers in the builder's cache. */
int build_job_run(struct build_job *job, struct err *err) {
    const struct stack_build *build = job->build;
    struct words words;
    command_begin(job, "build", &words);
    options_pass(job, false, &words);
    job->has_local_base |= !job->builder->has_engine && has_bind_mount(job);
    int rc = secrets_pass(job, &words, err);
    if (rc == 0) rc = ignore_file_pass(job, &words, err);
    if (rc == 0 && build->pull) rc = bases_pull(job, &words, err);
    if (rc == 0 && !job->builder->has_engine) rc = inputs_adapt(job, &words, err);
    if (rc) return rc;
    options_pass(job, true, &words);
    for (size_t i = 0; job->builder->has_engine && i < build->n_engine_options; i++)
        words_add(&words, WORDS(build->engine_options[i]));
    char *tag = FORMAT("localhost/conclave/%.*s:%.15s", (int)strcspn(build->name, ":"), build->name, job->architecture);
    for (char *c = tag; *c; c++)
        *c = (char)tolower((unsigned char)*c);
    words_add(&words, WORDS("--tag", tag));
    const char *text = job->file.text ? final_text(job) : NULL;
    if (text && job->path && !strcmp(text, job->file.text)) text = NULL;
    return image_build(job, text, &words, &job->image, err);
}
