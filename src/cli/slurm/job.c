/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm/job.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "base/check.h"
#include "base/number.h"
#include "cli/slurm/calls.h"
#include "cli/slurm/directives.h"
#include "cli/slurm/export.h"
#include "cli/slurm/reads.h"
#include "cli/slurm/submission.h"
#include "cli/slurm/values.h"
#include "services/body/batch_array.h"
#include "services/body/duration.h"
#include "scheduler/state/batches/terms.h"
#include "wire/container_values.h"

#define ARENA_BYTES      (16u << 20)
#define USUAL_MB_PER_CPU 1024
#define USUAL_WARNING_S  60
#define START_S          10 /* A signal does not come before a program could set its handler. */
#define OWN_TMP          "each task has a private /tmp unless its agent runs with --shared-tmp"

struct job {
    struct directive of[SBATCH_OPTIONS];
    const struct slurm_caller *caller;
    const char *text;
    struct arena arena;
    struct buf *flags, *notes;
    struct err *err;
    struct slurm_spread spread;
    uint64_t span;    /* the number of machines of a multi-node job; otherwise 0 */
    uint64_t limit_s; /* 0: none */
    int rc;           /* of the first error */
};

/* Of the nodes that the script asks for, and of their tasks, so many fall to one task of the batch. */
struct shape {
    uint64_t members, nodes, tasks;
};

__attribute__((format(printf, 2, 3))) static void flag(const struct job *j, const char *fmt, ...) {
    va_list ap;
    va_start(ap, fmt);
    (void)buf_vprintf(j->flags, fmt, ap);
    va_end(ap);
    (void)buf_append_byte(j->flags, '\0');
}

static void number_export(const struct job *j, const char *name, uint64_t value) {
    flag(j, "--env=SLURM_%s=%" PRIu64, name, value);
}

static void note(const struct job *j, enum sbatch_option option, const char *text) {
    const struct directive *d = &j->of[option];
    (void)buf_printf(j->notes, "%u: %s=%.60s: %s\n", d->line, d->name, d->value, text);
}

static void refuse(struct job *j, enum sbatch_option option, const char *text) {
    const struct directive *d = &j->of[option];
    if (j->rc == 0) j->rc = err_set(j->err, ERR_INVALID, "%u: %s=%.40s: %s", d->line, d->name, d->value, text);
}

/* Returns a copy of the value for strsep, or NULL. */
static char *list_of(struct job *j, enum sbatch_option option) {
    const char *value = j->of[option].value;
    char *copy = value ? arena_strndup(&j->arena, value, strlen(value)) : NULL;
    CHECK(copy || !value);
    return copy;
}

/* ---- resources ---- */

static uint64_t share(uint64_t whole, uint64_t parts) {
    return (whole + parts - 1) / parts;
}

/* Of a range of nodes, the least is taken. */
static uint64_t count_of(struct job *j, enum sbatch_option option, uint64_t usual) {
    const char *value = j->of[option].value;
    uint64_t count = 0;
    if (!value) return usual;
    size_t len = strcspn(value, option == SBATCH_NODES ? "-" : "");
    if (number_parse(value, len, SLURM_COUNT_MAX, &count) && count) return count;
    refuse(j, option, "expected an integer from 1 to 10000");
    return 1;
}

/* Slurm and our sbatch set some counts only on request. `batch run` of version 0.2.0 always set them, so it still does
 * for a script that depends on one. */
static bool is_implied(const struct job *j, const char *variable) {
    return !j->caller->given.submission && slurm_script_requires(j->text, variable);
}

