/* SPDX-License-Identifier: Apache-2.0
 * An agent's POINTS frame. Whatever the leader accepts must apply, keep the state valid, and then be no news. */
#include <stdlib.h>

#include "base/check.h"
#include "command_make.h"
#include "scheduler/agents/points_report.h"
#include "scheduler/state/command.h"

static void command_apply(struct state *state, struct made command) {
    static struct outcome outcome;
    struct command_batch *batch = command_batch_new();
    struct effects effects = {0};
    CHECK(state_follow(state, batch, state_applied_index(state) + 1, 0, command.data, command.len, &outcome, &effects,
                       NULL) == 0);
    CHECK(outcome.code == OUTCOME_OK && state_check(state, NULL) == 0);
    effects_done(&effects);
    command_batch_free(batch);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct points_report *report = points_report_parse(data, size);
    Conclave__Log__PointInventory news;
    struct arena arena;
    if (!report) return 0;
    struct state *state = state_new();
    command_apply(state, make_leader(1, "0123456789abcdef"));
    command_apply(state, make_agent(1, (struct make_amount){.cpus = 1, .mem = 100}));
    arena_init(&arena, 16u << 20);
    for (size_t round = 0;; round++) {
        CHECK(points_report_news(report, state, state_agent(state, 1), &arena, &news));
        if (!news.n_found && !news.n_absent) break;
        CHECK(round <= report->message->n_points);
        command_apply(state, make_packed(COMMAND_OF(point_inventory, &news)->message));
    }
    arena_done(&arena);
    state_free(state);
    points_report_free(report);
    return 0;
}
