/* SPDX-License-Identifier: Apache-2.0
 * The entrance: a command is admitted with all others of its log entry, then applied. */
#include "scheduler/apply/apply.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/apply/services/apply_routes.h"
#include "scheduler/apply/services/apply_service_history.h"
#include "scheduler/apply/services/apply_services.h"
#include "scheduler/apply/services/apply_stacks.h"
#include "scheduler/apply/batches/batches.h"
#include "scheduler/state/authors.h"
#include "scheduler/state/level.h"

/* ---- admission ---- */

/* The level that the command would give to the cluster; 0: none. A seed counts only while there is no configuration. */
static uint32_t level_given(const struct state *state, const Conclave__Log__Command *command) {
    const Conclave__Log__Config *config = command->config_set ? command->config_set->config : NULL;
    if (command->leader_started && !state->config.set) config = command->leader_started->seed;
    return config && config->has_level ? config->level : 0;
}

static int leader_check(const struct state *state, const Conclave__Log__LeaderStarted *leader, struct err *err) {
    const ProtobufCBinaryData *id = &leader->cluster_id;
    if (id->len != sizeof state->cluster_id)
        return err_set(err, ERR_CORRUPT, "invalid cluster ID length: %zu bytes", id->len);
    if (state->cluster_set && memcmp(state->cluster_id, id->data, id->len) != 0)
        return err_set(err, ERR_INCOMPATIBLE, "the leader does not belong to cluster %s", state->cluster_name);
    return 0;
}

/* The index of tasks is too large for the caches. While the other commands of the entry are admitted, the place that
 * this one will look up can be fetched. */
static void task_prefetch(const struct state *state, const Conclave__Log__Command *command) {
    const Conclave__Log__TaskReport *report = command->task_report;
    const Conclave__Log__TaskAcknowledge *ack = command->task_acknowledge;
    const struct framework *framework = report ? framework_find(state, report->framework_id) : NULL;
    if (framework) map_prefetch(&state->task_ids, task_key_hash(framework->number, report->task_id));
    if (ack) map_prefetch(&state->task_ids, task_key_hash(ack->framework, ack->task_id));
}

int state_admit(const struct state *state, struct command_batch *batch, const uint8_t *data, size_t len,
                struct err *err) {
    const struct command *command = NULL;
    int rc = command_batch_add(batch, data, len, &command, err);
    if (rc == 0) task_prefetch(state, command->message);
    uint32_t level = rc == 0 ? level_given(state, command->message) : 0;
    if (level > level_max())
        rc = err_set(err, ERR_INCOMPATIBLE,
                     "feature level %u is not supported: this version (" CONCLAVE_VERSION ") supports levels up to %u",
                     level, level_max());
    if (rc == ERR_INCOMPATIBLE && err && state->leader.index) {
        struct err cause = *err;
        rc = err_set(err, rc, "%.180s; upgrade to the leader's version, %.40s", cause.text, state->leader.version);
    }
    if (rc == 0 && command->message->leader_started) rc = leader_check(state, command->message->leader_started, err);
    return rc;
}

/* ---- application ---- */

static void effects_clear(struct effects *effects) {
    for (size_t i = 0; i < effects->count; i++) {
        free(effects->items[i].framework_id);
        free(effects->items[i].task_id);
    }
    effects->count = 0;
}

void effects_done(struct effects *effects) {
    effects_clear(effects);
    free(effects->items);
    *effects = (struct effects){0};
}

static enum outcome_code dispatch(struct apply *a, const struct command *command, struct prepared_puts *prepared) {
    const Conclave__Log__Command *message = command->message;
    uint32_t level = a->state->config.level;
    if (command->need.level > level) { /* no leader proposes such; all programs that know it decide the same */
        level_refusal(&command->need, level, a->outcome->reason, sizeof a->outcome->reason);
        return OUTCOME_REFUSED;
    }
    if (command->type != COMMAND_leader_started && !a->state->cluster_set)
        return apply_refuse(a, "The cluster has not elected a leader yet");
    if (message->step && deployment_step_check(a, message->step) != OUTCOME_OK) return OUTCOME_REFUSED;
    if (prepared && prepared->secret) return prepared_secret_apply(a, message->secret_set, prepared);
    if (prepared) return prepared_puts_apply(a, message->service_put_all, prepared);
    switch (command->type) {
#define APPLY_CASE(field, type, level)                                                                                 \
    case COMMAND_##field:                                                                                              \
        return apply_##field(a, message->field);
        COMMANDS(APPLY_CASE)
#undef APPLY_CASE
    case COMMAND_NONE:
        break;
    }
    CHECK(command->type != COMMAND_NONE); /* a decoded command has a type */
    return OUTCOME_REFUSED;
}

static bool position_after(const struct state *state, uint64_t index, uint32_t n) {
    return index > state->applied_index || (index == state->applied_index && index > 0 && n > state->applied_n);
}

int state_apply(struct state *state, uint64_t index, uint32_t n, const struct command *command, struct outcome *outcome,
                struct effects *effects, struct err *err) {
    return state_apply_prepared(state, index, n, command, NULL, outcome, effects, err);
}

int state_apply_prepared(struct state *state, uint64_t index, uint32_t n, const struct command *command,
                         struct prepared_puts *prepared, struct outcome *outcome, struct effects *effects,
                         struct err *err) {
    const Conclave__Log__Command *message = command->message;
    CHECK(command->need.level >= 1 && command->need.level <= level_max()); /* it was admitted */
    *outcome->reason = '\0';
    outcome->framework = outcome->agent = outcome->task_count = outcome->operation_count = 0;
    outcome->member = outcome->batch = 0;
    outcome->command = command;
    effects_clear(effects);
    if (!position_after(state, index, n))
        return err_set(err, ERR_CORRUPT, "position %" PRIu64 ".%u is not after %" PRIu64 ".%u", index, n,
                       state->applied_index, state->applied_n);
    history_trim(state, false);
    if (message->cluster_ms > state->cluster_ms) state->cluster_ms = message->cluster_ms; /* cluster time only grows */
    struct apply a = {
        .state = state, .index = index, .n = n, .wall_ms = message->wall_ms, .outcome = outcome, .effects = effects};
    const uint64_t version_last = state->version_last;
    const bool has_key = message->idempotency && state->config.level >= IDEMPOTENCY_LEVEL;
    const char *refusal = has_key ? idempotency_refusal(state, command) : NULL;
    outcome->duplicate = refusal != NULL;
    outcome->code = refusal ? apply_refuse(&a, "%s", refusal) : dispatch(&a, command, prepared);
    sums_done(&a);
    if (message->principal && *message->principal) audit_note(&a, command);
    copies_follow(&a);
    batches_follow(&a);
    deployments_follow(&a);
    routes_follow(state);
    service_history_follow(&a, message, version_last);
    proxy_record(&a);
    stacks_follow(&a, message);
    tickets_follow(&a, message);
    deployment_step_follow(&a, message);
    secrets_sweep(state);
    state->applied_index = index;
    state->applied_n = n;
    if (has_key && !refusal) idempotency_remember(state, outcome);
    state_settle(state);
    return 0;
}

int state_follow(struct state *state, struct command_batch *batch, uint64_t index, uint32_t n, const uint8_t *data,
                 size_t len, struct outcome *outcome, struct effects *effects, struct err *err) {
    command_batch_clear(batch);
    int rc = state_admit(state, batch, data, len, err);
    return rc ? rc : state_apply(state, index, n, command_batch_next(batch), outcome, effects, err);
}
