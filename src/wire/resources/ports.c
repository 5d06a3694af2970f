/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/resources_ports.h"

#include "wire/resources/private.h"

#define PORTS "ports"

static bool is_ports(const struct resource *part) {
    return part->kind == RESOURCE_RANGES && resource_is_called(part, PORTS);
}

/* Returns the lowest port of the set from `begin` to `end`, or 0. */
static uint16_t first_within(const struct port_set *set, uint64_t begin, uint64_t end) {
    for (uint64_t at = begin; at <= end && at <= UINT16_MAX; at = (at | 63) + 1) {
        uint64_t word = set->words[at / 64] >> at % 64, port = word ? at + (uint64_t)__builtin_ctzll(word) : 0;
        if (word) return port <= end ? (uint16_t)port : 0;
    }
    return 0;
}

bool resources_have_port(const struct resources *r, uint16_t port) {
    for (const struct resource *part = r->parts; part && part < r->parts + r->count; part++)
        for (uint32_t i = 0; is_ports(part) && i < part->amount.count; i++)
            if (part->amount.ranges[i].begin <= port && port <= part->amount.ranges[i].end) return true;
    return false;
}

void resources_ports_list(const struct resources *r, struct port_set *to) {
    for (const struct resource *part = r->parts; part && part < r->parts + r->count; part++)
        for (uint32_t i = 0; is_ports(part) && i < part->amount.count; i++)
            for (uint64_t at = part->amount.ranges[i].begin; at <= part->amount.ranges[i].end && at <= UINT16_MAX; at++)
                port_set_add(to, (uint16_t)at);
}

uint16_t resources_port_among(const struct resources *r, const struct port_set *set) {
    uint16_t port = 0;
    for (const struct resource *part = r->parts; part && part < r->parts + r->count; part++)
        for (uint32_t i = 0; !port && is_ports(part) && i < part->amount.count; i++)
            port = first_within(set, part->amount.ranges[i].begin, part->amount.ranges[i].end);
    return port;
}

/* Lists the lowest runs of the set's ports among the unreserved ones. Returns how many. */
static size_t runs_find(const struct resources *r, const struct port_set *set, struct range ret[RESOURCES_RANGES_MAX]) {
    size_t count = 0;
    for (const struct resource *part = r->parts; part && part < r->parts + r->count; part++)
        for (uint32_t i = 0; is_ports(part) && !part->terms && i < part->amount.count; i++) {
            const struct range range = part->amount.ranges[i];
            for (uint64_t at = range.begin; count < RESOURCES_RANGES_MAX && (at = first_within(set, at, range.end));) {
                ret[count].begin = at;
                while (at < range.end && at < UINT16_MAX && port_set_has(set, (uint16_t)(at + 1)))
                    at++;
                ret[count++].end = at++;
            }
        }
    return count;
}

void resources_ports_withhold(struct resources *r, const struct port_set *set) {
    struct range runs[RESOURCES_RANGES_MAX];
    for (size_t count = RESOURCES_RANGES_MAX; count == RESOURCES_RANGES_MAX && (count = runs_find(r, set, runs));) {
        struct resources taken = {0};
        if (resources_put_ranges(&taken, PORTS, strlen(PORTS), runs, count, NULL) != 0) return;
        resources_remain(r, &taken);
        resources_done(&taken);
    }
}
