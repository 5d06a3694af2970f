/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/parts.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/command.h"

#define WORD_BYTES 80

/* KEY=PATH takes the values at a path of fields, through all elements of lists. KEY#PATH does so for the numbers of
 * records. A path that ends at a message gives the names of its fields that are set. A word stands for itself. */
static const struct row {
    const char *command, *parts;
    const char *otherwise; /* a word, if the command has no other part */
} rows[] = {
    {"leader_started", "master=node", NULL},
    {"config_set", "config=config", "config"},
    {"framework_subscribe", "name=name", NULL},
    {"accept", "volume=operations.to.parts.disk.volume volume=operations.from.parts.disk.volume", NULL},
    {"agent_operate", "volume=to.parts.disk.volume volume=from.parts.disk.volume", NULL},
    {"agent_register", "host=hostname", NULL},
    {"agent_inventory", "volume=found.name volume#absent", NULL},
    {"join_token_add", "join-token", NULL},
    {"join_token_revoke", "join-token=id", NULL},
    {"member_add", "master=peer", NULL},
    {"member_join", "master=member.peer join-token=token", NULL},
    {"member_pin", "master=id", NULL},
    {"member_promoted", "master=id", NULL},
    {"member_remove", "master=id", NULL},
    {"member_replace", "master=id step=step", NULL},
    {"member_request", "master=id verb=verb", NULL},
    {"voter_goal", "voters=voters masters=masters", NULL},
    {"principal_add", "user=name", NULL},
    {"principal_rights", "user=name", NULL},
    {"principal_secret", "user=name", NULL},
    {"principal_remove", "user=name", NULL},
    {"principals_confirm", "users", NULL},
    {"service_put", "service=name stack=spec.stack count=count", NULL},
    {"service_put_all",
     "service=puts.name service=edits.name service=puts.deployment.removes stack=puts.spec.stack edit=edits.what",
     "services"},
    {"service_scale", "service=name count=count", NULL},
    {"service_restart", "service=name", NULL},
    {"service_rollback", "service=name version=version", NULL},
    {"service_stop", "service=name", NULL},
    {"service_remove", "service=name", NULL},
    {"service_step", "service=name step=steps.what", NULL},
    {"deployment_begin", "services", NULL},
    {"deployment_submit", "services stack=source role=role", NULL},
    {"deployment_step", "services deployment=deployment phase=phase", NULL},
    {"deployment_cancel", "services deployment=deployment", NULL},
    {"stack_rollback", "stack=stack role=role to=to", NULL},
    {"stack_verdict", "stack=stack role=role", NULL},
    {"stack_purge", "stack=stack role=role", NULL},
    {"tag_pulled", "stack=stack role=role", NULL},
    {"request_record", "request", NULL},
    {"job_run", "service=name run=label", NULL},
    {"job_rewind", "service=name", NULL},
    {"job_trigger", "service=name", NULL},
    {"secret_set", "secret=name role=role version=version", NULL},
    {"secret_remove", "secret=name role=role", NULL},
    {"acme_set", "acme", NULL},
    {"certificate_set", "site=name role=role", NULL},
    {"certificate_fail", "site=name role=role", NULL},
    {"certificate_request", "site=name", NULL},
    {"certificate_remove", "site=name", NULL},
    {"image_put", "image=name role=role", NULL},
    {"image_use", "image=image", NULL},
    {"image_remove", "image=image", NULL},
    {"volume_move", "volume#volume", NULL},
    {"volume_stay", "volume#volume", NULL},
    {"volume_choose", "volume#volume service=service", NULL},
    {"replica_step", "volume#volume step=what why=why", NULL},
    {"volume_abandon", "volume#volume", NULL},
    {"volume_remove", "volume#volume", NULL},
    {"volume_snapshot", "volume#volumes cause=cause stack=stack job=job", NULL},
    {"volume_restore", "volume#volume volume=new_name point=point job=job", NULL},
    {"volume_job_step", "job=job step=what", NULL},
    {"volume_job_cancel", "job=job", NULL},
    {"point_inventory", "volume=found.volume point=found.id point=absent", NULL},
    {"point_remove", "point=points reason=reason", NULL},
    {"protection_set", "volume=protections.volume volume=cleared stack=stack role=role", NULL},
    {"volume_recover", "volume#volumes point=points job=job", NULL},
    {"backup_target_set", "backups url=url", NULL},
    {"backup_target_remove", "backups", NULL},
    {"backup_run", "backups", NULL},
    {"backup_key_reserve", "backups", NULL},
    {"backup_key_reveal", "backups", NULL},
    {"backup_resume", "backups", NULL},
    {"recovery_begin", "backups agent#agents", NULL},
    {"recovery_step", "backups phase=phase volume#volume", NULL},
    {"backup_pin", "point=point name=name", NULL},
    {"backup_unpin", "point=point", NULL},
    {"point_mirror", "point=point what=what", NULL},
    {"backup_cancel", "volume#volume", NULL},
    {"backup_slow", "backups role=role lease=lease", NULL},
    {"backup_tested", "stack=stack role=role", NULL},
    {"backup_begin", "backups work=work role=role lease=lease", NULL},
    {"backup_end", "backups role=role lease=lease failure=failure", NULL},
    {"backup_inventory", "backups point=expired_points point=volumes.point.id", NULL},
    {"cluster_op_begin", "operations target=target", NULL},
    {"cluster_op_step", "operations operation=operation step=message", NULL},
    {"cluster_op_control", "operations operation=operation change=action", NULL},
    {"key_stage", "keys", NULL},
    {"key_activate", "keys", NULL},
    {"key_reseal", "keys", NULL},
    {"key_retire", "keys", NULL},
    {"earlier_backups_end", "backups", NULL},
    {"drill_begin", "drills target=target", NULL},
    {"drill_step", "drills drill=drill phase=phase", NULL},
    {"maintenance_schedule", "host=windows.machines.hostname ip=windows.machines.ip", "schedule"},
    {"maintenance_down", "host=machines.hostname ip=machines.ip", "schedule"},
    {"maintenance_up", "host=machines.hostname ip=machines.ip", "schedule"},
    {"maintenance_cancel", "host=machines.hostname ip=machines.ip", "schedule"},
    {"role_set", "role=roles.role", "roles"},
    {"batch_put", "name=name role=role", "batch"},
    {"batch_input", "batch=batch", NULL},
    {"batch_change", "batch=batch change=what", NULL},
    {"batch_launch", "batch=batch agent#starts.agent", NULL},
    {"batch_sweep", "batch=batch", NULL},
    {"task_evict", "task#tasks", "tasks"},
    {"lease_end", "task#task", NULL},
    {"notice_change", "trouble=begun.name notice=ended", "webhook"},
    {"incident_change", "problem=entries.name", "incidents"},
    {"notice_sent", "message=message", NULL},
};

