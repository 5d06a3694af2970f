/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/manifest.h"

#include <string.h>

#include "backup/target.h"
#include "base/format.h"
#include "base/hex.h"
#include "wire/json.h"
#include "wire/names.h"
#include "wire/protobuf.h"

#define HEX_DIGITS    "0123456789abcdef"
#define DIGEST_PREFIX "sha256:"

static const struct format manifest_format = {.holder = "the backup", .word = "format", .oldest = 1, .newest = 1};

bool backup_snapshot_valid(const char *id) {
    return id && strspn(id, HEX_DIGITS) == BACKUP_SNAPSHOT_DIGITS && !id[BACKUP_SNAPSHOT_DIGITS];
}

static bool digest_valid(const char *digest) {
    return digest && !strncmp(digest, DIGEST_PREFIX, strlen(DIGEST_PREFIX)) &&
           backup_snapshot_valid(digest + strlen(DIGEST_PREFIX));
}

static bool volume_valid(const Conclave__Backup__Volume *volume) {
    return volume && volume->point && role_valid(volume->point->role) && id_valid(volume->point->volume) &&
           backup_snapshot_valid(volume->snapshot);
}

static int manifest_check(const Conclave__Backup__Manifest *manifest, struct err *err) {
    uint8_t cluster[16];
    int rc = format_check(&manifest_format, manifest->format, err);
    if (rc) return rc;
    if (!manifest->cluster || !hex16_parse(manifest->cluster, cluster))
        return err_set(err, ERR_PARSE, "the manifest has an invalid cluster ID");
    for (size_t i = 0; i < manifest->n_volumes; i++)
        if (!volume_valid(manifest->volumes[i]))
            return err_set(err, ERR_PARSE, "volume %zu of the manifest has an invalid role, name or snapshot", i + 1);
    for (size_t i = 0; i < manifest->n_kept_volumes; i++)
        if (!volume_valid(manifest->kept_volumes[i]->volume))
            return err_set(err, ERR_PARSE, "pin %zu of the manifest has an invalid role, name or snapshot", i + 1);
    for (size_t i = 0; i < manifest->n_images; i++) {
        const Conclave__Backup__Image *image = manifest->images[i];
        if (!role_valid(image->role) || !digest_valid(image->digest) || !backup_snapshot_valid(image->snapshot))
            return err_set(err, ERR_PARSE, "image %zu of the manifest has an invalid role, digest or snapshot", i + 1);
    }
    return 0;
}

void *backup_message_copy(const ProtobufCMessage *message, struct arena *arena) {
    struct buf packed;
    void *copy = NULL;
    buf_init(&packed, BACKUP_MANIFEST_MAX);
    if (protobuf_print(message, &packed) == 0)
        copy = protobuf_load(message->descriptor, packed.data, packed.len, arena);
    buf_done(&packed);
    return copy;
}

static char *repository_of(const char *generation, const char *role, struct arena *arena) {
    char name[BACKUP_REPOSITORY_NAME_BYTES];
    (void)backup_generation_name(generation, role, name);
    return arena_strndup(arena, name, strlen(name));
}

int backup_manifest_print(const Conclave__Backup__Manifest *manifest, struct buf *ret, struct err *err) {
    struct arena arena;
    int rc = manifest_check(manifest, err);
    if (rc) return rc;
    arena_init(&arena, BACKUP_MANIFEST_ARENA_BYTES);
    Conclave__Backup__Manifest *copy = backup_message_copy(&manifest->base, &arena);
    for (size_t i = 0; copy && i < copy->n_volumes; i++)
        copy->volumes[i]->repository = repository_of(copy->generation, copy->volumes[i]->point->role, &arena);
    for (size_t i = 0; copy && i < copy->n_kept_volumes; i++)
        copy->kept_volumes[i]->volume->repository =
            repository_of(copy->generation, copy->kept_volumes[i]->volume->point->role, &arena);
    for (size_t i = 0; copy && i < copy->n_images; i++)
        copy->images[i]->repository = repository_of(copy->generation, copy->images[i]->role, &arena);
    rc = copy ? arena.error : ERR_LIMIT;
    if (!rc) rc = json_print(&copy->base, JSON_LISTS, ret);
    if (!rc) rc = buf_append_byte(ret, '\n');
    arena_done(&arena);
    return rc ? err_set(err, rc, "cannot encode the manifest: %s", err_text(rc)) : 0;
}

int backup_manifest_parse(const uint8_t *text, size_t len, struct arena *arena, Conclave__Backup__Manifest **ret,
                          struct err *err) {
    ProtobufCMessage *message = NULL;
    if (len == 0) return err_set(err, ERR_PARSE, "the manifest is empty");
    int rc = json_parse(&conclave__backup__manifest__descriptor, text, len, arena, &message, err);
    if (!rc) rc = manifest_check((Conclave__Backup__Manifest *)message, err);
    if (!rc) *ret = (Conclave__Backup__Manifest *)message;
    return rc;
}
