/* SPDX-License-Identifier: Apache-2.0
 * The files of the usage history: what survives, who sees it, and how it is bounded. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/history/router_counters.h"
#include "base/files/tree.h"
#include "history_samples.h"

#define T0   HISTORY_EPOCH_S
#define HOUR UINT64_C(3600)
#define GIB  (UINT64_C(1) << 30)

static struct fixture {
    char path[64];
    int fd;
    struct history_store *store;
    struct disk_room disk;
    struct buf round;
    struct arena arena;
    size_t omitted;
} f;

static int set_up(void **state) {
    (void)state;
    f = (struct fixture){.path = "/dev/shm/usage-history-XXXXXX",
                         .disk = {.bytes = 50 * GIB, .reserve = GIB, .total_bytes = 100 * GIB}};
    assert_non_null(mkdtemp(f.path));
    f.fd = open(f.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    f.store = history_store_new(f.fd);
    buf_init(&f.round, 64u << 20);
    arena_init(&f.arena, 256u << 20);
    return 0;
}

static int tear_down(void **state) {
    (void)state;
    history_store_free(f.store);
    buf_done(&f.round);
    arena_done(&f.arena);
    (void)close(f.fd);
    return tree_remove(AT_FDCWD, f.path, NULL);
}

static void restart(void) {
    history_store_free(f.store);
    f.store = history_store_new(f.fd);
}

static void copy_add(uint64_t start_s, const char *role, const char *name, uint64_t cpu_milli) {
    const struct history_sample sample = {.start_s = start_s, .totals = {[USAGE_CPU] = cpu_milli * HISTORY_INTERVAL_S}};
    history_record_append(&f.round, &(struct series_key){SERIES_SERVICE, role, name}, HISTORY_INTERVAL_S, &sample, 1);
}

static int round_store(uint64_t start_s) {
    struct err err = {0};
    return history_store_add(f.store, start_s, &f.round, &f.disk, &f.omitted, &err);
}

static int web_store(uint64_t start_s, uint64_t cpu_milli) {
    round_begin(&f.round, start_s);
    copy_add(start_s, "shop", "web", cpu_milli);
    return round_store(start_s);
}

static const Conclave__History__History *read_as(const char *permissions, const char *service, uint64_t since_s,
                                                 uint64_t step_s, size_t steps) {
    struct history_query query = {.since_s = since_s, .step_s = step_s, .steps = steps, .limit = SIZE_MAX};
    (void)snprintf(query.service, sizeof query.service, "%s", service);
    caller_init(&query.viewer, "user", permissions);
    return history_get(f.store, &query, &f.arena);
}

/* Returns thousandths of a CPU, or -1 if there is no such series. */
static int cpu_of(const Conclave__History__History *history, const char *name_or_kind, size_t step) {
    for (size_t i = 0; i < history->n_series; i++) {
        const Conclave__History__Series *s = history->series[i];
        if (strcmp(s->name ? s->name : s->kind, name_or_kind) == 0 && s->n_columns > 0)
            return (int)(s->columns[0]->values[step] * 1000 + 0.5);
    }
    return -1;
}

static int web_cpu(uint64_t since_s, uint64_t length_s) {
    return cpu_of(read_as("view", "web", since_s, length_s, 1), "web", 0);
}

