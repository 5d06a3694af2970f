/* SPDX-License-Identifier: Apache-2.0
 * Sends one HEAD request for a site to a given proxy address. It does not resolve the site's hostname, follow redirects
 * or send credentials, so a label cannot direct it anywhere else. */
#ifndef CONCLAVE_CLI_CLUSTER_SITE_PROBE_H
#define CONCLAVE_CLI_CLUSTER_SITE_PROBE_H

#include <stdbool.h>
#include <stdint.h>

enum site_certificate { SITE_CERT_OK, SITE_CERT_UNTRUSTED, SITE_CERT_EXPIRED, SITE_CERT_WRONG_NAME };

struct site_response {
    int status;        /* 0: there was no response */
    const char *error; /* why not; a static string */
    enum site_certificate certificate;
    uint64_t expires_wall_ms; /* of the certificate; 0: there was none */
    bool redirects_to_https;  /* and to an otherwise identical URL */
};

static inline bool site_has_gateway_error(const struct site_response *response) {
    return response->status >= 502 && response->status <= 504;
}

/* `proxy` is HOST:PORT. */
struct site_response site_probe(const char *url, const char *proxy);

#endif
