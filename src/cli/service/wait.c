/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/wait.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/crc32c.h"
#include "base/err_cause.h"
#include "base/reason_codes.h"
#include "base/released_text.h"
#include "cli/service/notes/note_filter.h"
#include "cli/term/interrupt.h"
#include "cli/term/print.h"
#include "cli/service/logs.h"
#include "cli/service/show.h"
#include "cli/service/volume_find.h"
#include "services/spec/exposed_ports.h"
#include "services/spec/proxy_labels.h"
#include "services/spec/spec_order.h"
#include "wire/health/services.h"

#define WAIT_MS      10000
#define LOOK_MS      200
#define EXPLAIN_MS   1000
#define COPIES_SHOWN 20
#define CHAIN_MAX    8 /* dependencies of other commands that are searched for a port wait */
#define PAUSE_MAX_MS ((uint64_t)CHAIN_MAX * PORT_WAIT_MS) /* for one service */

enum outcome { GOES_ON, SUCCEEDED, FAILED };

struct watch {
    struct service_client *c;
    const struct waiting *how;
    struct awaited awaited;
    enum outcome outcome;
    uint64_t begun_ms;
    uint64_t since_ms;        /* the time limit counts from here */
    uint64_t steady_ms;       /* since when all copies are ready and have this checksum of their ids; 0: they are not */
    uint64_t converted_bytes; /* of its volumes, when the deadline last expired */
    uint32_t checksum;
    uint64_t probed_ms; /* when a copy was last asked for its health */
    bool update_failed, health_told, skip_told, unchecked_told, outdated_told;
    bool pauses;        /* a port wait delayed it at the last look */
    uint64_t paused_ms; /* in total */
    bool unpinned;      /* its version had no digest at the last look */
    bool stays;         /* the update has turned out to be needless, and its new copy leaves */
    char said[400];
    const struct watch *all; /* of this command */
    size_t count;
};

static bool time_over(const struct watch *w, uint64_t more_ms) {
    return clock_mono_ms() - w->since_ms >= (w->how->ms ? w->how->ms : WAIT_MS + more_ms);
}

/* Prints a line of progress, unless it is the same as the last one. */
static void progress_say(struct watch *w, const char *text) {
    if (!strncmp(w->said, text, sizeof w->said - 1)) return;
    (void)snprintf(w->said, sizeof w->said, "%s", text);
    service_say(w->c, "%s: %s", w->awaited.name, text);
}

static enum outcome give_up(const struct watch *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static enum outcome give_up(const struct watch *w, const char *fmt, ...) {
    char text[1000];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    text_plain(text);
    fprintf(stderr, "conclave: %s: %s\n", w->awaited.name, text);
    return FAILED;
}

static void remark(const struct watch *w, const char *kind, const char *message) {
    char text[1000];
    (void)snprintf(text, sizeof text, "%s", message);
    text_plain(text);
    fprintf(stderr, "conclave: %s: %s: %s\n", kind, w->awaited.name, text);
}

/* ---- copies that are to end ---- */

/* The masters end a stack in reverse, with a bound on each wait. A command has its services in that order. */
static bool awaits_its_turn(const struct watch *w, const ServiceView *view) {
    bool waits = false;
    for (size_t i = 0; i < view->n_copies; i++)
        waits |= view->copies[i]->ready;
    for (const struct watch *other = w->all; other < w; other++)
        waits |= other->outcome == GOES_ON;
    return waits && view->services[0]->stack;
}

static enum outcome copies_end_await(struct watch *w, const ServiceView *view) {
    struct policy policy;
    uint64_t grace_ms = 0, drain_ms = 0;
    if (spec_read(service_wanted(view).spec, &policy, &w->c->err) == 0) {
        grace_ms = policy.stop_grace_ms;
        drain_ms = view->services[0]->stopped ? 0 : policy.drain_ms;
        policy_done(&policy);
    }
    char text[sizeof w->said], grace[32];
    (void)snprintf(text, sizeof text,
                   "waiting up to %s for copies to stop; to force a stop, run conclave task kill --grace 0 COPY",
                   duration_text((int64_t)(drain_ms + grace_ms), grace));
    if (clock_mono_ms() - w->since_ms >= EXPLAIN_MS) progress_say(w, text);
    if (!time_over(w, drain_ms + grace_ms)) return GOES_ON;
    return give_up(w, "some copies have not stopped yet; see conclave ps %s", w->awaited.name);
}

static enum outcome end_judge(struct watch *w, const ServiceView *view) {
    if (!view || !strcmp(view->services[0]->status, "stopped")) {
        service_say(w->c, "%s: %s", w->awaited.name, view ? "stopped; conclave restart starts it again" : "removed");
        return SUCCEEDED;
    }
    if (!view->services[0]->stopped) return give_up(w, "the service was restarted by another request");
    if (w->how->ms || !awaits_its_turn(w, view)) return copies_end_await(w, view);
    w->since_ms = clock_mono_ms();
    if (*view->services[0]->reason && w->since_ms - w->begun_ms >= EXPLAIN_MS)
        progress_say(w, view->services[0]->reason);
    return GOES_ON;
}

/* ---- updates ---- */

static bool reason_is(const ServiceRow *s, const char *code) {
    return strcmp(released_service_reason(s->reason_code, s->reason), code) == 0;
}

void service_doubt_warn(const ServiceRow *s) {
    if (reason_is(s, SERVICE_REASON_KEEPS_EXITING) || reason_is(s, SERVICE_REASON_MACHINE_SILENT))
        service_warn("%s: %s", s->name, s->reason);
}

static bool is_blocked(const ServiceRow *s) {
    return reason_is(s, SERVICE_REASON_DEPENDENCY_BLOCKED) || reason_is(s, SERVICE_REASON_VOLUME_UNAVAILABLE) ||
           reason_is(s, SERVICE_REASON_UNPLACEABLE) || reason_is(s, SERVICE_REASON_QUOTA_EXCEEDED) ||
           reason_is(s, SERVICE_REASON_MAKING_ROOM);
}

static const Conclave__Catalog__Prepull *prepull_find(const ServiceRow *s, const char *state) {
    for (size_t i = 0; i < s->n_prepulls; i++)
        if (!strcmp(s->prepulls[i]->state, state)) return s->prepulls[i];
    return NULL;
}

static void skipped_pull_note(struct watch *w, const ServiceRow *s) {
    const Conclave__Catalog__Prepull *pull = w->skip_told ? NULL : prepull_find(s, "skipped");
    char text[1000];
    if (!pull) return;
    (void)snprintf(text, sizeof text, "the old copy stops before %s pulls the image: %s", pull->host, pull->message);
    remark(w, "note", text);
    w->skip_told = true;
}

static void outdated_paths_note(struct watch *w, const ServiceRow *s, char *const *paths, size_t count) {
    char text[1000];
    if (w->outdated_told) return;
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(text, sizeof text,
                       "the image's content at %.400s has changed, but an anonymous volume with earlier data hides it; "
                       "to discard the service's anonymous volumes, run conclave compose up -d -V --no-deps %.100s",
                       paths[i], s->stack_service);
        remark(w, "note", text);
        w->outdated_told = true;
    }
}

