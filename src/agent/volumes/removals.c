/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/removals.h"

#include <string.h>

#include "agent/common/sealed.h"

#define REMOVALS_FILE "removals"
#define ENTRY_BYTES   24 /* the mark and the generation */
#define FILE_BYTES    (1024 * ENTRY_BYTES)

/* Reads the file, which has the oldest entry first. Returns whether it has the entry. */
static bool list_load(int meta_fd, const uint8_t mark[16], uint64_t generation, struct buf *ret) {
    buf_init(ret, FILE_BYTES + ENTRY_BYTES);
    if (file_load(meta_fd, REMOVALS_FILE, ret, NULL) != 0 || ret->len % ENTRY_BYTES) buf_clear(ret);
    for (size_t at = 0; at < ret->len; at += ENTRY_BYTES)
        if (!memcmp(ret->data + at, mark, 16) && load_u64(ret->data + at + 16) == generation) return true;
    return false;
}

bool removals_have(int meta_fd, const uint8_t mark[16], uint64_t generation) {
    struct buf list;
    const bool is_listed = list_load(meta_fd, mark, generation, &list);
    buf_done(&list);
    return is_listed;
}

void removals_add(int meta_fd, const uint8_t mark[16], uint64_t generation) {
    uint8_t entry[ENTRY_BYTES];
    struct buf list;
    memcpy(entry, mark, 16);
    store_u64(entry + 16, generation);
    if (!list_load(meta_fd, mark, generation, &list) && buf_append(&list, entry, sizeof entry) == 0) {
        const size_t skipped = list.len > FILE_BYTES ? ENTRY_BYTES : 0;
        (void)file_replace(meta_fd, REMOVALS_FILE, list.data + skipped, list.len - skipped, false, NULL);
    }
    buf_done(&list);
}
