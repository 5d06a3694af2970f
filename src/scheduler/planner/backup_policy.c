/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/backup_policy.h"

#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "scheduler/state/backups/backup_holds.h"
#include "scheduler/state/command.h"
#include "scheduler/state/keys/seal_keys.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "wire/utf8.h"

#define SLICE_RECORDS  500
#define PUBLISH_GAP_MS 30000 /* between two manifests for scheduled uploads */
#define PIN_GAP_MS     5000  /* likewise for pins and holds */
#define RECONCILED_MS  60000 /* how long a RETAIN vouches that no other cluster has taken over the target */

struct scan {
    const struct backup_policy *policy;
    struct backup_pass *pass;
    const struct state *state;
    const struct backup_target *target;
    const struct backup_repository *cluster;
    uint64_t cluster_ms, wall_ms;
};

/* A time far in the future was recorded under a wrong clock, and must not suspend backups. */
static bool has_elapsed(uint64_t since_ms, uint64_t interval_ms, uint64_t wall_ms) {
    return (wall_ms > since_ms ? wall_ms - since_ms : since_ms - wall_ms) >= interval_ms;
}

bool backup_check_is_due(const struct backup_repository *r, uint64_t wall_ms) {
    return has_elapsed(r->maintained_wall_ms, BACKUP_CHECK_INTERVAL_MS, wall_ms);
}

const struct agent *backup_agent_after(const struct backup_policy *policy, const struct state *state, uint32_t number) {
    for (const struct agent *a = state_agent_next(state, number); a; a = state_agent_next(state, a->number))
        if (policy->is_connected(policy->ctx, a)) return a;
    for (const struct agent *a = state_agent_next(state, 0); a && a->number <= number;
         a = state_agent_next(state, a->number))
        if (policy->is_connected(policy->ctx, a)) return a;
    return NULL;
}

static bool is_connected(const struct scan *s, const struct agent *agent) {
    return agent && s->policy->is_connected(s->policy->ctx, agent);
}

static uint64_t team_hash(const char *role) {
    return hash64_of(role, strcspn(role, "/"));
}

static bool has_had_turn(const struct scan *s, const struct backup_writer *writer) {
    return s->cluster_ms >= time_add(writer->since_ms, BACKUP_TURN_MS);
}

static const struct backup_writer *writer_find(const struct backup_pass *pass, uint64_t lease) {
    for (uint32_t i = 0; i < pass->writer_count; i++)
        if (pass->writers[i].lease == lease) return &pass->writers[i];
    return NULL;
}

/* restic cannot pause an upload, so other teams start beside one that takes long. */
static bool may_write(const struct scan *s, uint32_t agent, const char *role) {
    unsigned count = 0;
    for (const struct backup_writer *w = s->pass->writers; w < s->pass->writers + s->pass->writer_count; w++) {
        if (w->agent != agent) continue;
        if (!has_had_turn(s, w) || w->team_hash == team_hash(role) || ++count == AGENT_WRITERS_MAX) return false;
    }
    return s->pass->writer_count < BACKUP_WRITERS_MAX;
}

static void begin_propose(const struct scan *s, Conclave__Log__BackupBegin begin) {
    begin.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&conclave__log__backup_begin__descriptor);
    begin.lease = s->policy->lease_id(s->policy->ctx);
    begin.has_agent = begin.agent != 0;
    begin.has_subject = begin.subject != 0;
    begin.has_run = begin.run != 0;
    s->policy->propose(s->policy->ctx, COMMAND_OF(backup_begin, &begin));
}

/* ---- the scan ---- */

static bool candidates_conflict(const struct backup_candidate *a, const struct backup_candidate *b) {
    return a->agent == b->agent || a->role_hash == b->role_hash;
}

/* A pass takes longer as the cluster grows, so each one fills all free places for writers. */
static void candidate_insert(struct backup_pass *pass, const struct backup_candidate *candidate) {
    const uint32_t capacity = BACKUP_WRITERS_MAX - pass->writer_count;
    struct backup_candidate list[BACKUP_WRITERS_MAX + 1];
    uint32_t at = 0, count = 0;
    for (; at < pass->next_count && pass->next[at].rank <= candidate->rank; at++) {
        if (candidates_conflict(&pass->next[at], candidate)) return;
        list[count++] = pass->next[at];
    }
    list[count++] = *candidate;
    for (; at < pass->next_count; at++)
        if (!candidates_conflict(&pass->next[at], candidate)) list[count++] = pass->next[at];
    pass->next_count = count < capacity ? count : capacity;
    memcpy(pass->next, list, pass->next_count * sizeof *list);
}

