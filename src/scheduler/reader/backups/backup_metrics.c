/* SPDX-License-Identifier: Apache-2.0
 * The cluster's backup metrics in /metrics/services. Those of each volume are in volumes/volume_rows.c. */
#include "base/clock.h"
#include "scheduler/reader/backups/backup_rows.h"
#include "scheduler/state/backups/restore_tests.h"
#include "wire/prometheus.h"

static void gauge_put(struct buf *out, const char *name, const char *help, bool has_value, double value) {
    if (has_value)
        prometheus_put(out, name, "gauge", help, value);
    else
        prometheus_put_head(out, name, "gauge", help);
}

static void age_put(struct buf *out, const char *name, const char *help, uint64_t wall_ms) {
    uint64_t now_ms = clock_wall_ms();
    gauge_put(out, name, help, wall_ms != 0, now_ms > wall_ms ? (double)(now_ms - wall_ms) / 1e3 : 0);
}

void backup_metrics_write(struct json_writer *w, const struct view *view) {
    const struct backup_target *target = state_backup_target(view->state);
    uint64_t tested_ms = 0;
    bool has_failure = false;
    if (!caller_may(view->caller, RIGHT_VIEW)) return;
    for (struct restore_test test = {0}; restore_test_next(view->state, &test);) {
        if (test.wall_ms > tested_ms) tested_ms = test.wall_ms;
        has_failure |= *test.error != '\0';
    }
    gauge_put(w->out, "conclave_backup_enabled", "1 if the cluster writes backups to a target", true,
              target && !backups_suspension(view->state));
    age_put(w->out, "conclave_backup_age_seconds", "age of the latest off-site backup of the cluster state",
            target ? target->written_wall_ms : 0);
    age_put(w->out, "conclave_backup_test_age_seconds", "time since the last restore test", tested_ms);
    gauge_put(w->out, "conclave_backup_test_failed", "1 if the last restore test of any stack has failed",
              tested_ms != 0, has_failure);
}
