/* SPDX-License-Identifier: Apache-2.0
 * conclave compose down and rm. */
#include "cli/compose/down.h"

#include <sys/param.h>
#include <unistd.h>

#include "base/check.h"
#include "cli/compose/copies.h"
#include "cli/compose/stop.h"
#include "cli/compose/volumes.h"
#include "cli/image/push.h"
#include "cli/service/deployment.h"
#include "cli/service/down.h"
#include "cli/service/points/client.h"
#include "cli/service/stack_client.h"
#include "cli/volume/remove.h"
#include "services/spec/authority.h"

struct down {
    bool volumes, yes, remove_orphans;
    const char *images;
    uint64_t timeout_s;
};

static const char **names_of(struct compose *c, struct deployed_services services) {
    const char **names = arena_alloc(&c->client.arena, services.count * sizeof *names);
    CHECK(names);
    for (size_t i = 0; i < services.count; i++)
        names[i] = services.items[i].view->services[0]->name;
    return names;
}

int compose_remove(struct compose *c, struct deployed_services services) {
    const char **names = names_of(c, services);
    for (size_t i = 0; c->dry_run && i < services.count; i++)
        service_say(&c->client, "%s: would be removed", names[i]);
    return c->dry_run ? 0 : services_remove(&c->client, &(struct waiting){0}, NULL, names, services.count, false);
}

/* As in the releases, the volumes stay if the command gives up waiting for the services. */
static int removal_submit(struct compose *c, struct deployed_services services, uint64_t timeout_s,
                          const VolumeList *volumes, uint64_t *ret_trash_ms) {
    struct volume_removal *removals = NULL;
    struct intent intent;
    intent_init(&intent, &c->client, c->client.stack);
    intent.reports_stops = true;
    compose_grace_describe(&intent, timeout_s);
    compose_volumes_describe(&intent, volumes, &removals);
    int rc = services_remove_with(&intent, names_of(c, services), services.count);
    if (rc == 1 && removals) intent_cancel(&intent, NULL);
    if (rc == 0 && removals) rc = intent_await(&intent, DEPLOY_DONE);
    if (rc == 0 && removals) rc = compose_volumes_report(&intent, removals, ret_trash_ms);
    intent_done(&intent);
    return rc;
}

/* `volumes` and `ret_trash_ms` may be NULL. */
static int removal_run(struct compose *c, struct deployed_services services, uint64_t timeout_s,
                       const VolumeList *volumes, uint64_t *ret_trash_ms) {
    struct service_client *client = &c->client;
    const char *undone = client->undone;
    bool has_volumes = volumes && volumes->n_volumes;
    int rc = !c->dry_run && (services.count || has_volumes) ? order_begin(client) : 0;
    if (rc == 0 && client->submits && !c->dry_run && (has_volumes || timeout_s != NO_TIMEOUT))
        return removal_submit(c, services, timeout_s, volumes, ret_trash_ms);
    client->undone = "the services were not removed";
    if (rc == 0 && timeout_s != NO_TIMEOUT) rc = compose_stop(c, services, timeout_s);
    client->undone = has_volumes ? "the volumes were not deleted" : undone;
    if (rc == 0) rc = compose_remove(c, services);
    client->undone = undone;
    return rc ? rc : compose_volumes_delete(c, volumes, ret_trash_ms);
}

static int deletion_confirm(struct compose *c, const VolumeList *list) {
    for (size_t i = 0; i < list->n_volumes; i++)
        stack_report("--volumes deletes %s on %s", list->volumes[i]->name, list->volumes[i]->machine);
    if (!isatty(STDIN_FILENO) || !isatty(STDERR_FILENO))
        return err_set(&c->client.err, ERR_EXISTS,
                       "nothing was removed: deleting volumes without a terminal requires --yes");
    if (compose_confirm("Delete these volumes and all their data?")) return 0;
    return err_set(&c->client.err, ERR_EXISTS, "nothing was removed: the deletion was canceled");
}

