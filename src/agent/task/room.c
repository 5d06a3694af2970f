/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/task/room.h"
#include "base/alarm_table/table.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static const struct {
    const char *code, *next;
} lacks[ROOM_LACKS] = {
    [ROOM_SHUTDOWN] = {ALARM_AGENT_HOST_SHUTS_DOWN,
                       "no action needed; if the host does not shut down, restart the agent"},
    [ROOM_HALT] = {ALARM_AGENT_STOPS_TASKS,
                   "no action needed; the agent accepts tasks again once all current tasks have stopped"},
    [ROOM_DISK] = {ALARM_AGENT_DISK_FULL, "free up space on the agent's --work-dir file system"},
    [ROOM_MEMORY] =
        {ALARM_AGENT_MEMORY_SHORT,
         "stop memory-intensive processes on the host, or raise service memory reservations to match usage"},
    [ROOM_TASKS] = {ALARM_AGENT_TASKS_MAX,
                    "raise the limit and restart the agent, or stop unneeded tasks; finished tasks "
                    "count until their framework acknowledges them"},
    [ROOM_PROCESSES] = {ALARM_AGENT_NO_PROCESSES,
                        "stop processes on the host, or raise its process limit (pids.max, TasksMax, kernel.pid_max)"},
    [ROOM_DESCRIPTORS] = {ALARM_AGENT_NO_DESCRIPTORS, "raise the agent's hard limit on open files (LimitNOFILE)"},
    [ROOM_GONE] = {ALARM_AGENT_WORK_DIR_GONE,
                   "if the directory was moved, move it back; if it was deleted, restart the "
                   "agent to start with an empty directory"},
    [ROOM_READ_ONLY] = {ALARM_AGENT_WORK_DIR_READ_ONLY,
                        "check the host's kernel log for disk errors, repair the disk and remount it read-write; if it "
                        "cannot be repaired, switch the host off and run conclave host remove"},
    [ROOM_STARTS] = {ALARM_AGENT_STARTS_FAIL, "check the agent log; the agent retries automatically"},
    [ROOM_REMOVALS] = {ALARM_AGENT_REMOVALS_LAG,
                       "no action needed; the agent resumes accepting tasks when sandbox cleanup catches up"},
    [ROOM_SANDBOX] = {ALARM_AGENT_SANDBOX_STAYS,
                      "fix the error that prevents the sandbox from being deleted; the agent retries automatically"},
    [ROOM_KILL] =
        {ALARM_AGENT_TASK_STAYS,
         "inspect the task's processes on the host: thaw any frozen cgroup, and fix any unresponsive disk or mount"},
    [ROOM_WORK] = {ALARM_AGENT_DISK_SHORT,
                   "free up space on the agent's --work-dir file system, or move volumes to another machine"},
};

const char *room_code(enum room_lack lack) {
    return lacks[lack].code;
}

const char *room_next(enum room_lack lack) {
    return lacks[lack].next;
}

