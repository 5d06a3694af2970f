/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/deployment.h"

#include <inttypes.h>

#include "base/check.h"
#include "cli/image/words.h"
#include "cli/service/points/client.h"
#include "cli/service/stack_client.h"
#include "cli/term/interrupt.h"
#include "cli/term/plain.h"

#define VERDICT_MS     1500 /* for the leader to reach the conclusion that this client has reached */
#define REPLACED_BYTES 4600 /* in a URL, with the other texts; the client removes further services itself */
#define ESCAPE_BYTES   3    /* of a percent-encoded character */

static struct stack_ref stack_of(const struct deployment *d, size_t role) {
    struct service_client *c = d->project->client;
    return (struct stack_ref){c, d->project->source, c->roles.items[role]};
}

static size_t stack_count(const struct deployment *d) {
    return d->project->is_stack ? d->project->client->roles.count : 0;
}

/* ---- before the changes ---- */

static int flags_check(const struct deployment *d) {
    struct err *err = &d->project->client->err;
    if ((d->atomic || d->message) && !d->project->is_stack)
        return err_set(err, ERR_INVALID, "--atomic and --message apply only to stacks; deploy one with -p NAME");
    if (d->atomic && d->project->take_over)
        return err_set(err, ERR_INVALID, "--atomic cannot undo --take-over; take the services over without --atomic");
    if (d->atomic && stack_count(d) > 1)
        return err_set(err, ERR_INVALID, "--atomic requires all services of the stack to be in one role");
    return 0;
}

static int ticket_take(struct deployment *d) {
    struct service_client *c = d->project->client;
    const Conclave__Stacks__Ticket *ticket = NULL;
    int rc = service_post(c, API(begin_deployment, &ticket), NULL);
    if (rc == 0) d->ticket = ticket->ticket;
    if (rc == 0 && ticket->staging) c->ticket = d->ticket;
    if (rc == 0) c->submits = ticket->runs_deployments;
    if (rc == 0 || (rc != ERR_NOT_FOUND && !revisions_unsupported(c))) return rc;
    if (d->atomic) return err_set(&c->err, ERR_EXISTS, "--atomic requires feature level 4; see conclave upgrade check");
    if (d->message) stack_report("note: --message is ignored below feature level 4; see conclave upgrade check");
    return 0;
}

/* If the masters refuse a ticket, the change itself either works without one or has the more specific error. */
int order_begin(struct service_client *c) {
    const Conclave__Stacks__Ticket *ticket = NULL;
    if (c->ticket || c->deployment) return 0;
    int rc = service_post(c, API(begin_deployment, &ticket), NULL);
    if (rc == 0 && ticket->staging) c->ticket = ticket->ticket;
    if (rc == 0) c->submits = ticket->runs_deployments;
    return rc == ERR_NO_QUORUM ? rc : 0;
}

bool order_permits_retry(struct service_client *c, const char *name, const ServiceView *before, ServiceView **ret_now) {
    const struct err refusal = c->err;
    bool found = c->ticket && service_look(c, name, &c->arena, ret_now) == 0 && *ret_now;
    c->err = refusal;
    if (!found || (*ret_now)->ticket >= c->ticket) return false;
    if (!before) return (*ret_now)->ticket != 0;
    return (*ret_now)->ticket != before->ticket || (*ret_now)->services[0]->version < before->services[0]->version;
}

int deployment_begin(struct deployment *d, bool plan_only) {
    const struct project *p = d->project;
    int rc = flags_check(d);
    if (rc == 0 && !plan_only && ticket_take(d)) rc = err_wrap(&p->client->err, "nothing was changed");
    if (rc == 0 && p->is_stack) d->origin = git_origin_find(&p->client->arena, p->path);
    p->client->repository_confirmed |= plan_only || d->confirmed;
    if (rc == 0 && stack_count(d)) rc = repository_check_project(p, p->source);
    deployment_announce(d, false, NULL, 0);
    return rc;
}

