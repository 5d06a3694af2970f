/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/store/task_table.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/task/status.h"
#include "base/check.h"

#define BUCKETS 4096

struct task_table {
    struct queue buckets[BUCKETS], kept_buckets[BUCKETS];
    struct queue all, kept, spare;
    size_t count, kept_n, spare_n;
};

struct task_table *task_table_new(void) {
    struct task_table *t = calloc(1, sizeof *t);
    if (!t) return NULL;
    for (size_t i = 0; i < BUCKETS; i++) {
        queue_init(&t->buckets[i]);
        queue_init(&t->kept_buckets[i]);
    }
    queue_init(&t->all);
    queue_init(&t->kept);
    queue_init(&t->spare);
    return t;
}

void task_table_free(struct task_table *t) {
    if (!t) return;
    while (!queue_empty(&t->all))
        task_table_remove(t, QUEUE_ENTRY(t->all.next, struct instance, in_table));
    while (!queue_empty(&t->kept))
        kept_drop(t, QUEUE_ENTRY(t->kept.next, struct kept, in_age));
    free(t);
}

struct instance *task_table_add(struct task_table *t, const struct launch_key *key, const char *path) {
    struct instance *task = calloc(1, sizeof *task);
    if (!task) return NULL;
    task->path = path ? strdup(path) : NULL;
    if ((path && !task->path) || launch_key_copy(&task->key, key) != 0) {
        free(task->path);
        free(task);
        return NULL;
    }
    task->grace_ms = UINT64_MAX;
    workload_init(&task->workload);
    updates_init(&task->updates);
    queue_init(&task->supervising.in_due);
    queue_init(&task->supervising.in_start);
    queue_init(&task->delivering.in_send);
    queue_init(&task->metering.in_measure);
    queue_init(&task->in_release);
    queue_push(&t->all, &task->in_table);
    queue_push(&t->buckets[launch_key_hash(key) % BUCKETS], &task->in_bucket);
    t->count++;
    return task;
}

void task_secrets_close(struct instance *task) {
    if (task->secrets_fd) (void)close(task->secrets_fd);
    task->secrets_fd = 0;
}

void task_table_remove(struct task_table *t, struct instance *task) {
    CHECK(!task->watch);
    queue_remove(&task->in_bucket);
    queue_remove(&task->in_table);
    queue_remove(&task->supervising.in_due);
    queue_remove(&task->supervising.in_start);
    queue_remove(&task->delivering.in_send);
    queue_remove(&task->metering.in_measure);
    queue_remove(&task->in_release);
    task_secrets_close(task);
    launch_key_done(&task->key);
    updates_done(&task->updates);
    resources_done(&task->resources);
    free(task->path);
    free(task->name);
    free(task->role);
    free(task->warning);
    free(task->checking.health);
    free(task->checking.check);
    free(task->parent);
    free(task);
    t->count--;
}

struct instance *task_table_find(const struct task_table *t, const struct launch_key *key) {
    const struct queue *bucket = &t->buckets[launch_key_hash(key) % BUCKETS];
    for (struct queue *at = bucket->next; at != bucket; at = at->next) {
        struct instance *task = QUEUE_ENTRY(at, struct instance, in_bucket);
        if (launch_key_equal(&task->key, key)) return task;
    }
    return NULL;
}

struct instance *task_table_next(const struct task_table *t, const struct instance *after) {
    struct queue *next = after ? after->in_table.next : t->all.next;
    return next == &t->all ? NULL : QUEUE_ENTRY(next, struct instance, in_table);
}

size_t task_table_count(const struct task_table *t) {
    return t->count;
}

struct resources task_table_used(const struct task_table *t) {
    struct resources used = {0};
    for (const struct instance *task = NULL; (task = task_table_next(t, task));)
        if (task->workload.state != WORKLOAD_ENDED) resources_sum_add(&used, &task->resources);
    return used;
}

uint64_t task_table_gpus(const struct task_table *t) {
    uint64_t held = 0;
    for (const struct instance *task = NULL; (task = task_table_next(t, task));)
        if (task->workload.state != WORKLOAD_ENDED) held |= task->cards;
    return held;
}

