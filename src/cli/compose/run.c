/* SPDX-License-Identifier: Apache-2.0
 * conclave compose run deploys the dependencies of a service, and runs its definition from the files as a one-off job.
 * The service itself is not deployed or changed. */
#include <limits.h>
#include <stdlib.h>

#include "base/check.h"
#include "cli/compose/containers.h"
#include "cli/compose/image_policy.h"
#include "cli/compose/listing.h"
#include "cli/compose/local_edits.h"
#include "cli/compose/session.h"
#include "cli/compose/up.h"
#include "cli/image/builder.h"
#include "cli/service/deployment.h"
#include "cli/service/names.h"
#include "cli/service/notes/note_filter.h"
#include "cli/service/orphans.h"
#include "cli/service/put.h"
#include "cli/service/stack_values.h"
#include "cli/service/volume_find.h"
#include "cli/task/stack_run.h"
#include "services/body/words.h"
#include "services/compose/extras.h"

struct compose_run {
    struct compose c;
    struct stack_run job;
    struct session_flags session;
    struct image_builds images;
    struct stack_extras extras;
    struct flag_list volumes, published, labels, cap_add, cap_drop, env_files;
    const char *entrypoint, *name, *pull, *builder;
    bool build, quiet, no_deps, remove, remove_orphans, service_ports, use_aliases;
    bool write_stated; /* --write=VALUE overrides x-run-write */
};

static struct stack_texts texts_of(const struct flag_list *list) {
    return (struct stack_texts){list->items, list->count};
}

/* Scripts write -v "$PWD/x:/x" for a local path. In a stack, an absolute path would be one on the agent. */
static const char *mount_localize(struct arena *arena, const char *mount, const char *directory) {
    size_t len = directory ? strlen(directory) : 0;
    if (len < 2 || !strchr(mount, ':') || strncmp(mount, directory, len) != 0 || !strchr("/:", mount[len]))
        return mount;
    return listing_text(arena, ".%s", mount + len);
}

static bool is_writable_path(const char *mount) {
    return strchr(mount, ':') && strchr("./~", *mount) && spec_volume_writes(mount);
}

static void mounts_localize(struct compose_run *r) {
    char real[PATH_MAX], *logical = get_current_dir_name();
    struct arena *arena = &r->c.client.arena;
    for (size_t i = 0; i < r->volumes.count; i++) {
        const char *mount =
            mount_localize(arena, mount_localize(arena, r->volumes.items[i], logical), getcwd(real, sizeof real));
        if (is_writable_path(mount))
            service_warn("-v %s %s, so files that the command writes there do not appear on this machine",
                         r->volumes.items[i], *mount == '/' ? "is a path on the agent" : "is uploaded to the cluster");
        r->volumes.items[i] = mount;
    }
    free(logical);
}

/* Returns the volume or host path, as SOURCE:TARGET, that a -v flag has become. It is NULL for an uploaded file. */
static const char *volume_of_flag(const Conclave__Services__Spec *spec, const char *mount) {
    const char *target = strchr(mount, ':') + 1;
    size_t len = strcspn(target, ":");
    while (len > 1 && target[len - 1] == '/')
        len--;
    for (size_t i = 0; i < spec->n_volumes; i++) {
        const char *own = strchr(spec->volumes[i], ':') + 1;
        if (strlen(own) == len && !strncmp(own, target, len)) return spec->volumes[i];
    }
    return NULL;
}

/* This follows the command's output, so that nobody takes exit status 0 to mean that a backup is on this machine. */
static void written_paths_report(const struct compose_run *r, const Conclave__Services__Spec *spec) {
    for (size_t i = 0; i < r->volumes.count; i++) {
        const char *volume = is_writable_path(r->volumes.items[i]) ? volume_of_flag(spec, r->volumes.items[i]) : NULL;
        if (!volume) continue;
        int len = (int)strcspn(volume, ":");
        if (*volume == '/')
            service_warn("files written to %s are in %.*s on the agent that ran the command; to get data onto this "
                         "machine, write it to stdout, or use conclave compose cp or conclave volume save",
                         volume + len + 1, len, volume);
        else
            service_warn("files written to %s are in the cluster; download them with conclave volume save %.*s FILE, "
                         "or write to stdout or use conclave compose cp instead",
                         volume + len + 1, len, volume);
    }
}

