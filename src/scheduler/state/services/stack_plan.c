/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/stack_plan.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/name_set.h"
#include "scheduler/state/images.h"
#include "scheduler/state/points/rollback_data.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/services/deployments.h"
#include "scheduler/state/services/rollback.h"
#include "scheduler/state/volumes/volumes.h"
#include "services/spec/spec_order.h"
#include "services/spec/spec_storage.h"
#include "services/spec/stored_spec.h"

#define NOTES_CUT "further notes were omitted\n"

struct draft {
    const struct state *state;
    const struct stack_record *stack;
    const struct revision *revision;
    enum restore_mode mode;
    struct restore_plan *plan;
    struct buf foreign;        /* the last writer of each volume among the services that the revision lacks */
    struct map foreign_places; /* in `foreign`, from 1 */
    struct map noted_secrets;  /* name_set.h */
    bool notes_cut, keep_secrets;
    bool with_data;
    struct machine_filter skips;
    const struct volume_job *job; /* has already chosen the data; NULL: this plan does */
    struct map reverted;          /* name_set.h: the volumes whose data returns to the time of the revision */
};

static void note_add(struct draft *d, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void note_add(struct draft *d, const char *fmt, ...) {
    char text[800];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    if (d->plan->notes.len + strlen(text) + sizeof NOTES_CUT < REVISION_NOTES_MAX)
        (void)buf_printf(&d->plan->notes, "%s\n", text);
    else
        d->notes_cut = true;
}

static void obstacle_add(struct draft *d, struct restore_item *item, const struct restore_obstacle *obstacle) {
    struct restore_plan *plan = d->plan;
    if (d->mode == RESTORE_AUTOMATIC) {
        item->action = RESTORE_KEEP;
        note_add(d, "%s was not rolled back: %s", item->name, obstacle->text);
        return;
    }
    for (size_t i = 0; i < plan->obstacle_count; i++)
        if (!strcmp(plan->obstacles[i].code, obstacle->code) && !strcmp(plan->obstacles[i].name, obstacle->name))
            return;
    if (plan->obstacle_count < PLAN_OBSTACLES_MAX) plan->obstacles[plan->obstacle_count++] = *obstacle;
}

/* ---- secrets ---- */

/* Version numbers start again when a secret is deleted and set again, so the number alone proves nothing. */
static bool secret_is_original(const struct draft *d, const struct version *v,
                               const Conclave__Services__SecretUse *use) {
    const struct secret *secret = state_secret(d->state, d->stack->role, use->name, use->version);
    return secret && (!version_is_saved(v) || secret->number <= v->secret_last);
}

/* A rollback must not deploy a value that another deployment has only uploaded, unless there is no other. */
static const struct secret *secret_current(const struct draft *d, const char *name) {
    const struct secret *newest = state_secret(d->state, d->stack->role, name, 0), *found = newest;
    while (found && deployment_stages_secret(d->state, found))
        found = secret_older(found);
    return found ? found : newest;
}

/* Replaces each deleted secret version with the latest one of its name. Returns NULL if that changes nothing. */
static Conclave__Services__Spec *saved_spec_relink(const struct draft *d, const struct version *saved) {
    const Conclave__Services__SecretUse *use;
    Conclave__Services__Spec *spec = NULL;
    for (size_t i = 0; (use = spec_secret(saved->parsed, i)); i++) {
        const struct secret *latest = secret_current(d, use->name);
        if (!latest || latest->version == use->version || secret_is_original(d, saved, use)) continue;
        if (!spec) spec = stored_spec_unpack(saved->spec.data, saved->spec.len);
        CHECK(spec);
        spec_secret(spec, i)->version = (uint32_t)latest->version;
    }
    return spec;
}

static void secrets_keep(const struct draft *d, struct restore_item *item) {
    const Conclave__Services__Spec *target = item->owned ? item->owned : item->target->parsed;
    Conclave__Services__Spec *kept =
        rollback_secrets_keep(&(struct secret_rollback){d->state, d->stack->role, item->service, target});
    if (!kept) return;
    stored_spec_free(item->owned);
    item->owned = kept;
}

static void secret_require(struct draft *d, struct restore_item *item, const char *name, bool config) {
    const char *role = d->stack->role;
    bool has_role = strcmp(role, "*") != 0;
    if (state_secret(d->state, role, name, 0)) return;
    struct restore_obstacle o = {.code = "missing_secret", .name = name};
    (void)snprintf(o.text, sizeof o.text,
                   "%s %.128s no longer exists; supply it from the Compose file with conclave stack rollback "
                   "--from-files or, unless it is a directory, with conclave secret set%s%s%.100s %.128s FILE",
                   config ? "config" : "secret", name, config ? " --config" : "", has_role ? " --role " : "",
                   has_role ? role : "", name);
    obstacle_add(d, item, &o);
}

static uint32_t mounted_version(const struct draft *d, const struct restore_item *item, const char *name) {
    const Conclave__Services__SecretUse *use;
    const struct version *wanted = item->service ? state_version(d->state, item->service->version) : NULL;
    const struct revision *latest = stack_latest(d->stack);
    /* A service whose update has failed has already returned to the old value by itself. */
    if (d->mode == RESTORE_AUTOMATIC) wanted = revision_find(d->state, latest, item->name).version;
    for (size_t i = 0; wanted && (use = spec_secret(wanted->parsed, i)); i++)
        if (!strcmp(use->name, name)) return use->version;
    return (uint32_t)state_secret(d->state, d->stack->role, name, 0)->version;
}

static void secrets_note(struct draft *d, const struct restore_item *item) {
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; (use = spec_secret(item->target->parsed, i)); i++) {
        const char *kind = i < item->target->parsed->n_secrets ? "secret" : "config";
        if (!state_secret(d->state, d->stack->role, use->name, 0)) continue;
        bool original = secret_is_original(d, item->target, use);
        uint32_t mounted = mounted_version(d, item, use->name);
        if ((original && mounted == use->version) || !name_set_add(&d->noted_secrets, use->name)) continue;
        if (original && spec_secret(item->put.spec, i)->version != use->version)
            note_add(d, "%s %s keeps version %" PRIu32, kind, use->name, mounted);
        else if (original)
            note_add(d, "%s %s is reverted from version %" PRIu32 " to version %" PRIu32, kind, use->name, mounted,
                     use->version);
        else
            note_add(d, "%s %s has its current value, because the value of revision %" PRIu64 " was deleted", kind,
                     use->name, d->revision->ordinal);
    }
}