static struct kept *kept_find(const struct task_table *t, const struct launch_key *key) {
    const struct queue *bucket = &t->kept_buckets[launch_key_hash(key) % BUCKETS];
    for (struct queue *at = bucket->next; at != bucket; at = at->next) {
        struct kept *k = QUEUE_ENTRY(at, struct kept, in_bucket);
        if (launch_key_equal(&k->key, key)) return k;
    }
    return NULL;
}

int kept_add(struct task_table *t, const struct launch_key *key, const char *path, uint64_t ended_wall_ms, bool spare) {
    struct kept *old = kept_find(t, key);
    if (old) kept_drop(t, old);
    struct kept *k = calloc(1, sizeof *k);
    if (!k) return ERR_NOMEM;
    k->path = strdup(path);
    if (!k->path || launch_key_copy(&k->key, key) != 0) {
        free(k->path);
        free(k);
        return ERR_NOMEM;
    }
    k->ended_wall_ms = ended_wall_ms;
    queue_push(&t->kept, &k->in_age);
    queue_push(&t->kept_buckets[launch_key_hash(key) % BUCKETS], &k->in_bucket);
    t->kept_n++;
    k->spare = spare;
    queue_init(&k->in_spare);
    if (spare) queue_push(&t->spare, &k->in_spare);
    t->spare_n += spare;
    return 0;
}

struct kept *kept_oldest(const struct task_table *t) {
    return queue_empty(&t->kept) ? NULL : QUEUE_ENTRY(t->kept.next, struct kept, in_age);
}

struct kept *kept_least_wanted(const struct task_table *t) {
    return t->spare_n > t->kept_n / 2 ? QUEUE_ENTRY(t->spare.next, struct kept, in_spare) : kept_oldest(t);
}

void kept_drop(struct task_table *t, struct kept *k) {
    t->spare_n -= k->spare;
    queue_remove(&k->in_spare);
    queue_remove(&k->in_age);
    queue_remove(&k->in_bucket);
    launch_key_done(&k->key);
    free(k->path);
    free(k);
    t->kept_n--;
}

size_t kept_count(const struct task_table *t) {
    return t->kept_n;
}

struct kept *kept_next(const struct task_table *t, const struct kept *after) {
    struct queue *next = after ? after->in_age.next : t->kept.next;
    return next == &t->kept ? NULL : QUEUE_ENTRY(next, struct kept, in_age);
}

/* A task counts as newer than an executor of the same name that was launched with it. */
static bool newer(const struct launch_key *key, const struct launch_key *than) {
    if (!than) return true;
    const struct launch_id *a = &key->launch, *b = &than->launch;
    if (a->index != b->index) return a->index > b->index;
    if (a->n != b->n) return a->n > b->n;
    if (strcmp(key->task_id, than->task_id) != 0) return !executor_id_of(key->task_id);
    return a->k > b->k;
}

static bool is_named(const struct launch_key *key, const char *framework_id, const char *task_id,
                     const char *container) {
    char id[CONTAINER_ID_TEXT];
    if (strcmp(launch_key_name(key), task_id) != 0 || strcmp(key->framework_id, framework_id) != 0) return false;
    container_id_make(key, id);
    return !container || strcmp(id, container) == 0;
}

const char *task_table_path(const struct task_table *t, const char *framework_id, const char *task_id,
                            const char *container) {
    const char *path = NULL;
    const struct launch_key *best = NULL;
    uint64_t slot = launch_key_hash(&(struct launch_key){framework_id, task_id, {0}}) % BUCKETS;
    for (struct queue *at = t->buckets[slot].next; at != &t->buckets[slot]; at = at->next) {
        struct instance *task = QUEUE_ENTRY(at, struct instance, in_bucket);
        if (!task->path || !is_named(&task->key, framework_id, task_id, container) || !newer(&task->key, best))
            continue;
        best = &task->key;
        path = task->path;
    }
    for (struct queue *at = t->kept_buckets[slot].next; at != &t->kept_buckets[slot]; at = at->next) {
        struct kept *k = QUEUE_ENTRY(at, struct kept, in_bucket);
        if (!is_named(&k->key, framework_id, task_id, container) || !newer(&k->key, best)) continue;
        best = &k->key;
        path = k->path;
    }
    return path;
}
