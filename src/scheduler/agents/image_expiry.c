/* SPDX-License-Identifier: Apache-2.0
 * Drops pushed images that nothing has named for image_keep_ms. The leader walks all versions, batches and tasks in
 * rounds, and then proposes only what has changed. So the time since which an image is unused outlives the leader, and
 * an image in use costs the log nothing. */
#include <string.h>

#include "base/clock.h"
#include "mesos/v1/mesos.pb-c.h"
#include "scheduler/agents/images.h"
#include "scheduler/agents/private.h"
#include "scheduler/state/backups/saved_images.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/services/stacks.h"
#include "wire/protobuf.h"

#define ROUND_MS       5000
#define TICK_WORK      2000 /* in looks at a record */
#define NAMING_WORK    100  /* of a search among the images, or of a proposal */
#define VIEW_ARENA_MAX (4u << 20)

static unsigned name_note(struct agents *a, const char *role, const struct pushed_reference *reference) {
    const struct image *image = state_image_meant(a->lead->state, role, reference);
    if (image) agents_image_soft(a, image->number)->named = true;
    return NAMING_WORK;
}

/* The view of an executor's record is its ExecutorInfo. */
static const Mesos__V1__ContainerInfo *container_of(const struct task *task, struct bytes view, struct arena *arena) {
    if (!task->is_executor) {
        const Mesos__V1__Task *whole = protobuf_load(&mesos__v1__task__descriptor, view.data, view.len, arena);
        return whole ? whole->container : NULL;
    }
    const Mesos__V1__ExecutorInfo *info =
        protobuf_load(&mesos__v1__executor_info__descriptor, view.data, view.len, arena);
    return info ? info->container : NULL;
}

static const char *image_of(const Mesos__V1__ContainerInfo *container) {
    const Mesos__V1__Image *image = container && container->mesos ? container->mesos->image : NULL;
    if (container && container->docker) return container->docker->image;
    return image && image->docker ? image->docker->name : NULL;
}

/* A copy is covered by its version, and a task of a batch by the batch. */
unsigned agents_image_task_note(struct agents *a, const struct task *task) {
    const struct state *state = a->lead->state;
    if (task->in_slot || task->in_batch || !task->holds || !state_image_next(state, 0)) return 0;
    const struct bytes view = task_view(task);
    if (!view.len || !memmem(view.data, view.len, PUSHED_HOST, strlen(PUSHED_HOST))) return 0;
    struct pushed_reference reference;
    struct arena arena;
    arena_init(&arena, VIEW_ARENA_MAX);
    const char *image = image_of(container_of(task, view, &arena));
    const struct image *used = image_is_pushed(image) && pushed_reference_read(image, &reference)
                                   ? state_image_meant(state, state_role(state, task_role(task))->name, &reference)
                                   : NULL;
    if (used) {
        struct image_soft *soft = agents_image_soft(a, used->number);
        soft->named = true;
        soft->task_until_round = a->images.expiry_rounds + 2;
    }
    arena_done(&arena);
    return NAMING_WORK;
}

/* Until its first round is complete, a leader does not know the tasks' images. */
bool agents_image_has_task(struct agents *a, const struct image *image) {
    return !a->images.expiry_rounds || a->images.expiry_rounds < agents_image_soft(a, image->number)->task_until_round;
}

/* Each of these looks at the record behind the cursor, and returns the work. At the end it sets the cursor to 0. */

static unsigned version_note(struct agents *a, const struct version *v, uint64_t *cursor) {
    struct pushed_reference reference;
    *cursor = v ? v->number : 0;
    if (v && spec_saved_digest(a->lead->state, v->parsed, version_pin(v))) {
        const struct image *saved = version_saved_image(a->lead->state, v);
        if (saved) agents_image_soft(a, saved->number)->named = true;
        return NAMING_WORK;
    }
    if (!v || !spec_names_image(v->parsed, v->digest, &reference)) return 0;
    return name_note(a, version_role(a->lead->state, v), &reference);
}

static unsigned version_look(struct agents *a, uint64_t *cursor) {
    return version_note(a, state_version_next(a->lead->state, *cursor), cursor);
}

static unsigned saved_version_look(struct agents *a, uint64_t *cursor) {
    return version_note(a, state_saved_version_next(a->lead->state, *cursor), cursor);
}

static unsigned batch_look(struct agents *a, uint64_t *cursor) {
    const struct batch *b = state_batch_next(a->lead->state, *cursor);
    struct pushed_reference reference;
    *cursor = b ? b->number : 0;
    if (!b || b->removed || !spec_names_image(b->parsed->spec, "", &reference)) return 0;
    return name_note(a, batch_role(a->lead->state, b), &reference);
}

static unsigned task_look(struct agents *a, uint64_t *cursor) {
    const struct task *task = state_task_next(a->lead->state, *cursor);
    *cursor = task ? task->number : 0;
    return task ? agents_image_task_note(a, task) : 0;
}

static unsigned image_judge(struct agents *a, uint64_t *cursor) {
    const struct image *image = state_image_next(a->lead->state, *cursor);
    *cursor = image ? image->number : 0;
    if (!image) return 0;
    struct image_soft *soft = agents_image_soft(a, image->number);
    uint64_t since_ms = image->unused_wall_ms;
    bool named = soft->named;
    soft->named = false;
    if (named == (since_ms != 0)) {
        (void)leader_propose(a->lead, NULL, COMMAND(image_use, .image = image->number, .used = named), NULL, NULL);
        return NAMING_WORK;
    }
    if (named || clock_wall_ms() < since_ms + state_image_keep_ms(a->lead->state)) return 0;
    (void)leader_propose(
        a->lead, NULL,
        COMMAND(image_remove, .image = image->number, .has_if_unused_wall_ms = true, .if_unused_wall_ms = since_ms),
        NULL, NULL);
    return TICK_WORK; /* Its apply walks the versions. */
}

void agents_image_expiry_tick(struct agents *a, uint64_t now_ms) {
    static unsigned (*const walks[])(struct agents * a, uint64_t * cursor) = {version_look, saved_version_look,
                                                                              batch_look, task_look, image_judge};
    struct agents_images *images = &a->images;
    uint64_t keep_ms = state_image_keep_ms(a->lead->state);
    if (now_ms < images->walk_due_ms || !state_image_next(a->lead->state, 0)) return;
    for (unsigned work = 0; work < TICK_WORK; work++) {
        work += walks[images->walk](a, &images->walked);
        if (images->walked || ++images->walk < sizeof walks / sizeof *walks) continue;
        images->walk = 0;
        images->expiry_rounds++;
        images->walk_due_ms = now_ms + (keep_ms < ROUND_MS ? keep_ms : ROUND_MS);
        return;
    }
}
