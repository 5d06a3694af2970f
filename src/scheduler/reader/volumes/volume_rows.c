/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/volumes/volume_rows.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "scheduler/reader/reservation_rows.h"
#include "scheduler/reader/volumes/point_rows.h"
#include "scheduler/reader/volumes/replica_reasons.h"
#include "scheduler/reader/volumes/volume_reasons.h"
#include "scheduler/state/authors.h"
#include "scheduler/state/backups/backup_status.h"
#include "scheduler/state/points/protections.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/volumes/host_paths.h"
#include "services/spec/spec_subpaths.h"
#include "wire/prometheus.h"

#define USERS_MAX    100
#define REASON_BYTES 2048

/* ---- users ---- */

struct user {
    const char *service;
    uint64_t slot;
    bool writes, exists;
    const struct task *task;
    const char *source;
};

static int user_order(const void *left, const void *right) {
    const struct user *a = left, *b = right;
    int order = strverscmp(a->service, b->service);
    return order ? order : (a->slot > b->slot) - (a->slot < b->slot);
}

static bool is_mounted(const struct state *state, const struct claim *claim) {
    const struct slot *slot = state_slot(state, claim->slot);
    return slot && policy_mount(&state_version(state, slot->version)->policy, state_volume(state, claim->volume)->name);
}

/* Writers are known by their claims, and readers only while they run. */
static size_t users_find(const struct state *state, const struct volume *volume, struct user ret[USERS_MAX]) {
    size_t count = 0;
    for (const struct claim *claim = NULL; count < USERS_MAX && (claim = volume_claim_after(volume, claim));)
        ret[count++] = (struct user){claim->service, claim->index, .writes = true, .exists = is_mounted(state, claim),
                                     .source = claim->source};
    for (const struct task *task = NULL;
         !volume_persistent(volume) && (task = volume_task_after(state, volume, task));) {
        const struct slot *slot = state_slot_of_task(state, task->number);
        const struct service *service = state_service(state, slot->service);
        const struct user user = {service->name, claim_index(service, slot), .exists = true, .task = task,
                                  .source = service->source};
        size_t i = 0;
        while (i < count && user_order(&ret[i], &user) != 0)
            i++;
        if (i < count)
            ret[i].task = task;
        else if (count < USERS_MAX)
            ret[count++] = user;
    }
    qsort(ret, count, sizeof *ret, user_order);
    return count;
}

static void users_write(struct json_writer *w, const struct state *state, const struct volume *volume) {
    struct user users[USERS_MAX];
    member_array(w, "users");
    for (size_t i = 0, count = users_find(state, volume, users); i < count; i++) {
        json_begin_object(w);
        member_string(w, "service", users[i].service);
        member_u64(w, "slot", users[i].slot);
        member_bool(w, "writes", users[i].writes);
        member_bool(w, "exists", users[i].exists);
        if (*users[i].source) member_string(w, "source", users[i].source);
        if (users[i].task) member_string(w, "task", users[i].task->id);
        json_end_object(w);
    }
    json_end_array(w);
}

/* ---- rows ---- */

static void replication_write(struct json_writer *w, const struct state *state, const struct volume *v) {
    const struct agent *secondary = volume_secondary(state, v);
    member_object(w, "replication");
    member_u64(w, "size", v->size);
    member_u64(w, "usable_size", volume_size_usable(v));
    if (volume_is_growing(v)) member_u64(w, "wanted_size", volume_size_wanted(v));
    if (v->converted_bytes) member_u64(w, "converted_bytes", v->converted_bytes);
    member_u64(w, "epoch", v->epoch);
    member_string(w, "state", replication_state_name(v));
    member_bool(w, "current", volume_secondary_is_current(v));
    if (secondary) member_string(w, "secondary", secondary->hostname);
    if (secondary) member_string(w, "secondary_agent_id", secondary->id);
    if (v->syncing) member_u64(w, "synced_percent", v->synced_percent);
    if (v->verify) member_u64(w, "verify", v->verify);
    if (v->verified) member_u64(w, "verified", v->verified);
    if (v->verified) member_u64(w, "differing_bytes", v->differing);
    const struct agent *previous = volume_side_agent(state, v, CHOICE_PREVIOUS);
    if (previous && !agent_given_up(previous)) {
        member_string(w, "previous", previous->hostname);
        member_string(w, "previous_agent_id", previous->id);
        member_u64(w, "previous_wall_ms", v->previous_wall_ms);
    }
    if (uuid_is_set(v->rolled_back)) member_string(w, "rolled_back", volume_rolled_back_machine(state, v));
    if (v->repair) member_u64(w, "repair", v->repair);
    if (v->repaired) member_u64(w, "repaired", v->repaired);
    if (*v->repair_error) member_string(w, "repair_error", v->repair_error);
    json_end_object(w);
}

