/* SPDX-License-Identifier: Apache-2.0
 * conclave backup cancel. */
#include "cli/offsite/volume_command.h"

static int cancel(struct volume_command *command) {
    struct service_client *c = &command->client;
    VolumeRow *volume = NULL;
    int rc = volume_find(c, &command->volume, &volume);
    if (rc == 0) rc = service_post(c, API(cancel_volume_backup, &command->result, .number = volume->number), &c->sent);
    if (rc) return rc;
    service_say(c, "%s: %s", volume->name,
                command->result->changed ? "the upload is canceled; the next snapshot will be uploaded as usual"
                                         : "no upload is running or waiting");
    return 0;
}

CLI_COMMAND("backup", "cancel", backup_cancel_main, "VOLUME", .help = "cancel the upload of a volume",
            .about = "The volume keeps its earlier backups, and this one counts as failed. To exclude the volume from\n"
                     "later backups, set x-backup to false on it.",
            .like = "backup-abort", .examples = "conclave backup cancel shop_orders\n");
int backup_cancel_main(int argc, char **argv) {
    static struct volume_command command;
    return volume_command_main(&command, cancel, NULL, argc, argv);
}
