/* SPDX-License-Identifier: Apache-2.0
 * Registries count requests for manifests, so a pull asks for each once. A lookup of a tag is therefore the pull
 * itself: it costs no layer that the store has. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/architecture.h"
#include "agent/common/crash_point.h"
#include "agent/common/sealed.h"
#include "agent/prepare/image_pull.h"
#include "agent/prepare/tool.h"
#include "base/err_cause.h"
#include "conclave/images.pb-c.h"

#define MARK_LISTED "listed" /* an empty file in an entry: its tag has referred to an index */

static bool says_any(const struct err *err, const char *const *phrases) {
    while (*phrases && !strcasestr(err->text, *phrases))
        phrases++;
    return *phrases != NULL;
}

/* skopeo has one exit status for all errors. It has waited and asked five times before it gives up on a 429. */
enum failure_kind registry_failure(const struct err *err) {
    if (err->cause == ERR_CAUSE_BAD_MANIFEST) return FAILURE_PASSING;
    if (says_any(err, ARGV("too many requests", "toomanyrequests", "StatusCode: 429", "HTTP 429")))
        return FAILURE_THROTTLED;
    bool server = says_any(err, ARGV("HTTP status: 5", "StatusCode: 5", "from registry 5", "HTTP 408",
                                     "StatusCode: 408", "service unavailable", "bad gateway", "internal server error"));
    bool network = says_any(err, ARGV("connection re", "broken pipe", "EOF", "timeout", "no route to host",
                                      "network is unreachable", "temporary failure", "server misbehaving",
                                      "stream error", "GOAWAY"));
    bool damaged = says_any(
        err, ARGV("did not match", "does not match", "size mismatch", "invalid character", "unexpected end of JSON"));
    return server || network || damaged ? FAILURE_PASSING : FAILURE_LASTING;
}

/* skopeo cannot put a manifest list of Docker into a layout as it is, and before 1.6 it cannot even try. */
static bool needs_conversion(const struct err *err) {
    return says_any(err, ARGV("preserve digests", "unknown flag"));
}

static int manifest_copy(struct pull *p, const char *source, enum copy_mode mode, json_t **ret,
                         char ret_digest[IMAGE_DIGEST_TEXT], struct err *err) {
    int rc = pull_copy(p, source, mode, ret_digest, err);
    return rc ? rc : pull_manifest_load(text_of(PULL_BLOBS "/%s", DIGEST_HEX(ret_digest)), ret, err);
}

/* A conversion drops the HEALTHCHECK, and fetching that would request the manifests again. So it is the last resort. */
static int image_copy(struct pull *p, const char *source, struct err *err) {
    char arrived[IMAGE_DIGEST_TEXT];
    json_t *manifest = NULL;
    int rc = manifest_copy(p, source, COPY_VERBATIM, &manifest, arrived, err);
    if (rc ? needs_conversion(err) : !manifest_is_image(manifest))
        rc = pull_copy(p, source, COPY_CONVERTED, arrived, err);
    return rc ? rc : layers_unpack(p, arrived, err);
}

/* The tags of Docker Hub's official images are indexes. Any other tag is probably what it was at its last lookup. */
static bool expects_index(const struct pull *p) {
    char target[2 * IMAGE_DIGEST_TEXT] = "";
    const char *name = p->job->request.image;
    if (!strncmp(name, "docker.io/", strlen("docker.io/"))) name += strlen("docker.io/");
    if (!strchr(name, '/') || !strncmp(name, "library/", strlen("library/"))) return true;
    if (readlinkat(p->cache.dir_fd, p->key, target, sizeof target - 1) <= 0) return false;
    return faccessat(p->cache.dir_fd, text_of("%.*s/" MARK_LISTED, (int)strcspn(target, "/"), target), F_OK, 0) == 0;
}

/* Finds the digest that the tag has, and gets that build. For several processors it is the digest of the index.
 * Inspecting wastes a request if the tag is an image, and copying does if it is a manifest list of Docker. */
static int tag_look_up(struct pull *p, struct err *err) {
    json_t *manifest = NULL;
    bool inspects = expects_index(p);
    int rc = inspects ? 0 : manifest_copy(p, p->source, COPY_TOP_LEVEL, &manifest, p->digest, err);
    if (rc == 0 && !inspects && manifest_is_image(manifest)) return layers_unpack(p, p->digest, err);
    if (inspects || (rc && needs_conversion(err))) rc = pull_inspect(p, p->source, &manifest, p->digest, err);
    if (rc) return rc;
    const char *own = index_choose(manifest, OWN_ARCHITECTURE);
    if (!pull_name_use(p, pull_build_key(p, p->digest), 0))
        rc = image_copy(p, text_of("%s@%s", p->repository, own ? own : p->digest), err);
    if (rc == 0 && manifest_is_index(manifest))
        (void)mknodat(p->cache.dir_fd, text_of("%s/" MARK_LISTED, p->entry), S_IFREG | 0600, 0);
    return rc;
}

