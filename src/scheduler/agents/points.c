/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/points.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backup/key.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/rng.h"
#include "scheduler/agents/agent_condition.h"
#include "scheduler/agents/points_report.h"
#include "scheduler/node/backup_secrets.h"
#include "scheduler/node/keyring.h"
#include "scheduler/planner/point_policy.h"
#include "scheduler/planner/test_stacks.h"
#include "scheduler/planner/volumes/mirror_policy.h"
#include "scheduler/planner/volumes/volume_space.h"
#include "scheduler/state/backups/earlier_backups.h"
#include "wire/protobuf.h"

#define JOBS_PER_TICK 8
#define POLICY_GAP_MS 500 /* between two complete scans */
#define STRANDED_MAX  16  /* points that one list of orders examines */
#define PASSWORDS_MAX 32
#define PROPOSAL_MS   60000 /* for a job to appear in the state */

struct restore_password {
    uint64_t job; /* 0: the entry is free */
    uint64_t set_ms;
    char text[BACKUP_PASSWORD_BYTES];
};

struct agents_points {
    struct restore_password passwords[PASSWORDS_MAX];
    struct slab_table timers; /* struct volume_job_timer, by job number */
    uint64_t last_job;
    struct point_policy policy;
    struct mirror_policy mirrors;
    uint64_t policy_ms, mirrors_ms;
    uint64_t test_stacks_ms, last_test_stack;
    uint32_t proposals; /* that have not been applied yet; nothing new is planned before they are */
    bool is_cleared;    /* the term is over, and the last proposal frees this */
};

/* ---- reports and orders ---- */

static bool link_keeps_points(const struct agents *a, const struct agent_link *l) {
    return state_keeps_points(a->lead->state) && (l->capabilities & CAPABILITY_KEEPS_POINTS);
}

bool link_points_take(struct agent_link *l, const uint8_t *payload, size_t len) {
    points_report_free(l->points.report);
    l->points.report = points_report_parse(payload, len);
    l->points.logged = false;
    return l->points.report != NULL;
}

bool link_points_are_pending(const struct agents *a, const struct agent_link *l) {
    return link_keeps_points(a, l) && !l->points.logged;
}

bool agents_have_reflinks(struct agents *a, const struct agent *agent) {
    const struct agent_link *l = agents_link_of(a, agent->number);
    return l && l->points.report && l->points.report->message->reflinks;
}

uint64_t agents_snapshot_space(void *agents, const struct volume *volume) {
    struct agents *a = agents;
    const struct agent *agent = volume_agent(a->lead->state, volume);
    const struct agent_link *l = agent ? agents_link_of(a, agent->number) : NULL;
    const Conclave__PointLink__Report *report = l && l->points.report ? l->points.report->message : NULL;
    if (!report || !report->has_snapshot_space || (report->reflinks && !volume_replicated(volume))) return UINT64_MAX;
    return report->snapshot_space;
}

uint64_t agents_free_bytes(const struct agents *a, const struct agent *agent) {
    const struct agent_link *l = agents_link_here(a, agent->number);
    return l && l->replicas.has_room ? l->replicas.room : SPACE_UNKNOWN;
}

static uint64_t free_bytes(const void *agents, const struct agent *agent) {
    return agents_free_bytes(agents, agent);
}

struct free_space agents_free_space(const struct agents *a) {
    return (struct free_space){a ? free_bytes : NULL, a};
}

static void inventory_done(void *ctx, int status, const struct outcome *outcome) {
    struct agent_link *l = ctx;
    CHECK_MAGIC(l, AGENT_LINK_MAGIC);
    l->uses--;
    l->points.proposing = false;
    l->volumes.again = true;
    if (status == 0 && outcome->code == OUTCOME_OK) agents_link_due(l->owner, l, DUE_VOLUMES);
    agents_link_drop(l);
}

bool link_points_follow(struct agents *a, struct agent_link *l, const struct agent *agent, struct arena *arena) {
    Conclave__Log__PointInventory news;
    if (!link_points_are_pending(a, l) || !l->points.report) return true;
    if (l->points.proposing) return false;
    if (!points_report_news(l->points.report, a->lead->state, agent, arena, &news)) return false;
    l->points.logged = points_news_is_empty(&news);
    if (l->points.logged) return true;
    l->points.proposing = leader_propose(a->lead, NULL, COMMAND_OF(point_inventory, &news), inventory_done, l) == 0;
    l->uses += l->points.proposing;
    return false;
}

