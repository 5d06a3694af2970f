/* SPDX-License-Identifier: Apache-2.0
 * conclave agent demand shows what an autoscaler would see: the copies that wait for capacity, and the empty
 * machines. */
#include <stdio.h>

#include "cli/client/api.h"
#include "cli/term/list.h"
#include "cli/term/print.h"

static const char *needs_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Admin__Waiting *w = row;
    if (w->n_constraints == 0) return w->lasting ? "not ephemeral" : NULL;
    return cell_printf(ret, "%s%s%s", w->lasting ? "not ephemeral, " : "", w->constraints[0],
                       w->n_constraints > 1 ? ", ..." : "");
}

static const char *kind_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Admin__EmptyMachine *m = row;
    return cell_printf(ret, "%s%s", m->ephemeral ? "ephemeral" : "lasting", m->drained ? ", drained" : "");
}

static const struct column waiting_columns[] = {
    {"WAITING", .field = "service"}, {"COPIES", .field = "copies"}, {"EACH", .field = "resources"},
    {"MACHINE", .cell = needs_cell}, {"LIKE", .field = "like"},     {0},
};

static const struct column empty_columns[] = {
    {"EMPTY", .field = "hostname"},
    {"KIND", .cell = kind_cell},
    {"AGENT", .field = "id"},
    {"HTTP", .field = "http"},
    {0},
};

static void tables_print(const Conclave__Admin__Demand *demand) {
    if (demand->n_waiting)
        list_print(OUTPUT_TABLE, waiting_columns, demand->waiting, demand->n_waiting, NULL);
    else
        printf("No copy waits for another machine.\n");
    printf("\n");
    if (demand->n_empty)
        list_print(OUTPUT_TABLE, empty_columns, demand->empty, demand->n_empty, NULL);
    else
        printf("No machine is empty.\n");
}

CLI_COMMAND("agent", "demand", agent_demand_main, .help = "show pending workloads and idle machines",
            .like = "autoscale autoscaler");
int agent_demand_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct err err = {0};
    struct arena arena;
    const Conclave__Admin__Demand *demand = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = api_read_leader(&o, API(get_demand, &demand), &arena, &err);
    if (rc == 0 && o.output == OUTPUT_TABLE) tables_print(demand);
    if (rc == 0 && o.output != OUTPUT_TABLE) print_row(&demand->base);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}
