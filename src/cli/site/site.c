/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/site/site.h"

#include <ctype.h>
#include <string.h>

#include "cli/service/show.h"
#include "scheduler/state/sites/certificates.h"

int site_name_parse(const char *text, char ret[SITE_NAME_BYTES], struct err *err) {
    const char *scheme_end = strstr(text, "://"), *host = scheme_end ? scheme_end + strlen("://") : text;
    size_t len = strcspn(host, ":/?#");
    bool is_ascii = true;
    if (len && host[len - 1] == '.') len--;
    if (len >= SITE_NAME_BYTES) len = 0;
    for (size_t i = 0; i < len; i++) {
        ret[i] = (char)tolower((unsigned char)host[i]);
        is_ascii &= (unsigned char)host[i] < 0x80;
    }
    ret[len] = '\0';
    if (certificate_name_valid(ret)) return 0;
    return err_set(err, ERR_INVALID, "invalid site name '%.100s': %s", text,
                   is_ascii ? "expected a host name such as shop.example.com or '*.example.com', or a URL"
                            : "write an international name in Punycode (xn--)");
}

int site_get(struct service_client *c, const char *name, struct arena *arena, SiteList **ret) {
    int rc = service_get_in(c, API(get_site, ret, .name = name), arena);
    if (rc) return rc;
    c->stale = false; /* Only a current leader responds. */
    if ((*ret)->n_sites == 1) return 0;
    return err_set(&c->err, ERR_PARSE, "the master returned an incomplete response for %.100s", name);
}

const char *site_order_text(const SiteCertificate *certificate, char *ret, size_t size) {
    const char *order = certificate ? certificate->order : NULL;
    char when[32];
    if (!order) return NULL;
    const char *error = certificate->error ? certificate->error : "no reason was given";
    if (!strcmp(order, "running")) return "in progress";
    if (!strcmp(order, "due")) return "about to begin";
    if (!strcmp(order, "no-proxy")) return "waiting for a healthy copy of the proxy";
    if (!strcmp(order, "unavailable"))
        (void)snprintf(ret, size, "waiting for the certificate authority: %s", error);
    else if (!strcmp(order, "limited"))
        (void)snprintf(ret, size, "deferred by a rate limit: %s", error);
    else
        (void)snprintf(ret, size, "scheduled for %s", service_time_text(certificate->next_order_wall_ms, when));
    return ret;
}
