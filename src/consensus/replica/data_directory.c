/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/data_directory.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"
#include "consensus/log/store.h"

#define LOOK_MS 1000u

void data_directory_init(struct data_directory *d, struct local *local) {
    *d = (struct data_directory){.local = local};
}

static void look(struct data_directory *d, uint64_t now_ms) {
    struct err err = {0};
    d->looked_ms = now_ms;
    bool gone = disk_in_place(d->disk, &err) != 0, was_gone = d->gone_ms != 0;
    if (!gone && d->local->store) gone = store_check_files(d->local->store, &err) != 0;
    if (gone) (void)snprintf(d->why, sizeof d->why, "%.159s", err.text);
    if (gone == was_gone) return;
    d->gone_ms = gone ? now_ms : 0;
    if (gone)
        log_event(LOG_ERROR, "data_directory_gone", "text=\"%s\"", err.text);
    else
        log_event(LOG_INFO, "data_directory_back", "text=\"the data directory is available again\"");
}

void data_directory_tick(struct data_directory *d, uint64_t now_ms) {
    if (local_runs(d->local) && now_ms - d->looked_ms >= LOOK_MS) look(d, now_ms);
}

bool data_directory_gone(const struct data_directory *d) {
    return d->gone_ms != 0;
}

bool data_directory_gone_now(struct data_directory *d) {
    look(d, clock_mono_ms());
    return data_directory_gone(d);
}

void data_directory_alarms(const struct data_directory *d, struct alarms *ret) {
    if (!data_directory_gone(d)) return;
    alarms_add(ret, ALARM_DATA_DIRECTORY_GONE, d->gone_ms,
               "do not restart this master: run `conclave snapshot save FILE` now, then see docs/RECOVERY.md, 'A data "
               "directory was deleted'",
               "%s: this master is running from memory and will exit when it next creates a snapshot or log file",
               d->why);
}
