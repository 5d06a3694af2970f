/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/volumes/replica_advice.h"

#include <stdio.h>

#include "base/alarm_quota.h"
#include "base/check.h"
#include "scheduler/reader/volumes/replica_reasons.h"
#include "scheduler/reader/volumes/volume_reasons.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/constraints.h"
#include "services/spec/spec_replicas.h"

#define INSTALL "install drbd-utils, e2fsprogs and the drbd kernel module (see REPLICATED-VOLUMES.md)"

#define FIRST_RESYNC_EPOCH 5 /* filling, converted, secondary chosen, current, stale */

#define NOTE(...) VOLUME_NOTE(ret, __VA_ARGS__)

/* ---- a put ---- */

struct machines {
    unsigned capable, allowed; /* that replicate; those of them that the constraints allow */
    bool share_kernel;
};

static struct machines machines_count(const struct replica_request *w) {
    struct machines ret = {0};
    for (const struct agent *a = NULL; ret.allowed < 2 && (a = state_agent_next(w->state, a ? a->number : 0));) {
        if (agent_given_up(a)) continue;
        ret.share_kernel |= (a->capabilities & CAPABILITY_SHARES_KERNEL) != 0;
        if (!agent_replicates(a) || a->ephemeral) continue;
        ret.capable++;
        ret.allowed += !constraints_unmet(w->spec, a, scalar_is_decimal);
    }
    return ret;
}

/* Returns a current volume of the name, and a replicated one if there is any; or NULL. */
static const struct volume *volume_named(const struct replica_request *w, const char *name) {
    const struct volume_list *family = state_family(w->state, w->role, name);
    const struct volume *found = NULL;
    for (const struct volume *v = NULL; (v = family_after(family, v));)
        if (volume_current(v) && (!found || volume_replicated(v))) found = v;
    return found;
}

static void change_note(const struct replica_request *w, const struct spec_mount *mount, struct volume_notes *ret) {
    const struct volume *v = volume_named(w, mount->name);
    char size[REPLICA_SIZE_TEXT], wanted[REPLICA_SIZE_TEXT];
    if (!v || !mount->writes) return;
    if (mount->unreplicated && volume_replicated(v))
        NOTE("volume %.60s will be converted to a local volume: services that use it are stopped while its files are "
             "copied on %.64s, and its secondary is deleted",
             v->name, volume_machine(w->state, v));
    if (!mount->replicated_bytes) return;
    (void)replica_size_text(mount->replicated_bytes, wanted);
    if (!volume_replicated(v) && v->bytes > mount->replicated_bytes)
        NOTE("volume %.60s contains %s of data, which does not fit in its x-size of %s; increase x-size", v->name,
             replica_size_text(v->bytes, size), wanted);
    else if (!volume_replicated(v))
        NOTE("volume %.60s will be converted to a replicated volume: services that use it are stopped while its files "
             "are copied to a new %s device on %.64s",
             v->name, wanted, volume_machine(w->state, v));
    else if (!volume_on_device(v))
        return;
    else if (v->size > mount->replicated_bytes)
        NOTE("volume %.60s remains at %s because volumes cannot shrink", v->name, replica_size_text(v->size, size));
}

static bool is_plain_companion(const struct replica_request *w, const struct spec_mount *mount) {
    const struct volume *v = volume_named(w, mount->name);
    return mount->writes && !mount->replicated_bytes && (mount->unreplicated || !v || !volume_replicated(v));
}

static void companions_note(const struct replica_request *w, const char *name, struct volume_notes *ret) {
    struct policy all;
    const struct spec_mount *m = NULL;
    CHECK(spec_read(w->spec, &all, NULL) == 0);
    if (w->spec->stack && w->stored) policy_image_volumes_add(&all, w->spec, w->stored->image_volumes);
    if (w->spec->stack) policy_paths_add(&all, w->spec, true, w->stored ? w->stored->remote_paths : "");
    for (uint32_t i = 0; !m && i < all.mount_count; i++)
        if (is_plain_companion(w, &all.mounts[i])) m = &all.mounts[i];
    if (m && is_host_path(m->name))
        NOTE("%.60s cannot fail over, because the service also writes to host path %.100s; use a replicated volume "
             "instead, or list the path in x-shared-paths",
             name, m->name);
    else if (m && !policy_mount(w->policy, m->name))
        NOTE("%.60s cannot fail over, because the image's VOLUME instruction created local volume %.100s; mount a "
             "replicated volume or a tmpfs at that path",
             name, m->name);
    else if (m)
        NOTE("%.60s cannot fail over, because the service also writes to local volume %.100s; set x-replicated: true "
             "on that volume, or x-keep: false if its data is disposable",
             name, m->name);
    policy_done(&all);
}

