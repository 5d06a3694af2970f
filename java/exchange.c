/* SPDX-License-Identifier: Apache-2.0 */
#include "exchange.h"

#include <stdlib.h>
#include <strings.h>

#include "messages.h"
#include "wire/json_write.h"

#define READ_BYTES       (16u << 10) /* a whole TLS record, so that OpenSSL holds back nothing that poll cannot see */
#define BODY_BYTES_MAX   (64u << 10)
#define HEADER_BYTES_MAX 8192

static void authorization_put(struct buf *headers, struct span credential) {
    struct span principal = pb_get(credential, CREDENTIAL_PRINCIPAL), secret = pb_get(credential, CREDENTIAL_SECRET);
    struct buf login = message_new(), quoted = message_new();
    (void)buf_append(&login, principal.data, principal.len);
    (void)buf_append_byte(&login, ':');
    (void)buf_append(&login, secret.data, secret.len);
    if (login.failed || json_append_base64(&quoted, login.data, login.len))
        headers->failed = true;
    else
        (void)buf_printf(headers, "Authorization: Basic %.*s\r\n", (int)quoted.len - 2, (const char *)quoted.data + 1);
    buf_done(&login);
    buf_done(&quoted);
}

void endpoint_init_plain(struct endpoint *e, const char *path) {
    *e = (struct endpoint){.path = path};
    buf_init(&e->headers, HEADER_BYTES_MAX);
    (void)buf_append_str(&e->headers, "User-Agent: conclave-libmesos/" CONCLAVE_VERSION "\r\n"
                                      "Content-Type: application/x-protobuf\r\nAccept: application/x-protobuf\r\n");
}

int endpoint_init(struct endpoint *e, const char *path, bool https, struct span credential, struct err *err) {
    endpoint_init_plain(e, path);
    if (credential.len) authorization_put(&e->headers, credential);
    if (e->headers.failed) return err_set(err, ERR_LIMIT, "The credential is too long for an HTTP header");
    const char *ca_file = getenv("CONCLAVE_CA");
    if (ca_file && !ca_file[0]) ca_file = NULL;
    return https || ca_file ? libssl_context_new(ca_file, &e->tls, err) : 0;
}

void endpoint_done(struct endpoint *e) {
    libssl_context_free(e->tls);
    buf_done(&e->headers);
}

static void answer_expect(struct exchange *x) {
    buf_clear(&x->fields);
    buf_clear(&x->body);
    http_response_init(&x->response);
    x->response.fields = &x->fields;
    x->response.body = &x->body;
}

void exchange_init(struct exchange *x, const struct endpoint *endpoint) {
    *x = (struct exchange){.endpoint = endpoint, .channel = CHANNEL_CLOSED};
    buf_init(&x->fields, HTTP_RESPONSE_HEAD_MAX);
    buf_init(&x->body, BODY_BYTES_MAX);
    recordio_decoder_init(&x->records, MESSAGE_BYTES_MAX);
    answer_expect(x);
}

void exchange_close(struct exchange *x) {
    channel_close(&x->channel);
    buf_done(&x->fields);
    buf_done(&x->body);
    recordio_decoder_done(&x->records);
    exchange_init(x, x->endpoint);
}

int exchange_open(struct exchange *x, const struct address *server, uint64_t deadline_ms, struct err *err) {
    exchange_close(x);
    x->server = *server;
    return channel_open(&x->channel, server, x->endpoint->tls, deadline_ms, err);
}

bool exchange_is_reusable(struct exchange *x) {
    const char *connection = exchange_header(x, "Connection");
    uint8_t byte;
    if (!x->response.whole || (connection && strcasecmp(connection, "close") == 0)) return false;
    return channel_read(&x->channel, &byte, 1, NO_WAIT, NULL) == ERR_TIMEOUT;
}

int exchange_send(struct exchange *x, const char *stream_id, struct span body, uint64_t deadline_ms, struct err *err) {
    char host[ADDRESS_TEXT_MAX];
    struct buf request;
    buf_init(&request, body.len + 2 * (size_t)HEADER_BYTES_MAX);
    (void)buf_printf(&request, "%s %s HTTP/1.1\r\nHost: %s\r\n", body.data ? "POST" : "GET", x->endpoint->path,
                     address_format(&x->server, host));
    (void)buf_append(&request, x->endpoint->headers.data, x->endpoint->headers.len);
    if (stream_id) (void)buf_printf(&request, "Mesos-Stream-Id: %s\r\n", stream_id);
    (void)buf_printf(&request, "Content-Length: %zu\r\n\r\n", body.len);
    (void)buf_append(&request, body.data, body.len);
    answer_expect(x);
    int rc = request.failed ? err_set(err, ERR_NOMEM, "there is no memory for the request")
                            : channel_write(&x->channel, span_of_buf(&request), deadline_ms, err);
    buf_done(&request);
    return rc;
}

static int read_more(struct exchange *x, uint64_t deadline_ms, struct err *err) {
    uint8_t bytes[READ_BYTES];
    ssize_t n = channel_read(&x->channel, bytes, sizeof bytes, deadline_ms, err);
    return n < 0 ? (int)n : http_response_feed(&x->response, bytes, (size_t)n, err);
}

int exchange_finish(struct exchange *x, uint64_t deadline_ms, struct err *err) {
    while (!x->response.done && !x->body.failed && !x->fields.failed) {
        int rc = read_more(x, deadline_ms, err);
        if (rc) return rc != ERR_TIMEOUT && x->response.status ? x->response.status : rc;
    }
    return x->response.status ? x->response.status : err_set(err, ERR_LIMIT, "its answer is too long");
}

int exchange_next_record(struct exchange *x, struct span *ret, struct err *err) {
    for (;;) {
        if (x->response.status && x->response.status != 200) {
            int rc = exchange_finish(x, NO_WAIT, err);
            return rc < 0 ? rc : exchange_describe(x, err);
        }
        struct recordio_record record;
        int rc = x->unread.len ? recordio_decode(&x->records, &x->unread.data, &x->unread.len, &record, err) : 0;
        if (rc < 0) return rc;
        if (rc > 0) {
            *ret = (struct span){record.data, record.len};
            return 0;
        }
        if (x->response.done || x->body.failed) return err_set(err, ERR_CLOSED, "it ended the event stream");
        buf_clear(&x->body);
        rc = read_more(x, NO_WAIT, err);
        if (rc) return rc;
        if (x->response.status) x->unread = span_of_buf(&x->body);
    }
}

const char *exchange_header(const struct exchange *x, const char *name) {
    return http_fields_find(&x->fields, name);
}

int exchange_describe(const struct exchange *x, struct err *err) {
    struct span text = span_of_buf(&x->body);
    if (text.len && text.data[text.len - 1] == '\n') text.len--;
    return err_set(err, ERR_INVALID, "%.*s (HTTP status %d)", (int)text.len, (const char *)text.data,
                   x->response.status);
}
