/* SPDX-License-Identifier: Apache-2.0
 * Bit rot on the disks of running masters, and the judge of scrubbing.
 *
 * A red seed names one of these:
 *   scrub-missed     damage is still there after the cluster has healed
 *   scrub-invented   a master reported damage in a file that was intact
 *   scrub-unusable   a power cut right after a repair would leave a directory that cannot be started
 *   scrub-forgot     that directory would lack an acknowledged entry or vote */
#ifndef CONCLAVE_TESTS_ROT_H
#define CONCLAVE_TESTS_ROT_H

#include <stdbool.h>

#define ROT_SCRUB_INTERVAL_MS 5000u

struct cluster;
struct host;

/* Damages a file of a running master. Returns false if it did nothing. */
bool rot_strike(struct host *h);
/* Returns true until the damage is gone. A master that stops before then may refuse to start. */
bool rot_pending(const struct host *h);
/* Call it when the cluster has healed, at least 30 seconds after the last strike. */
void rot_judge(struct cluster *c);

#endif
