/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/sites/probes.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include <curl/curl.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/ipv4.h"
#include "net/tls_cert.h"
#include "scheduler/reader/proxy/twins.h"
#include "scheduler/sites/table.h"
#include "scheduler/sites/x509.h"
#include "wire/overlay/proxy_file.h"

#define CONNECT_MS     2000L
#define SITE_MS        8000L
#define TWINS_MS       8000 /* for all twins of a check */
#define ADDRESS_MS     2500L
#define BODY_BYTES_MAX 65536
#define ARENA_BYTES    (4u << 20)
#define CHECK_TOKEN    "conclave-check"

typedef Conclave__SiteWork__Finding Finding;

struct probe {
    const Conclave__SiteWork__Request *request;
    const Conclave__SiteWork__Check *check;
    struct arena arena;
    Finding steps[2];      /* the finding after each step */
    atomic_uint completed; /* steps */
    const char *chain;     /* that the proxy has served, or NULL */
};

struct response {
    bool connected, is_unrouted, is_loaded;
    long status;
    CURLcode code;
    char body[128]; /* its beginning */
    size_t len;
    const char *chain; /* of the server, or NULL */
};

/* ---- requests ---- */

static size_t on_body(char *data, size_t size, size_t count, void *ctx) {
    struct response *r = ctx;
    const size_t len = size * count, room = r->len < sizeof r->body - 1 ? sizeof r->body - 1 - r->len : 0;
    if (room) memcpy(r->body + r->len, data, len < room ? len : room);
    r->len += len;
    return r->len <= BODY_BYTES_MAX ? len : 0;
}

static const char *served_chain(CURL *easy, struct arena *arena) {
    struct curl_certinfo *info = NULL;
    struct buf pem;
    if (curl_easy_getinfo(easy, CURLINFO_CERTINFO, &info) != CURLE_OK || !info) return NULL;
    buf_init(&pem, CERTIFICATE_VALUE_BYTES_MAX);
    for (int i = 0; i < info->num_of_certs; i++)
        for (const struct curl_slist *item = info->certinfo[i]; item; item = item->next)
            if (!strncmp(item->data, "Cert:", strlen("Cert:")))
                (void)buf_append_str(&pem, item->data + strlen("Cert:"));
    const char *text = pem.len ? arena_strndup(arena, (const char *)pem.data, pem.len) : NULL;
    buf_done(&pem);
    return text;
}

static size_t on_header(char *data, size_t size, size_t count, void *ctx) {
    static const char unrouted[] = "location: " SITE_UNROUTED_LOCATION "\r\n";
    static const char loaded[] = "location: " TWIN_LOADED_LOCATION "\r\n";
    struct response *r = ctx;
    r->is_loaded |= size * count == strlen(loaded) && !strncasecmp(data, loaded, strlen(loaded));
    r->is_unrouted |= size * count == strlen(unrouted) && !strncasecmp(data, unrouted, strlen(unrouted));
    return size * count;
}

/* The certificate is not verified, because the caller judges it. */
static struct response request_perform(struct probe *p, CURL *easy, const char *url, const char *address,
                                       long timeout_ms) {
    struct response r = {0};
    char rule[SITE_ADDRESS_BYTES + 8];
    (void)snprintf(rule, sizeof rule, strchr(address, ':') ? "::[%s]:" : "::%s:", address);
    struct curl_slist *connect_to = curl_slist_append(NULL, rule);
    long sent_bytes = 0;
    CHECK(easy && connect_to);
    curl_easy_setopt(easy, CURLOPT_URL, url);
    curl_easy_setopt(easy, CURLOPT_CONNECT_TO, connect_to);
    curl_easy_setopt(easy, CURLOPT_PROXY, "");
    curl_easy_setopt(easy, CURLOPT_USERAGENT, SITE_CHECK_USER_AGENT);
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_SSL_VERIFYPEER, 0L);
    curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, 0L);
    curl_easy_setopt(easy, CURLOPT_CAINFO, NULL);
    curl_easy_setopt(easy, CURLOPT_CAPATH, NULL);
    curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MS);
    curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, timeout_ms);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, &r);
    curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(easy, CURLOPT_HEADERDATA, &r);
    r.code = curl_easy_perform(easy);
    (void)curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &r.status);
    (void)curl_easy_getinfo(easy, CURLINFO_REQUEST_SIZE, &sent_bytes);
    r.chain = served_chain(easy, &p->arena);
    r.connected = sent_bytes > 0 || r.chain || r.code == CURLE_SSL_CONNECT_ERROR;
    curl_easy_setopt(easy, CURLOPT_CONNECT_TO, NULL);
    curl_slist_free_all(connect_to);
    return r;
}

