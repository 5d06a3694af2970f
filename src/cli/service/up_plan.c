/* SPDX-License-Identifier: Apache-2.0
 * Compares the services of a Compose file with the cluster, has the masters check them, and prints the plan. */
#include <stdlib.h>

#include "base/check.h"
#include "cli/image/push.h"
#include "cli/service/names.h"
#include "cli/service/notes/plan_notes.h"
#include "cli/service/put.h"
#include "cli/service/restarts.h"
#include "cli/service/role_hints.h"
#include "cli/service/run_once.h"
#include "cli/service/stack_roles.h"
#include "cli/service/up_private.h"
#include "cli/service/volume_find.h"
#include "cli/service/notes/volume_notes.h"
#include "cli/term/plain.h"
#include "services/spec/spec_order.h"
#include "wire/names.h"

static void plan_json(const struct compose_service *service, const char *action, const struct buf *changes,
                      const struct proxy_urls *urls, bool builds) {
    const Conclave__Services__Spec *spec = service->spec;
    struct json_writer w;
    struct buf line;
    buf_init(&line, CLIENT_ANSWER_MAX);
    json_writer_init(&w, &line);
    json_begin_object(&w);
    member_string(&w, "name", service->name);
    member_string(&w, "action", action);
    member_text(&w, "changes", changes);
    if (builds) member_bool(&w, "build", true);
    if (spec->stack) {
        member_string(&w, "stack", spec->stack);
        member_string(&w, "stack_service", spec->stack_service);
    }
    if (urls->count) {
        member_array(&w, "urls");
        for (size_t i = 0; i < urls->count; i++)
            json_string(&w, urls->items[i]);
        json_end_array(&w);
    }
    json_end_object(&w);
    CHECK(json_writer_finish(&w) == 0);
    printf("%.*s\n", (int)line.len, (const char *)line.data);
    buf_done(&line);
}

static int service_check(struct up *u, const struct service_change *change, bool differs) {
    struct service_client *c = u->client;
    const struct compose_service *service = change->put;
    const ServiceRow *old = change->before ? change->before->services[0] : NULL;
    struct service_change trial = *change;
    uint64_t version;
    trial.checked = !differs;
    if (old && old->job != (service->spec->schedule != NULL))
        return err_set(
            &c->err, ERR_EXISTS,
            "already exists as a %s, and the type cannot be changed; remove it first with conclave down NAME",
            old->job ? "job" : "service");
    if (old && strcmp(old->role, service->role) != 0)
        return err_set(
            &c->err, ERR_EXISTS,
            "already exists in role %s, and the role cannot be changed; remove it first with conclave down NAME",
            old->role);
    const Conclave__Services__App *app = service->spec->app,
                                  *other = old ? service_wanted(change->before).spec->app : NULL;
    if (app && other && strcmp(app->id, other->id) != 0)
        return err_set(&c->err, ERR_EXISTS, "the name is already used by app %.100s; choose a different ID", other->id);
    if (service->role && !role_valid(service->role)) /* masters of 0.1.0 do not check it in a dry run */
        return err_set(&c->err, ERR_EXISTS, "Role '%.40s' is not valid: " ROLE_RULE, service->role);
    if (!old) role_new_report(&c->o, service->role, false);
    /* Who may only view can ask whether all is unchanged. */
    int rc = service_send(c, &trial, &version);
    if (!differs && u->plan_only && !(u->take_route && rc == ERR_EXISTS)) return 0;
    if (rc || !differs || u->remove_orphans) return rc;
    return volumes_check_orphans(c, &u->project->file, u->project->source, service);
}

/* The advice to remove it would be bad for what another team runs. */
static int name_check(struct service_client *c, const struct compose_service *service, const ServiceRow *old) {
    const char *role = service->role ? service->role : service_role_meant(c, old->role) ? old->role : "*";
    if (!old->stack || !service->spec->stack || strcmp(old->stack, service->spec->stack) != 0 ||
        !strcmp(old->role, role))
        return 0;
    return err_set(&c->err, ERR_EXISTS,
                   "%s already belongs to a stack in role %.40s; service names must be unique across roles, so rename "
                   "your service or choose a different stack name with -p",
                   old->name, old->role);
}

