/* SPDX-License-Identifier: Apache-2.0
 * conclave backup cancel. */
#include "cli/service/points/client.h"
#include "cli/term/print.h"

static int cancel(struct service_client *c, const struct volume_query *q) {
    const Conclave__PointApi__Changed *result = NULL;
    VolumeRow *volume = NULL;
    int rc = volume_find(c, q, &volume);
    if (rc == 0) rc = service_post(c, API(cancel_volume_backup, &result, .number = volume->number), &c->sent);
    if (rc) return rc;
    if (c->o.output != OUTPUT_TABLE) print_row(&result->base);
    service_say(c, "%s: %s", volume->name,
                result->changed ? "the upload is canceled; the next snapshot will be uploaded as usual"
                                : "no upload is running or waiting");
    return 0;
}

CLI_COMMAND("backup", "cancel", backup_cancel_main, "VOLUME", .help = "cancel the upload of a volume",
            .about = "The volume keeps its earlier backups, and this one counts as failed. To exclude the volume from\n"
                     "later backups, set x-backup to false on it.",
            .like = "backup-abort", .examples = "conclave backup cancel shop_orders\n");
int backup_cancel_main(int argc, char **argv) {
    static struct service_client c;
    struct volume_query q = {0};
    const struct flag table[] = {OPTION_FLAGS(c.o), VOLUME_FLAGS(q), {0}};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    q.name = argv[rest];
    return service_client_end(&c, cancel(&c, &q));
}
