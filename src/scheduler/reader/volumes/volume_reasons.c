/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/volumes/volume_reasons.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/planner/failback.h"
#include "scheduler/reader/misfits.h"
#include "scheduler/reader/volumes/replica_reasons.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/services/displaced.h"
#include "scheduler/state/services/service_steps.h"

#define SAY(...) (ret ? (void)buf_printf(ret, __VA_ARGS__) : (void)0)

const char *volume_machine(const struct state *state, const struct volume *volume) {
    const struct agent *agent = volume_agent(state, volume);
    return agent ? agent->hostname : volume->machine;
}

static const char *target_of(const struct state *state, const struct volume *volume) {
    const struct agent *target = state_agent_by_uuid(state, volume->target);
    return target ? target->hostname : "another machine";
}

/* ---- a volume ---- */

const struct volume *volume_split_from(const struct volume *volume) {
    if (volume->phase != VOLUME_KEPT || volume_relied_on(volume)) return NULL;
    for (const struct volume *other = NULL; (other = family_after(volume->family, other));)
        if (other != volume && volume_current(other)) return other;
    return NULL;
}

bool agent_too_old_for_volumes(const struct state *state, const struct agent *agent) {
    static const char series[] = "0.1.";
    return !agent_keeps_volumes(agent) && strncmp(agent->version, series, sizeof series - 1) == 0 &&
           strcmp(agent->version, state_leader(state)->version) != 0;
}

static bool persistent_say(const struct agent *agent, const struct volume *v, struct buf *ret) {
    if (!agent || agent->status != AGENT_ACTIVE)
        SAY("The volume's machine %s. The volume will be offered to its framework again when the machine reconnects.",
            agent && !agent_given_up(agent) ? "is unreachable" : "was marked as gone");
    else if (volume_broken(v))
        SAY("%s, so tasks that use the volume fail. Restore the directory, or load a backup with conclave volume load "
            "and accept it with conclave volume choose. To destroy the volume, use conclave volume rm.",
            v->found == FOUND(MISSING) ? "The volume directory is missing" : "The volume directory was replaced");
    else
        return false;
    return true;
}

static bool path_say(const struct agent *agent, struct buf *ret) {
    bool away = !agent || agent->status != AGENT_ACTIVE;
    if (!agent || agent_given_up(agent))
        SAY("Copies cannot start because the machine was marked as gone. Run conclave volume abandon to start them on "
            "another machine without the existing data.");
    else if (away)
        SAY("Copies cannot start because the volume's machine is unreachable. To find the cause, " UNREACHABLE_ADVICE
            ".");
    else
        SAY("Copies in the stack that mount this host path are pinned to this machine. Run conclave volume rm to unpin "
            "them; no files are deleted.");
    return away;
}

bool volume_wants_replication(const struct state *state, const struct volume *v) {
    for (const struct claim *claim = NULL; (claim = volume_claim_after(v, claim));) {
        const struct slot *slot = state_slot(state, claim->slot);
        const struct spec_mount *mount =
            slot ? policy_mount(&state_version(state, slot->version)->policy, v->name) : NULL;
        if (mount && mount->replicated_bytes) return true;
    }
    return false;
}

