/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/events/watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "scheduler/events/backup_news.h"
#include "scheduler/events/certificate_news.h"
#include "scheduler/events/incident_news.h"
#include "scheduler/events/point_news.h"
#include "scheduler/events/replica_news.h"
#include "scheduler/state/drills.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/services/locks.h"
#include "scheduler/state/services/stacks.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/quota.h"
#include "services/spec/service_history.h"
#include "services/spec/storage_grants.h"
#include "wire/health/agents.h"
#include "wire/canonical.h"
#include "wire/resources_reserved.h"
#include "scheduler/events/schedule_news.h"
#include "wire/rights.h"

/* Keys of the first fields of mesos.v1.TaskStatus. */
enum { KEY_TASK_ID = 0x0a, KEY_STATE = 0x10, KEY_DATA = 0x1a, KEY_MESSAGE = 0x22 };

/* Hands out an event with the texts that were put into w->next, and clears them. */
static void tell(struct event_watch *w, enum cluster_event_type type, const char *detail) {
    w->next.type = type;
    w->next.texts[EVENT_DETAIL] = detail;
    w->next.texts[EVENT_USER] = w->user;
    w->on_event(w->ctx, &w->next);
    w->next.id.k++;
    memset(w->next.texts, 0, sizeof w->next.texts);
}

static void name_agent(struct event_watch *w, const struct agent *agent) {
    if (!agent) return;
    w->next.texts[EVENT_AGENT] = agent->id;
    w->next.texts[EVENT_HOST] = agent->hostname;
}

/* ---- tasks ---- */

/* Returns why the task has its state, as the master or the agent said it, or NULL. */
static const char *task_reason(const struct state *state, const struct task *task, char ret[EVENT_TEXT_MAX + 1]) {
    struct bytes status = task_status(state, task);
    size_t len;
    if (status.len == 0) return task->message;
    struct canonical c = {.p = status.data, .end = status.data + status.len};
    (void)canonical_bytes(&c, KEY_TASK_ID, &len);
    (void)canonical_u64(&c, KEY_STATE);
    if (canonical_next(&c, KEY_DATA)) (void)canonical_bytes(&c, KEY_DATA, &len);
    const uint8_t *message = canonical_bytes(&c, KEY_MESSAGE, &len);
    if (!message) return NULL;
    if (len > EVENT_TEXT_MAX) len = EVENT_TEXT_MAX;
    memcpy(ret, message, len);
    ret[len] = '\0';
    return ret;
}

static const char *stop_reason(const struct state *state, const struct slot *slot, const struct task *task) {
    const struct service *service = state_service(state, slot->service);
    if (service->stopped) return service->removed ? "its service was removed" : "its service was stopped";
    if (slot_is_held(state, slot))
        return service->held_by ? "its stack's data is being restored" : "its volume is being restored";
    if (service->job) return "it is being replaced by a later run";
    if (!slot_wanted(service, slot)) return "its service was scaled down";
    if (task->number == slot->task && slot->spent_ms && !slot->stop_ms) return "it failed its health check";
    if (task_volume_moves(state, task, slot->version))
        return task_awaits_conversion(state, task, slot->version)
                   ? "its volume is being converted to or from a replicated volume"
                   : "its volume is being moved";
    if (slot->room_for && task->number == slot->old_task) return "it is making room for a copy that needs its machine";
    if (state_agent(state, task->agent)->shutdown_wall_ms) return "its host is shutting down";
    const struct agent *agent = state_agent(state, task->agent);
    if (agent->drained) return "its machine is draining";
    return agent->vacating ? "its machine is due for maintenance" : "another copy replaces it";
}

/* Returns NULL if the command and the state do not tell. */
static const char *kill_reason(const struct state *state, const struct task *task, const Conclave__Log__Command *c) {
    const struct slot *slot =
        c->service_step || c->job_run || c->job_trigger ? state_slot_of_task(state, task->number) : NULL;
    for (size_t i = 0; c->task_evict && i < c->task_evict->n_for_share; i++)
        if (c->task_evict->for_share[i] == task->number) return "it is elastic, and another role needs its fair share";
    if (c->task_evict) return "its borrowed resources are being reclaimed";
    if (c->agent_evict) return "its machine's drain deadline has passed";
    if (!slot) return c->task_kill ? "requested by an operator or its framework" : NULL;
    return stop_reason(state, slot, task);
}

/* The agent only knows the signal that has ended a task, and the slot forgets the reason with the report. */
static const char *reported_stop(const struct state *state, const Conclave__Log__TaskReport *report) {
    const struct framework *f =
        report->state == TASK_KILLED ? state_framework_by_id(state, report->framework_id) : NULL;
    const struct task *task = f ? state_task_by_id(state, f->number, report->task_id) : NULL;
    const struct slot *slot = task && task->kill_wanted ? state_slot_of_task(state, task->number) : NULL;
    if (!slot) return NULL;
    bool planned =
        (task->number == slot->task && slot->stop_ms) || (task->number == slot->old_task && slot->old_stop_ms);
    return planned ? stop_reason(state, slot, task) : NULL;
}

static bool batch_tells(const struct batch *batch, enum cluster_event_type type) {
    if (batch->count <= EVENT_BATCH_TASKS) return true;
    return event_type_warns(type) && batch->failures + batch->losses <= EVENT_BATCH_WARNINGS;
}

