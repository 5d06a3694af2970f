/* SPDX-License-Identifier: Apache-2.0
 * Identifies the host's distribution, as described in os-release(5). */
#ifndef CONCLAVE_AGENT_API_OS_RELEASE_H
#define CONCLAVE_AGENT_API_OS_RELEASE_H

#define OS_RELEASE_WORD_BYTES 24

/* Both words contain only a-z, 0-9, '.', '_' and '-'. A missing, longer or invalid value results in "". */
struct os_release {
    char id[OS_RELEASE_WORD_BYTES];      /* such as "debian" */
    char version[OS_RELEASE_WORD_BYTES]; /* such as "12", or the code name of a release that has no number yet */
};

void os_release_parse(const char *text, struct os_release *ret);
/* Reads this host's file on the first call. */
const struct os_release *os_release_of_host(void);

#endif
