/* SPDX-License-Identifier: Apache-2.0
 * The operator API of an agent: POST /api/v1. */
#include <string.h>

#include "agent/api/files.h"
#include "agent/api/metrics.h"
#include "agent/api/routes.h"
#include "mesos/v1/agent.pb-c.h"

#define ARENA_BYTES_MAX (16u << 20)

/* ---- lists ---- */

struct list { /* a repeated field that is being written */
    struct message_writer *w;
    const char *name;
};

static void list_write(struct listing *l, const char *name, unsigned stages, shown_write write) {
    inventory_each(&l->inventory, inventory_all(&l->inventory), stages, write,
                   &(struct list){&l->response.writer, name});
}

static struct message_writer *element_open(const struct list *list) {
    field_open(list->w, list->name);
    return list->w;
}

static void task_write(void *ctx, const struct shown *s) {
    const struct list *list = ctx;
    if (!s->launch->tasks[0].executor) field_message(list->w, list->name, s->task);
}

static void tasks_write(struct listing *l) {
    list_write(l, "launched_tasks", STAGE_LIVE, task_write);
    list_write(l, "terminated_tasks", STAGE_TERMINATED, task_write);
    list_write(l, "completed_tasks", STAGE_COMPLETED, task_write);
}

/* The command is left out, because its environment may have secrets. */
static void executor_write(void *list, const struct shown *s) {
    if (s->task->executor_id) return; /* Its executor has a row of its own. */
    struct message_writer *w = element_open(list);
    field_open(w, "executor_info");
    field_id(w, "executor_id", launch_key_name(&s->row->key));
    field_id(w, "framework_id", s->row->key.framework_id);
    field_string(w, "name", s->executor_name);
    field_string(w, "source", launch_key_name(&s->row->key));
    field_close(w);
    field_close(w);
}

static void executors_write(struct listing *l) {
    list_write(l, "executors", STAGE_OPEN, executor_write);
    list_write(l, "completed_executors", STAGE_COMPLETED, executor_write);
}

static void framework_write(void *list, const struct shown *s) {
    struct message_writer *w = element_open(list);
    field_message(w, "framework_info", s->framework);
    field_close(w);
}

static void frameworks_write(struct listing *l) {
    for (int completed = 0; completed < 2; completed++) {
        struct list list = {&l->response.writer, completed ? "completed_frameworks" : "frameworks"};
        for (struct span span = {0}; inventory_next_framework(&l->inventory, completed, &span);)
            (void)inventory_first(&l->inventory, span, framework_write, &list);
    }
}

static void part_write(struct listing *l, const char *name, void (*write)(struct listing *l)) {
    field_open(&l->response.writer, name);
    write(l);
    field_close(&l->response.writer);
}

static void state_write(struct listing *l) {
    part_write(l, "get_tasks", tasks_write);
    part_write(l, "get_executors", executors_write);
    part_write(l, "get_frameworks", frameworks_write);
}

static void container_write(void *list, const struct shown *s) {
    struct message_writer *w = element_open(list);
    Mesos__V1__ResourceStatistics statistics;
    field_id(w, "framework_id", s->row->key.framework_id);
    field_id(w, "executor_id", launch_key_name(&s->row->key));
    field_string(w, "executor_name", s->executor_name);
    field_id(w, "container_id", s->container);
    if (s->status) field_message(w, "container_status", s->status);
    if (shown_measure(s, &statistics)) field_message(w, "resource_statistics", &statistics);
    field_close(w);
}

static void containers_write(struct listing *l) {
    list_write(l, "containers", STAGE_LIVE, container_write);
}

/* ---- other calls ---- */

static const Mesos__V1__Agent__Call *body(const struct operator_call *call) {
    return call->message;
}

static void get_agent(struct agent_api *a, const struct operator_call *call) {
    struct operator_response response;
    struct arena arena;
    Mesos__V1__AgentID id = MESOS__V1__AGENT_ID__INIT;
    arena_init(&arena, ARENA_BYTES_MAX);
    Mesos__V1__AgentInfo *info = hello_info(a->options.profile, &arena);
    id.value = (char *)a->options.store->agent_id;
    if (info && *id.value) info->id = &id;
    field_message(operator_response_begin(call, &response), "agent_info", info);
    operator_response_send(call, &response);
    arena_done(&arena);
}

static void get_metrics(struct agent_api *a, const struct operator_call *call) {
    operator_get_metrics(call, metrics_figures, &a->options);
}

static void set_logging_level(const struct operator_call *call) {
    const Mesos__V1__Agent__Call__SetLoggingLevel *c = body(call)->set_logging_level;
    operator_set_logging_level(call, c->level, c->duration->nanoseconds);
}

static void list_files(struct agent_api *a, const struct operator_call *call) {
    const struct file_source source = files_source(&a->options);
    operator_list_files(call, &source, body(call)->list_files->path);
}