static void name_batch(struct event_watch *w, const struct batch *batch) {
    (void)snprintf(w->batch, sizeof w->batch, "%" PRIu64, batch->number);
    w->next.texts[EVENT_BATCH] = w->batch;
}

static void tell_task_with(struct event_watch *w, const struct state *state, const struct task *task,
                           enum cluster_event_type type, const char *detail) {
    char service[STATE_ID_MAX + 1];
    const struct framework *framework = state_framework(state, task->framework);
    const struct batch *batch = framework->of_batches ? batch_of_task(state, task) : NULL;
    if (batch && !w->every_task && !batch_tells(batch, type)) {
        w->next.id.k++;
        return;
    }
    if (batch) name_batch(w, batch);
    name_agent(w, state_agent(state, task->agent));
    w->next.texts[EVENT_TASK] = task->id;
    w->next.texts[EVENT_FRAMEWORK] = framework->id;
    if (framework->status == FRAMEWORK_INNER && !framework->of_batches) {
        /* The id names the service, also when a lost copy has outlived its slot. */
        (void)snprintf(service, sizeof service, "%.*s", (int)strcspn(task->id, "."), task->id);
        w->next.texts[EVENT_SERVICE] = service;
    }
    w->next.task_state = task->state;
    tell(w, type, detail);
}

static void tell_task(struct event_watch *w, const struct state *state, const struct task *task,
                      enum cluster_event_type type) {
    char reason[EVENT_TEXT_MAX + 1];
    const char *detail = type == EVENT_task_killed ? w->stopped : NULL;
    bool has_cause = event_type_warns(type) || type == EVENT_task_killed || type == EVENT_task_killing;
    if (!detail && has_cause) detail = task_reason(state, task, reason);
    tell_task_with(w, state, task, type, detail);
}

static enum cluster_event_type type_of_state(uint32_t task_state) {
    switch (task_state) {
    case TASK_STAGING: /* its agent is back, and has not reported it yet */
    case TASK_STARTING:
        return EVENT_task_starting;
    case TASK_RUNNING:
        return EVENT_task_running;
    case TASK_KILLING:
        return EVENT_task_killing;
    case TASK_FINISHED:
        return EVENT_task_finished;
    case TASK_FAILED:
    case TASK_ERROR:
        return EVENT_task_failed;
    case TASK_KILLED:
        return EVENT_task_killed;
    case TASK_UNREACHABLE:
        return EVENT_task_unreachable;
    default:
        return EVENT_task_lost;
    }
}

static void task_events(struct event_watch *w, const struct state *state, const struct task *task,
                        struct task_before before, const Conclave__Log__Command *c) {
    if (task->launch.index == w->next.id.index && task->launch.n == w->next.id.n) {
        tell_task(w, state, task, task->state == TASK_STAGING ? EVENT_task_launched : EVENT_task_refused);
        return;
    }
    const bool requeued = task->state == TASK_FAILED && task->evicted && !before.kill_wanted;
    if (requeued && task->state != before.state)
        tell_task_with(w, state, task, EVENT_task_killed, "the task requested a requeue");
    else if (task->state != before.state)
        tell_task(w, state, task, type_of_state(task->state));
    if (task_state_terminal(task->state)) return;
    if (task->has_healthy && (!before.has_healthy || task->healthy != before.healthy))
        tell_task(w, state, task, task->healthy ? EVENT_task_healthy : EVENT_task_unhealthy);
    if (task->kill_wanted && !before.kill_wanted)
        tell_task_with(w, state, task, EVENT_task_kill_requested, kill_reason(state, task, c));
}

/* ---- services and jobs ---- */

__attribute__((format(printf, 4, 5))) static void tell_service(struct event_watch *w, const struct service *service,
                                                               enum cluster_event_type type, const char *fmt, ...) {
    char detail[EVENT_TEXT_MAX + 1];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(detail, sizeof detail, fmt, ap);
    va_end(ap);
    w->next.texts[EVENT_SERVICE] = service->name;
    w->next.job = service->job;
    tell(w, type, detail);
}

static void version_events(struct event_watch *w, const struct state *state, const struct service *s,
                           const Conclave__Log__Command *c) {
    const struct version *wanted = state_version(state, s->version), *left = state_version(state, s->before.version);
    bool revived = s->before.removed && !s->removed;
    bool moved = s->version != s->before.version || revived, turned = s->phase != s->before.phase;
    bool requested = c->service_put || c->service_put_all || c->service_restart || c->secret_set;
    bool reverted = c->service_put_all && moved && s->version < s->before.version; /* by an edit */
    if (moved && (reverted || c->service_rollback || c->service_stop || c->service_remove))
        tell_service(w, s, EVENT_service_rolled_back, "version %" PRIu64 " by an operator", wanted->ordinal);
    else if (moved && (c->stack_rollback || c->stack_verdict || c->volume_job_step))
        tell_service(w, s, EVENT_service_rolled_back, "version %" PRIu64 " with its stack", wanted->ordinal);
    else if (moved && left && left->same_build && !requested)
        tell_service(w, s, EVENT_service_same_build, "version %" PRIu64, wanted->ordinal);
    else if (moved && left && !requested)
        tell_service(w, s, EVENT_service_rolled_back, "version %" PRIu64 ": %s", wanted->ordinal, left->failure);
    else if (moved)
        tell_service(w, s, EVENT_service_updated, "version %" PRIu64 "%s", wanted->ordinal,
                     !c->service_restart            ? ""
                     : wanted->rebalance            ? ", which rebalances its copies"
                     : version_lacks_digest(wanted) ? ", which restarts its copies with the newest build of its image"
                                                    : ", which only restarts its copies");
    if (turned && s->phase == SERVICE_PAUSED) tell_service(w, s, EVENT_service_update_paused, "%s", wanted->failure);
    if (s->phase == SERVICE_STEADY && (moved || (turned && !s->stopped)))
        tell_service(w, s, EVENT_service_update_done, "version %" PRIu64, wanted->ordinal);
}

