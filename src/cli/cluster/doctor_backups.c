/* SPDX-License-Identifier: Apache-2.0
 * Notes what a restore would lack. Failed and late backups raise alarms, which another check reports as problems. */
#include <string.h>

#include "cli/cluster/doctor.h"
#include "cli/offsite/status_client.h"

#define IMAGES_NAMED 10

static void images_note(const BackupStatus *status, struct findings *f) {
    const char *advice = status->pulled_images
                             ? "run conclave backup run, which saves the image or reports why it cannot"
                             : "run conclave backup setup --pulled-images, or store the image with conclave image push";
    size_t count = 0;
    for (size_t i = 0; i < status->n_dependencies; i++) {
        const Conclave__BackupApi__Dependency *d = status->dependencies[i];
        if (strcmp(d->kind, "image") != 0 || ++count > IMAGES_NAMED) continue;
        findings_add(f, VERDICT_NOTE, advice, "no backup has image %.200s, so a restored %.80s needs its registry",
                     d->name, d->service);
    }
    if (count > IMAGES_NAMED)
        findings_add(f, VERDICT_NOTE, "see conclave backup status", "more images are only in their registries");
}

void doctor_backups(const struct survey *s, struct findings *f) {
    static const char details[] = "see conclave backup status";
    const BackupStatus *status = s->backups;
    char line[CELL_BYTES];
    if (!status) return;
    if (!status->enabled)
        findings_add(f, VERDICT_NOTE, "conclave backup setup URL", "the cluster has no off-site backups");
    if (!status->target) return;
    bool is_current = status->target->has_backup_wall_ms && !status->target->n_problems && !status->suspended;
    bool is_whole =
        is_current && !status->unprotected_volumes && status->backed_up_volumes == status->protected_volumes;
    bool is_tested = is_whole && status->last_test && !status->last_test->error;
    findings_add(f, is_current ? VERDICT_OK : VERDICT_NOTE, NULL, "%s", backup_state_summary(status, line));
    findings_add(f, is_whole ? VERDICT_OK : VERDICT_NOTE, is_whole ? NULL : details, "%s",
                 backup_volumes_summary(status, line));
    findings_add(f, is_tested ? VERDICT_OK : VERDICT_NOTE, status->last_test ? NULL : "conclave backup test STACK",
                 "%s", backup_test_summary(status, line));
    images_note(status, f);
}
