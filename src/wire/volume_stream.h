/* SPDX-License-Identifier: Apache-2.0
 * A volume's files on their way from or to an agent: a tar, and then one block that tells how it ended. Programs that
 * read tars ignore that block. It is a line of text, filled up with zeros:
 *
 *   conclave-volume-1 whole BYTES HASH     the length and the XXH3-128 of all that came before
 *   conclave-volume-1 failed WHY           the sender could not read its files
 *
 * A stream that ends otherwise was cut. Pure. */
#ifndef CONCLAVE_WIRE_VOLUME_STREAM_H
#define CONCLAVE_WIRE_VOLUME_STREAM_H

#include "base/err.h"
#include "base/hash.h"

#define VOLUME_END_BYTES   512
#define VOLUME_STREAM_TYPE "application/x-tar"
#define VOLUME_PIECE_MAX   (4u << 20) /* bytes in one request of a load */

/* `hash` is as hash128_hex gives it, or "-" if the sender has none. */
void volume_end_whole(uint64_t bytes, const char *hash, uint8_t ret[VOLUME_END_BYTES]);
void volume_end_failed(const char *why, uint8_t ret[VOLUME_END_BYTES]);

/* Takes a stream in pieces of any size, and holds back what may be its last block. */
struct volume_reader {
    struct hash_stream *hash;
    uint64_t bytes; /* of the tar so far */
    uint8_t held[VOLUME_END_BYTES];
    size_t held_len;
};

int volume_reader_init(struct volume_reader *r); /* ERR_NOMEM */
void volume_reader_done(struct volume_reader *r);
/* The piece lies at buffer[VOLUME_END_BYTES..], and what lies before it is overwritten. Returns how many bytes of the
 * tar *ret points to, within the buffer. */
size_t volume_reader_take(struct volume_reader *r, uint8_t *buffer, size_t len, const uint8_t **ret);
/* Judges the stream when nothing more comes. ERR_CLOSED: it was cut. ERR_CORRUPT: it is not what was sent. ERR_IO: the
 * sender has failed, and the text is its reason. */
int volume_reader_end(const struct volume_reader *r, struct err *err);

#endif
