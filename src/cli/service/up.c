/* SPDX-License-Identifier: Apache-2.0
 * conclave up applies the services of a Compose file. All are checked before the first one changes. */
#include "cli/service/up.h"

#include "base/clock.h"
#include "cli/service/router_wait.h"
#include "cli/service/site_problems.h"
#include "cli/service/up_private.h"

int up_apply(struct up *u) {
    bool submits = u->client->submits && u->client->deployment && !u->plan_only && u->count;
    int rc = u->plan_only || u->waiting.detach || u->is_builtin ? 0 : references_await(u);
    if (rc) return rc;
    return submits ? up_submit(u) : up_sequence(u);
}

void up_done(struct up *u) {
    intent_done(&u->intent);
}

int up_await(struct up *u) {
    const uint64_t begun_ms = clock_mono_ms();
    if (u->waiting.detach && u->deployment.ticket) u->orphans.after.count = 0; /* The masters remove them. */
    int rc = orphans_wait(u->project, &u->waiting, u->awaited, u->count, &u->orphans);
    if (rc == 0) values_confirm(u->client, &u->values);
    if (rc || u->waiting.detach || u->is_builtin) return rc;
    rc = routers_await(u, begun_ms);
    if (rc == 0) site_problems_warn(u->client, u->services, u->count);
    return rc;
}

static int up(struct up *u, struct stack_texts names) {
    u->names = names;
    if (u->images.no_build && u->project->build)
        return err_set(&u->client->err, ERR_INVALID, "--build and --no-build cannot be combined");
    int rc = project_read(u->project, names);
    if (rc == 0) rc = project_role_apply(u->project);
    if (rc == 0) rc = up_plan(u);
    if (rc || u->plan_only) return rc;
    rc = up_apply(u);
    return rc ? rc : up_await(u);
}

CLI_COMMAND("up", NULL, up_main, "[FILE] [SERVICE...]", .help = "create or update services from a Compose file",
            .about = "FILE defaults to compose.yaml; use - for standard input. Services that are not in the file are "
                     "unchanged.\nAn argument without a dot or slash selects one service from the file.\nThe file is "
                     "deployed as a stack, with Compose semantics, if you pass -p or if it uses images and a key "
                     "such\nas depends_on. FILE can also be a Marathon app or group definition in JSON.",
            .like = "apply deploy stack-deploy",
            .examples = "conclave up\n"
                        "conclave up --plan production.yaml\n");
int up_main(int argc, char **argv) {
    static struct service_client client;
    static struct project project = {.client = &client};
    static struct up u;
    u.client = &client;
    u.project = u.deployment.project = &project;
    struct flag_list *files = &project.files;
    const struct flag table[] = {
        OPTION_FLAGS(client.o),
        WAITING_FLAGS(u.waiting),
        PROJECT_FLAGS(project),
        {"role", FLAG_STRING, &client.role, 1, 255, false, "ROLE",
         "role for all services, as an alternative to x-role"},
        {"pull", FLAG_BOOL, &u.images.pull, 0, 0, false, "",
         "resolve image tags again and update services whose image has changed"},
        {"build", FLAG_BOOL, &project.build, 0, 0, false, "", "also build services that specify both image and build"},
        {"no-build", FLAG_BOOL, &u.images.no_build, 0, 0, false, "",
         "keep the running builds instead of building images"},
        UP_FLAGS(u),
        {"plan", FLAG_BOOL, &u.plan_only, 0, 0, false, "", "show what would change without applying it"},
        {"dry-run", FLAG_ABSENT, .help = "use --plan instead"},
        {"force-recreate", FLAG_ABSENT, .help = "to recreate the copies of an unchanged service, use conclave restart"},
        {"scale", FLAG_ABSENT, .help = "set deploy.replicas in the file, or run conclave scale after deploying"},
        {0}};
    int rest, code;
    if (service_client_begin(&client, table, argc, argv, &rest, &code)) return code;
    if (rest < argc && !files->count && (project_is_path(argv[rest]) || !project_usual_file()))
        files->items[files->count++] = argv[rest++];
    int rc = up(&u, (struct stack_texts){(const char *const *)argv + rest, (size_t)(argc - rest)});
    rc = deployment_end(&u.deployment, &u.waiting, rc);
    up_done(&u);
    project_done(&project);
    return service_client_end(&client, rc);
}
