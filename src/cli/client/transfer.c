/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/client/transfer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/check.h"
#include "base/err_cause.h"
#include "base/released_text.h"
#include "cli/client/connection.h"
#include "cli/client/master_routes.h"
#include "cli/client/resend.h"
#include "net/master_headers.h"

static size_t on_body(char *data, size_t size, size_t n, void *ctx) {
    struct answer *a = ctx;
    return buf_append(&a->body, data, size * n) == 0 ? size * n : 0;
}

/* What follows `name` in a line of an answer's head, or NULL if the line begins otherwise. */
static const char *header_value(const char *line, const char *name) {
    size_t len = strlen(name);
    return strncasecmp(line, name, len) == 0 ? line + len + strspn(line + len, " \t") : NULL;
}

static size_t on_header(char *data, size_t size, size_t n, void *ctx) {
    struct answer *a = ctx;
    char line[sizeof a->members];
    const char *value;
    (void)snprintf(line, sizeof line, "%.*s", (int)(size * n), data);
    line[strcspn(line, "\r\n")] = 0;
    if (header_value(line, "HTTP/")) /* after redirects, only the last answer counts */
        *a = (struct answer){.body = a->body, .size = UINT64_MAX};
    else if ((value = header_value(line, "Conclave-Size:")))
        a->size = strtoull(value, NULL, 10);
    else if ((value = header_value(line, "Retry-After:")))
        a->retry_after_s = (unsigned)strtoul(value, NULL, 10);
    else if ((value = header_value(line, "Conclave-Gone:")))
        a->gone = strtoull(value, NULL, 10);
    else if ((value = header_value(line, ERR_CAUSE_HEADER ":")))
        a->cause = err_cause_parse(value);
    else if ((value = header_value(line, MASTER_SELF_HEADER ":")))
        (void)snprintf(a->master, sizeof a->master, "%.127s", value);
    else if ((value = header_value(line, MASTER_MEMBERS_HEADER ":")))
        (void)snprintf(a->members, sizeof a->members, "%s", value);
    else if ((value = header_value(line, MASTER_UNREACHABLE_HEADER ":")))
        (void)err_set(&a->err, ERR_CLOSED, "%s", value);
    return size * n;
}

/* A command that polls would otherwise shake hands for each look. A change never uses these connections: curl repeats a
 * request whose old connection breaks, and that could make the change twice.
 *
 * Each process has its own pool, because processes that share a socket read each other's responses. A forked child
 * abandons the inherited pool without cleanup, which would shut down the TLS sessions of its parent. */
static CURLSH *kept_connections(void) {
    static CURLSH *share;
    static pid_t owner;
    if (owner == getpid()) return share;
    owner = getpid();
    share = curl_share_init();
    CHECK(share && curl_share_setopt(share, CURLSHOPT_SHARE, CURL_LOCK_DATA_CONNECT) == CURLSHE_OK);
    return share;
}

struct transfer transfer_open(const char *address, const struct request *r, struct answer *a) {
    struct curl_slist *headers = NULL;
    bool is_routed = !r->direct && !r->anonymous;
    const char *dialed = is_routed ? master_route(address, &headers) : address;
    unsigned connect_ms = r->connect_ms ? r->connect_ms : TRANSFER_CONNECT_MS;
    CURL *easy = connection_open(dialed, r->path, r->anonymous);
    if (r->keep_alive) curl_easy_setopt(easy, CURLOPT_SHARE, kept_connections());
    if (r->unverified) {
        curl_easy_setopt(easy, CURLOPT_SSL_VERIFYPEER, 0L);
        curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, 0L);
    }
    *a = (struct answer){.size = UINT64_MAX};
    buf_init(&a->body, CLIENT_ANSWER_MAX);
    curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, r->sink ? 0L : (long)r->timeout_ms);
    curl_easy_setopt(easy, CURLOPT_LOW_SPEED_LIMIT, r->sink ? 1L : 0L);
    curl_easy_setopt(easy, CURLOPT_LOW_SPEED_TIME, (long)r->timeout_ms / 1000);
    curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, (long)(r->timeout_ms < connect_ms ? r->timeout_ms : connect_ms));
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, a);
    curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(easy, CURLOPT_HEADERDATA, a);
    curl_easy_setopt(easy, CURLOPT_FOLLOWLOCATION, r->follow ? 1L : 0L);
    curl_easy_setopt(easy, CURLOPT_MAXREDIRS, 5L);
    curl_easy_setopt(easy, CURLOPT_POSTREDIR, (long)CURL_REDIR_POST_ALL);
    for (int i = 0; i < 4 && r->headers[i]; i++)
        headers = curl_slist_append(headers, r->headers[i]);
    if (r->resend) headers = resend_headers(r->resend, headers);
    if (r->body) {
        headers = curl_slist_append(headers, "Content-Type: application/json");
        curl_easy_setopt(easy, CURLOPT_POSTFIELDS, r->body);
    }
    if (r->bytes) {
        curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)r->byte_count);
        curl_easy_setopt(easy, CURLOPT_POSTFIELDS, r->bytes);
    }
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, headers);
    if (strcmp(r->method, "GET") && strcmp(r->method, "POST")) curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, r->method);
    return (struct transfer){easy, headers, address, dialed, is_routed, a};
}

