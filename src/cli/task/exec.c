/* SPDX-License-Identifier: Apache-2.0
 * conclave task exec runs a command inside a task, and task attach joins the task's own terminal. */
#include "cli/task/exec.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/client/api.h"
#include "cli/service/names.h"

#define LEADER_MS 3000

/* The session goes through the leader, unless the user has named a single master. */
int exec_enter(const struct options *o, const char *task, const char *framework, struct exec_wish wish,
               int (*session)(const struct exec_wish *wish, struct err *err), struct err *err) {
    char leader[HOST_PORT_MAX];
    if (o->master_count > 1 && client_leader(o, LEADER_MS, leader, err)) return err->code;
    struct api_encoded encoded =
        api_encode(API(exec_in_task, NULL, .task = task, .framework = framework), &(struct request){0});
    wish.master = o->master_count > 1 ? leader : o->masters[0];
    wish.path = encoded.request.path;
    int rc = session(&wish, err);
    api_encoded_done(&encoded);
    return rc;
}

int exec_task_find(const struct options *o, struct task_name *name, const char *framework, struct arena *arena,
                   const Conclave__Admin__Task **ret, struct err *err) {
    const char *given = name->text, *dash = strrchr(given, '-');
    ProtobufCMessage *task = NULL;
    int rc = task_name_lookup(o, name, framework, arena, &task, err);
    if (rc == ERR_NOT_FOUND && dash && dash[1] && !dash[1 + strspn(dash + 1, "0123456789")]) {
        char copy[TASK_NAME_BYTES];
        (void)snprintf(copy, sizeof copy, "%.*s.%s.", (int)(dash - given), given, dash + 1);
        if (task_name_lookup(o, &(struct task_name){.text = copy}, framework, arena, &task, &(struct err){0}) == 0)
            rc = 0;
    }
    *ret = (const Conclave__Admin__Task *)task;
    return rc;
}

void exec_variables_inherit(struct flag_list *env) {
    size_t kept = 0;
    for (size_t i = 0; i < env->count; i++) {
        const char *item = env->items[i];
        size_t len = strlen(item);
        for (char **own = environ; *own && !strchr(item, '='); own++)
            if (!strncmp(*own, item, len) && (*own)[len] == '=') item = *own;
        if (strchr(item, '=')) env->items[kept++] = item;
    }
    env->count = kept;
}

static int find_and_enter(const struct options *o, struct task_name *name, const char *framework, struct exec_wish wish,
                          bool detach) {
    struct err err = {0};
    struct arena arena;
    const Conclave__Admin__Task *row = NULL;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = exec_task_find(o, name, framework, &arena, &row, &err);
    if (rc == 0)
        rc = exec_enter(o, row->id, row->framework, wish, detach ? exec_session_detach : exec_session_run, &err);
    arena_done(&arena);
    return rc < 0 ? fail(&err) : rc;
}

CLI_COMMAND("exec", NULL, task_exec_main, "TASK [COMMAND...]", .help = "run a command or a shell in a service or task",
            .about = "Same as conclave task exec.", .examples = "conclave exec -u root web sh\n");
CLI_COMMAND("task", "exec", task_exec_main, "TASK [COMMAND...]",
            .help = "run a command or a shell inside a running task",
            .about = "The command shares the task's files, network, user and limits. conclave exits with the command's "
                     "status.\nA single argument that contains spaces is run by the shell.",
            .like = "ssh shell alloc-exec");
int task_exec_main(int argc, char **argv) {
    struct options o = {0};
    struct flag_list env = {0};
    struct exec_wish wish = {.env = &env};
    struct err err = {0};
    struct task_name name = {0};
    const char *framework = NULL;
    char *shell[] = {(char[]){"sh"}, NULL, NULL, NULL};
    char line_flag[] = "-c";
    bool no_terminal = false, interactive = false, detach = false;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        STACK_FLAG(name, "project-name,p"),
        {"env,e", FLAG_LIST, &env, 0, 0, false, "NAME=VALUE", "set an additional environment variable"},
        {"tty,t", FLAG_BOOL, &wish.terminal, 0, 0, false, "",
         "allocate a terminal (default: enabled if stdin and stdout are terminals)"},
        {"no-tty,T", FLAG_BOOL, &no_terminal, 0, 0, false, "", "do not allocate a terminal"},
        {"interactive,i", FLAG_BOOL, &interactive, 0, 0, false, "", "forward stdin to the command (default: enabled)"},
        {"no-stdin,n", FLAG_BOOL, &wish.no_stdin, 0, 0, false, "", "run the command with empty stdin"},
        {"framework", FLAG_STRING, &framework, 0, 255, false, "ID",
         "framework that owns the task, if the task ID is ambiguous"},
        {"user,u", FLAG_STRING, &wish.user, 1, 255, false, "USER", "run as this user of the image"},
        {"workdir,w", FLAG_STRING, &wish.workdir, 1, 4095, false, "DIR", "working directory in the image"},
        {"detach,d", FLAG_BOOL, &detach, 0, 0, false, "", "run the command in the background and discard its output"},
        {0}};
    int rest, code;
    /* Scripts export these for `run` and `up`, and rely on `task exec` ignoring them. */
    (void)unsetenv("CONCLAVE_USER");
    (void)unsetenv("CONCLAVE_WORKDIR");
    (void)unsetenv("CONCLAVE_DETACH");
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    for (size_t i = 0; i < env.count; i++)
        if (!strchr(env.items[i], '='))
            (void)err_set(&err, ERR_INVALID, "--env: invalid value '%.60s'; expected NAME=VALUE", env.items[i]);
    if (err.code) return usage_error(&err);
    bool is_line = rest + 2 == argc && strpbrk(argv[rest + 1], " \t\n");
    if (is_line) shell[1] = line_flag, shell[2] = argv[rest + 1];
    wish.argv = rest + 1 < argc && !is_line ? argv + rest + 1 : shell;
    wish.terminal =
        !no_terminal && !detach && (wish.terminal || (!wish.no_stdin && isatty(STDIN_FILENO) && isatty(STDOUT_FILENO)));
    name.text = argv[rest];
    return find_and_enter(&o, &name, framework, wish, detach);
}

CLI_COMMAND("task", "attach", task_attach_main, "TASK", .help = "attach to a task that was started with a terminal",
            .about = "Press Ctrl-P Ctrl-Q to detach and leave the task running.");
int task_attach_main(int argc, char **argv) {
    struct options o = {0};
    struct exec_wish wish = {.terminal = true};
    struct task_name name = {0};
    const char *framework = NULL;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        STACK_FLAG(name, "project-name,p"),
        {"no-stdin,n", FLAG_BOOL, &wish.no_stdin, 0, 0, false, "", "show output only, without attaching stdin"},
        {"framework", FLAG_STRING, &framework, 0, 255, false, "ID",
         "framework that owns the task, if the task ID is ambiguous"},
        {0}};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    name.text = argv[rest];
    return find_and_enter(&o, &name, framework, wish, false);
}
