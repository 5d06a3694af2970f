/* SPDX-License-Identifier: Apache-2.0
 * The entry of a layer also keeps that layer as it came from a registry. skopeo downloads every blob that its layout
 * lacks, and another image may have the same layer above others. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/prepare/image_pull.h"

#define ANY_ENTRY "../[0-9a-fl]*" /* of layers, and of images without a stack (image_stack.h) */

/* Returns the directory of an entry that has them. */
static const char *kept_in(const struct pull *p, const char *entry) {
    return text_of("%s/layers%s", entry, p->job->order->image_scope ? pull_key(p, "layers") : "");
}

int blobs_offer(const struct pull *p, struct err *err) {
    glob_t kept = {0};
    int rc = pull_layout_create(err);
    if (rc) return rc;
    (void)glob(text_of("%s/*", kept_in(p, ANY_ENTRY)), GLOB_NOSORT, NULL, &kept);
    for (size_t i = 0; i < kept.gl_pathc; i++) {
        const char *link = text_of(PULL_BLOBS "/%s", basename(kept.gl_pathv[i]));
        if (symlink(text_of("../../../%s", kept.gl_pathv[i]), link) != 0 && errno != EEXIST) break;
    }
    globfree(&kept);
    return 0;
}

/* A layer that cannot be kept is only downloaded again. */
bool blobs_keep(const struct pull *p, const json_t *layers, const char *entry) {
    if (!p->repository || mkdir(kept_in(p, entry), 0700) != 0) return false;
    for (size_t i = 0; i < json_array_size(layers); i++) {
        const char *blob = pull_blob_of(json_array_get(layers, i));
        const char *kept = text_of("%s/%s", kept_in(p, entry), basename(blob));
        if (linkat(AT_FDCWD, blob, AT_FDCWD, kept, AT_SYMLINK_FOLLOW) != 0 && errno != EEXIST) break;
    }
    return true;
}

/* The other links stay symbolic, so that they do not count as the size of this pull. */
void blobs_hold(const json_t *layers) {
    for (size_t i = 0; i < json_array_size(layers); i++) {
        const char *blob = pull_blob_of(json_array_get(layers, i));
        if (linkat(AT_FDCWD, blob, AT_FDCWD, "held", AT_SYMLINK_FOLLOW) != 0) continue;
        (void)CRASH_POINT("image blob", rename("held", blob));
        (void)unlink("held"); /* rename leaves it if the blob was no link */
    }
}

bool blobs_repair(const struct pull *p, const json_t *layers) {
    bool any = false;
    for (size_t i = 0; i < json_array_size(layers); i++) {
        const char *blob = pull_blob_of(json_array_get(layers, i));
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
