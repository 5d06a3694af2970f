/* SPDX-License-Identifier: Apache-2.0
 * Shows and cancels a snapshot or restore. */
#include "conclave/point_api.pb-c.h"
#include "conclave/point_link.pb-c.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/points/point_calls.h"
#include "scheduler/api/points/restore_notes.h"
#include "scheduler/api/volumes/volume_rights.h"
#include "scheduler/state/points/volume_jobs.h"

/* NULL: the call is answered. */
static const struct volume_job *job_find(const struct call *call) {
    const struct volume_job *job = state_volume_job_by_id(call->lead->state, point_id_parse(call->args->job));
    if (job && caller_sees_role(call->caller, job->role)) return job;
    call_reply_text(call, 404, "Volume job not found: only recent results are kept; see conclave volume history");
    return NULL;
}

static void item_write(struct json_writer *w, const struct state *state, const struct volume_job_item *item) {
    const struct point *point = state_point(state, item->point);
    char id[POINT_ID_TEXT];
    json_begin_object(w);
    member_string(w, "name", item->name);
    member_string(w, "machine", item->machine);
    member_string(w, "point", point_id_text(item->point, id));
    if (item->wall_ms) member_u64(w, "data_wall_ms", item->wall_ms);
    if (item->wall_ms) member_u64(w, "bytes", item->bytes);
    if (point && point->kind == POINT_KIND(SNAPSHOT)) member_u64(w, "pause_us", point->pause_us);
    if (state_point(state, item->replaced)) member_string(w, "replaced", point_id_text(item->replaced, id));
    if (*item->error) member_string(w, "error", item->error);
    json_end_object(w);
}

void serve_get_volume_job(struct call *call) {
    const struct state *state = call->lead->state;
    const struct volume_job *job = job_find(call);
    char id[POINT_ID_TEXT];
    struct json_writer w;
    struct buf body;
    if (!job) return;
    buf_init(&body, CALL_ANSWER_MAX);
    json_writer_init(&w, &body);
    json_begin_object(&w);
    member_string(&w, "id", point_id_text(job->id, id));
    member_string(&w, "kind", volume_job_restores(job) ? "restore" : "snapshot");
    member_string(&w, "role", job->role);
    member_string(&w, "state", volume_job_is_active(job) ? "running" : volume_job_phase_name(job));
    if (volume_job_is_active(job)) member_string(&w, "phase", volume_job_phase_name(job));
    if (volume_job_is_active(job)) member_u64(&w, "copied_bytes", job->copied_bytes);
    if (*job->detail) member_string(&w, "reason", job->detail);
    member_u64(&w, "created_wall_ms", job->created_wall_ms);
    if (job->failure == CONCLAVE__POINT_LINK__PROGRESS__FAILURE__NO_SPACE) member_bool(&w, "lacks_space", true);
    if (job->committed) member_bool(&w, "committed", true);
    if (*job->stack) member_string(&w, "stack", job->stack);
    if (job->to) member_u64(&w, "from_revision", job->from);
    if (job->revision) member_u64(&w, "revision", job->revision);
    member_array(&w, "volumes");
    for (uint32_t i = 0; i < job->item_count; i++)
        item_write(&w, state, volume_job_item(state, job, i));
    json_end_array(&w);
    restore_notes_write(&w, state, job);
    json_end_object(&w);
    call_reply_json(call, &body);
    buf_done(&body);
}

void serve_cancel_volume_job(struct call *call) {
    const struct volume_job *job = job_find(call);
    if (!job || !call_owns_volumes(call, job->role)) return;
    for (uint32_t i = 0; i < job->item_count; i++)
        if (!call_may_change_volume(call, job->role, volume_job_item(call->lead->state, job, i)->name)) return;
    const Conclave__PointApi__Cancel *body = call_body_or_reply(call);
    if (!body) return;
    call_propose(call, COMMAND(volume_job_cancel, .job = job->id, .has_force = body->force, .force = body->force),
                 NULL);
}
