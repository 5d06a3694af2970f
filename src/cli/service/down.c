/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/down.h"

#include <stdlib.h>

#include "base/check.h"
#include "cli/service/deployment.h"
#include "cli/service/notes/down_notes.h"
#include "cli/service/git_origin.h"
#include "cli/service/names.h"
#include "cli/service/namesakes.h"
#include "cli/service/project.h"
#include "cli/service/sequence.h"
#include "cli/service/stack_client.h"
#include "cli/service/stray_copies.h"
#include "cli/service/notes/volume_notes.h"
#include "cli/term/interrupt.h"

enum removal_notes { NOTES_NONE, NOTES_VOLUMES, NOTES_ALL };

static void kept_volumes_report(struct service_client *c, const ServiceView *const *before, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (before[i] && (service_wanted(before[i]).spec->n_volumes || before[i]->services[0]->n_volumes))
            volumes_report_kept(c, before[i]->services[0]);
}

int removals_await(struct service_client *c, const struct waiting *how, const char *const *names,
                   const ServiceView *const *before, size_t count) {
    struct awaited *awaited = arena_alloc(&c->arena, count * sizeof *awaited);
    CHECK(awaited);
    for (size_t i = 0; i < count; i++)
        awaited[i] = (struct awaited){.name = names[i]};
    int rc = count ? service_wait(c, how, awaited, count) : 0;
    if (rc == 0 && before) kept_volumes_report(c, before, count);
    return rc;
}

/* `before` has the dependents first. */
static int removals_submit(struct intent *intent, ServiceView **before, size_t count) {
    intent->unchanged = "nothing was removed";
    for (size_t i = count; i-- > 0;) {
        if (!before[i]) continue;
        IntentService *s = intent_add(intent, before[i]->services[0]->name, before[i]);
        s->has_remove = s->remove = true;
        s->has_stop = s->stop = intent->message.has_grace_ms;
    }
    if (!intent->message.n_services && !intent->message.n_delete_volumes) return 0;
    int rc = intent_submit(intent);
    if (rc == 0) rc = intent_await(intent, DEPLOY_CLEANING);
    for (size_t i = 0; rc == 0 && i < count; i++)
        if (before[i]) stray_copies_note(&intent->client->o, before[i]);
    return rc;
}

/* The same below feature level 6, and for a single service. */
static int removals_send(struct service_client *c, ServiceView **before, size_t count) {
    uint64_t version;
    for (size_t i = 0; i < count && count > 1; i++)
        if (before[i] &&
            service_send(c, &(struct service_change){CHANGE_REMOVE, .before = before[i], .dry_run = true}, &version))
            return err_wrap(&c->err, "nothing was removed");
    interrupt_catch(); /* All requests are sent before the command reacts to an interruption. */
    for (size_t i = 0; i < count; i++)
        if (before[i] && strcmp(before[i]->services[0]->status, "removing") != 0 &&
            service_send(c, &(struct service_change){CHANGE_REMOVE, .before = before[i]}, &version))
            return c->err.code;
    return 0;
}

/* `intent` may be NULL. */
static int removal_run(struct service_client *c, const struct waiting *how, const char *source,
                       const char *const *given, size_t count, enum removal_notes notes, struct intent *intent) {
    const char **names = arena_alloc(&c->arena, count * sizeof *names);
    ServiceView **before = arena_alloc(&c->arena, count * sizeof(ServiceView *));
    struct awaited *awaited = arena_alloc(&c->arena, count * sizeof *awaited);
    struct intent own = {0};
    int rc = count ? order_begin(c) : 0;
    CHECK(names && before && awaited);
    for (size_t i = 0; i < count && rc == 0; i++) {
        names[i] = given[i];
        before[i] = NULL;
        rc = service_look(c, names[i], &c->arena, &before[i]);
        if (rc == 0 && before[i] && c->role && !service_role_meant(c, before[i]->services[0]->role))
            rc = err_set(&c->err, ERR_EXISTS, "%s belongs to another role, %.80s; specify the services by name",
                         names[i], before[i]->services[0]->role);
        if (rc == 0) rc = service_source_check(c, before[i], source, "specify the services by name");
    }
    if (rc) return count > 1 ? err_wrap(&c->err, "nothing was removed") : rc;
    services_sequence(names, before, count, true);
    for (size_t i = 0; i < count; i++)
        awaited[i] = (struct awaited){.name = names[i], .absent = !before[i]};
    if (!intent && count > 1 && c->submits && !c->deployment) {
        intent_init(&own, c, source ? source : c->stack);
        intent = &own;
    }
    rc = intent ? removals_submit(intent, before, count) : removals_send(c, before, count);
    intent_done(&own);
    if (rc == 0 && notes == NOTES_ALL) down_notes_print(c, before, count);
    if (rc == 0) rc = service_wait(c, how, awaited, count);
    if (rc == 0 && notes != NOTES_NONE) kept_volumes_report(c, (const ServiceView *const *)before, count);
    return rc;
}