void replica_notes_add(const struct replica_request *w, struct volume_notes *ret) {
    const struct policy *policy = w->policy;
    const struct spec_mount *replicated = policy_replicated_mount(policy);
    const char *name = replicated ? replicated->name : NULL;
    if (!w->spec->n_replicated) return;
    const struct machines machines = machines_count(w);
    if (name && machines.share_kernel && !machines.capable) {
        NOTE("the agents share one kernel, so %.60s is created as a local volume and cannot fail over", name);
        return;
    }
    if (name && !machines.capable)
        NOTE("no machine can replicate volume %.60s, so the service cannot start: " INSTALL " on at least two machines",
             name);
    else if (name && machines.capable == 1)
        NOTE("only one machine can replicate volume %.60s, so it will have no secondary: " INSTALL
             " on another machine",
             name);
    else if (name && machines.allowed < 2)
        NOTE("%.60s cannot fail over, because the constraints match fewer than two machines that support replication",
             name);
    for (uint32_t i = 0; i < policy->mount_count; i++)
        change_note(w, &policy->mounts[i], ret);
    if (name) companions_note(w, name, ret);
    if (name && policy->restart.condition == RESTART_NONE && !w->spec->schedule)
        NOTE("the restart policy prevents the service from restarting after %.60s fails over; use restart: always",
             name);
}

/* ---- a dead primary ---- */

const char *replica_remedy(const struct volume_status *vs, char ret[REMEDY_BYTES]) {
    const struct replica_condition best = replica_best_standby(vs);
    if (best.agent)
        (void)snprintf(ret, REMEDY_BYTES, "run conclave volume choose %.255s %.64s", vs->v->name, best.agent->hostname);
    else if (volume_backup(vs->state, vs->v))
        (void)snprintf(ret, REMEDY_BYTES, "start %.64s, or if it is lost, run conclave backup restore --missing",
                       vs->v->machine);
    else
        (void)snprintf(ret, REMEDY_BYTES, "start %.64s, or to give up the data, run conclave volume abandon %.255s",
                       vs->v->machine, vs->v->name);
    return ret;
}

/* ---- alarms ---- */

static void waiting_alarm(const struct state *state, const struct volume *v, struct alarms *ret) {
    static const char next[] = "start the agent on that machine; if the machine is permanently lost or already "
                               "online, review the risks in conclave volume show before running conclave volume choose";
    if (v->unconfirmed)
        alarms_add(ret, ALARM_VOLUME_WAITS, 0, next,
                   "volume %.40s is unavailable until the restored masters receive a report from %.40s%s%.40s", v->name,
                   volume_machine(state, v), uuid_is_set(v->secondary) ? " and " : "",
                   uuid_is_set(v->secondary) ? volume_secondary_machine(state, v) : "");
    else if (uuid_is_set(v->rolled_back))
        alarms_add(ret, ALARM_VOLUME_WAITS, 0, "for recovery options, run conclave volume show",
                   "the volume %.60s is stopped, because its disk on %.40s was rolled back to an earlier state",
                   v->name, volume_rolled_back_machine(state, v));
    else
        alarms_add(ret, ALARM_VOLUME_WAITS, 0, next,
                   "volume %.60s is waiting for its secondary on %.40s, which may have newer data than %.40s", v->name,
                   volume_secondary_machine(state, v), volume_machine(state, v));
    alarms_last_about(ret, v->number);
}

