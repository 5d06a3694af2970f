/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shortages/survey.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/text_file.h"

#define BEGIN_PERCENT 95
#define END_PERCENT   85

void survey_format(char *ret, size_t size, const char *format, ...) {
    va_list ap;
    va_start(ap, format);
    (void)vsnprintf(ret, size, format, ap);
    va_end(ap);
}

void survey_ascii_force(char *text) {
    for (; *text; text++)
        if (*text < ' ' || *text > '~') *text = '?';
}

uint64_t survey_number(const char *path, const char *key, unsigned index) {
    char text[2048];
    uint64_t number = 0;
    (void)text_file_read(AT_FDCWD, path, text, sizeof text);
    char *at = strstr(text, key);
    if (!at) return 0;
    at += strlen(key);
    for (unsigned i = 0; i <= index; i++)
        number = strtoull(at, &at, 10);
    return number;
}

void survey_lines(const struct survey *s, const char *path, void (*each)(void *ctx, char *line), void *ctx) {
    char line[2 * PATH_MAX];
    FILE *file = fopen(path, "re");
    if (!file) return;
    for (bool at_start = true; !*s->closing && fgets(line, sizeof line, file);) {
        bool complete = strchr(line, '\n') != NULL;
        if (at_start) each(ctx, line);
        at_start = complete;
    }
    (void)fclose(file);
}

struct shortage *shortage_set(struct survey *s, enum shortage_kind kind, bool active) {
    struct shortage *shortage = &s->report.of[kind];
    if (shortage->active != active) *shortage = (struct shortage){.active = active};
    return active ? shortage : NULL;
}

bool survey_is_short(const struct survey *s, enum shortage_kind kind, uint64_t used, uint64_t limit) {
    return limit && used * 100 / limit >= (s->report.of[kind].active ? END_PERCENT : BEGIN_PERCENT);
}

struct shortage *shortage_judge(struct survey *s, enum shortage_kind kind, uint64_t used, uint64_t limit,
                                const char *things, const char *setting) {
    struct shortage *shortage = shortage_set(s, kind, survey_is_short(s, kind, used, limit));
    if (!shortage) return NULL;
    TEXT_SET(shortage->text, "%" PRIu64 " of %" PRIu64 " %s are in use", used, limit, things);
    TEXT_SET(shortage->remedy, "restart or fix the largest user, or raise %s on the host", setting);
    return shortage;
}

static void processes_load(struct survey *s) {
    struct process_list *list = process_list_read();
    s->owners = list ? calloc(list->count, sizeof(struct surveyed_task *)) : NULL;
    if (!s->owners) {
        process_list_free(list);
        return;
    }
    s->processes = list;
    for (size_t i = 0; i < s->task_count; i++) {
        struct process *p = s->tasks[i].shim ? process_children_push(list, s->tasks[i].shim, NULL) : NULL;
        for (; p; p = process_children_push(list, p->pid, p->next))
            s->owners[p - list->items] = &s->tasks[i];
    }
}

const struct process *survey_process_next(struct survey *s, const struct process *after) {
    if (!s->full || *s->closing) return NULL;
    if (!s->processes) processes_load(s);
    if (!s->processes) return NULL;
    const struct process *next = after ? after + 1 : s->processes->items;
    return next < s->processes->items + s->processes->count ? next : NULL;
}

struct surveyed_task *survey_owner(const struct survey *s, const struct process *process) {
    return s->owners[process - s->processes->items];
}

void survey_open_files(const struct survey *s, const struct process *process,
                       void (*each)(void *ctx, const struct open_file *file), void *ctx) {
    char path[32], target[PATH_MAX];
    TEXT_SET(path, "/proc/%d/fd", (int)process->pid);
    DIR *dir = opendir(path);
    if (!dir) return;
    for (const struct dirent *e; !*s->closing && (e = readdir(dir));) {
        ssize_t len = *e->d_name == '.' ? 0 : readlinkat(dirfd(dir), e->d_name, target, sizeof target - 1);
        if (len <= 0) continue;
        target[len] = '\0';
        each(ctx, &(struct open_file){process, dirfd(dir), e->d_name, target});
    }
    (void)closedir(dir);
}

void survey_release(struct survey *s) {
    for (size_t i = 0; i < s->task_count; i++) {
        free(s->tasks[i].id);
        free(s->tasks[i].container);
    }
    free(s->tasks);
    free(s->owners);
    process_list_free(s->processes);
    buf_done(&s->tally);
    s->tasks = NULL;
    s->task_count = 0;
    s->owners = NULL;
    s->processes = NULL;
}