/* It is a GET, because a server that answers HEAD with a body would confuse the proxy's next request. */
static struct response request_send(struct probe *p, const char *url, const char *address, long timeout_ms,
                                    bool only_connects) {
    CURL *easy = curl_easy_init();
    CHECK(easy);
    curl_easy_setopt(easy, CURLOPT_CONNECT_ONLY, (long)only_connects);
    curl_easy_setopt(easy, CURLOPT_CERTINFO, 1L);
    const struct response r = request_perform(p, easy, url, address, timeout_ms);
    curl_easy_cleanup(easy);
    return r;
}

/* ---- through the proxy ---- */

static Conclave__SiteWork__ServedCertificate *certificate_describe(const char *pem, struct arena *arena) {
    struct x509_chain chain;
    if (!pem || x509_chain_read(pem, NULL, arena, &chain, NULL)) return NULL;
    Conclave__SiteWork__ServedCertificate *ret =
        ARENA_MESSAGE(arena, Conclave__SiteWork__ServedCertificate, CONCLAVE__SITE_WORK__SERVED_CERTIFICATE__INIT);
    CHECK(ret);
    ret->names = chain.names;
    ret->issuer = chain.issuer;
    ret->begins_wall_ms = chain.begins_wall_ms;
    ret->expires_wall_ms = chain.expires_wall_ms;
    return ret;
}

static void proxy_ask(struct probe *p, Finding *ret) {
    const Conclave__SiteWork__Check *check = p->check;
    char url[CERTIFICATE_NAME_MAX + 16];
    if (!*check->proxy) return;
    (void)snprintf(url, sizeof url, "%s://%s/", check->secure ? "https" : "http",
                   check->name ? check->name : check->proxy);
    const struct response r =
        request_send(p, check->url ? check->url : url, check->proxy, SITE_MS, check->name && !check->url);
    ret->has_connected = ret->has_status = true;
    ret->connected = r.connected;
    ret->has_unrouted = ret->unrouted = r.is_unrouted;
    ret->status = r.is_unrouted ? 404 : (uint32_t)r.status; /* which visitors get */
    if (!r.status && r.code != CURLE_OK) ret->error = (char *)curl_easy_strerror(r.code);
    ret->certificate = certificate_describe(r.chain, &p->arena);
    if (ret->certificate && check->verifies_chain)
        ret->certificate->has_lacks_issuer = ret->certificate->lacks_issuer = tls_chain_lacks_issuer(r.chain);
    p->chain = r.chain;
}

static struct response twin_ask(struct probe *p, CURL *easy, const Conclave__SiteWork__Check__Twin *twin,
                                const char *host, const char *path) {
    char url[CERTIFICATE_NAME_MAX + 64];
    if (twin->tcp)
        (void)snprintf(url, sizeof url, "https://" TWIN_ID_FORMAT TWIN_DOMAIN "%s", twin->id, path);
    else
        (void)snprintf(url, sizeof url, "https://%s%s" TWIN_ID_FORMAT, host, path, twin->id);
    return request_perform(p, easy, url, p->check->proxy, ADDRESS_MS);
}

/* The requests share a connection. It has no server name if the proxy permits that, so that the TLS options of no site
 * apply. The twin of a TCP router closes its connection. */