struct walk {
    log_part_cb cb;
    void *ctx;
    const char *key;
    bool numbered;
    size_t told;
};

static void tell(struct walk *w, const char *key, const char *value) {
    w->told++;
    w->cb(w->ctx, key, value);
}

/* Returns how many values the field has, and where they lie. */
static size_t field_values(const ProtobufCMessage *m, const ProtobufCFieldDescriptor *f, const void **ret) {
    const void *quantity = (const char *)m + f->quantifier_offset;
    *ret = (const char *)m + f->offset;
    if (f->label == PROTOBUF_C_LABEL_REPEATED) {
        *ret = *(void *const *)*ret;
        return *(const size_t *)quantity;
    }
    if (f->type == PROTOBUF_C_TYPE_STRING || f->type == PROTOBUF_C_TYPE_MESSAGE) return *(void *const *)*ret != NULL;
    return f->label == PROTOBUF_C_LABEL_REQUIRED || *(const protobuf_c_boolean *)quantity;
}

static void value_tell(struct walk *w, const ProtobufCFieldDescriptor *f, const void *values, size_t i) {
    char text[24];
    const void *ignored;
    if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
        const ProtobufCMessage *m = ((ProtobufCMessage *const *)values)[i];
        for (unsigned k = 0; k < m->descriptor->n_fields; k++)
            if (field_values(m, &m->descriptor->fields[k], &ignored)) tell(w, w->key, m->descriptor->fields[k].name);
    } else if (f->type == PROTOBUF_C_TYPE_STRING) {
        if (*((char *const *)values)[i]) tell(w, w->key, ((char *const *)values)[i]);
    } else if (f->type == PROTOBUF_C_TYPE_ENUM) {
        const ProtobufCEnumValue *known = protobuf_c_enum_descriptor_get_value(f->descriptor, ((const int *)values)[i]);
        tell(w, w->key, known ? known->name : "?");
    } else if (f->type == PROTOBUF_C_TYPE_FIXED64) { /* the ID of a restore point or volume job */
        (void)snprintf(text, sizeof text, "%012" PRIx64, ((const uint64_t *)values)[i]);
        tell(w, w->key, text);
    } else {
        CHECK(f->type == PROTOBUF_C_TYPE_UINT64 || f->type == PROTOBUF_C_TYPE_UINT32);
        (void)snprintf(text, sizeof text, "%s%" PRIu64, w->numbered ? "#" : "",
                       f->type == PROTOBUF_C_TYPE_UINT64 ? ((const uint64_t *)values)[i]
                                                         : ((const uint32_t *)values)[i]);
        tell(w, w->key, text);
    }
}

