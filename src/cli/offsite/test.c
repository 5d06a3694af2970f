/* SPDX-License-Identifier: Apache-2.0
 * conclave backup test restores a stack's latest backups into temporary volumes, and starts its services on them. */
#include <inttypes.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/rng.h"
#include "cli/image/words.h"
#include "cli/offsite/status_client.h"
#include "cli/offsite/test_run.h"
#include "cli/service/points/client.h"
#include "cli/service/stack_client.h"
#include "cli/service/stack_roles.h"
#include "cli/term/interrupt.h"
#include "services/spec/backup_test.h"
#include "wire/pushed_image.h"

#define POLL_MS         200
#define WAIT_DEFAULT_MS 300000
#define LEASE_MS        60000 /* If the command is killed, the leader removes the stack after this time. */
#define RENEW_MS        10000
#define CLEANUP_MS      60000

struct test {
    struct service_client client;
    uint64_t wait_ms;
    const char *role;
    struct test_stack stack;
    const BackupStatus *status;
    const PointRow **backups; /* one for each volume name */
    size_t backup_count;
    uint64_t renewed_ms;
    const char *job;                                    /* the restore that may still be running, or NULL */
    bool prefers_apart;                                 /* it asks for a machine without the production volumes */
    enum { PLACE_NONE, PLACE_HOME, PLACE_APART } place; /* relative to the machine that uploaded the backups */
};

static void *array_new(struct test *t, size_t count, size_t size) {
    void *array = arena_alloc(&t->client.arena, (count + 1) * size);
    CHECK(array);
    return array;
}

/* ---- what to test ---- */

static int services_read(struct test *t) {
    struct service_client *c = &t->client;
    ServiceView *all = NULL;
    int rc = stack_roles_of_name(c, t->stack.original);
    if (rc == 0) rc = services_of_source(c, t->stack.original, &all);
    if (rc) return rc;
    if (all->n_services == 0)
        return err_set(&c->err, ERR_NOT_FOUND, "stack %.63s not found; see conclave stack ls", t->stack.original);
    t->role = all->services[0]->role;
    t->stack.services = array_new(t, all->n_services, sizeof *t->stack.services);
    for (size_t i = 0; i < all->n_services; i++) {
        ServiceView *view = NULL;
        if (strcmp(all->services[i]->role, t->role) != 0)
            return err_set(&c->err, ERR_EXISTS, "the stack has services in several roles; select one with --role");
        rc = service_look(c, all->services[i]->name, &c->arena, &view);
        if (rc) return rc;
        if (!view) continue;
        struct test_service *service = &t->stack.services[t->stack.count++];
        *service = (struct test_service){.original = view->services[0], .put = service_wanted(view)};
        service->put.digest = service->original->digest;
    }
    return 0;
}

/* A backup of an earlier volume with the same name says nothing about the current data. Returns 1 if the volume is
 * meant to have no backup. */
static int coverage_check(struct test *t, const VolumeRow *volume) {
    for (size_t i = 0; i < t->status->n_volumes; i++) {
        const Conclave__BackupApi__Volume *row = t->status->volumes[i];
        if (row->point || strcmp(row->name, volume->name) != 0 || strcmp(row->role, t->role) != 0) continue;
        if (!strcmp(row->state, "unprotected")) return 1;
        return err_set(&t->client.err, ERR_NOT_FOUND,
                       "volume %.100s has no backup of its current data: run conclave backup run, and test again",
                       volume->name);
    }
    return 0;
}

/* A damaged backup is not skipped, because the test must report it. */
static int backup_add(struct test *t, const VolumeRow *volume) {
    struct service_client *c = &t->client;
    PointList *list = NULL;
    const PointRow *backup = NULL;
    for (size_t i = 0; i < t->backup_count; i++)
        if (!strcmp(t->backups[i]->volume, volume->name)) return 0;
    const int unprotected = coverage_check(t, volume);
    if (unprotected < 0) return unprotected;
    int rc = points_get(c, &(struct volume_query){.name = volume->name, .role = t->role}, &c->arena, &list);
    if (rc) return rc;
    for (size_t i = 0; i < list->n_points && !backup; i++)
        if (!strcmp(list->points[i]->kind, "backup") && !list->points[i]->key_generation) backup = list->points[i];
    if (!backup || unprotected) {
        stack_report("warning: %s has no backup, so it is not tested; see conclave backup status", volume->name);
        return 0;
    }
    t->backups[t->backup_count++] = backup;
    for (size_t i = 0; i < volume->n_users; i++)
        if (volume->users[i]->writes && volume->users[i]->exists) test_stack_need(&t->stack, volume->users[i]->service);
    return 0;
}