static int request_fill(struct compose_run *r) {
    struct service_client *client = &r->c.client;
    Conclave__Catalog__OneOff *a = &r->job.asked;
    static char *no_entrypoint[] = {(char *)""};
    const char *rest;
    if (r->service_ports && r->published.count)
        return err_set(&client->err, ERR_INVALID, "--service-ports and --publish cannot be combined");
    if (r->entrypoint &&
        words_read_quoted(r->entrypoint, &client->arena, &a->entrypoint, &a->n_entrypoint, &rest, &client->err))
        return err_wrap(&client->err, "--entrypoint");
    if (r->entrypoint && !a->n_entrypoint) {
        a->entrypoint = no_entrypoint;
        a->n_entrypoint = 1;
    }
    a->labels = arena_alloc(&client->arena, r->labels.count * sizeof *a->labels);
    CHECK(a->labels);
    for (; a->n_labels < r->labels.count; a->n_labels++) {
        const char *label = r->labels.items[a->n_labels];
        a->labels[a->n_labels] = listing_text(&client->arena, "%.*s", (int)strcspn(label, "="), label);
    }
    r->job.wish = session_wish(&r->session);
    a->command = (char **)r->c.operands.items + 1;
    a->n_command = r->c.operands.count - 1;
    a->user = (char *)r->job.wish.user;
    a->working_dir = (char *)r->job.wish.workdir;
    a->name = (char *)r->name;
    a->has_publish = a->publish = r->service_ports || r->published.count;
    a->has_use_aliases = a->use_aliases = r->use_aliases;
    a->has_detached = a->detached = r->session.detach;
    a->has_kept = a->kept = r->session.detach && !r->remove;
    return 0;
}

static int name_check(struct compose *c, const char *name) {
    struct containers all;
    int rc =
        containers_find(c, (struct stack_texts){0}, DEPLOYED_ORPHANS | DEPLOYED_DISABLED | DEPLOYED_ONE_OFFS, &all);
    for (size_t i = 0; rc == 0 && i < all.count; i++)
        if (!strcmp(all.items[i].name, name))
            rc = err_set(&c->client.err, ERR_EXISTS,
                         "the container name %.64s is in use; choose another, or run conclave down %s", name,
                         all.items[i].service->name);
    return rc;
}

static int orphans_end(struct compose *c) {
    struct orphans orphans = {0};
    int rc = orphans_plan(&c->project, NULL, 0, true, &orphans);
    return rc || c->dry_run || !orphans.before.count
               ? rc
               : orphans_remove(&c->project, &(struct waiting){0}, &orphans.before);
}

static bool is_below_mount(const Conclave__Services__Spec *spec, const char *path) {
    bool found = false;
    for (size_t i = 0; i < spec->n_volumes; i++)
        found |= mount_is_below(path, strchr(spec->volumes[i], ':') + 1);
    for (size_t i = 0; i < spec->n_configs; i++)
        found |= mount_is_below(path, spec->configs[i]->target);
    return found;
}

static void text_remove(char **texts, size_t *count, const char *text) {
    size_t kept = 0;
    for (size_t i = 0; i < *count; i++)
        if (strcmp(texts[i], text) != 0) texts[kept++] = texts[i];
    *count = kept;
}

static bool cluster_nests_mounts(struct service_client *client) {
    VolumeList *list = NULL;
    return volumes_get(client, &(struct volume_query){.name = client->stack}, &client->arena, &list) == 0 &&
           list->subpaths;
}

/* As in Compose, the container gets temporary volumes in place of the service's anonymous ones. Below feature level 4,
 * a mount above a temporary volume would hide it, so such a volume remains that of the service. */
