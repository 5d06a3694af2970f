/* SPDX-License-Identifier: Apache-2.0
 * The file of a random log: random_log_make.c writes it with a release's source, and test_random_log.c reads it.
 *
 * It is a list of items: a kind (1 byte), a length (4 bytes, little endian), and so many bytes. */
#ifndef CONCLAVE_TESTS_RANDOM_LOG_H
#define CONCLAVE_TESTS_RANDOM_LOG_H

enum log_item_kind {
    ITEM_BEGIN = 'B',    /* a new history begins, with an empty state */
    ITEM_COMMAND = 'C',  /* the code of its outcome (1 byte), and the command; it is the next entry */
    ITEM_HASH = 'H',     /* the state's hash now, as 32 hexadecimal digits */
    ITEM_SNAPSHOT = 'S', /* the state's canonical snapshot now */
    ITEM_RESTORE = 'R',  /* an operator restores the cluster, and the history continues from this snapshot */
};

#define ITEM_HEADER_BYTES 5
#define HASH_EVERY        20 /* commands */

#endif
