/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/output/attempts.h"

#include <stdlib.h>

#include "base/check.h"
#include "conclave/admin.pb-c.h"
#include "conclave/output.pb-c.h"

#define MACHINES_MAX "200" /* that are asked, one after the other */
#define TASKS_MAX    "10000"
#define MASTER_MS    30000
#define MACHINE_MS   5000

struct search {
    const struct options *o;
    const char *framework, *prefix;
    struct arena *arena;
    struct buf found; /* of struct attempt */
};

static int ask(const struct search *s, struct buf *path, unsigned timeout_ms, const ProtobufCMessageDescriptor *type,
               ProtobufCMessage **ret, struct err *err) {
    CHECK(buf_append_byte(path, '\0') == 0);
    const struct request request = {.method = "GET", .path = (const char *)path->data, .timeout_ms = timeout_ms};
    int rc = client_ask_message(s->o, &request, type, s->arena, ret, err);
    buf_done(path);
    return rc;
}

/* `route` ends with the name of the parameter that takes the prefix. */
static void path_begin(const struct search *s, const char *route, struct buf *ret) {
    buf_init(ret, CLIENT_ANSWER_MAX);
    (void)buf_printf(ret, "/conclave/v1/%s=", route);
    url_component(s->prefix, ret);
    (void)buf_append_str(ret, "&framework=");
    url_component(s->framework, ret);
}

static void found_add(struct search *s, const char *task, const char *agent) {
    if (!strncmp(task, s->prefix, strlen(s->prefix)))
        (void)buf_append(&s->found, &(struct attempt){task, agent}, sizeof(struct attempt));
}

static int masters_ask(struct search *s, struct err *err) {
    ProtobufCMessage *message = NULL;
    struct buf path;
    path_begin(s, "tasks?order=newest&limit=" TASKS_MAX "&search", &path);
    int rc = ask(s, &path, MASTER_MS, &conclave__admin__tasks__descriptor, &message, err);
    const Conclave__Admin__Tasks *tasks = (const Conclave__Admin__Tasks *)message;
    for (size_t i = 0; rc == 0 && i < tasks->n_tasks; i++)
        found_add(s, tasks->tasks[i]->id, NULL);
    return rc;
}

static bool machine_ask(struct search *s, const Conclave__Admin__Agent *agent) {
    ProtobufCMessage *message = NULL;
    struct buf path;
    struct err err;
    if (strcmp(agent->status, "active") != 0 || (agent->has_connected && !agent->connected)) return false;
    path_begin(s, "files/tasks?prefix", &path);
    (void)buf_append_str(&path, "&agent=");
    url_component(agent->id, &path);
    if (ask(s, &path, MACHINE_MS, &conclave__output__tasks__descriptor, &message, &err)) return false;
    const Conclave__Output__Tasks *tasks = (const Conclave__Output__Tasks *)message;
    for (size_t i = 0; i < tasks->n_tasks; i++)
        found_add(s, tasks->tasks[i], agent->id);
    return true;
}

static int machines_ask(struct search *s, size_t *ret_unasked, struct err *err) {
    ProtobufCMessage *message = NULL;
    struct buf path;
    buf_init(&path, CLIENT_ANSWER_MAX);
    (void)buf_append_str(&path, "/conclave/v1/agents?live=1&limit=" MACHINES_MAX);
    int rc = ask(s, &path, MASTER_MS, &conclave__admin__agents__descriptor, &message, err);
    if (rc) return rc;
    const Conclave__Admin__Agents *agents = (const Conclave__Admin__Agents *)message;
    *ret_unasked = agents->left_out;
    for (size_t i = 0; i < agents->n_agents; i++)
        *ret_unasked += !machine_ask(s, agents->agents[i]);
    return 0;
}

/* Of two with one id, the one comes first that the masters know. */
static int attempt_order(const void *left, const void *right) {
    const struct attempt *a = left, *b = right;
    int order = strverscmp(a->task, b->task);
    return order ? order : (a->agent != NULL) - (b->agent != NULL);
}

int attempts_find(const struct options *o, const char *framework, const char *prefix, struct arena *arena,
                  struct attempts *ret, struct err *err) {
    struct search s = {.o = o, .framework = framework, .prefix = prefix, .arena = arena};
    *ret = (struct attempts){0};
    buf_init(&s.found, CLIENT_ANSWER_MAX);
    int rc = masters_ask(&s, err);
    if (rc == 0) rc = machines_ask(&s, &ret->unasked, err);
    if (rc == 0 && s.found.len) {
        ret->items = arena_alloc(arena, s.found.len);
        CHECK(ret->items && !s.found.failed);
        memcpy(ret->items, s.found.data, s.found.len);
        ret->count = s.found.len / sizeof *ret->items;
        qsort(ret->items, ret->count, sizeof *ret->items, attempt_order);
    }
    buf_done(&s.found);
    return rc;
}
