/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/survival.h"

#include <inttypes.h>
#include <stdio.h>

#include "cli/client/api.h"
#include "cli/cluster/status.h"
#include "cli/term/list.h"

#define SECONDS_BELOW 180
#define IF_PULLED     ", but only while the images can be pulled"

static const char *length_text(const Conclave__Catalog__Outage *outage, char ret[CELL_BYTES]) {
    char text[32];
    uint64_t seconds = outage->ms / 1000 + (outage->ms % 1000 >= 500);
    if (!outage->has_ms) return "indefinitely";
    if (seconds < SECONDS_BELOW) return cell_printf(ret, "for about %" PRIu64 " s", seconds);
    return cell_printf(ret, "for about %s", duration_text((int64_t)(outage->ms & INT64_MAX), text));
}

static void line_print(const char *start, const char *text) {
    printf("%s", start);
    print_plain(text);
    printf("\n");
}

static bool depends_on_pull(const Conclave__Catalog__MachineLoss *loss) {
    for (size_t i = 0; i < loss->n_outages; i++)
        if (loss->outages[i]->pulls) return true;
    return false;
}

static void loss_print(const Conclave__Catalog__MachineLoss *loss) {
    char text[CELL_BYTES];
    printf("%-8s ", loss->survives ? "note" : "problem");
    if (loss->zone) printf("zone ");
    print_plain(loss->machine);
    if (loss->has_master) printf(", with master %" PRIu64, loss->master);
    if (loss->survives)
        printf(": all comes back by itself%s\n", depends_on_pull(loss) ? IF_PULLED : "");
    else
        printf(": not all comes back without it\n");
    for (size_t i = 0; i < loss->n_outages; i++) {
        const Conclave__Catalog__Outage *outage = loss->outages[i];
        printf("%9s", "");
        print_plain(outage->service ? outage->service : "the masters");
        printf(", %s", length_text(outage, text));
        line_print(": ", outage->why);
        if (outage->remedy) line_print("           next: ", outage->remedy);
    }
}

static void lost_undos_print(const Conclave__Catalog__MachineLoss *loss) {
    for (size_t i = 0; i < loss->n_lost_undos; i++) {
        const Conclave__Catalog__LostUndo *undo = loss->lost_undos[i];
        printf("%-8s %s", "note", loss->zone ? "zone " : "");
        print_plain(loss->machine);
        printf(": volume ");
        print_plain(undo->volume);
        printf(" would lose %u of its restore points, and with them an undo\n", undo->points);
        line_print("           next: ", "see conclave volume history for the state of their mirrors");
    }
}

static void losses_print(const Conclave__Catalog__Survival *survival, size_t fatal) {
    size_t harmless = 0, count = survival->n_machines;
    bool pulls = false;
    for (size_t i = 0; i < count; i++) {
        pulls |= depends_on_pull(survival->machines[i]);
        if (survival->machines[i]->n_outages)
            loss_print(survival->machines[i]);
        else
            harmless++;
    }
    if (harmless) { /* They are the last of the list. */
        printf("%-8s ", "ok");
        print_plain(survival->machines[count - harmless]->machine);
        if (harmless > 1) printf(" and %zu more", harmless - 1);
        printf(": nothing would be down\n");
    }
    for (size_t i = 0; i < count; i++)
        lost_undos_print(survival->machines[i]);
    if (fatal)
        printf("\nThe loss of %zu of %zu machines would need a repair or a command.\n", fatal, count);
    else if (count > 1)
        printf("\nAny one of the %zu machines can die%s.\n", count, pulls ? IF_PULLED : "");
    if (harmless < count)
        printf("%sThe estimates do not include service startup time.\n", fatal || count > 1 ? "" : "\n");
}

static void zone_print(const Conclave__Catalog__MachineLoss *loss, const char *zone) {
    if (loss->n_outages)
        loss_print(loss);
    else
        printf("%-8s zone %s: nothing would be down\n", "ok", zone);
    lost_undos_print(loss);
    printf("\nThe zone has %u of the masters and %u of the agents. ", loss->zone_masters, loss->zone_agents);
    if (loss->survives)
        printf("The cluster survives its loss%s.\n", depends_on_pull(loss) ? IF_PULLED : "");
    else
        printf("Its loss would need a repair or a command.\n");
    if (loss->voters_without_zone)
        printf("The zone of %u of the voting masters is unknown, so they are assumed to be outside this zone. Set zone "
               "in their conclave.conf.\n",
               loss->voters_without_zone);
}

/* Masters of version 0.3.0 ignore the zone, and answer for each machine. */
static int zone_answer_check(const Conclave__Catalog__Survival *survival, const char *zone, struct err *err) {
    if (survival->n_machines == 0)
        return err_set(err, ERR_NOT_FOUND,
                       "no masters or active agents found in zone '%s'; list zones with conclave agent ls", zone);
    if (!survival->machines[0]->zone)
        return err_set(err, ERR_INCOMPATIBLE,
                       "--zone requires master version 0.4.0 or later; see conclave upgrade check");
    return 0;
}

static int survival_get(const struct options *o, const char *machine, const char *zone, struct arena *arena,
                        const Conclave__Catalog__Survival **ret, struct err *err) {
    int rc =
        api_read_leader(o, API(get_survival, ret, .limit = UINT32_MAX, .machine = machine, .zone = zone), arena, err);
    if (rc == ERR_NOT_FOUND)
        return err_set(err, ERR_INCOMPATIBLE,
                       "--survives requires master version 0.3.0 or later; see conclave upgrade check");
    if (rc == 0 && zone) return zone_answer_check(*ret, zone, err);
    if (rc == 0 && machine && (*ret)->n_machines == 0)
        return err_set(
            err, ERR_NOT_FOUND,
            "no active machine found with name, address or agent ID '%.100s'; list machines with conclave agent ls",
            machine);
    return rc;
}

int survival_show(const struct options *o, const char *machine, const char *zone) {
    struct err err = {0};
    struct arena arena;
    const Conclave__Catalog__Survival *survival = NULL;
    size_t fatal = 0;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = survival_get(o, machine, zone, &arena, &survival, &err);
    for (size_t i = 0; rc == 0 && i < survival->n_machines; i++)
        fatal += !survival->machines[i]->survives;
    if (rc == 0 && o->output == OUTPUT_TABLE && zone)
        zone_print(survival->machines[0], zone);
    else if (rc == 0 && o->output == OUTPUT_TABLE)
        losses_print(survival, fatal);
    else if (rc == 0)
        list_print(o->output, (const struct column[]){{0}}, survival->machines, survival->n_machines, &survival->base);
    arena_done(&arena);
    return rc ? fail(&err) : fatal ? EXIT_DEGRADED : 0;
}