/* The schema of 5b80e55 lacks some of the fields. */
static void path_walk(struct walk *w, const ProtobufCMessage *m, const char *path) {
    char name[WORD_BYTES];
    const void *values = NULL;
    size_t len = strcspn(path, ". ");
    (void)snprintf(name, sizeof name, "%.*s", (int)len, path);
    const ProtobufCFieldDescriptor *f = protobuf_c_message_descriptor_get_field_by_name(m->descriptor, name);
    for (size_t i = 0, count = f ? field_values(m, f, &values) : 0; i < count; i++) {
        if (path[len] != '.')
            value_tell(w, f, values, i);
        else if (f->type == PROTOBUF_C_TYPE_MESSAGE)
            path_walk(w, ((ProtobufCMessage *const *)values)[i], path + len + 1);
    }
}

static void row_tell(struct walk *w, const struct row *row, const ProtobufCMessage *body) {
    char key[WORD_BYTES];
    for (const char *at = row->parts; *at; at += strcspn(at, " "), at += *at == ' ') {
        size_t len = strcspn(at, "=# ");
        (void)snprintf(key, sizeof key, "%.*s", (int)len, at);
        w->key = key;
        w->numbered = at[len] == '#';
        if (w->numbered || at[len] == '=')
            path_walk(w, body, at + len + 1);
        else
            tell(w, key, NULL);
    }
    w->key = NULL;
    if (!w->told && row->otherwise) tell(w, row->otherwise, NULL);
}

static void tasks_tell(struct walk *w, const struct log_item *item, const struct log_subject *s) {
    struct accept_walk walk = {0};
    const Conclave__Log__TaskLaunch *launch;
    while (item->command->accept && (launch = accept_next(item->command->accept, &walk)))
        tell(w, "task", launch->task_id);
    for (size_t i = 0; item->old && item->old->accept && i < item->old->accept->n_tasks; i++)
        tell(w, "task", item->old->accept->tasks[i]->task_id);
    if (!w->told && s->task) tell(w, "task", s->task);
}

void log_parts(const struct log_item *item, log_part_cb cb, void *ctx) {
    struct walk w = {.cb = cb, .ctx = ctx};
    struct log_subject s;
    if (!item->command) {
        tell(&w, item->type == LOG_ENTRY_BARRIER ? "log" : "masters", NULL);
        return;
    }
    log_subject(item, &s);
    tasks_tell(&w, item, &s);
    if (s.framework) tell(&w, "framework", s.framework);
    if (s.agent) tell(&w, "agent", s.agent);
    for (size_t i = 0; s.body && i < sizeof rows / sizeof *rows; i++)
        if (!strcmp(rows[i].command, s.type)) row_tell(&w, &rows[i], s.body);
}
