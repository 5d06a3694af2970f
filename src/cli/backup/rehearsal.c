/* SPDX-License-Identifier: Apache-2.0
 * The changes are ordinary commands, applied to the state in memory, so that apply keeps all records consistent. */
#include "cli/backup/rehearsal.h"

#include <stdlib.h>

#include "base/check.h"
#include "cli/backup/snapshot_info.h"
#include "scheduler/state/backups/restored_state.h"
#include "scheduler/state/command.h"
#include "scheduler/state/notices.h"

#define PACKED_MAX 4096

struct editor {
    struct state *state;
    struct command_batch *batch;
    struct outcome outcome;
    struct effects effects;
};

static int edit(struct editor *e, const struct command *command, struct err *err) {
    struct buf packed;
    command->message->cluster_ms = state_cluster_ms(e->state);
    command->message->wall_ms = snapshot_wall_ms(e->state);
    buf_init(&packed, PACKED_MAX);
    CHECK(command_encode(command, &packed) == 0);
    int rc = state_follow(e->state, e->batch, state_applied_index(e->state) + 1, 0, packed.data, packed.len,
                          &e->outcome, &e->effects, err);
    buf_done(&packed);
    if (rc || e->outcome.code == OUTCOME_OK || e->outcome.code == OUTCOME_NO_CHANGE) return rc;
    return err_set(err, ERR_IO, "cannot prepare the rehearsal: %s: %s", command_name(command->type), e->outcome.reason);
}

static int services_stop(struct editor *e, struct err *err) {
    const struct service *service;
    int rc = 0;
    for (uint64_t number = 0; rc == 0 && (service = state_service_next(e->state, number));) {
        number = service->number;
        if (!service->stopped) rc = edit(e, COMMAND(service_stop, .name = service->name), err);
    }
    return rc;
}

static int agents_forget(struct editor *e, struct err *err) {
    int rc = 0;
    for (const struct agent *a = NULL; rc == 0 && (a = state_agent_next(e->state, a ? a->number : 0));) {
        if (agent_given_up(a)) continue;
        rc = edit(e, COMMAND(agent_unreachable, .agent = a->number, .since = a->since), err);
        if (rc == 0) rc = edit(e, COMMAND(agent_forget, .agent_id = a->id), err);
    }
    return rc;
}

static int url_remove(struct editor *e, const char *name, struct err *err) {
    if (!state_secret(e->state, SECRET_OF_CLUSTER, name, 0)) return 0;
    return edit(e, COMMAND(secret_remove, .role = (char *)SECRET_OF_CLUSTER, .name = (char *)name), err);
}

int rehearsal_prepare(struct state *state, uint32_t incarnation, struct err *err) {
    if (!state_keeps_points(state))
        return err_set(err, ERR_INCOMPATIBLE,
                       "--rehearsal requires a backup from feature level %d or later: see conclave upgrade check",
                       POINTS_LEVEL);
    struct editor *e = calloc(1, sizeof *e);
    CHECK(e);
    e->state = state;
    e->batch = command_batch_new();
    int rc = services_stop(e, err);
    if (rc == 0) rc = agents_forget(e, err);
    if (rc == 0) rc = url_remove(e, WEBHOOK_URL, err);
    if (rc == 0) rc = url_remove(e, HEARTBEAT_URL, err);
    if (rc == 0) state_begin_rehearsal(state, incarnation);
    effects_done(&e->effects);
    command_batch_free(e->batch);
    free(e);
    return rc;
}
