/* SPDX-License-Identifier: Apache-2.0
 * An image that the cluster keeps. The agent fetches its blobs (agent/common/pushed_files.h), and they are unpacked
 * from where they lie. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/common/architecture.h"
#include "agent/common/pushed_files.h"
#include "agent/common/sealed.h"
#include "agent/prepare/image_pull.h"
#include "agent/prepare/image_store.h"
#include "base/err_cause.h"
#include "base/text_file.h"
#include "wire/pushed_image.h"

#define LOOK_MS     50
#define ASK_LOOKS   40   /* between two writes of the question */
#define STALL_LOOKS 6000 /* with the same answer: five minutes */

/* ---- asking the agent ---- */

static int answer_await(struct pull *p, int wanted_fd, const char *key, const char *question, struct err *err) {
    const char *ask = text_of("%s" PUSHED_ASK, key), *answer = text_of("%s" PUSHED_ANSWER, key);
    char text[sizeof err->text], last[sizeof text] = ".the agent has not responded";
    (void)unlinkat(wanted_fd, answer, 0);
    for (unsigned looks = 0, stalled = 0; stalled < STALL_LOOKS; looks++, stalled++) {
        int rc = looks % ASK_LOOKS ? 0 : file_replace(wanted_fd, ask, question, strlen(question), false, err);
        if (rc) return rc;
        (void)nanosleep(&(struct timespec){0, LOOK_MS * 1000000L}, NULL);
        *text = '\0';
        (void)text_file_read(wanted_fd, answer, text, sizeof text);
        if (*text == PUSHED_REFUSED) return err_set(err, ERR_NOT_FOUND, "%s", text + 1);
        p->rejected_by_agent = *text == PUSHED_NO_ROOM;
        if (p->rejected_by_agent)
            return err_with_cause(err, ERR_CAUSE_DISK_FULL, err_set(err, ERR_NOT_FOUND, "%s", text + 1));
        if (*text == PUSHED_DONE && image_digest_valid(text + 1)) {
            memcpy(p->digest, text + 1, sizeof p->digest);
            return 0;
        }
        if (*text != PUSHED_WAIT || !strcmp(text, last)) continue;
        memcpy(last, text, sizeof last);
        stalled = 0;
        job_progress(p->job, text_of("Fetching the image %.150s: %s", p->job->request.image, text + 1));
    }
    return err_set(err, ERR_TIMEOUT, "no data received for five minutes: %s", last + 1);
}