static bool kept_say(const struct state *state, const struct volume *v, struct buf *ret) {
    const struct agent *agent = volume_agent(state, v);
    const struct volume *other;
    if (volume_persistent(v)) return persistent_say(agent, v, ret);
    if (volume_is_path(v)) return path_say(agent, ret);
    if (volume_replicated(v) && (v->unconfirmed || (!volume_broken(v) && !volume_split_from(v))))
        return replica_say(state, v, ret);
    if (!agent || agent_given_up(agent)) {
        SAY("Copies cannot start because the volume's machine was marked as gone. Run %sconclave volume abandon to "
            "start "
            "them with an empty volume.",
            volume_backup(state, v) ? "conclave backup restore --missing to recover the data, or " : "");
    } else if (agent->status != AGENT_ACTIVE) {
        SAY("Copies cannot start because the volume's machine is unreachable. To find the cause, %s.",
            volume_backup(state, v) && !agent->shutdown_wall_ms ? UNREACHABLE_CHECK
                ". If the machine is permanently lost, run conclave backup restore --missing"
                                                                : UNREACHABLE_ADVICE);
    } else if (v->found == FOUND(MISSING)) {
        SAY("The volume directory is missing. Restore it, or load a backup with conclave volume load and accept it "
            "with conclave volume choose. To start with an empty volume, use conclave volume abandon.");
    } else if (v->found == FOUND(REPLACED)) {
        SAY("The volume directory was replaced. Restore the original directory, or accept the new one with conclave "
            "volume choose.");
    } else if ((other = volume_awaits_seal(state, v))) {
        SAY("The volume was transferred and will be used once %.64s marks the old directory as moved. If that machine "
            "is permanently lost, run conclave agent gone.",
            volume_machine(state, other));
        return false;
    } else if ((other = volume_split_from(v))) {
        SAY("No service writes to this volume, and %.64s has a volume with the same name. Select the one to use with "
            "conclave volume choose, or delete one with conclave volume rm.",
            volume_machine(state, other));
        return other->holders > 0;
    } else if (*v->trouble) {
        SAY("Replication could not be enabled, so the volume remains local: %s.", v->trouble);
        return volume_wants_replication(state, v);
    } else {
        if (*v->failure) SAY("The last move was aborted, so the volume remains on this machine: %s.", v->failure);
        return false;
    }
    return true;
}

static bool awaits_pull(const struct state *state, const struct task *task) {
    const struct slot *slot = state_slot_of_task(state, task->number);
    return slot && !slot->stop_ms && !slot->old_stop_ms && !task->kill_wanted &&
           !state_service(state, slot->service)->job && state_version(state, slot->version)->parsed->image;
}

static void restore_phase_say(const struct volume_job *job, struct buf *ret) {
    SAY(" (%s%s%s)", volume_job_phase_name(job), *job->detail ? ": " : "", job->detail);
}

static enum home_wait restore_say(const struct state *state, const struct volume *v, struct buf *ret) {
    if (!v->restore_job) {
        SAY("%s is only partly restored; run conclave volume restore %s again", v->name, v->name);
        return HOME_WAIT_STUCK;
    }
    SAY("%s is being restored", v->name);
    restore_phase_say(state_volume_job(state, v->restore_job), ret);
    return HOME_WAIT_PASSES;
}

enum home_wait hold_say(const struct state *state, const struct slot *slot, struct buf *ret) {
    const struct volume_job *job = state_volume_job(state, state_service(state, slot->service)->held_by);
    if (!job) {
        SAY("because volume ");
        return restore_say(state, slot_held_volume(state, slot), ret);
    }
    SAY("because the data of stack %s is being restored", job->stack);
    restore_phase_say(job, ret);
    return HOME_WAIT_PASSES;
}

/* A restore that has begun to replace the data waits for its machine without a time limit. */
static bool restore_awaits_machine(const struct state *state, const struct volume *v) {
    const struct agent *agent = volume_agent(state, v);
    if (!v->restore_job || !state_volume_job(state, v->restore_job)->committed) return false;
    return !agent || agent->status != AGENT_ACTIVE || v->unusable;
}

bool volume_say(const struct state *state, const struct volume *v, struct buf *ret) {
    const struct task *task;
    switch ((enum volume_phase)v->phase) {
    case VOLUME_KEPT:
        if (!v->restore_job && !v->held) return kept_say(state, v, ret);
        SAY("Volume ");
        (void)restore_say(state, v, ret);
        SAY(".");
        if (!restore_awaits_machine(state, v)) return !v->restore_job;
        SAY(" ");
        (void)kept_say(state, v, ret);
        return true;
    case VOLUME_MOVING:
        if (volume_replicated(v)) return replica_say(state, v, ret);
        task = volume_task_after(state, v, NULL);
        SAY("The volume is being moved to %.64s%s%s%s.", target_of(state, v), task ? ", as soon as " : "",
            task ? task->id : "", task ? " has exited" : "");
        if (task && awaits_pull(state, task)) SAY(" That copy keeps running until the destination has its image.");
        return false;
    case VOLUME_LEFT:
        SAY("The destination machine has not confirmed the volume move. Start the agent on the destination, or run "
            "conclave volume abandon to start with an empty volume.");
        return true;
    case VOLUME_MOVED:
        SAY("This directory is left over from a volume move and will not be used again. Delete it with conclave volume "
            "rm.");
        return false;
    case VOLUME_STRAY:
        SAY("This directory is the destination of a move that may be incomplete. It will be used once the source "
            "machine confirms the move. If the source directory is lost, select this directory with conclave volume "
            "choose. Otherwise, delete it with conclave volume rm.");
        return true;
    case VOLUME_ASIDE:
        SAY("This volume is not used for new copies. Reactivate it with conclave volume choose, or delete it with "
            "conclave volume rm.");
        return false;
    case VOLUME_REMOVING:
        SAY("The volume will be deleted once its agent is connected and no task is using it.");
        return false;
    }
    return false;
}

