/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/ingress.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "services/spec/proxy_labels.h"
#include "services/spec/spec_networks.h"

#define HOST_KEY (UINT64_C(1) << 63)

static void key_add(struct ingress *to, size_t *capacity, uint64_t key) {
    if (to->count == *capacity) {
        *capacity += *capacity / 2 + 4;
        to->keys = realloc(to->keys, *capacity * sizeof *to->keys);
        CHECK(to->keys);
    }
    to->keys[to->count++] = key;
}

uint64_t ingress_host_key(const char *host, size_t len) {
    return proxy_host_hash(host, len) | HOST_KEY;
}

bool ingress_has_host(const struct ingress *ingress, uint64_t key) {
    for (uint32_t i = ingress->port_count; i < ingress->count; i++)
        if (ingress->keys[i] == key) return true;
    return false;
}

/* The plain names come in the same order in both walks. */
static void other_hosts_add(const Conclave__Services__Spec *spec, struct ingress *to, size_t *capacity) {
    struct proxy_name_walk walk = {0};
    uint32_t plain = to->port_count;
    for (size_t len; (len = proxy_name_next(spec, &walk));) {
        uint64_t key = ingress_host_key(walk.rule.name, len);
        if (plain < to->plain_end && to->keys[plain] == key)
            plain++;
        else
            key_add(to, capacity, key);
    }
}

void ingress_read(const Conclave__Services__Spec *spec, struct ingress *ret) {
    struct proxy_host_walk walk = {0};
    struct public_port port;
    const char *host;
    size_t capacity = 0;
    *ret = (struct ingress){0};
    for (size_t i = 0; i < spec->n_public_ports; i++)
        if (public_port_parse(spec->public_ports[i], &port)) key_add(ret, &capacity, public_port_key(port));
    for (size_t i = spec->n_public_ports; i < spec_public_port_count(spec); i++)
        key_add(ret, &capacity, public_port_key(spec_public_port(spec, i)));
    ret->port_count = ret->count;
    for (size_t len; (len = proxy_host_next(spec, &walk, &host));)
        key_add(ret, &capacity, ingress_host_key(host, len));
    ret->plain_end = ret->count;
    other_hosts_add(spec, ret, &capacity);
}

void ingress_copy(struct ingress *ret, const struct ingress *from) {
    *ret = *from;
    if (!from->count) return;
    ret->keys = malloc(from->count * sizeof *ret->keys);
    CHECK(ret->keys);
    memcpy(ret->keys, from->keys, from->count * sizeof *ret->keys);
}

void ingress_done(struct ingress *ingress) {
    free(ingress->keys);
    *ingress = (struct ingress){0};
}
