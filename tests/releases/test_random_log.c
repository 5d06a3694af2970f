/* SPDX-License-Identifier: Apache-2.0
 * At a feature level that was released, apply decides exactly as the release did. Otherwise the replicas of a cluster
 * that is being upgraded would differ, and so would the replay of an old log. If this test fails, put the new rule
 * behind a level (level.h). The kept log is never made anew. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "random_log.h"
#include "scheduler/state/command.h"
#include "scheduler/state/services/services.h"
#include "scheduler/state/snapshot.h"
#include "scheduler/state/volumes/replicas.h"
#include "state_world.h"

/* The rows of releases.tsv and candidate.tsv. */
static struct release {
    const char *commit;
    unsigned level, commands, snapshots;
    bool candidate; /* its log has only the histories of its own level */
} releases[] = {RELEASES};

/* The level of each command. */
#define COMMAND_LEVEL(field, type, level) [COMMAND_##field] = (level),
static const unsigned command_levels[] = {COMMANDS(COMMAND_LEVEL)};
#define COMMAND_TYPES (sizeof command_levels / sizeof *command_levels)

/* The fields that were added to existing messages. */
#define FIELD_LEVEL(package, message, number, level) {&conclave__##package##__##message##__descriptor, number, level},
static const struct added_field {
    const ProtobufCMessageDescriptor *type;
    unsigned number, level;
} added_fields[] = {LEVEL_FIELDS(FIELD_LEVEL)};
#define ADDED_FIELDS (sizeof added_fields / sizeof *added_fields)

/* The last kind of record that each level has. */
static const unsigned last_record[] = {[1] = RECORD_END,        [2] = RECORD_BATCH_NOTE, [3] = RECORD_NOTICE,
                                       [4] = RECORD_PULLED_TAG, [5] = RECORD_DRILL,      [6] = RECORD_EARLIER_BACKUPS};

struct reading {
    struct world world;
    struct command_batch *decoder;
    unsigned history;
    bool accepted[COMMAND_TYPES], stored[RECORD_LAST + 1]; /* the types of commands, and the kinds in snapshots */
    bool displaced, failed_back;                           /* level 4 gave these meanings to existing steps */
    bool raised_to[STATE_LEVEL_MAX + 1];                   /* from the level below, after the history's beginning */
    bool field_accepted[ADDED_FIELDS];
    uint64_t commands, hashes, snapshots;
    uint64_t with_volumes, with_drained, with_unreachable; /* positions with such records */
};

#define WHERE       "history %u, entry %llu: "
#define WHERE_OF(r) (r)->history, (unsigned long long)(r)->world.index

static size_t value_count(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field) {
    const void *quantifier = (const char *)message + field->quantifier_offset;
    const void *value = (const char *)message + field->offset;
    if (field->label == PROTOBUF_C_LABEL_REPEATED) return *(const size_t *)quantifier;
    if (field->type == PROTOBUF_C_TYPE_MESSAGE || field->type == PROTOBUF_C_TYPE_STRING)
        return *(const void *const *)value != NULL;
    return field->label == PROTOBUF_C_LABEL_REQUIRED || *(const protobuf_c_boolean *)quantifier;
}

static void accepted_fields_note(struct reading *r, const ProtobufCMessage *message) {
    const ProtobufCMessageDescriptor *type = message->descriptor;
    for (size_t i = 0; i < ADDED_FIELDS; i++)
        if (added_fields[i].type == type &&
            value_count(message, protobuf_c_message_descriptor_get_field(type, added_fields[i].number)))
            r->field_accepted[i] = true;
    for (const ProtobufCFieldDescriptor *field = type->fields; field && field < type->fields + type->n_fields;
         field++) {
        if (field->type != PROTOBUF_C_TYPE_MESSAGE) continue;
        const void *values = (const char *)message + field->offset;
        if (field->label == PROTOBUF_C_LABEL_REPEATED) values = *(const void *const *)values;
        for (size_t i = 0; i < value_count(message, field); i++)
            accepted_fields_note(r, ((const ProtobufCMessage *const *)values)[i]);
    }
}

static void accepted_note(struct reading *r, const struct command *command) {
    r->accepted[command->type] = true;
    if (command->need.level >= 3) accepted_fields_note(r, &command->message->base);
    if (command->message->replica_step)
        r->failed_back |= replica_step_fails_back(r->world.state, command->message->replica_step);
}

