/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/networks/copy_entry.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/hex.h"
#include "base/number.h"
#include "scheduler/state/services/copy_names.h"
#include "services/spec/spec_networks.h"

#define NAMES_MAX 3 /* the host name, that with its domain, and the task's name */

static void *memory(struct arena *arena, size_t size) {
    void *ret = arena_alloc(arena, size);
    CHECK(ret);
    return ret;
}

static void name_add(Conclave__Networks__Copy *to, const char *name, struct arena *arena) {
    if (host_name_valid(name))
        to->names[to->n_names++] = memcpy(memory(arena, strlen(name) + 1), name, strlen(name) + 1);
}

static void host_names_add(Conclave__Networks__Copy *to, const Conclave__Services__Spec *spec, const char *host,
                           bool stated, struct arena *arena) {
    const char *domain = spec_option(spec, "domainname");
    char full[HOST_NAME_BYTES + NETWORK_HOST_MAX];
    if (stated) name_add(to, host, arena);
    if (!stated) to->container = (ProtobufCBinaryData){NETVIEW_CONTAINER_BYTES, memory(arena, NETVIEW_CONTAINER_BYTES)};
    to->has_container = !stated && cluster_id_parse(host, to->container.data, NULL) == 0;
    if (domain && snprintf(full, sizeof full, "%s.%s", host, domain) < (int)sizeof full) name_add(to, full, arena);
}

static void task_name_add(Conclave__Networks__Copy *to, const struct template_values *values, bool job,
                          struct arena *arena) {
    const Conclave__Services__Spec *spec = values->spec;
    const char *dot = strrchr(values->task_id, '.');
    bool usual = !job && !spec->global && spec->stack_service && host_name_valid(spec->stack_service);
    to->has_attempt = usual && dot && number_parse(dot + 1, strlen(dot + 1), UINT64_MAX, &to->attempt);
    if (to->has_attempt) return;
    struct buf name;
    buf_init(&name, NETWORK_HOST_MAX + 1);
    template_fill("{{.Task.Name}}", values, &name);
    if (buf_append_byte(&name, '\0') == 0 && !name.failed) name_add(to, (const char *)name.data, arena);
    buf_done(&name);
}

Conclave__Networks__Copy *copy_entry_of(const struct state *state, const struct slot *slot,
                                        const struct version *version, const struct task *copy, struct arena *arena) {
    const struct template_values values = copy_template_values(state, slot, version, copy);
    Conclave__Networks__Copy *ret = memory(arena, sizeof *ret);
    char host[HOST_NAME_BYTES];
    conclave__networks__copy__init(ret);
    ret->slot = slot->index;
    ret->names = memory(arena, NAMES_MAX * sizeof *ret->names);
    bool stated = copy_host_name(state, slot, version, copy, host);
    host_names_add(ret, version->parsed, host, stated, arena);
    task_name_add(ret, &values, state_service(state, slot->service)->job, arena);
    return ret;
}