static bool is_catching_up(const struct state *state, const struct volume *v) {
    const struct agent *agent = volume_agent(state, v);
    return (v->syncing || v->stage == STAGE_FILLING) && !*v->trouble && agent && agent->status == AGENT_ACTIVE;
}

/* A volume that has never been redundant has lost nothing. Feature level 3 does not record that, but a secondary cannot
 * have become current and then stale within the first epochs. In case of doubt, the sync counts as a resync. */
static bool is_initial_sync(const struct state *state, const struct volume *v) {
    bool is_new = !v->restored && !v->secondary_current && (uint32_t)v->epoch < FIRST_RESYNC_EPOCH;
    return is_catching_up(state, v) && (v->stage == STAGE_FILLING || v->initial_sync || is_new);
}

static void one_copy_alarm(const struct state *state, const struct volume *v, struct alarms *ret) {
    char cause[100] = "it has no secondary";
    bool passes = is_catching_up(state, v);
    if (v->stage == STAGE_FILLING)
        (void)snprintf(cause, sizeof cause, "conversion is still in progress");
    else if (uuid_is_set(v->secondary))
        (void)snprintf(cause, sizeof cause, "its secondary on %.40s is %s", volume_secondary_machine(state, v),
                       passes ? "catching up" : "stale");
    alarms_add(ret, ALARM_VOLUME_ONE_COPY, 0,
               passes ? "keep that machine running; conclave volume ls shows the progress"
                      : "check the status of the secondary with conclave volume show",
               "only %.40s has current data for volume %.60s: %s", volume_machine(state, v), v->name, cause);
    alarms_last_about(ret, v->number);
    if (is_initial_sync(state, v)) alarms_last_only_warns(ret);
}

static void full_alarm(const struct state *state, const struct volume *v, struct alarms *ret) {
    char size[REPLICA_SIZE_TEXT], why[GROWTH_TEXT_BYTES];
    if (volume_is_growing(v))
        alarms_add(ret, ALARM_VOLUME_FULL, 0, "the volume grows as soon as that is resolved; until then, delete files",
                   "volume %.60s is full or nearly full, and has not grown to %s because %s", v->name,
                   replica_size_text(volume_size_wanted(v), size), growth_status_text(state, v, why));
    else
        alarms_add(ret, ALARM_VOLUME_FULL, 0, "increase the volume's x-size, or delete files",
                   "volume %.60s is full or nearly full", v->name);
    alarms_last_about(ret, v->number);
}

void replicated_volume_alarms(const struct state *state, struct alarms *ret) {
    struct alarm_quota waiting = {0}, faulty = {0}, full = {0}, differing = {0};
    struct alarm_quota alone[2] = {0}; /* Warnings must not take the places of alarms. */
    for (const struct volume *v = NULL; (v = state_replicated_after(state, v));) {
        if (v->phase > VOLUME_MOVING) continue;
        if (v->unconfirmed || v->waits) {
            if (alarm_quota_take(&waiting, v->role)) waiting_alarm(state, v, ret);
        } else if (!volume_secondary_is_current(v) && v->stage != STAGE_EMPTYING) {
            if (alarm_quota_take(&alone[is_initial_sync(state, v)], v->role)) one_copy_alarm(state, v, ret);
        }
        if (*v->trouble && !v->unconfirmed && !v->waits && alarm_quota_take(&faulty, v->role)) {
            alarms_add(ret, ALARM_VOLUME_FAULT, 0, "for details, run conclave volume show",
                       "volume %.40s reported an error on %.150s", v->name, v->trouble);
            alarms_last_about(ret, v->number);
        }
        if (v->differing && v->secondary_current && alarm_quota_take(&differing, v->role)) {
            alarms_add(ret, ALARM_VOLUME_DIFFERS, 0,
                       "check the data and back up the volume, then overwrite the secondary's blocks with conclave "
                       "volume verify --repair",
                       "the two replicas of volume %.60s differ, and either may be corrupt", v->name);
            alarms_last_about(ret, v->number);
        }
        if (volume_is_nearly_full(v) && alarm_quota_take(&full, v->role)) full_alarm(state, v, ret);
    }
}
