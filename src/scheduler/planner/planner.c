/* SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/planner/private.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/volumes/volumes.h"

#define PIECE_WORK     3000
#define VOLUMES_GAP_MS 50 /* between two looks at all slots that have volumes */

struct planner *planner_new(const struct planner_view *view) {
    struct planner *p = calloc(1, sizeof *p);
    CHECK(p);
    p->view = *view;
    p->reservations_loading = true;
    slab_init(&p->services, sizeof(struct service_note));
    slab_init(&p->slots, sizeof(struct slot_note));
    slab_init(&p->silent, sizeof(uint64_t));
    slab_init(&p->standby_needs, sizeof(struct resources));
    slab_init(&p->handovers, sizeof(struct handover));
    suspects_init(p);
    slab_init(&p->zoned_slots, sizeof(uint64_t));
    slab_init(&p->grouped_slots, 2 * sizeof(struct grouped_copy));
    return p;
}

void planner_free(struct planner *p) {
    if (!p) return;
    handovers_clear(p);
    planner_lead(p, false);
    slab_done(&p->suspicions);
    free(p);
}

/* ---- notes ---- */

/* All that the service's slots wait for is forgotten when what is wanted of them changes. */
static struct service_note *note_follow(struct planner *p, const struct service *service) {
    struct service_note *note = slab_get(&p->services, service->number);
    if (!note) {
        note = slab_put(&p->services, service->number);
        note->number = note->reminder.service = service->number;
        queue_init(&note->groups);
        queue_init(&note->singles);
        pull_targets_init(&note->pulls);
    }
    precedence_follow(p, service);
    if (note->held_by != service->held_by) walk_begin(p, note);
    note->held_by = service->held_by;
    if (note->revision == service->revision && note->phase == service->phase && note->proven == service->proven)
        return note;
    if (note->revision != service->revision) {
        wants_drop(note);
        note->retry_ms = note->zone_ms = 0;
        note->surplus = (struct surplus){0};
        note->room = (struct room_request){0};
        note->cold = (struct cold_wait){0};
        census_clear(&note->census);
    }
    note->revision = service->revision;
    note->phase = service->phase;
    note->proven = service->proven;
    for (const struct version *v = NULL; (v = service_version_after(service, v));)
        if (policy_has_home(&v->policy) || v->keeps_files) (void)bits_add(&p->mounting, service->number);
    walk_begin(p, note);
    return note;
}

static void note_free(struct planner *p, struct service_note *note) {
    wants_drop(note);
    ranking_remove(&p->reminders, &note->reminder.due);
    census_clear(&note->census);
    bits_clear(&note->changed);
    bits_clear(&note->queued);
    bits_clear(&note->launching);
    headcount_done(&note->zones);
    pull_targets_done(&note->pulls);
    group_counts_done(note);
    (void)bits_drop(&p->mounting, note->number);
    (void)bits_drop(&p->contenders, note->number);
    slab_drop(&p->services, note->number);
}

/* ---- following the state ---- */

static void slot_follow(struct planner *p, const struct slot *slot) {
    struct slot_note *own = slab_get(&p->slots, slot->number);
    if (own) own->stranded = (struct stranded){0};
    if (!p->leads) handover_infer(p, slot);
    reservation_follow(p, slot->number);
    if (!p->leads) return;
    struct service_note *note = note_follow(p, state_service(p->view.state, slot->service));
    /* Its file may have given up a place among the role's volumes. */
    p->volumes_changed |= state_quota_roles(p->view.state) && state_version(p->view.state, slot->version)->keeps_files;
    zone_slot_follow(p, note, slot->number);
    group_slot_follow(p, note, slot->number);
    if (slot->task && !copy_unreachable(p->view.state, slot->task)) room_request_fulfill(note, slot);
    want_leave(p, note, slot->number);
    slot_mark(p, note, slot->number);
}

static void agent_follow(struct planner *p, const struct agent *agent) {
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        const struct slot *slot = task->in_slot ? state_slot_of_task(p->view.state, task->number) : NULL;
        if (slot) slot_mark(p, note_follow(p, state_service(p->view.state, slot->service)), slot->number);
    }
    p->volumes_changed = true; /* it may be a home */
    zones_agent_changed(p, agent);
}

static void service_follow(struct planner *p, const struct service *s) {
    const struct service_before *before = &s->before;
    if (before->version && (before->version != s->version || before->phase != s->phase || before->count != s->count ||
                            before->stopped != s->stopped)) {
        p->reservations_stale = true;
        p->reservation_at = 0;
    }
    if (before->stopped != s->stopped) p->needed_until_ms = 0;
    if (bits_has(&p->mounting, s->number)) p->standby_needs_known = false;
    if (p->leads) service_note_mark(p, note_follow(p, s));
}

