/* SPDX-License-Identifier: Apache-2.0
 * conclave backup ls asks the masters, or reads a target itself, which needs no cluster. */
#include <string.h>

#include "backup/operation.h"
#include "cli/offsite/status_client.h"
#include "cli/offsite/target_input.h"

typedef Conclave__BackupApi__Backups Backups;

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
    {"SIZE", .field = "bytes", .format = backup_size_text},
    {0},
};

static int entries_print(struct service_client *c, const Conclave__Backup__Result *result, struct arena *arena) {
    Backups list = CONCLAVE__BACKUP_API__BACKUPS__INIT;
    list.backups = arena_alloc(arena, (result->n_entries + 1) * sizeof(void *));
    for (; list.n_backups < result->n_entries; list.n_backups++) {
        const Conclave__Backup__Entry *entry = result->entries[list.n_backups];
        Conclave__BackupApi__Backup *row =
            ARENA_MESSAGE(arena, Conclave__BackupApi__Backup, CONCLAVE__BACKUP_API__BACKUP__INIT);
        if (!row || !list.backups) return err_set(&c->err, ERR_NOMEM, "out of memory");
        row->id = entry->snapshot;
        row->created_wall_ms = entry->wall_ms;
        row->volumes = entry->volumes;
        row->images = entry->images;
        row->bytes = entry->bytes;
        row->incarnation = entry->incarnation;
        row->index = entry->index;
        list.backups[list.n_backups] = row;
    }
    list_print(c->o.output, backup_columns, list.backups, list.n_backups, &list.base);
    return 0;
}

static int target_list(struct service_client *c, const char *url, const struct target_input *input) {
    Conclave__Backup__Request request = CONCLAVE__BACKUP__REQUEST__INIT;
    Conclave__Backup__Result result;
    struct arena arena;
    arena_init(&arena, BACKUP_ARENA_BYTES);
    struct opened_target target;
    int rc = target_input_open(input, url, &arena, &target, &c->err);
    request.operation = CONCLAVE__BACKUP__OPERATION__LIST;
    request.repository = &target.repository;
    if (rc == 0) rc = backup_execute(&request, NULL, &arena, &result, &c->err);
    if (rc == 0) rc = entries_print(c, &result, &arena);
    explicit_bzero(&target, sizeof target);
    arena_done(&arena);
    return rc;
}

static void earlier_print(struct service_client *c, const Conclave__BackupApi__EarlierBackups *earlier) {
    char time[32];
    service_say(c, "%s", "");
    service_say(c, "Backups from before the key rotation of %.19sZ:", wall_text(earlier->replaced_wall_ms, time));
    list_print(c->o.output, backup_columns, earlier->backups, earlier->n_backups, NULL);
    service_say(c, "They need the recovery key that %s%s: conclave init --restore %s --key-file FILE",
                *earlier->generation ? "ends with " : "has eight groups", earlier->generation, earlier->url);
    service_say(c, "To restore one volume: conclave volume restore VOLUME --from POINT --as NAME --key-file FILE");
    if (earlier->has_expires_wall_ms)
        service_say(c, "Their retention ends on %.10s, and the cluster then deletes them.",
                    wall_text(earlier->expires_wall_ms, time));
    if (earlier->note) service_say(c, "Note: %s", earlier->note);
}

static int cluster_list(struct service_client *c, const struct target_input *input) {
    const struct backup_credential_files *files = &input->files;
    const Backups *list = NULL;
    if (input->key_file || files->ssh_key || files->known_hosts || files->ca_certificate)
        return err_set(&c->err, ERR_INVALID, "--key-file and the storage flags require the URL of a target");
    int rc = service_get(c, API(list_backups, &list));
    if (rc == 0) list_print(c->o.output, backup_columns, list->backups, list->n_backups, &list->base);
    for (size_t i = 0; rc == 0 && i < list->n_earlier && c->o.output == OUTPUT_TABLE; i++)
        earlier_print(c, list->earlier[i]);
    return backups_error_explain(c, rc);
}

CLI_COMMAND("backup", "ls", backup_ls_main, "[URL]", .help = "list the backups of the cluster, or those at a target",
            .about = "Each backup has the cluster state of that time, and the latest earlier backup of each volume.\n"
                     "To see the time of a volume's data, run conclave volume history. With a URL, the command needs\n"
                     "no cluster, but restic, the recovery key and the storage credentials.",
            .examples = "conclave backup ls\n"
                        "conclave backup ls s3:s3.example.com/backups --key-file recovery.key\n");
int backup_ls_main(int argc, char **argv) {
    static struct service_client c = {.shows_only = true};
    static struct target_input input;
    const struct flag table[] = {OPTION_FLAGS(c.o), TARGET_INPUT_FLAGS(input), {0}};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    return service_client_end(&c, rest < argc ? target_list(&c, argv[rest], &input) : cluster_list(&c, &input));
}
