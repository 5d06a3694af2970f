/* SPDX-License-Identifier: Apache-2.0
 * Which task has which volume. A writer's container begins with the file PREPARER_WAIT, and its preparer mounts nothing
 * while that exists. The agent removes it when no other task of that writer has a process left. So a writer's place in
 * line survives the agent, and does not depend on what the other task's shim can do. A task that wants a volume
 * to be replicated, or plain again, waits in the same way. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/common/preparer.h"
#include "agent/shim/shim.h"
#include "agent/volumes/point_space.h"
#include "agent/volumes/volumes_private.h"
#include "agent/volumes/writers.h"
#include "base/log.h"
#include "wire/container_request.h"
#include "wire/task_labels.h"

struct claim_item {
    struct volume *volume;
    bool writes;
    char *writer; /* owned; NULL: the launch names none */
    struct side_want want;
};

struct volume_claim {
    struct queue in_all;
    struct volumes *owner;
    struct instance *task;
    bool watched;
    bool waits;          /* PREPARER_WAIT exists */
    bool fails;          /* and tells the preparer to fail */
    uint64_t waits_hash; /* of its text */
    struct writer_pause pause;
    size_t n;
    struct claim_item items[];
};

/* ---- what a launch asks for ---- */

static const char *role_of(const struct launch_task *launched) {
    return launched->role ? launched->role : "*";
}

static bool is_on_storage(const struct launch_task *launched, const char *name) {
    for (size_t i = 0; i < launched->storage_n; i++)
        if (strcmp(launched->storage[i]->name, name) == 0) return true;
    return false;
}

/* Leaves only the named volumes of this machine in the request. The task of a custom executor has no container. */
static size_t named_read(const struct launch_task *launched, struct container_request *ret) {
    const Mesos__V1__TaskInfo *info = launched->info;
    size_t n = 0;
    if (!info->container || executor_is_custom(info->executor)) return 0;
    if (container_request_read(info->container, ret, NULL) != 0) return 0;
    for (size_t i = 0; i < ret->volume_n; i++)
        if (ret->volumes[i].kind == VOLUME_NAMED && !is_on_storage(launched, ret->volumes[i].source))
            ret->volumes[n++] = ret->volumes[i];
    return n;
}

static const Conclave__Link__VolumeUse *use_of(const struct launch_task *launched, const char *name) {
    for (size_t i = 0; i < launched->volume_n; i++)
        if (strcmp(launched->volumes[i]->name, name) == 0) return launched->volumes[i];
    return NULL;
}

static struct volume_precondition precondition_of(const struct launch_task *launched, const char *name) {
    const Conclave__Link__VolumeUse *use = use_of(launched, name);
    return use ? (struct volume_precondition){(int)use->expect, use->mark.data, use->generation}
               : (struct volume_precondition){0};
}

static struct side_want want_of(const Conclave__Link__VolumeUse *use) {
    struct side_want want = {.given = use && use->has_replicated, .replicated = use && use->replicated};
    if (want.given && use->mark.len == sizeof want.mark) memcpy(want.mark, use->mark.data, sizeof want.mark);
    return want;
}

/* ---- checking a launch ---- */

/* A task that does not wait for the side can have it only if it serves now. */
static int side_admit(const struct volume *volume, const struct replica_standing *side,
                      const Conclave__Link__VolumeUse *use, char ret_why[WORKLOAD_TEXT_MAX]) {
    const struct side_want want = want_of(use);
    if (side->filled && use && !uuid_same(use->mark.data, side->mark))
        volume_refusal_of(volume->owner, volume, VOLUME_IS_ANOTHER, ret_why, WORKLOAD_TEXT_MAX);
    else if (!want.given && !side->serves)
        side_refusal(volume, side, ret_why, WORKLOAD_TEXT_MAX);
    else
        return 0;
    return ERR_FORBIDDEN;
}

/* Whether the side belongs to a removed volume of the same name, and the task will wait until it is gone. */
static bool side_is_outwaited(const struct replica_standing *side, const Conclave__Link__VolumeUse *use) {
    return side->removing && use && (use->writer || use->has_replicated) && !uuid_same(use->mark.data, side->mark);
}