static void anonymous_volumes_replace(struct service_client *client, Conclave__Services__Spec *spec) {
    struct arena *arena = &client->arena;
    char **parameters = arena_alloc(arena, (spec->n_parameters + spec->n_volumes) * sizeof *parameters);
    CHECK(parameters);
    for (size_t i = 0; i < spec->n_parameters; i++)
        parameters[i] = spec->parameters[i];
    spec->parameters = parameters;
    for (size_t i = spec->n_volumes; spec->image && i-- > 0;) {
        const char *mount = spec->volumes[i], *path = strchr(mount, ':') + 1;
        char name[VOLUME_NAME_MAX + 1];
        spec_anonymous_volume(spec->stack, spec->stack_service, path, strlen(path), name);
        if (strcmp(mount, listing_text(arena, "%s:%s", name, path)) != 0) continue;
        if (is_below_mount(spec, path) && !cluster_nests_mounts(client)) continue;
        text_remove(spec->volumes, &spec->n_volumes, mount);
        text_remove(spec->per_copy, &spec->n_per_copy, name);
        text_remove(spec->no_copy, &spec->n_no_copy, name);
        parameters[spec->n_parameters++] = listing_text(arena, "volume=%s", path);
    }
}

/* Provides the service's image and files, and adds its definition to the request. */
static int service_prepare(struct compose_run *r, struct compose_service *service, struct values_plan *values) {
    struct service_client *client = &r->c.client;
    const struct project *project = &r->c.project;
    Conclave__Catalog__OneOff *a = &r->job.asked;
    ServiceView *deployed = NULL;
    struct buf changes;
    service->has_count = false;
    r->job.writes_by_default = !r->write_stated && !r->job.write && service->run_write;
    r->job.write |= r->job.writes_by_default;
    int rc = service_look(client, service->name, &client->arena, &deployed);
    if (rc == 0) rc = service_source_check(client, deployed, project->source, "use another project name with -p");
    if (rc == 0 && !r->c.dry_run) rc = order_begin(client);
    if (rc == 0) rc = image_builds_run(client, &r->images, &service, 1);
    if (rc == 0) rc = values_plan(client, values, &project->stack, service, deployed);
    r->job.writable_mounts = stack_run_writable_mounts(service->spec);
    if (rc == 0) rc = local_edits_mount(&r->c, values, r->job.write, service->spec);
    if (rc || r->c.dry_run) return rc;
    buf_init(&changes, COMPOSE_FILE_MAX);
    (void)service_compare(client, service, deployed, &changes);
    buf_done(&changes);
    /* Anonymous volumes stay writable, but are no longer counted in the job. */
    size_t with_anonymous = stack_run_writable_mounts(service->spec);
    anonymous_volumes_replace(client, service->spec);
    r->job.writable_mounts -= with_anonymous - stack_run_writable_mounts(service->spec);
    a->definition = (char *)service_json(client, service);
    a->source = (char *)project->source;
    a->digest = (char *)service->digest;
    a->has_pull = a->pull = service->pull != 0;
    a->has_ticket = client->ticket != 0;
    a->ticket = client->ticket;
    if (!service->role) service->role = deployed ? deployed->services[0]->role : "*";
    return values_apply(client, values);
}

/* The files are read again with the flags only now, so that a flag cannot change a dependency. */
static int service_run(struct compose_run *r, const char *key) {
    struct compose *c = &r->c;
    mounts_localize(r);
    r->extras.overlay = (struct stack_overlay){key,
                                               texts_of(&r->volumes),
                                               texts_of(&r->published),
                                               texts_of(&r->labels),
                                               texts_of(&r->cap_add),
                                               texts_of(&r->cap_drop),
                                               texts_of(&r->env_files)};
    c->project.extras = &r->extras;
    int rc = compose_load(c, (struct stack_texts){&key, 1});
    if (rc) return rc;
    struct compose_service *service = c->project.file.services, *end = service + c->project.file.count;
    while (service < end && strcmp(service->spec->stack_service, key) != 0)
        service++;
    if (service == end) return err_set(&c->client.err, ERR_NOT_FOUND, "no such service: %.64s", key);
    struct values_plan values = {0};
    rc = service_prepare(r, service, &values);
    if (rc) values_withdraw(&c->client, &values);
    if (rc || c->dry_run) return rc;
    rc = stack_run(&r->job, &c->project, service);
    if (rc) values_withdraw(&c->client, &values);
    if (rc == 0 && r->session.detach) puts(r->job.job);
    if (rc == 0) written_paths_report(r, service->spec);
    return rc < 0 ? EXIT_FAILURE : rc;
}

