/* SPDX-License-Identifier: Apache-2.0
 * Extracts certificates and private keys from PEM files. The masters check their contents. Pure. */
#ifndef CONCLAVE_CLI_SITE_PEM_H
#define CONCLAVE_CLI_SITE_PEM_H

#include "base/buf.h"
#include "base/err.h"

enum pem_kind { PEM_CERTIFICATES, PEM_PRIVATE_KEY };

/* Appends the file's blocks of that kind as a terminated string, with normal line breaks and without any other text.
 * Errors name `path`, and never quote the file. ERR_NOT_FOUND if there is no such block, ERR_PARSE, ERR_LIMIT. */
int pem_extract(const struct buf *file, const char *path, enum pem_kind kind, struct buf *ret, struct err *err);

#endif
