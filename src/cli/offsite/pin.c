/* SPDX-License-Identifier: Apache-2.0
 * conclave backup pin and conclave backup unpin. */
#include <string.h>

#include "cli/offsite/volume_command.h"
#include "cli/term/print.h"

static const char *pin_name; /* --name */

static int newest_backup_find(struct service_client *c, const struct volume_query *q, PointRow **ret) {
    PointList *list = NULL;
    int rc = points_of_volume(c, q, &list);
    if (rc) return rc;
    for (size_t i = 0; i < list->n_points; i++) {
        *ret = list->points[i];
        if (point_row_is_backup(*ret) && !strcmp((*ret)->state, "available")) return 0;
    }
    return err_set(&c->err, ERR_NOT_FOUND, "volume %.100s has no backup; see conclave backup status", q->name);
}

static int pin(struct volume_command *command) {
    struct service_client *c = &command->client;
    Conclave__PointApi__Pin body = CONCLAVE__POINT_API__PIN__INIT;
    PointRow *point = NULL;
    char time[32];
    body.name = (char *)pin_name;
    int rc = command->point ? point_find(c, &command->volume, command->point, &point)
                            : newest_backup_find(c, &command->volume, &point);
    if (rc == 0) rc = service_post(c, API_BODY(pin_backup, &body, &command->result, .point = point->id), &c->sent);
    if (rc) return rc;
    service_say(c, "%s: backup %s of %.19sZ is pinned", point->volume, point->id,
                wall_text(point->created_wall_ms, time));
    return 0;
}

CLI_COMMAND("backup", "pin", backup_pin_main, "VOLUME [POINT]",
            .help = "keep a backup of a volume regardless of the retention",
            .about = "Without POINT, the volume's newest backup is pinned. Commands that take a restore point also\n"
                     "accept the name of a pinned backup.",
            .like = "backup-hold backup-keep",
            .examples = "conclave backup pin shop_orders --name year-end\n"
                        "conclave backup pin shop_orders 3fa9c1\n");
int backup_pin_main(int argc, char **argv) {
    static struct volume_command command;
    const struct flag name = {"name", FLAG_STRING, &pin_name, 0, 255, false, "NAME", "name the backup"};
    return volume_command_main(&command, pin, &name, argc, argv);
}

static int unpin(struct volume_command *command) {
    struct service_client *c = &command->client;
    PointRow *point = NULL;
    int rc = point_find(c, &command->volume, command->point, &point);
    if (rc == 0) rc = service_post(c, API(unpin_backup, &command->result, .point = point->id), &c->sent);
    if (rc) return rc;
    service_say(c, "%s: restore point %s %s", point->volume, point->id,
                command->result->changed ? "is released, and expires according to the retention"
                                         : "is neither pinned nor held");
    return 0;
}

CLI_COMMAND("backup", "unpin", backup_unpin_main, "VOLUME POINT", .help = "let a pinned or held backup expire",
            .about = "The masters hold a volume's backup if the next one is less than half as large. A backup that is\n"
                     "older than the retention is deleted soon after its release.",
            .like = "backup-release", .examples = "conclave backup unpin shop_orders year-end\n");
int backup_unpin_main(int argc, char **argv) {
    static struct volume_command command;
    return volume_command_main(&command, unpin, NULL, argc, argv);
}
