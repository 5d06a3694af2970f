/* SPDX-License-Identifier: Apache-2.0
 * conclave scale, restart, rebalance, rollback and stop each make one change to a service, and wait for its effect. */
#include <inttypes.h>

#include "base/number.h"
#include "cli/service/commands.h"
#include "cli/service/deployment.h"
#include "cli/service/intent.h"
#include "cli/service/names.h"
#include "cli/service/namesakes.h"
#include "cli/service/restarts.h"
#include "cli/service/secret_client.h"
#include "cli/service/sequence.h"
#include "cli/service/stray_copies.h"
#include "cli/service/wait.h"
#include "cli/term/interrupt.h"

/* Reads "web 5", or "web=5" as Swarm has it. The first operand is the name afterwards. */
static int count_read(char **operands, int count, uint64_t *ret, struct err *err) {
    char *text = operands[count - 1];
    if (count == 1) (void)strsep(&text, "=");
    if (!text) return err_set(err, ERR_INVALID, "COUNT is missing");
    if (number_parse(text, strlen(text), SERVICE_COUNT_MAX, ret)) return 0;
    return err_set(err, ERR_INVALID, "invalid number of copies '%.40s'; expected 0 to %d", text, SERVICE_COUNT_MAX);
}

static void rollback_tell(struct service_client *c, const ServiceView *before, uint64_t version) {
    const VersionRow *to = service_version(before, version);
    struct buf changes;
    ServiceView *now = NULL; /* --keep-secrets can create a version */
    if (!to && service_look(c, before->services[0]->name, &c->arena, &now) == 0 && now)
        to = service_version(now, version);
    if (!to) return;
    buf_init(&changes, COMPOSE_FILE_MAX);
    service_say(c, "%s: rollback", before->services[0]->name);
    (void)compose_diff(&(struct compose_service){.spec = service_wanted(before).spec},
                       &(struct compose_service){.spec = to->stored}, c->show_values, &changes);
    service_say_lines(c, &changes);
    const char *digest = before->services[0]->digest;
    if (to->digest && (!digest || strcmp(digest, to->digest) != 0)) service_say(c, "  digest: %s", to->digest);
    if (!before->services[0]->job)
        service_say(c,
                    "  the count stays %u because a rollback does not change the number of copies; use conclave scale",
                    before->services[0]->count);
    buf_done(&changes);
}

/* Leaves only the services whose copies a restart would move. */
static void balanced_drop(const struct service_client *c, struct service_names *names, ServiceView **views) {
    size_t kept = 0;
    for (size_t i = 0; i < names->count; i++) {
        if (!views[i]->services[0]->unbalanced) {
            service_say(c, "%s: rebalancing would not improve placement, so nothing is restarted", names->items[i]);
            if (views[i]->services[0]->n_avoids) service_say(c, "  %s", views[i]->services[0]->reason);
            continue;
        }
        names->items[kept] = names->items[i];
        views[kept++] = views[i];
    }
    names->count = kept;
}

/* Returns the name of the command if it takes a whole stack, or NULL. */
static const char *stack_command(enum change_kind kind) {
    return kind == CHANGE_STOP ? "stop" : kind == CHANGE_RESTART ? "restart" : NULL;
}

/* Says why the masters would refuse the change, which their dry run does not tell. NULL: they would not. */
static const char *obstacle_of(const struct service_change *change, const ServiceRow *s) {
    if (!strcmp(s->status, "removing")) return "is being removed";
    if (change->kind == CHANGE_RESTART && s->job && !s->stopped && (!change->rebalance || s->unbalanced))
        return "is a job that is already enabled: to start a run now, use conclave job run";
    return NULL;
}

/* Reads the services, and checks that each can take the change. One that cannot is passed over unless `named`. */
static int services_check(struct service_client *c, const struct service_change *change, bool named,
                          struct service_names *names, ServiceView **views) {
    size_t kept = 0;
    for (size_t i = 0; i < names->count; i++) {
        ServiceView *view = NULL;
        uint64_t version;
        int rc = service_need_own(c, names->items[i], stack_command(change->kind), &view);
        if (rc == 0) rc = service_source_check(c, view, names->source, "specify the services by name");
        if (rc) return rc;
        const char *name = view->services[0]->name, *obstacle = obstacle_of(change, view->services[0]);
        if (obstacle && named) return err_set(&c->err, ERR_EXISTS, "%s %s", name, obstacle);
        if (obstacle) service_say(c, "%s: skipped because it %s", name, obstacle);
        bool repeated = false;
        for (size_t k = 0; k < kept; k++)
            repeated |= !strcmp(names->items[k], name);
        if (obstacle || repeated) continue;
        struct service_change trial = *change;
        trial.before = view;
        trial.dry_run = trial.checked = true;
        if (names->count > 1 && !c->submits && service_send(c, &trial, &version)) return c->err.code;
        names->items[kept] = name;
        views[kept++] = view;
    }
    names->count = kept;
    return 0;
}

