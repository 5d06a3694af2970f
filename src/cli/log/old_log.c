/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/old_log.h"

#include <string.h>

#include "base/crc32c.h"
#include "cli/log/export_file.h"
#include "conclave/log.pb-c.h"
#include "conclave/old_log.pb-c.h"
#include "consensus/log/entry.h"
#include "wire/protobuf.h"

#define IDENTITY_BYTES  64
#define ARENA_BYTES_MAX (64u << 20)

bool old_identity_decode(const uint8_t *data, size_t len, struct identity *ret) {
    if (len != IDENTITY_BYTES || memcmp(data, "CNCLVID1", 8) != 0 || load_u32(data + 8) != 1 ||
        load_u32(data + len - 4) != crc32c(0, data, len - 4))
        return false;
    *ret = (struct identity){.node_id = load_u64(data + 32)};
    memcpy(ret->cluster_id, data + 16, sizeof ret->cluster_id);
    return true;
}

bool old_identity_read(struct disk *disk, struct identity *ret) {
    uint8_t bytes[IDENTITY_BYTES + 1];
    struct err err;
    size_t n = 0;
    return disk_read(disk, IDENTITY_FILE, 0, bytes, sizeof bytes, &n, &err) == 0 && old_identity_decode(bytes, n, ret);
}

enum schema { SCHEMA_EITHER, SCHEMA_OLD, SCHEMA_TODAY };

static enum schema command_schema(const uint8_t *data, size_t len) {
    struct arena arena;
    ProtobufCMessage *message = NULL;
    arena_init(&arena, ARENA_BYTES_MAX);
    bool today = !protobuf_check(&conclave__log__command__descriptor, data, len, PROTOBUF_REFUSE_UNKNOWN, NULL);
    bool old = !protobuf_parse(&conclave__old__command__descriptor, data, len, PROTOBUF_REFUSE_UNKNOWN, &arena,
                               &message, NULL);
    /* The old tasks of an ACCEPT have the number of today's role, and may happen to be a valid text. */
    const Conclave__Old__Accept *accept = old ? ((const Conclave__Old__Command *)message)->accept : NULL;
    if (accept && accept->n_tasks) today = false;
    arena_done(&arena);
    return old == today ? SCHEMA_EITHER : old ? SCHEMA_OLD : SCHEMA_TODAY;
}

static bool on_entry(void *ctx, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len) {
    enum schema *schema = ctx;
    struct entry_iter it;
    (void)index;
    (void)term;
    if (type != LOG_ENTRY_COMMANDS || entry_iter_init(&it, data, len)) return true;
    while (*schema == SCHEMA_EITHER && entry_iter_next(&it, &data, &len))
        *schema = command_schema(data, len);
    return *schema == SCHEMA_EITHER;
}

bool old_export_is(FILE *export) {
    enum schema schema = SCHEMA_EITHER;
    struct err err;
    (void)export_read(export, 0, UINT64_MAX, on_entry, &schema, &err); /* its reader reports any damage */
    return schema == SCHEMA_OLD;
}
