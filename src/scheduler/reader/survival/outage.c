/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/survival/outage.h"

#include "base/clock.h"
#include "scheduler/reader/survival/file_advice.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/services/cold_start.h"
#include "scheduler/state/silence.h"
#include "scheduler/state/volumes/replicas.h"

#define HOUR_MS     3600000
#define TEXT_BYTES  1024
#define WHY(...)    (void)buf_printf(&s->why, __VA_ARGS__)
#define REMEDY(...) (void)buf_printf(&s->remedy, __VA_ARGS__)

struct saying {
    const struct state *state;
    const struct outage *o;
    struct buf why, remedy;
};

static const struct policy *policy_of(const struct saying *s) {
    return &state_version(s->state, s->o->service->version)->policy;
}

static void majority_say(struct saying *s, const struct quorum *q) {
    if (q->working - q->lost > q->voters / 2) {
        WHY("The remaining voting masters would be unable to elect a leader because they cannot reach each other.");
        REMEDY("Repair the connections listed by conclave status.");
        return;
    }
    if (q->voters == 1)
        WHY("The only voting master would be lost. Tasks on other machines would keep running, but could not be "
            "changed or replaced.");
    else
        WHY("Only %u of the %u voting masters would remain, which is not a quorum. Tasks on other machines would keep "
            "running, but could not be changed or replaced.",
            q->working - q->lost, q->voters);
    if (q->working < q->voters)
        REMEDY("Start or repair the failed masters listed by conclave status.");
    else if (q->of_zone)
        REMEDY("Spread the voting masters across three zones. Use conclave join to add a master.");
    else
        REMEDY("Run three voting masters on separate machines. Use conclave join to add a master.");
}

static void silence_say(struct saying *s, bool of_zone) {
    const struct service *service = s->o->service;
    if (of_zone) {
        WHY("The service runs only in this zone and would be rescheduled after the machines are marked unreachable.");
        REMEDY("Run at least two copies, and use conclave rebalance %s to spread them across zones.", service->name);
    } else if (service_single(service)) {
        WHY("The only copy runs on this machine and would be replaced after the machine is marked unreachable.");
        advise_spread(&s->remedy, s->state, s->o);
    } else {
        WHY("All ready copies run on this machine and would be replaced after the machine is marked unreachable.");
        advise_spread(&s->remedy, s->state, s->o);
    }
    if (s->o->ms > 2 * (uint64_t)SILENCE_EARLY_MS) advise_earlier(&s->remedy, s->state, s->o);
}

/* A volume is converted at a launch on a machine with DRBD. */
static void conversion_advise(struct saying *s, const struct volume *v) {
    const struct agent *agent = volume_agent(s->state, v);
    if (!agent || *v->trouble || (agent->capabilities & CAPABILITY_SHARES_KERNEL))
        REMEDY("Check the volume's state with conclave volume ls. Replication requires two machines that do not share "
               "a kernel.");
    else if (!agent_replicates(agent))
        REMEDY("Install drbd-utils, e2fsprogs and the drbd kernel module on %.64s and on another machine, and then run "
               "conclave restart %s.",
               agent->hostname, s->o->service->name);
    else
        REMEDY("Run conclave restart %s to convert the volume.", s->o->service->name);
}

static void backup_say(struct saying *s, const struct volume *v) {
    if (!state_backup_target(s->state) || volume_is_path(v)) return;
    const struct point *backup = volume_backup(s->state, v);
    if (!backup) {
        WHY(" The volume has no backup.");
        return;
    }
    uint64_t now_ms = clock_wall_ms(), age_ms = now_ms > backup->wall_ms ? now_ms - backup->wall_ms : 0;
    WHY(" Its backup is less than %" PRIu64 " h old, and conclave backup restore --missing would recover it.",
        age_ms / HOUR_MS + 1);
}

