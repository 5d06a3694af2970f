/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/engine/pending_secrets.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/host/spawn.h"
#include "agent/shim/shim.h"
#include "wire/secrets/task_secrets.h"
#include "wire/protobuf.h"
#include "wire/task_labels.h"

#define PAYLOAD_ARENA (8u << 20)

void pending_secrets_drop(struct pending_secrets *held) {
    if (held->fd) (void)close(held->fd);
    explicit_bzero(held, sizeof *held);
}

/* Returns the bytes of the variables, and writes them unless `to` is NULL. */
static size_t variables_put(const Conclave__Secrets__Parcel *secrets, char *to) {
    size_t len = 0;
    for (size_t i = 0; i < secrets->n_items; i++) {
        const Conclave__Secrets__Item *item = secrets->items[i];
        if (item->use != ITEM_USE(VARIABLE)) continue;
        char *value = to ? stpcpy(stpcpy(to + len, item->target), "=") : NULL;
        if (value && item->value.len) memcpy(value, item->value.data, item->value.len);
        len += strlen(item->target) + 1 + item->value.len + 1;
    }
    return len;
}

/* Returns the descriptor, or -1 with errno. The buffer starts as zeros, so each variable ends with one. */
static int file_make(const Conclave__Secrets__Parcel *secrets, const uint8_t *payload, size_t len) {
    size_t variables = variables_put(secrets, NULL), size = SHIM_SECRETS_HEAD + variables + len;
    uint8_t *bytes = calloc(1, size);
    if (!bytes) return -1;
    store_u32(bytes, (uint32_t)variables);
    (void)variables_put(secrets, (char *)bytes + SHIM_SECRETS_HEAD);
    memcpy(bytes + SHIM_SECRETS_HEAD + variables, payload, len);
    int fd = spawn_secrets_open(bytes, size), sys = errno;
    explicit_bzero(bytes, size);
    free(bytes);
    errno = sys;
    return fd;
}

static void secrets_keep(struct pending_secrets *held, const Conclave__Secrets__Parcel *secrets, const uint8_t *payload,
                         size_t len) {
    int fd = secrets->failure ? 0 : file_make(secrets, payload, len);
    held->launch = (struct launch_id){secrets->launch->index, secrets->launch->n, secrets->launch->k};
    held->fd = fd < 0 ? 0 : fd;
    held->identity = secrets->identity;
    if (secrets->token) (void)snprintf(held->token, sizeof held->token, "%s", secrets->token);
    if (fd < 0) (void)err_sys(&held->failure, errno, "The agent cannot store the task's secrets");
    if (secrets->failure) (void)err_set(&held->failure, ERR_INVALID, "%.250s", secrets->failure);
    for (size_t i = 0; i < secrets->n_items; i++) {
        held->pulls |= secrets->items[i]->use == ITEM_USE(PULL);
        if (secrets->items[i]->value.len) explicit_bzero(secrets->items[i]->value.data, secrets->items[i]->value.len);
    }
}

int pending_secrets_take(struct pending_secrets *held, const uint8_t *payload, size_t len, struct err *err) {
    struct arena arena;
    ProtobufCMessage *message = NULL;
    pending_secrets_drop(held);
    arena_init(&arena, PAYLOAD_ARENA);
    int rc = protobuf_parse(&conclave__secrets__parcel__descriptor, payload, len, 0, &arena, &message, err);
    if (rc == 0) secrets_keep(held, (const Conclave__Secrets__Parcel *)message, payload, len);
    arena_done(&arena);
    return rc;
}

void pending_secrets_match(struct pending_secrets *held, const struct launch_id *id) {
    if (held->launch.index != id->index || held->launch.n != id->n || held->launch.k != id->k)
        pending_secrets_drop(held);
}

bool launch_needs_secrets(const struct launch_task *task) {
    struct task_secret named;
    size_t at = 0;
    if (executor_is_custom(task->info->executor) && !task->executor) return false;
    return task_secret_next(task->info->command, task->info->container, &at, &named) || *task_kept_files(task->info);
}

const char *pending_secrets_judge(struct pending_secrets *held, const struct launch_task *task) {
    pending_secrets_match(held, &task->key.launch);
    if (held->failure.code) return held->failure.text;
    if (held->fd || !launch_needs_secrets(task)) return NULL;
    return "The leader did not send the task's secrets: run conclave secret ls to check that they still exist";
}
