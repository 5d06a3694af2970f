/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/backups/recovery_work.h"

#include <stdio.h>
#include <string.h>

#include "base/bits.h"
#include "scheduler/agents/images.h"
#include "scheduler/planner/recovery_placement.h"
#include "scheduler/state/backups/recovery.h"
#include "wire/utf8.h"

#define SETTLE_MS       60000 /* the longest wait for other agents, so that an unstable one cannot block a recovery */
#define SLICE_MACHINES  16
#define SLICE_VOLUMES   500
#define CONCURRENT_JOBS 16

struct tick {
    struct recovery_work *work;
    struct backup_context *context;
    struct agents *agents;
    const struct state *state;
    const struct backup_target *target;
    uint64_t now_ms;
};

static bool is_connected(const void *agents, const struct agent *agent) {
    return agents_here(agents, agent->number);
}

struct loss_preview recovery_preview(const struct agents *agents) {
    return (struct loss_preview){is_connected, agents, agents_free_space(agents).bytes};
}

bool recovery_agent_may_reconnect(struct agents *agents, const struct agent *agent) {
    if (agent->status != AGENT_ACTIVE) return false;
    if (agents_here(agents, agent->number)) return !agent_keeps_volumes(agent) && agents_keep_volumes(agents, agent);
    return agents_silence_ms(agents, agent->number) < RECOVERY_RECONNECT_MS;
}

bool recovery_image_is_missing(struct agents *agents, const struct image *image) {
    return !image->unused_wall_ms && !agents_image_copies(agents, image).count;
}

static void phase_propose(const struct tick *t, Conclave__Log__RecoveryStep__Phase phase) {
    backups_propose(t->context, COMMAND(recovery_step, .recovery = t->target->recovery, .phase = phase));
}

/* Returns false once the wait has lasted too long. */
static bool may_wait(const struct tick *t) {
    if (!t->work->waiting_since_ms) t->work->waiting_since_ms = t->now_ms;
    return t->now_ms - t->work->waiting_since_ms < SETTLE_MS;
}

/* A new leader does not know yet which machines can take a volume, or have an image. */
static bool agents_have_settled(const struct tick *t) {
    if (t->work->has_settled) return true;
    for (const struct agent *a = NULL; (a = state_agent_next(t->state, a ? a->number : 0));)
        if (recovery_agent_may_reconnect(t->agents, a) && may_wait(t)) return false;
    t->work->has_settled = true;
    t->work->waiting_since_ms = 0;
    return true;
}

/* ---- machines ---- */

static void machine_spare(const struct tick *t, const struct agent *agent) {
    char note[RECOVERY_NOTE_MAX + 1];
    (void)snprintf(note, sizeof note, "machine %.64s has returned, and keeps its volumes", agent->hostname);
    backups_propose(t->context,
                    COMMAND(recovery_step, .recovery = t->target->recovery, .phase = RECOVERY_PHASE(FORGETTING),
                            .has_agent = true, .agent = agent->number, .note = utf8_repair(note)));
}

/* If the agent registers in between, apply ignores the first command and refuses the second. */
static void machine_forget(const struct tick *t, const struct agent *agent) {
    if (agent->status == AGENT_ACTIVE)
        backups_propose(t->context, COMMAND(agent_unreachable, .agent = agent->number, .since = agent->since));
    backups_propose(t->context, COMMAND(agent_forget, .agent_id = agent->id));
}

static void machines_forget(const struct tick *t) {
    unsigned handled = 0;
    bool is_waiting = false;
    for (size_t i = 0; i < recovery_machine_count(t->target) && handled < SLICE_MACHINES; i++) {
        const struct recovery_machine machine = recovery_machine(t->target, i);
        const struct agent *agent = state_agent(t->state, machine.agent);
        if (!agent || agent_given_up(agent)) continue;
        if (agents_here(t->agents, agent->number) || agent_generation(agent) != machine.generation) {
            machine_spare(t, agent);
            handled++;
        } else if (recovery_agent_may_reconnect(t->agents, agent)) {
            is_waiting = true;
        } else {
            machine_forget(t, agent);
            handled++;
        }
    }
    if (!handled && !is_waiting) phase_propose(t, RECOVERY_PHASE(RESTORING));
}

/* ---- volumes ---- */

