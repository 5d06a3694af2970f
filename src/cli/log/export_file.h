/* SPDX-License-Identifier: Apache-2.0
 * A part of the log as a file of JSON lines, which other programs can read. The file has a header, a line for each
 * entry with its exact bytes, and a last line with a checksum of all lines before. docs/internals/FORMATS.md has an
 * example.
 *
 * The file loses nothing, so that its reader can apply every command as a master does. Writing and reading take
 * constant memory. */
#ifndef CONCLAVE_CLI_LOG_EXPORT_FILE_H
#define CONCLAVE_CLI_LOG_EXPORT_FILE_H

#include <stdint.h>
#include <stdio.h>

#include "base/buf.h"
#include "base/err.h"
#include "consensus/log/log_reader.h"

#define EXPORT_LINE_MAX (3u << 20) /* bytes; the largest entry needs half of it in base64 */

struct export_header {
    uint8_t cluster_id[16];
    uint64_t first, last;
};

/* ---- writing ---- */

struct export_writer {
    FILE *out; /* borrowed */
    uint32_t crc;
    uint64_t entries;
    struct buf line;
};
void export_begin(struct export_writer *w, FILE *out, const struct export_header *header);
/* Returns false if the line could not be written; export_end then fails too. */
bool export_entry(struct export_writer *w, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len);
/* Writes the last line. ERR_IO: some line could not be written. */
int export_end(struct export_writer *w, struct err *err);

/* ---- reading ---- */

/* Reads the first line only. ERR_CORRUPT: the file is no export; ERR_INCOMPATIBLE: it has another version. */
int export_header_read(FILE *in, struct export_header *ret, struct err *err);
/* Reads the file from its beginning and calls cb for the entries from..to, in order. The whole file is checked even if
 * only a part is wanted, unless cb stops. ERR_CORRUPT names the line; entries before it were already handed out. */
int export_read(FILE *in, uint64_t from, uint64_t to, log_entry_cb cb, void *ctx, struct err *err);

#endif
