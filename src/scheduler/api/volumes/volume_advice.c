/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/volumes/volume_advice.h"

#include <stdio.h>
#include <string.h>

#include "base/alarm_quota.h"
#include "scheduler/api/volumes/replica_advice.h"
#include "scheduler/api/volumes/volume_users.h"
#include "scheduler/planner/sharing.h"
#include "scheduler/reader/volumes/volume_reasons.h"
#include "scheduler/state/constraints.h"
#include "scheduler/state/volumes/host_paths.h"
#include "services/spec/spec_failover.h"
#include "services/spec/spec_files.h"

#define LISTED_MAX 8 /* alarms of one code */

static const struct policy *wanted_of(const struct state *state, const struct service *service) {
    return &state_version(state, service->version)->policy;
}

/* ---- a put ---- */

static bool writes(const struct policy *policy, const char *name) {
    const struct spec_mount *mount = policy_mount(policy, name);
    return mount && mount->writes;
}

static bool caches(const Conclave__Services__Spec *spec, const char *name) {
    for (size_t i = 0; i < spec->n_caches; i++)
        if (strcmp(spec->caches[i], name) == 0) return true;
    return false;
}

struct request {
    const struct state *state;
    const struct service *known; /* NULL: the service is new */
    const char *name, *role, *source;
    uint32_t count;
    const Conclave__Services__Spec *spec;
    struct policy policy;
    const struct volume_users *users;
};

/* Returns the first other service of the list that is not from the same file, or NULL. */
static const struct service *stranger_among(const struct request *w, const struct service_list *list) {
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i] != w->known && (!*w->source || strcmp(list->items[i]->source, w->source) != 0))
            return list->items[i];
    return NULL;
}

#define NOTE(...) VOLUME_NOTE(ret, __VA_ARGS__)

/* A cache lies where a kept volume of its name would, and its copies go anywhere. A file changes one at a time. */
static int caches_check(const struct request *w, struct err *err) {
    const struct service *s;
    for (size_t i = 0; i < w->spec->n_caches; i++)
        if ((s = stranger_among(w, &volume_use_of(w->users, w->role, w->spec->caches[i])->writers)))
            return err_set(err, ERR_EXISTS,
                           "%.60s stores persistent data in volume %.60s, so it cannot also be used as a cache: rename "
                           "your cache volume",
                           s->name, w->spec->caches[i]);
    for (const struct spec_mount *m = w->policy.mounts; m && m < w->policy.mounts + w->policy.mount_count; m++)
        if (m->writes && (s = stranger_among(w, &volume_use_of(w->users, w->role, m->name)->cachers)))
            return err_set(
                err, ERR_EXISTS,
                "%.60s uses volume %.60s as a cache, so it cannot also store persistent data: rename your volume",
                s->name, m->name);
    return 0;
}

/* Returns the volume that the service goes to although one of another file writes that name: sharing.h. */
static const struct volume *destination_of(const struct request *w, const char *name) {
    const struct sharer who = {w->role, w->name, w->source, w->spec->schedule ? 0 : 1, true};
    const struct volume *own = sharing_own_volume(w->state, &who, name);
    if (*w->source) return own && !sharing_rival(w->state, own, w->source, true) ? own : NULL;
    return own ? own : sharing_only_volume(state_family(w->state, w->role, name));
}

static int foreign_refuse(const struct request *w, const struct service *other, const char *name, struct err *err) {
    if (*w->source)
        return err_set(err, ERR_EXISTS,
                       "%.30s writes to volume %.30s and is not defined in this file: rename your volume, mount it "
                       "with :ro, or share it explicitly with a node.hostname constraint",
                       other->name, name);
    return err_set(err, ERR_EXISTS,
                   "%.30s writes to volume %.30s, which exists on several machines: select one with conclave volume "
                   "choose, or add a node.hostname constraint",
                   other->name, name);
}

static bool has_current(const struct volume_list *family) {
    const struct volume *v = NULL;
    while ((v = family_after(family, v)) && !volume_current(v))
        continue;
    return v != NULL;
}

