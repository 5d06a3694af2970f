/* SPDX-License-Identifier: Apache-2.0
 * How it becomes known that the proxies have the current certificates. */
#ifndef CONCLAVE_WIRE_OVERLAY_PROXY_RECEIPT_H
#define CONCLAVE_WIRE_OVERLAY_PROXY_RECEIPT_H

#include "wire/overlay/proxy_file.h"

/* A ProxyFileHeld with this many digests is a receipt. Its last digest is that of a certificates part, as the leader
 * has sent it, which the agent has now written. The others are unused. */
#define PROXY_RECEIPT_DIGESTS (PROXY_FILE_PARTS + 1)

#define OUTDATED_HOSTS_BYTES 180 /* of the sentence that names the hosts without a receipt */

#endif