/* The hidden files may be the reason for a failed update, whose copy the rollback has already replaced. */
static void outdated_volumes_note(struct watch *w, const ServiceView *view) {
    const VersionRow *ours = service_version(view, w->awaited.version);
    for (size_t i = 0; ours && !w->awaited.count_only && i < view->n_copies; i++) {
        const CopyRow *copy = view->copies[i];
        if (copy->version == ours->version && !service_copy_ended(copy))
            outdated_paths_note(w, view->services[0], copy->outdated_volumes, copy->n_outdated_volumes);
        for (size_t k = 0; k < copy->n_ends; k++) {
            const Conclave__Catalog__End *end = copy->ends[k];
            const bool has_failed = ours->failed_task && !strcmp(end->task, ours->failed_task);
            const bool is_latest = k == 0 && !copy->ready && end->started_wall_ms >= ours->created_wall_ms;
            if (has_failed || (copy->version == ours->version && is_latest))
                outdated_paths_note(w, view->services[0], end->outdated_volumes, end->n_outdated_volumes);
        }
    }
}

/* Says what the replacement waits for, because a copy takes many seconds. Returns "" if none is under way. */
static const char *step_text(const ServiceView *view) {
    const ServiceRow *s = view->services[0];
    for (size_t i = 0; i < view->n_copies; i++)
        if (view->copies[i]->old && !strcmp(view->copies[i]->status, "stopping")) return "stopping an old copy";
    if (s->n_misfits || (s->trouble && is_blocked(s))) return s->reason;
    if (!s->deployment->replacing) return "";
    if (prepull_find(s, "pulling")) return "pulling the image while the old copy keeps running";
    if (prepull_find(s, "failed")) return prepull_find(s, "failed")->message;
    for (size_t i = 0; i < view->n_copies; i++) {
        const CopyRow *copy = view->copies[i];
        if (copy->old || copy->version != s->version) continue;
        if (copy->progress) return copy->progress;
        if (!strcmp(copy->status, "unhealthy")) return "a new copy is failing its health check";
        const Conclave__Services__Health *health = service_wanted(view).spec->health;
        bool runs = copy->state && !strcmp(copy->state, "TASK_RUNNING");
        if (!strcmp(copy->status, "starting") && health && (runs || !health->of_image))
            return "a new copy has not passed its health check yet";
    }
    return strcmp(s->phase, "updating") ? "verifying that a copy stays up" : "monitoring a new copy";
}

