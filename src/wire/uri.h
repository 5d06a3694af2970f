/* SPDX-License-Identifier: Apache-2.0
 * Reads a URI of a command: where the file comes from, where it goes, and whether it is unpacked. Pure. */
#ifndef CONCLAVE_WIRE_URI_H
#define CONCLAVE_WIRE_URI_H

#include <stdbool.h>

#include "base/err.h"
#include "mesos/v1/mesos.pb-c.h"

enum uri_source { URI_FILE, URI_NETWORK, URI_HADOOP };
enum uri_packing { URI_PLAIN, URI_ARCHIVE, URI_GZIP /* a single compressed file */ };

struct uri {
    enum uri_source source;
    enum uri_packing packing;
    const char *from; /* an absolute path or the whole URI; borrowed */
    char to[1025];    /* relative to the sandbox */
    char shown[100];  /* for messages: without password and query */
    bool executable, cache;
    bool confined; /* it must not lead to an address of uri_address_is_local; uri_read leaves it false */
};

/* Returns ERR_INVALID with the URI named. */
int uri_read(const Mesos__V1__CommandInfo__URI *from, struct uri *ret, struct err *err);
/* Tells whether a numeric address leads to the host's loopback or to its link, where a cloud's metadata and services
 * that trust their host are. */
bool uri_address_is_local(const char *address);
/* Tells whether a relative path is the task's stdout or stderr, which nothing may replace. */
bool uri_is_output(const char *path);

#endif
