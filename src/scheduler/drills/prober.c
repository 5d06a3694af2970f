/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/drills/prober.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include <curl/curl.h>

#include "base/check.h"
#include "base/clock.h"
#include "wire/drill_limits.h"

#define INTERVAL_MS   250
#define TIMEOUT_MS    2000
#define POLL_MS       25
#define OVERLAP       (TIMEOUT_MS / INTERVAL_MS + 1)
#define ADDRESSES_MAX 3
#define TIMEOUTS_MAX  (15000 / INTERVAL_MS) /* consecutive ones, after which probes no longer overlap */
#define TCP_SCHEME    "tcp://"

struct probed_check {
    CURL *model; /* NULL: the check is not probed */
    bool tcp;
    struct curl_slist *addresses[ADDRESSES_MAX];
    size_t address_count;
    size_t sent, timeouts;
    struct probe_slot {
        struct probed_check *target;
        CURL *easy;
    } slots[OVERLAP];
    atomic_uint status, failures; /* the only members that the state thread uses while the thread runs */
};

struct prober {
    pthread_t thread;
    atomic_bool stopping, ended;
    size_t count;
    struct probed_check targets[];
};

bool probe_url_is_tcp(const char *url) {
    return !strncmp(url, TCP_SCHEME, strlen(TCP_SCHEME));
}

/* Reports are readable with the view permission, so a URL must not contain credentials. */
bool probe_url_valid(const char *url) {
    bool tcp = probe_url_is_tcp(url);
    char *port = NULL;
    if (strlen(url) > DRILL_URL_BYTES_MAX) return false;
    if (!tcp && strncmp(url, "http://", strlen("http://")) != 0 && strncmp(url, "https://", strlen("https://")) != 0)
        return false;
    CURLU *parsed = curl_url();
    CHECK(parsed);
    bool valid =
        curl_url_set(parsed, CURLUPART_URL, url, CURLU_NON_SUPPORT_SCHEME | CURLU_DISALLOW_USER) == CURLUE_OK &&
        (!tcp || curl_url_get(parsed, CURLUPART_PORT, &port, 0) == CURLUE_OK);
    curl_free(port);
    curl_url_cleanup(parsed);
    return valid;
}

/* Only the status matters, so the transfer ends at the first bytes of the body. */
static size_t on_body(char *data, size_t size, size_t n, void *ctx) {
    (void)data, (void)size, (void)n, (void)ctx;
    return 0;
}

static void slot_clear(CURLM *multi, struct probe_slot *slot) {
    if (!slot->easy) return;
    (void)curl_multi_remove_handle(multi, slot->easy);
    curl_easy_cleanup(slot->easy);
    slot->easy = NULL;
}

/* An overloaded server also has to process the requests that have timed out, so more probes would keep it down. */
static bool is_due(const struct probed_check *t, size_t round) {
    return t->model && (t->timeouts < TIMEOUTS_MAX || round % OVERLAP == 0);
}

static void probe_send(CURLM *multi, struct probed_check *t) {
    const size_t number = ++t->sent;
    struct probe_slot *slot = &t->slots[number % OVERLAP];
    slot_clear(multi, slot);
    *slot = (struct probe_slot){t, curl_easy_duphandle(t->model)};
    CHECK(slot->easy);
    curl_easy_setopt(slot->easy, CURLOPT_PRIVATE, slot);
    if (t->address_count) curl_easy_setopt(slot->easy, CURLOPT_CONNECT_TO, t->addresses[number % t->address_count]);
    (void)curl_multi_add_handle(multi, slot->easy);
}

static void probe_finish(CURLM *multi, const CURLMsg *end) {
    char *private = NULL;
    long status = 0;
    (void)curl_easy_getinfo(end->easy_handle, CURLINFO_PRIVATE, &private);
    (void)curl_easy_getinfo(end->easy_handle, CURLINFO_RESPONSE_CODE, &status);
    struct probe_slot *slot = (void *)private;
    unsigned before = atomic_load(&slot->target->status);
    if (slot->target->tcp && end->data.result == CURLE_OK) status = 200;
    slot->target->timeouts = end->data.result == CURLE_OPERATION_TIMEDOUT ? slot->target->timeouts + 1 : 0;
    if (status == 0 || status >= 500) atomic_fetch_add(&slot->target->failures, 1);
    if (status > 0 && (!before || status < (long)before)) atomic_store(&slot->target->status, (unsigned)status);
    slot_clear(multi, slot);
}