/* Returns the last end of a copy that holds a rollback up. */
static const Conclave__Catalog__End *rollback_obstacle(const ServiceView *view) {
    const ServiceRow *s = view->services[0];
    for (size_t i = 0; i < view->n_copies && !strcmp(s->phase, "rolling-back"); i++) {
        const CopyRow *copy = view->copies[i];
        if (copy->version == s->version && service_copy_ended(copy) &&
            (copy->failures > 1 || !strcmp(copy->status, "failed")))
            return copy->ends[0];
    }
    return NULL;
}

/* Returns the message with which a task has ended, or NULL. `task` may be NULL. */
static const char *end_message(const ServiceView *view, const char *task) {
    for (size_t i = 0; task && i < view->n_copies; i++)
        for (size_t k = 0; k < view->copies[i]->n_ends; k++)
            if (!strcmp(view->copies[i]->ends[k]->task, task)) return view->copies[i]->ends[k]->message;
    return NULL;
}

static enum outcome update_judge(struct watch *w, const ServiceView *view) {
    const ServiceRow *s = view->services[0];
    const VersionRow *ours = service_version(view, w->awaited.version);
    enum update_verdict update =
        update_verdict_of(!strcmp(s->phase, "paused"), s->version != w->awaited.version, ours && ours->failure);
    char text[sizeof w->said];
    if (!w->update_failed && update != UPDATE_IS_WANTED) {
        if (update == UPDATE_WAS_SUPERSEDED)
            return give_up(w, "this change was superseded by version %" PRIu64, s->version);
        w->update_failed = true;
        const char *failure = ours && ours->failure ? ours->failure : s->reason;
        const char *with_cause = strstr(s->reason, failure);
        /* After the rollback, the reason may be about another trouble. */
        const char *end = with_cause || !ours ? NULL : end_message(view, ours->failed_task);
        (void)give_up(w, "version %" PRIu64 " has failed: %s%s%s", w->awaited.version,
                      with_cause ? with_cause : failure, end && *end ? ": " : "", end ? end : "");
        service_last_output(w->c, s, ours ? ours->failed_task : NULL, stderr);
    }
    if (update == UPDATE_IS_PAUSED)
        return give_up(w, "the update is paused; continue with conclave update or conclave rollback");
    if (!s->deployment)
        return give_up(w, "rolled back to version %" PRIu64 "; %u of %u copies are up", s->version, s->ready, s->count);
    const Conclave__Catalog__End *end = rollback_obstacle(view);
    if (end) {
        (void)give_up(w, "version %" PRIu64 " keeps exiting: %s: %s", s->version, end->task, end->message);
        service_last_output(w->c, s, end->task, stderr);
        return give_up(w,
                       "the rollback is blocked by the failing copy; to deploy a different version, run conclave "
                       "rollback %s --to VERSION or conclave update",
                       s->name);
    }
    if (s->deployment->stuck) {
        (void)give_up(w, "%s", s->reason);
        return give_up(w,
                       "retrying in the background; to deploy a different version, run conclave rollback %s --to "
                       "VERSION or conclave update",
                       s->name);
    }
    (void)snprintf(text, sizeof text, "%s version %" PRIu64 ": %u of %u copies done%s%s",
                   strcmp(s->phase, "updating") ? "rolling back to" : "updating to", s->version, s->deployment->done,
                   s->count, *step_text(view) ? "; " : "", step_text(view));
    if (!w->stays) progress_say(w, text);
    const Conclave__Services__Rollout *rules = service_wanted(view).spec->update;
    bool endless = s->trouble && rules && rules->failure_action && !strcmp(rules->failure_action, "retry");
    if (!w->how->ms && !endless) w->since_ms = clock_mono_ms(); /* each other step has a deadline at the masters */
    return time_over(w, 0) ? give_up(w, "the update continues in the background; see conclave ps %s", s->name)
                           : GOES_ON;
}

/* ---- copies that are to run ---- */

struct tally {
    uint32_t checksum, finished;
    struct deployment_facts facts;
};

/* A worker exits with 0 after each piece of work, so its task may never stay for long. */
static bool has_worked(const CopyRow *copy) {
    return copy->failures == 0 && copy->n_ends > 0 && !strcmp(copy->ends[0]->state, "TASK_FINISHED");
}

static bool is_missed(const ServiceRow *s, const struct tally *t) {
    return t->finished && s->trouble && reason_is(s, SERVICE_REASON_EXITED_BUT_NEEDED);
}

