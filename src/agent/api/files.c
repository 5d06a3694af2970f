/* SPDX-License-Identifier: Apache-2.0
 * Finds the files of sandboxes under the paths of Mesos' agent, for net/operator/files.h.
 *
 * A task may put links, pipes and devices into its sandbox, and swap them while they are looked at. So a path is opened
 * once, by openat2 with RESOLVE_BENEATH, and no name or link leads out. The opened file is checked and read through the
 * same descriptor. A file with several hard links and another owner is refused, because the task itself might not be
 * allowed to read it. */
#include "agent/api/files.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "agent/api/times.h"
#include "agent/shim/output_trim.h"
#include "base/number.h"

static int open_beneath(int dir_fd, const char *path, uint64_t flags, uint64_t resolve) {
    struct open_how how = {.flags = flags | O_CLOEXEC, .resolve = resolve};
    return (int)syscall(SYS_openat2, dir_fd, *path ? path : ".", &how, sizeof how);
}

static const char *component(const char *at, char *ret, size_t size) {
    size_t len = strcspn(at, "/");
    if (len == 0 || len >= size) return NULL;
    memcpy(ret, at, len);
    ret[len] = '\0';
    return at + len;
}

/* Returns what follows "<work>/slaves/AGENT", or the whole path. No such directory exists on the disk. */
static const char *behind_agent(const struct agent_api_options *o, const char *path) {
    const char *const parts[] = {o->store->work, "/slaves/", o->store->agent_id}, *at = path;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; at += strlen(parts[i++]))
        if (strncmp(at, parts[i], strlen(parts[i])) != 0) return path;
    return at;
}

/* "/frameworks/F/executors/E/runs/CONTAINER[/rest]", or "runs/latest". Returns the rest, and the task's sandbox. */
static const char *virtual_path(const struct agent_api_options *o, const char *path, char sandbox[TASK_PATH_MAX]) {
    static const char *const words[] = {"frameworks", "executors", "runs"};
    char names[3][ID_BYTES_MAX + 1], word[16];
    for (size_t i = 0; i < 3; i++) {
        if (*path != '/' || !(path = component(path + 1, word, sizeof word)) || strcmp(word, words[i]) != 0)
            return NULL;
        if (*path != '/' || !(path = component(path + 1, names[i], sizeof names[i]))) return NULL;
    }
    const char *container = strcmp(names[2], "latest") ? names[2] : NULL;
    const char *found = task_table_path(engine_tasks(o->engine), names[0], names[1], container);
    if (!found) return NULL;
    if (container_dir_text(o->store->work_fd, found, CONTAINER_OUTPUT, sandbox, TASK_PATH_MAX) != 0 || !*sandbox)
        task_dir_sandbox(found, names[1], sandbox);
    return path;
}

/* "<work>/containers/F/I.N.K/tasks/T/sandbox[/rest]", as it is on the disk. */
static const char *real_path(const struct agent_api_options *o, const char *path, char sandbox[TASK_PATH_MAX]) {
    static const char *const parts[] = {"containers", NULL, NULL, "tasks", NULL, TASK_SANDBOX}; /* NULL: any name */
    size_t len = strlen(o->store->work);
    char name[TASK_NAME_MAX];
    if (strncmp(path, o->store->work, len) != 0) return NULL;
    const char *at = path + len;
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        if (*at != '/' || !(at = component(at + 1, name, sizeof name))) return NULL;
        if (parts[i] ? strcmp(name, parts[i]) != 0 : strcmp(name, ".") == 0 || strcmp(name, "..") == 0) return NULL;
    }
    size_t n = (size_t)(at - path) - len - 1;
    if (n >= TASK_PATH_MAX) return NULL;
    memcpy(sandbox, path + len + 1, n);
    sandbox[n] = '\0';
    return at;
}