/* Returns the newest other service that writes the volume and has claimed it, and is not from the same file. */
static const struct service *writer_beside(const struct request *w, const struct volume *volume) {
    const struct service *ret = NULL;
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));) {
        const struct service *s = state_service_by_name(w->state, claim->service);
        if (!s || s == w->known || s->removed || (ret && ret->number >= s->number)) continue;
        if ((*w->source && !strcmp(s->source, w->source)) || strcmp(service_role(w->state, s), w->role) != 0) continue;
        if (writes(wanted_of(w->state, s), volume->name)) ret = s;
    }
    return ret;
}

/* A volume outlives its service, so the next file that names it gets the data. */
static void inherited_note(const struct request *w, const char *name, struct volume_notes *ret) {
    const struct volume *v = sharing_only_volume(state_family(w->state, w->role, name));
    const struct claim *former = NULL;
    for (const struct claim *claim = NULL; v && (claim = volume_claim_after(v, claim)); former = claim)
        if (strcmp(claim->source, w->source) == 0) return;
    if (former)
        NOTE("volume %.60s on %.64s contains data from %.60s, which is not defined in this file; rename your volume to "
             "start with an empty one",
             name, volume_machine(w->state, v), former->service);
}

/* Services of one file share on purpose. Those without a file may not know of each other. `ret` may be NULL. */
static int writers_check(const struct request *w, const char *name, struct volume_notes *ret, struct err *err) {
    const struct service_list *writers = &volume_use_of(w->users, w->role, name)->writers;
    const struct service *other = NULL, *foreign = NULL;
    for (size_t i = 0; i < writers->count; i++) {
        const struct service *s = writers->items[i];
        if (s == w->known) return 0;
        bool differs = strcmp(s->source, w->source) != 0;
        if (differs && !foreign) foreign = s;
        if (differs || !*w->source) other = s;
    }
    bool noted = ret && ret->count < VOLUME_NOTES_MAX;
    if ((!foreign && !noted) || (w->known && writes(wanted_of(w->state, w->known), name))) return 0;
    bool is_sent = w->count <= 1 && !sharing_names_machine(w->spec) && state_keeps_volumes(w->state);
    const struct volume *to = is_sent ? destination_of(w, name) : NULL;
    if (foreign && is_sent && !to && (*w->source || has_current(state_family(w->state, w->role, name))))
        return foreign_refuse(w, foreign, name, err);
    if (!noted) return 0;
    const struct service *beside = to && other ? writer_beside(w, to) : NULL;
    if (beside)
        NOTE("%s also writes to volume %.60s; both services will run on %.64s and write to the same directory; use :ro "
             "for read-only access",
             beside->name, name, volume_machine(w->state, to));
    else if (other)
        NOTE("%s also writes to a volume named %.60s; the services share one directory if they run on the same machine",
             other->name, name);
    else if (is_sent && *w->source)
        inherited_note(w, name, ret);
    return 0;
}

static void unwritten_note(const struct request *w, const char *name, struct volume_notes *ret) {
    if (*w->source || !state_keeps_volumes(w->state) || state_family(w->state, w->role, name)) return;
    if (stranger_among(w, &volume_use_of(w->users, w->role, name)->writers)) return;
    NOTE("volume %.60s does not exist, so the mount will contain only the image's files; see conclave volume ls", name);
}

static void left_note(const struct request *w, struct volume_notes *ret) {
    const struct version *version = state_version(w->state, w->known->version);
    const struct policy *old = &version->policy;
    struct policy learned = {0}; /* the new version will find these in its image again */
    policy_image_volumes_add(&learned, version->parsed, version->image_volumes);
    policy_written_files_add(&learned, w->spec, version->written_files);
    for (const struct spec_mount *mount = old->mounts; mount < old->mounts + old->mount_count; mount++) {
        if (is_host_path(mount->name)) continue;
        if (!mount->writes || policy_mount(&w->policy, mount->name) || policy_mount(&learned, mount->name)) continue;
        if (caches(w->spec, mount->name))
            NOTE("volume %.60s will become a cache, so a new copy may start on another machine without the existing "
                 "data",
                 mount->name);
        else if (w->spec->proxy) /* Its conversion takes more updates than a rollback undoes. */
            NOTE("the proxy no longer mounts volume %.60s; the data is retained", mount->name);
        else
            NOTE("the service no longer mounts volume %.60s; the data is retained, and conclave rollback restores the "
                 "mount",
                 mount->name);
    }
    policy_done(&learned);
}