static size_t directory_bytes(size_t *ret_files) {
    DIR *dir = fdopendir(openat(f.fd, HISTORY_DIRECTORY, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    size_t bytes = 0;
    struct stat st;
    assert_non_null(dir);
    *ret_files = 0;
    for (const struct dirent *e; (e = readdir(dir));)
        if (fstatat(dirfd(dir), e->d_name, &st, 0) == 0 && S_ISREG(st.st_mode)) {
            bytes += (size_t)st.st_size;
            (*ret_files)++;
        }
    (void)closedir(dir);
    return bytes;
}

static void test_copies_add_up_and_survive_restarts_and_compaction(void **state) {
    (void)state;
    for (uint64_t t = T0; t < T0 + 60; t += 10) {
        round_begin(&f.round, t);
        copy_add(t, "shop", "web", t < T0 + 30 ? 100 : 500);
        copy_add(t, "shop", "web", 100);
        assert_int_equal(round_store(t), 0);
        restart();
    }
    assert_int_equal(web_cpu(T0, 10), 200);
    assert_int_equal(web_store(T0 + HOUR, 1), 0);
    assert_int_equal(web_cpu(T0, 10), 200);
    assert_int_equal(web_store(T0 + 2 * HOUR, 1), 0);
    restart();
    const Conclave__History__History *history = read_as("view", "web", T0, 60, 2);
    assert_int_equal(cpu_of(history, "web", 0), 400);
    assert_int_equal(history->covered_ms[0], 60000);
    assert_int_equal(history->covered_ms[1], 0);
    assert_int_equal(history->first_wall_ms, T0 * 1000);
    assert_int_equal(web_cpu(T0, 10), 400);
}

/* Two samples of the machine and of a service. The directories that the releases stored have no block. */
static void test_a_block_of_0_6_0_is_read(void **state) {
    static const char records[] = "CNH1\x17\x00\x00\x00\x71\x8c\x1b\x53"
                                  "\0\0\0\x0a\x80\xaa\xea\x55\x80\x80\x80\x80\x01\x90\x4e"
                                  "\x01\x80\x80\x80\x80\x01\x90\x4e"
                                  "CNH1\x16\x00\x00\x00\xa7\x7a\xda\x3b"
                                  "\x01shop\0web\0\x0a\x80\xaa\xea\x55\x01\xb8\x17\x01\x01\x88\x27";
    (void)state;
    assert_int_equal(web_store(T0 + 2 * HOUR, 1), 0);
    const int fd = openat(f.fd, HISTORY_DIRECTORY "/0000000009-500000.block", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    assert_int_equal(write(fd, records, sizeof records - 1), sizeof records - 1);
    (void)close(fd);
    restart();
    const Conclave__History__History *history = read_as("view", "web", T0, 10, 2);
    assert_int_equal(cpu_of(history, "web", 0), 300);
    assert_int_equal(cpu_of(history, "web", 1), 500);
}

static void test_a_week_is_kept_and_no_more(void **state) {
    size_t files;
    (void)state;
    for (uint64_t hour = 0; hour <= 200; hour++)
        assert_int_equal(web_store(T0 + hour * HOUR, 100), 0);
    assert_int_equal(web_cpu(T0 + (200 - 168) * HOUR, 60), 100);
    assert_int_equal(web_cpu(T0, HOUR), -1);
    (void)directory_bytes(&files);
    assert_int_equal(files, HISTORY_SEGMENTS_MAX);
}

static void test_steps_of_the_clock_delete_nothing_and_double_nothing(void **state) {
    const uint64_t year = HOUR * 24 * 365, end = T0 + 168 * HOUR;
    (void)state;
    for (uint64_t t = T0; t <= end; t += HOUR)
        assert_int_equal(web_store(t, 100), 0);
    assert_int_equal(web_store(end + year, 700), 0);
    assert_int_equal(web_store(end - year, 900), 0);
    assert_int_equal(web_store(end, 300), 0);
    restart();
    for (uint64_t t = T0; t < end; t += HOUR)
        assert_int_equal(web_cpu(t, 60), 100);
    assert_int_equal(web_cpu(end, 60), 200);
    assert_int_equal(web_cpu(end - year, 60), 900);
}

static void test_damage_at_any_byte_costs_only_its_round(void **state) {
    size_t files;
    (void)state;
    for (uint64_t i = 0; i < 3; i++)
        assert_int_equal(web_store(T0 + 10 * i, 100), 0);
    const off_t round_bytes = (off_t)directory_bytes(&files) / 3;
    const int fd = openat(f.fd, HISTORY_DIRECTORY "/0000000001-500000.head", O_RDWR | O_CLOEXEC);
    for (off_t at = round_bytes; at < 2 * round_bytes; at++) {
        uint8_t byte;
        assert_int_equal(pread(fd, &byte, 1, at), 1);
        assert_int_equal(pwrite(fd, &(uint8_t){byte ^ 0x55}, 1, at), 1);
        assert_int_equal(web_cpu(T0, 10), 100);
        assert_true(web_cpu(T0 + 10, 10) <= 0);
        assert_int_equal(web_cpu(T0 + 20, 10), 100);
        assert_int_equal(pwrite(fd, &byte, 1, at), 1);
    }
    /* A power cut tears the last round, and leaves zeros after it. */
    assert_int_equal(ftruncate(fd, 3 * round_bytes - 5), 0);
    assert_int_equal(ftruncate(fd, 4096), 0);
    (void)close(fd);
    restart();
    assert_int_equal(web_store(T0 + 30, 200), 0);
    assert_int_equal(web_cpu(T0, 20), 100);
    assert_int_equal(web_cpu(T0 + 30, 10), 200);
}

static void test_a_crash_during_compaction_doubles_nothing(void **state) {
    const char *head = HISTORY_DIRECTORY "/0000000001-500000.head";
    size_t files;
    (void)state;
    assert_int_equal(web_store(T0, 100), 0);
    assert_int_equal(linkat(f.fd, head, f.fd, "saved", 0), 0);
    assert_int_equal(web_store(T0 + HOUR, 100), 0);
    assert_int_equal(web_store(T0 + 2 * HOUR, 100), 0);
    assert_int_equal(linkat(f.fd, "saved", f.fd, head, 0), 0);
    restart();
    assert_int_equal(read_as("view", "", T0, HOUR, 1)->covered_ms[0], 10000);
    (void)directory_bytes(&files);
    assert_int_equal(files, 3);
}

static void test_a_tight_disk_gets_no_byte_and_loses_no_sample(void **state) {
    size_t files;
    (void)state;
    assert_int_equal(web_store(T0 + HOUR - 20, 100), 0);
    const size_t before = directory_bytes(&files);
    f.disk.bytes = f.disk.reserve;
    assert_int_not_equal(web_store(T0 + HOUR - 10, 200), 0);
    assert_int_not_equal(web_store(T0 + HOUR, 300), 0);
    assert_int_equal(directory_bytes(&files), before);
    assert_int_equal(web_cpu(T0 + HOUR, 10), 300);
    f.disk.bytes = 50 * GIB;
    assert_int_equal(web_store(T0 + HOUR + 10, 400), 0);
    restart();
    for (uint64_t i = 0; i < 4; i++)
        assert_int_equal(web_cpu(T0 + HOUR - 20 + 10 * i, 10), 100 * (i + 1));
}

static void test_a_short_write_is_repeated_and_counts_once(void **state) {
    struct rlimit limit;
    size_t files;
    (void)state;
    assert_int_equal(web_store(T0, 100), 0);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &limit), 0);
    (void)signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){2 * directory_bytes(&files) - 3, limit.rlim_max}), 0);
    const int rc = web_store(T0 + 10, 200);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
    assert_int_not_equal(rc, 0);
    assert_int_equal(web_store(T0 + 20, 300), 0);
    restart();
    assert_int_equal(web_cpu(T0 + 10, 10), 200);
}

