/* SPDX-License-Identifier: Apache-2.0
 * Converts an agent's work directory. The new one is made under a temporary name, in this order:
 *
 *   1. meta/, and the order of each launch. So damage is found while the tasks still run.
 *   2. The tasks that still run are ended.
 *   3. What shims and tasks have written: markers, exit records, updates and sandboxes.
 *
 * The old tasks/F/T/INDEX.N.K/ becomes containers/F/INDEX.N.K/ with tasks/T/ in it. At its start the agent finds the
 * exit records, and tells the frameworks as it does of any task that has ended in its absence. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/sealed.h"
#include "agent/store/store.h"
#include "base/check.h"
#include "base/files/tree.h"
#include "cli/convert/convert.h"
#include "cli/convert/helper_run.h"
#include "cli/convert/old_agent_files.h"
#include "cli/convert/old_shims.h"
#include "cli/term/interrupt.h"
#include "cli/term/list.h"
#include "cli/term/print.h"
#include "conclave/tools.pb-c.h"

#define FILE_BYTES_MAX (64u << 20)
#define LAUNCH_DEPTH   3 /* directories below tasks/ */

struct work {
    const struct convert *c;
    int old_fd, lock_fd;
    char temporary[PATH_MAX]; /* "" unless it is there */
    struct store store;       /* of the new directory */
    struct old_launch *launches;
    size_t count;
    struct buf file, made; /* the old file that was loaded last, and what becomes of it */
};

/* Returns 1 if the file is in w->file now, 0 if it is not there, or an error. */
static int old_load(struct work *w, const char *dir, const char *name, struct err *err) {
    char path[TASK_PATH_MAX + 16];
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    buf_clear(&w->made);
    int rc = file_load(w->old_fd, path, &w->file, err);
    return rc == ERR_NOT_FOUND ? 0 : rc ? rc : 1;
}

static int file_copy(struct work *w, const char *dir, const char *name, int new_fd, const char *new_dir,
                     struct err *err) {
    int rc = old_load(w, dir, name, err);
    return rc <= 0 ? rc : container_dir_write(new_fd, new_dir, name, &w->file, err);
}

/* ---- the old directory as a whole ---- */

