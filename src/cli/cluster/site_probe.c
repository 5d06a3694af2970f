/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/site_probe.h"

#include <curl/curl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/check.h"

#define CONNECT_MS  3000L
#define RESPONSE_MS 5000L

/* Returns a date of the server's certificate, or -1. */
static time_t certificate_date(CURL *easy, const char *field) {
    struct curl_certinfo *chain = NULL;
    if (curl_easy_getinfo(easy, CURLINFO_CERTINFO, &chain) != CURLE_OK || !chain || chain->num_of_certs < 1) return -1;
    for (const struct curl_slist *item = chain->certinfo[0]; item; item = item->next) {
        struct tm date = {0};
        if (!strncmp(item->data, field, strlen(field)) && strptime(item->data + strlen(field), "%b %d %T %Y", &date))
            return timegm(&date);
    }
    return -1;
}

/* Repeats the request with fewer checks, to classify the certificate and to get the status anyway. */
static CURLcode retry_unverified(CURL *easy, enum site_certificate *ret) {
    curl_easy_setopt(easy, CURLOPT_SSL_VERIFYPEER, 0L);
    CURLcode code = curl_easy_perform(easy);
    if (code == CURLE_PEER_FAILED_VERIFICATION) {
        *ret = SITE_CERT_WRONG_NAME;
        curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, 0L);
        return curl_easy_perform(easy);
    }
    time_t now = time(NULL), end = certificate_date(easy, "Expire date:");
    bool expired = (end >= 0 && end < now) || certificate_date(easy, "Start date:") > now;
    *ret = expired ? SITE_CERT_EXPIRED : SITE_CERT_UNTRUSTED;
    return code;
}

static bool redirects_to_https(CURL *easy, const char *url) {
    const char *target = NULL;
    if (curl_easy_getinfo(easy, CURLINFO_REDIRECT_URL, &target) != CURLE_OK || !target) return false;
    return !strncmp(url, "http:", strlen("http:")) && !strncmp(target, "https:", strlen("https:")) &&
           !strcasecmp(url + strlen("http:"), target + strlen("https:"));
}

struct site_response site_probe(const char *url, const char *proxy) {
    struct site_response response = {0};
    const char *ca_file = getenv("SSL_CERT_FILE");
    char rule[320];
    long status = 0;
    (void)snprintf(rule, sizeof rule, "::%s", proxy);
    struct curl_slist *connect_to = curl_slist_append(NULL, rule);
    CURL *easy = curl_easy_init();
    CHECK(easy && connect_to);
    curl_easy_setopt(easy, CURLOPT_URL, url);
    curl_easy_setopt(easy, CURLOPT_CONNECT_TO, connect_to);
    curl_easy_setopt(easy, CURLOPT_PROXY, "");
    curl_easy_setopt(easy, CURLOPT_NOBODY, 1L);
    curl_easy_setopt(easy, CURLOPT_CERTINFO, 1L);
    curl_easy_setopt(easy, CURLOPT_USERAGENT, "conclave-doctor");
    curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MS);
    curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, RESPONSE_MS);
    if (ca_file && *ca_file) curl_easy_setopt(easy, CURLOPT_CAINFO, ca_file);
    CURLcode code = curl_easy_perform(easy);
    if (code == CURLE_PEER_FAILED_VERIFICATION) code = retry_unverified(easy, &response.certificate);
    curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
    time_t expires = certificate_date(easy, "Expire date:");
    if (expires > 0) response.expires_wall_ms = (uint64_t)expires * 1000;
    response.status = (int)status;
    response.redirects_to_https = redirects_to_https(easy, url);
    response.error = curl_easy_strerror(code);
    curl_easy_cleanup(easy);
    curl_slist_free_all(connect_to);
    return response;
}
