/* SPDX-License-Identifier: Apache-2.0
 * backup_driver REQUEST MILLISECONDS: runs one backup worker as a master or an agent does, and prints the result. The
 * request is a JSON file. The driver keeps renewing a lease of that length, and SIGTERM cancels the operation. */
#include <stdio.h>
#include <stdlib.h>
#include <uv.h>

#include "backup/operation.h"
#include "backup/worker.h"
#include "backup/worker_main.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/files/whole_file.h"
#include "wire/json.h"

#define RENEWAL_MS 50

static struct backup_worker *worker;
static uint64_t lease_ms;
static uv_timer_t renewal;
static uv_signal_t termination;

static void on_renewal(uv_timer_t *timer) {
    (void)timer;
    backup_worker_extend(worker, clock_boot_ms() + lease_ms);
}

static void on_termination(uv_signal_t *handle, int number) {
    (void)handle;
    (void)number;
    backup_worker_cancel(worker);
}

static void on_result(void *ctx, const Conclave__Backup__Result *result) {
    struct buf text;
    (void)ctx;
    buf_init(&text, BACKUP_ARENA_BYTES);
    CHECK(json_print(&result->base, JSON_LISTS, &text) == 0 && fwrite(text.data, text.len, 1, stdout) == 1);
    buf_done(&text);
    uv_close((uv_handle_t *)&renewal, NULL);
    uv_close((uv_handle_t *)&termination, NULL);
}

int main(int argc, char **argv) {
    static char text[4u << 20];
    ProtobufCMessage *request = NULL;
    struct arena arena;
    if (argc == 2 && !strcmp(argv[1], BACKUP_WORKER_COMMAND)) return backup_worker_main(argc, argv);
    CHECK(argc == 3 && whole_file_read(argv[1], text, sizeof text, NULL) == 0);
    lease_ms = strtoull(argv[2], NULL, 10);
    arena_init(&arena, BACKUP_ARENA_BYTES);
    CHECK(json_parse_exact(&conclave__backup__request__descriptor, (uint8_t *)text, strlen(text), &arena, &request,
                           NULL) == 0);
    uv_loop_t *loop = uv_default_loop();
    const struct backup_worker_options options = {.request = (Conclave__Backup__Request *)request,
                                                  .deadline_ms = clock_boot_ms() + lease_ms,
                                                  .on_result = on_result};
    CHECK(uv_timer_init(loop, &renewal) == 0 && uv_timer_start(&renewal, on_renewal, RENEWAL_MS, RENEWAL_MS) == 0);
    CHECK(uv_signal_init(loop, &termination) == 0 && uv_signal_start(&termination, on_termination, SIGTERM) == 0);
    CHECK(backup_worker_start(loop, &options, &worker, NULL) == 0);
    arena_done(&arena);
    CHECK(uv_run(loop, UV_RUN_DEFAULT) == 0 && uv_loop_close(loop) == 0);
    return 0;
}
