/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm_step/launch.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/number.h"
#include "cli/slurm/values.h"
#include "cli/slurm_commands/program.h"
#include "cli/slurm_step/task_start.h"

#define DIGITS       "0123456789"
#define DEFAULT_PATH "/usr/local/bin:/usr/bin:/bin"
#define WIDTH_MAX    10

static char *text_keep(struct step *step, struct buf *text) {
    char *kept = arena_strndup(&step->arena, text->len ? (const char *)text->data : "", text->len);
    CHECK(kept && !text->failed);
    buf_done(text);
    return kept;
}

static const char *variable_or(const char *name, const char *fallback) {
    const char *value = getenv(name);
    return value ? value : fallback;
}

void step_variable_set(const char *name, const char *fmt, ...) {
    char *value;
    va_list ap;
    va_start(ap, fmt);
    CHECK(vasprintf(&value, fmt, ap) >= 0 && setenv(name, value, 1) == 0);
    va_end(ap);
    free(value);
}

/* ---- files ---- */

struct task_place {
    unsigned node, id;
};

static void number_append(struct buf *to, int width, const char *digits) {
    for (int i = (int)strlen(digits); i < width; i++)
        (void)buf_append_byte(to, '0');
    (void)buf_append_str(to, digits);
}

/* Returns false for an unknown letter. The fields are those of `expand` in common.sh. */
static bool field_append(const struct step *step, struct task_place task, char letter, int width, struct buf *to) {
    const char *job = variable_or("SLURM_JOB_ID", "");
    switch (letter) {
    case 'A':
    case 'j':
    case 'J':
        number_append(to, width, job);
        if (letter == 'J') (void)buf_printf(to, ".%u", step->number);
        return true;
    case 'a':
        return buf_append_str(to, "4294967294") == 0; /* The job is no array. */
    case 'n':
        return buf_printf(to, "%0*u", width, task.node) == 0;
    case 't':
        return buf_printf(to, "%0*u", width, task.id) == 0;
    case 's':
        return buf_printf(to, "%0*u", width, step->number) == 0;
    case 'N':
        return buf_append_str(to, step->allocation.names[step->layout.members[task.node]]) == 0;
    case 'u':
        return buf_append_str(to, variable_or("SLURM_JOB_USER", "")) == 0;
    case 'x':
        return buf_append_str(to, variable_or("SLURM_JOB_NAME", "")) == 0;
    case '%':
        return buf_append_byte(to, '%') == 0;
    default:
        return false;
    }
}

/* A backslash anywhere turns off all fields. A relative name is placed in `directory`. */
static char *pattern_expand(struct step *step, const char *directory, const char *pattern, struct task_place task) {
    const bool literal = strchr(pattern, '\\');
    struct buf path;
    buf_init(&path, SIZE_MAX / 2);
    if (*pattern != '/') (void)buf_printf(&path, "%s/", directory);
    for (const char *at = pattern; *at; at++) {
        const size_t digits = strspn(at + 1, DIGITS);
        uint64_t width = digits ? WIDTH_MAX : 0;
        (void)number_parse(at + 1, digits, WIDTH_MAX, &width);
        if (*at == '%' && !literal && field_append(step, task, at[1 + digits], (int)width, &path))
            at += 1 + digits;
        else if (*at != '\\')
            (void)buf_append_byte(&path, (uint8_t)*at);
    }
    return text_keep(step, &path);
}

enum stream_mode { ALL_TASKS, NO_TASK, ONE_TASK, SHARED_FILE, FILE_ON_NODE };

static enum stream_mode mode_of(const char *value) {
    if (!value || !*value || !strcasecmp(value, "all") || !strcmp(value, "-")) return ALL_TASKS;
    if (!strcasecmp(value, "none")) return NO_TASK;
    if (!value[strspn(value, DIGITS)]) return ONE_TASK;
    for (const char *at = value; !strchr(value, '\\') && (at = strchr(at, '%')); at++) {
        at += 1 + strspn(at + 1, DIGITS);
        if (!*at) break;
        if (strchr("tnN", *at)) return FILE_ON_NODE;
    }
    return SHARED_FILE;
}

