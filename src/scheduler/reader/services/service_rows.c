/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/service_rows.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "scheduler/reader/backups/backup_rows.h"
#include "scheduler/reader/services/copy_rows.h"
#include "scheduler/reader/demand.h"
#include "scheduler/reader/drills/survey.h"
#include "scheduler/reader/services/diagnosis.h"
#include "scheduler/reader/volumes/point_rows.h"
#include "scheduler/state/volumes/host_paths.h"
#include "scheduler/state/networks.h"
#include "scheduler/reader/machines.h"
#include "scheduler/reader/proxy/routing.h"
#include "scheduler/reader/services/order_reasons.h"
#include "scheduler/reader/services/pull_reasons.h"
#include "scheduler/reader/services/service_past.h"
#include "scheduler/reader/shares.h"
#include "scheduler/reader/volumes/volume_rows.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/services/deployments.h"
#include "scheduler/state/services/stacks.h"
#include "services/body/compose.h"
#include "services/body/conceal.h"
#include "services/proxy/urls.h"
#include "services/spec/spec_failover.h"
#include "wire/prometheus.h"

#define LISTED_SLOTS 10000 /* in the list of all services */

/* ---- the row of a service ---- */

static void deployment_write(struct json_writer *w, const struct state *state, const struct diagnosis *d) {
    const struct service *s = d->service;
    const struct version *from = state_version(state, s->previous);
    for (const struct version *v = NULL; !s->previous && (v = service_version_after(s, v));)
        if (v->number != s->version && (v->slots || v->old_slots)) from = v;
    member_object(w, "deployment");
    member_u64(w, "to", state_version(state, s->version)->ordinal);
    if (from) member_u64(w, "from", from->ordinal);
    member_u64(w, "done", d->updated);
    member_u64(w, "replacing", s->replacing);
    if (d->stuck) member_bool(w, "stuck", true);
    if (d->failed) member_string(w, "failure", d->failed->failure);
    json_end_object(w);
}

static void schedule_write(struct json_writer *w, const struct service *job,
                           const Conclave__Services__Schedule *schedule) {
    if (schedule->cron) member_string(w, "cron", schedule->cron);
    if (schedule->zone) member_string(w, "zone", schedule->zone);
    if (job->next_due && job->next_due < INT64_MAX / 1000) member_u64(w, "next_due_wall_ms", job->next_due * 1000);
    if (job->unknown_from && job->unknown_from <= job->unknown_until) {
        member_u64(w, "unknown_from_wall_ms", job->unknown_from * 1000);
        member_u64(w, "unknown_until_wall_ms", job->unknown_until * 1000);
    }
    if (job->slot_count) run_write(w, "last_run", service_slot_last(job));
}

static void texts_write(struct json_writer *w, const char *key, char *const *texts, size_t count) {
    member_array(w, key);
    for (size_t i = 0; i < count; i++)
        json_string(w, texts[i]);
    json_end_array(w);
}

static void networks_write(struct json_writer *w, const struct state *state, const struct service *s) {
    const Conclave__Services__Spec *spec = state_version(state, s->version)->parsed;
    if (!spec->n_networks) return;
    member_ipv4(w, "virtual_address", service_address(state, spec->stack, s->name));
    texts_write(w, "networks", spec->networks, spec->n_networks);
    texts_write(w, "public_ports", spec->public_ports, spec->n_public_ports);
}

static void urls_write(struct json_writer *w, const struct view *view, const struct service *s) {
    if (!view->routing || !spec_is_proxied(state_version(view->state, s->version)->parsed)) return;
    const struct site *site = routing_site(view->routing, s);
    struct proxy_urls urls = {0};
    site_urls_add(site, &urls);
    member_array(w, "urls");
    for (size_t i = 0; i < urls.count; i++)
        json_string(w, urls.items[i]);
    json_end_array(w);
}

