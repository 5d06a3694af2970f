/* SPDX-License-Identifier: Apache-2.0
 * conclave compose wait blocks until copies exit, and returns their exit status. */
#include "cli/compose/copies.h"
#include "cli/compose/down.h"
#include "cli/term/interrupt.h"

#define POLL_MS 200

/* Returns the end of the task that the slot had in `before`, or of its next task if it had none. */
static const Conclave__Catalog__End *end_find(const ServiceView *view, const CopyRow *before) {
    for (size_t i = 0; i < view->n_copies; i++) {
        const CopyRow *copy = view->copies[i];
        if (copy->slot != before->slot || !copy->n_ends) continue;
        bool is_new = !before->n_ends || strcmp(copy->ends[0]->task, before->ends[0]->task) != 0;
        if (is_new || copy_has_exited(copy)) return copy->ends[0];
    }
    return NULL;
}

static int copy_await(struct compose *c, const CopyRow *copy, uint64_t *last_ms, int *last_status) {
    for (;; interrupt_sleep_ms(POLL_MS)) {
        struct arena arena;
        ServiceView *view = NULL;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        int rc = service_look(&c->client, copy->service, &arena, &view);
        const Conclave__Catalog__End *end = rc == 0 && view ? end_find(view, copy) : NULL;
        bool found = end != NULL;
        if (end) printf("container \"%s\" exited with status code %d\n", end->task, copy_exit_status(end));
        if (end && end->ended_wall_ms >= *last_ms) {
            *last_ms = end->ended_wall_ms;
            *last_status = copy_exit_status(end);
        }
        if (rc == 0 && !end && !(view && service_is_active(view)))
            rc = err_set(&c->client.err, ERR_NOT_FOUND, "%s has no exit status: it was removed, or never started",
                         copy->service);
        arena_done(&arena);
        if (rc || found) return rc;
    }
}

static int services_await(struct compose *c, bool down) {
    struct deployed_services services;
    uint64_t last_ms = 0;
    c->client.repository_checked = !down; /* Waiting changes nothing. */
    int status = -1, rc = compose_deployed(c, c->operands, 0, &services);
    if (rc || c->dry_run) return rc;
    for (size_t i = 0; i < services.count; i++) {
        const ServiceView *view = services.items[i].view;
        for (size_t k = 0; rc == 0 && k < view->n_copies; k++)
            if (copy_is_current(view, view->copies[k])) rc = copy_await(c, view->copies[k], &last_ms, &status);
    }
    if (rc == 0 && status < 0)
        rc = err_set(&c->client.err, ERR_NOT_FOUND, "no copies to wait for; start them with conclave compose up -d");
    if (rc == 0 && down)
        rc = compose_deployed(c, (struct stack_texts){0}, DEPLOYED_ORPHANS | DEPLOYED_DISABLED | DEPLOYED_ONE_OFFS,
                              &services);
    if (rc == 0 && down) rc = compose_remove(c, services);
    return rc ? rc : status;
}

CLI_COMMAND("compose", "wait", compose_wait_main, "SERVICE...",
            .help = "wait for services to exit, and return their status");
int compose_wait_main(int argc, char **argv) {
    struct compose c = {0};
    bool down = false;
    const struct flag table[] = {COMPOSE_SWITCH("down-project", down, "remove the whole stack afterward"), {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, services_await(&c, down));
}
