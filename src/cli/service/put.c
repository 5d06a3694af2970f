/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/put.h"

#include "base/rng.h"
#include "cli/service/app_files.h"
#include "cli/service/deployment.h"
#include "cli/service/derived_keys.h"
#include "cli/service/git_origin.h"
#include "cli/service/names.h"
#include "cli/service/namesakes.h"
#include "cli/service/notes/note_filter.h"
#include "cli/service/replicated_keys.h"
#include "cli/service/restarts.h"
#include "cli/service/notes/path_notes.h"
#include "cli/service/role_hints.h"
#include "cli/service/stack_cluster.h"
#include "cli/term/print.h"
#include "services/spec/spec_defaults.h"
#include "services/spec/spec_subpaths.h"

static bool settled_differs(struct service_client *c, struct compose_service *service, const ServiceView *before,
                            struct buf *ret) {
    host_paths_settle(c, service, before);
    if (!before) {
        if (!service->spec->user && !service->spec->image) service->spec->user = (char *)options_user();
        return compose_diff(NULL, service, c->show_values, ret) > 0;
    }
    const struct compose_service old = service_wanted(before);
    if (!service->spec->user && !service->spec->image)
        service->spec->user = old.spec->image ? (char *)options_user() : old.spec->user;
    app_choices_keep(service->spec, old.spec);
    derived_keys_keep(c, service, before);
    spec_defaults_settle(service->spec, old.spec, SPEC_DEFAULTS_LEVEL);
    restarts_keep(c, service, before);
    replicated_sizes_keep(c, service, before);
    if (!service->role) service->role = old.role;
    if (!service->has_count && !service->spec->schedule) service->has_count = old.has_count, service->count = old.count;
    if (compose_diff(&old, service, c->show_values, ret) > 0) return true;
    host_paths_unchanged_note(c, service, before);
    if (spec_names_lack(old.spec))
        service_note(c, "%s: %s until the service is next updated at feature level %d", service->name,
                     spec_names_lack(old.spec), SPEC_DOCKER_NAMES_LEVEL);
    return false;
}

/* Returns whether the masters must be told x-exclusive: false. Otherwise it is left out, for older masters. */
static bool exclusive_settle(const struct service_client *c, const struct compose_service *service,
                             const ServiceView *before) {
    const Conclave__Services__Spec *stored = before ? service_wanted(before).spec : NULL;
    bool was_exclusive = stored && stored->exclusive;
    if (was_exclusive && !service->spec->has_exclusive)
        service_note(c, "%s: the service remains exclusive unless you set x-exclusive: false", service->name);
    spec_exclusive_settle(service->spec, stored);
    return was_exclusive && !service->spec->exclusive;
}

/* The masters keep a service confined unless they are told otherwise, and store no x-confined: false. */
bool service_compare(struct service_client *c, struct compose_service *service, const ServiceView *before,
                     struct buf *ret) {
    corrections_defer(c, service, before);
    Conclave__Services__Spec *spec = service->spec;
    bool was_confined = before && service_wanted(before).spec->confined, stated = spec->has_confined;
    if (before && !stated) spec->confined = was_confined;
    if (before && (!stated || !was_confined)) spec->has_confined = spec->confined;
    replicated_keys_settle(c, service, before);
    bool ends_exclusive = exclusive_settle(c, service, before);
    bool differs = settled_differs(c, service, before, ret);
    spec->has_exclusive |= ends_exclusive;
    spec->has_confined |= stated;
    if (before && service_wanted(before).spec->n_subpaths && !spec->n_subpaths) {
        static char *none[] = {(char *)SUBPATHS_NONE};
        spec->subpaths = none;
        spec->n_subpaths = 1;
    }
    return differs;
}

static int put_and_wait(struct service_put *p, const struct compose_service *service, const ServiceView *before) {
    struct awaited awaited = {.name = service->name};
    int rc = service_send(&p->client, &(struct service_change){CHANGE_PUT, before, .put = service}, &awaited.version);
    if (rc) return rc;
    if (p->name || p->client.o.output != OUTPUT_TABLE) return service_wait(&p->client, &p->waiting, &awaited, 1);
    printf("%s\n", service->name); /* alone on stdout, for scripts */
    fprintf(stderr,
            "conclave: follow the output with conclave logs %s -f, or remove the service with conclave down %s\n",
            service->name, service->name);
    return 0;
}

