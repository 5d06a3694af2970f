/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/run/run.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/client/client.h"
#include "services/spec_container.h"
#include "wire/json.h"
#include "wire/json_write.h"
#include "wire/resources_mesos.h"
#include "wire/task_labels.h"

#define FAILOVER_SECONDS 60
#define CALL_MS          5000
#define BODY_MAX         (4u << 20) /* the longest command line of Linux, quoted */

static void value_object(struct json_writer *w, const char *key, const char *value) {
    json_key(w, key);
    json_begin_object(w);
    json_key(w, "value");
    json_string(w, value);
    json_end_object(w);
}

void run_subscribe_body(const struct run_task *t, struct buf *ret) {
    struct json_writer w;
    buf_init(ret, BODY_MAX);
    json_writer_init(&w, ret);
    json_begin_object(&w);
    json_key(&w, "type");
    json_string(&w, "SUBSCRIBE");
    if (t->framework_id[0]) value_object(&w, "framework_id", t->framework_id);
    json_key(&w, "subscribe");
    json_begin_object(&w);
    json_key(&w, "framework_info");
    json_begin_object(&w);
    json_key(&w, "user");
    json_string(&w, t->user ? t->user : options_user());
    if (t->role) json_key(&w, "role"), json_string(&w, t->role);
    json_key(&w, "name");
    json_string(&w, t->name);
    json_key(&w, "capabilities"); /* Without it, no agent with a free GPU is offered. */
    json_begin_array(&w);
    json_begin_object(&w);
    json_key(&w, "type");
    json_string(&w, "GPU_RESOURCES");
    json_end_object(&w);
    json_end_array(&w);
    json_key(&w, "failover_timeout");
    json_u64(&w, FAILOVER_SECONDS);
    if (t->framework_id[0]) value_object(&w, "id", t->framework_id);
    json_end_object(&w);
    json_end_object(&w);
    json_end_object(&w);
    (void)buf_append_byte(ret, '\0');
}

static void call_begin(struct json_writer *w, struct buf *body, const struct run_task *t, const char *type) {
    buf_init(body, BODY_MAX);
    json_writer_init(w, body);
    json_begin_object(w);
    json_key(w, "type");
    json_string(w, type);
    value_object(w, "framework_id", t->framework_id);
}

/* Sends the call. ERR_INVALID with a text: the leader refuses it, and will again. */
static int call_send(struct json_writer *w, struct buf *body, const struct run_task *t, struct err *err) {
    char stream[96];
    struct answer answer;
    json_end_object(w);
    int rc = json_writer_finish(w);
    if (rc == 0) rc = buf_append_byte(body, '\0');
    (void)snprintf(stream, sizeof stream, "Mesos-Stream-Id: %s", t->stream_id);
    const struct request request = {.method = "POST",
                                    .path = "/api/v1/scheduler",
                                    .body = (const char *)body->data,
                                    .timeout_ms = CALL_MS,
                                    .headers = {stream}};
    if (rc == 0) {
        rc = client_request(t->leader, &request, &answer);
        if (rc == 0 && answer.status != 202)
            rc = err_set(err, answer.status >= 400 && answer.status < 500 ? ERR_INVALID : ERR_IO, "%.*s",
                         (int)(answer.body.len < 200 ? answer.body.len : 200),
                         answer.body.data ? (const char *)answer.body.data : "");
        answer_done(&answer);
    }
    buf_done(body);
    return rc;
}

static int call_end(struct json_writer *w, struct buf *body, const struct run_task *t) {
    return call_send(w, body, t, NULL);
}

int run_call(const struct run_task *t, const char *type) {
    struct buf body;
    struct json_writer w;
    call_begin(&w, &body, t, type);
    return call_end(&w, &body, t);
}

int run_kill(const struct run_task *t) {
    struct buf body;
    struct json_writer w;
    call_begin(&w, &body, t, "KILL");
    json_key(&w, "kill");
    json_begin_object(&w);
    value_object(&w, "task_id", t->name);
    json_end_object(&w);
    return call_end(&w, &body, t);
}

int run_reconcile(const struct run_task *t) {
    struct buf body;
    struct json_writer w;
    call_begin(&w, &body, t, "RECONCILE");
    json_key(&w, "reconcile");
    json_begin_object(&w);
    json_key(&w, "tasks");
    json_begin_array(&w);
    json_begin_object(&w);
    value_object(&w, "task_id", t->name);
    json_end_object(&w);
    json_end_array(&w);
    json_end_object(&w);
    return call_end(&w, &body, t);
}

int run_acknowledge(const struct run_task *t, const Mesos__V1__TaskStatus *s) {
    struct buf body, uuid;
    struct json_writer w;
    buf_init(&uuid, 64);
    (void)json_append_base64(&uuid, s->uuid.data, s->uuid.len);
    call_begin(&w, &body, t, "ACKNOWLEDGE");
    json_key(&w, "acknowledge");
    json_begin_object(&w);
    value_object(&w, "agent_id", s->agent_id->value);
    value_object(&w, "task_id", s->task_id->value);
    json_key(&w, "uuid");
    json_raw(&w, uuid.data, uuid.len);
    json_end_object(&w);
    buf_done(&uuid);
    return call_end(&w, &body, t);
}