static int old_open(struct work *w, struct err *err) {
    const char *from = w->c->from;
    struct stat meta;
    w->old_fd = open(from, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (w->old_fd < 0 || fstatat(w->old_fd, "meta", &meta, 0) != 0) return err_sys(err, errno, "%.150s", from);
    if (meta.st_uid != geteuid())
        return err_set(err, ERR_FORBIDDEN, "the agent that used %.100s ran as uid %u: run the conversion as that user",
                       from, (unsigned)meta.st_uid);
    if (faccessat(w->old_fd, "meta/version", F_OK, 0) == 0)
        return err_set(err, ERR_INCOMPATIBLE,
                       "%.100s was not written by release 5b80e55: start the agent without converting the directory",
                       from);
    if (faccessat(w->old_fd, "meta/agent.uuid", F_OK, 0) != 0)
        return err_set(err, ERR_CORRUPT, "%.100s has no meta/agent.uuid: restore the file, or use a new work directory",
                       from);
    w->lock_fd = openat(w->old_fd, "meta/lock", O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (w->lock_fd < 0) return errno == ENOENT ? 0 : err_sys(err, errno, "opening %.150s/meta/lock", from);
    if (flock(w->lock_fd, LOCK_EX | LOCK_NB) != 0)
        return err_set(err, ERR_LOCKED, "%.150s is in use by a running agent: stop the agent first", from);
    return 0;
}

/* ---- meta ---- */

static int store_make(struct work *w, struct err *err) {
    static const char *const same[] = {"agent.uuid", "agent.id", "boot", "masters"};
    int fd = open(w->temporary, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return err_sys(err, errno, "opening %.150s", w->temporary);
    int rc = mkdirat(fd, "meta", 0700) == 0 ? 0 : err_sys(err, errno, "creating the meta directory");
    if (rc == 0) rc = container_dir_text_write(fd, "meta", "version", WORK_VERSION "\n", err);
    for (size_t i = 0; rc == 0 && i < sizeof same / sizeof *same; i++)
        rc = file_copy(w, "meta", same[i], fd, "meta", err);
    (void)close(fd);
    return rc ? rc : agent_store_open(w->temporary, &w->store, err);
}

static int fence_convert(struct work *w, struct err *err) {
    struct fence fence;
    int rc = old_load(w, "meta", "fence", err);
    if (rc <= 0) return rc;
    if (old_fence_decode(w->file.data, w->file.len, &fence, err))
        return err_wrap(err, "meta/fence is damaged; restore it or use a new work directory");
    return store_fence_set(&w->store, &fence, err);
}

static int on_journal_record(void *ctx, const struct old_journal_record *r, struct err *err) {
    struct journal *journal = ctx;
    int rc = r->type == OLD_STARTED   ? journal_start(journal, &r->key)
             : r->type == OLD_SETTLED ? journal_settle(journal, &r->key, r->state, r->uuid)
                                      : journal_drop(journal, &r->key);
    if (rc) return err_set(err, rc, "recording a task launch: %s", err_text(rc));
    return journal_pending(journal) > JOURNAL_FILE_BYTES / 2 ? journal_sync(journal, err) : 0;
}

static int journal_convert(struct work *w, struct err *err) {
    int rc = old_load(w, "meta", "launches", err);
    if (rc <= 0) return rc;
    if (w->file.len < JOURNAL_FILE_BYTES) /* it was made whole, and never shorter than this */
        rc = err_set(err, ERR_CORRUPT, "the file is truncated at byte %zu", w->file.len);
    else
        rc = old_journal_replay(w->file.data, w->file.len, on_journal_record, w->store.journal, err);
    if (rc == ERR_CORRUPT) return err_wrap(err, "meta/launches is damaged; restore it or use a new work directory");
    return rc ? rc : journal_sync(w->store.journal, err);
}

/* ---- launches ---- */

static int launch_failed(int rc, const char *path, const char *file, struct err *err) {
    if (rc != ERR_CORRUPT) return rc;
    return err_wrap(err, "%.120s/%s is corrupt; move its parent directory elsewhere and retry", path, file);
}

static int spec_convert(struct work *w, const struct old_launch *l, const char *container, struct err *err) {
    char sandbox[TASK_PATH_MAX];
    int rc = old_load(w, l->path, "spec", err);
    if (rc <= 0) return rc;
    task_dir_sandbox(container, l->key.task_id, sandbox);
    /* A power cut may have torn it. The old agent did without it then, and so does today's. */
    if (old_spec_convert(w->file.data, w->file.len, sandbox, &w->made, NULL)) return 0;
    return container_dir_spec_write(w->store.work_fd, container, &w->made, err);
}

static int launch_add(struct work *w, const char *path, struct err *err) {
    char container[CONTAINER_PATH_MAX];
    struct old_launch launch = {0};
    int rc = old_load(w, path, "launch", err);
    if (rc == 0) rc = err_set(err, ERR_CORRUPT, "file not found");
    if (rc > 0) rc = old_launch_convert(w->file.data, w->file.len, &w->made, &launch.key, err);
    if (rc) return launch_failed(rc, path, "launch", err);
    launch.path = strdup(path);
    struct old_launch *more = reallocarray(w->launches, w->count + 1, sizeof *more);
    CHECK(more && launch.path);
    w->launches = more;
    w->launches[w->count++] = launch;
    container_dir_path(&launch.key, container);
    if (faccessat(w->store.work_fd, container, F_OK, 0) == 0)
        return launch_failed(err_set(err, ERR_CORRUPT, "a duplicate record exists in another directory"), path,
                             "launch", err);
    rc = container_dir_create(w->store.work_fd, container, w->made.data, w->made.len, err);
    if (rc == 0) rc = task_dir_create(w->store.work_fd, container, launch.key.task_id, NULL, err);
    return rc ? rc : spec_convert(w, &launch, container, err);
}

static int launches_find(struct work *w, const char *path, int depth, struct err *err) {
    int fd = openat(w->old_fd, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 && errno == ENOTDIR) return 0; /* the old agent passed over such files too */
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    int rc = dir ? 0 : err_sys(err, errno, "listing %.150s", path);
    if (rc == 0 && depth == LAUNCH_DEPTH) rc = launch_add(w, path, err);
    for (const struct dirent *e; rc == 0 && dir && depth < LAUNCH_DEPTH && (e = readdir(dir)) != NULL;) {
        char below[TASK_PATH_MAX];
        if (e->d_name[0] != '.' && snprintf(below, sizeof below, "%s/%s", path, e->d_name) < (int)sizeof below)
            rc = launches_find(w, below, depth + 1, err);
    }
    if (dir)
        (void)closedir(dir);
    else if (fd >= 0)
        (void)close(fd);
    return rc;
}

static int kill_convert(struct work *w, const struct old_launch *l, const char *container, struct err *err) {
    struct kill_note note;
    int rc = old_load(w, l->path, "kill", err);
    if (rc <= 0) return rc;
    if (buf_append_byte(&w->file, '\0') || old_kill_parse((const char *)w->file.data, &note, NULL))
        return 0; /* torn, as a spec may be */
    return task_dir_kill_write(w->store.work_fd, container, l->key.task_id, &note, err);
}

/* cp keeps owners, modes, times, links, holes and extended attributes. Where it can, it shares the blocks. */
static int sandbox_copy(const struct work *w, const struct old_launch *l, const char *task, struct err *err) {
    char from[PATH_MAX + TASK_PATH_MAX + 16], to[PATH_MAX + TASK_PATH_MAX + 16];
    (void)snprintf(from, sizeof from, "%s/%s/" TASK_SANDBOX, w->c->from, l->path);
    (void)snprintf(to, sizeof to, "%s/%s/" TASK_SANDBOX, w->store.work, task);
    if (access(from, F_OK) != 0 && errno == ENOENT) return 0;
    if (helper_run((const char *const[]){"cp", "-a", "--reflink=auto", "-T", "--", from, to, NULL}, err))
        return err_wrap(err, "copying the sandbox of task %.100s", l->key.task_id);
    return 0;
}

static int launch_finish(struct work *w, const struct old_launch *l, struct err *err) {
    static const char *const same[] = {"started", "up", "exit"};
    char container[CONTAINER_PATH_MAX], task[TASK_PATH_MAX];
    int new_fd = w->store.work_fd, rc = 0;
    struct stat st;
    if (interrupted()) return err_set(err, ERR_CLOSED, "the conversion was interrupted");
    container_dir_path(&l->key, container);
    task_dir_path(container, l->key.task_id, task);
    for (size_t i = 0; rc == 0 && i < sizeof same / sizeof *same; i++)
        rc = file_copy(w, l->path, same[i], new_fd, container, err);
    if (rc == 0) rc = file_copy(w, l->path, "updates", new_fd, task, err);
    if (rc == 0) rc = kill_convert(w, l, container, err);
    if (rc == 0) rc = sandbox_copy(w, l, task, err);
    /* An agent takes this time for the task's end, and removes the sandbox by its age. */
    if (rc == 0 && (fstatat(w->old_fd, l->path, &st, 0) != 0 ||
                    utimensat(new_fd, container, (const struct timespec[]){st.st_atim, st.st_mtim}, 0) != 0))
        rc = err_sys(err, errno, "dating %.150s", container);
    return rc;
}

/* ---- the whole ---- */

static int new_make(struct work *w, struct err *err) {
    (void)snprintf(w->temporary, sizeof w->temporary, "%s.tmp-XXXXXX", w->c->to);
    if (!mkdtemp(w->temporary)) {
        w->temporary[0] = '\0';
        return err_sys(err, errno, "creating a directory in the parent directory of %.150s", w->c->to);
    }
    int rc = store_make(w, err);
    if (rc == 0) rc = fence_convert(w, err);
    if (rc == 0) rc = journal_convert(w, err);
    if (rc == 0) rc = launches_find(w, "tasks", 0, err);
    if (rc == 0) rc = old_shims_end(w->old_fd, w->launches, w->count, w->c->grace_s * 1000, err);
    for (size_t i = 0; rc == 0 && i < w->count; i++)
        rc = launch_finish(w, &w->launches[i], err);
    return rc;
}

/* Everything is on the disk before it has its name. */
static int new_name(struct work *w, struct err *err) {
    struct stat old;
    if (fstat(w->old_fd, &old) != 0 || fchmod(w->store.work_fd, old.st_mode & ALLPERMS) != 0 ||
        syncfs(w->store.work_fd) != 0 || rename(w->temporary, w->c->to) != 0)
        return err_sys(err, errno, "making %.150s", w->c->to);
    w->temporary[0] = '\0';
    return syncfs(w->store.work_fd) == 0 ? 0 : err_sys(err, errno, "syncing %.150s", w->c->to);
}

static void report_print(const Conclave__Tools__ConvertReport *r) {
    static const struct column columns[] = {
        {"ENDED TASK", .field = "task_id"}, {"FRAMEWORK", .field = "framework_id"}, {0}};
    print_plain(r->to);
    printf("\n  agent        ");
    print_plain(r->agent->id ? r->agent->id : "not registered yet");
    printf("\n  sandboxes    %" PRIu64 "\n  tasks ended  %zu\n", r->agent->sandboxes, r->agent->n_ended);
    if (r->agent->n_ended) list_print(OUTPUT_TABLE, columns, r->agent->ended, r->agent->n_ended, NULL);
    printf("Start the agent with this directory as its --work-dir. The agent will report each task's final status to "
           "its framework.\n");
}

static void report(struct work *w) {
    Conclave__Tools__ConvertReport out = CONCLAVE__TOOLS__CONVERT_REPORT__INIT;
    Conclave__Tools__ConvertedAgent agent = CONCLAVE__TOOLS__CONVERTED_AGENT__INIT;
    Conclave__Tools__ConvertedTask *tasks = calloc(w->count + 1, sizeof *tasks);
    agent.ended = calloc(w->count + 1, sizeof *agent.ended);
    CHECK(tasks && agent.ended);
    for (size_t i = 0; i < w->count; i++) {
        if (!w->launches[i].ended) continue;
        conclave__tools__converted_task__init(&tasks[i]);
        tasks[i].framework_id = (char *)(uintptr_t)w->launches[i].key.framework_id;
        tasks[i].task_id = (char *)(uintptr_t)w->launches[i].key.task_id;
        agent.ended[agent.n_ended++] = &tasks[i];
    }
    agent.id = *w->store.agent_id ? w->store.agent_id : NULL;
    agent.sandboxes = w->count;
    out.from = (char *)(uintptr_t)w->c->from;
    out.to = (char *)(uintptr_t)w->c->to;
    out.agent = &agent;
    if (w->c->output == OUTPUT_TABLE)
        report_print(&out);
    else
        print_row(&out.base);
    free(agent.ended);
    free(tasks);
}

/* A conversion that fails late has ended tasks all the same. */
static void ended_note(const struct work *w) {
    for (size_t i = 0; i < w->count; i++)
        if (w->launches[i].ended)
            fprintf(stderr, "conclave: note: a stop request was sent to the task in %s\n", w->launches[i].path);
}

int convert_work_dir(const struct convert *c, struct err *err) {
    struct work w = {.c = c, .old_fd = -1, .lock_fd = -1, .store = {.work_fd = -1, .meta_fd = -1, .lock_fd = -1}};
    buf_init(&w.file, FILE_BYTES_MAX);
    buf_init(&w.made, FILE_BYTES_MAX);
    int rc = old_open(&w, err);
    if (rc == 0) rc = new_make(&w, err);
    if (rc == 0) rc = new_name(&w, err);
    if (rc == 0)
        report(&w);
    else
        ended_note(&w);
    agent_store_close(&w.store);
    if (*w.temporary && tree_remove(AT_FDCWD, w.temporary, &(struct err){0}))
        fprintf(stderr, "conclave: note: %s is incomplete; remove it\n", w.temporary);
    for (size_t i = 0; i < w.count; i++) {
        launch_key_done(&w.launches[i].key);
        free(w.launches[i].path);
    }
    free(w.launches);
    buf_done(&w.made);
    buf_done(&w.file);
    if (w.lock_fd >= 0) (void)close(w.lock_fd);
    if (w.old_fd >= 0) (void)close(w.old_fd);
    return rc;
}
