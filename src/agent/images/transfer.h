/* SPDX-License-Identifier: Apache-2.0
 * Pushed images as plain files, for backups. An image consists of images/HEX and of blobs/HEX for each blob, as in a
 * role's directory (agent/common/pushed_files.h). */
#ifndef CONCLAVE_AGENT_IMAGES_TRANSFER_H
#define CONCLAVE_AGENT_IMAGES_TRANSFER_H

#include "agent/images/images.h"
#include "wire/arena.h"

struct image_transfer { /* It must stay valid until `on_done` runs. */
    struct images *images;
    const char *role, *digest;
    bool cancelled; /* set it to make the transfer fail after its current chunk */
    /* Runs once and later, unless the transfer fails to start. On success, err->code is 0. */
    void (*on_done)(void *ctx, const struct err *err);
    void *ctx;
};

struct image_files {
    char *directory; /* relative to the work directory */
    char **names;    /* relative to `directory` */
    size_t count;
};

/* Lists the files of a stored image in the arena, and starts to verify their digests. */
int image_export_start(const struct image_transfer *t, struct arena *arena, struct image_files *ret, struct err *err);
/* An export does not pin its image. Call this after reading the files: ERR_NOT_FOUND means that some may have been
 * missing. */
int image_export_confirm(const struct image_transfer *t, struct err *err);

/* Stores the image from an untrusted directory that nothing writes to. A relative path is in the work directory. */
int image_import_start(const struct image_transfer *t, const char *directory, struct err *err);

#endif
