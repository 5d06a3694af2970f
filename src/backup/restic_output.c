/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/restic_output.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "backup/manifest.h"
#include "base/hex.h"
#include "base/number.h"
#include "wire/json.h"

#define VERSION_PREFIX  "restic "
#define SHORT_ID_DIGITS 8

bool restic_version_parse(const struct buf *output, struct restic_version *ret) {
    struct restic_version version = {0};
    size_t start = strlen(VERSION_PREFIX);
    if (output->len <= start || memcmp(output->data, VERSION_PREFIX, start) != 0) return false;
    size_t len = output->len - start;
    memcpy(version.text, output->data + start, len < sizeof version.text ? len : sizeof version.text - 1);
    version.text[strspn(version.text, "0123456789.")] = '\0';
    const char *dot = strchr(version.text, '.');
    if (!dot || !number_parse(version.text, (size_t)(dot - version.text), UINT16_MAX, &version.major) ||
        !number_parse(dot + 1, strcspn(dot + 1, "."), UINT16_MAX, &version.minor))
        return false;
    *ret = version;
    return true;
}

Conclave__Restic__Snapshots *restic_snapshots_parse(const struct buf *output, struct arena *arena) {
    ProtobufCMessage *message = NULL;
    struct buf object;
    if (output->len == 0) return NULL;
    buf_init(&object, output->len + sizeof "{\"snapshots\":}");
    (void)buf_append_str(&object, "{\"snapshots\":");
    (void)buf_append(&object, output->data, output->len);
    int rc = buf_append_byte(&object, '}');
    if (!rc) rc = json_parse(&conclave__restic__snapshots__descriptor, object.data, object.len, arena, &message, NULL);
    buf_done(&object);
    if (rc) return NULL;
    Conclave__Restic__Snapshots *list = (Conclave__Restic__Snapshots *)message;
    for (size_t i = 0; i < list->n_snapshots; i++)
        if (!backup_snapshot_valid(list->snapshots[i]->id)) return NULL;
    return list;
}

Conclave__Restic__Summary *restic_summary_parse(const struct buf *output, struct arena *arena) {
    ProtobufCMessage *message = NULL;
    if (output->len == 0) return NULL;
    const uint8_t *line = memrchr(output->data, '\n', output->len - 1);
    if (!line) line = output->data;
    size_t len = output->len - (size_t)(line - output->data);
    if (json_parse(&conclave__restic__summary__descriptor, line, len, arena, &message, NULL)) return NULL;
    Conclave__Restic__Summary *summary = (Conclave__Restic__Summary *)message;
    size_t digits = strspn(summary->snapshot_id, "0123456789abcdef");
    return digits >= SHORT_ID_DIGITS && !summary->snapshot_id[digits] ? summary : NULL;
}

static char *tag_value(const Conclave__Restic__Snapshot *snapshot, const char *prefix) {
    for (size_t i = 0; i < snapshot->n_tags; i++)
        if (!strncmp(snapshot->tags[i], prefix, strlen(prefix))) return snapshot->tags[i] + strlen(prefix);
    return NULL;
}

bool restic_tag_number(const Conclave__Restic__Snapshot *snapshot, const char *prefix, uint64_t *ret) {
    const char *value = tag_value(snapshot, prefix);
    return value && number_parse(value, strlen(value), UINT64_MAX, ret);
}

void restic_tags_print(const Conclave__Backup__Manifest *manifest, char ret[RESTIC_TAGS_BYTES]) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < manifest->n_volumes; i++)
        bytes += manifest->volumes[i]->point->bytes;
    for (size_t i = 0; i < manifest->n_images; i++)
        bytes += manifest->images[i]->bytes;
    (void)snprintf(ret, RESTIC_TAGS_BYTES,
                   "cluster=%.32s,index=%" PRIu64 ",time=%" PRIu64 ",volumes=%zu,images=%zu,bytes=%" PRIu64,
                   manifest->cluster, manifest->index, manifest->wall_ms, manifest->n_volumes, manifest->n_images,
                   bytes);
}

bool restic_tags_parse(const Conclave__Restic__Snapshot *snapshot, Conclave__Backup__Entry *ret) {
    Conclave__Backup__Entry entry = CONCLAVE__BACKUP__ENTRY__INIT;
    uint8_t cluster[16];
    entry.snapshot = snapshot->id;
    entry.cluster = tag_value(snapshot, "cluster=");
    if (!entry.cluster || !hex16_parse(entry.cluster, cluster) ||
        !restic_tag_number(snapshot, RESTIC_TAG_INCARNATION, &entry.incarnation) ||
        !restic_tag_number(snapshot, "index=", &entry.index) || !restic_tag_number(snapshot, "time=", &entry.wall_ms))
        return false;
    (void)restic_tag_number(snapshot, "volumes=", &entry.volumes);
    (void)restic_tag_number(snapshot, "images=", &entry.images);
    (void)restic_tag_number(snapshot, "bytes=", &entry.bytes);
    *ret = entry;
    return true;
}
