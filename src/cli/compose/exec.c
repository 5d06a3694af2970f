/* SPDX-License-Identifier: Apache-2.0
 * conclave compose exec and cp. */
#include "cli/compose/containers.h"
#include "cli/compose/session.h"
#include "cli/task/cp.h"

static int exec(struct compose *c, const struct session_flags *flags, struct flag_list *env, uint64_t index) {
    struct exec_wish wish = session_wish(flags);
    struct containers running;
    int rc = containers_running(c, c->operands.items[0], index, DEPLOYED_ONE_OFFS, &running);
    if (rc || c->dry_run) return rc;
    exec_variables_inherit(env);
    wish.env = env;
    wish.argv = (char **)c->operands.items + 1;
    wish.shell_status = wish.keeps_children = true;
    return exec_enter(&c->client.o, running.items->copy->task, running.items->service->framework, wish,
                      flags->detach ? exec_session_detach : exec_session_run, &c->client.err);
}

CLI_COMMAND("compose", "exec", compose_exec_main, "SERVICE COMMAND [ARG...]",
            .help = "run a command in a running container");
int compose_exec_main(int argc, char **argv) {
    struct compose c = {0};
    struct session_flags flags = SESSION_DEFAULTS;
    struct flag_list env = {0};
    uint64_t index = 0;
    const struct flag table[] = {
        SESSION_FLAGS(flags, env),
        COMPOSE_INDEX_FLAG(index),
        COMPOSE_REJECTED(
            "privileged",
            "a command cannot have more privileges than its container; use --user root, or set cap_add in the file"),
        {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, exec(&c, &flags, &env, index));
}

static int cp(struct compose *c, struct file_copy *copy, uint64_t index, bool all) {
    struct service_client *client = &c->client;
    struct containers running;
    int rc = file_copy_parse(copy, c->operands.items[0], c->operands.items[1], &client->err);
    if (rc == 0) rc = containers_running(c, copy->container, index, all ? DEPLOYED_ONE_OFFS : 0, &running);
    if (rc || c->dry_run) return rc;
    size_t count = copy->uploads ? running.count : 1;
    if (count > 1 && !strcmp(copy->source, "-"))
        return err_set(&client->err, ERR_INVALID, "stdin can be sent to only one copy; select it with --index");
    for (const struct container *one = running.items; rc == 0 && one < running.items + count; one++)
        rc = file_copy_run(&client->o, copy, one->copy->task, one->service->framework, &client->err);
    return rc;
}

CLI_COMMAND("compose", "cp", compose_cp_main, "SOURCE DESTINATION", .help = "copy files to or from SERVICE:PATH");
int compose_cp_main(int argc, char **argv) {
    struct compose c = {0};
    struct file_copy copy = {0};
    uint64_t index = 0;
    bool all = false;
    const struct flag table[] = {COMPOSE_SWITCH("all", all, "include one-off containers"),
                                 FILE_COPY_FLAGS(copy),
                                 COMPOSE_INDEX_FLAG(index),
                                 {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, cp(&c, &copy, index, all));
}