static void stack_write(struct json_writer *w, const struct state *state, const struct version *version) {
    const struct policy *policy = &version->policy;
    member_string(w, "stack", version->parsed->stack);
    member_string(w, "stack_service", version->parsed->stack_service);
    const char *phase = stack_phase_name(state, version_role(state, version), version->parsed->stack);
    if (phase) member_string(w, "stack_phase", phase);
    if (version->parsed->one_off) member_string(w, "one_off_of", version->parsed->one_off->service);
    if (version->parsed->global) member_bool(w, "global", true);
    member_array(w, "volumes");
    for (uint32_t i = 0; i < policy->mount_count; i++)
        if (!is_host_path(policy->mounts[i].name)) json_string(w, policy->mounts[i].name);
    json_end_array(w);
    if (!state_keeps_paths(state)) return;
    member_array(w, "host_paths");
    for (uint32_t i = 0; i < policy->mount_count; i++)
        if (is_host_path(policy->mounts[i].name)) json_string(w, policy->mounts[i].name);
    json_end_array(w);
    member_bool(w, "knows_paths", version->knows_paths || !spec_has_host_paths(version->parsed));
    if (service_created_at_level_4(state_service(state, version->service))) member_u64(w, "created_level", 4);
}

static void row_write(struct json_writer *w, const struct view *view, const struct diagnosis *d, bool with_notes) {
    static const struct misfits none;
    const struct state *state = view->state;
    const struct service *s = d->service;
    const struct version *wanted = state_version(state, s->version);
    json_begin_object(w);
    member_string(w, "name", s->name);
    member_string(w, "role", service_role(state, s));
    member_u64(w, "count", d->count);
    member_u64(w, "running", d->running);
    member_u64(w, "ready", d->ready);
    if (d->unconfirmed) member_u64(w, "unconfirmed", d->unconfirmed);
    if (d->unreachable) member_u64(w, "unreachable", d->unreachable);
    member_string(w, "status", d->status);
    member_bool(w, "trouble", d->health.trouble);
    member_text(w, "reason", &d->reason);
    if (d->reason_code) member_string(w, "reason_code", d->reason_code);
    if (d->unbalanced) member_bool(w, "unbalanced", true);
    member_array(w, "avoids");
    for (unsigned i = 0; i < d->avoidance.count; i++)
        json_string(w, d->avoidance.agents[i]->hostname);
    json_end_array(w);
    if (d->witness) member_string(w, "reason_task", d->witness->id);
    member_u64(w, "revision", s->revision);
    member_u64(w, "version", wanted->ordinal);
    member_string(w, "phase", service_phase_name(s->phase));
    member_bool(w, "stopped", s->stopped);
    member_bool(w, "job", s->job);
    spec_command_write(w, wanted->parsed);
    if (wanted->parsed->image) member_string(w, "image", wanted->parsed->image);
    if (*wanted->digest) member_string(w, "digest", wanted->digest);
    if (*s->source) member_string(w, "source", s->source);
    if (with_notes && *s->shown_notes) member_string(w, "shown_notes", s->shown_notes);
    if (wanted->parsed->stack) stack_write(w, state, wanted);
    networks_write(w, state, s);
    urls_write(w, view, s);
    if (wanted->policy.lease_ms) member_u64(w, "lease_ms", wanted->policy.lease_ms);
    member_string(w, "framework", state_framework(state, s->framework)->id);
    member_u64(w, "created_wall_ms", s->created_wall_ms);
    member_u64(w, "changed_wall_ms", s->changed_wall_ms);
    order_write(w, state, s);
    prepulls_write(w, view, s);
    if (d->port_problem.len) member_text(w, "port_problem", &d->port_problem);
    if (d->port_pending) member_bool(w, "port_pending", true);
    if (s->phase != SERVICE_STEADY) deployment_write(w, state, d);
    misfits_write(w, d->misfits ? d->misfits : &none);
    if (s->job) schedule_write(w, s, wanted->parsed->schedule);
    json_end_object(w);
}

/* ---- lists ---- */

struct listing { /* the services that a question is about, the troubled ones first */
    struct diagnosis *items;
    size_t count, troubled;
    bool of_source;
};

static int listing_order(const void *left, const void *right) {
    const struct diagnosis *a = left, *b = right;
    return a->health.trouble != b->health.trouble ? b->health.trouble - a->health.trouble
                                                  : strverscmp(a->service->name, b->service->name);
}

