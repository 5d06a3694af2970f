/* SPDX-License-Identifier: Apache-2.0
 * conclave backup restore --missing forgets the absent machines, and restores their volumes onto the others.
 *
 * The masters derive the plan from their state. From feature level 6 on, the command submits the confirmed plan and
 * watches the leader carry it out. Below that level it sends each step itself, and the masters finish only the restores
 * that have begun. In both cases an interrupted command can be run again. */
#include <unistd.h>

#include "base/bits.h"
#include "base/clock.h"
#include "base/hash.h"
#include "cli/service/points/client.h"
#include "cli/service/stack_client.h"
#include "cli/term/confirm.h"
#include "cli/term/interrupt.h"

#define POLL_MS         250
#define SETTLE_MS       60000
#define SERVICES_MS     300000
#define IMAGES_MS       3600000
#define CONCURRENT_JOBS 16

typedef Conclave__RecoveryApi__Plan Plan;
typedef Conclave__RecoveryApi__Volume LostVolume;
typedef Conclave__RecoveryApi__Image LostImage;

struct recovery {
    struct service_client client;
    bool missing, yes, dry_run, evict;
    uint64_t wait_ms;
    uint64_t begun_ms; /* every connected agent must have responded since then */
    Plan *plan;
    struct arena plan_arena;
    VolumeJob **finished; /* the restores that have succeeded */
    size_t finished_count;
    /* from feature level 6 on */
    struct bits awaited; /* job IDs */
    uint64_t noted_id;   /* the recovery of which `noted_count` notes were printed */
    size_t noted_count;
    /* below that level */
    struct bits attempted; /* volume numbers, so that a failed restore is not repeated */
    const char *running[CONCURRENT_JOBS];
    size_t running_count, forgotten_count, started_count;
};

static int plan_read(struct recovery *r) {
    arena_done(&r->plan_arena);
    arena_init(&r->plan_arena, CLIENT_ANSWER_MAX);
    const uint64_t heard_ms = clock_mono_ms() - r->begun_ms + 1;
    return service_get_in(&r->client, API(get_recovery_plan, &r->plan, .heard_ms = heard_ms), &r->plan_arena);
}

static bool is_in_phase(const Plan *plan, const char *phase) {
    return plan->progress && !strcmp(plan->progress->phase, phase);
}

static bool is_finishing(const Plan *plan) {
    return is_in_phase(plan, "finishing");
}

/* Reads the plan while the condition holds, for at most `wait_ms`. */
static int plan_await(struct recovery *r, bool (*is_pending)(const Plan *), const char *what, uint64_t wait_ms,
                      bool is_announced) {
    const uint64_t end_ms = clock_mono_ms() + wait_ms;
    int rc = plan_read(r);
    if (rc == 0 && is_pending(r->plan) && is_announced) stack_report("waiting for %s", what);
    while (rc == 0 && is_pending(r->plan)) {
        if (interrupted()) return EXIT_INTERRUPTED;
        if (clock_mono_ms() >= end_ms)
            return err_set(&r->client.err, ERR_IO, "timed out waiting for %s; see conclave status", what);
        interrupt_sleep_ms(POLL_MS);
        rc = plan_read(r);
    }
    return rc;
}

static bool is_provisional(const Plan *plan) {
    return plan->provisional;
}

/* After a leader change, the data of agents that have not reconnected yet appears to be missing. */
static bool may_misreport(const Plan *plan) {
    return plan->provisional && (plan->n_volumes || plan->n_images);
}

static bool is_restoring_images(const Plan *plan) {
    for (size_t i = 0; i < plan->n_images; i++)
        if (plan->images[i]->has_backup && !plan->images[i]->error) return true;
    return false;
}

static bool is_migrating(const Plan *plan) {
    for (size_t i = 0; i < plan->n_migrations; i++)
        if (!plan->migrations[i]->failed) return true;
    return false;
}

static bool is_restorable(const LostVolume *volume) {
    return !strcmp(volume->state, "restorable");
}

/* ---- the preview ---- */

static void plan_print(const struct service_client *c, const Plan *plan) {
    char age[32];
    for (size_t i = 0; i < plan->n_machines; i++)
        service_say(c, "machine %s (%s): absent, will be forgotten", plan->machines[i]->hostname,
                    plan->machines[i]->agent_id);
    for (size_t i = 0; i < plan->n_volumes; i++) {
        const LostVolume *v = plan->volumes[i];
        if (v->reason)
            service_say(c, "volume %s on %s: skipped: %s", v->name, v->machine, v->reason);
        else if (v->job)
            service_say(c, "volume %s on %s: is being restored", v->name, v->machine);
        else
            service_say(c, "volume %s on %s: will be restored from backup %s, taken %s ago", v->name, v->machine,
                        v->backup, age_text(v->backup_wall_ms, age));
    }
    for (size_t i = 0; i < plan->n_images; i++)
        service_say(c, "image %s: %s", plan->images[i]->name,
                    plan->images[i]->has_backup ? "is being restored" : "has no backup");
}

