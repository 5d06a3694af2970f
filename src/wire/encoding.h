/* SPDX-License-Identifier: Apache-2.0
 * The two encodings of the Mesos v1 APIs. */
#ifndef CONCLAVE_WIRE_ENCODING_H
#define CONCLAVE_WIRE_ENCODING_H

enum encoding { ENCODING_JSON, ENCODING_PROTOBUF };
#define ENCODINGS 2

static inline const char *encoding_type(enum encoding encoding) {
    return encoding == ENCODING_JSON ? "application/json" : "application/x-protobuf";
}

#endif
