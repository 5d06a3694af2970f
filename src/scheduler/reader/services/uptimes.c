/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/uptimes.h"

#include "scheduler/state/services/services.h"

#define SLOTS_EXAMINED 64 /* If so many copies keep exiting together, the others are not expected to differ. */

static bool has_exited(const struct task *copy) {
    return (copy->state == TASK_FINISHED || copy->state == TASK_FAILED) && !copy->kill_wanted;
}

/* `copy` may be NULL. */
static void uptime_add(struct exit_history *history, const struct task *copy, bool has_ended) {
    if (!copy || !copy->started_wall_ms) return;
    history->copies[history->count++] =
        (struct uptime){copy->started_wall_ms, has_ended ? copy->changed_wall_ms : STILL_RUNNING, has_exited(copy)};
}

/* An ended task does not record when it became ready, so the quickest of the current copies stands in for it. */
static void warmup_measure(const struct view *view, const struct slot *slot, struct exit_history *history) {
    const struct task *copy = state_task(view->state, slot->task);
    if (!copy || !slot->ready_ms) return;
    uint64_t ready_wall_ms = view->soft->wall_ms + slot->ready_ms - view->soft->cluster_ms;
    uint64_t warmup_ms = ready_wall_ms > copy->started_wall_ms ? ready_wall_ms - copy->started_wall_ms : 0;
    if (warmup_ms < history->warmup_ms) history->warmup_ms = warmup_ms;
}

struct exit_loop exit_loop_of(const struct view *view, const struct service *service,
                              const struct task **ret_last_exit) {
    const struct version *wanted = state_version(view->state, service->version);
    bool should_serve = !service->job && !service->stopped && service->open;
    if (!should_serve || service->phase != SERVICE_STEADY || !ingress_is_public(&wanted->ingress))
        return (struct exit_loop){0};
    struct uptime copies[SLOTS_EXAMINED * (SLOT_ENDS + 2)];
    struct exit_history history = {.copies = copies,
                                   .now_ms = view->soft->wall_ms,
                                   .since_ms = service->changed_wall_ms,
                                   .warmup_ms = wanted->parsed->health || wanted->parsed->readiness ? UINT64_MAX : 0};
    const struct task *last_exit = NULL, *end;
    const struct slot *slot = NULL;
    for (unsigned n = 0; n < SLOTS_EXAMINED && (slot = service_slot_after(service, slot)); n++) {
        uptime_add(&history, state_task(view->state, slot->task), false);
        uptime_add(&history, state_task(view->state, slot->old_task), false);
        warmup_measure(view, slot, &history);
        for (unsigned i = 0; (end = slot_end(view->state, slot, i)); i++) {
            uptime_add(&history, end, true);
            if (has_exited(end) && (!last_exit || end->changed_wall_ms > last_exit->changed_wall_ms)) last_exit = end;
            /* Before its oldest known task, the slot may have had a copy that served. */
            if (i == SLOT_ENDS - 1 && end->created_wall_ms > history.since_ms) history.since_ms = end->created_wall_ms;
        }
    }
    *ret_last_exit = last_exit;
    return service_exit_loop(&history);
}
