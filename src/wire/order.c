/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/order.h"

#include "base/check.h"
#include "wire/canonical.h"

/* Keys of proto/conclave/link.proto, and of LaunchId in proto/conclave/log.proto. */
enum { FENCE_CLUSTER_ID = 1 << 3 | 2, FENCE_INCARNATION = 2 << 3, FENCE_TERM = 3 << 3, FENCE_BEGAN_MS = 4 << 3 };
enum { ID_INDEX = 1 << 3, ID_N = 2 << 3, ID_K = 3 << 3 };
enum { TASK_ID = 1 << 3 | 2, TASK_INFO = 2 << 3 | 2, TASK_RESOURCES = 3 << 3 | 2 };
enum {
    ACK_FENCE = 1 << 3 | 2,
    ACK_FRAMEWORK_ID = 2 << 3 | 2,
    ACK_TASK_ID = 3 << 3 | 2,
    ACK_LAUNCH = 4 << 3 | 2,
    ACK_UUID = 5 << 3 | 2
};
enum {
    LAUNCH_FENCE = 1 << 3 | 2,
    LAUNCH_ID = 2 << 3 | 2,
    LAUNCH_FRAMEWORK_ID = 3 << 3 | 2,
    LAUNCH_USER = 4 << 3 | 2,
    LAUNCH_RESOURCES = 5 << 3 | 2,
    LAUNCH_TASK = 6 << 3 | 2,
    LAUNCH_ROLE = 12 << 3 | 2,
    LAUNCH_FRAMEWORK_NAME = 13 << 3 | 2,
    LAUNCH_FRAMEWORK_INFO = 14 << 3 | 2,
    LAUNCH_HOST_RIGHT = 20 << 3,
    LAUNCH_VOLUME = 21 << 3 | 2,
    LAUNCH_DRAIN_MS = 22 << 3,
    LAUNCH_IMAGE_DIGEST = 130 << 3 | 2,
    LAUNCH_ROOT_RIGHT = 131 << 3,
    LAUNCH_ATTACHMENT = 300 << 3 | 2,
    LAUNCH_ALL_NETWORKS = 520 << 3,
    LAUNCH_LEASE_MS = 530 << 3,
    LAUNCH_STORAGE = 540 << 3 | 2,
    LAUNCH_DENIED_SOCKETS = 694 << 3,
    LAUNCH_ROUTED_PORT = 770 << 3,
    LAUNCH_REPORTS_UNOPENED = 830 << 3,
    LAUNCH_EXPOSED_PORT = 831 << 3,
    LAUNCH_CPU_BINDING = 1240 << 3,
    LAUNCH_SAVED_IMAGE = 1590 << 3 | 2
};

#define CLUSTER_ID_BYTES 16
#define FIXED_MAX        (CLUSTER_ID_BYTES + 32 * CANONICAL_FIELD_MAX) /* all keys, lengths and numbers of an order */

/* ---- fields; one that is NULL is left out ---- */

static size_t text_size(const char *text) {
    return text ? strlen(text) : 0;
}

static uint8_t *text_put(uint8_t *p, uint32_t key, const char *text) {
    return text ? canonical_put_bytes(p, key, text, strlen(text)) : p;
}

static size_t message_size(const void *message) {
    return message ? protobuf_c_message_get_packed_size(message) : 0;
}

static uint8_t *message_put(uint8_t *p, uint32_t key, const void *message) {
    if (!message) return p;
    p = canonical_put_number(p, key, message_size(message));
    return p + protobuf_c_message_pack(message, p);
}

/* Fills in the length of a nested message, for which one byte was left before its content. */
static uint8_t *short_close(uint8_t *content, uint8_t *end) {
    CHECK(end - content < 0x80);
    content[-1] = (uint8_t)(end - content);
    return end;
}

static uint8_t *fence_put(uint8_t *p, uint32_t key, const Conclave__Link__Fence *fence) {
    uint8_t *content = canonical_put_number(p, key, 0);
    CHECK(fence->cluster_id.len == CLUSTER_ID_BYTES);
    p = canonical_put_bytes(content, FENCE_CLUSTER_ID, fence->cluster_id.data, CLUSTER_ID_BYTES);
    p = canonical_put_number(p, FENCE_INCARNATION, fence->incarnation);
    p = canonical_put_number(p, FENCE_TERM, fence->term);
    if (fence->has_began_ms) p = canonical_put_number(p, FENCE_BEGAN_MS, fence->began_ms);
    return short_close(content, p);
}

static uint8_t *id_put(uint8_t *p, uint32_t key, const Conclave__Log__LaunchId *id) {
    uint8_t *content = canonical_put_number(p, key, 0);
    p = canonical_put_number(content, ID_INDEX, id->index);
    p = canonical_put_number(p, ID_N, id->n);
    return short_close(content, canonical_put_number(p, ID_K, id->k));
}

static uint8_t *task_put(uint8_t *p, const Conclave__Link__LaunchTask *task, const uint8_t *resources, size_t len) {
    size_t id = strlen(task->task_id);
    size_t size = canonical_field_size(id) + canonical_field_size(task->info.len) + canonical_field_size(len);
    p = canonical_put_number(p, LAUNCH_TASK, size);
    p = canonical_put_bytes(p, TASK_ID, task->task_id, id);
    p = canonical_put_bytes(p, TASK_INFO, task->info.data, task->info.len);
    return canonical_put_bytes(p, TASK_RESOURCES, resources, len);
}