/* The number of ready copies comes from the service's row, because a view may omit copies. */
static struct tally copies_tally(const ServiceView *view, const struct deployment_rules *rules) {
    const ServiceRow *s = view->services[0];
    const Conclave__Services__Spec *spec = service_wanted(view).spec;
    struct tally t = {.facts = {.wanted = s->count, .accepted = s->ready, .port_pending = s->port_pending}};
    for (size_t i = 0; i < view->n_copies; i++) {
        const CopyRow *copy = view->copies[i];
        struct copy_facts facts = {.failures = copy->failures};
        t.facts.has_surplus |= copy->slot > s->count && copy->ready;
        if (copy->slot > s->count) continue;
        bool works = has_worked(copy) && !spec->n_port_names;
        if (copy->ready && copy->task && !works) t.checksum = crc32c(t.checksum, copy->task, strlen(copy->task));
        if (works && !strcmp(copy->status, "restarting")) facts.conditions = COPY_IS_RESTING;
        if (!strcmp(copy->status, "finished")) facts.conditions = COPY_HAS_FINISHED;
        if (!strcmp(copy->status, "failed")) facts.conditions = COPY_HAS_FAILED;
        t.finished += facts.conditions == COPY_HAS_FINISHED;
        (void)deployment_count(rules, &facts, &t.facts);
    }
    t.facts.needed_server_exited = is_missed(s, &t) && spec_is_server(spec);
    return t;
}

static enum outcome start_give_up(const struct watch *w, const ServiceView *view, const struct tally *t) {
    const ServiceRow *s = view->services[0];
    (void)give_up(w, "%u of %u copies are up: %s", s->ready, s->count,
                  *s->reason ? s->reason : "the service is still starting");
    service_last_output(w->c, s, s->reason_task, stderr);
    if (t->facts.has_restarted && s->count > 1 && !service_wanted(view).spec->n_port_names)
        (void)give_up(
            w,
            "if the command starts a server, make sure the server listens on $PORT and the command is single-quoted");
    if (s->ready > 0 && !t->facts.failed)
        return give_up(w, "retrying in the background; for details, run conclave why %s", s->name);
    return give_up(w, "%s; run conclave why %s for details, or conclave down %s to remove the service",
                   t->facts.failed ? "the restart policy's attempt limit was reached" : "retrying in the background",
                   s->name, s->name);
}

/* Tells whether each copy that is not up runs, and may yet pass a check before its retries are used up. */
static bool awaits_only_checks(const ServiceView *view) {
    uint32_t unhealthy = 0, others = 0;
    for (size_t i = 0; i < view->n_copies; i++) {
        unhealthy += !strcmp(view->copies[i]->status, "unhealthy");
        others += view->copies[i]->ready || !strcmp(view->copies[i]->status, "starting");
    }
    return unhealthy && unhealthy + others >= view->services[0]->count;
}

/* Returns what an agent does before a copy or a run can begin, such as a pull, or NULL. */
static const char *run_preparation(const ServiceView *view) {
    for (size_t i = 0; i < view->n_copies; i++)
        if (view->copies[i]->progress) return view->copies[i]->progress;
    return NULL;
}

/* Whether a conversion of the service's volumes has advanced or ended since the last call. */
static bool conversion_advanced(struct watch *w, const ServiceRow *s) {
    VolumeList *list = NULL;
    struct arena arena;
    const uint64_t before = w->converted_bytes;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = volumes_get(w->c, &(struct volume_query){.service = s->name, .role = s->role}, &arena, &list);
    if (rc == 0) w->converted_bytes = 0;
    for (size_t i = 0; rc == 0 && i < list->n_volumes; i++)
        if (list->volumes[i]->replication) w->converted_bytes += list->volumes[i]->replication->converted_bytes;
    arena_done(&arena);
    return w->converted_bytes != before;
}

/* Copies get as long for their pulls, downloads and health checks as they would in an update. A command of a plain file
 * is not waited for beyond its downloads. */
static bool starts_slowly(struct watch *w, const ServiceView *view) {
    const Conclave__Services__Spec *spec = service_wanted(view).spec;
    struct policy policy;
    const ServiceRow *s = view->services[0];
    bool troubled = s->trouble && problem_blocks_start(released_service_reason(s->reason_code, s->reason)) &&
                    !awaits_only_checks(view);
    bool may_be_slow = spec->stack || spec->app || spec->image || run_preparation(view);
    bool gets_room = reason_is(s, SERVICE_REASON_MAKING_ROOM);
    if ((!gets_room && (!may_be_slow || troubled)) || spec_read(spec, &policy, NULL)) return false;
    uint64_t deadline_ms = policy.update.deadline_ms;
    policy_done(&policy);
    if (clock_mono_ms() - w->begun_ms < deadline_ms) return true;
    if (!run_preparation(view) || !conversion_advanced(w, s)) return false;
    w->begun_ms = w->since_ms;
    return true;
}