/* ---- a slot ---- */

static enum home_wait obstacle_say(const struct state *state, struct obstacle obstacle, struct buf *ret) {
    const struct volume *v = obstacle.volume;
    if (obstacle.kind == OBSTACLE_HELD) return restore_say(state, v, ret);
    if (obstacle.kind == OBSTACLE_LIMIT) {
        SAY("the cluster state has reached its size limit; delete a volume with conclave volume rm");
    } else if (obstacle.kind == OBSTACLE_QUOTA) {
        SAY("the role has reached its volume limit (files mounted without :ro count as volumes); raise the limit with "
            "conclave role set --max-volumes");
    } else if (obstacle.kind == OBSTACLE_DISK_LIMIT) {
        SAY("the total x-size of the volumes would exceed the role's disk limit; raise the limit with conclave role "
            "set");
    } else if (obstacle.kind == OBSTACLE_REPLICATED_MAX) {
        SAY("the cluster has reached its limit of %d replicated volumes; delete a volume with conclave volume rm",
            STATE_REPLICATED_MAX);
    } else if (obstacle.kind == OBSTACLE_SECONDARY) {
        SAY("the machine has only the secondary of %s; use conclave volume move to move the primary from %.64s",
            v->name, volume_machine(state, v));
    } else if (obstacle.kind == OBSTACLE_UNCONFIRMED) {
        SAY("the masters were restored from a backup and are waiting for the replica status of %s; run conclave volume "
            "show %s for details",
            v->name, v->name);
    } else if (obstacle.kind == OBSTACLE_PERSISTENT) {
        SAY("%s is a framework's persistent volume; give the service's volume another name", v->name);
    } else if (obstacle.kind == OBSTACLE_UNSEALED) {
        SAY("%.64s has not yet marked the old directory as moved; start its agent. If the machine is permanently lost, "
            "use conclave agent gone, which also abandons its other volumes",
            volume_machine(state, v));
        return HOME_WAIT_PASSES;
    } else if (v->phase == VOLUME_MOVING) {
        SAY("%s is being moved to %.64s", v->name, target_of(state, v));
        return HOME_WAIT_PASSES;
    } else if (v->phase == VOLUME_LEFT) {
        SAY("%s was moved, but the destination agent has not confirmed the move yet", v->name);
    } else {
        SAY("the state of %s on that machine is %s; run conclave volume show %s for next steps", v->name,
            volume_state_name(v), v->name);
    }
    return HOME_WAIT_STUCK;
}

/* Returns another directory of the name that nobody uses, such as a loaded backup; or NULL. */
static const struct volume *spare_of(const struct state *state, const struct volume *volume) {
    for (const struct volume *v = NULL; (v = family_after(volume->family, v));) {
        const struct agent *agent = volume_agent(state, v);
        if (v != volume && volume_split_from(v) && !volume_broken(v) && agent && agent->status == AGENT_ACTIVE)
            return v;
    }
    return NULL;
}

/* Returns whether any copy is leaving the agent to make room for the slot. */
static bool displacement_say(const struct state *state, const struct slot *slot, const struct agent *agent,
                             struct buf *ret) {
    const struct slot *first = NULL;
    unsigned count = 0;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        const struct slot *other = task->in_slot ? state_slot_of_task(state, task->number) : NULL;
        if (!other || other->room_for != slot->number || other->old_task != task->number) continue;
        if (!first) first = other;
        count++;
    }
    if (!first) return false;
    SAY("; %s", state_task(state, first->old_task)->id);
    if (count > 1) SAY(" and %u more", count - 1);
    SAY(" will stop to make room as soon as %s ready on another machine",
        count > 1 ? "their replacements are" : "its replacement is");
    return true;
}