void deployment_announce(const struct deployment *d, bool more, const char *const *replaced, size_t count) {
    struct service_client *c = d->project->client;
    if (!d->ticket) return;
    struct api_args *args = arena_alloc(&c->arena, sizeof *args);
    struct buf names;
    CHECK(args);
    *args = (struct api_args){.ticket = d->ticket,
                              .atomic = d->atomic,
                              .more = more,
                              .claim = c->ticket && !d->is_incidental,
                              .message = d->message,
                              .repository = d->origin.repository,
                              .directory = c->submits ? d->origin.directory : NULL}; /* both need level 6 */
    if (d->origin.commit)
        args->commit = word_format(&c->arena, "%s%s", d->origin.commit, d->origin.dirty ? "-dirty" : "");
    size_t used =
        ESCAPE_BYTES * (strlen(args->message ? args->message : "") + strlen(args->repository ? args->repository : ""));
    if (args->directory) used += ESCAPE_BYTES * strlen(args->directory);
    buf_init(&names, CLIENT_ANSWER_MAX);
    for (size_t i = 0; i < count && used < REPLACED_BYTES; i++) {
        (void)buf_printf(&names, "%s%s", i ? "," : "", replaced[i]);
        used += ESCAPE_BYTES + strlen(replaced[i]);
    }
    if (names.len) args->replaces = word_format(&c->arena, "%.*s", (int)names.len, (const char *)names.data);
    buf_done(&names);
    c->deployment = args;
}

/* ---- afterwards ---- */

static const RevisionRow *revision_of(const struct deployment *d, const StackHistory *history, const char *action) {
    for (size_t i = 0; i < history->n_revisions; i++)
        if (history->revisions[i]->ticket == d->ticket && !strcmp(history->revisions[i]->action, action))
            return history->revisions[i];
    return NULL;
}

/* Updates *history. Without --atomic, a deployment that the client has given up on may still succeed. */
static int verdict_await(const struct deployment *d, const struct stack_ref *stack, bool failed,
                         StackHistory **history) {
    const RevisionRow *own = revision_of(d, *history, "up");
    if (!revision_is_pending(own)) return 0;
    bool aborts = failed && (d->atomic || !strcmp(own->status, "submitting"));
    int rc = revision_await(stack, own->revision, d->atomic && !failed ? UINT64_MAX : VERDICT_MS, history);
    if (rc || !aborts || !revision_is_pending(revision_of(d, *history, "up"))) return rc;
    Conclave__Stacks__Abort body = CONCLAVE__STACKS__ABORT__INIT;
    body.ticket = d->ticket;
    rc = stack_send(stack, API_BODY(abort_deployment, &body, NULL), NULL);
    return rc && rc != ERR_EXISTS ? rc : stack_history_get(stack, &stack->client->arena, history);
}

static void notes_report(const RevisionRow *revision) {
    for (size_t i = 0; i < revision->n_notes; i++)
        stack_report("note: %s", revision->notes[i]);
}

static bool texts_differ(const char *a, const char *b) {
    return a && b && strcmp(a, b) != 0;
}

/* Whether the rollback has left a service that its target lacks, or has with another image. */
static bool is_partial(const RevisionRow *rollback, const RevisionRow *target) {
    if (!target) return false;
    if (rollback->n_services != target->n_services) return true;
    for (size_t i = 0; i < target->n_services; i++) /* both are sorted by name */
        if (texts_differ(rollback->services[i]->name, target->services[i]->name) ||
            texts_differ(rollback->services[i]->image, target->services[i]->image) ||
            texts_differ(rollback->services[i]->digest, target->services[i]->digest))
            return true;
    return false;
}

static int rollback_follow(const struct stack_ref *stack, const RevisionRow *rollback) {
    StackHistory *history = NULL;
    stack_report("rolling stack %s back to revision %" PRIu64, stack->name, rollback->restored);
    int rc = revision_await(stack, rollback->revision, UINT64_MAX, &history);
    if (rc) return rc;
    const RevisionRow *now = history_revision(history, rollback->revision);
    notes_report(rollback);
    if (now && !strcmp(now->status, "deployed")) {
        bool partial = is_partial(now, history_revision(history, rollback->restored));
        stack_report("stack %s was %srolled back to revision %" PRIu64, stack->name, partial ? "only partly " : "",
                     rollback->restored);
    } else {
        stack_report("the rollback has not completed: %s",
                     now && now->failure ? now->failure : "see conclave stack history");
        stack_running_report(history);
    }
    return interrupted() ? EXIT_INTERRUPTED : 1;
}