static int backups_find(struct test *t) {
    struct service_client *c = &t->client;
    VolumeList *list = NULL;
    int rc = volumes_get(c, &(struct volume_query){.role = t->role, .source = t->stack.original}, &c->arena, &list);
    if (rc == 0)
        rc = backups_error_explain(
            c, service_get(c, API(get_backup_status, &t->status, .role = t->role, .limit = UINT32_MAX)));
    if (rc) return rc;
    t->backups = array_new(t, list->n_volumes, sizeof(const PointRow *));
    for (size_t i = 0; rc == 0 && i < list->n_volumes; i++)
        if (list->volumes[i]->current && *list->volumes[i]->name != '/') rc = backup_add(t, list->volumes[i]);
    if (rc || t->backup_count) return rc;
    return err_set(&c->err, ERR_NOT_FOUND, "no volume of stack %.63s has a backup; see conclave backup status",
                   t->stack.original);
}

/* ---- the test ---- */

/* Keeps the temporary volumes out of the backups, and tells the leader when to remove the stack. */
static int lease_set(struct test *t, uint64_t lease_ms) {
    Conclave__PointApi__Protections body = CONCLAVE__POINT_API__PROTECTIONS__INIT;
    Conclave__PointApi__Protection *settings = array_new(t, t->backup_count + 1, sizeof *settings);
    body.protections = array_new(t, t->backup_count + 1, sizeof(Conclave__PointApi__Protection *));
    for (size_t i = 0; i <= t->backup_count; i++) {
        conclave__point_api__protection__init(&settings[i]);
        settings[i].volume = i < t->backup_count ? test_stack_volume(&t->stack, t->backups[i]->volume) : (char *)"";
        settings[i].has_enabled = true;
        body.protections[body.n_protections++] = &settings[i];
    }
    settings[t->backup_count].has_lease_ms = true;
    settings[t->backup_count].lease_ms = lease_ms;
    t->renewed_ms = clock_mono_ms();
    return service_post(&t->client,
                        API_BODY(set_volume_protections, &body, NULL, .role = t->role, .source = t->stack.name), NULL);
}

/* All volumes follow the first one to its machine, because a service may mount several. */
static int volumes_restore(struct test *t) {
    struct service_client *c = &t->client;
    Conclave__PointApi__Restore body = CONCLAVE__POINT_API__RESTORE__INIT;
    body.has_apart = body.apart = t->prefers_apart;
    for (size_t i = 0; i < t->backup_count; i++) {
        const PointRow *backup = t->backups[i];
        const Conclave__PointApi__Changed *started = NULL;
        VolumeRow *volume = NULL;
        VolumeJob *job = NULL;
        char age[32];
        body.name = test_stack_volume(&t->stack, backup->volume);
        int rc = service_post(c, API_BODY(restore_volume, &body, &started, .point = backup->id), NULL);
        if (rc == 0) t->job = started->job;
        if (rc == 0) rc = volume_job_await(c, started->job, 0, &job);
        if (job) t->job = NULL;
        if (job && job->n_volumes && i == 0)
            t->place = strcmp(job->volumes[0]->machine, backup->machine) ? PLACE_APART : PLACE_HOME;
        if (rc == 0) rc = volume_find(c, &(struct volume_query){.name = body.name, .role = t->role}, &volume);
        if (rc < 0 && job && job->reason) (void)err_set(&c->err, rc, "%s", job->reason);
        if (rc) return rc > 0 ? rc : err_wrap(&c->err, "cannot restore %.60s", backup->volume);
        body.machine = volume->agent_id;
        service_say(c, "%s: restored backup %s, taken %s ago", backup->volume, backup->id,
                    age_text(backup->created_wall_ms, age));
        if (i == 0) stack_report("the test runs on %s", volume->machine);
    }
    return 0;
}