bool up_names(const struct up *u, const struct compose_service *service) {
    for (size_t i = 0; i < u->names.count; i++)
        if (!strcmp(u->names.items[i], u->project->is_stack ? service->spec->stack_service : service->name))
            return true;
    return false;
}

static const char *action_of(const ServiceView *before, bool differs, bool runs_once) {
    if (!before) return "create";
    if (differs) return "update";
    const struct ended_copies ended = restarts_count_ended(before);
    return before->services[0]->stopped || ended.unsuccessful || (ended.finished && !runs_once) ? "start" : "unchanged";
}

static void stored_spec_keep(struct compose_service *service, const ServiceView *before) {
    *service->spec = *service_wanted(before).spec;
    service->pull = false;
    service->digest = NULL;
}

/* A service whose image `up` only meant to keep must not lose the one that was deployed since that choice. */
static void kept_image_follow(struct up *u, size_t i, const ServiceView *now) {
    struct compose_service *service = u->services[i];
    const ServiceView *planned = u->kept_from[i];
    if (!planned || !now) return;
    u->kept_from[i] = now;
    char *kept = service_wanted(planned).spec->image, *deployed = service_wanted(now).spec->image;
    const char *kept_digest = planned->services[0]->digest, *digest = now->services[0]->digest;
    if (!kept || !deployed || !service->spec->image || strcmp(service->spec->image, kept) != 0) return;
    if (!strcmp(kept, deployed)) {
        if (service->digest && kept_digest && digest && !strcmp(service->digest, kept_digest)) service->digest = digest;
    } else if (image_is_pushed(kept) && image_is_pushed(deployed)) {
        service->spec->image = deployed;
    }
}

/* Decides what happens to one service, and appends the differences to `changes`. */
static int service_decide(struct up *u, size_t i, struct buf *changes) {
    struct service_client *c = u->client;
    const struct project *p = u->project;
    struct compose_service *service = u->services[i];
    ServiceView *before = NULL;
    int rc = service_look(c, service->name, &c->arena, &before);
    if (rc == 0 && before && service->role && strcmp(service->role, before->services[0]->role) != 0)
        volumes_report_role_change(c, before->services[0], service->role);
    if (rc == 0 && before) rc = name_check(c, service, before->services[0]);
    if (rc == 0 && !p->take_over)
        rc = service_source_check(c, before, p->source,
                                  p->is_stack
                                      ? "service names are cluster-wide, so rename your service or pass --take-over"
                                      : "service names outside stacks are global, so rename the service, deploy a "
                                        "stack with -p NAME, or pass --take-over");
    if (rc == 0) kept_image_follow(u, i, before);
    if (rc == 0 && before && u->no_recreate)
        stored_spec_keep(service, before);
    else if (rc == 0 && p->is_stack && values_plan(c, &u->values, &p->stack, service, before))
        rc = err_wrap(&c->err, "%s", service->name);
    if (rc) return rc;
    const ServiceRow *old = before ? before->services[0] : NULL;
    bool differs = service_compare(c, service, before, changes);
    if (old && old->digest && service->digest && strcmp(old->digest, service->digest) != 0) service->pull = true;
    bool pull = (u->images.pull || service->pull) && service_can_pull(before, service->spec->image);
    if (pull) (void)buf_printf(changes, PULL_LINE, service->spec->image);
    differs |= pull;
    u->differs |= differs;
    u->changes[i] =
        (struct service_change){CHANGE_PUT,      before,          service,      p->source,
                                .dry_run = true, .checked = true, .pull = pull, .take_route = u->take_route};
    u->changes[i].no_deps = u->no_deps && u->deployment.ticket; /* Older masters always keep the order. */
    u->changes[i].no_fallback = p->as_compose && u->deployment.ticket;
    u->changes[i].no_start = u->no_start;
    u->is_changed[i] = differs;
    u->keeps_version[i] = old && !(differs && plan_makes_version(&u->changes[i]));
    u->runs_once[i] = u->keeps_version[i] && !up_names(u, service) && run_once_plan(c, &u->changes[i]);
    return 0;
}

