/* SPDX-License-Identifier: Apache-2.0
 * conclave stack rollback shows the masters' plan for restoring a revision, submits it and waits for their verdict. */
#include <inttypes.h>

#include "base/check.h"
#include "base/clock.h"
#include "cli/service/deployment.h"
#include "cli/service/git_origin.h"
#include "cli/service/notes/note_filter.h"
#include "cli/service/points/client.h"
#include "cli/service/secret_client.h"
#include "cli/service/stack_client.h"
#include "cli/service/stack_values.h"
#include "cli/service/wait.h"
#include "cli/term/interrupt.h"
#include "cli/term/print.h"
#include "services/spec/spec_secrets.h"

#define PROGRESS_MS     5000
#define PENDING_MS      15000 /* for an obstacle that is expected to go away */
#define PENDING_POLL_MS 250
#define DETACH_MS       5000 /* for the data, so that the revision usually exists when --detach returns */

typedef Conclave__Stacks__Changed Plan;

struct rollback {
    struct service_client client;
    struct project project;
    struct waiting waiting;
    struct stack_ref stack;
    struct rollback_secrets secrets;
    struct values_plan uploads; /* of --from-files */
    uint64_t to;
    const VolumeJob *restore; /* that has finished, or NULL */
    bool preparation_failed;  /* the volume job has ended without changing any data or version */
    bool uses_uploads;        /* the masters may have accepted the rollback */
    bool force, plan_only, from_files, with_data, skip_unreachable_data, evict;
    bool is_automatic; /* it undoes the caller's own change, so the plan needs no review */
};

/* Asks for a dry run if `plan` is NULL, and otherwise for exactly that plan. */
static int rollback_send(const struct rollback *r, const Plan *plan, Plan **ret, bool *ret_unsure) {
    Conclave__Stacks__Rollback body = CONCLAVE__STACKS__ROLLBACK__INIT;
    body.to = plan ? plan->to : r->to;
    body.has_to = body.to != 0;
    body.has_force = body.force = r->force;
    body.has_with_data = body.with_data = r->with_data;
    body.has_evict = body.evict = r->evict;
    body.has_skip_unreachable_data = body.skip_unreachable_data = r->skip_unreachable_data;
    body.has_prepare_data = body.prepare_data = plan && plan->can_prepare_data;
    body.has_keep_secrets = body.keep_secrets = r->secrets.keep;
    body.has_ticket = r->client.ticket != 0;
    body.ticket = r->client.ticket;
    body.has_dry_run = body.dry_run = !plan;
    body.has_if_revision = plan != NULL;
    body.if_revision = plan ? plan->revision : 0;
    return stack_send(&r->stack, API_BODY(roll_back_stack, &body, ret), ret_unsure);
}

static bool is_pending(const Plan *plan) {
    for (size_t i = 0; i < plan->n_obstacles; i++)
        if (!strcmp(plan->obstacles[i]->code, "pending")) return true;
    return false;
}

static int plan_get(const struct rollback *r, Plan **ret) {
    for (uint64_t end_ms = clock_mono_ms() + PENDING_MS;; interrupt_sleep_ms(PENDING_POLL_MS)) {
        int rc = rollback_send(r, NULL, ret, NULL);
        if (rc || !is_pending(*ret) || clock_mono_ms() >= end_ms) return rc;
    }
}

static void correction_note(const struct stack_value *value, const char *role, const char *situation) {
    bool has_role = strcmp(role, "*") != 0;
    if (value->item) return; /* Only `up` updates a relative mount. */
    stack_report("note: %s %s %s; to replace the value, run: conclave secret set%s%s%s %s FILE", value->name, situation,
                 value->source, strcmp(value->kind, SECRET_KIND_SECRET) ? " --config" : "", has_role ? " --role " : "",
                 has_role ? role : "", value->name);
}

