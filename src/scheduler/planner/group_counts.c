/* SPDX-License-Identifier: Apache-2.0
 * The planner's counts for the rules of placement. A copy counts from the moment at which it is proposed, so that the
 * launches of one turn see each other. A service without such rules costs nothing here. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/planner/private.h"

struct version_groups { /* of a version that has copies */
    struct version_groups *next;
    uint64_t version;
    uint32_t copies;
    struct groups groups;
};

/* Returns the link to them, or the end of the list. */
static struct version_groups **groups_find(struct service_note *note, uint64_t version) {
    struct version_groups **at = &note->by_version;
    while (*at && (*at)->version != version)
        at = &(*at)->next;
    return at;
}

static void groups_free(struct version_groups **at) {
    struct version_groups *gone = *at;
    *at = gone->next;
    groups_done(&gone->groups);
    free(gone);
}

static void copy_set(struct planner *p, struct service_note *note, uint64_t slot, bool old,
                     const struct grouped_copy *now) {
    struct grouped_copy *both = slab_get(&p->grouped_slots, slot);
    if (both ? !memcmp(&both[old], now, sizeof *now) : !now->version) return;
    if (!both) both = slab_put(&p->grouped_slots, slot);
    struct version_groups **at = groups_find(note, both[old].version);
    if (*at) groups_drop(&(*at)->groups, &both[old].keys);
    if (*at && --(*at)->copies == 0) groups_free(at);
    both[old] = *now;
    note->regrouped = true;
    if (!both[0].version && !both[1].version) slab_drop(&p->grouped_slots, slot);
    if (!now->version) return;
    at = groups_find(note, now->version);
    if (!*at) *at = calloc(1, sizeof **at);
    CHECK(*at);
    (*at)->version = now->version;
    (*at)->copies++;
    groups_add(&(*at)->groups, &now->keys);
}

static void copy_count(struct planner *p, struct service_note *note, uint64_t slot, bool old, uint64_t version,
                       const struct agent *agent) {
    struct grouped_copy now = {0};
    if (agent) now = (struct grouped_copy){version, group_keys_of(state_version(p->view.state, version), agent)};
    p->work -= agent ? WORK_MACHINE : 0;
    copy_set(p, note, slot, old, &now);
}

void group_slot_follow(struct planner *p, struct service_note *note, uint64_t number) {
    const struct state *state = p->view.state;
    const struct slot *slot = state_slot(state, number);
    const struct task *copy = slot ? groups_copy(state, slot, false) : NULL;
    const struct task *old = slot ? groups_copy(state, slot, true) : NULL;
    if (!copy && !old && !note->by_version) return;
    if (copy || !bits_has(&note->launching, number))
        copy_count(p, note, number, false, copy ? slot->version : 0, copy ? state_agent(state, copy->agent) : NULL);
    copy_count(p, note, number, true, old ? slot->old_version : 0, old ? state_agent(state, old->agent) : NULL);
}

void group_slot_set(struct planner *p, struct service_note *note, const struct slot *slot, const struct agent *agent) {
    if (state_version(p->view.state, slot->version)->policy.counts)
        copy_count(p, note, slot->number, false, slot->version, agent);
}

bool group_admits(struct service_note *note, const struct version *version, const struct agent *agent,
                  uint32_t *ret_crowding) {
    struct version_groups *found = version->policy.counts ? *groups_find(note, version->number) : NULL;
    *ret_crowding = 0;
    return !found || !groups_refuse(&found->groups, version, agent, ret_crowding);
}

void group_counts_done(struct service_note *note) {
    while (note->by_version)
        groups_free(&note->by_version);
}
