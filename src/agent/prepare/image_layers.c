/* SPDX-License-Identifier: Apache-2.0
 * An entry keeps the layers that came from a registry, as they came, in a directory of its own. So a layer stays as
 * long as an image has it, and entries that share one hold links to one file. */
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <sha2.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/tree.h"
#include "agent/prepare/image_store.h"
#include "agent/prepare/image_pull.h"
#include "agent/prepare/tool.h"

#define ANY_ENTRY     "../[0-9a-f]*" /* the names of images begin with another letter */
#define BLOBS         PULL_LAYOUT "/" OCI_BLOBS
#define UNPACKERS_MAX 2

static const char *blob_of(const json_t *descriptor) {
    return text_of(PULL_LAYOUT "/%s", descriptor_path(descriptor));
}

/* ---- kept layers ---- */

/* Returns the directory of an entry that has them. */
static const char *kept_in(const struct pull *p, const char *entry) {
    return text_of("%s/layers%s", entry, p->job->order->image_scope ? pull_key(p, "layers") : "");
}

int layers_offer(const struct pull *p, struct err *err) {
    const char *const directories[] = {PULL_LAYOUT, PULL_LAYOUT "/blobs", BLOBS};
    glob_t kept = {0};
    for (size_t i = 0; i < sizeof directories / sizeof *directories; i++)
        if (mkdir(directories[i], 0700) != 0 && errno != EEXIST) return err_sys(err, errno, "making its directory");
    (void)glob(text_of("%s/*", kept_in(p, ANY_ENTRY)), GLOB_NOSORT, NULL, &kept);
    for (size_t i = 0; i < kept.gl_pathc; i++) {
        const char *link = text_of(BLOBS "/%s", basename(kept.gl_pathv[i]));
        if (symlink(text_of("../../../%s", kept.gl_pathv[i]), link) != 0 && errno != EEXIST) break;
    }
    globfree(&kept);
    return 0;
}

/* Returns whether the directory of kept layers is new. A layer that cannot be kept is only downloaded again. */
static bool layers_keep(const struct pull *p, const json_t *layers, const char *entry) {
    if (!p->repository || mkdir(kept_in(p, entry), 0700) != 0) return false;
    for (size_t i = 0; i < json_array_size(layers); i++) {
        const char *blob = blob_of(json_array_get(layers, i));
        const char *kept = text_of("%s/%s", kept_in(p, entry), basename(blob));
        if (linkat(AT_FDCWD, blob, AT_FDCWD, kept, AT_SYMLINK_FOLLOW) != 0 && errno != EEXIST) break;
    }
    return true;
}

/* Turns the links of layers_offer that this image needs into hard ones, because another pull may evict their entries.
 * The others stay symbolic, so that they do not count as the size of this pull. */
static void layers_hold(const json_t *layers) {
    for (size_t i = 0; i < json_array_size(layers); i++) {
        const char *blob = blob_of(json_array_get(layers, i));
        if (linkat(AT_FDCWD, blob, AT_FDCWD, "held", AT_SYMLINK_FOLLOW) != 0) continue;
        (void)CRASH_POINT("image blob", rename("held", blob));
        (void)unlink("held"); /* rename leaves it if the blob was no link */
    }
}

/* Forgets the layers that came from the store, and have been damaged or evicted. Returns whether there were any. */
static bool layers_repair(const struct pull *p, const json_t *layers) {
    bool any = false;
    for (size_t i = 0; i < json_array_size(layers); i++) {
        const char *blob = blob_of(json_array_get(layers, i));
        char digest[IMAGE_DIGEST_TEXT];
        struct stat st;
        glob_t kept = {0};
        if (lstat(blob, &st) != 0 || (!S_ISLNK(st.st_mode) && !p->repository) ||
            (pull_digest_of(blob, digest, NULL) == 0 && !strcmp(DIGEST_HEX(digest), basename(blob))))
            continue;
        (void)glob(text_of("%s/%s", kept_in(p, ANY_ENTRY), basename(blob)), GLOB_NOSORT, NULL, &kept);
        for (size_t k = 0; k < kept.gl_pathc; k++)
            (void)unlink(kept.gl_pathv[k]);
        globfree(&kept);
        any |= unlink(blob) == 0;
    }
    return any;
}

/* ---- unpacking ---- */

/* Moves a file into the layout. */
static int blob_add(const char *file, char ret_digest[IMAGE_DIGEST_TEXT], struct err *err) {
    int rc = pull_digest_of(file, ret_digest, err);
    if (rc || CRASH_POINT("image blob", rename(file, text_of(BLOBS "/%s", DIGEST_HEX(ret_digest)))) == 0) return rc;
    return err_sys(err, errno, "writing it");
}

/* umoci goes by a layer's media type, and knows only gzip. Docker goes by the content, and knows zstd, xz and bzip2. */
static int layer_describe(struct pull *p, const json_t *layer, json_t *list, struct err *err) {
    const char *blob = blob_of(layer), *digest = json_string_value(json_object_get(layer, "digest"));
    enum packing packing = pull_packing(blob);
    char plain[IMAGE_DIGEST_TEXT];
    struct stat st;
    if (packing == PACKING_OTHER) {
        int rc = pull_decompress(p, blob, "plain", err);
        if (rc == 0) rc = blob_add("plain", plain, err);
        if (rc) return rc;
        digest = plain;
        blob = text_of(BLOBS "/%s", DIGEST_HEX(plain));
    }
    if (stat(blob, &st) != 0) return err_sys(err, errno, "opening its layer %s", digest);
    const char *type = packing == PACKING_GZIP ? OCI_TYPE("layer.v1.tar+gzip") : OCI_TYPE("layer.v1.tar");
    return json_array_append_new(
               list, json_pack("{ss ss sI}", "mediaType", type, "digest", digest, "size", (json_int_t)st.st_size))
               ? err_set(err, ERR_NOMEM, "no memory")
               : 0;
}