static int plan_confirm(struct recovery *r) {
    bool has_changes = r->plan->n_machines > 0;
    for (size_t i = 0; i < r->plan->n_volumes; i++)
        has_changes |= is_restorable(r->plan->volumes[i]);
    if (!has_changes) return 0;
    (void)fflush(stdout);
    if (!r->plan->rehearsal)
        stack_report("warning: absent machines may still be running, with newer data than their backups. First join "
                     "them again, or power them off");
    if (r->yes) return 0;
    if (!isatty(STDIN_FILENO))
        return err_set(&r->client.err, ERR_EXISTS, "nothing was changed; pass --yes to confirm without a terminal");
    return confirm("Continue?") ? 0 : err_set(&r->client.err, ERR_EXISTS, "canceled; nothing was changed");
}

/* ---- the restore ---- */

static int job_await(struct recovery *r, const char *id) {
    struct service_client *c = &r->client;
    const size_t size = r->finished_count * sizeof(VolumeJob *);
    VolumeJob *job = NULL;
    int rc = volume_job_await(c, id, r->wait_ms, &job);
    if (rc && !r->evict) eviction_suggest(job);
    if (rc) return job && !strcmp(job->state, "failed") ? 0 : rc;
    restored_volumes_print(c, job);
    r->finished = arena_grow(&c->arena, r->finished, size, size + sizeof(VolumeJob *));
    if (!r->finished) return err_set(&c->err, ERR_NOMEM, "out of memory; run the command again");
    r->finished[r->finished_count++] = job;
    return 0;
}

static int images_await(struct recovery *r) {
    return plan_await(r, is_restoring_images, "the images", r->wait_ms ? r->wait_ms : IMAGES_MS, true);
}

static void persistent_note(const LostVolume *volume) {
    if (volume->persistent)
        stack_report("note: to use %s, its framework must create a volume with the same ID and role on the new machine",
                     volume->name);
}

/* ---- from feature level 6 on ---- */

static void notes_report(struct recovery *r) {
    const Conclave__RecoveryApi__Progress *progress = r->plan->progress;
    if (r->noted_id != progress->id) r->noted_count = 0;
    r->noted_id = progress->id;
    for (; r->noted_count < progress->n_notes; r->noted_count++)
        stack_report("%s", progress->notes[r->noted_count]);
}

/* Returns a restore that has not been awaited yet, or NULL. */
static const char *job_take(struct recovery *r) {
    const Conclave__RecoveryApi__Progress *progress = r->plan->progress;
    for (size_t i = 0; i < progress->n_jobs; i++)
        if (bits_add(&r->awaited, hash64_of(progress->jobs[i], strlen(progress->jobs[i])) | 1))
            return progress->jobs[i];
    return NULL;
}

/* If another command submits a plan meanwhile, that one takes over the work, and is watched instead. */
static int volumes_watch(struct recovery *r) {
    uint64_t idle_since_ms = clock_mono_ms();
    while (!interrupted()) {
        int rc = plan_read(r);
        if (rc || !r->plan->progress) return rc;
        notes_report(r);
        const char *job = job_take(r);
        if (job) {
            rc = job_await(r, job);
            if (rc) return rc;
            idle_since_ms = clock_mono_ms();
            continue;
        }
        if (!is_in_phase(r->plan, "forgetting") && !is_in_phase(r->plan, "restoring")) return 0;
        if (r->wait_ms && clock_mono_ms() - idle_since_ms >= SETTLE_MS + r->wait_ms)
            return err_set(&r->client.err, ERR_IO, "timed out waiting for the next restore; see conclave status");
        interrupt_sleep_ms(POLL_MS);
    }
    return EXIT_INTERRUPTED;
}

