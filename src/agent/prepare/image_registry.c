/* SPDX-License-Identifier: Apache-2.0
 * Registries count requests for manifests, so a pull asks for each once. A lookup of a tag is therefore the pull
 * itself: it costs no layer that the store has. */
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/architecture.h"
#include "agent/prepare/image_pull.h"
#include "agent/prepare/tool.h"
#include "base/err_cause.h"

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
