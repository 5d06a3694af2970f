/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/volumes/replica_reasons.h"

#include <inttypes.h>
#include <stdio.h>

#include "scheduler/reader/misfits.h"
#include "scheduler/reader/volumes/volume_reasons.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/drain.h"
#include "services/spec/spec_replicas.h"

#define JUDGED_MAX 256 /* machines, for one volume without a secondary */
#define NAMED_MAX  3

#define SAY(...) (ret ? (void)buf_printf(ret, __VA_ARGS__) : (void)0)

const char *volume_secondary_machine(const struct state *state, const struct volume *volume) {
    const struct agent *agent = volume_secondary(state, volume);
    return agent ? agent->hostname : "a forgotten machine";
}

const char *volume_rolled_back_machine(const struct state *state, const struct volume *volume) {
    const struct agent *agent = state_agent_by_uuid(state, volume->rolled_back);
    return agent ? agent->hostname : "a forgotten machine";
}

static bool is_active(const struct agent *agent) {
    return agent && agent->status == AGENT_ACTIVE;
}

static struct placement standby_of(const struct state *state, const struct volume *v, const struct agent *agent) {
    return misfit_refined(placement_of_standby(state, v, agent, NULL), agent);
}

static bool is_misfit(struct placement why) {
    return why.misfit != MISFIT_NONE && why.misfit != MISFIT_FULL;
}

static bool leaves(const struct agent *agent) {
    return agent_drains(agent) || agent->vacating || agent->shutdown_wall_ms;
}

bool replica_hands_over(const struct state *state, const struct volume *v) {
    if (!v || !volume_replicated(v)) return false;
    if (v->phase == VOLUME_MOVING) return true;
    const struct agent *to = volume_secondary(state, v);
    return !*v->failure && !volume_swap_hindrance(state, v) && !leaves(to) &&
           standby_of(state, v, to).misfit == MISFIT_NONE;
}

/* ---- what needs an operator ---- */

static void unconfirmed_say(const struct state *state, const struct volume *v, struct buf *ret) {
    if (!uuid_is_set(v->secondary)) {
        SAY("The masters were restored from a backup, so copies cannot start until %.64s and the other agents report "
            "their volumes. To continue immediately, run conclave volume choose %s %.64s (any data written on another "
            "machine since the backup will be lost).",
            volume_machine(state, v), v->name, volume_machine(state, v));
        return;
    }
    SAY("The masters were restored from a backup, so copies cannot start until both %.64s and %.64s report their "
        "replica status. If one machine is permanently lost, or both are online but disagree, run conclave volume "
        "choose %s MACHINE to use that machine's replica. Unreplicated writes will be lost.",
        volume_machine(state, v), volume_secondary_machine(state, v), v->name);
}

static void waiting_say(const struct state *state, const struct volume *v, struct buf *ret) {
    if (uuid_is_set(v->rolled_back)) {
        SAY("The disk on %.64s was rolled back, and no available replica is known to be up to date. Restore the newer "
            "disk, or start the other machine if it is down. Otherwise, run conclave volume choose %s MACHINE to use "
            "that machine's data and overwrite the other replica.",
            volume_rolled_back_machine(state, v), v->name);
        return;
    }
    SAY("The primary cannot confirm that it is up to date and is waiting for %.64s. If that machine is permanently "
        "lost, run conclave volume choose %s %.64s to continue. Writes stored only on %.64s are lost.",
        volume_secondary_machine(state, v), v->name, volume_machine(state, v), volume_secondary_machine(state, v));
}

static bool may_be_chosen(const struct state *state, const struct volume *v, enum replica_choice side) {
    const struct agent *agent = volume_side_agent(state, v, side);
    return agent && !agent_given_up(agent) && !volume_side_is_unusable(v, side);
}

