/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/task/status.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "mesos/v1/mesos.pb-c.h"
#include "wire/task_labels.h"
#include "wire/container_values.h"
#include "wire/executor_info.h"
#include "wire/protobuf.h"
#include "wire/restart/labels.h"
#include "wire/utf8.h"

#define REASON(name) MESOS__V1__TASK_STATUS__REASON__REASON_##name
static_assert((int)REASON_COMMAND_FAILED == (int)REASON(COMMAND_EXECUTOR_FAILED), "wire number");
static_assert((int)REASON_SHIM_LOST == (int)REASON(EXECUTOR_TERMINATED), "wire number");
static_assert((int)REASON_MEMORY_LIMIT == (int)REASON(CONTAINER_LIMITATION_MEMORY), "wire number");
static_assert((int)REASON_AGENT_RESTARTED == (int)REASON(AGENT_RESTARTED), "wire number");
static_assert((int)REASON_TASK_INVALID == (int)REASON(TASK_INVALID), "wire number");
static_assert((int)REASON_DISK_LIMIT == (int)REASON(CONTAINER_LIMITATION_DISK), "wire number");
static_assert((int)REASON_LAUNCH_FAILED == (int)REASON(CONTAINER_LAUNCH_FAILED), "wire number");
static_assert((int)REASON_CHECK == (int)REASON(TASK_CHECK_STATUS_UPDATED), "wire number");
static_assert((int)REASON_NOT_SUBSCRIBED == (int)REASON(EXECUTOR_REGISTRATION_TIMEOUT), "wire number");
static_assert((int)REASON_NOT_RESUBSCRIBED == (int)REASON(EXECUTOR_REREGISTRATION_TIMEOUT), "wire number");
static_assert((int)REASON_HEALTH_CHECK == (int)REASON(TASK_HEALTH_CHECK_STATUS_UPDATED), "wire number");
static_assert((int)REASON_KILLED_DURING_LAUNCH == (int)REASON(TASK_KILLED_DURING_LAUNCH), "wire number");
static_assert((int)REASON_HALT == (int)REASON(AGENT_DRAINING), "wire number");
static_assert((int)REASON_COMPLETION_TIME == (int)REASON(MAX_COMPLETION_TIME_REACHED), "wire number");

void container_id_make(const struct launch_key *key, char ret[CONTAINER_ID_TEXT]) {
    container_id_of(key->framework_id, key->launch.index, key->launch.n, key->launch.k, ret);
}

static uintptr_t unconst(const void *p) {
    return (uintptr_t)p; /* packing reads only, but the generated structs are not const */
}

/* Ids, source and container remain the agent's, so that an executor cannot speak for others. */
static void given_copy(Mesos__V1__TaskStatus *s, const Mesos__V1__TaskStatus *given) {
    s->message = given->message;
    s->has_reason = given->has_reason;
    s->reason = given->reason;
    s->has_data = given->has_data;
    s->data = given->data;
    s->labels = given->labels;
    s->check_status = given->check_status;
    if (given->has_timestamp && given->timestamp > 0 && given->timestamp < UINT32_MAX) s->timestamp = given->timestamp;
}

struct status_labels {
    Mesos__V1__Labels all;
    Mesos__V1__Label items[10 + PORT_FACTS], *list[10 + PORT_FACTS];
    char exit_status[12], local_restarts[12], failures[12], numbers[PORT_FACTS][8];
};

static void label_add(struct status_labels *l, const char *key, const char *value) {
    Mesos__V1__Label *label = l->list[l->all.n_labels] = &l->items[l->all.n_labels];
    mesos__v1__label__init(label);
    label->key = (char *)unconst(key);
    label->value = (char *)unconst(value);
    l->all.n_labels++;
}

