/* SPDX-License-Identifier: Apache-2.0
 * Notices that an anonymous volume hides image content that has changed since the volume was populated.
 *
 * NOTE_ORIGIN has a hash of the image's directory at that time, and the hash and key of the last image that was
 * compared, so that a restart reads no files. The hash covers paths, file contents and link targets. It ignores times,
 * owners and modes, so a rebuild with the same files changes nothing. The volume's own files are never read.
 *
 * The result is only advice, so no failure here keeps a task from starting. `image` is the path of the image's files,
 * or NULL. The caller has locked the volume's notes. */
#ifndef CONCLAVE_AGENT_PREPARE_VOLUME_ORIGIN_H
#define CONCLAVE_AGENT_PREPARE_VOLUME_ORIGIN_H

#include "agent/prepare/job.h"

/* Call this when a blank volume is about to be populated. */
void volume_origin_record(const struct job *job, const struct container_volume *v, const char *image, int notes);
/* Adds the volume to PREPARER_OUTDATED if the image has different files there. */
void volume_origin_compare(const struct job *job, const struct container_volume *v, const char *image, int notes);

#endif