static void lease_renew(void *ctx) {
    struct test *t = ctx;
    if (clock_mono_ms() >= t->renewed_ms + RENEW_MS) (void)lease_set(t, LEASE_MS); /* A failure is retried. */
}

static int services_test(struct test *t) {
    int rc = test_stack_run(&t->client, &t->stack, lease_renew, t);
    for (size_t i = 0; rc == 0 && i < t->stack.count; i++) {
        const struct test_service *service = &t->stack.services[i];
        const Conclave__Services__Health *check = service->put.spec->health;
        service_say(&t->client, "%s: %s", service->original->name,
                    check && !check->of_image ? "healthy" : "running (the file defines no health check)");
    }
    return rc;
}

static bool image_has_backup(const BackupStatus *status, const char *image) {
    for (size_t i = 0; i < status->n_dependencies; i++)
        if (!strcmp(status->dependencies[i]->name, image)) return false;
    return status->pulled_images && !status->dependencies_left_out;
}

/* The machine uses an image that it or the cluster already has, so a test says nothing about the image's source. */
static void images_note(const struct test *t) {
    for (size_t i = 0; i < t->stack.count; i++) {
        const char *image = t->stack.services[i].put.spec->image;
        bool is_noted = !image;
        for (size_t k = 0; k < i && !is_noted; k++)
            is_noted = t->stack.services[k].put.spec->image && !strcmp(t->stack.services[k].put.spec->image, image);
        if (is_noted) continue;
        if (image_is_pushed(image) || image_has_backup(t->status, image))
            stack_report("note: this test does not fetch image %s from the backups, because the cluster stores it",
                         image);
        else
            stack_report("note: image %s is not in the backups, and this test may use a cached copy; a restore on "
                         "other machines needs its registry",
                         image);
    }
}

/* ---- cleanup ---- */

/* The leader removes the lease after everything else. */
static int removal_await(struct test *t) {
    struct service_client *c = &t->client;
    for (uint64_t end_ms = clock_mono_ms() + CLEANUP_MS; clock_mono_ms() < end_ms && !interrupted();) {
        Conclave__PointApi__Protections *list = NULL;
        struct arena arena;
        bool exists = false;
        interrupt_sleep_ms(POLL_MS);
        arena_init(&arena, CLIENT_ANSWER_MAX);
        int rc = service_get_in(c, API(list_volume_protections, &list, .role = t->role), &arena);
        for (size_t i = 0; rc == 0 && i < list->n_protections; i++)
            exists |= list->protections[i]->stack && !strcmp(list->protections[i]->stack, t->stack.name);
        arena_done(&arena);
        if (!exists) return rc;
    }
    return err_set(&c->err, ERR_IO, "see conclave ps and conclave volume ls");
}

static int cleanup(struct test *t) {
    struct service_client *c = &t->client;
    Conclave__PointApi__Cancel cancel = CONCLAVE__POINT_API__CANCEL__INIT;
    cancel.has_force = cancel.force = true;
    /* This fails if the restore has just ended. */
    if (t->job) (void)service_post(c, API_BODY(cancel_volume_job, &cancel, NULL, .job = t->job), NULL);
    int rc = lease_set(t, 1);
    if (rc == 0) rc = removal_await(t);
    if (rc) stack_report("the temporary stack %s will be removed in the background: %s", t->stack.name, c->err.text);
    return rc;
}

/* ---- the command ---- */

