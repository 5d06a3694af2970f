/* SPDX-License-Identifier: Apache-2.0
 * Decides the next step of a deployment from its record and the state, so that any leader can continue it. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "conclave/images.pb-c.h"
#include "scheduler/api/deployments/run.h"
#include "scheduler/planner/placement.h"
#include "scheduler/reader/volumes/point_rows.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/services/stacks.h"
#include "wire/json.h"
#include "wire/utf8.h"

#define STAGING_MS          60000  /* without an upload, until the client counts as lost */
#define START_CHECK_MS      120000 /* for all services, including their pulls */
#define START_CHECK_POLL_MS 100
#define STOP_MS             10000 /* beyond the grace period */
#define VOLUME_REMOVAL_MS   30000 /* then the removal is left to the agent */

static uint32_t size_of(const struct run *r) {
    return (uint32_t)r->intent->n_services;
}

static char *text_format(struct run *r, const char *subject, const char *text) {
    char *ret = run_step_memory(r, DEPLOYMENT_TEXT_MAX);
    (void)snprintf(ret, DEPLOYMENT_TEXT_MAX, "%s%s%s", subject, *subject ? ": " : "", text);
    (void)utf8_repair(ret);
    return ret;
}

static const void *response_parse(const ProtobufCMessageDescriptor *type, const struct step_response *response,
                                  struct arena *arena) {
    ProtobufCMessage *message = NULL;
    arena_init(arena, CALL_ANSWER_MAX);
    if (response->status != 200) return NULL;
    return json_parse(type, (const uint8_t *)response->text, strlen(response->text), arena, &message, NULL) ? NULL
                                                                                                            : message;
}

/* ---- staging ---- */

static bool staging_advance(struct run *r) {
    uint64_t uploads = r->record->intent.len;
    for (const struct secret *s = NULL; (s = state_secret_next(r->state, s ? s->number : 0));)
        uploads += s->ticket == r->record->ticket;
    if (run_wait(r, uploads) >= STAGING_MS)
        run_fail(r, 0, NULL, "the client stopped before it had submitted the deployment");
    return false;
}

/* ---- checking ---- */

/* A service that goes with the switch stops first, so that its successor finds its volumes and ports free. */
static bool is_stopped_first(const struct run *r, uint32_t entry) {
    const IntentService *service = r->intent->services[entry];
    return service->stop || (service->remove && r->has_definitions);
}

static bool removes_any(const struct run *r) {
    for (uint32_t i = 0; i < size_of(r); i++)
        if (r->intent->services[i]->remove) return true;
    return false;
}

static bool has_steps_before_switch(const struct run *r) {
    const Intent *intent = r->intent;
    bool found = intent->n_snapshots || intent->n_settings || intent->n_delete_volumes || intent->check_starts;
    for (uint32_t i = 0; i < size_of(r); i++)
        found |= is_stopped_first(r, i) || intent->services[i]->early;
    return found;
}

static void on_checked(struct run *r, const struct step_response *response) {
    if (response->status == 200)
        r->position++;
    else
        run_reject(r, response);
}

/* Checks the revision of a service, and the permission for what its definition does not cover. */
static bool service_check(struct run *r, uint32_t entry) {
    const IntentService *wanted = r->intent->services[entry];
    const struct service *service = run_service(r, entry);
    struct run_step step = {API_stop_service, run_conditional(r, entry), .is_trial = true, .on_response = on_checked};
    bool changes = wanted->stop || wanted->remove || wanted->action;
    if (intent_defines(wanted) || !changes || (!service && !wanted->action)) return true;
    bool is_conditional = step.args.has_if_revision && (!wanted->action || intent_action(wanted) == ACTION_RESTART);
    if (service && is_conditional && step.args.if_revision != service->revision) {
        run_fail(r, 412, NULL, "%s was modified concurrently; check conclave ps %s and try again", wanted->name,
                 wanted->name);
    } else if (!service) {
        run_fail(r, 404, NULL, "Service or job '%s' not found: see conclave ps", wanted->name);
    } else {
        if (wanted->action) step.operation = API_restart_service;
        if (wanted->remove) step.operation = API_delete_service;
        step.args.dry_run = true;
        step.args.has_pull = wanted->action != NULL;
        step.args.pull = wanted->action && wanted->pull;
        run_call(r, &step);
    }
    return false;
}

/* What a machine lacks may still be created by another service of the deployment. */
static bool start_has_failed(const struct run *r, uint32_t entry, const Conclave__Images__Pull *result) {
    if (result->state != CONCLAVE__IMAGES__PULL_STATUS__STATE__UNFIT)
        return result->state == CONCLAVE__IMAGES__PULL_STATUS__STATE__FAILED;
    for (uint32_t i = 0; i < size_of(r); i++)
        if (i != entry && intent_defines(r->intent->services[i]) && r->intent->services[i]->facts->changes_host)
            return false;
    return true;
}

