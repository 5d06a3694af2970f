/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/question.h"

#include <stdlib.h>
#include <string.h>

#include "scheduler/frameworks/events.h"
#include "scheduler/planner/weight.h"
#include "scheduler/reader/proxy/routing.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/points/points.h"
#include "services/spec/spec_failover.h"

#define SHORT_ROWS   100   /* written; a row of an agent or task has some 650 bytes */
#define SHORT_PASSED 20000 /* looked at, and mostly left out */
#define APP_ROWS     20    /* that the definition of an app costs */
#define COMPARED     20    /* a record whose texts are compared costs as much as so many that are only passed */

void question_restrict(struct question *q, const struct caller *caller) {
    q->restricted = !caller_may(caller, RIGHT_ADMIN);
    if (q->restricted) caller_init(&q->caller, caller_may(caller, RIGHT_RUN) ? caller->name : "", caller->rights);
    if (caller_is_job(caller)) q->caller = *caller;
}

const struct caller *question_caller(const struct question *q) {
    return q->restricted ? &q->caller : &caller_unchecked;
}

static bool caller_same(const struct caller *a, const struct caller *b) {
    if (a->job.batch != b->job.batch || a->job.identity != b->job.identity) return false;
    return !strcmp(a->name, b->name) && !strcmp(a->rights, b->rights);
}

static bool batch_same(const struct batch_question *a, const struct batch_question *b) {
    if (memcmp(a->failing, b->failing, sizeof a->failing) != 0) return false;
    return a->number == b->number && a->place == b->place && a->state == b->state && a->brief == b->brief &&
           a->shunned == b->shunned && a->shunned_agent == b->shunned_agent && !strcmp(a->name, b->name);
}

bool question_same(const struct question *a, const struct question *b) {
    if (!caller_same(question_caller(a), question_caller(b))) return false;
    if (a->drill_kind != b->drill_kind || a->details != b->details) return false;
    if (a->for_own_proxy != b->for_own_proxy || memcmp(&a->trials, &b->trials, sizeof a->trials) != 0) return false;
    if (a->form != b->form || a->encoding != b->encoding || !batch_same(&a->batch, &b->batch)) return false;
    return a->kind == b->kind && a->by_agent == b->by_agent && a->by_framework == b->by_framework &&
           a->by_task == b->by_task && a->find == b->find && a->ascending == b->ascending && a->live == b->live &&
           a->offset == b->offset && a->limit == b->limit && !strcmp(a->agent, b->agent) &&
           !strcmp(a->framework, b->framework) && !strcmp(a->task, b->task) && !strcmp(a->search, b->search) &&
           a->order == b->order && !strcmp(a->service, b->service) && a->sort == b->sort && a->copies == b->copies &&
           a->stale == b->stale && a->without_machines == b->without_machines && !strcmp(a->volume, b->volume) &&
           !strcmp(a->role, b->role) && !strcmp(a->source, b->source) && !strcmp(a->zone, b->zone) &&
           !memcmp(&a->apps, &b->apps, sizeof a->apps);
}

bool question_finds(const struct question *q, const char *text) {
    return !*q->search || strcasestr(text, q->search);
}

static bool service_asked(const struct question *q, const struct state *state, const struct service *s) {
    if (!caller_sees_framework(question_caller(q), state_framework(state, s->framework))) return false;
    if (*q->role && strcmp(service_role(state, s), q->role) != 0) return false;
    const char *stack = *q->source ? state_version(state, s->version)->parsed->stack : NULL;
    if (*q->source && strcmp(stack ? stack : s->source, q->source) != 0) return false;
    return (q->sort == SORT_ALL || s->job == (q->sort == SORT_JOBS)) && question_finds(q, s->name);
}

const struct service *question_service_after(const struct question *q, const struct state *state,
                                             const struct service *service) {
    if (*q->service) {
        const struct service *named = service ? NULL : state_service_by_name(state, q->service);
        return named && service_asked(q, state, named) ? named : NULL;
    }
    while ((service = state_service_next(state, service ? service->number : 0)))
        if (service_asked(q, state, service)) break;
    return service;
}

struct page question_page(const struct question *q) {
    return (struct page){.skip = q->offset, .room = q->limit};
}

bool page_takes(struct page *page) {
    if (page->skip) {
        page->skip--;
        return false;
    }
    if (page->room == 0) {
        page->left_out++;
        return false;
    }
    page->room--;
    return true;
}

