/* SPDX-License-Identifier: Apache-2.0 */
#include "net/join_token.h"

#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/hex.h"
#include "base/rng.h"

#define DIGITS          32
#define HOST_NAME_BYTES 40
#define NAME_DIGITS     20 /* of the hash in an agent's name */

static const char *prefix_of(bool agent) {
    return agent ? "cvj_agent_" : "cvj_master_";
}

static void random_text(char ret[DIGITS + 1]) {
    uint8_t bytes[16];
    random_bytes(bytes, sizeof bytes);
    hex16_text(bytes, ret);
}

void join_hash(const char *text, uint8_t ret[16]) {
    uint8_t digest[SHA256_DIGEST_LENGTH];
    CHECK(SHA256((const uint8_t *)text, strlen(text), digest));
    memcpy(ret, digest, 16);
}

void join_token_make(bool agent, const char *bundle, char ret[JOIN_TOKEN_BYTES]) {
    uint8_t hash[16] = {0};
    char ca[DIGITS + 1], secret[DIGITS + 1];
    if (bundle) join_hash(bundle, hash);
    hex16_text(hash, ca);
    random_text(secret);
    (void)snprintf(ret, JOIN_TOKEN_BYTES, "%s%s_%s", prefix_of(agent), ca, secret);
}

bool join_token_parse(const char *text, struct join_token_parts *ret) {
    char ca[DIGITS + 1] = "";
    uint8_t secret[16];
    ret->agent = strncmp(text, prefix_of(true), strlen(prefix_of(true))) == 0;
    size_t at = strlen(prefix_of(ret->agent));
    if (strlen(text) != at + DIGITS + 1 + DIGITS || strncmp(text, prefix_of(ret->agent), at) != 0) return false;
    memcpy(ca, text + at, DIGITS);
    ret->open = strspn(ca, "0") == DIGITS;
    return hex16_parse(ca, ret->ca_hash) && text[at + DIGITS] == '_' && hex16_parse(text + at + DIGITS + 1, secret);
}

void join_secret_make(const char *hostname, char ret[JOIN_SECRET_BYTES]) {
    char secret[DIGITS + 1];
    random_text(secret);
    bool fits = tls_name_valid(hostname, strnlen(hostname, HOST_NAME_BYTES));
    (void)snprintf(ret, JOIN_SECRET_BYTES, "%.*s.%s", HOST_NAME_BYTES, fits ? hostname : "host", secret);
}

bool join_secret_name(const char *secret, char ret[TLS_NAME_MAX + 1]) {
    const char *dot = strrchr(secret, '.');
    size_t len = dot ? (size_t)(dot - secret) : 0;
    uint8_t bytes[16];
    char digits[DIGITS + 1];
    if (!dot || len > HOST_NAME_BYTES || !tls_name_valid(secret, len) || !hex16_parse(dot + 1, bytes)) return false;
    join_hash(secret, bytes);
    hex16_text(bytes, digits);
    (void)snprintf(ret, TLS_NAME_MAX + 1, "%.*s-%.*s", (int)len, secret, NAME_DIGITS, digits);
    return true;
}
