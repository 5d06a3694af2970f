/* SPDX-License-Identifier: Apache-2.0
 * The administrator's commands. Recovery uses the same routes as the CLI, which decide what is lost. */
#include <string.h>

#include "base/check.h"
#include "conclave/recovery_api.pb-c.h"
#include "net/http_client.h"
#include "offsite.h"
#include "scheduler/node/backup_secrets.h"
#include "scheduler/state/volumes/homes.h"
#include "wire/json.h"

#define TIMEOUT_MS 3000

/* ---- log commands ---- */

void administrator_deploy(struct cluster *c) {
    for (enum app app = APP_DB; app <= APP_SHARD; app++)
        if (state_service_by_name(undo_state(c), app_names[app]) == NULL)
            UNDO_REQUEST(c, service_put, .name = (char *)app_names[app], .source = (char *)"shop",
                         .spec = undo_spec(app, 0, false, &offsite_of(c)->arena));
}

void administrator_set_up(struct cluster *c, uint32_t keep_last, const char *schedule) {
    Conclave__Log__BackupTargetSet target = CONCLAVE__LOG__BACKUP_TARGET_SET__INIT;
    Conclave__Log__BackupSecrets secrets = CONCLAVE__LOG__BACKUP_SECRETS__INIT;
    Conclave__Backup__Retention keep = CONCLAVE__BACKUP__RETENTION__INIT;
    struct keys keys = {0};
    keep.has_daily = keep.has_weekly = keep.has_monthly = keep.has_last = true;
    keep.daily = keep.weekly = keep.monthly = 0;
    keep.last = keep_last;
    secrets.key = (char *)"0000-1111-2222-3333-4444-5555-6666-7777";
    target.url = (char *)"/backups";
    target.retention = &keep;
    target.schedule = (char *)schedule;
    struct host *before = shim_enter(&c->hosts[ADMINISTRATOR_PLACE]);
    CHECK(keys_load(&keys, "", NULL) == 0);
    CHECK(backup_secrets_seal(&keys.items[0], &secrets, &offsite_of(c)->arena, &target, NULL) == 0);
    shim_enter(before);
    undo_request(c, COMMAND_OF(backup_target_set, &target)->message);
}

void administrator_run(struct cluster *c) {
    UNDO_REQUEST(c, backup_run, );
}

/* The oldest backup is the next one to expire. */
void administrator_restore(struct cluster *c, uint64_t choice) {
    for (const struct point *p = NULL; (p = state_point_next(undo_state(c), p == NULL ? 0 : p->number)) != NULL;) {
        if (!point_is_backup(p) || kept_name(p->name) != choice % BACKED_UP_NAMES) continue;
        UNDO_REQUEST(c, volume_restore, .job = ++c->world->kept->undo->job_last, .point = p->id);
        return;
    }
}

bool administrator_clean_up(struct cluster *c) {
    const struct state *state = undo_state(c);
    bool is_clean = true;
    for (const struct volume *v = NULL; (v = state_volume_next(state, v == NULL ? 0 : v->number)) != NULL;) {
        const struct agent *agent = volume_agent(state, v);
        if (volume_current(v) || agent == NULL || agent_given_up(agent)) continue;
        UNDO_REQUEST(c, volume_remove, .volume = v->number);
        is_clean = false;
    }
    return is_clean;
}

/* A machine can return with a volume that could not be recovered, after the others of its service have been. */
void administrator_reunite(struct cluster *c) {
    const struct state *state = undo_state(c);
    for (const struct service *s = NULL; (s = state_service_next(state, s == NULL ? 0 : s->number)) != NULL;) {
        const struct slot *slot = service_slot_after(s, NULL);
        const struct home home = slot == NULL ? (struct home){0} : slot_home(state, slot);
        const struct agent *target = home.kind == HOME_APART ? volume_agent(state, home.other) : NULL;
        if (target == NULL || agent_given_up(target) || home.volume->phase != VOLUME_KEPT) continue;
        UNDO_REQUEST(c, volume_move, .volume = home.volume->number, .agent_id = target->id);
    }
}

/* ---- recovery ---- */

static void on_response(void *ctx, const struct http_client_answer *answer) {
    cluster_say(ctx, shim_host, "RESPONSE %d %.*s", answer->status, (int)answer->body_len, answer->body);
}

static void request_send(struct cluster *c, const char *method, const char *route, const char *id,
                         http_client_done done) {
    char target[64];
    if (nemesis_leader(c) == NULL) return;
    CHECK(snprintf(target, sizeof target, "/conclave/v1/backups/recovery%s%s", route, id) < (int)sizeof target);
    const struct http_client_request request = {.address = nemesis_leader(c)->address,
                                                .method = method,
                                                .target = target,
                                                .body = "",
                                                .timeout_ms = TIMEOUT_MS};
    struct host *before = shim_enter(&c->hosts[ADMINISTRATOR_PLACE]);
    cluster_say(c, shim_host, "REQUEST %s %s", method, target);
    CHECK(http_client_start(NULL, &request, done, c) != NULL);
    shim_enter(before);
}

static void recovery_request(struct cluster *c, uint64_t volume) {
    char number[24];
    snprintf(number, sizeof number, "%" PRIu64, volume);
    request_send(c, "POST", "/volumes/", number, on_response);
}

/* Only a volume whose disk is gone is abandoned, because any other one may still get its first backup. */
static void volume_follow(struct cluster *c, const Conclave__RecoveryApi__Volume *row) {
    const struct volume *volume = state_volume(undo_state(c), row->number);
    if (strcmp(row->state, "restorable") == 0) recovery_request(c, row->number);
    if (strcmp(row->state, "no-backup") == 0 && volume != NULL && shelf_lost(shelf_of_volume(c->world->kept, volume)))
        UNDO_REQUEST(c, volume_abandon, .volume = row->number);
}

static void on_plan(void *ctx, const struct http_client_answer *answer) {
    struct cluster *c = ctx;
    ProtobufCMessage *message = NULL;
    on_response(c, answer);
    if (answer->status != 200) return;
    CHECK(json_parse(&conclave__recovery_api__plan__descriptor, answer->body, answer->body_len, &offsite_of(c)->arena,
                     &message, NULL) == 0);
    const Conclave__RecoveryApi__Plan *plan = (const Conclave__RecoveryApi__Plan *)message;
    if (plan->provisional) return;
    for (size_t i = 0; i < plan->n_machines; i++)
        request_send(c, "POST", "/machines/", plan->machines[i]->agent_id, on_response);
    if (plan->n_machines > 0) return;
    for (size_t i = 0; i < plan->n_volumes; i++)
        volume_follow(c, plan->volumes[i]);
    if (plan->restore_pending && plan->n_volumes == 0) request_send(c, "POST", "/finish", "", on_response);
}

void administrator_recover(struct cluster *c) {
    request_send(c, "GET", "", "", on_plan);
}

void administrator_recover_blindly(struct cluster *c) {
    for (const struct volume *v = NULL; (v = state_volume_next(undo_state(c), v == NULL ? 0 : v->number)) != NULL;)
        recovery_request(c, v->number);
}
