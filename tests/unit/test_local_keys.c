/* SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/array.h"
#include "services/spec/local_keys.h"

#define LONG_NAME "a-directory-whose-name-is-too-long-to-fit-into-a-key"

static void a_subpath_is_recognized_in_every_kind_of_key(void **state) {
    static const struct {
        const char *outer, *subpath, *inner;
        bool readable;
    } cases[] = {{"data", "a/b", "data/a/b", true},         {"", "db", "db", true},
                 {"../", "other", "../other", true},        {"../", "project/db", "db", false},
                 {"data", "_db", "data/_db", false},        {"my data", "db", "my data/db", false},
                 {LONG_NAME, "db", LONG_NAME "/db", false}, {"log-20260101", "db", "log-20260101/db", true}};
    char outer[LOCAL_KEY_BYTES], inner[LOCAL_KEY_BYTES], found[LOCAL_KEY_BYTES];
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        local_key_make(cases[i].outer, outer);
        local_key_make(cases[i].inner, inner);
        assert_true(local_key_is_subpath(outer, cases[i].subpath, inner));
        assert_false(local_key_is_subpath(outer, "wrong", inner));
        assert_int_equal(local_key_subpath(outer, inner, found), cases[i].readable);
        if (cases[i].readable) assert_string_equal(found, cases[i].subpath);
    }
    assert_false(local_key_subpath("local_data", "local_database", found));
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_subpath_is_recognized_in_every_kind_of_key)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