static void row_write(struct json_writer *w, const struct view *view, const struct volume *v) {
    const struct state *state = view->state;
    const struct agent *agent = volume_agent(state, v);
    const struct agent *target = v->phase == VOLUME_MOVING ? state_agent_by_uuid(state, v->target) : NULL;
    struct buf reason;
    buf_init(&reason, REASON_BYTES);
    bool trouble = volume_say(state, v, &reason);
    json_begin_object(w);
    member_u64(w, "number", v->number);
    member_string(w, "name", v->name);
    member_string(w, "role", v->role);
    member_string(w, "machine", volume_machine(state, v));
    if (agent) member_string(w, "agent_id", agent->id);
    member_bool(w, "reachable", agent && agent->status == AGENT_ACTIVE);
    member_string(w, "state", volume_state_name(v));
    member_bool(w, "current", volume_current(v));
    member_bool(w, "trouble", trouble);
    member_text(w, "reason", &reason);
    member_u64(w, "bytes", v->bytes);
    member_u64(w, "generation", v->generation);
    member_u64(w, "created_wall_ms", v->created_wall_ms);
    users_write(w, state, v);
    persistent_write(w, state, v);
    if (volume_replicated(v)) replication_write(w, state, v);
    if (v->move) member_u64(w, "move", v->move);
    if (target) member_string(w, "moving_to", target->hostname);
    if (target) member_u64(w, "copied_bytes", v->copied);
    if (*v->failure) member_string(w, "move_failure", v->failure);
    if (volume_is_cluster_wide(state, v->role, v->name)) member_bool(w, "cluster_wide", true);
    const struct volume_job *restore = state_volume_job(state, v->restore_job);
    if (restore) member_string(w, "restore_job", point_id_text(restore->id, (char[POINT_ID_TEXT]){0}));
    if (agent && !volume_is_path(v) && soft_agent(view->soft, agent->number)->disk_full)
        member_bool(w, "disk_full", true);
    json_end_object(w);
    buf_done(&reason);
}

static bool is_used_by(const struct state *state, const struct volume *volume, const char *name) {
    const struct service *service = state_service_by_name(state, name);
    if (service && strcmp(service_role(state, service), volume->role) == 0 &&
        policy_mount(&state_version(state, service->version)->policy, volume->name))
        return true;
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));)
        if (strcmp(claim->service, name) == 0) return true;
    return false;
}

static bool is_of_source(const struct volume *volume, const char *source) {
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));)
        if (strcmp(claim->source, source) == 0) return true;
    return false;
}

static bool is_on(const struct state *state, const struct volume *volume, const char *machine) {
    const struct agent *agent = volume_agent(state, volume), *secondary = volume_secondary(state, volume);
    const struct agent *previous = volume_side_agent(state, volume, CHOICE_PREVIOUS);
    if (previous && match_agent(previous, machine) >= MATCH_HOST) return true;
    if (secondary && match_agent(secondary, machine) >= MATCH_HOST) return true;
    return agent ? match_agent(agent, machine) >= MATCH_HOST : strcmp(volume->machine, machine) == 0;
}

