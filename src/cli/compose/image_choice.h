/* SPDX-License-Identifier: Apache-2.0
 * Finds the image that a service's name refers to now, and pulls images. As in Docker, the later of the last build and
 * the last pull wins. Builds are pushed images, and pulls are recorded by the masters. */
#ifndef CONCLAVE_CLI_COMPOSE_IMAGE_CHOICE_H
#define CONCLAVE_CLI_COMPOSE_IMAGE_CHOICE_H

#include "cli/service/image_builds.h"

struct image_choice {
    struct service_image image;
    const char *name;      /* the `image` key, or NULL */
    const char *reference; /* of the build to use, or NULL */
    const char *digest;    /* otherwise: of `name`, or NULL if it is unknown */
    uint64_t wall_ms;      /* of that build or pull; 0 if it is unknown */
    bool is_present;
    bool is_refreshed;    /* this command has resolved the tag */
    bool is_deployed;     /* the service already has this digest of `name` */
    const char *obstacle; /* why the masters cannot pull or pin images, or NULL */
    enum { PULL_NONE, PULL_CACHED, PULL_WANTED, PULL_DONE, PULL_FAILED, PULL_SKIPPED } pull;
    const char *failure;       /* for the last two states */
    const char *progress;      /* the last line that was printed, or NULL */
    uint64_t next_progress_ms; /* monotonic */
};

/* Returns an array in the client's arena. */
int image_choices_find(struct service_client *c, struct compose_service *const *services, size_t count,
                       struct image_choice **ret);
/* Whether `name` comes from outside the cluster's image store. */
bool image_is_pullable(const struct image_choice *choice);
/* Whether the interval of a pull_policy such as daily has passed. */
bool image_is_stale(const struct image_choice *choice);
/* Runs the pulls in state PULL_WANTED. PULL_CACHED pulls the known digest, and the tag only if that fails. */
int image_choices_pull(struct service_client *c, struct image_choice *all, size_t count, bool quiet);

#endif