/* ---- volumes ---- */

/* Walks the volumes and host paths that the version writes. *at begins at 0, and NULL is the end. */
static const char *written_next(const struct version *v, size_t *at) {
    while (*at < v->policy.mount_count)
        if (v->policy.mounts[(*at)++].writes) return v->policy.mounts[*at - 1].name;
    while (v->parsed->n_storage && *at - v->policy.mount_count < v->parsed->n_volumes) {
        const char *mount = v->parsed->volumes[(*at)++ - v->policy.mount_count], *mode = strrchr(mount, ':');
        const Conclave__Services__Storage *storage = spec_storage(v->parsed, mount);
        if (storage && !(mode && !strcmp(mode, ":ro"))) return storage->name;
    }
    return NULL;
}

/* `except` may be NULL. */
static void written_collect(const struct version *v, const struct map *except, struct map *names) {
    const char *name;
    for (size_t at = 0; (name = written_next(v, &at));)
        if (!except || !name_set_find(except, name)) (void)name_set_add(names, name);
}

static const char *written_among(const struct version *v, const struct map *names) {
    const char *name;
    for (size_t at = 0; (name = written_next(v, &at));)
        if (name_set_find(names, name)) break;
    return name;
}

static uint64_t age_of(const struct version *version) {
    return version->origin ? version->origin : version->number;
}

/* A copy that has been launched may be writing before its first report arrives. */
static uint64_t last_write(const struct state *state, const struct version *v) {
    for (const struct slot *s = NULL;
         v->slots + v->old_slots && (s = service_slot_after(state_service(state, v->service), s));)
        if ((s->task && s->version == v->number) || s->old_version == v->number) return UINT64_MAX;
    return v->wrote_index;
}