static const char *first_written(const struct policy *policy) {
    const struct spec_mount *mount = policy->mounts;
    while (!mount->writes)
        mount++;
    return mount->name;
}

static void copies_note(const struct policy *policy, struct volume_notes *ret) {
    if (is_host_path(first_written(policy))) {
        NOTE("all copies share the host path %.100s, so they run on the same machine; add it to x-shared-paths to "
             "allow multiple machines",
             first_written(policy));
        return;
    }
    if (policy_mount(policy, first_written(policy))->shared) {
        NOTE("all copies share the volume %.60s, so they run on the same machine; set x-per-copy: true for one volume "
             "per copy",
             first_written(policy));
        return;
    }
    NOTE("each machine has its own volume %.60s, and copies on the same machine write to the same directory; set "
         "max_replicas_per_node: 1 to prevent this",
         first_written(policy));
}

static bool has_several_machines(const struct request *w) {
    unsigned count = 0;
    for (const struct agent *a = NULL; count < 2 && (a = state_agent_next(w->state, a ? a->number : 0));)
        count += !agent_given_up(a) && !constraints_unmet(w->spec, a, scalar_is_decimal);
    return count > 1;
}

/* Whether the service writes the path already, or homes.h has a machine for it. */
static bool path_is_placed(const struct request *w, const char *path) {
    const struct volume_list *family = state_family(w->state, w->role, path);
    const Conclave__Services__Spec *old = w->known ? state_version(w->state, w->known->version)->parsed : NULL;
    char own[HOST_PATH_BYTES];
    for (size_t i = 0; old && i < old->n_volumes; i++)
        if (spec_host_path(old, i, own) && !strcmp(own, path) && spec_mount_writes(old, i)) return true;
    return path_home_after(w->state, w->role, w->source, path, NULL) ||
           (family && family->count == 1 && !family_after(family, NULL)->holders);
}

/* Nobody asks the machines which of them has the files. */
static void homeless_note(const struct request *w, struct volume_notes *ret) {
    const Conclave__Services__Spec *spec = w->spec;
    char path[HOST_PATH_BYTES];
    if (!spec->stack || spec->global || w->count > 1 || !state_keeps_paths(w->state)) return;
    for (size_t i = 0; i < spec->n_volumes; i++) {
        if (!spec_host_path(spec, i, path) || !spec_mount_writes(spec, i) || host_path_is_system(path) ||
            spec_path_is_shared(spec, path) || path_is_placed(w, path))
            continue;
        if (has_several_machines(w))
            NOTE("%.100s will be pinned to the machine that runs the first copy%s; if the files already exist, specify "
                 "their machine in deploy.placement.constraints, for example \"node.hostname == NAME\"",
                 path,
                 spec_path_may_be_made(spec, path, false) ? ", and an empty directory is created if the path is missing"
                                                          : "");
        return;
    }
}

static int request_check(const struct request *w, struct volume_notes *ret, struct err *err) {
    const struct policy *policy = &w->policy;
    int rc = caches_check(w, err);
    if (ret && w->known) left_note(w, ret);
    const struct version *stored = w->known ? state_version(w->state, w->known->version) : NULL;
    if (ret) replica_notes_add(&(struct replica_request){w->state, w->role, w->spec, policy, stored}, ret);
    for (uint32_t i = 0; rc == 0 && i < policy->mount_count; i++) {
        if (policy->mounts[i].writes)
            rc = writers_check(w, policy->mounts[i].name, ret, err);
        else if (ret)
            unwritten_note(w, policy->mounts[i].name, ret);
    }
    if (rc == 0 && ret) homeless_note(w, ret);
    if (rc || !ret || !policy->writes) return rc;
    if (!state_keeps_volumes(w->state))
        NOTE("volume %.60s is not pinned to a machine until the cluster's feature level is raised; see conclave status",
             first_written(policy));
    else if (policy->update.overlaps && !w->spec->schedule)
        NOTE("with start-first, the old and new copies both write to volume %.60s during an update",
             first_written(policy));
    if (w->count > 1 && policy->max_per_machine != 1) copies_note(policy, ret);
    return 0;
}