/* A blocked agent answers pings, but follows no order. */
static struct point_reporter reporter_of(void *ctx, const struct agent *agent) {
    const struct agent_link *l = agents_link_here(ctx, agent->number);
    if (!l || !l->points.report || !link_keeps_points(ctx, l) || (l->condition && l->condition->blocked_ms))
        return (struct point_reporter){0};
    return (struct point_reporter){true, l->points.logged ? l->points.report->message : NULL};
}

struct volume_job_scene agents_point_scene(struct agents *a) {
    return (struct volume_job_scene){a->lead->state, a->listening.now_ms, reporter_of, a};
}

static bool has_repository(const Conclave__PointLink__Orders *orders, const char *role) {
    for (size_t i = 0; i < orders->n_repositories; i++)
        if (!strcmp(orders->repositories[i]->role, role)) return true;
    return false;
}

static struct restore_password *password_find(const struct agents *a, uint64_t job) {
    for (size_t i = 0; a->points && i < PASSWORDS_MAX; i++)
        if (a->points->passwords[i].job == job) return &a->points->passwords[i];
    return NULL;
}

bool agents_restore_password_set(struct agents *a, uint64_t job, const char *password) {
    struct restore_password *entry = password_find(a, 0);
    if (!entry) return false;
    entry->job = job;
    entry->set_ms = a->listening.now_ms;
    (void)snprintf(entry->text, sizeof entry->text, "%s", password);
    return true;
}

static void passwords_expire(struct agents *a) {
    for (struct restore_password *p = a->points->passwords; p < a->points->passwords + PASSWORDS_MAX; p++) {
        if (!p->job) continue;
        const struct volume_job *job = state_volume_job_by_id(a->lead->state, p->job);
        if (job ? !volume_job_is_active(job) : a->listening.now_ms >= p->set_ms + PROPOSAL_MS)
            explicit_bzero(p, sizeof *p);
    }
}

/* Returns NULL if the leader cannot decrypt the credentials, or lacks the password. The restore then fails. */
static Conclave__Backup__Repository *
repository_open(const struct agents *a, const Conclave__PointLink__RestoreOrder *order, struct arena *arena) {
    const struct state *state = a->lead->state;
    const struct point *point = state_point(state, order->point);
    Conclave__Backup__Repository *repository =
        backup_repository_open(keyring_keys(a->lead->keyring), state_backup_target(state), point->role, arena, NULL);
    if (!repository || !point->earlier) return repository;
    struct restore_password *password = password_find(a, order->job);
    char *generation = state_earlier_backups(state, point->earlier)->generation;
    if (!password) return NULL;
    repository->generation = *generation ? generation : NULL;
    repository->password = password->text;
    return repository;
}

/* Returns false if the arena is full. */
static bool repositories_add(const struct agents *a, struct arena *arena, Conclave__PointLink__Orders *orders) {
    orders->repositories = arena_alloc(arena, orders->n_restores * sizeof(void *));
    for (size_t i = 0; orders->repositories && i < orders->n_restores; i++) {
        if (!orders->restores[i]->snapshot || has_repository(orders, orders->restores[i]->volume->role)) continue;
        Conclave__Backup__Repository *repository = repository_open(a, orders->restores[i], arena);
        if (repository) orders->repositories[orders->n_repositories++] = repository;
    }
    return !arena->error;
}

/* A full disk keeps a removed volume for its move, and must not wait if none is possible. */
static void stranded_list(const struct agents *a, const struct agent *agent, uint64_t ret_ids[STRANDED_MAX],
                          Conclave__PointLink__Orders *orders) {
    const struct state *state = a->lead->state;
    unsigned examined = 0;
    orders->stranded = ret_ids;
    for (const struct point *p = NULL;
         a->points && examined < STRANDED_MAX && (p = point_of_agent_after(state, agent, p));) {
        if (p->kind != POINT_KIND(TRASH) || !p->leaving) continue;
        examined++;
        if (mirror_policy_is_stranded(a->points->mirrors, state, p)) ret_ids[orders->n_stranded++] = p->id;
    }
}

bool link_points_order(struct agents *a, struct agent_link *l, const Conclave__Link__VolumeOrders *volume_orders,
                       struct arena *arena) {
    if (!link_keeps_points(a, l)) return true;
    const struct volume_job_scene scene = agents_point_scene(a);
    Conclave__PointLink__Orders orders = CONCLAVE__POINT_LINK__ORDERS__INIT;
    Conclave__Link__Fence fence = agents_fence(a->lead);
    uint64_t stranded[STRANDED_MAX];
    orders.fence = &fence;
    stranded_list(a, state_agent(scene.state, l->agent), stranded, &orders);
    buf_clear(&a->out);
    if (!point_orders_make(&scene, state_agent(scene.state, l->agent), volume_orders, a->volume_secret, arena,
                           &orders) ||
        !repositories_add(a, arena, &orders) || protobuf_print(&orders.base, &a->out))
        return false;
    uint64_t hash = hash64_of(a->out.data, a->out.len) | 1;
    if (hash != l->points.orders && agents_send(a, l->link, LINK_BULK, FRAME(POINT_ORDERS), &orders.base)) return false;
    l->points.orders = hash;
    return true;
}