/* A job is one task with the resources of all its nodes, or a gang with one member for each node. */
static struct shape shape_of(struct job *j) {
    const uint64_t gang = j->span ? j->span : j->caller->given.gang, members = gang ? gang : 1;
    const uint64_t nodes = count_of(j, SBATCH_NODES, members), each = count_of(j, SBATCH_NTASKS_PER_NODE, 1);
    const uint64_t tasks = count_of(j, SBATCH_NTASKS, (gang ? gang : nodes) * each);
    number_export(j, "JOB_NUM_NODES", members);
    number_export(j, "NNODES", members);
    number_export(j, "WRAP_NODES", gang ? gang : nodes);
    const struct directive *counts = &j->of[j->of[SBATCH_NTASKS].value ? SBATCH_NTASKS : SBATCH_NTASKS_PER_NODE];
    j->spread = (struct slurm_spread){gang ? gang : nodes, tasks, counts->value != NULL,
                                      counts->value ? counts->line : j->of[SBATCH_NODES].line,
                                      gang ? SPREAD_GANG : SPREAD_ONE_MACHINE};
    if (j->span) j->spread.kind = SPREAD_MULTI_NODE;
    const bool requested = counts->value || j->caller->given.gang,
               implied = !requested && is_implied(j, "SLURM_NTASKS");
    if (requested || implied) number_export(j, "NTASKS", tasks);
    if (implied) number_export(j, "WRAP_IMPLIED", tasks);
    if (requested || is_implied(j, "SLURM_NPROCS")) number_export(j, "NPROCS", tasks);
    number_export(j, "TASKS_PER_NODE", share(tasks, members));
    if (j->of[SBATCH_NTASKS_PER_NODE].value) number_export(j, "NTASKS_PER_NODE", share(tasks, members));
    return (struct shape){members, gang ? 1 : nodes, share(tasks, members)};
}

/* The items are [TYPE:]COUNT, and those of --gres NAME[:TYPE][:COUNT]. */
static uint64_t gpus_in(struct job *j, enum sbatch_option option) {
    uint64_t sum = 0;
    for (char *rest = list_of(j, option), *item; (item = strsep(&rest, ","));) {
        if (option == SBATCH_GRES && strcmp(strsep(&item, ":"), "gpu") != 0) {
            note(j, option, "only gpu is supported; use --resources to request custom agent resources");
            continue;
        }
        const char *colon = item ? strrchr(item, ':') : NULL, *last = colon ? colon + 1 : item ? item : "1";
        uint64_t count = 1;
        bool counted = number_parse(last, strlen(last), UINT32_MAX, &count);
        sum += count;
        if (sum > SLURM_COUNT_MAX || (!counted && (colon || option != SBATCH_GRES)))
            refuse(j, option, "the value must end with a GPU count");
        else if (colon || !counted)
            note(j, option, "the GPU type is ignored; use --constraint to select machines");
    }
    return j->rc ? 0 : sum;
}

static uint64_t gpus_of(struct job *j, struct shape shape) {
    const uint64_t of_task = gpus_in(j, SBATCH_GPUS_PER_TASK);
    const uint64_t asked[] = {gpus_in(j, SBATCH_GRES) * shape.nodes, gpus_in(j, SBATCH_GPUS_PER_NODE) * shape.nodes,
                              of_task * shape.tasks, share(gpus_in(j, SBATCH_GPUS), shape.members)};
    uint64_t most = 0;
    if (of_task) number_export(j, "GPUS_PER_TASK", of_task);
    if (j->of[SBATCH_GPUS].value) flag(j, "--env=SLURM_GPUS=%s", j->of[SBATCH_GPUS].value);
    if (j->of[SBATCH_GPUS_PER_NODE].value) flag(j, "--env=SLURM_GPUS_PER_NODE=%s", j->of[SBATCH_GPUS_PER_NODE].value);
    for (size_t i = 0; i < sizeof asked / sizeof *asked; i++)
        if (asked[i] > most) most = asked[i];
    return most;
}

/* Scripts start as many threads as these variables say, so they follow the command line too. */
static uint64_t cpus_of(struct job *j, struct shape shape, uint64_t devices) {
    const char *given = j->caller->given.processors;
    uint64_t processors = count_of(j, SBATCH_CPUS_PER_GPU, 0) * devices;
    if (!processors) processors = count_of(j, SBATCH_CPUS_PER_TASK, 1) * shape.tasks;
    if (given && (!number_parse(given, strcspn(given, "."), SLURM_COUNT_MAX, &processors) || !processors))
        processors = 1;
    if (given || j->of[SBATCH_CPUS_PER_TASK].value || j->of[SBATCH_CPUS_PER_GPU].value ||
        is_implied(j, "SLURM_CPUS_PER_TASK"))
        number_export(j, "CPUS_PER_TASK", share(processors, shape.tasks));
    number_export(j, "CPUS_ON_NODE", processors);
    number_export(j, "JOB_CPUS_PER_NODE", processors);
    return processors;
}