/* Has the masters check one service, and says what will happen to it. */
static int service_announce(struct up *u, size_t i, const struct buf *changes) {
    struct service_client *c = u->client;
    const struct project *p = u->project;
    const struct compose_service *service = u->services[i];
    const ServiceView *before = u->changes[i].before;
    const ServiceRow *old = before ? before->services[0] : NULL;
    const char *action = action_of(before, u->is_changed[i], u->runs_once[i]);
    struct proxy_urls urls;
    u->starts |= !strcmp(action, "start");
    int rc = service_check(u, &u->changes[i], u->is_changed[i]);
    plan_urls_find(service, &urls);
    bool builds = u->plan_only && !u->images.no_build && image_is_built(service);
    if (rc) {
        const char *file = p->is_stack ? p->stack.files[service - p->file.services] : basename(p->path);
        (void)err_wrap(&c->err, "%.60s: line %u: %s", file, service->line, service->name);
        if (rc == ERR_INVALID) c->err.code = ERR_PARSE; /* the file is wrong, and not the command line */
    } else if (u->plan_only && c->o.output != OUTPUT_TABLE) {
        plan_json(service, action, changes, &urls, builds);
    } else {
        bool only_builds = builds && !strcmp(action, "unchanged");
        service_say(c, "%s: %s", service->name, only_builds ? "will be rebuilt" : action);
        if (builds && old && !only_builds) service_say(c, "  the image will be rebuilt");
        if (old && !old->source && p->source)
            service_say(c, "  the service was created without a file and will be managed by %s", p->source);
        if (old || u->plan_only) service_say_lines(c, changes);
        for (size_t k = 0; k < urls.count; k++)
            service_say(c, "  at %s", urls.items[k]);
    }
    if (rc == 0) plan_downtime_note(c, &u->changes[i], builds);
    if (rc == 0) plan_downgrade_warn(&u->changes[i]);
    return rc;
}

static bool is_meant(const struct up *u, const struct compose_service *service) {
    for (size_t i = 0; i < u->count; i++)
        if (u->services[i] == service) return true;
    return false;
}

/* Where the masters take the services one by one, none may see the old version of one that it depends on. */
static void services_sort(struct up *u) {
    struct order_node nodes[COMPOSE_FILE_SERVICES];
    struct compose_service *given[COMPOSE_FILE_SERVICES];
    for (size_t i = 0; i < u->count; i++) {
        given[i] = u->services[i];
        nodes[i] = (struct order_node){.name = given[i]->name, .spec = given[i]->spec};
    }
    if (order_rank(nodes, u->count)) return; /* the reader has refused a cycle */
    for (size_t i = 0; i < u->count; i++)
        u->services[nodes[i].rank - 1] = given[i];
}

/* The reader of a stack has chosen already, because there a service brings along those that it depends on. */
static int services_choose(struct up *u, struct stack_texts names) {
    const struct project *p = u->project;
    struct compose_service *all = p->file.services;
    for (size_t i = 0; i < p->file.count; i++)
        if (p->is_stack ? p->stack.chosen[i] : names.count == 0) u->services[u->count++] = &all[i];
    for (size_t n = 0; n < names.count && !p->is_stack; n++) {
        size_t i = 0;
        while (i < p->file.count && strcmp(all[i].name, names.items[n]) != 0)
            i++;
        if (i == p->file.count)
            return err_set(&u->client->err, ERR_NOT_FOUND, "%.100s does not define service %.64s", p->path,
                           names.items[n]);
        if (!is_meant(u, &all[i])) u->services[u->count++] = &all[i];
    }
    return 0;
}

