/* SPDX-License-Identifier: Apache-2.0
 * Describes the losses that survey.c finds, and records their confirmation. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "scheduler/operations/removal/survey.h"

#define QUESTION_LOSSES_MAX 3

static const char *time_text(uint64_t wall_ms, char ret[32]) {
    const time_t seconds = (time_t)(wall_ms / 1000);
    struct tm tm;
    return gmtime_r(&seconds, &tm) && strftime(ret, 32, "%F %T UTC", &tm) ? ret : "an unknown time";
}

char *loss_text(const struct loss *l, struct arena *arena) {
    char time[32];
    switch (l->kind) {
    case LOSS_VOLUME:
        return builder_text(arena, "volume %.64s (%s)", l->name,
                            l->value ? "pass --restore to restore its backup" : "it has no backup");
    case LOSS_HOST_PATH:
        return builder_text(arena, "the files in host path %.100s", l->name);
    case LOSS_UNREPLICATED_WRITES:
        return builder_text(arena, "the writes to volume %.64s that its other replica lacks", l->name);
    case LOSS_WRITES_SINCE_BACKUP:
        return builder_text(arena, "the writes to volume %.64s since its backup of %s", l->name,
                            time_text(l->value, time));
    case LOSS_SET_ASIDE:
        return builder_text(arena, "the set-aside data of volume %.64s", l->name);
    case LOSS_POINTS:
        return builder_text(arena, "restore points of volume %.64s", l->name);
    case LOSS_IMAGE:
        return builder_text(arena, "the pushed image %.100s", l->name);
    case LOSS_REPLICA:
        return builder_text(arena, "the second replica of volume %.64s, which no other machine can take", l->name);
    case LOSS_TASKS:
        return builder_text(arena, "the running tasks of %.64s", l->name);
    case LOSS_TOLERANCE:
        break;
    }
    if (l->value) return builder_text(arena, "a vote, after which only %" PRIu64 " of the masters may fail", l->value);
    return builder_text(arena, "a vote, after which the failure of one more master stops the cluster");
}

char *losses_question(const char *host, const struct losses *losses, struct arena *arena) {
    char *list = loss_text(&losses->items[0], arena);
    for (size_t i = 1; i < losses->count && i < QUESTION_LOSSES_MAX; i++)
        list = builder_text(arena, "%s; %s", list, loss_text(&losses->items[i], arena));
    if (losses->count > QUESTION_LOSSES_MAX)
        list = builder_text(arena, "%s; and %zu more", list, losses->count - QUESTION_LOSSES_MAX);
    return builder_text(arena, "Removing %.64s loses %s. Continue?", host, list);
}

void losses_confirm(const struct losses *losses, uint64_t **keys, size_t *count, struct arena *arena) {
    uint64_t *merged = builder_alloc(arena, (*count + losses->count + 1) * sizeof *merged);
    size_t total = 0, old = 0;
    for (size_t i = 0; i < losses->count; i++) {
        while (old < *count && (*keys)[old] < losses->items[i].key)
            merged[total++] = (*keys)[old++];
        merged[total++] = losses->items[i].key;
    }
    while (old < *count)
        merged[total++] = (*keys)[old++];
    *keys = merged;
    *count = total;
}