int services_remove(struct service_client *c, const struct waiting *how, const char *source, const char *const *given,
                    size_t count, bool tells_volumes) {
    return removal_run(c, how, source, given, count, tells_volumes ? NOTES_VOLUMES : NOTES_NONE, NULL);
}

int services_remove_with(struct intent *intent, const char *const *names, size_t count) {
    return removal_run(intent->client, &(struct waiting){0}, NULL, names, count, NOTES_NONE, intent);
}

/* A cluster without revisions has nothing to forget. */
static int history_purge(struct service_client *c, const char *name) {
    for (size_t i = 0; i == 0 || i < c->roles.count; i++) {
        const struct stack_ref stack = {c, name, c->roles.count ? c->roles.items[i] : c->role};
        int rc = stack_send(&stack, API(purge_stack, NULL), NULL);
        if (rc && rc != ERR_NOT_FOUND && !revisions_unsupported(c)) return rc;
        if (rc == 0) service_say(c, "stack %s: history deleted", name);
    }
    return 0;
}

/* The services of a file may be gone already, but one that is named must exist. */
static int down(struct project *p, const struct waiting *how, bool purge, char **operands, size_t count) {
    struct service_client *c = p->client;
    bool of_file = count == 0 || (count == 1 && !p->files.count && project_is_path(operands[0]));
    if (purge && !of_file)
        return err_set(&c->err, ERR_INVALID, "--purge applies to a whole stack; use conclave down -p STACK --purge");
    if (of_file && count) p->files.items[p->files.count++] = operands[0];
    int rc = of_file ? project_read_names(p) : 0;
    if (of_file) count = p->file.count;
    if (!of_file && count > COMPOSE_FILE_SERVICES)
        return err_set(&c->err, ERR_INVALID, "too many names (max %d)", COMPOSE_FILE_SERVICES);
    if (rc == 0 && !of_file && p->files.count && !c->stack && (rc = project_read_names(p)) == 0 && p->is_stack)
        c->stack = p->source;
    if (rc == 0 && p->is_stack) rc = repository_check_project(p, p->source);
    const char **names = arena_alloc(&c->arena, count * sizeof *names);
    CHECK(names);
    for (size_t i = 0; i < count && rc == 0; i++) {
        ServiceView *view = NULL;
        rc = of_file ? 0 : service_need_own(c, operands[i], "down", &view);
        if (rc == 0) names[i] = view ? view->services[0]->name : p->file.services[i].name;
    }
    const char *role = c->role ? c->role : c->roles.count == 1 && strcmp(*c->roles.items, "*") ? *c->roles.items : NULL;
    if (rc == 0 && count == 0)
        service_say(c, "the stack %s has no services%s%s, so there is nothing to remove", p->source,
                    role ? " in the role " : "", role ? role : "");
    if (rc) return count > 1 ? err_wrap(&c->err, "nothing was removed") : rc;
    rc = removal_run(c, how, p->source, names, count, NOTES_ALL, NULL);
    if (rc >= 0 && purge && !p->is_stack) project_read_stack_name(p); /* its stack may have been removed earlier */
    const char *stack = p->is_stack ? p->source : c->sent ? NULL : p->stack.name;
    if (rc >= 0 && purge && stack && repository_check_project(p, stack)) return c->err.code;
    return rc >= 0 && purge && stack && history_purge(c, stack) ? c->err.code : rc;
}

CLI_COMMAND(
    "down", NULL, down_main, "[FILE|SERVICE...]", .help = "stop and remove services or jobs",
    .about =
        "An argument that contains a dot or slash is treated as a Compose file. The default is compose.yaml.\nNamed "
        "volumes are not removed. For 24 hours, conclave stack rollback can restore a removed stack.",
    .like = "rm delete stack-rm",
    .examples = "conclave down web\n"
                "conclave down -p shop\n");
int down_main(int argc, char **argv) {
    static struct service_client c;
    static struct project p = {.client = &c};
    struct waiting waiting = {0};
    bool purge = false;
    const struct flag table[] = {
        OPTION_FLAGS(c.o),
        WAITING_FLAGS(waiting),
        PROJECT_FLAGS(p),
        STACK_ROLE_FLAG(c),
        {"purge", FLAG_BOOL, &purge, 0, 0, false, "",
         "also delete the stack's history, so that it cannot be restored; volumes are kept"},
        {"volumes,v", FLAG_ABSENT, .help = "volumes are always preserved; to delete a volume, run conclave volume rm"},
        {"remove-orphans", FLAG_ABSENT,
         .help = "down already removes all services of a stack, including those no longer in the Compose file"},
        {0}};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    int rc = down(&p, &waiting, purge, argv + rest, (size_t)(argc - rest));
    project_done(&p);
    return service_client_end(&c, rc);
}