static void service_events(struct event_watch *w, const struct state *state, const struct service *s,
                           const Conclave__Log__Command *c) {
    const char *copies = s->count == 1 ? "copy" : "copies";
    if (!s->before.version || (s->before.removed && !s->removed)) {
        if (s->job)
            tell_service(w, s, EVENT_service_created, "%s", "");
        else
            tell_service(w, s, EVENT_service_created, " with %" PRIu32 " %s", s->count, copies);
        if (s->before.version) version_events(w, state, s, c); /* an app that is made anew does not begin at 1 */
        return;
    }
    version_events(w, state, s, c);
    if (s->count != s->before.count)
        tell_service(w, s, EVENT_service_scaled, "from %" PRIu32 " to %" PRIu32 " %s", s->before.count, s->count,
                     copies);
    if (s->removed != s->before.removed)
        tell_service(w, s, EVENT_service_removed, "%s", "");
    else if (s->stopped != s->before.stopped)
        tell_service(w, s, s->stopped ? EVENT_service_stopped : EVENT_service_started, "%s", "");
}

static void slot_events(struct event_watch *w, const struct state *state, const struct slot *slot,
                        struct slot_before before) {
    if (before.existed && (slot->result == before.result || slot->result == SLOT_OPEN)) return;
    const struct service *s = state_service(state, slot->service);
    bool failed = slot->result == SLOT_FAILED || slot->result == SLOT_LOST;
    if (!s->job) {
        if (failed) tell_service(w, s, EVENT_service_gave_up, "%" PRIu64, slot->index);
    } else if (before.existed) {
        enum cluster_event_type end = slot->result == SLOT_FINISHED ? EVENT_job_finished : EVENT_job_cancelled;
        tell_service(w, s, failed ? EVENT_job_failed : end, "%s", slot->label);
    } else {
        if (slot->missed)
            tell_service(w, s, EVENT_job_missed, "at least %" PRIu64 " of its runs before %s", slot->missed,
                         slot->label);
        if (slot->result == SLOT_SKIPPED)
            tell_service(w, s, EVENT_job_skipped, "%s", slot->label);
        else if (slot->result != SLOT_FINISHED) /* a stack rollback only records an earlier success */
            tell_service(w, s, EVENT_job_started, "%s%s", slot->label, slot->late ? " late" : "");
    }
}

static void revision_events(struct event_watch *w, const struct state *state, const struct revision *r) {
    const struct stack_record *stack = revision_stack(state, r);
    const struct framework *framework = state_framework(state, state_services_framework(state, stack->role));
    char detail[EVENT_TEXT_MAX + 1];
    enum cluster_event_type type = EVENT_stack_deploying;
    const char *verb = "is deploying";
    if (r->action == REVISION_SNAPSHOT || r->status == r->status_before || !framework) return;
    if (r->status == REVISION_FAILED) {
        type = EVENT_stack_failed;
        verb = "failed to deploy";
    } else if (r->status == REVISION_DEPLOYED) {
        type = EVENT_stack_deployed;
        verb = "has deployed";
    } else if (r->status_before) {
        return;
    } else if (r->restored) {
        type = EVENT_stack_rolled_back;
        verb = "is being rolled back to";
    }
    (void)snprintf(detail, sizeof detail, "%.63s %s revision %" PRIu64 "%s%.130s", stack->name, verb,
                   type == EVENT_stack_rolled_back ? r->restored : r->ordinal, *r->failure ? ": " : "", r->failure);
    w->next.texts[EVENT_FRAMEWORK] = framework->id; /* it decides who sees the event */
    tell(w, type, detail);
}

/* ---- batches ---- */

static void tell_batch(struct event_watch *w, const struct state *state, const struct batch *batch,
                       enum cluster_event_type type, const char *detail) {
    name_batch(w, batch);
    w->next.texts[EVENT_FRAMEWORK] = state_framework(state, batch->framework)->id; /* it decides who sees the event */
    tell(w, type, detail);
}

static void tell_batch_end(struct event_watch *w, const struct state *state, const struct batch *b,
                           enum batch_phase phase) {
    char detail[EVENT_TEXT_MAX + 1];
    bool failed = phase == BATCH_FAILED;
    if (failed && b->broken_by)
        (void)snprintf(detail, sizeof detail, "it depends on batch %" PRIu64 ", which did not succeed", b->broken_by);
    else
        (void)snprintf(detail, sizeof detail, "%" PRIu32 " of %" PRIu32 " %s %s", failed ? b->failed : b->succeeded,
                       b->count, b->count == 1 ? "task" : "tasks", failed ? "failed" : "done");
    enum cluster_event_type other = phase == BATCH_SUCCEEDED ? EVENT_batch_succeeded : EVENT_batch_cancelled;
    tell_batch(w, state, b, failed ? EVENT_batch_failed : other, detail);
}

static bool changes_batch(const Conclave__Log__Command *c, const struct batch *batch, const char *what) {
    return c->batch_change && c->batch_change->batch == batch->number && strcmp(c->batch_change->what, what) == 0;
}