static enum outcome start_report(struct watch *w, const ServiceView *view, const struct tally *t, bool succeeded) {
    const ServiceRow *s = view->services[0];
    if (s->port_problem) remark(w, "warning", s->port_problem);
    if (!succeeded) {
        (void)give_up(w, "%s", s->reason);
        service_last_output(w->c, s, s->reason_task, stderr);
        return FAILED;
    }
    if (is_missed(s, t)) progress_say(w, s->reason);
    service_doubt_warn(s);
    if (t->finished && !s->ready && service_wanted(view).spec->n_public_ports)
        remark(w, "warning", "nothing serves its public ports, because its command has exited with status 0");
    if (t->facts.has_surplus || (t->finished && s->trouble)) progress_say(w, s->reason);
    service_say(w->c, "%s: %u of %u copies %s (%sversion %" PRIu64 "%s)", s->name, t->finished ? t->finished : s->count,
                s->count, t->finished ? "have finished" : "are up", w->awaited.count_only ? "the update to " : "",
                s->version, w->awaited.count_only ? " stays paused" : "");
    return SUCCEEDED;
}

static enum outcome start_judge(struct watch *w, const ServiceView *view) {
    const ServiceRow *s = view->services[0];
    bool port_matters = w->how->hands_over || spec_is_proxied(service_wanted(view).spec);
    const struct deployment_rules rules = deployment_rules_command(port_matters && !(w->how->ms && time_over(w, 0)));
    struct tally t = copies_tally(view, &rules);
    uint64_t now = clock_mono_ms();
    bool all = t.facts.accepted >= t.facts.wanted;
    if (s->count == 0 && s->running && !s->global) return copies_end_await(w, view);
    if (w->unpinned && s->digest && !w->how->ms) w->since_ms = now; /* the other machines begin their pulls only now */
    w->unpinned = !s->digest;
    if (!all && !t.facts.has_restarted && !w->how->ms && starts_slowly(w, view)) w->since_ms = now;
    if (all && w->steady_ms && w->checksum == t.checksum) {
        t.facts.stable_ms = now - w->steady_ms;
        enum deployment_verdict verdict = deployment_verdict_of(&rules, &t.facts);
        return verdict == DEPLOYMENT_SETTLING ? GOES_ON : start_report(w, view, &t, verdict == DEPLOYMENT_SUCCEEDED);
    }
    bool may_settle = all && !w->steady_ms;
    w->steady_ms = all ? now : 0;
    w->checksum = t.checksum;
    if (!t.facts.failed && (may_settle || !time_over(w, 0))) {
        bool progresses = service_wanted(view).spec->image && (!s->trouble || awaits_only_checks(view));
        progresses |= reason_is(s, SERVICE_REASON_MAKING_ROOM);
        if (!all && *s->reason && (!*w->said || progresses) && now - w->begun_ms >= EXPLAIN_MS)
            progress_say(w, s->reason);
        return GOES_ON;
    }
    return start_give_up(w, view, &t);
}

/* ---- order ---- */

static bool awaits_port(const ServiceRow *s) {
    for (size_t i = 0; reason_is(s, SERVICE_REASON_DEPENDENCY_PENDING) && i < s->n_depends_on; i++)
        if (s->depends_on[i]->unopened_port) return true;
    return false;
}

/* Says once which conditions were met without a health check. */
static void unchecked_note(struct watch *w, const ServiceRow *s) {
    char text[400];
    if (w->unchecked_told || s->waits_for || awaits_port(s) || !w->awaited.version || w->awaited.count_only) return;
    w->unchecked_told = true;
    for (size_t i = 0; i < s->n_depends_on; i++) {
        const Conclave__Catalog__Awaited *other = s->depends_on[i];
        if (other->unopened_port)
            (void)snprintf(text, sizeof text,
                           "%.100s has no health check and is not listening on port %u; continuing anyway",
                           other->service, other->unopened_port);
        else
            (void)snprintf(text, sizeof text,
                           "%.100s has no health check, so service_healthy cannot tell whether it is ready; add a "
                           "healthcheck to it",
                           other->service);
        if (other->unchecked) remark(w, "note", text);
    }
}

/* The leader ends this wait by itself, and it counts toward no time limit. */
static enum outcome port_wait_judge(struct watch *w, const ServiceRow *s) {
    if (!w->how->ms) w->begun_ms = w->since_ms = clock_mono_ms();
    if (!w->pauses && time_over(w, 0)) return give_up(w, "%s The service will then start automatically.", s->reason);
    progress_say(w, s->reason);
    return GOES_ON;
}

static bool is_followed(const struct watch *w, const char *name) {
    for (const struct watch *other = w->all; other < w->all + w->count; other++)
        if (other->outcome == GOES_ON && !strcmp(other->awaited.name, name)) return true;
    return false;
}

/* Whether the service waits for a port, or for a service of another command that does. */
static bool is_behind_port_wait(const struct watch *w, const ServiceRow *s) {
    struct arena arena;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    for (unsigned n = 0; n < CHAIN_MAX && s->waits_for && !is_followed(w, s->waits_for); n++) {
        ServiceView *view = NULL;
        if (service_look(w->c, s->waits_for, &arena, &view) || !view) break;
        s = view->services[0];
    }
    bool waits = !s->waits_for && !s->cron && awaits_port(s);
    arena_done(&arena);
    return waits;
}

