/* SPDX-License-Identifier: Apache-2.0
 * A host without a working battery boots in the past, where its certificates are not valid yet. That passes when its
 * clock is set, so a master or an agent waits for it. */
#ifndef CONCLAVE_NET_TLS_CLOCK_H
#define CONCLAVE_NET_TLS_CLOCK_H

#include "base/notify.h"
#include "net/tls.h"

/* Blocks as long as tls_open would fail for this reason, and says so in the log and to systemd. `own_too` is false for
 * a process that can replace its own certificate, and so depends only on that of the CA. */
void tls_clock_await(const struct tls_files *files, const struct tls_identity *self, bool own_too,
                     struct notify *notify);

#endif