static int provision(const struct volumes *v, struct volume *volume, const struct volume_precondition *expected,
                     bool writes, bool watched, struct err *err) {
    enum volume_verdict verdict;
    if (watched && !expected->expect) writes = false; /* until its file changes */
    int rc = volume_adopt(volume, expected, &verdict, err);
    if (rc == 0 && verdict == VOLUME_MAKE) {
        struct volume_mark mark;
        if (expected->expect) mark = volume_mark_of(volume, MARK_KEPT, expected->id, expected->generation);
        rc = volume_make(&volume->place, expected->expect ? &mark : NULL, !writes && v->level >= 2, err);
    }
    if (rc == 0 && writes) volume_note_drop(&volume->place, NOTE_UNWRITTEN);
    if (rc == 0 && watched && !writes) rc = volume_watch_begin(volume, err);
    return rc ? rc : volume_refresh(volume, err);
}

/* Without `act` it only judges. */
static int admit(struct volumes *v, const struct launch_task *launched, const struct container_volume *mount, bool act,
                 char ret_why[WORKLOAD_TEXT_MAX]) {
    struct err err = {0};
    struct volume *volume = volume_get(v, role_of(launched), mount->source);
    const struct volume_precondition expected = precondition_of(launched, mount->source);
    struct replica_standing side = {0};
    int rc = volume ? volume_refresh(volume, &err) : err_set(&err, ERR_NOMEM, "the agent is out of memory");
    if (rc == 0 && volume_side(volume, &side)) {
        const Conclave__Link__VolumeUse *use = use_of(launched, mount->source);
        if (side_is_outwaited(&side, use))
            side.filled = false;
        else
            rc = side_admit(volume, &side, use, ret_why);
        if (rc) return rc;
    }
    if (rc == 0) {
        enum volume_verdict verdict = side.filled ? VOLUME_USE : volume_judge(&volume->state, &expected);
        if (volume_in_transfer(v, volume, !mount->read_only)) verdict = VOLUME_IS_IN_TRANSFER;
        if (verdict >= VOLUME_IS_MISSING) {
            volume_refusal_of(v, volume, verdict, ret_why, WORKLOAD_TEXT_MAX);
            return ERR_FORBIDDEN;
        }
    }
    bool watched = label_list_has(task_kept_files(launched->info), mount->source);
    if (rc == 0 && act && !side.filled) rc = provision(v, volume, &expected, !mount->read_only, watched, &err);
    if (rc) (void)snprintf(ret_why, WORKLOAD_TEXT_MAX, "Cannot use the volume %.200s: %s", mount->source, err.text);
    return rc;
}

int volumes_admit(struct volumes *v, const struct launch_task *launched, char ret_why[WORKLOAD_TEXT_MAX]) {
    struct container_request request;
    size_t n = named_read(launched, &request);
    int rc = 0;
    for (int act = 0; act <= 1; act++) /* If one volume is refused, no other is made. */
        for (size_t i = 0; rc == 0 && i < n; i++)
            rc = admit(v, launched, &request.volumes[i], act, ret_why);
    if (rc) volumes_report(v);
    return rc;
}

/* ---- one task of a writer at a time ---- */

/* A task that was launched before the cluster kept its volumes has no writer's name, but its id tells whose it is. */
static bool writes_as(const struct volume_claim *other, const struct volume_claim *claim,
                      const struct claim_item *mine) {
    for (const struct claim_item *its = other->items; its < other->items + other->n; its++) {
        if (its->volume != mine->volume) continue;
        if (its->writer ? strcmp(its->writer, mine->writer) == 0
                        : its->writes && task_is_of_writer(other->task->key.task_id, mine->writer) &&
                              strcmp(other->task->key.framework_id, claim->task->key.framework_id) == 0)
            return true;
    }
    return false;
}

static bool writes_paused_volume(const struct volume_claim *claim) {
    for (size_t i = 0; i < claim->n; i++)
        if (claim->items[i].writes && claim->items[i].volume->pausing) return true;
    return false;
}

/* Returns false if nobody is in the claim's way. */
static bool wait_reason(const struct volume_claim *claim, char *ret, size_t size) {
    const struct queue *all = &claim->owner->claims;
    if (writes_paused_volume(claim)) {
        (void)snprintf(ret, size, "Waiting for a volume snapshot to finish");
        return true;
    }
    for (const struct claim_item *mine = claim->items; mine < claim->items + claim->n; mine++) {
        if (mine->writes && predecessor_is_leaving(mine->volume)) {
            (void)snprintf(ret, size, "Waiting for the earlier data of the volume %.80s to move to another machine",
                           mine->volume->name);
            return true;
        }
        for (const struct queue *at = all->next; mine->writer && at != all; at = at->next) {
            const struct volume_claim *other = QUEUE_ENTRY(at, struct volume_claim, in_all);
            if (other->waits || !writes_as(other, claim, mine)) continue;
            (void)snprintf(ret, size, "Waiting for task %.100s to exit, because it writes to the volume %.80s",
                           other->task->key.task_id, mine->volume->name);
            return true;
        }
    }
    return false;
}

