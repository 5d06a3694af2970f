/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/log/aside.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "consensus/log/wal_format.h"

#define NAMES_MAX   4096u        /* files in one round; the rest follow in the next */
#define AMPLE_BYTES (256u << 20) /* of free space, for a new log of the default size */
#define SET_MAX     9999u

struct listing {
    aside_filter selects; /* NULL: no names are wanted */
    void *ctx;
    char (*names)[DISK_NAME_MAX];
    size_t n;
    uint32_t last_set;
};

const char *aside_name_parse(const char *name, uint32_t *ret_set) {
    if (strncmp(name, ASIDE_PREFIX, strlen(ASIDE_PREFIX)) != 0) return NULL;
    const char *at = name + strlen(ASIDE_PREFIX);
    uint32_t set = 0;
    for (; *at >= '0' && *at <= '9' && set <= SET_MAX; at++)
        set = 10 * set + (uint32_t)(*at - '0');
    if (*at != '-' || set == 0 || set > SET_MAX) return NULL;
    *ret_set = set;
    return at + 1;
}

static void listing_add(void *data, const char *name) {
    struct listing *l = data;
    uint32_t set;
    if (aside_name_parse(name, &set) && set > l->last_set) l->last_set = set;
    if (l->selects && l->n < NAMES_MAX && strlen(name) < DISK_NAME_MAX && l->selects(l->ctx, name))
        memcpy(l->names[l->n++], name, strlen(name) + 1);
}

int aside_next_set(struct disk *disk, uint32_t *ret, struct err *err) {
    struct listing l = {0};
    int rc = disk_list(disk, listing_add, &l, err);
    *ret = l.last_set + 1;
    return rc;
}

static int file_move(struct disk *disk, const char *name, uint32_t set, struct err *err) {
    char to[DISK_NAME_MAX + 24];
    if (set > SET_MAX)
        return err_set(err, ERR_LIMIT, "too many old data sets (%u): move them out of the data directory", SET_MAX);
    (void)snprintf(to, sizeof to, ASIDE_PREFIX "%" PRIu32 "-%s", set, name);
    if (strlen(to) >= DISK_NAME_MAX) return err_set(err, ERR_LIMIT, "the name %s is too long", to);
    return disk_rename(disk, name, to, err);
}

static int files_clear(struct disk *disk, struct listing *l, bool deletes, struct err *err) {
    l->names = calloc(NAMES_MAX, DISK_NAME_MAX);
    if (!l->names) return err_set(err, ERR_NOMEM, "not enough memory to list the directory");
    int rc;
    do {
        l->n = 0;
        rc = disk_list(disk, listing_add, l, err);
        for (size_t i = 0; rc == 0 && i < l->n; i++)
            rc = deletes ? disk_remove(disk, l->names[i], err) : file_move(disk, l->names[i], l->last_set + 1, err);
        if (rc == 0 && l->n > 0) rc = disk_sync_dir(disk, err);
    } while (rc == 0 && l->n > 0);
    free(l->names);
    return rc;
}

int aside_move(struct disk *disk, aside_filter selects, void *ctx, struct err *err) {
    return files_clear(disk, &(struct listing){.selects = selects, .ctx = ctx}, false, err);
}

struct dispensable {
    uint32_t first_set;
    uint64_t last_seq;
};

static bool is_dispensable(void *ctx, const char *name) {
    const struct dispensable *d = ctx;
    uint32_t set;
    uint64_t seq;
    if (wal_segment_name_parse(name, &seq)) return seq > d->last_seq;
    return wal_spare_name_parse(name, &seq) ||
           (d->first_set != 0 && aside_name_parse(name, &set) && set >= d->first_set);
}

int aside_free_space(struct disk *disk, uint32_t first_set, uint64_t last_seq, struct err *err) {
    uint64_t free_bytes;
    int rc = disk_free_space(disk, &free_bytes, err);
    if (rc != 0) return rc;
    struct dispensable d = {first_set, free_bytes < AMPLE_BYTES ? last_seq : UINT64_MAX};
    return files_clear(disk, &(struct listing){.selects = is_dispensable, .ctx = &d}, true, err);
}
