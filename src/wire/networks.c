/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/networks.h"

#include <arpa/inet.h>
#include <stdint.h>
#include <string.h>

#include "base/number.h"

struct network {
    uint8_t bytes[16]; /* IPv4 is mapped into IPv6 */
    uint64_t bits;
};

static bool network_parse(const char *text, size_t len, struct network *ret) {
    char address[INET6_ADDRSTRLEN] = "";
    size_t end = strcspn(text, "/,");
    if (end >= sizeof address) return false;
    memcpy(address, text, end);
    *ret = (struct network){.bytes = {[10] = 0xff, 0xff}};
    bool v4 = inet_pton(AF_INET, address, ret->bytes + 12) == 1;
    if (!v4 && inet_pton(AF_INET6, address, ret->bytes) != 1) return false;
    ret->bits = v4 ? 32 : 128;
    if (end < len && !number_parse(text + end + 1, len - end - 1, ret->bits, &ret->bits)) return false;
    if (v4) ret->bits += 96;
    return true;
}

bool networks_valid(const char *list) {
    struct network network;
    if (!*list) return true;
    for (const char *at = list; network_parse(at, strcspn(at, ","), &network); at++) {
        at += strcspn(at, ",");
        if (!*at) return at - list < NETWORKS_BYTES;
    }
    return false;
}

bool networks_contain(const char *list, const char *address) {
    struct network host, network;
    if (!network_parse(address, strlen(address), &host)) return false;
    for (const char *at = list; network_parse(at, strcspn(at, ","), &network); at += *at == ',') {
        size_t whole = network.bits / 8, rest = network.bits % 8;
        if (!memcmp(host.bytes, network.bytes, whole) &&
            (!rest || (host.bytes[whole] ^ network.bytes[whole]) >> (8 - rest) == 0))
            return true;
        at += strcspn(at, ",");
    }
    return false;
}
