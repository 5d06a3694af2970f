/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/run_once.h"

#include <stdio.h>
#include <string.h>

#include "cli/service/notes/note_filter.h"
#include "cli/service/restarts.h"
#include "services/spec/service_history.h"

/* A restart applies no new default, so what counts is the version that introduced the current specification. */
static const VersionRow *original_version(const ServiceView *view) {
    const VersionRow *version = service_version(view, view->services[0]->version);
    for (;;) {
        const VersionRow *from = version->from < version->version ? service_version(view, version->from) : NULL;
        if (!from || specs_differ(from->stored, version->stored)) return version;
        version = from;
    }
}

/* From level 3 on, the masters record the most recent changes of a service, and the author of each version. */
static bool predates_level_3(const ServiceView *view) {
    const VersionRow *version = original_version(view);
    for (size_t i = 0; i < view->n_changes; i++) {
        const char *action = view->changes[i]->action;
        if (view->changes[i]->version <= version->version && (!strcmp(action, "create") || !strcmp(action, "update")))
            return false;
    }
    return view->n_changes < SERVICE_CHANGES_KEPT || !version->user;
}

bool run_once_plan(const struct service_client *c, const struct service_change *put) {
    const ServiceRow *s = put->before ? put->before->services[0] : NULL;
    if (!s || !s->stack || s->job || s->stopped || s->deployment) return false;
    if (put->source && (!s->source || strcmp(put->source, s->source) != 0)) return false;
    Conclave__Services__Spec *stored = service_wanted(put->before).spec;
    if (!stored->restart || !stored->restart->condition || strcmp(stored->restart->condition, "none") != 0)
        return false;
    if (!predates_level_3(put->before)) return false;
    const struct ended_copies ended = restarts_count_ended(put->before);
    if (!ended.finished) return !ended.unsuccessful; /* a running copy may finish before the put arrives */
    service_note(c,
                 "%s: finished copies are not rerun because the service was deployed with restart: \"no\" "
                 "before feature level 3; rerun them with conclave up %s",
                 s->name, s->stack_service);
    return true;
}

int run_once_apply(struct service_client *c, const struct service_change *put, uint64_t *ret_version) {
    const ServiceRow *s = put->before->services[0];
    ServiceView *now = NULL;
    int rc = 0;
    *ret_version = s->version;
    if (put->put->has_count && put->put->count != s->count && !s->global)
        rc = service_send(c, &(struct service_change){CHANGE_SCALE, put->before, .number = put->put->count},
                          ret_version);
    if (rc == 0) rc = service_look(c, s->name, &c->arena, &now);
    if (rc || !restarts_count_ended(now).unsuccessful) return rc;
    rc = service_send(c, &(struct service_change){CHANGE_RETRY, .before = now}, ret_version);
    if (rc != ERR_NOT_FOUND) return rc;
    fprintf(stderr,
            "conclave: note: %s: this master version cannot restart only the failed copies; upgrade the masters, or "
            "rerun all copies with conclave up %s\n",
            s->name, s->stack_service);
    return 0;
}