static void batch_events(struct event_watch *w, const struct state *state, const struct batch *b,
                         const Conclave__Log__Command *c) {
    const enum batch_phase before = b->phase_before, phase = batch_phase(b);
    if (changes_batch(c, b, "retry")) tell_batch(w, state, b, EVENT_batch_retried, NULL);
    if (changes_batch(c, b, "update"))
        tell_batch(w, state, b, EVENT_batch_updated, batch_limits_text(b, (char[BATCH_LIMITS_BYTES]){0}));
    if (changes_batch(c, b, "release")) tell_batch(w, state, b, EVENT_batch_released, NULL);
    if (phase == before || b->removed) return;
    if (before == BATCH_NEW) {
        char detail[EVENT_TEXT_MAX + 1];
        (void)snprintf(detail, sizeof detail, "%s%s%" PRIu32 " %s", b->name, *b->name ? ", with " : "", b->count,
                       b->count == 1 ? "task" : "tasks");
        tell_batch(w, state, b, EVENT_batch_submitted, detail);
    }
    if (phase == BATCH_RUNNING && before == BATCH_WAITING) tell_batch(w, state, b, EVENT_batch_started, NULL);
    if (phase == BATCH_HELD) tell_batch(w, state, b, EVENT_batch_held, NULL);
    if (phase == BATCH_CANCELLING) tell_batch(w, state, b, EVENT_batch_cancelling, NULL);
    if (phase >= BATCH_SUCCEEDED) tell_batch_end(w, state, b, phase);
}

/* The command may drop the record. Its framework stays. */
static void batch_remember(struct event_watch *w, const struct state *state, const Conclave__Log__Command *c) {
    const struct batch *batch = state_batch(state, c->batch_change->batch);
    w->removed_of = batch && !batch->removed && changes_batch(c, batch, "remove") ? batch->framework : 0;
}

static void tell_batch_removed(struct event_watch *w, const struct state *state, uint64_t number) {
    tell_batch(w, state, &(struct batch){.number = number, .framework = w->removed_of}, EVENT_batch_removed, NULL);
}

/* ---- volumes ---- */

/* The event belongs to one of the volume's services, which is the same on every master. */
static void name_writer(struct event_watch *w, const struct volume *volume) {
    const struct claim *oldest = NULL;
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));)
        if (claim->slot && (!oldest || claim->number < oldest->number)) oldest = claim;
    if (oldest) w->next.texts[EVENT_SERVICE] = oldest->service;
}

static void tell_volume(struct event_watch *w, const struct state *state, const struct volume *volume,
                        enum cluster_event_type type, const char *more, const char *cause) {
    char detail[EVENT_TEXT_MAX + 1];
    w->next.texts[EVENT_HOST] = volume->machine;
    name_agent(w, volume_agent(state, volume));
    name_writer(w, volume);
    (void)snprintf(detail, sizeof detail, "%.60s%s%.160s", volume->name, more, cause);
    tell(w, type, detail);
}

static void volume_events(struct event_watch *w, const struct state *state, const struct volume *v,
                          struct volume_before before, const Conclave__Log__Command *c) {
    bool was_broken = before.found == FOUND(MISSING) || before.found == FOUND(REPLACED),
         turned = v->phase != before.phase;
    if (!before.existed)
        tell_volume(w, state, v,
                    v->predecessor                                    ? EVENT_volume_moved
                    : c->accept || c->agent_operate || v->restore_job ? EVENT_volume_created
                                                                      : EVENT_volume_found,
                    "", "");
    else if (c->volume_choose && c->volume_choose->volume == v->number)
        tell_volume(w, state, v, EVENT_volume_chosen, "", "");
    else if (turned && v->phase == VOLUME_MOVING)
        tell_volume(w, state, v, EVENT_volume_moving, " is being moved to ",
                    state_agent_by_uuid(state, v->target)->hostname);
    else if (before.phase == VOLUME_MOVING && v->phase == VOLUME_KEPT && !replica_has_arrived(v, before))
        tell_volume(w, state, v, EVENT_volume_move_failed, " was not moved: ", v->failure);
    else if (turned && (v->phase == VOLUME_ASIDE || v->phase == VOLUME_REMOVING))
        tell_volume(w, state, v, v->phase == VOLUME_ASIDE ? EVENT_volume_set_aside : EVENT_volume_removing, "", "");
    if (volume_broken(v) && !was_broken && volume_current(v)) tell_volume(w, state, v, EVENT_volume_broken, "", "");
    struct replica_news news;
    if (replica_news_find(state, v, before, c, w->compared, &news)) tell_volume(w, state, v, news.type, "", news.more);
}

static void tell_point(struct event_watch *w, const struct point_news *news) {
    name_agent(w, news->agent);
    if (news->volume) name_writer(w, news->volume);
    tell(w, news->type, news->detail);
}

static void point_events(struct event_watch *w, const struct state *state, const struct point *point,
                         const Conclave__Log__Command *c) {
    struct point_news news;
    if (point_news_find(state, point, c, &news)) tell_point(w, &news);
}

static void tell_drill(struct event_watch *w, const struct state *state) {
    static const enum cluster_event_type by_result[] = {EVENT_drill_started, EVENT_drill_passed, EVENT_drill_failed,
                                                        EVENT_drill_aborted};
    const struct drill *drill = state_drill_latest(state);
    char detail[EVENT_TEXT_MAX + 1];
    drill_describe(drill, detail, sizeof detail);
    tell(w, by_result[drill->result], detail);
}