static void upload_consider(const struct scan *s, const char *role, struct backup_candidate candidate) {
    const struct backup_repository *r = state_backup_repository(s->state, role);
    if (backup_limit_fault(s->state, role)) return;
    const struct backup_writer *writer = r && r->lease ? writer_find(s->pass, r->lease) : NULL;
    if (writer && has_had_turn(s, writer)) {
        s->pass->has_long_upload = true;
        return;
    }
    s->pass->has_uploads = true;
    if ((r && r->lease) || !may_write(s, candidate.agent, role)) return;
    candidate.role_hash = hash64_of(role, strlen(role));
    candidate_insert(s->pass, &candidate);
}

static void failure_count(struct backup_pass *pass, const char *noun, const char *name, const char *error) {
    if (pass->failed++) return;
    (void)snprintf(pass->first_error, sizeof pass->first_error, "%.6s %.100s: %.340s", noun, name,
                   *error ? error : "its snapshot failed; see conclave events");
}

static bool volume_is_lost(const struct scan *s, const struct volume *v) {
    const struct agent *agent = volume_agent(s->state, v);
    return (!agent || agent_given_up(agent) || volume_broken(v)) && volume_manifest_backup(s->state, v);
}

/* The oldest backup is renewed first. Retries go last, so that they cannot starve other uploads. */
static uint64_t upload_rank(uint64_t order, uint64_t retry_ms) {
    return retry_ms ? UINT64_MAX / 2 + retry_ms : order;
}

/* The log marks an agent as unreachable only after the agent timeout, which is too long for a waiting user. */
static bool is_absent(const struct scan *s, const struct agent *agent) {
    if (!agent || !s->policy->silence_ms || is_connected(s, agent)) return false;
    return s->policy->silence_ms(s->policy->ctx, agent) >= BACKUP_ABSENCE_MS;
}

static void volume_scan(const struct scan *s, const struct volume *v) {
    char error[BACKUP_ERROR_MAX + 1];
    if (s->target->restore_pending) s->pass->has_lost_volume |= volume_is_lost(s, v);
    if ((!s->pass->run && !v->upload_point) || !volume_is_backed_up(s->state, v)) return;
    enum backup_progress progress = volume_backup_progress(s->state, v, error);
    if (progress == BACKUP_RUN_PENDING && is_absent(s, volume_agent(s->state, v))) {
        progress = BACKUP_RUN_FAILED;
        (void)snprintf(error, sizeof error, "machine %.64s is not responding: start its agent, and try again",
                       v->machine);
    }
    s->pass->pending += progress == BACKUP_RUN_PENDING;
    if (progress == BACKUP_RUN_FAILED) failure_count(s->pass, "volume", v->name, error);

    const struct point *point = volume_upload_point(s->state, v);
    const struct agent *agent = point ? point_agent(s->state, point) : NULL;
    if (!agent || !is_connected(s, agent) || s->cluster_ms < v->backup_retry_ms) return;
    if (progress == BACKUP_RUN_PENDING && v->upload_run < s->pass->run) return; /* a newer snapshot is on its way */
    const struct point *last = volume_backup(s->state, v);
    upload_consider(s, v->role,
                    (struct backup_candidate){BACKUP_WORK(UPLOAD_VOLUME), agent->number, v->number,
                                              .rank = upload_rank(last ? last->upload : 0, v->backup_retry_ms)});
}

static void image_scan(const struct scan *s, const struct image *image) {
    if (!image_needs_backup(s->state, image)) return;
    const struct backup_repository *r = state_backup_repository(s->state, image->role);
    const struct agent *holder = s->policy->image_holder(s->policy->ctx, image, r ? r->failures : 0);
    const char *error = backup_limit_fault(s->state, image->role);
    bool was_tried = image->failed_run >= s->pass->run;
    if (!holder && s->policy->image_is_lost(s->policy->ctx, image)) {
        if (image->unused_wall_ms) return;
        error = "no reachable machine stores it: upload it again with conclave up or conclave image push";
    }
    if (error || was_tried)
        failure_count(s->pass, "image", image->name, error ? error : image->backup_error);
    else
        s->pass->pending++;
    if (!holder || (was_tried && s->cluster_ms < image->backup_retry_ms)) return;
    upload_consider(s, image->role,
                    (struct backup_candidate){BACKUP_WORK(UPLOAD_IMAGE), holder->number, image->number,
                                              .rank = upload_rank(0, image->backup_retry_ms)});
}

