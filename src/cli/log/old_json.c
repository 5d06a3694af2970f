/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/old_json.h"

#include "cli/log/old_resources.h"
#include "scheduler/state/command.h"
#include "wire/json.h"

/* A record had the plain list of the ends of its ranges, and a command a message for each range. */
static void ranges_write(struct json_writer *w, const Conclave__Log__Resource *part, bool plain) {
    member_array(w, part->name);
    for (size_t i = 0; i < part->n_ranges; i++) {
        if (plain) {
            json_u64(w, part->ranges[i]->begin);
            json_u64(w, part->ranges[i]->end);
        } else {
            json_message(w, &part->ranges[i]->base, JSON_ONLY_SET);
        }
    }
    json_end_array(w);
}

static void kinds_write(struct json_writer *w, const Conclave__Log__Resources *resources, bool plain) {
    const ProtobufCMessageDescriptor *kinds = &conclave__old__resources__descriptor;
    for (const ProtobufCFieldDescriptor *f = kinds->fields; f < kinds->fields + kinds->n_fields; f++) {
        const Conclave__Log__Resource *part = old_resources_part(resources, f);
        if (f->label != PROTOBUF_C_LABEL_REPEATED)
            member_u64(w, f->name, part ? (uint64_t)part->amount : 0);
        else if (part)
            ranges_write(w, part, plain);
    }
}

/* ---- records ---- */

static void resources_write(struct json_writer *w, const struct resources *resources) {
    Conclave__Log__Resources *message = resources_to_log(resources, NULL);
    if (!message) return;
    kinds_write(w, message, true);
    conclave__log__resources__free_unpacked(message, NULL);
}

#define SHOW_NUMBER(record, name) member_u64(w, #name, (record)->name)
#define SHOW_TEXT(record, name)   member_string(w, #name, (record)->name)

static void globals_write(struct json_writer *w, const struct leader_record *leader,
                          const struct config_record *config) {
    SHOW_NUMBER(config, level);
    member_object(w, "leader");
    SHOW_NUMBER(leader, index);
    SHOW_NUMBER(leader, term);
    SHOW_NUMBER(leader, node);
    SHOW_NUMBER(leader, cluster_ms);
    SHOW_NUMBER(leader, wall_ms);
    SHOW_TEXT(leader, http);
    SHOW_TEXT(leader, link);
    SHOW_TEXT(leader, version);
    json_end_object(w);
    if (!config->set) return;
    member_object(w, "config");
    SHOW_NUMBER(config, framework_reregister_timeout_ms);
    SHOW_NUMBER(config, agent_timeout_ms);
    SHOW_NUMBER(config, history_tasks);
    SHOW_NUMBER(config, history_frameworks);
    SHOW_NUMBER(config, changed_index);
    SHOW_NUMBER(config, changed_n);
    json_end_object(w);
}

static void task_write(struct json_writer *w, const struct task *task) {
    struct resources taken = task_resources(task);
    member_u64(w, "launch_index", task->launch.index);
    member_u64(w, "launch_n", task->launch.n);
    member_u64(w, "launch_k", task->launch.k);
    member_u64(w, "flags",
               (task->confirmed ? OLD_CONFIRMED : 0) | (task->holds ? OLD_HOLDS : 0) |
                   (task->kill_wanted ? OLD_KILL_WANTED : 0) | (task->unacked ? OLD_UNACKED : 0));
    resources_write(w, &taken);
    resources_done(&taken);
    member_string(w, "status", "");
    member_string(w, "view", "");
}

/* The Mesos messages stand beside "record" in both releases. 5b80e55 left an empty text in their place. */
void old_json_record(struct json_writer *w, const struct state *state, const struct record *record) {
    if (record->kind == RECORD_GLOBALS) globals_write(w, state_leader(state), state_config(state));
    if (record->kind == RECORD_AGENT) resources_write(w, &state_agent(state, (uint32_t)record->number)->total);
    if (record->kind == RECORD_TASK) task_write(w, state_task(state, record->number));
    if (record->kind == RECORD_AGENT || record->kind == RECORD_FRAMEWORK || record->kind == RECORD_TASK)
        member_string(w, "info", "");
}

/* ---- commands ---- */

static void base64_write(struct json_writer *w, const char *key, ProtobufCBinaryData bytes) {
    struct buf text;
    buf_init(&text, 2 * COMMAND_BYTES_MAX);
    if (json_append_base64(&text, bytes.data, bytes.len) == 0) {
        json_key(w, key);
        json_raw(w, text.data, text.len);
    }
    buf_done(&text);
}

int old_json_tasks(const Conclave__Log__Accept *accept, struct buf *ret) {
    struct json_writer writer, *w = &writer;
    struct accept_walk walk = {0};
    json_writer_init(w, ret);
    json_begin_array(w);
    for (const Conclave__Log__TaskLaunch *launch; (launch = accept_next(accept, &walk)) != NULL;) {
        json_begin_object(w);
        SHOW_TEXT(launch, task_id);
        SHOW_TEXT(launch, name);
        member_object(w, "resources");
        kinds_write(w, launch->resources, false);
        json_end_object(w);
        base64_write(w, "info", launch->info);
        if (launch->has_view) base64_write(w, "view", launch->view);
        if (launch->refusal) SHOW_TEXT(launch, refusal);
        json_end_object(w);
    }
    json_end_array(w);
    return json_writer_finish(w);
}