/* Says how to continue without the primary, with the best data that is left. */
static void loss_say(const struct state *state, const struct volume *v, struct buf *ret) {
    if (may_be_chosen(state, v, CHOICE_PREVIOUS))
        SAY(" If the machine is permanently lost, run conclave volume choose %s %.64s to use the previous "
            "secondary. All writes made since that secondary was replaced are lost.",
            v->name, volume_side_agent(state, v, CHOICE_PREVIOUS)->hostname);
    else if (may_be_chosen(state, v, CHOICE_SECONDARY))
        SAY(" If the machine is permanently lost, run conclave volume choose %s %.64s to use the stale replica. "
            "Unreplicated writes will be lost. A replica with an incomplete resync cannot be used.",
            v->name, volume_secondary_machine(state, v));
    else if (volume_backup(state, v))
        SAY(" No other replica can be used. If the machine is permanently lost, run conclave backup restore "
            "--missing.");
    else
        SAY(" If the machine is permanently lost, run conclave volume abandon %s to start with an empty volume, and "
            "look for older data with conclave volume history.",
            v->name);
}

/* ---- a current secondary ---- */

/* Returns whether something keeps the secondary from taking over, and says that. */
static bool hindrance_say(const struct state *state, const struct volume *v, struct buf *ret) {
    const struct volume *other = volume_swap_hindrance(state, v);
    const struct agent *agent = volume_secondary(state, v);
    struct placement why = {MISFIT_NONE, ""};
    if (!other) why = standby_of(state, v, agent);
    if (!other && !is_misfit(why)) return false;
    SAY("The volume cannot fail over to %.64s, ", volume_secondary_machine(state, v));
    if (!other)
        SAY("which %s%.100s.", misfit_words(why.misfit, agent), why.what);
    else if (other == v)
        SAY("%s.", agent
                       ? "which has another directory with the same name; delete that directory with conclave volume rm"
                       : "so a new secondary will be created");
    else if (volume_is_path(other))
        SAY("because a copy also writes to host path %.200s; use a replicated volume instead, or list the path in "
            "x-shared-paths.",
            other->name);
    else if (!volume_replicated(other))
        SAY("because a copy also writes to local volume %s; set x-replicated: true or x-keep: false on that volume.",
            other->name);
    else
        SAY("until volume %s, used by the same copy, has an up-to-date secondary on that machine.", other->name);
    return true;
}

static bool current_say(const struct state *state, const struct volume *v, struct buf *ret) {
    const struct agent *primary = volume_agent(state, v);
    if (!is_active(primary) || v->unusable) {
        SAY("The primary's machine %s. ",
            primary && !agent_given_up(primary) ? "is unreachable" : "was marked as gone");
        if (!may_be_chosen(state, v, CHOICE_SECONDARY)) {
            SAY("The secondary on %.64s is unavailable too, so start either machine.",
                volume_secondary_machine(state, v));
            loss_say(state, v, ret);
        } else if (!hindrance_say(state, v, ret))
            SAY("The secondary on %.64s will be promoted when it loses its connection to the primary. A secondary that "
                "restarts after disconnecting may be stale and is not promoted. Run conclave volume choose %s %.64s to "
                "force promotion.",
                volume_secondary_machine(state, v), v->name, volume_secondary_machine(state, v));
        return true;
    }
    if (hindrance_say(state, v, ret)) return true;
    if (v->verify != v->verified) {
        SAY("The replicas are being verified (%" PRIu32 "%% complete).", v->synced_percent);
    } else if (v->differing) {
        SAY("The last verification found that the replicas differ by %" PRIu64
            " KB. Either replica may be corrupt. Run conclave volume verify --repair to overwrite those blocks on the "
            "secondary. The next resync also overwrites them.",
            (v->differing + 1023) / 1024);
        return true;
    } else if (*v->failure) {
        SAY("The last move was aborted, so the volume remains on this machine: %s.", v->failure);
    }
    return false;
}

/* ---- one copy of the data ---- */

static struct placement candidate_of(const struct state *state, const struct volume *v, const struct agent *agent) {
    const struct placement why = standby_of(state, v, agent);
    if (is_misfit(why)) return why;
    if (state_volume_at(state, v->role, v->name, agent->uuid)) return (struct placement){MISFIT_VOLUME, v->name};
    if (volume_standing_by(state, v->role, v->name, agent)) return (struct placement){MISFIT_SECONDARY, v->name};
    if (!leaves(agent)) return why;
    return (struct placement){agent->shutdown_wall_ms ? MISFIT_SHUT_DOWN
                              : agent_drains(agent)   ? MISFIT_DRAINED
                                                      : MISFIT_VACATING,
                              ""};
}