/* As in Docker, an image that is still in use is kept without an error. */
static int image_remove(struct compose *c, const char *role, const char *name) {
    struct service_client *client = &c->client;
    const Conclave__Images__Images *list = NULL;
    int rc = images_ask(&client->o, API(list_images, &list, .role = role), &client->arena, &client->err);
    for (size_t i = 0; rc == 0 && i < list->n_images; i++) {
        if (strcmp(list->images[i]->name, name) != 0) continue; /* A query by name omits untagged builds. */
        if (c->dry_run)
            service_say(client, "image %s: would be removed", name);
        else
            rc = image_build_remove(&client->o, list->images[i], IMAGE_REMOVE_FORCE, &client->arena, &client->err);
        if (rc != ERR_EXISTS) continue;
        stack_report("note: %s", client->err.text);
        rc = 0;
    }
    return rc;
}

/* Pulled images are not removed, because they are in the agents' caches, which all stacks share. */
static int images_remove(struct compose *c, bool all) {
    const struct compose_file *file = &c->project.file;
    int rc = 0;
    const char *role = c->client.roles.count ? c->client.roles.items[0] : "*";
    if (!c->project.path) stack_report("note: no image was removed, because --rmi requires the Compose file");
    for (size_t i = 0; rc == 0 && i < file->count; i++) {
        const struct compose_service *s = &file->services[i];
        if (c->operands.count && !compose_texts_have(c->operands, s->spec->stack_service)) continue;
        if (s->build && (all || !s->build->instead_of)) rc = image_remove(c, s->role ? s->role : role, s->build->name);
    }
    return rc;
}

/* With -p alone, the file in this directory may belong to another project. So it only marks volumes as external, and
 * names the images that would be built for this stack. */
