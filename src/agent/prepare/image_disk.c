/* SPDX-License-Identifier: Apache-2.0
 * An OCI layout or an archive on the agent. It is compared with the store by the digest of its manifest. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/architecture.h"
#include "agent/prepare/image_pull.h"
#include "base/clock.h"
#include "base/files/tree.h"

#define ORIGIN "origin" /* a link to the file or directory */

static bool has_transport(const struct pull *p, const char *transport) {
    return !strncmp(p->source, transport, strlen(transport));
}

/* Returns a name for the archive as it is now, which saves reading all of it at each launch; or NULL. A file that has
 * just been written gets none, because a second write may have the same time. */
static const char *archive_key(const struct pull *p) {
    struct stat st;
    if (stat(p->path, &st) != 0 || !S_ISREG(st.st_mode) || (uint64_t)st.st_ctime + 2 > clock_wall_ms() / 1000)
        return NULL;
    return cache_key(text_of("%ju %ju %jd %jd.%ld\n%s", (uintmax_t)st.st_dev, (uintmax_t)st.st_ino,
                             (intmax_t)st.st_size, (intmax_t)st.st_ctime, st.st_ctim.tv_nsec, p->source));
}

/* Returns the source as skopeo is to read it. Some versions of it cannot read a compressed archive of Docker. */
static int origin_open(struct pull *p, const char **ret, struct err *err) {
    const char *image = p->job->request.image, *path = image_disk_path(image);
    struct stat st;
    *ret = text_of("%.*s" ORIGIN "%s", (int)(path - image), image, path + strcspn(path, ":"));
    (void)unlink(ORIGIN);
    if (has_transport(p, "docker-archive:") && stat(p->path, &st) == 0 && S_ISREG(st.st_mode) &&
        pull_is_compressed(p->path))
        return pull_decompress(p, p->path, ORIGIN, err);
    return symlink(p->path, ORIGIN) == 0 ? 0 : err_sys(err, errno, "linking to the image file");
}

/* A layout keeps the blobs of a build whose tag has moved, but skopeo finds an image there only by a tag. */
static bool earlier_build_open(const struct pull *p, const char **ret) {
    json_t *manifest = NULL;
    if (!has_transport(p, "oci:") ||
        pull_manifest_load(text_of(ORIGIN "/" OCI_BLOBS "/%s", DIGEST_HEX(p->pin)), &manifest, NULL) != 0)
        return false;
    const char *type = manifest_is_index(manifest) ? OCI_TYPE("index.v1+json") : OCI_TYPE("manifest.v1+json");
    *ret = "oci:earlier:image";
    return mkdir("earlier", 0700) == 0 && symlink("../" ORIGIN "/blobs", "earlier/blobs") == 0 &&
           pull_layout_tag("earlier", p->pin, type, NULL) == 0;
}

static int build_find(struct pull *p, const char **source, json_t **ret_manifest, struct err *err) {
    int rc = pull_inspect(p, *source, ret_manifest, p->digest, err);
    if (!p->pin || (rc == 0 && !strcmp(p->digest, p->pin))) return rc;
    if (earlier_build_open(p, source)) rc = pull_inspect(p, *source, ret_manifest, p->digest, err);
    if (rc || !strcmp(p->digest, p->pin)) return rc;
    return err_set(err, ERR_NOT_FOUND,
                   "the image file has digest %.19s, but the service expects %.19s: copy the same file to all "
                   "machines; to deploy a new build, run conclave restart NAME",
                   p->digest, p->pin);
}

/* ---- layers that the store has ---- */

/* Returns the path in the store of the empty file which records that this layout or archive has supplied a layer. */
static const char *supplied_mark(const struct pull *p, const char *layer_key) {
    return text_of("%s/from-%s", layer_key, cache_key(p->path));
}

/* Without a mark, a layer is only read again. */
static void layers_mark_supplied(const struct pull *p) {
    struct stack stack;
    if (stack_load(p->cache.dir_fd, p->entry, &stack, NULL) != 0) return;
    for (size_t i = 0; i < stack.count; i++)
        (void)mknodat(p->cache.dir_fd, supplied_mark(p, stack.layers[i]), S_IFREG | 0600, 0);
}

/* A digest in a manifest must not be enough to read a layer of someone else's image. The source must have supplied the
 * layer before, or contain its blob now. */