/* Only an explicit version is tried again after a conflict, because the default one has changed. */
static int rollback_send(struct service_client *c, struct service_change change, struct rollback_secrets secrets,
                         ServiceView **before, uint64_t *ret_version) {
    change.keep_secrets = secrets.keep;
    int rc = order_begin(c);
    if (rc == 0 && secrets.keep) rc = keep_secrets_check(c);
    if (rc) return rc;
    for (unsigned attempt = 1;; attempt++) {
        bool reverts = false, has_secrets = false;
        change.before = *before;
        struct service_change trial = change;
        trial.dry_run = true;
        trial.checked = false;
        trial.ret_reverts_secrets = &reverts;
        for (size_t i = 0; i < (*before)->n_versions; i++)
            has_secrets |= (*before)->versions[i]->stored->n_secrets > 0;
        rc = has_secrets ? service_send(c, &trial, ret_version) : 0;
        if (rc == 0 && reverts) rc = reverted_secrets_confirm(c, secrets.confirmed);
        if (rc) return rc;
        change.checked = has_secrets;
        rc = service_send(c, &change, ret_version);
        if (rc != ERR_EXISTS || !change.number || attempt == ORDER_ATTEMPTS) return rc;
        ServiceView *now = NULL;
        if (!order_permits_retry(c, (*before)->services[0]->name, *before, &now)) return rc;
        *before = now;
    }
}

/* Stops or restarts several services. `before` has them in the order of the change. */
static int changes_submit(struct intent *intent, const struct service_change *change, ServiceView **before,
                          size_t count) {
    bool stops = change->kind == CHANGE_STOP;
    for (size_t i = 0; i < count; i++) {
        const ServiceView *view = before[stops ? count - 1 - i : i];
        IntentService *s = intent_add(intent, view->services[0]->name, view);
        s->has_stop = s->stop = stops;
        s->action = stops ? NULL : (char *)"restart";
        s->has_pull = s->pull = !stops && !change->keep_build;
        s->has_rebalance = s->rebalance = change->rebalance;
    }
    int rc = intent_submit(intent);
    if (rc == 0) rc = intent_await(intent, DEPLOY_DONE);
    for (size_t i = 0; rc == 0 && stops && i < count; i++)
        stray_copies_note(&intent->client->o, before[i]);
    return rc;
}

static void own_flags_add(struct service_client *c, struct service_change *change, struct rollback_secrets *secrets,
                          struct flag *table) {
    const struct flag rollback[] = {{"to", FLAG_U64, &change->number, 1, 0, false, "VERSION",
                                     "version to roll back to, as listed by conclave history"},
                                    ROLLBACK_SECRETS_FLAGS(*secrets),
                                    SHOW_VALUES_FLAG(*c)};
    const struct flag restart[] = {{"no-pull", FLAG_BOOL, &change->keep_build, .value = "",
                                    .help = "keep the current image digest instead of resolving the tag again"},
                                   SHOW_VALUES_FLAG(*c)};
    while (table->name)
        table++;
    if (change->kind == CHANGE_ROLLBACK) memcpy(table, rollback, sizeof rollback);
    if (change->kind == CHANGE_RESTART && !change->rebalance) memcpy(table, restart, sizeof restart);
}

