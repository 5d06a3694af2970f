/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/points/protections.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/points/point_change.h"
#include "scheduler/state/points/point_origin.h"
#include "scheduler/state/volumes/volume_change.h"
#include "services/spec/calendar.h"
#include "services/spec/cron.h"
#include "scheduler/state/wall_time.h"

#define QUICK_RETRIES  3
#define QUICK_RETRY_MS 60000
#define SLOW_RETRY_MS  3600000
#define WALL_S_MAX     (UINT64_C(1) << 36)

struct key {
    const char *role, *name, *stack; /* the stack counts only if the name is "" */
};

static uint64_t key_hash(struct key key) {
    return family_hash(key.role, *key.name ? key.name : key.stack);
}

static struct key key_of(const struct protection *p) {
    return (struct key){p->role, p->name, p->stack};
}

static bool has_key(const void *state, const void *wanted, uint64_t number) {
    const struct protection *p = slab_get(&((const struct state *)state)->protections, number);
    const struct key *key = wanted;
    return !strcmp(p->role, key->role) && !strcmp(p->name, key->name) && (*p->name || !strcmp(p->stack, key->stack));
}

static const struct protection *protection_find(const struct state *state, struct key key) {
    return slab_get(&state->protections, map_get(&state->protection_names, key_hash(key), has_key, state, &key));
}

const struct protection *state_protection(const struct state *state, const char *role, const char *name) {
    return protection_find(state, (struct key){role, name, ""});
}

const struct protection *stack_protection(const struct state *state, const char *role, const char *stack) {
    return protection_find(state, (struct key){role, "", stack});
}

const struct protection *state_protection_next(const struct state *state, uint64_t number) {
    return slab_next(&state->protections, number + 1, &number);
}

static const struct protection *setting_find(const struct state *state, struct key key) {
    const struct protection *p = state_protection(state, key.role, key.name);
    return p ? p : stack_protection(state, key.role, key.stack);
}

bool state_protects_volumes(const struct state *state) {
    return slab_count(&state->protections) || state_backup_target(state);
}

/* Only a directory that has neither a claim nor a mark can be a cache, or a leftover on an ephemeral machine. */
static bool is_protected_by_default(const struct state *state, const struct volume *v) {
    if (volume_relied_on(v) || v->made == VOLUME_MARKED) return true;
    const struct agent *agent = volume_agent(state, v);
    return !v->cache && agent && !agent->ephemeral;
}

const struct protection *volume_protection(const struct state *state, const struct volume *v) {
    if (!state_protects_volumes(state) || !volume_current(v) || volume_is_path(v)) return NULL;
    const struct protection *p = setting_find(state, (struct key){v->role, v->name, volume_stack_name(v)});
    if (p) return p->enabled ? p : NULL;
    const struct backup_target *target = state_backup_target(state);
    return target && is_protected_by_default(state, v) ? &target->protection : NULL;
}

uint32_t snapshot_keep(const struct state *state, const struct point *snapshot) {
    const struct protection *p = setting_find(state, (struct key){snapshot->role, snapshot->name, snapshot->stack});
    return p && p->enabled && p->keep ? p->keep : SNAPSHOT_KEEP_DEFAULT;
}

const char *volume_snapshot_error(const struct state *state, const struct volume *volume) {
    return *volume->snapshot_error && volume_protection(state, volume) ? volume->snapshot_error : NULL;
}

/* Each stack has its own time of day, so that its volumes share one instant and stacks do not pause together. */
static uint64_t next_due_s(const struct protection *p, uint64_t after_s) {
    struct cron cron;
    if (after_s > WALL_S_MAX) return CRON_NEVER;
    if (*p->schedule) return cron_read(p->schedule, &cron, NULL) ? CRON_NEVER : cron_next(&cron, NULL, after_s);
    uint64_t due_s = after_s - after_s % DAY_S + family_hash(p->role, p->stack) % DAY_S;
    return due_s > after_s ? due_s : due_s + DAY_S;
}

uint64_t protection_next_ms(const struct state *state, const struct protection *p, uint64_t after_ms) {
    const struct backup_target *target = state_backup_target(state);
    uint64_t due_s = next_due_s(target && !*p->schedule ? &target->protection : p, after_ms / 1000);
    return due_s == CRON_NEVER ? UINT64_MAX : due_s * 1000;
}

