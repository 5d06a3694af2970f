/* SPDX-License-Identifier: Apache-2.0
 * Carries out the plan of `up` one request at a time, for masters below feature level 6. If this client ends early,
 * the remaining steps are not taken, so it says which those are. */
#include "base/check.h"
#include "base/clock.h"
#include "base/exit_status.h"
#include "base/rng.h"
#include "cli/service/down.h"
#include "cli/service/restarts.h"
#include "cli/service/run_once.h"
#include "cli/service/up_private.h"
#include "cli/term/interrupt.h"
#include "cli/term/plain.h"
#include "services/spec/spec_options.h"
#include "services/spec/spec_order.h"

#define START_CHECK_MS      120000 /* for all services, including their pulls */
#define START_CHECK_POLL_MS 100

/* ---- checks ---- */

/* The plan checks a single service without the dependencies of the others, and without its new secrets. */
static int staged_check(struct up *u) {
    uint64_t versions[COMPOSE_FILE_SERVICES];
    bool together;
    int rc = u->plan_only ? 0 : values_apply(u->client, &u->values);
    return rc || !u->count ? rc : service_send_all(u->client, u->changes, u->count, versions, &together);
}

static int values_stage(struct up *u) {
    if (up_stale_plan_retry(u, staged_check(u), staged_check) == 0) return 0;
    return err_wrap(&u->client->err, "%s was changed", u->client->ticket ? "nothing" : "no service");
}

/* What a machine lacks may still be created by another service of the deployment. */
static bool check_has_failed(const struct up *u, const struct compose_service *service,
                             const Conclave__Images__Pull *result) {
    if (result->state != CONCLAVE__IMAGES__PULL_STATUS__STATE__UNFIT)
        return result->state == CONCLAVE__IMAGES__PULL_STATUS__STATE__FAILED;
    for (size_t i = 0; i < u->count; i++)
        if (u->changes[i].put != service && spec_may_change_host(u->changes[i].put->spec)) return false;
    return true;
}

/* Returns ERR_BUSY while the check runs. A rejected request passes, because older masters have no such check. */
static int start_check_poll(struct up *u, const struct compose_service *service, uint32_t attempt) {
    struct service_client *c = u->client;
    const Conclave__Images__Pull *result = NULL;
    struct arena lasting = c->arena;
    int rc = 0;
    arena_init(&c->arena, CLIENT_ANSWER_MAX);
    const struct api_call *call = API_JSON(pull_service_image, service_json(c, service), &result, .name = service->name,
                                           .attempt = attempt, .ticket = c->ticket, .check = true);
    if (service_post(c, call, NULL)) {
        c->err = (struct err){0};
    } else if (result->state == CONCLAVE__IMAGES__PULL_STATUS__STATE__PULLING) {
        rc = ERR_BUSY;
    } else if (check_has_failed(u, service, result) && result->message) {
        text_plain(result->message);
        service_warn("%s: %s", service->name, result->message);
        rc = err_set(&c->err, ERR_IO, "no service was changed, because the new copy of %s cannot start", service->name);
    }
    arena_done(&c->arena);
    c->arena = lasting;
    return rc;
}

static int starts_check(struct up *u) {
    uint64_t deadline_ms = clock_mono_ms() + START_CHECK_MS;
    uint32_t attempt;
    if (u->plan_only || u->no_start || !u->client->ticket) return 0;
    random_bytes(&attempt, sizeof attempt);
    for (size_t i = 0; i < u->count; i++) {
        const struct compose_service *s = u->changes[i].put;
        bool starts = s->spec->schedule ? !s->spec->schedule->cron && !spec_is_off(s->spec) : !s->has_count || s->count;
        if (!starts || !s->spec->image || (u->changes[i].before && u->keeps_version[i])) continue;
        int rc;
        while ((rc = start_check_poll(u, s, attempt)) == ERR_BUSY && !interrupted()) {
            if (clock_mono_ms() >= deadline_ms) return 0;
            interrupt_sleep_ms(START_CHECK_POLL_MS);
        }
        if (interrupted()) return EXIT_INTERRUPTED;
        if (rc) return rc;
    }
    return 0;
}

/* ---- changes ---- */

static bool is_put(const struct up *u, size_t i) {
    return !u->runs_once[i] && !u->is_skipped[i];
}

/* Whether a put is sent for the service at `first`, or for a later one. */
static bool has_puts(const struct up *u, size_t first) {
    for (size_t i = first; i < u->count; i++)
        if (is_put(u, i)) return true;
    return false;
}

static int orphans_treat(struct up *u) {
    if (u->orphans.before.count == 0) return 0;
    deployment_announce(&u->deployment, has_puts(u, 0), NULL, 0);
    int rc = orphans_remove(u->project, &u->waiting, &u->orphans.before);
    return rc ? rc : values_plan_renew(u->client, &u->values);
}

