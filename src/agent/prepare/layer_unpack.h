/* SPDX-License-Identifier: Apache-2.0
 * The fetcher's work on the layers of images, whose bytes come from strangers. Three processes unpack one side by side:
 * one checks its digest and one decompresses it, both as nobody, and the third makes its files. That one is shut into
 * the tree, and keeps only the capabilities that giving files to their owners takes. */
#ifndef CONCLAVE_AGENT_PREPARE_LAYER_UNPACK_H
#define CONCLAVE_AGENT_PREPARE_LAYER_UNPACK_H

#include "base/err.h"

/* Both are the last thing that a process does, and read the file on its standard input. */

/* Applies the layer with this digest to the working directory. Another process may have written the reason of a failure
 * to the standard error instead; then err->text is empty. */
int layer_unpack(const char *digest, struct err *err);
/* Writes it to the standard output without its compression, whichever that is. */
int layer_decompress(struct err *err);

#endif