/* Returns NULL if the stream is connected to srun. */
static char *file_of(struct step *step, const char *value, struct task_place task) {
    const enum stream_mode mode = mode_of(value);
    if (mode == FILE_ON_NODE) return pattern_expand(step, step->common.directory, value, task);
    if (mode == NO_TASK || (mode == ONE_TASK && strtoul(value, NULL, 10) != task.id)) return (char *)"/dev/null";
    return NULL;
}

static int shared_files_open(struct step *step, struct err *err) {
    const char *const values[] = {step->request.input, step->request.output, step->request.error};
    for (int i = 0; i < 3; i++) {
        step->fds[i] = i;
        if (mode_of(values[i]) != SHARED_FILE) continue;
        const char *path = pattern_expand(step, ".", values[i], (struct task_place){0});
        step->fds[i] =
            i == STDIN_FILENO ? open(path, O_RDONLY | O_CLOEXEC) : step_output_open(path, step->request.append);
        if (step->fds[i] < 0) return err_sys(err, errno, "Could not open %.150s", path);
    }
    return 0;
}

/* ---- variables ---- */

static bool is_always_exported(const char *entry) {
    static const char *const prefixes[] = {"SLURM", "CONCLAVE_", "MESOS_SANDBOX=", "CUDA_VISIBLE_DEVICES=", "TMPDIR="};
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
        if (!strncmp(entry, prefixes[i], strlen(prefixes[i]))) return true;
    return false;
}

/* With ALL, a variable that the caller has keeps its value, as in Slurm 22.05. */
static void export_apply(struct step *step, const char *list) {
    const bool all = slurm_list_has(list, "ALL", strlen("ALL"), strncasecmp);
    for (char **at = environ; !all && *at;) {
        char *name = arena_strndup(&step->arena, *at, strcspn(*at, "="));
        CHECK(name);
        if (is_always_exported(*at) || slurm_list_has(list, name, strlen(name), strncmp) || !getenv(name))
            at++;
        else
            CHECK(unsetenv(name) == 0); /* The later entries move up. */
    }
    char *rest = arena_strndup(&step->arena, list, strlen(list));
    for (char *value; (value = strsep(&rest, ","));) {
        const char *name = strsep(&value, "=");
        if (value) (void)setenv(name, value, !all);
    }
    (void)setenv("PATH", DEFAULT_PATH, 0);
}

/* Returns counts in Slurm's form, such as "3,2(x4)". */
static const char *counts_text(struct step *step) {
    const struct step_layout *layout = &step->layout;
    struct buf text;
    buf_init(&text, SIZE_MAX / 2);
    slurm_counts_append(layout->tasks, layout->nodes, &text);
    return text_keep(step, &text);
}

static void step_variables_set(struct step *step) {
    const struct step_request *request = &step->request;
    const struct step_layout *layout = &step->layout;
    struct buf names;
    buf_init(&names, SIZE_MAX / 2);
    for (unsigned node = 0; node < layout->nodes; node++)
        (void)buf_printf(&names, "%s%s", node ? "," : "", step->allocation.names[layout->members[node]]);
    step_variable_set("SLURM_STEP_NODELIST", "%s", text_keep(step, &names));
    step_variable_set("SLURM_STEP_ID", "%u", step->number);
    step_variable_set("SLURM_STEPID", "%u", step->number);
    step_variable_set("SLURM_STEP_NUM_NODES", "%u", layout->nodes);
    step_variable_set("SLURM_STEP_NUM_TASKS", "%u", layout->tasks);
    step_variable_set("SLURM_STEP_TASKS_PER_NODE", "%s", counts_text(step));
    step_variable_set("SLURM_SRUN_COMM_HOST", "%s", step->job->addresses[step->job->rank].host);
    step_variable_set("SLURM_LAUNCH_NODE_IPADDR", "%s", step->job->addresses[step->job->rank].host);
    if (request->cpus_per_task) step_variable_set("SLURM_CPUS_PER_TASK", "%u", request->cpus_per_task);
    (void)unsetenv("SLURM_WRAP_IMPLIED");
    if (request->preserve_env) return;
    step_variable_set("SLURM_NNODES", "%u", layout->nodes);
    step_variable_set("SLURM_NTASKS", "%u", layout->tasks);
    step_variable_set("SLURM_NPROCS", "%u", layout->tasks);
    step_variable_set("SLURM_TASKS_PER_NODE", "%s", counts_text(step));
}

