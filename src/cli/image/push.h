/* SPDX-License-Identifier: Apache-2.0
 * Sends an image to the cluster. The leader names an agent, that agent names the blobs that it lacks, and those go to
 * it through any master. Only then is the image recorded, so a push that fails changes nothing. */
#ifndef CONCLAVE_CLI_IMAGE_PUSH_H
#define CONCLAVE_CLI_IMAGE_PUSH_H

#include "cli/client/api.h"
#include "cli/image/local_image.h"

enum image_removal { IMAGE_REMOVE, IMAGE_REMOVE_FORCE, IMAGE_REMOVE_UNUSED }; /* see delete_image in operations.def */

struct push {
    struct options *o;
    struct arena *arena; /* for the answers */
    const char *role, *name;
    uint64_t ticket; /* unless 0, the tag moves only when this deployment is accepted */
    /* The results. */
    uint64_t sent;                      /* bytes, as they went over the network */
    const Conclave__Images__Image *row; /* as the leader has it now */
};

/* Sends a call about images, and waits for a leader if necessary. */
int images_ask(struct options *o, const struct api_call *call, struct arena *arena, struct err *err);
/* Removes one build of an image, and prints that. */
int image_build_remove(struct options *o, const Conclave__Images__Image *image, enum image_removal mode,
                       struct arena *arena, struct err *err);
/* Asks where the image is to go, and which processors the agents have. So it fails early for want of a right. */
int push_target(const struct push *p, const Conclave__Images__Images **ret, struct err *err);
/* Returns when the image has all the copies that it can have, or after a time that is ample for its size. */
int push_run(struct push *p, const struct local_image *image, struct err *err);
/* Writes what was sent, and where the image is kept. */
const char *push_summary(const struct push *p, char ret[200]);

#endif
