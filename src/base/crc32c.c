/* SPDX-License-Identifier: Apache-2.0 */
#include "base/crc32c.h"

#include <stdbool.h>
#include <string.h>
#if defined(__aarch64__)
#include <arm_acle.h>
#include <sys/auxv.h>
#endif

#define POLY 0x82F63B78u

static uint32_t crc32c_soft(uint32_t crc, const uint8_t *p, size_t len) {
    while (len--) {
        crc ^= *p++;
        for (int k = 0; k < 8; k++)
            crc = crc & 1 ? crc >> 1 ^ POLY : crc >> 1;
    }
    return crc;
}

/* The sum is a remainder of polynomials, so appending `b` multiplies the sum of `a` by x^(8 * length of b). Bit 31
 * stands for x^0. */

static uint32_t multiply(uint32_t a, uint32_t b) {
    uint32_t product = 0;
    for (; a != 0; a <<= 1) {
        if (a & 0x80000000u) product ^= b;
        b = b & 1 ? b >> 1 ^ POLY : b >> 1;
    }
    return product;
}

/* x^(8 * len). */
static uint32_t power_of(size_t len) {
    uint32_t power = 0x80000000u, square = 0x00800000u; /* x^0 and x^8 */
    for (; len != 0; len >>= 1) {
        if (len & 1) power = multiply(square, power);
        square = multiply(square, square);
    }
    return power;
}

uint32_t crc32c_join(uint32_t crc_a, uint32_t crc_b, size_t b_len) {
    return multiply(power_of(b_len), crc_a) ^ crc_b;
}

#if defined(__x86_64__)
#define STREAMS_BYTES 32768u /* from here on, three sums at a time are faster although they must be joined */

__attribute__((target("sse4.2"))) static uint32_t crc32c_sse42(uint32_t crc, const uint8_t *p, size_t len) {
    uint64_t c = crc;
    while (len >= 8) {
        uint64_t word;
        memcpy(&word, p, 8);
        c = __builtin_ia32_crc32di(c, word);
        p += 8;
        len -= 8;
    }
    uint32_t c32 = (uint32_t)c;
    while (len--)
        c32 = __builtin_ia32_crc32qi(c32, *p++);
    return c32;
}

/* The instruction takes three cycles and a new one can begin in each, so one sum alone leaves two thirds idle. */
__attribute__((target("sse4.2"))) static uint32_t crc32c_streams(uint32_t crc, const uint8_t *p, size_t len) {
    size_t part = len / 24 * 8;
    uint64_t sums[3] = {crc, UINT32_MAX, UINT32_MAX};
    for (size_t i = 0; i < part; i += 8) {
        uint64_t words[3];
        memcpy(&words[0], p + i, 8);
        memcpy(&words[1], p + part + i, 8);
        memcpy(&words[2], p + 2 * part + i, 8);
        sums[0] = __builtin_ia32_crc32di(sums[0], words[0]);
        sums[1] = __builtin_ia32_crc32di(sums[1], words[1]);
        sums[2] = __builtin_ia32_crc32di(sums[2], words[2]);
    }
    uint32_t power = power_of(part);
    uint32_t both = multiply(power, ~(uint32_t)sums[0]) ^ ~(uint32_t)sums[1];
    uint32_t all = multiply(power, both) ^ ~(uint32_t)sums[2];
    return crc32c_sse42(~all, p + 3 * part, len - 3 * part);
}
#elif defined(__aarch64__)
__attribute__((target("+crc"))) static uint32_t crc32c_arm(uint32_t crc, const uint8_t *p, size_t len) {
    for (; len >= 8; p += 8, len -= 8) {
        uint64_t word;
        memcpy(&word, p, 8);
        crc = __crc32cd(crc, word);
    }
    while (len--)
        crc = __crc32cb(crc, *p++);
    return crc;
}
#endif

uint32_t crc32c(uint32_t crc, const void *data, size_t len) {
    crc = ~crc;
#if defined(__x86_64__)
    if (__builtin_cpu_supports("sse4.2"))
        return ~(len < STREAMS_BYTES ? crc32c_sse42(crc, data, len) : crc32c_streams(crc, data, len));
#elif defined(__aarch64__)
    if (getauxval(AT_HWCAP) & HWCAP_CRC32) return ~crc32c_arm(crc, data, len);
#endif
    return ~crc32c_soft(crc, data, len);
}
