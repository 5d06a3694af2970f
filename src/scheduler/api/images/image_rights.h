/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/api/images has the routes of pushed images. This header says who may change them. */
#ifndef CONCLAVE_SCHEDULER_API_IMAGES_IMAGE_RIGHTS_H
#define CONCLAVE_SCHEDULER_API_IMAGES_IMAGE_RIGHTS_H

#include "scheduler/api/call.h"

/* Whether the caller may push and remove images of the role, and the cluster keeps any. If not, the call is
 * answered. */
bool image_change_admit(const struct call *call, const char *role);
/* The same for moving a tag. A service with x-all-networks, such as the proxy, gets the tag's new image when it
 * restarts, so the caller must be allowed to modify that service. */
bool image_tag_admit(const struct call *call, const char *role, const char *name);

#endif