/* Returns the labels, which lie in `room`, or NULL if there are none. */
static Mesos__V1__Labels *labels_make(const struct workload_update *update, const struct status_facts *facts,
                                      struct status_labels *room) {
    mesos__v1__labels__init(&room->all);
    room->all.labels = room->list;
    if (update->exit_status || facts->wait_status) {
        (void)snprintf(room->exit_status, sizeof room->exit_status, "%d",
                       facts->wait_status ? *facts->wait_status : update->exit_status);
        label_add(room, facts->wait_status ? EXECUTOR_EXIT_LABEL : TASK_EXIT_LABEL, room->exit_status);
    }
    if (facts->digest) label_add(room, IMAGE_DIGEST_LABEL, facts->digest);
    if (facts->image_volumes) label_add(room, LABEL_IMAGE_VOLUMES, facts->image_volumes);
    if (facts->temporary_volumes) label_add(room, LABEL_TEMPORARY_VOLUMES, "true");
    if (facts->image_check) label_add(room, LABEL_IMAGE_CHECK, "true");
    if (facts->setup_step) label_add(room, LABEL_SETUP_STEP, "true");
    if (facts->host_paths) label_add(room, LABEL_HOST_PATHS, facts->host_paths);
    if (facts->outdated_volumes) label_add(room, LABEL_OUTDATED_VOLUMES, facts->outdated_volumes);
    if (facts->local_restarts) {
        (void)snprintf(room->local_restarts, sizeof room->local_restarts, "%u", facts->local_restarts);
        (void)snprintf(room->failures, sizeof room->failures, "%u", facts->failures);
        label_add(room, LABEL_LOCAL_RESTARTS, room->local_restarts);
        label_add(room, LABEL_LOCAL_FAILURES, room->failures);
    }
    for (enum port_fact fact = 0; facts->port_report && fact < PORT_FACTS; fact++) {
        if (!facts->port_report->numbers[fact]) continue;
        (void)snprintf(room->numbers[fact], sizeof room->numbers[fact], "%u", facts->port_report->numbers[fact]);
        label_add(room, port_fact_label(fact), room->numbers[fact]);
    }
    return room->all.n_labels ? &room->all : NULL;
}

int status_make(const struct launch_key *key, const struct workload_update *update, const uint8_t uuid[16],
                const struct status_facts *facts, struct buf *ret) {
    char container[CONTAINER_ID_TEXT];
    container_id_make(
        &(struct launch_key){key->framework_id, key->task_id, facts->container ? *facts->container : key->launch},
        container);
    Mesos__V1__TaskID task_id = MESOS__V1__TASK_ID__INIT;
    Mesos__V1__AgentID agent_id = MESOS__V1__AGENT_ID__INIT;
    Mesos__V1__ExecutorID executor_id = MESOS__V1__EXECUTOR_ID__INIT;
    Mesos__V1__ContainerID container_id = MESOS__V1__CONTAINER_ID__INIT;
    Mesos__V1__ContainerStatus container_status = MESOS__V1__CONTAINER_STATUS__INIT;
    Mesos__V1__NetworkInfo network = MESOS__V1__NETWORK_INFO__INIT;
    Mesos__V1__NetworkInfo__IPAddress address = MESOS__V1__NETWORK_INFO__IPADDRESS__INIT;
    Mesos__V1__NetworkInfo *networks[] = {&network};
    Mesos__V1__NetworkInfo__IPAddress *addresses[] = {&address};
    struct status_labels labels;
    Mesos__V1__TaskStatus s = MESOS__V1__TASK_STATUS__INIT;

    task_id.value = executor_id.value = (char *)unconst(key->task_id);
    if (facts->executor_id) executor_id.value = (char *)unconst(facts->executor_id);
    agent_id.value = (char *)unconst(facts->agent_id);
    container_id.value = container;
    container_status.container_id = &container_id;
    container_status.has_executor_pid = facts->pid != 0;
    container_status.executor_pid = facts->pid;
    if (facts->ip) {
        address.ip_address = (char *)unconst(facts->ip);
        network.n_ip_addresses = 1;
        network.ip_addresses = addresses;
        container_status.n_network_infos = 1;
        container_status.network_infos = networks;
    }
    s.task_id = &task_id;
    s.state = (Mesos__V1__TaskState)update->state;
    if (*facts->agent_id) s.agent_id = &agent_id;
    s.executor_id = &executor_id;
    s.container_status = &container_status;
    s.has_source = 1;
    s.source = facts->by_agent ? MESOS__V1__TASK_STATUS__SOURCE__SOURCE_AGENT
                               : MESOS__V1__TASK_STATUS__SOURCE__SOURCE_EXECUTOR;
    s.has_timestamp = 1;
    s.timestamp = (double)facts->wall_ms / 1000.0;
    s.has_uuid = 1;
    s.uuid.data = (uint8_t *)unconst(uuid);
    s.uuid.len = 16;
    struct check_status check;
    if (facts->check) s.check_status = task_check_status(facts->check, &check);
    s.has_healthy = update->health != HEALTH_UNKNOWN;
    s.healthy = update->health == HEALTH_GOOD;
    char message[sizeof update->text];
    if (update->text[0]) s.message = utf8_repair(memcpy(message, update->text, sizeof message));
    s.labels = labels_make(update, facts, &labels);
    if (update->reason != REASON_NONE) {
        s.has_reason = 1;
        s.reason = (Mesos__V1__TaskStatus__Reason)update->reason;
    }
    s.has_data = facts->data != NULL;
    if (facts->data) s.data = (ProtobufCBinaryData){.data = facts->data->data, .len = facts->data->len};
    if (facts->given) given_copy(&s, facts->given);
    return protobuf_print(&s.base, ret);
}
