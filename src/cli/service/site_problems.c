/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/site_problems.h"

#include <string.h>

#include "base/alarm_table/table.h"
#include "base/check.h"
#include "services/spec/proxy_labels.h"

#define RESPONSE_MS    2000
#define SITES_ASKED    1000
#define PROBLEMS_SHOWN 5 /* for each service */

static bool site_belongs_to(const Conclave__Sites__Site *site, const ServiceRow *row) {
    for (size_t i = 0; i < site->n_routes; i++)
        if (!strcmp(site->routes[i]->service, row->name)) return true;
    return false;
}

static void problem_add(struct arena *arena, ServiceRow *row, const Conclave__Sites__Site *site) {
    const size_t size = row->n_site_problems * sizeof(Conclave__Catalog__SiteProblem *);
    Conclave__Catalog__SiteProblem **all = arena_alloc(arena, size + sizeof(Conclave__Catalog__SiteProblem *));
    Conclave__Catalog__SiteProblem *problem = arena_alloc(arena, sizeof *problem);
    CHECK(all && problem);
    conclave__catalog__site_problem__init(problem);
    problem->site = site->name;
    problem->code = site->problem->code;
    problem->text = site->problem->text;
    problem->next = site->problem->next;
    if (size) memcpy(all, row->site_problems, size);
    row->site_problems = all;
    all[row->n_site_problems++] = problem;
}

static void problems_read(struct service_client *c, ServiceRow *const *rows, size_t count) {
    const Conclave__Sites__Sites *list = NULL;
    struct err err;
    int rc = api_read(
        &c->o,
        API(list_sites, &list, .problems = true, .limit = SITES_ASKED, .service = count == 1 ? rows[0]->name : NULL),
        RESPONSE_MS, &c->arena, &err);
    if (rc == ERR_NOT_FOUND) return; /* These masters do not check sites. */
    if (rc || list->left_out)
        fprintf(stderr, "conclave: note: problems of sites may be missing from this output; see conclave site ls\n");
    for (size_t i = 0; rc == 0 && i < list->n_sites; i++) {
        const Conclave__Sites__Site *site = list->sites[i];
        /* Otherwise the cause is a service without a healthy copy, which has its own status. */
        if (!site->problem || !site->problem->alerts) continue;
        for (size_t k = 0; k < count; k++)
            if (site_belongs_to(site, rows[k])) problem_add(&c->arena, rows[k], site);
    }
}

void site_problems_ask(struct service_client *c, ServiceRow *const *rows, size_t count) {
    bool has_urls = false;
    for (size_t i = 0; i < count; i++)
        has_urls |= rows[i]->n_urls > 0;
    if (has_urls && !c->stale) problems_read(c, rows, count);
}

void site_problems_print(const struct service_client *c, const ServiceRow *row, const char *label) {
    for (size_t i = 0; i < row->n_site_problems && i < PROBLEMS_SHOWN; i++) {
        service_say(c, "%s: %s", label, row->site_problems[i]->text);
        service_say(c, "  next: %s", row->site_problems[i]->next);
    }
    if (row->n_site_problems > PROBLEMS_SHOWN)
        service_say(c, "%s: %zu more sites have a problem; see conclave site ls", label,
                    row->n_site_problems - PROBLEMS_SHOWN);
}

/* The last check of a site was made before the deployment, which may have fixed its response. */
static void outdated_problems_drop(ServiceRow *row) {
    size_t kept = 0;
    for (size_t i = 0; i < row->n_site_problems; i++)
        if (strcmp(row->site_problems[i]->code, ALARM_SITE_NOT_RESPONDING) != 0)
            row->site_problems[kept++] = row->site_problems[i];
    row->n_site_problems = kept;
}

void site_problems_warn(struct service_client *c, struct compose_service *const *services, size_t count) {
    ServiceRow **rows = arena_alloc(&c->arena, (count + 1) * sizeof(ServiceRow *));
    const bool said_on_stderr = c->says_on_stderr;
    size_t proxied = 0;
    CHECK(rows);
    for (size_t i = 0; i < count; i++) {
        if (!spec_is_proxied(services[i]->spec)) continue;
        ServiceRow *row = rows[proxied++] = arena_alloc(&c->arena, sizeof *row);
        CHECK(row);
        conclave__catalog__service__init(row);
        row->name = (char *)services[i]->name;
    }
    if (proxied) problems_read(c, rows, proxied);
    c->says_on_stderr = true;
    for (size_t i = 0; i < proxied; i++) {
        char label[SERVICE_NAME_MAX + sizeof "conclave: warning: "];
        (void)snprintf(label, sizeof label, "conclave: warning: %s", rows[i]->name);
        outdated_problems_drop(rows[i]);
        site_problems_print(c, rows[i], label);
    }
    c->says_on_stderr = said_on_stderr;
}