/* The plain services must have ended before the stack's write their volumes, even with --detach. */
static int plain_end(struct up *u) {
    const struct waiting how = {.ms = u->waiting.ms};
    int rc = services_remove(u->client, &how, u->project->plain_source, u->plain.services, u->plain.count, false);
    if (rc == 0) rc = take_over_volumes(u->project);
    if (rc) fprintf(stderr, "conclave: the stack has not been created yet; run the command again\n");
    return rc;
}

static int puts_send_together(struct up *u) {
    struct service_change *puts = arena_alloc(&u->client->arena, u->count * sizeof *puts);
    uint64_t versions[COMPOSE_FILE_SERVICES] = {0};
    size_t count = 0;
    bool together;
    CHECK(puts);
    for (size_t i = 0; i < u->count; i++)
        if (is_put(u, i)) puts[count++] = u->changes[i];
    int rc = count ? service_send_all(u->client, puts, count, versions, &together) : 0;
    for (size_t i = 0, sent = 0; i < u->count; i++)
        if (is_put(u, i)) u->versions[i] = versions[sent++];
    return rc;
}

static int changes_make(struct up *u) {
    struct service_client *c = u->client;
    if (values_apply(c, &u->values)) return c->err.code;
    for (size_t i = 0; i < u->count; i++) {
        u->changes[i].dry_run = false;
        u->changes[i].shown_notes = note_filter_result(&u->notes);
    }
    deployment_announce(&u->deployment, false, u->orphans.after.items, u->orphans.after.count);
    if (u->together) return puts_send_together(u);
    for (size_t i = 0; i < u->count; i++) {
        deployment_announce(&u->deployment, has_puts(u, i + 1), u->orphans.after.items, u->orphans.after.count);
        if (is_put(u, i) && service_send(c, &u->changes[i], &u->versions[i]))
            return err_wrap(&c->err, "failed on %s after processing %zu of %zu services", u->changes[i].put->name, i,
                            u->count);
    }
    return 0;
}

/* A put that starts nothing still gives the service the ticket, and commits its staged image. */
static int skipped_claim(struct up *u, size_t i) {
    struct service_client *c = u->client;
    const struct api_args *deployment = c->deployment;
    ServiceView *now = NULL;
    u->versions[i] = u->changes[i].before->services[0]->version;
    int rc = c->ticket ? service_look(c, u->services[i]->name, &c->arena, &now) : 0;
    if (rc || !now) return rc;
    const struct service_change put = {CHANGE_PUT, now, u->services[i], .checked = true, .no_start = true};
    struct api_args claim = {.ticket = c->ticket, .claim = deployment->claim};
    if (!u->names.count || up_names(u, u->services[i])) claim.commit = deployment->commit;
    c->deployment = &claim;
    rc = service_send(c, &put, &u->versions[i]);
    c->deployment = deployment;
    return rc;
}

static int services_switch(struct up *u) {
    struct service_client *c = u->client;
    int rc = orphans_treat(u);
    if (rc == 0) rc = values_apply(c, &u->values);
    if (rc == 0 && u->plain.count) rc = plain_end(u);
    if (rc == 0) rc = up_stale_plan_retry(u, changes_make(u), changes_make);
    for (size_t i = 0; i < u->count && rc == 0; i++) {
        if (u->is_skipped[i])
            rc = skipped_claim(u, i);
        else if (!u->no_start)
            rc = u->runs_once[i] ? run_once_apply(c, &u->changes[i], &u->versions[i])
                                 : restarts_ensure(c, &u->changes[i], &u->versions[i]);
        u->awaited[i] = (struct awaited){.name = u->services[i]->name, .version = u->versions[i]};
    }
    return rc;
}

int up_sequence(struct up *u) {
    struct service_client *c = u->client;
    bool is_risky = u->checks_starts || u->orphans.before.count || u->plain.count || u->protection.takes_snapshot;
    int rc = u->checks_starts || (c->ticket && (is_risky || u->project->as_compose)) ? values_stage(u) : 0;
    if (rc == 0 && is_risky) rc = starts_check(u);
    if (rc == 0 && !u->plan_only) rc = protection_snapshots_take(u->project, &u->protection);
    if (rc == 0 && !u->plan_only) rc = protection_settings_store(u->project, &u->protection);
    if (rc == 0 && u->hooks.prepare) rc = u->hooks.prepare(u->hooks.ctx);
    c->undone = "the new definitions were not submitted";
    if (rc == 0 && u->hooks.run) rc = u->hooks.run(u->hooks.ctx);
    if (rc == 0 && !u->plan_only) rc = services_switch(u);
    c->undone = NULL;
    if (rc) values_withdraw(c, &u->values);
    return rc;
}