static void *thread_main(void *ctx) {
    struct prober *p = ctx;
    CURLM *multi = curl_multi_init();
    uint64_t due_ms = 0;
    int count;
    CHECK(multi);
    for (size_t round = 0; !atomic_load(&p->stopping);) {
        if (clock_mono_ms() >= due_ms) {
            due_ms = clock_mono_ms() + INTERVAL_MS;
            round++;
            for (size_t i = 0; i < p->count; i++)
                if (is_due(&p->targets[i], round)) probe_send(multi, &p->targets[i]);
        }
        (void)curl_multi_perform(multi, &count);
        for (const CURLMsg *end; (end = curl_multi_info_read(multi, &count));)
            probe_finish(multi, end);
        (void)curl_multi_poll(multi, NULL, 0, POLL_MS, NULL);
    }
    for (size_t i = 0; i < p->count; i++)
        for (size_t k = 0; k < OVERLAP; k++)
            slot_clear(multi, &p->targets[i].slots[k]);
    (void)curl_multi_cleanup(multi);
    atomic_store(&p->ended, true);
    return NULL;
}

/* With addresses, the URL's host is never resolved, so a service's labels cannot direct a probe anywhere else. */
static void target_init(struct probed_check *t, const DrillCheck *check) {
    char text[DRILL_URL_BYTES_MAX + 8];
    t->tcp = probe_url_is_tcp(check->probe_url);
    t->model = curl_easy_init();
    CHECK(t->model);
    for (; t->address_count < check->n_probe_addresses && t->address_count < ADDRESSES_MAX; t->address_count++) {
        (void)snprintf(text, sizeof text, "::%s", check->probe_addresses[t->address_count]);
        t->addresses[t->address_count] = curl_slist_append(NULL, text);
        CHECK(t->addresses[t->address_count]);
    }
    if (t->tcp) (void)snprintf(text, sizeof text, "http://%s", check->probe_url + strlen(TCP_SCHEME));
    curl_easy_setopt(t->model, CURLOPT_URL, t->tcp ? text : check->probe_url);
    curl_easy_setopt(t->model, CURLOPT_CONNECT_ONLY, (long)t->tcp);
    curl_easy_setopt(t->model, CURLOPT_PROXY, "");
    curl_easy_setopt(t->model, CURLOPT_USERAGENT, "conclave-drill");
    curl_easy_setopt(t->model, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(t->model, CURLOPT_FRESH_CONNECT, 1L);
    curl_easy_setopt(t->model, CURLOPT_FORBID_REUSE, 1L);
    curl_easy_setopt(t->model, CURLOPT_SSL_VERIFYPEER, 0L);
    curl_easy_setopt(t->model, CURLOPT_SSL_VERIFYHOST, 0L);
    curl_easy_setopt(t->model, CURLOPT_CAINFO, NULL);
    curl_easy_setopt(t->model, CURLOPT_CAPATH, NULL);
    curl_easy_setopt(t->model, CURLOPT_TIMEOUT_MS, (long)TIMEOUT_MS);
    curl_easy_setopt(t->model, CURLOPT_WRITEFUNCTION, on_body);
}

static void prober_free(struct prober *p) {
    for (struct probed_check *t = p->targets; t < p->targets + p->count; t++) {
        curl_easy_cleanup(t->model);
        for (size_t i = 0; i < t->address_count; i++)
            curl_slist_free_all(t->addresses[i]);
    }
    free(p);
}

struct prober *prober_start(const DrillReport *plan) {
    struct prober *p = calloc(1, sizeof *p + plan->n_checks * sizeof *p->targets);
    sigset_t all, before;
    bool any = false;
    CHECK(p);
    p->count = plan->n_checks;
    for (size_t i = 0; i < p->count; i++) {
        if (!plan->checks[i]->probe_url || !probe_url_valid(plan->checks[i]->probe_url)) continue;
        target_init(&p->targets[i], plan->checks[i]);
        any = true;
    }
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    bool started = any && pthread_create(&p->thread, NULL, thread_main, p) == 0;
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (started) return p;
    prober_free(p);
    return NULL;
}

uint32_t prober_take(struct prober *p, size_t check) {
    return atomic_exchange(&p->targets[check].status, 0);
}

uint32_t prober_take_failures(struct prober *p, size_t check) {
    return atomic_exchange(&p->targets[check].failures, 0);
}

bool prober_stop(struct prober *p, bool wait) {
    atomic_store(&p->stopping, true);
    if (!wait && !atomic_load(&p->ended)) return false;
    CHECK(pthread_join(p->thread, NULL) == 0);
    prober_free(p);
    return true;
}