static struct listing listing_make(struct json_writer *w, const struct question *q, const struct view *view) {
    struct listing l = {.items = malloc((state_service_count(view->state) + 1) * sizeof *l.items)};
    int64_t budget = DIAGNOSIS_BUDGET;
    l.of_source = *q->source != '\0';
    if (!l.items) {
        view_fail(w);
        return l;
    }
    for (const struct service *s = NULL; view_goes_on(view, w) && (s = question_service_after(q, view->state, s));) {
        diagnose(view, s, &budget, &l.items[l.count]);
        l.troubled += l.items[l.count++].health.trouble;
    }
    qsort(l.items, l.count, sizeof *l.items, listing_order);
    return l;
}

static void listing_done(struct listing *l) {
    for (size_t i = 0; i < l->count; i++)
        diagnosis_done(&l->items[i]);
    free(l->items);
}

static void listing_rows(struct json_writer *w, const struct view *view, const struct listing *l, struct page page) {
    member_array(w, "services");
    for (size_t i = 0; i < l->count; i++)
        if (page_takes(&page)) row_write(w, view, &l->items[i], l->of_source);
    json_end_array(w);
    member_u64(w, "left_out", page.left_out);
}

static void listing_copies(struct json_writer *w, const struct view *view, const struct listing *l,
                           struct page services, struct page slots) {
    member_array(w, "copies");
    for (size_t i = 0; i < l->count; i++)
        if (page_takes(&services)) copies_write(w, view, l->items[i].service, &slots);
    json_end_array(w);
    member_u64(w, "slots_left_out", slots.left_out);
}

void services_write(struct json_writer *w, const struct question *q, const struct view *view) {
    struct listing l = listing_make(w, q, view);
    listing_rows(w, view, &l, question_page(q));
    listing_copies(w, view, &l, q->copies ? question_page(q) : (struct page){0}, (struct page){.room = LISTED_SLOTS});
    listing_done(&l);
}

/* ---- one service. Its lists are empty if it was removed while the question waited for the reader. ---- */

static void version_write(struct json_writer *w, const struct view *view, const struct service *s,
                          const struct version *v) {
    const struct state *state = view->state;
    Conclave__Services__Spec spec = *v->parsed;
    Conclave__Services__App app;
    const struct task *failed = state_task(state, v->failed_task);
    const struct version *from = state_version(state, v->from);
    json_begin_object(w);
    member_u64(w, "version", v->ordinal);
    member_bool(w, "wanted", v->number == s->version);
    member_u64(w, "copies", (uint64_t)v->slots + v->old_slots);
    member_u64(w, "created_wall_ms", v->created_wall_ms);
    if (*v->failure) member_string(w, "failure", v->failure);
    if (*v->digest) member_string(w, "digest", v->digest);
    if (v->same_build) member_bool(w, "same_build", true);
    if (v->keeps_files) member_bool(w, "keeps_files", true);
    if (*v->written_files) member_string(w, "written_files", v->written_files);
    if (v->rebalance) member_bool(w, "rebalance", true);
    if (from) member_u64(w, "from", from->ordinal);
    if (failed) member_string(w, "failed_task", failed->id);
    version_user_write(w, state, v);
    if (!caller_owns_framework(view->caller, state_framework(state, s->framework)) && spec_hide_variables(&spec, &app))
        member_bool(w, "environment_hidden", true);
    json_key(w, "spec");
    compose_print(w, &(struct compose_service){.spec = &spec});
    member_message(w, "stored", &spec.base);
    json_end_object(w);
}

void service_write(struct json_writer *w, const struct question *q, const struct view *view) {
    const struct service *s = question_service_after(q, view->state, NULL);
    struct listing l = listing_make(w, q, view);
    listing_rows(w, view, &l, (struct page){.room = 1});
    listing_copies(w, view, &l, (struct page){.room = 1}, question_page(q));
    member_array(w, "versions");
    for (const struct version *v = NULL; s && view_goes_on(view, w) && (v = service_version_before(s, v));)
        version_write(w, view, s, v);
    json_end_array(w);
    if (s) service_changes_write(w, s);
    if (s && s->ticket) member_u64(w, "ticket", s->ticket);
    if (state_pins_images(view->state)) member_bool(w, "pins_images", true);
    if (state_config(view->state)->level >= DEPLOYMENTS_LEVEL) member_bool(w, "runs_deployments", true);
    listing_done(&l);
}