/* Drills have their own events. */
static void operation_events(struct event_watch *w, const struct state *state, const Conclave__Log__Command *c) {
    const struct cluster_op *op = c->cluster_op_step ? state_op(state, c->cluster_op_step->operation) : NULL;
    enum cluster_event_type type = c->cluster_op_begin ? EVENT_operation_started : EVENT_operation_changed;
    char detail[EVENT_TEXT_MAX + 1];
    if (c->cluster_op_control) op = state_op(state, c->cluster_op_control->operation);
    for (const struct cluster_op *at = NULL; c->cluster_op_begin && (at = state_op_after(state, at));)
        op = at;
    if (!op || (op->kind == OP_DRILL && !op_is_finished(op))) return;
    if (op->status == OP_HALTED || op->status == OP_FAILED)
        type = EVENT_operation_halted;
    else if (op_is_finished(op))
        type = EVENT_operation_finished;
    op_describe(op, detail, sizeof detail);
    tell(w, type, detail);
}

static void backup_events(struct event_watch *w, const struct state *state, const Conclave__Log__Command *c) {
    struct point_news news;
    if (backup_news_find(state, c, &news)) tell_point(w, &news);
}

static void certificate_events(struct event_watch *w, const Conclave__Log__Command *c) {
    struct point_news news;
    if (certificate_news_find(c, &news)) tell_point(w, &news);
}

static void clock_events(struct event_watch *w, const struct state *state, const Conclave__Log__Command *c) {
    struct point_news news;
    schedule_news_make(state, c, w->future_ms, &news);
    if (c->job_rewind)
        tell_service(w, state_service_by_name(state, c->job_rewind->name), news.type, "%s", news.detail);
    else
        tell_point(w, &news);
}

static void volume_job_events(struct event_watch *w, const struct state *state, const struct volume_job *job) {
    struct point_news news;
    for (uint32_t i = 0; i < job->item_count; i++)
        if (job_item_news_find(state, job, i, &news)) tell_point(w, &news);
}

static void eviction_events(struct event_watch *w, const struct state *state, const Conclave__Log__PointInventory *c) {
    struct point_news news;
    for (size_t i = 0; i < c->n_evicted; i++) {
        eviction_news_make(state, c, i, &news);
        tell_point(w, &news);
    }
}

/* ---- agents and frameworks ---- */

static void tell_agent(struct event_watch *w, enum cluster_event_type type, const struct agent *agent) {
    name_agent(w, agent);
    tell(w, type, NULL);
}

static void tell_silent(struct event_watch *w, const struct agent *agent, uint32_t stall) {
    name_agent(w, agent);
    tell(w, stall ? EVENT_agent_stalled : EVENT_agent_silent, agent_stall_text(stall));
}

static void tell_unreachable(struct event_watch *w, const struct agent *agent, uint32_t stall) {
    name_agent(w, agent);
    tell(w, EVENT_agent_unreachable, agent->shutdown_wall_ms ? "its host was shut down" : agent_stall_text(stall));
}

static bool registers_after_reboot(const struct state *state, const Conclave__Log__AgentRegister *c) {
    const struct agent *known = c->uuid.len == 16 ? state_agent_by_uuid(state, c->uuid.data) : NULL;
    return known && *known->boot_id && c->boot_id && *c->boot_id && strcmp(known->boot_id, c->boot_id) != 0;
}

/* A revocation gives up all agents that have the certificate. */
static void revoked_events(struct event_watch *w, const struct state *state) {
    size_t count;
    const struct touched_record *changed = state_changed(state, &count);
    for (size_t i = 0; i < count; i++)
        if (changed[i].kind == RECORD_AGENT) tell_agent(w, EVENT_agent_gone, changed[i].record);
}

static void tell_machines(struct event_watch *w, size_t count, const char *verb) {
    char detail[64];
    (void)snprintf(detail, sizeof detail, "%zu %s %s", count, count == 1 ? "machine is" : "machines are", verb);
    tell(w, EVENT_maintenance_changed, detail);
}

static void maintenance_events(struct event_watch *w, const struct state *state, const Conclave__Log__Command *c) {
    size_t count = 0;
    for (size_t i = 0; c->maintenance_schedule && i < c->maintenance_schedule->n_windows; i++)
        count += c->maintenance_schedule->windows[i]->n_machines;
    if (c->maintenance_schedule) tell_machines(w, count, "scheduled");
    if (c->maintenance_cancel) tell_machines(w, c->maintenance_cancel->n_machines, "no longer scheduled");
    if (c->maintenance_down) tell_machines(w, c->maintenance_down->n_machines, "down");
    if (c->maintenance_up) tell_machines(w, c->maintenance_up->n_machines, "up");
    const struct touched_record *changed = state_changed(state, &count);
    for (size_t i = 0; (c->maintenance_down || c->maintenance_up) && i < count; i++) {
        const struct agent *agent = changed[i].kind == RECORD_AGENT ? changed[i].record : NULL;
        if (agent && !agent_given_up(agent) && agent->down == (c->maintenance_down != NULL))
            tell_agent(w, agent->down ? EVENT_agent_down : EVENT_agent_up, agent);
    }
}

