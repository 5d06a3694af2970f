/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/restarts.h"

#include <stdio.h>
#include <string.h>

#include "cli/service/notes/note_filter.h"
#include "services/spec/spec_order.h"

/* The masters record a creation from feature level 3 on. */
static bool may_be_older(const ServiceView *view) {
    return view->n_changes == 0 || strcmp(view->changes[view->n_changes - 1]->action, "create") != 0;
}

void restarts_keep(const struct service_client *c, struct compose_service *service, const ServiceView *before) {
    Conclave__Services__Spec *spec = service->spec, *stored = service_wanted(before).spec, older = *spec;
    Conclave__Services__Schedule schedule;
    const Conclave__Catalog__Run *run = before->services[0]->last_run;
    bool has_run = spec_is_off(spec) && !spec_is_off(stored) && run && !strcmp(run->result, "finished");
    if (!may_be_older(before) || !(has_run || (service->restart_implied && !stored->restart))) return;
    if (has_run) {
        schedule = *spec->schedule;
        schedule.has_off = schedule.off = false;
        older.schedule = &schedule;
    } else {
        older.restart = NULL;
    }
    if (specs_differ(&older, stored)) return;
    if (has_run)
        *spec->schedule = schedule;
    else
        spec->restart = NULL;
    service_note(
        c, "%s: %s", service->name,
        has_run ? "the job ran despite having 0 replicas; to prevent further runs, update the job once the cluster "
                  "is at feature level 3"
                : "after its next update, the service will also restart on exit status 0, as in Swarm; set "
                  "restart: on-failure to keep the current behavior");
}

static void level_note(const struct compose_service *service, const ServiceView *now) {
    if (!spec_is_off(service_wanted(now).spec))
        fprintf(stderr,
                "conclave: note: %s: below feature level 3, a job runs even if it has 0 replicas; see conclave upgrade "
                "check\n",
                service->name);
}

struct ended_copies restarts_count_ended(const ServiceView *view) {
    struct ended_copies ended = {0};
    const ServiceRow *s = view ? view->services[0] : NULL;
    for (size_t i = 0; s && s->stack && !s->job && !s->stopped && !s->deployment && i < view->n_copies; i++) {
        const char *status = view->copies[i]->status;
        if (view->copies[i]->slot > s->count) continue;
        ended.finished += !strcmp(status, "finished");
        ended.unsuccessful += !strcmp(status, "failed") || !strcmp(status, "lost") || !strcmp(status, "cancelled");
    }
    return ended;
}

static uint64_t newest_run(const ServiceView *job) {
    return job->n_copies ? job->copies[0]->slot : 0;
}

int restarts_run_ensure(struct service_client *c, const ServiceView *before) {
    ServiceView *now = NULL;
    uint64_t version;
    if (!spec_is_awaited(service_wanted(before).spec)) return 0;
    int rc = service_look(c, before->services[0]->name, &c->arena, &now);
    if (rc || !now || newest_run(now) != newest_run(before)) return rc;
    const Conclave__Services__Spec *spec = service_wanted(now).spec;
    const char *status = now->services[0]->status;
    bool failed = !strcmp(status, "failed") || !strcmp(status, "cancelled");
    if (!failed || !spec_is_awaited(spec) || spec_is_off(spec)) return 0;
    return service_send(c, &(struct service_change){CHANGE_RUN, .before = now}, &version);
}

/* A put repeats no run of a version that has once succeeded. */
static bool has_ended_badly(const ServiceView *view) {
    const Conclave__Catalog__Run *run = view ? view->services[0]->last_run : NULL;
    return run && (!strcmp(run->result, "failed") || !strcmp(run->result, "lost") || !strcmp(run->result, "cancelled"));
}

bool restarts_may_be_due(const struct service_change *put) {
    const struct ended_copies ended = restarts_count_ended(put->before);
    return has_ended_badly(put->before) || ended.finished || ended.unsuccessful;
}

int restarts_ensure(struct service_client *c, const struct service_change *put, uint64_t *version) {
    ServiceView *now = NULL;
    if (has_ended_badly(put->before) && restarts_run_ensure(c, put->before)) return c->err.code;
    const struct ended_copies ended = restarts_count_ended(put->before);
    bool off = spec_is_off(put->put->spec), due = ended.finished || ended.unsuccessful;
    int rc = off || due ? service_look(c, put->put->name, &c->arena, &now) : 0;
    if (now && off) level_note(put->put, now);
    if (rc || !now || !due || now->services[0]->revision != put->before->services[0]->revision) return rc;
    return service_send(c, &(struct service_change){CHANGE_RESTART, now, .keep_build = true}, version);
}
