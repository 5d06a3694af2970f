/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/lifecycle/port_check.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "agent/common/preparer.h"
#include "agent/host/task_sockets.h"
#include "agent/lifecycle/runner.h"
#include "agent/store/container_dir.h"
#include "agent/task/tcp_listeners.h"
#include "base/number.h"

#define STARTUP_MS        5000 /* A copy has this long to open its port. */
#define CLOSED_RECHECK_MS 2000
#define OPEN_RECHECK_MS   30000
#define EXPOSED_EAGER_MS  60000 /* Dependents may be waiting, so a copy is checked often for this long. */
#define EAGER_RECHECK_MS  250
#define TABLE_LINES_MAX   1024

void port_check_init(struct instance *task, const uint32_t *ports, size_t count) {
    for (size_t i = 0; i < count && i < ROUTED_PORTS_MAX; i++)
        task->listening.routed[i] = (uint16_t)ports[i];
    task->listening.report.numbers[PORT_AWAITED] = task->listening.routed[0];
}

void port_check_expose(struct instance *task, const uint32_t *ports, size_t count) {
    for (size_t i = 0; i < count && i < ROUTED_PORTS_MAX; i++)
        task->listening.exposed[i] = (uint16_t)ports[i];
    task->listening.exposure = EXPOSED_UNREAD;
}

struct image_ports {
    uint16_t numbers[PREPARER_EXPOSED_BYTES / 2 + 1];
    size_t count;
};

static struct image_ports image_ports_read(const struct instance *task, int work_fd) {
    char text[PREPARER_EXPOSED_BYTES + 1];
    struct image_ports ret = {0};
    if (container_dir_text(work_fd, task->path, PREPARER_EXPOSED, text, sizeof text) != 0) return ret;
    for (char *rest = text, *word; (word = strsep(&rest, " "));) {
        uint64_t port;
        if (number_parse(word, strlen(word), UINT16_MAX, &port)) ret.numbers[ret.count++] = (uint16_t)port;
    }
    return ret;
}

void port_check_begin(struct instance *task, int work_fd) {
    struct task_listening *check = &task->listening;
    if (check->exposure != EXPOSED_UNREAD || !task->path) return;
    uint16_t first = check->exposed[0] ? check->exposed[0] : image_ports_read(task, work_fd).numbers[0];
    bool has_check = container_dir_has(work_fd, task->path, PREPARER_CHECK);
    if (has_check) first = 0;
    check->exposure = first ? EXPOSED_WATCHED : EXPOSED_IGNORED;
    check->report.numbers[PORT_UNOPENED] = first;
    check->report.numbers[PORT_NONE] = !has_check && !check->exposed[0] && !check->routed[0];
}

struct port_report port_check_report(const struct instance *task, uint32_t state) {
    const struct port_report *report = &task->listening.report;
    if (state == TASK_RUNNING) return *report;
    bool has_exited = state == TASK_FAILED || state == TASK_FINISHED;
    if (!has_exited || task->listening.exposure != EXPOSED_WATCHED) return (struct port_report){0};
    return (struct port_report){.numbers[PORT_UNOPENED] = report->numbers[PORT_UNOPENED]};
}

bool port_check_take_change(struct instance *task) {
    bool changed = task->listening.unreported;
    task->listening.unreported = false;
    return changed;
}

/* The kernel lists listening sockets first. Returns false if some of them may be missing from the result. */
static bool table_read(pid_t pid, const char *name, struct tcp_listeners *ret) {
    char path[64], line[256];
    (void)snprintf(path, sizeof path, "/proc/%d/net/%s", (int)pid, name);
    FILE *table = fopen(path, "re");
    if (!table) return errno == ENOENT && !strcmp(name, "tcp6"); /* IPv6 is disabled. */
    bool more = fgets(line, sizeof line, table) != NULL;         /* the header */
    for (unsigned lines = 0; more && lines < TABLE_LINES_MAX; lines++)
        more = fgets(line, sizeof line, table) && tcp_listeners_add(ret, line);
    (void)fclose(table);
    return !more && ret->count < TCP_LISTENERS_MAX;
}

/* Prefers an exposed port on which the copy really listens. */
static void alternatives_find(const struct instance *task, int work_fd, const struct tcp_listeners *listeners,
                              struct port_report *report) {
    const struct image_ports exposed = image_ports_read(task, work_fd);
    uint16_t *ports = report->numbers;
    for (size_t i = 0; !ports[PORT_LISTENING] && i < exposed.count; i++) {
        uint16_t port = exposed.numbers[i];
        if (tcp_listeners_have(listeners, port, false)) ports[PORT_LISTENING] = port;
        if (ports[PORT_LISTENING] || !ports[PORT_EXPOSED]) ports[PORT_EXPOSED] = port;
    }
    for (size_t i = 0; !ports[PORT_LISTENING] && i < listeners->count; i++)
        if (!listeners->items[i].loopback) ports[PORT_LISTENING] = listeners->items[i].port;
    if (tcp_listeners_have(listeners, ports[PORT_CLOSED], true)) ports[PORT_LISTENING] = ports[PORT_CLOSED];
}

