/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/backups/earlier_backups.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/backups/backup_holds.h"
#include "scheduler/state/state_private.h"
#include "wire/protobuf.h"

const struct earlier_backups *state_earlier_backups(const struct state *state, uint64_t number) {
    return slab_get(&state->earlier_backups, number);
}

const struct earlier_backups *earlier_backups_after(const struct state *state, const struct earlier_backups *earlier) {
    uint64_t number;
    return slab_next(&state->earlier_backups, earlier ? earlier->number + 1 : 0, &number);
}

Conclave__Log__EarlierContents *earlier_backups_contents(const struct earlier_backups *earlier, struct arena *arena) {
    const uint8_t *data = earlier->contents.len ? earlier->contents.data : (const uint8_t *)"";
    return protobuf_load(&conclave__log__earlier_contents__descriptor, data, earlier->contents.len, arena);
}

bool earlier_backups_are_kept(const struct state *state, const struct earlier_backups *earlier) {
    const struct backup_target *target = state_backup_target(state);
    return earlier->pinned || earlier->append_only || !target || target->append_only;
}

const char *earlier_backups_obstacle(const struct state *state, const struct earlier_backups *earlier,
                                     uint64_t cluster_ms) {
    const struct backup_target *target = state_backup_target(state);
    if (earlier->pinned) return "they include a pinned backup, so the cluster never deletes them";
    if (earlier_backups_are_kept(state, earlier)) return "the target is append-only, so delete them there yourself";
    if (backups_suspension(state)) return backups_suspension(state);
    if (!target->finished_run || *target->run_error)
        return "they stay until the new backups are complete: run conclave backup run";
    if (!backup_target_is_claimed(target) || backup_target_is_shared(target, cluster_ms))
        return "they stay while the cluster that this one was restored from may still be running";
    return NULL;
}

/* ---- changes ---- */

static struct bytes contents_pack(const struct state *state) {
    Conclave__Log__EarlierContents contents = CONCLAVE__LOG__EARLIER_CONTENTS__INIT;
    const size_t count = slab_count(&state->cluster_backups);
    Conclave__Log__ClusterBackup *rows = calloc(count + 1, sizeof *rows);
    struct bytes packed = {0};
    contents.backups = calloc(count + 1, sizeof(void *));
    contents.roles = calloc(slab_count(&state->backup_repositories) + 1, sizeof *contents.roles);
    CHECK(rows && contents.backups && contents.roles);
    for (const struct cluster_backup *b = NULL; (b = cluster_backup_after(state, b));) {
        Conclave__Log__ClusterBackup *row = &rows[contents.n_backups];
        conclave__log__cluster_backup__init(row);
        row->snapshot = b->snapshot;
        row->incarnation = b->incarnation;
        row->index = b->index;
        row->wall_ms = b->wall_ms;
        row->volumes = b->volumes;
        row->images = b->images;
        row->bytes = b->bytes;
        contents.backups[contents.n_backups++] = row;
    }
    for (const struct backup_repository *r = NULL; (r = backup_repository_after(state, r));)
        if (*r->role) contents.roles[contents.n_roles++] = r->role;
    uint8_t *data = malloc(conclave__log__earlier_contents__get_packed_size(&contents) + 1);
    CHECK(data);
    bytes_set(&packed, data, conclave__log__earlier_contents__pack(&contents, data));
    free(data);
    free(contents.roles);
    free(contents.backups);
    free(rows);
    return packed;
}

struct earlier_backups earlier_backups_survey(const struct state *state, uint64_t wall_ms) {
    const struct backup_target *target = state_backup_target(state);
    const uint64_t hold_ms = backup_hold_ms(target);
    struct earlier_backups survey = {
        .contents = contents_pack(state),
        .replaced_wall_ms = wall_ms,
        .expires_ms = state->cluster_ms < UINT64_MAX - hold_ms ? state->cluster_ms + hold_ms : UINT64_MAX,
        .pinned = target->adopts_pins, /* The manifests may have pins that the state lacks. */
        .append_only = target->append_only};
    for (const struct point *p = NULL; (p = state_point_next(state, p ? p->number : 0));) {
        if (!point_is_backup(p)) continue;
        if (p->pinned) survey.pinned = true;
        if (p->held_until_ms > survey.expires_ms) survey.expires_ms = p->held_until_ms;
    }
    return survey;
}

void earlier_backups_add(struct state *state, const char *generation, struct earlier_backups survey) {
    if (slab_count(&state->earlier_backups) >= EARLIER_BACKUPS_MAX)
        record_drop(state, RECORD_EARLIER_BACKUPS, earlier_backups_after(state, NULL)->number);
    struct earlier_backups *earlier = record_put(state, RECORD_EARLIER_BACKUPS, ++state->earlier_backups_last);
    text_set(&earlier->generation, generation);
    text_set(&earlier->error, "");
    earlier->contents = survey.contents;
    earlier->replaced_wall_ms = survey.replaced_wall_ms;
    earlier->expires_ms = survey.expires_ms;
    earlier->pinned = survey.pinned;
    earlier->append_only = survey.append_only;
}

void earlier_backups_extend(struct state *state, uint64_t ms) {
    struct earlier_backups *earlier;
    for (uint64_t number = 0; (earlier = slab_next(&state->earlier_backups, number, &number)); number++) {
        tally_touch(state, RECORD_EARLIER_BACKUPS, number);
        earlier->expires_ms = time_add(earlier->expires_ms, ms);
    }
}

void earlier_backups_forget(struct state *state, const char *generation) {
    const struct earlier_backups *earlier;
    for (uint64_t number = 0; (earlier = slab_next(&state->earlier_backups, number, &number)); number++)
        if (!generation || !strcmp(earlier->generation, generation)) record_drop(state, RECORD_EARLIER_BACKUPS, number);
}
