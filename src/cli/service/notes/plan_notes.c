/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/notes/plan_notes.h"

#include <stdio.h>

#include "cli/service/downtime.h"
#include "cli/service/notes/note_filter.h"

void plan_urls_find(const struct compose_service *service, struct proxy_urls *ret) {
    struct proxy_set set;
    ret->count = 0;
    if (!spec_is_proxied(service->spec)) return;
    proxy_set_read(service->spec, &set);
    for (size_t i = 0; i < set.object_count && proxy_set_cost(&set) < COSTS_ROUTES; i++)
        proxy_urls_add(ret, &set.objects[i]);
    proxy_set_done(&set);
}

bool plan_makes_version(const struct service_change *change) {
    struct compose_service old = service_wanted(change->before);
    struct buf lines;
    old.has_count = change->put->has_count;
    old.count = change->put->count;
    buf_init(&lines, COMPOSE_FILE_MAX);
    bool differs = compose_diff(&old, change->put, false, &lines) > 0;
    buf_done(&lines);
    return differs || change->pull;
}

/* Returns the oldest retained version that has run the image, or 0. */
static uint64_t image_first_version(const ServiceView *view, const char *image) {
    for (size_t i = view->n_versions; image && i-- > 0;) {
        const VersionRow *v = view->versions[i];
        if (!v->failure && v->stored->image && !strcmp(v->stored->image, image)) return v->version;
    }
    return 0;
}

void plan_downgrade_warn(const struct service_change *change) {
    if (!change->before || change->before->services[0]->job) return;
    const Conclave__Services__Spec *old = service_wanted(change->before).spec, *next = change->put->spec;
    uint64_t first = image_first_version(change->before, next->image);
    if (!first || first >= image_first_version(change->before, old->image)) return;
    for (size_t i = 0; i < old->n_volumes; i++) {
        const char *mount = old->volumes[i], *mode = strrchr(mount, ':');
        size_t len = strcspn(mount, ":");
        for (size_t k = 0; mode && strcmp(mode, ":ro") != 0 && k < next->n_volumes; k++) {
            if (strncmp(next->volumes[k], mount, len + 1) != 0) continue;
            service_warn("%s returns to the earlier image %s, which may be unable to read what %s has written to %.*s",
                         change->put->name, next->image, old->image, (int)len, mount);
            return;
        }
    }
}

void plan_downtime_note(const struct service_client *c, const struct service_change *change, bool unbuilt) {
    const ServiceRow *old = change->before ? change->before->services[0] : NULL;
    const struct compose_service *service = change->put;
    struct policy policy;
    struct err err;
    if (!old || old->job || !old->ready) return;
    const char *when = plan_makes_version(change) ? "during the update" : unbuilt ? "if its image has changed" : NULL;
    if (spec_read(service->spec, &policy, &err)) return;
    uint32_t count = service->has_count && !old->global && service->count < old->count ? service->count : old->count;
    const char *cause = count ? downtime_cause(&policy, count) : NULL;
    policy_done(&policy);
    if (!cause) return;
    if (!when)
        note_retain(c, note_cause(service->name, cause));
    else if (note_is_new(c, note_cause(service->name, cause)))
        fprintf(stderr, "conclave: note: %s will be down %s: %s\n", service->name, when, cause);
    else /* Each outage is announced, but it is explained only once. */
        fprintf(stderr, "conclave: %s will be down %s\n", service->name, when);
}
