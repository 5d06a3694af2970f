/* SPDX-License-Identifier: Apache-2.0
 * IPv4 addresses as numbers, so 10.0.0.1 is 0x0a000001, and ranges such as 10.0.0.0/8. Pure. */
#ifndef CONCLAVE_BASE_IPV4_H
#define CONCLAVE_BASE_IPV4_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define IPV4_TEXT_BYTES 16
/* printf("at " IPV4_FORMAT, IPV4_PARTS(address)) */
#define IPV4_FORMAT "%u.%u.%u.%u"
#define IPV4_PARTS(a)                                                                                                  \
    (unsigned)((a) >> 24), (unsigned)((a) >> 16 & 255), (unsigned)((a) >> 8 & 255), (unsigned)((a)&255)

struct ipv4_range {
    uint32_t base;
    uint32_t bits; /* of the prefix, 0 to 32 */
};

/* Both return false, and leave *ret alone, for any other text. The base of a range must be its first address. */
bool ipv4_parse(const char *text, size_t len, uint32_t *ret);
bool ipv4_range_parse(const char *text, struct ipv4_range *ret);

static inline uint64_t ipv4_range_size(struct ipv4_range range) {
    return UINT64_C(1) << (32 - range.bits);
}

static inline bool ipv4_range_has(struct ipv4_range range, uint32_t address) {
    return address >= range.base && address - range.base < ipv4_range_size(range);
}

static inline bool ipv4_ranges_overlap(struct ipv4_range a, struct ipv4_range b) {
    return ipv4_range_has(a, b.base) || ipv4_range_has(b, a.base);
}

static inline bool ipv4_is_loopback(uint32_t address) {
    return address >> 24 == 127;
}

/* Compares two uint32_t, for qsort and bsearch. */
int ipv4_order(const void *a, const void *b);

#endif