static int externals_check(struct up *u) {
    struct service_client *c = u->client;
    for (const struct stack_volume *v = u->project->stack.volumes; v; v = v->next) {
        VolumeList *list = NULL;
        int rc = v->external ? volumes_get(c, &(struct volume_query){.name = v->name}, &c->arena, &list) : 0;
        if (rc) return rc;
        if (!list || list->n_volumes) continue;
        (void)err_set(&c->err, ERR_NOT_FOUND,
                      "external volume %.60s does not exist; to create an empty volume, replace the external key with "
                      "name: %.60s",
                      v->name, v->name);
        if (!u->plan_only) return c->err.code;
        fprintf(stderr, "conclave: note: %s\n", c->err.text);
    }
    return 0;
}

/* Prints the previous refusal, and keeps the client's. Returns whether the other services are still worth checking. */
static bool refusal_keep(const struct up *u, struct err *refusal) {
    if (refusal->code) {
        text_plain(refusal->text);
        fprintf(stderr, "conclave: %s\n", refusal->text);
    }
    *refusal = u->client->err;
    return u->project->is_stack &&
           (refusal->code == ERR_PARSE || refusal->code == ERR_EXISTS || refusal->code == ERR_NOT_FOUND);
}

/* The masters are asked about all services of a stack, so that one run names each refusal. The last is returned. */
static int services_plan(struct up *u) {
    struct service_client *c = u->client;
    struct buf *changes = calloc(u->count + 1, sizeof *changes);
    bool is_decided[COMPOSE_FILE_SERVICES] = {0}, goes_on = true;
    struct err refusal = {0};
    CHECK(changes);
    for (size_t i = 0; i < u->count; i++) {
        buf_init(&changes[i], COMPOSE_FILE_MAX);
        service_look_ahead(c, u->services[i]->name);
    }
    for (size_t i = 0; goes_on && i < u->count; i++) {
        is_decided[i] = service_decide(u, i, &changes[i]) == 0;
        goes_on = is_decided[i] || refusal_keep(u, &refusal);
    }
    prefetch_clear(&c->prefetch);
    for (size_t i = 0; goes_on && i < u->count; i++)
        if (is_decided[i]) service_send_ahead(c, &u->changes[i]);
    for (size_t i = 0; i < u->count; i++) {
        if (goes_on && is_decided[i] && service_announce(u, i, &changes[i])) goes_on = refusal_keep(u, &refusal);
        buf_done(&changes[i]);
    }
    prefetch_clear(&c->prefetch);
    free(changes);
    if (refusal.code) c->err = refusal;
    return refusal.code;
}

/* The services may be too many together, although each has passed. */
static int plan_make(struct up *u, bool *ret_together) {
    for (size_t i = 0; i < u->plain.count; i++)
        service_say(u->client, "%s: remove, because the stack takes its place", u->plain.services[i]);
    if (services_plan(u) || (u->project->is_stack && externals_check(u))) return u->client->err.code;
    bool changes = u->differs || u->starts || u->take_route || u->plain.count || values_differ(&u->values);
    if (changes && stack_roles_sure(u->client, u->project->source)) return u->client->err.code;
    bool leader_checks = u->client->submits && u->client->deployment; /* as the first phase of the deployment */
    if (u->count < 2 || (u->plan_only && !u->differs) || leader_checks) return 0;
    return service_send_all(u->client, u->changes, u->count, u->versions, ret_together);
}

/* Whether a command that began earlier has changed a service since it was planned. The later command must win. */
static bool plan_is_stale(struct up *u) {
    ServiceView *now = NULL;
    for (size_t i = 0; u->client->err.code == ERR_EXISTS && i < u->count; i++)
        if (u->changes[i].put && order_permits_retry(u->client, u->services[i]->name, u->changes[i].before, &now))
            return true;
    return false;
}

int up_stale_plan_retry(struct up *u, int rc, int (*step)(struct up *u)) {
    for (unsigned attempt = 1; rc < 0 && attempt < ORDER_ATTEMPTS && plan_is_stale(u); attempt++) {
        fputs("conclave: note: a command that began earlier has changed the services; planning again\n", stderr);
        rc = values_plan_renew(u->client, &u->values);
        if (rc == 0) rc = plan_make(u, &u->together);
        for (size_t i = 0; i < u->count; i++)
            u->is_skipped[i] &= !u->is_changed[i];
        if (rc == 0 && step) rc = step(u);
    }
    return rc;
}

