/* SPDX-License-Identifier: Apache-2.0
 * Requests the disk space for a pull in advance, so that an image that cannot fit displaces no cached data. The sizes
 * are lower bounds, because a manifest does not state how large a layer is when unpacked. */
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/architecture.h"
#include "agent/common/disk_room.h"
#include "agent/prepare/image_pull.h"

/* Registries count manifest requests, so the size is looked up only when less than this is free. */
#define LOW_BYTES       (UINT64_C(2) << 30)
#define LAYER_BYTES_MAX (INT64_C(1) << 44) /* so that no sum overflows */
#define SIZES_FILE      "sizes"

/* A small image may use the reserve's slack, so that a snapshot that just fits does not cost another restore point. */
int pull_space_require(const struct pull *p, uint64_t bytes, struct err *err) {
    const struct disk_room room = disk_room_of(p->cache.dir_fd);
    return room.bytes >= bytes + room.low ? 0 : job_space_require(p->job, p->cache.dir_fd, bytes + room.reserve, err);
}

static json_t *manifest_fetch(const struct pull *p, const char *source, const char *tls_flag) {
    json_t *manifest = NULL;
    struct err ignored;
    const struct tool tool = {.argv = ARGV("skopeo", "--tmpdir=.", "inspect", "--raw", source, tls_flag),
                              .env = p->skopeo_env,
                              .output = open(SIZES_FILE, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600)};
    if (tool.output < 0) return NULL;
    if (tool_run(&tool, &ignored) == 0) manifest = json_load_file(SIZES_FILE, 0, NULL);
    (void)close(tool.output);
    return manifest;
}

/* A layer that the store already has is a symbolic link or a sparse placeholder in the layout. */
static uint64_t download_bytes(const json_t *layers) {
    json_t *seen = json_object();
    uint64_t bytes = 0;
    for (size_t i = 0; i < json_array_size(layers); i++) {
        const json_t *layer = json_array_get(layers, i);
        const char *digest = json_string_value(json_object_get(layer, "digest"));
        json_int_t size = json_integer_value(json_object_get(layer, "size"));
        struct stat st;
        if (!digest || !image_digest_valid(digest) || json_object_get(seen, digest)) continue;
        (void)json_object_set_new(seen, digest, json_true());
        bool exists = lstat(text_of(PULL_BLOBS "/%s", DIGEST_HEX(digest)), &st) == 0;
        if (exists && (S_ISLNK(st.st_mode) || st.st_blocks == 0)) continue;
        if (size > 0 && size < LAYER_BYTES_MAX) bytes += (uint64_t)size;
    }
    return bytes;
}

/* If the lookup fails, the download itself reports the reason. */
int pull_download_space_require(struct pull *p, const char *tls_flag, struct err *err) {
    if (!p->unsized_source || disk_room_of(p->cache.dir_fd).bytes >= LOW_BYTES) return 0;
    const json_t *manifest = manifest_fetch(p, p->unsized_source, tls_flag);
    p->unsized_source = NULL;
    const char *own = manifest && p->repository ? index_choose(manifest, OWN_ARCHITECTURE) : NULL;
    if (own) manifest = manifest_fetch(p, text_of("%s@%s", p->repository, own), tls_flag);
    if (!manifest || !manifest_is_image(manifest)) return 0;
    uint64_t bytes = download_bytes(json_object_get(manifest, "layers"));
    uint64_t written = cache_measure(&p->cache, p->tmp);
    if (p->repository) bytes += UNPACKED_AT_LEAST(bytes); /* The layers of an image file may be unpacked already. */
    return bytes > written ? pull_space_require(p, bytes - written, err) : 0;
}
