/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/lifecycle/task_end.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/batches.pb-c.h"
#include "wire/protobuf.h"

#define OUTPUT_BYTES ((size_t)CONCLAVE__BATCHES__TASK_END__LIMIT__OUTPUT_BYTES)
#define REQUEUE_FILE ".requeue"

static size_t least(size_t a, size_t b) {
    return a < b ? a : b;
}

/* The task may have put a pipe, a device or a link to somebody else's file in the place of its output. */
static bool is_plain(const struct stat *st) {
    return S_ISREG(st->st_mode) && st->st_nlink == 1;
}

static size_t tail_read(int work_fd, const char *sandbox, const char *name, uint8_t ret[OUTPUT_BYTES]) {
    char path[TASK_PATH_MAX + 8];
    struct stat st;
    (void)snprintf(path, sizeof path, "%s/%s", sandbox, name);
    if (fstatat(work_fd, path, &st, AT_SYMLINK_NOFOLLOW) != 0 || !is_plain(&st)) return 0;
    int fd = openat(work_fd, path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (fd < 0) return 0;
    size_t len = fstat(fd, &st) == 0 && is_plain(&st) ? least((size_t)st.st_size, OUTPUT_BYTES) : 0;
    ssize_t n = pread(fd, ret, len, st.st_size - (off_t)len);
    (void)close(fd);
    return n > 0 ? (size_t)n : 0;
}

static size_t output_read(int work_fd, const struct instance *task, uint8_t ret[OUTPUT_BYTES]) {
    char sandbox[TASK_PATH_MAX];
    uint8_t out[OUTPUT_BYTES + 1], errors[OUTPUT_BYTES];
    task_dir_sandbox(task->path, task->key.task_id, sandbox);
    size_t out_len = tail_read(work_fd, sandbox, "stdout", out);
    size_t errors_len = tail_read(work_fd, sandbox, "stderr", errors);
    if (out_len && errors_len && out[out_len - 1] != '\n') out[out_len++] = '\n';
    size_t of_errors = least(errors_len, OUTPUT_BYTES - least(out_len, OUTPUT_BYTES / 2));
    size_t of_out = least(out_len, OUTPUT_BYTES - of_errors);
    memcpy(ret, out + out_len - of_out, of_out);
    memcpy(ret + of_out, errors + errors_len - of_errors, of_errors);
    return of_out + of_errors;
}

static bool asks_requeue(int work_fd, const struct instance *task) {
    char sandbox[TASK_PATH_MAX], path[TASK_PATH_MAX + sizeof "/" REQUEUE_FILE];
    struct stat st;
    task_dir_sandbox(task->path, task->key.task_id, sandbox);
    (void)snprintf(path, sizeof path, "%s/" REQUEUE_FILE, sandbox);
    return fstatat(work_fd, path, &st, AT_SYMLINK_NOFOLLOW) == 0;
}

int task_end_print(int work_fd, const struct instance *task, bool succeeded, struct buf *ret) {
    Conclave__Batches__TaskEnd end = CONCLAVE__BATCHES__TASK_END__INIT;
    struct exit_record record;
    uint8_t output[OUTPUT_BYTES];
    if (container_dir_exit(work_fd, task->path, &record, NULL) == 0) {
        end.has_exit_status = record.kind == EXIT_STATUS;
        end.has_signal = record.kind == EXIT_SIGNAL;
        end.exit_status = end.signal = (uint32_t)record.code;
        end.has_run_ms = end.has_peak_bytes = record.measured;
        end.run_ms = record.run_ms;
        end.peak_bytes = record.peak_bytes;
    }
    if (!succeeded) end.output = (ProtobufCBinaryData){.data = output, .len = output_read(work_fd, task, output)};
    end.has_output = end.output.len > 0;
    end.has_requeue = end.requeue =
        !succeeded && (end.has_exit_status || end.has_signal) && asks_requeue(work_fd, task);
    return protobuf_print(&end.base, ret);
}
