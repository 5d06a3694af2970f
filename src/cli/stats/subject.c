/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/stats/subject.h"

#include <string.h>
#include <strings.h>

#include "cli/client/lookup.h"

static const char *without_scheme(const char *url) {
    const char *separator = strstr(url, "://");
    return separator ? separator + strlen("://") : url;
}

/* Returns how much of `wanted` the site's URL covers, or 0. */
static size_t url_match(const char *site_url, const char *wanted) {
    const char *site = without_scheme(site_url), *url = without_scheme(wanted);
    const size_t host_len = strcspn(site, "/");
    if (strcspn(url, ":/?") != host_len || strncasecmp(site, url, host_len) != 0) return 0;
    const char *prefix = site + host_len, *path = url + strcspn(url, "/?");
    if (strcmp(prefix, "/") == 0) return host_len;
    return strncmp(path, prefix, strlen(prefix)) == 0 ? strlen(site) : 0;
}

/* Sets *ret to NULL if no service has the site. */
static int site_find(struct service_client *c, const char *url, const char **ret) {
    ServiceView *all = NULL;
    size_t longest = 0;
    const int rc = services_all(c, &all);
    *ret = NULL;
    for (size_t i = 0; rc == 0 && i < all->n_services; i++)
        for (size_t k = 0; k < all->services[i]->n_urls; k++) {
            const size_t len = url_match(all->services[i]->urls[k], url);
            if (len <= longest) continue;
            longest = len;
            *ret = all->services[i]->name;
        }
    return rc;
}

static int service_find(struct service_client *c, const char *name, struct subject *ret) {
    ServiceView *view = NULL;
    const int rc = service_need_of(c, name, &view);
    if (rc == 0)
        *ret = (struct subject){.service = view->services[0]->name, .role = view->services[0]->role, .view = view};
    return rc;
}

int subject_find(struct service_client *c, const char *operand, struct subject *ret) {
    const bool is_url = strstr(operand, "://") != NULL;
    ProtobufCMessage *agent = NULL;
    const char *service = NULL;
    *ret = (struct subject){0};
    if (!is_url) {
        const int rc = service_find(c, operand, ret);
        if (rc != ERR_NOT_FOUND && rc != ERR_INVALID) return rc;
        ret->not_found = c->err;
        if (lookup_among_all(&c->o, "agent", operand, NULL, &c->arena, &agent, &c->err) == 0) {
            ret->machine = (const AgentRow *)agent;
            return 0;
        }
    }
    const int rc = site_find(c, operand, &service);
    if (rc) return rc;
    if (service) return service_find(c, service, ret);
    if (strlen(operand) <= SERVICE_NAME_MAX && !operand[strspn(operand, "abcdefghijklmnopqrstuvwxyz0123456789-")] &&
        *operand && !c->stack) {
        ret->service = operand;
        ret->role = c->role;
        return 0;
    }
    if (!is_url && !strchr(operand, '.')) {
        c->err = ret->not_found;
        return c->err.code;
    }
    return err_set(
        &c->err, ERR_NOT_FOUND,
        "'%.100s' is not a service, site or machine; see conclave ps, conclave site ls and conclave agent ls", operand);
}

int subject_require_known(struct service_client *c, const struct subject *subject, const struct usage *usage,
                          const struct usage_series *series) {
    if (!subject->service || subject->view || !series_is_empty(series)) return 0;
    c->err = subject->not_found;
    for (const struct usage_machine *m = usage->machines; m < usage->machines + usage->machine_count; m++)
        if (!m->history && agent_is_member(m->agent))
            return err_set(&c->err, ERR_NOT_FOUND,
                           "service %.63s not found; if it was removed, its history may be on %.50s, but %.70s",
                           subject->service, m->agent->hostname, m->error);
    return c->err.code;
}
