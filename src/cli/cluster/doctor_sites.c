/* SPDX-License-Identifier: Apache-2.0
 * The check of conclave doctor that reports how the sites respond through the cluster's proxy. */
#include <stdio.h>

#include "cli/cluster/doctor.h"

/* An unknown issuer is only a note, because the site's clients may trust a private CA. */
static void certificate_check(const struct surveyed_site *site, struct findings *f) {
    enum site_certificate certificate = site->response.certificate;
    char next[300];
    (void)snprintf(next, sizeof next, "check the router's TLS labels and the DNS record, and run conclave logs %.100s",
                   site->proxy);
    if (certificate == SITE_CERT_UNTRUSTED)
        findings_add(f, VERDICT_NOTE, "use a certificate from a public CA, or set SSL_CERT_FILE to your private CA",
                     "%.200s has a certificate that this machine does not trust", site->url);
    else if (certificate != SITE_CERT_OK)
        findings_add(f, VERDICT_PROBLEM, next, "%.200s has a certificate that %s", site->url,
                     certificate == SITE_CERT_EXPIRED ? "has expired or is not valid yet"
                                                      : "does not match its hostname");
}

/* No response is only a note, because a firewall may separate this machine from the proxy. */
static void status_check(const struct surveyed_site *site, struct findings *f) {
    const Conclave__Catalog__Service *service = site->service;
    int status = site->response.status;
    char next[300];
    (void)snprintf(next, sizeof next, "run conclave why %.100s, and check that it shares a network with %.100s",
                   service->name, site->proxy);
    if (status == 0)
        findings_add(f, VERDICT_NOTE, next, "%.200s did not respond through the proxy at %.100s: %s", site->url,
                     site->proxy_address, site->response.error);
    else if (site_has_gateway_error(&site->response))
        findings_add(f, VERDICT_PROBLEM, service->port_problem ? service->port_problem : next,
                     "%.200s of %.100s returns gateway error %d", site->url, service->name, status);
}

void doctor_sites(const struct survey *s, struct findings *f) {
    for (size_t i = 0; i < s->site_count; i++) {
        status_check(&s->sites[i], f);
        certificate_check(&s->sites[i], f);
    }
    if (s->sites_without_proxy)
        findings_add(f, VERDICT_NOTE, "if the proxy runs in this cluster, check it with conclave ps",
                     "%zu site URLs were not checked, because no running Traefik service publishes their port",
                     s->sites_without_proxy);
    if (s->sites_left_out)
        findings_add(f, VERDICT_NOTE, NULL, "%zu site URLs were not checked, because the check reached its limit",
                     s->sites_left_out);
    if (s->site_count) findings_add(f, VERDICT_OK, NULL, "all %zu site URLs respond through the proxy", s->site_count);
}
