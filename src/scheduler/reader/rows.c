/* SPDX-License-Identifier: Apache-2.0
 * A row is built and printed by itself: the memory that a list takes is its text. */
#include "scheduler/planner/placement.h"
#include "scheduler/reader/rows.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "conclave/admin.pb-c.h"
#include "mesos/v1/mesos.pb-c.h"
#include "scheduler/planner/drain_group.h"
#include "scheduler/reader/drain_waits.h"
#include "scheduler/reader/volumes/replica_reasons.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/drills.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "scheduler/state/maintenance.h"
#include "wire/arena.h"
#include "wire/protobuf.h"
#include "wire/resources_reserved.h"

#define ROW_ARENA_MAX (4u << 20)
#define WAITS_MAX     20

struct rows { /* the list opens with its first row: an empty one is left out */
    struct json_writer *w;
    const char *key;
    struct page page;
    bool any;
};

static void rows_add(struct rows *rows, const ProtobufCMessage *row) {
    if (!rows->any) {
        json_key(rows->w, rows->key);
        json_begin_array(rows->w);
    }
    rows->any = true;
    json_message(rows->w, row, 0);
}

static void rows_end(struct rows *rows) {
    if (rows->any) json_end_array(rows->w);
    if (rows->page.left_out == 0) return;
    json_key(rows->w, "left_out");
    json_u64(rows->w, rows->page.left_out);
}

static char *resources_text(const struct resources *r, struct arena *arena) {
    struct resources plain = {0};
    struct buf text;
    buf_init(&text, 64u << 10);
    bool reserved = resources_have_reserved(r);
    if (reserved) resources_map(r, RESOURCES_PLAIN, &plain);
    int rc = resources_print_text(reserved ? &plain : r, &text);
    char *out = rc == 0 ? arena_strndup(arena, (const char *)text.data, text.len) : NULL;
    resources_done(&plain);
    buf_done(&text);
    return out;
}

static char *attributes_text(const struct agent *agent, struct arena *arena) {
    ProtobufCMessage *parsed = NULL;
    struct buf text;
    if (!agent->info.len ||
        protobuf_parse(&mesos__v1__agent_info__descriptor, agent->info.data, agent->info.len, 0, arena, &parsed, NULL))
        return NULL;
    const Mesos__V1__AgentInfo *info = (const Mesos__V1__AgentInfo *)parsed;
    buf_init(&text, 64u << 10);
    for (size_t i = 0; i < info->n_attributes; i++) {
        const Mesos__V1__Attribute *a = info->attributes[i];
        if (a->text) (void)buf_printf(&text, ";%s:%s", a->name, a->text->value);
        if (a->scalar) (void)buf_printf(&text, ";%s:%.15g", a->name, a->scalar->value);
    }
    char *out = text.len ? arena_strndup(arena, (const char *)text.data + 1, text.len - 1) : NULL;
    buf_done(&text);
    return out;
}

static void staying_list(const struct state *state, const struct agent *a, struct arena *arena,
                         Conclave__Admin__Agent *row) {
    row->staying = arena_alloc(arena, a->task_count * sizeof *row->staying);
    for (const struct task *t = agent_task_first(a); t && row->staying; t = agent_task_after(a, t)) {
        const struct slot *slot = t->in_slot ? state_slot_of_task(state, t->number) : NULL;
        if (!slot || (t->number != slot->task && t->number != slot->old_task) || t->kill_wanted ||
            state_service(state, slot->service)->job)
            continue;
        const struct home home = placement_home(state, slot);
        if (home.agent == a && !a->keep_copies && replica_hands_over(state, home.volume)) continue;
        if (home.kind > HOME_AT || home.agent == a) row->staying[row->n_staying++] = t->id;
    }
}

static void waits_list(const struct view *view, const struct agent *a, struct arena *arena,
                       Conclave__Admin__Agent *row) {
    struct buf text;
    row->waits = arena_alloc(arena, WAITS_MAX * sizeof *row->waits);
    for (const struct task *t = NULL; row->waits && row->n_waits < WAITS_MAX && (t = drain_wait_after(view, a, t));) {
        buf_init(&text, DRAIN_WAIT_BYTES);
        drain_wait_say(view, t, true, &text);
        row->waits[row->n_waits] = arena_strndup(arena, (const char *)text.data, text.len);
        row->n_waits += row->waits[row->n_waits] != NULL;
        buf_done(&text);
    }
}