struct foreign_writer {
    const char *volume;
    const struct version *version;
    uint64_t write;
};

static struct foreign_writer *foreign_at(const struct draft *d, uint64_t place) {
    return place ? (struct foreign_writer *)d->foreign.data + place - 1 : NULL;
}

static bool has_volume(const void *d, const void *name, uint64_t place) {
    return !strcmp(foreign_at(d, place)->volume, name);
}

static struct foreign_writer *foreign_find(const struct draft *d, const char *volume) {
    return foreign_at(d, map_get(&d->foreign_places, hash64_of(volume, strlen(volume)), has_volume, d, volume));
}

static void foreign_add(struct draft *d, const struct version *v) {
    struct foreign_writer own = {.version = v, .write = last_write(d->state, v)};
    if (!own.write || revision_find(d->state, d->revision, version_service_name(d->state, v)).version) return;
    for (size_t at = 0; (own.volume = written_next(v, &at));) {
        struct foreign_writer *known = foreign_find(d, own.volume);
        if (known && known->write <= own.write) *known = own;
        if (known) continue;
        CHECK(buf_append(&d->foreign, &own, sizeof own) == 0);
        map_put(&d->foreign_places, hash64_of(own.volume, strlen(own.volume)), d->foreign.len / sizeof own);
    }
}

static void foreign_collect(struct draft *d) {
    for (uint32_t r = 0; r < d->stack->revision_count; r++)
        for (size_t i = 0; i < revision_size(d->stack->revisions[r]); i++) {
            const struct version *v = revision_member(d->state, d->stack->revisions[r], i).version;
            if (version_is_saved(v) || state_service(d->state, v->service)->removed) foreign_add(d, v);
        }
    for (size_t i = revision_size(d->revision); i < d->plan->count; i++)
        for (const struct version *v = NULL; (v = service_version_after(d->plan->items[i].service, v));)
            foreign_add(d, v);
}

struct writers {
    const struct version *target;
    struct map volumes;          /* name_set.h: those that the target writes */
    const struct version *newer; /* their last writer with a newer image than the target's */
    uint64_t newer_write, own_write;
};

static void writer_consider(struct writers *w, const struct version *v, uint64_t write) {
    if (!version_images_differ(w->target, v)) {
        if (v->wrote_index > w->own_write && written_among(v, &w->volumes)) w->own_write = v->wrote_index;
    } else if (age_of(v) > age_of(w->target) && write > w->newer_write && written_among(v, &w->volumes)) {
        w->newer = v;
        w->newer_write = write;
    }
}

static void writers_find(const struct draft *d, const struct restore_item *item, struct writers *w) {
    const char *volume;
    for (const struct version *v = NULL; item->service && (v = service_version_after(item->service, v));)
        writer_consider(w, v, last_write(d->state, v));
    for (uint32_t r = 0; r < d->stack->revision_count; r++) {
        const struct version *v = revision_find(d->state, d->stack->revisions[r], item->name).version;
        if (v && version_is_saved(v)) writer_consider(w, v, v->wrote_index);
    }
    /* A service that is missing may have continued under another name. */
    for (size_t at = 0; item->action == RESTORE_CREATE && (volume = written_next(w->target, &at));) {
        const struct foreign_writer *foreign = foreign_find(d, volume);
        if (foreign) writer_consider(w, foreign->version, foreign->write);
    }
}

static const struct version *newer_writer(const struct draft *d, const struct restore_item *item,
                                          const char **ret_volume) {
    const struct service *service = item->service;
    const struct version *target = item->target;
    struct writers w = {.target = target};
    if (!target->policy.writes && !target->parsed->n_storage) return NULL;
    if (target->parsed->schedule && !target->parsed->schedule->cron) return NULL; /* it will not run */
    if (service && !service->stopped && !version_images_differ(target, state_version(d->state, service->version)))
        return NULL;
    written_collect(target, &d->reverted, &w.volumes);
    writers_find(d, item, &w);
    if (w.newer) *ret_volume = written_among(w.newer, &w.volumes);
    map_done(&w.volumes);
    return w.newer_write > w.own_write ? w.newer : NULL;
}