bool transfer_was_sent(const struct transfer *t) {
    curl_off_t connect = 0;
    curl_easy_getinfo(t->easy, connection_get()->https ? CURLINFO_APPCONNECT_TIME_T : CURLINFO_CONNECT_TIME_T,
                      &connect);
    return connect > 0;
}

/* The gateway stays in use until the next discovery, because it may be the only route. */
static void failure_record(const struct transfer *t) {
    struct endpoint *e = endpoint_find(t->answer->relay_failed ? t->address : t->dialed);
    if (!e) return;
    if (master_rank(e->address) != RANK_FAILED) master_routes()->stale = true;
    if (t->answer->relay_failed)
        endpoint_mark_down(e, &t->answer->err);
    else if (e->state == ENDPOINT_RESPONDING && e != master_routes()->gateway)
        e->state = ENDPOINT_UNKNOWN;
}

void transfer_finish(const struct transfer *t, CURLcode code) {
    CURL *easy = t->easy;
    struct answer *a = t->answer;
    const char *host_port = a->err.code ? t->address : t->dialed;
    long status = 0;
    char *next = NULL;
    curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_getinfo(easy, CURLINFO_REDIRECT_URL, &next);
    a->sent = transfer_was_sent(t) && code != CURLE_COULDNT_CONNECT && code != CURLE_COULDNT_RESOLVE_HOST;
    if (next && (next = strstr(next, "://")))
        (void)snprintf(a->location, sizeof a->location, "%.*s", (int)strcspn(next + 3, "/"), next + 3);
    if (!a->cause && code == CURLE_OK) a->cause = released_error_cause((int)status, a->body.data, a->body.len);
    if (a->err.code != 0) {
        struct err told = a->err;
        a->sent = false;
        a->relay_failed = true;
        (void)err_set(&a->err, ERR_CLOSED, "%s: %s", host_port, told.text);
    } else if (code == CURLE_OK)
        a->status = (int)status;
    else if (connection_met_other_cluster(easy))
        (void)err_set(&a->err, ERR_FORBIDDEN,
                      "%s belongs to another cluster than your login, so no token was sent: check your network and "
                      "conclave context ls. If the cluster was recreated, remove its context and log in again",
                      host_port);
    else if (code == CURLE_PEER_FAILED_VERIFICATION && connection_met_wrong_dates(easy))
        (void)err_set(&a->err, ERR_FORBIDDEN,
                      "%s: the server certificate is not trusted, because it has expired or is not valid yet: compare "
                      "date -u here and on the masters",
                      host_port);
    else if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE)
        (void)err_set(&a->err, ERR_FORBIDDEN,
                      "%s: the server certificate is not trusted: pass --ca FILE (/etc/conclave/ca.pem on a master), "
                      "or log in with the --ca-hash printed by conclave user add",
                      host_port);
    else
        (void)err_set(&a->err, code == CURLE_OPERATION_TIMEDOUT ? ERR_TIMEOUT : ERR_CLOSED, "%s: %s", host_port,
                      curl_easy_strerror(code));
    if (t->is_routed && !a->status && code != CURLE_WRITE_ERROR) failure_record(t);
}

void transfer_close(struct transfer *t) {
    curl_easy_cleanup(t->easy);
    curl_slist_free_all(t->headers);
    *t = (struct transfer){0};
}