static uint64_t megabytes_of(struct job *j, struct shape shape, uint64_t processors, uint64_t devices) {
    const struct {
        enum sbatch_option option;
        const char *variable;
        uint64_t times;
    } ways[] = {{SBATCH_MEM, "MEM_PER_NODE", shape.nodes},
                {SBATCH_MEM_PER_CPU, "MEM_PER_CPU", processors},
                {SBATCH_MEM_PER_GPU, "MEM_PER_GPU", devices}};
    uint64_t all = 0;
    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++) {
        enum sbatch_option option = ways[i].option;
        uint64_t each = 0;
        if (!j->of[option].value) continue;
        if (all) refuse(j, option, "--mem, --mem-per-cpu and --mem-per-gpu are mutually exclusive");
        if (!slurm_megabytes(j->of[option].value, &each) || __builtin_mul_overflow(each, ways[i].times, &all))
            refuse(j, option, "expected an integer in MB, or with a K, M, G or T suffix, up to 16T");
        else if (!all)
            note(j, option, "a value of 0 is not supported, so the job gets 1 GB per CPU; use --mem to set the amount");
        else
            number_export(j, ways[i].variable, each);
    }
    return all ? all : processors * USUAL_MB_PER_CPU;
}

static struct slurm_size resources_flags(struct job *j) {
    const struct shape shape = shape_of(j);
    struct slurm_size size = {.devices = gpus_of(j, shape)};
    size.processors = cpus_of(j, shape, size.devices);
    if (j->caller->given.resources) return size;
    flag(j, "--cpus=%" PRIu64, size.processors);
    if (!j->caller->given.memory) {
        size.megabytes = megabytes_of(j, shape, size.processors, size.devices);
        flag(j, "--mem=%" PRIu64, size.megabytes);
    }
    if (size.devices) flag(j, "--gpus=%" PRIu64, size.devices);
    return size;
}

/* ---- one machine or several ---- */

/* Asks how many machines could take one member of the job if it had `span` members, or with 0 the whole job. */
static struct slurm_fit fit_of(const struct job *j, uint64_t span) {
    const struct slurm_given *given = &j->caller->given;
    struct job trial = {.caller = j->caller, .text = j->text, .span = span};
    struct buf discarded;
    memcpy(trial.of, j->of, sizeof trial.of);
    buf_init(&discarded, 0);
    arena_init(&trial.arena, ARENA_BYTES);
    trial.flags = trial.notes = &discarded;
    const struct slurm_size size = resources_flags(&trial);
    arena_done(&trial.arena);
    if (!given->fit || trial.rc) return (struct slurm_fit){0};
    return given->fit(given->ctx, size);
}

/* Returns why the job cannot span machines, or NULL. */
static const char *span_obstacle(const struct job *j, uint64_t nodes) {
    const struct slurm_given *given = &j->caller->given;
    const char *dependency = given->after ? NULL : j->of[SBATCH_DEPENDENCY].value;
    if (given->array || given->lines || j->of[SBATCH_ARRAY].value) return "an array cannot span machines";
    if (given->after_index || (dependency && strstr(dependency, "aftercorr")))
        return "a job that depends on single array tasks cannot span machines";
    if (given->processors || given->memory || given->resources)
        return "to span machines, request CPUs and memory in the script instead of with flags";
    return nodes > BATCH_GANG_MAX ? "a job can span at most 256 machines" : NULL;
}

/* As in Slurm, a job that requests only tasks gets as few nodes as will hold them. Returns 0 if no number will. */
static uint64_t fewest_nodes(const struct job *j, uint64_t tasks, uint64_t machines) {
    for (uint64_t nodes = 2; nodes <= tasks && nodes <= machines && nodes <= BATCH_GANG_MAX; nodes++)
        if (share(tasks, nodes) != share(tasks, nodes - 1) && fit_of(j, nodes).fitting >= nodes) return nodes;
    return 0;
}

/* A job that fits on one machine has always run there, and may depend on that. So it spans machines only if its role
 * says so. An image must contain the step daemon to span machines, so it does that only if it could not run at all. */