static int plan_submit(struct recovery *r) {
    const Plan *plan = r->plan;
    Conclave__RecoveryApi__Start body = CONCLAVE__RECOVERY_API__START__INIT;
    if (!plan->n_machines && !plan->n_volumes && !plan->n_images && !plan->restore_pending) return 0;
    body.machines = plan->machines;
    body.n_machines = plan->n_machines;
    body.has_evict = body.evict = r->evict;
    int rc = service_post(&r->client, API_BODY(start_recovery, &body, NULL), NULL);
    r->client.sent = true;
    if (rc) return rc;
    for (size_t i = 0; i < plan->n_volumes; i++)
        if (is_restorable(plan->volumes[i])) persistent_note(plan->volumes[i]);
    rc = volumes_watch(r);
    if (rc == 0) rc = images_await(r);
    if (rc == 0) rc = plan_await(r, is_finishing, "the recovery to finish", IMAGES_MS, false);
    if (rc == 0) return plan_await(r, may_misreport, "the agents to respond", SETTLE_MS, true);
    stack_report("the recovery was accepted and continues in the background; to see what is still missing, run "
                 "conclave backup restore --missing --dry-run");
    return rc;
}

/* ---- below feature level 6 ---- */

static int machines_forget(struct recovery *r) {
    struct service_client *c = &r->client;
    for (size_t i = 0; i < r->plan->n_machines; i++) {
        if (interrupted()) return EXIT_INTERRUPTED;
        int rc = service_post(c, API(forget_lost_machine, NULL, .agent = r->plan->machines[i]->agent_id), NULL);
        c->sent = true;
        if (rc && rc != ERR_NOT_FOUND) return rc;
        r->forgotten_count++;
    }
    return 0;
}

static void job_track(struct recovery *r, const char *id) {
    for (size_t i = 0; i < r->running_count; i++)
        if (!strcmp(r->running[i], id)) return;
    r->running[r->running_count++] = id;
}

/* A volume that cannot be restored does not hold up the others. The final plan still lists it. */
static int job_start(struct recovery *r, const LostVolume *volume) {
    struct service_client *c = &r->client;
    const Conclave__RecoveryApi__Changed *started = NULL;
    int rc = service_post(c, API(recover_volume, &started, .number = volume->number), NULL);
    c->sent = true;
    if (rc == ERR_EXISTS || rc == ERR_NOT_FOUND) {
        stack_report("cannot restore %s: %s", volume->name, c->err.text);
        return 0;
    }
    if (rc) return rc;
    for (size_t i = 0; i < started->n_volumes; i++)
        (void)bits_add(&r->attempted, started->volumes[i]);
    job_track(r, started->job);
    r->started_count += started->n_volumes;
    persistent_note(volume);
    return 0;
}

static int jobs_start(struct recovery *r) {
    int rc = plan_read(r);
    r->running_count = 0;
    for (size_t i = 0; rc == 0 && i < r->plan->n_volumes && r->running_count < CONCURRENT_JOBS; i++) {
        const LostVolume *v = r->plan->volumes[i];
        if (interrupted())
            rc = EXIT_INTERRUPTED;
        else if (v->job)
            job_track(r, v->job);
        else if (is_restorable(v) && bits_add(&r->attempted, v->number))
            rc = job_start(r, v);
    }
    return rc;
}

static int volumes_restore(struct recovery *r) {
    int rc;
    do {
        rc = jobs_start(r);
        for (size_t i = 0; rc == 0 && i < r->running_count; i++)
            rc = job_await(r, r->running[i]);
    } while (rc == 0 && r->running_count > 0);
    return rc;
}

/* Backups resume once the target has nothing more to offer, so that a volume without a backup does not block them. */
static int backups_resume(struct recovery *r) {
    const Plan *plan = r->plan;
    if (!plan->restore_pending || plan->rehearsal || plan->truncated) return 0;
    for (size_t i = 0; i < plan->n_volumes; i++)
        if (plan->volumes[i]->backup) return 0;
    for (size_t i = 0; i < plan->n_images; i++)
        if (plan->images[i]->has_backup) return 0;
    int rc = service_post(&r->client, API(finish_recovery, NULL), NULL);
    if (rc == 0) r->plan->restore_pending = false;
    return rc;
}

static int steps_send(struct recovery *r) {
    const size_t machines = r->plan->n_machines;
    const bool is_paused = r->plan->restore_pending && !r->plan->rehearsal;
    size_t volumes = 0;
    for (size_t i = 0; i < r->plan->n_volumes; i++)
        volumes += is_restorable(r->plan->volumes[i]);
    int rc = machines_forget(r);
    if (rc == 0) rc = volumes_restore(r);
    if (rc == 0) rc = images_await(r);
    if (rc == 0) rc = backups_resume(r);
    if (rc == 0) return 0;
    stack_report("the recovery has stopped after forgetting %zu of %zu machines and starting to restore %zu of %zu "
                 "volumes%s",
                 r->forgotten_count, machines, r->started_count,
                 volumes > r->started_count ? volumes : r->started_count,
                 is_paused ? ", and has not resumed backups" : "");
    stack_report("below feature level 6, only the restores that have started continue; to finish, run conclave backup "
                 "restore --missing again");
    return rc;
}

