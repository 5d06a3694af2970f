/* SPDX-License-Identifier: Apache-2.0
 * The pure parts of access control: rights, networks, credentials, the rate of handshakes and an agent's permits. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "agent/link/permit_cache.h"
#include "net/credential.h"
#include "net/handshake_gate.h"
#include "wire/networks.h"
#include "wire/rights.h"
#include "wire/uri.h"

#define COUNT(list) (sizeof(list) / sizeof *(list))

static void rights_are_granted_and_revoked_user_by_user(void **state) {
    char rights[RIGHTS_BYTES] = "";
    (void)state;
    assert_int_equal(rights_grant(rights, " view;run  web as a,b,a ; view; run db as c", NULL), 0);
    assert_string_equal(rights, "view; run web as a; run web as b; run db as c");
    assert_int_equal(rights_revoke(rights, "view web", NULL), ERR_NOT_FOUND);
    assert_int_equal(rights_revoke(rights, "run web as a; run db", NULL), 0);
    assert_string_equal(rights, "view; run web as b");
    assert_true(rights_kept("run web as b", rights));
    assert_false(rights_kept("run web as a", rights));
}

static void malformed_and_endless_rights_are_refused(void **state) {
    static const char *const bad[] = {"root",         "Admin",         "admin web",     "view a b",
                                      "view ..",      "view a\nb",     "run",           "run web",
                                      "run web as",   "run web by a",  "run web as a,", "run web as a admin",
                                      "run web as *", "run web as 0:0"};
    char rights[RIGHTS_BYTES] = "", one[32];
    int rc = 0;
    (void)state;
    for (size_t i = 0; i < COUNT(bad); i++)
        if (rights_grant((char[RIGHTS_BYTES]){0}, bad[i], NULL) != ERR_INVALID) fail_msg("%s", bad[i]);
    for (int i = 0; rc == 0 && i < RIGHTS_BYTES; i++) {
        (void)snprintf(one, sizeof one, "view r%d", i);
        rc = rights_grant(rights, one, NULL);
    }
    assert_int_equal(rc, ERR_LIMIT);
}

static void a_role_covers_only_itself_and_those_below(void **state) {
    struct caller c;
    (void)state;
    caller_init(&c, "ada", "view admin; run web as www; run * as admin");
    assert_true(caller_runs(&c, "web/eu", "www") && caller_runs(&c, "*", NULL) && caller_views_role(&c, "admin/x"));
    assert_false(caller_runs(&c, "webshop", "www") || caller_runs(&c, "we", "www") || caller_runs(&c, "db", "admin"));
    assert_false(caller_runs(&c, "web", "admin") || caller_runs(&c, "web", "") || caller_views_role(&c, "web"));
    assert_false(caller_may(&c, RIGHT_ADMIN) || caller_may(&c, RIGHT_VIEW) || caller_may(&c, RIGHT_HOST));
}

static void the_right_to_run_in_images_names_no_user_of_the_host(void **state) {
    char rights[RIGHTS_BYTES] = "";
    struct caller c;
    (void)state;
    assert_int_equal(rights_grant(rights, "run web in images; run web as www; run db as images", NULL), 0);
    assert_int_equal(rights_grant((char[RIGHTS_BYTES]){0}, "run web in sandboxes", NULL), ERR_INVALID);
    caller_init(&c, "ada", rights);
    assert_true(caller_runs_images(&c, "web/eu") && caller_runs(&c, "web", NULL) && rights_confine(rights));
    assert_false(caller_runs_images(&c, "db") || caller_runs(&c, "web", "images") || caller_runs(&c, "web", "root"));
    assert_int_equal(rights_revoke(rights, "run web as images", NULL), ERR_NOT_FOUND);
    assert_int_equal(rights_revoke(rights, "run web", NULL), 0);
    assert_string_equal(rights, "run db as images");
    assert_false(rights_confine(rights));
}

static void a_confined_task_fetches_from_no_address_of_the_host_or_its_link(void **state) {
    static const char *const local[] = {"127.0.0.1",   "127.255.0.9", "0.0.0.0",          "::1",
                                        "::",          "fe80::1",     "::ffff:127.0.0.1", "::ffff:169.254.7.7",
                                        "169.254.0.1", "febf::1",     "fe80::1%eth0",     ""};
    static const char *const other[] = {"10.0.0.1", "128.0.0.1", "169.255.0.1", "2001:db8::1", "::ffff:192.0.2.1"};
    (void)state;
    for (size_t i = 0; i < COUNT(local); i++)
        if (!uri_address_is_local(local[i])) fail_msg("%s", local[i]);
    for (size_t i = 0; i < COUNT(other); i++)
        if (uri_address_is_local(other[i])) fail_msg("%s", other[i]);
}

static void networks_contain_exactly_their_addresses(void **state) {
    static const char list[] = "10.0.0.0/9,fd00::/8,192.0.2.7";
    static const char *const in[] = {"10.127.255.255", "::ffff:10.0.0.1", "fdff::1", "192.0.2.7"};
    static const char *const out[] = {"10.128.0.0", "fe00::1", "192.0.2.6", "a00::", "", "?"};
    static const char *const bad[] = {"10.0.0.0/33", "10.0.0.0/", "10/8", "::/129", "10.0.0.1,", ",", "example.org"};
    (void)state;
    assert_true(networks_valid(list) && networks_valid("") && !networks_contain("", "10.0.0.1"));
    for (size_t i = 0; i < COUNT(in); i++)
        assert_true(networks_contain(list, in[i]));
    for (size_t i = 0; i < COUNT(out); i++)
        assert_false(networks_contain(list, out[i]));
    for (size_t i = 0; i < COUNT(bad); i++)
        assert_false(networks_valid(bad[i]));
}

static void a_header_gives_a_name_and_a_hash_or_nothing(void **state) {
    static const char *const bad[] = {
        "",           "Basic",    "Basic ====",  "Basic YWRh", "Basic Ong=", "Basic YTpiAGM=",
        "Basic !!!!", "Bearer x", "Digest YTpi", "cvt_",       "cvt_x y"};
    const struct credential basic = credential_parse("basic  YTpi");
    (void)state;
    assert_string_equal(basic.name, "a");
    assert_memory_equal(basic.hash, "\x67\x83\xa3\x1e", 4); /* printf a:b | sha256sum */
    for (size_t i = 0; i < COUNT(bad); i++)
        if (credential_parse(bad[i]).scheme != CREDENTIAL_MALFORMED) fail_msg("%s", bad[i]);
}

