/* SPDX-License-Identifier: Apache-2.0
 * conclave volume ls and conclave volume show. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/service/volume_find.h"
#include "cli/term/list.h"
#include "cli/term/print.h"
#include "cli/volume/unknown.h"

#define USERS_BYTES 200

static const char *user_text(const Conclave__Catalog__VolumeUser *user, char ret[USERS_BYTES]) {
    int len = snprintf(ret, USERS_BYTES, "%.63s", user->service);
    if (user->slot) len += snprintf(ret + len, USERS_BYTES - (size_t)len, ".%" PRIu64, user->slot);
    (void)snprintf(ret + len, USERS_BYTES - (size_t)len, "%s",
                   !user->exists  ? " (down)"
                   : user->writes ? ""
                                  : " (reads)");
    return ret;
}

static const char *users_cell(const void *row, char ret[CELL_BYTES]) {
    const VolumeRow *v = row;
    char one[USERS_BYTES];
    size_t len = 0;
    for (size_t i = 0; i < v->n_users && len < USERS_BYTES; i++)
        len += (size_t)snprintf(ret + len, USERS_BYTES - len, "%s%s", i ? ", " : "", user_text(v->users[i], one));
    for (size_t i = 0; v->persistent && i < v->persistent->n_tasks && len < USERS_BYTES; i++)
        len += (size_t)snprintf(ret + len, USERS_BYTES - len, "%s%s", i ? ", " : "", v->persistent->tasks[i]);
    return len ? ret : NULL;
}

static const char *state_cell(const void *row, char ret[CELL_BYTES]) {
    const VolumeRow *v = row;
    char size[24];
    if (v->restore_job) return "restoring";
    if (v->moving_to && v->replication) return cell_printf(ret, "moving to %.40s", v->moving_to);
    if (v->moving_to) return cell_printf(ret, "moving to %.40s, %s", v->moving_to, size_text(v->copied_bytes, size));
    return cell_printf(ret, "%.20s%s", v->state, v->reachable ? "" : ", away");
}

/* Nobody measures a host path. */
static const char *size_cell(const void *row, char ret[CELL_BYTES]) {
    const VolumeRow *v = row;
    char used[24], size[24];
    const Conclave__Catalog__Replication *r = v->replication;
    if (r)
        return cell_printf(ret, "%s of %s", size_text(v->bytes, used),
                           size_text(r->has_usable_size ? r->usable_size : r->size, size));
    return *v->name == '/' ? NULL : size_text(v->bytes, ret);
}

static const char *secondary_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Catalog__Replication *r = ((const VolumeRow *)row)->replication;
    char percent[24] = "";
    if (!r) return NULL;
    if (r->has_synced_percent && !r->current)
        (void)snprintf(percent, sizeof percent, " %" PRIu32 "%%", r->synced_percent);
    if (!strcmp(r->state, "single")) return "none";
    return cell_printf(ret, "%.64s, %.20s%s", r->secondary ? r->secondary : "none", r->state, percent);
}

static const char *note_cell(const void *row, char ret[CELL_BYTES]) {
    const VolumeRow *v = row;
    (void)ret;
    bool grows = v->replication && v->replication->has_wanted_size;
    return v->trouble || v->move_failure || v->restore_job || grows ? v->reason : NULL;
}

static const struct column columns[] = {
    {"VOLUME", .field = "name"},
    {"MACHINE", .field = "machine"},
    {"SECONDARY", .cell = secondary_cell},
    {"STATE", .cell = state_cell},
    {"SIZE", .cell = size_cell},
    {"USERS", .cell = users_cell},
    {"ROLE", .field = "role"},
    {"AGE", .field = "created_wall_ms", .format = age_text},
    {"NOTE", .cell = note_cell},
    {0},
};