/* Returns the worst that the claim's volumes say. */
static enum side_wait sides_wait(struct volume_claim *claim, char *ret, size_t size) {
    enum side_wait worst = SIDE_GOES_ON;
    for (struct claim_item *item = claim->items; item < claim->items + claim->n && worst != SIDE_FAILS; item++) {
        enum side_wait wait = side_wait_of(item->volume, &item->want, ret, size);
        if (wait > worst) worst = wait;
    }
    return worst;
}

static void fail(struct volume_claim *claim, const char *why) {
    char text[WORKLOAD_TEXT_MAX];
    (void)snprintf(text, sizeof text, PREPARER_WAIT_FAILS "%.250s", why);
    claim->fails = container_dir_text_write(claim->owner->options.store->work_fd, claim->task->path, PREPARER_WAIT,
                                            text, NULL) == 0;
}

static void grant(struct volume_claim *claim) {
    char text[CONTAINER_PATH_MAX + sizeof "/" PREPARER_WAIT];
    int work_fd = claim->owner->options.store->work_fd;
    enum side_wait wait = sides_wait(claim, text, sizeof text);
    if (wait == SIDE_FAILS) fail(claim, text);
    if (wait == SIDE_FAILS || !claim->watched) return;
    if (wait == SIDE_GOES_ON && !wait_reason(claim, text, sizeof text)) {
        (void)snprintf(text, sizeof text, "%s/" PREPARER_WAIT, claim->task->path);
        claim->waits = unlinkat(work_fd, text, 0) != 0 && errno != ENOENT;
        return;
    }
    uint64_t hash = hash64_of(text, strlen(text));
    if (hash == claim->waits_hash) return;
    claim->waits_hash = hash;
    log_event(LOG_INFO, "writer_waits", "task=%s %s", claim->task->key.task_id, text);
    (void)container_dir_text_write(work_fd, claim->task->path, PREPARER_WAIT, text, NULL);
}

void claims_grant(struct volumes *v) {
    for (struct queue *at = v->claims.next; v->recovered && at != &v->claims; at = at->next) {
        struct volume_claim *claim = QUEUE_ENTRY(at, struct volume_claim, in_all);
        if (claim->waits && !claim->fails) grant(claim);
    }
}

bool claims_hold(const struct volumes *v, const struct volume *volume) {
    for (const struct queue *at = v->claims.next; volume->users && at != &v->claims; at = at->next) {
        const struct volume_claim *claim = QUEUE_ENTRY(at, struct volume_claim, in_all);
        for (size_t i = 0; !claim->waits && i < claim->n; i++)
            if (claim->items[i].volume == volume) return true;
    }
    return false;
}

void volumes_recovered(struct volumes *v) {
    v->recovered = true;
    claims_grant(v);
}

/* ---- a task's life ---- */

static void claim_free(struct volume_claim *claim) {
    for (struct claim_item *item = claim->items; item < claim->items + claim->n; item++) {
        item->volume->users--;
        item->volume->writers -= item->writes;
        free(item->writer);
    }
    queue_remove(&claim->in_all);
    claim->task->claim = NULL;
    free(claim->pause.group);
    free(claim);
}

static bool was_told_to_fail(int work_fd, const struct instance *task) {
    char text[WORKLOAD_TEXT_MAX];
    return container_dir_text(work_fd, task->path, PREPARER_WAIT, text, sizeof text) == 0 &&
           *text == *PREPARER_WAIT_FAILS;
}

