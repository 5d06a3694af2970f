/* SPDX-License-Identifier: Apache-2.0 */
#include "detector.h"

#include "base/clock.h"
#include "zk_lookup.h"

#define ASK_MS          500u /* a master holds a request for up to 300 ms during an election */
#define SLOW_ROUNDS_MAX 4

static size_t candidate_find(const struct detector *d, const struct candidate *wanted) {
    size_t at = 0;
    for (; at < d->count; at++) {
        const struct candidate *c = &d->round[at];
        if (c->zookeeper == wanted->zookeeper && c->address.port == wanted->address.port &&
            strcmp(c->address.host, wanted->address.host) == 0)
            break;
    }
    return at;
}

/* Makes a host the next candidate, unless this round has asked it already. */
static void ask_next(struct detector *d, const struct address *address, bool zookeeper) {
    struct candidate candidate = {*address, zookeeper};
    size_t at = candidate_find(d, &candidate);
    if (at < d->next || at == CANDIDATES_MAX) return;
    if (at == d->count) d->count++;
    memmove(&d->round[d->next + 1], &d->round[d->next], (at - d->next) * sizeof candidate);
    d->round[d->next] = candidate;
}

static void ask_all_next(struct detector *d, const struct master_list *list, bool zookeeper) {
    for (size_t i = list->count; i > 0; i--)
        ask_next(d, &list->at[i - 1], zookeeper);
}

static void round_begin(struct detector *d) {
    if (d->slow && d->slow_rounds < SLOW_ROUNDS_MAX) d->slow_rounds++;
    d->slow = d->admitted = false;
    d->refuser.port = 0;
    d->count = d->next = 0;
    d->round_began_ms = clock_mono_ms();
    ask_all_next(d, &d->masters.hosts, d->masters.zookeeper);
    for (size_t i = 0; i < d->members.count; i++) /* this reverses them, so the lost leader is asked last */
        ask_next(d, &d->members.at[i], false);
}

bool detector_round_ended(const struct detector *d) {
    return d->next == d->count;
}

void detector_failed(struct detector *d, const struct address *master, const struct exchange *x,
                     const struct err *why) {
    char text[ADDRESS_TEXT_MAX];
    struct address leader;
    (void)err_set(&d->failure, why->code, "%s: %s", address_format(master, text), why->text);
    d->slow |= why->code == ERR_TIMEOUT;
    if (x && x->response.status == 307 && location_parse(exchange_header(x, "Location"), &leader))
        ask_next(d, &leader, false);
}

static void zookeeper_ask(struct detector *d, const struct address *server, uint64_t deadline_ms) {
    struct channel channel = CHANNEL_CLOSED;
    struct master_list found;
    struct err err;
    int rc = channel_open(&channel, server, NULL, deadline_ms, &err);
    if (rc == 0) rc = zk_lookup(&channel, &d->masters, deadline_ms, &found, &err);
    channel_close(&channel);
    if (rc == 0)
        ask_all_next(d, &found, false);
    else if (rc == ERR_INCOMPATIBLE)
        ask_next(d, server, false);
    else
        detector_failed(d, server, NULL, &err);
}

/* Returns the status of the answer, or an error. */
static int master_ask(struct exchange *x, const struct address *master, uint64_t deadline_ms, struct err *err) {
    int rc = exchange_open(x, master, deadline_ms, err);
    if (rc == 0) rc = exchange_send(x, NULL, (struct span){0}, deadline_ms, err);
    if (rc == 0) rc = exchange_finish(x, deadline_ms, err);
    if (rc > 0) (void)exchange_describe(x, err);
    return rc;
}

static bool master_leads(struct detector *d, const struct address *master, uint64_t deadline_ms) {
    struct exchange x;
    struct err err;
    exchange_init(&x, d->endpoint);
    int status = master_ask(&x, master, deadline_ms, &err);
    d->admitted |= status == 405 || status == 307 || status == 503;
    if (status == 401 || status == 403 || status == 421) d->refuser = *master;
    if (status != 405) detector_failed(d, master, &x, &err);
    exchange_close(&x);
    return status == 405;
}

bool detector_step(struct detector *d, struct address *ret) {
    if (detector_round_ended(d)) round_begin(d);
    struct candidate candidate = d->round[d->next++];
    uint64_t deadline_ms = clock_mono_ms() + (ASK_MS << d->slow_rounds);
    if (candidate.zookeeper) {
        zookeeper_ask(d, &candidate.address, deadline_ms);
    } else if (master_leads(d, &candidate.address, deadline_ms)) {
        *ret = candidate.address;
        return true;
    }
    /* A master that lags may not know a new secret yet. So a refusal counts only if no other master disagrees.
     * The SUBSCRIBE is then refused too, and the framework hears why. */
    if (!detector_round_ended(d) || !d->refuser.port || d->admitted) return false;
    *ret = d->refuser;
    return true;
}

void detector_succeeded(struct detector *d, const struct exchange *stream) {
    const char *members = exchange_header(stream, "Conclave-Masters");
    if (!members || address_list_parse(members, 0, 0, d->members.at, MASTERS_MAX, &d->members.count, NULL))
        d->members = (struct master_list){.at = {stream->server}, .count = 1};
    d->count = d->next = 0;
    d->slow_rounds = 0;
    d->slow = false;
}

bool detector_leader_was_replaced(const struct detector *d) {
    struct exchange x;
    bool replaced = false;
    exchange_init(&x, d->endpoint);
    for (size_t i = 1; i < d->members.count && !replaced; i++)
        replaced = master_ask(&x, &d->members.at[i], clock_mono_ms() + ASK_MS, NULL) == 405;
    exchange_close(&x);
    return replaced;
}