/* The same command may be repeated, but a name that happens to be taken does not replace a service. */
static int taken_check(struct service_client *c, struct compose_service *service, const ServiceView *before) {
    struct buf changes;
    if (before && !strcmp(before->services[0]->status, "removing"))
        return err_set(&c->err, ERR_EXISTS, "%s is being removed; try again after its copies have stopped",
                       service->name);
    if (before && service->role && strcmp(service->role, before->services[0]->role) != 0)
        return err_set(&c->err, ERR_EXISTS, "%s already exists in role %.80s; remove it first with conclave down NAME",
                       service->name, before->services[0]->role);
    buf_init(&changes, COMPOSE_FILE_MAX);
    bool differs = service_compare(c, service, before, &changes) && before;
    if (differs) service_say(c, "%s would change:", service->name);
    if (differs) service_say_lines(c, &changes);
    buf_done(&changes);
    if (differs)
        return err_set(&c->err, ERR_EXISTS,
                       "%s already exists; change it with conclave update, or remove it with conclave down NAME",
                       service->name);
    if (before && service->spec->schedule && !service->spec->schedule->cron)
        return err_set(&c->err, ERR_EXISTS, "%s already exists; to run it again, use conclave job run %s",
                       service->name, service->name);
    return 0;
}

int service_make(struct service_put *p, bool job) {
    struct service_client *c = &p->client;
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Services__Schedule schedule = CONCLAVE__SERVICES__SCHEDULE__INIT;
    ServiceView *before = NULL;
    char generated[16];
    uint32_t random;
    random_bytes(&random, sizeof random);
    (void)snprintf(generated, sizeof generated, "run-%08x", random);
    struct compose_service service = {.name = p->name ? p->name : generated, .spec = &spec};
    if (job) spec.schedule = &schedule;
    int rc = service_name_check(service.name, &c->err);
    if (rc == 0) rc = service_flags_apply(&p->flags, &service, &c->arena, &c->err);
    if (rc == 0 && schedule.cron && !p->name) rc = err_set(&c->err, ERR_INVALID, "--cron requires --name");
    if (rc) return usage_error(&c->err);
    if (!p->name && !spec.image) rc = service_as_program_check(c, p->flags.words, p->flags.word_count, true);
    if (rc == 0) rc = service_look(c, service.name, &c->arena, &before);
    if (rc == 0) rc = taken_check(c, &service, before);
    if (rc == 0 && !before) role_new_report(&c->o, service.role, false);
    return rc ? rc : put_and_wait(p, &service, before);
}

/* ---- job run ---- */

static bool flags_given(const struct service_flags *flags) {
    return service_flags_first(flags) || resources_asked_any(&flags->resources);
}

static int job_trigger(struct service_put *p, const char *name) {
    struct service_client *c = &p->client;
    ServiceView *view = NULL;
    uint64_t version;
    if (flags_given(&p->flags) || p->name || p->flags.word_count > 1)
        return err_set(
            &c->err, ERR_INVALID,
            "to create a job, pass --name before the command; to change an existing job, use conclave update");
    int rc = service_need(c, name, &view);
    if (rc == 0) rc = repository_check_service(c, view);
    if (rc == 0) rc = service_send(c, &(struct service_change){CHANGE_RUN, .before = view}, &version);
    if (rc == 0) rc = service_need(c, name = view->services[0]->name, &view);
    if (rc || !view->n_copies || !view->copies[0]->run) return rc;
    const Conclave__Catalog__Run *run = view->copies[0]->run;
    if (c->o.output != OUTPUT_TABLE) print_row(&view->copies[0]->base);
    if (!strcmp(run->result, "skipped"))
        return err_set(&c->err, ERR_BUSY, "%s: the run was skipped because a previous run is still active", name);
    service_say(c, "%s: run %s is accepted; conclave logs %s -f shows its output", name, run->label, name);
    return 0;
}

CLI_COMMAND("job", "run", job_run_main, "[COMMAND|JOB [ARG...]]", .help = "create a scheduled job, or run a job now",
            .about = "To create a job, specify --name, --cron and a command. To run an existing job now, specify only "
                     "its name.\nconclave logs, update, stop and down also work with jobs.",
            .like = "cron schedule",
            .examples = "conclave job run --name nightly --cron '0 3 * * *' /usr/local/bin/backup\n"
                        "conclave job run nightly\n");