/* Opens what `path` names, as O_PATH. Returns 0 or the HTTP status. */
static int path_open(const void *ctx, const char *path, struct served_file *ret) {
    const struct agent_api_options *o = ctx;
    char sandbox[TASK_PATH_MAX];
    struct stat owner;
    const char *rest = virtual_path(o, behind_agent(o, path), sandbox);
    if (!rest) rest = real_path(o, path, sandbox);
    if (!rest) return 404;
    while (*rest == '/')
        rest++;
    int root = open_beneath(o->store->work_fd, sandbox, O_PATH | O_DIRECTORY, RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS);
    if (root < 0) return errno == ENOENT ? 404 : 403;
    int fd = open_beneath(root, rest, O_PATH, RESOLVE_BENEATH | RESOLVE_NO_MAGICLINKS | RESOLVE_NO_XDEV);
    int sys = errno;
    bool known = fstat(root, &owner) == 0;
    (void)close(root);
    if (fd < 0) return sys == ENOENT || sys == ENOTDIR || sys == ENAMETOOLONG ? 404 : 403;
    struct stat *st = &ret->st;
    if (!known || fstat(fd, st) != 0 || (S_ISREG(st->st_mode) && st->st_nlink > 1 && st->st_uid != owner.st_uid)) {
        (void)close(fd);
        return 403;
    }
    ret->fd = fd;
    if (strcmp(rest, "stdout") == 0 || strcmp(rest, "stderr") == 0) ret->gone = output_gone;
    return 0;
}

struct file_source files_source(const struct agent_api_options *o) {
    return (struct file_source){.loop = o->loop, .log_dir = "/slave", .open = path_open, .ctx = o};
}

/* Reads the framework from the directory that will be opened, so that the check and the open cannot disagree. */
static bool framework_of(const struct agent_api_options *o, const char *path, char ret[ID_BYTES_MAX + 1]) {
    static const char prefix[] = "/frameworks/";
    char sandbox[TASK_PATH_MAX];
    const char *inner = behind_agent(o, path);
    if (!virtual_path(o, inner, sandbox) && !real_path(o, path, sandbox)) /* its owner will get 404 */
        return !strncmp(inner, prefix, strlen(prefix)) && component(inner + strlen(prefix), ret, ID_BYTES_MAX + 1);
    const char *name = sandbox + strcspn(sandbox, "/") + 1;
    return http_percent_decode(name, strcspn(name, "/"), false, ret, ID_BYTES_MAX + 1) == 0;
}

/* A task may have replaced its stdout or stderr with a link to another file, which is not output. */
static bool is_output(const struct agent_api_options *o, const char *path) {
    char sandbox[TASK_PATH_MAX], file[TASK_PATH_MAX + sizeof "/stdout"];
    struct stat st;
    const char *name = strrchr(path, '/'), *rest = virtual_path(o, behind_agent(o, path), sandbox);
    if (!name || (strcmp(name, "/stdout") != 0 && strcmp(name, "/stderr") != 0)) return false;
    if (!rest) rest = real_path(o, path, sandbox);
    if (!rest) return true; /* There is no such sandbox, so the response is 404. */
    if (rest != name) return false;
    (void)snprintf(file, sizeof file, "%s%.7s", sandbox, name);
    if (fstatat(o->store->work_fd, file, &st, AT_SYMLINK_NOFOLLOW) != 0) return errno == ENOENT;
    return S_ISREG(st.st_mode) && st.st_nlink == 1;
}

/* A master adds output_only to the query if its caller has only the `logs` permission. */
bool files_allow(const struct agent_api_options *o, const struct http_request *request, const char *path,
                 enum file_access access) {
    char framework[ID_BYTES_MAX + 1], flag[8];
    if (!framework_of(o, path, framework))
        return permits_allow(o->permits, request, (struct permit_need){.right = RIGHT_ADMIN});
    const struct permit_need need = {.right = RIGHT_RUN,
                                     .framework_id = framework,
                                     .output_only =
                                         access == FILES_LIST_TASKS || (access == FILES_READ && is_output(o, path))};
    if (!permits_allow(o->permits, request, need)) return false;
    if (need.output_only || http_query_get(request->query, "output_only", flag, sizeof flag) != 0) return true;
    http_reply_text(request->exchange, 403,
                    "The task has replaced this log file: reading it requires the 'run' permission");
    return false;
}

/* ---- the output of tasks ---- */