static void span_choose(struct job *j) {
    const struct slurm_given *given = &j->caller->given;
    const char *role = given->role ? given->role : "*";
    const uint64_t tasks = count_of(j, SBATCH_NTASKS, 0), each = count_of(j, SBATCH_NTASKS_PER_NODE, 0);
    const bool states_nodes = j->of[SBATCH_NODES].value || each;
    uint64_t nodes = count_of(j, SBATCH_NODES, tasks && each ? share(tasks, each) : 1);
    if (tasks && tasks < nodes) nodes = tasks;
    if (j->rc || given->gang || (states_nodes ? nodes : tasks) <= 1) return;
    const char *obstacle = span_obstacle(j, nodes);
    struct slurm_fit whole = {0};
    if (!obstacle) whole = fit_of(j, 0);
    const bool too_large = whole.machines && !whole.fitting;
    char text[400], advice[200];
    (void)snprintf(advice, sizeof advice,
                   "to give each node its own machine, run conclave role set '%.100s' --multi-node on", role);
    if (given->image && !obstacle) obstacle = "a job in an image spans machines only if it fits on none";
    if (states_nodes && (too_large || (whole.multi_node && !given->image))) j->span = nodes;
    if (!states_nodes && too_large) j->span = fewest_nodes(j, tasks, whole.machines);
    const enum sbatch_option option = j->of[SBATCH_NODES].value ? SBATCH_NODES : SBATCH_NTASKS;
    if (j->span && (!whole.multi_node || given->image)) {
        (void)snprintf(text, sizeof text, "the job fits on no single machine, so it spans %" PRIu64 "; %s", j->span,
                       given->image ? "its image must contain the conclave program"
                                    : "with the role setting --multi-node on, smaller jobs do so too");
        note(j, option, text);
    } else if (!j->span && nodes > 1 && option == SBATCH_NODES) {
        (void)snprintf(text, sizeof text,
                       "the script runs on a single node, so the whole job must fit on one machine; %s",
                       obstacle ? obstacle : advice);
        note(j, option, text);
    }
}

static void span_flags(struct job *j) {
    flag(j, "--gang=%" PRIu64, j->span);
    flag(j, "--max-per-machine=1");
    (void)buf_printf(j->flags, "--env=" SLURM_SPAN_VARIABLE "=");
    slurm_counts_append(j->spread.tasks, j->span, j->flags);
    (void)buf_append_byte(j->flags, '\0');
    if (j->of[SBATCH_NODELIST].value)
        note(j, SBATCH_NODELIST, "this is ignored for a job on several machines; use --exclude to select machines");
}

/* ---- which tasks, when and where ---- */

/* Returns whether the script is to see an array. Lines of input are one, whose end only the wrapper knows. */
static bool array_flags(struct job *j) {
    const struct slurm_given *given = &j->caller->given;
    const char *array = given->lines ? "1" : given->array ? given->array : j->of[SBATCH_ARRAY].value;
    const bool own = !given->lines && !given->array;
    Conclave__Batches__Terms terms = CONCLAVE__BATCHES__TERMS__INIT;
    struct err why;
    if (!array) return false;
    if (own && given->gang)
        refuse(j, SBATCH_ARRAY, "job arrays cannot be combined with --gang: remove either this line or --gang");
    if (batch_array_read(array, &j->arena, &terms, &why)) {
        if (own) refuse(j, SBATCH_ARRAY, why.text);
        return false;
    }
    const Conclave__Batches__Indices *end = terms.array[terms.n_array - 1];
    const uint32_t step = end->step ? end->step : 1;
    if (own) flag(j, "--array=%.*s", (int)strcspn(array, "%"), array);
    if (own && terms.max_running) flag(j, "--max-running=%" PRIu32, terms.max_running);
    number_export(j, "ARRAY_TASK_MIN", terms.array[0]->first);
    if (!given->lines) number_export(j, "ARRAY_TASK_MAX", end->last - (end->last - end->first) % step);
    number_export(j, "ARRAY_TASK_STEP", terms.n_array == 1 ? step : 1);
    return true;
}

/* What cannot be kept is an error and no note, because the script would run too early. */
static void dependency_flags(struct job *j) {
    const char *name = "after-ended"; /* of a number alone */
    for (char *rest = list_of(j, SBATCH_DEPENDENCY), *word; (word = strsep(&rest, ",:"));) {
        uint64_t batch;
        if (rest && strcmp(word, "afterok") == 0)
            name = "after";
        else if (rest && strcmp(word, "afterany") == 0)
            name = "after-ended";
        else if (rest && strcmp(word, "aftercorr") == 0)
            name = "after-index";
        else if (number_parse(word, strlen(word), UINT64_MAX, &batch))
            flag(j, "--%s=%" PRIu64, name, batch);
        else
            refuse(j, SBATCH_DEPENDENCY,
                   "expected afterok, afterany or aftercorr followed by batch numbers, as in afterok:7:8");
    }
}

