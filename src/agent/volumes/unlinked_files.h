/* SPDX-License-Identifier: Apache-2.0
 * Open files without a name, such as a database's temporary files. They take space, but no walk finds them. */
#ifndef CONCLAVE_AGENT_VOLUMES_UNLINKED_FILES_H
#define CONCLAVE_AGENT_VOLUMES_UNLINKED_FILES_H

#include <stdint.h>

struct volume;

/* Returns the most space that one of the volume's writing processes holds in such files on the work disk. Processes
 * share files, so a sum would be too high. The search ends after about `limit_us`. */
uint64_t unlinked_files_bytes(const struct volume *volume, uint64_t limit_us);

#endif
