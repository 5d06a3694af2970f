/* SPDX-License-Identifier: Apache-2.0
 * conclave backup test restores a stack's latest backups into temporary volumes, and starts its services on them. */
#include <inttypes.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/rng.h"
#include "cli/image/words.h"
#include "cli/offsite/test_stack.h"
#include "cli/service/logs.h"
#include "cli/service/points/client.h"
#include "cli/service/stack_client.h"
#include "cli/service/stack_roles.h"
#include "cli/term/interrupt.h"
#include "cli/volume/remove.h"

#define POLL_MS         200
#define STABLE_MS       3000 /* a service without a health check is ready before it has opened its data */
#define WAIT_DEFAULT_MS 300000
#define CLEANUP_MS      60000

struct test {
    struct service_client client;
    uint64_t wait_ms;
    const char *role;
    struct test_stack stack;
    const PointRow **backups; /* one for each volume name */
    size_t backup_count;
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

/* A damaged backup is not skipped, because the test must report it. */
static int backup_add(struct test *t, const VolumeRow *volume) {
    struct service_client *c = &t->client;
    PointList *list = NULL;
    const PointRow *backup = NULL;
    for (size_t i = 0; i < t->backup_count; i++)
        if (!strcmp(t->backups[i]->volume, volume->name)) return 0;
    int rc = points_get(c, &(struct volume_query){.name = volume->name, .role = t->role}, &c->arena, &list);
    if (rc) return rc;
    for (size_t i = 0; i < list->n_points && !backup; i++)
        if (!strcmp(list->points[i]->kind, "backup")) backup = list->points[i];
    if (!backup) {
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
    if (rc) return rc;
    t->backups = array_new(t, list->n_volumes, sizeof(const PointRow *));
    for (size_t i = 0; rc == 0 && i < list->n_volumes; i++)
        if (list->volumes[i]->current && *list->volumes[i]->name != '/') rc = backup_add(t, list->volumes[i]);
    if (rc || t->backup_count) return rc;
    return err_set(&c->err, ERR_NOT_FOUND, "no volume of stack %.63s has a backup; see conclave backup status",
                   t->stack.original);
}

/* ---- the test ---- */

/* Keeps the temporary volumes out of the backups, or removes that setting again. */
static int protection_set(struct test *t, bool is_disabled) {
    Conclave__PointApi__Protections body = CONCLAVE__POINT_API__PROTECTIONS__INIT;
    Conclave__PointApi__Protection *settings = array_new(t, t->backup_count + 1, sizeof *settings);
    body.protections = array_new(t, t->backup_count + 1, sizeof(Conclave__PointApi__Protection *));
    for (size_t i = 0; i <= t->backup_count; i++) {
        conclave__point_api__protection__init(&settings[i]);
        settings[i].volume = i < t->backup_count ? test_stack_volume(&t->stack, t->backups[i]->volume) : (char *)"";
        settings[i].has_enabled = is_disabled;
        body.protections[body.n_protections++] = &settings[i];
    }
    return service_post(&t->client,
                        API_BODY(set_volume_protections, &body, NULL, .role = t->role, .source = t->stack.name), NULL);
}

/* All volumes follow the first one to its machine, because a service may mount several. */
static int volumes_restore(struct test *t) {
    struct service_client *c = &t->client;
    Conclave__PointApi__Restore body = CONCLAVE__POINT_API__RESTORE__INIT;
    for (size_t i = 0; i < t->backup_count; i++) {
        const PointRow *backup = t->backups[i];
        const Conclave__PointApi__Changed *started = NULL;
        VolumeRow *volume = NULL;
        VolumeJob *job = NULL;
        char age[32];
        body.name = test_stack_volume(&t->stack, backup->volume);
        int rc = service_post(c, API_BODY(restore_volume, &body, &started, .point = backup->id), NULL);
        if (rc == 0) rc = volume_job_await(c, started->job, 0, &job);
        if (rc == 0) rc = volume_find(c, &(struct volume_query){.name = body.name, .role = t->role}, &volume);
        if (rc < 0 && job && job->reason) (void)err_set(&c->err, rc, "%s", job->reason);
        if (rc) return rc > 0 ? rc : err_wrap(&c->err, "cannot restore %.60s", backup->volume);
        body.machine = volume->agent_id;
        service_say(c, "%s: restored backup %s, taken %s ago", backup->volume, backup->id,
                    age_text(backup->created_wall_ms, age));
    }
    return 0;
}

static int services_start(struct test *t) {
    struct service_change *changes = array_new(t, t->stack.count, sizeof *changes);
    uint64_t *versions = array_new(t, t->stack.count, sizeof *versions);
    bool together;
    for (size_t i = 0; i < t->stack.count; i++)
        changes[i] = (struct service_change){CHANGE_PUT, .put = &t->stack.services[i].put, .source = t->stack.name};
    return service_send_all(&t->client, changes, t->stack.count, versions, &together);
}

/* Returns 0 if the service is healthy, 1 if it may still become so, or an error. */
static int service_judge(struct test *t, const struct test_service *service, const ServiceView *view, bool is_overdue) {
    struct service_client *c = &t->client;
    if (!view) return err_set(&c->err, ERR_IO, "%s was removed during the test", service->put.name);
    const ServiceRow *row = view->services[0];
    bool has_failed = view->n_copies && !strcmp(view->copies[0]->status, "failed");
    bool has_finished = !strcmp(row->status, "finished");
    if (row->ready || (has_finished && !strcmp(service->original->status, "finished"))) return 0;
    if (!is_overdue && !has_finished && !has_failed) return 1;
    service_last_output(c, row, row->reason_task, stderr);
    return err_set(&c->err, ERR_IO, "%s did not become healthy on the restored data: %s", service->original->name,
                   *row->reason ? row->reason : row->status);
}

/* Returns the number of services that are not healthy yet, or an error. */
static int services_poll(struct test *t, bool is_overdue) {
    int pending = 0;
    for (size_t i = 0; i < t->stack.count; i++) {
        ServiceView *view = NULL;
        struct arena arena;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        int rc = service_look(&t->client, t->stack.services[i].put.name, &arena, &view);
        if (rc == 0) rc = service_judge(t, &t->stack.services[i], view, is_overdue);
        arena_done(&arena);
        if (rc < 0) return rc;
        pending += rc;
    }
    return pending;
}

static int services_await(struct test *t) {
    const uint64_t begun_ms = clock_mono_ms();
    for (uint64_t healthy_ms = begun_ms; clock_mono_ms() - healthy_ms < STABLE_MS;) {
        interrupt_sleep_ms(POLL_MS);
        if (interrupted()) return EXIT_INTERRUPTED;
        int pending = services_poll(t, clock_mono_ms() - begun_ms >= t->wait_ms);
        if (pending < 0) return pending;
        if (pending) healthy_ms = clock_mono_ms();
    }
    for (size_t i = 0; i < t->stack.count; i++) {
        const struct test_service *service = &t->stack.services[i];
        const Conclave__Services__Health *check = service->put.spec->health;
        service_say(&t->client, "%s: %s", service->original->name,
                    check && !check->of_image ? "healthy" : "running (the file defines no health check)");
    }
    return 0;
}

/* ---- cleanup ---- */

static int services_remove(struct test *t) {
    struct service_client *c = &t->client;
    for (size_t i = 0; i < t->stack.count; i++) {
        int rc = service_post(c, API(delete_service, NULL, .name = t->stack.services[i].put.name), NULL);
        if (rc && rc != ERR_NOT_FOUND) return rc;
    }
    for (uint64_t end_ms = clock_mono_ms() + CLEANUP_MS; clock_mono_ms() < end_ms; interrupt_sleep_ms(POLL_MS)) {
        ServiceView *left = NULL;
        int rc = services_of_source(c, t->stack.name, &left);
        if (rc) return rc;
        if (left->n_services) continue;
        rc = service_post(c, API(purge_stack, NULL, .name = t->stack.name, .role = t->role), NULL);
        return rc == ERR_NOT_FOUND ? 0 : rc;
    }
    return err_set(&c->err, ERR_IO, "its services have not stopped");
}

static int volume_purge(struct service_client *c, const VolumeRow *volume) {
    Conclave__PointApi__Cancel cancel = CONCLAVE__POINT_API__CANCEL__INIT;
    Conclave__Catalog__VolumeChanged *changed = NULL;
    int rc = 0;
    cancel.has_force = cancel.force = true;
    if (volume->restore_job)
        rc = service_post(c, API_BODY(cancel_volume_job, &cancel, NULL, .job = volume->restore_job), NULL);
    if (rc == 0)
        rc = volume_send(c, volume, API_delete_volume, &(struct volume_body){.purge = true}, &changed, &c->sent);
    if (rc == 0) rc = volume_removal_await(c, volume);
    if (rc > 0) return err_set(&c->err, ERR_IO, "%.64s has not deleted %.100s yet", volume->machine, volume->name);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Only volumes of this test begin with its random name. */
static int cleanup(struct test *t) {
    struct service_client *c = &t->client;
    VolumeList *list = NULL;
    int rc = services_remove(t);
    if (rc == 0) rc = volumes_get(c, &(struct volume_query){.role = t->role}, &c->arena, &list);
    for (size_t i = 0; rc == 0 && i < list->n_volumes; i++)
        if (!strncmp(list->volumes[i]->name, t->stack.name, strlen(t->stack.name)))
            rc = volume_purge(c, list->volumes[i]);
    if (rc == 0) rc = protection_set(t, false);
    if (rc) stack_report("cannot remove the temporary stack %s and its volumes: %s", t->stack.name, c->err.text);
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

static int run(struct test *t) {
    const uint64_t begun_ms = clock_mono_ms();
    int rc = services_read(t);
    if (rc == 0) rc = backups_find(t);
    if (rc == 0) rc = test_stack_isolate(&t->stack, &t->client.err);
    if (rc) return rc;
    interrupt_catch();
    interrupt_catch_hangup();
    rc = protection_set(t, true);
    if (rc) return rc;
    stack_report("testing in the temporary stack %s", t->stack.name);
    rc = volumes_restore(t);
    if (rc == 0 && t->stack.count) rc = services_start(t);
    if (rc == 0 && t->stack.count) rc = services_await(t);
    rc = interrupted() ? EXIT_INTERRUPTED : result_report(t, rc == 0, clock_mono_ms() - begun_ms);
    interrupt_clear();
    return cleanup(t) && rc == 0 ? 1 : rc;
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
    uint32_t id;
    int rest, code;
    if (service_client_begin(c, table, argc, argv, &rest, &code)) return code;
    random_bytes(&id, sizeof id);
    t.stack = (struct test_stack){
        .original = argv[rest], .name = word_format(&c->arena, "backup-test-%08" PRIx32, id), .arena = &c->arena};
    int rc = stack_name_check(argv[rest], &c->err);
    return service_client_end(c, rc ? rc : run(&t));
}
