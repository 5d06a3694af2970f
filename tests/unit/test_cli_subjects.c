/* SPDX-License-Identifier: Apache-2.0
 * What the log tells people: the subject and sentence of each kind of command, and no credential. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>

#include "cli/log/parts.h"
#include "cli/log/sentence.h"
#include "scheduler/state/command.h"
#include "scheduler/state/drills.h"
#include "services/body/conceal.h"
#include "services/spec/service_history.h"
#include "wire/arena.h"

/* Gives each required field a value, and with `all` every field. A text is the name of its field. */
static ProtobufCMessage *message_make(const ProtobufCMessageDescriptor *type, bool all, struct arena *arena) {
    char *m = arena_alloc(arena, type->sizeof_message);
    assert_non_null(m);
    protobuf_c_message_init(type, m);
    for (const ProtobufCFieldDescriptor *f = type->fields; f && f < type->fields + type->n_fields; f++) {
        void *value = m + f->offset;
        if (f->label != PROTOBUF_C_LABEL_REQUIRED && !all) continue;
        if (f->label == PROTOBUF_C_LABEL_REPEATED) {
            *(size_t *)(m + f->quantifier_offset) = 1;
            value = *(void **)value = arena_alloc(arena, sizeof(ProtobufCBinaryData));
            memset(value, 0, sizeof(ProtobufCBinaryData));
        } else if (f->quantifier_offset) {
            *(protobuf_c_boolean *)(m + f->quantifier_offset) = true;
        }
        if (f->type == PROTOBUF_C_TYPE_MESSAGE) *(void **)value = message_make(f->descriptor, all, arena);
        if (f->type == PROTOBUF_C_TYPE_STRING) *(const char **)value = f->name;
        if (f->type == PROTOBUF_C_TYPE_UINT64) *(uint64_t *)value = 7;
        if (f->type == PROTOBUF_C_TYPE_UINT32) *(uint32_t *)value = 7;
        if (f->type == PROTOBUF_C_TYPE_ENUM) *(int *)value = 1;
    }
    return (ProtobufCMessage *)m;
}

static void on_part(void *ctx, const char *key, const char *value) {
    (void)buf_printf(ctx, "%s%s%s ", key, value ? "=" : "", value ? value : "");
}

static const char *subject_of(const ProtobufCFieldDescriptor *kind, bool all) {
    static char text[4096];
    Conclave__Log__Command command = CONCLAVE__LOG__COMMAND__INIT;
    struct arena arena;
    struct buf parts;
    arena_init(&arena, 1u << 20);
    buf_init(&parts, sizeof text - 1);
    *(void **)((char *)&command + kind->offset) = message_make(kind->descriptor, all, &arena);
    log_parts(&(struct log_item){.command = &command}, on_part, &parts);
    (void)snprintf(text, sizeof text, "%.*s", (int)parts.len, parts.len ? (const char *)parts.data : "");
    buf_done(&parts);
    arena_done(&arena);
    return text;
}

static void every_kind_of_command_has_a_subject(void **state) {
    (void)state;
    const ProtobufCMessageDescriptor *schema = &conclave__log__command__descriptor;
    unsigned kinds = 0;
    for (const ProtobufCFieldDescriptor *f = schema->fields; f < schema->fields + schema->n_fields; f++) {
        bool is_envelope = !strcmp(f->name, "idempotency") || !strcmp(f->name, "step");
        if (f->type != PROTOBUF_C_TYPE_MESSAGE || is_envelope) continue;
        kinds++;
        if (!*subject_of(f, false) || !*subject_of(f, true))
            fail_msg("%s has no subject: give it one in src/cli/log/descriptions.c", f->name);
    }
    assert_true(kinds >= 70);
}

/* Returns the sentences with a space after each, or NULL if the description is missing or invalid. */
static const char *sentences_of(const Conclave__Log__Command *command, const struct log_effects *effects) {
    static char text[4096];
    struct buf out;
    buf_init(&out, sizeof text - 1);
    bool valid = log_sentences(&(struct log_item){.command = command}, effects, &out);
    for (size_t i = 0; i < out.len; i++)
        text[i] = out.data[i] ? (char)out.data[i] : ' ';
    text[out.len] = '\0';
    buf_done(&out);
    return valid ? text : NULL;
}

static void every_kind_of_command_has_a_sentence(void **state) {
    (void)state;
    const ProtobufCMessageDescriptor *schema = &conclave__log__command__descriptor;
    for (const ProtobufCFieldDescriptor *f = schema->fields; f < schema->fields + schema->n_fields; f++) {
        if (f->type != PROTOBUF_C_TYPE_MESSAGE || !strcmp(f->name, "idempotency") || !strcmp(f->name, "step")) continue;
        for (int all = 0; all < 2; all++) {
            Conclave__Log__Command command = CONCLAVE__LOG__COMMAND__INIT;
            struct arena arena;
            arena_init(&arena, 1u << 20);
            *(void **)((char *)&command + f->offset) = message_make(f->descriptor, all, &arena);
            const char *text = sentences_of(&command, NULL);
            arena_done(&arena);
            if (!text || !strchr(text, '.') || strpbrk(text, "{}[]"))
                fail_msg("%s has no valid sentence: give it a row in src/cli/log/descriptions.c", f->name);
        }
    }
}