/* This precedes the scan of the images, so an image that is saved meanwhile counts in one of the two. */
static void saves_count(const struct scan *s) {
    const struct backup_saves *saves = &s->policy->saves;
    if (!s->pass->run || !s->target->pulled_images) return;
    s->pass->pending = saves->run < s->pass->run ? 1 : saves->pending;
    s->pass->failed = saves->failed;
    memcpy(s->pass->first_error, saves->first_error, sizeof saves->first_error);
}

static void pass_start(const struct scan *s) {
    struct backup_pass *pass = s->pass;
    const struct backup_pass previous = *pass;
    *pass =
        (struct backup_pass){.phase = BACKUP_PASS_VOLUMES, .run = backup_run_is_active(s->target) ? s->target->run : 0};
    saves_count(s);
    for (const struct backup_repository *r = NULL; (r = backup_repository_after(s->state, r));) {
        if (!r->lease || !r->agent || pass->writer_count == BACKUP_WRITERS_MAX) continue;
        const struct backup_writer *known = writer_find(&previous, r->lease);
        pass->writers[pass->writer_count++] =
            (struct backup_writer){r->lease, team_hash(r->role), known ? known->since_ms : s->cluster_ms, r->agent};
    }
}

/* Scans one record. Returns false at the end of the pass. */
static bool pass_step(const struct scan *s) {
    struct backup_pass *pass = s->pass;
    if (pass->phase == BACKUP_PASS_VOLUMES) {
        const struct volume *volume = state_volume_next(s->state, pass->cursor);
        pass->cursor = volume ? volume->number : 0;
        if (volume)
            volume_scan(s, volume);
        else
            pass->phase = BACKUP_PASS_IMAGES;
        return true;
    }
    const struct image *image = state_image_next(s->state, pass->cursor);
    if (!image) return false;
    pass->cursor = image->number;
    image_scan(s, image);
    return true;
}

/* ---- the repositories of roles ---- */

static void upload_propose(const struct scan *s, const struct backup_candidate *next) {
    Conclave__Log__BackupBegin begin = {.work = next->work, .agent = next->agent, .subject = next->subject};
    if (next->work == BACKUP_WORK(UPLOAD_VOLUME)) {
        const struct volume *volume = state_volume(s->state, next->subject);
        begin.role = volume ? volume->role : NULL;
    } else {
        const struct image *image = state_image(s->state, next->subject);
        begin.role = image ? image->role : NULL;
    }
    if (begin.role && !s->policy->defers_uploads) begin_propose(s, begin);
}

/* Maintenance is daily. After a run it is due at once, so that a user can free space or confirm a repair. */
static bool maintenance_is_due(const struct scan *s, const struct backup_repository *r) {
    bool can_prune = r->has_garbage && !s->target->append_only;
    if (!*r->role || r->lease || (!r->snapshots && !r->has_garbage)) return false;
    if ((can_prune || r->maintenance_failures) && r->maintained_run < s->target->finished_run) return true;
    if (r->maintenance_failures) return s->cluster_ms >= r->maintenance_retry_ms;
    return backup_check_is_due(r, s->wall_ms);
}

/* The previous writer is preferred, because it has restic and already knows the password. */
static const struct agent *maintainer_choose(const struct scan *s, const struct backup_repository *r) {
    const struct agent *previous = state_agent(s->state, r->agent);
    if (!r->maintenance_failures && is_connected(s, previous)) return previous;
    return backup_agent_after(s->policy, s->state, r->agent);
}

/* Returns whether maintenance is waiting for a RETAIN. */
static bool maintenance_propose(const struct scan *s) {
    if (s->pass->run || s->policy->restores_images || !backup_target_is_claimed(s->target)) return false;
    if (backup_target_is_shared(s->target, s->cluster_ms)) return false;
    for (const struct backup_repository *r = NULL; (r = backup_repository_after(s->state, r));) {
        if (!maintenance_is_due(s, r) || backups_are_in_use(s->state, r->role)) continue;
        const struct agent *agent = maintainer_choose(s, r);
        if (!agent) return false;
        if (!may_write(s, agent->number, r->role)) continue;
        /* After a successful RETAIN, the retry time is the time at which it ended. */
        if (!backups_are_reconciled(s->state) || s->cluster_ms > s->cluster->maintenance_retry_ms + RECONCILED_MS)
            return true;
        begin_propose(
            s, (Conclave__Log__BackupBegin){.work = BACKUP_WORK(MAINTAIN), .role = r->role, .agent = agent->number});
        return false;
    }
    return false;
}