static uint64_t least(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

uint64_t room_disk_threshold(uint64_t total_bytes) {
    return least(ROOM_DISK_FULL, total_bytes / 20);
}

uint64_t room_inodes_threshold(uint64_t total_inodes) {
    return least(ROOM_INODES_FULL, total_inodes / 20);
}

uint64_t room_memory_threshold_mb(uint64_t total_mb) {
    return least(ROOM_MEMORY_MB, total_mb / 20);
}

/* Notes whether there is this lack; the text stays as it was at the beginning. */
static bool set(struct room *r, enum room_lack lack, bool now, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
static bool set(struct room *r, enum room_lack lack, bool now, const char *fmt, ...) {
    if (r->lacks[lack] == now) return false;
    r->lacks[lack] = now;
    if (now) {
        va_list ap;
        va_start(ap, fmt);
        (void)vsnprintf(r->texts[lack], sizeof r->texts[lack], fmt, ap);
        va_end(ap);
    }
    return true;
}

static bool disk_judge(struct room *r, const struct room_facts *f) {
    uint64_t full = room_disk_threshold(f->disk_total), inodes_full = room_inodes_threshold(f->inodes_total);
    unsigned times = r->lacks[ROOM_DISK] ? 2 : 1; /* it ends at twice the room that it begins at */
    bool inodes = f->inodes_total && f->inodes_free < inodes_full * times;
    r->disk_short = f->disk_free < least(ROOM_DISK_SHORT, f->disk_total / 10) || inodes;
    r->disk_relief = !inodes && f->disk_free < full * times ? 2 * full : 0;
    if (inodes)
        return set(r, ROOM_DISK, true, "only %" PRIu64 " of %" PRIu64 " inodes are free for tasks", f->inodes_free,
                   f->inodes_total);
    return set(r, ROOM_DISK, f->disk_free < full * times,
               "only %" PRIu64 " of %" PRIu64 " MB of disk space are free for tasks", f->disk_free >> 20,
               f->disk_total >> 20);
}

/* Reservations do not tell this: other programs use the host too, and a task may use more than it has reserved. */
static bool memory_judge(struct room *r, const struct room_facts *f) {
    uint64_t wanted_mb = room_memory_threshold_mb(f->memory_mb) * (r->lacks[ROOM_MEMORY] ? 2 : 1);
    return set(r, ROOM_MEMORY, f->memory_free_mb < wanted_mb,
               "%" PRIu64 " of %" PRIu64 " MB of host memory are available", f->memory_free_mb, f->memory_mb);
}

static bool tasks_full(const struct room *r, const struct room_facts *f) {
    /* A twentieth is for launches that are under way already; a tenth must be free before it goes on. */
    size_t spare = f->tasks_max / (r->lacks[ROOM_TASKS] ? 10 : 20);
    return f->tasks + spare >= f->tasks_max;
}

bool room_tasks_begin(const struct room *r, const struct room_facts *f) {
    return !r->lacks[ROOM_TASKS] && tasks_full(r, f);
}

static bool tasks_judge(struct room *r, const struct room_facts *f) {
    char held[128] = "";
    if (f->holder)
        (void)snprintf(held, sizeof held, "; %zu have finished but are unacknowledged by framework %.50s", f->held,
                       f->holder);
    return set(r, ROOM_TASKS, tasks_full(r, f), "the agent has %zu tasks, and %s %zu%s", f->tasks,
               f->few_files ? "its open file limit allows" : "--tasks-max is", f->tasks_max, held);
}

/* Sets or clears an alarm that does not stop offers. Its text is kept up to date. */
static bool tell(struct room *r, enum room_lack alarm, const char *text) {
    if (r->lacks[alarm] == (text != NULL) && (!text || strcmp(r->texts[alarm], text) == 0)) return false;
    r->lacks[alarm] = text != NULL;
    (void)snprintf(r->texts[alarm], ROOM_TEXT_MAX, "%s", text ? text : "");
    return true;
}

bool room_judge(struct room *r, const struct room_facts *f) {
    bool changed = disk_judge(r, f);
    r->halt = f->halt;
    changed |= set(r, ROOM_SHUTDOWN, halt_ends_host(f->halt), "the host is shutting down%s",
                   f->halt == HALT_REBOOT ? " for a reboot" : "");
    changed |= set(r, ROOM_HALT, f->halt == HALT_TASKS, "all tasks on the host are being stopped");
    changed |= memory_judge(r, f);
    changed |= tasks_judge(r, f);
    changed |= set(r, ROOM_REMOVALS, f->unremoved > (r->lacks[ROOM_REMOVALS] ? ROOM_UNREMOVED / 2 : ROOM_UNREMOVED),
                   "%zu sandboxes are waiting to be removed", f->unremoved);
    changed |= set(r, ROOM_PROCESSES, f->process_errno != 0, "the agent cannot create a process: %s",
                   strerror(f->process_errno));
    changed |= set(r, ROOM_DESCRIPTORS, f->descriptor_errno != 0, "the agent cannot open files: %s",
                   strerror(f->descriptor_errno));
    bool gone = f->directory_errno == ENOENT;
    changed |= set(r, ROOM_GONE, gone, "the agent's --work-dir was moved, deleted or hidden by a mount");
    changed |= set(r, ROOM_READ_ONLY, f->directory_errno && !gone, "the agent cannot write to its --work-dir: %s",
                   strerror(f->directory_errno));
    bool held = f->now_ms < r->hold_until_ms;
    if (r->lacks[ROOM_STARTS] != held) {
        r->lacks[ROOM_STARTS] = held;
        changed = true;
    }
    changed |= tell(r, ROOM_SANDBOX, f->sandbox_stays);
    changed |= tell(r, ROOM_KILL, f->kill_stays);
    changed |= tell(r, ROOM_WORK, f->work_lacks);
    return changed;
}

bool room_full(const struct room *r) {
    for (int i = 0; i < ROOM_SANDBOX; i++)
        if (r->lacks[i]) return true;
    return false;
}

void room_start_failed(struct room *r, const char *why, uint64_t now_ms) {
    if (now_ms < r->hold_until_ms) return; /* launches that were under way when the first one failed */
    r->hold_ms = r->hold_ms == 0 ? ROOM_HOLD_MIN_MS : least(r->hold_ms * 2, ROOM_HOLD_MAX_MS);
    r->hold_until_ms = now_ms + r->hold_ms;
    (void)snprintf(r->texts[ROOM_STARTS], ROOM_TEXT_MAX, "a task failed to start: %s", why);
}

void room_start_done(struct room *r) {
    r->hold_ms = 0;
}