/* ---- the result ---- */

static int remainder_report(struct service_client *c, const Plan *plan) {
    for (size_t i = 0; i < plan->n_volumes; i++) {
        const LostVolume *v = plan->volumes[i];
        stack_report("volume %s on %s was not restored%s%s", v->name, v->machine, v->reason ? ": " : "",
                     v->reason ? v->reason : "");
    }
    for (size_t i = 0; i < plan->n_images; i++) {
        const LostImage *image = plan->images[i];
        stack_report("image %s was not restored: %s", image->name,
                     image->error ? image->error : "there is no backup; push it again, or run conclave image rm");
    }
    if (plan->n_volumes == 0 && plan->n_images == 0) return 0;
    return err_set(&c->err, ERR_IO, "the recovery is incomplete; resolve the problems above, and run it again");
}

static int migrations_await(struct recovery *r) {
    int rc = plan_await(r, is_migrating, "migrations to run again", r->wait_ms ? r->wait_ms : SERVICES_MS, true);
    if (rc || r->plan->n_migrations == 0) return rc;
    for (size_t i = 0; i < r->plan->n_migrations; i++) {
        const char *name = r->plan->migrations[i]->name;
        stack_report("migration %s has not succeeded on the restored data; see conclave why %s", name, name);
    }
    return err_set(&r->client.err, ERR_IO,
                   "the data was restored, but services that depend on these migrations cannot start");
}

static int recover(struct recovery *r) {
    struct service_client *c = &r->client;
    int rc = plan_confirm(r);
    if (rc) return rc;
    interrupt_catch();
    rc = r->plan->progress ? plan_submit(r) : steps_send(r);
    if (rc == 0) rc = remainder_report(c, r->plan);
    if (rc == 0) rc = migrations_await(r);
    for (size_t i = 0; rc == 0 && i < r->finished_count; i++)
        rc = restored_users_await(c, r->finished[i], r->wait_ms ? r->wait_ms : SERVICES_MS);
    return rc;
}

static int run(struct recovery *r) {
    struct service_client *c = &r->client;
    if (!r->missing)
        return err_set(&c->err, ERR_INVALID,
                       "--missing is required; to restore a single volume, use conclave volume restore");
    r->begun_ms = clock_mono_ms();
    int rc = plan_await(r, is_provisional, "the agents to respond", SETTLE_MS, true);
    if (rc) return rc;
    if (r->evict && !r->plan->progress)
        return err_set(&c->err, ERR_LEVEL,
                       "--evict requires feature level 6; purge restore points with conclave volume rm");
    plan_print(c, r->plan);
    if (!r->dry_run) rc = recover(r);
    if (!r->plan) return rc;
    if (c->o.output != OUTPUT_TABLE) print_row(&r->plan->base);
    if (rc == 0 && r->plan->n_volumes == 0 && r->plan->n_images == 0) service_say(c, "no volume or image is missing");
    return rc;
}

CLI_COMMAND("backup", "restore", backup_restore_main, .help = "restore the volumes and images of lost machines",
            .about = "Lists the absent machines and the age of each backup, and asks for confirmation. Data that a "
                     "connected\nmachine still has is never replaced. From feature level 6 on, the recovery continues "
                     "if the command is\ninterrupted. It is always safe to run the command again.",
            .examples = "conclave backup restore --missing --dry-run\n"
                        "conclave backup restore --missing\n");
int backup_restore_main(int argc, char **argv) {
    static struct recovery r;
    const struct flag table[] = {
        OPTION_FLAGS(r.client.o),
        {"missing", FLAG_BOOL, &r.missing, .help = "restore everything that no connected machine has"},
        {"dry-run", FLAG_BOOL, &r.dry_run, .help = "show what would be restored, and change nothing"},
        EVICT_FLAG(r.evict),
        {"yes,y", FLAG_BOOL, &r.yes, .help = "do not ask for confirmation"},
        {"wait", FLAG_TIME, &r.wait_ms, 1, SPEC_TIME_MAX_MS, false, "DURATION",
         "maximum time to wait for each restore, and then for its services"},
        {0}};
    int rest, code;
    if (service_client_begin(&r.client, table, argc, argv, &rest, &code)) return code;
    arena_init(&r.plan_arena, CLIENT_ANSWER_MAX);
    int rc = run(&r);
    arena_done(&r.plan_arena);
    bits_clear(&r.attempted);
    bits_clear(&r.awaited);
    return service_client_end(&r.client, rc);
}