static void plain_say(struct saying *s, const struct volume *v) {
    const struct spec_mount *mount = policy_mount(policy_of(s), v->name);
    const char *relation = mount ? "The service needs" : "The service is tied to";
    if (volume_is_path(v)) {
        WHY("%s host path %.200s, which exists only on this machine.", relation, v->name);
        advise_volume(&s->remedy, s->state, s->o);
    } else if (mount && mount->replicated_bytes) {
        WHY("Volume %s is configured for replication, but is still stored only on this machine.", v->name);
        conversion_advise(s, v);
    } else {
        WHY("%s volume %s, which is stored only on this machine.", relation, v->name);
        advise_volume(&s->remedy, s->state, s->o);
    }
}

static void home_say(struct saying *s, const struct volume *v) {
    if (!v) {
        WHY("The service writes to a volume and is pinned to that volume's machine.");
        REMEDY("Raise the feature level (see conclave upgrade check), then run this check again.");
        return;
    }
    if (!volume_replicated(v)) {
        plain_say(s, v);
        backup_say(s, v);
        return;
    }
    const struct agent *secondary = volume_secondary(s->state, v);
    if (!secondary) {
        WHY("The replicated volume %s has no secondary.", v->name);
        REMEDY("Run conclave volume show %s to see why the volume has no secondary and how to fix it.", v->name);
        return;
    }
    if (v->secondary_current && v->stage == STAGE_READY && !v->unconfirmed) {
        WHY("The secondary of volume %s is on %.64s, but the secondaries of related volumes are on a different "
            "machine.",
            v->name, secondary->hostname);
        if (state_config(s->state)->level < REPLICA_GROUP_LEVEL)
            REMEDY("Raise the feature level (see conclave upgrade check). ");
        REMEDY("The secondaries move together once the volumes are healthy, and one machine has disk space for all of "
               "them and meets the constraints of their services; see conclave volume ls.");
        return;
    }
    WHY("The secondary of volume %s on %.64s is not up to date: the volume is %s.", v->name, secondary->hostname,
        replication_state_name(v));
    REMEDY("Run conclave volume ls to see what the volume is waiting for.");
}

static void no_place_say(struct saying *s, const struct place *p) {
    if (p->result == PLACE_UNKNOWN) {
        WHY("No suitable machine was found for the copy, but the search did not cover all machines.");
        REMEDY("Run conclave doctor --survives --machine HOST for a more thorough search.");
        return;
    }
    if (p->result == PLACE_CONTESTED) {
        WHY("The copy would fit on %.64s, but other lost copies could take that capacity first.", p->agent->hostname);
        advise_placement(&s->remedy, s->state, s->o);
        return;
    }
    if (!p->agent) {
        WHY("The cluster has no other machine that could run the copy.");
        REMEDY("Add a machine with conclave join.");
        return;
    }
    if (s->o->volume)
        WHY("The copy must run on the same machine as volume %s, but ", s->o->volume->name);
    else
        WHY("No other machine could run the copy; for example, ");
    WHY("%.64s %s%.100s.", p->agent->hostname, misfit_words(p->why.misfit, p->agent), p->why.what);
    if (p->why.misfit == MISFIT_FULL || p->why.misfit == MISFIT_TOO_SMALL || p->why.misfit == MISFIT_CONSTRAINT)
        advise_placement(&s->remedy, s->state, s->o);
    else
        REMEDY("Run conclave why %s to see the result for each machine.", s->o->service->name);
}

static void no_image_say(struct saying *s, const struct outage *o) {
    if (o->cause == CAUSE_IMAGE_PENDING) {
        WHY("The copy would start on %.64s, which has not pulled image %.200s yet.", o->place.agent->hostname,
            o->pulls);
        REMEDY("Wait for the pull to finish.");
    } else {
        WHY("The copy would start on %.64s, which cannot pull image %.200s: %s.", o->place.agent->hostname, o->pulls,
            o->pull_failure);
        REMEDY("Make the image available to that machine, or upload it with conclave image push. The pull is retried "
               "within 10 minutes.");
    }
}

