/* SPDX-License-Identifier: Apache-2.0
 * Key pairs of X25519, from OpenSSL. */
#ifndef CONCLAVE_NET_X25519_H
#define CONCLAVE_NET_X25519_H

#include <stdint.h>

#include "base/err.h"

#define X25519_KEY_BYTES 32

int x25519_pair_make(uint8_t ret_private[X25519_KEY_BYTES], uint8_t ret_public[X25519_KEY_BYTES], struct err *err);

#endif
