/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/attempts.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "base/clock.h"

#define SETBACKS      "setbacks"  /* in the cache's directory */
#define SETBACK_MAGIC 0x42534e43u /* "CNSB" */
#define REMEMBERED_S  900
#define PAUSE_MAX_MS  300000

static const struct {
    unsigned attempts;
    uint64_t first_ms, most_ms;
} rules[] = {
    [FAILURE_OWN] = {1, 0, 0},
    [FAILURE_LASTING] = {1, 0, 0},
    [FAILURE_PASSING] = {4, 1000, 30000},
    [FAILURE_THROTTLED] = {3, 30000, PAUSE_MAX_MS},
};

/* It never leaves the host, and a note that cannot be read is only forgotten. So the struct is the file. */
struct setback {
    uint8_t head[SEALED_HEAD];
    uint32_t count; /* of failures in a row, also by earlier tasks */
    uint64_t failed_ms, pause_ms;
    uint32_t final; /* its task has given up */
    struct err err;
};

static const char *note_path(const char *key) {
    return text_of(SETBACKS "/%s", key);
}

/* Returns all zeros if there is none. */
static struct setback setback_read(const char *key) {
    struct setback s;
    int fd = key ? openat(PREPARER_FD_CACHE, note_path(key), O_RDONLY | O_CLOEXEC) : -1;
    bool whole = fd >= 0 && read(fd, &s, sizeof s) == sizeof s && sealed_check(&s, sizeof s, SETBACK_MAGIC, NULL) == 0;
    if (fd >= 0) (void)close(fd);
    /* After the clock was set back, the difference is huge too. */
    return whole && (clock_wall_ms() - s.failed_ms) / 1000 < REMEMBERED_S ? s : (struct setback){0};
}

static void old_notes_remove(int dir_fd) {
    struct dirent **names;
    struct stat st;
    for (int i = scandirat(dir_fd, ".", &names, NULL, NULL); i-- > 0;)
        if (fstatat(dir_fd, names[i]->d_name, &st, 0) == 0 && st.st_mtime + REMEMBERED_S < time(NULL))
            (void)unlinkat(dir_fd, names[i]->d_name, 0);
}

static void setback_write(const char *key, struct setback *s) {
    if (!key) return;
    (void)mkdirat(PREPARER_FD_CACHE, SETBACKS, 0700);
    int dir_fd = openat(PREPARER_FD_CACHE, SETBACKS, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir_fd < 0) return;
    old_notes_remove(dir_fd);
    sealed_close((uint8_t *)s, sizeof *s, SETBACK_MAGIC);
    (void)file_replace(dir_fd, key, s, sizeof *s, false, NULL);
    (void)close(dir_fd);
}

static bool is_pausing(const struct setback *s) {
    return clock_wall_ms() - s->failed_ms < s->pause_ms;
}

static void setback_wait(const struct job *job, const struct setback *s) {
    uint64_t passed_ms = clock_wall_ms() - s->failed_ms;
    if (passed_ms >= s->pause_ms) return;
    uint64_t left_ms = s->pause_ms - passed_ms;
    job_progress(job, text_of("Retrying in %" PRIu64 " s after an error: %s", (left_ms + 999) / 1000, s->err.text));
    (void)nanosleep(&(struct timespec){(time_t)(left_ms / 1000), (long)(left_ms % 1000 * 1000000)}, NULL);
}

static uint64_t pause_after(const struct failure *f, uint32_t count) {
    uint64_t pause_ms = rules[f->kind].first_ms << (count < 10 ? count : 10);
    if (pause_ms > rules[f->kind].most_ms) pause_ms = rules[f->kind].most_ms;
    if (pause_ms == 0 || f->pause_ms <= pause_ms) return pause_ms;
    return f->pause_ms < PAUSE_MAX_MS ? f->pause_ms : PAUSE_MAX_MS;
}

void attempts_await_server(const struct attempts *a) {
    const struct setback of_server = setback_read(a->server_key);
    if (!a->has_fallback) setback_wait(a->job, &of_server);
}

int attempts_run(const struct attempts *a, struct err *err) {
    struct setback last = setback_read(a->key);
    if (last.final && last.failed_ms > a->since_ms) return err_set(err, last.err.code, "%s", last.err.text);
    if (a->has_fallback) {
        const struct setback pause = is_pausing(&last) ? last : setback_read(a->server_key);
        if (is_pausing(&pause)) return err_set(err, pause.err.code, "%s", pause.err.text);
    }
    for (unsigned made = 1;; made++) {
        struct failure failure = {FAILURE_OWN, 0};
        setback_wait(a->job, &last);
        attempts_await_server(a);
        int rc = a->attempt(a->ctx, &failure, err);
        if (rc == 0 && a->key) (void)unlinkat(PREPARER_FD_CACHE, note_path(a->key), 0);
        if (rc == 0 || failure.kind == FAILURE_OWN) return rc;
        last.pause_ms = pause_after(&failure, last.count);
        last.count = last.pause_ms ? last.count + 1 : 0;
        last.failed_ms = clock_wall_ms();
        last.final = made >= rules[failure.kind].attempts;
        last.err = *err;
        setback_write(a->key, &last);
        if (failure.kind == FAILURE_THROTTLED) setback_write(a->server_key, &last);
        if (last.final || a->has_fallback) return rc;
    }
}