static void no_quorum_say(struct saying *s, const struct outage *o) {
    if (o->cause == CAUSE_UNREPLACED)
        WHY("The copy would be lost, and the masters cannot replace it without a quorum.");
    else if (o->cause == CAUSE_UNLEASED)
        WHY("The exclusive copy would be killed because the masters cannot renew its lease without a quorum.");
    else
        WHY("Writes would block because volume %s needs a quorum of masters to continue without its secondary.",
            o->volume->name);
}

static void temporary_volumes_say(struct saying *s) {
    const struct service *service = s->o->service;
    WHY("The service was deployed with several copies, so its anonymous volumes and the VOLUMEs of its image are "
        "temporary. Their data would be lost.");
    if (state_version(s->state, service->version)->keeps_image_volumes)
        REMEDY("Set deploy.replicas to 1 in the Compose file and run conclave up.");
    else
        REMEDY("Run conclave restart %s to replace them with replicated volumes.", service->name);
    REMEDY(" The new volumes start empty, so save the data first with conclave cp.");
}

static void swap_say(struct saying *s, const struct outage *o) {
    WHY("Volume %s would fail over to %.64s, and the copy would start on that machine.", o->volume->name,
        o->place.agent->hostname);
    if (!o->place.wait_ms) return;
    WHY(" The machine is full, so other copies would first have to move away.");
    REMEDY("Free up capacity on %.64s to shorten the outage.", o->place.agent->hostname);
}

static void brake_say(struct saying *s) {
    WHY("All ready copies would be lost. Replacements would be delayed because rescheduling is paused when most agents "
        "stop responding.");
    REMEDY("Run a copy elsewhere. To resume rescheduling during an outage, run conclave agent release-brake.");
}

static void site_say(struct saying *s, const struct outage *o) {
    if (o->cause == CAUSE_PROXY) {
        WHY("The service's sites would be unreachable until %s recovers.", o->other ? o->other->name : "the proxy");
        if (o->ms == OUTAGE_ENDLESS) REMEDY("Run the proxy on several machines, or give it x-failover.");
    } else if (o->cause == CAUSE_ADDRESS_MOVE) {
        WHY("If this machine holds the floating IP address, the service's sites would be unreachable until it moves.");
    } else if (o->cause == CAUSE_ADDRESS_STRANDED) {
        WHY("The service's sites would be unreachable because no other machine could hold the floating IP address.");
        REMEDY("Run conclave proxy up --peers all, and let the proxy and floating-ip stacks run on more machines.");
    } else {
        WHY("The service's sites would be unreachable because fewer than half of the peers of the floating IP address "
            "would remain to elect its holder.");
        REMEDY("Repair the failed peers, or choose others with conclave proxy up --peers.");
    }
}

