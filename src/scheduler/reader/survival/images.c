/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/survival/images.h"

#include "scheduler/planner/standby_images.h"
#include "scheduler/state/networks.h"
#include "wire/pushed_image.h"

#define TASKS_SEARCHED 64 /* on one machine, for another service with the same image */

struct place image_room_search(struct rooms *rooms, const struct version *version, bool thorough) {
    size_t count = 0;
    const struct soft_standby *all =
        version_has_standbys(version) ? soft_standbys(rooms->view->soft, version->number, &count) : NULL;
    for (size_t i = 0; i < count; i++) {
        const struct agent *agent = state_agent(rooms->view->state, all[i].agent);
        if (all[i].state != PREPULL_READY || !agent || agent == rooms->lost || rooms_in_lost_zone(rooms, agent))
            continue;
        const struct place place = room_at(rooms, version, agent, NULL, false);
        if (place.result == PLACE_FOUND) return place;
    }
    return room_search(rooms, version, thorough);
}

static const struct soft_standby *standby_find(const struct view *view, const struct version *version,
                                               const struct agent *agent) {
    size_t count;
    const struct soft_standby *all = soft_standbys(view->soft, version->number, &count);
    for (size_t i = 0; i < count; i++)
        if (all[i].agent == agent->number) return &all[i];
    return NULL;
}

/* An image that was pulled with a secret is stored for that secret alone. */
static bool runs_same_image(const struct state *state, const struct agent *agent, const struct version *version) {
    const struct task *task = agent_task_first(agent);
    for (unsigned n = 0; task && n < TASKS_SEARCHED; n++, task = agent_task_after(agent, task)) {
        const struct version *other = task->in_slot && task->state == TASK_RUNNING ? copy_version(state, task) : NULL;
        if (other && other->parsed->image && !strcmp(other->parsed->image, version->parsed->image) &&
            !strcmp(other->digest, version->digest) && !other->parsed->pull_secret && !version->parsed->pull_secret)
            return true;
    }
    return false;
}

void image_judge(const struct view *view, const struct version *version, struct outage *outage) {
    const struct agent *agent = outage->place.agent;
    const char *image = version->parsed->image;
    if (!view->soft->current) return; /* Only the leader knows which machines have an image. */
    if (!image || agent_runs_version(view->state, agent, version)) return;
    const struct soft_standby *standby = standby_find(view, version, agent);
    if (standby && standby->state == PREPULL_READY) return;
    bool failed = standby && standby->state == PREPULL_FAILED;
    if (failed || version_has_standbys(version)) {
        outage->cause = standby && standby->failure ? CAUSE_NO_IMAGE : CAUSE_IMAGE_PENDING;
        outage->ms = OUTAGE_ENDLESS;
        outage->pulls = image;
        outage->pull_failure = standby ? standby->failure : NULL;
    } else if (!image_is_pushed(image) && !runs_same_image(view->state, agent, version)) {
        outage->pulls = image;
    }
}
