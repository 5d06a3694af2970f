/* SPDX-License-Identifier: Apache-2.0 */
#include "backup_random.h"

#include <stdio.h>

#include "point_random.h"
#include "scheduler/state/backups/backup_holds.h"
#include "scheduler/state/backups/recovery.h"
#include "scheduler/state/command.h"

#define MAKE(...) make_packed(COMMAND(__VA_ARGS__)->message)
#define DIGEST    "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define ID_FIRST  0x100000

static uint32_t below(struct draw *draw, uint32_t n) {
    return draw->below(draw->ctx, n);
}

/* There are few IDs, so that commands often name one that exists. */
static char *snapshot_draw(struct draw *draw, char ret[65]) {
    (void)snprintf(ret, 65, "%012x%052d", ID_FIRST + below(draw, 16), 0);
    return ret;
}

/* Prefers a volume that has something to upload. */
static const struct volume *volume_draw(struct draw *draw, const struct state *state) {
    const struct volume *chosen = NULL;
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));) {
        if (!volume_agent(state, v) || volume_is_path(v)) continue;
        if (volume_upload_point(state, v)) return v;
        if (!chosen || below(draw, 2)) chosen = v;
    }
    return chosen;
}

static struct made random_target(struct draw *draw) {
    static uint8_t bytes[32] = {1};
    const uint32_t kind = below(draw, 16);
    if (kind == 0) return MAKE(backup_target_remove, );
    if (kind == 2) return MAKE(backup_key_reveal, );
    if (kind == 4) return MAKE(backup_key_reserve, .key_id = {16, bytes}, .sealed = {sizeof bytes, bytes});
    return MAKE(backup_target_set, .url = (char *)(kind == 1 ? "/b" : "/a"), .key_id = {16, bytes},
                .sealed = {sizeof bytes, bytes}, .schedule = kind % 2 ? (char *)"@hourly" : NULL,
                .has_append_only = true, .append_only = kind > 12);
}

static struct made random_begin(struct draw *draw, const struct state *state, const struct volume *v) {
    const struct image *image = state_image_next(state, 0);
    const uint32_t work = 1 + below(draw, BACKUP_WORK(RETAIN));
    const bool of_cluster = work >= BACKUP_WORK(WRITE);
    return MAKE(backup_begin, .lease = state_applied_index(state), .work = work,
                .role = of_cluster ? (char *)"" : v->role, .has_agent = !of_cluster,
                .agent = volume_agent(state, v)->number, .has_subject = true,
                .subject = image && work == BACKUP_WORK(UPLOAD_IMAGE) ? image->number : v->number, .has_run = true,
                .run = state_backup_target(state)->run, .run_error = (char *)"a machine is down");
}

static struct made random_end(struct draw *draw, const struct backup_repository *r) {
    Conclave__Log__ClusterBackup backup = CONCLAVE__LOG__CLUSTER_BACKUP__INIT, *list = &backup;
    const uint32_t failure = below(draw, 3) ? 0 : 1 + below(draw, BACKUP_WORK_FAILURE(EXPIRED));
    char snapshot[65];
    backup.snapshot = snapshot_draw(draw, snapshot);
    backup.incarnation = backup.index = backup.wall_ms = backup.volumes = backup.images = backup.bytes = 1;
    return MAKE(backup_end, .lease = r->lease, .role = r->role, .has_failure = failure != 0, .failure = failure,
                .error = failure > 1 ? (char *)"it failed" : NULL, .snapshot = snapshot, .has_added_bytes = true,
                .added_bytes = 1, .backups = &list, .n_backups = 1, .absent = &backup.snapshot, .n_absent = 1,
                .has_checked = true, .checked = true);
}

static struct made random_inventory(struct draw *draw, const struct state *state, const struct volume *v) {
    Conclave__Log__BackupInventory__Volume volume = CONCLAVE__LOG__BACKUP_INVENTORY__VOLUME__INIT, *volumes = &volume;
    Conclave__Log__BackupInventory__Image image = CONCLAVE__LOG__BACKUP_INVENTORY__IMAGE__INIT, *images = &image;
    Conclave__Points__Point point = CONCLAVE__POINTS__POINT__INIT;
    uint64_t expired_point = ID_FIRST + below(draw, 16), expired_image = below(draw, 16);
    char snapshot[65];
    volume.snapshot = image.snapshot = snapshot_draw(draw, snapshot);
    volume.point = &point;
    point.id = backup_point_id(snapshot);
    point.kind = POINT_KIND(BACKUP);
    point.role = image.role = v->role;
    point.volume = v->name;
    point.has_mark = true;
    point.mark = (ProtobufCBinaryData){16, (uint8_t *)(uintptr_t)v->mark};
    image.digest = (char *)DIGEST;
    Conclave__Log__BackupInventory__Pin pin = CONCLAVE__LOG__BACKUP_INVENTORY__PIN__INIT, *pins = &pin;
    pin.point = point.id;
    pin.has_pinned = pin.pinned = true;
    pin.name = (char *)"kept";
    return MAKE(backup_inventory, .lease = state_backup_repository(state, CLUSTER_REPOSITORY)->lease,
                .volumes = &volumes, .n_volumes = 1, .images = &images, .n_images = below(draw, 4) == 0,
                .expired_points = &expired_point, .n_expired_points = 1, .expired_images = &expired_image,
                .n_expired_images = 1, .pins = &pins, .n_pins = state_config(state)->level >= BACKUP_HOLDS_LEVEL);
}

