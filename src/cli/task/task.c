/* SPDX-License-Identifier: Apache-2.0
 * conclave task ls, task show and task stats print what the cluster knows of tasks. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/client/api.h"
#include "cli/cluster/status.h"
#include "cli/service/names.h"
#include "cli/term/list.h"
#include "cli/term/plain.h"
#include "cli/term/print.h"
#include "mesos/v1/mesos.pb-c.h"

static const char *state_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Admin__Task *t = row;
    const char *health = !t->has_healthy ? "" : t->healthy ? " healthy" : " unhealthy";
    return cell_printf(ret, "%s%s", t->state, t->kill_wanted && !task_state_ended(t->state) ? " killing" : health);
}

static const struct column columns[] = {
    {"TASK", .field = "id"},
    {"STATE", .cell = state_cell},
    {"FOR", .field = "changed_wall_ms", .format = age_text},
    {"HOST", .field = "host"},
    {"NAME", .field = "name"},
    {"AGENT", .field = "agent"},
    {"RESOURCES", .field = "resources"},
    {"FRAMEWORK", .field = "framework"},
    {"LAUNCH", .field = "launch"},
    {"SINCE", .field = "changed_wall_ms", .format = wall_text},
    {0},
};

CLI_COMMAND("task", "ls", task_ls_main, .help = "list tasks and their states", .like = "top queue");
int task_ls_main(int argc, char **argv) {
    struct options o = {0};
    const char *framework = NULL;
    uint64_t limit = 1000;
    bool all = false;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        {"framework", FLAG_STRING, &framework, 0, 255, false, "ID", "filter by framework"},
        {"all,a", FLAG_BOOL, &all, 0, 0, false, "", "include completed tasks"},
        {"limit", FLAG_U64, &limit, 1, 10000000, false, "N", "show at most N tasks (default: 1000)"},
        {0}};
    struct err err = {0};
    struct arena arena;
    const Conclave__Admin__Tasks *tasks = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    const struct api_call *call = API(list_tasks, &tasks, .limit = limit, .live = !all, .framework = framework,
                                      .has_framework = framework != NULL);
    int rc = api_read_leader(&o, call, &arena, &err);
    if (rc == 0) {
        list_print(o.output, columns, tasks->tasks, tasks->n_tasks, NULL);
        if (o.output == OUTPUT_TABLE && !all && tasks->n_tasks == 0 && print_width())
            printf("No tasks are running. Use --all to include completed tasks.\n");
        if (tasks->left_out)
            fprintf(stderr, "conclave: %" PRIu64 " more tasks are not shown; use --limit %" PRIu64 " to show all\n",
                    tasks->left_out, tasks->left_out + tasks->n_tasks);
    }
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}

static void task_print(const Conclave__Admin__Task *t) {
    char since[32];
    const char *const lines[][2] = {{"task", t->id},
                                    {"name", t->name},
                                    {"state", t->state},
                                    {"since", wall_text(t->changed_wall_ms, since)},
                                    {"message", t->message},
                                    {"host", t->host},
                                    {"resources", t->resources},
                                    {"service", t->service},
                                    {"framework", t->framework}};
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        if (!lines[i][1] || !*lines[i][1]) continue;
        printf("%-10s ", lines[i][0]);
        print_plain(lines[i][1]);
        (void)putchar('\n');
    }
}

static int show(const struct options *o, const Conclave__Admin__Task *task, struct arena *arena, struct err *err) {
    (void)arena, (void)err;
    if (o->output == OUTPUT_TABLE)
        task_print(task);
    else
        print_row(&task->base);
    return 0;
}

static void bytes_print(const char *name, uint64_t used, uint64_t asked) {
    printf("%-10s %.*f MB", name, used && used < (1 << 20) ? 3 : 1, (double)used / (1 << 20));
    if (asked) printf(", asked for %" PRIu64 " MB", asked >> 20);
    (void)putchar('\n');
}

static int stats(const struct options *o, const Conclave__Admin__Task *task, struct arena *arena, struct err *err) {
    const Mesos__V1__ResourceStatistics *s = NULL;
    const struct api_call *call =
        API_AS(get_task_statistics, mesos__v1__resource_statistics, &s, .task = task->id, .framework = task->framework);
    int rc = api_read_leader(o, call, arena, err);
    if (rc) return rc;
    if (!s || !s->has_processes)
        return err_set(err, ERR_NOT_FOUND,
                       "the task has no running container; check its state with conclave task show");
    if (o->output != OUTPUT_TABLE) {
        print_row(&s->base);
        return 0;
    }
    printf("processes  %u\nthreads    %u\ncpu        %.2f s user, %.2f s system\n", s->processes, s->threads,
           s->cpus_user_time_secs, s->cpus_system_time_secs);
    bytes_print("memory", s->mem_rss_bytes, s->has_mem_limit_bytes ? s->mem_limit_bytes : s->mem_soft_limit_bytes);
    if (s->has_disk_used_bytes) bytes_print("sandbox", s->disk_used_bytes, s->disk_limit_bytes);
    return 0;
}

/* Finds the task of the command line, and has `print` show it. */
static int one_task_main(int argc, char **argv,
                         int (*print)(const struct options *, const Conclave__Admin__Task *, struct arena *,
                                      struct err *)) {
    struct options o = {0};
    struct task_name name = {.shows_only = true};
    const char *framework = NULL;
    const struct flag table[] = {OPTION_FLAGS(o),
                                 STACK_FLAG(name, "project-name,p"),
                                 {"framework", FLAG_STRING, &framework, 0, 255, false, "ID",
                                  "framework that owns the task, if the task ID is ambiguous"},
                                 {0}};
    struct err err = {0};
    struct arena arena;
    ProtobufCMessage *task = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    name.text = argv[rest];
    int rc = task_name_lookup(&o, &name, framework, &arena, &task, &err);
    if (rc == 0) rc = print(&o, (const Conclave__Admin__Task *)task, &arena, &err);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}

CLI_COMMAND("task", "show", task_show_main, "TASK", .help = "show a task's state and its progress or exit reason",
            .like = "alloc-status");
int task_show_main(int argc, char **argv) {
    return one_task_main(argc, argv, show);
}

CLI_COMMAND("task", "stats", task_stats_main, "TASK",
            .help = "show a task's processes and its CPU, memory and disk usage");
int task_stats_main(int argc, char **argv) {
    return one_task_main(argc, argv, stats);
}