static int nearby_file_read(struct compose *c) {
    c->project.profiles = (struct flag_list){1, {"*"}};
    int rc = project_read_stack(&c->project, (struct stack_texts){0}, PROJECT_TOLERANT);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Secrets from files are deleted with their services, so the rollback has to upload them again. The built-in
 * proxy has no file. */
static void undo_report(struct compose *c, const char *role, uint64_t trash_ms) {
    const struct stack_ref stack = {&c->client, c->client.stack, role};
    Conclave__Stacks__Rollback body = CONCLAVE__STACKS__ROLLBACK__INIT;
    const Conclave__Stacks__Changed *plan = NULL;
    StackHistory *history = NULL;
    bool needs_files = false;
    char until[32];
    body.has_dry_run = body.dry_run = true;
    if (stack_history_get(&stack, &c->client.arena, &history) == 0 && history->removed_wall_ms)
        (void)stack_send(&stack, API_BODY(roll_back_stack, &body, &plan), NULL);
    if (!plan) return;
    for (size_t i = 0; i < plan->n_obstacles; i++)
        needs_files |= !strcmp(plan->obstacles[i]->code, "missing_secret");
    const uint64_t history_ms = history->expires_wall_ms - MIN(history->expires_wall_ms, history->removed_wall_ms);
    const uint64_t until_ms = history->removed_wall_ms + MIN(history_ms, trash_ms);
    if (needs_files && !c->project.path && !strcmp(stack.name, PROXY_STACK) && plan->n_volumes == 1) {
        stack_report(
            "to bring back the proxy with its certificates until %.16sZ, run: conclave volume restore %s%s, and "
            "then conclave proxy up with your previous flags",
            wall_text(until_ms, until), plan->volumes[0]->name, role_argument(&c->client, role));
        return;
    }
    stack_report("to bring back the stack with its data until %.16sZ, run: conclave stack rollback %s%s%s",
                 wall_text(until_ms, until), stack.name, role_argument(&c->client, role),
                 needs_files ? " --from-files" : "");
}

static int down(struct compose *c, const struct down *d) {
    struct deployed_services services;
    VolumeList *volumes = NULL;
    uint64_t trash_ms = 0;
    c->client.repository_confirmed = d->yes;
    int rc = compose_choice_check(c, "--rmi", d->images, "local|all");
    if (rc == 0)
        rc =
            compose_deployed(c, c->operands, DEPLOYED_ONE_OFFS | (d->remove_orphans ? DEPLOYED_ORPHANS : 0), &services);
    if (rc == 0 && !c->dry_run && services.count) rc = order_begin(&c->client);
    if (rc == 0 && !c->has_file && (d->volumes || d->images)) rc = nearby_file_read(c);
    if (rc == 0 && d->volumes)
        rc = compose_volumes_select(c, services, c->operands.count ? VOLUMES_MOUNTED : VOLUMES_OF_PROJECT, &volumes);
    if (rc == 0 && volumes && volumes->n_volumes && !d->yes && !c->dry_run) rc = deletion_confirm(c, volumes);
    if (rc == 0 && !services.count) {
        options_announce_cluster(); /* The stack may be running in another one. */
        service_say(&c->client, "stack %s has no services to remove", c->client.stack);
    }
    if (d->images) c->client.undone = "the images were not removed";
    if (rc == 0) rc = removal_run(c, services, d->timeout_s, volumes, &trash_ms);
    if (rc == 0 && volumes && trash_ms) undo_report(c, volumes->volumes[0]->role, trash_ms);
    return rc || !d->images ? rc : images_remove(c, c->has_file && !strcmp(d->images, "all"));
}

CLI_COMMAND("compose", "down", compose_down_main, "[SERVICE...]", .help = "stop and remove services");
int compose_down_main(int argc, char **argv) {
    struct compose c = {0};
    struct down d = {.timeout_s = NO_TIMEOUT, .remove_orphans = compose_variable_is_true("COMPOSE_REMOVE_ORPHANS")};
    const struct flag table[] = {
        COMPOSE_SWITCH("volumes,v", d.volumes, "also delete named and anonymous volumes, after confirmation"),
        COMPOSE_SWITCH("volume", d.volumes, NULL),
        COMPOSE_SWITCH("yes,y", d.yes, "do not ask for confirmation"),
        COMPOSE_SWITCH("remove-orphans", d.remove_orphans, "also remove services that the file no longer defines"),
        COMPOSE_TEXT("rmi", d.images, "local|all", "also remove built images; local skips services with an image key"),
        TIMEOUT_FLAG(d.timeout_s),
        {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, down(&c, &d));
}

static int stopped_remove(struct compose *c, bool stop, bool force, bool with_volumes) {
    struct deployed_services services;
    VolumeList *volumes = NULL;
    size_t count = 0;
    c->client.repository_confirmed = force;
    int rc = compose_deployed(c, c->operands, 0, &services);
    c->client.undone = "the services were not removed";
    if (rc == 0 && stop) rc = compose_stop(c, services, NO_TIMEOUT);
    c->client.undone = NULL;
    if (rc) return rc;
    for (size_t i = 0; i < services.count; i++)
        if (stop || !service_is_active(services.items[i].view)) services.items[count++] = services.items[i];
    services.count = count;
    if (count == 0) service_say(&c->client, "No stopped services");
    for (size_t i = 0; i < count; i++)
        fprintf(stderr, "Going to remove %s\n", services.items[i].view->services[0]->name);
    if (count && with_volumes) rc = compose_volumes_select(c, services, VOLUMES_ANONYMOUS, &volumes);
    if (rc || count == 0 || !(force || c->dry_run || compose_confirm("Are you sure?"))) return rc;
    return removal_run(c, services, NO_TIMEOUT, volumes, NULL);
}

CLI_COMMAND("compose", "rm", compose_rm_main, "[SERVICE...]", .help = "remove stopped services");
int compose_rm_main(int argc, char **argv) {
    struct compose c = {0};
    bool stop = false, force = false, volumes = false;
    const struct flag table[] = {COMPOSE_SWITCH("force,f", force, "do not ask for confirmation"),
                                 COMPOSE_SWITCH("stop,s", stop, "stop the services first"),
                                 COMPOSE_SWITCH("volumes,v", volumes, "also delete their anonymous volumes"),
                                 COMPOSE_IMPLIED("all,a", NULL),
                                 {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, stopped_remove(&c, stop, force, volumes));
}
