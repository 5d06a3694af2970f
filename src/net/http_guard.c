/* SPDX-License-Identifier: Apache-2.0 */
#include "net/http_guard.h"
#include "net/master_headers.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define PORT_HTTP  80
#define PORT_HTTPS 443

void http_guard_add(struct http_guard_list *list, const char *text) {
    size_t len = strlen(text);
    if (len == 0 || list->len + len + 2 > sizeof list->text) return;
    if (list->len) list->text[list->len++] = ',';
    memcpy(list->text + list->len, text, len + 1);
    list->len += len;
}

void http_guard_add_machine(struct http_guard_list *list) {
    char name[256] = "";
    if (gethostname(name, sizeof name - 1) == 0) http_guard_add(list, name);
}

static bool is_number(const char *host) {
    uint8_t binary[16];
    return inet_pton(AF_INET, host, binary) == 1 || inet_pton(AF_INET6, host, binary) == 1;
}

/* "Master.Example." is "master.example". */
static bool same_host(const char *a, size_t a_len, const char *b) {
    size_t b_len = strlen(b);
    if (a_len && a[a_len - 1] == '.') a_len--;
    if (b_len && b[b_len - 1] == '.') b_len--;
    return a_len > 0 && a_len == b_len && strncasecmp(a, b, a_len) == 0;
}

/* Whether the list has the host; with a port also that very port. An element's port, if it has one, stands behind the
 * last colon, and IPv6 addresses are in brackets. */
static bool list_has(const struct http_guard_list *list, const char *host, uint16_t port) {
    struct address element;
    char text[ADDRESS_TEXT_MAX];
    for (const char *at = list->text; *at;) {
        size_t len = strcspn(at, ",");
        if (len < sizeof text) {
            memcpy(text, at, len);
            text[len] = '\0';
            if (address_parse(text, PORT_HTTP, 0, &element, NULL) == 0 &&
                same_host(element.host, strlen(element.host), host) && (port == 0 || element.port == port))
                return true;
        }
        at += len + (at[len] == ',');
    }
    return false;
}

struct asked { /* what is looked up at most once a request */
    http_guard_fill fill;
    void *ctx;
    bool known;
    struct http_guard_ours *ours;
};

static const struct http_guard_ours *ours(struct asked *asked) {
    if (!asked->known) {
        memset(asked->ours, 0, sizeof *asked->ours);
        asked->fill(asked->ctx, asked->ours);
        asked->known = true;
    }
    return asked->ours;
}

static bool host_is_ours(const char *host, struct asked *asked) {
    if (is_number(host) || same_host("localhost", 9, host)) return true;
    const struct http_guard_ours *o = ours(asked);
    return o->any_host || list_has(&o->machine, host, 0) || list_has(&o->named, host, 0) ||
           list_has(&o->servers, host, 0);
}

/* "http://HOST[:PORT]"; false for "null", which a page without an origin of its own sends, and for anything else. */
static bool origin_parse(const char *text, struct address *ret, uint16_t *ret_usual) {
    static const struct {
        const char *scheme;
        uint16_t port;
    } schemes[] = {{"http://", PORT_HTTP}, {"https://", PORT_HTTPS}};
    for (size_t i = 0; i < sizeof schemes / sizeof schemes[0]; i++) {
        size_t len = strlen(schemes[i].scheme);
        if (strncasecmp(text, schemes[i].scheme, len) != 0) continue;
        *ret_usual = schemes[i].port;
        return address_parse(text + len, schemes[i].port, 0, ret, NULL) == 0;
    }
    return false;
}

/* The request's host is ours by now, so a page of the same host and port came from this server. For a name of
 * http_names the usual ports count, where a proxy listens, and our own: on others there may be a task of any user. */
static bool origin_is_ours(const char *text, const char *host_text, struct asked *asked) {
    struct address origin, host;
    uint16_t usual;
    if (!origin_parse(text, &origin, &usual)) return false;
    if (host_text && address_parse(host_text, usual, 0, &host, NULL) == 0 && host.port == origin.port &&
        same_host(host.host, strlen(host.host), origin.host))
        return true;
    const struct http_guard_ours *o = ours(asked);
    return list_has(&o->servers, origin.host, origin.port) ||
           ((origin.port == usual || origin.port == o->port || origin.port == o->masters_port) &&
            list_has(&o->named, origin.host, 0));
}

static bool referer_is_ours(const struct http_request *r, struct asked *asked) {
    char origin[ADDRESS_TEXT_MAX + 16];
    const char *url = http_request_header(r, "Referer"), *slashes = url ? strstr(url, "://") : NULL;
    size_t len = slashes ? (size_t)(slashes + 3 - url) + strcspn(slashes + 3, "/?#") : 0;
    if (len == 0 || len >= sizeof origin || http_request_header_nth(r, "Referer", 1)) return false;
    memcpy(origin, url, len);
    origin[len] = '\0';
    return origin_is_ours(origin, http_request_header(r, "Host"), asked);
}