static void agent_events(struct event_watch *w, const struct state *state, const Conclave__Log__Command *c,
                         const struct outcome *outcome) {
    if (c->agent_register) tell_agent(w, EVENT_agent_registered, state_agent(state, outcome->agent));
    if (w->rebooted) tell_agent(w, EVENT_agent_rebooted, state_agent(state, outcome->agent));
    if (c->agent_shutdown && c->agent_shutdown->begun) {
        name_agent(w, state_agent(state, c->agent_shutdown->agent));
        tell(w, EVENT_agent_shutting_down, c->agent_shutdown->reboots ? " for a reboot" : "");
    }
    if (c->agent_returned) tell_agent(w, EVENT_agent_returned, state_agent(state, c->agent_returned->agent));
    if (c->agent_unreachable)
        tell_unreachable(w, state_agent(state, c->agent_unreachable->agent), c->agent_unreachable->stall);
    if (c->agent_silent) tell_silent(w, state_agent(state, c->agent_silent->agent), c->agent_silent->stall);
    if (c->agent_evict) tell_agent(w, EVENT_agent_evicted, state_agent(state, c->agent_evict->agent));
    if (c->agent_revoke) revoked_events(w, state);
    if (c->agent_gone) tell_agent(w, EVENT_agent_gone, state_agent_by_id(state, c->agent_gone->agent_id));
    if (c->agent_forget) tell_agent(w, EVENT_agent_forgotten, state_agent_by_id(state, c->agent_forget->agent_id));
    if (c->agent_drain) tell_agent(w, EVENT_agent_draining, state_agent_by_id(state, c->agent_drain->agent_id));
    if (c->agent_undrain) tell_agent(w, EVENT_agent_undrained, state_agent_by_id(state, c->agent_undrain->agent_id));
    if (c->agent_leave) {
        name_agent(w, state_agent(state, c->agent_leave->agent));
        tell(w, EVENT_agent_left, c->agent_leave->powered_off ? "its machine was shut down" : "it did not reconnect");
    }
    if (c->agent_expire && *w->agent && !state_agent(state, c->agent_expire->agent)) {
        w->next.texts[EVENT_AGENT] = w->agent;
        w->next.texts[EVENT_HOST] = w->host;
        tell(w, EVENT_agent_forgotten, "it was unreachable for longer than agent_forget_ms");
    }
}

/* An agent that an operator has forgotten had its event then. */
static void agent_remember(struct event_watch *w, const struct agent *agent) {
    *w->agent = '\0';
    if (!agent || agent->status == AGENT_FORGOTTEN_STATUS) return;
    (void)snprintf(w->agent, sizeof w->agent, "%s", agent->id);
    (void)snprintf(w->host, sizeof w->host, "%s", agent->hostname);
}

static void tell_framework(struct event_watch *w, enum cluster_event_type type, const struct framework *framework) {
    w->next.texts[EVENT_FRAMEWORK] = framework->id;
    tell(w, type, *framework->name ? framework->name : framework->id);
}

static void framework_events(struct event_watch *w, const struct state *state, const Conclave__Log__Command *c,
                             const struct outcome *outcome) {
    if (c->framework_subscribe)
        tell_framework(w, c->framework_subscribe->has_updates ? EVENT_framework_updated : EVENT_framework_subscribed,
                       state_framework(state, outcome->framework));
    if (c->framework_disconnected)
        tell_framework(w, EVENT_framework_disconnected, state_framework(state, c->framework_disconnected->framework));
    if (c->framework_expire)
        tell_framework(w, EVENT_framework_removed, state_framework(state, c->framework_expire->framework));
    if (c->framework_teardown)
        tell_framework(w, EVENT_framework_removed, state_framework_by_id(state, c->framework_teardown->framework_id));
}

/* ---- reservations ---- */

static void tell_reservation(struct event_watch *w, const struct agent *agent, uint32_t type,
                             const Conclave__Log__Resources *from, const Conclave__Log__Resources *to) {
    struct resources named = {0};
    struct buf text;
    if (type != CONVERSION_RESERVE && type != CONVERSION_UNRESERVE) return;
    buf_init(&text, RESOURCES_RESERVED_BYTES_MAX);
    if (resources_from_log_reserved(type == CONVERSION_RESERVE ? to : from, &named, NULL) == 0)
        (void)resources_print_text(&named, &text);
    name_agent(w, agent);
    tell(w, type == CONVERSION_RESERVE ? EVENT_reservation_added : EVENT_reservation_released,
         buf_append_byte(&text, 0) ? NULL : (const char *)text.data);
    resources_done(&named);
    buf_done(&text);
}

static void reservation_events(struct event_watch *w, const struct state *state, const Conclave__Log__Command *c,
                               const struct outcome *outcome) {
    const Conclave__Log__AgentOperate *o = c->agent_operate;
    if (o) tell_reservation(w, state_agent_by_id(state, o->agent_id), o->type, o->from, o->to);
    for (size_t i = 0; c->accept && c->accept->offers_valid && i < outcome->operation_count; i++) {
        const Conclave__Log__Operation *op = c->accept->operations[i];
        if (op->to && !op->n_containers && !outcome->operations[i])
            tell_reservation(w, state_agent(state, c->accept->agent), op->type, op->from, op->to);
    }
}

/* ---- the cluster ---- */

static const char *text_or_empty(const char *text) {
    return *text ? text : "empty";
}