static void failback_say(const struct view *view, const struct slot *slot, const struct home *home, struct buf *ret) {
    if (!ret || !slot_lacks_copy(view->state, slot)) return;
    const struct failback f = failback_judge(view->state, slot, home);
    if (f.verdict == FAILBACK_NONE) return;
    SAY("; %s %s fail back to %.64s", f.volume->name, f.verdict == FAILBACK_STRANDS ? "cannot" : "will",
        f.target->hostname);
    if (f.verdict == FAILBACK_STRANDS) SAY(", because %s could not run there", f.other->name);
    if (f.verdict == FAILBACK_NOT_CURRENT) SAY(" after that machine is back and its replica is current");
    if (f.verdict == FAILBACK_RUN_ACTIVE) SAY(" after the current run of %s", f.other->name);
    if (f.verdict == FAILBACK_POSSIBLE) SAY(" in %" PRIu64 " s", (view_ms_until(view, f.due_ms) + 999) / 1000);
}

static enum home_wait misfit_say(const struct view *view, const struct slot *slot, const struct home *home,
                                 struct placement why, struct buf *ret) {
    const struct state *state = view->state;
    const char *name = home->volume ? home->volume->name : NULL;
    const struct volume *spare;
    bool shut_down = home->agent && home->agent->shutdown_wall_ms;
    if (home->agent && why.misfit != MISFIT_UNREACHABLE) why = misfit_refined(why, home->agent);
    switch (why.misfit) {
    case MISFIT_UNREACHABLE:
        SAY("it %s; ", !home->agent || agent_given_up(home->agent) ? "was marked as gone"
                       : shut_down                                 ? "is shut down"
                                                                   : "is unreachable");
        if (name && volume_replicated(home->volume))
            SAY("run conclave volume show %s to see why the volume has not failed over", name);
        else if (name && !shut_down && volume_backup(state, home->volume) && !spare_of(state, home->volume))
            SAY("check its agent, or if the machine is permanently lost, run conclave backup restore --missing");
        else if (home->agent && !agent_given_up(home->agent))
            SAY("%s", shut_down ? "start that machine" : UNREACHABLE_ADVICE);
        else if (name && (spare = spare_of(state, home->volume)))
            SAY("if the machine is permanently lost, run conclave volume choose %s %.64s to use the other machine's "
                "data",
                name, volume_machine(state, spare));
        else if (name && volume_backup(state, home->volume))
            SAY("if the machine is permanently lost, run conclave backup restore --missing to recover the volume");
        else if (name)
            SAY("if the machine is permanently lost, run conclave volume abandon %s to reschedule with an empty volume",
                name);
        else
            SAY("if the machine is permanently lost, run conclave agent gone to reschedule with an empty volume");
        return HOME_WAIT_STUCK;
    case MISFIT_TOO_OLD:
        CHECK(home->agent);
        if (agent_keeps_volumes(home->agent)) {
            SAY("its agent (%.40s) is too old to %.100s; upgrade it", home->agent->version, why.what);
            return HOME_WAIT_STUCK;
        }
        if (!agent_too_old_for_volumes(state, home->agent)) {
            SAY("the agent has not reported its volumes yet");
            return HOME_WAIT_PASSES;
        }
        SAY("its agent (%.40s) is too old to support persistent volumes; upgrade it", home->agent->version);
        return HOME_WAIT_STUCK;
    case MISFIT_NO_DRBD:
        SAY("the machine cannot replicate volumes; install drbd-utils, e2fsprogs and a kernel with the drbd module "
            "(see REPLICATED-VOLUMES.md)");
        return HOME_WAIT_STUCK;
    case MISFIT_VOLUME:
        return obstacle_say(state, volumes_obstacle(state, state_version(state, slot->version), home->agent), ret);
    default:
        SAY("it %s%.100s", misfit_words(why.misfit, home->agent), why.what ? why.what : "");
        if (why.misfit == MISFIT_NOT_READY || why.misfit == MISFIT_SHUT_DOWN) return HOME_WAIT_PASSES;
        if (why.misfit == MISFIT_DRAINED) SAY("; run conclave agent undrain to allow tasks on the machine");
        if (why.misfit == MISFIT_FULL && displacement_say(state, slot, home->agent, ret)) return HOME_WAIT_PASSES;
        if (failback_applies(why.misfit)) failback_say(view, slot, home, ret);
        if (name && is_host_path(name))
            SAY("; to start elsewhere without these files, stop the service with conclave stop NAME, then run conclave "
                "volume rm %s",
                name);
        else if (name)
            SAY("; run conclave volume move %s MACHINE to move the volume", name);
        return why.misfit == MISFIT_FULL || why.misfit == MISFIT_NO_HOST ? HOME_WAIT_PASSES : HOME_WAIT_STUCK;
    }
}

