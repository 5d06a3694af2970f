/* SPDX-License-Identifier: Apache-2.0
 * The limits of a drill, which the CLI, the masters and the agents each enforce. */
#ifndef CONCLAVE_WIRE_DRILL_LIMITS_H
#define CONCLAVE_WIRE_DRILL_LIMITS_H

#define DRILL_DURATION_MIN_MS 1000
#define DRILL_DURATION_MAX_MS 300000   /* below the default times after which voters and replicas are replaced */
#define DRILL_WAIT_MAX_MS     86400000 /* of the tolerance, and of the recovery timeout */
#define DRILL_LEAD_MS         3000     /* from the decision to the fault, so that all machines start together */
#define DRILL_CHECKS_MAX      200
#define DRILL_PROBES_MAX      32 /* services and sites that get network probes */
#define DRILL_URLS_MAX        8  /* that a request may add */
#define DRILL_URL_BYTES_MAX   400

#endif
