/* SPDX-License-Identifier: Apache-2.0
 * The parts of src/backup that need no restic: keys, targets, manifests, errors and scratch directories. */
#include "../lib/cmocka_all.h"

#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "backup/diagnosis.h"
#include "backup/key.h"
#include "backup/manifest.h"
#include "backup/scratch.h"
#include "base/array.h"
#include "base/check.h"

#define KEY   "0123-4567-89AB-CDEF-GHJK-MNPQ-RSTV-WXYZ"
#define HEX32 "0123456789abcdef0123456789abcdef"

static void a_key_copied_from_paper_is_accepted(void **state) {
    char key[BACKUP_KEY_BYTES], generated[BACKUP_KEY_BYTES];
    (void)state;
    assert_int_equal(backup_key_parse(" ol23 4567 89ab cdef ghjkmnpq-rstv-wxyz\r\n", key, NULL), 0);
    assert_string_equal(key, KEY);
    assert_int_equal(backup_key_parse(KEY "0", key, NULL), ERR_INVALID);
    assert_int_equal(backup_key_parse(&KEY[1], key, NULL), ERR_INVALID);
    assert_int_equal(backup_key_generate(generated, NULL), 0);
    assert_int_equal(backup_key_parse(generated, key, NULL), 0);
    assert_string_equal(key, generated);
}

/* The expected values come from sha256sum. Changing any of them would make existing backups unreadable. */
static void names_and_passwords_never_change(void **state) {
    char name[BACKUP_REPOSITORY_NAME_BYTES], password[BACKUP_PASSWORD_BYTES];
    (void)state;
    assert_string_equal(backup_repository_name("*", name), "roles/_default");
    assert_string_equal(backup_repository_name("shop", name), "roles/shop");
    assert_string_equal(backup_repository_name("shop/web", name), "roles/shop_web.97375646b1deb3d2d5c406cd15750035");
    assert_string_equal(backup_repository_name("_default", name), "roles/_default.3bf305731dd26307a59c774cb22c6f9f");
    backup_password(KEY, NULL, password);
    assert_string_equal(password, "b4fbee4086fa1af6bd5ddea031bf2da924324735807aa8ade45b0fabc46e7a39");
    backup_password(KEY, "cluster", password);
    assert_string_equal(password, "59cccb334c7b8a89a78a3b8ba328836ecd3781c7cad7c139bc57a5152fae3f14");
}

static void urls_carry_no_passwords_or_options(void **state) {
    static const char *const valid[] = {"/mnt/my backups/", "s3:host/bucket",          "s3:http://[::1]:9000/b/p",
                                        "sftp:u@host:dir",  "sftp://u@host:23//srv/b", "rest:https://host"};
    static const char *const invalid[] = {"",
                                          "/",
                                          "relative",
                                          "s3://bucket/p",
                                          "s3:host",
                                          "s3:host:0/b",
                                          "rclone:remote:",
                                          "sftp:host:dir",
                                          "sftp:u@-oProxyCommand:x",
                                          "sftp:u@h -v:x",
                                          "sftp://u:hunter2@h/x",
                                          "rest:https://u:hunter2@host/",
                                          "rest:https://host/?hunter2",
                                          "/mnt/a\nb"};
    struct backup_url url;
    struct err err;
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(valid); i++)
        assert_int_equal(backup_url_parse(valid[i], &url, NULL), 0);
    for (size_t i = 0; i < ARRAY_SIZE(invalid); i++) {
        assert_int_equal(backup_url_parse(invalid[i], &url, &err), ERR_INVALID);
        assert_null(strstr(err.text, "hunter2"));
    }
}

static void credentials_must_be_sufficient_and_allowed(void **state) {
    static char *const names[] = {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "RESTIC_PASSWORD_COMMAND"};
    Conclave__Backup__Credentials credentials = CONCLAVE__BACKUP__CREDENTIALS__INIT;
    Conclave__Backup__Credentials__Variable variables[ARRAY_SIZE(names)], *list[ARRAY_SIZE(names)];
    (void)state;
    credentials.variables = list;
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        conclave__backup__credentials__variable__init(&variables[i]);
        variables[i].name = names[i];
        variables[i].value = "value";
        list[credentials.n_variables++] = &variables[i];
        assert_int_equal(backup_target_check("s3:host/bucket", &credentials, NULL), i == 1 ? 0 : ERR_INVALID);
    }
    assert_int_equal(backup_target_check("s3:host/bucket", NULL, NULL), ERR_INVALID);
    assert_int_equal(backup_target_check("sftp:u@host:dir", NULL, NULL), ERR_INVALID);
    assert_int_equal(backup_target_check("/mnt/backups", NULL, NULL), 0);
}

