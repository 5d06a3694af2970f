/* SPDX-License-Identifier: Apache-2.0
 * The guarantees of a key rotation (src/scheduler/apply/keys). */
#include "../lib/cmocka_all.h"

#include "base/rng.h"
#include "key_random.h"
#include "scheduler/state/backups/backup_holds.h"
#include "scheduler/state/backups/earlier_backups.h"
#include "scheduler/state/command.h"
#include "scheduler/state/keys/retired_values.h"
#include "scheduler/state/keys/sealed_walk.h"
#include "scheduler/state/sites/certificates.h"
#include "state_world.h"

#define APPLY(...)        world_apply(&w, make_packed(COMMAND(__VA_ARGS__)->message))
#define ASSERT_OK(...)    assert_int_equal(APPLY(__VA_ARGS__), OUTCOME_OK)
#define ASSERT_FAILS(...) assert_int_equal(APPLY(__VA_ARGS__), OUTCOME_REFUSED)

static struct world w;
static uint8_t old_bytes[SECRET_SEAL_BYTES + 4] = {1}, new_bytes[sizeof old_bytes] = {2};
static ProtobufCBinaryData old_id = {16, old_bytes}, new_id = {16, new_bytes};
static const ProtobufCBinaryData old_value = {sizeof old_bytes, old_bytes}, new_value = {sizeof new_bytes, new_bytes};

static int opened(void **unused) {
    (void)unused;
    world_start(&w);
    return 0;
}

static int closed(void **unused) {
    (void)unused;
    world_close(&w);
    return 0;
}

static enum outcome_code secret_set(const char *name, ProtobufCBinaryData id) {
    return APPLY(secret_set, .role = (char *)"shop", .name = (char *)name, .kind = (char *)"secret", .version = 1,
                 .key_id = id, .sealed = old_value);
}

static enum outcome_code reseal(struct sealed_place place, uint8_t *nonce) {
    Conclave__Log__KeyReseal__Value value = CONCLAVE__LOG__KEY_RESEAL__VALUE__INIT, *list = &value;
    value.kind = place.kind;
    value.number = place.number;
    value.nonce = (ProtobufCBinaryData){SEAL_NONCE_BYTES, nonce};
    value.sealed = new_value;
    return APPLY(key_reseal, .key_id = new_id, .values = &list, .n_values = 1);
}

static void no_key_is_retired_while_a_value_needs_it(void **unused) {
    Conclave__Log__SealedValue key = CONCLAVE__LOG__SEALED_VALUE__INIT;
    struct secret value;
    unsigned count = 0;
    (void)unused;
    key.key_id = old_id;
    key.sealed = old_value;
    assert_int_equal(secret_set("first", old_id), OUTCOME_OK);
    ASSERT_OK(acme_set, .key = &key, .thumbprint = (char *)"thumbprint");
    ASSERT_OK(certificate_set, .name = (char *)"*.a.test", .role = (char *)"", .source = CERTIFICATE_WILDCARD,
              .dns_hook = &key);
    ASSERT_OK(backup_key_reserve, .key_id = old_id, .sealed = old_value);
    ASSERT_FAILS(key_stage, .key_id = old_id);
    ASSERT_OK(key_stage, .key_id = new_id);
    assert_int_equal(secret_set("early", new_id), OUTCOME_REFUSED);
    ASSERT_OK(key_activate, .key_id = new_id, .superseded = &old_id, .n_superseded = 1);
    assert_int_equal(secret_set("under-way", old_id), OUTCOME_OK);
    for (struct sealed_place place = {0}; sealed_value_next(w.state, &place, &value); count++) {
        assert_int_equal(reseal(place, new_bytes), OUTCOME_NO_CHANGE);
        ASSERT_FAILS(key_retire, );
        assert_int_equal(reseal(place, old_bytes), OUTCOME_OK);
    }
    assert_int_equal(count, 5);
    ASSERT_OK(key_retire, );
    assert_int_equal(seal_key_phase(w.state, old_bytes), SEAL_KEY_RETIRED);
    assert_int_equal(secret_set("late", old_id), OUTCOME_REFUSED);
    ASSERT_FAILS(acme_set, .key = &key, .thumbprint = (char *)"thumbprint");
}