/* Uploads the missing values that the Compose file has, and renews the plan. */
static int values_supply(struct rollback *r, Plan **plan) {
    struct service_client *c = &r->client;
    bool unsure = false;
    c->stack = r->stack.name;
    project_done(&r->project);
    r->project = (struct project){c, r->project.files, r->project.env_files, .profiles = r->project.profiles};
    int rc = project_read(&r->project, (struct stack_texts){0});
    for (const struct stack_value *value = r->project.stack.values; rc == 0 && value; value = value->next)
        if (value_differs(c, (*plan)->role, value))
            correction_note(value, (*plan)->role, "already exists and is kept, although it differs from");
    for (bool supplied = true; rc == 0 && supplied;) { /* a plan lists a limited number of obstacles */
        supplied = false;
        for (size_t i = 0; rc == 0 && i < (*plan)->n_obstacles; i++) {
            const Conclave__Stacks__Obstacle *o = (*plan)->obstacles[i];
            bool missing = o->name && !strcmp(o->code, "missing_secret");
            const struct stack_value *value = missing ? stack_value_find(&r->project.stack, o->name) : NULL;
            if (!value) continue;
            service_say(c, "%s: create from %s", value->name, value->source);
            rc = value_upload(c, &r->uploads, (*plan)->role, value);
            if (rc == 0) correction_note(value, (*plan)->role, "is uploaded only once from");
            supplied = true;
        }
        if (rc == 0 && supplied) rc = rollback_send(r, NULL, plan, &unsure);
    }
    return rc;
}

static void plan_print(const struct service_client *c, const Plan *plan) {
    service_say(c, "stack %s: roll back to revision %" PRIu64, plan->stack, plan->to);
    for (size_t i = 0; i < plan->n_services; i++)
        service_say(c, "%s: %s", plan->services[i]->name, plan->services[i]->action);
    for (size_t i = 0; i < plan->n_volumes; i++) {
        const Conclave__Stacks__VolumeRestore *v = plan->volumes[i];
        char time[32];
        service_say(c, "%s: restore the data of %.19sZ (%s %s on %s)", v->name, wall_text(v->data_wall_ms, time),
                    v->kind, v->point, v->machine);
    }
    for (size_t i = 0; i < plan->n_notes; i++)
        stack_report("note: %s", plan->notes[i]);
    for (size_t i = 0; i < plan->n_warnings; i++)
        service_warn("%s", plan->warnings[i]);
    for (size_t i = 0; i < plan->n_skipped_volumes && !plan->n_obstacles; i++)
        service_warn("the rollback proceeds without the data of volume %s; to restore it when its machine is back, "
                     "run conclave volume restore",
                     plan->skipped_volumes[i]);
    for (size_t i = 0; i < plan->n_obstacles; i++)
        stack_report("%s", plan->obstacles[i]->text);
}

/* Updates the plan with the result. A request whose response was lost is rejected when it is repeated. */
static int plan_submit(struct rollback *r, Plan *plan) {
    struct service_client *c = &r->client;
    StackHistory *history = NULL;
    Plan *result = NULL;
    bool unsure = false;
    int rc = rollback_send(r, plan, &result, &unsure);
    r->uses_uploads = c->sent = rc == 0 || unsure;
    bool only_took_ticket = rc == 0 && result->revision == plan->revision && !result->job;
    if (only_took_ticket) result->changed = false;
    if (rc == 0) *plan = *result;
    if (rc == 0 || !unsure) return rc;
    const struct err refusal = c->err;
    if (rc == ERR_NO_QUORUM || plan->n_volumes || stack_history_get(&r->stack, &c->arena, &history))
        return err_wrap(&c->err, "the rollback may have been applied (see conclave stack history)");
    const RevisionRow *next = history_revision(history, ++plan->revision);
    c->err = refusal;
    plan->changed = true;
    return next && next->restored == plan->to ? 0 : rc;
}

/* If the stack changes after the plan, the same target is planned again. The masters then decide by the tickets. */
static int plan_execute(struct rollback *r, Plan **plan) {
    struct service_client *c = &r->client;
    for (unsigned attempt = 1;; attempt++) {
        bool submits = !(*plan)->n_obstacles && !r->plan_only;
        const uint64_t revision = (*plan)->revision;
        StackHistory *history = NULL;
        bool reviews = !r->is_automatic || !submits;
        if (reviews) plan_print(c, *plan);
        int rc = reviews && (*plan)->n_warnings ? reverted_secrets_confirm(c, r->secrets.confirmed || !submits) : 0;
        if (rc || !submits) return rc;
        rc = plan_submit(r, *plan);
        if (rc != ERR_EXISTS || c->sent || !c->ticket || attempt == ORDER_ATTEMPTS) return rc;
        const struct err refusal = c->err;
        const RevisionRow *latest = stack_history_get(&r->stack, &c->arena, &history) ? NULL : history->revisions[0];
        c->err = refusal;
        if (!latest || latest->revision == revision || latest->ticket > c->ticket) return rc;
        if (!latest->ticket && !latest->restored) return rc; /* that change is not ordered */
        r->to = (*plan)->to;
        rc = rollback_send(r, NULL, plan, NULL);
        if (rc) return rc;
    }
}