/* Only a service from another file, or from none, can make a put fail. */
static bool has_strangers(const struct request *w) {
    for (size_t i = 0; i < w->spec->n_volumes; i++) {
        const struct volume_use *use =
            *w->spec->volumes[i] == '/' ? NULL : volume_use_of(w->users, w->role, w->spec->volumes[i]);
        if (use && (stranger_among(w, &use->writers) || stranger_among(w, &use->cachers))) return true;
    }
    return false;
}

static int put_check(const struct state *state, const Conclave__Log__ServicePut *put, const struct volume_users *users,
                     struct volume_notes *ret, struct err *err) {
    const struct service *known = state_service_by_name(state, put->name);
    struct request w = {.state = state, .known = known, .name = put->name, .spec = put->spec, .users = users};
    w.role = volume_role_of(state, put);
    w.source = put->source ? put->source : known ? known->source : "";
    w.count = put->has_count ? put->count : known ? known->count : 1;
    if (ret ? !put->spec->n_volumes && !(known && wanted_of(state, known)->writes) : !has_strangers(&w)) return 0;
    if (spec_read(put->spec, &w.policy, NULL)) return 0; /* apply says what is wrong */
    int rc = request_check(&w, ret, err);
    policy_done(&w.policy);
    return rc;
}

int volume_put_check(const struct state *state, Conclave__Log__ServicePut *put, struct volume_notes *ret,
                     struct err *err) {
    struct volume_users users;
    volume_users_find(state, &put, 1, true, &users);
    int rc = put_check(state, put, &users, ret, err);
    volume_users_done(&users);
    return rc;
}

int volume_puts_check(const struct state *state, Conclave__Log__ServicePut *const *puts, size_t count,
                      struct err *err) {
    struct volume_users users;
    int rc = 0;
    volume_users_find(state, puts, count, false, &users);
    for (size_t i = 0; i < count && rc == 0; i++)
        if (put_check(state, puts[i], &users, NULL, err)) rc = err_wrap(err, "%s", puts[i]->name);
    volume_users_done(&users);
    return rc;
}

void volume_scale_notes(const struct state *state, const Conclave__Log__ServiceScale *scale, struct volume_notes *ret) {
    const struct service *service = state_service_by_name(state, scale->name);
    const struct version *version = service ? state_version(state, service->version) : NULL;
    ret->count = 0;
    if (version && version->policy.writes && version->policy.max_per_machine != 1 && service->count <= 1 &&
        scale->count > 1)
        copies_note(&version->policy, ret);
    if (version && spec_has_failover(version->parsed) && version->parsed->image && !version->keeps_image_volumes &&
        service->count > 1 && scale->count == 1)
        NOTE("any VOLUME of the image stays temporary and is not replicated until you run conclave restart %s",
             service->name);
}

/* ---- a move ---- */

struct move {
    const struct state *state;
    const struct agent *source, *target;
    const struct volume *movers[VOLUMES_MOVING_MAX];
    uint32_t count;
};

static bool is_mover(const struct move *m, const struct volume *volume) {
    for (uint32_t i = 0; i < m->count; i++)
        if (m->movers[i] == volume) return true;
    return false;
}

/* Returns a volume or host path that the service needs together with one of the movers, and that stays behind. */
static const struct volume *left_behind(const struct move *m, const struct service *service) {
    const struct policy *policy = wanted_of(m->state, service);
    const struct volume *left = NULL;
    bool follows = false;
    for (const struct spec_mount *mount = policy->mounts; mount < policy->mounts + policy->mount_count; mount++) {
        const bool has_home = mount->shared || service_single(service);
        const struct volume *v = has_home ? volume_mounted_on(m->state, service, mount, m->source) : NULL;
        if (!v) continue;
        if (is_mover(m, v))
            follows = true;
        else if (!left && !volume_mounted_on(m->state, service, mount, m->target) &&
                 !volume_arriving_at(m->state, v->role, v->name, m->target))
            left = v;
    }
    return follows ? left : NULL;
}