static void agent_row(struct rows *rows, const struct view *view, const struct agent *a, bool named) {
    static const char *const names[AGENT_STATUSES] = {"", "active", "unreachable", "gone", "forgotten"};
    const struct soft_agent *soft = soft_agent(view->soft, a->number);
    Conclave__Admin__Agent row = CONCLAVE__ADMIN__AGENT__INIT;
    struct arena arena;
    arena_init(&arena, ROW_ARENA_MAX);
#define AGENT_ROW(number, name, kind) row.name = a->name;
    AGENT_SHOWN(AGENT_ROW)
#undef AGENT_ROW
    row.status = (char *)names[a->status];
    row.has_tasks = row.has_running = row.has_drained = 1;
    row.tasks = a->task_count;
    row.running = agent_running_tasks(a);
    row.drained = agent_drains(a);
    row.has_shutdown = row.shutdown = a->shutdown_wall_ms && !agent_given_up(a);
    row.has_move_volumes = row.move_volumes = a->move_volumes;
    row.has_awaits_removal = row.awaits_removal = a->move_volumes && drain_awaits_removal(view->state, a);
    row.has_ephemeral = row.ephemeral = a->ephemeral;
    const struct drill *drill = state_drill_cutting(view->state, a->number, view->soft->cluster_ms);
    const struct cluster_op *op = a->held ? state_op_running(view->state) : NULL;
    row.has_held_by_operation = op != NULL;
    row.held_by_operation = op ? op->number : 0;
    row.has_cut_by_drill = drill != NULL;
    row.cut_by_drill = drill ? drill->number : 0;
    row.maintenance = (char *)agent_maintenance_phase(a);
    row.region = *a->zone ? a->region : NULL;
    row.zone = *a->zone ? a->zone : NULL;
    if (row.drained) staying_list(view->state, a, &arena, &row);
    if (row.drained && named) waits_list(view, a, &arena, &row);
    row.has_evict_in_ms = a->evict_ms && !a->evicted;
    row.evict_in_ms = agent_evict_due(a, view->soft->cluster_ms) ? 0 : (int64_t)(a->evict_ms - view->soft->cluster_ms);
    row.resources = resources_text(&a->total, &arena);
    row.used = resources_text(&a->used, &arena);
    row.attributes = attributes_text(a, &arena);
    row.has_overcommitted = row.overcommitted = agent_overcommitted(a);
    if (view->soft->current) {
        row.has_connected = 1;
        row.connected = soft->here;
        row.stalled = (char *)(uintptr_t)agent_stall_name(soft->stall);
        if (soft->containment) row.containment = (char *)(uintptr_t)view->soft->containments[soft->containment];
        row.offered = resources_text(&soft->offered, &arena);
    }
    rows_add(rows, &row.base);
    arena_done(&arena);
}

/* A reinstalled host has two agents, and its name means the one that is not given up. A full id always means its own
 * agent, or a command for S1 would hit S10. */
static enum match agent_asked(const struct question *q, const struct agent *a) {
    enum match match = q->by_agent ? match_agent(a, q->agent) : MATCH_BEGINS;
    return q->live && agent_given_up(a) && match != MATCH_ID ? MATCH_NONE : match;
}

void rows_agents(struct json_writer *w, const struct question *q, const struct view *view) {
    struct rows rows = {.w = w, .key = "agents", .page = question_page(q)};
    enum match best = MATCH_BEGINS;
    for (const struct agent *a = NULL; q->by_agent && (a = state_agent_next(view->state, a ? a->number : 0));)
        if (agent_asked(q, a) > best) best = agent_asked(q, a);
    for (const struct agent *a = NULL; view_goes_on(view, w) && (a = state_agent_next(view->state, a ? a->number : 0));)
        if (agent_asked(q, a) == best && page_takes(&rows.page)) agent_row(&rows, view, a, q->by_agent);
    rows_end(&rows);
}