static void order_flags(struct job *j) {
    const char *time = j->of[SBATCH_TIME].value, *nice = j->of[SBATCH_NICE].value;
    uint64_t minutes = 0, size = 100;
    if (time && (!slurm_minutes(time, &minutes) || minutes > BATCH_TIME_MAX_MS / 60000))
        refuse(j, SBATCH_TIME, "expected MINUTES, HOURS:MINUTES:SECONDS or DAYS-HOURS:MINUTES, up to 365 days");
    if (minutes) flag(j, "--time=%" PRIu64 "m", minutes);
    j->limit_s = minutes * 60;
    if (j->of[SBATCH_HOLD].value) flag(j, "--hold");
    if (!j->caller->given.after) dependency_flags(j);
    if (!nice) return;
    const char *digits = nice + (*nice == '-');
    if (*nice && !number_parse(digits, strlen(digits), INT32_MAX, &size)) refuse(j, SBATCH_NICE, "expected an integer");
    flag(j, "--priority=%s%" PRIu64, digits == nice ? "-" : "", size < BATCH_PRIORITY_MAX ? size : BATCH_PRIORITY_MAX);
}

static void host_flags(struct job *j, enum sbatch_option option, const char *relation, unsigned max,
                       const char *otherwise) {
    struct buf names;
    if (!j->of[option].value) return;
    buf_init(&names, SLURM_SCRIPT_MAX);
    bool known = slurm_hosts(j->of[option].value, max, &names);
    if (!known) note(j, option, otherwise);
    for (size_t at = 0; known && at < names.len; at += strlen((const char *)names.data + at) + 1)
        flag(j, "--constraint=node.hostname %s %s", relation, (const char *)names.data + at);
    buf_done(&names);
}

/* ---- what the script finds ---- */

static bool is_temporary(const char *path) {
    if (strncmp(path, "/var", 4) == 0) path += 4;
    return strncmp(path, "/tmp", 4) == 0 && (path[4] == '/' || !path[4]);
}

/* A directory that was asked for must exist. The caller's own need not, so the wrapper enters that one. */
static void file_flags(struct job *j, bool array) {
    static const enum sbatch_option paths[] = {SBATCH_CHDIR, SBATCH_INPUT, SBATCH_OUTPUT, SBATCH_ERROR};
    const char *here = j->caller->directory, *dir = j->of[SBATCH_CHDIR].value, *mode = j->of[SBATCH_OPEN_MODE].value;
    const char *output = j->of[SBATCH_OUTPUT].value, *usual = array ? "slurm-%A_%a.out" : "slurm-%j.out";
    flag(j, "--env=SLURM_SUBMIT_DIR=%s", here);
    if (dir && *dir == '/')
        flag(j, "--workdir=%s", dir);
    else if (dir)
        flag(j, "--workdir=%s/%s", here, dir);
    else if (!j->caller->given.workdir)
        flag(j, "--env=SLURM_WRAP_DIR=%s", here);
    if (!dir && !j->caller->given.workdir && is_temporary(here))
        (void)buf_printf(j->notes, "1: the script cannot access files in %.60s: " OWN_TMP "\n", here);
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        const char *path = j->of[paths[i]].value;
        if (path && is_temporary(path)) note(j, paths[i], OWN_TMP);
        if (path && (*path == '~' || strchr(path, '$')))
            note(j, paths[i], "~ and $ are treated as literal characters in this path, as in Slurm");
    }
    /* A file in a container would end with it. */
    if (output || !j->caller->given.image) flag(j, "--env=SLURM_WRAP_OUTPUT=%s", output ? output : usual);
    if (j->of[SBATCH_ERROR].value) flag(j, "--env=SLURM_WRAP_ERROR=%s", j->of[SBATCH_ERROR].value);
    if (j->of[SBATCH_INPUT].value) flag(j, "--env=SLURM_WRAP_INPUT=%s", j->of[SBATCH_INPUT].value);
    if (mode && strcasecmp(mode, "append") == 0)
        flag(j, "--env=SLURM_OPEN_MODE=a");
    else if (mode && strcasecmp(mode, "truncate") != 0)
        refuse(j, SBATCH_OPEN_MODE, "expected append or truncate");
}

