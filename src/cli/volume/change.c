/* SPDX-License-Identifier: Apache-2.0
 * conclave volume rm, choose and abandon. */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "cli/volume/remove.h"
#include "cli/volume/unknown.h"
#include "cli/term/interrupt.h"
#include "cli/term/print.h"
#include "cli/service/volume_find.h"

#define LOOK_MS    100
#define REMOVAL_MS 30000 /* then the command leaves the removal to the agent */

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
    if (rc == ERR_NOT_FOUND && unsure && action == API_delete_volume) return 0; /* the first attempt has removed it */
    if (rc == 0 && c->o.output != OUTPUT_TABLE) print_row(&changed->base);
    return rc;
}

/* ---- rm ---- */

/* A name alone must not delete the data when its owner means the old directory of a move. */
static int only_one_check(struct change *ch) {
    VolumeList *list = NULL;
    const struct volume_query same = {.name = ch->volume->name, .role = ch->volume->role};
    int rc = ch->query.machine ? 0 : volumes_get(&ch->client, &same, &ch->client.arena, &list);
    if (rc || !list || list->n_volumes < 2) return rc;
    return err_set(&ch->client.err, ERR_EXISTS,
                   "%.40s exists on both %.40s (%s) and %.40s (%s); select one with --machine", same.name,
                   list->volumes[0]->machine, list->volumes[0]->state, list->volumes[1]->machine,
                   list->volumes[1]->state);
}

/* Returns 1 while the record is there, and 0 when it is gone. */
static int removal_look(struct service_client *c, const VolumeRow *v) {
    const struct volume_query same = {.name = v->name, .role = v->role};
    VolumeList *list = NULL;
    struct arena arena;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = volumes_get(c, &same, &arena, &list);
    if (rc == 0) rc = volume_of_number(list, v->number) != NULL;
    arena_done(&arena);
    return rc;
}

int volume_remove(struct service_client *c, const VolumeRow *v) {
    int rc = change_send(c, v, API_delete_volume, NULL);
    if (rc) return rc;
    for (uint64_t end_ms = clock_mono_ms() + REMOVAL_MS; (rc = removal_look(c, v)) == 1; interrupt_sleep_ms(LOOK_MS))
        if (!v->reachable || clock_mono_ms() >= end_ms) {
            service_say(c, "%s on %s: its agent deletes it as soon as it can; conclave volume ls shows it until then",
                        v->name, v->machine);
            return 0;
        }
    if (rc == 0)
        service_say(c, "%s on %s: %s", v->name, v->machine,
                    *v->name == '/' ? "forgotten; the files of a host path stay where they are"
                    : v->reachable  ? "deleted"
                                    : "forgotten; the directory stays on that machine, which was given up");
    return rc;
}

CLI_COMMAND("volume", "rm", volume_rm_main, "VOLUME [VOLUME...]", .help = "delete a volume that no service uses");
int volume_rm_main(int argc, char **argv) {
    static struct change ch;
    bool unknown = false;
    const struct flag table[] = {
        OPTION_FLAGS(ch.client.o),
        VOLUME_FLAGS(ch.query),
        {"unknown", FLAG_BOOL, &unknown, .help = "delete a replica that conclave volume ls --unknown lists"},
        {"force,f", FLAG_ABSENT,
         .help = "a volume cannot be deleted while a service uses it; remove the service first"},
        {0}};
    int rest, code, rc = 0;
    if (service_client_begin(&ch.client, table, argc, argv, &rest, &code)) return code;
    for (; rest < argc && rc == 0; rest++) {
        ch.query.name = argv[rest];
        if (unknown) {
            rc = unknown_replica_remove(&ch.client, &ch.query);
            continue;
        }
        rc = volume_find(&ch.client, &ch.query, &ch.volume);
        if (rc == 0) rc = only_one_check(&ch);
        if (rc == 0) rc = volume_remove(&ch.client, ch.volume);
    }
    return service_client_end(&ch.client, rc);
}

/* ---- choose and abandon ---- */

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