/* Whether the change introduces a tag that the cluster's image store is known to lack. */
static bool image_is_missing(struct service_client *c, const struct service_change *change) {
    const struct compose_service *put = change->put;
    const Conclave__Images__Images *list = NULL;
    struct pushed_reference reference;
    struct err ignored = {0};
    const char *old = change->before ? service_wanted(change->before).spec->image : NULL;
    if (image_is_built(put) || !image_is_pushed(put->spec->image) || (put->has_count && !put->count)) return false;
    if (old && !strcmp(old, put->spec->image)) return false;
    if (!pushed_reference_read(put->spec->image, &reference) || *reference.digest) return false;
    int rc = images_ask(&c->o, API(list_images, &list, .name = reference.name, .role = put->role), &c->arena, &ignored);
    return rc == 0 && list->n_images == 0;
}

/* A new service may wait for a later push, unless the deployment is atomic or removes another service first. An update
 * may wait only if the deployment is also detached and removes nothing (scheduler/planner/waits/push_wait.h). */
static int images_require(struct up *u) {
    bool updates_wait = u->waiting.detach && !u->orphans.after.count && !u->plain.count;
    for (const struct service_change *change = u->changes; change < u->changes + u->count; change++) {
        bool updates =
            u->project->is_stack && u->deployment.ticket && change->before && change->before->services[0]->ready;
        bool required = (updates && !updates_wait) || u->deployment.atomic || u->orphans.before.count;
        if ((!required && !u->waiting.detach) || !image_is_missing(u->client, change)) continue;
        if (required)
            return err_set(&u->client->err, ERR_NOT_FOUND,
                           "nothing was changed: %s: image %s not found; fix the name, or run conclave image push",
                           change->put->name, change->put->spec->image);
        service_warn("%s: image %s not found; run conclave image push now to complete the deployment",
                     change->put->name, change->put->spec->image);
    }
    return 0;
}

int up_plan(struct up *u) {
    struct service_client *c = u->client;
    struct project *p = u->project;
    u->images.plan_only = u->plan_only;
    u->images.kept_from = u->kept_from;
    u->notes = (struct note_filter){.shows_all = u->plan_only, .is_partial = u->names.count > 0};
    int rc = services_choose(u, u->names);
    if (rc == 0) rc = note_filter_begin(c, &u->notes, p->source);
    if (rc == 0 && u->remove_orphans && !p->is_stack)
        rc = err_set(&c->err, ERR_INVALID,
                     "--remove-orphans applies only to stacks; to remove a service, run conclave down SERVICE");
    if (rc) return rc;
    services_sort(u);
    if (!u->is_builtin) project_notes_print(p, u->plan_only);
    if (deployment_begin(&u->deployment, u->plan_only)) return c->err.code;
    if (u->no_start && !u->plan_only && !u->deployment.ticket)
        return err_set(&c->err, ERR_EXISTS,
                       "creating stopped services requires feature level 4; see conclave upgrade check");
    rc = image_builds_run(c, &u->images, u->services, u->count);
    if (rc) return rc > 0 ? rc : err_wrap(&c->err, "no service was changed");
    if ((p->is_stack && take_over_prepare(p, p->take_over, &u->plain)) ||
        up_stale_plan_retry(u, plan_make(u, &u->together), NULL))
        return err_wrap(&c->err, "nothing was changed");
    if (p->is_stack && !u->ignore_orphans) rc = orphans_plan(p, u->changes, u->count, u->remove_orphans, &u->orphans);
    if (rc == 0) rc = images_require(u);
    if (rc || u->is_builtin) return rc;
    return protection_plan_make(p, (struct planned_services){u->changes, u->keeps_version, u->count}, u->no_snapshot,
                                &u->protection);
}
