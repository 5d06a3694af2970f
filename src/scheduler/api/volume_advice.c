/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/volume_advice.h"

#include <stdio.h>
#include <string.h>

#include "scheduler/reader/volume_reasons.h"

#define LISTED_MAX 8 /* alarms of one code */

static const struct policy *wanted_of(const struct state *state, const struct service *service) {
    return &state_version(state, service->version)->policy;
}

/* ---- a put ---- */

static bool writes(const struct policy *policy, const char *name) {
    const struct spec_mount *mount = policy_mount(policy, name);
    return mount && mount->writes;
}

/* With such a constraint the author has said where the copy runs, so nothing sends it anywhere. */
static bool names_its_machine(const Conclave__Services__Spec *spec) {
    struct constraint c;
    for (size_t i = 0; i < spec->n_constraints; i++)
        if (constraint_read(spec->constraints[i], &c, NULL) == 0 && c.equal) return true;
    return false;
}

static const struct service *rival_of(const struct state *state, const Conclave__Log__ServicePut *put,
                                      const struct service *known, const char *name) {
    const char *role = put->role ? put->role : known ? service_role(state, known) : "*";
    const char *source = put->source ? put->source : known ? known->source : "";
    if (known && writes(wanted_of(state, known), name)) return NULL;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        if (s != known && !s->removed && writes(wanted_of(state, s), name) && strcmp(s->source, source) != 0 &&
            strcmp(service_role(state, s), role) == 0)
            return s;
    return NULL;
}

#define NOTE(...)                                                                                                      \
    (ret->count < VOLUME_NOTES_MAX ? (void)snprintf(ret->texts[ret->count++], VOLUME_NOTE_BYTES, __VA_ARGS__) : (void)0)

static int mounts_check(const struct state *state, const Conclave__Log__ServicePut *put, const struct policy *policy,
                        struct volume_notes *ret, struct err *err) {
    const struct service *known = state_service_by_name(state, put->name);
    uint32_t count = put->has_count ? put->count : known ? known->count : 1;
    const char *written = NULL;
    for (const struct spec_mount *mount = policy->mounts; mount < policy->mounts + policy->mount_count; mount++) {
        const struct service *rival = mount->writes ? rival_of(state, put, known, mount->name) : NULL;
        if (mount->writes && !written) written = mount->name;
        if (!rival) continue;
        if (count <= 1 && !names_its_machine(put->spec) && state_keeps_volumes(state))
            return err_set(err, ERR_EXISTS,
                           "%.30s writes the volume %.30s, and is not from this file: give your volume another name, "
                           "mount it with :ro, or share it on purpose by a constraint on node.hostname",
                           rival->name, mount->name);
        NOTE("%s also writes a volume %.60s, and is not from this file; on one machine both have the same directory",
             rival->name, mount->name);
    }
    if (!state_keeps_volumes(state))
        NOTE("this cluster does not keep the volume %.60s until its feature level is raised; see conclave status",
             written);
    else if (policy->update.overlaps && !put->spec->schedule)
        NOTE("with start-first, the old and the new copy both write the volume %.60s during an update", written);
    if (count > 1)
        NOTE("each machine has a volume %.60s of its own; only copies on one machine share their files", written);
    return 0;
}

int volume_put_check(const struct state *state, const Conclave__Log__ServicePut *put, struct volume_notes *ret,
                     struct err *err) {
    struct policy policy;
    ret->count = 0;
    if (!put->spec->n_volumes || spec_read(put->spec, &policy, NULL)) return 0; /* apply says what is wrong */
    int rc = policy.writes ? mounts_check(state, put, &policy, ret, err) : 0;
    policy_done(&policy);
    return rc;
}

/* ---- alarms ---- */

static void not_kept_alarm(const struct state *state, struct alarms *ret) {
    char names[100] = "";
    uint32_t count = 0, named = 0;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        if (s->removed || !wanted_of(state, s)->writes) continue;
        size_t len = strlen(names);
        count++;
        if (len + strlen(s->name) + 2 < sizeof names)
            (void)snprintf(names + len, sizeof names - len, "%s%s", named++ ? ", " : "", s->name);
    }
    if (count == 0) return;
    alarms_add(ret, "VOLUME_NOT_KEPT", 0, "upgrade all masters and agents, then run conclave config set level 2",
               "at feature level 1 volumes have no home, so %s%s may start on an empty one", names,
               count > named ? " and others" : "");
}

/* Returns a directory of the name that no slot has claimed, beside another one. */
static const struct volume *split_off(const struct volume_list *family) {
    for (const struct volume *v = NULL; family && family->idle && (v = family_after(family, v));)
        if (volume_split_from(v)) return v;
    return NULL;
}

static void split_alarms(const struct state *state, struct alarms *ret) {
    const struct volume *listed[LISTED_MAX];
    unsigned count = 0;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        const struct policy *policy = wanted_of(state, s);
        for (uint32_t i = 0; i < policy->mount_count && count < LISTED_MAX && !s->removed; i++) {
            const struct spec_mount *mount = &policy->mounts[i];
            const struct volume *v =
                mount->writes ? split_off(state_family(state, service_role(state, s), mount->name)) : NULL;
            for (unsigned k = 0; k < count; k++)
                if (listed[k] == v) v = NULL;
            if (!v) continue;
            listed[count++] = v;
            alarms_add(
                ret, "VOLUME_SPLIT", 0,
                "conclave volume show lists them; conclave volume choose says which one counts, and conclave "
                "volume rm deletes one",
                "the volume %.40s of %.30s lies on %.30s and on %.30s, and each may have data that the other lacks",
                v->name, s->name, volume_machine(state, volume_split_from(v)), volume_machine(state, v));
        }
    }
}

static void held_alarms(const struct state *state, struct alarms *ret) {
    unsigned broken = 0, old = 0;
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));) {
        if (!v->holders) continue;
        const struct agent *agent = volume_agent(state, v);
        if (volume_broken(v) && broken++ < LISTED_MAX)
            alarms_add(ret, "VOLUME_BROKEN", 0, "conclave volume show says how to go on",
                       "the directory of the volume %.60s on %.60s %s, so no copy starts on it", v->name,
                       volume_machine(state, v), v->found == FOUND(MISSING) ? "is missing" : "was replaced");
        bool too_old = agent && agent->status == AGENT_ACTIVE && !agent_keeps_volumes(agent) &&
                       strcmp(agent->version, state_leader(state)->version) != 0;
        if (too_old && old++ < LISTED_MAX)
            alarms_add(ret, "VOLUME_AGENT_TOO_OLD", 0, "upgrade that agent; its tasks run on meanwhile",
                       "agent %.50s (%.30s) is too old to keep the volume %.50s, so no new copy starts on it",
                       agent->hostname, agent->version, v->name);
    }
}

void volume_alarms(const struct state *state, struct alarms *ret) {
    if (!state_keeps_volumes(state)) not_kept_alarm(state, ret);
    if (state_volume_count(state) == 0) return;
    split_alarms(state, ret);
    held_alarms(state, ret);
}
