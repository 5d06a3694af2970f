/* SPDX-License-Identifier: Apache-2.0
 * How commands find the cluster of their host: files of processes that live, that were killed, and of two clusters. */
#include "../lib/cmocka_all.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "net/host_file.h"

static char directory[] = "/tmp/host-file-XXXXXX";
static const uint8_t one[16] = "cluster one....", other[16] = "cluster other..";

static unsigned files(void) {
    unsigned n = 0;
    DIR *dir = opendir(directory);
    CHECK(dir);
    for (const struct dirent *e; (e = readdir(dir));)
        n += e->d_name[0] != '.';
    (void)closedir(dir);
    return n;
}

static void assert_found(const char *masters) {
    struct host_cluster found;
    struct err err;
    char text[400] = "", address[ADDRESS_TEXT_MAX];
    assert_int_equal(host_files_read(directory, &found, &err), 0);
    for (size_t i = 0; i < found.master_n; i++)
        (void)snprintf(text + strlen(text), sizeof text - strlen(text), "%s%s", i ? "," : "",
                       address_format(&found.masters[i], address));
    assert_string_equal(text, masters);
}

/* Starts a process that tells of a master, and kills it. */
static void killed_process(void) {
    int told[2];
    char byte;
    CHECK(pipe(told) == 0);
    pid_t pid = fork();
    CHECK(pid >= 0);
    if (pid == 0) {
        host_file_tell(host_file_new(directory, "master"), one, "10.0.0.9:5050");
        (void)!write(told[1], "x", 1);
        for (;;)
            (void)pause();
    }
    CHECK(read(told[0], &byte, 1) == 1);
    assert_found("10.0.0.9:5050");
    CHECK(kill(pid, SIGKILL) == 0 && waitpid(pid, NULL, 0) == pid);
    (void)close(told[0]);
    (void)close(told[1]);
}

static void a_file_counts_as_long_as_its_process_lives(void **state) {
    (void)state;
    assert_found("");
    killed_process();
    assert_int_equal(files(), 1);
    assert_found("");
    struct host_file *master = host_file_new(directory, "master"), *agent = host_file_new(directory, "agent");
    host_file_tell(master, one, "10.0.0.1:5050");
    assert_int_equal(files(), 1); /* what the killed one left is gone */
    assert_found("10.0.0.1:5050");
    host_file_tell(master, one, "10.0.0.1:5050,10.0.0.2:5050");
    host_file_tell(agent, one, "10.0.0.2:5050,10.0.0.1:5050");
    assert_int_equal(files(), 2);
    struct host_cluster found;
    assert_int_equal(host_files_read(directory, &found, NULL), 0);
    assert_int_equal(found.master_n, 2);
    host_file_free(master);
    assert_found("10.0.0.2:5050,10.0.0.1:5050");
    host_file_free(agent);
    host_file_free(NULL);
    assert_int_equal(files(), 0);
}

static void files_of_others_stay(void **state) {
    (void)state;
    char path[sizeof directory + 8];
    (void)snprintf(path, sizeof path, "%s/notes", directory);
    FILE *notes = fopen(path, "w");
    assert_true(notes && fputs("what an operator keeps here\n", notes) >= 0 && fclose(notes) == 0);
    struct host_file *agent = host_file_new(directory, "agent");
    host_file_tell(agent, one, "10.0.0.1:5050");
    host_file_free(agent);
    assert_int_equal(unlink(path), 0);
}

static void two_clusters_on_a_host_are_not_mixed(void **state) {
    (void)state;
    struct host_file *a = host_file_new(directory, "agent"), *b = host_file_new(directory, "agent");
    struct host_cluster found;
    struct err err;
    host_file_tell(a, one, "10.0.0.1:5050");
    host_file_tell(b, other, "10.0.0.2:5050");
    assert_int_equal(host_files_read(directory, &found, &err), ERR_EXISTS);
    assert_non_null(strstr(err.text, "10.0.0.1:5050"));
    assert_non_null(strstr(err.text, "10.0.0.2:5050"));
    host_file_free(a);
    host_file_free(b);
}

static void nobody_is_told_where_that_is_not_wanted_or_not_possible(void **state) {
    (void)state;
    static const char *const nowhere[] = {"", "/proc/nowhere", "/dev/null"};
    for (size_t i = 0; i < sizeof nowhere / sizeof *nowhere; i++) {
        struct host_file *f = host_file_new(nowhere[i], "master");
        struct host_cluster found;
        host_file_tell(f, one, "10.0.0.1:5050");
        assert_int_equal(host_files_read(nowhere[i], &found, NULL), 0);
        assert_int_equal(found.master_n, 0);
        host_file_free(f);
    }
}

static void only_a_whole_file_is_believed(void **state) {
    (void)state;
    static const char good[] = "conclave 1\ncluster 00112233445566778899aabbccddeeff\nmasters 10.0.0.1:5050,[::1]:1\n";
    struct host_cluster found;
    char text[sizeof good + 8];
    (void)snprintf(text, sizeof text, "%s", good);
    assert_int_equal(host_file_parse(text, &found, NULL), 0);
    assert_int_equal(found.master_n, 2);
    for (size_t len = 0; len < strlen(good); len++) {
        (void)snprintf(text, sizeof text, "%.*s", (int)len, good);
        if (host_file_parse(text, &found, NULL) != ERR_INVALID) fail_msg("%zu bytes were accepted", len);
    }
    (void)snprintf(text, sizeof text, "%sx\n", good);
    assert_int_equal(host_file_parse(text, &found, NULL), ERR_INVALID);
    (void)snprintf(text, sizeof text, "%s", good);
    text[9] = '2';
    assert_int_equal(host_file_parse(text, &found, NULL), ERR_INVALID);
}

static int directory_make(void **state) {
    (void)state;
    return mkdtemp(directory) ? 0 : -1;
}

static int directory_remove(void **state) {
    (void)state;
    return rmdir(directory); /* nothing is left in it */
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_counts_as_long_as_its_process_lives),
        cmocka_unit_test(files_of_others_stay),
        cmocka_unit_test(two_clusters_on_a_host_are_not_mixed),
        cmocka_unit_test(nobody_is_told_where_that_is_not_wanted_or_not_possible),
        cmocka_unit_test(only_a_whole_file_is_believed),
    };
    return cmocka_run_group_tests(tests, directory_make, directory_remove);
}