static void downgrade_check(struct draft *d, struct restore_item *item) {
    const char *volume = "", *image = item->target->parsed->image;
    const struct version *writer = newer_writer(d, item, &volume);
    if (!writer) return;
    const char *which = strcmp(writer->parsed->image, image) ? "the newer image" : "a newer build of";
    if (d->mode == RESTORE_FORCED) {
        note_add(d, "%s is downgraded, although %s %.150s has written to volume %.100s", item->name, which,
                 writer->parsed->image, volume);
        return;
    }
    struct restore_obstacle o = {.code = "needs_force", .name = item->name};
    (void)snprintf(o.text, sizeof o.text,
                   "%.63s has written to volume %.100s with %s %.150s, so %.150s may be unable to read the data; to "
                   "downgrade anyway, run conclave stack rollback with --to %" PRIu64 " --force",
                   version_service_name(d->state, writer), volume, which, writer->parsed->image, image,
                   d->revision->ordinal);
    obstacle_add(d, item, &o);
    for (size_t i = revision_size(d->revision); i < d->plan->count && item->action == RESTORE_KEEP; i++)
        if (d->plan->items[i].service->number == writer->service) d->plan->items[i].action = RESTORE_KEEP;
}

static bool is_skipped(const struct draft *d, const char *volume) {
    for (uint32_t i = 0; i < d->plan->data.skipped_count; i++)
        if (!strcmp(d->plan->data.skipped[i].name, volume)) return true;
    return false;
}

static void deleted_volumes_note(struct draft *d, const struct restore_item *item) {
    const struct version *v = item->target;
    for (size_t i = 0; v->wrote_index && i < v->policy.mount_count; i++) {
        const char *name = v->policy.mounts[i].name;
        if (!v->policy.mounts[i].writes || is_host_path(name)) continue;
        const struct volume_list *family = state_family(d->state, d->stack->role, name);
        const struct volume *volume = family_after(family, NULL);
        while (volume && volume->phase == VOLUME_REMOVING)
            volume = family_after(family, volume);
        bool is_reverted = name_set_find(&d->reverted, name), is_prepared = is_reverted && !d->with_data;
        if (!is_prepared && (volume || is_reverted)) continue;
        if (is_prepared || (data_plan_covers(d->state, &d->plan->data, d->stack->role, name) && !is_skipped(d, name)))
            note_add(d, "volume %s of %s is restored from the trash", name, item->name);
        else
            note_add(d, "volume %s was deleted, so %s gets an empty volume", name, item->name);
    }
}

static void kept_volumes_note(struct draft *d, const struct restore_item *item) {
    const char *name, *role = d->stack->role;
    for (size_t at = 0; d->with_data && (name = written_next(item->target, &at));) {
        bool is_storage = at > item->target->policy.mount_count;
        if (!is_storage && !state_family(d->state, role, name)) continue; /* it has no data */
        if (name_set_find(&d->reverted, name) || data_plan_covers(d->state, &d->plan->data, role, name)) continue;
        if (is_skipped(d, name)) continue;
        note_add(d, "volume %s of %s has no usable snapshot from that time, so its data is not rolled back", name,
                 item->name);
    }
}

static void unused_trash_note(struct draft *d, const struct restore_item *item, const struct version *version) {
    const struct data_plan *data = &d->plan->data;
    const char *name;
    for (size_t at = 0; !d->with_data && d->mode != RESTORE_AUTOMATIC && (name = written_next(version, &at));) {
        const struct point *trashed = revision_trash_before(d->state, d->revision, name, NULL);
        bool restored = data->waits && d->revision == stack_latest(d->stack) &&
                        data_plan_covers(d->state, data, d->stack->role, name);
        for (uint32_t i = 0; i < data->count; i++)
            restored |= data->items[i].point == trashed;
        if (!trashed || restored || is_skipped(d, name) || name_set_find(&d->reverted, name)) continue;
        note_add(d,
                 "volume %s of %s keeps its newer data, and the data of revision %" PRIu64
                 " stays in the trash; to restore that, run: conclave volume restore %s --from " POINT_ID_FORMAT "%s%s",
                 name, item->name, d->revision->ordinal, name, trashed->id,
                 strcmp(trashed->role, "*") ? " --role " : "", strcmp(trashed->role, "*") ? trashed->role : "");
    }
}