/* A check that cannot be run passes, because it must not fail a deployment that is safe without it. */
static void on_start_checked(struct run *r, const struct step_response *response) {
    const uint32_t entry = r->position % size_of(r);
    struct arena arena;
    const Conclave__Images__Pull *result = response_parse(&conclave__images__pull__descriptor, response, &arena);
    if (result && result->state == CONCLAVE__IMAGES__PULL_STATUS__STATE__PULLING) {
        run_delay(r, START_CHECK_POLL_MS);
    } else if (result && result->message && start_has_failed(r, entry, result)) {
        Report report = CONCLAVE__DEPLOYMENTS__REPORT__INIT;
        const char *name = r->intent->services[entry]->name;
        report.n_warnings = 1;
        report.warnings = (char *[]){text_format(r, name, result->message)};
        run_fail(r, 0, &report, "the new copy of %s cannot start", name);
    } else {
        r->position++;
    }
    arena_done(&arena);
}

static bool start_check(struct run *r, uint32_t entry) {
    const Intent *intent = r->intent;
    const IntentService *service = intent->services[entry];
    struct buf body;
    if (!intent_defines(service) || !service->facts->starts || run_wait(r, 0) >= START_CHECK_MS) return true;
    buf_init(&body, COMMAND_BYTES_MAX);
    CHECK(buf_append_str(&body, run_definition(r, entry)) == 0);
    run_call(r, &(struct run_step){API_pull_service_image,
                                   {.name = service->name, .attempt = r->record->number, .check = true},
                                   .json = &body,
                                   .is_trial = true,
                                   .on_response = on_start_checked});
    return false;
}

static uint64_t deleted_bytes(const struct run *r, const struct agent *agent) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < r->intent->n_delete_volumes; i++) {
        const struct volume *volume = state_volume(r->state, r->intent->delete_volumes[i]);
        if (volume && volume_agent(r->state, volume) == agent) bytes += volume->bytes;
    }
    return bytes;
}

static bool is_deleted(const struct run *r, const struct volume *volume) {
    for (size_t i = 0; i < r->intent->n_delete_volumes; i++)
        if (r->intent->delete_volumes[i] == volume->number) return true;
    return false;
}

static bool may_start_elsewhere(const struct run *r, const struct service *service, const struct agent *agent) {
    const struct version *version = state_version(r->state, service->version);
    for (uint32_t i = 0; i < version->policy.mount_count; i++) {
        const struct volume *volume =
            state_volume_at(r->state, service_role(r->state, service), version->policy.mounts[i].name, agent->uuid);
        if (volume && !is_deleted(r, volume)) return false;
    }
    for (const struct agent *other = NULL; (other = state_agent_next(r->state, other ? other->number : 0));)
        if (agents_offerable(run_agents(r), other->number) && !placement_unmet(version, other)) return true;
    return false;
}

/* A running service is not stopped for its switch if a full disk would keep it from starting again. */
static bool machines_check(struct run *r, uint32_t entry) {
    const IntentService *wanted = r->intent->services[entry];
    const struct service *service = run_service(r, entry);
    if (!service || !wanted->stop || !intent_defines(wanted) || r->intent->no_start) return true;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
        const struct task *copy = state_task(r->state, slot->task);
        uint64_t relief_bytes = copy ? agents_disk_relief_bytes(run_agents(r), copy->agent) : 0;
        if (!relief_bytes || agents_relieved_by(run_agents(r), copy->agent, copy->id)) continue;
        const struct agent *agent = state_agent(r->state, copy->agent);
        if (deleted_bytes(r, agent) >= relief_bytes || may_start_elsewhere(r, service, agent)) continue;
        run_fail(r, 0, NULL, "%s would not start again: the disk of %.64s is full (see conclave status)", service->name,
                 agent->hostname);
        return false;
    }
    return true;
}

/* The position counts through the services three times: for their definitions, their other steps, and their starts. A
 * switch that nothing precedes needs no dry run, because it is all or nothing. */
static bool checking_advance(struct run *r) {
    const Intent *intent = r->intent;
    const uint32_t size = size_of(r);
    bool checks_starts = !intent->no_start && r->has_definitions &&
                         (intent->check_starts || intent->n_snapshots || intent->n_delete_volumes || removes_any(r));
    if (r->position < size && has_steps_before_switch(r) && !switch_trial_advance(r)) return false;
    if (r->position < size) r->position = size;
    for (; r->position < 2 * size; r->position++)
        if (!machines_check(r, r->position - size) || !service_check(r, r->position - size)) return false;
    for (; checks_starts && r->position < 3 * size; r->position++)
        if (!start_check(r, r->position - 2 * size)) return false;
    return true;
}

