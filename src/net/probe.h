/* SPDX-License-Identifier: Apache-2.0
 * One question to a server, for the health checks of tasks and the probes of machines: does it take a connection, and
 * with which status does it answer a GET? The server may be broken or mean harm:
 *
 *   - all waiting has an end, and nothing blocks;
 *   - of headers it reads HTTP_RESPONSE_HEAD_MAX bytes at most, of a body PROBE_BODY_BYTES for PROBE_BODY_MS. It keeps
 *     none of them. (It reads a body at all because many servers complain when a client leaves before the end.)
 *   - it follows no redirect. It believes every certificate, because the address is this host's own. */
#ifndef CONCLAVE_NET_PROBE_H
#define CONCLAVE_NET_PROBE_H

#include <stdbool.h>
#include <stdint.h>

#include "net/net.h"

#define PROBE_BODY_BYTES (256u << 10)
#define PROBE_BODY_MS    1000
#define PROBE_TEXT_MAX   192

struct probe; /* opaque */

struct probe_target {
    uint16_t port;    /* at 127.0.0.1 */
    bool ipv6;        /* at ::1 instead */
    const char *ip;   /* at this numeric address instead, or NULL; with `path`, probe_is_local must accept it */
    const char *path; /* of the GET, without spaces and control characters; NULL: a connection is enough */
    bool https;
    int process_fd;      /* connects in the network namespace of this process; 0: in ours */
    uint64_t timeout_ms; /* until the headers of the answer are there; 0: it may take any time */
};

struct probe_answer {
    int code;     /* 0: it answered; ERR_BUSY: this process could not ask now; else why there is no answer */
    int status;   /* of HTTP */
    bool refused; /* the host's kernel has answered that nothing listens */
    char text[PROBE_TEXT_MAX]; /* "HTTP status 500 from :31002/health" */
};

/* Tells whether the text is a numeric address of this host. The outer address of a NAT is not. */
bool probe_is_local(const char *ip);

/* `done` is called once, from the loop. NULL without memory: then it never is. */
struct probe *probe_start(struct net *net, const struct probe_target *target,
                          void (*done)(void *ctx, const struct probe_answer *answer), void *ctx);
/* Before `done` only, which is not called any more. */
void probe_stop(struct probe *p);

#endif