static void command_take(struct reading *r, uint8_t *data, size_t len) {
    struct world *w = &r->world;
    const uint32_t level = state_leader(w->state)->index ? state_config(w->state)->level : 0;
    if (world_try(w, (struct made){data + 1, len - 1})) fail_msg(WHERE "%s", WHERE_OF(r), w->err.text);
    if (w->outcome->code != data[0])
        fail_msg(WHERE "the outcome is %d (%s), and was %d in the release", WHERE_OF(r), w->outcome->code,
                 w->outcome->reason, data[0]);
    r->commands++;
    if (level && state_config(w->state)->level == level + 1) r->raised_to[level + 1] = true;
    if (data[0] != OUTCOME_OK && data[0] != OUTCOME_NO_CHANGE) return;
    const struct command *command;
    assert_int_equal(command_batch_add(r->decoder, data + 1, len - 1, &command, &w->err), 0);
    /* A request record only stores its idempotency key, so its outcome is always "no change". */
    if (data[0] == OUTCOME_OK || command->type == COMMAND_request_record) accepted_note(r, command);
    command_batch_clear(r->decoder);
}

/* These are the two mounts by which the generators write the volume `data`. */
static bool writes_volume(const struct version *version) {
    for (size_t i = 0; i < version->parsed->n_volumes; i++)
        if (!strcmp(version->parsed->volumes[i], "data:/mnt") || !strcmp(version->parsed->volumes[i], "data:/data"))
            return true;
    return false;
}

static void coverage_note(struct reading *r) {
    const struct state *state = r->world.state;
    bool volumes = false, drained = false, unreachable = false;
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));) {
        drained |= a->drained != 0;
        unreachable |= a->status == AGENT_UNREACHABLE_STATUS;
    }
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        for (const struct slot *slot = NULL; (slot = service_slot_after(s, slot));) {
            const struct version *version = state_version(state, slot->version);
            r->displaced |= slot->room_for != 0;
            volumes |= slot->task && version && writes_volume(version);
        }
    r->with_volumes += volumes;
    r->with_drained += drained;
    r->with_unreachable += unreachable;
}

static void hash_take(struct reading *r, const uint8_t *data) {
    char hash[33];
    hash128_hex(state_hash(r->world.state), hash);
    if (memcmp(hash, data, 32) != 0)
        fail_msg(WHERE "the state's hash is %s, and was %.32s in the release", WHERE_OF(r), hash, (const char *)data);
    coverage_note(r);
    r->hashes++;
}

/* The release can read what we write, and the history goes on from what the release wrote. */
static void snapshot_take(struct reading *r, const uint8_t *data, size_t len) {
    struct world *w = &r->world;
    struct buf ours;
    buf_init(&ours, 64u << 20);
    assert_int_equal(state_snapshot(w->state, &ours), 0);
    if (ours.len != len || memcmp(ours.data, data, len) != 0)
        fail_msg(WHERE "the snapshot has other bytes than the release's", WHERE_OF(r));
    buf_done(&ours);
    if (state_restore(w->state, data, len, &w->err) || state_check(w->state, &w->err))
        fail_msg(WHERE "%s", WHERE_OF(r), w->err.text);
    for (size_t at = SNAPSHOT_MAGIC_BYTES; at < len; at += SNAPSHOT_RECORD_BYTES + load_u32(data + at + 1))
        r->stored[data[at]] = true;
    r->snapshots++;
}

static void item_take(struct reading *r, enum log_item_kind kind, uint8_t *data, size_t len) {
    switch (kind) {
    case ITEM_BEGIN:
        if (r->history++) world_close(&r->world);
        world_open(&r->world);
        r->world.checked = false;
        return;
    case ITEM_COMMAND:
        command_take(r, data, len);
        return;
    case ITEM_HASH:
        hash_take(r, data);
        return;
    case ITEM_SNAPSHOT:
        snapshot_take(r, data, len);
        return;
    case ITEM_RESTORE:
        if (state_restore(r->world.state, data, len, &r->world.err))
            fail_msg(WHERE "%s", WHERE_OF(r), r->world.err.text);
        return;
    }
    fail_msg("an item of kind %d", kind);
}

/* A level above 1 is guarded only if the log has an accepted command of each type that the level has added.
 * From level 3 on, the same applies to each added field. */