/* ---- jobs and policy ---- */

static void on_applied(void *ctx, int status, const struct outcome *outcome) {
    struct agents_points *points = ctx;
    (void)status;
    (void)outcome;
    if (--points->proposals == 0 && points->is_cleared) free(points);
}

static void propose(void *ctx, const struct command *command) {
    struct agents *a = ctx;
    if (leader_propose(a->lead, NULL, command, on_applied, a->points) == 0) a->points->proposals++;
}

static uint64_t job_id(void *ctx) {
    uint64_t id;
    (void)ctx;
    random_bytes(&id, sizeof id);
    return id | 1;
}

static bool is_connected(void *ctx, const struct agent *agent) {
    return agents_link_here(ctx, agent->number) != NULL;
}

static struct mirror_machine mirror_machine_of(void *ctx, const struct agent *agent) {
    const struct agent_link *l = agents_link_here(ctx, agent->number);
    if (!reporter_of(ctx, agent).connected) return (struct mirror_machine){0};
    const Conclave__PointLink__Report *report = l->points.report->message;
    return (struct mirror_machine){true, report->has_mirror_bytes, report->mirror_bytes,
                                   report->reflinks ? 0 : report->snapshot_space};
}

static void jobs_run(struct agents *a) {
    const struct volume_job_scene scene = agents_point_scene(a);
    struct agents_points *points = a->points;
    const struct volume_job *job = state_volume_job(scene.state, points->last_job);
    struct volume_job_plan plan;
    for (unsigned n = 0; n < JOBS_PER_TICK && (job = active_volume_job_after(scene.state, job)); n++) {
        struct volume_job_timer *timer = slab_get(&points->timers, job->number);
        if (!timer) timer = slab_put(&points->timers, job->number);
        if (volume_job_plan(&scene, job, timer, &plan)) propose(a, COMMAND_OF(volume_job_step, &plan.step));
    }
    points->last_job = job ? job->number : 0;
    for (uint64_t number = 0; slab_next(&points->timers, number, &number); number++) {
        job = state_volume_job(scene.state, number);
        if (!job || !volume_job_is_active(job)) slab_drop(&points->timers, number);
    }
}

void agents_points_tick(struct agents *a) {
    if (!state_keeps_points(a->lead->state)) return;
    if (!a->points) {
        a->points = calloc(1, sizeof *a->points);
        CHECK(a->points);
        slab_init(&a->points->timers, sizeof(struct volume_job_timer));
        a->points->policy = (struct point_policy){.propose = propose,
                                                  .job_id = job_id,
                                                  .is_connected = is_connected,
                                                  .snapshot_space = agents_snapshot_space,
                                                  .ctx = a};
        a->points->mirrors = (struct mirror_policy){.propose = propose, .machine_of = mirror_machine_of, .ctx = a};
    }
    passwords_expire(a);
    if (a->points->proposals) return;
    jobs_run(a);
    if (a->listening.now_ms >= a->points->test_stacks_ms) {
        a->points->test_stacks_ms = a->listening.now_ms + POLICY_GAP_MS;
        test_stacks_expire(&a->points->policy, a->lead->state, clock_wall_ms(), &a->points->last_test_stack);
    }
    if (a->listening.now_ms >= a->points->mirrors_ms && !mirror_policy_run(&a->points->mirrors, a->lead->state))
        a->points->mirrors_ms = a->listening.now_ms + POLICY_GAP_MS;
    if (a->listening.now_ms < a->points->policy_ms) return;
    if (!point_policy_run(&a->points->policy, a->lead->state, leader_cluster_ms(a->lead), clock_wall_ms()))
        a->points->policy_ms = a->listening.now_ms + POLICY_GAP_MS;
}

void agents_points_clear(struct agents *a) {
    if (!a->points) return;
    slab_done(&a->points->timers);
    explicit_bzero(a->points->passwords, sizeof a->points->passwords);
    a->points->is_cleared = true;
    if (!a->points->proposals) free(a->points);
    a->points = NULL;
}