static bool is_asked(const struct question *q, const struct view *view, const struct volume *v) {
    return (!*q->volume || strcmp(q->volume, v->name) == 0) && (!*q->role || strcmp(q->role, v->role) == 0) &&
           caller_sees_role(view->caller, v->role) && (!q->by_agent || is_on(view->state, v, q->agent)) &&
           (!*q->service || is_used_by(view->state, v, q->service)) && (!*q->source || is_of_source(v, q->source)) &&
           (question_finds(q, v->name) || question_finds(q, volume_machine(view->state, v)) ||
            (volume_secondary(view->state, v) && question_finds(q, volume_secondary_machine(view->state, v))));
}

static int volume_order(const void *left, const void *right) {
    const struct volume *a = *(const struct volume *const *)left, *b = *(const struct volume *const *)right;
    int order = strverscmp(a->name, b->name);
    if (!order) order = strcmp(a->role, b->role);
    if (!order) order = volume_current(b) - volume_current(a);
    return order ? order : (a->number > b->number) - (a->number < b->number);
}

void volumes_write(struct json_writer *w, const struct question *q, const struct view *view) {
    const struct volume **all = calloc(state_volume_count(view->state) + 1, sizeof(const struct volume *));
    struct page page = question_page(q);
    size_t count = 0;
    if (!all) {
        view_fail(w);
        return;
    }
    for (const struct volume *v = NULL; (v = state_volume_next(view->state, v ? v->number : 0));)
        if (is_asked(q, view, v)) all[count++] = v;
    qsort(all, count, sizeof(const struct volume *), volume_order);
    member_array(w, "volumes");
    for (size_t i = 0; i < count && view_goes_on(view, w); i++)
        if (page_takes(&page)) row_write(w, view, all[i]);
    json_end_array(w);
    member_u64(w, "left_out", page.left_out);
    member_bool(w, "kept", state_keeps_volumes(view->state));
    if (state_keeps_paths(view->state)) member_bool(w, "host_paths", true);
    if (state_config(view->state)->level >= SUBPATHS_LEVEL) member_bool(w, "subpaths", true);
    free(all);
}

/* ---- metrics ---- */

static void label_append(struct buf *ret, const char *key, const char *value) {
    (void)buf_printf(ret, "%s=\"", key);
    for (; *value; value++) {
        if (*value == '"' || *value == '\\' || *value == '\n') (void)buf_append_byte(ret, '\\');
        (void)buf_append_byte(ret, *value == '\n' ? 'n' : (uint8_t)*value);
    }
    (void)buf_append_byte(ret, '"');
}

void volume_series_begin(struct buf *ret, const char *metric, const char *role, const char *name) {
    buf_clear(ret);
    (void)buf_append_str(ret, metric);
    label_append(ret, "{volume", name);
    label_append(ret, ",role", role);
}

static double bytes_of(const struct state *state, const struct volume *v) {
    (void)state;
    return (double)v->bytes;
}

static double trouble_of(const struct state *state, const struct volume *v) {
    return volume_say(state, v, NULL);
}

static double size_of(const struct state *state, const struct volume *v) {
    (void)state;
    return (double)v->size;
}

static double current_of(const struct state *state, const struct volume *v) {
    (void)state;
    return volume_secondary_is_current(v);
}

static double synced_of(const struct state *state, const struct volume *v) {
    (void)state;
    return volume_secondary_is_current(v) ? 1 : v->syncing ? v->synced_percent / 100.0 : 0;
}

static double snapshot_failed_of(const struct state *state, const struct volume *v) {
    return volume_snapshot_error(state, v) != NULL;
}

static double backup_enabled_of(const struct state *state, const struct volume *v) {
    return volume_is_backed_up(state, v);
}

static double backup_late_of(const struct state *state, const struct volume *v) {
    struct volume_backup_status status;
    volume_backup_status(state, v, clock_wall_ms(), &status);
    return status.is_late;
}