/* The slots that have waited for the version's digest, or for other services, can go on. */
static void version_follow(struct planner *p, const struct version *version) {
    if (*version->image_volumes || *version->written_files || version->knows_paths || version->follows_guests)
        (void)bits_add(&p->mounting, note_follow(p, state_service(p->view.state, version->service))->number);
    if (*version->digest || version->cleared)
        walk_begin(p, note_follow(p, state_service(p->view.state, version->service)));
}

static void services_mark(struct planner *p) {
    for (const struct service *s = NULL; p->leads && (s = state_service_next(p->view.state, s ? s->number : 0));)
        (void)bits_add(&p->due, s->number);
}

void planner_follow(struct planner *p) {
    size_t count;
    const struct touched_record *changed = state_changed(p->view.state, &count);
    for (const struct touched_record *t = changed; count > 0; t++, count--) {
        if (t->kind == RECORD_TASK || t->kind == RECORD_SERVICE) suspects_follow(p, t);
        if (t->kind == RECORD_TASK) reservation_task_follow(p, t->record);
        if (t->kind == RECORD_SLOT) slot_follow(p, t->record);
        if (t->kind == RECORD_SERVICE) service_follow(p, t->record);
        if (t->kind == RECORD_VERSION && p->leads) version_follow(p, t->record);
        if ((t->kind == RECORD_REVISION || t->kind == RECORD_DEPLOYMENT) && !p->leads) handovers_prune(p);
        if (t->kind == RECORD_AGENT && p->leads) agent_follow(p, t->record);
        p->volumes_changed |= t->kind == RECORD_VOLUME || t->kind == RECORD_CLAIM;
    }
    /* Volumes and claims may also be dropped, and the level or a role's number of volumes may be raised. */
    uint64_t mark = state_quota_changes(p->view.state) << 32 | state_volume_count(p->view.state) << 8 |
                    state_config(p->view.state)->level;
    p->volumes_changed |= mark != p->volumes_mark;
    p->volumes_mark = mark;
    if (p->level != state_config(p->view.state)->level) services_mark(p);
    p->level = state_config(p->view.state)->level;
}

void planner_state_replaced(struct planner *p) {
    CHECK(!p->leads);
    handovers_clear(p);
    slab_done(&p->suspicions);
    p->reservations_loading = true;
    p->loaded = p->loaded_slot = 0;
}

void planner_lead(struct planner *p, bool leads) {
    struct service_note *note;
    for (uint64_t number = 0; (note = slab_next(&p->services, number, &number));)
        note_free(p, note);
    slab_done(&p->slots);
    slab_done(&p->silent);
    standby_needs_clear(p);
    slab_done(&p->grouped_slots);
    bits_clear(&p->due);
    bits_clear(&p->mounting);
    bits_clear(&p->needed);
    bits_clear(&p->port_wait_exempt);
    bits_clear(&p->contenders);
    bits_clear(&p->room_seekers);
    p->needed_until_ms = 0;
    p->reminders = (struct ranking){0};
    p->under_way = 0;
    p->leads = leads;
    zones_reset(p);
    services_mark(p);
}

/* ---- commands ---- */

void planner_settle(struct planner *p, struct planner_ticket ticket, const struct outcome *outcome) {
    struct service_note *note = slab_get(&p->services, ticket.service);
    CHECK(note && p->under_way > ticket.extra);
    p->under_way -= 1 + ticket.extra;
    note->claiming -= ticket.claims;
    if (!outcome || outcome->code != OUTCOME_OK || (ticket.slot && !outcome->tasks[0].launched))
        service_retry_later(p, note);
    service_note_mark(p, note);
    if (!ticket.slot) {
        note->commands--;
        p->volumes_changed |= bits_has(&p->mounting, note->number); /* a slot that was dropped has left its claims */
        return;
    }
    struct offer *reserved = pool_offer(p->view.pool, ticket.offer);
    if (reserved) pool_return(p->view.pool, reserved);
    (void)bits_drop(&note->launching, ticket.slot);
    slot_mark(p, note, ticket.slot);
}

/* ---- one piece of work ---- */

void planner_time(struct planner *p, const struct planner_now *now) {
    p->now = *now;
}

static struct reminder *reminder_due(const struct planner *p) {
    struct ranked *first = ranking_from(&p->reminders, 0);
    return first && first->key <= p->now.mono_ms ? RANKED_ENTRY(first, struct reminder, due) : NULL;
}

