/* SPDX-License-Identifier: Apache-2.0
 * The files beside a Compose file that a stack's service mounts without :ro. Such a file is a config until a copy
 * writes it, and from then on the volume of the same name (scheduler/state/volumes/written_files.h). Pure.
 *
 * A list of them is their names, joined by ':'. */
#ifndef CONCLAVE_SERVICES_SPEC_SPEC_FILES_H
#define CONCLAVE_SERVICES_SPEC_SPEC_FILES_H

#include "services/spec/spec.h"

#define LOCAL_NAME_PART "_local" /* follows the stack's name in that of a relative mount */

bool spec_file_is_keepable(const Conclave__Services__Spec *spec, const Conclave__Services__SecretUse *use);
/* Whether it has such a file of this name, or of any if that is NULL. */
bool spec_has_keepable_file(const Conclave__Services__Spec *spec, const char *name);
/* Gives the policy a volume for each listed file. */
void policy_written_files_add(struct policy *policy, const Conclave__Services__Spec *spec, const char *list);

#endif
