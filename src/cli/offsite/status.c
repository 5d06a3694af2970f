/* SPDX-License-Identifier: Apache-2.0
 * conclave backup status and conclave backup ls. */
#include <inttypes.h>
#include <string.h>

#include "cli/offsite/status_client.h"

static const char *bytes_text(uint64_t bytes, char ret[32]) {
    return size_text(bytes, ret);
}

/* ---- status ---- */

static const struct column volume_columns[] = {
    {"VOLUME", .field = "name"},
    {"STATE", .field = "state"},
    {"AGE", .field = "backup_wall_ms", .format = age_text},
    {"SIZE", .field = "bytes", .format = bytes_text},
    {"MACHINE", .field = "machine"},
    {"ROLE", .field = "role"},
    {"REASON", .field = "reason"},
    {0},
};

static void target_print(const struct service_client *c, const BackupStatus *status) {
    const Conclave__BackupApi__Target *target = status->target;
    const Conclave__Backup__Retention *keep = target->retention;
    char line[CELL_BYTES];
    service_say(c, "target      %s", target->url);
    service_say(c, "schedule    volumes: %s; cluster state: hourly", target->schedule ? target->schedule : "daily");
    if (target->append_only)
        service_say(c, "retention   nothing is deleted, because the target is append-only");
    else
        service_say(c, "retention   the last %u, and %u daily, %u weekly and %u monthly backups", keep->last,
                    keep->daily, keep->weekly, keep->monthly);
    service_say(c, "state       %s%s", backup_state_summary(status, line),
                target->run > target->finished_run && !status->suspended ? "; a backup is running" : "");
    service_say(c, "images      %" PRIu64 " backed up, %" PRIu64 " pending", target->images_backed_up,
                target->images_pending);
}

static void status_print(const struct service_client *c, const BackupStatus *status) {
    char line[CELL_BYTES];
    if (status->target) target_print(c, status);
    if (status->enabled) {
        service_say(c, "volumes     %s", backup_volumes_summary(status, line));
        service_say(c, "test        %s", backup_test_summary(status, line));
    } else {
        service_say(c, "target      none; to enable off-site backups, run conclave backup setup URL");
    }
    if (status->suspended) service_say(c, "suspended   %s", status->suspended);
    if (status->n_volumes) {
        printf("\n");
        list_print(OUTPUT_TABLE, volume_columns, status->volumes, status->n_volumes, NULL);
    }
    for (size_t i = 0; status->target && i < status->target->n_problems; i++) {
        const Conclave__BackupApi__Problem *problem = status->target->problems[i];
        if (i == 0) printf("\n");
        service_say(c, "%s: %s", problem->code, problem->text);
        service_say(c, "  next: %s", problem->next);
    }
}

static bool has_problem(const BackupStatus *status) {
    for (size_t i = 0; i < status->n_volumes; i++)
        if (!strcmp(status->volumes[i]->state, "late") || !strcmp(status->volumes[i]->state, "failed")) return true;
    return status->suspended || (status->target && status->target->n_problems);
}

CLI_COMMAND("backup", "status", backup_status_main,
            .help = "show the age of each volume's backup, and what is unprotected",
            .about = "Exits with 2 if a backup has failed or is late, or if backups are suspended.");
int backup_status_main(int argc, char **argv) {
    static struct service_client c = {.shows_only = true};
    const BackupStatus *status = NULL;
    const struct flag table[] = {
        OPTION_FLAGS(c.o), {"role", FLAG_STRING, &c.role, 1, 255, false, "ROLE", "show only this role's volumes"}, {0}};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    int rc = service_get(&c, API(get_backup_status, &status, .role = c.role, .limit = UINT32_MAX));
    if (rc) return service_client_end(&c, backups_error_explain(&c, rc));
    if (c.o.output == OUTPUT_TABLE)
        status_print(&c, status);
    else
        print_row(&status->base);
    return service_client_end(&c, !c.stale && has_problem(status) ? EXIT_DEGRADED : 0);
}

/* ---- ls ---- */

static const char *id_cell(const void *row, char ret[CELL_BYTES]) {
    return cell_printf(ret, "%.*s", BACKUP_ID_DIGITS, ((const Conclave__BackupApi__Backup *)row)->id);
}

static const char *time_cell(const void *row, char ret[CELL_BYTES]) {
    char text[32];
    return cell_printf(ret, "%.19sZ", wall_text(((const Conclave__BackupApi__Backup *)row)->created_wall_ms, text));
}

static const struct column backup_columns[] = {
    {"BACKUP", .cell = id_cell},
    {"TIME", .cell = time_cell},
    {"VOLUMES", .field = "volumes"},
    {"IMAGES", .field = "images"},
    {"SIZE", .field = "bytes", .format = bytes_text},
    {0},
};

CLI_COMMAND("backup", "ls", backup_ls_main, .help = "list the backups of the cluster",
            .about = "Each backup has the cluster state of that time, and the latest earlier backup of each volume.\n"
                     "To see the time of a volume's data, run conclave volume history.");
int backup_ls_main(int argc, char **argv) {
    static struct service_client c = {.shows_only = true};
    const Conclave__BackupApi__Backups *list = NULL;
    const struct flag table[] = {OPTION_FLAGS(c.o), {0}};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    int rc = service_get(&c, API(list_backups, &list));
    if (rc == 0) list_print(c.o.output, backup_columns, list->backups, list->n_backups, &list->base);
    return service_client_end(&c, backups_error_explain(&c, rc));
}