static bool volumes_due(const struct planner *p) {
    return p->volumes_changed && p->mounting.count > 0 && p->now.mono_ms >= p->volumes_ms;
}

bool planner_busy(const struct planner *p) {
    if (p->reservations_loading || p->reservations_stale || zones_due(p) || room_requests_due(p)) return true;
    if (handovers_due(p)) return true;
    return (p->due.count > 0 && p->under_way < PLANNER_UNDER_WAY_MAX) || reminder_due(p) || volumes_due(p);
}

static void reminders_run(struct planner *p) {
    for (struct reminder *r; p->work > PIECE_WORK / 2 && (r = reminder_due(p)); p->work--) {
        struct service_note *note = slab_get(&p->services, r->service);
        ranking_remove(&p->reminders, &r->due);
        if (!note)
            slot_remind(p, r->service, r->slot, UINT64_MAX);
        else if (r->slot)
            slot_mark(p, note, r->slot);
        else
            service_note_mark(p, note);
    }
}

/* One volume can decide about the slots of several services, so all that have volumes are looked at. */
static void volumes_run(struct planner *p) {
    if (!volumes_due(p)) return;
    p->volumes_changed = false;
    p->standby_needs_known = false;
    p->volumes_ms = p->now.mono_ms + VOLUMES_GAP_MS;
    for (uint64_t number = 0; (number = bits_next(&p->mounting, number)); p->work--) {
        struct service_note *note = slab_get(&p->services, number);
        wants_retry(note);
        if (note->walking && note->walked)
            p->volumes_changed = true; /* it ends its walk first, or the last slots would never have their turn */
        else
            walk_begin(p, note);
    }
}

void planner_run(struct planner *p) {
    p->work = PIECE_WORK;
    reservations_run(p);
    p->work = PIECE_WORK;
    reminders_run(p);
    if (!zones_run(p)) return;
    volumes_run(p);
    room_requests_run(p);
    for (; p->work > 0 && p->due.count > 0 && p->under_way < PLANNER_UNDER_WAY_MAX; p->work -= WORK_SERVICE) {
        uint64_t number = bits_take(&p->due, &p->due_at);
        const struct service *service = state_service(p->view.state, number);
        struct service_note *note = service ? note_follow(p, service) : slab_get(&p->services, number);
        (void)bits_drop(&p->due, number);
        if (service)
            service_visit(p, note, service);
        else if (note && note->commands == 0 && note->launching.count == 0)
            note_free(p, note);
    }
}

uint32_t planner_audit(struct planner *p) {
    const struct service *service = p->leads ? state_service_next(p->view.state, p->audited) : NULL;
    p->audited = service ? service->number : 0;
    if (!service) return 0;
    struct service_note *note = note_follow(p, service);
    if (!note->walking) walk_begin(p, note);
    return service->slot_count;
}

/* ---- the check ---- */

static bool slot_is_known(const struct planner *p, const struct service_note *note, const struct slot *slot) {
    const struct slot_note *own = slab_get(&p->slots, slot->number);
    return (own && ranked_is_in(&own->reminder.due)) || bits_has(&note->launching, slot->number) ||
           want_has(p, note, slot->number);
}

int planner_check(const struct planner *p, struct err *err) {
    const struct state *state = p->view.state;
    for (const struct service *s = NULL; p->leads && (s = state_service_next(state, s ? s->number : 0));) {
        const struct service_note *note = slab_get(&p->services, s->number);
        if (bits_has(&p->due, s->number) || (p->volumes_changed && bits_has(&p->mounting, s->number))) continue;
        if (!note) return err_set(err, ERR_CORRUPT, "the planner does not know %s", s->name);
        if (note->commands || (note->retry_ms && ranked_is_in(&note->reminder.due))) continue;
        bool reminded = ranked_is_in(&note->reminder.due);
        if (reminded && (service_gates(state, s, p->now.cluster_ms) & ~note->gates)) continue; /* opened by time */
        enum step step = service_step(state, s, p->now.cluster_ms);
        if (step != STEP_none && step != STEP_grow && !reminded)
            return err_set(err, ERR_CORRUPT, "the planner has missed the step %s of %s", step_name(step), s->name);
        for (const struct slot *slot = NULL; (slot = service_slot_after(s, slot));) {
            step = slot_step(state, slot, p->now.cluster_ms);
            if (step == STEP_none || slot_is_known(p, note, slot) ||
                (reminded && (bits_has(&note->queued, slot->number) || surplus_holds(state, note, slot))))
                continue;
            return err_set(err, ERR_CORRUPT, "the planner has missed the step %s of %s.%" PRIu64, step_name(step),
                           s->name, slot->index);
        }
    }
    return 0;
}