static bool origin_has_layer(const struct pull *p, const char *layer_key, const json_t *blob) {
    const char *file = text_of(ORIGIN "/%s", descriptor_path(blob));
    char digest[IMAGE_DIGEST_TEXT];
    struct stat st;
    if (faccessat(p->cache.dir_fd, supplied_mark(p, layer_key), F_OK, 0) == 0) return true;
    if (stat(file, &st) != 0 || !S_ISREG(st.st_mode)) return false;
    return pull_digest_of(file, digest, NULL) == 0 && !strcmp(DIGEST_HEX(digest), basename(file));
}

/* An image may repeat a blob. A repetition above the stored layers is unpacked, and so needs the real content. */
static bool blob_is_needed(const json_t *blobs, size_t stored_count, const json_t *blob) {
    for (size_t i = stored_count; i < json_array_size(blobs); i++)
        if (!strcmp(descriptor_path(json_array_get(blobs, i)), descriptor_path(blob))) return true;
    return false;
}

/* skopeo does not copy a blob if its destination has a file of that name, and takes the size from that file. */
static void placeholder_create(const json_t *blob) {
    json_int_t size = json_integer_value(json_object_get(blob, "size"));
    const char *file = pull_blob_of(blob);
    if (size <= 0 || mknod(file, S_IFREG | 0600, 0) != 0) return;
    if (truncate(file, size) != 0) (void)unlink(file);
}

/* Returns the layers of the image for this processor, or NULL if only skopeo can find them. */
static const json_t *blobs_of(json_t *manifest) {
    const char *own = index_choose(manifest, OWN_ARCHITECTURE);
    if (own && pull_manifest_load(text_of(ORIGIN "/" OCI_BLOBS "/%s", DIGEST_HEX(own)), &manifest, NULL) != 0)
        return NULL;
    return manifest_is_image(manifest) ? json_object_get(manifest, "layers") : NULL;
}

/* Starts a new layout with a sparse placeholder for each layer that needs no copy. Nothing reads a placeholder, because
 * its layer stays locked in the store until the task ends. */
static int layout_prepare(const struct pull *p, json_t *manifest, struct err *err) {
    const json_t *blobs = blobs_of(manifest);
    struct stack stored;
    int rc = tree_remove(AT_FDCWD, PULL_LAYOUT, err);
    if (rc == 0) rc = pull_layout_create(err);
    if (rc || !blobs) return rc;
    layers_find_stored(p, blobs, &stored);
    for (size_t i = 0; i < stored.count; i++) {
        const json_t *blob = json_array_get(blobs, i);
        if (!blob_is_needed(blobs, stored.count, blob) && origin_has_layer(p, stored.layers[i], blob))
            placeholder_create(blob);
    }
    return 0;
}

/* ---- the pull ---- */

static int build_copy(struct pull *p, const char *source, json_t *manifest, struct err *err) {
    char arrived[IMAGE_DIGEST_TEXT], after[IMAGE_DIGEST_TEXT];
    int rc = layout_prepare(p, manifest, err);
    if (rc == 0) rc = pull_copy(p, source, COPY_CONVERTED, arrived, err);
    if (rc == 0 && strcmp(arrived, p->digest) != 0) { /* It was converted, or chosen from an index, or replaced. */
        rc = pull_inspect(p, source, &manifest, after, err);
        p->repaired = rc == 0 && strcmp(after, p->digest) != 0;
        if (p->repaired) return err_set(err, ERR_BUSY, "the image file was replaced while being read");
    }
    if (rc == 0) rc = layers_unpack(p, arrived, err);
    if (rc == 0) layers_mark_supplied(p);
    return rc;
}

/* skopeo speaks of the link, which the user does not know. */
static int error_rename(const struct pull *p, const char *source, int rc, struct err *err) {
    const char *said = text_of("%s", err->text), *at = strstr(said, source);
    return at ? err_set(err, rc, "%.*s%s%s", (int)(at - said), said, p->job->request.image, at + strlen(source)) : rc;
}

int disk_pull(struct pull *p, struct err *err) {
    const char *key = p->pin ? NULL : archive_key(p), *source;
    if (key && pull_name_use(p, key, 0) && !pull_lacks_original(p)) return 0;
    json_t *manifest = NULL;
    int rc = origin_open(p, &source, err);
    if (rc == 0 && (rc = build_find(p, &source, &manifest, err))) return error_rename(p, source, rc, err);
    if (rc == 0 && !pull_name_use(p, pull_build_key(p, p->digest), 0)) rc = build_copy(p, source, manifest, err);
    if (rc == 0) rc = pull_original_get(p, source, err);
    return rc || !key ? rc : pull_name_set(p, key, clock_wall_ms(), err);
}