static void progress_print(struct rollback *r) {
    ServiceView *all = NULL;
    if (services_of_source(&r->client, r->stack.name, &all)) return;
    for (size_t i = 0; i < all->n_services; i++) {
        const ServiceRow *s = all->services[i];
        if (s->deployment || s->ready < s->count)
            service_say(&r->client, "%s: %s", s->name, *s->reason ? s->reason : s->status);
    }
}

static int verdict_follow(struct rollback *r, const Plan *plan) {
    const RevisionRow *own = NULL;
    StackHistory *history = NULL;
    for (uint64_t ms = r->waiting.ms ? r->waiting.ms : PROGRESS_MS;; ms *= 2) {
        int rc = revision_await(&r->stack, plan->revision, ms, &history);
        if (rc) return rc;
        own = history_revision(history, plan->revision);
        if (own && !strcmp(own->status, "deployed")) break;
        progress_print(r);
        if (!revision_is_pending(own) || r->waiting.ms || interrupted()) break;
    }
    if (own && !strcmp(own->status, "deployed")) {
        /* The verdict does not depend on services whose version has not changed. */
        int rc = r->restore ? restored_users_await(&r->client, r->restore, r->waiting.ms) : 0;
        if (rc) return rc;
        service_say(&r->client, "stack %s: rolled back to revision %" PRIu64 " (recorded as revision %" PRIu64 ")",
                    plan->stack, plan->to, plan->revision);
        return 0;
    }
    if (revision_is_pending(own))
        stack_report("the rollback continues in the background; see conclave stack history %s", plan->stack);
    else
        stack_report("the rollback has not completed: %s",
                     own && own->failure ? own->failure : "another change has superseded it");
    return interrupted() ? EXIT_INTERRUPTED : 1;
}

/* Updates the plan's revision, which a rollback with data records only when it replaces the data. */
static int data_follow(struct rollback *r, Plan *plan) {
    struct service_client *c = &r->client;
    VolumeJob *job = NULL;
    bool has_replaced = false;
    int rc = volume_job_await(c, plan->job, r->waiting.detach ? DETACH_MS : r->waiting.ms, &job);
    if (rc < 0 && r->waiting.detach && job && volume_job_is_running(job)) {
        c->err = (struct err){0};
        return 0;
    }
    if (job && job->revision) plan->revision = job->revision;
    r->preparation_failed = job && !strcmp(job->state, "failed") && !job->committed && !job->revision;
    if (r->preparation_failed) r->uses_uploads = false;
    if (rc && !r->evict) eviction_suggest(job);
    if (rc) return rc;
    CHECK(job);
    r->restore = job;
    restored_volumes_print(c, job);
    for (size_t i = 0; i < job->n_volumes; i++)
        has_replaced |= job->volumes[i]->replaced != NULL;
    if (r->with_data && has_replaced)
        stack_report("to undo this, run: conclave stack rollback %s%s --with-data --to %" PRIu64, plan->stack,
                     role_argument(c, plan->role), job->from_revision);
    return 0;
}

/* A machine that has just been turned off still looks connected, so the first plan can count on its data. After the
 * failure, a new plan either skips that data or names the remedy. Otherwise, this returns the failure, `rc`. */
static int plan_again_without_machine(struct rollback *r, Plan **plan, int rc) {
    const struct err failure = r->client.err;
    Plan *again = NULL;
    r->to = (*plan)->to;
    if (plan_get(r, &again) || again->n_skipped_volumes <= (*plan)->n_skipped_volumes) {
        r->client.err = failure;
        return rc;
    }
    r->client.err = (struct err){0};
    *plan = again;
    rc = plan_execute(r, plan);
    return rc == 0 && (*plan)->job ? data_follow(r, *plan) : rc;
}