int job_run_main(int argc, char **argv) {
    static struct service_put p;
    struct flag table[FLAGS_MAX] = {
        OPTION_FLAGS(p.client.o),
        {"name", FLAG_STRING, &p.name, 0, 0, false, "NAME", "name of the job to create"},
        {"detach,d", FLAG_ABSENT, .help = "this flag is not needed; job run always returns without waiting"},
    };
    int rest, code;
    service_flags_add(&p.flags, FOR_JOB, table);
    /* Flags may follow the name of a job, although none follow a command. So such a name is moved to the end. */
    char *job = argc > 2 && argv[2][0] == '-' && service_name_check(argv[1], NULL) == 0 ? argv[1] : NULL;
    if (job) memmove(argv + 1, argv + 2, (size_t)(argc - 2) * sizeof *argv);
    if (job) argv[argc - 1] = job;
    if (service_client_begin(&p.client, table, argc, argv, &rest, &code)) return code;
    p.flags.words = argv + rest;
    p.flags.word_count = (size_t)(argc - rest);
    if (p.name && !p.flags.word_count && !flags_given(&p.flags)) {
        (void)err_set(&p.client.err, ERR_INVALID,
                      "a new job requires a command; to run an existing job now, use conclave job run %.64s", p.name);
        return usage_error(&p.client.err);
    }
    if (!p.name && p.flags.word_count == 1 && service_name_check(argv[rest], NULL) == 0) job = argv[rest];
    return service_client_end(&p.client, job ? job_trigger(&p, job) : service_make(&p, true));
}

/* ---- update ---- */

static int update(struct service_put *p) {
    struct service_client *c = &p->client;
    ServiceView *before = NULL;
    struct buf changes;
    if (!p->flags.word_count && !flags_given(&p->flags)) {
        (void)err_set(&c->err, ERR_INVALID, "nothing to update; specify a new command or at least one flag");
        return usage_error(&c->err);
    }
    int rc = service_need_own(c, p->name, NULL, &before);
    if (rc == 0) rc = order_begin(c);
    if (rc) return rc;
    static struct api_args ordered;
    ordered.ticket = c->ticket;
    if (c->ticket) c->deployment = &ordered;
    p->name = before->services[0]->name;
    struct compose_service service = service_wanted(before);
    const char *json = service_json(c, &service);
    rc = compose_body_read(json, strlen(json), &c->arena, &service, &c->err); /* makes a copy that flags may change */
    if (rc) return rc;
    service.name = p->name;
    if (service_flags_apply(&p->flags, &service, &c->arena, &c->err)) return usage_error(&c->err);
    buf_init(&changes, COMPOSE_FILE_MAX);
    bool pull = service_flags_last(&p->flags, "image") && service_can_pull(before, service.spec->image);
    bool differs = service_compare(c, &service, before, &changes);
    if (pull) (void)buf_printf(&changes, PULL_LINE, service.spec->image);
    struct awaited awaited = {.name = p->name};
    rc = service_send(c, &(struct service_change){CHANGE_PUT, before, .put = &service, .pull = pull}, &awaited.version);
    if (rc == 0) service_say(c, "%s: %s", p->name, differs || pull ? "update" : "unchanged");
    if (rc == 0) service_say_lines(c, &changes); /* what is refused is not shown as a change */
    buf_done(&changes);
    return rc ? rc : service_wait(c, &p->waiting, &awaited, 1);
}

CLI_COMMAND("update", NULL, update_main, "SERVICE [COMMAND...]", .help = "update a service or job, one copy at a time",
            .about = "Flags must come before the command. Settings that you do not specify are unchanged. --env and "
                     "--label add\nto the existing values; --port, --volume and --constraint replace them.\nIf the new "
                     "version fails, the command exits with 1 and a running service is rolled back automatically.",
            .like = "edit",
            .examples = "conclave update web --image nginx:1.27\n"
                        "conclave update web --env LOG_LEVEL=debug\n");
int update_main(int argc, char **argv) {
    static struct service_put p;
    struct flag table[FLAGS_MAX] = {
        OPTION_FLAGS(p.client.o),
        WAITING_FLAGS(p.waiting),
        SHOW_VALUES_FLAG(p.client),
        {"command", FLAG_ABSENT, .help = "pass the new command as the last argument: conclave update web 'COMMAND'"},
        {"force", FLAG_ABSENT, .help = "to recreate the copies of an unchanged service, use conclave restart"},
        {"pull", FLAG_ABSENT, .help = "to resolve the image tag again, use --image or conclave restart"},
        {"env-rm", FLAG_ABSENT, .help = "to remove an environment variable, use --unset environment.NAME"},
    };
    int rest, code;
    service_flags_add(&p.flags, FOR_SERVICE | FOR_JOB | FOR_UPDATE, table);
    if (service_client_begin(&p.client, table, argc, argv, &rest, &code)) return code;
    p.name = argv[rest];
    p.flags.words = argv + rest + 1;
    p.flags.word_count = (size_t)(argc - rest - 1);
    return service_client_end(&p.client, update(&p));
}
