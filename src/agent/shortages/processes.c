/* SPDX-License-Identifier: Apache-2.0 */
#include <sys/param.h>

#include "agent/shortages/survey.h"

#define RESERVED_PIDS 300 /* The kernel never reuses lower IDs. */
#define RELIEF_PARTS  10  /* A copy that holds one such part of the process IDs leaves room for its replacement. */

/* Only anonymous memory counts, because stopping a process frees no other. Forked workers may share it, so a task is
 * known to free only as much as its largest process has. */
static void memory_tally(struct survey *s, const struct process *p) {
    char path[48];
    TEXT_SET(path, "/proc/%d/status", (int)p->pid);
    struct surveyed_task *task = survey_owner(s, p);
    uint64_t bytes = survey_number(path, "\nRssAnon:", 0) << 10, before = task ? task->held : 0;
    tally_process(s, p, "", bytes);
    if (task) task->held = MAX(before, bytes);
}

static void memory_survey(struct survey *s) {
    struct shortage *shortage = shortage_set(s, SHORTAGE_MEMORY, s->lacks[ROOM_MEMORY]);
    if (!shortage || !s->full) return;
    TEXT_SET(shortage->text, "the host is low on memory");
    for (const struct process *p = NULL; (p = survey_process_next(s, p));)
        memory_tally(s, p);
    uint64_t needed_mb = 2 * room_memory_threshold_mb(survey_number("/proc/meminfo", "MemTotal:", 0) >> 10);
    tally_finish(s, (struct tally_terms){.bytes = true, .needed = needed_mb << 20}, shortage);
}

struct pid_limit {
    uint64_t used, limit;
    char setting[100];
    bool only_tasks;
};

static void tighter_keep(struct pid_limit *tightest, const struct pid_limit *other) {
    if (other->limit && other->used * tightest->limit >= tightest->used * other->limit) *tightest = *other;
}

/* A cgroup's limit also applies to the groups below it. */
static void group_limits_read(const struct survey *s, struct pid_limit *tightest) {
    char group[CGROUP_PATH_MAX], path[CGROUP_PATH_MAX + 16];
    TEXT_SET(group, "%s", s->pids_group);
    for (char *slash; strlen(group) >= strlen("/sys/fs/cgroup") && (slash = strrchr(group, '/')); *slash = '\0') {
        struct pid_limit found = {.only_tasks = !strcmp(group, s->pids_group)};
        TEXT_SET(path, "%s/pids.max", group);
        found.limit = survey_number(path, "", 0);
        if (!found.limit) continue;
        TEXT_SET(path, "%s/pids.current", group);
        found.used = survey_number(path, "", 0);
        TEXT_SET(found.setting, "%s pids.max of the cgroup %s", found.only_tasks ? "kernel.pid_max and" : "TasksMax or",
                 slash + 1);
        tighter_keep(tightest, &found);
    }
}

/* The kernel's thread count covers all PID namespaces, but kernel.pid_max may apply only to the agent's. */
static uint64_t visible_threads(struct survey *s) {
    uint64_t count = 0;
    for (const struct process *p = NULL; (p = survey_process_next(s, p));)
        count += p->threads - (p->threads && p->pid < RESERVED_PIDS);
    return count;
}

static void pids_survey(struct survey *s) {
    uint64_t threads = survey_number("/proc/loadavg", "/", 0);
    struct pid_limit tightest = {threads, survey_number("/proc/sys/kernel/threads-max", "", 0), "kernel.threads-max",
                                 false};
    struct pid_limit ids = {0, survey_number("/proc/sys/kernel/pid_max", "", 0), "kernel.pid_max", false};
    ids.limit -= MIN(ids.limit, RESERVED_PIDS);
    if (survey_is_short(s, SHORTAGE_PIDS, threads, ids.limit)) {
        if (!s->full) return;
        ids.used = visible_threads(s);
    }
    if (!tightest.limit) tightest.used = 0;
    tighter_keep(&tightest, &ids);
    group_limits_read(s, &tightest);
    bool known = survey_is_short(s, SHORTAGE_PIDS, tightest.used, tightest.limit);
    struct shortage *shortage =
        known ? shortage_judge(s, SHORTAGE_PIDS, tightest.used, tightest.limit, "process IDs", tightest.setting)
              : shortage_set(s, SHORTAGE_PIDS, s->lacks[ROOM_PROCESSES]);
    if (!shortage) return;
    if (!known) *shortage->text = '\0'; /* Another limit has stopped the agent, whose own alarm gets the user. */
    bool only_tasks = known && tightest.only_tasks;
    for (const struct process *p = NULL; (p = survey_process_next(s, p));)
        if (!only_tasks || survey_owner(s, p)) tally_process(s, p, "", p->threads);
    tally_finish(s, (struct tally_terms){.needed = known ? tightest.limit / RELIEF_PARTS : 0}, shortage);
}

struct file_count {
    const char *suffix;
    uint64_t count;
};

static void on_file(void *ctx, const struct open_file *file) {
    struct file_count *c = ctx;
    size_t len = strlen(file->target);
    c->count += !strcmp(file->target + len - MIN(len, strlen(c->suffix)), c->suffix);
}

static void files_tally(struct survey *s, const char *suffix, struct shortage *shortage) {
    if (!shortage) return;
    for (const struct process *p = NULL; (p = survey_process_next(s, p));) {
        struct file_count files = {.suffix = suffix};
        survey_open_files(s, p, on_file, &files);
        tally_process(s, p, "", files.count);
    }
    tally_finish(s, (struct tally_terms){0}, shortage);
}

static void files_survey(struct survey *s) {
    uint64_t used = survey_number("/proc/sys/fs/file-nr", "", 0), limit = survey_number("/proc/sys/fs/file-max", "", 0);
    files_tally(s, "", shortage_judge(s, SHORTAGE_FILES, used, limit, "open files", "fs.file-max"));
}

/* Containers cannot use the terminals that the kernel reserves for the host. */
static void terminals_survey(struct survey *s) {
    uint64_t used = survey_number("/proc/sys/kernel/pty/nr", "", 0);
    uint64_t limit = survey_number("/proc/sys/kernel/pty/max", "", 0);
    uint64_t reserve = survey_number("/proc/sys/kernel/pty/reserve", "", 0);
    if (reserve < limit) limit -= reserve;
    files_tally(s, "/ptmx", shortage_judge(s, SHORTAGE_TERMINALS, used, limit, "pseudo-terminals", "kernel.pty.max"));
}

void processes_survey(struct survey *s) {
    memory_survey(s);
    pids_survey(s);
    files_survey(s);
    terminals_survey(s);
}