static int callback_get(const struct http_request *r, char ret[HTTP_CALLBACK_BYTES]) {
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_$.";
    int rc = http_query_get(r->query, "jsonp", ret, HTTP_CALLBACK_BYTES);
    return rc == 0 && (!*ret || ret[strspn(ret, letters)]) ? ERR_INVALID : rc;
}

static int script_judge(const struct http_request *r, struct asked *asked, char *ret_why) {
    char callback[HTTP_CALLBACK_BYTES];
    int rc = callback_get(r, callback);
    if (rc == ERR_NOT_FOUND) return 0;
    if (rc) {
        (void)snprintf(ret_why, HTTP_GUARD_WHY_BYTES,
                       "jsonp: invalid callback name (max %d characters: letters, digits, '_', '$' and '.')",
                       HTTP_CALLBACK_BYTES - 1);
        return 400;
    }
    if (referer_is_ours(r, asked)) return 0;
    (void)snprintf(ret_why, HTTP_GUARD_WHY_BYTES,
                   "JSONP requires a Referer that belongs to this cluster, to prevent cross-site reads. Omit jsonp=, "
                   "or add the page's host name: conclave config set http_names NAME,...");
    return 403;
}

static bool is_read(const struct http_request *r) {
    return strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0;
}

static int content_judge(const struct http_request *r, struct asked *asked, char *ret_why) {
    const char *value;
    size_t n = 0;
    for (; (value = http_request_header_nth(r, "Content-Type", n)); n++) {
        if (http_type_is(value, "application/json") || http_type_is(value, "application/x-protobuf")) continue;
        if (ours(asked)->takes && ours(asked)->takes(r->path, value)) continue;
        (void)snprintf(ret_why, HTTP_GUARD_WHY_BYTES,
                       "Expecting 'Content-Type' of application/json or application/x-protobuf");
        return 415;
    }
    if (n > 0 || r->body_len == 0) return 0;
    (void)snprintf(ret_why, HTTP_GUARD_WHY_BYTES, "Expecting 'Content-Type' to be present");
    return 400;
}

int http_guard_judge(const struct http_request *r, http_guard_fill fill, void *ctx,
                     char ret_why[HTTP_GUARD_WHY_BYTES]) {
    struct http_guard_ours lists; /* large and seldom needed */
    struct asked asked = {.fill = fill, .ctx = ctx, .ours = &lists};
    struct address address;
    const char *host = http_request_header(r, "Host"), *origin = http_request_header(r, "Origin");
    if (host && (address_parse(host, PORT_HTTP, 0, &address, NULL) != 0 || !host_is_ours(address.host, &asked))) {
        (void)snprintf(ret_why, HTTP_GUARD_WHY_BYTES,
                       "The host name '%.200s' is not known to this cluster. Use an IP address, or add the name to the "
                       "configuration key http_names: conclave config set http_names NAME,...",
                       host);
        return 421;
    }
    if (origin && (http_request_header_nth(r, "Origin", 1) || !origin_is_ours(origin, host, &asked))) {
        (void)snprintf(ret_why, HTTP_GUARD_WHY_BYTES,
                       "Origin '%.200s' is not allowed to access this cluster. If the origin belongs to the cluster, "
                       "add its host name to http_names: conclave config set http_names NAME,...",
                       origin);
        return 403;
    }
    if (strcmp(r->method, "OPTIONS") == 0 && !origin) {
        (void)snprintf(ret_why, HTTP_GUARD_WHY_BYTES, "OPTIONS is allowed only from the cluster's own origins");
        return 405;
    }
    return is_read(r) ? script_judge(r, &asked, ret_why) : content_judge(r, &asked, ret_why);
}

bool http_guard_admits(const struct http_request *request, http_guard_fill fill, void *ctx) {
    char why[HTTP_GUARD_WHY_BYTES], callback[HTTP_CALLBACK_BYTES];
    int status = http_guard_judge(request, fill, ctx, why);
    if (status) {
        http_reply_text(request->exchange, status, why);
        return false;
    }
    http_allow_origin(request);
    if (is_read(request) && callback_get(request, callback) == 0) http_allow_script(request, callback);
    if (strcmp(request->method, "OPTIONS") != 0) return true;
    static const struct http_field permits[] = {{"Access-Control-Allow-Methods", "GET, POST, PUT, DELETE"},
                                                {"Access-Control-Allow-Headers",
                                                 "Content-Type, Conclave-Read, Authorization, " IDEMPOTENCY_KEY_HEADER
                                                 ", " RESEND_AGE_HEADER},
                                                {"Access-Control-Max-Age", "600"}};
    http_reply(request->exchange, 204, permits, sizeof permits / sizeof *permits, NULL, 0);
    return false;
}