/* Sets p->digest. If the reference has one, the agent has the image afterwards. */
static int agent_ask(struct pull *p, const char *reference, struct err *err) {
    const char *work = p->job->order->work, *key = cache_key(text_of("%s\n%s", p->key, reference));
    (void)mkdir(text_of("%s/" PUSHED_DIRECTORY, work), 0700);
    (void)mkdir(text_of("%s/" PUSHED_WANTED, work), 0700);
    int fd = open(text_of("%s/" PUSHED_WANTED, work), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return err_sys(err, errno, "requesting the image from the agent");
    job_progress(p->job, text_of("Fetching the image %s", p->job->request.image));
    int rc = answer_await(p, fd, key, text_of("%s\n%s", p->job->order->role, reference), err);
    (void)unlinkat(fd, text_of("%s" PUSHED_ASK, key), 0);
    (void)unlinkat(fd, text_of("%s" PUSHED_ANSWER, key), 0);
    (void)close(fd);
    return rc;
}

/* ---- the blobs ---- */

static const char *kept_path(const struct pull *p, const char *kind, const char *digest) {
    const Conclave__Prepare__Order *order = p->job->order;
    return text_of("%s/" PUSHED_ROLES "/%s/%s/%s", order->work, basename(order->volumes), kind, DIGEST_HEX(digest));
}

/* A damaged blob is removed, so that the agent fetches it anew. ERR_NOT_FOUND: it is not there, or not any more. */
static int blob_check(const struct pull *p, const char *digest, struct err *err) {
    char found[IMAGE_DIGEST_TEXT];
    int rc = pull_digest_of(kept_path(p, "blobs", digest), found, err);
    if (rc || !strcmp(found, digest)) return rc;
    (void)unlink(kept_path(p, "blobs", digest));
    return err_set(err, ERR_NOT_FOUND, "blob %.19s was corrupted on this machine", digest);
}

/* A hard link holds a layer while it waits for its turn. The cache may lie on another file system, though. */
static int layer_link(const struct pull *p, const char *digest, struct err *err) {
    const char *kept = kept_path(p, "blobs", digest), *own = text_of(PULL_BLOBS "/%s", DIGEST_HEX(digest));
    (void)unlink(own);
    if (link(kept, own) == 0 || (errno == EXDEV && symlink(kept, own) == 0)) return 0;
    return err_sys(err, errno, "opening layer %.19s", digest);
}

/* Manifests and the configuration are small, and are checked before they are believed. */
static int document_copy(const struct pull *p, const char *digest, json_t **ret, struct err *err) {
    const char *own = text_of(PULL_BLOBS "/%s", DIGEST_HEX(digest));
    struct buf text;
    buf_init(&text, MANIFEST_BYTES_MAX);
    int rc = blob_check(p, digest, err);
    if (rc == 0) rc = file_load(AT_FDCWD, kept_path(p, "blobs", digest), &text, err);
    if (rc == 0) rc = file_replace(AT_FDCWD, own, text.data, text.len, false, err);
    buf_done(&text);
    return rc ? rc : pull_manifest_load(own, ret, err);
}

static const char *digest_of(const json_t *descriptor) {
    const char *digest = json_string_value(json_object_get(descriptor, "digest"));
    return digest && image_digest_valid(digest) ? digest : NULL;
}

/* Fills the layout with the image for this processor. ERR_NOT_FOUND: the agent lacks some of it. */
static int layout_fill(const struct pull *p, const char **ret_digest, json_t **ret_manifest, struct err *err) {
    const char *digest = p->digest;
    json_t *manifest = NULL, *config = NULL;
    static const char version[] = "{\"imageLayoutVersion\":\"1.0.0\"}";
    int rc = pull_layout_create(err);
    if (rc == 0) rc = file_replace(AT_FDCWD, PULL_LAYOUT "/oci-layout", version, strlen(version), false, err);
    if (rc) return rc;
    if (utimensat(AT_FDCWD, kept_path(p, "images", digest), NULL, 0) != 0)
        return err_sys(err, errno, "opening the image");
    rc = document_copy(p, digest, &manifest, err);
    if (rc == 0 && manifest_is_index(manifest)) {
        digest = index_choose(manifest, OWN_ARCHITECTURE);
        if (!digest)
            return err_set(err, ERR_INVALID, "the image is not available for " OWN_ARCHITECTURE ": rebuild the image");
        rc = document_copy(p, digest, &manifest, err);
    }
    if (rc) return rc;
    const json_t *layers = json_object_get(manifest, "layers");
    bool sound = manifest_is_image(manifest) && digest_of(json_object_get(manifest, "config"));
    for (size_t i = 0; sound && i < json_array_size(layers); i++)
        sound = digest_of(json_array_get(layers, i)) != NULL;
    if (!sound) return err_set(err, ERR_PARSE, "invalid manifest: expected an image with SHA-256 digests");
    rc = document_copy(p, digest_of(json_object_get(manifest, "config")), &config, err);
    for (size_t i = 0; rc == 0 && i < json_array_size(layers); i++)
        rc = layer_link(p, digest_of(json_array_get(layers, i)), err);
    const char *architecture = json_string_value(json_object_get(config, "architecture"));
    if (rc == 0 && architecture && strcmp(architecture, OWN_ARCHITECTURE) != 0)
        return err_set(err, ERR_INVALID, "image architecture %.20s does not match host architecture " OWN_ARCHITECTURE,
                       architecture);
    *ret_digest = digest, *ret_manifest = manifest;
    return rc;
}

/* The layers are checked as they are unpacked, so they are read again only if that has failed. */
static int unpack(struct pull *p, const char *digest, const json_t *manifest, struct err *err) {
    const json_t *layers = json_object_get(manifest, "layers");
    p->verbatim = true; /* The entry keeps the configuration with its HEALTHCHECK. */
    int rc = layers_unpack(p, digest, err);
    for (size_t i = 0; rc && rc != ERR_LIMIT && i < json_array_size(layers); i++)
        p->repaired |= blob_check(p, digest_of(json_array_get(layers, i)), NULL) == ERR_NOT_FOUND;
    return rc;
}

int pushed_pull(struct pull *p, struct err *err) {
    struct pushed_reference reference;
    char pinned[PUSHED_REFERENCE_BYTES];
    const char *digest = NULL;
    json_t *manifest = NULL;
    if (!pushed_reference_read(p->source, &reference) || !p->job->order->role)
        return err_set(err, ERR_INVALID, "the image name after " PUSHED_HOST " " PUSHED_NAME_RULE);
    int rc = p->pin ? 0 : agent_ask(p, p->source, err);
    if (rc) return rc;
    if (p->pin) memcpy(p->digest, p->pin, sizeof p->digest);
    if (pull_name_use(p, pull_build_key(p, p->digest), 0)) return 0;
    rc = layout_fill(p, &digest, &manifest, err);
    if (rc == ERR_NOT_FOUND) {
        rc = agent_ask(p, pushed_reference_text(reference.name, p->digest, pinned), err);
        if (rc == 0) rc = layout_fill(p, &digest, &manifest, err);
    }
    return rc ? rc : unpack(p, digest, manifest, err);
}
