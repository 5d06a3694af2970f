/* SPDX-License-Identifier: Apache-2.0
 * How it becomes known that the proxies have the current certificates. */
#ifndef CONCLAVE_WIRE_OVERLAY_PROXY_RECEIPT_H
#define CONCLAVE_WIRE_OVERLAY_PROXY_RECEIPT_H

#include "wire/overlay/proxy_file.h"

/* A ProxyFileHeld with this many digests is a receipt. Its last digest is that of a certificates part, as the leader
 * has sent it, which the agent has now written. The others are unused. */
#define PROXY_RECEIPT_DIGESTS (PROXY_FILE_PARTS + 1)

/* While receipts are missing, GET sites/NAME ends the site's note, or the text of its 404, with this and the hosts.
 * `conclave site` looks for it. */
#define OUTDATED_HOSTS_TEXT  "the proxy may still serve an earlier certificate on "
#define OUTDATED_HOSTS_BYTES 180

#endif