static int hostname_order(const void *left, const void *right) {
    const struct agent *a = *(const struct agent *const *)left, *b = *(const struct agent *const *)right;
    int order = strverscmp(a->hostname, b->hostname);
    return order ? order : (a->number > b->number) - (a->number < b->number);
}

static void verdicts_write(struct json_writer *w, const struct question *q, const struct view *view,
                           const struct misfits *misfits, const struct avoidance *avoidance, struct page *page) {
    const struct agent **sorted = calloc((size_t)misfits->machines + 1, sizeof(const struct agent *));
    size_t count = 0;
    if (!sorted) {
        view_fail(w);
        return;
    }
    for (const struct agent *a = NULL; (a = state_agent_next(view->state, a ? a->number : 0));)
        if (!agent_given_up(a) && (!q->by_agent || match_agent(a, q->agent) >= MATCH_HOST)) sorted[count++] = a;
    qsort(sorted, count, sizeof(const struct agent *), hostname_order);
    for (size_t i = 0; i < count; i++)
        if (page_takes(page)) misfit_machine_write(w, view, misfits, sorted[i], avoidance_has(avoidance, sorted[i]));
    free(sorted);
}

void why_write(struct json_writer *w, const struct question *q, const struct view *view) {
    struct listing l = listing_make(w, q, view);
    struct page page = question_page(q);
    struct misfits misfits = {0};
    if (l.count) {
        const struct diagnosis *d = l.items;
        json_key(w, "service");
        row_write(w, view, d, false);
        misfits_count(view, d->misfits ? d->misfits->version : state_version(view->state, d->service->version), false,
                      &misfits);
    }
    member_u64(w, "fit", misfits.fit);
    misfits_write(w, &misfits);
    member_array(w, "machines");
    if (l.count) verdicts_write(w, q, view, &misfits, &l.items->avoidance, &page);
    json_end_array(w);
    member_u64(w, "left_out", page.left_out);
    listing_done(&l);
}

/* ---- the overview ---- */

static void masters_write(struct json_writer *w, const struct soft *soft) {
    member_u64(w, "master", soft->node);
    member_u64(w, "leader", soft->leader);
    member_array(w, "masters");
    for (unsigned i = 0; i < soft->member_count; i++) {
        json_begin_object(w);
        member_u64(w, "id", soft->members[i].id);
        member_string(w, "http", soft->members[i].http);
        json_end_object(w);
    }
    json_end_array(w);
}

void overview_write(struct json_writer *w, const struct question *q, const struct view *view) {
    struct listing l = listing_make(w, q, view);
    struct state_counts counts;
    char position[24];
    state_counts(view->state, &counts);
    (void)snprintf(position, sizeof position, "%" PRIu64, view->index);
    member_string(w, "cluster", state_cluster_name(view->state));
    member_u64(w, "incarnation", state_incarnation(view->state));
    member_string(w, "position", position);
    member_u64(w, "now_wall_ms", view->soft->wall_ms);
    member_bool(w, "stale", q->stale);
    masters_write(w, view->soft);
    listing_rows(w, view, &l, question_page(q));
    member_u64(w, "services_total", l.count);
    member_u64(w, "services_troubled", l.troubled);
    machines_sum_write(w, view->state);
    member_object(w, "tasks");
    member_u64(w, "live", counts.tasks_live);
    member_u64(w, "running", counts.tasks_now[TASK_RUNNING]);
    json_end_object(w);
    member_u64(w, "frameworks", counts.frameworks_connected);
    listing_done(&l);
}

/* ---- metrics ---- */

static void job_metrics_write(struct json_writer *w, const struct listing *l) {
    const char *type = "gauge";
    for (size_t i = 0; i < l->count; i++) {
        const struct service *job = l->items[i].service;
        char name[160];
        if (!job->job) continue;
        (void)snprintf(name, sizeof name, "conclave_job_last_success_timestamp_seconds{service=\"%s\"}", job->name);
        prometheus_put(w->out, name, type, "time of the last successful run; 0 if no run has succeeded",
                       (double)job->success_wall_ms / 1000);
        type = NULL;
    }
}

