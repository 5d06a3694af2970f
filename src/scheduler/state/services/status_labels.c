/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/status_labels.h"

#include <string.h>

#include "mesos/v1/mesos.pb-c.h"
#include "wire/protobuf.h"

#define STATUS_ARENA_BYTES (4u << 20)

bool label_reported(const struct state *state, const struct task *task, const char *key, bool (*valid)(const char *),
                    char *ret) {
    const struct bytes bytes = task_status(state, task);
    struct arena arena;
    bool found = false;
    if (bytes.len == 0) return false;
    arena_init(&arena, STATUS_ARENA_BYTES);
    const Mesos__V1__TaskStatus *status =
        protobuf_load(&mesos__v1__task_status__descriptor, bytes.data, bytes.len, &arena);
    for (size_t i = 0; !found && status && status->labels && i < status->labels->n_labels; i++) {
        const Mesos__V1__Label *label = status->labels->labels[i];
        found = !strcmp(label->key, key) && label->value && valid(label->value);
        if (found) memcpy(ret, label->value, strlen(label->value) + 1);
    }
    arena_done(&arena);
    return found;
}

static bool is_true(const char *value) {
    return !strcmp(value, "true");
}

bool flag_reported(const struct state *state, const struct task *task, const char *key) {
    char value[sizeof "true"];
    return label_reported(state, task, key, is_true, value);
}