static void snapshots_plan(struct draft *d) {
    struct data_plan *data = &d->plan->data;
    const struct revision *latest = stack_latest(d->stack);
    if (d->with_data && latest->data_restored && d->revision->ordinal == latest->ordinal - 1)
        note_add(d, "this undoes the previous rollback with data; to go further back instead, pass --to REVISION");
    if (!d->job && d->with_data) rollback_snapshots_add(d->state, d->revision, d->mode == RESTORE_FORCED, data);
    for (uint32_t i = 0; i < data->count; i++)
        (void)name_set_add(&d->reverted, data->items[i].name);
    for (uint32_t i = 0; d->job && i < d->job->item_count; i++)
        (void)name_set_add(&d->reverted, volume_job_item(d->state, d->job, i)->name);
}

static void data_check(struct draft *d) {
    struct data_plan *data = &d->plan->data;
    const char *role = d->stack->role, *name = d->stack->name;
    for (uint32_t i = 0; i < data->skipped_count; i++)
        note_add(d, "the data of volume %s on %s is not restored, because that machine is unavailable",
                 data->skipped[i].name, data->skipped[i].machine);
    if (d->job || !(data->count || data->waits || data->obstacle.code)) return;
    if (stack_restore_job(d->state, role, name)) {
        data->obstacle.code = NULL;
        (void)data_obstacle_set(
            &data->obstacle, "busy",
            "data of stack %.63s is already being restored: wait, or run conclave volume restore --cancel", name);
    }
    if (data->waits && d->with_data)
        (void)data_obstacle_set(&data->obstacle, "pending", "volumes of stack %.63s are still being removed: try again",
                                name);
    (void)volume_job_limit_check(d->state, role, &data->obstacle);
    if (!data->obstacle.code) return;
    struct restore_obstacle o = {.code = data->obstacle.code, .name = name};
    (void)snprintf(o.text, sizeof o.text, "%s", data->obstacle.text);
    if (d->plan->obstacle_count < PLAN_OBSTACLES_MAX) d->plan->obstacles[d->plan->obstacle_count++] = o;
}

/* ---- services ---- */

static bool name_check(struct draft *d, struct restore_item *item) {
    const struct service *s = item->service;
    const char *owner = s ? version_stack_name(state_version(d->state, s->version)) : NULL;
    if (!s || (owner && !strcmp(owner, d->stack->name) && !strcmp(service_role(d->state, s), d->stack->role) &&
               s->job == (item->target->parsed->schedule != NULL)))
        return true;
    struct restore_obstacle o = {.code = "name_taken", .name = item->name};
    (void)snprintf(o.text, sizeof o.text,
                   "the name %s now belongs to a different service or job; remove that one with conclave down %s",
                   s->name, s->name);
    obstacle_add(d, item, &o);
    item->action = RESTORE_KEEP;
    item->service = NULL;
    return false;
}

/* Prefers the version that the service has already, so that no copy restarts needlessly. */
static void target_resolve(const struct draft *d, struct restore_item *item) {
    const struct service *s = item->service;
    struct version target = *item->target;
    uint8_t packed[SPEC_PACKED_MAX];
    if (version_is_saved(&target)) item->owned = saved_spec_relink(d, item->target);
    if (d->keep_secrets) secrets_keep(d, item);
    if (item->owned && conclave__services__spec__get_packed_size(item->owned) <= sizeof packed)
        target.spec = (struct bytes){packed, conclave__services__spec__pack(item->owned, packed)};
    const struct version *running = s ? state_version(d->state, s->previous ? s->previous : s->version) : NULL;
    bool is_running = running && versions_alike(running, &target) && (running->succeeded || !target.succeeded);
    if (is_running) item->target = running;
    item->recreates = !is_running && (item->owned || version_is_saved(item->target));
    item->put.spec = item->owned ? item->owned : item->target->parsed;
}

