/* SPDX-License-Identifier: Apache-2.0
 * Where the agent keeps the temporary files of backups and restores. */
#ifndef CONCLAVE_AGENT_COMMON_BACKUP_FILES_H
#define CONCLAVE_AGENT_COMMON_BACKUP_FILES_H

#define BACKUP_WORK_DIRECTORY "backup-work" /* in the work directory; a starting agent deletes it */

#endif