static void offer_ids(struct json_writer *w, const Mesos__V1__Offer *offer) {
    json_key(w, "offer_ids");
    json_begin_array(w);
    json_message(w, &offer->id->base, 0);
    json_end_array(w);
}

static void environment_put(struct json_writer *w, const struct flag_list *variables) {
    json_key(w, "environment");
    json_begin_object(w);
    json_key(w, "variables");
    json_begin_array(w);
    for (size_t i = 0; i < variables->count; i++) {
        const char *item = variables->items[i];
        size_t len = strcspn(item, "=");
        const char *value = item[len] ? item + len + 1 : getenv(item);
        if (!value) continue;
        json_begin_object(w);
        json_key(w, "name"), json_string_len(w, item, len);
        json_key(w, "value"), json_string(w, value);
        json_end_object(w);
    }
    json_end_array(w);
    json_end_object(w);
}

static bool user_of_image(const struct run_task *t) {
    return spec_user_of_image(&(Conclave__Services__Spec){.image = (char *)t->image, .user = (char *)t->user});
}

static void parameter_put(struct json_writer *w, const char *key, const char *value) {
    json_begin_object(w);
    json_key(w, "key"), json_string(w, key);
    json_key(w, "value"), json_string(w, value);
    json_end_object(w);
}

static void directory_put(struct json_writer *w, const char *directory) {
    json_key(w, "labels"), json_begin_object(w);
    json_key(w, "labels"), json_begin_array(w);
    parameter_put(w, LABEL_WORKING_DIR, directory);
    json_end_array(w);
    json_end_object(w);
}

static void container_put(struct json_writer *w, const struct run_task *t) {
    json_key(w, "container"), json_begin_object(w);
    json_key(w, "type"), json_string(w, "DOCKER");
    json_key(w, "docker"), json_begin_object(w);
    json_key(w, "image"), json_string(w, t->image);
    json_key(w, "parameters"), json_begin_array(w);
    if (user_of_image(t)) parameter_put(w, "user", t->user);
    for (size_t i = 0; i < t->volumes.count; i++)
        parameter_put(w, "volume", t->volumes.items[i]);
    json_end_array(w);
    json_end_object(w);
    json_end_object(w);
}

/* One word is a line for the shell. Several are a program and its arguments, the first of which is its name. An image's
 * entrypoint gets the words instead, and also a single one without a space. */
static void command_object(struct json_writer *w, const struct run_task *t) {
    bool shell = t->word_count == 1 && (!t->image || strpbrk(t->words[0], " \t\n;|"));
    json_begin_object(w);
    json_key(w, "shell");
    json_bool(w, shell);
    if (shell || !t->image) json_key(w, "value"), json_string(w, t->words[0]);
    if (t->image && t->user && !user_of_image(t)) json_key(w, "user"), json_string(w, t->user);
    if (t->variables.count) environment_put(w, &t->variables);
    if (!shell) {
        json_key(w, "arguments");
        json_begin_array(w);
        for (int i = 0; i < t->word_count; i++)
            json_string(w, t->words[i]);
        json_end_array(w);
    }
    json_end_object(w);
}

static void task_name(struct json_writer *w, const struct run_task *t) {
    struct buf name;
    buf_init(&name, BODY_MAX);
    if (t->image) (void)buf_append_str(&name, t->image);
    for (int i = 0; i < t->word_count; i++)
        (void)buf_printf(&name, "%s%s", name.len ? " " : "", t->words[i]);
    json_key(w, "name");
    json_string_len(w, (const char *)name.data, name.len);
    buf_done(&name);
}

int run_accept(const struct run_task *t, const Mesos__V1__Offer *offer, const struct resources *taken,
               struct err *err) {
    struct buf body;
    struct json_writer w;
    call_begin(&w, &body, t, "ACCEPT");
    json_key(&w, "accept");
    json_begin_object(&w);
    offer_ids(&w, offer);
    json_key(&w, "operations");
    json_begin_array(&w);
    json_begin_object(&w);
    json_key(&w, "type");
    json_string(&w, "LAUNCH");
    json_key(&w, "launch");
    json_begin_object(&w);
    json_key(&w, "task_infos");
    json_begin_array(&w);
    json_begin_object(&w);
    task_name(&w, t);
    value_object(&w, "task_id", t->name);
    value_object(&w, "agent_id", offer->agent_id->value);
    json_key(&w, "resources");
    resources_json_messages(&w, taken);
    json_key(&w, "command");
    command_object(&w, t);
    if (t->image) container_put(&w, t);
    if (t->directory) directory_put(&w, t->directory);
    json_end_object(&w);
    json_end_array(&w);
    json_end_object(&w);
    json_end_object(&w);
    json_end_array(&w);
    json_end_object(&w);
    return call_send(&w, &body, t, err);
}

int run_decline(const struct run_task *t, const Mesos__V1__Offer *offer, unsigned refuse_seconds) {
    struct buf body;
    struct json_writer w;
    call_begin(&w, &body, t, "DECLINE");
    json_key(&w, "decline");
    json_begin_object(&w);
    offer_ids(&w, offer);
    json_key(&w, "filters");
    json_begin_object(&w);
    json_key(&w, "refuse_seconds");
    json_u64(&w, refuse_seconds);
    json_end_object(&w);
    json_end_object(&w);
    return call_end(&w, &body, t);
}
