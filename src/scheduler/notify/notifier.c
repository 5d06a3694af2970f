/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/notifier.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "scheduler/node/keyring.h"
#include "scheduler/notify/lookout.h"
#include "scheduler/notify/message.h"
#include "scheduler/notify/web_call.h"
#include "wire/web_url.h"

#define HEARTBEAT_MS    60000
#define QUORUM_RETRY_MS 1000
#define SETTLE_MS       3000

struct target {
    const char *key;       /* the name of its secret */
    uint64_t secret;       /* the number of that record when it was last seen; 0: none */
    struct web_call *call; /* under way, or NULL */
    bool waits;            /* for the log */
    uint64_t due_ms;
    uint64_t failing_ms; /* since when; 0: its last request succeeded */
    struct err failure;
    enum delivery delivery; /* of its last request */
    uint64_t retry_after_ms;
};

struct notifier {
    struct leader *lead;
    struct lookout *lookout;
    struct recorder *recorder;
    struct target webhook, heartbeat;
    uint64_t message; /* that the webhook's request carries */
    struct outbox outbox;
    struct alarm_watch alarms;
};

/* ---- either URL ---- */

static void target_reset(struct target *t) {
    t->secret = t->due_ms = t->failing_ms = 0;
    if (t->call) web_call_cancel(t->call);
}

/* Returns the target's secret, or NULL. Another URL owes nothing to the failures of the last one. */
static const struct secret *target_follow(const struct notifier *n, struct target *t) {
    const struct secret *secret = n->lead->current ? state_secret(n->lead->state, SECRET_OF_CLUSTER, t->key, 0) : NULL;
    if (t->secret != (secret ? secret->number : 0)) target_reset(t);
    t->secret = secret ? secret->number : 0;
    return secret;
}

static void target_fail(struct target *t, uint64_t now_ms) {
    if (t->failing_ms) return;
    t->failing_ms = now_ms;
    log_event(LOG_WARN, "notify_fails", "key=%s why=\"%s\"", t->key, t->failure.text);
}

static bool target_is_due(const struct target *t, uint64_t now_ms) {
    return t->secret && !t->call && !t->waits && now_ms >= t->due_ms;
}

/* Returns false after noting why no request could be started. */
static bool target_call(const struct notifier *n, struct target *t, const struct secret *secret,
                        const char *const *headers, const struct buf *body, uint64_t now_ms) {
    char url[WEB_URL_MAX + 1] = "";
    if (secret_bytes(secret) > WEB_URL_MAX || keys_open(keyring_keys(n->lead->keyring), secret, (uint8_t *)url))
        (void)err_set(&t->failure, ERR_NOT_FOUND, "the leader does not have the key to decrypt the URL");
    else
        (void)web_call_start(url, headers, body, &t->call, &t->failure);
    explicit_bzero(url, sizeof url);
    if (!t->call) target_fail(t, now_ms);
    return t->call != NULL;
}

/* Returns what web_call_result does, or ERR_BUSY if there is no request. */
static int target_result(struct target *t, uint64_t now_ms) {
    int rc = t->call ? web_call_result(t->call, &t->failure) : ERR_BUSY;
    if (rc == ERR_BUSY) return rc;
    t->delivery = web_call_delivery(t->call);
    t->retry_after_ms = web_call_retry_after_ms(t->call);
    web_call_free(t->call);
    t->call = NULL;
    if (rc == 0) t->failing_ms = 0;
    if (rc == ERR_IO) target_fail(t, now_ms);
    return rc;
}

/* ---- the webhook ---- */

static void on_sent_applied(void *ctx, int status, const struct outcome *outcome) {
    (void)status, (void)outcome; /* a message that is still in the state is acknowledged again */
    ((struct notifier *)ctx)->webhook.waits = false;
}

static void webhook_send(struct notifier *n, const struct secret *secret, uint64_t now_ms) {
    struct message message;
    struct buf body;
    if (!outbox_next(&n->outbox, n->lead->state, now_ms, &message)) return;
    buf_init(&body, MESSAGE_BYTES_MAX);
    message_write(&message, state_cluster_name(n->lead->state), &body);
    CHECK(!body.failed);
    n->message = message.id;
    if (!target_call(n, &n->webhook, secret, message_headers, &body, now_ms))
        outbox_result(&n->outbox, message.id, DELIVERY_UNREACHABLE, 0, now_ms);
    buf_done(&body);
}

