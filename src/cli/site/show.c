/* SPDX-License-Identifier: Apache-2.0
 * conclave site ls and conclave site show. A site's problem does not change their exit status. */
#include <string.h>

#include "base/check.h"
#include "cli/service/show.h"
#include "cli/site/site.h"
#include "cli/term/list.h"

#define PAGE_ROWS 1000

static const char *response_cell(const void *row, char ret[CELL_BYTES]) {
    const SiteRow *site = row;
    if (site->has_status) return cell_printf(ret, "%u", site->status);
    return site->error ? "none" : NULL;
}

static const char *certificate_cell(const void *row, char ret[CELL_BYTES]) {
    const SiteCertificate *certificate = ((const SiteRow *)row)->certificate;
    char when[32];
    if (!certificate) return NULL;
    if (!certificate->has_expires_wall_ms) return certificate->state;
    return cell_printf(ret, "%s %s %.10s", certificate->state, strcmp(certificate->state, "valid") ? "on" : "until",
                       wall_text(certificate->expires_wall_ms, when));
}

/* ---- ls ---- */

static const struct column site_columns[] = {
    {"SITE", .field = "name"},
    {"ROLE", .field = "role"},
    {"RESPONSE", .cell = response_cell},
    {"CERTIFICATE", .cell = certificate_cell},
    {"PROBLEM", .field = "problem.code"},
    {"SOURCE", .field = "certificate.source"},
    {"DNS", .field = "dns"},
    {0},
};

/* Pages are sorted by name, so a row that a concurrent change has moved to the next page is easy to recognize. */
static void page_append(struct arena *arena, SiteList *all, const SiteList *page) {
    SiteRow **rows = arena_alloc(arena, (all->n_sites + page->n_sites + 1) * sizeof(SiteRow *));
    CHECK(rows);
    if (all->n_sites) memcpy(rows, all->sites, all->n_sites * sizeof(SiteRow *));
    all->sites = rows;
    for (size_t i = 0; i < page->n_sites; i++)
        if (!all->n_sites || strcmp(page->sites[i]->name, rows[all->n_sites - 1]->name) > 0)
            rows[all->n_sites++] = page->sites[i];
    all->proxy = page->proxy;
}

static int sites_read(struct service_client *c, const char *role, SiteList *ret) {
    for (uint64_t offset = 0;;) {
        SiteList *page = NULL;
        int rc = service_get(c, API(list_sites, &page, .role = role, .offset = offset, .limit = PAGE_ROWS));
        if (rc == ERR_NOT_FOUND)
            return err_set(&c->err, rc, "the masters are too old to list sites; see conclave upgrade check");
        if (rc) return rc;
        c->stale = false; /* Only a current leader responds. */
        page_append(&c->arena, ret, page);
        offset += page->n_sites;
        if (!page->left_out || !page->n_sites) return 0;
    }
}

/* Problems and notes are below the table, where a narrow terminal does not truncate them. */
static void findings_print(const struct service_client *c, const SiteList *list) {
    size_t printed = 0;
    for (size_t i = 0; i < list->n_sites; i++) {
        const SiteRow *site = list->sites[i];
        if ((site->problem || site->note) && printed++ == 0) (void)putchar('\n');
        if (site->problem) service_say(c, "%s", site->problem->text);
        if (site->problem) service_say(c, "  next: %s", site->problem->next);
        if (site->note) service_say(c, "%s: note: %s", site->name, site->note);
    }
    for (size_t i = 0; list->proxy && i < list->proxy->n_hosts; i++) {
        const Conclave__Sites__ProxyHost *host = list->proxy->hosts[i];
        if (!host->has_responds || host->responds) continue;
        if (printed++ == 0) (void)putchar('\n');
        service_say(c, "the proxy on %s does not respond; see conclave logs %s", host->machine, list->proxy->service);
    }
}

CLI_COMMAND("site", "ls", site_ls_main, .help = "list sites with their certificates and problems",
            .like = "sites domains certificates ingress", .examples = "conclave site ls\n");
