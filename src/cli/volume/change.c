/* SPDX-License-Identifier: Apache-2.0
 * conclave volume choose and abandon. */
#include <stdio.h>
#include <string.h>

#include "cli/service/points/client.h"
#include "cli/service/stack_client.h"
#include "cli/term/print.h"

struct change {
    struct service_client client;
    struct volume_query query;
    struct volume_body body;
    VolumeRow *volume;
    Conclave__Catalog__VolumeChanged *changed;
};

static int change_send(struct change *ch, enum api_id action) {
    bool unsure = false;
    int rc = volume_send(&ch->client, ch->volume, action, &ch->body, &ch->changed, &unsure);
    if (rc == 0 && ch->client.o.output != OUTPUT_TABLE) print_row(&ch->changed->base);
    return rc;
}

static bool is_in_doubt(const Conclave__Catalog__Replication *r) {
    return !strcmp(r->state, "waiting") || !strcmp(r->state, "unconfirmed") || r->rolled_back;
}

/* The wrong side would lose data, so none is guessed. */
static int side_find(struct change *ch) {
    const VolumeRow *v = ch->volume;
    if ((!v->replication->secondary && !v->replication->previous) ||
        (!ch->query.machine && !is_in_doubt(v->replication)))
        return 0;
    enum volume_side side = ch->query.machine ? volume_side_on(&ch->client, v, ch->query.machine) : SIDE_EITHER;
    ch->body.side = side == SIDE_SECONDARY ? "secondary" : "primary";
    if (side == SIDE_PREVIOUS) ch->body.side = "previous";
    if (side != SIDE_NEITHER && side != SIDE_EITHER) return 0;
    return err_set(&ch->client.err, ERR_EXISTS,
                   "%.60s has replicas on %.40s and %.40s; specify the hostname or agent ID of the replica whose data "
                   "you want to keep",
                   v->name, v->machine,
                   v->replication->secondary ? v->replication->secondary : v->replication->previous);
}

/* A snapshot or backup that the primary made while it was alone has some of the lost writes. */
static void newer_point_report(struct service_client *c, const VolumeRow *v, uint64_t since_wall_ms) {
    PointList *list = NULL;
    char time[32];
    if (points_get(c, &(struct volume_query){.name = v->name, .role = v->role}, &c->arena, &list)) return;
    for (size_t i = 0; i < list->n_points && list->points[i]->created_wall_ms > since_wall_ms; i++) {
        const PointRow *point = list->points[i];
        bool is_snapshot = !strcmp(point->kind, "snapshot") && strcmp(point->machine, v->machine) != 0;
        if (strcmp(point->state, "available") != 0 || !(is_snapshot || point_row_is_backup(point))) continue;
        stack_report("note: the %s from %.19sZ is newer; to use it, run: conclave volume restore %s%s --from %s",
                     point->kind, wall_text(point->created_wall_ms, time), v->name, role_argument(c, v->role),
                     point->id);
        return;
    }
}

static void loss_report(struct change *ch, const char *winner, const char *loser) {
    const VolumeRow *v = ch->volume;
    const uint64_t since_wall_ms = ch->changed->lost_since_wall_ms;
    char time[32], age[32];
    (void)fflush(stdout);
    if (ch->changed->has_lost_since_wall_ms)
        stack_report("warning: the writes to %s since %.19sZ (%s ago) are lost, because the replica on %s lacks them",
                     v->name, wall_text(since_wall_ms, time), age_text(since_wall_ms, age), winner);
    if (ch->changed->keeps_discarded)
        stack_report("note: if %s returns, its data becomes a restore point; see conclave volume history %s%s", loser,
                     v->name, role_argument(&ch->client, v->role));
    if (ch->changed->has_lost_since_wall_ms) newer_point_report(&ch->client, v, since_wall_ms);
}

static void chosen_tell(struct change *ch) {
    const VolumeRow *v = ch->volume;
    const char *winner = NULL, *loser = v->machine, *side = v->replication ? ch->body.side : NULL;
    if (side && !strcmp(side, "secondary")) {
        winner = v->replication->secondary;
    } else if (side && !strcmp(side, "previous")) {
        winner = v->replication->previous;
    } else if (side && is_in_doubt(v->replication)) {
        winner = v->machine;
        loser = v->replication->secondary;
    }
    if (winner && loser)
        service_say(&ch->client, "%s on %s: chosen as the primary; its data replaces that on %s", v->name, winner,
                    loser);
    else
        service_say(
            &ch->client,
            "%s on %s: chosen; single copies and jobs run there, and unused directories of that name are set aside",
            v->name, v->machine);
    if (winner && loser) loss_report(ch, winner, loser);
}

CLI_COMMAND(
    "volume", "choose", volume_choose_main, "VOLUME [AGENT]",
    .help = "select the machine with the authoritative data for a volume",
    .about =
        "Use this command when a volume exists on several machines, or when you have replaced its "
        "directory.\nSingle-copy services and jobs use the selected directory, and are restarted if they are running "
        "elsewhere.\nFor a local volume, nothing is deleted, and you can select a different directory later.\nFor a "
        "replicated volume, the replica on AGENT becomes the primary, and writes that it lacks are lost.");
int volume_choose_main(int argc, char **argv) {
    static struct change ch = {.query.any_side = true};
    struct service_client *c = &ch.client;
    const struct flag table[] = {OPTION_FLAGS(c->o),
                                 VOLUME_FLAGS(ch.query),
                                 {"service", FLAG_STRING, &ch.body.service, 1, SERVICE_NAME_MAX, false, "SERVICE",
                                  "apply only to this service or job"},
                                 {0}};
    int rest, code;
    if (service_client_begin(c, table, argc, argv, &rest, &code)) return code;
    ch.query.name = argv[rest];
    if (rest + 1 < argc) ch.query.machine = argv[rest + 1];
    int rc = volume_find(c, &ch.query, &ch.volume);
    if (rc == 0 && ch.volume->replication) rc = side_find(&ch);
    if (rc == 0) rc = change_send(&ch, API_choose_volume);
    if (rc == 0) chosen_tell(&ch);
    return service_client_end(c, rc);
}

CLI_COMMAND("volume", "abandon", volume_abandon_main, "VOLUME",
            .help = "abandon a lost volume so that services start with an empty one",
            .about = "No data is deleted. To use the original volume again, run conclave volume choose.");
int volume_abandon_main(int argc, char **argv) {
    static struct change ch;
    struct service_client *c = &ch.client;
    const struct flag table[] = {OPTION_FLAGS(c->o), VOLUME_FLAGS(ch.query), {0}};
    int rest, code;
    if (service_client_begin(c, table, argc, argv, &rest, &code)) return code;
    ch.query.name = argv[rest];
    int rc = volume_find(c, &ch.query, &ch.volume);
    if (rc == 0) rc = change_send(&ch, API_abandon_volume);
    if (rc == 0 && *ch.volume->name == '/')
        service_say(c, "%s on %s: abandoned; its copies may start on any machine, and its files stay where they are",
                    ch.volume->name, ch.volume->machine);
    else if (rc == 0)
        service_say(
            c,
            "%s on %s: abandoned; its copies start without it, and what is left of it stays until conclave volume rm",
            ch.volume->name, ch.volume->machine);
    return service_client_end(c, rc);
}
