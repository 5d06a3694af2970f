/* SPDX-License-Identifier: Apache-2.0
 * Keeps a mounted file once the one copy of its service has written it (services/spec/spec_files.h). Pure.
 *
 * The copy gets the file in a directory of its agent's volumes, which that agent does not report while the file is as
 * it was shipped. So far it is a config: the service has no home, and its copies may overlap. When a volume of that
 * name appears, the versions that have the file list it in `written_files`, and mount it as any volume that they write.
 * An agent reports its volumes before the end of a task, so a successor never starts without knowing.
 *
 * What has been written cannot be refused. So the file counts against its role's limit on volumes from the launch of
 * its service on. */
#ifndef CONCLAVE_SCHEDULER_STATE_VOLUMES_WRITTEN_FILES_H
#define CONCLAVE_SCHEDULER_STATE_VOLUMES_WRITTEN_FILES_H

#include "scheduler/state/volumes/volumes.h"
#include "services/spec/spec_files.h"
#include "wire/arena.h"

#define CAPABILITY_KEEPS_FILES 65536 /* as in link.proto */

/* Whether a version that is made now gets `keeps_files`. */
bool state_keeps_files_of(const struct state *state, const Conclave__Services__Spec *spec);
/* The same for a version that repeats the specification of `before`, as a restart does. */
bool version_repeat_keeps_files(const struct state *state, const struct version *before);
/* Whether the version's next copy gets any file in a volume. */
bool version_has_kept_files(const struct state *state, const struct version *version);
/* Returns the list of those, or NULL. */
const char *version_kept_files(const struct state *state, const struct version *version, struct arena *arena);
/* Whether the version is to list this file as written, and does not yet. */
bool version_lacks_written_file(const struct state *state, const struct version *version, const char *name);
/* Returns the agent on which a single copy mounts this file without having written it yet, or NULL. */
const struct agent *unwritten_file_agent(const struct state *state, const char *role, const char *name);
/* Returns the name of its first volume, or else of its first file that may become one; or NULL. */
const char *version_first_volume(const struct version *version);
#define RESERVING_VERSIONS_MAX 3
/* Lists the versions whose files count against the limit if the service has a single copy, and returns their number. */
size_t service_reserving_versions(const struct state *state, const struct service *service,
                                  const struct version *ret[RESERVING_VERSIONS_MAX]);
/* Returns the role whose limit keeps a copy of the version from starting, or NULL. The copy makes `volumes` new ones,
 * besides its files. *ret_taken, which may be NULL, is what counts against that limit now. */
const struct role *version_volumes_full(const struct state *state, const struct version *version, uint32_t volumes,
                                        uint32_t *ret_taken);

#endif