static void outage_say(struct saying *s, const struct quorum *quorum) {
    const struct outage *o = s->o;
    switch (o->cause) {
    case CAUSE_SILENCE:
        silence_say(s, quorum->of_zone);
        break;
    case CAUSE_BRAKE:
        brake_say(s);
        break;
    case CAUSE_SAME_ZONE:
        WHY("Every machine that stores volume %s is in this zone.", o->volume->name);
        REMEDY("For a replicated volume, use conclave volume move to place one replica in another zone.");
        break;
    case CAUSE_LEASE:
        WHY("The copy is exclusive, so its replacement cannot start until the lease expires.");
        advise_lease(&s->remedy, s->state, s->o);
        break;
    case CAUSE_SWAP:
        swap_say(s, o);
        break;
    case CAUSE_SECONDARY:
        WHY("The service would keep running, but writes would block until volume %s stops replicating to the lost "
            "secondary.",
            o->volume->name);
        break;
    case CAUSE_ORDER:
        WHY("The copy would be lost, and depends_on would make its replacement wait for %s for up to %d minutes.",
            o->other->name, COLD_WAIT_MS / 60000);
        break;
    case CAUSE_GUEST:
        WHY("The service shares a network with %s and would be down until that service recovers.", o->other->name);
        break;
    case CAUSE_DEPENDS:
        WHY("The service depends on %s and may fail until that service recovers.", o->other->name);
        break;
    case CAUSE_PROXY:
    case CAUSE_ADDRESS_MOVE:
    case CAUSE_ADDRESS_STRANDED:
    case CAUSE_ADDRESS_MINORITY:
        site_say(s, o);
        break;
    case CAUSE_MAJORITY:
        majority_say(s, quorum);
        break;
    case CAUSE_STRANDED:
        WHY("Some agents cannot reach any of the remaining voting masters, so their tasks would be treated as lost.");
        REMEDY("Open the ports listed by the STANDBY_LINK_BROKEN alarm in conclave status.");
        break;
    case CAUSE_UNREPLACED:
    case CAUSE_UNLEASED:
    case CAUSE_UNRESUMED:
        no_quorum_say(s, o);
        break;
    case CAUSE_POLICY:
        WHY("The restart policy does not replace lost copies.");
        advise_restart(&s->remedy, s->state, s->o);
        break;
    case CAUSE_KEPT:
        WHY("The copy is not replaced until the machine is marked as gone.");
        advise_restart(&s->remedy, s->state, s->o);
        break;
    case CAUSE_HOME:
        home_say(s, o->volume);
        break;
    case CAUSE_TEMPORARY:
        temporary_volumes_say(s);
        break;
    case CAUSE_IMAGE_PENDING:
    case CAUSE_NO_IMAGE:
        no_image_say(s, o);
        break;
    case CAUSE_GLOBAL:
        WHY("This global service has no ready copy on any other machine.");
        REMEDY("Run conclave why %s to see the result for each machine.", o->service->name);
        break;
    case CAUSE_NO_PLACE:
        no_place_say(s, &o->place);
        break;
    }
}

static void pull_say(struct saying *s) {
    WHY(" The replacement must first pull image %.200s, so it cannot start while the image is unavailable.",
        s->o->pulls);
    if (s->o->cause == CAUSE_SWAP) return; /* That pull is already in progress. */
    advise_standby_images(&s->remedy, s->state, s->o);
}

static struct saying saying_make(const struct state *state, const struct outage *outage, const struct quorum *quorum) {
    struct saying s = {.state = state, .o = outage};
    buf_init(&s.why, TEXT_BYTES);
    buf_init(&s.remedy, TEXT_BYTES);
    outage_say(&s, quorum);
    if (outage->pulls && outage->ms != OUTAGE_ENDLESS) pull_say(&s);
    return s;
}

static void saying_done(struct saying *s) {
    buf_done(&s->why);
    buf_done(&s->remedy);
}

void outage_append(struct buf *ret, const struct state *state, const struct outage *outage,
                   const struct quorum *quorum) {
    struct saying s = saying_make(state, outage, quorum);
    (void)buf_append(ret, s.why.data, s.why.len);
    if (s.remedy.len) (void)buf_printf(ret, " %.*s", (int)s.remedy.len, (const char *)s.remedy.data);
    if (ret->len && ret->data[ret->len - 1] == '.') ret->len--;
    saying_done(&s);
}

void outage_write(struct json_writer *w, const struct state *state, const struct outage *outage,
                  const struct quorum *quorum) {
    struct saying s = saying_make(state, outage, quorum);
    json_begin_object(w);
    if (outage->service) member_string(w, "service", outage->service->name);
    if (outage->ms != OUTAGE_ENDLESS) member_u64(w, "ms", outage->ms);
    member_text(w, "why", &s.why);
    if (s.remedy.len) member_text(w, "remedy", &s.remedy);
    if (outage->pulls) member_string(w, "pulls", outage->pulls);
    json_end_object(w);
    saying_done(&s);
}