static void test_a_deleted_directory_is_created_again(void **state) {
    (void)state;
    assert_int_equal(web_store(T0, 100), 0);
    assert_int_equal(tree_remove(f.fd, HISTORY_DIRECTORY, NULL), 0);
    (void)web_store(T0 + 10, 200);
    assert_int_equal(web_store(T0 + 20, 200), 0);
    restart();
    assert_int_equal(web_cpu(T0 + 10, 10), 200);
}

/* The flood has new names in every round, in many roles that sort before the victim and share its parent. */
static void test_a_flood_of_services_costs_only_its_own_role(void **state) {
    char role[32], name[32];
    size_t files;
    (void)state;
    f.disk.total_bytes = GIB / 4;
    for (uint64_t t = T0; t < T0 + 1800; t += 10) {
        round_begin(&f.round, t);
        for (unsigned i = 0; i < 100; i++) {
            (void)snprintf(role, sizeof role, "org/flood/%u", i % 5);
            (void)snprintf(name, sizeof name, "s%u-%u", (unsigned)(t - T0), i);
            copy_add(t, role, name, 1);
        }
        copy_add(t, "org/shop", "web", 100 + (t - T0) / 60);
        assert_int_equal(round_store(t), 0);
        assert_true(f.omitted > 0);
    }
    assert_true(directory_bytes(&files) < f.disk.total_bytes / 50 / 8 / 2);
    assert_int_equal(web_store(T0 + HOUR, 1), 0);
    assert_int_equal(web_store(T0 + 2 * HOUR, 1), 0);
    assert_true(directory_bytes(&files) < f.disk.total_bytes / 50 / HISTORY_SEGMENTS_MAX);
    const Conclave__History__History *history = read_as("view", "web", T0, 60, 30);
    for (size_t minute = 0; minute < 30; minute++)
        assert_int_equal(cpu_of(history, "web", minute), 100 + minute);
    assert_true(read_as("view org/flood", "", T0, HOUR, 1)->n_series > 100);
}