/* A follower lacks facts for the verdict, so it must not report a service as ready. */
static void failover_metrics_write(struct json_writer *w, const struct view *view, const struct listing *l) {
    const char *type = "gauge";
    for (size_t i = 0; view->soft->current && i < l->count; i++) {
        const struct service *s = l->items[i].service;
        char name[160];
        if (s->stopped || !spec_has_failover(state_version(view->state, s->version)->parsed)) continue;
        (void)snprintf(name, sizeof name, "conclave_service_failover_ready{service=\"%s\"}", s->name);
        prometheus_put(w->out, name, type,
                       "leader only: 0 if the service keeps its x-failover stack from surviving a lost machine",
                       l->items[i].failover_ready);
        type = NULL;
    }
}

/* Sums up the volumes that the service writes: all of its slots, each volume once. */
static uint64_t volume_bytes(const struct state *state, const struct service *s) {
    const struct policy *policy = &state_version(state, s->version)->policy;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < policy->mount_count; i++) {
        const struct volume_list *family = state_family(state, service_role(state, s), policy->mounts[i].name);
        bool again = policy_mount(policy, policy->mounts[i].name) != &policy->mounts[i];
        for (const struct volume *v = NULL; !again && (v = family_after(family, v));) {
            const struct claim *claim = volume_claim_after(v, NULL);
            while (claim && strcmp(claim->service, s->name) != 0)
                claim = volume_claim_after(v, claim);
            if (claim) bytes += v->bytes;
        }
    }
    return bytes;
}

static void use_metrics_write(struct json_writer *w, const struct state *state, const struct listing *l) {
    static const char *const metrics[][3] = {
        {"conclave_service_restarts_total", "counter", "number of copies or runs restarted after failing or exiting"},
        {"conclave_service_volume_bytes", "gauge", "disk space used by the service's writable volumes"}};
    for (size_t m = 0; m < sizeof metrics / sizeof *metrics; m++)
        for (size_t i = 0; i < l->count; i++) {
            const struct service *s = l->items[i].service;
            char name[160];
            (void)snprintf(name, sizeof name, "%s{service=\"%s\"}", metrics[m][0], s->name);
            prometheus_put(w->out, name, i ? NULL : metrics[m][1], metrics[m][2],
                           (double)(m ? volume_bytes(state, s) : s->restarts));
        }
}

void service_metrics_write(struct json_writer *w, const struct question *q, const struct view *view) {
    static const char *const gauges[][2] = {
        {"conclave_service_copies_wanted", "desired number of copies; 0 for a job"},
        {"conclave_service_copies_running", "number of running copies or job runs"},
        {"conclave_service_copies_ready", "number of copies ready to receive traffic"},
        {"conclave_service_copies_unconfirmed", "number of running copies on unresponsive or stalled agents"},
        {"conclave_service_trouble", "1 if the service needs attention; see conclave ps"},
        {"conclave_service_updating", "1 while an update or rollback is in progress"},
        {"conclave_service_version", "desired service version"}};
    struct listing l = listing_make(w, q, view);
    for (size_t g = 0; g < sizeof gauges / sizeof *gauges; g++)
        for (size_t i = 0; i < l.count; i++) {
            const struct diagnosis *d = &l.items[i];
            const struct service *s = d->service;
            const uint64_t values[] = {s->stopped ? 0 : d->count,
                                       d->running,
                                       d->ready,
                                       d->unconfirmed,
                                       d->health.trouble,
                                       s->phase != SERVICE_STEADY,
                                       state_version(view->state, s->version)->ordinal};
            char name[160];
            (void)snprintf(name, sizeof name, "%s{service=\"%s\"}", gauges[g][0], s->name);
            prometheus_put(w->out, name, i ? NULL : "gauge", gauges[g][1], (double)values[g]);
        }
    use_metrics_write(w, view->state, &l);
    job_metrics_write(w, &l);
    failover_metrics_write(w, view, &l);
    volume_metrics_write(w, view);
    point_metrics_write(w, view);
    backup_metrics_write(w, view);
    drill_metrics_write(w, view);
    demand_metrics_write(w, q, view);
    role_metrics_write(w, view);
    listing_done(&l);
}