static enum restore_action action_of(struct draft *d, const struct restore_item *item) {
    const struct service *s = item->service;
    const Conclave__Services__Spec *spec = item->target->parsed;
    bool exists = s && !s->removed, same = exists && s->version == item->target->number;
    if (same && (!item->put.has_count || item->put.count == s->count) && (!s->stopped || d->mode == RESTORE_AUTOMATIC))
        return RESTORE_UNCHANGED;
    /* Unlike a job, a service cannot change its version without running. */
    if (!spec->schedule && item->target->succeeded &&
        !(exists && !s->stopped && !(d->keep_secrets && item->recreates) && item->target->slots == s->slot_count)) {
        note_add(d, "%s was not rolled back, because it has run to completion and would run again", item->name);
        return RESTORE_KEEP;
    }
    return exists ? RESTORE_VERSION : RESTORE_CREATE;
}

static void requirements_check(struct draft *d, struct restore_item *item) {
    const Conclave__Services__Spec *spec = item->put.spec;
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; (use = spec_secret(spec, i)); i++)
        secret_require(d, item, use->name, i >= spec->n_secrets);
    if (spec->pull_secret) secret_require(d, item, spec->pull_secret, false);
    if (spec_image_is_missing(d->state, d->stack->role, spec, item->target->digest)) {
        struct restore_obstacle o = {.code = "missing_image", .name = item->name};
        (void)snprintf(o.text, sizeof o.text,
                       "image %.300s of %s no longer exists; push the same build again with conclave image push",
                       spec->image, item->name);
        obstacle_add(d, item, &o);
    }
    downgrade_check(d, item);
}

/* An automatic rollback undoes only the deployment, and not a `scale` that came after it. */
static void later_count_keep(struct draft *d, struct restore_item *item) {
    const struct service *s = item->service;
    if (d->mode != RESTORE_AUTOMATIC || !s || s->removed || !item->put.has_count || s->count == item->put.count) return;
    const struct revision_member failed = revision_find(d->state, stack_latest(d->stack), item->name);
    if (!d->stack->edited || (failed.version && (failed.version->parsed->global || failed.count == s->count))) return;
    item->put.count = s->count;
    note_add(d, "%s was scaled to %" PRIu32 " during the deployment, and keeps that number of copies", item->name,
             s->count);
}

static void member_plan(struct draft *d, struct restore_item *item, struct revision_member member) {
    item->name = version_service_name(d->state, member.version);
    item->service = state_service_by_name(d->state, item->name);
    item->target = member.version;
    conclave__log__service_put__init(&item->put);
    item->put.name = (char *)item->name;
    item->put.role = d->stack->role;
    item->put.source = d->stack->name;
    item->put.has_count = !member.version->parsed->schedule && !member.version->parsed->global;
    item->put.count = member.count;
    if (!name_check(d, item)) return;
    later_count_keep(d, item);
    target_resolve(d, item);
    item->action = action_of(d, item);
    item->stops =
        d->with_data && item->action == RESTORE_KEEP && item->service && item->service->open && !item->service->stopped;
    if (item->stops) note_add(d, "%s is stopped, so that it does not change the restored data", item->name);
    if (restore_item_puts(item)) requirements_check(d, item);
    if (item->action != RESTORE_KEEP) secrets_note(d, item);
    if (restore_item_puts(item) && !d->job && d->mode != RESTORE_AUTOMATIC && state_keeps_points(d->state))
        rollback_trash_add(d->state, member.version, member.count, d->mode == RESTORE_FORCED, &d->plan->data);
    kept_volumes_note(d, item);
    unused_trash_note(d, item, member.version);
    if (!restore_item_puts(item)) return;
    deleted_volumes_note(d, item);
    if (spec_is_awaited(item->put.spec) && !spec_is_off(item->put.spec))
        note_add(d, "job %s is not run again%s", item->name,
                 d->with_data ? "" : ", and its changes to data are not undone");
    d->plan->puts[d->plan->put_count++] = &item->put;
}

static bool has_fixed_port(const Conclave__Services__Spec *spec) {
    for (size_t i = 0; i < spec->n_port_names; i++)
        if (spec_port(spec, i).host) return true;
    return false;
}

