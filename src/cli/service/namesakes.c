/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/namesakes.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cli/service/git_origin.h"
#include "cli/service/project.h"
#include "services/body/tree.h"

static bool has_image_for(const struct tree *top, const char *name) {
    const struct tree_item *services = tree_find(top, "services");
    const struct tree_item *service = services ? tree_find(services->value, name) : NULL;
    return service && (tree_find(service->value, "image") || tree_find(service->value, "extends"));
}

/* Once a stack's last service is gone, nothing may tell any more that its file was read as a stack. */
static int namesake_check(struct service_client *c, const ServiceRow *found) {
    if (found->stack || !project_usual_file()) return 0;
    struct project *p = calloc(1, sizeof *p);
    CHECK(p);
    p->client = c;
    project_read_stack_name(p);
    bool own = found->source && p->plain_source && !strcmp(found->source, p->plain_source);
    bool foreign = !own && p->stack.name && has_image_for(p->top, found->name);
    project_done(p);
    free(p);
    if (!foreign) return 0;
    return err_set(&c->err, ERR_NOT_FOUND,
                   "%.60s from %s is not deployed; to select the unrelated service with the same name, run the command "
                   "from another directory",
                   found->name, project_usual_file());
}

static int stack_advise(struct service_client *c, const char *name, const char *command) {
    const struct err missing = c->err;
    ServiceView *all = NULL;
    if (stack_name_check(name, NULL) == 0 && services_of_source(c, name, &all) == 0 && all->n_services &&
        all->services[0]->stack)
        return err_set(&c->err, missing.code,
                       "%s is a stack, not a service; to select the whole stack, run conclave %s -p %s", name, command,
                       name);
    c->err = missing;
    return missing.code;
}

int service_need_own(struct service_client *c, const char *name, const char *command, ServiceView **ret) {
    int rc = service_need(c, name, ret);
    if (rc == 0) rc = repository_check_service(c, *ret);
    if (rc == 0) return strcmp((*ret)->services[0]->name, name) ? 0 : namesake_check(c, (*ret)->services[0]);
    return command && (rc == ERR_NOT_FOUND || rc == ERR_INVALID) ? stack_advise(c, name, command) : rc;
}
