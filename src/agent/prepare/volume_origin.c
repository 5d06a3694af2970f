/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/volume_origin.h"

#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "agent/prepare/paths.h"
#include "agent/volumes/disk/place.h"
#include "base/hash.h"
#include "base/text_file.h"
#include "wire/task_labels.h"

#define WALK_FDS      16
#define HASH_TEXT     33
#define NO_FILES      "00000000000000000000000000000000"
#define SUFFIX_DIGITS 8

static struct { /* nftw has no context argument */
    size_t prefix_len;
    struct hash128 sum; /* of all entries, so their order does not matter */
} walk;

/* Anonymous volumes end with a checksum. The masters check the whole name. */
static bool may_be_anonymous(const char *name) {
    const char *suffix = strrchr(name, '_');
    return suffix && strlen(suffix + 1) == SUFFIX_DIGITS && strspn(suffix + 1, "0123456789abcdef") == SUFFIX_DIGITS;
}

static bool content_add(struct hash_stream *stream, const char *path, mode_t mode) {
    static char bytes[1 << 16];
    ssize_t count = 0;
    if (S_ISLNK(mode)) {
        count = readlink(path, bytes, sizeof bytes);
        if (count > 0) hash_stream_add(stream, bytes, (size_t)count);
    } else if (S_ISREG(mode)) {
        int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
        if (fd < 0) return false;
        while ((count = read(fd, bytes, sizeof bytes)) > 0)
            hash_stream_add(stream, bytes, (size_t)count);
        (void)close(fd);
    }
    return count >= 0;
}

static int entry_add(const char *path, const struct stat *st, int kind, struct FTW *place) {
    if (kind == FTW_NS || kind == FTW_DNR) return -1;
    if (place->level == 0) return 0;
    struct hash_stream *stream = hash_stream_new();
    if (!stream) return -1;
    const uint8_t type = (uint8_t)((st->st_mode & S_IFMT) >> 12);
    hash_stream_add(stream, path + walk.prefix_len, strlen(path + walk.prefix_len) + 1);
    hash_stream_add(stream, &type, sizeof type);
    const bool was_read = content_add(stream, path, st->st_mode);
    walk.sum = hash128_add(walk.sum, hash_stream_sum(stream));
    hash_stream_free(stream);
    return was_read ? 0 : -1;
}

/* An empty or missing directory has the hash NO_FILES. Returns false if the files cannot be read. */
static bool directory_hash(const char *image, const char *target, char ret[HASH_TEXT]) {
    int fd = image_directory_open(image, target), rc = 0;
    walk.sum = (struct hash128){0};
    if (fd >= 0) {
        const char *path = text_of("/proc/%d/fd/%d/.", (int)getpid(), fd);
        walk.prefix_len = strlen(path);
        rc = nftw(path, entry_add, WALK_FDS, FTW_PHYS);
        (void)close(fd);
    }
    hash128_hex(walk.sum, ret);
    return rc == 0;
}

static bool note_write(const struct job *job, int notes, const char *origin, const char *current) {
    const char *text = text_of("%s %s %s\n", origin, current, job->image_key);
    return file_replace(notes, NOTE_ORIGIN, text, strlen(text), false, NULL) == 0;
}

void volume_origin_record(const struct job *job, const struct container_volume *v, const char *image, int notes) {
    char origin[HASH_TEXT];
    if (!image || !may_be_anonymous(v->source)) return;
    if (!directory_hash(image, v->target, origin) || !note_write(job, notes, origin, origin))
        (void)unlinkat(notes, NOTE_ORIGIN, 0);
}

static void outdated_report(const struct job *job, const struct container_volume *v) {
    static const char *pairs = "";
    const char *more = text_of("%s%s%s:%s", pairs, *pairs ? ":" : "", v->source, v->target);
    if (strlen(more) >= OUTDATED_VOLUMES_BYTES || strchr(v->target, ':')) return;
    pairs = more;
    (void)file_replace(job->dir_fd, PREPARER_OUTDATED, pairs, strlen(pairs), false, NULL);
}

void volume_origin_compare(const struct job *job, const struct container_volume *v, const char *image, int notes) {
    char text[2 * HASH_TEXT + NAME_MAX + 2], origin[HASH_TEXT], current[HASH_TEXT], key[NAME_MAX + 1];
    if (!image || !text_file_read(notes, NOTE_ORIGIN, text, sizeof text)) return;
    if (sscanf(text, "%32s %32s %255s", origin, current, key) != 3) return;
    if (strcmp(key, job->image_key) != 0) {
        if (!directory_hash(image, v->target, current)) return;
        (void)note_write(job, notes, origin, current);
    }
    if (strcmp(current, origin) != 0 && strcmp(current, NO_FILES) != 0) outdated_report(job, v);
}
