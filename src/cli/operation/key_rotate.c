/* SPDX-License-Identifier: Apache-2.0
 * Replaces the key of the secrets and the recovery key. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/files/whole_file.h"
#include "cli/operation/operation_client.h"
#include "cli/service/stack_client.h"

#define KEY_LINE "Recovery key: %s" /* --key-file accepts this form */

struct key_rotation {
    struct operation_client client; /* first, so that a pointer to it is a pointer to this */
    const char *path;
};

static int key_save(const char *path, const char *key, struct err *err) {
    char line[128];
    (void)snprintf(line, sizeof line, KEY_LINE "\n", key);
    int rc = whole_file_write(path, 0600, line, err);
    explicit_bzero(line, sizeof line);
    return rc ? err_wrap(err, "cannot save the new recovery key, so the operation waits (see conclave key show)") : 0;
}

static int on_report(struct operation_client *c, const OperationReport *report) {
    const char *path = ((struct key_rotation *)c)->path;
    const Conclave__BackupApi__Key *revealed = NULL;
    if (!operation_needs_confirmation(report)) return 0;
    int rc = service_post(&c->client, API(reveal_new_recovery_key, &revealed), NULL);
    if (rc) return rc;
    if (!path) {
        service_say(&c->client, KEY_LINE, revealed->key);
        (void)fflush(stdout);
        return 0;
    }
    rc = key_save(path, revealed->key, &c->client.err);
    if (rc == 0) stack_report("saved the new recovery key in %s", path);
    c->confirms = rc == 0;
    return rc;
}

/* The file could be the only copy of the old recovery key. */
static int path_check(const struct key_rotation *r, struct err *err) {
    if (!r->path) return 0;
    if (r->client.detach) return err_set(err, ERR_INVALID, "--save-key cannot be used with --detach");
    if (access(r->path, F_OK) == 0)
        return err_set(err, ERR_EXISTS, "%.150s already exists: pass a new file to --save-key", r->path);
    return 0;
}

CLI_COMMAND("key", "rotate", key_rotate_main, .help = "replace the key of the secrets and the recovery key",
            .about = "No task is restarted. With backups, the command prints a new recovery key, and continues when "
                     "you confirm that it is stored. Earlier backups need the old one. " OPERATION_ABOUT);
int key_rotate_main(int argc, char **argv) {
    static struct key_rotation r = {.client.on_report = on_report};
    const struct flag table[] = {OPERATION_FLAGS(r.client),
                                 {"save-key", FLAG_STRING, &r.path, 1, 0, false, "FILE",
                                  "write the new recovery key to this new file, and continue without a prompt"},
                                 {0}};
    int rest, code;
    if (service_client_begin(&r.client.client, table, argc, argv, &rest, &code)) return code;
    int rc = path_check(&r, &r.client.client.err);
    if (rc == 0) rc = operation_start(&r.client, API(rotate_keys, NULL));
    return operation_client_end(&r.client, rc);
}

CLI_COMMAND("key", "show", key_show_main, .help = "print the new recovery key of a rotation that awaits confirmation",
            .about = "conclave backup key prints the current one. The audit log records each use.");
int key_show_main(int argc, char **argv) {
    static struct operation_client c;
    const Conclave__BackupApi__Key *revealed = NULL;
    const struct flag table[] = {OPTION_FLAGS(c.client.o), {0}};
    int rest, code;
    if (service_client_begin(&c.client, table, argc, argv, &rest, &code)) return code;
    int rc = service_post(&c.client, API(reveal_new_recovery_key, &revealed), NULL);
    if (rc == 0 && c.client.o.output == OUTPUT_TABLE) service_say(&c.client, "%s", revealed->key);
    if (rc == 0 && c.client.o.output != OUTPUT_TABLE) print_row(&revealed->base);
    return operation_client_end(&c, rc);
}
