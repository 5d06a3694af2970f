/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/backups/image_restores.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"
#include "scheduler/agents/images.h"
#include "scheduler/node/backup_secrets.h"
#include "scheduler/node/keyring.h"
#include "wire/utf8.h"

#define RUNNING_MAX   4
#define BACKOFF_STEPS 2 /* services are waiting, so the delay stays short */
#define SLICE_IMAGES  100

struct image_restore {
    struct backup_context *context;
    uint64_t image;
    uint64_t id;    /* of the running order, or 0 */
    uint32_t agent; /* of the last attempt */
    uint32_t attempts;
    uint64_t retry_ms;
    char error[BACKUP_ERROR_MAX + 1];
};

void image_restores_init(struct image_restores *restores, struct backup_context *context) {
    *restores = (struct image_restores){.context = context};
    slab_init(&restores->images, sizeof(struct image_restore));
}

void image_restores_clear(struct image_restores *restores) {
    slab_done(&restores->images);
    restores->running = 0;
}

/* `error` is NULL after a success. The delay then gives the agent time to report the image. */
static void attempt_end(struct image_restore *restore, const char *error) {
    const struct image *image = state_image(restore->context->lead->state, restore->image);
    restore->id = 0;
    restore->retry_ms = clock_mono_ms() + backup_retry_delay_ms(restore->attempts);
    if (restore->attempts < BACKOFF_STEPS) restore->attempts++;
    (void)snprintf(restore->error, sizeof restore->error, "%s", error ? error : "");
    (void)utf8_repair(restore->error);
    if (!image) return;
    agents_image_restore_note(restore->context->parts->agents, image, error != NULL);
    if (error) log_event(LOG_WARN, "image_restore_failed", "image=%s why=\"%s\"", image->name, restore->error);
}

static bool order_fill(void *ctx, struct arena *arena, Conclave__BackupLink__Order *order) {
    struct image_restore *restore = ctx;
    const struct leader *lead = restore->context->lead;
    const struct image_backup *backup = image_backup(lead->state, state_image(lead->state, restore->image));
    struct err err;
    order->kind = ORDER_KIND(RESTORE_IMAGE);
    order->digest = backup->digest;
    order->snapshot = backup->snapshot;
    order->has_bytes = true;
    order->bytes = backup->bytes;
    order->repository = backup_repository_open(keyring_keys(lead->keyring), state_backup_target(lead->state),
                                               backup->role, arena, &err);
    if (!order->repository) attempt_end(restore, err.text);
    return order->repository != NULL;
}

static bool is_needed(const struct backup_context *context, const struct image *image) {
    return image && agents_image_is_lost(context->parts->agents, image) && image_backup(context->lead->state, image);
}

static void lost_images_find(struct image_restores *restores) {
    for (unsigned n = 0; n < SLICE_IMAGES; n++) {
        const struct image *image = state_image_next(restores->context->lead->state, restores->cursor);
        restores->cursor = image ? image->number : 0;
        if (!image) return;
        if (slab_get(&restores->images, image->number) || !is_needed(restores->context, image)) continue;
        struct image_restore *restore = slab_put(&restores->images, image->number);
        restore->context = restores->context;
        restore->image = image->number;
    }
}

/* Each agent restores one image at a time. A retry goes to the next agent. */
static void attempt_start(struct image_restore *restore, const struct assignments *running) {
    const struct backup_context *context = restore->context;
    const struct image *image = state_image(context->lead->state, restore->image);
    const struct agent *agent = agents_image_target(context->parts->agents, image->role, image->name);
    if (restore->agent || !agent || !agents_can_back_up(context->parts->agents, agent->number))
        agent = backup_agent_after(&context->policy, context->lead->state, restore->agent);
    if (!agent) return;
    for (size_t i = 0; i < running->count; i++)
        if (running->items[i].fill == order_fill && running->items[i].agent == agent->number) return;
    restore->id = backups_random_id();
    restore->agent = agent->number;
}

/* The newest image goes first, because a service most likely waits for that one. */
void image_restores_assign(struct image_restores *restores, uint64_t now_ms, struct assignments *ret) {
    const struct backup_context *context = restores->context;
    struct image_restore *restore, *next = NULL;
    if (state_backup_target(context->lead->state)) lost_images_find(restores);
    restores->running = 0;
    for (uint64_t number = 0; (restore = slab_next(&restores->images, number, &number)); number++) {
        const struct image *image = state_image(context->lead->state, number);
        if (!is_needed(context, image)) {
            slab_drop(&restores->images, number);
        } else if (restore->id && agents_can_back_up(context->parts->agents, restore->agent)) {
            assignments_add(ret, (struct assignment){restore->agent, restore->id, order_fill, restore});
            restores->running++;
        } else {
            restore->id = 0;
            if (now_ms >= restore->retry_ms && !backups_are_in_maintenance(context->lead->state, image->role))
                next = restore;
        }
    }
    if (next && restores->running < RUNNING_MAX) attempt_start(next, ret);
}

void image_restores_status(struct image_restores *restores, uint32_t agent,
                           const Conclave__BackupLink__Status *status) {
    const char *error = status->error ? status->error : "unknown error";
    struct image_restore *restore;
    if (!status->id || status->state == ORDER_STATE(RUNNING)) return;
    for (uint64_t number = 0; (restore = slab_next(&restores->images, number, &number)); number++)
        if (restore->id == status->id && restore->agent == agent)
            attempt_end(restore, backups_status_failure(status) ? error : NULL);
}

const char *image_restores_error(const struct image_restores *restores, const struct image *image) {
    const struct image_restore *restore = slab_get(&restores->images, image->number);
    return restore && !restore->id && *restore->error ? restore->error : NULL;
}
