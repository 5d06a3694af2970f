/* SPDX-License-Identifier: Apache-2.0
 * What comes from Mesos: a command line with one word a line, and the same text as a file of /etc/default. That reaches
 * the readers of resources, addresses and ACLs. Nothing opens a cluster, and nobody gets admin or host. */
#include <string.h>

#include "base/check.h"
#include "cli/mesos/etc.h"
#include "cli/mesos/given.h"
#include "cli/mesos/users.h"

#define WORDS_MAX 64

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void users_check(struct translation *t) {
    struct imported_users users;
    struct caller caller;
    struct err err;
    if (users_derive(t, &users, &err)) return;
    for (size_t i = 0; i < users.count; i++) {
        CHECK(principal_name_valid(users.items[i].name) && rights_valid(users.items[i].rights));
        caller_init(&caller, users.items[i].name, users.items[i].rights);
        CHECK(!caller_may(&caller, RIGHT_ADMIN) && !caller_may(&caller, RIGHT_HOST));
    }
}

static void translate(enum mesos_program program, bool as_file, const uint8_t *data, size_t len) {
    static struct translation t;
    struct arena arena;
    struct err err;
    char *words[WORDS_MAX];
    int count = 0;
    arena_init(&arena, TRANSLATION_ARENA_BYTES);
    char *text = arena_strndup(&arena, len ? (const char *)data : "", len);
    t = (struct translation){.program = program, .arena = &arena, .root = "/nonexistent", .importing = as_file};
    if (text && as_file) etc_variables_read(&t, "file", text);
    while (text && !as_file && count < WORDS_MAX)
        words[count++] = strsep(&text, "\n");
    given_words(&t, count, words);
    if (given_judge(&t, &err) == 0 && program == MESOS_MASTER) users_check(&t);
    CHECK(!pairs_get(&t.settings, "open"));
    arena_done(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    for (enum mesos_program program = MESOS_MASTER; program < MESOS_PROGRAMS; program++) {
        translate(program, false, data, len);
        translate(program, true, data, len);
    }
    return 0;
}
