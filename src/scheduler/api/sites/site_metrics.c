/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/sites/site_metrics.h"

#include <stdio.h>

#include "wire/prometheus.h"

#define SAMPLES_MAX 1000 /* of each metric with the label `site` */
#define NAME_BYTES  (CERTIFICATE_NAME_MAX + 100)

static void problems_write(const struct site_table *table, const struct site_circumstances *c, struct buf *out) {
    size_t count = 0;
    prometheus_put_head(out, "conclave_site_problem", "gauge",
                        "1 for each site with a problem, by site and alarm code; at most 1000 samples");
    for (size_t i = 0; table && i < table->count; i++) {
        struct site_verdict verdict;
        char name[NAME_BYTES];
        site_judge(table->entries[i], c, &verdict);
        if (!verdict.alerts || count++ >= SAMPLES_MAX) continue;
        (void)snprintf(name, sizeof name, "conclave_site_problem{site=\"%s\",code=\"%s\"}", table->entries[i]->name,
                       verdict.code);
        prometheus_put(out, name, NULL, NULL, 1);
    }
    prometheus_put_head(out, "conclave_sites_with_problems", "gauge", "number of sites that have a problem");
    if (table) prometheus_put(out, "conclave_sites_with_problems", NULL, NULL, (double)count);
}

/* Certificates that need attention come first, so that the limit omits only healthy ones. */
static void expiries_write(const struct site_table *table, const struct site_circumstances *c, struct buf *out) {
    size_t count = 0;
    prometheus_put_head(out, "conclave_site_certificate_expiry_timestamp_seconds", "gauge",
                        "when the certificate of a site expires, by site; at most 1000 samples, expiring ones first");
    for (int wants_valid = 0; table && wants_valid <= 1; wants_valid++) {
        for (size_t i = 0; i < table->count && count < SAMPLES_MAX; i++) {
            const struct site_certificate certificate = site_certificate_of(table->entries[i], c);
            char name[NAME_BYTES];
            if (!certificate.expires_wall_ms || (certificate.state == CERTIFICATE_VALID) != wants_valid) continue;
            (void)snprintf(name, sizeof name, "conclave_site_certificate_expiry_timestamp_seconds{site=\"%s\"}",
                           table->entries[i]->name);
            prometheus_put(out, name, NULL, NULL, (double)certificate.expires_wall_ms / 1000);
            count++;
        }
    }
}

static void proxies_write(const struct site_context *context, struct buf *out) {
    unsigned responding = 0, failing = 0;
    prometheus_put_head(out, "conclave_proxies", "gauge", "healthy copies of the proxy, by the result of their checks");
    if (!context) return;
    for (size_t i = 0; i < context->host_count; i++) {
        failing += context->hosts[i].failed_checks >= SITE_FAILED_CHECKS;
        responding += context->hosts[i].has_responded && context->hosts[i].failed_checks < SITE_FAILED_CHECKS;
    }
    prometheus_put(out, "conclave_proxies{state=\"responding\"}", NULL, NULL, responding);
    prometheus_put(out, "conclave_proxies{state=\"failing\"}", NULL, NULL, failing);
    prometheus_put(out, "conclave_proxies{state=\"unchecked\"}", NULL, NULL,
                   (double)(context->host_count - responding - failing));
}

void site_metrics_write(const struct sites *sites, struct buf *out) {
    const struct site_context *context = sites_context(sites);
    const struct site_table *table = context ? &context->table : NULL;
    const struct site_circumstances circumstances =
        context ? sites_circumstances(sites) : (struct site_circumstances){0};
    prometheus_put_head(out, "conclave_sites", "gauge", "number of sites; see conclave site ls");
    if (table) prometheus_put(out, "conclave_sites", NULL, NULL, (double)table->count);
    problems_write(table, &circumstances, out);
    expiries_write(table, &circumstances, out);
    proxies_write(context, out);
}
