/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/offsite/status_client.h"

#include <inttypes.h>

#include "cli/service/stack_client.h"

int backups_error_explain(struct service_client *c, int rc) {
    if (rc == 0 || !revisions_unsupported(c)) return rc;
    return err_set(&c->err, ERR_LEVEL, "off-site backups require feature level 5; see conclave upgrade check");
}

int backup_summary_get(struct service_client *c, struct arena *arena, const BackupStatus **ret) {
    return backups_error_explain(c, service_get_in(c, API(get_backup_status, ret, .has_limit = true), arena));
}

const char *backup_state_summary(const BackupStatus *status, char ret[CELL_BYTES]) {
    char age[32];
    if (!status->target->has_backup_wall_ms) return "the cluster state has no backup yet";
    return cell_printf(ret, "the cluster state was backed up %s ago", age_text(status->target->backup_wall_ms, age));
}

const char *backup_volumes_summary(const BackupStatus *status, char ret[CELL_BYTES]) {
    char age[32], oldest[CELL_BYTES] = "", unprotected[CELL_BYTES] = "";
    if (status->has_oldest_wall_ms)
        (void)cell_printf(oldest, ", at most %s old", age_text(status->oldest_wall_ms, age));
    if (status->unprotected_volumes)
        (void)cell_printf(unprotected, "; %" PRIu64 " unprotected", status->unprotected_volumes);
    return cell_printf(ret, "%" PRIu64 " of %" PRIu64 " protected volumes have a backup%s%s", status->backed_up_volumes,
                       status->protected_volumes, oldest, unprotected);
}

const char *backup_test_summary(const BackupStatus *status, char ret[CELL_BYTES]) {
    const Conclave__BackupApi__Test *test = status->last_test;
    char age[32];
    if (!test) return status->target ? "no restore has been tested" : "no restore test is recorded for your roles";
    (void)cell_printf(ret, "the restore test of %.80s %s %s ago", test->stack, test->error ? "failed" : "passed",
                      age_text(test->wall_ms, age));
    text_plain(ret);
    return ret;
}

const char *backup_size_text(uint64_t bytes, char ret[32]) {
    return size_text(bytes, ret);
}