static void framework_row(struct rows *rows, const struct framework *f) {
    static const char *const names[] = {"", "connected", "disconnected", "removed", "inner"};
    Conclave__Admin__Framework row = CONCLAVE__ADMIN__FRAMEWORK__INIT;
    struct arena arena;
    arena_init(&arena, ROW_ARENA_MAX);
    row.id = f->id;
    row.name = f->name;
    row.status = (char *)names[f->status];
    row.user = f->user;
    row.principal = *f->principal ? f->principal : NULL;
    row.n_roles = f->role_count;
    row.roles = (char **)(uintptr_t)f->roles;
    row.has_tasks = row.has_failover_timeout_ms = row.has_registered_wall_ms = row.has_changed_wall_ms = 1;
    row.tasks = f->task_count;
    row.used = resources_text(&f->used, &arena);
    row.failover_timeout_ms = f->failover_timeout_ms;
    row.registered_wall_ms = f->registered_wall_ms;
    row.changed_wall_ms = f->changed_wall_ms;
    rows_add(rows, &row.base);
    arena_done(&arena);
}

static bool framework_asked(const struct question *q, const struct framework *f, enum match best) {
    if (!caller_sees_framework(question_caller(q), f)) return false;
    if (q->live && f->status == FRAMEWORK_REMOVED && f->task_count == 0) return false;
    return !q->by_framework || match_framework(f, q->framework) >= best;
}

void rows_frameworks(struct json_writer *w, const struct question *q, const struct view *view) {
    struct rows rows = {.w = w, .key = "frameworks", .page = question_page(q)};
    bool known = q->by_framework && state_framework_by_id(view->state, q->framework);
    for (const struct framework *f = NULL;
         view_goes_on(view, w) && (f = state_framework_next(view->state, f ? f->number : 0));)
        if (framework_asked(q, f, known ? MATCH_ID : MATCH_BEGINS) && page_takes(&rows.page)) framework_row(&rows, f);
    rows_end(&rows);
}

static void task_row(struct rows *rows, const struct view *view, const struct task *t) {
    const struct state *state = view->state;
    Conclave__Admin__Task row = CONCLAVE__ADMIN__TASK__INIT;
    const struct framework *f = state_framework(state, t->framework);
    const struct agent *a = state_agent(state, t->agent);
    struct resources taken = task_resources(t);
    struct arena arena;
    char launch[64];
    arena_init(&arena, ROW_ARENA_MAX);
    (void)snprintf(launch, sizeof launch, "%" PRIu64 ".%" PRIu32 ".%" PRIu32, t->launch.index, t->launch.n,
                   t->launch.k);
    row.id = t->id;
    row.name = t->name;
    row.framework = f ? f->id : (char *)"";
    row.agent = a ? a->id : (char *)"";
    row.agent_http = a ? a->http : NULL;
    const struct slot *slot = state_slot_of_task(state, t->number);
    row.service = slot ? state_service(state, slot->service)->name : NULL;
    row.host = a ? a->hostname : NULL;
    row.message = view_task_message(view, t, &arena);
    row.state = (char *)task_state_name(t->state);
    row.resources = resources_text(&taken, &arena);
    resources_done(&taken);
    row.launch = launch;
    row.has_unacknowledged = row.has_kill_wanted = row.has_completed = row.has_created_wall_ms =
        row.has_changed_wall_ms = 1;
    row.unacknowledged = t->unacked;
    row.kill_wanted = task_kill_wanted(state, t);
    row.completed = t->completed;
    row.created_wall_ms = t->created_wall_ms;
    row.changed_wall_ms = t->changed_wall_ms;
    row.has_healthy = t->has_healthy;
    row.healthy = t->healthy;
    rows_add(rows, &row.base);
    arena_done(&arena);
}

static bool task_asked(const struct question *q, const struct state *state, const struct task *t) {
    const struct agent *a = state_agent(state, t->agent);
    if (q->by_agent && (!a || match_agent(a, q->agent) < MATCH_HOST)) return false;
    return question_finds(q, t->id) || question_finds(q, t->name) || question_finds(q, task_state_name(t->state)) ||
           (a && question_finds(q, a->hostname));
}

void rows_tasks(struct json_writer *w, const struct question *q, const struct view *view) {
    struct rows rows = {.w = w, .key = "tasks", .page = question_page(q)};
    size_t n = 0;
    uint64_t *numbers = question_tasks(q, view->state, &n);
    if (!numbers) view_fail(w);
    for (size_t i = 0; numbers && i < n && view_goes_on(view, w); i++) {
        const struct task *t = state_task(view->state, numbers[q->order == ORDER_NEWEST ? n - 1 - i : i]);
        if (task_asked(q, view->state, t) && page_takes(&rows.page)) task_row(&rows, view, t);
    }
    free(numbers);
    rows_end(&rows);
}