/* The version has no time limit while this command follows what it waits for. */
static enum outcome held_judge(struct watch *w, const ServiceRow *s) {
    const struct watch *other = w->all;
    while (other < w->all + w->count && strcmp(other->awaited.name, s->waits_for) != 0)
        other++;
    bool followed = other < w->all + w->count, hopeless = followed && other->outcome == FAILED;
    if (followed && other->outcome == GOES_ON && !w->how->ms) w->begun_ms = w->since_ms = clock_mono_ms();
    for (size_t i = 0; i < s->n_depends_on; i++)
        hopeless |= !strcmp(s->depends_on[i]->state, "blocked") && !(followed && other->outcome == GOES_ON);
    if (hopeless || (!w->pauses && time_over(w, 0)))
        return give_up(w, "%s The service will start automatically once this condition is met.", s->reason);
    if (!s->trouble) progress_say(w, s->reason);
    return GOES_ON;
}

static unsigned run_conditions(const ServiceRow *job) {
    const char *result = job->last_run ? job->last_run->result : "waiting";
    /* After a rollback the last run is that of another version, and only the status tells of the wanted one. */
    if (strcmp(result, "finished") ? !strcmp(job->status, "finished") : strcmp(job->status, "failed") != 0)
        return COPY_HAS_FINISHED;
    return strcmp(result, "running") != 0 && strcmp(result, "waiting") != 0 ? COPY_HAS_FAILED : 0;
}

/* Others wait for this job, so its run is followed to its end. */
static enum outcome run_judge(struct watch *w, const ServiceView *view) {
    const ServiceRow *job = view->services[0];
    const struct deployment_rules rules = deployment_rules_command(false);
    enum deployment_verdict verdict = copy_verdict_of(&rules, &(struct copy_facts){.conditions = run_conditions(job)});
    if (verdict == DEPLOYMENT_SUCCEEDED) {
        service_say(w->c, "%s: finished (version %" PRIu64 ")", job->name, job->version);
        return SUCCEEDED;
    }
    if (verdict == DEPLOYMENT_FAILED) {
        (void)give_up(w, "%s", *job->reason ? job->reason : "the job run did not succeed");
        service_last_output(w->c, job, job->reason_task, stderr);
        return FAILED;
    }
    bool stuck = job->trouble && strcmp(job->status, "running") != 0 && !reason_is(job, SERVICE_REASON_MAKING_ROOM);
    if (!stuck && !w->how->ms) w->since_ms = clock_mono_ms();
    if (!time_over(w, 0)) {
        const char *before = run_preparation(view);
        progress_say(w, stuck ? job->reason : before ? before : "waiting for the job to finish");
        return GOES_ON;
    }
    (void)give_up(w, "the job has not finished%s%s", *job->reason ? ": " : "", job->reason);
    service_last_output(w->c, job, job->reason_task, stderr);
    return FAILED;
}

/* A stack rollback has replaced the version, but its last run may still explain why. */
static enum outcome reverted_run_judge(const struct watch *w, const ServiceView *view) {
    const CopyRow *run = view->n_copies && view->copies[0]->version == w->awaited.version ? view->copies[0] : NULL;
    if (run && run->n_ends && strcmp(run->ends[0]->state, "TASK_FINISHED") != 0) {
        (void)give_up(w, "version %" PRIu64 " has failed: %s: %s", run->version, run->ends[0]->task,
                      run->ends[0]->message);
        service_last_output(w->c, view->services[0], run->ends[0]->task, stderr);
    }
    return give_up(w, "rolled back to version %" PRIu64, view->services[0]->version);
}

static enum outcome job_judge(const struct watch *w, const ServiceView *view) {
    const ServiceRow *job = view->services[0];
    const Conclave__Services__Restart *restart = service_wanted(view).spec->restart;
    char when[32];
    if (!job->cron && job->last_run && !strcmp(job->last_run->result, "skipped"))
        return give_up(w, "the run was skipped because a previous run was still active; retry with conclave job run %s",
                       job->name);
    if (!job->cron)
        service_say(w->c, "%s: it runs once; conclave logs %s -f shows its output", job->name, job->name);
    else if (job->next_due_wall_ms)
        service_say(w->c, "%s: the next run is at %s", job->name, service_time_text(job->next_due_wall_ms, when));
    else
        return time_over(w, 0) ? give_up(w, "the leader has not scheduled the job's next run; see conclave status")
                               : GOES_ON;
    if (restart && restart->condition && strcmp(restart->condition, "none") != 0)
        service_say(w->c,
                    "%s: if a machine becomes unreachable during a run, the run is retried on another machine and may "
                    "execute twice",
                    job->name);
    return SUCCEEDED;
}

