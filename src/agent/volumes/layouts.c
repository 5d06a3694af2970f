/* SPDX-License-Identifier: Apache-2.0
 * Reports the nested mounts of each volume, so that the leader knows them after their services have been removed. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/volumes/volumes_private.h"
#include "base/text_file.h"
#include "wire/arena.h"
#include "wire/utf8.h"

#define NOTE_BYTES_READ  8192         /* Later entries of a note are not reported. */
#define REPORT_BYTES_MAX (128u << 10) /* Further layouts are omitted, so that the inventory always fits. */

void volume_layout_refresh(struct volume *volume) {
    char path[VOLUME_PATH_BYTES + sizeof "/" NOTE_SUBPATHS], note[NOTE_BYTES_READ];
    size_t kept = 0;
    (void)snprintf(path, sizeof path, "%s/" NOTE_SUBPATHS, volume->place.notes);
    (void)text_file_read(volume->place.work_fd, path, note, sizeof note);
    for (const char *at = note, *end; (end = strchr(at, ':')); at = end + 1) {
        if (*at != SUBPATH_MOUNTED) continue;
        memmove(note + kept, at + 1, (size_t)(end - at));
        kept += (size_t)(end - at);
    }
    note[kept] = '\0';
    free(volume->subpaths);
    volume->subpaths = kept ? strdup(utf8_repair(note)) : NULL;
}

void layouts_describe(const struct volumes *v, struct arena *arena, Conclave__Link__Volumes *list) {
    size_t bytes = 0;
    list->layouts = arena_alloc(arena, v->n * sizeof *list->layouts);
    for (size_t i = 0; list->layouts && i < v->n; i++) {
        struct volume *volume = v->table[i];
        if (!volume->subpaths) continue;
        Conclave__Link__VolumeLayout *layout =
            ARENA_MESSAGE(arena, Conclave__Link__VolumeLayout, CONCLAVE__LINK__VOLUME_LAYOUT__INIT);
        if (!layout) return;
        layout->role = volume->role;
        layout->name = (char *)(uintptr_t)volume->name;
        layout->subpaths = volume->subpaths;
        bytes += protobuf_c_message_get_packed_size(&layout->base);
        if (bytes > REPORT_BYTES_MAX) return;
        list->layouts[list->n_layouts++] = layout;
    }
}