/* ---- snapshots and their settings ---- */

static void snapshot_fail(struct run *r, const char *reason) {
    Report report = CONCLAVE__DEPLOYMENTS__REPORT__INIT;
    report.n_errors = 1;
    report.errors = (char *[]){text_format(r, "", reason)};
    if (r->intent->snapshots[r->record->cursor]->required) {
        run_fail(r, 0, &report, "the snapshot before the deployment has failed");
        return;
    }
    report.n_warnings = 1;
    report.warnings =
        (char *[]){(char *)"the snapshot has failed, so a rollback of this deployment cannot restore the data"};
    run_report(r, &report, true);
}

static void on_snapshot_begun(struct run *r, const struct step_response *response) {
    if (response->status != 200) snapshot_fail(r, response->text);
}

static void snapshot_begin(struct run *r, const Conclave__Deployments__Snapshot *wanted) {
    Conclave__PointApi__Snapshot body = CONCLAVE__POINT_API__SNAPSHOT__INIT;
    body.n_volumes = wanted->n_volumes;
    body.volumes = wanted->volumes;
    body.has_max_pause_ms = wanted->has_max_pause_ms;
    body.max_pause_ms = wanted->max_pause_ms;
    body.has_ticket = true;
    body.ticket = r->record->ticket;
    body.stack = stack_name_check(r->record->source, NULL) ? NULL : r->record->source;
    run_call(r, &(struct run_step){API_create_volume_snapshot, .message = &body, .on_response = on_snapshot_begun});
}

static void snapshot_follow(struct run *r) {
    const struct volume_job *job = state_volume_job_by_id(r->state, r->record->job);
    Report report = CONCLAVE__DEPLOYMENTS__REPORT__INIT;
    char id[POINT_ID_TEXT];
    if (job && volume_job_is_active(job)) {
        (void)run_wait(r, 0); /* The job has a deadline of its own. */
    } else if (!job || job->phase != VOLUME_JOB_DONE) {
        snapshot_fail(r, job ? job->detail : "the result of the snapshot is no longer known");
    } else {
        report.n_snapshots = 1;
        report.snapshots = (char *[]){point_id_text(job->id, id)};
        run_report(r, &report, true);
    }
}

static void on_settings_stored(struct run *r, const struct step_response *response) {
    if (response->status != 200)
        run_fail(r, response->status, NULL, "cannot store the x-backup settings: %s", response->text);
}

static bool snapshotting_advance(struct run *r) {
    const Intent *intent = r->intent;
    const uint32_t cursor = r->record->cursor;
    if (cursor >= intent->n_snapshots + intent->n_settings) return true;
    if (cursor < intent->n_snapshots) {
        if (r->record->job)
            snapshot_follow(r);
        else
            snapshot_begin(r, intent->snapshots[cursor]);
        return false;
    }
    const Conclave__Deployments__Settings *settings = intent->settings[cursor - intent->n_snapshots];
    Conclave__PointApi__Protections body = CONCLAVE__POINT_API__PROTECTIONS__INIT;
    body.n_protections = settings->n_protections;
    body.protections = settings->protections;
    run_call(r, &(struct run_step){API_set_volume_protections,
                                   {.role = settings->role, .source = intent->source},
                                   .message = &body,
                                   .advances = true,
                                   .on_response = on_settings_stored});
    return false;
}

/* ---- stopping ---- */

struct ending {
    const char *pending; /* a service that still has copies */
    uint64_t progress, grace_ms;
};

static void ending_add(const struct run *r, const struct service *service, struct ending *e) {
    uint64_t grace_ms = state_version(r->state, service->version)->policy.stop_grace_ms;
    if (r->intent->grace_ms > grace_ms) grace_ms = r->intent->grace_ms;
    if (grace_ms > e->grace_ms) e->grace_ms = grace_ms;
    if (!e->pending) e->pending = service->name;
    e->progress++;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));)
        e->progress += (slot->task != 0) + (slot->old_task != 0) + (slot->task && !slot->stop_ms);
}

static bool ending_is_overdue(struct run *r, const struct ending *e) {
    return run_wait(r, e->progress) >= (r->intent->wait_ms ? r->intent->wait_ms : time_add(STOP_MS, e->grace_ms));
}