static enum outcome judge(struct watch *w, const ServiceView *view) {
    if (w->awaited.absent) {
        service_say(w->c, "%s: it does not exist, so there is nothing to remove", w->awaited.name);
        return SUCCEEDED;
    }
    if (w->how->detach) {
        service_say(w->c, "%s: accepted; conclave ps shows the progress", w->awaited.name);
        return SUCCEEDED;
    }
    if (!w->awaited.version) return end_judge(w, view);
    if (!view || view->services[0]->stopped) return give_up(w, "the service was stopped or removed");
    const ServiceRow *s = view->services[0];
    const Conclave__Services__Spec *spec = service_wanted(view).spec;
    if (w->awaited.count_only) return start_judge(w, view);
    if (spec_is_off(spec)) {
        service_say(w->c, "%s: it has 0 replicas, so it does not run", s->name);
        return SUCCEEDED;
    }
    if (s->waits_for && !(s->job && s->cron)) return held_judge(w, s);
    if (awaits_port(s) && !s->cron) return port_wait_judge(w, s);
    if (spec_is_awaited(spec) && s->version < w->awaited.version) return reverted_run_judge(w, view);
    if (spec_is_awaited(spec)) return run_judge(w, view);
    if (s->job) return job_judge(w, view);
    const VersionRow *ours = service_version(view, w->awaited.version);
    if (ours && ours->same_build && !ours->wanted && ours->from) {
        service_say(w->c, "%s: unchanged, because its image has no new build", s->name);
        w->awaited.version = ours->from;
        w->stays = true;
    }
    return s->deployment || s->version != w->awaited.version ? update_judge(w, view) : start_judge(w, view);
}

static void removed_print(const char *name) {
    struct json_writer w;
    struct buf line;
    buf_init(&line, CLIENT_ANSWER_MAX);
    json_writer_init(&w, &line);
    json_begin_object(&w);
    member_string(&w, "name", name);
    member_string(&w, "status", "removed");
    json_end_object(&w);
    CHECK(json_writer_finish(&w) == 0);
    printf("%.*s\n", (int)line.len, (const char *)line.data);
    buf_done(&line);
}

/* The new digest is known only after an agent has resolved the tag. */
static void image_change_warn(struct watch *w, const ServiceView *view) {
    const VersionRow *ours = service_version(view, w->awaited.version);
    if (!w->awaited.old_digest || !ours) return;
    if (!ours->digest && w->outcome == GOES_ON) return;
    if (!ours->digest)
        service_note(w->c,
                     "%s: the image changes if %s now refers to a newer build; conclave restart --no-pull keeps the "
                     "current image",
                     w->awaited.name, ours->stored->image);
    else if (strcmp(ours->digest, w->awaited.old_digest) != 0)
        service_warn("%s: the image changes from %.19s to %.19s because %s now refers to a different build; conclave "
                     "restart --no-pull restarts without changing the image",
                     w->awaited.name, w->awaited.old_digest, ours->digest, ours->stored->image);
    w->awaited.old_digest = NULL;
}

/* The other verdicts use the service's current number of copies, which another command may have changed. */
static enum outcome count_judge(const struct watch *w, const ServiceRow *s) {
    if (!w->awaited.count || *w->awaited.count == s->count) return SUCCEEDED;
    return give_up(w, "this change was superseded: another command has set the number of copies to %u instead of %u",
                   s->count, *w->awaited.count);
}

static int outcome_update(struct watch *w, const ServiceView *view) {
    const struct wait_hooks *hooks = &w->how->hooks;
    if (view) unchecked_note(w, view->services[0]);
    int verdict = view && hooks->judge ? hooks->judge(hooks->ctx, &w->awaited, view) : WAIT_AS_USUAL;
    if (verdict < 0) return verdict;
    bool may_pause = view && !w->how->detach && w->awaited.version && w->paused_ms < PAUSE_MAX_MS;
    w->pauses = may_pause && (verdict == WAIT_FOR_PORT || is_behind_port_wait(w, view->services[0]));
    if (verdict == WAIT_AS_USUAL)
        w->outcome = judge(w, view);
    else if (verdict == WAIT_LONGER || verdict == WAIT_FOR_PORT)
        w->begun_ms = w->since_ms = clock_mono_ms();
    else
        w->outcome = verdict == WAIT_SUCCEEDED ? SUCCEEDED : FAILED;
    if (w->outcome == SUCCEEDED && view && !w->how->detach) w->outcome = count_judge(w, view->services[0]);
    if (w->outcome != GOES_ON && hooks->settled) hooks->settled(hooks->ctx, w->awaited.name, w->outcome == SUCCEEDED);
    return 0;
}

