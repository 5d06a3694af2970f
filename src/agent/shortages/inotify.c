/* SPDX-License-Identifier: Apache-2.0
 * The kernel limits inotify watches and instances per user ID, across all containers. It publishes no counters, so only
 * a full survey can find a shortage. */
#include <inttypes.h>
#include <linux/kcmp.h>
#include <search.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "agent/shortages/survey.h"

enum measure { WATCHES, INSTANCES, MEASURES };

struct inotify {
    const struct process *process;
    long fd;
    uint64_t uid, amounts[MEASURES];
};

struct scan {
    struct survey *survey;
    void *seen;     /* a tsearch(3) tree of struct inotify */
    struct buf all; /* of struct inotify */
};

/* Forked workers share their parent's instance, which must count once. Without kcmp(2), the same descriptor number in
 * the same program is taken to be inherited. */
static int file_order(const void *first, const void *second) {
    const struct inotify *a = first, *b = second;
    long order = syscall(SYS_kcmp, a->process->pid, b->process->pid, KCMP_FILE, a->fd, b->fd);
    if (order >= 0) return order == 1 ? -1 : order != 0;
    if (a->fd != b->fd) return a->fd < b->fd ? -1 : 1;
    return strcmp(a->process->name, b->process->name);
}

static void on_info_line(void *ctx, char *line) {
    *(uint64_t *)ctx += !strncmp(line, "inotify ", strlen("inotify "));
}

static void on_file(void *ctx, const struct open_file *file) {
    struct scan *scan = ctx;
    char path[64];
    if (strcmp(file->target, "anon_inode:inotify") != 0 || scan->all.failed) return;
    struct inotify *found = malloc(sizeof *found);
    if (!found) return;
    *found = (struct inotify){.process = file->process, .fd = strtol(file->name, NULL, 10), .amounts[INSTANCES] = 1};
    struct inotify **node = tsearch(found, &scan->seen, file_order);
    if (!node || *node != found) {
        free(found);
        return;
    }
    TEXT_SET(path, "/proc/%d/status", (int)file->process->pid);
    found->uid = survey_number(path, "\nUid:", 1);
    TEXT_SET(path, "/proc/%d/fdinfo/%ld", (int)file->process->pid, found->fd);
    survey_lines(scan->survey, path, on_info_line, &found->amounts[WATCHES]);
    (void)buf_append(&scan->all, found, sizeof *found);
}

static int uid_order(const void *first, const void *second) {
    const struct inotify *a = first, *b = second;
    return (a->uid > b->uid) - (a->uid < b->uid);
}

/* A user namespace can have a lower limit than the host. */
static uint64_t limit_read(const char *noun, char *ret_setting, size_t size) {
    char path[64];
    TEXT_SET(path, "/proc/sys/fs/inotify/max_user_%s", noun);
    uint64_t of_host = survey_number(path, "", 0);
    TEXT_SET(path, "/proc/sys/user/max_inotify_%s", noun);
    uint64_t own = survey_number(path, "", 0);
    bool lower = own && own < of_host;
    survey_format(ret_setting, size, "%s_%s", lower ? "user.max_inotify" : "fs.inotify.max_user", noun);
    return lower ? own : of_host;
}

static void measure_judge(struct survey *s, const struct inotify *all, size_t count, enum measure measure) {
    const char *noun = measure == WATCHES ? "watches" : "instances";
    char things[64], setting[48];
    uint64_t sum = 0, most = 0, uid = 0;
    for (size_t i = 0; i < count; i++) {
        if (i && all[i].uid != all[i - 1].uid) sum = 0;
        sum += all[i].amounts[measure];
        if (sum <= most) continue;
        most = sum;
        uid = all[i].uid;
    }
    TEXT_SET(things, "inotify %s of user ID %" PRIu64, noun, uid);
    uint64_t limit = limit_read(noun, setting, sizeof setting);
    enum shortage_kind kind = measure == WATCHES ? SHORTAGE_INOTIFY_WATCHES : SHORTAGE_INOTIFY_INSTANCES;
    struct shortage *shortage = shortage_judge(s, kind, most, limit, things, setting);
    if (!shortage) return;
    for (size_t i = 0; i < count; i++)
        if (all[i].uid == uid) tally_process(s, all[i].process, "", all[i].amounts[measure]);
    tally_finish(s, (struct tally_terms){0}, shortage);
}

void inotify_survey(struct survey *s) {
    struct scan scan = {.survey = s};
    if (!s->full) return;
    buf_init(&scan.all, SURVEY_LIST_BYTES);
    for (const struct process *p = NULL; (p = survey_process_next(s, p));)
        survey_open_files(s, p, on_file, &scan);
    struct inotify *all = (void *)scan.all.data;
    size_t count = scan.all.len / sizeof *all;
    if (count) qsort(all, count, sizeof *all, uid_order);
    measure_judge(s, all, count, WATCHES);
    measure_judge(s, all, count, INSTANCES);
    tdestroy(scan.seen, free);
    buf_done(&scan.all);
}
