/* SPDX-License-Identifier: Apache-2.0 */
#include "net/credential.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <strings.h>

#include "base/check.h"
#include "base/hex.h"
#include "base/rng.h"

#define PREFIX     "cvt_"
#define NAME_AT    (sizeof PREFIX + 32)
#define PAIR_BYTES (CREDENTIAL_NAME_BYTES + CREDENTIAL_SECRET_BYTES)

void credential_generate(const char *name, char ret_secret[CREDENTIAL_SECRET_BYTES]) {
    uint8_t bits[16];
    random_bytes(bits, sizeof bits);
    credential_format(name, bits, ret_secret);
}

void credential_format(const char *name, const uint8_t bits[16], char ret_secret[CREDENTIAL_SECRET_BYTES]) {
    char digits[33];
    hex16_text(bits, digits);
    (void)snprintf(ret_secret, CREDENTIAL_SECRET_BYTES, PREFIX "%s_%s", digits, name);
}

void credential_hash(const char *name, const char *secret, uint8_t ret[16]) {
    static EVP_MD *sha256; /* looking it up takes longer than the hash */
    uint8_t digest[EVP_MAX_MD_SIZE];
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    if (!sha256) sha256 = EVP_MD_fetch(NULL, "SHA256", NULL);
    CHECK(context && EVP_DigestInit(context, sha256) && EVP_DigestUpdate(context, name, strlen(name)) &&
          EVP_DigestUpdate(context, ":", 1) && EVP_DigestUpdate(context, secret, strlen(secret)) &&
          EVP_DigestFinal_ex(context, digest, NULL));
    EVP_MD_CTX_free(context);
    memcpy(ret, digest, 16);
}

bool credential_has_hash(const struct credential *credential, const uint8_t hash[16]) {
    return CRYPTO_memcmp(credential->hash, hash, sizeof credential->hash) == 0;
}

static void pair_take(enum credential_scheme scheme, const char *name, const char *secret, struct credential *ret) {
    size_t len = strlen(name);
    if (len == 0 || len >= sizeof ret->name) return;
    ret->scheme = scheme;
    memcpy(ret->name, name, len + 1);
    credential_hash(name, secret, ret->hash);
}

static void basic_take(const char *base64, struct credential *ret) {
    char pair[PAIR_BYTES + 4] = "";
    size_t len = strlen(base64);
    if (len < 4 || (len + 3) / 4 * 3 >= sizeof pair) return;
    int n = EVP_DecodeBlock((uint8_t *)pair, (const uint8_t *)base64, (int)len);
    int padding = (base64[len - 1] == '=') + (base64[len - 2] == '=');
    char *colon = strchr(pair, ':');
    if (!colon || n - padding != (int)strlen(pair)) return;
    *colon = '\0';
    pair_take(CREDENTIAL_BASIC, pair, colon + 1, ret);
}

struct credential credential_parse(const char *header) {
    struct credential ret = {.scheme = header ? CREDENTIAL_MALFORMED : CREDENTIAL_NONE};
    if (!header) return ret;
    const char *value = header + strcspn(header, " ");
    value += strspn(value, " ");
    if (!strncasecmp(header, "Basic ", 6)) basic_take(value, &ret);
    /* Prometheus 2.42 and 2.46 leave the default scheme out when they discover targets by HTTP. */
    bool bare = !*value && !strncmp(header, PREFIX, strlen(PREFIX));
    if (bare) value = header;
    if ((bare || !strncasecmp(header, "Bearer ", 7)) && strlen(value) > NAME_AT)
        pair_take(CREDENTIAL_BEARER, value + NAME_AT, value, &ret);
    return ret;
}

struct credential credential_of(const struct http_request *request) {
    bool twice = http_request_header_nth(request, "Authorization", 1) != NULL;
    return credential_parse(twice ? "" : http_request_header(request, "Authorization"));
}

/* Browsers get no Basic challenge. They would remember the secret, and send it with the requests of any page. */
void credential_refuse(const struct http_request *request, int status, const char *why) {
    const char *program = http_request_header(request, "User-Agent");
    bool browser = program && !strncmp(program, "Mozilla/", 8);
    struct http_field fields[] = {{"Content-Type", "text/plain"}, {"Retry-After", "1"}};
    if (status == 401)
        fields[1] =
            (struct http_field){"WWW-Authenticate", browser ? "Bearer realm=\"conclave\"" : "Basic realm=\"conclave\""};
    http_reply(request->exchange, status, fields, status == 401 || status == 503 ? 2 : 1, why, strlen(why));
}
