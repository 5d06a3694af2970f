/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/task/launch.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "wire/protobuf.h"
#include "wire/resources_mesos.h"
#include "wire/task_labels.h"

#define ARENA_BYTES_MAX (16u << 20)
#define OLD_DRAIN_MS    10000 /* the default of x-drain for a service with ports */

static int keys_read(struct launch *l, const Conclave__Link__Launch *m, struct err *err) {
    const struct launch_id id = {m->launch->index, m->launch->n, m->launch->k};
    if (m->n_tasks == 0) return err_set(err, ERR_INVALID, "the launch request has no tasks");
    if (!id_valid(m->framework_id)) return err_set(err, ERR_INVALID, "malformed framework ID in the launch request");
    l->tasks = arena_alloc(&l->arena, m->n_tasks * sizeof *l->tasks);
    if (!l->tasks) return err_set(err, l->arena.error, "invalid task count %zu in the launch request", m->n_tasks);
    for (size_t i = 0; i < m->n_tasks; i++) {
        if (!record_id_valid(m->tasks[i]->task_id))
            return err_set(err, ERR_INVALID, "malformed task ID in the launch request");
        l->tasks[l->task_n++] = (struct launch_task){.key = {m->framework_id, m->tasks[i]->task_id, id}};
    }
    return 0;
}

static int task_read(struct launch *l, const Conclave__Link__LaunchTask *m, struct launch_task *ret) {
    ProtobufCMessage *info;
    bool executor = executor_id_of(m->task_id) != NULL;
    int rc = protobuf_parse(executor ? &mesos__v1__executor_info__descriptor : &mesos__v1__task_info__descriptor,
                            m->info.data, m->info.len, 0, &l->arena, &info, &l->fault);
    if (rc) return rc;
    if (executor)
        ret->executor = (Mesos__V1__ExecutorInfo *)info;
    else
        ret->group = task_group_take((Mesos__V1__TaskInfo *)info);
    ret->info = executor ? executor_as_task(ret->executor, &l->arena) : (Mesos__V1__TaskInfo *)info;
    if (!ret->info) return err_set(&l->fault, ERR_NOMEM, "The agent is out of memory");
    return resources_from_log(m->resources, &ret->resources, &l->fault);
}

static bool partition_aware(struct launch *l, const ProtobufCBinaryData *packed) {
    const Mesos__V1__FrameworkInfo *info =
        packed->len ? protobuf_load(&mesos__v1__framework_info__descriptor, packed->data, packed->len, &l->arena)
                    : NULL;
    for (size_t i = 0; info && i < info->n_capabilities; i++)
        if (info->capabilities[i]->type == MESOS__V1__FRAMEWORK_INFO__CAPABILITY__TYPE__PARTITION_AWARE) return true;
    return false;
}

static bool is_of_batch(const struct launch_task *task) {
    const Mesos__V1__Labels *labels = task->executor || task->info->executor ? NULL : task->info->labels;
    for (size_t i = 0; labels && i < labels->n_labels; i++)
        if (!strcmp(labels->labels[i]->key, LABEL_BATCH)) return true;
    return false;
}

/* Masters of the second release send no drain_ms. Their framework of services is the one without a FrameworkInfo. */
static void owner_read(struct launch *l, const Conclave__Link__Launch *m) {
    struct launch_task *task = &l->tasks[0];
    uint16_t port;
    task->batch = task->knows_gone = is_of_batch(task);
    if (task->batch) return;
    task->copy =
        m->has_drain_ms || (!m->has_framework_info && m->framework_name && !strcmp(m->framework_name, "services"));
    task->knows_gone = task->copy || partition_aware(l, &m->framework_info);
    task->drain_ms = m->drain_ms;
    if (task->copy && !m->has_drain_ms && resources_mesos_ports_of(&task->resources, &port, 1))
        task->drain_ms = OLD_DRAIN_MS;
}

static int content_read(struct launch *l, const Conclave__Link__Launch *m) {
    if (l->task_n > 1)
        return err_set(&l->fault, ERR_INVALID, "This agent does not yet support containers with multiple tasks");
    for (size_t i = 0; i < m->n_volumes; i++)
        if (m->volumes[i]->mark.len != 16)
            return err_set(&l->fault, ERR_INVALID, "The identity marker of volume %.100s is malformed",
                           m->volumes[i]->name);
    l->tasks[0].volumes = m->volumes;
    l->tasks[0].volume_n = m->n_volumes;
    l->tasks[0].storage = m->storage;
    l->tasks[0].storage_n = m->n_storage;
    l->tasks[0].routed_ports = m->routed_ports;
    l->tasks[0].routed_port_n = m->n_routed_ports;
    l->tasks[0].exposed_ports = m->exposed_ports;
    l->tasks[0].exposed_port_n = m->n_exposed_ports;
    l->tasks[0].reports_unopened = m->reports_unopened;
    l->tasks[0].attachment = m->attachment;
    l->tasks[0].framework_user = m->user;
    l->tasks[0].all_networks = m->all_networks;
    l->tasks[0].trusted = m->host_right || m->root_right;
    l->tasks[0].lease_ms = m->lease_ms;
    int rc = task_read(l, m->tasks[0], &l->tasks[0]);
    if (rc == 0) owner_read(l, m);
    if (rc == 0) rc = resources_from_log(m->resources, &l->resources, &l->fault);
    if (rc == 0 && !resources_equal(&l->resources, &l->tasks[0].resources))
        rc = err_set(&l->fault, ERR_INVALID, "The container's resources do not match the task's resources");
    return rc;
}

int launch_read(const uint8_t *message, size_t len, struct launch **ret, struct err *err) {
    struct launch *l = calloc(1, sizeof *l);
    ProtobufCMessage *parsed;
    if (!l) return err_set(err, ERR_NOMEM, "cannot allocate memory for the launch request");
    arena_init(&l->arena, ARENA_BYTES_MAX);
    int rc = protobuf_parse(&conclave__link__launch__descriptor, message, len, 0, &l->arena, &parsed, err);
    const Conclave__Link__Launch *m = (Conclave__Link__Launch *)parsed;
    if (rc == 0) rc = keys_read(l, m, err);
    uint8_t *copy = rc == 0 ? arena_alloc(&l->arena, len) : NULL;
    if (rc == 0 && !copy) rc = err_set(err, ERR_LIMIT, "invalid launch request size: %zu bytes", len);
    if (!copy) {
        launch_free(l);
        return rc;
    }
    memcpy(copy, message, len);
    l->message = copy;
    l->message_len = len;
    l->order = m;
    l->fence = m->fence;
    l->user = m->user;
    l->role = m->role ? m->role : "*";
    l->host_right = m->host_right;
    for (size_t i = 0; i < l->task_n; i++)
        l->tasks[i].role = m->role;
    rc = content_read(l, m);
    CHECK((rc != 0) == (l->fault.code != 0));
    *ret = l;
    return 0;
}

void launch_free(struct launch *l) {
    for (size_t i = 0; i < l->task_n; i++)
        resources_done(&l->tasks[i].resources);
    resources_done(&l->resources);
    arena_done(&l->arena);
    free(l);
}
