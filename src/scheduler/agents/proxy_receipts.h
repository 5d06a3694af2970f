/* SPDX-License-Identifier: Apache-2.0
 * Tells which certificates an agent has confirmed (wire/overlay/proxy_receipt.h). See proxy_frames.c. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_PROXY_RECEIPTS_H
#define CONCLAVE_SCHEDULER_AGENTS_PROXY_RECEIPTS_H

#include <stdint.h>

struct agents;

enum proxy_receipt { RECEIPT_CONFIRMED, RECEIPT_AWAITED, RECEIPT_NO_FILE_WANTED, RECEIPT_NO_LINK };

/* `digest` is that of the current certificates part, or 0 if that is not ready. */
enum proxy_receipt agents_proxy_receipt(struct agents *a, uint32_t agent, uint64_t digest);

#endif