static int number_order(const void *a, const void *b) {
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static enum match match_id(const char *id, const char *text) {
    size_t len = strlen(text);
    if (strncmp(id, text, len) != 0) return MATCH_NONE;
    return id[len] ? MATCH_BEGINS : MATCH_ID;
}

static bool is_on_host(const struct agent *agent, const char *text) {
    char address[256];
    (void)address_split(agent->http, address);
    return !strcmp(agent->hostname, text) || !strcmp(address, text);
}

enum match match_agent(const struct agent *agent, const char *text) {
    enum match match = match_id(agent->id, text);
    return match < MATCH_HOST && is_on_host(agent, text) ? MATCH_HOST : match;
}

enum match match_framework(const struct framework *framework, const char *text) {
    enum match match = match_id(framework->id, text);
    return match == MATCH_NONE && !strcmp(framework->name, text) ? MATCH_BEGINS : match;
}

/* The tasks of one id: the index has the newest, and the others are completed. So a million live ones do not matter. */
static size_t tasks_named(const struct question *q, const struct state *state, const struct framework *f,
                          uint64_t *ret) {
    const struct task *newest = state_task_by_id(state, f->number, q->task);
    size_t n = 0;
    if (executor_id_of(q->task) || (newest && !caller_sees_task(question_caller(q), state, newest))) return 0;
    if (newest && !(q->live && newest->completed)) ret[n++] = newest->number;
    for (const struct task *t = framework_completed_first(f); t && !q->live; t = framework_completed_after(f, t))
        if (t != newest && !strcmp(t->id, q->task) && caller_sees_task(question_caller(q), state, t))
            ret[n++] = t->number;
    return n;
}

uint64_t *question_tasks(const struct question *q, const struct state *state, size_t *ret_count) {
    const struct framework *only = q->by_framework ? state_framework_by_id(state, q->framework) : NULL;
    struct state_counts counts;
    state_counts(state, &counts);
    uint64_t *ret = malloc((counts.tasks_live + counts.tasks_completed + 1) * sizeof *ret);
    size_t n = 0;
    *ret_count = 0;
    if (!ret || (q->by_framework && !only)) return ret;
    bool whole_id = false; /* The id of a completed task is no prefix, or killing web-1 twice would hit web-10. */
    if (q->by_task) {
        for (const struct framework *f = NULL; (f = state_framework_next(state, f ? f->number : 0));) {
            if ((only && f != only) || !caller_sees_framework(question_caller(q), f)) continue;
            n += tasks_named(q, state, f, ret + n);
            if (state_task_by_id(state, f->number, q->task)) whole_id = true;
        }
        qsort(ret, n, sizeof *ret, number_order);
    }
    if (!q->by_task || (q->find && n == 0 && !whole_id)) {
        for (const struct task *t = NULL; (t = state_task_next(state, t ? t->number : 0));)
            if ((!only || t->framework == only->number) && !(q->live && t->completed) &&
                (!q->by_task || match_id(t->id, q->task) != MATCH_NONE) &&
                caller_sees_task(question_caller(q), state, t))
                ret[n++] = t->number;
    }
    *ret_count = n;
    return ret;
}

/* Frameworks, removed ones too, as far as SHORT_ROWS. */
static uint64_t frameworks_count(const struct state *state) {
    uint64_t n = 0;
    for (const struct framework *f = NULL; n <= SHORT_ROWS && (f = state_framework_next(state, f ? f->number : 0));)
        n++;
    return n;
}

static uint64_t roles_count(const struct state *state) {
    uint64_t n = 0;
    for (const struct role *r = NULL; n <= SHORT_ROWS && (r = state_role_next(state, r ? r->number : 0));)
        n++;
    return n;
}

/* The parts of all stocks. The caller knows that there are few agents. */
static uint64_t reserved_count(const struct state *state) {
    uint64_t n = 0;
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));)
        n += resources_count(&a->stock);
    return n;
}

/* Batches that have not ended, as far as SHORT_ROWS. */
static uint64_t open_batches_count(const struct state *state) {
    uint64_t n = 0;
    for (const struct batch *b = NULL; n <= SHORT_ROWS && (b = state_batch_next(state, b ? b->number : 0));)
        n += !batch_has_ended(b);
    return n;
}

/* What patterns add to judging a machine for that service, or else for each. The caller knows that there are few. */
static uint64_t services_weight(const struct state *state, const struct service *one) {
    uint64_t weight = 0;
    for (const struct service *s = one ? one : state_service_next(state, 0); s;
         s = one ? NULL : state_service_next(state, s->number))
        weight += judgement_weight(state_version(state, s->version)->parsed) - 1;
    return weight;
}

/* Whether the answer needs the analysis of survival/risks.h. The caller knows that it is about few services. */
static bool checks_failover(const struct question *q, const struct state *state, const struct service *one) {
    if (q->kind == QUESTION_TRAEFIK || q->kind == QUESTION_PROXY || q->kind == QUESTION_DEMAND) return false;
    for (const struct service *s = one ? one : state_service_next(state, 0); s;
         s = one ? NULL : state_service_next(state, s->number))
        if (spec_has_failover(state_version(state, s->version)->parsed)) return true;
    return false;
}