static int watch_look(struct watch *w, bool alone) {
    struct arena arena;
    ServiceView *view = NULL;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = service_look(w->c, w->awaited.name, &arena, &view);
    if (rc == 0 && view) skipped_pull_note(w, view->services[0]);
    if (rc == 0 && view) outdated_volumes_note(w, view);
    if (rc == 0) rc = outcome_update(w, view);
    if (rc == 0 && view) image_change_warn(w, view);
    if (rc == 0 && view && w->outcome == GOES_ON && !w->health_told && clock_mono_ms() - w->probed_ms >= EXPLAIN_MS) {
        w->health_told = service_health_tell(w->c, view);
        w->probed_ms = clock_mono_ms();
    }
    bool prints = w->outcome != GOES_ON && !w->c->omits_rows;
    if (prints && w->c->o.output != OUTPUT_TABLE) {
        if (view) print_row(&view->services[0]->base);
        if (!view) removed_print(w->awaited.name);
    } else if (prints && w->outcome == SUCCEEDED && view && w->steady_ms && alone && view->n_copies <= COPIES_SHOWN) {
        service_copies_print(view);
    }
    arena_done(&arena);
    return rc;
}

struct service_watch {
    size_t count, open, failed;
    int rc;
    uint64_t polled_ms;
    struct watch watches[];
};

struct service_watch *service_watch_begin(struct service_client *c, const struct waiting *how,
                                          const struct awaited *services, size_t count) {
    struct service_watch *all = calloc(1, sizeof *all + count * sizeof *all->watches);
    uint64_t now = clock_mono_ms();
    CHECK(all);
    all->count = all->open = count;
    for (size_t i = 0; i < count; i++)
        all->watches[i] =
            (struct watch){c, how, services[i], .begun_ms = now, .since_ms = now, .all = all->watches, .count = count};
    return all;
}

static uint64_t time_shift(uint64_t time_ms, uint64_t by_ms, uint64_t now_ms) {
    return time_ms + by_ms < now_ms ? time_ms + by_ms : now_ms;
}

/* A port wait delays every service that comes later in the order, so it stops the clocks of the whole command. */
static void port_wait_discount(struct service_watch *all) {
    const uint64_t now = clock_mono_ms(), elapsed_ms = now - all->polled_ms;
    const struct wait_hooks *hooks = NULL;
    all->polled_ms = now;
    for (struct watch *w = all->watches; w < all->watches + all->count; w++) {
        if (!w->pauses || w->outcome != GOES_ON) continue;
        w->paused_ms += elapsed_ms;
        hooks = &w->how->hooks;
    }
    if (!hooks) return;
    for (struct watch *w = all->watches; w < all->watches + all->count; w++) {
        w->begun_ms = time_shift(w->begun_ms, elapsed_ms, now);
        w->since_ms = time_shift(w->since_ms, elapsed_ms, now);
    }
    if (hooks->paused) hooks->paused(hooks->ctx, elapsed_ms);
}

bool service_watch_poll(struct service_watch *all) {
    port_wait_discount(all);
    for (const struct watch *w = all->watches; all->open > 1 && w < all->watches + all->count; w++)
        if (w->outcome == GOES_ON) service_look_ahead(w->c, w->awaited.name);
    for (struct watch *w = all->watches; w < all->watches + all->count && all->rc == 0; w++) {
        if (w->outcome != GOES_ON) continue;
        all->rc = watch_look(w, all->count == 1 && !w->c->says_on_stderr);
        all->open -= w->outcome != GOES_ON;
        all->failed += w->outcome == FAILED;
    }
    if (all->count) prefetch_clear(&all->watches->c->prefetch);
    return all->rc || !all->open;
}

int service_watch_end(struct service_watch *all) {
    int rc = all->rc ? all->rc : all->failed > 0;
    free(all);
    return rc;
}

/* A rejected step is reported by its own error, which says what has changed. */
static void early_end_report(const struct service_client *c, const struct waiting *how, int rc) {
    const char *undone = c->undone ? c->undone : how->hooks.undone ? how->hooks.undone(how->hooks.ctx) : NULL;
    if (rc < 0 && (rc != ERR_NO_QUORUM || c->err.cause == ERR_CAUSE_DISK_FULL || !c->sent)) return;
    if (undone)
        fprintf(stderr, "conclave: the steps so far continue in the background, but %s; run the command again\n",
                undone);
    else
        fputs("conclave: the change was accepted and continues in the background; check progress with conclave ps\n",
              stderr);
}

int service_wait(struct service_client *c, const struct waiting *how, const struct awaited *services, size_t count) {
    struct service_watch *all = service_watch_begin(c, how, services, count);
    interrupt_catch();
    while (!interrupted() && !service_watch_poll(all))
        interrupt_sleep_ms(LOOK_MS);
    bool open = all->open > 0;
    int rc = service_watch_end(all);
    if (open) early_end_report(c, how, rc);
    return open && interrupted() ? EXIT_INTERRUPTED : rc;
}
