/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/output/attempts.h"

#include <stdlib.h>

#include "base/check.h"
#include "cli/client/api.h"

#define MACHINES_MAX 200 /* that are asked, one after the other */
#define TASKS_MAX    10000
#define MASTER_MS    30000
#define MACHINE_MS   5000

struct search {
    const struct options *o;
    const char *framework, *prefix;
    struct arena *arena;
    struct buf found; /* of struct attempt */
};

static void found_add(struct search *s, const char *task, const char *agent) {
    if (!strncmp(task, s->prefix, strlen(s->prefix)))
        (void)buf_append(&s->found, &(struct attempt){task, agent}, sizeof(struct attempt));
}

static int masters_ask(struct search *s, struct err *err) {
    const Conclave__Admin__Tasks *tasks = NULL;
    const struct api_call *call = API(list_tasks, &tasks, .task_order.word = "newest", .limit = TASKS_MAX,
                                      .search = s->prefix, .framework = s->framework);
    int rc = api_read(s->o, call, MASTER_MS, s->arena, err);
    for (size_t i = 0; rc == 0 && i < tasks->n_tasks; i++)
        found_add(s, tasks->tasks[i]->id, NULL);
    return rc;
}

static bool machine_ask(struct search *s, const Conclave__Admin__Agent *agent) {
    const Conclave__Output__Tasks *tasks = NULL;
    struct err err;
    if (strcmp(agent->status, "active") != 0 || (agent->has_connected && !agent->connected)) return false;
    const struct api_call *call =
        API(list_sandboxes, &tasks, .prefix = s->prefix, .framework = s->framework, .agent = agent->id);
    if (api_read(s->o, call, MACHINE_MS, s->arena, &err)) return false;
    for (size_t i = 0; i < tasks->n_tasks; i++)
        found_add(s, tasks->tasks[i], agent->id);
    return true;
}

static int machines_ask(struct search *s, size_t *ret_unasked, struct err *err) {
    const Conclave__Admin__Agents *agents = NULL;
    int rc = api_read(s->o, API(list_agents, &agents, .live = true, .limit = MACHINES_MAX), MASTER_MS, s->arena, err);
    if (rc) return rc;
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
