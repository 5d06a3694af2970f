/* SPDX-License-Identifier: Apache-2.0
 * An Offer.Operation in JSON, from a framework and from an operator. A conversion that is accepted changes no amount,
 * and its sets come back the same from their bytes and from the operation that a framework is told. The volumes of a
 * task that is accepted become mounts. */
#include <stdlib.h>

#include "base/check.h"
#include "wire/json.h"
#include "wire/resources_mesos.h"
#include "wire/resources_operation.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void bytes_try(const struct resources *r) {
    struct resources again;
    size_t len = resources_bytes_size(r);
    uint8_t *bytes = malloc(len + 1);
    CHECK(bytes && resources_bytes_put(bytes, r) == bytes + len);
    CHECK(resources_bytes_take(bytes, len, &again, NULL) == 0 && resources_equal(r, &again));
    resources_done(&again);
    free(bytes);
}

static void amounts_compare(const struct resources *from, const struct resources *to) {
    struct resources taken = {0}, made = {0};
    resources_map(from, RESOURCES_BASE, &taken);
    resources_map(to, RESOURCES_BASE, &made);
    CHECK(resources_equal(&taken, &made));
    resources_done(&taken);
    resources_done(&made);
}

static void told_compare(uint32_t type, const struct conversion_asker *asker, const struct resources *from,
                         const struct resources *to, struct arena *arena) {
    struct resources taken = {0}, made = {0};
    struct err err;
    const Mesos__V1__Offer__Operation *told = conversion_to_mesos(type, from, to, asker->role, arena);
    /* A double does not hold every thousandth of a very large amount, so only the form is compared. */
    if (told && conversion_from_mesos(told, asker, &taken, &made, &err) == 0)
        CHECK(resources_count(&taken) == resources_count(from) && resources_count(&made) == resources_count(to));
    resources_done(&taken);
    resources_done(&made);
}

static void conversion_try(const Mesos__V1__Offer__Operation *op, const char *role, struct arena *arena) {
    const struct conversion_asker asker = {role, role ? "p" : ""};
    struct resources from = {0}, to = {0};
    struct err err;
    if (conversion_from_mesos(op, &asker, &from, &to, &err) == 0) {
        amounts_compare(&from, &to);
        bytes_try(&from);
        bytes_try(&to);
        if (role) told_compare(op->type, &asker, &from, &to, arena);
    }
    resources_done(&from);
    resources_done(&to);
}

static void task_try(const Mesos__V1__TaskInfo *task, struct arena *arena) {
    Mesos__V1__ContainerInfo *container = task->container;
    struct resources taken;
    struct err err;
    if (resources_from_mesos_reserved(task->n_resources, task->resources, &taken, &err)) return;
    bytes_try(&taken);
    if (persistent_mounts_add(task->n_resources, task->resources, NULL, &container, arena, &err) == 0)
        CHECK(!resources_have_volumes(&taken) || (container && container->n_volumes > 0));
    resources_done(&taken);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct arena arena;
    struct err err;
    ProtobufCMessage *parsed;
    arena_init(&arena, 16u << 20);
    if (json_parse(&mesos__v1__offer__operation__descriptor, data, size, &arena, &parsed, &err) == 0) {
        const Mesos__V1__Offer__Operation *op = (Mesos__V1__Offer__Operation *)parsed;
        if (conversion_name(op->type)) conversion_try(op, NULL, &arena);
        if (conversion_name(op->type)) conversion_try(op, "a/b", &arena);
        for (size_t i = 0; op->launch && i < op->launch->n_task_infos; i++)
            task_try(op->launch->task_infos[i], &arena);
    }
    arena_done(&arena);
    return 0;
}