static void ending_fail(struct run *r, const struct ending *e) {
    run_fail(r, 0, NULL, "%s: some copies have not stopped yet; see conclave ps %s", e->pending, e->pending);
}

static void stop_send(struct run *r, uint32_t entry, const struct service *service) {
    const struct start_facts facts = service_start_facts(r->state, service);
    struct run_step step = {API_stop_service, run_conditional(r, entry), .entries = &entry, .entry_count = 1,
                            .marks = MARK_STOP_SENT};
    /* A service that had exited stays stopped after a failure, because starting it would run its command again. */
    if (r->has_definitions && !service->stopped && (facts.is_active || service->job)) step.marks |= MARK_WAS_ACTIVE;
    step.args.has_grace_ms = r->intent->has_grace_ms && r->intent->services[entry]->stop;
    step.args.grace_ms = step.args.has_grace_ms ? r->intent->grace_ms : 0;
    run_call(r, &step);
}

/* The planner stops dependents first. A stop with a grace period signals at once, so that order is kept here. */
static bool keeps_stop_order(const struct run *r) {
    return r->intent->has_grace_ms && !r->intent->unordered;
}

/* Sends the next stop, without passing the earlier ones again. Returns false if none is left. */
static bool stops_advance(struct run *r) {
    for (; r->position < size_of(r); r->position++) {
        const uint32_t entry = size_of(r) - 1 - r->position;
        const struct service *service = run_service(r, entry);
        if (!service || !is_stopped_first(r, entry) || (run_marks(r, entry) & (MARK_STOP_SENT | MARK_STOPPED)))
            continue;
        stop_send(r, entry, service);
        return true;
    }
    return false;
}

static bool *awaited_find(struct run *r) {
    bool *awaited = memset(run_step_memory(r, size_of(r)), 0, size_of(r));
    for (uint32_t i = 0; keeps_stop_order(r) && i < size_of(r); i++) {
        const struct service *service = run_service(r, i);
        if (!service || !is_stopped_first(r, i) || (run_marks(r, i) & MARK_STOPPED)) continue;
        const Conclave__Services__Spec *spec = state_version(r->state, service->version)->parsed;
        for (size_t k = 0; k < spec->n_depends_on; k++) {
            uint32_t other = run_entry_find(r, spec->depends_on[k]->service);
            if (other != NO_ENTRY) awaited[other] = true;
        }
    }
    return awaited;
}

static bool only_stops(const struct run *r) {
    bool has_more = r->has_definitions || r->intent->n_delete_volumes || removes_any(r);
    for (uint32_t i = 0; i < size_of(r); i++)
        has_more |= r->intent->services[i]->action != NULL;
    return !has_more;
}

static bool stopping_advance(struct run *r) {
    if (!keeps_stop_order(r) && stops_advance(r)) return false;
    const bool *awaited = awaited_find(r);
    uint32_t *stopped = run_step_memory(r, size_of(r) * sizeof *stopped), count = 0, unsent = NO_ENTRY;
    struct ending ending = {0};
    for (uint32_t i = size_of(r); i-- > 0;) {
        const struct service *service = run_service(r, i);
        if (!is_stopped_first(r, i) || (run_marks(r, i) & MARK_STOPPED)) continue;
        bool is_sent = run_marks(r, i) & MARK_STOP_SENT;
        if (service && !is_sent && !awaited[i]) {
            stop_send(r, i, service);
            return false;
        }
        if (service && is_sent && !service->stopped && !only_stops(r)) {
            run_fail(r, 409, NULL, "%s: the service was restarted by another request", service->name);
            return false;
        }
        if (!service || (is_sent && (!service->stopped || service_has_stopped(service))))
            stopped[count++] = i;
        else if (is_sent)
            ending_add(r, service, &ending);
        else if (unsent == NO_ENTRY)
            unsent = i;
    }
    if (unsent == NO_ENTRY && (only_stops(r) || (!count && !ending.pending))) return true;
    if (count) {
        Report report = CONCLAVE__DEPLOYMENTS__REPORT__INIT;
        report.has_stopped_wall_ms = true;
        report.stopped_wall_ms = clock_wall_ms();
        run_mark(r, stopped, count, MARK_STOPPED, &report);
    } else if (ending_is_overdue(r, &ending)) {
        /* Without definitions there is nothing to return to, so a slow copy holds nothing up. */
        if (r->has_definitions && ending.pending)
            ending_fail(r, &ending);
        else if (unsent != NO_ENTRY)
            stop_send(r, unsent, run_service(r, unsent));
        else
            return true;
    }
    return false;
}

/* ---- volumes ---- */