static bool listeners_read(const struct instance *task, struct tcp_listeners *ret) {
    pid_t pid = runner_shim_pid(task);
    return pid && table_read(pid, "tcp", ret) && table_read(pid, "tcp6", ret);
}

/* A loopback address does not count, because some databases listen there while they initialize. */
static bool exposed_check(struct instance *task, int work_fd, uint64_t now_ms) {
    struct task_listening *check = &task->listening;
    port_check_begin(task, work_fd);
    if (check->exposure != EXPOSED_WATCHED || now_ms < check->exposed_next_ms) return false;
    const struct image_ports image = image_ports_read(task, work_fd);
    struct tcp_listeners listeners = {0};
    bool known = listeners_read(task, &listeners);
    uint16_t opened = 0;
    for (size_t i = 0; !opened && i < ROUTED_PORTS_MAX && check->exposed[i]; i++)
        if (tcp_listeners_have(&listeners, check->exposed[i], false)) opened = check->exposed[i];
    for (size_t i = 0; !opened && i < image.count; i++)
        if (tcp_listeners_have(&listeners, image.numbers[i], false)) opened = image.numbers[i];
    /* Reading the socket table is expensive, so the interval grows with the age of the copy. */
    uint64_t age_ms = now_ms > task->workload.up_ms ? now_ms - task->workload.up_ms : 0;
    check->exposed_next_ms = now_ms + (age_ms < EXPOSED_EAGER_MS ? EAGER_RECHECK_MS + age_ms / 16 : OPEN_RECHECK_MS);
    if (known && !opened) return true;
    check->exposure = EXPOSED_IGNORED;
    check->report.numbers[PORT_UNOPENED] = check->report.numbers[PORT_NONE] = 0;
    check->report.numbers[PORT_OPENED] = opened;
    check->unreported = true;
    return true;
}

/* Servers open their sockets early, so the interval grows with the age of the copy. */
static bool sockets_check(struct instance *task, uint64_t now_ms) {
    struct task_listening *check = &task->listening;
    if (!check->report.numbers[PORT_NONE] || now_ms < check->next_ms) return false;
    uint64_t interval_ms = now_ms > task->workload.up_ms ? (now_ms - task->workload.up_ms) / 8 : 0;
    check->next_ms = now_ms + (interval_ms < OPEN_RECHECK_MS ? interval_ms : OPEN_RECHECK_MS);
    pid_t shim = runner_shim_pid(task);
    if (shim && task_sockets_examine(shim) != SOCKETS_MAY_LISTEN) return true;
    check->report.numbers[PORT_NONE] = 0;
    check->unreported = true;
    return true;
}

static bool routed_check(struct instance *task, int work_fd, uint64_t now_ms) {
    struct task_listening *check = &task->listening;
    if (!check->routed[0] || now_ms < check->next_ms) return false;
    struct tcp_listeners listeners = {0};
    struct port_report report = {.numbers[PORT_UNOPENED] = check->report.numbers[PORT_UNOPENED],
                                 .numbers[PORT_OPENED] = check->report.numbers[PORT_OPENED]};
    bool known = listeners_read(task, &listeners);
    uint16_t closed = 0;
    for (size_t i = 0; known && !closed && i < ROUTED_PORTS_MAX; i++)
        if (!tcp_listeners_have(&listeners, check->routed[i], false)) closed = check->routed[i];
    if (closed && now_ms < task->workload.up_ms + STARTUP_MS && check->report.numbers[PORT_AWAITED]) return true;
    report.numbers[PORT_CLOSED] = closed;
    /* The alternative port is reported only once, so that a copy cannot flood the log. */
    bool same_port = closed && closed == check->report.numbers[PORT_CLOSED];
    check->next_ms = now_ms + (closed ? CLOSED_RECHECK_MS : OPEN_RECHECK_MS);
    if (same_port && check->report.numbers[PORT_LISTENING]) return true;
    if (closed) alternatives_find(task, work_fd, &listeners, &report);
    check->unreported |= memcmp(&report, &check->report, sizeof report) != 0;
    check->report = report;
    return true;
}

bool port_check_run(struct instance *task, int work_fd, uint64_t now_ms) {
    if (task->workload.state != WORKLOAD_RUNNING || task->workload.kill != KILL_NONE) return false;
    if (!runner_watches(task)) return false; /* Its command has exited, and a restart may follow. */
    bool ran = exposed_check(task, work_fd, now_ms);
    ran |= sockets_check(task, now_ms);
    return routed_check(task, work_fd, now_ms) || ran;
}
