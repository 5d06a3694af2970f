/* SPDX-License-Identifier: Apache-2.0
 * For a work directory that no agent will use again: its devices would otherwise stay until the next reboot. */
#ifndef CONCLAVE_AGENT_REPLICAS_TAKE_DOWN_H
#define CONCLAVE_AGENT_REPLICAS_TAKE_DOWN_H

#include <stdbool.h>

/* Kills the users of each side, and takes its device down. The files stay. It blocks, and logs each failure. */
bool replicas_take_down(const char *work);

#endif