static void twins_ask(struct probe *p, Finding *ret) {
    const Conclave__SiteWork__Check *check = p->check;
    const uint64_t deadline_ms = clock_mono_ms() + TWINS_MS;
    const char *host = check->proxy;
    CURL *easy = curl_easy_init();
    ret->rejected_routers = arena_alloc(&p->arena, (check->n_twins + 1) * sizeof(uint64_t));
    ret->other_routers = arena_alloc(&p->arena, (check->n_twins + 1) * sizeof(uint64_t));
    CHECK(easy && ret->rejected_routers && ret->other_routers);
    curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, TWIN_METHOD);
    curl_easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    for (size_t i = 0; i < check->n_twins && clock_mono_ms() < deadline_ms; i++) {
        const Conclave__SiteWork__Check__Twin *twin = check->twins[i];
        struct response r = twin_ask(p, easy, twin, host, "/");
        if (!r.status && !twin->tcp && check->server_name && host == check->proxy) {
            host = check->server_name;
            r = twin_ask(p, easy, twin, host, "/");
        }
        const bool is_blocked = r.status && r.status != 404 && !r.is_unrouted && !r.is_loaded;
        if (is_blocked) r.is_unrouted = twin_ask(p, easy, twin, host, TWIN_BARE_PATH).status == 404;
        const bool is_closed = !r.status && r.code != CURLE_COULDNT_CONNECT && r.code != CURLE_OPERATION_TIMEDOUT;
        if (!twin->id) {
            ret->has_lacks_routes = r.status != 0;
            ret->lacks_routes = r.status == 404;
            ret->has_hides_twins = ret->hides_twins = is_blocked && !r.is_unrouted;
        } else if (r.is_unrouted) {
            ret->rejected_routers[ret->n_rejected_routers++] = twin->id;
        } else if (twin->tcp ? is_closed : r.status != 0) {
            ret->other_routers[ret->n_other_routers++] = twin->id;
        }
    }
    curl_easy_cleanup(easy);
}

/* ---- through DNS ---- */

bool probe_may_contact(const struct sockaddr *address) {
    uint32_t ipv4;
    if (address->sa_family == AF_INET6) {
        const struct in6_addr *ipv6 = &((const struct sockaddr_in6 *)(const void *)address)->sin6_addr;
        /* Only global unicast addresses: the local ranges contain the metadata services of clouds. */
        return (ipv6->s6_addr[0] & 0xe0) == 0x20;
    }
    if (address->sa_family != AF_INET) return false;
    ipv4 = ntohl(((const struct sockaddr_in *)(const void *)address)->sin_addr.s_addr);
    return ipv4 >> 24 != 0 && !ipv4_is_loopback(ipv4) && ipv4 >> 16 != (169u << 8 | 254u) && ipv4 >> 28 < 0xe;
}

static bool is_own(const struct probe *p, const char *text) {
    uint32_t address;
    for (size_t i = 0; ipv4_parse(text, strlen(text), &address) && i < p->request->n_own_addresses; i++)
        if (p->request->own_addresses[i] == address) return true;
    return false;
}

/* This is the request that the certificate authority will make. */
static Conclave__SiteWork__Finding__Dns challenge_try(struct probe *p, const char *address) {
    char url[CERTIFICATE_NAME_MAX + 80], expected[sizeof CHECK_TOKEN + THUMBPRINT_BYTES + 1];
    (void)snprintf(url, sizeof url, "http://%s" ACME_CHALLENGE_PATH "/" CHECK_TOKEN, p->check->name);
    (void)snprintf(expected, sizeof expected, CHECK_TOKEN ".%s", p->request->thumbprint);
    const struct response r = request_send(p, url, address, ADDRESS_MS, false);
    if (r.status == 200 && !strcmp(r.body, expected)) return SITE_DNS(CLUSTER);
    return r.status && !is_own(p, address) ? SITE_DNS(ELSEWHERE) : SITE_DNS(UNKNOWN);
}

/* A single proxy answers no challenges of ours. Its certificate identifies it, even the one that it makes itself. */
static Conclave__SiteWork__Finding__Dns certificate_compare(struct probe *p, const char *address) {
    char url[CERTIFICATE_NAME_MAX + 16];
    if (is_own(p, address)) return SITE_DNS(CLUSTER);
    if (!p->chain) return SITE_DNS(UNKNOWN);
    (void)snprintf(url, sizeof url, "https://%s/", p->check->name);
    const struct response r = request_send(p, url, address, ADDRESS_MS, true);
    if (!r.chain) return SITE_DNS(UNKNOWN);
    return strcmp(r.chain, p->chain) ? SITE_DNS(ELSEWHERE) : SITE_DNS(CLUSTER);
}