static bool query_u64(const struct http_request *request, const char *name, uint64_t *ret) {
    char text[32];
    int rc = http_query_get(request->query, name, text, sizeof text);
    return rc == ERR_NOT_FOUND || (rc == 0 && (!*text || number_parse(text, strlen(text), INT64_MAX, ret)));
}

/* The times are in the directory of the container, which is the first three names of the sandbox's path. */
static int times_open(const struct agent_api_options *o, const char *sandbox, const char *stream) {
    char path[TASK_PATH_MAX + 16];
    size_t len = 0;
    for (int slashes = 0; sandbox[len] && slashes < 3; len++)
        slashes += sandbox[len] == '/';
    (void)snprintf(path, sizeof path, "%.*s%.6s" OUTPUT_TIMES_SUFFIX, (int)len, sandbox, stream);
    return open_beneath(o->store->work_fd, path, O_RDONLY, RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS);
}

void files_times(const struct agent_api_options *o, const struct http_request *request) {
    const struct file_source source = files_source(o);
    char path[FILES_PATH_BYTES] = "", sandbox[TASK_PATH_MAX];
    struct times_question q = {.until_wall_ms = UINT64_MAX};
    struct served_file file = {.fd = -1};
    (void)http_query_get(request->query, "path", path, sizeof path);
    const char *name = strrchr(path, '/'), *rest = virtual_path(o, path, sandbox);
    if (!name || (strcmp(name, "/stdout") != 0 && strcmp(name, "/stderr") != 0) || (rest && rest != name) ||
        !query_u64(request, "offset", &q.offset) || !query_u64(request, "since_wall_ms", &q.since_wall_ms) ||
        !query_u64(request, "until_wall_ms", &q.until_wall_ms)) {
        http_reply_text(
            request->exchange, 400,
            "Expecting 'path' to be a task's stdout or stderr file, and the other parameters to be integers");
        return;
    }
    int status = rest ? files_open(&source, path, &file) : 404;
    if (status && status != 404) {
        http_reply_text(request->exchange, 403, "The path is not a readable file in the sandbox");
        return;
    }
    const struct output_log log = {file.fd, status ? -1 : times_open(o, sandbox, name + 1)};
    struct buf body;
    struct json_writer w;
    buf_init(&body, OPERATOR_ANSWER_BYTES_MAX);
    json_writer_init(&w, &body);
    output_times_write(&w, &log, &q);
    if (log.fd >= 0) (void)close(log.fd);
    if (log.times_fd >= 0) (void)close(log.times_fd);
    http_reply_buffer(request->exchange, "application/json", &body);
}

static void task_list(struct json_writer *w, const struct launch_key *key, const char *framework, const char *prefix) {
    if (!strcmp(key->framework_id, framework) && !strncmp(key->task_id, prefix, strlen(prefix)))
        json_string(w, key->task_id);
}

void files_tasks(const struct agent_api_options *o, const struct http_request *request) {
    const struct task_table *tasks = engine_tasks(o->engine);
    char path[FILES_PATH_BYTES], framework[ID_BYTES_MAX + 1], prefix[ID_BYTES_MAX + 1];
    struct buf body;
    struct json_writer w;
    if (http_query_get(request->query, "path", path, sizeof path) != 0 || !framework_of(o, path, framework) ||
        http_query_get(request->query, "prefix", prefix, sizeof prefix) != 0) {
        http_reply_text(request->exchange, 400, "Expecting 'path=/frameworks/ID' and 'prefix' in the query");
        return;
    }
    buf_init(&body, OPERATOR_ANSWER_BYTES_MAX);
    json_writer_init(&w, &body);
    json_begin_object(&w);
    member_array(&w, "tasks");
    for (const struct kept *k = NULL; (k = kept_next(tasks, k));)
        task_list(&w, &k->key, framework, prefix);
    for (const struct instance *t = NULL; (t = task_table_next(tasks, t));)
        if (t->path) task_list(&w, &t->key, framework, prefix);
    json_end_array(&w);
    json_end_object(&w);
    http_reply_buffer(request->exchange, "application/json", &body);
}
