/* SPDX-License-Identifier: Apache-2.0
 * The input of a batch: a task for each line that is not blank. */
#ifndef CONCLAVE_CLI_BATCH_LINES_H
#define CONCLAVE_CLI_BATCH_LINES_H

#include "base/buf.h"
#include "base/err.h"

#define LINES_BYTES_MAX (1u << 30)

struct lines {
    struct buf text; /* when it is clean, each line ends with a line feed */
    uint32_t count;
    uint32_t blank; /* lines that were dropped before the last one, so that indices differ from line numbers */
};

/* Reads a file, or standard input for "-", and cleans it. The caller frees `text`, also after an error. */
int lines_read(const char *path, struct lines *ret, struct err *err);
/* Takes `text` as any editor may have saved it. ERR_PARSE or ERR_LIMIT with the number of the line. */
int lines_clean(struct lines *lines, struct err *err);

struct lines_watch { /* all zeros at first */
    size_t seen, feeds, returns;
    size_t filled; /* lines that are not blank */
    size_t len;    /* of the last line so far */
    bool has_text;
};
/* Looks at what has been added to a text that is still being read, and may never end. ERR_LIMIT at the first line that
 * is too long, or one too many. It refuses nothing that lines_clean would take. */
int lines_watch(struct lines_watch *w, const struct buf *text, struct err *err);

struct lines_cursor {
    size_t offset;
    uint32_t line;
};
/* Appends the body of the next POST batches/N/lines and a NUL, and moves the cursor. False: no line is left. */
bool lines_part_next(const struct lines *lines, struct lines_cursor *at, struct buf *ret);

#endif