static void a_flood_of_handshakes_is_paced_and_delays_no_other_host(void **state) {
    static struct queue flood[5000];
    struct queue honest;
    struct handshake_gate gate;
    unsigned steps = 0, honest_at = 0;
    (void)state;
    handshake_gate_init(&gate);
    for (size_t i = 0; i < COUNT(flood); i++)
        handshake_gate_wait(&gate, &flood[i], "192.0.2.1", false);
    handshake_gate_wait(&gate, &honest, "192.0.2.2", false);
    for (uint64_t ms = 7000; ms <= 8000; ms++)
        for (const struct queue *step; (step = handshake_gate_next(&gate, ms));) {
            steps++;
            if (step == &honest) honest_at = steps;
        }
    assert_int_equal(steps, HANDSHAKE_STEPS_BURST + HANDSHAKE_STEPS_PER_S);
    assert_in_range(honest_at, 1, 2);
}

static void a_permit_lasts_ten_seconds_or_five_minutes_without_a_leader(void **state) {
    static struct permit_cache cache;
    struct permit good = {.key = {[15] = 1}, .asked_ms = 1000, .status = 200},
                  refusal = {.asked_ms = 2000, .status = 401};
    (void)state;
    permit_cache_put(&cache, &good);
    for (uint32_t i = 1; i < 10 * PERMITS_MAX; i++) {
        store_u32(refusal.key, i);
        permit_cache_put(&cache, &refusal);
    }
    assert_true(permit_cache_find(&cache, good.key, 10999, true) && !permit_cache_find(&cache, good.key, 11000, true));
    assert_true(permit_cache_find(&cache, good.key, 300999, false) &&
                !permit_cache_find(&cache, good.key, 301000, false));
    good.status = 403;
    permit_cache_put(&cache, &good);
    assert_int_equal(permit_cache_find(&cache, good.key, 2000, false)->status, 403);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rights_are_granted_and_revoked_user_by_user),
        cmocka_unit_test(malformed_and_endless_rights_are_refused),
        cmocka_unit_test(a_role_covers_only_itself_and_those_below),
        cmocka_unit_test(the_right_to_run_in_images_names_no_user_of_the_host),
        cmocka_unit_test(a_confined_task_fetches_from_no_address_of_the_host_or_its_link),
        cmocka_unit_test(networks_contain_exactly_their_addresses),
        cmocka_unit_test(a_header_gives_a_name_and_a_hash_or_nothing),
        cmocka_unit_test(a_flood_of_handshakes_is_paced_and_delays_no_other_host),
        cmocka_unit_test(a_permit_lasts_ten_seconds_or_five_minutes_without_a_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
