/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/site/pem.h"

#include <ctype.h>

#define DASHES      "-----"
#define BEGIN       DASHES "BEGIN "
#define END         DASHES "END "
#define LINE_DIGITS 64

struct span {
    const char *begin, *end;
};

static const char *span_find(struct span span, const char *text) {
    return span.begin < span.end ? memmem(span.begin, (size_t)(span.end - span.begin), text, strlen(text)) : NULL;
}

static bool span_ends_with(struct span span, const char *text) {
    const size_t len = strlen(text);
    return (size_t)(span.end - span.begin) >= len && !memcmp(span.end - len, text, len);
}

/* Returns false if the body is not Base64. */
static bool block_append(struct span label, struct span body, struct buf *ret) {
    const int label_len = (int)(label.end - label.begin);
    size_t digits = 0;
    (void)buf_printf(ret, BEGIN "%.*s" DASHES, label_len, label.begin);
    for (const char *at = body.begin; at < body.end; at++) {
        if (isspace((unsigned char)*at)) continue;
        if (!isalnum((unsigned char)*at) && *at != '+' && *at != '/' && *at != '=') return false;
        if (digits++ % LINE_DIGITS == 0) (void)buf_append_byte(ret, '\n');
        (void)buf_append_byte(ret, (uint8_t)*at);
    }
    (void)buf_printf(ret, "\n" END "%.*s" DASHES "\n", label_len, label.begin);
    return digits && digits % 4 == 0;
}

static int absence_explain(struct span file, const char *path, enum pem_kind kind, struct err *err) {
    const char *wanted = kind == PEM_CERTIFICATES ? "certificate" : "private key";
    if (file.begin == file.end) return err_set(err, ERR_PARSE, "%.120s is empty", path);
    if (span_find(file, BEGIN)) return err_set(err, ERR_NOT_FOUND, "%.120s contains no %s", path, wanted);
    return err_set(err, ERR_PARSE,
                   "%.100s is not a PEM file; convert a DER or PKCS #12 file with openssl, and save UTF-16 as UTF-8",
                   path);
}

int pem_extract(const struct buf *file, const char *path, enum pem_kind kind, struct buf *ret, struct err *err) {
    const char *text = file->len ? (const char *)file->data : "";
    struct span rest = {text, text + file->len};
    size_t count = 0;
    for (const char *begin; (begin = span_find(rest, BEGIN));) {
        rest.begin = begin + strlen(BEGIN);
        const struct span label = {rest.begin, span_find(rest, DASHES)};
        if (label.end) rest.begin = label.end + strlen(DASHES);
        const struct span body = {rest.begin, span_find(rest, END)};
        if (!label.end || !body.end)
            return err_set(err, ERR_PARSE, "%.120s is truncated: an END line is missing", path);
        if (!span_ends_with(label, kind == PEM_CERTIFICATES ? "CERTIFICATE" : "PRIVATE KEY")) continue;
        if (span_find(label, "ENCRYPTED") || span_find(body, "Proc-Type:"))
            return err_set(err, ERR_PARSE, "the private key in %.100s has a passphrase; remove it with openssl pkey",
                           path);
        if (count++ && kind == PEM_PRIVATE_KEY)
            return err_set(err, ERR_PARSE, "%.120s contains more than one private key", path);
        if (!block_append(label, body, ret))
            return err_set(err, ERR_PARSE, "%.120s is damaged: a PEM block is not valid Base64", path);
    }
    if (!count) return absence_explain((struct span){text, rest.end}, path, kind, err);
    return buf_append_byte(ret, '\0') ? err_set(err, ERR_LIMIT, "%.120s is too large", path) : 0;
}
