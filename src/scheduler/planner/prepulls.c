/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/prepulls.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define EXPIRY_MS         2000
#define PULLING_EXPIRY_MS 15000 /* A busy leader must not discard a partial download. */
#define STANDBY_EXPIRY_MS 15000 /* It also covers the launch after a failover. */
#define USER_BIT          (UINT64_C(1) << 63)
#define USER_PULLS_MAX    128 /* half of what an agent accepts, so that updates always have room */

static size_t lower_bound(const struct prepulls *table, uint64_t version, uint32_t agent) {
    size_t low = 0, high = table->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct prepull *pull = table->items[middle];
        if (pull->version < version || (pull->version == version && pull->agent < agent))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct prepull *prepulls_find(const struct prepulls *table, uint64_t version, uint32_t agent) {
    size_t at = lower_bound(table, version, agent);
    struct prepull *pull = at < table->count ? table->items[at] : NULL;
    return pull && pull->version == version && pull->agent == agent ? pull : NULL;
}

static struct prepull *prepull_add(struct prepulls *table, uint64_t service, uint64_t version, uint32_t agent) {
    if (table->count == PREPULLS_MAX) return NULL;
    if (!table->items) table->items = calloc(PREPULLS_MAX, sizeof(struct prepull *));
    struct prepull *pull = malloc(sizeof *pull);
    CHECK(table->items && pull);
    *pull = (struct prepull){.service = service, .version = version, .agent = agent};
    size_t at = lower_bound(table, version, agent);
    memmove(table->items + at + 1, table->items + at, (table->count - at) * sizeof(struct prepull *));
    table->items[at] = pull;
    table->count++;
    return pull;
}

const struct prepull *prepulls_next(const struct prepulls *table, uint64_t version, const struct prepull *pull) {
    size_t at = lower_bound(table, version, pull ? pull->agent + 1 : 0);
    return at < table->count && table->items[at]->version == version ? table->items[at] : NULL;
}

/* Two agents may resolve a tag differently. The version's digest decides. */
static void digest_compare(struct prepull *pull, const struct version *version) {
    if (pull->state == PREPULL_READY && *version->digest && strcmp(version->digest, pull->digest) != 0)
        pull->state = PREPULL_PULLING;
}

static bool has_room_for_standby(const struct prepulls *table, uint32_t agent) {
    size_t of_agent = 0;
    if (table->count >= STANDBY_PULLS_MAX) return false;
    for (size_t i = 0; i < table->count; i++)
        of_agent += table->items[i]->agent == agent && table->items[i]->kept_ms;
    return of_agent < AGENT_STANDBY_MAX;
}

struct prepull *prepulls_keep(struct prepulls *table, const struct version *version, uint32_t agent, uint64_t now_ms) {
    CHECK(version->parsed->image);
    struct prepull *pull = prepulls_find(table, version->number, agent);
    if (!pull && has_room_for_standby(table, agent))
        pull = prepull_add(table, version->service, version->number, agent);
    if (!pull) return NULL;
    if (!pull->kept_ms) pull->created_ms = now_ms;
    pull->kept_ms = now_ms;
    digest_compare(pull, version);
    return pull;
}

struct prepull *prepulls_want(struct prepulls *table, const struct version *version, uint32_t agent, uint64_t now_ms) {
    CHECK(version->parsed->image);
    struct prepull *pull = prepulls_find(table, version->number, agent);
    if (!pull) pull = prepull_add(table, version->service, version->number, agent);
    if (!pull) return NULL;
    pull->wanted_ms = now_ms;
    digest_compare(pull, version);
    return pull;
}

struct prepull *prepulls_check(struct prepulls *table, const struct version *version, uint32_t agent, uint64_t now_ms) {
    struct prepull *check = prepulls_find(table, version->number | PREPULL_CHECK_BIT, agent);
    if (!check) check = prepull_add(table, version->service, version->number | PREPULL_CHECK_BIT, agent);
    if (!check) return NULL;
    if (!check->created_ms) check->created_ms = now_ms;
    check->wanted_ms = now_ms;
    return check;
}

struct prepull *prepulls_find_user(const struct prepulls *table, uint64_t id) {
    size_t at = lower_bound(table, id | USER_BIT, 0);
    return at < table->count && table->items[at]->version == (id | USER_BIT) ? table->items[at] : NULL;
}

struct prepull *prepulls_add_user(struct prepulls *table, uint64_t id, uint32_t agent) {
    if (table->count - lower_bound(table, USER_BIT, 0) >= USER_PULLS_MAX) return NULL;
    return prepull_add(table, 0, id | USER_BIT, agent);
}

void prepulls_expire(struct prepulls *table, uint64_t now_ms, size_t max,
                     void (*release)(void *ctx, const struct prepull *pull), void *ctx) {
    size_t kept = 0;
    for (size_t i = 0; i < table->count; i++) {
        struct prepull *pull = table->items[i];
        bool is_awaited = pull->state == PREPULL_PULLING || (pull->version & USER_BIT);
        uint64_t expiry_ms = pull->wanted_ms + (is_awaited ? PULLING_EXPIRY_MS : EXPIRY_MS);
        if (pull->kept_ms && expiry_ms < pull->kept_ms + STANDBY_EXPIRY_MS)
            expiry_ms = pull->kept_ms + STANDBY_EXPIRY_MS;
        if (now_ms >= pull->wanted_ms + EXPIRY_MS) pull->blocking = false;
        if (i - kept < max && (pull->canceled || now_ms >= expiry_ms)) {
            release(ctx, pull);
            free(pull);
        } else {
            table->items[kept++] = pull;
        }
    }
    table->count = kept;
}

void prepulls_clear(struct prepulls *table) {
    for (size_t i = 0; i < table->count; i++)
        free(table->items[i]);
    free(table->items);
    *table = (struct prepulls){0};
}
