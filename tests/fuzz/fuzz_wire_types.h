/* SPDX-License-Identifier: Apache-2.0
 * The first byte of an input chooses the message type of the codecs' fuzzers. */
#ifndef CONCLAVE_TESTS_FUZZ_WIRE_TYPES_H
#define CONCLAVE_TESTS_FUZZ_WIRE_TYPES_H

#include "conclave/deployments.pb-c.h"
#include "conclave/networks.pb-c.h"
#include "conclave/secrets.pb-c.h"
#include "mesos/v1/agent.pb-c.h"
#include "mesos/v1/executor.pb-c.h"
#include "mesos/v1/master.pb-c.h"
#include "mesos/v1/scheduler.pb-c.h"

static inline const ProtobufCMessageDescriptor *fuzz_wire_type(uint8_t choice) {
    switch (choice) {
    case '1':
        return &mesos__v1__scheduler__event__descriptor;
    case '2':
        return &mesos__v1__executor__call__descriptor;
    case '3':
        return &mesos__v1__master__call__descriptor;
    case '4':
        return &mesos__v1__agent__call__descriptor;
    case '5':
        return &mesos__v1__request__descriptor;
    case '6':
        return &conclave__networks__holdings__descriptor;
    case '7':
        return &conclave__networks__attachment__descriptor;
    case '8':
        return &conclave__secrets__key_note__descriptor;
    case '9':
        return &conclave__secrets__put__descriptor;
    case 'd':
        return &conclave__deployments__intent__descriptor;
    default:
        return &mesos__v1__scheduler__call__descriptor;
    }
}

#endif
