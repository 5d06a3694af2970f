/* SPDX-License-Identifier: Apache-2.0
 * A TaskInfo in JSON: whatever passes the checks has no path that leads upwards, and no image like a flag. */
#include "base/check.h"
#include "wire/container_values.h"
#include "wire/json.h"
#include "wire/task_container.h"
#include "wire/uri.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void accepted_check(const Mesos__V1__TaskInfo *task) {
    struct container_request r;
    struct uri uri;
    int rc = container_request_read(task->container, &r, NULL);
    CHECK(rc == 0 && (!r.image || *r.image != '-') && !(r.granted & ~r.bounding));
    for (size_t i = 0; i < r.volume_n; i++) {
        const struct container_volume *v = &r.volumes[i];
        CHECK(!strstr(v->target, "/../") &&
              (v->kind != VOLUME_NAMED || (*v->source != '.' && !strchr(v->source, '/'))));
    }
    for (size_t i = 0; task->command && i < task->command->n_uris; i++) {
        rc = uri_read(task->command->uris[i], &uri, NULL);
        CHECK(rc == 0 && *uri.to != '/' && strncmp(uri.to, "../", 3) != 0 && !strstr(uri.to, "/../"));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct arena arena;
    struct err err;
    ProtobufCMessage *m;
    arena_init(&arena, 16u << 20);
    if (json_parse(&mesos__v1__task_info__descriptor, data, size, &arena, &m, &err) == 0 &&
        task_container_check((Mesos__V1__TaskInfo *)m, &err) == 0)
        accepted_check((Mesos__V1__TaskInfo *)m);
    arena_done(&arena);
    return 0;
}
