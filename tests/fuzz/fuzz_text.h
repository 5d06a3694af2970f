/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CONCLAVE_TESTS_FUZZ_TEXT_H
#define CONCLAVE_TESTS_FUZZ_TEXT_H

#include <stdlib.h>
#include <string.h>

/* Copies an input up to its first NUL. The strict string checks of ASan forbid strndup on bytes without one. */
static inline char *fuzz_text(const char *data, size_t size) {
    const char *end = size ? memchr(data, 0, size) : NULL;
    size_t len = end ? (size_t)(end - data) : size;
    char *text = calloc(len + 1, 1);
    if (!text) abort();
    if (len) memcpy(text, data, len);
    return text;
}

#endif