static void node_variables_set(struct step *step, unsigned node) {
    const unsigned count = step_layout_count(&step->layout, node);
    struct buf ids;
    buf_init(&ids, SIZE_MAX / 2);
    for (unsigned i = 0; i < count; i++)
        (void)buf_printf(&ids, "%s%u", i ? "," : "", step_layout_task_id(&step->layout, node, i));
    step_variable_set("SLURM_GTIDS", "%s", text_keep(step, &ids));
    step_variable_set("SLURM_NODEID", "%u", node);
    step_variable_set("SLURMD_NODENAME", "%s", step->allocation.names[step->layout.members[node]]);
    if (step->request.exclusive || step->request.cpus_per_task)
        step_variable_set("SLURM_CPUS_ON_NODE", "%u", count * step->layout.cpus_per_task);
}

/* ---- the description ---- */

static int directory_choose(struct step *step, struct err *err) {
    const char *asked = step->request.directory;
    char here[PATH_MAX];
    struct buf path;
    if (!getcwd(here, sizeof here)) return err_sys(err, errno, "cannot determine the current directory");
    buf_init(&path, SIZE_MAX / 2);
    if (!asked || *asked != '/') (void)buf_printf(&path, "%s%s", here, asked ? "/" : "");
    if (asked) (void)buf_append_str(&path, asked);
    step->common.directory = text_keep(step, &path);
    return 0;
}

int step_launch_prepare(struct step *step, struct err *err) {
    struct step_request *request = &step->request;
    Conclave__Step__Launch *launch = &step->common;
    const char *search_path = variable_or("PATH", DEFAULT_PATH);
    conclave__step__launch__init(launch);
    launch->step = step->number;
    launch->arguments = request->argv;
    while (request->argv[launch->n_arguments])
        launch->n_arguments++;
    launch->search_path = arena_strndup(&step->arena, search_path, strlen(search_path));
    launch->sandbox = (char *)step->job->sandbox;
    launch->umask = umask(0);
    (void)umask(launch->umask);
    launch->label_width = request->label ? (uint32_t)snprintf(NULL, 0, "%u", step->layout.tasks - 1) : 0;
    launch->unbuffered = request->unbuffered;
    launch->append = request->append;
    launch->gpus_per_task = request->gpus_per_task;
    if (!request->error) request->error = request->output;
    if (request->name) step_variable_set("SLURM_JOB_NAME", "%s", request->name);
    if (directory_choose(step, err) || shared_files_open(step, err)) return err->code;
    if (request->export) export_apply(step, request->export);
    step_variables_set(step);
    return 0;
}

Conclave__Step__Launch step_launch_of(struct step *step, unsigned node) {
    Conclave__Step__Launch launch = step->common;
    node_variables_set(step, node);
    launch.environment = environ;
    while (environ[launch.n_environment])
        launch.n_environment++;
    launch.n_tasks = step_layout_count(&step->layout, node);
    launch.tasks = arena_alloc(&step->arena, launch.n_tasks * sizeof *launch.tasks);
    for (unsigned i = 0; i < launch.n_tasks; i++) {
        const struct task_place place = {node, step_layout_task_id(&step->layout, node, i)};
        Conclave__Step__Task *task = ARENA_MESSAGE(&step->arena, Conclave__Step__Task, CONCLAVE__STEP__TASK__INIT);
        CHECK(launch.tasks && task);
        task->id = place.id;
        task->input_file = file_of(step, step->request.input, place);
        task->output_file = file_of(step, step->request.output, place);
        task->error_file = file_of(step, step->request.error, place);
        launch.tasks[i] = task;
    }
    return launch;
}
