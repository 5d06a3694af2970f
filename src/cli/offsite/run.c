/* SPDX-License-Identifier: Apache-2.0
 * conclave backup run starts a backup and follows it. The masters complete it even if this command ends. */
#include <inttypes.h>
#include <string.h>

#include "base/alarm_table/table.h"
#include "base/bits.h"
#include "base/clock.h"
#include "base/hash.h"
#include "cli/offsite/status_client.h"
#include "cli/service/stack_client.h"
#include "cli/service/wait.h"
#include "cli/term/interrupt.h"

#define POLL_MS     200
#define PROGRESS_MS 3000

struct backup_run {
    struct service_client client;
    struct waiting waiting;
    uint64_t number, reported_ms;
    char progress[CELL_BYTES]; /* as last reported */
    struct bits warned;        /* hashes of the texts */
    bool has_ended;
};

static void progress_report(struct backup_run *r, const BackupStatus *status) {
    char line[CELL_BYTES] = "writing the cluster state";
    if (status->remaining_volumes || status->target->images_pending)
        (void)cell_printf(line, "volumes remaining: %" PRIu64 ", images remaining: %" PRIu64, status->remaining_volumes,
                          status->target->images_pending);
    if (clock_mono_ms() - r->reported_ms < PROGRESS_MS || !strcmp(line, r->progress)) return;
    stack_report("backup: %s", line);
    memcpy(r->progress, line, sizeof line);
    r->reported_ms = clock_mono_ms();
}

static void slow_uploads_report(struct backup_run *r, const BackupStatus *status) {
    for (size_t i = 0; i < status->n_warnings; i++) {
        const Conclave__BackupApi__Problem *w = status->warnings[i];
        if (!strcmp(w->code, ALARM_VOLUME_BACKUP_SLOW) && bits_add(&r->warned, hash64_of(w->text, strlen(w->text)) | 1))
            stack_report("warning: %s; %s", w->text, w->next);
    }
}

static int result_report(struct service_client *c, const BackupStatus *status) {
    const Conclave__BackupApi__Target *target = status->target;
    char line[CELL_BYTES];
    if (c->o.output != OUTPUT_TABLE) print_row(&status->base);
    if (target->run_error) stack_report("%s", target->run_error); /* It may be too long for an error's text. */
    if (!target->run_backup) return err_set(&c->err, ERR_IO, "the backup has failed; see conclave backup status");
    if (target->run_error)
        return err_set(&c->err, ERR_IO, "backup %.*s is incomplete; see conclave backup status", BACKUP_ID_DIGITS,
                       target->run_backup);
    service_say(c, "backup %.*s is complete: %s", BACKUP_ID_DIGITS, target->run_backup,
                backup_volumes_summary(status, line));
    return 0;
}

/* A later run backs up newer data, so its result also counts for this one. */
static int run_poll(struct backup_run *r, struct arena *arena) {
    struct service_client *c = &r->client;
    const BackupStatus *status = NULL;
    if (backup_summary_get(c, arena, &status))
        return err_wrap(&c->err, "the result is unknown (see conclave backup status)");
    if (!status->target || status->target->run < r->number)
        return err_set(&c->err, ERR_IO, "the backup was canceled, because its target was removed or replaced");
    r->has_ended = status->target->finished_run >= r->number;
    if (r->has_ended) return result_report(c, status);
    if (status->suspended) return err_set(&c->err, ERR_IO, "%s", status->suspended);
    slow_uploads_report(r, status);
    progress_report(r, status);
    return 0;
}

static int run_follow(struct backup_run *r) {
    uint64_t begun_ms = r->reported_ms = clock_mono_ms();
    interrupt_catch();
    for (; !interrupted(); interrupt_sleep_ms(POLL_MS)) {
        struct arena arena;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        int rc = run_poll(r, &arena);
        arena_done(&arena);
        if (r->has_ended || (rc && !interrupted())) return rc;
        if (r->waiting.ms && clock_mono_ms() - begun_ms >= r->waiting.ms)
            return err_set(&r->client.err, ERR_TIMEOUT,
                           "the backup has not finished, and continues in the background; see conclave backup status");
    }
    stack_report("the backup continues in the background; see conclave backup status");
    return EXIT_INTERRUPTED;
}

CLI_COMMAND("backup", "run", backup_run_main, .help = "back up the cluster state, volumes and images now",
            .about = "Exits with 0 only if every protected volume and every pushed image was backed up.",
            .like = "backup-create backup-now");
int backup_run_main(int argc, char **argv) {
    static struct backup_run r;
    struct service_client *c = &r.client;
    const Conclave__BackupApi__Started *started = NULL;
    const struct flag table[] = {
        OPTION_FLAGS(c->o),
        {"detach,d", FLAG_BOOL, &r.waiting.detach, .help = "do not wait for the backup to finish"},
        {"wait", FLAG_TIME, &r.waiting.ms, 1, SPEC_TIME_MAX_MS, false, "DURATION",
         "maximum time to wait for the backup"},
        {0}};
    int rest, code;
    if (service_client_begin(c, table, argc, argv, &rest, &code)) return code;
    int rc = service_post(c, API(run_backup, &started), &c->sent);
    if (rc) return service_client_end(c, backups_error_explain(c, rc));
    c->sent = true;
    r.number = started->run;
    if (!r.waiting.detach) {
        rc = run_follow(&r);
        bits_clear(&r.warned);
        return service_client_end(c, rc);
    }
    if (c->o.output != OUTPUT_TABLE) print_row(&started->base);
    service_say(c, "the backup has started; conclave backup status shows the progress");
    return service_client_end(c, 0);
}
