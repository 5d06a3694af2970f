/* SPDX-License-Identifier: Apache-2.0
 * One TCP connection, with or without TLS. Each function waits at most until its deadline, a value of clock_mono_ms.
 * Only the resolution of a host name has the time limits of the system instead. */
#ifndef CONCLAVE_JAVA_CHANNEL_H
#define CONCLAVE_JAVA_CHANNEL_H

#include <poll.h>

#include "libssl.h"
#include "net/address.h"
#include "pb.h"

#define NO_WAIT 0 /* a deadline that has passed */

struct channel {
    struct pollfd poll; /* what the last operation waited for; fd is -1 while the channel is closed */
    SSL *ssl;
};

#define CHANNEL_CLOSED ((struct channel){.poll.fd = -1})

/* `tls` is NULL for a plain connection. */
int channel_open(struct channel *c, const struct address *to, SSL_CTX *tls, uint64_t deadline_ms, struct err *err);
void channel_close(struct channel *c);
int channel_write(struct channel *c, struct span bytes, uint64_t deadline_ms, struct err *err);
/* Returns the count of bytes, which is at least 1, or an error. After ERR_TIMEOUT the channel is still usable. */
ssize_t channel_read(struct channel *c, void *data, size_t size, uint64_t deadline_ms, struct err *err);

/* Returns whether a descriptor became ready before the deadline. */
bool poll_until(struct pollfd *fds, size_t count, uint64_t deadline_ms);

#endif