static uint32_t volumes_done(const struct run *r) {
    return r->record->cursor - (uint32_t)(r->intent->n_snapshots + r->intent->n_settings);
}

static void on_volume_deleted(struct run *r, const struct step_response *response) {
    Conclave__Deployments__DeletedVolume volume = CONCLAVE__DEPLOYMENTS__DELETED_VOLUME__INIT;
    Report report = CONCLAVE__DEPLOYMENTS__REPORT__INIT;
    struct arena arena;
    const void *result = response_parse(&conclave__catalog__volume_changed__descriptor, response, &arena);
    const struct volume *refused = result ? NULL : state_volume(r->state, r->intent->delete_volumes[volumes_done(r)]);
    if (refused) {
        run_fail(r, response->status, NULL, "cannot delete volume %.80s: %s", refused->name, response->text);
    } else if (!result) {
        run_report(r, NULL, true); /* It is gone already. */
    } else {
        volume.number = r->intent->delete_volumes[volumes_done(r) - 1];
        volume.result = (Conclave__Catalog__VolumeChanged *)(uintptr_t)result;
        report.n_volumes = 1;
        report.volumes = (Conclave__Deployments__DeletedVolume *[]){&volume};
        run_report(r, &report, false);
    }
    arena_done(&arena);
}

static bool volumes_delete(struct run *r) {
    if (volumes_done(r) >= r->intent->n_delete_volumes) return true;
    run_call(r, &(struct run_step){API_delete_volume,
                                   {.number = r->intent->delete_volumes[volumes_done(r)], .has_number = true},
                                   .advances = true,
                                   .on_response = on_volume_deleted});
    return false;
}

/* Only the trash can undo a deletion, so the definitions are checked once more right before it. */
static bool renewing_advance(struct run *r) {
    uint64_t left = 0;
    if (!r->has_definitions || !r->intent->n_delete_volumes) return true;
    if ((volumes_done(r) == 0 && !switch_trial_advance(r)) || !volumes_delete(r)) return false;
    for (size_t i = 0; i < r->intent->n_delete_volumes; i++) {
        const struct volume *volume = state_volume(r->state, r->intent->delete_volumes[i]);
        left += volume && run_agent_is_connected(r, volume_agent(r->state, volume));
    }
    return !left || run_wait(r, left) >= VOLUME_REMOVAL_MS;
}

static bool cleaning_advance(struct run *r) {
    struct ending ending = {0};
    if (r->has_definitions || volumes_done(r) >= r->intent->n_delete_volumes) return true;
    for (uint32_t i = 0; i < size_of(r); i++) {
        const struct service *service = state_service_by_name(r->state, r->intent->services[i]->name);
        if (!service || !r->intent->services[i]->remove) continue;
        if (!service->removed) {
            run_fail(r, 409, NULL, "%s was deployed again, so the volumes were kept", service->name);
            return false;
        }
        ending_add(r, service, &ending);
    }
    if (!ending.pending) return volumes_delete(r);
    if (ending_is_overdue(r, &ending)) ending_fail(r, &ending);
    return false;
}

/* ---- after a failure ---- */

/* A service that cannot be started has been changed by someone else, and is then theirs. */
static void on_released(struct run *r, const struct step_response *response) {
    (void)response;
    r->position++;
}

static bool releasing_advance(struct run *r) {
    for (; r->position < size_of(r); r->position++) {
        const struct service *service = run_service(r, r->position);
        const struct deployment_entry entry = deployment_entry(r->record, r->position);
        if (!deployment_entry_is_held(entry)) continue;
        if (!service || !service->stopped || service->revision != entry.revision) continue;
        struct run_step step = {API_restart_service, run_conditional(r, r->position), .is_privileged = true,
                                .on_response = on_released};
        step.args.has_pull = true;
        run_call(r, &step);
        return false;
    }
    return true;
}

bool phase_advance(struct run *r) {
    switch (r->phase) {
    case DEPLOY_STAGING:
        return staging_advance(r);
    case DEPLOY_CHECKING:
        return checking_advance(r);
    case DEPLOY_SNAPSHOTTING:
        return snapshotting_advance(r);
    case DEPLOY_STOPPING:
        return stopping_advance(r);
    case DEPLOY_RENEWING:
        return renewing_advance(r);
    case DEPLOY_PREPARING:
        return actions_advance(r, true);
    case DEPLOY_SWITCHING:
        return switch_advance(r);
    case DEPLOY_CLEANING:
        return cleaning_advance(r);
    case DEPLOY_DEPLOYING:
        return actions_advance(r, false);
    default:
        CHECK(r->phase == DEPLOY_RELEASING);
        return releasing_advance(r);
    }
}