int registry_pull(struct pull *p, struct err *err) {
    int rc = credentials_offer(p, err);
    if (rc == 0) rc = blobs_offer(p, err);
    if (rc) return rc;
    rc = p->job->request.force_pull && !p->pin ? tag_look_up(p, err) : image_copy(p, p->source, err);
    if (rc == 0) rc = credentials_record(p, err);
    return rc ? rc : pull_original_get(p, *p->digest ? text_of("%s@%s", p->repository, p->digest) : p->source, err);
}

/* ---- saving ----
 * The image is downloaded unchanged, so that it keeps the digest that versions of services have pinned. Of an index,
 * only the image for this processor is downloaded. The agent verifies each blob when it imports the files. */

#define BLOBS_MAX (MANIFEST_LAYERS_MAX + 3) /* with the index, the manifest and the configuration */

struct saved_blobs {
    Conclave__Images__Contents__Blob items[BLOBS_MAX], *list[BLOBS_MAX];
    size_t count;
};

/* Moves the file into the job's directory. NULL stands for the blob in the layout. A layer may be listed twice. */
static int blob_add(const struct pull *p, struct saved_blobs *blobs, const char *file, const char *digest,
                    struct err *err) {
    struct stat st;
    if (!digest || !image_digest_valid(digest))
        return err_set(err, ERR_PARSE, "invalid manifest: expected an image with SHA-256 digests");
    for (size_t i = 0; i < blobs->count; i++)
        if (!strcmp(blobs->items[i].digest, digest)) return 0;
    if (!file) file = text_of(PULL_BLOBS "/%s", DIGEST_HEX(digest));
    const char *saved = text_of("blobs/%s", DIGEST_HEX(digest));
    if (stat(file, &st) != 0 || CRASH_POINT("image blob", renameat(AT_FDCWD, file, p->job->dir_fd, saved)) != 0)
        return err_sys(err, errno, "saving blob %.19s", digest);
    Conclave__Images__Contents__Blob *blob = &blobs->items[blobs->count];
    conclave__images__contents__blob__init(blob);
    blob->digest = text_of("%s", digest);
    blob->bytes = (uint64_t)st.st_size;
    blobs->list[blobs->count++] = blob;
    return 0;
}

static const char *digest_in(const json_t *descriptor) {
    return json_string_value(json_object_get(descriptor, "digest"));
}

static int image_add(struct pull *p, struct saved_blobs *blobs, const char *digest, struct err *err) {
    char arrived[IMAGE_DIGEST_TEXT];
    json_t *manifest = NULL;
    int rc = pull_copy(p, text_of("%s@%s", p->repository, digest), COPY_VERBATIM, arrived, err);
    if (rc == 0) rc = pull_manifest_load(text_of(PULL_BLOBS "/%s", DIGEST_HEX(arrived)), &manifest, err);
    if (rc) return rc;
    if (strcmp(arrived, digest) != 0 || !manifest_is_image(manifest))
        return err_set(err, ERR_INVALID, "its format cannot be stored unchanged; use conclave image push instead");
    const json_t *layers = json_object_get(manifest, "layers");
    rc = blob_add(p, blobs, NULL, digest, err);
    if (rc == 0) rc = blob_add(p, blobs, NULL, digest_in(json_object_get(manifest, "config")), err);
    for (size_t i = 0; rc == 0 && i < json_array_size(layers); i++)
        rc = blob_add(p, blobs, NULL, digest_in(json_array_get(layers, i)), err);
    return rc;
}

static int contents_write(const struct pull *p, struct saved_blobs *blobs, struct err *err) {
    static uint8_t packed[BLOBS_MAX * 2 * IMAGE_DIGEST_TEXT];
    Conclave__Images__Contents contents = CONCLAVE__IMAGES__CONTENTS__INIT;
    contents.blobs = blobs->list;
    contents.n_blobs = blobs->count;
    int fd = openat(p->job->dir_fd, "images", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return err_sys(err, errno, "saving the image");
    return file_replace(fd, DIGEST_HEX(p->digest), packed, conclave__images__contents__pack(&contents, packed), false,
                        err);
}

int registry_save(struct pull *p, struct err *err) {
    static struct saved_blobs blobs;
    json_t *top = NULL;
    blobs.count = 0;
    (void)mkdirat(p->job->dir_fd, "blobs", 0700);
    (void)mkdirat(p->job->dir_fd, "images", 0700);
    int rc = credentials_offer(p, err);
    if (rc == 0) rc = pull_layout_create(err);
    if (rc == 0) rc = pull_inspect(p, p->source, &top, p->digest, err);
    if (rc) return rc;
    if (p->pin && strcmp(p->pin, p->digest) != 0)
        return err_set(err, ERR_CORRUPT, "the registry's manifest does not match the digest %.19s", p->pin);
    const char *own = manifest_is_index(top) ? index_choose(top, OWN_ARCHITECTURE) : p->digest;
    if (!own)
        return err_set(err, ERR_INVALID,
                       "its index does not have exactly one image for " OWN_ARCHITECTURE "; name one by its digest");
    rc = blob_add(p, &blobs, "manifest", p->digest, err);
    if (rc == 0) rc = image_add(p, &blobs, own, err);
    return rc ? rc : contents_write(p, &blobs, err);
}
