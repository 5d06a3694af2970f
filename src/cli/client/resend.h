/* SPDX-License-Identifier: Apache-2.0
 * The idempotency key of one change, which all attempts of client_ask share. */
#ifndef CONCLAVE_CLI_CLIENT_RESEND_H
#define CONCLAVE_CLI_CLIENT_RESEND_H

#include <curl/curl.h>
#include <stdbool.h>
#include <stdint.h>

struct resend {
    char key[33];
    bool unsure;               /* an attempt may have been applied */
    uint64_t mono_ms, wall_ms; /* when the first such attempt began, or else the latest attempt */
};

/* Creates a key. Returns false if the operation does not take one. */
bool resend_begin(const char *method, const char *target, struct resend *ret);
/* Call this before each attempt. */
void resend_attempt(struct resend *resend);
/* Appends the key, and the age of the change if it is being resent. */
struct curl_slist *resend_headers(const struct resend *resend, struct curl_slist *headers);

#endif