static const char *first_written(const struct policy *policy) {
    uint32_t i = 0;
    while (i + 1 < policy->mount_count && !policy->mounts[i].writes)
        i++;
    return policy->mounts[i].name;
}

const char *home_stay_text(const struct policy *policy) {
    return is_host_path(first_written(policy))
               ? "a copy is pinned to the host path that it writes to; see docs/VOLUMES.md to move a host path"
               : "a copy is pinned to its volume; use conclave volume move to move the volume";
}

enum home_wait home_wait_say(const struct view *view, const struct slot *slot, const struct home *home,
                             struct buf *ret) {
    const struct state *state = view->state;
    const struct volume *v = home->volume;
    if (home->kind == HOME_CHOICE) {
        SAY("for you to choose a volume: both %.64s and %.64s have a volume named %s; run conclave volume choose %s "
            "--machine HOST to select the one with the data",
            volume_machine(state, v), volume_machine(state, home->other), v->name, v->name);
        return HOME_WAIT_STUCK;
    }
    if (home->kind == HOME_APART && (volume_is_path(v) || volume_is_path(home->other))) {
        SAY("for its mounts to be on one machine: %.64s has %s, and %.64s has %s; list a path in x-shared-paths to "
            "unpin the service from it, or see docs/VOLUMES.md to move it",
            volume_machine(state, v), v->name, volume_machine(state, home->other), home->other->name);
        failback_say(view, slot, home, ret);
        return HOME_WAIT_STUCK;
    }
    if (home->kind == HOME_APART) {
        SAY("for its volumes to be on one machine: %.64s has %s, and %.64s has %s; use conclave volume move to bring "
            "them together",
            volume_machine(state, v), v->name, volume_machine(state, home->other), home->other->name);
        failback_say(view, slot, home, ret);
        return HOME_WAIT_STUCK;
    }
    if (home->kind != HOME_AT) return HOME_WAIT_NONE;
    CHECK(v || home->agent);
    bool ready = home->agent && (!view->soft->current || soft_agent(view->soft, home->agent->number)->offerable);
    const struct placement why = placement_at_home(state, slot, home, ready);
    const struct task *earlier = why.misfit == MISFIT_NONE ? slot_earlier_writer(state, slot, home->agent) : NULL;
    if (why.misfit == MISFIT_NONE && (!earlier || earlier->number == slot->old_task)) return HOME_WAIT_NONE;
    SAY("for %.64s, %s %s: ", v ? volume_machine(state, v) : home->agent->hostname,
        v || !state_keeps_volumes(state) ? "which has" : "where its stack already uses",
        v ? v->name : first_written(&state_version(state, slot->version)->policy));
    if (!earlier) return misfit_say(view, slot, home, why, ret);
    SAY("%s has not exited yet", earlier->id);
    return HOME_WAIT_PASSES;
}

/* Whether the slot is about to give up its version for a newer one. Its obstacles then say nothing about the update. */
static bool is_overtaken(const struct view *view, const struct slot *slot) {
    const struct state *state = view->state;
    if (slot->version == state_service(state, slot->service)->version) return false;
    if (slot->old_task && !slot->move_for && !copy_unreachable(state, slot->old_task)) return true;
    return slot_step(state, slot, view->soft->cluster_ms) == STEP_retarget;
}

bool slot_is_homebound(const struct view *view, const struct slot *slot, const struct home *home) {
    if (home->kind == HOME_ANY || (slot->task && !copy_unreachable(view->state, slot->task))) return false;
    return !is_overtaken(view, slot) && home_wait_say(view, slot, home, NULL) != HOME_WAIT_NONE;
}