/* Prints and records the result. Returns 0 if the test has passed, and otherwise 1. */
static int result_report(struct test *t, bool has_passed, uint64_t duration_ms) {
    struct service_client *c = &t->client;
    Conclave__RecoveryApi__TestResult result = CONCLAVE__RECOVERY_API__TEST_RESULT__INIT;
    char time[32];
    result.role = (char *)t->role;
    result.stack = (char *)t->stack.original;
    result.duration_ms = duration_ms;
    if (has_passed) {
        service_say(c, "%s: the backup test passed in %s", result.stack, duration_text((int64_t)duration_ms, time));
    } else {
        text_plain(c->err.text);
        result.error = word_format(&c->arena, "%s", c->err.text);
        stack_report("the backup test of %s failed: %s", result.stack, result.error);
    }
    if (c->o.output != OUTPUT_TABLE) print_row(&result.base);
    if (service_post(c, API_BODY(record_backup_test, &result, NULL), NULL) == 0) return !has_passed;
    stack_report("cannot record the result: %s", c->err.text);
    return 1;
}

static int prepare(struct test *t) {
    struct service_client *c = &t->client;
    uint32_t id;
    random_bytes(&id, sizeof id);
    t->stack = (struct test_stack){.original = t->stack.original,
                                   .name = word_format(&c->arena, BACKUP_TEST_PREFIX "%08" PRIx32, id),
                                   .wait_ms = t->wait_ms,
                                   .arena = &c->arena};
    t->backup_count = 0;
    t->job = NULL;
    int rc = services_read(t);
    t->stack.leader_judges = c->submits;
    return rc ? rc : backups_find(t);
}

/* Another machine may lack restic, or be unable to pull an image, which says nothing about the backup. After a failure
 * there, this clears `prefers_apart` and returns 0, and the caller repeats the test. */
static int attempt(struct test *t, uint64_t begun_ms) {
    int rc = test_stack_isolate(&t->stack, &t->client.err);
    if (rc) return rc;
    interrupt_catch();
    interrupt_catch_hangup();
    rc = lease_set(t, LEASE_MS);
    if (rc) return rc;
    stack_report("testing in the temporary stack %s", t->stack.name);
    rc = volumes_restore(t);
    if (rc == 0 && t->stack.count) rc = services_test(t);
    if (rc < 0 && t->prefers_apart && t->place != PLACE_HOME && !interrupted()) {
        if (t->place == PLACE_APART)
            stack_report("warning: the test has failed on another machine, and is repeated on the stack's own: %s",
                         t->client.err.text);
        t->prefers_apart = false;
        t->client.err = (struct err){0};
        return cleanup(t) ? 1 : 0;
    }
    rc = interrupted() ? EXIT_INTERRUPTED : result_report(t, rc == 0, clock_mono_ms() - begun_ms);
    interrupt_clear();
    return cleanup(t) && rc == 0 ? 1 : rc;
}

static int run(struct test *t) {
    const uint64_t begun_ms = clock_mono_ms();
    int rc = prepare(t);
    if (rc) return rc;
    images_note(t);
    t->prefers_apart = true;
    rc = attempt(t, begun_ms);
    if (rc || t->prefers_apart) return rc;
    rc = prepare(t);
    return rc ? rc : attempt(t, begun_ms);
}

CLI_COMMAND("backup", "test", backup_test_main, "STACK", .help = "check that a stack starts from its latest backup",
            .about = "Restores the backup into temporary volumes, and starts the services that write them, with their\n"
                     "dependencies. They have no public ports, routes, jobs, host paths, shared storage or outside "
                     "network.\nThe running stack is not affected, and everything is removed afterward.",
            .examples = "conclave backup test shop\n");
int backup_test_main(int argc, char **argv) {
    static struct test t = {.wait_ms = WAIT_DEFAULT_MS, .client.omits_rows = true};
    struct service_client *c = &t.client;
    const struct flag table[] = {OPTION_FLAGS(c->o),
                                 STACK_ROLE_FLAG(*c),
                                 {"wait", FLAG_TIME, &t.wait_ms, 1, SPEC_TIME_MAX_MS, false, "DURATION",
                                  "maximum time for the services to become healthy"},
                                 {0}};
    int rest, code;
    if (service_client_begin(c, table, argc, argv, &rest, &code)) return code;
    t.stack.original = argv[rest];
    int rc = stack_name_check(argv[rest], &c->err);
    return service_client_end(c, rc ? rc : run(&t));
}
