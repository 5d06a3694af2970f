/* SPDX-License-Identifier: Apache-2.0
 * conclave compose start and restart. Neither applies changes of the file or pulls an image. */
#include "cli/compose/copies.h"
#include "cli/compose/local_edits.h"
#include "cli/compose/startup.h"
#include "cli/compose/stop.h"

static void dependencies_choose(struct deployed_services all, bool *chosen) {
    for (size_t i = all.count; i-- > 0;)
        for (size_t k = 0; chosen[i] && k < i; k++)
            if (service_dependency(service_wanted(all.items[i].view).spec, all.items[k].view->services[0]->name))
                chosen[k] = true;
}

static void dependents_choose(const struct compose *c, struct deployed_services all, bool *chosen) {
    for (size_t i = 0; i < all.count; i++)
        for (size_t k = 0; k < i; k++)
            chosen[i] |= chosen[k] && startup_restarts_with(c, all.items[i].key, all.items[k].key);
}

static int actions_submit(struct startup *s, struct intent *intent) {
    intent_init(intent, &s->compose->client, s->compose->client.stack);
    for (size_t i = 0; i < s->count; i++)
        (void)intent_add(intent, s->members[i].name, NULL);
    startup_describe(s, intent);
    s->intent = intent;
    int rc = intent_submit(intent);
    return rc ? rc : intent_await(intent, DEPLOY_DEPLOYING);
}

static int services_start(struct startup *s, enum startup_action action, bool no_deps) {
    struct compose *c = s->compose;
    struct awaited awaited[COMPOSE_FILE_SERVICES];
    bool chosen[COMPOSE_FILE_SERVICES] = {0};
    struct deployed_services all;
    int rc = compose_deployed(c, c->operands, 0, &all); /* checks the names, and enables their profiles */
    if (rc == 0 && c->operands.count) rc = compose_deployed(c, (struct stack_texts){0}, DEPLOYED_ORPHANS, &all);
    if (rc) return rc;
    if (all.count > COMPOSE_FILE_SERVICES)
        return err_set(&c->client.err, ERR_LIMIT, "the stack has more than %d services", COMPOSE_FILE_SERVICES);
    if (all.count == 0 && action == STARTUP_START)
        return err_set(&c->client.err, ERR_NOT_FOUND,
                       "stack %s has no services to start; create them with conclave compose up", c->client.stack);
    for (size_t i = 0; i < all.count; i++)
        chosen[i] = !c->operands.count || compose_texts_have(c->operands, all.items[i].key);
    if (action == STARTUP_START) dependencies_choose(all, chosen);
    if (action == STARTUP_RESTART && !no_deps) dependents_choose(c, all, chosen);
    for (size_t i = 0; i < all.count; i++) {
        const ServiceView *view = all.items[i].view;
        const ServiceRow *row = view->services[0];
        bool stays = action == STARTUP_START && service_is_active(view);
        if (!chosen[i]) continue;
        if (!stays) local_edits_warn(c, view);
        if (c->dry_run && !stays)
            service_say(&c->client, "%s: would be %sstarted", row->name, row->running ? "re" : "");
        awaited[s->count] = (struct awaited){.name = row->name, .version = row->version};
        s->members[s->count++] =
            (struct startup_member){row->name, service_wanted(view).spec, action, .was_active = stays,
                                    .known_end_ms = service_last_end_ms(view)};
    }
    const struct waiting how = startup_waiting(s);
    struct intent intent = {0};
    if (c->dry_run) return 0;
    if (c->client.submits && s->count) rc = actions_submit(s, &intent);
    if (rc == 0) rc = service_wait(&c->client, &how, awaited, s->count);
    intent_done(&intent);
    s->intent = NULL;
    return rc;
}

CLI_COMMAND("compose", "start", compose_start_main, "[SERVICE...]", .help = "start stopped services");
int compose_start_main(int argc, char **argv) {
    struct compose c = {0};
    struct startup s = {.compose = &c, .timeout_s = NO_TIMEOUT};
    const struct flag table[] = {STARTUP_WAIT_FLAGS(s), {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, services_start(&s, STARTUP_START, false));
}

CLI_COMMAND("compose", "restart", compose_restart_main, "[SERVICE...]", .help = "restart services with the same image");
int compose_restart_main(int argc, char **argv) {
    struct compose c = {0};
    struct startup s = {.compose = &c, .timeout_s = NO_TIMEOUT, .unordered = true};
    bool no_deps = false;
    const struct flag table[] = {
        TIMEOUT_FLAG(s.timeout_s),
        COMPOSE_SWITCH("no-deps", no_deps, "do not restart dependents whose depends_on has restart: true"),
        {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, services_start(&s, STARTUP_RESTART, no_deps));
}