static void coverage_check(const struct reading *r, const struct release *release) {
    const unsigned level = release->level, lowest = release->candidate ? level : 2;
    assert_true(r->with_volumes > 100 && r->with_drained > 100 && r->with_unreachable > 100);
    for (unsigned type = 0; type < COMMAND_TYPES; type++)
        if (command_levels[type] >= lowest && command_levels[type] <= level && !r->accepted[type])
            fail_msg("the log has no %s that was accepted", command_name((enum command_type)type));
    for (size_t i = 0; i < ADDED_FIELDS; i++)
        if (added_fields[i].level >= 3 && added_fields[i].level >= lowest && added_fields[i].level <= level &&
            !r->field_accepted[i])
            fail_msg("no accepted command sets field %u of %s", added_fields[i].number, added_fields[i].type->name);
    if (level >= 4 && lowest <= 4) assert_true(r->displaced && r->failed_back);
    if (level >= 3 && !r->raised_to[level]) fail_msg("no history of the log is raised from level %u", level - 1);
    assert_true(level < sizeof last_record / sizeof *last_record);
    if (release->candidate) assert_int_equal(last_record[level], RECORD_LAST);
    for (unsigned kind = last_record[lowest - 1] + 1; kind <= last_record[level]; kind++)
        if (!r->stored[kind]) fail_msg("no snapshot of the log has a record of the kind %u", kind);
}

static void the_log_of_a_release_gives_the_same_outcomes_hashes_and_snapshots(void **state) {
    const struct release *release = *state;
    static uint8_t data[4 << 20];
    struct reading r = {.decoder = command_batch_new()};
    uint8_t header[ITEM_HEADER_BYTES];
    char path[sizeof KEPT_DIR + 64];
    (void)snprintf(path, sizeof path, KEPT_DIR "/%s.log", release->commit);
    FILE *file = fopen(path, "re");
    assert_non_null(file);
    while (fread(header, sizeof header, 1, file) == 1) {
        size_t len = load_u32(header + 1);
        assert_true(len <= sizeof data);
        assert_int_equal(fread(data, 1, len, file), len);
        item_take(&r, (enum log_item_kind)header[0], data, len);
    }
    (void)fclose(file);
    world_close(&r.world);
    command_batch_free(r.decoder);
    print_message("hashes with copies on volumes: %llu, with drained agents: %llu, with unreachable ones: %llu\n",
                  (unsigned long long)r.with_volumes, (unsigned long long)r.with_drained,
                  (unsigned long long)r.with_unreachable);
    assert_int_equal(r.commands, release->commands);
    assert_int_equal(r.hashes, release->commands / HASH_EVERY);
    assert_int_equal(r.snapshots, release->snapshots);
    coverage_check(&r, release);
}

/* The end record is the snapshot's last. Appends the field that names a kind of hash, and changes the hash. */
static void hash_kind_forge(struct buf *bytes, uint8_t kind) {
    size_t end = SNAPSHOT_MAGIC_BYTES;
    while (bytes->data[end] != RECORD_END)
        end += SNAPSHOT_RECORD_BYTES + load_u32(bytes->data + end + 1);
    bytes->data[bytes->len - 1] ^= 1;
    store_u32(bytes->data + end + 1, load_u32(bytes->data + end + 1) + 2);
    assert_int_equal(buf_append(bytes, (uint8_t[]){3 << 3, kind}, 2), 0);
}

static void a_snapshot_with_another_kind_of_hash_is_not_corrupt(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    (void)world_agent(&w, 1);
    struct hash128 hash = state_hash(w.state);
    for (uint8_t kind = STATE_HASH_KIND - 1; kind <= STATE_HASH_KIND + 1; kind++) {
        struct buf bytes;
        buf_init(&bytes, 1u << 20);
        assert_int_equal(state_snapshot(w.state, &bytes), 0);
        hash_kind_forge(&bytes, kind);
        assert_int_equal(state_restore(w.state, bytes.data, bytes.len, &w.err),
                         kind == STATE_HASH_KIND ? ERR_CORRUPT : 0);
        assert_true(hash128_equal(state_hash(w.state), hash));
        buf_done(&bytes);
    }
    world_close(&w);
}

int main(void) {
    enum { COUNT = sizeof releases / sizeof *releases };
    struct CMUnitTest tests[1 + COUNT] = {cmocka_unit_test(a_snapshot_with_another_kind_of_hash_is_not_corrupt)};
    static char names[COUNT][128];
    for (size_t i = 0; i < COUNT; i++) {
        (void)snprintf(names[i], sizeof names[i], "the_log_of_%s_gives_the_same_outcomes_hashes_and_snapshots",
                       releases[i].commit);
        tests[1 + i] = (struct CMUnitTest){
            .name = names[i],
            .test_func = the_log_of_a_release_gives_the_same_outcomes_hashes_and_snapshots,
            .initial_state = &releases[i],
        };
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