/* That analysis visits every task and volume, and each copy may need a verdict on every machine. */
static bool risks_are_short(const struct state *state, uint64_t agents) {
    struct state_counts counts;
    state_counts(state, &counts);
    if (state_service_count(state) > SHORT_ROWS) return false;
    uint64_t judgements = agents * state_slot_count(state) * (1 + services_weight(state, NULL));
    return COMPARED * (judgements + agents + counts.tasks_live + state_volume_count(state)) <= SHORT_PASSED;
}

/* Any service may have a copy that waits, and then its reason needs a verdict on every machine. */
static bool services_are_short(const struct question *q, const struct state *state, uint64_t agents) {
    const struct service *one = *q->service ? state_service_by_name(state, q->service) : NULL;
    uint64_t services = one ? 1 : state_service_count(state), slots = one ? one->slot_count : state_slot_count(state);
    if (q->kind == QUESTION_DEMAND || q->kind == QUESTION_SERVICE_METRICS) services += open_batches_count(state);
    uint64_t paged = slots < q->limit ? slots : q->limit, written = services;
    if (q->kind == QUESTION_ENDPOINTS) return paged <= SHORT_ROWS && slots <= SHORT_PASSED;
    if (q->kind == QUESTION_TARGETS) return services + slots <= SHORT_ROWS;
    if (q->kind == QUESTION_APPS) return APP_ROWS * services + slots <= SHORT_ROWS;
    if (q->kind == QUESTION_WHY || q->kind == QUESTION_DEMAND || q->kind == QUESTION_TROUBLES) written += agents;
    if (q->kind == QUESTION_SERVICE_METRICS) written += state_volume_count(state) + state_point_count(state);
    if (q->kind == QUESTION_SERVICES && q->copies) written += slots;
    if (q->kind == QUESTION_SERVICE && one) {
        written += paged;
        for (const struct version *v = NULL; written <= SHORT_ROWS && (v = service_version_after(one, v));)
            written += 1 + v->spec.len / 256; /* it is written twice */
    }
    return written <= SHORT_ROWS &&
           4 * slots + COMPARED * agents * (services + services_weight(state, one) + 1) <= SHORT_PASSED &&
           routing_is_short(state, one) && (!checks_failover(q, state, one) || risks_are_short(state, agents));
}

/* Whoever waits for a batch asks for its counts many times a second. That must never start the reader's copy. */
static bool batches_are_short(const struct question *q, const struct state *state, uint64_t agents,
                              uint64_t completed) {
    const struct batch *batch = state_batch(state, q->batch.number);
    uint64_t batches = state_batch_count(state);
    if (q->kind == QUESTION_BATCHES)
        return (batches <= SHORT_ROWS || q->limit <= SHORT_ROWS) &&
               batches * (q->restricted || *q->search ? COMPARED : 1) <= SHORT_PASSED;
    if (!batch || q->batch.brief || q->kind == QUESTION_BATCH_TASK) return true;
    if (q->kind == QUESTION_BATCH_WHY)
        return COMPARED * agents * judgement_weight(batch->parsed->spec) + batches <= SHORT_PASSED;
    if (q->batch.state == TASKS_KEPT && completed + batch->running > SHORT_PASSED) return false;
    if (q->kind == QUESTION_BATCH_TASKS) return batch->count <= SHORT_ROWS || q->limit <= SHORT_ROWS;
    return batch->loss_notes <= 4 * SHORT_ROWS && batch->failed <= SHORT_PASSED;
}

/* Each copy may need a verdict on every machine. */
static bool survival_is_short(const struct state *state, uint64_t agents, uint64_t tasks) {
    return (agents + REPLICA_MEMBERS_MAX) * state_service_count(state) + agents <= SHORT_ROWS &&
           tasks + state_volume_count(state) <= SHORT_ROWS &&
           COMPARED * agents * state_slot_count(state) * (1 + services_weight(state, NULL)) <= SHORT_PASSED;
}

static bool shares_are_short(const struct state *state, uint64_t agents) {
    uint64_t records = agents + state_service_count(state) + state_volume_count(state) + state_point_count(state);
    return roles_count(state) + frameworks_count(state) <= SHORT_ROWS && COMPARED * records <= SHORT_PASSED;
}

static bool points_are_short(const struct question *q, const struct state *state) {
    uint64_t points = state_point_count(state);
    return (points <= SHORT_ROWS || q->limit <= SHORT_ROWS) && COMPARED * points <= SHORT_PASSED;
}

static bool shows_stocks(const struct question *q) {
    return q->kind == QUESTION_STATE || q->kind == QUESTION_SUMMARY || q->kind == QUESTION_SLAVES;
}

