/* SPDX-License-Identifier: Apache-2.0
 * What conclave up does for the key `build`: it builds the image, pushes it, and gives the service its digest. So a
 * build that is new makes a new version, and one that is not changes nothing. */
#ifndef CONCLAVE_CLI_SERVICE_IMAGE_BUILDS_H
#define CONCLAVE_CLI_SERVICE_IMAGE_BUILDS_H

#include "cli/service/client.h"

struct image_builds {
    const char *builder; /* --builder, or NULL */
    bool plan_only;      /* nothing is built, and a service keeps the build that it has */
    bool pull;           /* a service with `image` goes back to that, even if it runs a build */
    bool no_build;       /* every service keeps the build that it has */
    /* May be NULL. For each service that gets no new build or pull, this receives the view that the choice of its
     * image was based on. That choice is made last, because another deployment may finish during a build or pull. */
    const ServiceView **kept_from;
    /* The other members are for `conclave compose`, whose `policy` replaces the rules of `conclave up`. */
    int (*policy)(struct service_client *c, const struct image_builds *how, struct compose_service *const *services,
                  size_t count);
    enum pull_policy pull_policy; /* overrides that of each service */
    bool rebuild, quiet, quiet_pull;
};

struct service_image {
    struct compose_service *service;
    const struct stack_build *build; /* its own, that of another service with the same image, or NULL */
    const ServiceView *deployed;     /* or NULL */
    const char *role;
    const char *running; /* the earlier build that it has, or NULL */
    bool is_pushed;
};

/* Fills in the members after `build`. */
int service_image_find(struct service_client *c, struct service_image *b, bool no_build);
/* Builds and pushes the images, and gives each service its reference. */
int service_images_build(struct service_client *c, const struct image_builds *how, struct service_image *all,
                         size_t count);

/* Sets the image of each service that has one built. */
int image_builds_run(struct service_client *c, const struct image_builds *how, struct compose_service *const *services,
                     size_t count);

/* Whether `up` builds the service's image, unless it is given --no-build. */
bool image_is_built(const struct compose_service *service);

#endif
