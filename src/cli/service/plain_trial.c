/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/plain_trial.h"

static bool has_same_image(const ServiceView *view, const struct compose_service *service) {
    const char *theirs = service_wanted(view).spec->image, *own = service->spec->image;
    return theirs && own ? !strcmp(theirs, own) : theirs == own;
}

static int service_try(struct service_client *c, const struct compose_service *service, const char *source,
                       bool *ret_fails) {
    const struct service_change change = {CHANGE_PUT,      .put = service,  .source = source,
                                          .dry_run = true, .checked = true, .ret_port_unoffered = ret_fails};
    uint64_t version;
    int rc = service_send(c, &change, &version);
    if (rc == ERR_EXISTS || rc == ERR_INVALID) *ret_fails = true;
    return rc == ERR_NO_QUORUM ? rc : 0; /* the plan meets any other error again, and reports it */
}

int plain_trial_fails(struct service_client *c, const struct compose_file *file, const char *source, bool take_over,
                      bool *ret) {
    size_t taken = 0, equal = 0;
    *ret = false;
    for (size_t i = 0; i < file->count; i++) {
        ServiceView *view = NULL;
        int rc = service_look(c, file->services[i].name, &c->arena, &view);
        if (rc) return rc;
        if (!view) continue;
        const char *theirs = view->services[0]->source;
        if (take_over || !theirs || !source || !strcmp(theirs, source)) return 0; /* the service is the file's */
        taken++;
        equal += has_same_image(view, &file->services[i]);
    }
    /* If all are there with their images, this is most likely the file that runs, in a directory with a new name. A
     * stack would start a second time with empty volumes, so the plan is left to refuse it, and to name both ways. */
    *ret = taken > 0 && equal < file->count;
    int rc = 0;
    for (size_t i = 0; i < file->count && !taken && !*ret && rc == 0; i++)
        rc = service_try(c, &file->services[i], source, ret);
    return rc;
}
