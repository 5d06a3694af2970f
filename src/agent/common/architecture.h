/* SPDX-License-Identifier: Apache-2.0
 * This program's processor, as images name it. */
#ifndef CONCLAVE_AGENT_COMMON_ARCHITECTURE_H
#define CONCLAVE_AGENT_COMMON_ARCHITECTURE_H

#ifdef __aarch64__
#define OWN_ARCHITECTURE "arm64"
#elif defined(__x86_64__)
#define OWN_ARCHITECTURE "amd64"
#else
#define OWN_ARCHITECTURE "unnamed" /* No index has it, so skopeo chooses. */
#endif

#endif
