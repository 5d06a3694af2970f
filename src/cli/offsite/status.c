/* SPDX-License-Identifier: Apache-2.0
 * conclave backup status. */
#include <inttypes.h>
#include <string.h>

#include "cli/offsite/status_client.h"

static const struct column volume_columns[] = {
    {"VOLUME", .field = "name"},
    {"STATE", .field = "state"},
    {"AGE", .field = "backup_wall_ms", .format = age_text},
    {"SIZE", .field = "bytes", .format = backup_size_text},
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
    service_say(c, "images      %" PRIu64 " backed up, %" PRIu64 " pending%s", target->images_backed_up,
                target->images_pending, status->pulled_images ? "; registry images are included" : "");
}

static const char *kind_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__BackupApi__Dependency *dependency = row;
    return cell_printf(ret, "%s", strcmp(dependency->kind, "image") ? "host path" : "registry image");
}

static const struct column dependency_columns[] = {
    {"NOT IN BACKUPS", .field = "name"},
    {"KIND", .cell = kind_cell},
    {"SERVICE", .field = "service"},
    {"ROLE", .field = "role"},
    {0},
};

static void dependencies_print(const struct service_client *c, const BackupStatus *status) {
    if (status->n_dependencies == 0) return;
    printf("\n");
    list_print(OUTPUT_TABLE, dependency_columns, status->dependencies, status->n_dependencies, NULL);
    if (status->dependencies_left_out)
        service_say(c, "and %" PRIu64 " more; select a role with --role", status->dependencies_left_out);
}

static void problems_print(const struct service_client *c, Conclave__BackupApi__Problem *const *list, size_t count) {
    if (count) printf("\n");
    for (size_t i = 0; i < count; i++) {
        service_say(c, "%s: %s", list[i]->code, list[i]->text);
        service_say(c, "  next: %s", list[i]->next);
    }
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
    dependencies_print(c, status);
    if (status->target) problems_print(c, status->target->problems, status->target->n_problems);
    problems_print(c, status->warnings, status->n_warnings);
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