static int run(struct compose_run *r) {
    struct compose *c = &r->c;
    const char *key = c->operands.items[0];
    int rc = request_fill(r);
    if (rc == 0) rc = compose_image_policy(c, r->build, false, r->pull, r->quiet, &r->images);
    if (r->builder) r->images.builder = r->builder;
    r->images.plan_only = c->dry_run;
    if (rc == 0 && r->name) rc = name_check(c, r->name);
    if (rc == 0) rc = compose_load(c, (struct stack_texts){&key, 1});
    if (rc == 0) rc = compose_repository_check(c);
    if (rc == 0 && r->remove_orphans) rc = orphans_end(c);
    if (rc == 0 && !r->no_deps) rc = compose_dependencies_up(c, key, &r->images);
    return rc ? rc : service_run(r, key);
}

CLI_COMMAND("compose", "run", compose_run_main, "SERVICE [COMMAND...]",
            .help = "run a one-off command in a new container");
int compose_run_main(int argc, char **argv) {
    struct compose_run r = {.job = {.client = &r.c.client, .asked = CONCLAVE__CATALOG__ONE_OFF__INIT, .argc = argc},
                            .session = SESSION_DEFAULTS};
    const struct flag table[] = {
        SESSION_FLAGS(r.session, r.job.env),
        COMPOSE_SWITCH("build", r.build, "build images even if they exist"),
        COMPOSE_LIST("cap-add", r.cap_add, "CAPABILITY", "add a Linux capability"),
        COMPOSE_LIST("cap-drop", r.cap_drop, "CAPABILITY", "drop a Linux capability"),
        COMPOSE_TEXT("entrypoint", r.entrypoint, "LINE", "override the entrypoint; an empty value clears it"),
        COMPOSE_LIST("env-from-file", r.env_files, "FILE", "set environment variables from a file"),
        COMPOSE_LIST("label,l", r.labels, "KEY=VALUE", "set a label"),
        COMPOSE_TEXT("name", r.name, "NAME", "container name for conclave compose ps"),
        COMPOSE_SWITCH("no-deps", r.no_deps, "do not start dependencies"),
        COMPOSE_LIST("publish,p", r.published, "[PUBLIC:]PORT", "publish a port"),
        COMPOSE_TEXT("pull", r.pull, "always|missing|never", "when to pull images (default: pull_policy)"),
        COMPOSE_SWITCH("quiet,q", r.quiet, "hide the progress of pulls and builds"),
        COMPOSE_SWITCH("quiet-build", r.quiet, "same as --quiet"),
        COMPOSE_SWITCH("quiet-pull", r.quiet, "same as --quiet"),
        COMPOSE_SWITCH("remove-orphans", r.remove_orphans, "remove services that the files no longer define"),
        COMPOSE_SWITCH("rm", r.remove, "remove the container when it exits (always enabled without --detach)"),
        COMPOSE_SWITCH("service-ports,P", r.service_ports, "publish the service's ports"),
        COMPOSE_SWITCH("use-aliases", r.use_aliases, "use the service's network aliases"),
        COMPOSE_LIST("volume,v", r.volumes, "SOURCE:TARGET", "mount a volume or a path"),
        STACK_RUN_SAFEGUARD_FLAGS(r.job),
        BUILDER_FLAG(r.builder),
        {0}};
    int code;
    if (compose_begin(&r.c, table, argc, argv, &code)) return code;
    for (int i = 1; i < argc - (int)r.c.operands.count; i++)
        r.write_stated |= !strncmp(argv[i], "--write=", strlen("--write="));
    return compose_end(&r.c, run(&r));
}
