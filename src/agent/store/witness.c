/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/store/witness.h"

#include <fcntl.h>
#include <unistd.h>

#include "agent/common/sealed.h"

#define FILE_NAME "witness"

enum {
    AT_INCARNATION = SEALED_HEAD,
    AT_TERM_ID = AT_INCARNATION + 4,
    AT_INDEX = AT_TERM_ID + 8,
    AT_ROLLBACK = AT_INDEX + 8,
    FILE_BYTES = AT_ROLLBACK + 8
};

bool witness_decode(const uint8_t *file, size_t len, struct witness *ret) {
    if (len != FILE_BYTES || sealed_check(file, len, WITNESS_MAGIC, NULL) != 0) return false;
    *ret = (struct witness){.incarnation = load_u32(file + AT_INCARNATION),
                            .position = {load_u64(file + AT_TERM_ID), load_u64(file + AT_INDEX)},
                            .rollback_wall_ms = load_u64(file + AT_ROLLBACK)};
    return true;
}

void witness_load(int meta_fd, struct witness *ret) {
    struct buf file;
    buf_init(&file, FILE_BYTES);
    if (file_load(meta_fd, FILE_NAME, &file, NULL) != 0 || !witness_decode(file.data, file.len, ret))
        *ret = (struct witness){0};
    buf_done(&file);
}

void witness_save(int meta_fd, struct witness *w) {
    uint8_t file[FILE_BYTES];
    if (!w->unsaved) return;
    store_u32(file + AT_INCARNATION, w->incarnation);
    store_u64(file + AT_TERM_ID, w->position.term_id);
    store_u64(file + AT_INDEX, w->position.index);
    store_u64(file + AT_ROLLBACK, w->rollback_wall_ms);
    sealed_close(file, sizeof file, WITNESS_MAGIC);
    w->unsaved = false; /* A ping can arrive while a slow disk blocks the write. */
    int fd = openat(meta_fd, FILE_NAME, O_WRONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
    if (fd < 0 || write(fd, file, sizeof file) != (ssize_t)sizeof file) w->unsaved = true;
    if (fd >= 0) (void)close(fd);
}