int volumes_claim(struct volumes *v, struct instance *task, const struct launch_task *launched) {
    struct container_request request;
    size_t n = named_read(launched, &request);
    if (n == 0) return 0;
    struct volume_claim *claim = calloc(1, sizeof *claim + n * sizeof *claim->items);
    if (!claim) return ERR_NOMEM;
    claim->owner = v;
    claim->task = task;
    claim->waits = container_dir_has(v->options.store->work_fd, task->path, PREPARER_WAIT);
    claim->fails = claim->waits && was_told_to_fail(v->options.store->work_fd, task);
    task->claim = claim;
    queue_push(&v->claims, &claim->in_all);
    for (const struct container_volume *mount = request.volumes; mount < request.volumes + n; mount++) {
        const Conclave__Link__VolumeUse *use = use_of(launched, mount->source);
        struct claim_item item = {volume_get(v, role_of(launched), mount->source), !mount->read_only, NULL,
                                  want_of(use)};
        if (item.volume && use && use->writer) item.writer = strdup(use->writer);
        if (!item.volume || (use && use->writer && !item.writer)) {
            claim_free(claim);
            return ERR_NOMEM;
        }
        struct replica_standing side;
        item.want.came_late = volume_side(item.volume, &side) && side.conversion_failed;
        item.volume->users++;
        item.volume->writers += item.writes;
        claim->items[claim->n++] = item;
    }
    writer_pause_init(&claim->pause, v->options.store->work_fd, task);
    if (claim->waits || !writes_paused_volume(claim)) return 0;
    claim->waits = true;
    int rc = container_dir_text_write(v->options.store->work_fd, task->path, PREPARER_WAIT, "", NULL);
    if (rc) claim_free(claim);
    return rc;
}

void volumes_task_watched(struct instance *task) {
    struct volume_claim *claim = task->claim;
    if (!claim) return;
    claim->watched = true;
    uint64_t capabilities;
    if (container_dir_capabilities(claim->owner->options.store->work_fd, task->path, &capabilities) &&
        !(capabilities & SHIM_LOCKS_VOLUMES))
        log_event(LOG_INFO, "older_shim",
                  "task=%s the shim does not lock volumes, so only the agent tracks this task's volume use",
                  task->key.task_id);
    claims_grant(claim->owner);
    replicas_wake(claim->owner->replicas);
    volumes_report(claim->owner);
}

static void claim_refresh(const struct volume_claim *claim) {
    for (const struct claim_item *item = claim->items; item < claim->items + claim->n; item++) {
        (void)volume_refresh(item->volume, NULL);
        if (item->writes) claim->owner->on_writer(item->volume, claim->task);
    }
}

void volumes_task_up(struct instance *task) {
    if (!task->claim) return;
    claim_refresh(task->claim);
    volumes_report(task->claim->owner);
}

void volumes_task_ended(struct instance *task) {
    if (!task->claim) return;
    struct volumes *v = task->claim->owner;
    claim_refresh(task->claim);
    claim_free(task->claim);
    claims_grant(v);
    replicas_wake(v->replicas);
    orders_run(v);
    volumes_report(v);
}

void claims_free(struct volumes *v) {
    for (struct queue *at = v->claims.next, *next; at != &v->claims; at = next) {
        next = at->next;
        claim_free(QUEUE_ENTRY(at, struct volume_claim, in_all));
    }
}

static bool is_of_service(const struct volume_claim *claim, const char *service) {
    size_t len = strlen(service);
    return claim->task->copy && !strncmp(claim->task->key.task_id, service, len) &&
           claim->task->key.task_id[len] == '.';
}

/* The first pass marks the volumes and the second counts them, so that one which copies share counts once. */
uint64_t volumes_service_bytes(const struct volumes *v, const char *service) {
    uint64_t bytes = 0;
    for (int pass = 0; pass < 2; pass++)
        for (struct queue *at = v->claims.next; at != &v->claims; at = at->next) {
            const struct volume_claim *claim = QUEUE_ENTRY(at, struct volume_claim, in_all);
            for (size_t i = 0; i < claim->n && is_of_service(claim, service); i++) {
                struct volume *volume = claim->items[i].volume;
                if (pass == 1 && volume->uncounted) bytes += volume->bytes;
                volume->uncounted = pass == 0;
            }
        }
    return bytes;
}

struct writer_pause *claim_pause(const struct instance *task) {
    return task->claim ? &task->claim->pause : NULL;
}

const struct instance *claims_next_writer(const struct volume *volume, const struct instance *after) {
    const struct queue *all = &volume->owner->claims;
    for (const struct queue *at = after ? after->claim->in_all.next : all->next; at != all; at = at->next) {
        const struct volume_claim *claim = QUEUE_ENTRY(at, struct volume_claim, in_all);
        for (size_t i = 0; !claim->waits && i < claim->n; i++)
            if (claim->items[i].volume == volume && claim->items[i].writes) return claim->task;
    }
    return NULL;
}