static bool backups_are_short(const struct state *state) {
    const struct backup_target *target = state_backup_target(state);
    uint64_t rows = state_volume_count(state) + state_service_count(state);
    for (const struct cluster_backup *b = NULL; rows <= SHORT_ROWS && (b = cluster_backup_after(state, b));)
        rows++;
    return rows <= SHORT_ROWS && (!target || target->snapshots <= SHORT_PASSED / COMPARED);
}

static bool estimate_is_short(const struct question *q, const struct state *state, uint64_t agents, uint64_t written,
                              uint64_t passed) {
    if (shows_stocks(q) && agents <= SHORT_ROWS) written += reserved_count(state) / 2;
    if (q->kind >= QUESTION_TASKS && written > q->limit) written = q->limit;
    return written <= SHORT_ROWS && passed <= SHORT_PASSED;
}

static bool tasks_are_short(const struct question *q, const struct state *state, uint64_t agents,
                            const struct state_counts *counts) {
    const uint64_t tasks = counts->tasks_live + counts->tasks_completed;
    const bool is_one = q->by_task && !q->find;
    const uint64_t passed = (is_one ? counts->tasks_completed : tasks) * (*q->search || q->by_agent ? COMPARED : 1);
    return estimate_is_short(q, state, agents, is_one ? 1 : tasks, passed);
}

bool question_is_short(const struct question *q, const struct state *state) {
    struct state_counts counts;
    state_counts(state, &counts);
    uint64_t agents = counts.agents_active + counts.agents_unreachable + counts.agents_gone,
             tasks = counts.tasks_live + counts.tasks_completed, written = 0, passed = 0;
    switch (q->kind) {
    case QUESTION_STATE:
    case QUESTION_FRAMEWORKS: /* each agent may be on offer */
        written = agents + tasks + frameworks_count(state);
        break;
    case QUESTION_SUMMARY:
        written = agents + frameworks_count(state);
        passed = COMPARED * tasks;
        break;
    case QUESTION_SLAVES:
        written = q->by_agent ? 1 : agents;
        passed = agents;
        break;
    case QUESTION_ROLES:
        written = roles_count(state) + frameworks_count(state);
        passed = COMPARED * agents;
        break;
    case QUESTION_ROLE_SHARES:
    case QUESTION_FRAMEWORK_WHY:
        return !q->copies && shares_are_short(state, agents);
    case QUESTION_AGENT_ROWS:
    case QUESTION_MACHINES:
        written = agents;
        passed = (q->kind == QUESTION_MACHINES ? COMPARED : 2) * agents;
        break;
    case QUESTION_STACKS:
    case QUESTION_SERVICES:
    case QUESTION_SERVICE:
    case QUESTION_WHY:
    case QUESTION_OVERVIEW:
    case QUESTION_SERVICE_METRICS:
    case QUESTION_ENDPOINTS:
    case QUESTION_TARGETS:
    case QUESTION_TRAEFIK:
    case QUESTION_PROXY:
    case QUESTION_APPS:
    case QUESTION_DEMAND:
    case QUESTION_TROUBLES:
        return services_are_short(q, state, agents) && (!q->details || survival_is_short(state, agents, tasks));
    case QUESTION_BATCHES:
    case QUESTION_BATCH:
    case QUESTION_BATCH_TASKS:
    case QUESTION_BATCH_TASK:
    case QUESTION_BATCH_WHY:
        return batches_are_short(q, state, agents, counts.tasks_completed);
    case QUESTION_VOLUMES: /* each row looks at the tasks of its machine */
        written = state_volume_count(state);
        passed = written * (COMPARED + counts.tasks_live);
        break;
    case QUESTION_POINTS:
        return points_are_short(q, state);
    case QUESTION_BACKUPS:
    case QUESTION_BACKUP_STATUS:
        return backups_are_short(state);
    case QUESTION_DRILL:
    case QUESTION_ROLL:
        return false;
    case QUESTION_SURVIVAL:
        return survival_is_short(state, agents, tasks);
    case QUESTION_RESERVATIONS:
        return agents <= SHORT_ROWS && reserved_count(state) <= SHORT_ROWS;
    case QUESTION_OPERATIONS:
        written = COMPARED * state_operation_count(state);
        break;
    case QUESTION_FRAMEWORK_ROWS:
        written = frameworks_count(state);
        passed = 2 * (counts.frameworks_connected + counts.frameworks_disconnected);
        break;
    case QUESTION_EXECUTORS:
    case QUESTION_TASKS:
    case QUESTION_TASK_ROWS:
        return tasks_are_short(q, state, agents, &counts);
    }
    return estimate_is_short(q, state, agents, written, passed);
}