static void read_file(struct agent_api *a, const struct operator_call *call) {
    const struct file_source source = files_source(&a->options);
    const Mesos__V1__Agent__Call__ReadFile *c = body(call)->read_file;
    operator_read_file(call, &source, c->path, c->offset, c->has_length ? c->length : UINT64_MAX);
}

/* A row has one of the four functions. Calls without a row are answered 501. */
static const struct agent_call {
    const char *type;
    enum right right; /* for a file, files_allow decides */
    void (*plain)(const struct operator_call *call);
    void (*handle)(struct agent_api *a, const struct operator_call *call);
    void (*list)(struct listing *listing);
    void (*inside)(struct agent_api *a, const struct http_request *request, const struct operator_call *call);
} calls[] = {
    {"GET_HEALTH", RIGHT_VIEW_OWN, .plain = operator_describe},
    {"GET_VERSION", RIGHT_VIEW_OWN, .plain = operator_describe},
    {"GET_FLAGS", RIGHT_VIEW, .plain = operator_describe},
    {"GET_LOGGING_LEVEL", RIGHT_VIEW, .plain = operator_describe},
    {"SET_LOGGING_LEVEL", RIGHT_OPERATE, .plain = set_logging_level},
    {"GET_OPERATIONS", RIGHT_VIEW_OWN, .plain = operator_list_nothing},
    {"GET_RESOURCE_PROVIDERS", RIGHT_VIEW_OWN, .plain = operator_list_nothing},
    {"GET_AGENT", RIGHT_VIEW_OWN, .handle = get_agent},
    {"GET_METRICS", RIGHT_VIEW, .handle = get_metrics},
    {"PRUNE_IMAGES", RIGHT_OPERATE, .handle = prune_handle},
    {"LIST_FILES", RIGHT_RUN, .handle = list_files},
    {"READ_FILE", RIGHT_RUN, .handle = read_file},
    {"GET_STATE", RIGHT_VIEW, .list = state_write},
    {"GET_TASKS", RIGHT_VIEW, .list = tasks_write},
    {"GET_EXECUTORS", RIGHT_VIEW, .list = executors_write},
    {"GET_FRAMEWORKS", RIGHT_VIEW, .list = frameworks_write},
    {"GET_CONTAINERS", RIGHT_VIEW, .list = containers_write},
    {"LAUNCH_NESTED_CONTAINER", RIGHT_RUN, .inside = nested_handle},
    {"LAUNCH_NESTED_CONTAINER_SESSION", RIGHT_RUN, .inside = nested_handle},
    {"ATTACH_CONTAINER_INPUT", RIGHT_RUN, .inside = nested_handle},
    {"ATTACH_CONTAINER_OUTPUT", RIGHT_RUN, .inside = nested_handle},
    {"WAIT_NESTED_CONTAINER", RIGHT_RUN, .inside = nested_handle},
    {"WAIT_CONTAINER", RIGHT_RUN, .inside = nested_handle},
    {"KILL_NESTED_CONTAINER", RIGHT_RUN, .inside = nested_handle},
    {"KILL_CONTAINER", RIGHT_RUN, .inside = nested_handle},
    {"REMOVE_NESTED_CONTAINER", RIGHT_RUN, .inside = nested_handle},
    {"REMOVE_CONTAINER", RIGHT_RUN, .inside = nested_handle},
};

static bool call_allowed(struct agent_api *a, const struct http_request *request, const struct agent_call *row,
                         const Mesos__V1__Agent__Call *c) {
    if (row->handle == list_files) return files_allow(&a->options, request, c->list_files->path, FILES_BROWSE);
    if (row->handle == read_file) return files_allow(&a->options, request, c->read_file->path, FILES_READ);
    return permits_allow(a->options.permits, request, (struct permit_need){.right = row->right});
}

static void dispatch(struct agent_api *a, const struct http_request *request, const struct operator_call *call) {
    const struct agent_call *row = NULL;
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++)
        if (!strcmp(calls[i].type, call->type)) row = &calls[i];
    if (row && !call_allowed(a, request, row, body(call))) return;
    if (!row)
        operator_reply_unbuilt(call->x, call->type);
    else if (row->plain)
        row->plain(call);
    else if (row->inside)
        row->inside(a, request, call);
    else if (row->handle)
        row->handle(a, call);
    else
        listing_ask(a->listings, &(struct listing){.call = *call, .write = row->list});
}

void operator_handle(struct agent_api *a, const struct http_request *request) {
    static const struct operator_schema schema = {&mesos__v1__agent__call__descriptor,
                                                  &mesos__v1__agent__response__descriptor};
    struct operator_call call;
    struct arena arena;
    arena_init(&arena, ARENA_BYTES_MAX);
    if (operator_call_read(request, &schema, &arena, &call)) dispatch(a, request, &call);
    arena_done(&arena);
}