static void candidates_say(const struct state *state, const struct volume *v, struct buf *ret) {
    const struct agent *named[NAMED_MAX], *primary = volume_agent(state, v);
    unsigned count = 0;
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));) {
        if (a == primary || agent_given_up(a)) continue;
        if (count == JUDGED_MAX || !is_misfit(candidate_of(state, v, a))) {
            SAY(" A secondary will be created when the primary is serving and another machine has enough free space.");
            return;
        }
        if (count < NAMED_MAX) named[count] = a;
        count++;
    }
    SAY(" No other machine can host a secondary");
    if (count == 0) SAY("; add an agent");
    for (unsigned i = 0; i < count && i < NAMED_MAX; i++) {
        const struct placement why = candidate_of(state, v, named[i]);
        SAY("%s %.64s %s%.100s", i ? ";" : ":", named[i]->hostname, misfit_words(why.misfit, named[i]), why.what);
        const struct volume *other = state_volume_at(state, v->role, v->name, named[i]->uuid);
        if (!other) other = volume_standing_by(state, v->role, v->name, named[i]);
        if (other && other->phase == VOLUME_ASIDE) /* Any other one may still be needed. */
            SAY(" (conclave volume rm %s --machine %.64s deletes that older volume)", v->name, named[i]->hostname);
    }
    if (count > NAMED_MAX) SAY("; %u more are also unsuitable", count - NAMED_MAX);
    SAY(".");
}

static bool alone_say(const struct state *state, const struct volume *v, struct buf *ret) {
    const struct agent *primary = volume_agent(state, v);
    const char *secondary = volume_secondary_machine(state, v);
    if (!is_active(primary) || v->unusable) {
        SAY("The primary's machine %s and the volume has no up-to-date secondary, so copies are waiting for %.64s.",
            primary && !agent_given_up(primary) ? "is unreachable" : "was marked as gone", volume_machine(state, v));
        bool may_return = primary && !agent_given_up(primary);
        if (may_return) SAY(" First " UNREACHABLE_CHECK ".");
        loss_say(state, v, ret);
    } else if (!uuid_is_set(v->secondary)) {
        SAY("The volume has no secondary, so its data is stored only on %.64s.", primary->hostname);
        if (ret) candidates_say(state, v, ret);
    } else if (v->syncing) {
        SAY("The secondary on %.64s is catching up (%" PRIu32
            "%% complete). The volume cannot fail over until the resync finishes.",
            secondary, v->synced_percent);
        return false;
    } else {
        SAY("The secondary on %.64s is stale, so the current data is stored only on %.64s. ", secondary,
            primary->hostname);
        if (*v->trouble && is_active(volume_secondary(state, v)))
            SAY("The secondary will catch up once the fault is resolved.");
        else if (is_active(volume_secondary(state, v)))
            SAY("The volume cannot fail over and is unavailable whenever %.64s is down. The secondary will catch up "
                "once both machines are running and can reach each other on ports %d-%d/tcp.",
                primary->hostname, REPLICA_PORT_FIRST, REPLICA_PORT_FIRST + REPLICA_PORTS - 1);
        else
            SAY("The secondary will resync when its machine reconnects. If the machine stays down for %d minutes or "
                "you run conclave agent gone, the secondary is re-created on another machine if possible.",
                REPLICA_REPLACE_MS / 60000);
    }
    return true;
}

/* ---- growth ---- */

const char *growth_wait_text(const struct state *state, const struct volume *v, enum growth_wait wait,
                             char ret[GROWTH_TEXT_BYTES]) {
    static const struct {
        bool of_primary;
        const char *text;
    } waits[] = {
        [GROWTH_PRIMARY_DOWN] = {true, "is unavailable"},
        [GROWTH_PRIMARY_FULL] = {true, "has too little free disk space"},
        [GROWTH_SECONDARY_FULL] = {false, "has too little free disk space"},
        [GROWTH_SECONDARY_SILENT] = {false, "is still in sync, but its agent is not responding"},
        [GROWTH_SYNCING] = {false, "is being resynced or verified"},
        [GROWTH_OLD_AGENT] = {true, "needs an agent of version 0.5.0 to grow without the secondary"},
    };
    if (wait == GROWTH_READY || (size_t)wait >= sizeof waits / sizeof *waits) return NULL;
    bool of_primary = waits[wait].of_primary;
    (void)snprintf(ret, GROWTH_TEXT_BYTES, "its %s on %.40s %.100s", of_primary ? "primary" : "secondary",
                   of_primary ? volume_machine(state, v) : volume_secondary_machine(state, v), waits[wait].text);
    return ret;
}