/* The data of a revision is in the snapshots from before the next deployment, which may be an earlier attempt. */
static void data_rollback_hint(const struct stack_ref *stack, const StackHistory *history, uint64_t target) {
    bool has_data = false;
    for (size_t i = 0; target && i < history->n_revisions; i++)
        has_data |= history->revisions[i]->revision > target && history->revisions[i]->saved_volumes;
    if (!has_data || history->removed_wall_ms) return;
    stack_report("to also restore the data from before the deployment, run: conclave stack rollback %s%s --with-data "
                 "--to %" PRIu64,
                 stack->name, role_argument(stack->client, history->role), target);
}

static int failure_report(const struct deployment *d, const struct stack_ref *stack, const StackHistory *history,
                          const RevisionRow *own) {
    const RevisionRow *rollback = revision_of(d, history, "rollback");
    bool superseded = !strcmp(own->status, "superseded");
    if (own->failure)
        stack_report("revision %" PRIu64 " of stack %s has failed: %s", own->revision, stack->name, own->failure);
    else if (superseded)
        stack_report("revision %" PRIu64 " of stack %s was superseded by another change%s", own->revision, stack->name,
                     d->atomic ? ", so it is not rolled back automatically" : "");
    else
        stack_report("revision %" PRIu64 " of stack %s is not running completely", own->revision, stack->name);
    notes_report(own);
    if (rollback) {
        int rc = rollback_follow(stack, rollback);
        data_rollback_hint(stack, history, rollback->restored);
        return rc;
    }
    stack_running_report(history);
    if (history->rollback_to && !history->removed_wall_ms) stack_rollback_hint(history, history->rollback_to);
    data_rollback_hint(stack, history, history->rollback_to);
    return 1;
}

static int stack_conclude(const struct deployment *d, const struct stack_ref *stack, bool failed) {
    StackHistory *history = NULL;
    int rc = stack_history_get(stack, &stack->client->arena, &history);
    if (rc == 0) rc = verdict_await(d, stack, failed, &history);
    if (rc) return d->atomic && rc != ERR_NOT_FOUND ? rc : 0;
    const RevisionRow *own = revision_of(d, history, "up");
    if (d->atomic && interrupted()) return EXIT_INTERRUPTED;
    /* An unchanged file repeats an earlier revision. A later one is another command's, which must not be undone. */
    const RevisionRow *latest = history->revisions[0];
    if (!own && failed && latest->ticket < d->ticket && strcmp(latest->status, "deployed") != 0) own = latest;
    /* The masters judge only the copies, so they do not roll this revision back. */
    if (d->is_rejected && d->atomic && own == latest && !strcmp(own->status, "deployed") && history->rollback_to) {
        stack_report("rolling stack %s back to revision %" PRIu64, stack->name, history->rollback_to);
        (void)stack_roll_back(stack, history->rollback_to);
        return 1;
    }
    if (own && (failed || (d->atomic && own->failure))) return failure_report(d, stack, history, own);
    if (own && d->atomic)
        service_say(stack->client, "stack %s: revision %" PRIu64 " is %s", stack->name, own->revision, own->status);
    return 0;
}

int deployment_end(const struct deployment *d, const struct waiting *how, int rc) {
    struct service_client *c = d->project->client;
    if (!d->ticket || !c->sent || !stack_count(d) || (rc == 0 && how->detach)) return rc;
    bool unreachable = rc == ERR_NO_QUORUM;
    if (rc < 0 && !unreachable) { /* The state of the stack is reported last. */
        text_plain(c->err.text);
        rc = fail(&c->err);
    }
    for (size_t i = 0; rc >= 0 && rc != EXIT_INTERRUPTED && i < stack_count(d); i++) {
        const struct stack_ref stack = stack_of(d, i);
        int result = stack_conclude(d, &stack, rc != 0);
        if (rc == 0 || result < 0) rc = result;
    }
    if (d->atomic && (rc < 0 || rc == EXIT_INTERRUPTED))
        stack_report("the masters roll the stack back if the deployment fails; see conclave stack history %s",
                     d->project->source);
    return rc;
}
