/* SPDX-License-Identifier: Apache-2.0
 * What a task owns outside its record. A million tasks pay for every byte, so each of them has at most two pieces:
 *
 *  - what is given at its launch and never changes, in one: the id with its NUL, the number of its role, then the
 *    canonical bytes of its resources from the first port on, behind their length; both numbers as varints;
 *  - until it is confirmed its TaskInfo, then its last status (task_status.c): a varint with its length, the bytes.
 *
 * Message and view are interned. A third such entry has the name with its NUL, and the bytes of the resources
 * before the first port. Copies of a service have all that in common. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/state_private.h"
#include "wire/canonical.h"

/* A varint of our own writing. */
static uint64_t take(const uint8_t **at) {
    const uint8_t *p = *at;
    uint64_t value = 0;
    for (unsigned shift = 0;; shift += 7) {
        value |= (uint64_t)(*p & 0x7f) << shift;
        if (*p++ < 0x80) break;
    }
    *at = p;
    return value;
}

/* ---- the id, the name and the resources ---- */

/* What stands behind its id. */
static const uint8_t *behind_id(const struct task *task) {
    return (const uint8_t *)task->id + strlen(task->id) + 1;
}

uint32_t task_role(const struct task *task) {
    const uint8_t *p = behind_id(task);
    return (uint32_t)take(&p);
}

static struct bytes own_bytes(const struct task *task) {
    const uint8_t *p = behind_id(task);
    (void)take(&p); /* its role */
    size_t len = (size_t)take(&p);
    return (struct bytes){(uint8_t *)(uintptr_t)p, len};
}

void task_resources_bytes(const struct task *task, struct bytes *ret_shared, struct bytes *ret_own) {
    size_t name = strlen(task->name) + 1;
    *ret_shared = (struct bytes){(uint8_t *)task->name + name, interned_len((uint8_t *)task->name) - name};
    *ret_own = own_bytes(task);
}

void task_launch_set(struct state *state, struct task *task, const char *id, uint32_t role, struct bytes name,
                     const struct resources *resources) {
    size_t len = strlen(id) + 1, size = resources_bytes_size(resources), shared = resources_bytes_shared(resources);
    uint8_t *common = scratch_reserve(state->scratch, name.len + 1 + size), *bytes = common + name.len + 1;
    CHECK(!task->id && shared <= size);
    if (name.len > 0) memcpy(common, name.data, name.len);
    common[name.len] = '\0';
    (void)resources_bytes_put(bytes, resources);
    task->name = (char *)interned_get(&state->interned, common, name.len + 1 + shared);
    task->id = blobs_get(&state->blobs,
                         len + canonical_varint_size(role) + canonical_varint_size(size - shared) + size - shared);
    memcpy(task->id, id, len);
    uint8_t *p = canonical_put_varint((uint8_t *)task->id + len, role);
    memcpy(canonical_put_varint(p, size - shared), bytes + shared, size - shared);
}

struct resources task_resources(const struct task *task) {
    struct bytes shared, own;
    struct resources ret;
    task_resources_bytes(task, &shared, &own);
    if (own.len == 0) {
        resources_bytes_load(shared.data, shared.len, &ret);
        return ret;
    }
    uint8_t room[256], *bytes = room;
    size_t size = shared.len + own.len;
    if (size > sizeof room) bytes = malloc(size);
    CHECK(bytes);
    memcpy(bytes, shared.data, shared.len);
    memcpy(bytes + shared.len, own.data, own.len);
    resources_bytes_load(bytes, size, &ret);
    if (bytes != room) free(bytes);
    return ret;
}

static void launch_done(struct state *state, struct task *task) {
    if (!task->id) return;
    struct bytes own = own_bytes(task); /* they end the piece that the id begins */
    blobs_put(&state->blobs, task->id, (size_t)(own.data - (uint8_t *)task->id) + own.len);
    interned_put(&state->interned, task->name);
    task->id = task->name = NULL;
}

/* ---- TaskInfo or status ---- */

struct bytes task_sent(const struct task *task) {
    if (!task->sent) return (struct bytes){0};
    const uint8_t *p = task->sent;
    size_t len = (size_t)take(&p);
    return (struct bytes){task->sent + (p - task->sent), len};
}

void task_sent_done(struct state *state, struct task *task) {
    size_t len = task_sent(task).len;
    blobs_put(&state->blobs, task->sent, canonical_varint_size(len) + len);
    task->sent = NULL;
    if (state->told.task == task) state->told.task = NULL;
}

void task_sent_set(struct state *state, struct task *task, const uint8_t *data, size_t len) {
    if (state->told.task == task) state->told.task = NULL;
    if (!task->sent || task_sent(task).len != len) { /* the next status is often as long as the last */
        task_sent_done(state, task);
        if (len == 0) return;
        task->sent = blobs_get(&state->blobs, canonical_varint_size(len) + len);
    }
    memcpy(canonical_put_varint(task->sent, len), data, len);
}

struct bytes task_info(const struct task *task) {
    struct bytes none = {0};
    return task->confirmed ? none : task_sent(task);
}

bool task_has_status(const struct task *task) {
    return task->confirmed && task->sent;
}

/* ---- all of it ---- */

struct bytes task_view(const struct task *task) {
    return (struct bytes){task->view, interned_len(task->view)};
}

uint64_t task_kill_grace_ms(const struct task *task) {
    return task->completed ? STATE_GRACE_DEFAULT : task->grace_or_seq;
}

uint64_t task_completed_seq(const struct task *task) {
    return task->completed ? task->grace_or_seq : 0;
}

void task_done(struct state *state, struct task *task) {
    launch_done(state, task);
    task_sent_done(state, task);
    interned_put(&state->interned, task->message);
    interned_put(&state->interned, task->view);
}