/* A service that the revision lacks keeps serving until the rollback is complete, unless it is in the way. */
static void removals_plan(const struct draft *d) {
    const struct restore_plan *plan = d->plan;
    struct map volumes = {0};
    bool needs_port = false;
    for (struct restore_item *item = plan->items; item < plan->items + plan->count; item++) {
        if (restore_item_puts(item)) {
            written_collect(item->target, NULL, &volumes);
            needs_port |= has_fixed_port(item->put.spec);
        } else if (item->action == RESTORE_REMOVE) { /* these come last */
            const struct version *v = state_version(d->state, item->service->version);
            bool blocks = v->policy.lease_ms || (needs_port && has_fixed_port(v->parsed)) || written_among(v, &volumes);
            item->lingers = !item->service->job && item->service->counts.ready && !blocks;
        }
    }
    map_done(&volumes);
}

static struct restore_plan *plan_make(struct draft d) {
    const struct state *state = d.state;
    const struct revision *target = d.revision;
    struct restore_plan *plan = d.plan = calloc(1, sizeof *plan);
    size_t members = revision_size(target), room = members + 1;
    CHECK(plan);
    for (const struct service *s = NULL; (s = stack_service_after(state, d.stack, s));)
        room++;
    plan->items = calloc(room, sizeof *plan->items);
    plan->puts = calloc(room, sizeof(void *));
    CHECK(plan->items && plan->puts);
    buf_init(&plan->notes, REVISION_NOTES_MAX + 1);
    buf_init(&d.foreign, UINT32_MAX);
    plan->count = members;
    plan->data.skips = d.skips;
    for (const struct service *s = NULL; (s = stack_service_after(state, d.stack, s));)
        if (!revision_find(state, target, s->name).version)
            plan->items[plan->count++] = (struct restore_item){s->name, RESTORE_REMOVE, .service = s};
    foreign_collect(&d);
    snapshots_plan(&d);
    for (size_t i = 0; i < members; i++)
        member_plan(&d, &plan->items[i], revision_member(state, target, i));
    for (size_t i = 0; i < plan->count; i++)
        plan->changes |= plan->items[i].action != RESTORE_UNCHANGED && plan->items[i].action != RESTORE_KEEP;
    plan->changes |= plan->data.count || d.job;
    data_check(&d);
    plan->data.skips = (struct machine_filter){0}; /* Its context does not outlive the call. */
    removals_plan(&d);
    if (d.notes_cut) (void)buf_append_str(&plan->notes, NOTES_CUT);
    CHECK(buf_append_byte(&plan->notes, '\0') == 0);
    buf_done(&d.foreign);
    map_done(&d.foreign_places);
    map_done(&d.noted_secrets);
    map_done(&d.reverted);
    return plan;
}

struct restore_plan *restore_plan_new(const struct state *state, const struct revision *target, enum restore_mode mode,
                                      bool keep_secrets) {
    return plan_make((struct draft){state, revision_stack(state, target), target, mode, .keep_secrets = keep_secrets});
}

static struct restore_plan *manual_plan_make(const struct state *state, const struct revision *target,
                                             const Conclave__Log__StackRollback *c, const struct volume_job *job,
                                             struct machine_filter skips) {
    return plan_make((struct draft){state, revision_stack(state, target), target,
                                    c->force ? RESTORE_FORCED : RESTORE_MANUAL, .keep_secrets = c->keep_secrets,
                                    .with_data = c->with_data, .skips = skips, .job = job});
}

struct restore_plan *restore_plan_of_command(const struct state *state, const struct revision *target,
                                             const Conclave__Log__StackRollback *c, const struct volume_job *job) {
    const struct bytes skipped = {c->skipped_machines.data, c->skipped_machines.len};
    return manual_plan_make(state, target, c, job, machine_filter_of(&skipped));
}

struct restore_plan *restore_plan_skipping(const struct state *state, const struct revision *target,
                                           const Conclave__Log__StackRollback *c, struct machine_filter skips) {
    return manual_plan_make(state, target, c, NULL, skips);
}

void restore_plan_free(struct restore_plan *plan) {
    for (size_t i = 0; i < plan->count; i++)
        stored_spec_free(plan->items[i].owned);
    buf_done(&plan->notes);
    free(plan->items);
    free(plan->puts);
    free(plan);
}
