/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/history/router_counters.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "wire/overlay/netview.h"

#define HISTOGRAM   "traefik_router_request_duration_seconds_"
#define ROUTERS_MAX 100000
#define VALUE_MAX   1e15 /* keeps sums and milliseconds within 64 bits, for any realistic number of lines */

struct labels {
    char router[ROUTER_NAME_BYTES], code[8], protocol[16], bound[32];
};

/* Copies a label's value, which begins after its quote, and cuts it to `size`. Returns what follows, or NULL. */
static const char *value_take(const char *at, char *ret, size_t size) {
    size_t len = 0;
    for (; *at != '"'; at++) {
        if (*at == '\\') at++;
        if (!*at) return NULL;
        if (len + 1 < size) ret[len++] = *at;
    }
    ret[len] = '\0';
    return at + 1;
}

static bool begins(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* `at` follows the opening brace. Returns what follows the closing one, or NULL. */
static const char *labels_take(const char *at, struct labels *ret) {
    char ignored[1];
    while (at && *at != '}') {
        const char *value = at + strcspn(at, "=");
        if (!begins(value, "=\"")) return NULL;
        value += 2;
        if (begins(at, "router="))
            at = value_take(value, ret->router, sizeof ret->router);
        else if (begins(at, "code="))
            at = value_take(value, ret->code, sizeof ret->code);
        else if (begins(at, "protocol="))
            at = value_take(value, ret->protocol, sizeof ret->protocol);
        else if (begins(at, "le="))
            at = value_take(value, ret->bound, sizeof ret->bound);
        else
            at = value_take(value, ignored, sizeof ignored);
        if (at && *at == ',') at++;
    }
    return at ? at + 1 : NULL;
}

static bool has_name(const void *counters, const void *name, uint64_t value) {
    return strcmp(((const struct router_counters *)counters)->items[value - 1].name, name) == 0;
}

static struct router_counter *counter_find(const struct router_counters *counters, const char *name) {
    const uint64_t found = map_get(&counters->index, hash64_of(name, strlen(name)), has_name, counters, name);
    return found ? &counters->items[found - 1] : NULL;
}

static struct router_counter *counter_get(struct router_counters *counters, const char *name) {
    struct router_counter *counter = counter_find(counters, name);
    if (counter || counters->count == ROUTERS_MAX) return counter;
    counters->items = array_grow(counters->items, counters->count, sizeof *counters->items);
    counter = &counters->items[counters->count++];
    *counter = (struct router_counter){0};
    memcpy(counter->name, name, strlen(name) + 1);
    map_put(&counters->index, hash64_of(name, strlen(name)), counters->count);
    return counter;
}

static void bucket_add(struct router_counter *counter, const char *bound, double value) {
    static const double bounds_ms[USAGE_BOUNDS] = {USAGE_BOUNDS_MS};
    const double ms = strtod(bound, NULL) * 1000;
    for (unsigned i = 0; i < USAGE_BOUNDS; i++) {
        if (!(ms > bounds_ms[i] - 0.001 && ms < bounds_ms[i] + 0.001)) continue;
        counter->within[i] += value;
        counter->bounds_seen |= 1u << i;
    }
}

void router_counters_add_line(struct router_counters *counters, const char *line) {
    struct labels labels = {0};
    if (!begins(line, HISTOGRAM)) return;
    const char *part = line + strlen(HISTOGRAM), *brace = strchr(part, '{');
    const char *rest = brace ? labels_take(brace + 1, &labels) : NULL;
    if (!rest || !strchr(labels.router, ':')) return;
    if (!strcmp(labels.protocol, "websocket") || !strcmp(labels.protocol, "sse")) return;
    const double value = strtod(rest, NULL);
    struct router_counter *counter = value >= 0 && value < VALUE_MAX ? counter_get(counters, labels.router) : NULL;
    if (!counter) return;
    if (begins(part, "bucket{")) bucket_add(counter, labels.bound, value);
    if (begins(part, "sum{")) counter->seconds += value;
    if (begins(part, "count{")) counter->requests += value;
    if (begins(part, "count{") && labels.code[0] == '5') counter->errors += value;
}

/* Both counters are truncated first, so that fractions add up over several rounds. */
static uint64_t gain_of(double now, double before) {
    return now > before && now < 0x1p63 && before >= 0 ? (uint64_t)now - (uint64_t)before : 0;
}

void router_counter_gain(const struct router_counter *now, const struct router_counters *before,
                         struct history_sample *ret) {
    static const struct router_counter none;
    const struct router_counter *last = counter_find(before, now->name);
    if (!last || last->requests > now->requests) last = &none; /* Traefik resets the counters of a removed router. */
    ret->totals[USAGE_REQUESTS] = gain_of(now->requests, last->requests);
    ret->totals[USAGE_ERRORS] = gain_of(now->errors, last->errors);
    ret->totals[USAGE_REQUEST_TIME] = gain_of(now->seconds * 1000, last->seconds * 1000);
    uint64_t slower = 0;
    for (unsigned i = USAGE_BOUNDS; i-- > 0;) {
        const uint64_t over = gain_of(now->requests - now->within[i], last->requests - last->within[i]);
        if (!(now->bounds_seen & 1u << i) || over <= slower) continue;
        ret->totals[USAGE_OVER_5_MS + i] = over - slower;
        slower = over;
    }
}

void router_counters_done(struct router_counters *counters) {
    free(counters->items);
    map_done(&counters->index);
    *counters = (struct router_counters){0};
}