int site_ls_main(int argc, char **argv) {
    static struct service_client c = {.shows_only = true};
    const char *role = NULL;
    const struct flag table[] = {
        OPTION_FLAGS(c.o), {"role", FLAG_STRING, &role, 1, 255, false, "ROLE", "filter by role"}, {0}};
    SiteList list = CONCLAVE__SITES__SITES__INIT;
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    int rc = sites_read(&c, role, &list);
    if (rc) return service_client_end(&c, rc);
    list_print(c.o.output, site_columns, list.sites, list.n_sites, NULL);
    if (c.o.output != OUTPUT_TABLE) return service_client_end(&c, 0);
    findings_print(&c, &list);
    (void)fflush(stdout);
    if (!list.proxy)
        fprintf(
            stderr,
            "conclave: note: the cluster has no proxy, so it serves no sites; run conclave proxy up --every-host\n");
    else if (!list.n_sites)
        fprintf(stderr, "conclave: no sites found; a service gets one from a Traefik label with a Host rule\n");
    return service_client_end(&c, 0);
}

/* ---- show ---- */

#define FACT(c, title, format, ...) service_say(c, "%-13s" format, title, __VA_ARGS__)

static void list_fact(const struct service_client *c, const char *title, char *const *items, size_t count) {
    for (size_t i = 0; i < count; i++)
        FACT(c, i ? "" : title, "%s", items[i]);
}

static const char *dns_text(const char *dns) {
    if (!strcmp(dns, "cluster")) return "leads to this cluster";
    if (!strcmp(dns, "elsewhere")) return "does not lead to this cluster";
    return strcmp(dns, "unresolved") ? "not known to lead to this cluster" : "no record";
}

static const char *source_text(const char *source) {
    if (!strcmp(source, "acme")) return "ordered by the cluster";
    if (!strcmp(source, "wildcard")) return "wildcard, ordered by the cluster through a DNS hook";
    if (!strcmp(source, "supplied")) return "supplied, and not renewed by the cluster";
    if (!strcmp(source, "removed")) return "removed, and served until it has been replaced";
    return strcmp(source, "proxy") ? source : "ordered by the proxy";
}

static void certificate_print(const struct service_client *c, const SiteCertificate *certificate) {
    char begins[32], expires[32], text[2 * CELL_BYTES];
    FACT(c, "Certificate:", "%s (%s)", certificate->state, source_text(certificate->source));
    list_fact(c, "Valid for:", certificate->names, certificate->n_names);
    if (certificate->issuer) FACT(c, "Issuer:", "%s", certificate->issuer);
    if (certificate->has_expires_wall_ms)
        FACT(c, "Validity:", "%s to %s", service_time_text(certificate->begins_wall_ms, begins),
             service_time_text(certificate->expires_wall_ms, expires));
    const char *order = site_order_text(certificate, text, sizeof text);
    if (order) FACT(c, "Next order:", "%s", order);
    if (certificate->error && !(order && strstr(order, certificate->error)))
        FACT(c, "Last error:", "%s", certificate->error);
}

static void site_print(const struct service_client *c, const SiteRow *site) {
    char age[32], status[CELL_BYTES];
    FACT(c, "Site:", "%s", site->name);
    if (site->role) FACT(c, "Role:", "%s", site->role);
    for (size_t i = 0; i < site->n_routes; i++)
        FACT(c, i ? "" : "Routes:", "%s -> %s", site->routes[i]->url, site->routes[i]->service);
    if (site->has_status || site->error)
        FACT(c, "Response:", "%s (checked %s ago)", site->has_status ? response_cell(site, status) : site->error,
             age_text(site->checked_wall_ms, age));
    if (site->dns) FACT(c, "DNS:", "%s", dns_text(site->dns));
    list_fact(c, "Addresses:", site->addresses, site->n_addresses);
    if (site->certificate) certificate_print(c, site->certificate);
    if (site->problem) {
        FACT(c, "Problem:", "%s (%s)", site->problem->text, site->problem->code);
        FACT(c, "Next step:", "%s", site->problem->next);
    }
    if (site->note) FACT(c, "Note:", "%s", site->note);
}

CLI_COMMAND("site", "show", site_show_main, "NAME", .help = "show a site's routes, DNS, certificate and problem",
            .about = "NAME is a host name or a URL.", .like = "site-inspect",
            .examples = "conclave site show shop.example.com\n");
int site_show_main(int argc, char **argv) {
    static struct service_client c = {.shows_only = true};
    const struct flag table[] = {OPTION_FLAGS(c.o), {0}};
    char name[SITE_NAME_BYTES];
    SiteList *list = NULL;
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    if (site_name_parse(argv[rest], name, &c.err)) return usage_error(&c.err);
    int rc = site_get(&c, name, &c.arena, &list);
    if (rc == 0 && c.o.output == OUTPUT_TABLE) site_print(&c, list->sites[0]);
    if (rc == 0 && c.o.output != OUTPUT_TABLE) print_row(&list->sites[0]->base);
    return service_client_end(&c, rc);
}