#define MANIFEST(format, snapshot)                                                                                     \
    "{\"format\":" format ",\"cluster\":\"" HEX32 "\",\"incarnation\":1,\"index\":2,\"wall_ms\":3,\"later\":true,"     \
    "\"images\":[{\"role\":\"*\",\"digest\":\"sha256:" HEX32 HEX32 "\",\"snapshot\":\"" snapshot "\"}]}"

static int manifest_parse(const char *text) {
    Conclave__Backup__Manifest *manifest = NULL;
    struct arena arena;
    arena_init(&arena, 1u << 20);
    int rc = backup_manifest_parse((const uint8_t *)text, strlen(text), &arena, &manifest, NULL);
    arena_done(&arena);
    return rc;
}

static void a_later_manifest_format_is_not_damage(void **state) {
    (void)state;
    assert_int_equal(manifest_parse(MANIFEST("1", HEX32 HEX32)), 0);
    assert_int_equal(manifest_parse(MANIFEST("2", HEX32 HEX32)), ERR_INCOMPATIBLE);
    assert_int_equal(manifest_parse(MANIFEST("1", "latest")), ERR_PARSE);
}

#define RETRY(delay) "Save(<data/20c11fac1d>) returned error, retrying after " delay ": "

static void retries_end_when_they_cannot_help(void **state) {
    static const struct {
        const char *output;
        Conclave__Backup__Failure failure;
        bool give_up;
    } cases[] = {
        {RETRY("552.3ms") "connection refused\n", FAILURE(UNREACHABLE), false},
        {RETRY("16.1s") "connection refused\n", FAILURE(UNREACHABLE), true},
        {RETRY("1m2s") "something new\n", FAILURE(OTHER), true},
        {RETRY("1s") "The provided token has expired.\n", FAILURE(CREDENTIALS), true},
        {RETRY("20s") "Write: sftp: \"Failure\" (SSH_FX_FAILURE)\n", FAILURE(FULL), true},
        {RETRY("1s") "connection refused\nFatal: repository contains errors\n", FAILURE(UNREACHABLE), false},
        {RETRY("1s") "timeout\noperation successful after 1 retries\nFatal: other\n", FAILURE(OTHER), false},
        {"ignoring error for /data/f: write data/f: no space left on device\n", FAILURE(LOCAL_FULL), false},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct diagnosis d = {0};
        diagnosis_feed(&d, cases[i].output, strlen(cases[i].output));
        assert_int_equal(d.failure, cases[i].failure);
        assert_int_equal(d.give_up, cases[i].give_up);
    }
}

static void a_message_has_no_secrets_or_control_characters(void **state) {
    struct diagnosis d = {.secrets = (const char *const[]){"", "hunter2", NULL}};
    (void)state;
    for (const char *at = "Fatal: bad token hunter2\033[0m\n"; *at; at++)
        diagnosis_feed(&d, at, 1);
    assert_string_equal(d.detail, "bad token *******?[0m");
}

/* Runs in a child. If the layers are on different file systems, a file and its directory have different devices. */
static bool scratch_is_removed_from_an_overlay(void) {
    struct scratch scratch;
    CHECK(unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0);
    CHECK(mount("top", "/tmp", "tmpfs", 0, NULL) == 0 && chdir("/tmp") == 0);
    CHECK(mkdir("lower", 0700) == 0 && mkdir("upper", 0700) == 0 && mkdir("work", 0700) == 0 &&
          mkdir("all", 0700) == 0);
    CHECK(mount("lower", "lower", "tmpfs", 0, NULL) == 0);
    CHECK(mount("all", "all", "overlay", 0, "lowerdir=lower,upperdir=upper,workdir=work,xino=off") == 0);
    CHECK(scratch_create(&scratch, "all", NULL) == 0);
    CHECK(close(openat(scratch.lock_fd, "secret.key", O_CREAT | O_WRONLY | O_CLOEXEC, 0600)) == 0);
    scratch_remove(&scratch);
    return access(scratch.path, F_OK) != 0;
}

static void a_scratch_directory_is_removed_from_an_overlay(void **state) {
    int status = -1;
    (void)state;
    if (geteuid() != 0) skip();
    const pid_t child = fork();
    if (child == 0) _exit(!scratch_is_removed_from_an_overlay());
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_copied_from_paper_is_accepted),
        cmocka_unit_test(names_and_passwords_never_change),
        cmocka_unit_test(urls_carry_no_passwords_or_options),
        cmocka_unit_test(credentials_must_be_sufficient_and_allowed),
        cmocka_unit_test(a_later_manifest_format_is_not_damage),
        cmocka_unit_test(retries_end_when_they_cannot_help),
        cmocka_unit_test(a_message_has_no_secrets_or_control_characters),
        cmocka_unit_test(a_scratch_directory_is_removed_from_an_overlay),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