/* Gives the layout a manifest of the same image that umoci can read. */
static int manifest_rewrite(struct pull *p, const json_t *manifest, struct err *err) {
    const json_t *layers = json_object_get(manifest, "layers"), *config = json_object_get(manifest, "config");
    json_t *list = json_array();
    char digest[IMAGE_DIGEST_TEXT];
    for (size_t i = 0; i < json_array_size(layers); i++) {
        int rc = layer_describe(p, json_array_get(layers, i), list, err);
        if (rc) return rc;
    }
    const json_t *own = json_pack("{si s{ss sO sI} so}", "schemaVersion", 2, "config", "mediaType",
                                  OCI_TYPE("config.v1+json"), "digest", json_object_get(config, "digest"), "size",
                                  json_integer_value(json_object_get(config, "size")), "layers", list);
    if (!own || json_dump_file(own, "own", JSON_COMPACT) != 0) return err_sys(err, errno, "writing its manifest");
    int rc = blob_add("own", digest, err);
    return rc ? rc : pull_layout_tag(PULL_LAYOUT, digest, OCI_TYPE("manifest.v1+json"), err);
}

/* A device node would open the host's device. Mounting with nodev is not enough, because crun remounts the root. */
static int device_remove(const char *path, const struct stat *st, int kind, struct FTW *at) {
    (void)at;
    if (kind == FTW_NS || kind == FTW_DNR) return -1;
    return S_ISCHR(st->st_mode) || S_ISBLK(st->st_mode) ? unlink(path) : 0;
}

/* Returns whether it is kept. If not, the source is asked for it when a task needs it. */
static bool original_keep(const json_t *manifest) {
    return link(blob_of(json_object_get(manifest, "config")), "entry/" IMAGE_ORIGINAL) == 0;
}

static int entry_make(struct pull *p, const json_t *manifest, bool converted, struct err *err) {
    int rc = tree_remove(AT_FDCWD, "entry", err);
    if (rc == 0 && mkdir("entry", 0700) != 0) rc = err_sys(err, errno, "making its directory");
    if (rc == 0) rc = manifest_rewrite(p, manifest, err);
    if (rc == 0)
        rc = pull_step(p, "Unpacking", "entry/config.json", ARGV("skopeo", "inspect", "--config", PULL_SOURCE), err);
    if (rc == 0)
        rc = pull_step(p, "Unpacking", "/dev/null",
                       ARGV("umoci", "--log=error", "raw", "unpack", "--image", PULL_IMAGE, "entry/rootfs"), err);
    if (rc == 0 && nftw("entry", device_remove, 32, FTW_PHYS) != 0) rc = err_sys(err, errno, "removing its devices");
    if (rc) return rc;
    (void)layers_keep(p, json_object_get(manifest, "layers"), "entry");
    if (!converted) (void)original_keep(manifest);
    if (CRASH_POINT("image files", syncfs(p->cache.dir_fd)) != 0) return err_sys(err, errno, "writing it to disk");
    return cache_commit(&p->cache, text_of("%s/entry", p->tmp), p->entry, err);
}

/* Unpacking takes a processor and syncs the file system, which delays a master on the same host. Downloads do not wait
 * for turns, because one slow registry would then hold up all others. */
int layers_unpack(struct pull *p, const char *digest, struct err *err) {
    json_t *manifest = NULL;
    unsigned turn;
    int rc = pull_manifest_load(text_of(BLOBS "/%s", DIGEST_HEX(digest)), &manifest, err);
    if (rc) return rc;
    if (!manifest_is_image(manifest))
        return err_set(err, ERR_PARSE, "its manifest is not that of an image of at most %d layers",
                       MANIFEST_LAYERS_MAX);
    const json_t *layers = json_object_get(manifest, "layers");
    memcpy(p->entry, DIGEST_HEX(digest), sizeof p->entry);
    const char *scoped = p->job->order->image_scope ? pull_key(p, digest) : NULL;
    if (scoped) (void)SHA256Data((const uint8_t *)scoped, strlen(scoped), p->entry);
    if (cache_use(&p->cache, p->entry))
        return layers_keep(p, layers, text_of("../%s", p->entry)) ? cache_size_save(&p->cache, p->entry, err) : 0;
    if (p->repository) layers_hold(layers);
    job_progress(p->job, text_of("Waiting to unpack the image %s after other images", p->job->request.image));
    rc = cache_turn_take(&p->cache, UNPACKERS_MAX, &turn, err);
    if (rc) return rc;
    rc = entry_make(p, manifest, strcmp(digest, p->pin ? p->pin : p->digest) != 0, err);
    p->repaired = rc && rc != ERR_LIMIT && layers_repair(p, layers);
    cache_turn_end(&p->cache, turn);
    return rc;
}