static int by_text(const void *a, const void *b) {
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* The addresses are sorted, because name servers rotate them. */
static void addresses_take(struct probe *p, const struct addrinfo *list, Finding *ret) {
    size_t count = 0;
    for (const struct addrinfo *a = list; a; a = a->ai_next)
        count++;
    ret->addresses = arena_alloc(&p->arena, (count + 1) * sizeof *ret->addresses);
    if (!ret->addresses) return;
    for (const struct addrinfo *a = list; a; a = a->ai_next) {
        char text[SITE_ADDRESS_BYTES];
        if (!probe_may_contact(a->ai_addr) ||
            getnameinfo(a->ai_addr, a->ai_addrlen, text, sizeof text, NULL, 0, NI_NUMERICHOST) != 0)
            continue;
        ret->addresses[ret->n_addresses] = arena_strndup(&p->arena, text, strlen(text));
        if (ret->addresses[ret->n_addresses]) ret->n_addresses++;
    }
    qsort(ret->addresses, ret->n_addresses, sizeof *ret->addresses, by_text);
    if (ret->n_addresses > SITE_ADDRESSES_MAX) ret->n_addresses = SITE_ADDRESSES_MAX;
}

/* One address of another server is enough to fail a validation. It is then listed first. */
static void name_ask(struct probe *p, Finding *ret) {
    struct addrinfo *list = NULL;
    char *silent = NULL;
    int rc = getaddrinfo(p->check->name, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &list);
    ret->has_dns = true;
    ret->dns = rc == EAI_NONAME || rc == EAI_NODATA ? SITE_DNS(UNRESOLVED) : SITE_DNS(UNKNOWN);
    if (rc) return;
    addresses_take(p, list, ret);
    freeaddrinfo(list);
    for (size_t i = 0; i < ret->n_addresses && ret->dns != SITE_DNS(ELSEWHERE); i++) {
        char *address = ret->addresses[i];
        const Conclave__SiteWork__Finding__Dns dns =
            p->request->thumbprint ? challenge_try(p, address) : certificate_compare(p, address);
        if (dns != SITE_DNS(UNKNOWN)) ret->dns = dns;
        if (dns == SITE_DNS(UNKNOWN) && !silent && !strchr(address, ':')) silent = address;
        if (dns != SITE_DNS(ELSEWHERE)) continue;
        ret->addresses[i] = ret->addresses[0];
        ret->addresses[0] = address;
    }
    ret->silent = ret->dns == SITE_DNS(CLUSTER) ? silent : NULL;
    ret->has_silent_is_own = ret->silent_is_own = ret->silent && is_own(p, silent);
}

/* ---- all checks ---- */

static void *probe_main(void *ctx) {
    struct probe *p = ctx;
    proxy_ask(p, &p->steps[0]);
    p->steps[1] = p->steps[0];
    atomic_store(&p->completed, 1);
    if (p->check->name) name_ask(p, &p->steps[1]);
    if (p->check->n_twins && p->steps[0].connected) twins_ask(p, &p->steps[1]);
    atomic_store(&p->completed, 2);
    return NULL;
}

void probes_run(const Conclave__SiteWork__Request *request, struct arena *arena, Conclave__SiteWork__Result *ret) {
    static Finding nothing = CONCLAVE__SITE_WORK__FINDING__INIT;
    const uint64_t deadline_ms = clock_mono_ms() + PROBES_MS;
    struct probe *probes = arena_alloc(arena, (request->n_checks + 1) * sizeof *probes);
    ret->findings = arena_alloc(arena, (request->n_checks + 1) * sizeof(Finding *));
    CHECK(probes && ret->findings && curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK);
    for (size_t i = 0; i < request->n_checks; i++) {
        pthread_t thread;
        probes[i] = (struct probe){.request = request, .check = request->checks[i], .steps = {nothing, nothing}};
        arena_init(&probes[i].arena, ARENA_BYTES);
        if (pthread_create(&thread, NULL, probe_main, &probes[i]) == 0)
            (void)pthread_detach(thread);
        else
            atomic_store(&probes[i].completed, 2);
    }
    for (struct probe *p = probes; p < probes + request->n_checks; p++) {
        while (atomic_load(&p->completed) < 2 && clock_mono_ms() < deadline_ms)
            (void)usleep(10000);
        unsigned completed = atomic_load(&p->completed);
        ret->findings[ret->n_findings++] = completed ? &p->steps[completed - 1] : &nothing;
    }
}
