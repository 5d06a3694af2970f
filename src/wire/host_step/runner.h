/* SPDX-License-Identifier: Apache-2.0
 * The command that performs one step as root. It runs step.sh in a systemd unit of its own, so the step survives a
 * restart of the master and the agent. */
#ifndef CONCLAVE_WIRE_HOST_STEP_RUNNER_H
#define CONCLAVE_WIRE_HOST_STEP_RUNNER_H

#define HOST_STEP_COMMAND   "host-step"
#define HOST_STEP_STATE_DIR "/var/lib/conclave-host" /* the result, the output and the saved packages; root writes it */

/* Takes the directory of an inbox as its only argument. */
int host_step_main(int argc, char **argv);

#endif