const char *growth_status_text(const struct state *state, const struct volume *v, char ret[GROWTH_TEXT_BYTES]) {
    enum growth_wait wait = (enum growth_wait)v->growth_wait;
    if (wait == GROWTH_READY && v->syncing) wait = GROWTH_SYNCING;
    if (!is_active(volume_agent(state, v))) wait = GROWTH_PRIMARY_DOWN;
    if (growth_wait_text(state, v, wait, ret)) return ret;
    if (*v->trouble) return "one of its machines reports an error";
    if (state_config(state)->level < REPLICA_SIZES_LEVEL) return "it is waiting for the agents of its replicas";
    return "the resize is in progress";
}

/* ---- all of it ---- */

static bool move_say(const struct state *state, const struct volume *v, struct buf *ret) {
    const struct agent *target = state_agent_by_uuid(state, v->target);
    const struct task *task = volume_task_after(state, v, NULL);
    SAY("The volume is being moved to %.64s", target ? target->hostname : "another machine");
    if (move_is_due(state, v->move)) {
        SAY(", where the secondary will be promoted to primary%s%s%s.", task ? " as soon as " : "",
            task ? task->id : "", task ? " has exited" : "");
        return false;
    }
    SAY(", where a secondary must be synchronized first");
    if (v->syncing && uuid_same(v->secondary, v->target))
        SAY("; the resync is %" PRIu32 "%% complete", v->synced_percent);
    SAY(". The service keeps running in the meantime.");
    return false;
}

/* Nothing writes during a conversion, so a secondary that was current before it still has all the data. */
static bool conversion_say(const struct state *state, const struct volume *v, struct buf *ret) {
    const struct agent *primary = volume_agent(state, v);
    const bool fills = v->stage == STAGE_FILLING, may_return = primary && !agent_given_up(primary);
    SAY("The volume is being converted to a %s volume. The service will start after %.64s has copied the files %s the "
        "replicated device.",
        fills ? "replicated" : "local", volume_machine(state, v), fills ? "into" : "out of");
    if (is_active(primary) && !v->unusable) return false;
    SAY(" That machine %s.", may_return ? "is unreachable: first " UNREACHABLE_CHECK : "was marked as gone");
    if (v->secondary_current && may_be_chosen(state, v, CHOICE_SECONDARY))
        SAY(" If the machine is permanently lost, run conclave volume choose %s %.64s to finish the conversion on the "
            "secondary, which is up to date.",
            v->name, volume_secondary_machine(state, v));
    else
        loss_say(state, v, ret);
    return true;
}

static bool sides_say(const struct state *state, const struct volume *v, struct buf *ret) {
    if (v->unconfirmed || v->waits) {
        (v->unconfirmed ? unconfirmed_say : waiting_say)(state, v, ret);
        return true;
    }
    if (v->phase == VOLUME_MOVING && is_active(volume_agent(state, v)) && !v->unusable) return move_say(state, v, ret);
    if (v->stage == STAGE_READY) return (volume_secondary_is_current(v) ? current_say : alone_say)(state, v, ret);
    return conversion_say(state, v, ret);
}

bool replica_say(const struct state *state, const struct volume *v, struct buf *ret) {
    size_t before = ret ? ret->len : 0;
    char size[REPLICA_SIZE_TEXT], why[GROWTH_TEXT_BYTES];
    bool trouble = sides_say(state, v, ret), full = volume_is_nearly_full(v);
    if (full)
        SAY("%sThe volume is full or nearly full%s.", ret->len > before ? " " : "",
            volume_is_growing(v) ? "" : "; increase x-size or delete files");
    if (v->repair != v->repaired) SAY("%sThe file system is being repaired.", ret->len > before ? " " : "");
    if (volume_is_growing(v))
        SAY("%sThe volume has not grown to %s yet, because %s.", ret->len > before ? " " : "",
            replica_size_text(volume_size_wanted(v), size), growth_status_text(state, v, why));
    if (*v->trouble) SAY("%sAn agent reports: %s.", ret->len > before ? " " : "", v->trouble);
    return trouble || full || *v->trouble;
}
