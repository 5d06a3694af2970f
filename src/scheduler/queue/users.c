/* SPDX-License-Identifier: Apache-2.0
 * Gives the batches of each role, user and priority one lane of the pool, and charges that lane for their tasks. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/queue/private.h"

static struct queue_user *user_at(uint64_t value) {
    return (struct queue_user *)(uintptr_t)value;
}

static bool has_key(const void *ctx, const void *key, uint64_t value) {
    (void)ctx;
    return memcmp(&user_at(value)->key, key, sizeof(struct user_key)) == 0;
}

static void user_join(struct batch_queue *q, struct entry *e, const struct batch *batch) {
    struct user_key key = {.framework = batch->framework, .priority = batch->parsed->priority};
    const char *name = batch_user(batch);
    const size_t len = strlen(name);
    memcpy(key.name, name, len < sizeof key.name ? len : sizeof key.name);
    const uint64_t hash = hash64_of(&key, sizeof key);
    e->user = user_at(map_get(&q->users, hash, has_key, NULL, &key));
    if (!e->user) {
        e->user = malloc(sizeof *e->user);
        CHECK(e->user);
        *e->user = (struct queue_user){.key = key, .id = e->number, .lane = batch_lane_new(q->view.pool, key.priority)};
        map_put(&q->users, hash, (uintptr_t)e->user);
    }
    e->user->members++;
    e->task_size = resources_size(&batch->policy.need.amounts);
}

void queue_user_charge(struct entry *e, uint32_t tasks) {
    if (tasks != e->charged) batch_lane_charge(e->user->lane, &e->task_size, (int64_t)tasks - e->charged);
    e->charged = tasks;
}

void queue_user_follow(struct batch_queue *q, struct entry *e, const struct batch *batch) {
    if (!e->user) user_join(q, e, batch);
    queue_user_charge(e, batch->running + (uint32_t)e->granted.count);
}

void queue_user_leave(struct batch_queue *q, struct entry *e) {
    struct queue_user *user = e->user;
    if (!user) return;
    queue_user_charge(e, 0);
    e->user = NULL;
    if (--user->members > 0) return;
    CHECK(map_drop(&q->users, hash64_of(&user->key, sizeof user->key), (uintptr_t)user));
    batch_lane_free(user->lane);
    free(user);
}
