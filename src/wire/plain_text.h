/* SPDX-License-Identifier: Apache-2.0
 * Makes one user's text harmless for another user's terminal. Pure. */
#ifndef CONCLAVE_WIRE_PLAIN_TEXT_H
#define CONCLAVE_WIRE_PLAIN_TEXT_H

/* Replaces by '?', in place, all control characters, marks that change the direction of writing, and broken UTF-8. The
 * text does not become longer. */
void text_plain(char *text);

#endif