static int operate(enum change_kind kind, bool if_unbalanced, int argc, char **argv) {
    struct service_client c = {0};
    struct service_change change = {.kind = kind, .keep_build = if_unbalanced, .rebalance = if_unbalanced};
    struct waiting waiting = {0};
    struct rollback_secrets secrets = {0};
    struct flag table[FLAGS_MAX] = {OPTION_FLAGS(c.o), WAITING_FLAGS(waiting), STACK_FLAG(c, "project-name,p"),
                                    STACK_ROLE_FLAG(c)};
    own_flags_add(&c, &change, &secrets, table);
    ServiceView *before[COMPOSE_FILE_SERVICES] = {0};
    struct awaited awaited[COMPOSE_FILE_SERVICES];
    struct service_names names = {.count = 0};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    if (kind == CHANGE_SCALE && count_read(argv + rest, argc - rest, &change.number, &c.err))
        return usage_error(&c.err);
    const uint32_t count = (uint32_t)change.number;
    c.repository_confirmed = secrets.confirmed;
    int rc = service_names_find(&c, argv + rest, kind == CHANGE_SCALE ? 1 : argc - rest, &names);
    if (rc == 0) rc = services_check(&c, &change, argc > rest, &names, before);
    if (rc && names.count > 1) rc = err_wrap(&c.err, "nothing was changed");
    if (rc == 0) services_sequence(names.items, before, names.count, kind == CHANGE_STOP);
    if (rc == 0 && if_unbalanced) balanced_drop(&c, &names, before);
    struct intent intent;
    intent_init(&intent, &c, names.source ? names.source : c.stack);
    const bool submits = c.submits && names.count > 1;
    if (rc == 0 && submits) rc = changes_submit(&intent, &change, before, names.count);
    if (names.count > 1) interrupt_catch(); /* All requests are sent before the command reacts to an interruption. */
    for (size_t i = 0; i < names.count && rc == 0; i++) {
        awaited[i] = (struct awaited){.name = names.items[i], .count = kind == CHANGE_SCALE ? &count : NULL};
        change.before = before[i];
        if (kind == CHANGE_RESTART && !change.keep_build &&
            service_can_pull(before[i], service_wanted(before[i]).spec->image))
            awaited[i].old_digest = before[i]->services[0]->digest;
        if (submits)
            awaited[i].version = intent_version(&intent, names.items[i], before[i]->services[0]->version);
        else if (kind == CHANGE_ROLLBACK)
            rc = rollback_send(&c, change, secrets, &before[i], &awaited[i].version);
        else
            rc = service_send(&c, &change, &awaited[i].version);
        if (rc && i)
            rc = err_wrap(&c.err, "failed on %s after processing %zu of %zu services", names.items[i], i, names.count);
        if (rc == 0 && kind == CHANGE_ROLLBACK) rollback_tell(&c, before[i], awaited[i].version);
        if (rc == 0 && kind == CHANGE_ROLLBACK) rc = restarts_run_ensure(&c, before[i]);
        if (rc == 0 && kind == CHANGE_STOP && awaited[i].version != before[i]->services[0]->version)
            service_say(&c, "%s: the update is given up; version %" PRIu64 " is current again", names.items[i],
                        awaited[i].version);
        if (rc == 0 && kind == CHANGE_STOP && before[i]->services[0]->job && before[i]->services[0]->running)
            service_say(&c, "%s: its current run is killed, and queued ones are cancelled", names.items[i]);
        awaited[i].count_only = kind == CHANGE_SCALE && !strcmp(before[i]->services[0]->phase, "paused");
        if (kind == CHANGE_STOP || (kind == CHANGE_ROLLBACK && before[i]->services[0]->stopped)) awaited[i].version = 0;
    }
    intent_done(&intent);
    return service_client_end(&c, rc ? rc : service_wait(&c, &waiting, awaited, names.count));
}

CLI_COMMAND("scale", NULL, scale_main, "SERVICE [COUNT]", .help = "set the number of copies (replicas) of a service",
            .about = "The form SERVICE=COUNT is also accepted.", .examples = "conclave scale web 5\n");
int scale_main(int argc, char **argv) {
    return operate(CHANGE_SCALE, false, argc, argv);
}

CLI_COMMAND("restart", NULL, restart_main, "[SERVICE...]", .help = "restart a service, or start a stopped service",
            .about = OF_THE_FILE, .like = "start", .examples = "conclave restart web\n");
int restart_main(int argc, char **argv) {
    return operate(CHANGE_RESTART, false, argc, argv);
}

CLI_COMMAND("rebalance", NULL, rebalance_main, "[SERVICE...]",
            .help = "redistribute a service's copies across machines",
            .about = "All copies of an unbalanced service are replaced one at a time, as in a restart. Other services "
                     "are not affected.\n" OF_THE_FILE);
int rebalance_main(int argc, char **argv) {
    return operate(CHANGE_RESTART, true, argc, argv);
}

CLI_COMMAND("rollback", NULL, rollback_main, "SERVICE", .help = "roll a service back to an earlier version",
            .like = "revert undo", .surplus = "; use --to VERSION to select a version",
            .examples = "conclave rollback web\n"
                        "conclave rollback web --to 3\n");
int rollback_main(int argc, char **argv) {
    return operate(CHANGE_ROLLBACK, false, argc, argv);
}

CLI_COMMAND("stop", NULL, stop_main, "[SERVICE...]", .help = "stop a service or job without removing it",
            .about = OF_THE_FILE, .like = "cancel", .examples = "conclave stop web\n");
int stop_main(int argc, char **argv) {
    return operate(CHANGE_STOP, false, argc, argv);
}
