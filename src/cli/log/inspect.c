/* SPDX-License-Identifier: Apache-2.0
 * conclave inspect prints a service as a file for conclave up, as it is now or as it was at a position of the log. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "cli/log/replay.h"
#include "cli/service/project.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/services/services.h"
#include "wire/container_values.h"

static int definition_print(struct service_client *c, const struct compose_service *service, const char *source) {
    struct buf file;
    if (c->o.output != OUTPUT_TABLE) {
        printf("%s\n", service_json(c, service));
        return 0;
    }
    buf_init(&file, COMPOSE_FILE_MAX);
    int rc = compose_file_print(service, source, &file);
    if (rc == 0) (void)fwrite(file.data, 1, file.len, stdout);
    buf_done(&file);
    return rc ? err_set(&c->err, rc, "%s is too large to print", service->name) : 0;
}

static int inspect_current(struct service_client *c, const char *name) {
    ServiceView *view = NULL;
    int rc = service_need_of(c, name, &view);
    if (rc) return rc;
    const struct compose_service service = service_wanted(view);
    if (service_version(view, view->services[0]->version)->environment_hidden)
        (void)fprintf(stderr,
                      "conclave: the environment variables of %s are hidden because you lack the run permission\n",
                      service.name);
    return definition_print(c, &service, view->services[0]->source);
}

/* Returns the stack that -p or the Compose file in the current directory selects, or NULL. */
static const char *selected_stack(struct service_client *c) {
    if (c->stack || !project_usual_file()) return c->stack;
    struct project *project = calloc(1, sizeof *project);
    CHECK(project);
    project->client = c;
    project_read_stack_name(project);
    const char *name = project->stack.name;
    const char *copy = name ? arena_strndup(&c->arena, name, strlen(name)) : NULL;
    project_done(project);
    free(project);
    return copy;
}

static bool same_name(const char *a, const char *b) {
    return a && b && !strcmp(a, b);
}

/* Prefers a service of the selected stack, then the full name, then the only stack that has such a service. */
static int earlier_service_find(struct service_client *c, const struct replay *r, const char *name,
                                const struct service **ret) {
    const char *stack = selected_stack(c);
    const struct service *exact = NULL, *in_stack = NULL, *in_other_stack = NULL;
    for (const struct service *s = NULL; (s = state_service_next(r->state, s ? s->number : 0));) {
        const Conclave__Services__Spec *spec = state_version(r->state, s->version)->parsed;
        if (!service_role_meant(c, service_role(r->state, s))) continue;
        if (c->stack && !same_name(spec->stack, c->stack)) continue;
        if (!strcmp(s->name, name)) exact = s;
        if (!same_name(spec->stack_service, name)) continue;
        if (same_name(spec->stack, stack)) {
            *ret = s;
            return 0;
        }
        in_other_stack = in_stack;
        in_stack = s;
    }
    if (!exact && in_other_stack)
        return err_set(&c->err, ERR_EXISTS, "%.60s existed in multiple stacks; specify %s or %s", name,
                       in_other_stack->name, in_stack->name);
    if (!exact && !in_stack)
        return err_set(&c->err, ERR_NOT_FOUND,
                       "service or job %.60s did not exist at log entry %" PRIu64
                       "; to see when it was created or removed, run conclave events --from 7d --type service",
                       name, r->index);
    *ret = exact ? exact : in_stack;
    return 0;
}

/* The tag may have moved since, so only the digest identifies the build that the version ran. */
static char *pinned_image(struct service_client *c, const struct version *version) {
    char *image = version->parsed->image;
    if (!*version->digest || !image_name_moves(image)) return image;
    if (image_disk_path(image)) {
        (void)fprintf(stderr, "conclave: warning: the file cannot pin an image on disk; check that %s is still %s\n",
                      image, version->digest);
        return image;
    }
    size_t size = strlen(image) + 1 + IMAGE_DIGEST_TEXT;
    char *pinned = arena_alloc(&c->arena, size);
    CHECK(pinned);
    (void)snprintf(pinned, size, "%s@%s", image, version->digest);
    return pinned;
}

/* Version numbers start again when a secret is deleted and set again, so x-version may now select another value. */
static void deleted_secrets_warn(const struct replay *earlier, const struct compose_service *service) {
    const Conclave__Services__SecretUse *use;
    struct replay latest = {0};
    struct err err = {0};
    if (!spec_secret(service->spec, 0)) return;
    int rc = replay_at(earlier->source, NULL, &latest, &err);
    if (rc) (void)fprintf(stderr, "conclave: warning: cannot check for deleted secrets and configs: %s\n", err.text);
    for (size_t i = 0; rc == 0 && (use = spec_secret(service->spec, i)); i++) {
        const struct secret *then = state_secret(earlier->state, service->role, use->name, use->version);
        const struct secret *now = state_secret(latest.state, service->role, use->name, use->version);
        if (then && now && then->number == now->number) continue;
        const char *next = "set it again, and remove its x-version from the file";
        if (now)
            next = "the file selects a value that was set later, so check that value before you deploy";
        else if (then && then->of_file)
            next = "to supply it again, run conclave up with the original Compose file";
        (void)fprintf(stderr, "conclave: warning: the earlier value of %s %s was deleted; %s\n",
                      i < service->spec->n_secrets ? "secret" : "config", use->name, next);
    }
    replay_done(&latest);
}

static int inspect_earlier(struct service_client *c, const char *index, const char *name) {
    struct log_source *source = NULL;
    struct replay replay = {0};
    const struct service *s = NULL;
    struct moment at;
    int rc = moment_parse(index, clock_wall_ms(), &at, &c->err);
    if (rc == 0) rc = replay_at_moment(&c->o, &at, &source, &replay, &c->err);
    if (rc == 0) rc = earlier_service_find(c, &replay, name, &s);
    if (rc == 0 && s) {
        const struct version *version = state_version(replay.state, s->version);
        Conclave__Services__Spec spec = *version->parsed;
        spec.image = pinned_image(c, version);
        const struct compose_service service = {s->name, service_role(replay.state, s), !s->job, s->count,
                                                .spec = &spec};
        rc = definition_print(c, &service, *s->source ? s->source : NULL);
        /* An offline log may be outdated, or may end with a command that crashes the replay. */
        if (rc == 0 && !c->o.data_dir && !c->o.export_file) deleted_secrets_warn(&replay, &service);
    }
    replay_done(&replay);
    log_source_close(source);
    return rc;
}

CLI_COMMAND("inspect", NULL, inspect_main, "SERVICE",
            .help = "print a service definition in the format used by conclave up",
            .about = "With --index, the definition is read from the log, so the service may have been changed or "
                     "removed since. This requires the admin permission.",
            .examples = "conclave inspect web > web.yaml\nconclave inspect --index 2h web > web.yaml\n");
int inspect_main(int argc, char **argv) {
    struct service_client c = {.shows_only = true};
    const char *index = NULL;
    const struct flag table[] = {
        OPTION_FLAGS(c.o),
        STACK_FLAG(c, "project-name,p"),
        STACK_ROLE_FLAG(c),
        {"index", FLAG_STRING, &index, 1, 64, false, "MOMENT",
         "print the service as of a log position (INDEX[.N]), a UTC time, or a relative time such as 3d"},
        LOG_SOURCE_FLAGS(c.o),
        {0}};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    if (!index && (c.o.data_dir || c.o.export_file)) index = "now";
    return service_client_end(&c, index ? inspect_earlier(&c, index, argv[rest]) : inspect_current(&c, argv[rest]));
}