static bool upload_is_lost(const struct state *state, const struct volume *v) {
    const struct point *point = volume_upload_point(state, v);
    return v->upload_point && (!point || !uuid_same(point->home, v->home));
}

uint64_t volume_snapshot_due_ms(const struct state *state, const struct volume *v, uint64_t wall_ms) {
    const struct protection *p = volume_protection(state, v);
    if (!p) return UINT64_MAX;
    const struct backup_target *target = backups_suspension(state) ? NULL : state_backup_target(state);
    if (target && backup_run_is_active(target) && v->snapshot_run < target->run) return 0;
    /* Snapshots of a volume that no service writes would only push out the older ones. Backups need them, because a
     * job or a framework may still change the data. */
    if (!target && !v->holders && v->scheduled_wall_ms && !*v->snapshot_error) return UINT64_MAX;
    uint64_t after_ms = v->scheduled_wall_ms ? v->scheduled_wall_ms : v->created_wall_ms;
    if (wall_is_in_future(after_ms, wall_ms)) return wall_ms;
    after_ms = wall_latest(after_ms, p->since_wall_ms, wall_ms);
    uint64_t due_ms = protection_next_ms(state, p, after_ms);
    if (target && upload_is_lost(state, v) && due_ms - after_ms > SLOW_RETRY_MS) due_ms = after_ms + SLOW_RETRY_MS;
    uint64_t retry_ms = time_add(after_ms, v->snapshot_failures <= QUICK_RETRIES ? QUICK_RETRY_MS : SLOW_RETRY_MS);
    return v->snapshot_failures && retry_ms < due_ms ? retry_ms : due_ms;
}

int protection_check(const Conclave__Log__Protection *p, struct err *err) {
    struct cron cron;
    if (*p->volume && !volume_name_valid(p->volume))
        return err_set(err, ERR_INVALID, "invalid volume name '%.60s'", p->volume);
    if (p->keep > SNAPSHOT_KEEP_MAX) return err_set(err, ERR_INVALID, "keep must be at most %d", SNAPSHOT_KEEP_MAX);
    if (p->max_pause_ms > SNAPSHOT_PAUSE_MAX_MS) return err_set(err, ERR_INVALID, "max-pause must be at most 1h");
    if (!p->schedule || !*p->schedule) return 0;
    if (strlen(p->schedule) > SNAPSHOT_SCHEDULE_MAX)
        return err_set(err, ERR_INVALID, "the schedule must be at most %d bytes", SNAPSHOT_SCHEDULE_MAX);
    return cron_read(p->schedule, &cron, err);
}

/* ---- changes ---- */

struct protection *protection_add(struct state *state, const char *role, const char *name, const char *stack) {
    struct protection *p = record_put(state, RECORD_PROTECTION, ++state->protection_last);
    text_set(&p->role, role);
    text_set(&p->name, name);
    text_set(&p->stack, stack);
    map_put(&state->protection_names, key_hash(key_of(p)), p->number);
    return p;
}

void protection_drop(struct state *state, const struct protection *p) {
    CHECK(map_drop(&state->protection_names, key_hash(key_of(p)), p->number));
    record_drop(state, RECORD_PROTECTION, p->number);
}

const char *protections_link(struct state *state) {
    for (const struct protection *p = NULL; (p = state_protection_next(state, p ? p->number : 0));)
        map_put(&state->protection_names, key_hash(key_of(p)), p->number);
    return protections_fault(state);
}

const char *protections_fault(const struct state *state) {
    if (slab_count(&state->protections) > (state_keeps_points(state) ? PROTECTIONS_MAX : 0))
        return "there are too many volume protections";
    for (const struct protection *p = NULL; (p = state_protection_next(state, p ? p->number : 0));) {
        if (protection_find(state, key_of(p)) != p) return "a volume has two protections";
        if (!role_valid(p->role) || (!*p->name && !*p->stack) || p->keep > SNAPSHOT_KEEP_MAX ||
            p->max_pause_ms > SNAPSHOT_PAUSE_MAX_MS)
            return "a volume protection is malformed";
    }
    return NULL;
}