static int rollback(struct rollback *r, const char *operand) {
    struct service_client *c = &r->client;
    Plan *plan = NULL;
    if (r->from_files && r->plan_only)
        return err_set(&c->err, ERR_INVALID, "--from-files and --plan cannot be combined");
    int rc = stack_ref_find(&r->project, operand, &r->stack);
    c->repository_confirmed = r->plan_only || r->secrets.confirmed;
    if (rc == 0) rc = repository_check_project(&r->project, r->stack.name);
    if (rc == 0 && !r->plan_only) rc = order_begin(c);
    if (rc == 0 && !r->plan_only && r->secrets.keep) rc = keep_secrets_check(c);
    if (rc == 0 && r->with_data) rc = points_require(c);
    if (rc == 0) rc = plan_get(r, &plan);
    if (rc) return rc;
    c->role = r->stack.role = plan->role;
    if (r->from_files && (rc = values_supply(r, &plan))) return rc;
    const bool awaits_data = !r->waiting.detach || (plan->can_prepare_data && !r->with_data);
    rc = plan_execute(r, &plan);
    if (rc) return rc;
    if (plan->job && awaits_data) rc = data_follow(r, plan);
    if (r->preparation_failed) rc = plan_again_without_machine(r, &plan, rc);
    if (c->o.output != OUTPUT_TABLE) print_row(&plan->base);
    if (rc) return rc;
    if (plan->n_obstacles) return err_set(&c->err, ERR_EXISTS, "no service was changed");
    if (r->plan_only) return 0;
    if (plan->changed && !r->waiting.detach) return verdict_follow(r, plan);
    service_say(c, "stack %s: %s", plan->stack,
                plan->changed ? "accepted; conclave stack history shows the progress" : "unchanged");
    return 0;
}

int stack_roll_back(const struct stack_ref *stack, uint64_t revision) {
    static struct rollback r;
    r = (struct rollback){.client = {.o = stack->client->o, .role = stack->role, .says_on_stderr = true},
                          .project.client = &r.client,
                          .secrets.confirmed = true,
                          .is_automatic = true,
                          .to = revision};
    r.client.o.output = OUTPUT_TABLE;
    arena_init(&r.client.arena, CLIENT_ANSWER_MAX);
    int rc = rollback(&r, stack->name);
    project_done(&r.project);
    return service_client_end(&r.client, rc);
}

CLI_COMMAND(
    "stack", "rollback", stack_rollback_main, "[STACK]", .help = "restore an earlier revision of a whole stack",
    .about =
        "By default, this undoes the last deployment, or restores a stack that was removed in the last 24 "
        "hours.\nRemoved volumes come back from the trash. Other data changes only with --with-data. No job is rerun.",
    .examples = "conclave stack rollback\n"
                "conclave stack rollback --with-data\n"
                "conclave stack rollback shop --to 3 --plan\n");
int stack_rollback_main(int argc, char **argv) {
    static struct rollback r = {.project.client = &r.client};
    const struct flag table[] = {
        OPTION_FLAGS(r.client.o),
        PROJECT_FLAGS(r.project),
        STACK_ROLE_FLAG(r.client),
        {"to", FLAG_U64, &r.to, 1, UINT32_MAX, false, "REVISION", "revision to restore; see conclave stack history"},
        {"force", FLAG_BOOL, &r.force, 0, 0, false, "",
         "downgrade an image even if a newer one has written to its volume; skip data that cannot be restored"},
        {"with-data", FLAG_BOOL, &r.with_data, .help = "also restore the snapshots from before the undone deployment"},
        EVICT_FLAG(r.evict),
        {"skip-unreachable-data", FLAG_BOOL, &r.skip_unreachable_data,
         .help = "proceed without the data that is on unreachable machines"},
        ROLLBACK_SECRETS_FLAGS(r.secrets),
        {"from-files", FLAG_BOOL, &r.from_files, 0, 0, false, "",
         "upload missing secrets and configs from the files that the Compose file names"},
        {"plan", FLAG_BOOL, &r.plan_only, 0, 0, false, "", "show what would change without applying it"},
        {"detach,d", FLAG_BOOL, &r.waiting.detach, 0, 0, false, "", "return immediately without waiting"},
        {"wait", FLAG_TIME, &r.waiting.ms, 1, SPEC_TIME_MAX_MS, false, "DURATION",
         "maximum time to wait for the rollback to complete"},
        {0}};
    int rest, code;
    if (service_client_begin(&r.client, table, argc, argv, &rest, &code)) return code;
    int rc = rollback(&r, rest < argc ? argv[rest] : NULL);
    if (r.uploads.first && r.client.ticket && !r.uses_uploads) {
        stack_report("note: withdrawing the uploaded values; pass --from-files again when you retry");
        values_withdraw(&r.client, &r.uploads);
    }
    project_done(&r.project);
    return service_client_end(&r.client, rc);
}