static void webhook_tick(struct notifier *n, uint64_t now_ms) {
    struct target *t = &n->webhook;
    uint64_t followed = t->secret;
    const struct secret *secret = target_follow(n, t);
    if (t->secret != followed) n->outbox = (struct outbox){0};
    int rc = target_result(t, now_ms);
    if (!secret) return;
    uint64_t dropped = n->outbox.dropped;
    if (rc == 0 || rc == ERR_IO) outbox_result(&n->outbox, n->message, t->delivery, t->retry_after_ms, now_ms);
    uint64_t finished = t->waits ? 0 : outbox_finished(&n->outbox, n->lead->state);
    if (finished)
        t->waits = leader_propose(n->lead, NULL, COMMAND(notice_sent, .message = finished), on_sent_applied, n) == 0;
    if (target_is_due(t, now_ms)) webhook_send(n, secret, now_ms);
    if (n->outbox.dropped != dropped)
        log_event(LOG_WARN, "notify_dropped", "messages=%" PRIu64 " why=\"%s\"", n->outbox.dropped - dropped,
                  t->failure.text);
}

/* ---- the heartbeat ---- */

static void on_quorum(void *ctx, int status) {
    struct notifier *n = ctx;
    struct target *t = &n->heartbeat;
    const struct secret *secret = target_follow(n, t);
    uint64_t now_ms = clock_mono_ms();
    t->waits = false;
    if (status || !secret) return;
    t->due_ms = now_ms + HEARTBEAT_MS;
    (void)target_call(n, t, secret, NULL, NULL, now_ms);
}

/* A leader that is cut off does not know so at once. So a majority confirms each call. A majority may
 * also respond without being able to store anything, which only the verdict of `conclave status` shows. */
static void heartbeat_tick(struct notifier *n, uint64_t now_ms) {
    struct target *t = &n->heartbeat;
    (void)target_follow(n, t);
    if (target_result(t, now_ms) == ERR_IO && t->due_ms < now_ms + t->retry_after_ms)
        t->due_ms = now_ms + t->retry_after_ms;
    if (!target_is_due(t, now_ms) || n->alarms.no_quorum) return;
    t->waits = true;
    t->due_ms = now_ms + QUORUM_RETRY_MS;
    replica_read(n->lead->replica, on_quorum, n);
}

/* ---- the whole ---- */

void notifier_tick(struct notifier *n, uint64_t now_ms) {
    webhook_tick(n, now_ms);
    heartbeat_tick(n, now_ms);
    bool records = n->lead->current && state_keeps_incidents(n->lead->state);
    recorder_tick(n->recorder, clock_mono_ms());
    /* A new leader has more urgent work, and every service looks unconfirmed until its agents have reconnected. */
    bool watches = records && leader_current_for_ms(n->lead) >= SETTLE_MS;
    if (n->webhook.secret || watches)
        lookout_tick(n->lookout, now_ms);
    else
        lookout_reset(n->lookout);
    if (n->webhook.secret || n->heartbeat.secret || watches)
        alarm_watch_tick(&n->alarms, now_ms);
    else
        alarm_watch_reset(&n->alarms);
}

void notifier_term_began(struct notifier *n) {
    recorder_term_began(n->recorder);
}

void notifier_term_ended(struct notifier *n) {
    recorder_term_ended(n->recorder);
    target_reset(&n->webhook);
    target_reset(&n->heartbeat);
    alarm_watch_reset(&n->alarms);
    lookout_reset(n->lookout);
}

bool notifier_note_take(struct notifier *n, uint64_t master, const uint8_t *data, size_t len) {
    struct gap_view view;
    if (!gap_view_decode(data, len, clock_mono_ms(), &view)) return false;
    recorder_take_view(n->recorder, master, &view);
    return true;
}

void notifier_agent_rebooted(struct notifier *n, uint32_t agent) {
    recorder_agent_rebooted(n->recorder, agent, clock_mono_ms());
}

void notifier_alarms(const struct notifier *n, struct alarms *ret) {
    const struct target *const targets[] = {&n->webhook, &n->heartbeat};
    for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
        if (!targets[i]->failing_ms) continue;
        alarms_add(ret, ALARM_NOTIFY_FAILS, targets[i]->failing_ms,
                   "check that the leader can reach the URL, or change it with conclave config set",
                   "requests to %s are failing: %.150s", targets[i]->key, targets[i]->failure.text);
    }
}

struct notifier *notifier_new(struct master_parts *parts, struct alarm_sources sources) {
    struct notifier *n = calloc(1, sizeof *n);
    CHECK(n);
    n->lead = parts->lead;
    n->alarms = (struct alarm_watch){.lead = parts->lead, .sources = sources};
    n->recorder = recorder_new(parts);
    n->lookout = lookout_new(parts, &n->alarms, &n->outbox, n->recorder);
    n->webhook.key = WEBHOOK_URL;
    n->heartbeat.key = HEARTBEAT_URL;
    return n;
}

void notifier_free(struct notifier *n) {
    if (!n) return;
    web_call_free(n->webhook.call);
    web_call_free(n->heartbeat.call);
    lookout_free(n->lookout);
    recorder_free(n->recorder);
    alarm_watch_reset(&n->alarms);
    free(n);
}
