/* SPDX-License-Identifier: Apache-2.0
 * Status labels with which an agent reports that a copy does not listen on one of Launch.routed_ports. Each value is a
 * port number. A copy that listens on all of them has none of these labels, except those of Launch.reports_unopened. */
#ifndef CONCLAVE_WIRE_ROUTED_PORT_H
#define CONCLAVE_WIRE_ROUTED_PORT_H

#include <stdint.h>

#define ROUTED_PORTS_MAX 8 /* Further ports are not checked. */

enum port_fact {
    PORT_AWAITED,   /* a routed port, while the copy may still be starting */
    PORT_CLOSED,    /* a routed port, after that */
    PORT_LISTENING, /* where it listens instead; equal to PORT_CLOSED if that is bound only to a loopback address */
    PORT_EXPOSED,   /* from the image's EXPOSE */
    PORT_UNOPENED,  /* with Launch.reports_unopened: the first exposed port, until the copy listens on any of them */
    PORT_OPENED,    /* after that: the exposed port on which it listens */
    PORT_NONE, /* with Launch.reports_unopened: 1 if the launch names no port, until the copy listens on a socket */
    PORT_FACTS
};

struct port_report {
    uint16_t numbers[PORT_FACTS]; /* 0: the label is absent */
};

static inline const char *port_fact_label(enum port_fact fact) {
    static const char *const labels[PORT_FACTS] = {
        "conclave/awaited_port",  "conclave/closed_port", "conclave/listening_port", "conclave/exposed_port",
        "conclave/unopened_port", "conclave/opened_port", "conclave/no_port"};
    return labels[fact];
}

#endif