static struct made volume_command(struct draw *draw, const struct state *state, const struct volume *v, uint32_t kind) {
    uint64_t number = v->number, point = ID_FIRST + below(draw, 16), job = state_applied_index(state) + 1;
    if (kind == 0)
        return MAKE(image_put, .role = v->role, .name = (char *)"web:1", .digest = (char *)DIGEST, .bytes = 1);
    if (kind == 1) return MAKE(volume_restore, .job = job, .point = point);
    if (kind == 2)
        return MAKE(volume_recover, .job = job, .agent = 1 + below(draw, 4), .volumes = &number, .n_volumes = 1,
                    .points = &point, .n_points = 1);
    if (kind < 6)
        return MAKE(volume_snapshot, .job = job, .volumes = &number, .n_volumes = 1, .cause = POINT_CAUSE(SCHEDULE));
    return kind < 10 ? random_inventory(draw, state, v) : random_begin(draw, state, v);
}

static struct made random_recovery(struct draw *draw, const struct state *state) {
    const struct backup_target *target = state_backup_target(state);
    uint32_t number = 1 + below(draw, 4);
    const struct agent *agent = state_agent(state, number);
    uint64_t generation = agent && below(draw, 4) ? agent_generation(agent) : 0;
    if (!recovery_is_active(target) || below(draw, 8) == 0)
        return MAKE(recovery_begin, .agents = &number, .n_agents = 1, .generations = &generation, .n_generations = 1);
    return MAKE(recovery_step, .recovery = target->recovery - (below(draw, 8) == 0),
                .phase = 1 + below(draw, RECOVERY_PHASE(DONE)), .has_agent = true, .agent = number, .has_volume = true,
                .volume = below(draw, 4), .note = (char *)"cannot restore data");
}

static struct made random_pin(struct draw *draw) {
    const uint64_t point = ID_FIRST + below(draw, 16);
    if (below(draw, 2)) return MAKE(backup_unpin, .point = point);
    return MAKE(backup_pin, .point = point, .name = below(draw, 2) ? (char *)"kept" : NULL);
}

static struct made random_upload_command(struct draw *draw, const struct state *state, const struct volume *v) {
    const struct backup_repository *r = state_backup_repository(state, v->role);
    if (!r || below(draw, 2)) return MAKE(backup_cancel, .volume = v->number);
    return MAKE(backup_slow, .lease = r->lease, .role = r->role, .reason = (char *)"a sparse file");
}

struct made backup_random(struct draw *draw, const struct state *state) {
    if (!state_keeps_points(state) || below(draw, 4)) return point_random(draw, state);
    const struct volume *volume = volume_draw(draw, state);
    const uint32_t kind = below(draw, 36);
    if (kind == 35 || !state_backup_target(state)) return random_target(draw);
    if (kind == 34) return MAKE(backup_run, );
    if (kind == 33 && state_config(state)->level >= RECOVERY_LEVEL && below(draw, 4))
        return random_recovery(draw, state);
    if (kind == 33) return MAKE(backup_resume, );
    if (kind == 31 && state_config(state)->level >= BACKUP_HOLDS_LEVEL && below(draw, 2)) return random_pin(draw);
    if (kind == 30 && volume && state_config(state)->level >= BACKUP_HOLDS_LEVEL && below(draw, 2))
        return random_upload_command(draw, state, volume);
    if (kind == 32)
        return MAKE(backup_tested, .role = (char *)"*", .stack = (char *)"shop", .duration_ms = 1,
                    .error = below(draw, 2) ? (char *)"db is unhealthy" : NULL);
    if (kind < 20 && volume) return volume_command(draw, state, volume, kind);
    for (const struct backup_repository *r = NULL; (r = backup_repository_after(state, r));)
        if (r->lease && below(draw, 2)) return random_end(draw, r);
    return point_random(draw, state);
}
