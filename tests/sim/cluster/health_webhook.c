/* SPDX-License-Identifier: Apache-2.0
 * web_call.h for the simulator: a webhook receiver that accepts every message and tracks the open alerts. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "health.h"
#include "scheduler/node/keys.h"
#include "scheduler/notify/web_call.h"

struct web_call {
    bool cancelled;
};

struct open_alert *webhook_alert(const struct cluster *c, const char *kind, const char *name) {
    for (struct open_alert *a = c->health->alerts; a < c->health->alerts + c->health->alert_count; a++)
        if (strcmp(a->kind, kind) == 0 && strcmp(a->name, name) == 0) return a;
    return NULL;
}

bool webhook_knows_outage(const struct cluster *c, const char *service) {
    for (const struct open_alert *a = c->health->alerts; a < c->health->alerts + c->health->alert_count; a++) {
        const char *listed = strstr(a->reason, service);
        if (c->health->grouped && listed != NULL && strstr(listed, "(down)") != NULL) return true;
    }
    return webhook_alert(c, "service", service) != NULL;
}

/* The values that are read here contain no escapes. */
static void field_copy(const char *json, const char *key, char *ret, size_t size) {
    char pattern[32];
    snprintf(pattern, sizeof pattern, "\"%s\":\"", key);
    const char *value = strstr(json, pattern);
    CHECK(value != NULL);
    value += strlen(pattern);
    snprintf(ret, size, "%.*s", (int)strcspn(value, "\""), value);
}

static void message_receive(struct cluster *c, const char *json) {
    struct health_run *run = c->health;
    struct open_alert alert;
    char event[16];
    field_copy(json, "event", event, sizeof event);
    field_copy(json, "kind", alert.kind, sizeof alert.kind);
    field_copy(json, "name", alert.name, sizeof alert.name);
    field_copy(json, "reason", alert.reason, sizeof alert.reason);
    run->alerts_fired += strcmp(event, "began") == 0;
    cluster_say(c, shim_host, "WEBHOOK %s %s %s: %s", event, alert.kind, alert.name, json);
    struct open_alert *known = webhook_alert(c, alert.kind, alert.name);
    if (known != NULL && strcmp(event, "ended") == 0) *known = run->alerts[--run->alert_count];
    if (known != NULL && strcmp(event, "began") == 0) *known = alert;
    if (known != NULL || strcmp(event, "began") != 0) return;
    CHECK(run->alert_count < HEALTH_ALERTS_MAX);
    run->alerts[run->alert_count++] = alert;
}

int web_call_start(const char *url, const char *const *headers, const struct buf *body, struct web_call **ret,
                   struct err *err) {
    (void)url, (void)headers, (void)err;
    char *json = strndup((const char *)body->data, body->len);
    *ret = calloc(1, sizeof **ret);
    CHECK(json != NULL && *ret != NULL);
    message_receive(shim_host->c, json);
    free(json);
    return 0;
}

void web_call_cancel(struct web_call *c) {
    c->cancelled = true;
}

int web_call_result(const struct web_call *c, struct err *err) {
    (void)err;
    return c->cancelled ? ERR_CLOSED : 0;
}

enum delivery web_call_delivery(const struct web_call *c) {
    (void)c;
    return DELIVERY_ACCEPTED;
}

uint64_t web_call_retry_after_ms(const struct web_call *c) {
    (void)c;
    return 0;
}

void web_call_free(struct web_call *c) {
    free(c);
}

__typeof__(keys_load) __wrap_keys_load;

/* The webhook's URL and the backup credentials are sealed, so each master finds the same key in its key file. */
int __wrap_keys_load(struct keys *keys, const char *path, struct err *err) {
    static struct keys stored;
    if (shim_host->c->health == NULL && shim_host->c->cfg.mode != MODE_BACKUPS)
        return err_set(err, ERR_NOT_FOUND, "%.100s does not exist", path);
    if (stored.count == 0) CHECK(keys_add(&stored, (const uint8_t[SEAL_KEY_BYTES]){1}));
    *keys = stored;
    return 0;
}