/* ---- the cluster repository ---- */

static bool write_is_due(const struct scan *s) {
    const struct backup_target *t = s->target;
    if (s->cluster_ms < s->cluster->retry_ms) return false;
    if (t->unclaimed || s->wall_ms >= cluster_backup_due_ms(t, s->wall_ms)) return true;
    if (s->pass->run && !s->pass->has_long_upload) return false;
    if (backup_pins_are_pending(t) && has_elapsed(t->written_wall_ms, PIN_GAP_MS, s->wall_ms)) return true;
    if (s->cluster->failures || has_elapsed(t->written_wall_ms, CLUSTER_BACKUP_INTERVAL_MS, s->wall_ms)) return true;
    return t->uploads > t->published && !s->pass->has_uploads &&
           has_elapsed(t->written_wall_ms, PUBLISH_GAP_MS, s->wall_ms);
}

/* Until a rotation has retired the old key, a backup would carry that key and its values into the new repository. */
static bool awaits_key_retirement(const struct scan *s) {
    const struct cluster_op *op = state_op_running(s->state);
    return op && op->kind == OP_KEY_ROTATE && seal_key_in(s->state, SEAL_KEY_SUPERSEDED);
}

static void cluster_work_propose(const struct scan *s, bool wants_retain) {
    Conclave__Log__BackupBegin begin = {.work = BACKUP_WORK(WRITE), .role = (char *)CLUSTER_REPOSITORY};
    const struct backup_pass *pass = s->pass;
    char error[BACKUP_ERROR_MAX + 1];
    if (awaits_key_retirement(s)) return;
    if ((wants_retain || !s->target->reconciled) && s->cluster_ms >= s->cluster->maintenance_retry_ms) {
        begin.work = BACKUP_WORK(RETAIN);
    } else if (pass->run > s->target->finished_run && pass->run == s->target->run && !pass->pending) {
        (void)snprintf(error, sizeof error, "%" PRIu64 " not backed up; %.460s", pass->failed, pass->first_error);
        begin.run = pass->run;
        begin.run_error = pass->failed ? utf8_repair(error) : NULL;
    } else if (!write_is_due(s)) {
        return;
    }
    begin_propose(s, begin);
}

/* If only the masters were lost, there is nothing to restore once every agent has returned. Without any of the
 * original agents, the original cluster may still be running, so only a user may take over its target. */
static bool restore_is_complete(const struct scan *s) {
    bool has_agents = false;
    if (s->pass->has_lost_volume || backups_are_in_use(s->state, NULL) || state_is_rehearsal(s->state)) return false;
    for (const struct agent *a = NULL; (a = state_agent_next(s->state, a ? a->number : 0));) {
        if (agent_given_up(a)) continue;
        if (!agent_keeps_volumes(a)) return false;
        has_agents |= a->number <= s->target->last_old_agent;
    }
    return has_agents;
}

static void pass_finish(const struct scan *s) {
    bool wants_retain = false;
    s->pass->phase = BACKUP_PASS_START;
    if (s->target->restore_pending && restore_is_complete(s)) {
        s->policy->propose(s->policy->ctx, COMMAND(backup_resume, ));
        return;
    }
    if (backups_suspension(s->state)) return;
    if (s->policy->suspects_takeover) {
        if (!s->cluster->lease) cluster_work_propose(s, true);
        return;
    }
    if (s->pass->next_count && !s->target->unclaimed) {
        for (uint32_t i = 0; i < s->pass->next_count; i++)
            upload_propose(s, &s->pass->next[i]);
    } else {
        wants_retain = maintenance_propose(s);
    }
    if (!s->cluster->lease) cluster_work_propose(s, wants_retain);
}

bool backup_policy_run(struct backup_policy *policy, const struct state *state, uint64_t cluster_ms, uint64_t wall_ms) {
    const struct scan s = {.policy = policy,
                           .pass = &policy->pass,
                           .state = state,
                           .target = state_backup_target(state),
                           .cluster = state_backup_repository(state, CLUSTER_REPOSITORY),
                           .cluster_ms = cluster_ms,
                           .wall_ms = wall_ms};
    if (!s.target) {
        policy->pass.phase = BACKUP_PASS_START;
        return false;
    }
    if (policy->pass.phase == BACKUP_PASS_START) pass_start(&s);
    for (unsigned n = 0; n < SLICE_RECORDS; n++) {
        if (pass_step(&s)) continue;
        pass_finish(&s);
        return false;
    }
    return true;
}
