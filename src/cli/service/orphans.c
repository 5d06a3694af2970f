/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/orphans.h"

#include "base/clock.h"
#include "base/reason_codes.h"
#include "base/released_text.h"
#include "cli/service/down.h"
#include "cli/service/notes/note_filter.h"
#include "cli/service/stack_roles.h"
#include "cli/term/interrupt.h"
#include "services/spec/ingress.h"

#define PLACEMENT_MS 3000 /* for the leader to place new copies, or to find that it cannot */
#define POLL_MS      200

typedef Conclave__Services__Spec Spec;

/* ---- the plan ---- */

static bool takes_traffic(const Spec *next, const Spec *orphan) {
    struct ingress a, b;
    bool shared = false;
    ingress_read(next, &a);
    ingress_read(orphan, &b);
    for (uint32_t i = 0; i < a.port_count; i++)
        for (uint32_t k = 0; k < b.port_count; k++)
            shared |= a.keys[i] == b.keys[k];
    for (uint32_t i = 0; i < a.route_count; i++)
        shared |= ingress_has_route(&b, a.routes[i]);
    ingress_done(&a);
    ingress_done(&b);
    return shared;
}

/* A mount is SOURCE:PATH[:ro]. */
static bool writes_source(const Spec *spec, const char *mount) {
    for (size_t i = 0; i < spec->n_volumes; i++) {
        const char *options = strrchr(spec->volumes[i], ':');
        if (!strncmp(spec->volumes[i], mount, strcspn(mount, ":") + 1) && options && strcmp(options, ":ro") != 0)
            return true;
    }
    return false;
}

/* A service that already writes the volume together with the orphan may continue to do so. */
static bool takes_volume(const struct service_change *change, const Spec *orphan) {
    for (size_t i = 0; i < orphan->n_volumes; i++) {
        const char *mount = orphan->volumes[i];
        bool shared_already = change->before && change->before->services[0]->ready &&
                              writes_source(service_wanted(change->before).spec, mount);
        if (writes_source(orphan, mount) && writes_source(change->put->spec, mount) && !shared_already) return true;
    }
    return false;
}

static bool is_volume_taken(const Spec *orphan, const struct service_change *changes, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (takes_volume(&changes[i], orphan)) return true;
    return false;
}

/* Returns why the orphan must not run at the same time as the new services, or NULL. */
static const char *overlap_obstacle(const Spec *orphan, const struct service_change *changes, size_t count) {
    if (orphan->exclusive) return "it is exclusive";
    if (orphan->update && orphan->update->order && !strcmp(orphan->update->order, "stop-first"))
        return "its update order is stop-first";
    if (orphan->ports_local || (orphan->network_mode && !strcmp(orphan->network_mode, "host")))
        return "it uses host ports";
    return is_volume_taken(orphan, changes, count) ? "another service takes over its volume" : NULL;
}

/* Adds the orphan to one of the two lists. Returns whether it serves traffic until a successor is healthy. */
static bool orphan_sort(const ServiceView *view, const struct service_change *changes, size_t count,
                        struct orphans *ret) {
    const ServiceRow *row = view->services[0];
    const Spec *spec = service_wanted(view).spec;
    const char *obstacle = overlap_obstacle(spec, changes, count);
    bool serves = row->ready && !row->job && !row->stopped, replaced = false;
    for (size_t i = 0; serves && !replaced && i < count; i++)
        replaced = takes_traffic(changes[i].put->spec, spec);
    if (replaced && obstacle)
        fprintf(stderr, "conclave: note: %s stops before its replacement starts, because %s\n", row->name, obstacle);
    struct orphan_names *list = serves && !obstacle ? &ret->after : &ret->before;
    list->views[list->count] = is_volume_taken(spec, changes, count) ? NULL : view;
    list->items[list->count++] = row->name;
    return replaced && !obstacle;
}

