/* SPDX-License-Identifier: Apache-2.0
 * Channels: many links on one connection, the carrier. They let a test hold more agents than a process has descriptors.
 * To its application a channel is a link like any other. It has the carrier's identity, lanes and backlog, gets no
 * on_writable, and ends with the carrier. A server takes channels only after link_channels_take, and gives each to
 * on_accept. They do not count towards its maxima.
 *
 * A frame of a channel is a frame of type LINK_TYPE_CHANNEL on the carrier. Its payload is, little endian:
 *
 *    0  u32  number of the channel; the side that has dialled counts them up
 *    4  u16  type, the application's; or CHANNEL_OPEN or CHANNEL_CLOSE, without a payload
 *    6  payload */
#ifndef CONCLAVE_NET_LINK_CHANNEL_H
#define CONCLAVE_NET_LINK_CHANNEL_H

#include "net/link.h"

#define LINK_TYPE_CHANNEL 0xffff
#define LINK_CHANNELS_MAX 4096 /* open on one carrier; further ones are closed at once */

enum { CHANNEL_CLOSE = 0xfffe, CHANNEL_OPEN = 0xffff };

/* Opens a channel as link_connect opens a link. `carrier` is from link_connect, is connecting or open, and is used for
 * nothing else. It is closed with its last channel. Returns NULL without memory. */
struct link *link_channel_open(struct link *carrier, const struct link_callbacks *callbacks, void *ctx);

/* Makes a carrier of an accepted link whose first frame, this one, is of type LINK_TYPE_CHANNEL. For the application
 * that link ends: its on_close is called from here. */
void link_channels_take(struct link *link, const uint8_t *payload, size_t len);

#endif
