/* SPDX-License-Identifier: Apache-2.0
 * conclave volume snapshot and conclave volume history. */
#include <inttypes.h>

#include "base/array.h"
#include "base/check.h"
#include "cli/service/stack_client.h"
#include "cli/service/points/client.h"
#include "cli/term/list.h"

#define SOURCE_FLAG(q, help)                                                                                           \
    { "stack", FLAG_STRING, &(q).source, 1, STACK_NAME_MAX, false, "STACK", help }

/* ---- snapshot ---- */

static int stack_volumes_find(struct service_client *c, const struct volume_query *q, struct snapshot_request *ret) {
    VolumeList *list = NULL;
    int rc = volumes_get(c, q, &c->arena, &list);
    if (rc) return rc;
    for (size_t i = 0; i < list->n_volumes; i++) {
        VolumeRow *v = list->volumes[i];
        if (volume_row_has_data(v))
            list->volumes[ret->count++] = v;
        else if (v->current)
            fprintf(stderr, "conclave: note: %s is skipped, because it %s\n", v->name,
                    *v->name == '/' ? "is a host path" : "has no data");
    }
    ret->volumes = list->volumes;
    if (ret->count) return 0;
    return err_set(&c->err, ERR_NOT_FOUND, "stack %s has no volumes with data; see conclave volume ls", q->source);
}

static int named_volumes_find(struct service_client *c, struct volume_query q, char **names, size_t count,
                              struct snapshot_request *ret) {
    VolumeList found = {.volumes = arena_alloc(&c->arena, count * sizeof(VolumeRow *))};
    CHECK(found.volumes);
    for (size_t i = 0; i < count; i++) {
        VolumeRow *volume = NULL;
        q.name = names[i];
        int rc = volume_find(c, &q, &volume);
        if (rc) return rc;
        if (!volume_of_number(&found, volume->number)) found.volumes[found.n_volumes++] = volume;
    }
    ret->volumes = found.volumes;
    ret->count = found.n_volumes;
    return 0;
}

CLI_COMMAND("volume", "snapshot", volume_snapshot_main, "[VOLUME...]",
            .help = "take a consistent snapshot of volumes while their services run",
            .about =
                "The files are copied while the services run. Their writers are frozen only for the last changes.\n"
                "Volumes on the same machine are captured at the same instant.",
            .examples = "conclave volume snapshot shop_orders\n"
                        "conclave volume snapshot --stack shop --max-pause 30s\n");
int volume_snapshot_main(int argc, char **argv) {
    static struct service_client c;
    struct volume_query q = {.any_side = true};
    struct snapshot_request request = {0};
    VolumeJob *job = NULL;
    const struct flag table[] = {OPTION_FLAGS(c.o),
                                 VOLUME_FLAGS(q),
                                 SOURCE_FLAG(q, "select all volumes that this stack writes"),
                                 MAX_PAUSE_FLAG(request.max_pause_ms),
                                 {"wait", FLAG_TIME, &request.wait_ms, 1, SPEC_TIME_MAX_MS, false, "DURATION",
                                  "maximum time to wait for the snapshot"},
                                 {0}};
    int rest, code, rc;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    if ((rest < argc) == (q.source != NULL))
        rc = err_set(&c.err, ERR_INVALID, "specify either volumes or --stack");
    else if (q.source)
        rc = stack_volumes_find(&c, &q, &request);
    else
        rc = named_volumes_find(&c, q, argv + rest, (size_t)(argc - rest), &request);
    if (rc == 0) rc = snapshot_take(&c, &request, &job);
    c.sent = request.count > 0;
    if (job && c.o.output != OUTPUT_TABLE) print_row(&job->base);
    return service_client_end(&c, rc);
}

/* ---- history ---- */

static const char *time_cell(const void *row, char ret[CELL_BYTES]) {
    char text[32];
    return cell_printf(ret, "%.19sZ", wall_text(((const PointRow *)row)->created_wall_ms, text));
}

static const char *machine_cell(const void *row, char ret[CELL_BYTES]) {
    const PointRow *point = row;
    const char *place = point_row_is_backup(point) ? "off-site" : point->machine;
    if (!strcmp(point->state, "available")) return place;
    return cell_printf(ret, "%.255s (%.20s)", place, point->state);
}

