/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/image/builder.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/array.h"
#include "base/files/tree.h"
#include "cli/image/words.h"
#include "cli/term/program.h"

#define REFERENCE_BYTES 528

static const struct builder builders[] = {{"docker", true, true}, {"podman", false, true}, {"buildah", false, false}};
static const struct builder podman_as_docker = {"docker", false, true}; /* from the podman-docker package */

/* ---- finding one ---- */

static const struct builder *builder_identify(const struct builder *b) {
    char version[200];
    bool is_podman =
        b->has_engine && program_first_line(WORDS(b->name, "--version"), version, sizeof version) &&
        (word_after(version, "podman ") || word_after(version, "docker version ")); /* Docker prints "Docker" */
    return is_podman ? &podman_as_docker : b;
}

static bool is_manifest_list(const struct builder *b, const char *image) {
    return !b->has_engine && program_succeeds(WORDS(b->name, "manifest", "exists", image));
}

/* `version` fails for a client of Docker that reaches no engine. */
static bool builder_suits(const struct builder *b, const char *image) {
    if (!image) return program_succeeds(WORDS(b->name, "version"));
    return program_succeeds(b->saves ? WORDS(b->name, "image", "inspect", image)
                                     : WORDS(b->name, "inspect", "--type=image", image)) ||
           is_manifest_list(b, image);
}

bool builder_is_known(const char *name) {
    for (size_t i = 0; i < ARRAY_SIZE(builders); i++)
        if (!strcmp(builders[i].name, name)) return true;
    return false;
}

int builder_find(const char *wanted, const char *image, const struct builder **ret, struct err *err) {
    for (const struct builder *b = builders; b < builders + ARRAY_SIZE(builders); b++) {
        if ((wanted && strcmp(wanted, b->name) != 0) || !builder_suits(b, image)) continue;
        *ret = builder_identify(b);
        return 0;
    }
    if (wanted && !builder_is_known(wanted))
        return err_set(err, ERR_INVALID, "--builder must be docker, podman or buildah");
    if (image)
        return err_set(err, ERR_NOT_FOUND, "%.100s: no such file or local image (searched %s)", image,
                       wanted ? wanted : "docker, podman or buildah");
    if (wanted)
        return err_set(err, ERR_NOT_FOUND, "%s is not installed or not working: run `%s version` for details", wanted,
                       wanted);
    return err_set(err, ERR_NOT_FOUND,
                   "no working image builder found: install Docker, Podman or Buildah, or start the Docker daemon; "
                   "alternatively, build on another machine and upload the archive with conclave image push");
}

/* ---- saving ---- */

/* An archive may have gigabytes, and /tmp often lies in memory. */
int builder_scratch_make(char ret[PATH_MAX], struct err *err) {
    const char *parent = getenv("TMPDIR");
    (void)snprintf(ret, PATH_MAX, "%.4000s/conclave-XXXXXX", parent && *parent ? parent : "/var/tmp");
    return mkdtemp(ret) ? 0 : err_sys(err, errno, "making %.100s (set TMPDIR)", ret);
}

/* A builder removes its partial archive, so a full disk cannot be detected afterwards. The error states the free
 * space, and leaves the cause to the builder's own message. */
static int save_error(const struct builder *b, const char *directory, struct err *err) {
    struct statvfs fs = {0};
    (void)statvfs(directory, &fs);
    return err_set(err, ERR_IO, "%s could not save the image; see its error above (%llu MB are free in TMPDIR, %.*s)",
                   b->name, (unsigned long long)fs.f_bavail * fs.f_frsize >> 20,
                   (int)(basename(directory) - 1 - directory), directory);
}

/* Podman and Buildah leave the layers of a Docker archive uncompressed, so digests do not depend on a compressor. */
int builder_save(const struct builder *b, const char *image, struct local_image *to, struct err *err) {
    char directory[PATH_MAX];
    int rc = builder_scratch_make(directory, err);
    if (rc) return rc;
    const char *archive = word_format(&to->arena, "%s/image.tar", directory);
    const char *destination = word_format(&to->arena, "docker-archive:%s", archive);
    if (!program_run(b->saves ? WORDS(b->name, "save", "-o", archive, image)
                              : WORDS(b->name, "push", "--quiet", image, destination),
                     STDERR_FILENO))
        rc = save_error(b, directory, err);
    else if (local_image_add(to, archive, err))
        rc = err_wrap(err, "archive exported by %s", b->name);
    (void)tree_remove(AT_FDCWD, directory, NULL);
    return rc;
}

/* Only the dir: format holds several architectures without a conversion to OCI, which would drop the HEALTHCHECK. */
static int list_save(const struct builder *b, const char *list, struct local_image *to, struct err *err) {
    char directory[PATH_MAX];
    int rc = builder_scratch_make(directory, err);
    if (rc) return rc;
    const char *destination = word_format(&to->arena, "dir:%s", directory);
    to->scratch = word_after(destination, "dir:");
    if (!program_run(WORDS(b->name, "manifest", "push", "--quiet", "--all", list, destination), STDERR_FILENO))
        return save_error(b, directory, err);
    return local_image_add(to, to->scratch, err) ? err_wrap(err, "manifest list exported by %s", b->name) : 0;
}

/* `docker save` resolves names differently from other commands. A name without a tag means all of its tags, and the
 * containerd image store rejects a full ID without "sha256:". */
static const char *name_qualify(const struct builder *b, const char *image, char buffer[REFERENCE_BYTES]) {
    if (!b->has_engine || strchr(basename(image), ':')) return image;
    (void)snprintf(buffer, REFERENCE_BYTES, IMAGE_DIGEST_PREFIX "%s", image);
    if (image_digest_valid(buffer)) return buffer;
    (void)snprintf(buffer, REFERENCE_BYTES, "%s:latest", image);
    return builder_suits(b, buffer) ? buffer : image;
}

int builder_export(const struct builder *b, const char *image, struct local_image *to, struct err *err) {
    char qualified[REFERENCE_BYTES];
    if (is_manifest_list(b, image)) return list_save(b, image, to, err);
    return builder_save(b, name_qualify(b, image, qualified), to, err);
}
