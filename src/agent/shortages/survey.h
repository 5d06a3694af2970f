/* SPDX-License-Identifier: Apache-2.0
 * One measurement of the host. It runs on a worker thread, with a snapshot of the agent's tasks. */
#ifndef CONCLAVE_AGENT_SHORTAGES_SURVEY_H
#define CONCLAVE_AGENT_SHORTAGES_SURVEY_H

#include <stdatomic.h>

#include "agent/common/cgroup.h"
#include "agent/host/process_list.h"
#include "agent/task/shortage_report.h"
#include "base/buf.h"

#define SURVEY_LIST_BYTES (32u << 20) /* of any list; further items are not counted */
#define VOLUME_LABEL      "volume "   /* precedes the name of a volume in a user or place */

struct surveyed_task {
    char *id, *container; /* owned */
    pid_t shim;           /* 0: none */
    bool copy, has_image, running;
    uint64_t held; /* of the resource that is being measured: what stopping the task frees */
};

struct survey {
    const atomic_bool *closing;
    const char *work;
    int work_fd;
    char pids_group[CGROUP_PATH_MAX]; /* the cgroup of all tasks; may be empty */
    bool lacks[ROOM_LACKS];
    bool full;

    /* Only during a full survey. */
    struct surveyed_task *tasks;
    size_t task_count;
    struct process_list *processes;
    struct surveyed_task **owners; /* of each process; NULL for the host's own */
    struct buf tally;

    /* Kept from one survey to the next. */
    struct shortage_report report;
    uint64_t neighbor_overflows, neighbor_overflow_ms;
    bool neighbors_read;
};

void disks_survey(struct survey *s);
void processes_survey(struct survey *s);
void inotify_survey(struct survey *s);
void network_survey(struct survey *s);
/* Frees what a full survey has used. */
void survey_release(struct survey *s);

/* Formats into an array, and truncates what does not fit. */
#define TEXT_SET(array, ...) survey_format(array, sizeof(array), __VA_ARGS__)
void survey_format(char *ret, size_t size, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Names come from tasks and from the file system. The leader rejects a report with invalid UTF-8. */
void survey_ascii_force(char *text);
/* Returns number `index`, from 0, of those that follow the first `key` in a small file, or 0 if there is none. */
uint64_t survey_number(const char *path, const char *key, unsigned index);
/* Calls `each` for every line of a file. */
void survey_lines(const struct survey *s, const char *path, void (*each)(void *ctx, char *line), void *ctx);

/* Returns the shortage if it is active. Otherwise clears it and returns NULL. */
struct shortage *shortage_set(struct survey *s, enum shortage_kind kind, bool active);
/* A shortage begins at 95% of the limit and ends below 85%. A limit of 0 is unknown. */
bool survey_is_short(const struct survey *s, enum shortage_kind kind, uint64_t used, uint64_t limit);
/* Applies that rule with shortage_set, and describes the shortage. `things` is a plural noun. */
struct shortage *shortage_judge(struct survey *s, enum shortage_kind kind, uint64_t used, uint64_t limit,
                                const char *things, const char *setting);

/* Iterates over the host's processes, from NULL to NULL. A quick or interrupted survey has none. */
const struct process *survey_process_next(struct survey *s, const struct process *after);
struct surveyed_task *survey_owner(const struct survey *s, const struct process *process);

struct open_file {
    const struct process *process;
    int dir_fd;                /* /proc/PID/fd */
    const char *name, *target; /* of the link in it */
};
void survey_open_files(const struct survey *s, const struct process *process,
                       void (*each)(void *ctx, const struct open_file *file), void *ctx);

/* The tally adds up one resource at a time. The copies of a service count together, and so do the host's processes that
 * have the same name. `place` says where the amount is, and may be empty. */
void tally_add(struct survey *s, const char *user, const char *place, uint64_t amount);
/* The same for a volume. `directory` is where its files can be deleted on the host, or is empty. */
void tally_volume(struct survey *s, const char *user, const char *place, const char *directory, uint64_t amount);
/* These two also add to the task's `held`. */
void tally_task(struct survey *s, struct surveyed_task *task, const char *place, uint64_t amount);
void tally_process(struct survey *s, const struct process *process, const char *place, uint64_t amount);
void tally_task_name(const struct surveyed_task *task, char ret[SHORTAGE_USER_BYTES]);

struct tally_terms {
    bool bytes;
    uint64_t needed; /* to end the shortage; 0: no copy is reported as relieving */
    uint64_t used;   /* of a disk, including files that were not measured; or 0 */
};
/* In a full survey, writes the largest user and the relieving copies to `ret`, and empties the tally. */
void tally_finish(struct survey *s, struct tally_terms terms, struct shortage *ret);

#endif
