/* SPDX-License-Identifier: Apache-2.0 */
#include <regex.h>
#include <string.h>

#include "../lib/cmocka_all.h"
#include "base/buf.h"
#include "base/rng.h"
#include "wire/pattern.h"

#define COST_MAX 4000

static void patterns_match_the_whole_text(void **unused) {
    static const char *const rows[][3] = {/* a pattern, a text that matches, and one that does not */
                                          {"", "", "a"},
                                          {"a|bc", "bc", "abc"},
                                          {"^a$|^b$", "b", "ab"},
                                          {"rack-\\d+", "rack-12", "rack-12a"},
                                          {"[\\w.-]+\\.org", "a-b_.org", "a-bxorg"},
                                          {"[]a][^]a]", "]b", "a]"},
                                          {"[[:upper:]]\\S", "A<", "a<"},
                                          {"(?i)eu-[^a]", "EU-b", "EU-A"},
                                          {"(?:ab){2,}?", "ababab", "ab"},
                                          {"a{~1}", "a{~1}", "b"},
                                          {".*", "\xc3\xa9>", "\n"},
                                          {"[a-z0-9-]{1,63}", "web-1", ""},
                                          {"(\\d{1,3}\\.){3}\\d{1,3}", "10.0.0.255", "10.0.0.2555"}};
    (void)unused;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct pattern *pattern = NULL;
        if (pattern_compile(rows[i][0], COST_MAX, &pattern, NULL) || !pattern_matches(pattern, rows[i][1]) ||
            pattern_matches(pattern, rows[i][2]))
            fail_msg("%s", rows[i][0]);
        pattern_free(pattern);
    }
}

static void all_refused(const char *const *sources, int code) {
    for (struct pattern *pattern; *sources; sources++)
        if (pattern_compile(*sources, COST_MAX, &pattern, NULL) != code) fail_msg("%s", *sources);
}

static void wrong_and_unsupported_syntax_is_refused(void **unused) {
    (void)unused;
    all_refused((const char *[]){"(",
                                 ")",
                                 "[",
                                 "[a-",
                                 "[z-a]",
                                 "\\",
                                 "*",
                                 "a**",
                                 "a{2}{3}",
                                 "a{3,2}",
                                 "a{1001}",
                                 "a{1",
                                 "a{99999999999}",
                                 "(a)\\1",
                                 "\\b",
                                 "(?=a)",
                                 "a^b",
                                 "[[:no:]]",
                                 "[^\\d\\D]",
                                 "\xc3\xa9",
                                 "(((((((((((((((((a)))))))))))))))))",
                                 NULL},
                ERR_INVALID);
}

static void large_automata_are_refused(void **unused) {
    (void)unused;
    all_refused((const char *[]){"((a{1,100}){1,100}){1,100}", "(a?){100}", "(){1000}", "(\\w*){30}",
                                 "((((((a?){40})*)*)*)*)*", NULL},
                ERR_LIMIT);
}

static void random_pattern(struct rng *rng, unsigned depth, struct buf *ret) {
    static const char *const atoms[] = {"a", "b", ".", "[ac]", "[^a]"};
    static const char *const repeats[] = {"", "", "|", "*", "+", "?", "{0}", "{2}", "{2,}", "{0,2}", "{1,3}"};
    for (uint64_t n = rng_below(rng, 4); n > 0; n--) {
        bool group = depth > 0 && rng_below(rng, 3) == 0;
        buf_append_str(ret, group ? "(" : atoms[rng_below(rng, sizeof atoms / sizeof *atoms)]);
        if (group) random_pattern(rng, depth - 1, ret);
        buf_printf(ret, "%s%s", group ? ")" : "", repeats[rng_below(rng, sizeof repeats / sizeof *repeats)]);
    }
}

static void compare_with_libc(struct rng *rng, const char *source) {
    struct pattern *pattern;
    regex_t theirs;
    regmatch_t longest;
    assert_int_equal(pattern_compile(source, 100 * COST_MAX, &pattern, NULL), 0);
    assert_int_equal(regcomp(&theirs, source, REG_EXTENDED), 0);
    for (int i = 0; i < 30; i++) {
        char text[8] = "";
        for (int k = 0; k < i % 6; k++)
            text[k] = (char)('a' + rng_below(rng, 3));
        bool whole = regexec(&theirs, text, 1, &longest, 0) == 0 && longest.rm_eo - longest.rm_so == i % 6;
        if (pattern_matches(pattern, text) != whole) fail_msg("%s on '%s'", source, text);
    }
    regfree(&theirs);
    pattern_free(pattern);
}

static void random_patterns_agree_with_libc(void **unused) {
    struct rng rng;
    struct buf source;
    (void)unused;
    rng_seed(&rng, 1);
    buf_init(&source, 1024);
    for (int i = 0; i < 3000; i++) {
        buf_clear(&source);
        random_pattern(&rng, 2, &source);
        buf_append_byte(&source, 0);
        compare_with_libc(&rng, (const char *)source.data);
    }
    buf_done(&source);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(patterns_match_the_whole_text),
        cmocka_unit_test(wrong_and_unsupported_syntax_is_refused),
        cmocka_unit_test(large_automata_are_refused),
        cmocka_unit_test(random_patterns_agree_with_libc),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
