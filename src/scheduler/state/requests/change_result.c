/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/requests/change_result.h"

#include <stdlib.h>

#include "base/check.h"
#include "scheduler/state/state_private.h"
#include "services/spec/spec_order.h"

typedef Conclave__Log__ChangeResult Result;

/* The revision is 0 if the service does not exist. */
static Conclave__Log__ServiceResult *service_add(const struct state *state, char *name, Result *result) {
    const struct service *service = state_service_by_name(state, name);
    Conclave__Log__ServiceResult *row = malloc(sizeof *row);
    result->services = realloc(result->services, (result->n_services + 1) * sizeof *result->services);
    CHECK(row && result->services);
    result->services[result->n_services++] = row;
    conclave__log__service_result__init(row);
    row->name = name;
    if (!service) return row;
    row->revision = service->revision;
    row->version = state_version(state, service->version)->ordinal;
    if (result->code == OUTCOME_OK && service->job && service->slot_count) row->run = service_slot_last(service)->label;
    return row;
}

/* Whether the service is on its way to its wanted version, or has failed on it. */
static bool is_unsettled(const struct state *state, const struct service *s) {
    const struct version *wanted = state_version(state, s->version);
    return s->phase != SERVICE_STEADY || (spec_is_awaited(wanted->parsed) && !wanted->succeeded);
}

/* Adds the services that the secret updates. A stopped one has version 0, because there is no update to wait for. */
static void followers_add(const struct state *state, const Conclave__Log__SecretSet *set, Result *result) {
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        if (result->n_services == SERVICE_PUTS_MAX || !service_follows_secret(state, s, set->role, set->name)) continue;
        if (set->again && !is_unsettled(state, s) && !service_lacks_secret(state, s, set->name, set->version)) continue;
        Conclave__Log__ServiceResult *row = service_add(state, s->name, result);
        if (s->stopped) row->version = 0;
    }
}

static char *service_named(const Conclave__Log__Command *c) {
    if (c->service_put) return c->service_put->name;
    if (c->service_scale) return c->service_scale->name;
    if (c->service_restart) return c->service_restart->name;
    if (c->service_rollback) return c->service_rollback->name;
    if (c->service_stop) return c->service_stop->name;
    if (c->service_remove) return c->service_remove->name;
    return c->job_trigger ? c->job_trigger->name : NULL;
}

static uint64_t latest_revision(const struct state *state, const char *role, const char *name) {
    const struct stack_record *stack = state_stack(state, role, name);
    return stack ? stack_latest(stack)->ordinal : 0;
}

static uint64_t move_in_progress(const struct state *state, uint64_t number) {
    const struct volume *volume = state_volume(state, number);
    return volume && volume->phase == VOLUME_MOVING ? volume->move : 0;
}

static uint64_t number_of(const struct state *state, const Conclave__Log__Command *c) {
    if (c->deployment_begin) return state_last_ticket(state);
    if (c->deployment_submit)
        return c->deployment_submit->has_number ? c->deployment_submit->number : state->deployment_last;
    if (c->backup_run) return state->backup_run_last;
    if (c->cluster_op_begin) return state->cluster_op_last;
    if (c->drill_begin) return state->drill_last;
    if (c->join_token_add) return state->join_token_last;
    if (c->stack_rollback) return latest_revision(state, c->stack_rollback->role, c->stack_rollback->stack);
    if (c->stack_verdict) return latest_revision(state, c->stack_verdict->role, c->stack_verdict->stack);
    if (c->volume_move) return move_in_progress(state, c->volume_move->volume);
    if (c->volume_stay) return move_in_progress(state, c->volume_stay->volume);
    if (c->volume_choose) return move_in_progress(state, c->volume_choose->volume);
    if (c->replica_step) return move_in_progress(state, c->replica_step->volume);
    if (c->batch_change) return c->batch_change->batch;
    return c->batch_input ? c->batch_input->batch : 0;
}

static void result_begin(const struct state *state, const struct command *command, enum outcome_code code,
                         Result *ret) {
    conclave__log__change_result__init(ret);
    ret->command = (char *)command_name(command->type);
    ret->code = code;
    ret->index = state_applied_index(state);
}

static void details_add(const struct state *state, const Conclave__Log__Command *c, struct change_result *ret) {
    Result *result = &ret->message;
    result->number = number_of(state, c);
    if (service_named(c)) (void)service_add(state, service_named(c), result);
    for (size_t i = 0; c->service_put_all && i < c->service_put_all->n_puts; i++)
        (void)service_add(state, c->service_put_all->puts[i]->name, result);
    if (c->secret_set && c->secret_set->update) followers_add(state, c->secret_set, result);
    if (c->config_set && state->config.changed_index) {
        conclave__log__position__init(&ret->position);
        ret->position.index = state->config.changed_index;
        ret->position.n = state->config.changed_n;
        result->config_changed = &ret->position;
    }
}

void change_result_of_outcome(const struct state *state, const struct outcome *outcome, struct change_result *ret) {
    const struct command *command = outcome->command;
    result_begin(state, command, outcome->code, &ret->message);
    if (outcome->code != OUTCOME_OK && outcome->code != OUTCOME_NO_CHANGE) {
        ret->message.reason = (char *)outcome->reason;
        return;
    }
    details_add(state, command->message, ret);
    if (command->type == COMMAND_batch_put) ret->message.number = outcome->batch;
    if (command->type == COMMAND_member_add) ret->message.number = outcome->member;
}

void change_result_unchanged(const struct state *state, const struct command *command, struct change_result *ret) {
    result_begin(state, command, OUTCOME_NO_CHANGE, &ret->message);
    details_add(state, command->message, ret);
}

void change_result_done(struct change_result *result) {
    for (size_t i = 0; i < result->message.n_services; i++)
        free(result->message.services[i]);
    free(result->message.services);
}
