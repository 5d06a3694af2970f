/* SPDX-License-Identifier: Apache-2.0
 * An agent is stopped while it measures a volume. The linker gives it this file's clock. */
#include "../lib/cmocka_all.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/disk_usage.h"
#include "agent/volumes/volumes.h"
#include "base/files/tree.h"

#define MINUTE_US  UINT64_C(60000000)
#define FILE_BYTES (1 << 20)
#define TURNS_MAX  20 /* of a tick or a piece of work */

static _Atomic uint64_t stop_us, skipped_us;

uint64_t __real_clock_mono_us(void);
uint64_t __wrap_clock_mono_us(void);
uint64_t __wrap_clock_mono_us(void) {
    return __real_clock_mono_us() + skipped_us;
}

uint64_t __wrap_clock_mono_ms(void);
uint64_t __wrap_clock_mono_ms(void) {
    return __wrap_clock_mono_us() / 1000;
}

bool __real_disk_walk_run(struct disk_walk *w, bool (*go_on)(void *ctx), void *ctx);
bool __wrap_disk_walk_run(struct disk_walk *w, bool (*go_on)(void *ctx), void *ctx);
bool __wrap_disk_walk_run(struct disk_walk *w, bool (*go_on)(void *ctx), void *ctx) {
    bool whole = __real_disk_walk_run(w, go_on, ctx);
    skipped_us += atomic_exchange(&stop_us, 0);
    return whole;
}

static int on_list(void *ctx, const Conclave__Link__Volumes *list) {
    assert_int_equal(list->n_volumes, 1);
    *(uint64_t *)ctx = list->volumes[0]->bytes;
    return 0;
}

static void file_add(int work_fd, const char *path) {
    int fd = openat(work_fd, path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    assert_int_equal(posix_fallocate(fd, 0, FILE_BYTES), 0);
    assert_int_equal(close(fd), 0);
}

static void report_await(uv_loop_t *loop, const uint64_t *reported, uint64_t files) {
    for (unsigned turns = 0; *reported / FILE_BYTES < files && turns < TURNS_MAX; turns++)
        (void)uv_run(loop, UV_RUN_ONCE);
    assert_int_equal(*reported / FILE_BYTES, files);
}

static void measuring_goes_on_a_minute_after_a_long_stop(void **unused) {
    (void)unused;
    char work[] = "/tmp/conclave-background-XXXXXX";
    assert_non_null(mkdtemp(work));
    struct store store = {.work = work, .work_fd = open(work, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    assert_int_equal(mkdirat(store.work_fd, "volumes", 0700), 0);
    assert_int_equal(mkdirat(store.work_fd, "volumes/shop", 0700), 0);
    assert_int_equal(mkdirat(store.work_fd, "volumes/shop/orders", 0700), 0);
    file_add(store.work_fd, "volumes/shop/orders/first");
    uv_loop_t loop;
    uint64_t reported = 0;
    assert_int_equal(uv_loop_init(&loop), 0);
    struct volumes *v =
        volumes_open(&(struct volumes_options){.loop = &loop, .store = &store, .send = on_list, .ctx = &reported});
    assert_non_null(v);

    stop_us = 10 * MINUTE_US;
    volumes_welcome(v, 2);
    report_await(&loop, &reported, 1);
    assert_int_equal(skipped_us, 10 * MINUTE_US);
    file_add(store.work_fd, "volumes/shop/orders/second");
    skipped_us += MINUTE_US;
    report_await(&loop, &reported, 2);

    volumes_close(v);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    volumes_free(v);
    assert_int_equal(close(store.work_fd), 0);
    assert_int_equal(tree_remove(AT_FDCWD, work, NULL), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(measuring_goes_on_a_minute_after_a_long_stop)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
