/* SPDX-License-Identifier: Apache-2.0 */
#include "base/version.h"

#ifndef CONCLAVE_COMMIT_SUFFIX
#define CONCLAVE_COMMIT_SUFFIX ""
#endif

const char conclave_version[] = CONCLAVE_VERSION CONCLAVE_COMMIT_SUFFIX;

_Static_assert(sizeof conclave_version <= VERSION_BYTES, "a version that is cut off would not tell builds apart");
