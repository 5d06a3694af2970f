/* SPDX-License-Identifier: Apache-2.0
 * conclave agent ls, and what conclave agent drain tells and waits for. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "cli/client/api.h"
#include "cli/client/lookup.h"
#include "cli/cluster/agent_drain.h"
#include "cli/service/notes/volume_notes.h"
#include "cli/term/list.h"
#include "cli/term/plain.h"
#include "cli/term/print.h"

#define DRAIN_LOOK_MS 500   /* between two looks */
#define MOVE_LOOKS    6     /* looks without a move, and two more for each volume, after which no machine takes them */
#define SIDE_LOOKS    60    /* more for secondaries, which leave only when their primaries serve again */
#define LEADERLESS_MS 60000 /* that a check may fail for want of a leader */

static const char *status_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Admin__Agent *a = row;
    bool active = !strcmp(a->status, "active");
    const char *drain = !a->drained ? "" : a->running ? "draining" : "drained";
    if (a->maintenance && !strcmp(a->maintenance, "down") && (active || !strcmp(a->status, "unreachable")))
        return "maintenance";
    if (a->maintenance && !strcmp(a->maintenance, "vacating") && active && !a->drained && !a->shutdown)
        return "vacating";
    if (a->shutdown && active) return a->connected ? "shutting down" : "shut down";
    if (a->shutdown) return cell_printf(ret, "%.20s, shut down", a->status);
    if (active && !a->drained) return a->overcommitted ? "OVERCOMMITTED" : a->status;
    char left[32];
    if (active && a->running && a->has_evict_in_ms)
        return cell_printf(ret, "draining, %.20s left", duration_text(a->evict_in_ms, left));
    return cell_printf(ret, "%.20s%s%s", active ? "" : a->status, active || !*drain ? "" : ", ", drain);
}

static const char *ephemeral_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Admin__Agent *a = row;
    (void)ret;
    return a->ephemeral ? "yes" : NULL;
}

static const char *link_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Admin__Agent *a = row;
    (void)ret;
    if (a->stalled) return "stalled";
    return a->connected ? "up" : NULL;
}

static const struct column columns[] = {
    {"AGENT", .field = "id"},
    {"HOST", .field = "hostname"},
    {"STATUS", .cell = status_cell},
    {"LINK", .cell = link_cell},
    {"TASKS", .field = "tasks"},
    {"USED", .field = "used"},
    {"RESOURCES", .field = "resources"},
    {"ATTRIBUTES", .field = "attributes"},
    {"OFFERED", .field = "offered"},
    {"HTTP", .field = "http"},
    {"CONTAINMENT", .field = "containment"},
    {"EPHEMERAL", .cell = ephemeral_cell},
    {0},
};

CLI_COMMAND("agent", "ls", agent_ls_main, .help = "list agents and their resources",
            .like = "agents node nodes host hosts machines sinfo slaves zone zones region regions");
int agent_ls_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct err err = {0};
    struct arena arena;
    const Conclave__Admin__Agents *all = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = api_read_leader(&o, API(list_agents, &all), &arena, &err);
    if (rc == 0) list_print(o.output, columns, all->agents, all->n_agents, NULL);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}

/* ---- draining ---- */

void last_agent_warn(const struct options *o, const char *way_back) {
    const Conclave__Catalog__Overview *overview = NULL;
    struct arena arena;
    struct err err;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = api_read_leader(o, API_AS(get_overview, conclave__catalog__overview, &overview, .limit = 1), &arena, &err);
    const Conclave__Catalog__Overview__Machines *m = rc ? NULL : overview->machines;
    if (m && m->has_active && m->active == m->drained)
        fprintf(stderr,
                "conclave: warning: no active machines remain, so tasks cannot start or be rescheduled; add a machine, "
                "or reactivate one with conclave %s\n",
                way_back);
    arena_done(&arena);
}

static const char *drained_verdict(const struct options *o, const Conclave__Admin__Agent *a, bool has_volumes) {
    if (a->held_by_operation) return "but an operation is working on it; see conclave operation show";
    if (has_volumes) return "but it still has volumes";
    const struct points_left points = points_left_on(o, a->id, false);
    if (points.is_unknown) return "but its restore points could not be listed; see conclave volume history";
    return points.count ? "but it still has the only copy of a restore point" : "it can be taken away";
}

static void drain_tell(const struct options *o, const Conclave__Admin__Agent *a, bool has_volumes) {
    char time[32];
    if (a->running == 0) {
        printf("%s (%s) is drained: no task runs there; %s\n", a->id, a->hostname, drained_verdict(o, a, has_volumes));
        return;
    }
    printf("%s (%s) is draining: it gets no new tasks; %u still run%s there", a->id, a->hostname, a->running,
           a->running == 1 ? "s" : "");
    if (a->has_evict_in_ms) printf(", to be killed in %s", duration_text(a->evict_in_ms, time));
    if (strcmp(a->status, "active") != 0) printf("; it is %s, so that nobody can end them", a->status);
    printf("\n  service copies are moved as in a rolling update, and stay until another machine has capacity%s; see "
           "conclave ps\n",
           a->has_evict_in_ms ? " or the deadline passes" : "");
    for (size_t i = 0; i < a->n_waits; i++) {
        text_plain(a->waits[i]);
        printf("  %s\n", a->waits[i]);
    }
    if (a->n_waits && a->running > a->n_waits) printf("  and %zu more\n", a->running - a->n_waits);
    for (size_t i = 0; i < a->n_staying && !a->n_waits; i++) /* an older master tells only of these */
        printf("  %s %s\n", a->staying[i],
               a->move_volumes ? "waiting for its volume to be moved"
                               : "stays with its volume on this machine; use --move-volumes to move both");
    (void)fflush(stdout);
}

