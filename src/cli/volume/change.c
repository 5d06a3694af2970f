/* SPDX-License-Identifier: Apache-2.0
 * conclave volume choose and abandon. */
#include <stdio.h>
#include <string.h>

#include "cli/service/volume_find.h"
#include "cli/term/print.h"

struct change {
    struct service_client client;
    struct volume_query query;
    struct volume_body body;
    VolumeRow *volume;
};

static int change_send(struct service_client *c, const VolumeRow *volume, enum api_id action,
                       const struct volume_body *body) {
    Conclave__Catalog__VolumeChanged *changed = NULL;
    bool unsure = false;
    int rc = volume_send(c, volume, action, body, &changed, &unsure);
    if (rc == 0 && c->o.output != OUTPUT_TABLE) print_row(&changed->base);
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

static void chosen_tell(const struct change *ch) {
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
}

CLI_COMMAND(
    "volume", "choose", volume_choose_main, "VOLUME [AGENT]",
    .help = "select the machine with the authoritative data for a volume",
    .about =
        "Use this command when a volume exists on several machines, or when you have replaced its "
        "directory.\nSingle-copy services and jobs use the selected directory, and are restarted if they are running "
        "elsewhere.\nFor a local volume, nothing is deleted, and you can select a different directory later.\nFor a "
        "replicated volume, the replica on AGENT becomes the primary and overwrites the other replica.");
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
    if (rc == 0) rc = change_send(c, ch.volume, API_choose_volume, &ch.body);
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
    if (rc == 0) rc = change_send(c, ch.volume, API_abandon_volume, &ch.body);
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