/* ---- orders ---- */

static size_t launch_bound(const Conclave__Link__Launch *l, size_t resources_len) {
    size_t bound = FIXED_MAX + 2 * resources_len + text_size(l->tasks[0]->task_id) + l->tasks[0]->info.len +
                   text_size(l->framework_id) + text_size(l->user) + text_size(l->role) + text_size(l->framework_name) +
                   text_size(l->image_digest) + text_size(l->saved_image) + message_size(l->attachment);
    for (size_t i = 0; i < l->n_volumes; i++)
        bound += CANONICAL_FIELD_MAX + message_size(l->volumes[i]);
    for (size_t i = 0; i < l->n_storage; i++)
        bound += CANONICAL_FIELD_MAX + message_size(l->storage[i]);
    bound += (l->n_routed_ports + l->n_exposed_ports + 3) * CANONICAL_FIELD_MAX;
    return bound + (l->has_framework_info ? l->framework_info.len : 0);
}

int order_launch_encode(const Conclave__Link__Launch *launch, const struct resources *resources, struct buf *ret) {
    CHECK(launch->n_tasks == 1 && launch->user);
    size_t taken_len = resources_bytes_size(resources), bound = launch_bound(launch, taken_len);
    uint8_t *begin = buf_reserve(ret, bound);
    if (!begin) return ret->max - ret->len < bound ? ERR_LIMIT : ERR_NOMEM;
    uint8_t *p = fence_put(begin, LAUNCH_FENCE, launch->fence);
    p = id_put(p, LAUNCH_ID, launch->launch);
    p = text_put(p, LAUNCH_FRAMEWORK_ID, launch->framework_id);
    p = text_put(p, LAUNCH_USER, launch->user);
    uint8_t *taken = canonical_put_number(p, LAUNCH_RESOURCES, taken_len);
    p = resources_bytes_put(taken, resources);
    p = task_put(p, launch->tasks[0], taken, taken_len);
    p = text_put(p, LAUNCH_ROLE, launch->role);
    p = text_put(p, LAUNCH_FRAMEWORK_NAME, launch->framework_name);
    if (launch->has_framework_info)
        p = canonical_put_bytes(p, LAUNCH_FRAMEWORK_INFO, launch->framework_info.data, launch->framework_info.len);
    if (launch->has_host_right) p = canonical_put_number(p, LAUNCH_HOST_RIGHT, launch->host_right != 0);
    for (size_t i = 0; i < launch->n_volumes; i++)
        p = message_put(p, LAUNCH_VOLUME, launch->volumes[i]);
    if (launch->has_drain_ms) p = canonical_put_number(p, LAUNCH_DRAIN_MS, launch->drain_ms);
    p = text_put(p, LAUNCH_IMAGE_DIGEST, launch->image_digest);
    if (launch->has_root_right) p = canonical_put_number(p, LAUNCH_ROOT_RIGHT, launch->root_right != 0);
    p = message_put(p, LAUNCH_ATTACHMENT, launch->attachment);
    if (launch->has_all_networks) p = canonical_put_number(p, LAUNCH_ALL_NETWORKS, launch->all_networks != 0);
    if (launch->has_lease_ms) p = canonical_put_number(p, LAUNCH_LEASE_MS, launch->lease_ms);
    for (size_t i = 0; i < launch->n_storage; i++)
        p = message_put(p, LAUNCH_STORAGE, launch->storage[i]);
    if (launch->has_denied_sockets) p = canonical_put_number(p, LAUNCH_DENIED_SOCKETS, launch->denied_sockets);
    for (size_t i = 0; i < launch->n_routed_ports; i++)
        p = canonical_put_number(p, LAUNCH_ROUTED_PORT, launch->routed_ports[i]);
    if (launch->has_reports_unopened)
        p = canonical_put_number(p, LAUNCH_REPORTS_UNOPENED, launch->reports_unopened != 0);
    for (size_t i = 0; i < launch->n_exposed_ports; i++)
        p = canonical_put_number(p, LAUNCH_EXPOSED_PORT, launch->exposed_ports[i]);
    if (launch->has_cpu_binding) p = canonical_put_number(p, LAUNCH_CPU_BINDING, launch->cpu_binding != 0);
    p = text_put(p, LAUNCH_SAVED_IMAGE, launch->saved_image);
    CHECK((size_t)(p - begin) <= bound);
    ret->len += (size_t)(p - begin);
    return 0;
}

int order_ack_encode(const Conclave__Link__Ack *ack, struct buf *ret) {
    size_t framework = strlen(ack->framework_id), task = strlen(ack->task_id);
    size_t bound = FIXED_MAX + framework + task + ack->uuid.len;
    uint8_t *begin = buf_reserve(ret, bound);
    if (!begin) return ret->max - ret->len < bound ? ERR_LIMIT : ERR_NOMEM;
    uint8_t *p = fence_put(begin, ACK_FENCE, ack->fence);
    p = canonical_put_bytes(p, ACK_FRAMEWORK_ID, ack->framework_id, framework);
    p = canonical_put_bytes(p, ACK_TASK_ID, ack->task_id, task);
    p = id_put(p, ACK_LAUNCH, ack->launch);
    p = canonical_put_bytes(p, ACK_UUID, ack->uuid.data, ack->uuid.len);
    CHECK((size_t)(p - begin) <= bound);
    ret->len += (size_t)(p - begin);
    return 0;
}
