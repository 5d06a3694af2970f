/* SPDX-License-Identifier: Apache-2.0
 * Secrets: their seal, their versions in the state, and what a launch gets of them. */
#include "../lib/cmocka_all.h"

#include "base/rng.h"
#include "planner_rig.h"
#include "scheduler/agents/secret_payload.h"
#include "secret_random.h"

#define KEY_TEXT "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define MOUNTS(name, version)                                                                                          \
    "{'command':'c','update':{'monitor_ms':0},'secrets':[{'name':'" name "','version':" #version "}]}"

static struct rig rig;
static struct keys keys;

static int opened(void **unused) {
    (void)unused;
    keys = (struct keys){0};
    assert_int_equal(keys_parse(&keys, KEY_TEXT, NULL), 0);
    rig_open(&rig, 2, (struct make_amount){.cpus = 4, .mem = 4000});
    assert_int_equal(RIG_DO(&rig, agent_inventory, .agent = 2, .registered = state_agent(rig.w.state, 2)->registered,
                            .capabilities = CAPABILITY_HOLDS_SECRETS),
                     OUTCOME_OK);
    return 0;
}

static int closed(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

static const struct secret *secret(const char *name, uint64_t version) {
    return state_secret(rig.w.state, "*", name, version);
}

static const struct service *service(const char *name) {
    return state_service_by_name(rig.w.state, name);
}

static enum outcome_code set_with(const char *name, const char *value, size_t len, bool of_file) {
    static uint8_t sealed[SECRET_BYTES_MAX + SECRET_SEAL_BYTES];
    uint64_t version = secret(name, 0) ? secret(name, 0)->version + 1 : 1;
    key_seal(keys.items, &(struct seal_label){"*", name, "secret", version}, (const uint8_t *)value, len, sealed);
    return RIG_DO(&rig, secret_set, .role = (char *)"*", .name = (char *)name, .version = version,
                  .kind = (char *)"secret", .key_id = {16, keys.items->id}, .sealed = {len + SECRET_SEAL_BYTES, sealed},
                  .has_update = true, .update = true, .has_of_file = true, .of_file = of_file);
}

static void set(const char *name, const char *value) {
    assert_int_equal(set_with(name, value, strlen(value), false), OUTCOME_OK);
}

static enum outcome_code removal(const char *name) {
    return RIG_DO(&rig, secret_remove, .role = (char *)"*", .name = (char *)name);
}

static const struct task *copy_of(const char *name) {
    return state_task(rig.w.state, service_slot_last(service(name))->task);
}

static void expect_delivered(const char *name, const char *value) {
    const struct version *version = state_version(rig.w.state, service_slot_last(service(name))->version);
    struct secret_payload secrets;
    assert_true(secret_payload_make(rig.w.state, &keys, copy_of(name), version, &secrets));
    assert_true(!secrets.message.failure && secrets.message.n_items == 1);
    assert_int_equal(secrets.message.items[0]->value.len, strlen(value));
    assert_memory_equal(secrets.message.items[0]->value.data, value, strlen(value));
    secret_payload_done(&secrets);
}

static void a_value_opens_only_as_it_was_sealed(void **unused) {
    (void)unused;
    uint8_t value[8];
    set("pw", "hunter22");
    struct secret other = *secret("pw", 1);
    assert_null(memmem(other.sealed.data, other.sealed.len, "hunter", 6));
    assert_int_equal(keys_open(&keys, &other, value), 0);
    assert_memory_equal(value, "hunter22", 8);
    assert_int_equal(keys_open(&(struct keys){0}, &other, value), ERR_NOT_FOUND);
    for (int change = 0; change < 4; change++) {
        other = *secret("pw", 1);
        if (change == 0) other.role = (char *)"web";
        if (change == 1) other.name = (char *)"pw2";
        if (change == 2) other.kind = (char *)"config";
        other.version += change == 3;
        assert_int_equal(keys_open(&keys, &other, value), ERR_CORRUPT);
    }
    other = *secret("pw", 1);
    for (size_t i = 0; i < other.sealed.len; i++) {
        other.sealed.data[i] ^= 1;
        assert_int_equal(keys_open(&keys, &other, value), ERR_CORRUPT);
        other.sealed.data[i] ^= 1;
    }
}

static void files_of_keys_are_merged_by_appending(void **unused) {
    (void)unused;
    struct err err;
    assert_int_equal(keys_parse(&keys, "\xef\xbb\xbf# a note\r\n\r\n " KEY_TEXT " \r\n", &err), 0);
    assert_int_equal(keys.count, 1);
    assert_int_equal(
        keys_parse(&keys, "ff0102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n" KEY_TEXT "0", &err),
        ERR_PARSE);
    assert_true(keys.count == 2 && strstr(err.text, "line 2") && !strstr(err.text, "0102"));
}

static void a_new_value_updates_who_mounts_it_and_a_rollback_has_the_old_one(void **unused) {
    (void)unused;
    set("pw", "one");
    set("other", "x");
    assert_int_equal(rig_put(&rig, "web", 1, MOUNTS("pw", 1)), OUTCOME_OK);
    assert_int_equal(rig_put(&rig, "db", 1, MOUNTS("other", 1)), OUTCOME_OK);
    rig_run(&rig, 1000);
    assert_true(copy_of("web")->agent == 2 && copy_of("db")->agent == 2); /* the other agent is too old */
    set("pw", "two");
    rig_run(&rig, 2000);
    expect_delivered("web", "two");
    assert_true(service("db")->revision == 1 && !strcmp(copy_of("db")->id, "db.1.1"));
    assert_int_equal(RIG_DO(&rig, service_rollback, .name = (char *)"web"), OUTCOME_OK);
    rig_run(&rig, 2000);
    expect_delivered("web", "one");
}

static void a_version_goes_with_its_last_use(void **unused) {
    (void)unused;
    set("unused", "1");
    set("unused", "2");
    assert_true(!secret("unused", 1) && secret("unused", 2));
    assert_int_equal(set_with("shipped", "1", 1, true), OUTCOME_OK);
    set("pw", "1");
    assert_int_equal(rig_put(&rig, "web", 1, MOUNTS("pw", 1)), OUTCOME_OK);
    assert_int_equal(rig_put(&rig, "db", 1, MOUNTS("shipped", 1)), OUTCOME_OK);
    for (int i = 0; i < 14; i++) {
        set("pw", "next");
        rig_run(&rig, 1000);
    }
    assert_true(!secret("pw", 5) && secret("pw", 6) && secret("pw", 15));
    assert_int_equal(RIG_DO(&rig, service_remove, .name = (char *)"web"), OUTCOME_OK);
    assert_int_equal(RIG_DO(&rig, service_remove, .name = (char *)"db"), OUTCOME_OK);
    rig_run(&rig, 2000);
    assert_true(state_secret_count(rig.w.state) == 2 && secret("pw", 15) && !secret("shipped", 0));
}

static void what_is_missing_in_use_or_too_large_is_refused(void **unused) {
    (void)unused;
    static const char large[SECRET_BYTES_MAX];
    set("pw", "1");
    assert_int_equal(rig_put(&rig, "web", 1, MOUNTS("none", 1)), OUTCOME_REFUSED);
    assert_int_equal(rig_put(&rig, "web", 1, MOUNTS("pw", 2)), OUTCOME_REFUSED);
    assert_int_equal(rig_put(&rig, "web", 1, MOUNTS("pw", 1)), OUTCOME_OK);
    rig_run(&rig, 1000);
    assert_int_equal(removal("pw"), OUTCOME_REFUSED);
    assert_int_equal(rig_put(&rig, "web", 1, "{'command':'c','update':{'monitor_ms':0}}"), OUTCOME_OK);
    assert_int_equal(removal("pw"), OUTCOME_REFUSED); /* the update may still be rolled back */
    rig_run(&rig, 2000);
    assert_int_equal(removal("pw"), OUTCOME_OK);
    assert_true(service("web")->version_count == 1 && removal("pw") == OUTCOME_NOT_FOUND);
    set("pw", "1");
    assert_int_equal(
        rig_put(&rig, "big", 1,
                "{'command':'c','secrets':[{'name':'pw','version':1},{'name':'pw','version':1,'target':'b'},"
                "{'name':'pw','version':1,'target':'c'},{'name':'pw','version':1,'target':'d'}]}"),
        OUTCOME_OK);
    assert_int_equal(set_with("pw", large, sizeof large, false), OUTCOME_REFUSED);
    assert_true(secret("pw", 0)->version == 1 && set_with("alone", large, sizeof large, false) == OUTCOME_OK);
}

static void without_the_key_no_copy_is_ended_for_an_update(void **unused) {
    (void)unused;
    set("pw", "1");
    assert_int_equal(
        rig_put(&rig, "db", 1, "{'command':'c','update':{'order':'stop-first'},'secrets':[{'name':'pw','version':1}]}"),
        OUTCOME_OK);
    rig_run(&rig, 1000);
    rig.keyless = true;
    assert_int_equal(RIG_DO(&rig, service_restart, .name = (char *)"db"), OUTCOME_OK);
    rig_run(&rig, 5000);
    assert_true(!strcmp(copy_of("db")->id, "db.1.1") && !copy_of("db")->kill_wanted);
    rig.keyless = false;
    rig_run(&rig, 2000);
    assert_string_equal(copy_of("db")->id, "db.1.2");
}

static void expect_same_after_snapshot(struct state *state) {
    struct state *loaded = state_new();
    struct buf bytes;
    struct err err;
    buf_init(&bytes, 64u << 20);
    assert_int_equal(state_snapshot(state, &bytes), 0);
    if (state_restore(loaded, bytes.data, bytes.len, &err) || state_check(loaded, &err)) fail_msg("%s", err.text);
    assert_true(hash128_equal(state_hash(loaded), state_hash(state)));
    state_free(loaded);
    buf_done(&bytes);
}

static uint32_t below(void *ctx, uint32_t n) {
    return (uint32_t)rng_below(ctx, n);
}

/* The world tests all invariants after each command. */
static void random_histories_keep_the_invariants(void **unused) {
    (void)unused;
    unsigned mounted = 0, cleared = 0;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct rng rng;
        struct world w;
        struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
        rng_seed(&rng, seed);
        world_open(&w);
        for (int step = 0; step < 1500; step++) {
            assert_int_equal(world_try(&w, secret_random(&draw, w.state)), 0);
            if (step % 100 == 99) expect_same_after_snapshot(w.state);
            const struct service *web = state_service_by_name(w.state, "web");
            mounted += web && state_version(w.state, web->version)->parsed->n_secrets;
            cleared += web && state_version(w.state, web->version)->cleared;
        }
        world_close(&w);
    }
    assert_true(mounted > 100 && cleared > 100);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, opened, closed)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_value_opens_only_as_it_was_sealed),
        TEST(files_of_keys_are_merged_by_appending),
        TEST(a_new_value_updates_who_mounts_it_and_a_rollback_has_the_old_one),
        TEST(a_version_goes_with_its_last_use),
        TEST(what_is_missing_in_use_or_too_large_is_refused),
        TEST(without_the_key_no_copy_is_ended_for_an_update),
        cmocka_unit_test(random_histories_keep_the_invariants),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
