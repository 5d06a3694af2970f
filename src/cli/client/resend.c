/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/client/resend.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/rng.h"
#include "net/api/operations.h"
#include "net/master_headers.h"

bool resend_begin(const char *method, const char *target, struct resend *ret) {
    char *path = strndup(target, strcspn(target, "?"));
    CHECK(path);
    const struct api_operation *operation = api_match(method, path);
    free(path);
    if (!operation || operation->resend != API_RESEND_KEYED) return false;
    uint8_t key[16];
    random_bytes(key, sizeof key);
    *ret = (struct resend){0};
    hex16_text(key, ret->key);
    return true;
}

void resend_attempt(struct resend *resend) {
    if (resend->unsure) return;
    resend->mono_ms = clock_mono_ms();
    resend->wall_ms = clock_wall_ms();
}

/* The monotonic clock stops during a suspend, and the wall clock can be set back, so the larger age counts. */
static uint64_t age_ms(const struct resend *resend) {
    uint64_t mono_age_ms = clock_mono_ms() - resend->mono_ms, wall_ms = clock_wall_ms();
    return wall_ms > resend->wall_ms + mono_age_ms ? wall_ms - resend->wall_ms : mono_age_ms;
}

struct curl_slist *resend_headers(const struct resend *resend, struct curl_slist *headers) {
    char line[64];
    (void)snprintf(line, sizeof line, IDEMPOTENCY_KEY_HEADER ": %s", resend->key);
    headers = curl_slist_append(headers, line);
    if (!resend->unsure) return headers;
    (void)snprintf(line, sizeof line, RESEND_AGE_HEADER ": %" PRIu64, age_ms(resend));
    return curl_slist_append(headers, line);
}
