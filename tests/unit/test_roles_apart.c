/* SPDX-License-Identifier: Apache-2.0
 * The marks of roles on one host, and the ports that are kept from tasks. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/network/role_marks.h"
#include "base/rng.h"
#include "wire/resources_ports.h"

static char path[32];
static int file_fd;

static int set_up(void **unused) {
    (void)unused;
    (void)snprintf(path, sizeof path, "/tmp/roles-XXXXXX");
    return (file_fd = mkstemp(path)) < 0;
}

static int tear_down(void **unused) {
    (void)unused;
    return close(file_fd) | unlink(path);
}

static bool all_but(void *ctx, const char *role) {
    return !ctx || strcmp(role, ctx) != 0;
}

static void agents_of_one_host_agree_on_marks(void **unused) {
    (void)unused;
    struct role_marks one = {.path = path, .is_used = all_but}, other = one;
    uint32_t shop = role_mark(&one, "shop"), child = role_mark(&other, "shop/test");
    assert_int_not_equal(shop, child);
    assert_int_equal(role_mark(&other, "shop"), shop);
    assert_int_equal(role_mark(&one, "shop/test"), child);
    assert_true(shop && !(shop & ~SOCKET_MARK_MASK));
    role_marks_done(&one);
    role_marks_done(&other);
}

static void only_an_unused_mark_is_given_again(void **unused) {
    (void)unused;
    struct role_marks marks = {.path = path, .is_used = all_but}, later = marks;
    char role[16];
    for (unsigned i = 0; i < ROLE_MARKS_MAX; i++) {
        (void)snprintf(role, sizeof role, "r%u", i);
        assert_in_range(role_mark(&marks, role), 1, MARK_OF_NO_ROLE - 1);
    }
    assert_int_equal(role_mark(&marks, "new"), MARK_OF_NO_ROLE);
    uint32_t freed = role_mark(&marks, marks.ctx = (char[]){"r20"});
    assert_int_equal(role_mark(&marks, "new"), freed);
    assert_int_equal(role_mark(&marks, "r20"), MARK_OF_NO_ROLE);
    assert_int_equal(role_mark(&later, "new"), freed);
    role_marks_done(&marks);
    role_marks_done(&later);
}

static void exactly_the_public_ports_are_withheld(void **unused) {
    (void)unused;
    struct rng rng;
    rng_seed(&rng, 51);
    for (unsigned round = 0; round < 40; round++) {
        struct resources all, left = {0};
        struct port_set public = {0};
        assert_int_equal(resources_parse_text("cpus:1;ports:[1-200,256-511,65400-65535];ids:[1-200]", &all, NULL), 0);
        for (unsigned i = 0; i < round * 20; i++)
            port_set_add(&public, (uint16_t)(rng_below(&rng, 800) - 200));
        resources_copy(&left, &all);
        resources_ports_withhold(&left, &public);
        uint16_t first = 0;
        for (uint16_t port = UINT16_MAX; port > 0; port = port == 65000 ? 1000 : port - 1) {
            bool both = resources_have_port(&all, port) && port_set_has(&public, port);
            assert_int_equal(resources_have_port(&left, port), resources_have_port(&all, port) && !both);
            if (both) first = port;
        }
        assert_int_equal(resources_port_among(&all, &public), first);
        assert_int_equal(resources_port_among(&left, &public), 0);
        resources_done(&all);
        resources_done(&left);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(agents_of_one_host_agree_on_marks, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_an_unused_mark_is_given_again, set_up, tear_down),
        cmocka_unit_test(exactly_the_public_ports_are_withheld),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