void volume_move_notes(const struct state *state, const struct volume *volume, const struct agent *target,
                       struct volume_notes *ret) {
    struct move m = {.state = state, .source = volume_agent(state, volume), .target = target};
    if (!m.source || m.source == target) return;
    const uint32_t framework = state_services_framework(state, volume->role);
    m.count = volume_companions(state, volume, m.movers);
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        const struct volume *left = s->framework == framework && !s->removed ? left_behind(&m, s) : NULL;
        if (left && volume_is_path(left))
            VOLUME_NOTE(ret,
                        "%.64s cannot start after this move, because it also mounts host path %.120s on %.64s; move "
                        "those files too, or move the volume back",
                        s->name, left->name, m.source->hostname);
        else if (left)
            VOLUME_NOTE(ret,
                        "%.64s cannot start while volume %.80s stays on %.40s; to move that one too, run: conclave "
                        "volume move %.80s %.40s",
                        s->name, left->name, m.source->hostname, left->name, target->hostname);
    }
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
    alarms_add(ret, ALARM_VOLUME_NOT_KEPT, 0,
               "upgrade all masters and agents, then raise the feature level; see conclave upgrade check",
               "at feature level 1, services are not pinned to their volumes, so %s%s may start without data", names,
               count > named ? " and others" : "");
}

/* Returns a directory of the name that no slot has claimed, beside another one. */
static const struct volume *split_off(const struct volume_list *family) {
    for (const struct volume *v = NULL; family && family->idle && (v = family_after(family, v));)
        if (volume_split_from(v)) return v;
    return NULL;
}

/* Copies moved freely at level 1, so raising the level finds such directories in a cluster that was healthy. */
static bool is_left_from_level_1(const struct state *state, const struct volume *volume) {
    return state_began_without_volumes(state) && volume->made != VOLUME_MARKED;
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
            alarms_add(ret, ALARM_VOLUME_SPLIT, 0,
                       "list the directories with conclave volume show, then select one with conclave volume choose or "
                       "delete one with conclave volume rm",
                       "volume %.40s of %.30s exists on both %.30s and %.30s, and their data may have diverged",
                       v->name, s->name, volume_machine(state, volume_split_from(v)), volume_machine(state, v));
            alarms_last_about(ret, v->number);
            if (is_left_from_level_1(state, v)) alarms_last_only_warns(ret);
        }
    }
}

static void held_alarms(const struct state *state, struct alarms *ret) {
    struct alarm_quota broken = {0}, old = {0};
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));) {
        if (!v->holders) continue;
        const struct agent *agent = volume_agent(state, v);
        if (volume_broken(v) && alarm_quota_take(&broken, v->role)) {
            alarms_add(ret, ALARM_VOLUME_BROKEN, 0, "for recovery steps, run conclave volume show",
                       "the directory for volume %.60s on %.60s %s, so copies that use it cannot start", v->name,
                       volume_machine(state, v), v->found == FOUND(MISSING) ? "is missing" : "was replaced");
            alarms_last_about(ret, v->number);
        }
        bool too_old = agent && agent->status == AGENT_ACTIVE && agent_too_old_for_volumes(state, agent);
        if (too_old && alarm_quota_take(&old, v->role))
            alarms_add(ret, ALARM_VOLUME_AGENT_TOO_OLD, 0,
                       "upgrade the agent; its tasks keep running during the upgrade",
                       "agent %.50s (%.30s) is too old to manage volume %.50s, so new copies cannot start",
                       agent->hostname, agent->version, v->name);
    }
}

void volume_alarms(const struct state *state, struct alarms *ret) {
    if (!state_keeps_volumes(state)) not_kept_alarm(state, ret);
    if (state_volume_count(state) == 0) return;
    split_alarms(state, ret);
    held_alarms(state, ret);
    replicated_volume_alarms(state, ret);
}