/* The value is [{R|B}:]SIGNAL[@SECONDS]. R is about reservations, which a job never meets here. */
static void signal_flags(struct job *j) {
    char *rest = list_of(j, SBATCH_SIGNAL), *name = strsep(&rest, "@");
    uint64_t before = USUAL_WARNING_S;
    if (!name) return;
    const size_t marks = strspn(name, "BRbr"), skipped = marks && name[marks] == ':' ? marks + 1 : 0;
    const bool to_script = memchr(name, 'B', skipped) || memchr(name, 'b', skipped);
    const int signal = signal_number(name + skipped);
    if (!signal || (rest && !number_parse(rest, strlen(rest), UINT16_MAX, &before))) {
        refuse(j, SBATCH_SIGNAL,
               "expected a signal and the number of seconds before the time limit (at most 65535), as in B:USR1@60");
    } else if (!j->limit_s) {
        note(j, SBATCH_SIGNAL,
             "the signal will never be sent because the script has no time limit; set one with --time");
    } else {
        const uint64_t least = j->limit_s / 2 < START_S ? j->limit_s / 2 : START_S;
        flag(j, "--env=SLURM_WRAP_SIGNAL=%s%d", to_script ? "B:" : "", signal);
        number_export(j, "WRAP_SIGNAL_AFTER", j->limit_s > before + least ? j->limit_s - before : least);
    }
}

static void requeue_flags(const struct job *j) {
    const struct directive *d = &j->of[SBATCH_NO_REQUEUE];
    if (d->value || j->caller->given.no_requeue) number_export(j, "WRAP_NO_REQUEUE", 1);
    if (!d->value) return;
    if (j->caller->given.retries)
        (void)buf_printf(j->notes, "%u: --retries overrides --no-requeue, so the job may start more than once\n",
                         d->line);
    else
        flag(j, "--no-requeue");
}

/* For the wrapper, srun and scontrol. */
static void step_flags(struct job *j) {
    const char *time = j->caller->given.time;
    uint64_t ms;
    if (time && (duration_parse(time, &ms) || compose_time_read(time, &ms))) j->limit_s = share(ms, 1000);
    if (j->limit_s) number_export(j, "WRAP_LIMIT", j->limit_s);
    requeue_flags(j);
    signal_flags(j);
    (void)buf_printf(j->flags, "--env=SLURM_WRAP_NAMED=");
    slurm_calls_note(j->text, j->spread, j->flags, j->notes);
    (void)buf_append_byte(j->flags, '\0');
}

/* They choose nothing here, but scripts build paths and commands from them. */
static void label_flags(const struct job *j) {
    const char *partition = j->of[SBATCH_PARTITION].value ? j->of[SBATCH_PARTITION].value : "conclave";
    flag(j, "--env=SLURM_JOB_PARTITION=%.*s", (int)strcspn(partition, ","), partition);
    if (j->of[SBATCH_ACCOUNT].value) flag(j, "--env=SLURM_JOB_ACCOUNT=%s", j->of[SBATCH_ACCOUNT].value);
    if (j->of[SBATCH_QOS].value) flag(j, "--env=SLURM_JOB_QOS=%s", j->of[SBATCH_QOS].value);
    flag(j, "--env=SLURM_CLUSTER_NAME=conclave");
}

static void name_flags(const struct job *j) {
    const char *name = j->of[SBATCH_JOB_NAME].value ? j->of[SBATCH_JOB_NAME].value : j->caller->file;
    if (!j->caller->given.name) flag(j, "--name=%s", name);
    flag(j, "--env=SLURM_JOB_NAME=%s", j->caller->given.name ? j->caller->given.name : name);
}

int slurm_job_flags(const char *text, const struct slurm_caller *caller, struct buf *flags, struct buf *notes,
                    struct err *err) {
    struct job j = {.caller = caller, .text = text, .flags = flags, .notes = notes, .err = err};
    arena_init(&j.arena, ARENA_BYTES);
    j.rc = directives_read(text, &j.arena, j.of, notes, err);
    if (j.rc == 0) j.rc = submission_overlay(caller->given.submission, &j.arena, j.of, notes, err);
    if (j.rc == 0) {
        name_flags(&j);
        j.rc = slurm_export_flags(&j.of[SBATCH_EXPORT], caller, flags, notes, err);
        span_choose(&j);
        (void)resources_flags(&j);
        order_flags(&j);
        if (j.span)
            span_flags(&j);
        else
            host_flags(&j, SBATCH_NODELIST, "==", 1,
                       "only a single hostname is supported; use --constraint to select machines");
        host_flags(&j, SBATCH_EXCLUDE, "!=", SPEC_CONSTRAINTS_MAX,
                   "at most 16 hostnames are supported; use --constraint to select machines");
        file_flags(&j, array_flags(&j));
        label_flags(&j);
        step_flags(&j);
    }
    arena_done(&j.arena);
    return j.rc;
}