/* Only a list with a replicated volume has the column of secondaries. */
static void table_print(enum output output, const VolumeList *list) {
    struct column shown[sizeof columns / sizeof *columns];
    bool replicated = false;
    size_t count = 0;
    for (size_t i = 0; i < list->n_volumes; i++)
        replicated |= list->volumes[i]->replication != NULL;
    for (size_t i = 0; i < sizeof columns / sizeof *columns; i++)
        if (replicated || columns[i].cell != secondary_cell) shown[count++] = columns[i];
    list_print(output, shown, list->volumes, list->n_volumes, &list->base);
}

static void details_print(const struct service_client *c, const VolumeRow *v) {
    char state[CELL_BYTES], size_of[CELL_BYTES], user[USERS_BYTES], when[32];
    service_say(c, "%s on %s", v->name, v->machine);
    service_say(c, "  state      %s", state_cell(v, state));
    if (size_cell(v, size_of)) service_say(c, "  size       %s", size_of);
    if (v->replication) service_say(c, "  secondary  %s", secondary_cell(v, state));
    if (v->replication && v->replication->previous)
        service_say(c, "  previous   %s, last current %s ago", v->replication->previous,
                    age_text(v->replication->previous_wall_ms, when));
    if (v->replication && v->replication->verified && !v->replication->differing_bytes)
        service_say(c, "  compared   no differences remain from its last comparison");
    service_say(c, "  role       %s", v->role);
    service_say(c, "  agent      %s", v->agent_id ? v->agent_id : "forgotten");
    service_say(c, "  created    %s", wall_text(v->created_wall_ms, when));
    if (v->persistent)
        service_say(c, "  persistent %s, takes %s%s", v->persistent->id, v->persistent->resources,
                    v->persistent->shared ? ", shared" : "");
    for (size_t i = 0; v->persistent && i < v->persistent->n_tasks; i++)
        service_say(c, "  %-10s %s", i ? "" : "tasks", v->persistent->tasks[i]);
    for (size_t i = 0; i < v->n_users; i++)
        service_say(c, "  %-10s %s%s%s", i ? "" : "users", user_text(v->users[i], user),
                    v->users[i]->task ? ", open in " : "", v->users[i]->task ? v->users[i]->task : "");
    if (*v->reason) service_say(c, "  %s", v->reason);
}

/* JSON is the answer of the masters; JSON lines have a volume each. */
static int volumes_print(struct service_client *c, const struct volume_query *q, bool details) {
    VolumeList *list = NULL;
    int rc = volumes_get(c, q, &c->arena, &list);
    if (rc) return rc;
    if (details && list->n_volumes == 0)
        return err_set(&c->err, ERR_NOT_FOUND, "volume %.60s not found%s%.60s; see conclave volume ls", q->name,
                       q->machine ? " on " : "", q->machine ? q->machine : "");
    if (c->o.output == OUTPUT_TABLE && details) {
        for (size_t i = 0; i < list->n_volumes; i++)
            details_print(c, list->volumes[i]);
    } else {
        table_print(c->o.output, list);
    }
    return 0;
}

static int list_main(int argc, char **argv, bool details) {
    static struct service_client c = {.shows_only = true};
    struct volume_query q = {.any_side = true};
    bool unknown = false;
    const struct flag table[] = {
        OPTION_FLAGS(c.o),
        VOLUME_FLAGS(q),
        {"service", FLAG_STRING, &q.service, 1, SERVICE_NAME_MAX, false, "SERVICE",
         "show only volumes used by this service or job"},
        {"unknown", FLAG_BOOL, &unknown, .help = "show the replicas that the masters cannot account for instead"},
        {0}};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    if (details) q.name = argv[rest];
    return service_client_end(&c, unknown ? unknown_replicas_print(&c, &q) : volumes_print(&c, &q, details));
}

CLI_COMMAND("volume", "ls", volume_ls_main, .help = "list named volumes with their machines, sizes and users",
            .like = "volumes");
int volume_ls_main(int argc, char **argv) {
    return list_main(argc, argv, false);
}

CLI_COMMAND("volume", "show", volume_show_main, "VOLUME", .help = "show a volume's data directories and health",
            .like = "volume-inspect");
int volume_show_main(int argc, char **argv) {
    return list_main(argc, argv, true);
}