/* A service that only a profile has left out is no orphan. An orphan that serves traffic may need the other orphans. */
int orphans_plan(const struct project *p, const struct service_change *changes, size_t count, bool remove,
                 struct orphans *ret) {
    struct service_client *c = p->client;
    ServiceView *all = NULL;
    bool hands_over = false;
    int rc = services_of_source(c, p->source, &all);
    for (size_t i = 0; rc == 0 && i < all->n_services && ret->before.count + ret->after.count < COMPOSE_FILE_SERVICES;
         i++) {
        const ServiceRow *s = all->services[i];
        ServiceView *view = NULL;
        if (!s->stack || s->one_off_of || stack_has_key(&p->stack, s->stack_service)) continue;
        if (!remove) {
            service_note(p->client, "%s is no longer defined in the file; use --remove-orphans to remove it", s->name);
            continue;
        }
        if (stack_roles_sure(c, p->source)) return err_wrap(&c->err, "nothing was changed");
        service_say(c, "%s: remove", s->name);
        rc = service_look(c, s->name, &c->arena, &view);
        if (rc == 0 && view) hands_over |= orphan_sort(view, changes, count, ret);
    }
    for (size_t i = 0; i < ret->after.count; i++) {
        if (hands_over) {
            fprintf(stderr, "conclave: note: %s keeps running until the new services are healthy\n",
                    ret->after.items[i]);
        } else {
            ret->before.views[ret->before.count] = ret->after.views[i];
            ret->before.items[ret->before.count++] = ret->after.items[i];
        }
    }
    if (!hands_over) ret->after.count = 0;
    return rc;
}

/* ---- removal ---- */

int orphans_remove(const struct project *p, const struct waiting *how, struct orphan_names *names) {
    size_t count = names->count;
    names->count = 0;
    if (count == 0) return 0;
    const struct waiting until_gone = {.ms = how->ms};
    int rc = services_remove(p->client, &until_gone, p->source, names->items, count, true);
    /* The masters may have removed a replaced service between our read and our request. */
    if (rc == ERR_EXISTS || rc == ERR_NOT_FOUND)
        rc = services_remove(p->client, &until_gone, p->source, names->items, count, true);
    return rc;
}

static bool lacks_capacity(const ServiceRow *s) {
    for (size_t i = 0; i < s->n_misfits; i++)
        if (!strcmp(s->misfits[i]->kind, "full")) return true;
    return !strcmp(released_service_reason(s->reason_code, s->reason), SERVICE_REASON_QUOTA_EXCEEDED);
}

/* Waits briefly for the service to run. Returns whether its copies are short of capacity. */
static bool placement_fails(struct service_client *c, const char *name) {
    bool full = false, settled = false;
    for (uint64_t since_ms = clock_mono_ms(); !settled && !interrupted();) {
        struct arena arena;
        ServiceView *view = NULL;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        const ServiceRow *s = service_look(c, name, &arena, &view) == 0 && view ? view->services[0] : NULL;
        full = s && lacks_capacity(s);
        settled = !s || (!full && s->running >= s->count) || clock_mono_ms() >= since_ms + PLACEMENT_MS;
        arena_done(&arena);
        if (!settled) interrupt_sleep_ms(POLL_MS);
    }
    return full && settled;
}

/* A cluster that cannot run both the old and the new services must still be able to deploy. */
static bool orphans_block(struct service_client *c, const struct awaited *services, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (!placement_fails(c, services[i].name)) continue;
        fprintf(stderr, "conclave: note: %s does not fit beside the old services, so they are removed first\n",
                services[i].name);
        return true;
    }
    return false;
}

int orphans_wait(const struct project *p, const struct waiting *how, const struct awaited *services, size_t count,
                 struct orphans *orphans) {
    struct service_client *c = p->client;
    if (orphans->after.count == 0) return service_wait(c, how, services, count);
    bool blocked = orphans_block(c, services, count);
    int rc = blocked ? 0
                     : service_wait(c, &(struct waiting){.ms = how->ms, .hands_over = true, .hooks = how->hooks},
                                    services, count);
    if (rc == 1) blocked = orphans_block(c, services, count); /* It may have waited for a dependency at first. */
    if (rc == 0 || blocked) rc = orphans_remove(p, how, &orphans->after);
    if (rc == 0 && blocked) rc = service_wait(c, how, services, count);
    for (size_t i = 0; i < orphans->after.count; i++)
        fprintf(stderr, "conclave: note: %s was not removed, because the deployment has not succeeded\n",
                orphans->after.items[i]);
    return rc;
}
