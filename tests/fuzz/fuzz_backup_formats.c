/* SPDX-License-Identifier: Apache-2.0
 * Every parser of src/backup gets the same input: what users type, what a target stores, and what restic prints. */
#include "backup/diagnosis.h"
#include "backup/key.h"
#include "backup/manifest.h"
#include "backup/restic_output.h"
#include "backup/retention.h"
#include "backup/storage.h"
#include "base/check.h"
#include "fuzz_text.h"

static void typed_parse(const char *text) {
    char key[BACKUP_KEY_BYTES], again[BACKUP_KEY_BYTES], name[BACKUP_REPOSITORY_NAME_BYTES];
    struct backup_url url;
    if (backup_key_parse(text, key, NULL) == 0) CHECK(backup_key_parse(key, again, NULL) == 0 && !strcmp(key, again));
    if (backup_url_parse(text, &url, NULL) == 0) {
        CHECK(*url.host != '-' && *url.user != '-' && !strpbrk(url.host, " ,\"'\\") && !strpbrk(url.user, " ,\"'\\:"));
        CHECK(url.backend == BACKUP_DIRECTORY || url.backend == BACKUP_SFTP || !strchr(url.text, '@'));
    }
    CHECK(!strchr(backup_repository_name(text, name) + strlen("roles/"), '/'));
}

static void listing_parse(const char *text) {
    struct storage_ids ids = {0};
    storage_ids_parse(text, "/", &ids);
    storage_ids_parse(text, "\"", &ids);
    for (size_t i = 0; i < ids.count; i++)
        CHECK(backup_snapshot_valid(ids.items[i]));
}

static void manifest_parse(const struct buf *input, struct arena *arena) {
    Conclave__Backup__Manifest *manifest = NULL;
    struct buf text;
    if (backup_manifest_parse(input->data, input->len, arena, &manifest, NULL)) return;
    buf_init(&text, BACKUP_MANIFEST_MAX);
    CHECK(backup_manifest_print(manifest, &text, NULL) == 0);
    CHECK(backup_manifest_parse(text.data, text.len, arena, &manifest, NULL) == 0);
    buf_done(&text);
}

static void output_parse(const struct buf *input, struct arena *arena) {
    const Conclave__Backup__Retention retention = CONCLAVE__BACKUP__RETENTION__INIT;
    struct diagnosis d = {.secrets = (const char *const[]){"hunter2", NULL}};
    struct restic_version version;
    diagnosis_feed(&d, (const char *)input->data, input->len);
    CHECK(!strstr(d.detail, "hunter2") && (d.failure || !d.give_up));
    (void)restic_version_parse(input, &version);
    (void)restic_summary_parse(input, arena);
    const Conclave__Restic__Snapshots *list = restic_snapshots_parse(input, arena);
    for (size_t i = 0; list && i < list->n_snapshots; i++) {
        Conclave__Backup__Entry entry, *entries[] = {&entry};
        if (restic_tags_parse(list->snapshots[i], &entry)) CHECK(backup_retention_select(&retention, entries, 1) == 1);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct buf input = {.data = (uint8_t *)data, .len = size};
    char *text = fuzz_text((const char *)data, size);
    struct arena arena;
    arena_init(&arena, BACKUP_MANIFEST_ARENA_BYTES);
    typed_parse(text);
    listing_parse(text);
    manifest_parse(&input, &arena);
    output_parse(&input, &arena);
    arena_done(&arena);
    free(text);
    return 0;
}
