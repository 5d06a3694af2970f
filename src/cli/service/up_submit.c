/* SPDX-License-Identifier: Apache-2.0
 * Turns the plan of `up` into one intent, which the leader carries out. */
#include <string.h>

#include "base/exit_status.h"
#include "cli/service/down.h"
#include "cli/service/restarts.h"
#include "cli/service/up_private.h"

static void options_describe(struct up *u) {
    const struct api_args *args = u->client->deployment;
    const struct service_change *put = u->changes;
    Conclave__Deployments__Intent *m = &u->intent.message;
    m->has_atomic = m->atomic = args->atomic;
    m->has_claim = m->claim = args->claim;
    m->message = (char *)args->message;
    m->commit = (char *)args->commit;
    m->repository = (char *)args->repository;
    m->directory = (char *)args->directory;
    m->has_adopt = m->adopt = u->client->adopts;
    m->has_no_deps = m->no_deps = put->no_deps;
    m->has_no_start = m->no_start = put->no_start;
    m->has_no_fallback = m->no_fallback = put->no_fallback;
    m->has_take_route = m->take_route = put->take_route;
    m->has_check_starts = m->check_starts = u->checks_starts;
    m->has_wait_ms = u->waiting.ms != 0;
    m->wait_ms = u->waiting.ms;
    m->shown_notes = (char *)note_filter_result(&u->notes);
    protection_describe(&u->protection, &u->intent);
}

static void service_describe(struct up *u, size_t i) {
    const struct service_change *change = &u->changes[i];
    const struct compose_service *put = change->put;
    IntentService *s = intent_add(&u->intent, put->name, change->before);
    if (u->runs_once[i]) {
        s->action = u->no_start ? NULL : (char *)"retry";
        s->has_count = s->action && put->has_count && !change->before->services[0]->global;
        s->count = put->count;
        return;
    }
    s->has_if_revision = s->has_unchanged = true;
    s->unchanged = u->keeps_version[i];
    s->definition = (char *)service_json(u->client, put);
    s->has_pull = s->pull = change->pull;
    s->digest = (char *)put->digest;
    s->has_no_start = s->no_start = u->is_skipped[i];
    if (!u->is_skipped[i] && !u->no_start && restarts_may_be_due(change)) s->action = (char *)"rerun";
}

static void removals_describe(struct up *u) {
    for (size_t i = 0; i < u->orphans.before.count + u->plain.count; i++) {
        bool is_plain = i >= u->orphans.before.count;
        IntentService *s = intent_add(
            &u->intent, is_plain ? u->plain.services[i - u->orphans.before.count] : u->orphans.before.items[i], NULL);
        s->has_remove = s->remove = true;
    }
    for (size_t i = 0; i < u->orphans.after.count; i++) {
        IntentService *s = intent_add(&u->intent, u->orphans.after.items[i], NULL);
        s->has_replace = s->replace = true;
    }
}

/* The definitions name the versions that the secrets get, so those are uploaded first. */
static int intent_send(struct up *u) {
    struct service_client *c = u->client;
    struct intent *intent = &u->intent;
    intent_done(intent);
    intent_init(intent, c, u->project->source);
    intent->message.has_no_snapshot = intent->message.no_snapshot = true; /* The plan has named them. */
    int rc = u->hooks.prepare ? u->hooks.prepare(u->hooks.ctx) : 0;
    if (rc == 0 && values_differ(&u->values)) rc = intent_open(intent);
    if (rc == 0) rc = values_apply(c, &u->values);
    if (rc) {
        intent_cancel(intent, NULL);
        return rc;
    }
    options_describe(u);
    for (size_t i = 0; i < u->count; i++)
        service_describe(u, i);
    removals_describe(u);
    if (u->hooks.describe) u->hooks.describe(u->hooks.ctx, intent);
    rc = intent_submit(intent);
    if (rc && !c->sent) intent_cancel(intent, NULL);
    return rc;
}

static int intent_run(struct up *u) {
    int rc = intent_send(u);
    if (rc == 0 && u->hooks.watch) rc = u->hooks.watch(u->hooks.ctx, &u->intent);
    return rc ? rc : intent_await(&u->intent, DEPLOY_DEPLOYING);
}

int up_submit(struct up *u) {
    struct service_client *c = u->client;
    const struct waiting until_gone = {.ms = u->waiting.ms};
    int rc = u->plain.count ? take_over_volumes(u->project) : 0;
    if (rc == 0) rc = up_stale_plan_retry(u, intent_run(u), intent_run);
    for (size_t i = 0; rc == 0 && i < u->count; i++) {
        const ServiceView *before = u->changes[i].before;
        const char *name = u->services[i]->name;
        u->awaited[i] = (struct awaited){
            .name = name, .version = intent_version(&u->intent, name, before ? before->services[0]->version : 0)};
    }
    if (rc == 0)
        rc = removals_await(c, &until_gone, u->orphans.before.items, u->orphans.before.views, u->orphans.before.count);
    if (rc == 0) rc = removals_await(c, &until_gone, u->plain.services, NULL, u->plain.count);
    return rc;
}