struct drain {
    const struct options *o;
    const char *id;
    int code; /* the exit status, or -1 while the command goes on */
    bool wait;
    uint32_t told;        /* the number of tasks in the last line */
    uint32_t told_waits;  /* a checksum of what they waited for */
    bool told_volumes;    /* whether it had volumes then */
    unsigned idle;        /* looks in a row at which nothing was left but what stays */
    unsigned points_idle; /* likewise, at which no restore point was being moved */
};

/* Restore points that no other machine can take cause a warning, and no failure. */
static bool points_are_awaited(struct drain *d, const Conclave__Admin__Agent *a) {
    if (!d->wait || !a->move_volumes) return false;
    const struct points_left left = points_left_on(d->o, a->id, false);
    d->points_idle = left.moving ? 0 : d->points_idle + 1;
    return left.count && d->points_idle <= MOVE_LOOKS;
}

/* Returns the exit status when the command is over, and -1 until then. */
static int drain_judge(struct drain *d, const Conclave__Admin__Agent *a) {
    const struct volumes_left left = volumes_left_on(d->o, a->id, false);
    unsigned secondaries = a->move_volumes ? left.secondaries : 0, volumes = left.count + secondaries;
    unsigned patience = MOVE_LOOKS + 2 * left.count + (secondaries ? SIDE_LOOKS : 0);
    bool moves = (a->move_volumes && volumes) || left.leaving, empty = a->running == 0 && !moves;
    if (empty && points_are_awaited(d, a)) return -1;
    const bool is_working = left.moving || a->awaits_removal;
    d->idle = a->running == a->n_staying && !a->has_evict_in_ms && !is_working ? d->idle + 1 : 0;
    bool stuck = !empty && d->idle > (moves ? patience : 0), over = !d->wait || empty || stuck;
    if (d->o->output != OUTPUT_TABLE && over) print_row(&a->base);
    uint32_t waits = 0;
    for (size_t i = 0; i < a->n_waits; i++)
        waits = crc32c(waits, a->waits[i], strlen(a->waits[i]));
    bool news = d->told != a->running || d->told_waits != waits || (a->running == 0 && d->told_volumes && !volumes);
    if (d->o->output == OUTPUT_TABLE && news) drain_tell(d->o, a, volumes > 0);
    if (a->move_volumes && d->told == UINT32_MAX) volumes_report_secondary_moves(d->o, a->id);
    d->told_waits = waits;
    d->told = a->running;
    d->told_volumes = volumes > 0;
    if (!over) return -1;
    (void)volumes_left_on(d->o, a->id, true);
    (void)points_left_on(d->o, a->id, true);
    if (!d->wait || !stuck) return 0;
    if (left.paths)
        fprintf(stderr,
                "conclave: %s cannot finish draining because host paths must be moved manually. Stop the stack with "
                "conclave down -p STACK, copy the files, run conclave volume rm PATH, add a constraint for the new "
                "machine, and run conclave up. Alternatively, use --within 0 to stop the copies until the machine is "
                "back\n",
                a->id);
    if (!left.paths || left.count > left.paths)
        fprintf(stderr, "conclave: %s cannot finish draining: %s\n", a->id,
                moves ? "to see why a machine cannot accept a volume, run conclave volume move NAME MACHINE"
                      : "use --move-volumes, or use --within 0 to stop the copies that have volumes on this machine");
    return 1;
}

static int drain_look(void *ctx, struct err *err) {
    struct drain *d = ctx;
    struct arena arena;
    ProtobufCMessage *row = NULL;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = lookup(d->o, "agent", d->id, NULL, &arena, &row, err);
    const Conclave__Admin__Agent *a = (const Conclave__Admin__Agent *)row;
    if (rc == 0 && !a->drained)
        rc = err_set(err, ERR_EXISTS, "the drain was canceled because %.60s was reactivated", d->id);
    if (rc == 0) d->code = drain_judge(d, a);
    arena_done(&arena);
    return rc;
}

int agent_drain_follow(const struct options *o, const char *id, bool wait) {
    struct drain d = {.o = o, .id = id, .code = -1, .wait = wait, .told = UINT32_MAX};
    struct leader_wait patience = {.limit_ms = LEADERLESS_MS, .pause_ms = DRAIN_LOOK_MS};
    struct err err = {0};
    last_agent_warn(o, "agent undrain");
    while (leader_wait_run(&patience, drain_look, &d, &err) == 0) {
        if (d.code >= 0) return d.code;
        (void)usleep(DRAIN_LOOK_MS * 1000);
    }
    return fail(&err);
}