static void test_other_roles_are_one_sum(void **state) {
    (void)state;
    round_begin(&f.round, T0);
    copy_add(T0, "shop/eu", "web", 100);
    copy_add(T0, "shopping", "cart", 200);
    copy_add(T0, "blog", "posts", 400);
    assert_int_equal(round_store(T0), 0);
    const Conclave__History__History *history = read_as("run shop as www", "", T0, 10, 1);
    assert_int_equal(history->n_series, 3);
    assert_int_equal(cpu_of(history, "web", 0), 100);
    assert_int_equal(cpu_of(history, "others", 0), 600);
    assert_int_equal(read_as("run shop as www", "posts", T0, 10, 1)->n_series, 1);
    assert_int_equal(cpu_of(read_as("", "", T0, 10, 1), "others", 0), 700);
    assert_int_equal(cpu_of(read_as("view", "", T0, 10, 1), "posts", 0), 400);
}

static void line_add(struct router_counters *counters, const char *part, const char *labels, const char *value) {
    char line[256];
    (void)snprintf(line, sizeof line, "traefik_router_request_duration_seconds_%s{method=\"GET\",%s} %s", part, labels,
                   value);
    router_counters_add_line(counters, line);
}

static void test_routers_count_requests_errors_and_latencies(void **state) {
#define WEB "router=\"web:a\\\"}@file\",service=\"s\""
    struct router_counters before = {0}, now = {0};
    struct history_sample gain = {0};
    (void)state;
    line_add(&before, "count", "code=\"200\"," WEB, "2");
    line_add(&now, "bucket", "code=\"200\"," WEB ",le=\"0.005\"", "3");
    line_add(&now, "bucket", "code=\"200\"," WEB ",le=\"0.025\"", "7");
    line_add(&now, "bucket", "code=\"200\"," WEB ",le=\"+Inf\"", "10");
    line_add(&now, "sum", "code=\"200\"," WEB, "1.5e+00");
    line_add(&now, "count", "code=\"200\"," WEB, "10");
    line_add(&now, "count", "code=\"502\"," WEB, "1");
    line_add(&now, "sum", "code=\"0\",protocol=\"websocket\"," WEB, "9000");
    line_add(&now, "count", "code=\"200\",router=\"conclave-ready@file\"", "50");
    assert_int_equal(now.count, 1);
    router_counter_gain(&now.items[0], &before, &gain);
    assert_int_equal(gain.totals[USAGE_REQUESTS], 9);
    assert_int_equal(gain.totals[USAGE_ERRORS], 1);
    assert_int_equal(gain.totals[USAGE_REQUEST_TIME], 1500);
    assert_int_equal(gain.totals[USAGE_OVER_5_MS], 4);
    assert_int_equal(gain.totals[USAGE_OVER_25_MS], 2);
    router_counter_gain(&before.items[0], &now, &gain); /* after a reset */
    assert_int_equal(gain.totals[USAGE_REQUESTS], 2);
    router_counters_done(&before);
    router_counters_done(&now);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(test_copies_add_up_and_survive_restarts_and_compaction),
        TEST(test_a_block_of_0_6_0_is_read),
        TEST(test_a_week_is_kept_and_no_more),
        TEST(test_steps_of_the_clock_delete_nothing_and_double_nothing),
        TEST(test_damage_at_any_byte_costs_only_its_round),
        TEST(test_a_crash_during_compaction_doubles_nothing),
        TEST(test_a_tight_disk_gets_no_byte_and_loses_no_sample),
        TEST(test_a_short_write_is_repeated_and_counts_once),
        TEST(test_a_deleted_directory_is_created_again),
        TEST(test_a_flood_of_services_costs_only_its_own_role),
        TEST(test_other_roles_are_one_sum),
        TEST(test_routers_count_requests_errors_and_latencies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