static const char *size_cell(const void *row, char ret[CELL_BYTES]) {
    const PointRow *point = row;
    return point->has_bytes ? size_text(point->bytes, ret) : NULL;
}

static const char *revision_cell(const void *row, char ret[CELL_BYTES]) {
    const PointRow *point = row;
    return point->revision ? cell_printf(ret, "%" PRIu64, point->revision) : NULL;
}

static const char *kept_cell(const void *row, char ret[CELL_BYTES]) {
    const PointRow *point = row;
    if (point->key_generation)
        return *point->key_generation ? cell_printf(ret, "old key %.16s", point->key_generation) : "old key";
    if (point->name) return cell_printf(ret, "pinned as %.63s", point->name);
    if (point->pinned) return "pinned";
    return point->has_held_until_wall_ms ? "held" : NULL;
}

static const char *mirrors_cell(const void *row, char ret[CELL_BYTES]) {
    const PointRow *point = row;
    size_t len = 0;
    for (size_t i = 0; i < point->n_mirrors && len < CELL_BYTES; i++) {
        const Conclave__PointApi__Mirror *mirror = point->mirrors[i];
        len += (size_t)snprintf(ret + len, CELL_BYTES - len, "%s%s", i ? "," : "", mirror->machine);
        if (len < CELL_BYTES && strcmp(mirror->state, "available") != 0)
            len += (size_t)snprintf(ret + len, CELL_BYTES - len, " (%s)", mirror->state);
    }
    return len ? ret : NULL;
}

static const struct column columns[] = {
    {"POINT", .field = "id"},    {"VOLUME", .field = "volume"},     {"TIME", .cell = time_cell},
    {"KIND", .field = "kind"},   {"MACHINE", .cell = machine_cell}, {"REVISION", .cell = revision_cell},
    {"CAUSE", .field = "cause"}, {"SIZE", .cell = size_cell},       {"ROLE", .field = "role"},
    {"KEPT", .cell = kept_cell}, {"MIRRORS", .cell = mirrors_cell}, {0},
};

static bool is_empty(const struct column *column, const PointList *list) {
    char cell[CELL_BYTES];
    for (size_t i = 0; i < list->n_points; i++)
        if (column->cell(list->points[i], cell)) return false;
    return true;
}

static bool has_earlier_backups(const PointList *list) {
    for (size_t i = 0; i < list->n_points; i++)
        if (list->points[i]->key_generation) return true;
    return false;
}

/* The last two columns appear only if they have a value. */
static void history_print(const struct service_client *c, const PointList *list) {
    struct column shown[ARRAY_SIZE(columns)] = {0}, *end = shown;
    for (size_t i = 0; i + 1 < ARRAY_SIZE(columns); i++)
        if (i + 3 < ARRAY_SIZE(columns) || !is_empty(&columns[i], list)) *end++ = columns[i];
    list_print(c->o.output, shown, list->points, list->n_points, &list->base);
    if (c->o.output == OUTPUT_TABLE && has_earlier_backups(list))
        stack_report("note: to restore a backup with an old key, pass that key to conclave volume restore --key-file");
    for (size_t i = 0; i < list->n_evicted; i++)
        stack_report("warning: %s ran out of disk space, and deleted the only copy of restore point %s of volume %s",
                     list->evicted[i]->machine, list->evicted[i]->id, list->evicted[i]->volume);
}

CLI_COMMAND("volume", "history", volume_history_main, "[VOLUME]",
            .help = "list restore points: snapshots, backups, removed volumes and replaced data",
            .like = "volume-snapshots volume-trash");
int volume_history_main(int argc, char **argv) {
    static struct service_client c = {.shows_only = true};
    struct volume_query q = {0};
    PointList *list = NULL;
    const struct flag table[] = {
        OPTION_FLAGS(c.o), VOLUME_FLAGS(q), SOURCE_FLAG(q, "show only the restore points of this stack"), {0}};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    if (rest < argc) q.name = argv[rest];
    int rc = points_get(&c, &q, &c.arena, &list);
    if (rc == 0) history_print(&c, list);
    return service_client_end(&c, rc);
}
