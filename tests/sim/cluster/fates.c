/* SPDX-License-Identifier: Apache-2.0
 * What must hold of tasks, judged from outside: from what runs on the hosts, and from what frameworks are told.
 *
 * A red seed names the rule that it broke:
 *
 *   started-twice  No launch starts twice.
 *   told-wrong     What a framework was told is true and stays so. Its special cases are ended-starts, revived,
 *                  still-runs and never-ran.
 *   overcommitted  The tasks of an agent never take more than it has (tasks.c).
 *   invented       Nor do its tasks and offers together (world.c).
 *   lent-twice     An offer is good.
 *   lent           What was offered comes back (harm_agents.c).
 *   acknowledged   No acknowledged update is shown again.
 *   update-lost    No update is lost.
 *   untold         Every end is reported.
 *   vanished       No task is given up that its agent has.
 *   left-running   In the end no task runs, and all comes to rest (no-rest in harm_agents.c). */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "copies.h"

#define NEVER_TOLD UINT32_MAX

struct fate *fate_new(struct world *w, unsigned framework, unsigned generation) {
    if (w->fate_count == w->fate_cap) {
        w->fate_cap = w->fate_cap == 0 ? 256 : 2 * w->fate_cap;
        w->fates = realloc(w->fates, w->fate_cap * sizeof *w->fates);
        CHECK(w->fates != NULL);
    }
    struct fate *f = calloc(1, sizeof *f);
    CHECK(f != NULL);
    f->framework = framework;
    f->generation = generation;
    f->told = NEVER_TOLD;
    snprintf(f->id, sizeof f->id, "t%zu", w->fate_count);
    w->fates[w->fate_count++] = f;
    return f;
}

struct fate *fate_find(struct world *w, const char *task_id) {
    size_t n = task_id[0] == 't' ? (size_t)strtoul(task_id + 1, NULL, 10) : SIZE_MAX;
    return n < w->fate_count ? w->fates[n] : NULL;
}

/* ---- on the hosts ---- */

void fate_start(struct machine *m, const char *task_id) {
    struct cluster *c = m->h->c;
    struct fate *f = fate_find(c->world, task_id);
    CHECK(f != NULL);
    cluster_note(c, m->h->id << 8 | 'T', hash64_of(task_id, strlen(task_id)), f->starts, 0);
    cluster_say(c, m->h, "task %s runs", task_id);
    f->starts++;
    f->runs = true;
    f->on = m;
    c->world->launched++;
    world_step(c, STEP_LAUNCH, m->h);
    if (f->starts > 1)
        cluster_red(c, "started-twice", "task %s starts for the %u. time, on %s", f->id, f->starts, m->h->name);
    if (f->told_for_good)
        cluster_red(c, "ended-starts", "task %s starts on %s; its framework was told %s", f->id, m->h->name,
                    task_state_name(f->told));
}

void fate_end(struct machine *m, const char *task_id, bool well) {
    struct fate *f = fate_find(m->h->c->world, task_id);
    cluster_say(m->h->c, m->h, "task %s has ended", task_id);
    if (f == NULL) {
        copy_find(m->h->c->world, task_id)->runs = false;
        return;
    }
    f->runs = false;
    f->ended = true;
    f->well = well;
}

/* ---- what frameworks are told ---- */

static struct fate_update *update_of(struct fate *f, const uint8_t uuid[16]) {
    for (unsigned i = 0; i < f->update_count; i++)
        if (memcmp(f->updates[i].uuid, uuid, 16) == 0) return &f->updates[i];
    return NULL;
}

static void judge_agent_told(struct cluster *c, const struct fate *f, uint32_t state) {
    const char *name = task_state_name(state);
    if (state == TASK_RUNNING && f->starts == 0)
        cluster_red(c, "never-ran", "task %s is told %s and has never run", f->id, name);
    if (!task_state_terminal(state)) return;
    if (f->runs) cluster_red(c, "still-runs", "task %s is told %s by its agent and runs", f->id, name);
    if ((state == TASK_FINISHED) != f->well && (state == TASK_FINISHED || state == TASK_FAILED) && f->ended)
        cluster_red(c, "told-wrong", "task %s is told %s; it ended %s", f->id, name, f->well ? "well" : "badly");
}

