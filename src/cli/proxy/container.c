/* SPDX-License-Identifier: Apache-2.0
 * Finds the running proxy, confirms its start, and reads files in it by the paths that its settings use. */
#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/proxy/proxy.h"
#include "cli/task/exec.h"
#include "cli/term/interrupt.h"

#define START_MS 4000 /* The single proxy's script sleeps for 2 seconds before it starts Traefik. */
#define POLL_MS  250

static const CopyRow *running_copy(const ServiceView *view) {
    for (size_t i = 0; view && i < view->n_copies; i++) {
        const CopyRow *copy = view->copies[i];
        if (copy->task && copy->state && !strcmp(copy->state, "TASK_RUNNING") && !copy->silent) return copy;
    }
    return NULL;
}

const CopyRow *container_find(const struct example *e) {
    return running_copy(e->before);
}

int container_start_confirm(struct example *e) {
    struct service_client *c = &e->client;
    const CopyRow *before = container_find(e);
    const char *task = NULL;
    if (before && !before->failures) return 0;
    for (uint64_t end_ms = clock_mono_ms() + START_MS; clock_mono_ms() < end_ms; interrupt_sleep_ms(POLL_MS)) {
        ServiceView *view = NULL;
        if (interrupted()) return EXIT_INTERRUPTED;
        int rc = service_look(c, PROXY_SERVICE, &c->arena, &view);
        if (rc) return rc;
        if (view && !view->n_copies) return 0; /* Its user has scaled it to zero. */
        const CopyRow *copy = running_copy(view);
        if (!copy || (task && strcmp(task, copy->task) != 0))
            return err_set(&c->err, ERR_IO, "the proxy exited right after its start; see conclave logs " PROXY_SERVICE);
        task = copy->task;
    }
    return 0;
}

static int output_read(struct service_client *c, int fd, char **ret) {
    off_t size = lseek(fd, 0, SEEK_END);
    char *text = size < 0 ? NULL : arena_alloc(&c->arena, (size_t)size + 1);
    if (!text) return err_set(&c->err, ERR_LIMIT, "the output is too large");
    if (pread(fd, text, (size_t)size, 0) != size) return err_sys(&c->err, errno, "reading the output");
    text[size] = '\0';
    *ret = text;
    return 0;
}

/* The output may contain private keys, so it stays in memory. */
int container_run(struct example *e, const char *script, const char *argument, char **ret) {
    struct service_client *c = &e->client;
    const CopyRow *copy = container_find(e);
    const Conclave__Admin__Task *task = NULL;
    char *argv[] = {(char *)"sh", (char *)"-c", (char *)script, (char *)"sh", (char *)argument, NULL};
    if (!copy) return err_set(&c->err, ERR_EXISTS, "the proxy is not running; see conclave why " PROXY_SERVICE);
    int rc = exec_task_find(&c->o, &(struct task_name){.text = copy->task}, NULL, &c->arena, &task, &c->err);
    if (rc) return rc;
    int fd = memfd_create("proxy-output", MFD_CLOEXEC);
    if (fd < 0) return err_sys(&c->err, errno, "creating a temporary file");
    const struct exec_wish wish = {.argv = argv, .env = &(struct flag_list){0}, .output_fd = fd, .no_stdin = true};
    rc = exec_enter(&c->o, task->id, task->framework, wish, exec_session_run, &c->err);
    if (rc > 0) rc = err_set(&c->err, ERR_IO, "a command in the proxy's container exited with status %d", rc);
    if (rc == 0) rc = output_read(c, fd, ret);
    (void)close(fd);
    return rc;
}
