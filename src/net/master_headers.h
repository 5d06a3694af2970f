/* SPDX-License-Identifier: Apache-2.0
 * The HTTP headers that let a client reach every master through any one of them. All addresses are the HOST:PORT that
 * a master advertises. */
#ifndef CONCLAVE_NET_MASTER_HEADERS_H
#define CONCLAVE_NET_MASTER_HEADERS_H

/* In a response to /redirect: the address of the responding master. */
#define MASTER_SELF_HEADER "Conclave-Master"
/* In the same response, if the master relays this client's requests: the addresses of all members. */
#define MASTER_MEMBERS_HEADER "Conclave-Members"
/* In a request: the member to which it is relayed. */
#define MASTER_TARGET_HEADER "Conclave-Target"
/* In a 502 response: the reason why the request was not sent to that member. */
#define MASTER_UNREACHABLE_HEADER "Conclave-Unreachable"

/* In a change: a value that is the same in every attempt, so that the change is applied at most once. */
#define IDEMPOTENCY_KEY_HEADER "Idempotency-Key"
/* In a resent change: the milliseconds since the first attempt that may have been applied. */
#define RESEND_AGE_HEADER "Conclave-Resend-Age"
/* The feature level from which masters honor these two headers. */
#define IDEMPOTENCY_HEADERS_LEVEL 5

#endif