static void tell_config(struct event_watch *w, const struct config_record *now, const Conclave__Log__Config *set) {
    struct buf keys;
    buf_init(&keys, (size_t)4 * STATE_HTTP_NAMES_MAX);
#define KEY_TELL(number, key, ...)                                                                                     \
    if (set->has_##key) (void)buf_printf(&keys, ", " #key " is %" PRIu64, (uint64_t)now->key);
    CONFIG_KEYS(KEY_TELL)
    KEY_TELL(0, level, 0)
#undef KEY_TELL
    if (set->n_http_names) (void)buf_printf(&keys, ", http_names is \"%s\"", now->http_names);
    if (set->plain_http) (void)buf_printf(&keys, ", plain_http is \"%s\"", now->plain_http);
    if (set->region) (void)buf_printf(&keys, ", region is \"%s\"", now->region);
#define TEXT_TELL(number, key, kind, usual, ...)                                                                       \
    if (set->key) (void)buf_printf(&keys, ", " #key " is %s", *now->key ? now->key : text_or_empty(usual));
    CONFIG_TEXTS(TEXT_TELL)
#undef TEXT_TELL
    if (keys.len > 0) tell(w, EVENT_config_changed, buf_append_byte(&keys, 0) ? NULL : (const char *)keys.data + 2);
    buf_done(&keys);
}

static void tell_role(struct event_watch *w, const struct state *state, const char *name) {
    const struct role *role = role_nearest(state, name);
    char text[2 * RESOURCES_AMOUNTS_BYTES + STORAGE_GRANTS_MAX], weight[RESOURCES_AMOUNT_BYTES];
    if (!role || strcmp(role->name, name) != 0 || !role->quota)
        (void)snprintf(text, sizeof text, "%.80s no longer has a weight, guarantee or limit", name);
    else
        (void)snprintf(text, sizeof text, "%.80s now has the weight %s, the guarantee %s and the limit %s%s%s", name,
                       resources_amount_text("", role_weight(role), weight) + 1,
                       *role->guarantee ? role->guarantee : "none", *role->limit ? role->limit : "none",
                       *role->mounts ? ", and may mount " : "", role->mounts);
    if (role && !strcmp(role->name, name) && role->max_image_mb)
        (void)snprintf(text + strlen(text), sizeof text - strlen(text), ", with an image limit of %u MB",
                       role->max_image_mb);
    if (role && !strcmp(role->name, name) && role->cpu_binding)
        (void)snprintf(text + strlen(text), sizeof text - strlen(text), ", with CPU binding");
    if (role && !strcmp(role->name, name) && role->identity)
        (void)snprintf(text + strlen(text), sizeof text - strlen(text), ", with the job identity %s",
                       job_identity_name(role->identity));
    if (role && !strcmp(role->name, name) && role->multi_node)
        (void)snprintf(text + strlen(text), sizeof text - strlen(text), ", with multi-node jobs");
    if (role && !strcmp(role->name, name) && role->elastic)
        (void)snprintf(text + strlen(text), sizeof text - strlen(text), ", with elastic batches");
    tell(w, EVENT_role_changed, text);
}

static void tell_master(struct event_watch *w, enum cluster_event_type type, uint64_t id) {
    char text[24];
    (void)snprintf(text, sizeof text, "%" PRIu64, id);
    tell(w, type, text);
}

static void tell_replacement(struct event_watch *w, const Conclave__Log__MemberReplace *c) {
    if (c->step == MEMBER_REPLACE_STEP(BEGIN))
        tell_master(w, c->healthy ? EVENT_master_rebalancing : EVENT_master_replacing, c->id);
    else if (c->step == MEMBER_REPLACE_STEP(DEMOTED))
        tell_master(w, c->healthy ? EVENT_master_standby : EVENT_master_demoted, c->id);
    else
        tell_master(w, EVENT_master_replacement_cancelled, c->id);
}

static void tell_secret(struct event_watch *w, const Conclave__Log__Command *c) {
    char detail[EVENT_TEXT_MAX + 1];
    const Conclave__Log__SecretSet *set = c->secret_set;
    if (!strcmp(set ? set->role : c->secret_remove->role, SECRET_OF_CLUSTER)) {
        tell(w, EVENT_config_changed, set ? set->name : c->secret_remove->name);
        return;
    }
    if (set)
        (void)snprintf(detail, sizeof detail, "Version %" PRIu64 " of the %.9s %.128s of role %.64s", set->version,
                       set->kind, set->name, set->role);
    else
        (void)snprintf(detail, sizeof detail, "The secret or config %.128s of role %.64s", c->secret_remove->name,
                       c->secret_remove->role);
    tell(w, set ? EVENT_secret_set : EVENT_secret_removed, detail);
}

static void lock_remember(struct event_watch *w, const struct lock *lock) {
    if (!lock) return;
    (void)snprintf(w->lock, sizeof w->lock, "%s", lock->name);
    (void)snprintf(w->host, sizeof w->host, "%s", lock->machine);
}

/* The service may be gone, but the lock's name begins with its name. */
static void tell_lease_end(struct event_watch *w) {
    char service[EVENT_TEXT_MAX + 1];
    (void)snprintf(service, sizeof service, "%.*s", (int)strcspn(w->lock, "."), w->lock);
    w->next.texts[EVENT_SERVICE] = service;
    w->next.texts[EVENT_HOST] = w->host;
    tell(w, EVENT_lease_ended, w->lock);
}

/* The service may have been removed, and another role may have reused its name. */
static void tell_incident(struct event_watch *w, const struct state *state, const Conclave__Log__IncidentEntry *row,
                          const struct incident_news *news) {
    bool of_service = row->kind == INCIDENT_SERVICE || row->kind == INCIDENT_JOB;
    const struct service *service = of_service ? state_service_by_name(state, row->name) : NULL;
    if (service && !strcmp(service_role(state, service), row->role)) w->next.texts[EVENT_SERVICE] = row->name;
    if (row->kind == INCIDENT_MACHINE) w->next.texts[EVENT_AGENT] = row->subject;
    if (*row->machine) w->next.texts[EVENT_HOST] = row->machine;
    tell(w, news->type, news->detail);
}

static void incident_events(struct event_watch *w, const struct state *state, const Conclave__Log__IncidentChange *c) {
    struct incident_news news;
    for (size_t i = 0; i < c->n_entries; i++) {
        if (incident_start_news(c->entries[i], w->active_rows >> i & 1, &news))
            tell_incident(w, state, c->entries[i], &news);
        if (incident_end_news(state, c->entries[i], &news)) tell_incident(w, state, c->entries[i], &news);
    }
}

static void command_events(struct event_watch *w, const struct state *state, const Conclave__Log__Command *c,
                           const struct outcome *outcome) {
    /* A master that the cluster began with has no record, so its removal may change nothing in the state. */
    if (c->member_remove && outcome->code != OUTCOME_REFUSED)
        tell_master(w, EVENT_master_removed, c->member_remove->id);
    if (outcome->code != OUTCOME_OK) return;
    if (w->restored) tell(w, EVENT_cluster_restored, NULL);
    if (c->leader_started)
        tell(w, EVENT_leader_elected,
             c->leader_started->cause ? c->leader_started->cause : "it has known no leader since its start");
    if (c->config_set) tell_config(w, state_config(state), c->config_set->config);
    for (size_t i = 0; c->role_set && i < c->role_set->n_roles; i++)
        tell_role(w, state, c->role_set->roles[i]->role);
    if (c->secret_set || c->secret_remove) tell_secret(w, c);
    if (c->member_add) tell_master(w, EVENT_master_added, outcome->member);
    if (c->member_replace) tell_replacement(w, c->member_replace);
    if (c->member_promoted && state_config(state)->level >= MEMBER_REPLACE_LEVEL)
        tell_master(w, EVENT_master_promoted, c->member_promoted->id);
    if (c->lease_end) tell_lease_end(w);
    if (c->incident_change) incident_events(w, state, c->incident_change);
    if (c->point_inventory) eviction_events(w, state, c->point_inventory);
    if (c->batch_change && w->removed_of) tell_batch_removed(w, state, c->batch_change->batch);
    agent_events(w, state, c, outcome);
    maintenance_events(w, state, c);
    backup_events(w, state, c);
    certificate_events(w, c);
    operation_events(w, state, c);
    if (c->drill_begin || (c->drill_step && c->drill_step->phase == DRILL_FINISHED)) tell_drill(w, state);
    if (w->future_ms) clock_events(w, state, c);
    framework_events(w, state, c, outcome);
    reservation_events(w, state, c, outcome);
}

void event_watch_before(struct event_watch *w, const struct state *state, const Conclave__Log__Command *command) {
    const struct leader_record *last = state_leader(state);
    w->restored = command->leader_started && last->index && last->incarnation != state_incarnation(state);
    w->rebooted = command->agent_register && registers_after_reboot(state, command->agent_register);
    w->stopped = command->task_report ? reported_stop(state, command->task_report) : NULL;
    w->compared = command->replica_step && replica_step_ends_comparison(state, command->replica_step);
    w->future_ms = schedule_news_replaced_ms(state, command);
    if (command->lease_end) lock_remember(w, state_lock_of(state, command->lease_end->task));
    if (command->incident_change) w->active_rows = incident_rows_active(state, command->incident_change);
    if (command->batch_change) batch_remember(w, state, command);
    if (command->agent_expire) agent_remember(w, state_agent(state, command->agent_expire->agent));
}

void event_watch_after(struct event_watch *w, const struct state *state, uint64_t index, uint32_t n,
                       const Conclave__Log__Command *command, const struct outcome *outcome) {
    const struct leader_record *leader = state_leader(state);
    w->next.id = (struct event_id){index, n, 0};
    w->user = command_user(command);
    w->next.wall_ms = command->wall_ms;
    w->next.term = leader->term;
    w->next.leader = leader->node;
    if (!command->task_report && !command->task_acknowledge) /* most commands are one of these */
        command_events(w, state, command, outcome);
    size_t count;
    const struct touched_record *changed = state_changed(state, &count);
    for (size_t i = 0; i < count; i++) {
        const struct touched_record *one = &changed[i];
        if (one->kind == RECORD_TASK && !((const struct task *)one->record)->is_executor)
            task_events(w, state, one->record, one->before.task, command);
        if (one->kind == RECORD_AGENT && ((const struct agent *)one->record)->vacating && !one->before.agent.vacating)
            tell_agent(w, EVENT_agent_vacating, one->record);
        if (one->kind == RECORD_SLOT) slot_events(w, state, one->record, one->before.slot);
        if (one->kind == RECORD_VOLUME) volume_events(w, state, one->record, one->before.volume, command);
        if (one->kind == RECORD_POINT) point_events(w, state, one->record, command);
        if (one->kind == RECORD_VOLUME_JOB) volume_job_events(w, state, one->record);
        if (one->kind == RECORD_BATCH) batch_events(w, state, one->record, command);
        if (one->kind == RECORD_SERVICE) service_events(w, state, one->record, command);
        if (one->kind == RECORD_REVISION) revision_events(w, state, one->record);
    }
}
