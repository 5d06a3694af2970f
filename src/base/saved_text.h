/* SPDX-License-Identifier: Apache-2.0
 * Turns text as editors save it into the one form that our parsers read: UTF-8 without a byte order mark, with a line
 * feed at the end of each line. Pure. */
#ifndef CONCLAVE_BASE_SAVED_TEXT_H
#define CONCLAVE_BASE_SAVED_TEXT_H

#include "base/buf.h"
#include "base/err.h"

enum saved_encoding { SAVED_UTF8, SAVED_UTF16_BIG, SAVED_UTF16_LITTLE };
/* Tells by the first two bytes. */
enum saved_encoding saved_text_encoding(const struct buf *text);

/* Converts UTF-16, drops a byte order mark, and turns CRLF into LF. A bare CR ends a line only in a text without LF.
 * ERR_PARSE names another encoding, or a NUL. ERR_LIMIT: the result does not fit the buffer. */
int saved_text_clean(struct buf *text, struct err *err);

#endif
