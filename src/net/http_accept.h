/* SPDX-License-Identifier: Apache-2.0
 * Chooses the encoding of an answer by the Accept headers of its request. Pure. */
#ifndef CONCLAVE_NET_HTTP_ACCEPT_H
#define CONCLAVE_NET_HTTP_ACCEPT_H

#include "net/http.h"
#include "wire/encoding.h"

/* JSON comes first when it is acceptable, then protobuf. False: neither is. */
bool http_accepts(const struct http_request *request, enum encoding *ret);

#endif