static void both_keys_change_together_and_a_running_backup_keeps_the_old_one(void **unused) {
    Conclave__Log__BackupTargetSet target = CONCLAVE__LOG__BACKUP_TARGET_SET__INIT;
    Conclave__Log__KeyActivate activate = CONCLAVE__LOG__KEY_ACTIVATE__INIT;
    (void)unused;
    ASSERT_OK(backup_target_set, .url = (char *)"/a", .key_id = old_id, .sealed = old_value);
    ASSERT_OK(key_stage, .key_id = new_id);
    ASSERT_FAILS(key_activate, .key_id = new_id);
    target.url = (char *)"/a";
    target.key_id = activate.key_id = new_id;
    target.sealed = new_value;
    target.generation = (char *)"AAAA";
    activate.target = &target;
    activate.superseded = &old_id;
    activate.n_superseded = activate.has_target_nonce = 1;
    activate.target_nonce = (ProtobufCBinaryData){SEAL_NONCE_BYTES, new_bytes};
    assert_int_equal(world_apply(&w, make_packed(COMMAND_OF(key_activate, &activate)->message)), OUTCOME_REFUSED);
    activate.target_nonce.data = old_bytes;
    assert_int_equal(world_apply(&w, make_packed(COMMAND_OF(key_activate, &activate)->message)), OUTCOME_OK);
    assert_string_equal(state_backup_target(w.state)->generation, "AAAA");
    ASSERT_FAILS(backup_target_set, .url = (char *)"/a", .key_id = old_id, .sealed = old_value);

    ASSERT_OK(backup_begin, .lease = 7, .work = BACKUP_WORK(WRITE), .role = (char *)CLUSTER_REPOSITORY);
    ASSERT_FAILS(key_retire, );
    ASSERT_OK(backup_end, .lease = 7, .role = (char *)CLUSTER_REPOSITORY, .has_failure = true,
              .failure = BACKUP_WORK_FAILURE(EXPIRED));
    ASSERT_OK(key_retire, );

    const struct earlier_backups *earlier = earlier_backups_after(w.state, NULL);
    assert_string_equal(earlier->generation, "");
    assert_true(earlier->expires_ms > state_cluster_ms(w.state));
    assert_non_null(earlier_backups_obstacle(w.state, earlier, earlier->expires_ms));
    const uint64_t expires_ms = earlier->expires_ms, hold_ms = backup_hold_ms(state_backup_target(w.state));
    Conclave__Backup__Retention longer = CONCLAVE__BACKUP__RETENTION__INIT;
    longer.has_monthly = true;
    longer.monthly = 100;
    target.retention = &longer;
    assert_int_equal(world_apply(&w, make_packed(COMMAND_OF(backup_target_set, &target)->message)), OUTCOME_OK);
    assert_int_equal(earlier->expires_ms, expires_ms - hold_ms + UINT64_C(100) * 31 * 24 * 3600 * 1000);
    /* A cluster that returns to the old recovery key must not delete its repositories. */
    ASSERT_OK(backup_target_set, .url = (char *)"/a", .key_id = new_id, .sealed = new_value);
    assert_null(earlier_backups_after(w.state, NULL));
}

static size_t erased_bytes(const struct retired_keys *keys, const struct command *command) {
    uint8_t before[512], after[sizeof before];
    const size_t len = conclave__log__command__pack(command->message, before);
    size_t count = 0;
    memcpy(after, before, len);
    const int rc = retired_values_erase_in_command(keys, after, len);
    for (size_t i = 0; i < len; i++)
        count += before[i] != after[i];
    assert_int_equal(rc, count > 0);
    assert_int_equal(retired_values_erase_in_command(keys, after, len), 0);
    return count;
}

static void only_the_values_of_retired_keys_are_erased_and_their_nonces_stay(void **unused) {
    static struct retired_keys keys = {.ids = {{1}}, .count = 1};
    uint8_t bytes[SECRET_SEAL_BYTES + 4];
    const ProtobufCBinaryData sealed = {sizeof bytes, bytes};
    const size_t expected = sizeof bytes - SEAL_NONCE_BYTES;
    Conclave__Log__SealedValue retired = CONCLAVE__LOG__SEALED_VALUE__INIT, current = retired;
    Conclave__Log__KeyReseal__Value value = CONCLAVE__LOG__KEY_RESEAL__VALUE__INIT, *list = &value;
    (void)unused;
    memset(bytes, 0x77, sizeof bytes);
    retired.key_id = old_id;
    retired.sealed = value.sealed = sealed;
    current.key_id = new_id;
    current.sealed = (ProtobufCBinaryData){sizeof bytes - 1, bytes};
    assert_int_equal(erased_bytes(&keys, COMMAND(backup_key_reserve, .key_id = old_id, .sealed = sealed)), expected);
    assert_int_equal(erased_bytes(&keys, COMMAND(backup_key_reserve, .key_id = new_id, .sealed = sealed)), 0);
    assert_int_equal(erased_bytes(&keys, COMMAND(acme_set, .key = &retired)), expected);
    assert_int_equal(erased_bytes(&keys, COMMAND(key_reseal, .key_id = old_id, .values = &list, .n_values = 1)),
                     expected);
    assert_int_equal(erased_bytes(&keys, COMMAND(certificate_set, .name = (char *)"a", .role = (char *)"",
                                                 .key = &current, .dns_hook = &retired)),
                     expected);
}

static uint32_t below(void *rng, uint32_t n) {
    return (uint32_t)rng_below(rng, n);
}

static void random_commands_keep_the_invariants(void **unused) {
    struct rng rng;
    struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
    (void)unused;
    rng_seed(&rng, 1);
    for (int i = 0; i < 1000; i++)
        (void)world_try(&w, key_random(&draw, w.state));
    assert_non_null(seal_key_in(w.state, SEAL_KEY_CURRENT));
    assert_non_null(seal_key_in(w.state, SEAL_KEY_RETIRED));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, opened, closed)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(no_key_is_retired_while_a_value_needs_it),
        TEST(both_keys_change_together_and_a_running_backup_keeps_the_old_one),
        TEST(only_the_values_of_retired_keys_are_erased_and_their_nonces_stay),
        TEST(random_commands_keep_the_invariants),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