/* A volume that cannot be restored does not hold up the others. */
static void volume_restore(const struct tick *t, const struct volume *volume) {
    const struct loss_preview preview = recovery_preview(t->agents);
    struct recovery_placement placement;
    char note[RECOVERY_NOTE_MAX + 1];
    if (recovery_place(t->state, &preview, volume, &placement)) {
        placement.command.job = backups_random_id();
        placement.command.has_evict = placement.command.evict = t->target->recovery_evicts;
        t->work->waiting_since_ms = 0;
        backups_propose(t->context, COMMAND_OF(volume_recover, &placement.command));
        return;
    }
    const bool is_temporary = !strcmp(placement.obstacle.code, "busy") || !strcmp(placement.obstacle.code, "pending");
    if (is_temporary && may_wait(t)) return;
    (void)snprintf(note, sizeof note, "cannot restore %.150s: %.500s", volume->name, placement.obstacle.text);
    backups_propose(t->context,
                    COMMAND(recovery_step, .recovery = t->target->recovery, .phase = RECOVERY_PHASE(RESTORING),
                            .has_volume = true, .volume = volume->number, .note = utf8_repair(note)));
}

static bool is_restorable(const struct tick *t, const struct volume *volume) {
    return volume_current(volume) && recovery_covers(t->state, t->target, volume) &&
           lost_volume_backup(t->state, NULL, volume, &(struct data_obstacle){0});
}

/* A failed restore makes its volumes restorable again, and must not be repeated. */
static void attempted_collect(const struct tick *t, struct bits *ret) {
    const uint64_t first = t->target->recovery_first_job;
    for (const struct volume_job *job = NULL; (job = recovery_job_after(t->state, first, job));)
        for (uint32_t i = 0; job->phase == VOLUME_JOB_FAILED && i < job->item_count; i++)
            (void)bits_add(ret, volume_job_item(t->state, job, i)->recovers);
}

static void volumes_restore(const struct tick *t) {
    struct bits attempted = {0};
    unsigned running = 0;
    for (const struct volume_job *job = NULL; (job = recovery_job_after(t->state, t->target->recovery_first_job, job));)
        running += volume_job_is_active(job);
    if (running >= CONCURRENT_JOBS) return;
    if (t->work->volume < t->target->recovery_volume) t->work->volume = t->target->recovery_volume;
    const struct volume *volume = state_volume_next(t->state, t->work->volume);
    if (!volume) {
        if (!running) phase_propose(t, RECOVERY_PHASE(FINISHING));
        return;
    }
    attempted_collect(t, &attempted);
    for (unsigned n = 0; volume && n < SLICE_VOLUMES; n++, volume = state_volume_next(t->state, volume->number)) {
        if (!bits_has(&attempted, volume->number) && is_restorable(t, volume)) {
            volume_restore(t, volume);
            break;
        }
        t->work->volume = volume->number;
    }
    bits_clear(&attempted);
}

/* ---- the end ---- */

static bool lacks_volume_with_backup(const struct tick *t) {
    const struct loss_preview preview = recovery_preview(t->agents);
    for (const struct volume *v = NULL; (v = state_volume_next(t->state, v ? v->number : 0));)
        if (volume_recovery_job(t->state, v) || (volume_is_lost(t->state, &preview, v) && volume_backup(t->state, v)))
            return true;
    return false;
}

/* Backups resume once the target has nothing more to offer, so that a volume without a backup does not block them. */
static void recovery_finish(const struct tick *t, const struct image_restores *images) {
    bool resumes = t->target->restore_pending && !state_is_rehearsal(t->state);
    for (const struct image *image = NULL; (image = state_image_next(t->state, image ? image->number : 0));) {
        if (!recovery_image_is_missing(t->agents, image) || !image_backup(t->state, image)) continue;
        if (!image_restores_error(images, image)) return;
        resumes = false;
    }
    if (resumes && !lacks_volume_with_backup(t))
        backups_propose(t->context, COMMAND(backup_resume, ));
    else
        phase_propose(t, RECOVERY_PHASE(DONE));
}

void recovery_work_tick(struct recovery_work *work, struct backup_context *context, const struct image_restores *images,
                        uint64_t now_ms) {
    const struct state *state = context->lead->state;
    const struct tick t = {work, context, context->parts->agents, state, state_backup_target(state), now_ms};
    if (!recovery_is_active(t.target)) return;
    if (work->recovery != t.target->recovery) *work = (struct recovery_work){.recovery = t.target->recovery};
    if (t.target->recovery_phase == RECOVERY_PHASE(FORGETTING)) {
        machines_forget(&t);
        return;
    }
    if (!agents_have_settled(&t)) return;
    if (t.target->recovery_phase == RECOVERY_PHASE(RESTORING))
        volumes_restore(&t);
    else
        recovery_finish(&t, images);
}