static double backup_age_of(const struct state *state, const struct volume *v) {
    uint64_t now_ms = clock_wall_ms(), data_ms = volume_published_backup(state, v)->wall_ms;
    return now_ms > data_ms ? (double)(now_ms - data_ms) / 1e3 : 0;
}

enum gauge_scope {
    ALL_VOLUMES,
    REPLICATED_VOLUMES,
    PROTECTED_VOLUMES,
    BACKUP_CANDIDATES, /* the current volumes of a cluster that has a backup target */
    BACKED_UP_VOLUMES
};

static bool is_in_scope(const struct state *state, const struct volume *v, enum gauge_scope scope) {
    if (scope == PROTECTED_VOLUMES) return volume_protection(state, v) != NULL;
    if (scope == BACKUP_CANDIDATES) return volume_current(v) && state_backup_target(state);
    if (scope == BACKED_UP_VOLUMES) return volume_current(v) && volume_published_backup(state, v);
    return true;
}

struct gauge {
    const char *name, *help;
    double (*value)(const struct state *state, const struct volume *volume);
    enum gauge_scope scope;
};

/* Two agents may have one host name, so the number keeps the series apart. */
static void gauge_write(struct json_writer *w, const struct view *view, const struct gauge *gauge) {
    const struct state *state = view->state;
    const struct volume *(*next)(const struct state *, uint64_t) =
        gauge->scope == REPLICATED_VOLUMES ? state_replicated_next : state_volume_next;
    const char *type = "gauge";
    struct buf series;
    buf_init(&series, (size_t)5 * STATE_TEXT_MAX);
    for (const struct volume *v = NULL; view_goes_on(view, w) && (v = next(state, v ? v->number : 0));) {
        const struct agent *secondary = volume_secondary(state, v);
        if (!caller_sees_role(view->caller, v->role)) continue;
        if (!is_in_scope(state, v, gauge->scope)) continue;
        volume_series_begin(&series, gauge->name, v->role, v->name);
        label_append(&series, ",machine", volume_machine(state, v));
        if (gauge->scope == REPLICATED_VOLUMES)
            label_append(&series, ",secondary", secondary ? secondary->hostname : "");
        if (buf_printf(&series, ",number=\"%" PRIu64 "\"}%c", v->number, '\0')) continue;
        prometheus_put(w->out, (const char *)series.data, type, gauge->help, gauge->value(state, v));
        type = NULL;
    }
    if (type && gauge->scope != ALL_VOLUMES) prometheus_put_head(w->out, gauge->name, type, gauge->help);
    buf_done(&series);
}

void volume_metrics_write(struct json_writer *w, const struct view *view) {
    static const struct gauge gauges[] = {
        {"conclave_volume_bytes", "disk space used by the volume", bytes_of, ALL_VOLUMES},
        {"conclave_volume_trouble", "1 if the volume needs attention; see conclave volume show", trouble_of,
         ALL_VOLUMES},
        {"conclave_volume_snapshot_failed", "1 if the last snapshot of a protected volume has failed",
         snapshot_failed_of, PROTECTED_VOLUMES},
        {"conclave_volume_backup_enabled", "1 if off-site backups include the volume", backup_enabled_of,
         BACKUP_CANDIDATES},
        {"conclave_volume_backup_late", "1 if the volume's backup is more than one period late", backup_late_of,
         BACKUP_CANDIDATES},
        {"conclave_volume_backup_age_seconds", "age of the data in the volume's latest backup", backup_age_of,
         BACKED_UP_VOLUMES},
        {"conclave_replicated_size_bytes", "configured size (x-size) of a replicated volume", size_of,
         REPLICATED_VOLUMES},
        {"conclave_replicated_current", "1 if the secondary replica is up to date", current_of, REPLICATED_VOLUMES},
        {"conclave_replicated_synced_ratio", "resync progress; 1 when the secondary is up to date", synced_of,
         REPLICATED_VOLUMES},
    };
    for (size_t i = 0; i < sizeof gauges / sizeof *gauges; i++)
        gauge_write(w, view, &gauges[i]);
}