static void a_sentence_says_what_became_of_the_command(void **state) {
    (void)state;
    static struct outcome outcome = {.code = OUTCOME_REFUSED, .reason = "It is a job"};
    struct buf events;
    buf_init(&events, 100);
    const struct log_effects effects = {.outcome = &outcome, .events = &events};
    const struct command *scale = COMMAND(service_scale, .name = "web", .count = 3);
    assert_string_equal(sentences_of(scale->message, &effects),
                        "Scale service web to a copy count of 3. Rejected: It is a job. ");
    outcome.code = OUTCOME_OK;
    assert_int_equal(buf_append(&events, "It was scaled.", sizeof "It was scaled."), 0);
    assert_string_equal(sentences_of(scale->message, &effects), "It was scaled. ");
    buf_done(&events);
}

static void a_sentence_has_names_and_durations_and_no_credential(void **state) {
    (void)state;
    const struct command *drill =
        COMMAND(drill_begin, .kind = DRILL_ZONE, .target = "b", .duration_ms = 90000, .user = "");
    assert_string_equal(sentences_of(drill->message, NULL),
                        "Begin a failure drill, which deliberately cuts off zone b for 1m30s. ");
    const struct command *target = COMMAND(backup_target_set, .url = "https://ada:s3@example.org/b");
    assert_string_equal(sentences_of(target->message, NULL), "Store backups at https://ada:(hidden)@example.org/b. ");
}

static void subjects_name_what_lies_deep_in_a_command(void **state) {
    (void)state;
    static const char *const cases[][2] = {
        {"service_put_all", "service=name service=name service=removes stack=stack edit=REMOVE "},
        {"maintenance_schedule", "host=hostname ip=ip "},
        {"role_set", "role=role "},
        {"member_join", "master=peer join-token=7 "},
        {"batch_launch", "batch=7 agent=#7 "},
        {"volume_move", "agent=agent_id volume=#7 "},
        {"accept", "task=task_id framework=#7 agent=#7 volume=volume volume=volume "},
        {"secret_set", "secret=name role=role version=7 "},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_string_equal(subject_of(protobuf_c_message_descriptor_get_field_by_name(
                                           &conclave__log__command__descriptor, cases[i][0]),
                                       true),
                            cases[i][1]);
}

static void credentials_are_hidden_and_the_rest_is_not(void **state) {
    (void)state;
    static const char *const cases[][2] = {
        {"psql postgres://ada:s3@db:5432/x", "psql postgres://ada:(hidden)@db:5432/x"},
        {"https://s3@git.example/a@b", "https://(hidden)@git.example/a@b"},
        {"https://example.org/f?token=s3", "https://example.org/f?token=(hidden)"},
        {"DB_PASSWORD='s3 s3' run --api-key s3 -v", "DB_PASSWORD='(hidden)' run --api-key (hidden) -v"},
        {"redis-server --requirepass s3", "redis-server --requirepass (hidden)"},
        {"curl -H 'Authorization: Bearer s3' x", "curl -H 'Authorization: (hidden)' x"},
        {"{\"password\": \"s3\"}", "{\"password\": \"(hidden)\"}"},
        {"env=ANY=s3 s3", "env=ANY=(hidden)"},
        {"label=a.basicauth.users=ada:s3", "label=a.basicauth.users=(hidden)"},
        {"cat /run/secrets/db; run --password $P --token --next", NULL},
        {"secrets:/data", NULL},
        {"http://example.org:80/a token", NULL},
        {"token=", NULL},
        {"://", NULL},
    };
    struct buf text;
    buf_init(&text, 1000);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        buf_clear(&text);
        conceal_text(cases[i][0], &text);
        assert_int_equal(buf_append_byte(&text, '\0'), 0);
        assert_string_equal(text.data, cases[i][1] ? cases[i][1] : cases[i][0]);
    }
    buf_done(&text);
}

static void a_service_keeps_its_newest_changes_at_their_longest(void **state) {
    (void)state;
    char texts[2][SERVICE_CHANGES_KEPT * SERVICE_CHANGE_BYTES] = {"", ""};
    struct past_change change = {UINT64_MAX, ACTION_REMOVE, UINT64_MAX, 0, ""}, read;
    memset(change.user, ':', USER_BYTES - 1);
    for (unsigned i = 0; i < 30; i++) {
        change.count = UINT32_MAX - i;
        past_changes_write(&change, texts[i % 2], texts[(i + 1) % 2]);
    }
    const char *at = texts[0];
    for (unsigned i = 0; i < SERVICE_CHANGES_KEPT; i++) {
        assert_true(past_change_read(&at, &read));
        assert_int_equal(read.count, change.count + i);
        assert_string_equal(read.user, change.user);
    }
    assert_false(past_change_read(&at, &read));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_kind_of_command_has_a_subject),
        cmocka_unit_test(every_kind_of_command_has_a_sentence),
        cmocka_unit_test(a_sentence_says_what_became_of_the_command),
        cmocka_unit_test(a_sentence_has_names_and_durations_and_no_credential),
        cmocka_unit_test(subjects_name_what_lies_deep_in_a_command),
        cmocka_unit_test(credentials_are_hidden_and_the_rest_is_not),
        cmocka_unit_test(a_service_keeps_its_newest_changes_at_their_longest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