void fate_told(struct world *w, struct fate *f, uint32_t state, bool by_master, const char *text, const uint8_t *uuid,
               uint64_t sent_us) {
    struct cluster *c = w->c;
    const char *name = task_state_name(state);
    cluster_note(c, 'U', hash64_of(f->id, strlen(f->id)), state, uuid != NULL);
    cluster_say(c, NULL, "task %s is told %s%s%s: %s", f->id, name, by_master ? " by the master" : "",
                uuid != NULL ? ", to be acknowledged" : "", text);
    if (strstr(text, "not free on the agent") != NULL && !w->strays && w->stock == NULL)
        cluster_red(c, "lent-twice", "task %s takes what it was offered, and is told: %s", f->id, text);
    if (strstr(text, "unknown to the agent") != NULL && !f->doubtful && !fate_excused(w, f))
        cluster_red(c, "vanished", "task %s is told %s, and its agent has lost nothing", f->id, name);
    bool agent_given_up = strstr(text, "unreachable") != NULL || strstr(text, "taken down") != NULL;
    if (by_master && (state == TASK_LOST || agent_given_up)) f->doubtful = true;
    w->told++;
    struct fate_update *u = uuid == NULL ? NULL : update_of(f, uuid);
    if (u != NULL && u->answered_us > 0 && sent_us > u->answered_us)
        cluster_red(c, "acknowledged", "task %s: %s is shown again after its acknowledgement was answered", f->id,
                    name);
    if (uuid != NULL && u == NULL && f->update_count < sizeof f->updates / sizeof f->updates[0]) {
        u = &f->updates[f->update_count++];
        memcpy(u->uuid, uuid, 16);
        u->state = state;
    }
    if (!by_master) judge_agent_told(c, f, state);
    bool end = task_state_terminal(state) || state == TASK_UNKNOWN; /* no master has ever heard of it */
    if (f->told_for_good && !end)
        cluster_red(c, "revived", "task %s is told %s after %s", f->id, name, task_state_name(f->told));
    f->told = state;
    f->told_end = end;
    f->told_for_good = end && state != TASK_LOST;
}

void fate_acknowledged(struct fate *f, const uint8_t uuid[16], uint64_t answered_us) {
    struct fate_update *u = update_of(f, uuid);
    if (u != NULL && u->answered_us == 0) u->answered_us = answered_us;
}

bool fate_excused(const struct world *w, const struct fate *f) {
    for (unsigned i = 0; i < w->machine_count; i++)
        if (strcmp(f->agent_id, work_agent_id(w->machines[i].work)) == 0) return f->excused;
    return true;
}

/* An agent has noted an update of the task. */
void fate_made(struct world *w, const char *task_id, const uint8_t uuid[16]) {
    struct fate *f = fate_find(w, task_id);
    if (f != NULL && f->made_count < sizeof f->made / sizeof f->made[0]) memcpy(f->made[f->made_count++], uuid, 16);
}

void fates_doubt(const struct machine *m) {
    struct world *w = m->h->c->world;
    for (size_t i = 0; i < w->fate_count; i++)
        if (strcmp(w->fates[i]->agent_id, work_agent_id(m->work)) == 0) w->fates[i]->doubtful = true;
}

static void judge_made(struct cluster *c, struct fate *f) {
    for (unsigned i = 0; i < f->made_count && !f->doubtful && !fate_excused(c->world, f); i++)
        if (update_of(f, f->made[i]) == NULL)
            cluster_red(c, "update-lost", "task %s: its framework was never shown update %u of %u", f->id, i + 1,
                        f->made_count);
}

void fates_end(struct world *w) {
    for (size_t i = 0; i < w->fate_count && !w->c->red; i++) {
        struct fate *f = w->fates[i];
        judge_made(w->c, f);
        if (f->runs) cluster_red(w->c, "left-running", "task %s still runs on %s", f->id, f->on->h->name);
        if (!f->told_end && !fate_excused(w, f))
            cluster_red(w->c, "untold", "task %s: its framework was last told %s; started %u times, %s", f->id,
                        f->told == NEVER_TOLD ? "nothing" : task_state_name(f->told), f->starts,
                        f->ended ? "ended" : "not ended");
    }
}
