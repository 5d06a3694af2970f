/* SPDX-License-Identifier: Apache-2.0 */
#include "deployment_random.h"

#include "base/check.h"
#include "scheduler/state/command.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/services/deployments.h"
#include "scheduler/state/services/stacks.h"
#include "stack_random.h"

static uint8_t text[] = "{}";

static uint32_t below(struct draw *draw, uint32_t n) {
    return draw->below(draw->ctx, n);
}

/* Mostly returns an active deployment, and sometimes one that has ended or does not exist. */
static const struct deployment_record *deployment_draw(struct draw *draw, const struct state *state) {
    static const struct deployment_record unknown = {.number = 9999, .phase = DEPLOY_CHECKING};
    const struct deployment_record *found = &unknown;
    const bool any = below(draw, 8) == 0;
    for (const struct deployment_record *d = NULL; (d = state_deployment_next(state, d ? d->number : 0));)
        if ((any || deployment_is_active(d)) && (found == &unknown || below(draw, 2))) found = d;
    return found;
}

static struct made random_submit(struct draw *draw, const struct state *state, const struct deployment_record *d) {
    Conclave__Log__DeploymentSubmit c = CONCLAVE__LOG__DEPLOYMENT_SUBMIT__INIT;
    c.has_number = below(draw, 8) < (d->phase == DEPLOY_STAGING ? 6 : 1);
    c.number = d->number;
    c.has_ticket = below(draw, 2);
    c.ticket = state_last_ticket(state) + (below(draw, 16) == 0);
    c.role = (char *)(below(draw, 16) ? "*" : "no role");
    c.source = below(draw, 8) ? (char *)"shop" : NULL;
    c.intent = (ProtobufCBinaryData){sizeof text, text};
    c.services = below(draw, 4);
    c.has_definitions = below(draw, 4) != 0;
    c.definitions = (ProtobufCBinaryData){sizeof text - (below(draw, 16) == 0), text};
    c.has_more = c.more = below(draw, 2);
    Conclave__Log__Command command = *COMMAND_OF(deployment_submit, &c)->message;
    command.principal = below(draw, 8) ? (char *)"ada" : NULL;
    return make_packed(&command);
}

/* The phase mostly stays or advances by one. */
static Conclave__Log__DeploymentStep step_draw(struct draw *draw, const struct deployment_record *d,
                                               uint32_t *entries) {
    Conclave__Log__DeploymentStep c = CONCLAVE__LOG__DEPLOYMENT_STEP__INIT;
    c.deployment = d->number;
    c.phase = below(draw, 8) ? d->phase + below(draw, 2) : below(draw, DEPLOY_FAILED + 2);
    c.entries = entries;
    c.n_entries = deployment_size(d) ? below(draw, 3) : 0;
    c.has_marks = c.n_entries > 0;
    c.marks = 1u << below(draw, 9);
    c.has_cursor = below(draw, 4) == 0;
    c.cursor = d->cursor + 1;
    c.has_report = below(draw, 4) == 0;
    c.report = (ProtobufCBinaryData){sizeof text, text};
    c.has_failure_status = below(draw, 12) == 0;
    c.failure_status = 409;
    c.failure = c.failure_code = c.has_failure_status ? (char *)"conflict" : NULL;
    return c;
}

/* A put of several services also removes those that it replaces. */
static struct made step_attach(struct made made, Conclave__Log__DeploymentStep *step) {
    Conclave__Log__Command *command = conclave__log__command__unpack(NULL, made.len, made.data);
    CHECK(command);
    const Conclave__Log__ServicePutAll *all = command->service_put_all;
    Conclave__Log__Deployment *d = all && all->n_puts ? all->puts[0]->deployment : NULL;
    Conclave__Log__Deployment kept = CONCLAVE__LOG__DEPLOYMENT__INIT;
    if (d) {
        kept = *d;
        d->removes = d->replaces;
        d->n_removes = d->n_replaces;
    }
    command->step = step;
    made = make_packed(command);
    command->step = NULL;
    if (d) *d = kept;
    conclave__log__command__free_unpacked(command, NULL);
    return made;
}

static struct made random_staged_secret(const struct state *state, const struct deployment_record *d) {
    const struct secret *secret = state_secret(state, "*", "a", 0);
    uint8_t bytes[SECRET_SEAL_BYTES + 4] = {1};
    Conclave__Log__Command command =
        *COMMAND(secret_set, .role = (char *)"*", .name = (char *)"a", .version = secret ? secret->version + 1 : 1,
                 .kind = (char *)"secret", .key_id = {16, bytes}, .sealed = {sizeof bytes, bytes}, .has_ticket = true,
                 .ticket = d->ticket)
             ->message;
    command.principal = d->user;
    return make_packed(&command);
}

struct made deployment_random(struct draw *draw, const struct state *state) {
    const uint32_t kind = state_leader(state)->index ? below(draw, 32) : UINT32_MAX;
    if (kind > 19) return stack_file_random(draw, state);
    const struct deployment_record *d = deployment_draw(draw, state);
    uint32_t entries[] = {0, below(draw, deployment_size(d) + 1)};
    if (kind == 0) return random_submit(draw, state, d);
    if (kind == 1 && below(draw, 4) == 0) return random_staged_secret(state, d);
    if (kind == 1)
        return make_packed(COMMAND(deployment_cancel, .deployment = d->number, .entries = entries,
                                   .n_entries = below(draw, 3), .has_if_unchanged = true,
                                   .if_unchanged = entries[1] % 2)
                               ->message);
    Conclave__Log__DeploymentStep step = step_draw(draw, d, entries);
    if (kind < 5) return make_packed(COMMAND_OF(deployment_step, &step)->message);
    const struct made made = stack_file_random(draw, state);
    return deployment_is_active(d) && d->ticket ? step_attach(made, &step) : made;
}
