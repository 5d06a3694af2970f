/* SPDX-License-Identifier: Apache-2.0
 * AppArmor attaches a profile to an unconfined process by the path of the program that it executes, even if it is
 * in an image. Containers therefore get a profile that allows everything and is inherited across each exec. */
#ifndef CONCLAVE_AGENT_PREPARE_APPARMOR_H
#define CONCLAVE_AGENT_PREPARE_APPARMOR_H

#include "wire/container_request.h"

/* Returns the name of the container's profile, and loads it if necessary. NULL: the container starts without one. */
const char *apparmor_profile_for(const struct container_request *request);

#endif
