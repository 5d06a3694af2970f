/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/secrets/task_secrets.h"

static bool found(const Mesos__V1__Secret *secret, Conclave__Secrets__Item__Use use, const char *target,
                  struct task_secret *ret) {
    if (secret) *ret = (struct task_secret){use, target, secret->reference ? secret->reference->name : ""};
    return secret != NULL;
}

bool task_secret_next(const Mesos__V1__CommandInfo *command, const Mesos__V1__ContainerInfo *container, size_t *at,
                      struct task_secret *ret) {
    size_t variables = command && command->environment ? command->environment->n_variables : 0;
    size_t volumes = container ? container->n_volumes : 0;
    while (*at < variables) {
        const Mesos__V1__Environment__Variable *v = command->environment->variables[(*at)++];
        if (found(v->secret, ITEM_USE(VARIABLE), v->name, ret)) return true;
    }
    while (*at < variables + volumes) {
        const Mesos__V1__Volume *v = container->volumes[(*at)++ - variables];
        if (v->source && found(v->source->secret, ITEM_USE(MOUNT), v->container_path, ret)) return true;
    }
    const Mesos__V1__Image *image = container && container->mesos ? container->mesos->image : NULL;
    return (*at)++ == variables + volumes && image && image->docker &&
           found(image->docker->config, ITEM_USE(PULL), "", ret);
}
