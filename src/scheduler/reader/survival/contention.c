/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/survival/contention.h"

#include "scheduler/planner/weight.h"
#include "scheduler/reader/survival/images.h"
#include "scheduler/state/services/setup_steps.h"
#include "services/spec/spec_failover.h"
#include "wire/resources_use.h"

static const char *const names[CONTENTION_RESOURCES] = {RESOURCES_AXIS_NAMES, RESOURCES_DISK};

struct filling { /* what the rivals need at least to fill the machines that were seen so far */
    uint64_t rivals;
    double share;       /* the sum of each machine's smallest spare amount, relative to the rivals' total */
    unsigned resources; /* a bit for each one that can run out on any of the machines */
};

/* ---- copies that are waiting already ---- */

/* The room of a slot with a home is set aside in room.c. */
static uint32_t copies_waiting(const struct view *view, const struct service *service) {
    uint32_t placed = 0;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
        const struct task *copy = state_task(view->state, slot->task);
        placed += slot_outcome(view->state, slot) != SLOT_OPEN || (copy && !view_agent_silent(view, copy->agent)) ||
                  placement_home(view->state, slot).kind != HOME_ANY;
    }
    return service->count > placed ? service->count - placed : 0;
}

static bool fits_somewhere(struct rooms *rooms, const struct version *version) {
    struct resources room = {0};
    bool fits = false;
    for (const struct agent *a = NULL; !fits && (a = state_agent_next(rooms->view->state, a ? a->number : 0));)
        fits = room_before_loss(rooms, version, a, &room);
    resources_done(&room);
    return fits;
}

static bool any_service_has_failover(const struct state *state) {
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        if (spec_has_failover(state_version(state, s->version)->parsed)) return true;
    return false;
}

void waiting_copies_find(struct waiting_copies *ret, struct rooms *rooms) {
    const struct state *state = rooms->view->state;
    unsigned searches = 0;
    ret->count = 0;
    if (!any_service_has_failover(state)) return;
    for (const struct service *s = NULL;
         searches < WAITING_MAX && (s = state_service_next(state, s ? s->number : 0));) {
        const struct version *version = state_version(state, s->version);
        uint32_t count = s->job || s->stopped || version->parsed->global ? 0 : copies_waiting(rooms->view, s);
        searches += count > 0;
        if (count == 0 || !fits_somewhere(rooms, version)) continue;
        for (; count > 0 && ret->count < WAITING_MAX; count--)
            ret->versions[ret->count++] = version;
    }
}

void waiting_copies_place(const struct waiting_copies *waiting, struct rooms *rooms) {
    for (unsigned i = 0; i < waiting->count; i++)
        (void)room_search(rooms, waiting->versions[i], false);
}

/* ---- rivals ---- */

void contention_add(struct contention *c, const struct version *rival) {
    c->count++;
    for (unsigned i = 0; i < CONTENTION_RESOURCES; i++) {
        int64_t amount = resources_amount(&rival->policy.need.amounts, names[i]);
        c->total[i] += amount;
        if (amount > c->largest[i]) c->largest[i] = amount;
    }
}

/* Returns the resource that runs out first, or NULL if the copy fits on the machine even beside all rivals. */
static const char *machine_fill(const struct contention *c, const struct version *version, const struct resources *room,
                                struct filling *f) {
    const char *scarcest = NULL;
    uint64_t rivals = UINT64_MAX;
    double share = 1;
    for (unsigned i = 0; i < CONTENTION_RESOURCES; i++) {
        int64_t need = resources_amount(&version->policy.need.amounts, names[i]);
        int64_t spare = resources_amount(room, names[i]) - need;
        if (need == 0 || c->total[i] == 0 || spare >= c->total[i]) continue;
        uint64_t fewest = (uint64_t)(spare / c->largest[i]) + 1;
        double part = (double)spare / (double)c->total[i];
        if (fewest < rivals) rivals = fewest;
        if (!scarcest || part < share) {
            share = part;
            scarcest = names[i];
        }
        f->resources |= 1u << i;
    }
    if (!scarcest) return NULL;
    f->rivals += rivals;
    f->share += share;
    return scarcest;
}

/* The machines that run out of one resource cannot together take more than the rivals' total of it. */
static bool is_impossible(const struct contention *c, const struct filling *f) {
    return f->rivals > c->count || f->share >= __builtin_popcount(f->resources);
}

static bool has_image(const struct view *view, const struct version *version, const struct agent *agent) {
    struct outage trial = {.place.agent = agent};
    image_judge(view, version, &trial);
    return trial.ms != OUTAGE_ENDLESS;
}

struct place contention_judge(const struct contention *c, struct rooms *rooms, const struct version *version,
                              struct place found) {
    const struct state *state = rooms->view->state;
    struct place contested = {.result = PLACE_CONTESTED, .agent = found.agent, .why = {MISFIT_FULL, ""}};
    struct filling filling = {0};
    const struct agent *agent = found.agent;
    if (c->count == 0) return found;
    do {
        struct resources room = {0};
        bool fits = room_before_loss(rooms, version, agent, &room) && has_image(rooms->view, version, agent);
        const char *scarcest = fits ? machine_fill(c, version, &room, &filling) : NULL;
        resources_done(&room);
        if (fits && (!scarcest || is_impossible(c, &filling))) return found;
        if (scarcest && agent == found.agent) contested.why.what = scarcest;
        if ((rooms->budget -= (int64_t)judgement_weight(version->parsed)) < 0)
            return (struct place){.result = PLACE_UNKNOWN};
        agent = state_agent_next(state, agent->number);
        if (!agent) agent = state_agent_next(state, 0);
    } while (agent != found.agent);
    return contested;
}
